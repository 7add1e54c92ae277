# The I/O drivers: which one is chosen, stress on both, and the wire tests with libevent.

SCRIPT_TESTS += \
	t/io/choice.py \
	t/io/event.py \
	t/io/idle_timeout.py \
	t/io/silent.py \
	t/io/stress.py
THREAD_TESTS += t/io/stress.py
