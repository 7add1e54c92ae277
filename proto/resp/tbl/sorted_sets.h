/* proto/resp/tbl/sorted_sets.h: sorted sets, and set algebra. commands.h explains the columns. */
RESP(ZADD, "zadd", SORTED_SET, -4, 1, 1, 1, CMD_WRITE | RESP_FAST | RESP_ORDERED, WRITE, SET, zadd,
    RESP_ADDS, RW | UPDATE, TRAIT_BOUNDED | TRAIT_MEMBER_LAST,
    "key [NX|XX] [GT|LT] [CH] [INCR] score member [score member ...]",
    "Adds members to a sorted set, or changes their scores.")
RESP(ZCARD, "zcard", SORTED_SET, 2, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, zcard, 0, RO, TRAIT_BOUNDED,
    "key", "Returns the number of members in a sorted set.")
RESP(ZCOUNT, "zcount", SORTED_SET, 4, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, zcount, 0, RO | ACCESS, TRAIT_BOUNDED,
    "key min max", "Counts the members in a range of scores.")
RESP(ZINCRBY, "zincrby", SORTED_SET, 4, 1, 1, 1, CMD_WRITE | RESP_FAST, READ_WRITE, SET, zadd,
    RESP_ADDS, RW | ACCESS | UPDATE, TRAIT_BOUNDED | TRAIT_MEMBER_LAST,
    "key increment member", "Adds to a member's score, and returns the sum.")
RESP(ZLEXCOUNT, "zlexcount", SORTED_SET, 4, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, zlexcount, 0, RO | ACCESS, 0,
    "key min max", "Counts the members in a lexicographic range.")
RESP(ZMSCORE, "zmscore", SORTED_SET, -3, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, zmscore, 0, RO | ACCESS, 0,
    "key member [member ...]", "Returns the scores of members.")
RESP(ZPOPMAX, "zpopmax", SORTED_SET, -2, 1, 1, 1, CMD_WRITE | RESP_FAST, READ_WRITE, SET, zpop,
    RESP_POPS, RW | ACCESS | DELETE, TRAIT_POPS_ONE,
    "key [count]", "Removes and returns the members with the highest scores.")
RESP(ZPOPMIN, "zpopmin", SORTED_SET, -2, 1, 1, 1, CMD_WRITE | RESP_FAST, READ_WRITE, SET, zpop,
    RESP_POPS, RW | ACCESS | DELETE, TRAIT_POPS_ONE,
    "key [count]", "Removes and returns the members with the lowest scores.")
RESP(ZRANDMEMBER, "zrandmember", SORTED_SET, -2, 1, 1, 1, CMD_READ, READ, GET_HIT, zrandmember, 0, RO | ACCESS, TRAIT_INFLATES,
    "key [count [WITHSCORES]]", "Returns random members. A negative count allows repeats.")
RESP(ZRANGE, "zrange", SORTED_SET, -4, 1, 1, 1, CMD_READ, READ, GET_HIT, zrange, 0, RO | ACCESS, 0,
    "key start stop [BYSCORE|BYLEX] [REV] [LIMIT offset count] [WITHSCORES]",
    "Returns a range of members.")
RESP(ZRANGEBYLEX, "zrangebylex", SORTED_SET, -4, 1, 1, 1, CMD_READ, READ, GET_HIT, zrangebylex, 0, RO | ACCESS, 0,
    "key min max [LIMIT offset count]", "Like ZRANGE with BYLEX.")
RESP(ZRANGEBYSCORE, "zrangebyscore", SORTED_SET, -4, 1, 1, 1,
    CMD_READ, READ, GET_HIT, zrangebyscore, 0, RO | ACCESS, 0,
    "key min max [WITHSCORES] [LIMIT offset count]", "Like ZRANGE with BYSCORE.")
RESP(ZRANK, "zrank", SORTED_SET, -3, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, zrank,
    0, RO | ACCESS, TRAIT_BOUNDED | TRAIT_MEMBER_FIRST,
    "key member [WITHSCORE]", "Returns a member's rank, counted from the lowest score.")
RESP(ZREM, "zrem", SORTED_SET, -3, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, SET, zrem,
    RESP_REMOVES, RW | DELETE, TRAIT_POPS_AFTER_READ | TRAIT_BOUNDED | TRAIT_MEMBER_FIRST,
    "key member [member ...]", "Removes members from a sorted set.")
