# The lists of tests, and the targets that run them. Each directory below t/ adds to the lists.

# Test programs, built and run by make check (exit 0 = passed, 77 = skipped, 99 = stop everything).
UNIT =
# Test programs that use Criterion. They join UNIT if Criterion is installed.
CRITERION_UNIT =
# Tests that are about threads: the thread sanitizer's build runs these.
THREAD_TESTS =
# Tests that are scripts. The longest start first, so they are listed here and not in their
# directories. t/upgrade/cluster.py also builds what the other tests of t/upgrade need.
SCRIPT_TESTS = \
	t/upgrade/cluster.py \
	t/ringctl/test_ringctl.py \
	t/link/link.py \
	t/keeper/faults.py \
	t/membership/failover.py \
	t/replicate/gone.py \
	t/keeper/authority.py \
	t/keeper/etcd_faults.py
# Programs that make check does not build.
EXTRA_PROGRAMS = $(LONG_UNIT)

# A test program is built from the source file of its name. Automake uses LDADD for a program that
# has no _LDADD, and each directory sets LDADD to its layer with a pattern (GNU make).
LDADD = $(LIBS_SERVER) $(TEST_LIBS)
TEST_LIBS = $(CMOCKA_LIBS)
$(CRITERION_UNIT): TEST_LIBS = $(CRITERION_LIBS)
AM_CPPFLAGS += $(CMOCKA_CFLAGS) $(CRITERION_CFLAGS)

# What the tests themselves are compiled with beside CFLAGS.
TEST_CFLAGS =
t/%.o: CFLAGS += $(TEST_CFLAGS)

include t/exec/Makefile.inc
include t/command/Makefile.inc
include t/push/Makefile.inc
include t/stats/Makefile.inc
include t/bench/Makefile.inc
include t/journal/Makefile.inc
include t/keeper/Makefile.inc
include t/membership/Makefile.inc
include t/replicate/Makefile.inc
include t/grant/Makefile.inc
include t/near/Makefile.inc
include t/forward/Makefile.inc
include t/resp/Makefile.inc
include t/types/Makefile.inc
include t/link/Makefile.inc
include t/pools/Makefile.inc
include t/warm/Makefile.inc
include t/lib/Makefile.inc
include t/cli/Makefile.inc
include t/ringctl/Makefile.inc
include t/clients/Makefile.inc
include t/consistency/Makefile.inc
include t/diff/Makefile.inc
include t/hostile/Makefile.inc
include t/memory/Makefile.inc
include t/wire/Makefile.inc
include t/io/Makefile.inc
include t/http/Makefile.inc
include t/tls/Makefile.inc
include t/upgrade/Makefile.inc
include t/contrib/Makefile.inc
include t/manual/Makefile.inc
include t/house/Makefile.inc
include t/base/Makefile.inc
include t/slab/Makefile.inc
include t/proto/Makefile.inc
include t/cluster/Makefile.inc
include t/agreement/Makefile.inc
include t/auth/Makefile.inc
include t/settings/Makefile.inc
include t/core/Makefile.inc
include t/main/Makefile.inc
include t/fuzz/Makefile.inc
include t/long/Makefile.inc
include t/net/Makefile.inc
include t/package/Makefile.inc

if HAVE_CRITERION
UNIT += $(CRITERION_UNIT)
endif
check_PROGRAMS += $(UNIT)
CLEANFILES += $(LONG_UNIT)
EXTRA_DIST += $(SCRIPT_TESTS) $(LONG_SCRIPT_TESTS) t/timing_dependent.txt t/unstable.txt
# Scripts wait for most of their time, and programs fill it.
TESTS = t/agreement/test_rules $(SCRIPT_TESTS) $(UNIT)

