/* proto/resp/tbl/flush.h: commands that remove many keys. commands.h explains the columns. */
RESP(FLUSHDB, "flushdb", SERVER, -1, 0, 0, 0, CMD_WRITE | CMD_ADMIN, FLUSH, OTHER, flushdb, RESP_REMOVES, 0, TRAIT_FOR_SCRIPTS,
    "[ASYNC | SYNC]", "Removes all keys of the selected database, on all nodes.")
RESP(FLUSHALL, "flushall", SERVER, -1, 0, 0, 0, CMD_WRITE | CMD_ADMIN, FLUSH, OTHER, flushall, RESP_REMOVES, 0, TRAIT_FOR_SCRIPTS,
    "[ASYNC | SYNC]", "Removes all keys of all databases, on all nodes.")
RESP(FLUSH_PREFIX, "flush_prefix", SERVER, 2, 0, 0, 0, CMD_WRITE | CMD_ADMIN, FLUSH, OTHER, flush_prefix,
    RESP_REMOVES, 0, TRAIT_FOR_SCRIPTS,
    "prefix", "Removes all keys of the selected database that begin with a prefix, in constant time.")
RESP(SWAPDB, "swapdb", SERVER, 3, 0, 0, 0, CMD_WRITE, FLUSH, OTHER, swapdb, RESP_REMOVES, 0, TRAIT_FOR_SCRIPTS,
    "index1 index2", "Is not supported, and returns an error.")
