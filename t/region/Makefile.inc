# The tests of server/region.

CRITERION_UNIT += t/region/test_recent
t_region_test_recent_LDADD = server/region/libregion.a $(LIBS_BASE) $(TEST_LIBS)
SCRIPT_TESTS += t/region/values.py t/region/values_limits.py
SCRIPT_TESTS += t/region/tools.py
SCRIPT_TESTS += t/region/faults.py
SCRIPT_TESTS += t/region/stream_follower.py t/region/stream_source.py
THREAD_TESTS += t/region/stream_source.py
EXTRA_DIST += t/region/messages.py
SCRIPT_TESTS += t/region/follow.py
