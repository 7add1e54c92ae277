/* server/core/tbl/durable_rules.h: what replication, forwarding, commands and transactions do
 * differently in durable mode. See server/core/durable.h.
 *
 * DURABLE_RULE(name, flag, harm, test)
 *
 *	flag  what turns the rule on: the OPTION, the TOPOLOGY's flag, EITHER of them, or only BOTH
 *	harm  what happens without the rule
 *	test  what fails without the rule: a test below t/ and its case, or the simulator and its
 *	      arguments. SPEED: the rule only saves time.
 *
 * `script/test long durable_rules` turns each rule off, and requires its test to fail.
 */

/* When a write is confirmed */
DURABLE_RULE(FOLLOWERS, EITHER, "a primary does not know which replicas it has to wait for",
    "replicate/test_durable_rules a_primary_finds_its_replicas_in_the_topology")
DURABLE_RULE(ALL_HOLDERS, OPTION, "a replica that can be promoted lacks a confirmed write",
    "replicate/test_confirm with_a_slow_second_replica")
DURABLE_RULE(ALL_HAVE_TAIL, OPTION, "a write that has left the backlog is confirmed without its replica",
    "replicate/test_durable_rules drained_replicas_confirm_no_write_that_has_left_the_backlog")
DURABLE_RULE(NONE_REQUIRED, TOPOLOGY, "a wait that requires no replica skips one that can be promoted",
    "replicate/test_durable_rules a_wait_for_no_replica_covers_all_that_can_be_promoted")
DURABLE_RULE(FIT_LOG, TOPOLOGY, "a write is confirmed although the replica has refused its copy",
    "replicate/test_durable_rules a_replica_with_an_unfit_log_confirms_nothing")
DURABLE_RULE(RESTATE, BOTH, "a write that changes nothing is confirmed before the write that it depends on",
    "replicate/test_confirm with_a_write_that_depends_on_an_inherited_one")
DURABLE_RULE(WHOLE_TOUCH, TOPOLOGY, "a replica confirms the touch of an item that it lacks",
    "replicate/test_durable_rules a_touch_that_overtakes_its_item_brings_it")
DURABLE_RULE(STAND_IN, TOPOLOGY, "WAIT counts a stand-in that cannot be promoted yet",
    "replicate/test_durable_rules a_stand_in_counts_only_after_its_resync")
DURABLE_RULE(WAIT_SYNCS, TOPOLOGY, "WAITAOF 1 0 confirms a write that only the primary has",
    "command/confirm.py writes_wait_at_the_bound")
DURABLE_RULE(LEAST_COPIES, TOPOLOGY, "writes need a replica even if none can be promoted",
    "replicate/durable_replies.py a_write_outwaits_the_failover_of_its_only_replica")
DURABLE_RULE(MAY_BE_ALONE, TOPOLOGY, "writes wait for a stand-in although no node can be one",
    "replicate/durable_replies.py a_write_outwaits_the_failover_of_its_only_replica")
DURABLE_RULE(LOWER_NEED, TOPOLOGY, "a held write waits for a replica that it no longer needs, and fails",
    "replicate/test_durable_rules a_held_write_needs_no_more_replicas_than_a_new_one")
DURABLE_RULE(OUTWAIT_FAILOVER, TOPOLOGY, "a held write fails before its replica has failed over",
    "replicate/durable_replies.py a_write_outwaits_the_failover_of_its_only_replica")
DURABLE_RULE(WAIVER, TOPOLOGY, "writes wait for the whole copy of an incomplete holder",
    "replicate/test_large_holds park_no_more_than_the_backlog_with_a_waiver")
DURABLE_RULE(DELAY_REFUSED, TOPOLOGY, "a write fails because a replica is full",
    "replicate/test_durable_rules a_write_waits_for_a_full_replica")
DURABLE_RULE(OLD_DELETE, TOPOLOGY, "a delete fails because the epoch has changed",
    "replicate/test_durable a_delete_from_the_last_epoch_is_confirmed")
DURABLE_RULE(SAVED_FUNCTIONS, OPTION, "FUNCTION LOAD succeeds although a node has not saved the library",
    "replicate/durable_replies.py a_library_that_is_not_saved_fails")
DURABLE_RULE(RESEND, OPTION, "after a topology change, a wait lasts until the resync has ended",
    SPEED)

/* Which commands run */
DURABLE_RULE(ADMISSION, TOPOLOGY, "a replica lags without a bound, and a failover undoes all those writes",
    "command/confirm.py writes_wait_at_the_bound")
