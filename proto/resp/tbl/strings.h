/* proto/resp/tbl/strings.h: commands on strings. commands.h explains the columns. */
RESP(GET, "get", STRING, 2, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, get, 0, RO | ACCESS, 0,
    "key", "Returns the value of a key.")
RESP(SET, "set", STRING, -3, 1, 1, 1, CMD_WRITE | RESP_GET_OPTION | RESP_REPEATABLE, WRITE, SET, set, RESP_ADDS, OW | UPDATE, 0,
    "key value [NX | XX | IFEQ comparison-value] [GET] [EX seconds | PX milliseconds | EXAT unix-seconds | PXAT unix-milliseconds | KEEPTTL]",
    "Sets the value of a key.")
RESP(APPEND, "append", STRING, 3, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, SET, append, RESP_ADDS, RW | INSERT, 0,
    "key value", "Appends to a value, and returns its new length.")
RESP(DECR, "decr", STRING, 2, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, COUNT, decr, RESP_ADDS, RW | ACCESS | UPDATE, TRAIT_BOUNDED,
    "key", "Subtracts 1 from an integer. A missing key counts as 0.")
RESP(DECRBY, "decrby", STRING, 3, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, COUNT, decrby,
    RESP_ADDS, RW | ACCESS | UPDATE, TRAIT_BOUNDED,
    "key decrement", "Subtracts from an integer. A missing key counts as 0.")
RESP(DELIFEQ, "delifeq", STRING, 3, 1, 1, 1, CMD_WRITE | RESP_FAST, READ_WRITE, DELETE, delifeq, RESP_REMOVES, RW | DELETE, 0,
    "key value", "Deletes a key if it has this value.")
RESP(GETDEL, "getdel", STRING, 2, 1, 1, 1, CMD_WRITE | RESP_FAST, READ_WRITE, GET_HIT, getdel,
    RESP_POPS, RW | ACCESS | DELETE, TRAIT_POPS_ONE,
    "key", "Deletes a key, and returns its value.")
RESP(GETEX, "getex", STRING, -2, 1, 1, 1, CMD_READ | CMD_WRITE | RESP_FAST, READ_WRITE, GET_HIT, getex,
    RESP_REMOVES, RW | ACCESS | UPDATE, TRAIT_TIDIES | TRAIT_FREES_NOTHING,
    "key [EX seconds | PX milliseconds | EXAT unix-seconds | PXAT unix-milliseconds | PERSIST]",
    "Returns the value of a key, and changes its expiry.")
RESP(GETRANGE, "getrange", STRING, 4, 1, 1, 1, CMD_READ, READ, GET_HIT, getrange, 0, RO | ACCESS, 0,
    "key start end", "Returns a part of a value.")
RESP(GETSET, "getset", STRING, 3, 1, 1, 1, CMD_WRITE | RESP_FAST, READ_WRITE, SET, getset, RESP_ADDS, RW | ACCESS | UPDATE, 0,
    "key value", "Sets a value, and returns the previous one.")
RESP(INCR, "incr", STRING, 2, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, COUNT, incr, RESP_ADDS, RW | ACCESS | UPDATE, TRAIT_BOUNDED,
    "key", "Adds 1 to an integer. A missing key counts as 0.")
RESP(INCRBY, "incrby", STRING, 3, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, COUNT, incrby,
    RESP_ADDS, RW | ACCESS | UPDATE, TRAIT_BOUNDED,
    "key increment", "Adds to an integer. A missing key counts as 0.")
RESP(INCRBYFLOAT, "incrbyfloat", STRING, 3, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, COUNT, incrbyfloat,
    RESP_ADDS, RW | ACCESS | UPDATE, 0,
    "key increment", "Adds to a floating-point number. A missing key counts as 0.")
RESP(MGET, "mget", STRING, -2, 1, -1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, mget, 0, RO | ACCESS, 0,
    "key [key ...]", "Returns the values of several keys.")
RESP(MSET, "mset", STRING, -3, 1, -1, 2, CMD_WRITE, WRITE, SET, mset, RESP_ADDS, OW | UPDATE, TRAIT_BOUNDED | TRAIT_SKIPS_VALUE,
    "key value [key value ...]", "Sets several keys.")
RESP(PSETEX, "psetex", STRING, 4, 1, 1, 1, CMD_WRITE | RESP_REPEATABLE, WRITE, SET, psetex,
    RESP_ADDS, OW | UPDATE, TRAIT_BOUNDED | TRAIT_SKIPS_VALUE,
    "key milliseconds value", "Sets a value that expires after some milliseconds.")
RESP(SETEX, "setex", STRING, 4, 1, 1, 1, CMD_WRITE | RESP_REPEATABLE, WRITE, SET, setex,
    RESP_ADDS, OW | UPDATE, TRAIT_BOUNDED | TRAIT_SKIPS_VALUE,
    "key seconds value", "Sets a value that expires after some seconds.")
RESP(SETNX, "setnx", STRING, 3, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, SET, setnx,
    RESP_ADDS, OW | INSERT, TRAIT_BOUNDED | TRAIT_SKIPS_VALUE,
    "key value", "Sets a key if it does not exist.")
RESP(SETRANGE, "setrange", STRING, 4, 1, 1, 1, CMD_WRITE, WRITE, SET, setrange, RESP_ADDS, RW | UPDATE, TRAIT_INFLATES,
    "key offset value", "Overwrites a part of a value. A gap is filled with zero bytes.")
RESP(STRLEN, "strlen", STRING, 2, 1, 1, 1, CMD_READ | RESP_FAST, READ, OTHER, strlen, 0, RO, TRAIT_BOUNDED | TRAIT_SKIPS_VALUE,
    "key", "Returns the length of a value.")
RESP(SUBSTR, "substr", STRING, 4, 1, 1, 1, CMD_READ, READ, GET_HIT, getrange, 0, RO | ACCESS, 0,
    "key start end", "The same as GETRANGE.")

RESP(LCS, "lcs", STRING, -3, 1, 2, 1, CMD_READ, READ, OTHER, lcs, 0, RO | ACCESS, TRAIT_GATHERED,
    "key1 key2 [LEN] [IDX] [MINMATCHLEN length] [WITHMATCHLEN]",
    "Returns the longest common subsequence of two values.")
RESP(MSETEX, "msetex", STRING, -4, 2, RESP_NUMKEYS, 2, CMD_WRITE, WRITE, SET, msetex,
    RESP_ADDS, OW | UPDATE, TRAIT_GATHERED | TRAIT_SKIPS_VALUE,
    "numkeys key value [key value ...] [NX | XX] [EX seconds | PX milliseconds | EXAT unix-seconds | PXAT unix-milliseconds | KEEPTTL]",
    "Sets several keys and their expiry.")
RESP(MSETNX, "msetnx", STRING, -3, 1, -1, 2, CMD_WRITE, WRITE, SET, msetnx,
    RESP_ADDS, OW | INSERT, TRAIT_GATHERED | TRAIT_SKIPS_VALUE,
    "key value [key value ...]", "Sets several keys if none of them exists.")
