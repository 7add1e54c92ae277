/* server/http/history/tbl/events.h: the kinds of events.
 *
 * EVENT(symbol, name, merges). With MERGES, a repetition within HISTORY_MERGE_MS adds to the earlier
 * event, so that a client that flushes in a loop cannot push out a failover.
 */
EVENT(START,           "start",           false)
EVENT(DOWN,            "down",            false)
EVENT(UP,              "up",              false)
EVENT(RESTART,         "restart",         false)
EVENT(FAILOVER,        "failover",        false)
EVENT(DRAIN,           "drain",           false)
EVENT(FAILBACK,        "failback",        false)
EVENT(JOIN,            "join",            false)
EVENT(SERVE,           "serve",           false)
EVENT(LEAVE,           "leave",           false)
EVENT(WEIGHT,          "weight",          false)
EVENT(QUORUM_LOST,     "quorum_lost",     false)
EVENT(QUORUM_REGAINED, "quorum_regained", false)
EVENT(FLUSH,           "flush",           true)
EVENT(FLUSH_PREFIX,    "flush_prefix",    true)
EVENT(LOSS,            "loss",            true)
EVENT(RESET,           "reset",           true)
EVENT(SETTING,         "setting",         false)
EVENT(POOL,            "pool",            false)
EVENT(CLOCK_STEP,      "clock_step",      false)