# A test finds the source tree in $srcdir, the build in $RC_BUILDDIR and the server in $RINGCACHED.
TEST_EXTENSIONS = .py .sh
PY_LOG_COMPILER = $(PYTHON3)
SH_LOG_COMPILER = $(SHELL)
RC_TEST_ENVIRONMENT = \
	RC_BUILDDIR='$(abs_top_builddir)'; export RC_BUILDDIR; \
	RINGCACHED='$(abs_top_builddir)/ringcached'; export RINGCACHED; \
	PYTHONDONTWRITEBYTECODE=1; export PYTHONDONTWRITEBYTECODE; \
	CC='$(CC)'; export CC; \
	RC_LIB_CFLAGS='$(LIBCRYPTO_CFLAGS) $(LIBEVENT_CFLAGS) $(URCU_CFLAGS) $(XXHASH_CFLAGS) $(ZSTD_CFLAGS) $(CMOCKA_CFLAGS) $(CRITERION_CFLAGS)'; \
	export RC_LIB_CFLAGS;
AM_TESTS_ENVIRONMENT = $(RC_TEST_ENVIRONMENT)

# script/test runs the tests with its own runner: it passes CHECK=run-tests to the targets below.
CHECK = check
# As prerequisites, the programs would race with the sub-make of all for the same libraries.
test-programs: all
	$(MAKE) $(AM_MAKEFLAGS) $(check_PROGRAMS)
run-tests: test-programs
	@srcdir='$(abs_srcdir)'; export srcdir; $(RC_TEST_ENVIRONMENT) \
	$(PYTHON3) $(srcdir)/script/run_tests.py $(TESTS)

# Scripts whose result depends on when their random faults strike: script/test long random.
RANDOM_FAULT_TESTS = t/forward/stall.py t/replicate/absences.py t/replicate/converge.py
# script/test runs these before it builds anything.
LINT_TESTS = t/house/format.py t/house/lint.py
HOUSE_TESTS = $(filter-out $(LINT_TESTS),$(filter t/house/%,$(SCRIPT_TESTS)))

PLAIN_TESTS = $(HOUSE_TESTS) $(filter-out t/house/% $(RANDOM_FAULT_TESTS),$(TESTS))
check-plain:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) TESTS='$(PLAIN_TESTS)'

# script/test quick: the source checks, the wire tests, and the unit tests except for long randomized ones.
NOT_QUICK = t/fuzz/% t/agreement/test_agreement t/agreement/test_authority t/cluster/test_ring_% t/core/test_hotkeys t/forward/test_forward \
	t/membership/test_whole% t/journal/test_crashes t/replicate/test_converge t/replicate/test_replicate t/slab/test_sampled t/slab/test_stops \
	t/slab/test_store t/slab/test_storm% t/slab/test_versions% t/slab/%_by_page t/slab/test_quota_hits
QUICK_UNIT = $(filter-out $(NOT_QUICK),$(UNIT))
check-quick:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) TESTS='$(HOUSE_TESTS) $(filter t/wire/%,$(SCRIPT_TESTS)) $(QUICK_UNIT)' check_PROGRAMS='$(QUICK_UNIT)'

# Scripts that kill, pause or partition nodes, or start many clusters. A sanitizer slows the nodes
# enough to cause unplanned failovers, so only script/test long runs these under one.
FAULT_PATTERNS = t/forward/% t/keeper/% t/link/% t/membership/% t/replicate/% t/upgrade/% \
	t/cli/test_audit.py t/clients/elasticache.py t/clients/ring_clients.py t/command/sync_always.py \
	t/http/activity.py t/resp/items.py t/ringctl/backup_cluster.py t/ringctl/databases.py t/ringctl/test_jobs.py \
	t/ringctl/test_ringctl.py t/ringctl/test_top.py t/stats/slow.py t/tls/credentials.py t/tls/peers.py \
	t/clients/pool_settings.py t/io/idle_timeout.py t/warm/faults.py t/warm/migration.py \
	t/consistency/cached_copies.py t/command/pool_policy.py t/pools/cluster.py
ALWAYS_SANITIZED = t/forward/forward.py t/forward/graceful.py t/link/tls.py t/replicate/replication.py \
	t/upgrade/memory_file.py
FAULT_TESTS = $(filter-out $(ALWAYS_SANITIZED),$(filter $(FAULT_PATTERNS),$(SCRIPT_TESTS)))

# Of the programs only those that run are built. Two scripts have their full size in check-threads-faults.
SHORTENED_FOR_THREADS = t/replicate/replication.py t/resp/transfers.py
check-threads:
	REPLICATION_WRITES=500 TRANSFERS_TRANSFERS=600 \
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) TESTS='$(filter-out $(FAULT_TESTS),$(THREAD_TESTS))' \
		check_PROGRAMS='$(filter-out %.py,$(THREAD_TESTS))'
