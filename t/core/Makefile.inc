t/core/%: LDADD = $(LIBS_CORE) $(TEST_LIBS)

if HAVE_CMOCKA
UNIT += \
	t/core/test_address \
	t/core/test_clock \
	t/core/test_health \
	t/core/test_hotkeys \
	t/core/test_latency \
	t/core/test_outq
THREAD_TESTS += t/core/test_hotkeys
endif

# Their values come from a whole machine (t/lib/machine.h).
t_core_test_health_LDADD = $(LIBS_EXEC) $(TEST_LIBS)
t_core_test_outq_LDADD = $(LIBS_EXEC) $(TEST_LIBS)
t_core_test_hotkeys_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=clock_gettime

CRITERION_UNIT += t/core/test_yield
t_core_test_yield_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=clock_gettime,--wrap=sched_yield
