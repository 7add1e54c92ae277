/* proto/resp/tbl/lists.h: lists, and pops that move or block. commands.h explains the columns. */
RESP(LINDEX, "lindex", LIST, 3, 1, 1, 1, CMD_READ, READ, GET_HIT, lindex, 0, RO | ACCESS, 0,
    "key index", "Returns the element at an index.")
RESP(LINSERT, "linsert", LIST, 5, 1, 1, 1, CMD_WRITE | RESP_ORDERED, WRITE, SET, linsert, RESP_ADDS, RW | INSERT, 0,
    "key <BEFORE | AFTER> pivot element", "Inserts an element next to another.")
RESP(LLEN, "llen", LIST, 2, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, llen, 0, RO, TRAIT_BOUNDED,
    "key", "Returns the number of elements.")
RESP(LPOP, "lpop", LIST, -2, 1, 1, 1, CMD_WRITE | RESP_FAST, READ_WRITE, SET, list_pop,
    RESP_POPS, RW | ACCESS | DELETE, TRAIT_POPS_ONE,
    "key [count]", "Removes and returns the first elements.")
RESP(LPOS, "lpos", LIST, -3, 1, 1, 1, CMD_READ, READ, GET_HIT, lpos, 0, RO | ACCESS, 0,
    "key element [RANK rank] [COUNT count] [MAXLEN length]",
    "Returns the indexes of matching elements.")
RESP(LPUSH, "lpush", LIST, -3, 1, 1, 1, CMD_WRITE | RESP_FAST | RESP_ORDERED, WRITE, SET, list_push,
    RESP_ADDS, RW | INSERT, TRAIT_BOUNDED,
    "key element [element ...]", "Adds elements at the head.")
RESP(LPUSHX, "lpushx", LIST, -3, 1, 1, 1, CMD_WRITE | RESP_FAST | RESP_ORDERED, WRITE, SET, list_push,
    RESP_ADDS, RW | INSERT, TRAIT_BOUNDED,
    "key element [element ...]", "Adds elements at the head if the list exists.")
RESP(LRANGE, "lrange", LIST, 4, 1, 1, 1, CMD_READ, READ, GET_HIT, lrange, 0, RO | ACCESS, 0,
    "key start stop", "Returns the elements between two indexes.")
RESP(LREM, "lrem", LIST, 4, 1, 1, 1, CMD_WRITE, WRITE, SET, lrem, RESP_REMOVES, RW | DELETE, TRAIT_POPS_AFTER_READ,
    "key count element", "Removes matching elements.")
RESP(LSET, "lset", LIST, 4, 1, 1, 1, CMD_WRITE, WRITE, SET, lset, RESP_ADDS, RW | UPDATE, 0,
    "key index element", "Replaces the element at an index.")
RESP(LTRIM, "ltrim", LIST, 4, 1, 1, 1, CMD_WRITE, WRITE, SET, ltrim,
    RESP_REMOVES, RW | DELETE, TRAIT_POPS_AFTER_READ | TRAIT_TIDIES | TRAIT_FREES_NOTHING,
    "key start stop", "Keeps only the elements between two indexes.")
RESP(RPOP, "rpop", LIST, -2, 1, 1, 1, CMD_WRITE | RESP_FAST, READ_WRITE, SET, list_pop,
    RESP_POPS, RW | ACCESS | DELETE, TRAIT_POPS_ONE,
    "key [count]", "Removes and returns the last elements.")
RESP(RPUSH, "rpush", LIST, -3, 1, 1, 1, CMD_WRITE | RESP_FAST | RESP_ORDERED, WRITE, SET, list_push,
    RESP_ADDS, RW | INSERT, TRAIT_BOUNDED,
    "key element [element ...]", "Adds elements at the tail.")
RESP(RPUSHX, "rpushx", LIST, -3, 1, 1, 1, CMD_WRITE | RESP_FAST | RESP_ORDERED, WRITE, SET, list_push,
    RESP_ADDS, RW | INSERT, TRAIT_BOUNDED,
    "key element [element ...]", "Adds elements at the tail if the list exists.")

RESP(LMOVE, "lmove", LIST, 5, 1, 2, 1, CMD_WRITE | RESP_PROGRAM, READ_WRITE, SET, lmove,
    RESP_POPS | RESP_MOVES, RW | ACCESS | DELETE | THEN(RW | INSERT), TRAIT_ONE_TURN | TRAIT_POPS_ONE,
    "source destination <LEFT | RIGHT> <LEFT | RIGHT>",
    "Moves an element to another list, and returns it.")
RESP(LMPOP, "lmpop", LIST, -4, 2, RESP_NUMKEYS, 1, CMD_WRITE | RESP_PROGRAM, READ_WRITE, SET, pop_first,
    RESP_POPS, RW | ACCESS | DELETE, TRAIT_ONE_TURN | TRAIT_WRITES_ONE_KEY,
    "numkeys key [key ...] <LEFT | RIGHT> [COUNT count]",
    "Pops elements from the first list that exists.")
RESP(RPOPLPUSH, "rpoplpush", LIST, 3, 1, 2, 1, CMD_WRITE | RESP_PROGRAM, READ_WRITE, SET, lmove,
    RESP_POPS | RESP_MOVES, RW | ACCESS | DELETE | THEN(RW | INSERT), TRAIT_ONE_TURN | TRAIT_POPS_ONE,
    "source destination", "The same as LMOVE with RIGHT LEFT.")
