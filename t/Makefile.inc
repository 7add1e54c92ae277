# The lists of tests, and the targets that run them. Each directory below t/ adds to the lists.

# Test programs, built and run by make check (exit 0 = passed, 77 = skipped, 99 = stop everything).
UNIT =
# Test programs that use Criterion. They join UNIT if Criterion is installed.
CRITERION_UNIT =
# Tests that are about threads: the thread sanitizer's build runs these.
THREAD_TESTS =
# Tests that are scripts. The longest start first, so they are listed here and not in their
# directories.
SCRIPT_TESTS = \
	t/ringctl/test_ringctl.py \
	t/link/link.py \
	t/keeper/faults.py \
	t/membership/failover.py \
	t/replicate/gone.py \
	t/keeper/authority.py \
	t/keeper/etcd_faults.py
# Slow tests that have no short form, so that script/test leaves them to long.
FULL_ONLY_TESTS = t/slab/test_quota_hits t/slab/test_stops
# So it does with the tests of its rotation, its runner and the source checks, and of benchmark scripts.
FULL_ONLY_TESTS += t/lib/test_rotation.py t/lib/test_run_tests.py t/house/test_rules.py t/bench/slot_availability.py t/bench/slot_cost.py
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
include t/flash/Makefile.inc
include t/keeper/Makefile.inc
include t/membership/Makefile.inc
include t/replicate/Makefile.inc
include t/grant/Makefile.inc
include t/near/Makefile.inc
include t/items/Makefile.inc
include t/forward/Makefile.inc
include t/resp/Makefile.inc
include t/types/Makefile.inc
include t/paths/Makefile.inc
include t/link/Makefile.inc
include t/pools/Makefile.inc
include t/users/Makefile.inc
include t/region/Makefile.inc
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
include t/kubernetes/Makefile.inc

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
	test -n "$$PYTHONPYCACHEPREFIX" || { PYTHONDONTWRITEBYTECODE=1; export PYTHONDONTWRITEBYTECODE; }; \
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

# Scripts whose result depends on when their random faults strike: script/test long replication timing.
RANDOM_FAULT_TESTS = t/forward/stall.py t/replicate/absences.py t/replicate/converge.py
# script/test runs these before it builds anything.
LINT_TESTS = t/house/format.py t/house/lint.py
HOUSE_TESTS = $(filter-out $(LINT_TESTS) $(FULL_ONLY_TESTS),$(filter t/house/%,$(SCRIPT_TESTS)))

PLAIN_TESTS = $(HOUSE_TESTS) $(filter-out t/house/% $(RANDOM_FAULT_TESTS) $(FULL_ONLY_TESTS),$(TESTS))
check-plain:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) TESTS='$(PLAIN_TESTS)'

# script/test coverage. The larger program would break the bound on memory of counters.py.
COVERED = $(filter-out t/house/% t/lib/% t/memory/counters.py,$(PLAIN_TESTS))
check-coverage:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) $(call only,$(COVERED))

# script/test quick: the source checks, the wire tests, and the unit tests except for long randomized ones.
NOT_QUICK = t/fuzz/% t/agreement/test_agreement t/agreement/test_authority t/cluster/test_ring_% t/core/test_hotkeys t/forward/test_forward \
	t/membership/test_whole% t/journal/test_crashes t/replicate/test_converge t/replicate/test_replicate t/slab/test_sampled t/slab/test_stops \
	t/slab/test_store t/slab/test_storm% t/slab/test_versions% t/slab/%_by_page t/slab/test_quota_hits
QUICK_UNIT = $(filter-out $(NOT_QUICK),$(UNIT))
check-quick:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) TESTS='$(HOUSE_TESTS) $(filter t/wire/%,$(SCRIPT_TESTS)) $(QUICK_UNIT)' check_PROGRAMS='$(QUICK_UNIT)'

# Scripts that kill, pause or partition nodes, or start many processes. A sanitizer slows the nodes
# enough to cause unplanned failovers, so only script/test long runs these under one.
FAULT_PATTERNS = t/forward/% t/items/% t/keeper/% t/link/% t/membership/% t/paths/% t/replicate/% t/upgrade/% t/users/cluster.py t/users/delivery.py \
	t/cli/test_audit.py t/clients/elasticache.py t/clients/ring_clients.py t/command/confirm.py t/command/sync_always.py \
	t/http/activity.py t/resp/items.py t/resp/slow_pops.py t/ringctl/backup_cluster.py t/ringctl/databases.py t/ringctl/test_jobs.py \
	t/ringctl/shutdown.py t/ringctl/status.py t/ringctl/test_ringctl.py t/ringctl/test_top.py t/stats/slow.py t/tls/credentials.py t/tls/peers.py \
	t/clients/pool_settings.py t/clients/smart_clients.py t/io/idle_timeout.py t/warm/faults.py t/warm/migration.py \
	t/memory/ceiling_cluster.py t/consistency/cached_copies.py t/command/pool_policy.py t/pools/cluster.py t/journal/losses.py \
	t/bench/slot_%.py t/region/faults.py t/region/restart.py t/resp/busy.py t/resp/largest.py t/resp/long_scripts.py t/ringctl/test_completion.py \
	t/flash/cluster.py t/flash/faults.py t/flash/restarts.py t/flash/slow_disk.py \
	t/http/page_states.py t/ringctl/capacity.py
