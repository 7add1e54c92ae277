t/exec/%: LDADD = $(LIBS_EXEC) $(TEST_LIBS)

if HAVE_CMOCKA
UNIT += \
	t/exec/test_commands \
	t/exec/test_multiget \
	t/exec/test_workers
THREAD_TESTS += t/exec/test_workers
endif

SCRIPT_TESTS += \
	t/exec/probes.py

t_exec_test_workers_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=conn_received
