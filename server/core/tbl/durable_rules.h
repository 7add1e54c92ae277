/* server/core/tbl/durable_rules.h: what replication, forwarding, commands and transactions do
 * differently in durable mode. See server/core/durable.h.
 *
 * DURABLE_RULE(name, flag, harm)
 *
 *	flag  what turns the rule on: the OPTION, the TOPOLOGY's flag, EITHER of them, or only BOTH
 *	harm  what happens without the rule
 */

/* When a write is confirmed */
DURABLE_RULE(FOLLOWERS, EITHER, "a primary does not know which replicas it has to wait for")
DURABLE_RULE(ALL_HOLDERS, OPTION, "a replica that can be promoted lacks a confirmed write")
DURABLE_RULE(ALL_HAVE_TAIL, OPTION, "a write that has left the backlog is confirmed without its replica")
DURABLE_RULE(NONE_REQUIRED, TOPOLOGY, "a wait that requires no replica skips one that can be promoted")
DURABLE_RULE(FIT_LOG, TOPOLOGY, "a write is confirmed although the replica has refused its copy")
DURABLE_RULE(RESTATE, BOTH, "a write that changes nothing is confirmed before the write that it depends on")
DURABLE_RULE(WHOLE_TOUCH, TOPOLOGY, "a replica confirms the touch of an item that it lacks")
DURABLE_RULE(STAND_IN, TOPOLOGY, "WAIT counts a stand-in that cannot be promoted yet")
DURABLE_RULE(WAIT_SYNCS, TOPOLOGY, "WAITAOF 1 0 confirms a write that only the primary has")
DURABLE_RULE(LEAST_COPIES, TOPOLOGY, "writes fail while no replica can confirm them, even if none could be promoted")
DURABLE_RULE(MAY_BE_ALONE, TOPOLOGY, "writes wait for a stand-in although no node can be one")
DURABLE_RULE(LOWER_NEED, TOPOLOGY, "a held write waits for a replica that it no longer needs, and fails")
DURABLE_RULE(OUTWAIT_FAILOVER, TOPOLOGY, "a held write fails before its replica has failed over")
DURABLE_RULE(WAIVER, TOPOLOGY, "writes wait for the whole copy of an incomplete holder")
DURABLE_RULE(DELAY_REFUSED, TOPOLOGY, "a write fails because a replica is full")
DURABLE_RULE(OLD_DELETE, TOPOLOGY, "a delete fails because the epoch has changed")
DURABLE_RULE(SAVED_FUNCTIONS, OPTION, "FUNCTION LOAD succeeds although a node has not saved the library")
DURABLE_RULE(RESEND, OPTION, "after a topology change, a wait lasts until the resync has ended")

/* Which commands run */
DURABLE_RULE(ADMISSION, TOPOLOGY, "a replica lags without a bound, and a failover undoes all those writes")
DURABLE_RULE(WRITES_WAIT, OPTION, "a write does not wait in its place for a slow disk or replica")
DURABLE_RULE(HEADROOM, TOPOLOGY, "clients fill the memory that replicated writes need")
DURABLE_RULE(REPLICA_ROOM, OPTION, "a primary accepts a write that its replica cannot store")
DURABLE_RULE(NO_DELAYED_FLUSH, TOPOLOGY, "a restarted node repeats a delayed flush, and deletes later writes")
DURABLE_RULE(NO_MISS, EITHER, "a key that no node can serve is reported as missing")
DURABLE_RULE(FINISH_BRANCH, OPTION, "a primary that loses its lease keeps a part of a transaction")
DURABLE_RULE(SAFE_MOVE, TOPOLOGY, "a failover loses an element that moves between nodes")

