/* proto/resp/tbl/sets.h: sets. commands.h explains the columns. */
RESP(SADD, "sadd", SET, -3, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, SET, sadd,
    RESP_ADDS, RW | INSERT, TRAIT_BOUNDED | TRAIT_MEMBER_FIRST,
    "key member [member ...]", "Adds members to a set, and returns how many are new.")
RESP(SCARD, "scard", SET, 2, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, scard, 0, RO, TRAIT_BOUNDED,
    "key", "Returns the number of members in a set.")
RESP(SISMEMBER, "sismember", SET, 3, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, sismember,
    0, RO, TRAIT_BOUNDED | TRAIT_MEMBER_FIRST,
    "key member", "Returns whether a set has a member.")
RESP(SMEMBERS, "smembers", SET, 2, 1, 1, 1, CMD_READ, READ, GET_HIT, smembers, 0, RO | ACCESS, 0,
    "key", "Returns all members of a set.")
RESP(SMISMEMBER, "smismember", SET, -3, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, smismember, 0, RO | ACCESS, 0,
    "key member [member ...]", "Returns for each member whether a set has it.")
RESP(SPOP, "spop", SET, -2, 1, 1, 1, CMD_WRITE | RESP_FAST, READ_WRITE, SET, spop,
    RESP_POPS, RW | ACCESS | DELETE, TRAIT_POPS_ONE,
    "key [count]", "Removes random members from a set, and returns them.")
RESP(SRANDMEMBER, "srandmember", SET, -2, 1, 1, 1, CMD_READ, READ, GET_HIT, srandmember, 0, RO | ACCESS, TRAIT_INFLATES,
    "key [count]", "Returns random members. A negative count allows repeats.")
RESP(SREM, "srem", SET, -3, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, SET, srem,
    RESP_REMOVES, RW | DELETE, TRAIT_POPS_AFTER_READ | TRAIT_BOUNDED | TRAIT_MEMBER_FIRST,
    "key member [member ...]", "Removes members from a set.")
RESP(SSCAN, "sscan", SET, -3, 1, 1, 1, CMD_READ, READ, GET_HIT, sscan, 0, RO | ACCESS, 0,
    "key cursor [MATCH pattern] [COUNT count]", "Iterates over the members of a set.")
