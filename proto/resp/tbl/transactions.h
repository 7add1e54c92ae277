/* proto/resp/tbl/transactions.h: transactions. commands.h explains the columns. */
RESP(MULTI, "multi", TRANSACTIONS, 1, 0, 0, 0, RESP_FAST | RESP_UNQUEUED, NOTHING, OTHER, multi, 0, 0, 0,
    "", "Begins a transaction: the following commands are queued.")
RESP(EXEC, "exec", TRANSACTIONS, 1, 0, 0, 0, RESP_UNQUEUED, NOTHING, OTHER, exec, 0, 0, 0,
    "", "Locks the keys of the queued commands on all nodes, and executes the commands.")
RESP(DISCARD, "discard", TRANSACTIONS, 1, 0, 0, 0, RESP_FAST | RESP_UNQUEUED, NOTHING, OTHER, discard, 0, 0, 0,
    "", "Drops the queued commands, and ends all watches.")
RESP(WATCH, "watch", TRANSACTIONS, -2, 1, -1, 1, CMD_READ | RESP_FAST | RESP_UNQUEUED, READ, OTHER, watch, 0, RO, 0,
    "key [key ...]", "Makes the next EXEC do nothing if one of the keys changes before it.")
RESP(UNWATCH, "unwatch", TRANSACTIONS, 1, 0, 0, 0, RESP_FAST, NOTHING, OTHER, unwatch, 0, 0, 0,
    "", "Ends all watches.")

/* See server/resp/plan/receipt.h. */
RESP(RECEIPT_GET, "receipt_get", TRANSACTIONS, 4, 1, 1, 1, CMD_READ | RESP_INTERNAL, READ, OTHER, receipt_get, 0, RO | ACCESS, 0,
    "key serial repeated", "Returns the replies of a transaction that has been executed.")
RESP(RECEIPT_PUT, "receipt_put", TRANSACTIONS, -4, 1, 1, 1, CMD_WRITE | RESP_INTERNAL, WRITE, OTHER, receipt_put,
    RESP_ADDS, RW | UPDATE, 0,
    "key serial repeated [replies]", "Stores the replies of a transaction.")
