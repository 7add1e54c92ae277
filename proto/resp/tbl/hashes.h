/* proto/resp/tbl/hashes.h: hashes. commands.h explains the columns. */
RESP(HDEL, "hdel", HASH, -3, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, SET, hdel,
    RESP_REMOVES, RW | DELETE, TRAIT_POPS_AFTER_READ | TRAIT_BOUNDED | TRAIT_MEMBER_FIRST,
    "key field [field ...]", "Removes fields from a hash.")
RESP(HEXISTS, "hexists", HASH, 3, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, hexists,
    0, RO, TRAIT_BOUNDED | TRAIT_MEMBER_FIRST,
    "key field", "Returns whether a hash has a field.")
RESP(HGET, "hget", HASH, 3, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, hget, 0, RO | ACCESS, TRAIT_MEMBER_FIRST,
    "key field", "Returns the value of a field.")
RESP(HGETALL, "hgetall", HASH, 2, 1, 1, 1, CMD_READ, READ, GET_HIT, hgetall, 0, RO | ACCESS, 0,
    "key", "Returns all fields and values of a hash.")
RESP(HINCRBY, "hincrby", HASH, 4, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, COUNT, hincrby,
    RESP_ADDS, RW | ACCESS | UPDATE, TRAIT_BOUNDED | TRAIT_MEMBER_FIRST,
    "key field increment", "Adds to the integer in a field. A missing field counts as 0.")
RESP(HINCRBYFLOAT, "hincrbyfloat", HASH, 4, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, COUNT, hincrbyfloat,
    RESP_ADDS, RW | ACCESS | UPDATE, TRAIT_BOUNDED,
    "key field increment", "Adds to the floating-point number in a field.")
RESP(HKEYS, "hkeys", HASH, 2, 1, 1, 1, CMD_READ, READ, GET_HIT, hkeys, 0, RO | ACCESS, 0,
    "key", "Returns all fields of a hash.")
RESP(HLEN, "hlen", HASH, 2, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, hlen, 0, RO, TRAIT_BOUNDED,
    "key", "Returns the number of fields in a hash.")
RESP(HMGET, "hmget", HASH, -3, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, hmget, 0, RO | ACCESS, 0,
    "key field [field ...]", "Returns the values of several fields.")
RESP(HMSET, "hmset", HASH, -4, 1, 1, 1, CMD_WRITE | RESP_FAST | RESP_REPEATABLE, WRITE, SET, hset,
    RESP_ADDS, RW | UPDATE, TRAIT_BOUNDED,
    "key field value [field value ...]", "Like HSET, but returns OK.")
RESP(HRANDFIELD, "hrandfield", HASH, -2, 1, 1, 1, CMD_READ, READ, GET_HIT, hrandfield, 0, RO | ACCESS, TRAIT_INFLATES,
    "key [count [WITHVALUES]]", "Returns random fields. A negative count allows repeats.")
RESP(HSCAN, "hscan", HASH, -3, 1, 1, 1, CMD_READ, READ, GET_HIT, hscan, 0, RO | ACCESS, 0,
    "key cursor [MATCH pattern] [COUNT count] [NOVALUES]", "Iterates over the fields and values of a hash.")
RESP(HSET, "hset", HASH, -4, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, SET, hset,
    RESP_ADDS, RW | UPDATE, TRAIT_BOUNDED | TRAIT_MEMBER_FIRST,
    "key field value [field value ...]", "Sets fields of a hash, and returns how many are new.")
RESP(HSETNX, "hsetnx", HASH, 4, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, SET, hsetnx,
    RESP_ADDS, RW | INSERT, TRAIT_BOUNDED | TRAIT_MEMBER_FIRST,
    "key field value", "Sets a field if it does not exist.")
RESP(HSTRLEN, "hstrlen", HASH, 3, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, hstrlen, 0, RO, 0,
    "key field", "Returns the length of a field's value.")
RESP(HVALS, "hvals", HASH, 2, 1, 1, 1, CMD_READ, READ, GET_HIT, hvals, 0, RO | ACCESS, 0,
    "key", "Returns all values of a hash.")
