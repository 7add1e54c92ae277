/* server/push/tbl/notify_changes.h: the names that executors give their changes. See notify.h.
 *
 * CHANGE(symbol, class, written, deleted)
 *
 * class    the NOTIFY_CLASS_* of WRITTEN; a deletion is always GENERIC
 * written  the event if the item is stored or touched
 * deleted  the event if the item is deleted
 */
CHANGE(APPEND,      STRING,  "append",      "del")
CHANGE(COPY,        GENERIC, "copy_to",     "del")
CHANGE(EXPIRE,      GENERIC, "expire",      "del")
CHANGE(INCRBY,      STRING,  "incrby",      "del")
CHANGE(INCRBYFLOAT, STRING,  "incrbyfloat", "del")
CHANGE(MOVE,        GENERIC, "move_to",     "move_from")
CHANGE(PERSIST,     GENERIC, "persist",     "del")
CHANGE(RENAME,      GENERIC, "rename_to",   "rename_from")
CHANGE(RESTORE,     GENERIC, "restore",     "del")
CHANGE(SETRANGE,    STRING,  "setrange",    "del")
CHANGE(SET_KEEPTTL, STRING,  "set",         "del")