RESP(ZREMRANGEBYLEX, "zremrangebylex", SORTED_SET, 4, 1, 1, 1,
    CMD_WRITE, WRITE, SET, zremrangebylex, RESP_REMOVES, RW | DELETE, TRAIT_POPS_AFTER_READ | TRAIT_TIDIES,
    "key min max", "Removes the members in a lexicographic range.")
RESP(ZREMRANGEBYRANK, "zremrangebyrank", SORTED_SET, 4, 1, 1, 1,
    CMD_WRITE, WRITE, SET, zremrangebyrank, RESP_REMOVES, RW | DELETE, TRAIT_POPS_AFTER_READ | TRAIT_TIDIES,
    "key start stop", "Removes the members in a range of ranks.")
RESP(ZREMRANGEBYSCORE, "zremrangebyscore", SORTED_SET, 4, 1, 1, 1,
    CMD_WRITE, WRITE, SET, zremrangebyscore, RESP_REMOVES, RW | DELETE, TRAIT_POPS_AFTER_READ | TRAIT_TIDIES,
    "key min max", "Removes the members in a range of scores.")
RESP(ZREVRANGE, "zrevrange", SORTED_SET, -4, 1, 1, 1, CMD_READ, READ, GET_HIT, zrevrange, 0, RO | ACCESS, 0,
    "key start stop [WITHSCORES]", "Like ZRANGE with REV.")
RESP(ZREVRANGEBYLEX, "zrevrangebylex", SORTED_SET, -4, 1, 1, 1,
    CMD_READ, READ, GET_HIT, zrangebylex, 0, RO | ACCESS, 0,
    "key max min [LIMIT offset count]", "Like ZRANGE with BYLEX and REV.")
RESP(ZREVRANGEBYSCORE, "zrevrangebyscore", SORTED_SET, -4, 1, 1, 1,
    CMD_READ, READ, GET_HIT, zrangebyscore, 0, RO | ACCESS, 0,
    "key max min [WITHSCORES] [LIMIT offset count]", "Like ZRANGE with BYSCORE and REV.")
RESP(ZREVRANK, "zrevrank", SORTED_SET, -3, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, zrank,
    0, RO | ACCESS, TRAIT_BOUNDED | TRAIT_MEMBER_FIRST,
    "key member [WITHSCORE]", "Returns a member's rank, counted from the highest score.")
RESP(ZSCAN, "zscan", SORTED_SET, -3, 1, 1, 1, CMD_READ, READ, GET_HIT, zscan, 0, RO | ACCESS, 0,
    "key cursor [MATCH pattern] [COUNT count] [NOSCORES]", "Iterates over members and their scores.")
RESP(ZSCORE, "zscore", SORTED_SET, 3, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, zscore,
    0, RO | ACCESS, TRAIT_BOUNDED | TRAIT_MEMBER_FIRST,
    "key member", "Returns a member's score.")

/* Set algebra: server/resp/types/algebra. */
RESP(SDIFF, "sdiff", SET, -2, 1, -1, 1, CMD_READ | RESP_PROGRAM, READ, OTHER, algebra, 0, RO | ACCESS, 0,
    "key [key ...]", "Returns the members that only the first set has.")
RESP(SDIFFSTORE, "sdiffstore", SET, -3, 1, -1, 1,
    CMD_WRITE | RESP_PROGRAM | RESP_STORES, READ_WRITE, SET, algebra, RESP_ADDS, OW | UPDATE | THEN(RO | ACCESS), 0,
    "destination key [key ...]", "Stores the members that only the first set has.")
RESP(SINTER, "sinter", SET, -2, 1, -1, 1, CMD_READ | RESP_PROGRAM, READ, OTHER, algebra, 0, RO | ACCESS, 0,
    "key [key ...]", "Returns the intersection of sets.")
RESP(SINTERCARD, "sintercard", SET, -3, 2, RESP_NUMKEYS, 1,
    CMD_READ | RESP_PROGRAM, READ, OTHER, algebra, 0, RO | ACCESS, 0,
    "numkeys key [key ...] [LIMIT limit]", "Returns the size of the intersection of sets.")
RESP(SINTERSTORE, "sinterstore", SET, -3, 1, -1, 1,
    CMD_WRITE | RESP_PROGRAM | RESP_STORES, READ_WRITE, SET, algebra, RESP_ADDS, OW | UPDATE | THEN(RO | ACCESS), 0,
    "destination key [key ...]", "Stores the intersection of sets.")
RESP(SUNION, "sunion", SET, -2, 1, -1, 1, CMD_READ | RESP_PROGRAM, READ, OTHER, algebra, 0, RO | ACCESS, 0,
    "key [key ...]", "Returns the union of sets.")
