# Helpers of the tests, and tests of these helpers.

SCRIPT_TESTS += \
	t/lib/netlab.py \
	t/lib/test_job_judge.py \
	t/lib/test_ledger.py \
	t/lib/test_region_judge.py \
	t/lib/test_rotation.py \
	t/lib/test_run_tests.py

EXTRA_DIST += \
	t/lib/browser.py \
	t/lib/client_load.py \
	t/lib/dashboard.py \
	t/lib/certificates.py \
	t/lib/cgroups.py \
	t/lib/checked_load.py \
	t/lib/child.h \
	t/lib/clients.h \
	t/lib/crashes.py \
	t/lib/durable_nodes.py \
	t/lib/volumes.py \
	t/lib/etcd.py \
	t/lib/expected_skips.py \
	t/lib/failing_disk.c \
	t/lib/failing_malloc.c \
	t/lib/fast_clock.c \
	t/lib/faultcluster.py \
	t/lib/following.py \
	t/lib/disks.py \
	t/lib/forms.py \
	t/lib/grouping.py \
	t/lib/history.py \
	t/lib/init_queue.py \
	t/lib/job_judge.py \
	t/lib/journaled.py \
	t/lib/labcluster.py \
	t/lib/ledger.py \
	t/lib/ledger_client.py \
	t/lib/machine.h \
	t/lib/mail.h \
	t/lib/announcing.h \
	t/lib/modes.py \
	t/lib/modes.txt \
	t/lib/no_certificates.c \
	t/lib/nodes.h \
	t/lib/passwords.py \
	t/lib/port_blocks.py \
	t/lib/pops.py \
	t/lib/preload.py \
	t/lib/random.h \
	t/lib/redis_box.py \
	t/lib/redis_nodes.py \
	t/lib/redis_model.py \
	t/lib/redis_servers.py \
	t/lib/refused_port.c \
	t/lib/region_judge.py \
	t/lib/region_load.py \
	t/lib/regions.py \
	t/lib/resp.py \
	t/lib/restartable.py \
	t/lib/ringctl_runner.py \
	t/lib/rounds.h \
	t/lib/shifted_clock.c \
	t/lib/skips.py \
	t/lib/slow_links.py \
	t/lib/slow_reads.c \
	t/lib/slow_stderr.c \
	t/lib/slow_saver.c \
	t/lib/slow_sums.c \
	t/lib/source_address.c \
	t/lib/story_runner.py \
	t/lib/strict_epoll.c \
	t/lib/testcluster.py \
	t/lib/testlib.py \
	t/lib/timing.py \
	t/lib/trap_reports.c \
	t/lib/twemproxy.py \
	t/lib/unit.h \
	t/lib/voting.py \
	t/lib/votinglab.py \
	t/lib/web.py

# Each link compiles coverage.c with the path of its program. The tests' own code is not counted.
EXTRA_DIST += t/lib/coverage.c t/lib/coverage.ld
if COVERAGE
UNCOUNTED = -fno-profile-arcs -fno-test-coverage
AM_CFLAGS += -fprofile-arcs -ftest-coverage -fprofile-update=atomic -fdata-sections
TEST_CFLAGS += $(UNCOUNTED)
COVERAGE_LIBS = $(UNCOUNTED) -DPROGRAM='"$(abs_builddir)/$@"' $(srcdir)/t/lib/coverage.c -lgcov \
	-MMD -MF /dev/null -Wl,--wrap=__gcov_init,-T,$(srcdir)/t/lib/coverage.ld
endif

EXTRA_DIST += t/lib/failures.h
WRAP_ALLOCATORS = $(AM_LDFLAGS) \
	-Wl,--wrap=malloc,--wrap=calloc,--wrap=realloc,--wrap=chunk_alloc,--wrap=chunk_alloc_node
