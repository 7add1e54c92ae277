# The I/O drivers: which one is chosen, stress on both, and the wire tests with libevent.

SCRIPT_TESTS += \
	t/io/choice.py \
	t/io/event.py \
	t/io/idle_timeout.py \
	t/io/silent.py \
	t/io/stress.py
THREAD_TESTS += t/io/stress.py

CRITERION_UNIT += t/io/test_coalesce
t_io_test_coalesce_LDADD = server/io/libio.a $(LIBS_EXEC) $(TEST_LIBS)
