/* server/txn/tbl/verdicts.h: how a primary can answer a message of a transaction.
 *
 * VERDICT(symbol, outcome, retry, ran)
 *	outcome  what the client is told if the transaction fails
 *	retry    the transaction may start again, unless it may have changed something
 *	ran      steps of the message may have been executed
 *
 * The numbers are on the wire, up to UNSENT.
 */
VERDICT(OK,               OK,               false, true)
VERDICT(BUSY,             KEY_LOCKED,       true,  false)
VERDICT(MOVED,            PEER_CHANGING,    true,  false)
VERDICT(CONFLICT,         OK,               false, false)
VERDICT(EXPIRED,          LOCKS_EXPIRED,    true,  false)
VERDICT(CUT_SHORT,        PEER_CHANGING,    true,  true)
VERDICT(NO_MEMORY,        NO_MEMORY,        false, false)
VERDICT(REPLY_LOST,       NO_MEMORY,        false, true)
VERDICT(TOO_FEW_REPLICAS, TOO_FEW_REPLICAS, false, false)
VERDICT(DISK_BEHIND,      DISK_BEHIND,      false, false)
VERDICT(DISK_FULL,        DISK_FULL,        false, false)
VERDICT(DISK_FAILED,      DISK_FAILED,      false, false)
VERDICT(NOT_INVALIDATED,  NOT_INVALIDATED,  false, false)
VERDICT(REFUSED,          PEER_REFUSED,     false, false)
VERDICT(GIVE_WAY,         KEY_LOCKED,       true,  false) /* see USE_GIVES_WAY */

/* A host's: it would need other nodes; it has succeeded with them; a further key stayed locked. */
VERDICT(DECLINED,         PEER_CHANGING,    true,  false)
VERDICT(SPREAD,           OK,               false, true)
VERDICT(STUCK,            KEY_LOCKED,       false, true)

/* Only for sidecars. */
VERDICT(FORBIDDEN,        NOT_PERMITTED,    false, false)

/* The coordinator finds these in the flags of a reply, and a host passes them on. */
VERDICT(NOT_REPLICATED,   NOT_REPLICATED,   false, true)
VERDICT(NOT_SYNCED,       NOT_SYNCED,       false, true)

/* A host's, since release 0.4.0: see txn_may_tear, before and after a write; see txn_run_once. */
VERDICT(UNGROUPED,        UNGROUPED,        false, false)
VERDICT(STRAYED,          UNGROUPED,        false, true)
VERDICT(DROPPED,          PEER_CHANGING,    false, false)

/* Since release 0.6.0: MOVED for the further keys alone. The branch keeps its earlier locks. */
VERDICT(NOT_NOW,          PEER_CHANGING,    true,  false)

/* The coordinator finds these itself. */
VERDICT(UNSENT,           PEER_DOWN,        true,  false)
VERDICT(LOST,             PEER_SILENT,      true,  true)
VERDICT(WRONG,            PEER_WRONG,       false, true)