RESP(SUNIONSTORE, "sunionstore", SET, -3, 1, -1, 1,
    CMD_WRITE | RESP_PROGRAM | RESP_STORES, READ_WRITE, SET, algebra, RESP_ADDS, OW | UPDATE | THEN(RO | ACCESS), 0,
    "destination key [key ...]", "Stores the union of sets.")
RESP(ZDIFF, "zdiff", SORTED_SET, -3, 2, RESP_NUMKEYS, 1,
    CMD_READ | RESP_PROGRAM, READ, OTHER, algebra, 0, RO | ACCESS, 0,
    "numkeys key [key ...] [WITHSCORES]",
    "Returns the members that only the first sorted set has.")
RESP(ZDIFFSTORE, "zdiffstore", SORTED_SET, -4, 1, RESP_DEST_NUMKEYS, 1,
    CMD_WRITE | RESP_PROGRAM | RESP_STORES, READ_WRITE, SET, algebra, RESP_ADDS, OW | UPDATE | THEN(RO | ACCESS), 0,
    "destination numkeys key [key ...]", "Stores the members that only the first sorted set has.")
RESP(ZINTER, "zinter", SORTED_SET, -3, 2, RESP_NUMKEYS, 1,
    CMD_READ | RESP_PROGRAM, READ, OTHER, algebra, 0, RO | ACCESS, 0,
    "numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE SUM|MIN|MAX] [WITHSCORES]",
    "Returns the intersection of sorted sets.")
RESP(ZINTERCARD, "zintercard", SORTED_SET, -3, 2, RESP_NUMKEYS, 1,
    CMD_READ | RESP_PROGRAM, READ, OTHER, algebra, 0, RO | ACCESS, 0,
    "numkeys key [key ...] [LIMIT limit]", "Returns the size of the intersection of sorted sets.")
RESP(ZINTERSTORE, "zinterstore", SORTED_SET, -4, 1, RESP_DEST_NUMKEYS, 1,
    CMD_WRITE | RESP_PROGRAM | RESP_STORES, READ_WRITE, SET, algebra, RESP_ADDS, OW | UPDATE | THEN(RO | ACCESS), 0,
    "destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE SUM|MIN|MAX]",
    "Stores the intersection of sorted sets.")
RESP(ZUNION, "zunion", SORTED_SET, -3, 2, RESP_NUMKEYS, 1,
    CMD_READ | RESP_PROGRAM, READ, OTHER, algebra, 0, RO | ACCESS, 0,
    "numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE SUM|MIN|MAX] [WITHSCORES]",
    "Returns the union of sorted sets.")
RESP(ZUNIONSTORE, "zunionstore", SORTED_SET, -4, 1, RESP_DEST_NUMKEYS, 1,
    CMD_WRITE | RESP_PROGRAM | RESP_STORES, READ_WRITE, SET, algebra, RESP_ADDS, OW | UPDATE | THEN(RO | ACCESS), 0,
    "destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE SUM|MIN|MAX]",
    "Stores the union of sorted sets.")
RESP(ZRANGESTORE, "zrangestore", SORTED_SET, -5, 1, 2, 1,
    CMD_WRITE | RESP_PROGRAM | RESP_STORES, READ_WRITE, SET, algebra, RESP_ADDS, OW | UPDATE | THEN(RO | ACCESS), 0,
    "destination source min max [BYSCORE|BYLEX] [REV] [LIMIT offset count]",
    "Stores a range of members.")
RESP(SOURCE_LENGTH, "_length", SORTED_SET, 3, 1, 1, 1,
    CMD_READ | RESP_INTERNAL, READ, GET_HIT, source_length, 0, RO | ACCESS, 0,
    "key type", "Checks the type of an input, and returns its length.")
RESP(SOURCE_SPAN, "_span", SORTED_SET, -4, 1, 1, 1,
    CMD_READ | RESP_INTERNAL, READ, GET_HIT, source_span, 0, RO | ACCESS, 0,
    "key min max [option ...]", "Finds the ranks that ZRANGESTORE reads.")
RESP(SOURCE_READ, "_read", SORTED_SET, 5, 1, 1, 1,
    CMD_READ | RESP_INTERNAL, READ, OTHER, source_read, 0, RO | ACCESS, 0,
    "key order rank count", "Returns a batch of members.")
RESP(SOURCE_PROBE, "_probe", SORTED_SET, 3, 1, 1, 1,
    CMD_READ | RESP_INTERNAL, READ, OTHER, source_probe, 0, RO | ACCESS, 0,
    "key members", "Returns the scores of a batch of members.")