ALWAYS_SANITIZED = t/forward/forward.py t/forward/graceful.py t/link/tls.py t/upgrade/memory_file.py
FAULT_TESTS = $(filter-out $(ALWAYS_SANITIZED),$(filter $(FAULT_PATTERNS),$(SCRIPT_TESTS)))

# $(call tests_with,PATTERN): the scripts and programs whose source matches.
tests_with = $(patsubst %.c,%,$(shell cd $(srcdir) && grep -lE '$(1)' t/*/*.c t/*/*.py))
# Tests with a short and a full form (t/lib/forms.py, t/lib/rounds.h). A *_by_page program shares a source.
SHORTENED = $(foreach test,$(call tests_with,^from forms import|\bSIZED\b),$(test) $(test)_by_page) $(FULL_ONLY_TESTS)
# $(call only,TESTS): arguments for a make that runs TESTS, and builds no other test program.
only = TESTS='$(1)' check_PROGRAMS='$(filter $(1),$(check_PROGRAMS)) $(filter-out $(TESTS),$(check_PROGRAMS))'

# Of the programs only those that run are built.
THREADS_STEP = $(filter-out $(FAULT_TESTS),$(THREAD_TESTS))
THREADS_REST = $(filter-out %_by_page $(filter %.py,$(PLAIN_INSTEAD)) t/memory/%,$(THREADS_STEP))
# This program implements the hooks of GCC's ThreadSanitizer. With Clang, t/bench/sharing.py reports a skip.
SIMULATED_CORES = $(if $(findstring clang,$(CC)),,bench/cores/simulated)
threads = TESTS='$(1)' check_PROGRAMS='$(filter-out %.py,$(1)) $(if $(filter t/bench/sharing.py,$(1)),$(SIMULATED_CORES))'
check-threads:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) $(call threads,$(THREADS_STEP))
check-threads-rest:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) $(call threads,$(THREADS_REST))
check-threads-faults:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) $(call threads,$(filter-out $(filter-out $(SHORTENED),$(THREADS_REST)),$(THREAD_TESTS)))

# Without the tests for which a sanitizer changes nothing: of the sources, of time, of other software, of pure tables.
NOT_SANITIZED = t/house/% t/http/page% t/upgrade/c% t/upgrade/rolling.py t/upgrade/zones.py t/slab/test_stops t/cluster/test_ring% t/agreement/test_rules \
	t/bench/real_cores.py t/cli/test_manual.sh t/cli/test_script.py t/membership/deaths.py t/cluster/nutcracker.py t/manual/% t/contrib/% t/lib/% \
	t/memory/counters.py t/memory/idle.py
SANITIZED_TESTS = $(filter-out $(NOT_SANITIZED) $(FAULT_TESTS),$(TESTS))
SANITIZED_FAULTS = $(filter-out $(NOT_SANITIZED),$(FAULT_TESTS))
sanitized = $(call only,$(1)) TEST_CFLAGS=-Og
check-sanitized:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) $(call sanitized,$(SANITIZED_TESTS))
check-sanitized-faults:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) $(call sanitized,$(SANITIZED_FAULTS))

# A whole run of script/test divides the tests among its builds. A script runs in the first of threads,
# address and plain that has it, except for PLAIN_INSTEAD. These scripts check memory use, or require
# gdb or mlockall, or reload a file many times, so they run in plain:
PLAIN_INSTEAD = t/cli/test_auth.py t/cli/test_lifecycle.py t/exec/probes.py t/hostile/memory_out.py \
	t/http/api.py t/http/metrics.py t/io/event.py t/memory/% t/slab/compressed_items.py t/resp/neighbours.py
# These tests generate load or measure hit ratios, which takes several times as long under a sanitizer:
PLAIN_INSTEAD += t/agreement/test_grace t/bench/ringbench.py t/consistency/single_key.py t/slab/test_quota_hits \
	t/slab/test_sampled t/slab/test_split t/stats/misses.py t/clients/full_server.py t/items/other_ring.py
# These programs repeat the same few paths millions of times, and other tests take them under a sanitizer:
PLAIN_INSTEAD += t/agreement/test_agreement t/agreement/test_authority t/agreement/test_job t/cluster/test_moves \
	t/core/test_hotkeys t/core/test_outq t/replicate/test_heat t/resp/test_pubsub t/types/test_list
