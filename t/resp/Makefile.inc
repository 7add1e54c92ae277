t/resp/%: LDADD = $(LIBS_MEMBERSHIP) $(TEST_LIBS)

CRITERION_UNIT += \
	t/resp/test_connection \
	t/resp/test_notify \
	t/resp/test_source \
	t/resp/test_parse \
	t/resp/test_pubsub

SCRIPT_TESTS += t/resp/front.py
SCRIPT_TESTS += t/resp/profile_defaults.py
SCRIPT_TESTS += t/resp/profile_reports.py

EXTRA_DIST += t/resp/dialogue.h t/resp/pubsub.h

CRITERION_UNIT += t/resp/test_tracking
SCRIPT_TESTS += t/resp/tracking.py

EXTRA_DIST += t/resp/diff_hll_geo.py
CRITERION_UNIT += t/resp/test_strings t/resp/test_structures
CRITERION_UNIT += t/resp/test_pushes
SCRIPT_TESTS += t/resp/diff.py t/resp/diff_forms.py t/resp/strings.py
EXTRA_DIST += t/resp/diff_commands.py t/resp/diff_replies.py t/resp/diff_structures.py

CRITERION_UNIT += t/resp/test_multi t/resp/test_transfers t/resp/test_replica_room
CRITERION_UNIT += t/resp/test_short_multi
CRITERION_UNIT += t/resp/test_further_keys t/resp/test_txn_failures
t_resp_test_txn_failures_LDFLAGS = $(WRAP_ALLOCATORS) -Wl,--wrap=pool_take,--wrap=tsearch
SCRIPT_TESTS += t/resp/transfers.py t/resp/receipts.py t/resp/shared_syncs.py t/resp/slow_pops.py t/resp/whole_blocks.py
SCRIPT_TESTS += t/resp/freed_receipts.py t/resp/sharded_receipts.py
THREAD_TESTS += t/resp/transfers.py

if HAVE_LUA
CRITERION_UNIT += t/resp/test_scripts
CRITERION_UNIT += t/resp/test_script_shortcuts
t_resp_test_script_shortcuts_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=frame_run_ahead \
	-Wl,--wrap=txn_lock_at_once,--wrap=txn_unlock_at_once,--wrap=clock_gettime \
	-Wl,--wrap=txn_grow_at_once \
	-Wl,--wrap=room_for_key,--wrap=write_reserve_is_needed,--wrap=monitor_log_append
endif
SCRIPT_TESTS += t/resp/acl.py t/resp/acl_commands.py t/resp/acl_local.py t/resp/acl_matrix.py t/resp/scripts.py
SCRIPT_TESTS += t/resp/key_reports.py
SCRIPT_TESTS += t/resp/functions.py
EXTRA_DIST += t/resp/diff_functions.py

CRITERION_UNIT += t/resp/test_redirect
SCRIPT_TESTS += t/resp/redirects.py t/resp/abandoned.py t/resp/failback_delay.py
SCRIPT_TESTS += t/resp/slot_setups.py
CRITERION_UNIT += t/resp/test_local
SCRIPT_TESTS += t/resp/fan_out.py

CRITERION_UNIT += t/resp/test_flush
SCRIPT_TESTS += t/resp/flush.py
SCRIPT_TESTS += t/resp/large_payloads.py

SCRIPT_TESTS += t/resp/own_writes.py t/resp/sentinel_faults.py t/resp/sentinel_replies.py t/resp/sentinel_roles.py

SCRIPT_TESTS += t/resp/sort.py t/resp/finding_keys.py t/resp/valkey_options.py t/resp/conditional_sets.py
EXTRA_DIST += t/resp/diff_sort.py

CRITERION_UNIT += t/resp/test_scan t/resp/test_tools
SCRIPT_TESTS += t/resp/command_page.py t/resp/pubsub.py t/resp/tools.py
EXTRA_DIST += t/resp/redis_commands.txt t/resp/replies.h
SCRIPT_TESTS += t/resp/admin.py t/resp/dump_file.py
CRITERION_UNIT += t/resp/test_slot_map
SCRIPT_TESTS += t/resp/slot_map.py
SCRIPT_TESTS += t/resp/high_databases.py t/resp/items.py

SCRIPT_TESTS += t/resp/busy.py t/resp/largest.py t/resp/long_scripts.py t/resp/neighbours.py
EXTRA_DIST += t/resp/largest_inputs.py
