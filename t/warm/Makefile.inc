t/warm/%: LDADD = $(LIBS_WARM) $(TEST_LIBS)

CRITERION_UNIT += \
	t/warm/test_reply \
	t/warm/test_trust

# These scripts run against Debian's memcached.
SCRIPT_TESTS += \
	t/warm/commands.py \
	t/warm/faults.py \
	t/warm/hashing.py \
	t/warm/migration.py
THREAD_TESTS += t/warm/commands.py
EXTRA_DIST += t/warm/oldpool.py