# These tests fill the memory, send large values, kill nodes or start hundreds of processes. Cheaper tests
# of the same features run under a sanitizer:
PLAIN_INSTEAD += t/bench/large.py t/bench/commands.py t/cli/test_flags.py t/cli/test_redis_conf.py t/cli/test_redis_cluster_profile.py \
	t/clients/growing_queues.py t/clients/moving_queues.py t/clients/smart_faults.py t/journal/durable.py t/journal/structures.py t/resp/profile_defaults.py \
	t/resp/sentinel_faults.py t/resp/sentinel_roles.py t/ringctl/import_faults.py t/ringctl/import_room.py t/ringctl/test_ringctl_output.py \
	t/types/full_queues.py t/slab/test_compressor t/slab/test_restart_by_page t/slab/test_storm_by_page
# These scripts kill or pause nodes. Under a sanitizer they cost two to four times as much:
PLAIN_INSTEAD += t/cluster/slots.py t/cluster/slots_restart.py t/resp/receipts.py t/resp/freed_receipts.py t/resp/sharded_receipts.py t/resp/redirects.py t/ringctl/promote.py \
	t/resp/failback_delay.py \
	t/resp/own_writes.py t/ringctl/verify.py t/ringctl/backup_moment.py t/ringctl/consistent.py t/ringctl/test_export.py \
	t/ringctl/test_follow.py t/cli/test_redis_data.py t/cli/test_replaced_dump.py t/cli/test_full_first_load.py t/ringctl/init_redis.py \
	t/ringctl/init_trust.py
# These scripts start servers or ringctl many times, which doubles their CPU time under a sanitizer:
PLAIN_INSTEAD += t/cli/test_restart.py t/pools/settings_cluster.py t/resp/acl_matrix.py t/resp/functions.py t/ringctl/by_hand.py \
	t/ringctl/memory.py t/ringctl/restore_replace.py t/ringctl/scale.py t/ringctl/test_backup_directory.py t/ringctl/test_import.py \
	t/flash/options.py t/resp/shared_syncs.py
# The plain build runs about four times as many rounds of this simulator in the same time:
PLAIN_INSTEAD += t/membership/test_whole
THREAD_SCRIPT_TESTS = $(filter %.py,$(THREADS_REST))
# These programs run in both plain and address: programs that ask which build they are in, threads that
# race at full speed, and base, which has code of its own for sanitizers.
BUILD_DEPENDENT = $(filter t/base/% $(THREAD_TESTS) $(call tests_with,__SANITIZE_ADDRESS__|UNLESS_SANITIZED|pthread_create),$(UNIT))
SANITIZED_REST = $(filter-out $(PLAIN_INSTEAD) $(THREAD_SCRIPT_TESTS),$(SANITIZED_TESTS))
PLAIN_REST = $(filter-out $(filter-out $(PLAIN_INSTEAD) $(BUILD_DEPENDENT),$(SANITIZED_TESTS)),$(PLAIN_TESTS))
check-plain-rest:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) $(call only,$(PLAIN_REST))
check-sanitized-rest:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) $(call sanitized,$(SANITIZED_REST))

# The other parts of script/test long, which sets TEST_FORM=full.
OLD_RELEASE_TESTS = t/upgrade/% $(call tests_with,^import release)
# The tests that another part runs whole, with the same settings and larger counts.
RUN_LARGER = t/agreement/test_rules $(shell sed -E '/--(only|defaults)/d; s/^[0-9]+x //' $(srcdir)/t/long/larger_runs.txt | grep -o '^t/[^ ]*')
SANITIZED_FULL = $(filter $(SHORTENED) $(PLAIN_INSTEAD) $(THREAD_SCRIPT_TESTS),$(SANITIZED_TESTS))
# A full form that runs under a sanitizer runs in plain too only if the build changes what it checks.
RUN_SANITIZED = $(filter-out $(BUILD_DEPENDENT) $(call tests_with,is_sanitized),$(SANITIZED_FULL) $(SANITIZED_FAULTS))
PLAIN_FULL = $(filter-out $(HOUSE_TESTS) $(OLD_RELEASE_TESTS) $(RUN_LARGER) $(RUN_SANITIZED),$(PLAIN_TESTS) $(FULL_ONLY_TESTS))
check-plain-full:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) $(call only,$(PLAIN_FULL))
check-sanitized-full:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) $(call sanitized,$(SANITIZED_FULL))
check-old-releases:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) $(call only,$(filter $(OLD_RELEASE_TESTS),$(TESTS)))
# Left out: scripts that start no server, run it under gdb, or choose for themselves who speaks TLS.
TLS_DIRECTORIES = wire diff exec stats consistency clients cluster link replicate forward keeper membership hostile
NOT_WITH_TLS = t/cluster/nutcracker.py t/keeper/etcd_client.py t/exec/probes.py t/link/link.py t/link/tls.py \
	t/link/secured.py t/link/slow_handshake.py t/clients/smart_clients.py t/membership/stale_dns.py
