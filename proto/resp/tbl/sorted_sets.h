/* proto/resp/tbl/sorted_sets.h: sorted sets, and set algebra. commands.h explains the columns. */
RESP(ZADD, "zadd", SORTED_SET, -4, 1, 1, 1, CMD_WRITE | RESP_FAST | RESP_ORDERED, WRITE, SET, zadd,
    "key [NX|XX] [GT|LT] [CH] [INCR] score member [score member ...]",
    "Adds members to a sorted set, or changes their scores.")
RESP(ZCARD, "zcard", SORTED_SET, 2, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, zcard,
    "key", "Returns the number of members in a sorted set.")
RESP(ZCOUNT, "zcount", SORTED_SET, 4, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, zcount,
    "key min max", "Counts the members in a range of scores.")
RESP(ZINCRBY, "zincrby", SORTED_SET, 4, 1, 1, 1, CMD_WRITE | RESP_FAST, READ_WRITE, SET, zadd,
    "key increment member", "Adds to a member's score, and returns the sum.")
RESP(ZLEXCOUNT, "zlexcount", SORTED_SET, 4, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, zlexcount,
    "key min max", "Counts the members in a lexicographic range.")
RESP(ZMSCORE, "zmscore", SORTED_SET, -3, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, zmscore,
    "key member [member ...]", "Returns the scores of members.")
RESP(ZPOPMAX, "zpopmax", SORTED_SET, -2, 1, 1, 1, CMD_WRITE | RESP_FAST, READ_WRITE, SET, zpop,
    "key [count]", "Removes and returns the members with the highest scores.")
RESP(ZPOPMIN, "zpopmin", SORTED_SET, -2, 1, 1, 1, CMD_WRITE | RESP_FAST, READ_WRITE, SET, zpop,
    "key [count]", "Removes and returns the members with the lowest scores.")
RESP(ZRANDMEMBER, "zrandmember", SORTED_SET, -2, 1, 1, 1, CMD_READ, READ, GET_HIT, zrandmember,
    "key [count [WITHSCORES]]", "Returns random members. A negative count allows repeats.")
RESP(ZRANGE, "zrange", SORTED_SET, -4, 1, 1, 1, CMD_READ, READ, GET_HIT, zrange,
    "key start stop [BYSCORE|BYLEX] [REV] [LIMIT offset count] [WITHSCORES]",
    "Returns a range of members.")
RESP(ZRANGEBYLEX, "zrangebylex", SORTED_SET, -4, 1, 1, 1, CMD_READ, READ, GET_HIT, zrangebylex,
    "key min max [LIMIT offset count]", "Like ZRANGE with BYLEX.")
RESP(ZRANGEBYSCORE, "zrangebyscore", SORTED_SET, -4, 1, 1, 1,
    CMD_READ, READ, GET_HIT, zrangebyscore,
    "key min max [WITHSCORES] [LIMIT offset count]", "Like ZRANGE with BYSCORE.")
RESP(ZRANK, "zrank", SORTED_SET, -3, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, zrank,
    "key member [WITHSCORE]", "Returns a member's rank, counted from the lowest score.")
RESP(ZREM, "zrem", SORTED_SET, -3, 1, 1, 1, CMD_WRITE | RESP_FAST, WRITE, SET, zrem,
    "key member [member ...]", "Removes members from a sorted set.")
RESP(ZREMRANGEBYLEX, "zremrangebylex", SORTED_SET, 4, 1, 1, 1,
    CMD_WRITE, WRITE, SET, zremrangebylex,
    "key min max", "Removes the members in a lexicographic range.")
RESP(ZREMRANGEBYRANK, "zremrangebyrank", SORTED_SET, 4, 1, 1, 1,
    CMD_WRITE, WRITE, SET, zremrangebyrank,
    "key start stop", "Removes the members in a range of ranks.")
RESP(ZREMRANGEBYSCORE, "zremrangebyscore", SORTED_SET, 4, 1, 1, 1,
    CMD_WRITE, WRITE, SET, zremrangebyscore,
    "key min max", "Removes the members in a range of scores.")
RESP(ZREVRANGE, "zrevrange", SORTED_SET, -4, 1, 1, 1, CMD_READ, READ, GET_HIT, zrevrange,
    "key start stop [WITHSCORES]", "Like ZRANGE with REV.")
RESP(ZREVRANGEBYLEX, "zrevrangebylex", SORTED_SET, -4, 1, 1, 1,
    CMD_READ, READ, GET_HIT, zrangebylex,
    "key max min [LIMIT offset count]", "Like ZRANGE with BYLEX and REV.")
RESP(ZREVRANGEBYSCORE, "zrevrangebyscore", SORTED_SET, -4, 1, 1, 1,
    CMD_READ, READ, GET_HIT, zrangebyscore,
    "key max min [WITHSCORES] [LIMIT offset count]", "Like ZRANGE with BYSCORE and REV.")
RESP(ZREVRANK, "zrevrank", SORTED_SET, -3, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, zrank,
    "key member [WITHSCORE]", "Returns a member's rank, counted from the highest score.")
RESP(ZSCAN, "zscan", SORTED_SET, -3, 1, 1, 1, CMD_READ, READ, GET_HIT, zscan,
    "key cursor [MATCH pattern] [COUNT count]", "Iterates over members and their scores.")
RESP(ZSCORE, "zscore", SORTED_SET, 3, 1, 1, 1, CMD_READ | RESP_FAST, READ, GET_HIT, zscore,
    "key member", "Returns a member's score.")