RESP(SMOVE, "smove", SET, 4, 1, 2, 1, CMD_WRITE | RESP_PROGRAM | RESP_FAST, READ_WRITE, SET, smove,
    RESP_MOVES, RW | ACCESS | DELETE | THEN(RW | INSERT), TRAIT_ONE_TURN,
    "source destination member", "Moves a member to another set.")
RESP(ZMPOP, "zmpop", SORTED_SET, -4, 2, RESP_NUMKEYS, 1, CMD_WRITE | RESP_PROGRAM, READ_WRITE, SET, pop_first,
    RESP_POPS, RW | ACCESS | DELETE, TRAIT_ONE_TURN | TRAIT_WRITES_ONE_KEY,
    "numkeys key [key ...] <MIN | MAX> [COUNT count]",
    "Pops members from the first sorted set that exists.")

RESP(BLMOVE, "blmove", LIST, 6, 1, 2, 1, CMD_WRITE | RESP_PROGRAM | RESP_BLOCKING, READ_WRITE, SET, lmove,
    RESP_POPS | RESP_MOVES, RW | ACCESS | DELETE | THEN(RW | INSERT), TRAIT_ONE_TURN | TRAIT_POPS_ONE,
    "source destination <LEFT | RIGHT> <LEFT | RIGHT> timeout",
    "Like LMOVE, but waits for an element.")
RESP(BLMPOP, "blmpop", LIST, -5, 3, RESP_NUMKEYS, 1, CMD_WRITE | RESP_PROGRAM | RESP_BLOCKING, READ_WRITE, SET, pop_first,
    RESP_POPS, RW | ACCESS | DELETE, TRAIT_ONE_TURN | TRAIT_WRITES_ONE_KEY,
    "timeout numkeys key [key ...] <LEFT | RIGHT> [COUNT count]",
    "Like LMPOP, but waits for an element.")
RESP(BLPOP, "blpop", LIST, -3, 1, -2, 1, CMD_WRITE | RESP_PROGRAM | RESP_BLOCKING, READ_WRITE, SET, pop_first,
    RESP_POPS, RW | ACCESS | DELETE, TRAIT_ONE_TURN | TRAIT_POPS_ONE | TRAIT_WRITES_ONE_KEY,
    "key [key ...] timeout", "Pops the head of the first list that exists, or waits for one.")
RESP(BRPOP, "brpop", LIST, -3, 1, -2, 1, CMD_WRITE | RESP_PROGRAM | RESP_BLOCKING, READ_WRITE, SET, pop_first,
    RESP_POPS, RW | ACCESS | DELETE, TRAIT_ONE_TURN | TRAIT_POPS_ONE | TRAIT_WRITES_ONE_KEY,
    "key [key ...] timeout", "Pops the tail of the first list that exists, or waits for one.")
RESP(BRPOPLPUSH, "brpoplpush", LIST, 4, 1, 2, 1, CMD_WRITE | RESP_PROGRAM | RESP_BLOCKING, READ_WRITE, SET, lmove,
    RESP_POPS | RESP_MOVES, RW | ACCESS | DELETE | THEN(RW | INSERT), TRAIT_ONE_TURN | TRAIT_POPS_ONE,
    "source destination timeout", "The same as BLMOVE with RIGHT LEFT.")
RESP(BZMPOP, "bzmpop", SORTED_SET, -5, 3, RESP_NUMKEYS, 1, CMD_WRITE | RESP_PROGRAM | RESP_BLOCKING, READ_WRITE, SET, pop_first,
    RESP_POPS, RW | ACCESS | DELETE, TRAIT_ONE_TURN | TRAIT_WRITES_ONE_KEY,
    "timeout numkeys key [key ...] <MIN | MAX> [COUNT count]",
    "Like ZMPOP, but waits for a member.")
RESP(BZPOPMAX, "bzpopmax", SORTED_SET, -3, 1, -2, 1, CMD_WRITE | RESP_PROGRAM | RESP_BLOCKING | RESP_FAST, READ_WRITE, SET, pop_first,
    RESP_POPS, RW | ACCESS | DELETE, TRAIT_ONE_TURN | TRAIT_POPS_ONE | TRAIT_WRITES_ONE_KEY,
    "key [key ...] timeout",
    "Pops the highest member of the first sorted set that exists, or waits for one.")
RESP(BZPOPMIN, "bzpopmin", SORTED_SET, -3, 1, -2, 1, CMD_WRITE | RESP_PROGRAM | RESP_BLOCKING | RESP_FAST, READ_WRITE, SET, pop_first,
    RESP_POPS, RW | ACCESS | DELETE, TRAIT_ONE_TURN | TRAIT_POPS_ONE | TRAIT_WRITES_ONE_KEY,
    "key [key ...] timeout",
    "Pops the lowest member of the first sorted set that exists, or waits for one.")

/* A transaction may replace a long reply by an error, and LMOVE must know whether it has popped. */
RESP(LDROP, "ldrop", LIST, 2, 1, 1, 1, CMD_WRITE | RESP_INTERNAL, WRITE, SET, list_drop, RESP_REMOVES, OW | UPDATE, 0,
    "key", "LPOP without the element in the reply.")
RESP(RDROP, "rdrop", LIST, 2, 1, 1, 1, CMD_WRITE | RESP_INTERNAL, WRITE, SET, list_drop, RESP_REMOVES, OW | UPDATE, 0,
    "key", "RPOP without the element in the reply.")