DURABLE_RULE(WRITES_WAIT, OPTION, "a write does not wait in its place for a slow disk or replica",
    "command/confirm.py writes_wait_at_the_bound")
DURABLE_RULE(HEADROOM, TOPOLOGY, "clients fill the memory that replicated writes need",
    "replicate/test_durable_rules a_node_reports_that_it_is_full_while_replicated_writes_still_fit")
DURABLE_RULE(REPLICA_ROOM, OPTION, "until its next tick, a primary accepts writes for a full replica",
    "resp/test_replica_room a_report_stops_writes_at_once")
DURABLE_RULE(NO_DELAYED_FLUSH, TOPOLOGY, "a restarted node repeats a delayed flush, and deletes later writes",
    "command/confirm.py writes_wait_at_the_bound")
DURABLE_RULE(NO_MISS, EITHER, "a key that no node can serve is reported as missing",
    "replicate/durable_replies.py a_key_without_a_node_is_no_miss")
DURABLE_RULE(FINISH_BRANCH, OPTION, "a primary that loses its lease keeps a part of a transaction",
    "resp/test_multi a_durable_primary_finishes_a_transaction_without_its_lease")
DURABLE_RULE(SAFE_MOVE, TOPOLOGY, "a failover loses an element that moves between nodes",
    "membership/test_whole 12 queues durable-second")

/* Pops */
DURABLE_RULE(GUARD_POPS, OPTION, "a pop times out after it has taken its job",
    "resp/slow_pops.py a_ring_outwaits_its_disks")
DURABLE_RULE(POP_PROSPECT, TOPOLOGY, "a pop takes a job although a replica cannot confirm that",
    "replicate/test_durable_rules a_pop_needs_all_replicas_and_a_primary_that_stays")
DURABLE_RULE(POP_WAITS, OPTION, "a pop fails at once, although a replica is about to take over",
    "replicate/durable_replies.py a_pop_waits_for_the_copy_of_its_queue")
DURABLE_RULE(POP_AFTER_LEASE, TOPOLOGY, "an acknowledged pop can wait again, or fail, when the lease returns",
    "replicate/test_durable_rules a_pop_that_is_acknowledged_without_a_lease_stays_confirmed")
DURABLE_RULE(RECEIPT, TOPOLOGY, "the job of a forwarded pop is lost with the primary's reply",
    "resp/slow_pops.py a_receipt_outlasts_an_outage")

/* What a replica keeps */
DURABLE_RULE(KEEP_PREVIOUS, TOPOLOGY, "a full replica drops the confirmed value that it cannot replace",
    "replicate/test_durable a_full_replica_keeps_the_value_and_serves_no_read")
DURABLE_RULE(KEEP_BASE, TOPOLOGY, "a replica that misses an edit drops the confirmed value",
    "replicate/test_durable a_missed_edit_keeps_the_tree_and_is_not_confirmed")
DURABLE_RULE(KEEP_SOURCE, TOPOLOGY, "a replica that refuses a rename has the value under neither name",
    "replicate/test_durable_rules a_refused_rename_keeps_its_source")
DURABLE_RULE(SET_ASIDE, TOPOLOGY, "a drained node drops items without keeping the journal that has them",
    "replicate/test_durable_rules a_drained_node_keeps_its_journal_when_it_drops_an_item")
DURABLE_RULE(TOUCH_IN_PLACE, TOPOLOGY, "a full replica refuses a touch",
    "replicate/test_durable_rules a_touch_needs_no_memory_at_the_replica")
DURABLE_RULE(SHORTFALL, TOPOLOGY, "a node that has refused a write gets keys",
    "replicate/test_durable a_drained_node_that_refuses_a_write_gets_no_keys")
DURABLE_RULE(REFUSED_UNREAD, TOPOLOGY, "a replica serves the value that a refused write has replaced",
    "replicate/test_durable a_full_replica_keeps_the_value_and_serves_no_read")
DURABLE_RULE(MISSED_UNREAD, TOPOLOGY, "a replica serves a value whose edit it has just missed",
    "replicate/test_durable_rules a_replica_that_misses_an_edit_leaves_reads_to_the_primary")
DURABLE_RULE(OWED_UNREAD, OPTION, "a replica serves an outdated value before its copy has arrived",
    "replicate/test_durable_rules a_replica_that_misses_an_edit_leaves_reads_to_the_primary")

