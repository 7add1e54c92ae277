/* proto/resp/tbl/streams.h: streams. commands.h explains the columns. */
RESP(XACK, "xack", STREAM, -4, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, SET, xack, RESP_REMOVES, RW | UPDATE, 0,
    "key group id [id ...]", "Removes entries from a group's pending list.")
RESP(XADD, "xadd", STREAM, -5, 1, 1, 1, CMD_WRITE | RESP_FAST | RESP_ORDERED, WRITE, SET, xadd, RESP_ADDS, RW | UPDATE, 0,
    "key [NOMKSTREAM] [MAXLEN|MINID [=|~] threshold [LIMIT count]] *|id field value [field value ...]",
    "Appends an entry to a stream, and returns its ID.")
RESP(XAUTOCLAIM, "xautoclaim", STREAM, -6, 1, 1, 1, CMD_WRITE | RESP_FAST, READ_WRITE, SET, xautoclaim,
    RESP_REMOVES, RW | DELETE, 0,
    "key group consumer min-idle-time start [COUNT count] [JUSTID]",
    "Scans the pending list, and gives idle entries to a consumer.")
RESP(XCLAIM, "xclaim", STREAM, -6, 1, 1, 1, CMD_WRITE | RESP_FAST, READ_WRITE, SET, xclaim, RESP_REMOVES, RW | UPDATE, 0,
    "key group consumer min-idle-time id [id ...] [IDLE ms] [TIME unix-ms] [RETRYCOUNT count] [FORCE] [JUSTID] [LASTID id]",
    "Gives pending entries to a consumer.")
RESP(XDEL, "xdel", STREAM, -3, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, SET, xdel, RESP_REMOVES, RW | DELETE, TRAIT_POPS_AFTER_READ,
    "key id [id ...]", "Removes entries from a stream.")
RESP(XGROUP, "xgroup", STREAM, -2, 0, 0, 0, RESP_CONTAINER, NOTHING, OTHER, container, 0, 0, 0,
    "", "Manages consumer groups.")
RESP(XGROUP_CREATE, "xgroup|create", STREAM, -5, 2, 2, 1, CMD_WRITE, WRITE, SET, xgroup_create, RESP_ADDS, RW | INSERT, 0,
    "key group id|$ [MKSTREAM] [ENTRIESREAD count]",
    "Creates a group that reads the entries after an ID.")
RESP(XGROUP_CREATECONSUMER, "xgroup|createconsumer", STREAM, 5, 2, 2, 1, CMD_WRITE, WRITE, SET, xgroup_createconsumer,
    RESP_ADDS, RW | INSERT, 0,
    "key group consumer", "Adds a consumer to a group.")
RESP(XGROUP_DELCONSUMER, "xgroup|delconsumer", STREAM, 5, 2, 2, 1, CMD_WRITE, WRITE, SET, xgroup_delconsumer,
    RESP_REMOVES, RW | DELETE, 0,
    "key group consumer", "Removes a consumer and its pending entries.")
RESP(XGROUP_DESTROY, "xgroup|destroy", STREAM, 4, 2, 2, 1, CMD_WRITE, WRITE, SET, xgroup_destroy, RESP_REMOVES, RW | DELETE, 0,
    "key group", "Removes a group and its consumers.")
RESP(XGROUP_HELP, "xgroup|help", STREAM, 2, 0, 0, 0, 0, NOTHING, OTHER, help, 0, 0, 0,
    "", "Lists the subcommands.")
RESP(XGROUP_SETID, "xgroup|setid", STREAM, -5, 2, 2, 1, CMD_WRITE, WRITE, SET, xgroup_setid, RESP_REMOVES, RW | UPDATE, 0,
    "key group id|$ [ENTRIESREAD count]", "Sets the ID after which a group reads.")
RESP(XINFO, "xinfo", STREAM, -2, 0, 0, 0, RESP_CONTAINER, NOTHING, OTHER, container, 0, 0, 0,
    "", "Describes a stream.")
