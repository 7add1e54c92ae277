/* server/push/tbl/notify_changes.h: the names that executors give their changes. See notify.h.
 *
 * CHANGE(symbol, class, written, deleted)
 *
 * class    the NOTIFY_CLASS_* of WRITTEN; a deletion is always GENERIC
 * written  the event if the item is stored or touched
 * deleted  the event if the item is deleted; NULL = WRITTEN, and then "del"
 *
 * Nodes send each other the numbers of these rows, so a new row goes last.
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
CHANGE(SETBIT,      STRING,  "setbit",      "del")

CHANGE(HSET,         HASH, "hset",         NULL)
CHANGE(HDEL,         HASH, "hdel",         NULL)
CHANGE(HINCRBY,      HASH, "hincrby",      NULL)
CHANGE(HINCRBYFLOAT, HASH, "hincrbyfloat", NULL)

CHANGE(SADD,        SET, "sadd",        NULL)
CHANGE(SREM,        SET, "srem",        NULL)
CHANGE(SPOP,        SET, "spop",        NULL)
CHANGE(SINTERSTORE, SET, "sinterstore", "del")
CHANGE(SUNIONSTORE, SET, "sunionstore", "del")
CHANGE(SDIFFSTORE,  SET, "sdiffstore",  "del")

CHANGE(LPUSH,   LIST, "lpush",   NULL)
CHANGE(RPUSH,   LIST, "rpush",   NULL)
CHANGE(LPOP,    LIST, "lpop",    NULL)
CHANGE(RPOP,    LIST, "rpop",    NULL)
CHANGE(LINSERT, LIST, "linsert", NULL)
CHANGE(LSET,    LIST, "lset",    NULL)
CHANGE(LREM,    LIST, "lrem",    NULL)
CHANGE(LTRIM,   LIST, "ltrim",   NULL)

CHANGE(ZADD,             ZSET, "zadd",             NULL)
CHANGE(ZINCR,            ZSET, "zincr",            NULL)
CHANGE(ZREM,             ZSET, "zrem",             NULL)
CHANGE(ZPOPMIN,          ZSET, "zpopmin",          NULL)
CHANGE(ZPOPMAX,          ZSET, "zpopmax",          NULL)
CHANGE(ZREMRANGEBYSCORE, ZSET, "zremrangebyscore", NULL)
CHANGE(ZREMRANGEBYRANK,  ZSET, "zremrangebyrank",  NULL)
CHANGE(ZREMRANGEBYLEX,   ZSET, "zremrangebylex",   NULL)
CHANGE(ZINTERSTORE,      ZSET, "zinterstore",      "del")
CHANGE(ZUNIONSTORE,      ZSET, "zunionstore",      "del")
CHANGE(ZDIFFSTORE,       ZSET, "zdiffstore",       "del")
CHANGE(ZRANGESTORE,      ZSET, "zrangestore",      "del")

CHANGE(XADD,                  STREAM, "xadd",                  NULL)
CHANGE(XTRIM,                 STREAM, "xtrim",                 NULL)
CHANGE(XDEL,                  STREAM, "xdel",                  NULL)
CHANGE(XSETID,                STREAM, "xsetid",                NULL)
CHANGE(XGROUP_CREATE,         STREAM, "xgroup-create",         NULL)
CHANGE(XGROUP_CREATECONSUMER, STREAM, "xgroup-createconsumer", NULL)
CHANGE(XGROUP_DELCONSUMER,    STREAM, "xgroup-delconsumer",    NULL)
CHANGE(XGROUP_DESTROY,        STREAM, "xgroup-destroy",        NULL)
CHANGE(XGROUP_SETID,          STREAM, "xgroup-setid",          NULL)

/* The later slices of a command whose event has been sent. */
CHANGE(CONTINUED, NONE, "", NULL)

CHANGE(HEXPIRE,  HASH, "hexpire",  NULL)
CHANGE(HEXPIRED, HASH, "hexpired", NULL)
CHANGE(HPERSIST, HASH, "hpersist", NULL)
CHANGE(SORTSTORE, LIST, "sortstore", "del")

CHANGE(PFADD,          STRING, "pfadd",          "del")
CHANGE(GEORADIUSSTORE, ZSET,   "georadiusstore", "del")
CHANGE(GEOSEARCHSTORE, ZSET,   "geosearchstore", "del")
