/* proto/resp/tbl/streams.h: streams. commands.h explains the columns. */
RESP(XACK, "xack", STREAM, -4, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, SET, xack,
    "key group id [id ...]", "Removes entries from a group's pending list.")
RESP(XADD, "xadd", STREAM, -5, 1, 1, 1, CMD_WRITE | RESP_FAST | RESP_ORDERED, WRITE, SET, xadd,
    "key [NOMKSTREAM] [MAXLEN|MINID [=|~] threshold [LIMIT count]] *|id field value [field value ...]",
    "Appends an entry to a stream, and returns its ID.")
RESP(XAUTOCLAIM, "xautoclaim", STREAM, -6, 1, 1, 1, CMD_WRITE | RESP_FAST, READ_WRITE, SET, xautoclaim,
    "key group consumer min-idle-time start [COUNT count] [JUSTID]",
    "Scans the pending list, and gives idle entries to a consumer.")
RESP(XCLAIM, "xclaim", STREAM, -6, 1, 1, 1, CMD_WRITE | RESP_FAST, READ_WRITE, SET, xclaim,
    "key group consumer min-idle-time id [id ...] [IDLE ms] [TIME unix-ms] [RETRYCOUNT count] [FORCE] [JUSTID] [LASTID id]",
    "Gives pending entries to a consumer.")
RESP(XDEL, "xdel", STREAM, -3, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, SET, xdel,
    "key id [id ...]", "Removes entries from a stream.")
RESP(XGROUP, "xgroup", STREAM, -2, 0, 0, 0, RESP_CONTAINER, NOTHING, OTHER, container,
    "", "Manages consumer groups.")
RESP(XGROUP_CREATE, "xgroup|create", STREAM, -5, 2, 2, 1, CMD_WRITE, WRITE, SET, xgroup_create,
    "key group id|$ [MKSTREAM] [ENTRIESREAD count]",
    "Creates a group that reads the entries after an ID.")
RESP(XGROUP_CREATECONSUMER, "xgroup|createconsumer", STREAM, 5, 2, 2, 1, CMD_WRITE, WRITE, SET, xgroup_createconsumer,
    "key group consumer", "Adds a consumer to a group.")
RESP(XGROUP_DELCONSUMER, "xgroup|delconsumer", STREAM, 5, 2, 2, 1, CMD_WRITE, WRITE, SET, xgroup_delconsumer,
    "key group consumer", "Removes a consumer and its pending entries.")
RESP(XGROUP_DESTROY, "xgroup|destroy", STREAM, 4, 2, 2, 1, CMD_WRITE, WRITE, SET, xgroup_destroy,
    "key group", "Removes a group and its consumers.")
RESP(XGROUP_HELP, "xgroup|help", STREAM, 2, 0, 0, 0, 0, NOTHING, OTHER, help,
    "", "Lists the subcommands.")
RESP(XGROUP_SETID, "xgroup|setid", STREAM, -5, 2, 2, 1, CMD_WRITE, WRITE, SET, xgroup_setid,
    "key group id|$ [ENTRIESREAD count]", "Sets the ID after which a group reads.")
RESP(XINFO, "xinfo", STREAM, -2, 0, 0, 0, RESP_CONTAINER, NOTHING, OTHER, container,
    "", "Describes a stream.")
RESP(XINFO_CONSUMERS, "xinfo|consumers", STREAM, 4, 2, 2, 1, CMD_READ, READ, GET_HIT, xinfo_consumers,
    "key group", "Lists a group's consumers and their idle times.")
RESP(XINFO_GROUPS, "xinfo|groups", STREAM, 3, 2, 2, 1, CMD_READ, READ, GET_HIT, xinfo_groups,
    "key", "Lists a stream's groups and their lag.")
RESP(XINFO_HELP, "xinfo|help", STREAM, 2, 0, 0, 0, 0, NOTHING, OTHER, help,
    "", "Lists the subcommands.")
RESP(XINFO_STREAM, "xinfo|stream", STREAM, -3, 2, 2, 1, CMD_READ, READ, GET_HIT, xinfo_stream,
    "key [FULL [COUNT count]]", "Returns a stream's length, IDs and groups.")
RESP(XLEN, "xlen", STREAM, 2, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, xlen,
    "key", "Counts the entries of a stream.")
RESP(XPENDING, "xpending", STREAM, -3, 1, 1, 1, CMD_READ, READ, GET_HIT, xpending,
    "key group [[IDLE min-idle-time] start end count [consumer]]",
    "Counts or lists the entries that were delivered but not acknowledged.")
RESP(XPROBE, "xprobe", STREAM, -2, 1, 1, 1, CMD_READ | RESP_INTERNAL, READ, OTHER, xprobe,
    "key [group]", "Returns a stream's last ID, or the error that a read would get.")
RESP(XRANGE, "xrange", STREAM, -4, 1, 1, 1, CMD_READ, READ, GET_HIT, xrange,
    "key start end [COUNT count]", "Returns the entries between two IDs.")
RESP(XREAD, "xread", STREAM, -4, 1, RESP_STREAMS, 1, CMD_READ | RESP_BLOCKING | RESP_PROGRAM, READ, GET_HIT, xread,
    "[COUNT count] [BLOCK milliseconds] STREAMS key [key ...] id [id ...]",
    "Returns the entries after an ID from each stream, or waits for some.")
RESP(XREADGROUP, "xreadgroup", STREAM, -7, 1, RESP_STREAMS, 1, CMD_WRITE | RESP_BLOCKING | RESP_PROGRAM, READ_WRITE, SET, xread,
    "GROUP group consumer [COUNT count] [BLOCK milliseconds] [NOACK] STREAMS key [key ...] id [id ...]",
    "Delivers new or pending entries to a consumer, or waits for new ones.")
RESP(XREVRANGE, "xrevrange", STREAM, -4, 1, 1, 1, CMD_READ, READ, GET_HIT, xrevrange,
    "key end start [COUNT count]", "Returns the entries between two IDs, newest first.")
RESP(XSETID, "xsetid", STREAM, -3, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, SET, xsetid,
    "key last-id [ENTRIESADDED count] [MAXDELETEDID id]", "Sets a stream's last ID and counters.")
RESP(XTRIM, "xtrim", STREAM, -4, 1, 1, 1, CMD_WRITE, WRITE, SET, xtrim,
    "key MAXLEN|MINID [=|~] threshold [LIMIT count]", "Removes the oldest entries of a stream.")
