/* proto/resp/tbl/hyperloglog.h: HyperLogLog. commands.h explains the columns. */
RESP(PFADD, "pfadd", HYPERLOGLOG, -2, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, SET, pfadd, RESP_ADDS, RW | INSERT, 0,
    "key [element ...]", "Adds elements to a HyperLogLog, and returns whether it has changed.")
RESP(PFCOUNT, "pfcount", HYPERLOGLOG, -2, 1, -1, 1, CMD_READ | RESP_PROGRAM, READ, GET_HIT, pfcount, 0, RW | ACCESS, 0,
    "key [key ...]", "Estimates the number of distinct elements in the union of HyperLogLogs.")
RESP(PFMERGE, "pfmerge", HYPERLOGLOG, -2, 1, -1, 1,
    CMD_WRITE | RESP_PROGRAM | RESP_STORES, READ_WRITE, SET, pfmerge, RESP_ADDS, RW | ACCESS | INSERT | THEN(RO | ACCESS), 0,
    "destination [source ...]", "Adds the elements of other HyperLogLogs to one.")
RESP(PFRAISE, "_pfraise", HYPERLOGLOG, 4, 1, 1, 1, CMD_WRITE | RESP_INTERNAL, WRITE, SET, pfraise, RESP_ADDS, OW | UPDATE, 0,
    "key encoding registers", "Raises the registers of a HyperLogLog, for PFMERGE.")