/* Pops */
DURABLE_RULE(GUARD_POPS, OPTION, "a pop times out after it has taken its job")
DURABLE_RULE(POP_PROSPECT, TOPOLOGY, "a pop takes a job although a replica cannot confirm that")
DURABLE_RULE(POP_WAITS, OPTION, "a pop fails at once, although a replica is about to take over")
DURABLE_RULE(POP_AFTER_LEASE, TOPOLOGY, "a primary that has failed over drops the job of a confirmed pop")
DURABLE_RULE(RECEIPT, TOPOLOGY, "the job of a forwarded pop is lost with the primary's reply")

/* What a replica keeps */
DURABLE_RULE(KEEP_PREVIOUS, TOPOLOGY, "a full replica drops the confirmed value that it cannot replace")
DURABLE_RULE(KEEP_BASE, TOPOLOGY, "a replica that misses an edit drops the confirmed value")
DURABLE_RULE(KEEP_SOURCE, TOPOLOGY, "a replica that refuses a rename has the value under neither name")
DURABLE_RULE(SET_ASIDE, TOPOLOGY, "a drained node drops items without keeping the journal that has them")
DURABLE_RULE(TOUCH_IN_PLACE, TOPOLOGY, "a full replica refuses a touch")
DURABLE_RULE(SHORTFALL, TOPOLOGY, "a node that has refused a write gets keys")
DURABLE_RULE(REFUSED_UNREAD, TOPOLOGY, "a replica serves the value that a refused write has replaced")
DURABLE_RULE(MISSED_UNREAD, TOPOLOGY, "a replica serves a value whose edit it has just missed")
DURABLE_RULE(OWED_UNREAD, OPTION, "a replica serves that value again before its copy has arrived")

/* Whose state counts */
DURABLE_RULE(PRIMARY_ONLY, TOPOLOGY, "an unconfirmed write of an earlier primary overwrites a confirmed one")
DURABLE_RULE(PRIMARY_WINS, TOPOLOGY, "a resync does the same")
DURABLE_RULE(PRIMARY_DELETES, TOPOLOGY, "a replica keeps an item that its primary lacks")
DURABLE_RULE(FENCE, TOPOLOGY, "a promoted node applies a late write of the old primary")
DURABLE_RULE(WHOLE_ROUND, TOPOLOGY, "a resync that has left out items makes a replica complete")
DURABLE_RULE(GAP_ON_MEETING, TOPOLOGY, "a restarted replica gets a part of a transaction that it has missed")
DURABLE_RULE(SYNCED_POSITION, TOPOLOGY, "a node starts from an old journal as if it had all confirmed writes")

/* Hash tags stay whole */
DURABLE_RULE(MEND, TOPOLOGY, "a resync repairs a hash tag key by key")
DURABLE_RULE(TORN_TAG, TOPOLOGY, "so does the resync after a refused transaction")
DURABLE_RULE(HOLD_TO_END, TOPOLOGY, "a slow copy lets the rest of its transaction go ahead")
DURABLE_RULE(WHOLE_RELEASE, TOPOLOGY, "a replica applies a transaction without the copy that it has refused")
DURABLE_RULE(RELEASE_EPOCH, TOPOLOGY, "after topology changes, a replica drops the items of parked writes")
DURABLE_RULE(VOID_MOVED, TOPOLOGY, "a parked write that the next primary has undone returns")
DURABLE_RULE(VOID_DRAINED, TOPOLOGY, "so does a write that is parked only after a failback")
DURABLE_RULE(GAP_ON_RETURN, TOPOLOGY, "a replica counts as current although it has discarded parked writes")

/* Delays */
DURABLE_RULE(BUSY_REPLICA, OPTION, "a replica is drained while it saves a large write")
DURABLE_RULE(LONG_COPY, TOPOLOGY, "writes wait for the copy of a large structure in a resync")
DURABLE_RULE(SHORT_BATCHES, TOPOLOGY, "writes leave for the replicas up to 3 ms later")
DURABLE_RULE(PROMPT_RETRY, OPTION, "a refused structure is tried again at growing intervals")
DURABLE_RULE(TOUCH_BY_LOG, TOPOLOGY, "the touch of a large string sends its whole value")
