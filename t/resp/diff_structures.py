"""t/resp/diff_structures.py: the random commands of diff.py for structures, bits and scripts.

No command may leave the servers in different states. So SPOP takes all members or none, stream IDs are explicit, and streams are
trimmed exactly. Scores are binary fractions, so that the order of a sum does not matter and every Redis prints them alike.
"""

from diff_field_expiry import field_expiry_command
from diff_hll_geo import OWN_KEYS

TYPES = ("hashes", "sets", "lists", "zsets", "streams", "bits", *OWN_KEYS)

# The first declares its key, and the second does not. diff_replies.py compares their replies like those of the command inside.
DECLARING = b"return redis.pcall(ARGV[1], KEYS[1], unpack(ARGV, 2))"
UNDECLARING = b"return redis.pcall(unpack(ARGV))"

MEMBERS = [b"", b"a", b"b", b"c", b"ab", b"a\0", b"\r\n", b"\xff", b"m1", b"m17", b"m100", 0, 1, -1, 17, b"01", 2**63 - 1]
MEMBER_SIZES = [64, 65, 900, 1020, 2100, 4090, 9000]
SCORES = [0, 1, 1, 2, 3, -1, 17, 100, b"1.5", b"-0.25", b"1e3", b"inf", b"+inf", b"-inf"]
NOT_SCORES = [b"x", b"nan", b"1 ", b"[1"]
NOT_IDS = [b"x", b"", b"1-x", b"1-2-3", b"-1", b"18446744073709551616"]
LAST_ID = b"18446744073709551615-18446744073709551615"
FIELD_TYPES = [b"u1", b"i1", b"u4", b"i5", b"u8", b"i8", b"i16", b"u31", b"u63", b"i63", b"i64"]
SHORT_WAIT = b"0.002"

# Ranges of members are defined only where all scores are equal. No other command writes this key.
LEXICAL = b"lexical"


