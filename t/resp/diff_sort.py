"""t/resp/diff_sort.py: the random commands of diff.py for SORT, and for the options that came with Valkey 8 and 9.

Redis leaves two orders open: that of a set with BY nosort, and that of equal texts with BY and ALPHA. Neither occurs here.
"""

from diff_structures import UNDECLARING

NUMBERS = [0, 1, 2, 3, 10, -7, b"1.5", b"01", b"1.0", b"-0", b"1e2", b"inf", b"-inf"]
LENIENT_NUMBERS = [b"", b" 4", b"0x10"]  # Valkey 9 and Redis 8 refuse these
WORDS = [b"a", b"b", b"ab", b"abcdefgh", b"abcdefgha", b"abcdefghb", b"nan", b"z" * 300]
GETS = [b"#", b"#", b"weight:*", b"name:*", b"object:*->weight", b"object:*->none", b"object:*", b"weight:*->weight", b"object:*->", b"store", b"*"]
SORTED, STORED = b"sorted", b"stored"


class Sorting:
    """A part of diff_commands.Round. An episode brings its own keys."""

    def sort_episode(self):
        kind = self.one(["RPUSH", "SADD", "ZADD"])
        pool = self.one([NUMBERS, NUMBERS + ([] if self.is_valkey or self.is_8 else LENIENT_NUMBERS), NUMBERS + WORDS, list(range(600))])
        elements = self.chance.choices(pool, k=self.one([1, 5, 12, len(pool)]))
        scored = [word for element in elements for word in ((self.chance.randrange(5), element) if kind == "ZADD" else (element,))]
        names = self.chance.sample(range(10**6), len(pool))
        # Redis' SORT mistakes the errno of an earlier command for its own. INCRBYFLOAT clears it.
        made = [("INCRBYFLOAT", b"errno", 1), ("DEL", SORTED), (kind, SORTED, *scored),
                ("MSET", *(word for element, name in zip(pool, names) for word in (self.named(b"name:", element), b"the name %d" % name)))]
        for element in elements[:6]:
            weight = self.one(WORDS if self.maybe(0.03) else NUMBERS)
            made += [self.one([("SET", self.named(b"weight:", element), weight), ("HSET", self.named(b"object:", element), "weight", weight)])]
        for _ in range(4):
            made += self.sort(kind)
        return made

    @staticmethod
    def named(prefix, element):
        return prefix + (element if isinstance(element, bytes) else b"%d" % element)

    def sort(self, kind):
        is_scripted, stores = "scripts" in self.families and self.maybe(0.2), self.maybe(0.3)
        orders = [(), (), ("ALPHA",), ("BY", b"weight:*"), ("BY", b"object:*->weight"), ("BY", b"name:*", "ALPHA")]
        orders += [("BY", b"nosort"), ("BY", b"nosort", "BY", b"weight:*")] if kind != "SADD" or stores or is_scripted else []
        options = [self.one(orders), *(("GET", self.one(GETS)) for _ in range(self.one([0, 0, 1, 3]))), self.optional(self.one(["ASC", "DESC", "desc"])),
                   self.optional("LIMIT", self.one([0, 0, 1, 3, -1, 1000]), self.one([0, 1, 2, 5, 300, -1, -5])), ("STORE", STORED) if stores else ()]
        self.chance.shuffle(options)
        options += [self.one([("LIMIT", 1), ("LIMIT", b"x", 1), ("GET",), ("STORE",), ("STOREDIST", STORED), ("junk",)])] if self.maybe(0.05) else []
        command = ("SORT_RO" if self.maybe(0.05 if stores else 0.3) else "SORT", b"name:1" if self.maybe(0.05) else SORTED, *sum(options, ()))
        return [("EVAL", UNDECLARING, 0, *command) if is_scripted else command] + ([("LRANGE", STORED, 0, -1)] if stores else [])

    def valkey_episode(self):
        """Only for Valkey 9 as the reference. No XDEL occurs, because its XREAD + finds nothing once the newest entry is deleted."""
        key, value = self.key(), self.value()
        return self.one([
            [("HSET", SORTED + b"h", self.member(), 1), ("HSCAN", SORTED + b"h", 0, "COUNT", 1000, self.one(["NOVALUES", "novalues", "NOSCORES"]))],
            [("ZADD", SORTED + b"z", 1, self.member()), ("ZSCAN", SORTED + b"z", 0, self.one(["NOSCORES", "NOVALUES"]), "COUNT", 1000)],
            [("XADD", SORTED + b"x", b"1-*", "f", value), ("XTRIM", SORTED + b"x", "MAXLEN", self.chance.randrange(4)),
             ("XREAD", *self.optional("COUNT", 5), "STREAMS", *self.one([(SORTED + b"x", "+"), (SORTED + b"x", b"none", "+", "+")]))],
            [*self.optional(("SET", key, value)), ("SET", key, self.value(), "IFEQ", self.one([value, value, b""]),
                                                   *self.some([("GET",), ("KEEPTTL",), ("NX",), ("XX",), ("IFEQ", value)])), ("GET", key)],
            [*self.optional(("SET", key, value)), ("DELIFEQ", key, self.one([value, value, b""])), ("EXISTS", key)],
            [("MSETEX", self.one([2, 2, 2, 1, 0, 9]), key, value, self.key(), self.value(),
              *self.some([("NX",), ("XX",), ("KEEPTTL",), ("PXAT", self.deadline()), ("EX", 0), ("GET",)])), ("PEXPIRETIME", key)],
            [("BITCOUNT", key, self.offset())],
        ])
