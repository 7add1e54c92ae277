t/membership/%: LDADD = $(LIBS_MEMBERSHIP) $(TEST_LIBS)

if HAVE_CMOCKA
UNIT += \
	t/membership/test_advance \
	t/membership/test_notice \
	t/membership/test_publish \
	t/membership/test_read_leases \
	t/membership/test_release \
	t/membership/test_replace \
	t/membership/test_settle \
	t/membership/test_whole
endif

t_membership_test_advance_LDFLAGS = $(AM_LDFLAGS) \
	-Wl,--wrap=link_role,--wrap=votes_may_rule,--wrap=votes_report
t_membership_test_publish_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=publish_is_taken,--wrap=votes_leave

CRITERION_UNIT += t/membership/test_compat t/membership/test_unsafe

# These scripts run real clusters.
SCRIPT_TESTS += \
	t/membership/addresses.py \
	t/membership/blocked_log.py \
	t/membership/costs.py \
	t/membership/deaths.py \
	t/membership/durable_starts.py \
	t/membership/identity.py \
	t/membership/durable_stops.py \
	t/membership/epochs.py \
	t/membership/events.py \
	t/membership/growing.py \
	t/membership/health.py \
	t/membership/strict.py \
	t/membership/foreign_files.py \
	t/membership/lone.py \
	t/membership/long_file.py \
	t/membership/long_load.py \
	t/membership/long_resync.py \
	t/membership/long_stop.py \
	t/membership/stale_dns.py \
	t/membership/moves.py \
	t/membership/names.py \
	t/membership/placement.py \
	t/membership/own_zone.py \
	t/membership/rejoins.py \
	t/membership/single_primary.py \
	t/membership/room.py \
	t/membership/secret.py \
	t/membership/sidecar.py \
	t/membership/topology.py \
	t/membership/unvoted_changes.py \
	t/membership/unvoted_joins.py \
	t/membership/own_mark.py \
	t/membership/watch_secret.py

EXTRA_DIST += t/membership/guarded.py t/membership/scene.h

# Its nodes get time, sockets and events from the test (t/membership/whole.h).
WHOLE_WRAPPED = \
	route_cache_clear route_cache_free route_cache_new getpeername \
	clock_gettime connect event_add event_base_free event_base_new event_del event_free \
	event_new event_pending eventfd eventfd_read eventfd_write fsync getrandom join_at_start \
	join_on_other_list keeper_start keeper_stop log_write madvise membership_thread_start \
	msync mutation_observe nanosleep port_open posix_fallocate recvmsg secret_of sendmsg \
	session_free session_new session_stop socket time tombstones_new worker_hand_over_link \
	worker_wake node_list_parse refill_holds_round mutation_propagate \
	round_walk_begin mark_slice
t_membership_test_whole_LDADD = $(LIBS_SERVER) $(TEST_LIBS)
t_membership_test_whole_SOURCES = \
	t/membership/actions.c \
	t/membership/faults.c t/membership/faults.h \
	t/membership/faults_list.c \
	t/membership/judge.c t/membership/judge.h \
	t/membership/judge_clients.c \
	t/membership/judge_health.c \
	t/membership/judge_history.c t/membership/judge_history.h \
	t/membership/judge_list.c t/membership/judge_list.h \
	t/membership/judge_placement.c t/membership/judge_placement.h \
	t/membership/judge_pipelines.c \
	t/membership/judge_convoys.c t/membership/judge_convoys.h \
	t/membership/judge_queues.c t/membership/judge_queues.h \
	t/membership/scenarios.c \
	t/membership/scenario_clients.c \
	t/membership/scenario_epochs.c \
	t/membership/test_whole.c \
	$(WHOLE_FILES)
WHOLE_FILES = \
	t/membership/whole.c t/membership/whole.h \
	t/journal/sim_disk.c t/journal/sim_disk.h \
	t/membership/whole_journal.c \
	t/membership/whole_keepers.c \
	t/membership/whole_partial.c \
	t/membership/whole_process.c \
	t/membership/whole_routes.c \
	t/membership/whole_sessions.c \
	t/membership/whole_system.c \
	t/membership/whole_worker.c \
	t/membership/whole_wrap.h
t_membership_test_whole_LDFLAGS = $(AM_LDFLAGS) $(WHOLE_WRAPPED:%=-Wl,--wrap=%)
t_membership_test_read_leases_SOURCES = t/membership/test_read_leases.c $(WHOLE_FILES)
t_membership_test_read_leases_LDADD = $(t_membership_test_whole_LDADD)
t_membership_test_read_leases_LDFLAGS = $(t_membership_test_whole_LDFLAGS)

CRITERION_UNIT += t/membership/test_delayed_flush
t_membership_test_delayed_flush_SOURCES = t/membership/test_delayed_flush.c $(JOURNAL_RIG)
EXTRA_DIST += t/membership/long_work.py
