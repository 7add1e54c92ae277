/* server/core/tbl/actions.h: the kinds of actions. Each has a kind of event with the same symbol in
 * server/http/history/tbl/events.h.
 *
 * ACTION(symbol, name, rule). Nodes exchange the names, and skip those that they do not know.
 *
 * COUNTED   one node notes it; a repetition within ACTIONS_REPEAT_MS only raises the count
 * SINGLE    one node notes it
 * SHARED    several nodes may note it, with the same detail
 */
ACTION(FLUSH,          "flush",          COUNTED) /* amount: seconds of delay */
ACTION(FLUSH_DATABASE, "flush_database", COUNTED)
ACTION(FLUSH_PREFIX,   "flush_prefix",   COUNTED)
ACTION(PAUSE,          "pause",          SHARED) /* amount: milliseconds */
ACTION(UNPAUSE,        "unpause",        SHARED)
ACTION(BACKUP,         "backup",         SHARED)
ACTION(RESTORE_BEGIN,  "restore_begin",  SINGLE)
ACTION(RESTORE,        "restore",        SINGLE)
ACTION(USER,           "user",           SHARED) /* in a file */
ACTION(USER_EDIT,      "user_edit",      SINGLE) /* of the cluster's users */
ACTION(SETTING,        "setting",        SHARED)
