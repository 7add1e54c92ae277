t/stats/%: LDADD = $(LIBS_STATS) $(TEST_LIBS)

if HAVE_CMOCKA
UNIT += t/stats/test_stats
endif
CRITERION_UNIT += t/stats/test_prefix t/stats/test_slow

SCRIPT_TESTS += \
	t/stats/clients.py \
	t/stats/hotkeys.py \
	t/stats/latency.py \
	t/stats/misses.py \
	t/stats/pools.py \
	t/stats/slow.py

t_stats_test_slow_LDADD = $(LIBS_EXEC) $(TEST_LIBS)
# It plays a cluster, to have all groups.
t_stats_test_stats_LDADD = $(LIBS_MEMBERSHIP) $(TEST_LIBS)