check-threads-faults:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) TESTS='$(filter $(FAULT_TESTS),$(THREAD_TESTS)) $(SHORTENED_FOR_THREADS)' check_PROGRAMS=

# Without the tests for which a sanitizer changes nothing: of the sources, of time, of other software, of pure tables.
NOT_SANITIZED = t/house/% t/http/page.py t/upgrade/c% t/upgrade/rolling.py t/upgrade/zones.py t/slab/test_stops t/cluster/test_ring% t/agreement/test_rules \
	t/bench/readers.py t/cli/test_manual.sh t/cli/test_script.py t/membership/deaths.py t/cluster/nutcracker.py t/manual/% t/contrib/% t/lib/% \
	t/memory/counters.py t/memory/idle.py
SANITIZED_BUILD = check_PROGRAMS='$(filter-out $(NOT_SANITIZED),$(check_PROGRAMS))' TEST_CFLAGS=-Og
check-sanitized:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) TESTS='$(filter-out $(NOT_SANITIZED) $(FAULT_TESTS),$(TESTS))' $(SANITIZED_BUILD)
check-sanitized-faults:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) TESTS='$(filter-out $(NOT_SANITIZED),$(FAULT_TESTS))' $(SANITIZED_BUILD)

# check-plain without the programs that do the same in check-sanitized. These run in both: programs
# that ask which build they are in, threads that race at full speed, and base, which has code of its
# own for sanitizers.
BUILD_DEPENDENT = $(basename $(shell cd $(srcdir) && grep -lE '__SANITIZE_ADDRESS__|UNLESS_SANITIZED|pthread_create' t/*/*.c))
# Slow scripts whose checks do not depend on the build.
SLOW_AND_ALIKE = t/bench/ringbench.py t/diff/binary.py t/diff/classic.py t/diff/meta.py t/hostile/clients.py \
	t/io/event.py t/journal/structures.py t/link/tls.py t/tls/everywhere.py t/tls/files.py t/tls/revocation.py \
	t/tls/trust.py t/tls/unfinished.py t/cli/test_restart.py t/command/every_row.py t/forward/forward.py \
	t/http/protocol.py t/ringctl/test_completion.py t/ringctl/test_import.py t/stats/hotkeys.py t/stats/misses.py \
	t/tls/clients.py t/tls/renewal.py t/types/blocking.py t/types/objects.py t/types/stream_diff.py t/wire/behaviours.py
ONLY_SANITIZED = $(filter-out $(NOT_SANITIZED) $(BUILD_DEPENDENT) $(THREAD_TESTS) t/base/%,$(UNIT)) $(SLOW_AND_ALIKE)
check-plain-rest:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) TESTS='$(filter-out $(ONLY_SANITIZED),$(PLAIN_TESTS))' \
		check_PROGRAMS='$(filter-out $(ONLY_SANITIZED),$(check_PROGRAMS))'

# The other parts of script/test long.
check-random:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) TESTS='$(RANDOM_FAULT_TESTS)'
check-timing:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) TESTS='$(shell grep -o '^t/[^ ]*' $(srcdir)/t/timing_dependent.txt)'
check-unstable:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK:check=run-tests) TESTS=--unstable

# One test at a time. LONG_ONLY=word selects the tests whose path contains the word.
LONG_TESTS = $(foreach test,$(LONG_UNIT) $(LONG_SCRIPT_TESTS),$(if $(findstring $(or $(LONG_ONLY),t/),$(test)),$(test)))
check-long:
	TEST_JOBS=1 TEST_LIMIT=$${TEST_LIMIT:-5400} PYTHONUNBUFFERED=1 $(MAKE) $(AM_MAKEFLAGS) $(CHECK:check=run-tests) \
		TESTS='$(LONG_TESTS)' check_PROGRAMS='$(check_PROGRAMS) $(LONG_UNIT)'

.PHONY: test-programs run-tests check-plain check-plain-rest check-quick check-threads check-threads-faults check-sanitized \
	check-sanitized-faults check-random check-timing check-unstable check-long