/* Whose state counts */
DURABLE_RULE(PRIMARY_ONLY, TOPOLOGY, "an unconfirmed write of an earlier primary overwrites a confirmed one",
    "replicate/test_durable a_lost_write_does_not_undo_a_touch")
DURABLE_RULE(PRIMARY_WINS, TOPOLOGY, "a resync brings back a write that a failover has undone",
    "replicate/test_durable a_lost_delete_stays_lost")
DURABLE_RULE(PRIMARY_DELETES, TOPOLOGY, "a replica keeps an item that its primary lacks",
    "replicate/test_durable_rules a_primary_without_an_item_deletes_every_version")
DURABLE_RULE(FENCE, TOPOLOGY, "a promoted node applies a late write of the old primary",
    "replicate/test_durable_rules a_promoted_node_refuses_a_late_write")
DURABLE_RULE(WHOLE_ROUND, TOPOLOGY, "a resync that has left out items makes a replica complete",
    "replicate/test_durable a_round_with_a_lost_list_is_not_complete")
DURABLE_RULE(GAP_ON_MEETING, TOPOLOGY, "a restarted replica gets a part of a transaction that it has missed",
    "replicate/test_durable a_new_process_gets_the_missed_transaction_whole")
DURABLE_RULE(SYNCED_POSITION, TOPOLOGY, "a node starts from an old journal as if it had all confirmed writes",
    "membership/test_whole 15 durable old-journal")
DURABLE_RULE(FULL_ROUNDS, TOPOLOGY, "a resync leaves out keys by rules that hold only for a cache",
    "replicate/test_partial a_durable_cluster_gets_no_partial_round")

/* Hash tags stay whole */
DURABLE_RULE(MEND, TOPOLOGY, "a resync repairs a hash tag key by key",
    "replicate/test_durable a_new_process_gets_the_missed_transaction_whole")
DURABLE_RULE(ORDER_ALL, TOPOLOGY, "a replica has a write without its receipt, or the reverse",
    "replicate/test_durable a_string_reaches_the_replica_with_its_receipt")
DURABLE_RULE(TORN_TAG, TOPOLOGY, "a resync brings a part of a refused transaction",
    "replicate/test_durable a_refused_copy_keeps_the_whole_tag")
DURABLE_RULE(HOLD_TO_END, TOPOLOGY, "a slow copy lets the rest of its transaction go ahead",
    "replicate/test_durable a_long_hold_does_not_end_early")
DURABLE_RULE(WHOLE_RELEASE, TOPOLOGY, "a replica applies a transaction without the copy that it has refused",
    "replicate/test_durable a_refused_copy_keeps_the_whole_tag")
DURABLE_RULE(RELEASE_EPOCH, TOPOLOGY, "after topology changes, a replica applies only some of its parked writes",
    "replicate/test_durable_rules parked_writes_outlast_topologies_that_keep_their_primary")
DURABLE_RULE(VOID_MOVED, TOPOLOGY, "a parked write that the next primary has undone returns",
    "replicate/test_durable a_parked_write_does_not_outlive_the_primarys_item")
DURABLE_RULE(VOID_DRAINED, TOPOLOGY, "an undone write returns if it is parked only after a failback",
    "replicate/test_durable nor_does_one_that_is_parked_only_after_the_failback")
DURABLE_RULE(GAP_ON_RETURN, TOPOLOGY, "a replica counts as current although it has discarded parked writes",
    "replicate/test_durable_rules discarded_parked_writes_leave_a_gap")

/* Delays */
DURABLE_RULE(BUSY_REPLICA, OPTION, "a replica is drained while it saves a large write",
    "replicate/test_durable_rules a_replica_reports_that_a_large_write_keeps_it_busy")
DURABLE_RULE(LONG_COPY, TOPOLOGY, "writes wait for the copy of a large structure in a resync",
    "replicate/incomplete.py a_second_replica_that_needs_a_copy_delays_no_write")
DURABLE_RULE(SHORT_BATCHES, TOPOLOGY, "writes leave for the replicas up to 3 ms later",
    "replicate/test_gather a_durable_cluster_keeps_the_shortest_interval")
DURABLE_RULE(PROMPT_RETRY, OPTION, "a refused structure is tried again at growing intervals",
    SPEED)
DURABLE_RULE(TOUCH_BY_LOG, TOPOLOGY, "the touch of a large string sends its whole value",
    SPEED)
