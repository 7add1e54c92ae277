/* ringctl/follow/tbl/states.h: the states of `import --follow`. Scripts rely on the names.
 *
 * STATE(symbol, name). If several apply, the last one is shown.
 */
STATE(SYNCED,       "synced")       /* the lag is zero, and no key is doubtful */
STATE(REPAIRING,    "repairing")    /* doubtful keys are being read again */
STATE(INCOMPLETE,   "incomplete")   /* the target refuses keys or functions */
STATE(STREAMING,    "streaming")    /* the target is behind the source */
STATE(LOADING,      "loading")      /* a snapshot */
STATE(RESHARDING,   "resharding")   /* slots are moving in the source */
STATE(DISCONNECTED, "disconnected") /* a primary of the source, or the target, does not answer */
