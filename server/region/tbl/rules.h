/* server/region/tbl/rules.h: the rules of replication between regions. README.md explains them.
 *
 * REGION_RULE(symbol, harm, text). HARM is what the search finds without the rule:
 *
 *	STALE     a read breaks the bound
 *	DIVERGED  regions that follow each other keep different values
 *	FLUSHED   a needless flush
 *	MISSED    a needless miss
 */

/* Clocks */
REGION_RULE(NEVER_BACK,      STALE,    "a node's times rise, even if its wall clock steps back")
REGION_RULE(RAISE_REPLICA,   STALE,    "a replica raises its clock to the time of its primary's change")
REGION_RULE(RAISE_RESYNC,    STALE,    "and to its primary's clock in a resync")
REGION_RULE(RAISE_RECORD,    DIVERGED, "a follower raises its clock to the time of a record")

/* The log */
REGION_RULE(LOG_ABSENT,      STALE,    "a delete is logged even if it finds no item")
REGION_RULE(LOG_FAILED_EDIT, STALE,    "an edit that finds no item is logged as a delete")
REGION_RULE(LOG_FLUSH,       STALE,    "every node logs a client's flush")
REGION_RULE(LOG_REPLICA,     STALE,    "replicas log their primary's changes")
REGION_RULE(LOCAL_REFILL,    MISSED,   "with share=deletes, a set is not logged")
REGION_RULE(NO_ECHO,         MISSED,   "another region's change is not logged")
REGION_RULE(START,           STALE,    "after a restart or missed writes, the log starts anew")
REGION_RULE(START_MARGIN,    STALE,    "that start is S after the node became current")
REGION_RULE(OVERFLOW,        STALE,    "an overflow moves the start")
REGION_RULE(HANDOVER,        FLUSHED,  "a planned handover waits until followers have passed the heir's start")
REGION_RULE(HANDOVER_ENDED,  FLUSHED,  "a follower whose stream has just ended still counts for that")
REGION_RULE(HANDOVER_REPEAT, STALE,    "so do the deletes that are yet to be repeated")

/* The stream */
REGION_RULE(PROGRESS_MARGIN, STALE,    "progress is S behind what was sent")
REGION_RULE(PROGRESS_LEASE,  STALE,    "only a node with a lease reports progress")
REGION_RULE(CAUGHT_UP,       STALE,    "a new primary reports no progress until it has sent what it logged as a replica")
REGION_RULE(END_STREAM,      STALE,    "a topology change ends the stream")
REGION_RULE(GAP,             STALE,    "a checkpoint before the log's start is a gap")
REGION_RULE(REPEAT,          STALE,    "with redelete, each delete is sent again after that time")
REGION_RULE(NO_CHAINS,       STALE,    "a follower must also follow its source's other sources")

/* The follower */
REGION_RULE(APPLY_ABSENT,    STALE,    "a delete that finds no item still reaches replicas and cached copies")
REGION_RULE(LOWEST,          STALE,    "a node's checkpoint is the lowest of its ranges")
REGION_RULE(ACKNOWLEDGED,    STALE,    "a replica gets a checkpoint only after all earlier writes")
REGION_RULE(GAP_HOLDS,       STALE,    "a checkpoint does not pass a gap without a flush")
REGION_RULE(GAP_MARGIN,      FLUSHED,  "the flush for a gap waits until S after the log's start")
REGION_RULE(FLUSH_MARGIN,    STALE,    "the checkpoint after a flush is S before it")
REGION_RULE(DEADLINE,        STALE,    "a pool is flushed before its checkpoint is max-stale old")
REGION_RULE(DEADLINE_MARGIN, STALE,    "that deadline is S earlier, which outlasts a read lease")
REGION_RULE(LATE_FLUSH,      STALE,    "after the deadline, the pool's commands fail")
REGION_RULE(READ_LEASE,      STALE,    "after the deadline, no read lease is granted")
REGION_RULE(FLUSH_ONCE,      FLUSHED,  "one flush covers all reports of an earlier flush")
REGION_RULE(FLUSH_AGAIN,     STALE,    "it does not cover a later one")
REGION_RULE(FLUSH_LIMIT,     STALE,    "nor for one that is later than a value that has arrived since")
REGION_RULE(FORGET_FLUSH,    STALE,    "nor for keys that the node has taken over since")

/* A clean restart */
REGION_RULE(RESUME,          FLUSHED,  "a node that stops cleanly keeps its checkpoints and its log's starts")
REGION_RULE(SAVED_LOG,       STALE,    "it keeps a start only with the entries since then")
REGION_RULE(SAVED_ENTRIES,   STALE,    "and its horizon only with its recent changes")
REGION_RULE(SAVED_ONCE,      STALE,    "a later crash does not bring the saved position back")
REGION_RULE(DOWNTIME,        STALE,    "a checkpoint ages while the node is down")

/* Stamps, with share=values */
REGION_RULE(BASE,            STALE,    "an edit's base is not its time")
REGION_RULE(BASE_PREVIOUS,   MISSED,   "it is at least the base of the previous value")
REGION_RULE(BASE_CHECKPOINT, MISSED,   "and at least the checkpoint")
REGION_RULE(AUTHOR_EPOCH,    STALE,    "a node is a new author each time it becomes a primary")
REGION_RULE(SEND_ENTRY,      STALE,    "an item is sent with its entry only if that is as late as the logged change")
REGION_RULE(SEND_CHECKPOINT, STALE,    "without such an entry, only if the checkpoint has passed that change")
REGION_RULE(COPY_STAMP,      STALE,    "a copied item is no later than the source's checkpoint")

/* Arriving records, with share=values */
REGION_RULE(COVERS_BASE,     MISSED,   "a stamp covers the changes up to its base")
REGION_RULE(TIE,             DIVERGED, "of two sets with one time, the higher author wins")
REGION_RULE(COVERS_AUTHOR,   MISSED,   "a stamp covers changes of its author")
REGION_RULE(SAME_AUTHOR,     STALE,    "but not those of other authors")
REGION_RULE(AUTHOR_ORDER,    STALE,    "and not later ones")
REGION_RULE(IGNORE,          MISSED,   "a record that the key's entry covers is ignored")
REGION_RULE(CONFLICT,        STALE,    "a record that does not cover the entry deletes the item")
REGION_RULE(CONFLICT_RECORD, STALE,    "the entry is then as late as the record")
REGION_RULE(CONFLICT_ENTRY,  STALE,    "and as late as it was")
REGION_RULE(CONFLICT_AUTHOR, STALE,    "and has no author")
REGION_RULE(UNSTORABLE,      STALE,    "an item that cannot be stored deletes the previous value")
REGION_RULE(EXTEND_ENTRY,    STALE,    "a longer TTL applies only if it is later than the entry")
REGION_RULE(EXTEND_HORIZON,  STALE,    "and later than the horizon")

/* The horizon, with share=values */
REGION_RULE(HORIZON_BASE,    STALE,    "a record needs a base at the horizon, not only a time")
REGION_RULE(HORIZON_DROPPED, STALE,    "the horizon is as late as any entry that the table has dropped")
REGION_RULE(HORIZON_FLUSH,   STALE,    "and as the pool's last flush")
REGION_RULE(TAKEOVER,        STALE,    "and as the moment the node became a primary")
REGION_RULE(TAKEOVER_MARGIN, STALE,    "plus S")
REGION_RULE(FORGET_ENTRIES,  STALE,    "entries from before that moment are void")
