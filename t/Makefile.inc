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
# Programs and scripts of make check-long, in the order in which they run.
LONG_UNIT =
LONG_SCRIPT_TESTS =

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
include t/forward/Makefile.inc
include t/resp/Makefile.inc
include t/link/Makefile.inc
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
EXTRA_PROGRAMS = $(LONG_UNIT)
CLEANFILES += $(LONG_UNIT)
EXTRA_DIST += $(SCRIPT_TESTS) $(LONG_SCRIPT_TESTS) t/timing_dependent.txt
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
	RC_LIB_CFLAGS='$(LIBCRYPTO_CFLAGS) $(LIBEVENT_CFLAGS) $(URCU_CFLAGS) $(XXHASH_CFLAGS) $(CMOCKA_CFLAGS) $(CRITERION_CFLAGS)'; \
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

check-plain:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK)

# script/test quick: the wire tests, and the unit tests except for long randomized ones.
NOT_QUICK = t/fuzz/% t/agreement/test_agreement t/agreement/test_authority t/cluster/test_ring_% t/core/test_hotkeys t/forward/test_forward \
	t/membership/test_whole% t/journal/test_crashes t/replicate/test_converge t/replicate/test_replicate t/slab/test_sampled t/slab/test_stops \
	t/slab/test_store t/slab/test_storm% t/slab/test_versions% t/slab/%_by_page
QUICK_UNIT = $(filter-out $(NOT_QUICK),$(UNIT))
check-quick:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) TESTS='$(filter t/wire/%,$(SCRIPT_TESTS)) $(QUICK_UNIT)' check_PROGRAMS='$(QUICK_UNIT)'

# Of the programs only those that run are built.
check-threads:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) TESTS='$(THREAD_TESTS)' check_PROGRAMS='$(filter-out %.py,$(THREAD_TESTS))'

# Without the tests for which a sanitizer changes nothing: of the sources, of time, of other software, of pure tables.
NOT_SANITIZED = t/house/.* t/http/page.py t/upgrade/c.* t/upgrade/rolling.py t/upgrade/zones.py t/slab/test_stops t/cluster/test_ring.* t/agreement/test_rules \
	t/bench/readers.py t/cli/test_manual.sh t/cli/test_script.py t/membership/deaths.py t/cluster/nutcracker.py t/manual/.* t/contrib/.* t/lib/.* \
	t/memory/counters.py t/memory/idle.py
SANITIZED = grep -v -x $(NOT_SANITIZED:%=-e '%') | tr '\n' ' '
check-sanitized:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) TESTS="`printf '%s\n' $(TESTS) | $(SANITIZED)`" \
		check_PROGRAMS="`printf '%s\n' $(check_PROGRAMS) | $(SANITIZED)`" TEST_CFLAGS=-Og

# The plain step of a script/test that also runs check-sanitized. The cluster scripts take long and
# check the same in both builds, so only those with a time bound or a memory bound run twice.
CLUSTER_TESTS = $(filter t/forward/% t/keeper/% t/link/% t/membership/% t/replicate/%,$(SCRIPT_TESTS))
BOUNDED_TESTS = t/forward/unread.py t/membership/costs.py \
	$(shell grep -o '^t/[^ ]*' $(srcdir)/t/timing_dependent.txt)
SANITIZED_ONLY = $(shell printf '%s\n' $(filter-out $(BOUNDED_TESTS),$(CLUSTER_TESTS)) | $(SANITIZED))
check-beside-sanitized:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) TESTS='$(filter-out $(SANITIZED_ONLY),$(TESTS))'

check-long: all $(LONG_UNIT) t/agreement/test_agreement t/membership/test_whole \
	t/slab/test_joins t/slab/test_threads t/slab/test_versions t/slab/test_versions_by_page
	@srcdir='$(srcdir)'; export srcdir; $(RC_TEST_ENVIRONMENT) \
	PYTHON3='$(PYTHON3)'; export PYTHON3; \
	$(SHELL) $(srcdir)/t/long/run $(LONG_UNIT) $(LONG_SCRIPT_TESTS)

.PHONY: test-programs run-tests check-plain check-quick check-threads check-sanitized check-beside-sanitized check-long
