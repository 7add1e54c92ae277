/* server/command/tbl/outcomes.h: every way in which shared code can end a command.
 *
 * OUTCOME(symbol, of_peer, text): TEXT is the error message. With OF_PEER it follows "peer NAME ".
 */
OUTCOME(OK,               false, "")
OUTCOME(REPLICAS,         false, "")

OUTCOME(NOT_PERMITTED,    false, "not permitted")
OUTCOME(NO_MEMORY,        false, "out of memory")
OUTCOME(KEY_MOVED,        false, "the cluster is changing: nothing was changed")
OUTCOME(TOO_FEW_REPLICAS, false, "too few replicas: nothing was changed")
OUTCOME(NOT_REPLICATED,   false, "stored here, but not copied in time")
OUTCOME(NOT_SYNCED,       false, "changed in memory, but not synced to disk in time")
OUTCOME(DISK_BEHIND,      false, "the disk is too slow: nothing was changed")
OUTCOME(DISK_FULL,        false, "the disk is full: nothing was changed")
OUTCOME(DISK_FAILED,      false, "the disk is failing: nothing was changed")
OUTCOME(NO_QUORUM,        false, "cannot flush: this node has no quorum")
OUTCOME(TOO_MANY_MARKS,   false, "cannot flush: 65536 prefix flushes are pending; try again later, and start or drain any node that is down")
OUTCOME(REFUSED,          false, "") /* the text is outcome.why */
OUTCOME(NO_NODE,          false, "no node can answer for this key at the moment")
OUTCOME(NO_HOME,          false, "the sidecar cannot reach the cluster")
OUTCOME(NOT_INVALIDATED,  false, "cannot invalidate the old pool: nothing was changed")
OUTCOME(KEY_LOCKED,       false, "another transaction has locked a key for too long: nothing was changed")
OUTCOME(LOCKS_EXPIRED,    false, "the transaction has lost its locks")
OUTCOME(UNGROUPED,        false, "the keys need one hash tag, because of --no-ungrouped-transactions: nothing was changed")
OUTCOME(REPLY_TOO_LARGE,  false, "the command was executed, but the replies of this transaction are too large")

OUTCOME(PEER_SILENT,      true,  "did not answer")
OUTCOME(PEER_DOWN,        true,  "cannot be reached")
OUTCOME(PEER_CROWDED,     true,  "cannot be reached, and too many writes wait for it")
OUTCOME(PEER_CUT,         true,  "was lost in the middle of this value: nothing was stored")
OUTCOME(PEER_BUSY,        true,  "is busy")
OUTCOME(PEER_CHANGING,    true,  "does not own this key: the cluster is changing")
OUTCOME(PEER_OVERTAKEN,   true,  "does not own this key: the cluster is changing") /* and has executed a later write of it */
OUTCOME(PEER_UNSETTLED,   true,  "cannot answer for its keys now: the cluster is changing")
OUTCOME(PEER_WRONG,       true,  "gave a wrong answer")
OUTCOME(PEER_REFUSED,     true,  "could not take this command")
OUTCOME(PEER_MEMORY,      true,  "has answered, but there is no memory for it")
OUTCOME(PEER_TOO_OLD,     true,  "runs a release that does not know this protocol")
