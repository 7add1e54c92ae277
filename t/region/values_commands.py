"""t/region/values_commands.py: after each Redis write command, a follower with share=values has what its source has."""

from resp import Error, Resp

# A, B and C are keys of the shared pool, and X is a key outside it. A, B and X exist, with a TTL.
SETUP = {"string": "SET # 10", "hash": "HSET # a 1 b 2", "fields": "HSETEX # EX 500 FIELDS 2 a 1 b 2", "list": "RPUSH # 3 1 2", "set": "SADD # 1 2",
         "zset": "ZADD # 1 a 2 b", "hll": "PFADD # a", "geo": "GEOADD # 1 1 a 2 2 b"}
ANY_TYPE = """DEL A; UNLINK A B; RENAME A B; RENAME A C; RENAME A X; RENAME X A; RENAMENX A C; COPY A C; COPY X A REPLACE; COPY A A DB 1; MOVE A 1; PERSIST A;
    EXPIRE A 100; EXPIRE A 5000; EXPIRE A 0; EXPIRE A 100 LT; EXPIRE A 5000 GT; PEXPIRE A 100500; EXPIREAT A 1; PEXPIREAT A 4102444800123;
    SET A v; SET A v PXAT 1"""
COMMANDS = {
    "string": """SET A 11; SET A v XX; SET C v NX; SET A v KEEPTTL; SET A v GET; SET A v IFEQ 10; SETEX A 100 v; PSETEX A 100000 v;
        SETNX C v; GETSET A v; GETDEL A; GETEX A EX 100; GETEX A PX 5000500; GETEX A PERSIST; GETEX A EXAT 1; MSET A 1 C 2 X 3; MSETNX C 1;
        MSETEX 2 A 1 C 2 EX 100; MSETEX 1 A 1 KEEPTTL;
        INCR A; DECRBY A 100; INCRBYFLOAT A 0.5; APPEND A x; APPEND C x; SETRANGE A 0 x;
        SETRANGE A 70000 x; SETBIT A 1 1; BITFIELD A INCRBY u8 0 1; BITOP NOT A B; BITOP AND A C; DELIFEQ A 10;
        EVAL return(redis.call('INCR',KEYS[1])) 1 A; EVAL return(redis.call('DEL',KEYS[1])) 1 A""",
    "hash": """HSET A a 5; HMSET A c 3; HSETNX A c 3; HINCRBY A a 1; HINCRBYFLOAT A a 0.5; HDEL A a; HDEL A a b; HGETDEL A FIELDS 1 a; HEXPIRE A 100 FIELDS 1 a;
        HEXPIRE A 0 FIELDS 2 a b; HGETEX A EX 100 FIELDS 1 a; HSETEX A EX 100 FIELDS 1 c 3""",
    "fields": """HSET A a 5; HPERSIST A FIELDS 1 a; HPERSIST A FIELDS 2 a b; HEXPIRE A 900 FIELDS 1 a; HPEXPIREAT A 1 FIELDS 1 a;
        HGETEX A PERSIST FIELDS 1 a; HDEL A a b""",
    "list": """LPUSH A x; RPUSHX A x; LPOP A; RPOP A 3; LSET A 0 x; LINSERT A BEFORE 1 x; LREM A 0 1; LTRIM A 1 1; LTRIM A 1 0; LMOVE A B LEFT RIGHT;
        LMOVE A A LEFT RIGHT; RPOPLPUSH A X; RPOPLPUSH X C; BLPOP A 1; BLMOVE A C LEFT LEFT 1; LMPOP 2 C A LEFT;
        SORT A STORE B; SORT C STORE A""",
    "set": "SADD A 3; SREM A 1; SREM A 1 2; SPOP A; SPOP A 2; SMOVE A C 1; SMOVE X C 1; SUNIONSTORE A B X; SINTERSTORE A B C; SDIFFSTORE C A",
    "zset": """ZADD A 3 a; ZINCRBY A 0.1 a; ZREM A a; ZPOPMIN A 2; BZPOPMAX A 1; ZMPOP 1 A MIN; ZREMRANGEBYRANK A 0 0; ZREMRANGEBYSCORE A 0 9;
        ZUNIONSTORE A 2 B X; ZINTERSTORE A 2 B C; ZDIFFSTORE C 1 A; ZRANGESTORE A B 0 0""",
    "hll": "PFADD A b; PFMERGE C A X",
    "geo": "GEOADD A 3 3 c; GEOSEARCHSTORE B A FROMLONLAT 1 1 BYRADIUS 1 km; GEORADIUS A 50 50 1 km STORE B",
}
READS = {"string": "GET #", "hash": "HGETALL #", "list": "LRANGE # 0 -1", "set": "SORT_RO # ALPHA", "zset": "ZRANGE # 0 -1 WITHSCORES", "none": "EXISTS #"}


def words(text, **keys):
    return [keys.get(word, word) for word in text.split()]


def state(client, keys):
    """The value, the deadlines of two fields and the TTL of each key, in two databases."""
    found = []
    for database in 1, 0:
        types = client.pipeline([["SELECT", database]] + [["TYPE", key] for key in keys])[1:]
        found += zip(keys, *(client.pipeline([words(read or READS[kind], **{"#": key}) for key, kind in zip(keys, types)])
                             for read in (None, "HPEXPIRETIME # FIELDS 2 a b", "PEXPIRETIME #")))
    return found


def check(world):
    cases = [(kind, text.strip()) for kind, texts in COMMANDS.items() for text in (texts + ";" + ANY_TYPE).split(";")]
    names = [{name: "%s:%s %s:%s" % ("x" if name == "X" else "s", *case, name) for name in "ABCX"} for case in cases]
    with Resp(world.regions[0].port) as source, Resp(world.regions[1].port) as follower:
        world.wait_settled()
        source.pipeline([words(text, **{"#": keys[name]}) for (kind, _), keys in zip(cases, names)
                         for name in "ABX" for text in (SETUP[kind], "EXPIRE # 1000")])
        world.wait_settled()
        replies = source.pipeline([words(text, **keys) for (_, text), keys in zip(cases, names)])
        errors = [(case, reply) for case, reply in zip(cases, replies) if isinstance(reply, Error)]
        assert not errors, errors
        world.wait_settled()
        shared = [keys[name] for keys in names for name in "ABC"]
        differences = [(a, b) for a, b in zip(state(source, shared), state(follower, shared))
                       if a[:3] != b[:3] or abs(a[3] - b[3]) > (1000 if a[3] > 0 else 0)]
        assert not differences, differences
        assert follower.call("EXISTS", *(keys["X"] for keys in names)) == 0 and world.regions[1].total("conflicts") == 0
