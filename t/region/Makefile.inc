# The tests of server/region.

CRITERION_UNIT += t/region/test_recent
t_region_test_recent_LDADD = server/region/libregion.a $(LIBS_BASE) $(TEST_LIBS)
SCRIPT_TESTS += t/region/values.py t/region/values_limits.py
EXTRA_DIST += t/region/values_commands.py
SCRIPT_TESTS += t/region/tools.py
SCRIPT_TESTS += t/region/faults.py
SCRIPT_TESTS += t/region/stream_follower.py t/region/stream_source.py
THREAD_TESTS += t/region/stream_source.py
EXTRA_DIST += t/region/messages.py
SCRIPT_TESTS += t/region/follow.py t/region/restart.py

CRITERION_UNIT += t/region/test_clock t/region/test_record t/region/test_ring_times
t_region_test_clock_LDADD = server/region/libregion.a $(LIBS_BASE) $(TEST_LIBS)
t_region_test_clock_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=clock_gettime
t_region_test_record_LDADD = server/region/libregion.a $(LIBS_BASE) $(TEST_LIBS)
t_region_test_ring_times_LDADD = server/region/libregion.a $(LIBS_CLUSTER) $(TEST_LIBS)

# The search compiles the rules itself, so that it can leave one out (server/region/rules.h).
UNIT += t/region/test_rules
t_region_test_rules_SOURCES = t/region/test_rules.c t/region/search.h t/region/tbl/seeds.h \
	t/region/search_clients.c t/region/search_cluster.c t/region/search_judge.c t/region/search_run.c t/region/search_streams.c \
	server/region/ring_times.c server/region/rules.c server/region/values/recent.c
t_region_test_rules_CPPFLAGS = $(SEARCH_CPPFLAGS)
t_region_test_rules_LDADD = $(LIBS_CLUSTER)
CRITERION_UNIT += t/region/test_log
t_region_test_log_LDADD = server/region/libregion.a $(LIBS_BASE) $(TEST_LIBS)
SCRIPT_TESTS += t/region/log.py