class Structures:
    """A part of diff_commands.Round. Each type has its own keys, and sometimes gets another."""

    def choose_types(self, families):
        wanted = [name for name in TYPES if name in families]
        self.types = self.chance.sample(wanted, min(len(wanted), self.one([1, 1, 2])))
        shuffled = self.chance.sample(self.keys, len(self.keys))
        self.homes = {name: OWN_KEYS.get(name, shuffled[3 * n:3 * n + 3]) for n, name in enumerate(self.types)}
        self.members = self.chance.sample(MEMBERS, 7) if self.maybe(0.8) else list(range(-2, 9))
        if self.maybe(0.4):
            self.members += [b"L" * size + end for size in self.chance.sample(MEMBER_SIZES, 2) for end in (b"a", b"b")]
        self.bulk = self.one([4, 12, 140, 700])
        self.stream_time = 1

    def of_types(self, key):
        name = self.one(self.types)
        self.home = self.homes[name]
        command = getattr(self, "of_" + name)(key if key in self.home else self.near())
        # In a script, Redis 7.0 refuses blocking pops, and 7.2 still refuses BLOCK. Ringcache runs both without waiting.
        is_refused = "BLOCK" in command or command[0][:2] in ("BL", "BR", "BZ") and not self.is_7_2
        if "scripts" not in self.families or self.maybe(0.8) or is_refused:
            return command
        if command[1] in self.keys and self.maybe():
            return ("EVAL", DECLARING, 1, command[1], command[0], *command[2:])
        return ("EVAL", UNDECLARING, 0, *command)

    def contents(self):
        """Commands that read all that the round has left."""
        reads = {"hashes": ["HGETALL"], "sets": ["SMEMBERS"], "lists": ["LRANGE", 0, -1], "zsets": ["ZRANGE", 0, -1, "WITHSCORES"],
                 "streams": ["XRANGE", "-", "+"], "bits": ["GET"]}
        return [(reads[name][0], key, *reads[name][1:]) for name in self.types if name in reads for key in self.keys] + self.own_contents()

    # ------------------------------------------------------------ arguments

    def near(self):
        return self.key() if self.maybe(0.08) else self.one(self.home[:1] + self.home)

    def few(self, make):
        return [make() for _ in range(self.one([1, 1, 2, 3, 5]))]

    def optional(self, *words):
        return words if self.maybe() else ()

    def counted(self, keys):
        return (self.one([0, -1, b"x", 99]) if self.maybe(0.05) else len(keys), *keys)

    def member(self):
        return b"m%d" % self.chance.randrange(self.bulk) if self.maybe(0.15) else self.one(self.members)

    def many(self):
        if self.maybe(0.8):
            return self.few(self.member)
        form = self.one([b"m%d", b"m%d", b"%d"])
        return [form % self.chance.randrange(2 * self.bulk) for _ in range(self.bulk)]

    def count(self):
        return self.one([b"x", b"", -1, -3, 2**62] if self.maybe(0.15) else [0, 1, 1, 2, 3, self.bulk // 2])

    def rank(self):
        if self.maybe(0.05):
            return self.one([b"x", 2**31 - 1, -2**31])  # the reference's LSET keeps only 32 bits
        return self.one([0, -1, self.chance.randrange(-5, 5), self.chance.randrange(-self.bulk, self.bulk)])

    def wait(self):
        """Valkey 9.1 sometimes stops answering a pipeline with blocking commands."""
        return self.one([b"x", -1]) if self.maybe(0.1) or self.is_valkey else SHORT_WAIT

    def scan(self, name, key):
        options = self.some([("MATCH", self.one([b"*", b"m1*", b"?", b"*a", b""]))] * 4 + [("COUNT", self.one([0, b"x"]))])
        return (name, key, b"x" if self.maybe(0.05) else 0, "COUNT", 100000, *options)

    def pop_of_several(self, name, ends):
        start = (name,) if self.maybe() else ("B" + name, self.wait())
        return (*start, *self.counted(self.few(self.near)), self.one(ends), *self.optional("COUNT", self.count()))

    # ------------------------------------------------------------ hashes, sets and lists

    def of_hashes(self, key):
        if self.is_valkey and self.maybe(0.4):
            return field_expiry_command(self, key)
        return self.one([
            lambda: ("HSET", key, *(word for field in self.many() for word in (field, self.member()))),
            lambda: (self.one(["HSET", "HMSET", "HSETNX"]), key, self.member(), self.value()),
            lambda: (self.one(["HGET", "HEXISTS", "HSTRLEN"]), key, self.member()),
            lambda: (self.one(["HMGET", "HDEL"]), key, *self.many()),
            lambda: (self.one(["HLEN", "HGETALL", "HKEYS", "HVALS"]), key),
            lambda: ("HINCRBY", key, self.member(), self.integer()),
            lambda: ("HINCRBYFLOAT", key, self.member(), self.one([self.score(), b"0.1", b"1e4932"])),
            lambda: self.one([self.scan("HSCAN", key), ("HRANDFIELD", key, *self.optional(self.count(), *self.optional("WITHVALUES")))]),
        ])()

    def of_sets(self, key):
        algebra = self.one(["SINTER", "SUNION", "SDIFF"])
        return self.one([lambda: ("SADD", key, *self.many())] * 4 + [
            lambda: (self.one(["SREM", "SMISMEMBER"]), key, *self.many()),
            lambda: self.one([("SISMEMBER", key, self.member()), ("SCARD", key), ("SMEMBERS", key)]),
            lambda: self.one([("SPOP", key, self.one([0, -1, b"x", 100000])), ("SRANDMEMBER", key, *self.optional(self.count())), self.scan("SSCAN", key)]),
            lambda: ("SMOVE", key, self.near(), self.member()),
            lambda: (algebra, *self.few(self.near)),
            lambda: (algebra + "STORE", key, *self.few(self.near)),
            lambda: ("SINTERCARD", *self.counted(self.few(self.near)), *self.optional("LIMIT", self.count())),
        ])()

    def of_lists(self, key):
        side, ends = self.one("LR"), ["LEFT", "RIGHT"] * 8 + ["UP"]
        move = self.one([("RPOPLPUSH", key, self.near()), ("LMOVE", key, self.near(), self.one(ends), self.one(ends))])
        return self.one([lambda: (side + self.one(["PUSH"] * 4 + ["PUSHX"]), key, *self.many())] * 4 + [
            lambda: (side + "POP", key, *self.optional(self.count())),
            lambda: self.one([("LLEN", key), ("LINDEX", key, self.rank())]),
            lambda: ("LRANGE", key, self.rank(), self.rank()),
            lambda: ("LTRIM", key, 1 if {"transactions", "events"} & set(self.families) else self.rank(), self.rank()),
            lambda: (self.one(["LSET", "LREM"]), key, self.rank(), self.member()),
            lambda: ("LINSERT", key, self.one(["BEFORE", "AFTER"] * 8 + ["AT"]), self.member(), self.member()),
            lambda: ("LPOS", key, self.member(), *self.some([("RANK", self.rank()), ("COUNT", self.count()), ("MAXLEN", self.count())])),
            lambda: self.one([move, ("B" + move[0], *move[1:], self.wait())]),
            lambda: self.one([self.pop_of_several("LMPOP", ends), ("B" + side + "POP", *self.few(self.near), self.wait())]),
        ])()

    # ------------------------------------------------------------ sorted sets

    def score(self):
        return self.one(NOT_SCORES if self.maybe(0.04) else SCORES)

    def bound(self, by):
        if by == "RANK":
            return self.rank()
        if self.maybe(0.25):
            return self.one([b"-", b"+"] * 5 + [b"a", b""] if by == "LEX" else [b"-inf", b"+inf"])
        word = self.member() if by == "LEX" else self.score()
        return self.one([b"(", b"[" if by == "LEX" else b""]) + (word if isinstance(word, bytes) else b"%d" % word)

    def zrange(self, key):
        by = self.one(["RANK", "SCORE", "LEX"])
        span, named = (LEXICAL if by == "LEX" else key, self.bound(by), self.bound(by)), [] if by == "RANK" else ["BY" + by]
        options = self.some([("WITHSCORES",), ("LIMIT", self.one([0, 0, 1, 2, self.bulk // 2, b"x"]), self.count())])
        return self.one([
            (*self.one([("ZRANGE",), ("ZRANGE",), ("ZRANGESTORE", self.near())]), *span, *named, *self.optional("REV"), *options),
            (self.one(["ZRANGE", "ZREVRANGE"]) + "".join(named), *span, *options),
            (self.one(["ZREMRANGEBY" + by, "ZLEXCOUNT" if by == "LEX" else "ZCOUNT"]), *span),
        ])

    def zalgebra(self, key):
        name, keys = self.one(["ZUNION", "ZINTER", "ZDIFF"]), self.few(self.near)[:3]
        # With three sources, the order decides what opposite infinities add up to.
        options = ["AGGREGATE", "MAX"] if len(keys) > 2 and name != "ZDIFF" else self.some([
            ("WEIGHTS", *(self.one([1, 2, 3, b"0.5"] * 4 + [b"x"]) for _ in keys)), ("AGGREGATE", self.one(["SUM", "MIN", "MAX", "AVG"])), ()])
        return self.one([(name, *self.counted(keys), *options, *self.optional("WITHSCORES")), (name + "STORE", key, *self.counted(keys), *options)] * 2 + [
            ("ZINTERCARD", *self.counted(keys), *self.optional("LIMIT", self.count()))])

    def of_zsets(self, key):
        end, flags = self.one(["MIN", "MAX"]), [(flag,) for flag in ("NX", "XX", "GT", "LT", "CH", "INCR")]
        return self.one([lambda: ("ZADD", key, *(word for member in self.many() for word in (self.one(SCORES), member)))] * 3 + [
            lambda: ("ZADD", LEXICAL, *(word for member in self.many() for word in (0, member))),
            lambda: ("ZADD", key, *self.some(flags), *(word for member in self.few(self.member) for word in (self.score(), member))),
            lambda: ("ZINCRBY", key, self.score(), self.member()),
            lambda: (self.one(["ZREM", "ZMSCORE"]), key, *self.many()),
            lambda: (self.one(["ZRANK", "ZREVRANK"]), key, self.member(), *(self.optional("WITHSCORE") if self.is_valkey or self.is_7_2 else ())),
            lambda: self.one([("ZSCORE", key, self.member()), ("ZCARD", key), self.scan("ZSCAN", key),
                              ("ZRANDMEMBER", key, *self.optional(self.count(), *self.optional("WITHSCORES")))]),
            lambda: self.one([("ZPOP" + end, key, *self.optional(self.count())), ("BZPOP" + end, *self.few(self.near), self.wait()),
                              self.pop_of_several("ZMPOP", [end] * 9 + ["MID"])]),
        ] + [lambda: self.zrange(key)] * 5 + [lambda: self.zalgebra(key)] * 2)()

    # ------------------------------------------------------------ streams

    def stream_id(self, *special):
        if self.maybe(0.04):
            return self.one(NOT_IDS + [LAST_ID])
        if special and self.maybe(0.6):
            return self.one(special)
        return self.one([b"%d", b"%d-0", b"%d-0", b"%d-1"]) % self.chance.randrange(self.stream_time + 1)

    def trimming(self):
        name, limit = self.one([("MAXLEN", self.count()), ("MINID", self.stream_id())])
        return (name, *self.optional("="), limit, *(("LIMIT", 1) if self.maybe(0.05) else ()))

    def xadd(self, key):
        self.stream_time += self.maybe(0.6)
        options = self.one([()] * 9 + [("NOMKSTREAM",), self.trimming()])
        return ("XADD", key, *options, self.stream_id() if self.maybe(0.1) else self.one([b"%d-*", b"%d-*", b"%d-1"]) % self.stream_time,
                *(word for field in self.few(self.member) for word in (field, self.member())))

    def reading(self, *special):
        keys = list(dict.fromkeys(self.near() for _ in range(self.one([1, 1, 1, 3]))))
        return (*self.some([("COUNT", self.count()), ("BLOCK", -1 if self.is_valkey else 1), ()]), "STREAMS", *keys, *(self.stream_id(*special) for _ in keys))

    def of_streams(self, key):
        group, consumer = self.one([b"g"] * 6 + [b"", b"g" * 1024]), self.one([b"ann", b"bob", self.members[-1]])
        low, high = (self.stream_id(end, end, b"(" + self.stream_id()) for end in (b"-", b"+"))
        idle = self.one([0, 0, 0, 10**9])
        commands = [lambda: self.xadd(key)] * 5 + [
            lambda: (*self.one([("XRANGE", key, low, high), ("XREVRANGE", key, high, low)]), *self.optional("COUNT", self.count())),
            lambda: self.one([("XLEN", key), ("XDEL", key, *self.few(self.stream_id)), ("XTRIM", key, *self.trimming())]),
            lambda: ("XREAD", *self.reading(b"0", b"$")),
        ]
        groups = [
            lambda: ("XGROUP", "CREATE", key, group, self.stream_id(b"0", b"$"), *self.optional("MKSTREAM")),
            lambda: ("XGROUP", *self.one([("CREATE", key, group, 0), ("SETID", key, group, self.stream_id(b"$")), ("DESTROY", key, group),
                                          ("DELCONSUMER", key, group, consumer)])),
            lambda: ("XREADGROUP", "GROUP", group, consumer, *self.reading(b">")),
            lambda: ("XREADGROUP", "GROUP", group, consumer, *self.optional("NOACK"), *self.reading(b">", b">", b"0")),
            lambda: ("XACK", key, group, *self.few(self.stream_id)),
            lambda: ("XPENDING", key, group, *self.optional(*self.optional("IDLE", idle), low, high, self.count(), *self.optional(consumer))),
        ]
        changed = [
            lambda: ("XSETID", key, self.stream_time, *self.optional("ENTRIESADDED", self.count())),
            lambda: ("XGROUP", "CREATECONSUMER", key, group, consumer),
            lambda: ("XCLAIM", key, group, consumer, idle, *self.few(self.stream_id),
                     *self.some([("FORCE",), ("JUSTID",), ("RETRYCOUNT", 7), ("IDLE", 5000), ("LASTID", self.stream_id())])),
            lambda: ("XAUTOCLAIM", key, group, consumer, idle, low, *self.some([("COUNT", self.count()), ("JUSTID",)])),
            lambda: ("XINFO", *self.one([("STREAM", key, *self.optional("FULL")), ("GROUPS", key), ("CONSUMERS", key, group)])),
        ]
        # Other versions create consumers at other moments, or check less. t/types/stream_diff.py covers these commands with Redis 7.0.
        if self.is_7_2:
            commands += groups + changed
        elif not self.is_valkey and "events" not in self.families:
            commands += groups
        return self.one(commands)()

    # ------------------------------------------------------------ bits

    def bit_offset(self):
        if self.maybe(0.04):
            return self.one([-1, b"x", 2**32, b"#-1"])
        return self.chance.randrange(80) + (8 * self.one(self.sizes) if self.maybe(0.2) else 0)

    def bit_field(self):
        field = (self.one([b"u64", b"i0", b"8", b"I8"] if self.maybe(0.03) else FIELD_TYPES), self.one([self.bit_offset(), b"#1"]))
        modes = ["WRAP", "SAT"] + ([] if "transactions" in self.families else ["FAIL"])
        # For -2**63, the reference's own arithmetic overflows.
        number = self.one([0, 1, -1, 7, -16, 127, 255, 256, -40000, 2**62, -2**61, 2**63 - 1])
        return self.one([("GET", *field), (*self.optional("OVERFLOW", self.one(modes)), self.one(["SET", "INCRBY"]), *field, number)])

    def of_bits(self, key):
        bit, span = self.one([0, 1] * 9 + [2, b"x"]), (self.offset(), self.offset(), self.one(["BIT", "BYTE"]))
        return self.one([
            lambda: ("SET", key, self.one([self.value(), b"\xff" * self.one(self.sizes), b"\0" * self.one(self.sizes)])),
            lambda: ("SETBIT", key, self.bit_offset(), bit),
            lambda: ("GETBIT", key, self.bit_offset()),
            lambda: ("BITCOUNT", key, *span[:self.one([0, 2, 3, 3])]),
            lambda: ("BITPOS", key, bit, *span[:self.one([0, 1, 2, 3, 3])]),
            lambda: ("BITOP", self.one(["AND", "OR", "XOR", "NOT", "NOR"]), key, *self.few(self.near)),
            lambda: (self.one(["BITFIELD"] * 4 + ["BITFIELD_RO"]), key, *(word for field in self.few(self.bit_field) for word in field)),
        ])()