RESP(XINFO_CONSUMERS, "xinfo|consumers", STREAM, 4, 2, 2, 1, CMD_READ, READ, GET_HIT, xinfo_consumers, 0, RO | ACCESS, 0,
    "key group", "Lists a group's consumers and their idle times.")
RESP(XINFO_GROUPS, "xinfo|groups", STREAM, 3, 2, 2, 1, CMD_READ, READ, GET_HIT, xinfo_groups, 0, RO | ACCESS, 0,
    "key", "Lists a stream's groups and their lag.")
RESP(XINFO_HELP, "xinfo|help", STREAM, 2, 0, 0, 0, 0, NOTHING, OTHER, help, 0, 0, 0,
    "", "Lists the subcommands.")
RESP(XINFO_STREAM, "xinfo|stream", STREAM, -3, 2, 2, 1, CMD_READ, READ, GET_HIT, xinfo_stream, 0, RO | ACCESS, 0,
    "key [FULL [COUNT count]]", "Returns a stream's length, IDs and groups.")
RESP(XLEN, "xlen", STREAM, 2, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, xlen, 0, RO, TRAIT_BOUNDED,
    "key", "Counts the entries of a stream.")
RESP(XPENDING, "xpending", STREAM, -3, 1, 1, 1, CMD_READ, READ, GET_HIT, xpending, 0, RO | ACCESS, 0,
    "key group [[IDLE min-idle-time] start end count [consumer]]",
    "Counts or lists the entries that were delivered but not acknowledged.")
RESP(XPROBE, "xprobe", STREAM, -2, 1, 1, 1, CMD_READ | RESP_INTERNAL, READ, OTHER, xprobe, 0, RO | ACCESS, 0,
    "key [group]", "Returns a stream's last ID, or the error that a read would get.")
RESP(XRANGE, "xrange", STREAM, -4, 1, 1, 1, CMD_READ, READ, GET_HIT, xrange, 0, RO | ACCESS, 0,
    "key start end [COUNT count]", "Returns the entries between two IDs.")
RESP(XREAD, "xread", STREAM, -4, 1, RESP_STREAMS, 1, CMD_READ | RESP_BLOCKING | RESP_PROGRAM, READ, GET_HIT, xread,
    0, RO | ACCESS, 0,
    "[COUNT count] [BLOCK milliseconds] STREAMS key [key ...] id [id ...]",
    "Returns the entries after an ID from each stream, or waits for some.")
RESP(XREADGROUP, "xreadgroup", STREAM, -7, 1, RESP_STREAMS, 1, CMD_WRITE | RESP_BLOCKING | RESP_PROGRAM, READ_WRITE, SET, xread,
    RESP_POPS, RO | ACCESS, 0,
    "GROUP group consumer [COUNT count] [BLOCK milliseconds] [NOACK] STREAMS key [key ...] id [id ...]",
    "Delivers new or pending entries to a consumer, or waits for new ones.")
RESP(XREVRANGE, "xrevrange", STREAM, -4, 1, 1, 1, CMD_READ, READ, GET_HIT, xrevrange, 0, RO | ACCESS, 0,
    "key end start [COUNT count]", "Returns the entries between two IDs, newest first.")
RESP(XSETID, "xsetid", STREAM, -3, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, SET, xsetid, RESP_REMOVES, RW | UPDATE, 0,
    "key last-id [ENTRIESADDED count] [MAXDELETEDID id]", "Sets a stream's last ID and counters.")
RESP(XTRIM, "xtrim", STREAM, -4, 1, 1, 1, CMD_WRITE, WRITE, SET, xtrim,
    RESP_REMOVES, RW | DELETE, TRAIT_POPS_AFTER_READ | TRAIT_TIDIES,
    "key MAXLEN|MINID [=|~] threshold [LIMIT count]", "Removes the oldest entries of a stream.")
