# The test programs run several nodes in one thread.
t/forward/%: LDADD = $(LIBS_MEMBERSHIP) $(TEST_LIBS)

if HAVE_CMOCKA
UNIT += \
	t/forward/test_forward \
	t/forward/test_gate \
	t/forward/test_hold \
	t/forward/test_long \
	t/forward/test_order \
	t/forward/test_readers
endif
CRITERION_UNIT += t/forward/test_gets t/forward/test_locked t/forward/test_shared

# These scripts run real clusters.
SCRIPT_TESTS += \
	t/forward/differences.py \
	t/forward/flush.py \
	t/forward/forward.py \
	t/forward/graceful.py \
	t/forward/order.py \
	t/forward/origin.py \
	t/forward/partitioned_flush.py \
	t/forward/reads.py \
	t/forward/short_tokens.py \
	t/forward/stall.py \
	t/forward/stampede.py \
	t/forward/unavailable.py \
	t/forward/unread.py
THREAD_TESTS += t/forward/graceful.py
