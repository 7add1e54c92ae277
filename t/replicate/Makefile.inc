t/replicate/%: LDADD = $(LIBS_REPLICATE) $(TEST_LIBS)

if HAVE_CMOCKA
UNIT += \
	t/replicate/test_applier \
	t/replicate/test_backlog \
	t/replicate/test_confirm \
	t/replicate/test_converge \
	t/replicate/test_durable \
	t/replicate/test_edits \
	t/replicate/test_failures \
	t/replicate/test_groups \
	t/replicate/test_heat \
	t/replicate/test_pace \
	t/replicate/test_patches \
	t/replicate/test_record \
	t/replicate/test_replicate \
	t/replicate/test_tracking
t_replicate_test_failures_LDFLAGS = $(WRAP_ALLOCATORS)
endif

# These scripts run real clusters.
SCRIPT_TESTS += \
	t/replicate/absences.py \
	t/replicate/alone.py \
	t/replicate/background_resync.py \
	t/replicate/bursts.py \
	t/replicate/converge.py \
	t/replicate/cut.py \
	t/replicate/debug_log.py \
	t/replicate/durable_queues.py \
	t/replicate/durable_replies.py \
	t/replicate/full_restart.py \
	t/replicate/incomplete.py \
	t/replicate/journals.py \
	t/replicate/short_absence.py \
	t/replicate/stops.py \
	t/replicate/kept_writes.py \
	t/replicate/large_writes.py \
	t/replicate/missed.py \
	t/replicate/moves.py \
	t/replicate/old_memory_file.py \
	t/replicate/renames.py \
	t/replicate/replaced.py \
	t/replicate/replication.py \
	t/replicate/returning.py \
	t/replicate/source_rule.py \
	t/replicate/stale_replicas.py \
	t/replicate/string_edits.py \
	t/replicate/structures.py \
	t/replicate/sync_replicas.py \
	t/replicate/unequal_memory.py \
	t/replicate/wait.py
THREAD_TESTS += t/replicate/replication.py

EXTRA_DIST += \
	t/replicate/acknowledged.py \
	t/replicate/failover_heat.py \
	t/replicate/keys.h \
	t/replicate/points.h \
	t/replicate/sim.h \
	t/replicate/steps.h \
	t/replicate/structures.h
CRITERION_UNIT += t/replicate/test_brief t/replicate/test_wall_clock

# The simulator's assertions are cmocka's.
if HAVE_CMOCKA
CRITERION_UNIT += t/replicate/test_shared_walk
t_replicate_test_shared_walk_LDADD = $(LIBS_REPLICATE) $(CRITERION_LIBS) $(CMOCKA_LIBS)
CRITERION_UNIT += t/replicate/test_partial
t_replicate_test_partial_LDADD = $(LIBS_REPLICATE) $(CRITERION_LIBS) $(CMOCKA_LIBS)
CRITERION_UNIT += t/replicate/test_rounds
t_replicate_test_rounds_LDADD = $(LIBS_REPLICATE) $(CRITERION_LIBS) $(CMOCKA_LIBS)
CRITERION_UNIT += t/replicate/test_moves
t_replicate_test_moves_LDADD = $(LIBS_REPLICATE) $(CRITERION_LIBS) $(CMOCKA_LIBS)
CRITERION_UNIT += t/replicate/test_large_holds
t_replicate_test_large_holds_LDADD = $(LIBS_REPLICATE) $(CRITERION_LIBS) $(CMOCKA_LIBS)
t_replicate_test_large_holds_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=holder_place_of
CRITERION_UNIT += t/replicate/test_durable_rules
t_replicate_test_durable_rules_LDADD = $(LIBS_FORWARD) $(CRITERION_LIBS) $(CMOCKA_LIBS)
t_replicate_test_durable_rules_LDFLAGS = $(AM_LDFLAGS) \
	-Wl,--wrap=holder_place_of,--wrap=custody_expect_loss,--wrap=link_write,--wrap=item_load_moved
CRITERION_UNIT += t/replicate/test_notes
t_replicate_test_notes_LDADD = $(LIBS_REPLICATE) $(CRITERION_LIBS) $(CMOCKA_LIBS)
CRITERION_UNIT += t/replicate/test_lacks_since
t_replicate_test_lacks_since_LDADD = $(LIBS_REPLICATE) $(CRITERION_LIBS) $(CMOCKA_LIBS)
CRITERION_UNIT += t/replicate/test_gather
t_replicate_test_gather_LDADD = $(LIBS_REPLICATE) $(CRITERION_LIBS) $(CMOCKA_LIBS)
endif