check-tls:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) $(call only,$(filter-out $(NOT_WITH_TLS),$(filter $(TLS_DIRECTORIES:%=t/%/%),$(SCRIPT_TESTS))))
# The scripts that start a cluster, for RINGCACHED_MODE (t/lib/modes.py). Three start theirs through another script.
CLUSTER_TESTS = $(call tests_with,\b(Cluster|[A-Za-z]*Nodes|Region|votinglab)[^ a-z]) t/forward/differences.py t/resp/diff_forms.py t/paths/agree.py
MODE_TESTS = $(filter t/forward/% t/resp/% t/types/% t/pools/% t/http/% t/paths/%,$(filter $(CLUSTER_TESTS),$(SCRIPT_TESTS)))
check-mode:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) $(call only,$(MODE_TESTS))
# The scripts of durable clusters and job queues, for the mode init.
INIT_TESTS = t/command/confirm.py t/forward/unavailable.py t/membership/durable_% t/membership/identity.py \
	t/memory/ceiling_cluster.py t/replicate/durable_% t/replicate/incomplete.py t/replicate/large_writes.py t/replicate/moves.py \
	t/replicate/renames.py t/replicate/string_edits.py t/resp/own_writes.py t/resp/receipt% t/resp/shared_syncs.py t/resp/slow_pops.py \
	t/resp/whole_blocks.py t/ringctl/promote.py t/ringctl/until_history.py t/types/blocking.py t/types/full_queues.py
check-init:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) $(call only,$(filter $(INIT_TESTS),$(SCRIPT_TESTS)))
# Left out: scripts that need values to stay in memory, to be evicted, or to have their usual size class,
# and those that check the settings or refusals of a server without flash.
NOT_WITH_FLASH = t/wire/admin.py t/wire/stats.py t/wire/stats_lines.py t/consistency/cached_copies.py t/resp/tracking.py \
	t/resp/profile_defaults.py
FLASH_DIRECTORIES = diff wire exec resp paths forward consistency
check-flash:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) $(call only,$(filter-out $(NOT_WITH_FLASH),$(filter $(FLASH_DIRECTORIES:%=t/%/%),$(SCRIPT_TESTS))))
check-timing:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK) TESTS='$(shell grep -o '^t/[^ ]*' $(srcdir)/t/timing_dependent.txt)'
check-everything:
	TEST_LIMIT=$${TEST_LIMIT:-5400} $(MAKE) $(AM_MAKEFLAGS) $(CHECK) TESTS=t/long/everything.py check_PROGRAMS=
check-unstable:
	$(MAKE) $(AM_MAKEFLAGS) $(CHECK:check=run-tests) TESTS=--unstable
# PART=name selects a section of t/long/larger_runs.txt.
check-larger:
	TEST_LIMIT=$${TEST_LIMIT:-5400} PYTHONUNBUFFERED=1 $(MAKE) $(AM_MAKEFLAGS) $(CHECK:check=run-tests) \
		TESTS=--part=$(PART) check_PROGRAMS='$(USED_BY_LONG)'

# The programs that the files of t/long and the table of durable rules mention, and those that are no tests.
USED_BY_LONG = $(filter-out $(TESTS),$(check_PROGRAMS)) \
	$(filter $(addprefix t/,$(shell cd $(srcdir) && grep -ohE '\w+/test_\w+' t/long/*.py t/long/*.txt server/core/tbl/durable_rules.h)),$(UNIT))
# One test at a time. LONG_ONLY=word selects the tests whose path contains the word.
LONG_TESTS = $(foreach test,$(LONG_UNIT) $(LONG_SCRIPT_TESTS),$(if $(findstring $(or $(LONG_ONLY),t/),$(test)),$(test)))
check-long:
	TEST_FORM=full TEST_JOBS=1 TEST_LIMIT=$${TEST_LIMIT:-5400} PYTHONUNBUFFERED=1 $(MAKE) $(AM_MAKEFLAGS) $(CHECK:check=run-tests) \
		TESTS='$(LONG_TESTS)' check_PROGRAMS='$(USED_BY_LONG) $(LONG_UNIT)'

.PHONY: test-programs run-tests check-plain check-plain-rest check-quick check-threads check-threads-rest check-threads-faults check-sanitized \
	check-sanitized-rest check-plain-full check-sanitized-full check-old-releases \
	check-coverage check-sanitized-faults check-tls check-larger check-mode check-timing check-everything check-unstable check-long
