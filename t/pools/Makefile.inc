t/pools/%: LDADD = $(LIBS_POOLS) $(TEST_LIBS)

CRITERION_UNIT += t/pools/test_record

SCRIPT_TESTS += \
	t/pools/cluster.py \
	t/pools/standalone.py
THREAD_TESTS += t/pools/standalone.py
EXTRA_DIST += t/pools/pooling.py
