/* proto/resp/tbl/transactions.h: transactions. commands.h explains the columns. */
RESP(MULTI, "multi", TRANSACTIONS, 1, 0, 0, 0, RESP_FAST | RESP_UNQUEUED, NOTHING, OTHER, multi,
    "", "Begins a transaction: the following commands are queued.")
RESP(EXEC, "exec", TRANSACTIONS, 1, 0, 0, 0, RESP_UNQUEUED, NOTHING, OTHER, exec,
    "", "Locks the keys of the queued commands on all nodes, and executes the commands.")
RESP(DISCARD, "discard", TRANSACTIONS, 1, 0, 0, 0, RESP_FAST | RESP_UNQUEUED, NOTHING, OTHER, discard,
    "", "Drops the queued commands, and ends all watches.")
RESP(WATCH, "watch", TRANSACTIONS, -2, 1, -1, 1, CMD_READ | RESP_FAST | RESP_UNQUEUED, READ, OTHER, watch,
    "key [key ...]", "Makes the next EXEC do nothing if one of the keys changes before it.")
RESP(UNWATCH, "unwatch", TRANSACTIONS, 1, 0, 0, 0, RESP_FAST, NOTHING, OTHER, unwatch,
    "", "Ends all watches.")
