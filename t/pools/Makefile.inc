t/pools/%: LDADD = $(LIBS_POOLS) $(TEST_LIBS)

CRITERION_UNIT += t/pools/test_overrides t/pools/test_record

SCRIPT_TESTS += \
	t/pools/cluster.py \
	t/pools/settings_cluster.py \
	t/pools/settings_standalone.py \
	t/pools/sharing.py \
	t/pools/standalone.py
THREAD_TESTS += t/pools/settings_standalone.py t/pools/standalone.py
EXTRA_DIST += t/pools/configuring.py t/pools/pooling.py
