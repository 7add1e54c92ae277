/* proto/resp/tbl/sets.h: sets. commands.h explains the columns. */
RESP(SADD, "sadd", SET, -3, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, SET, sadd,
    "key member [member ...]", "Adds members to a set, and returns how many are new.")
RESP(SCARD, "scard", SET, 2, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, scard,
    "key", "Returns the number of members in a set.")
RESP(SISMEMBER, "sismember", SET, 3, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, sismember,
    "key member", "Returns whether a set has a member.")
RESP(SMEMBERS, "smembers", SET, 2, 1, 1, 1, CMD_READ, READ, GET_HIT, smembers,
    "key", "Returns all members of a set.")
RESP(SMISMEMBER, "smismember", SET, -3, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, smismember,
    "key member [member ...]", "Returns for each member whether a set has it.")
RESP(SPOP, "spop", SET, -2, 1, 1, 1, CMD_WRITE | RESP_FAST, READ_WRITE, SET, spop,
    "key [count]", "Removes random members from a set, and returns them.")
RESP(SRANDMEMBER, "srandmember", SET, -2, 1, 1, 1, CMD_READ, READ, GET_HIT, srandmember,
    "key [count]", "Returns random members. A negative count allows repeats.")
RESP(SREM, "srem", SET, -3, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, SET, srem,
    "key member [member ...]", "Removes members from a set.")
RESP(SSCAN, "sscan", SET, -3, 1, 1, 1, CMD_READ, READ, GET_HIT, sscan,
    "key cursor [MATCH pattern] [COUNT count]", "Iterates over the members of a set.")
