"""t/resp/diff_commands.py: the random commands of diff.py.

No reply may depend on timing. An expiry is either past or hours away, and two expiries are either the same absolute time or
at least 500 s apart, so that EXPIRE GT and LT have one right answer.
"""

import struct
import time

from diff_functions import Functions
from diff_hll_geo import HllAndGeo
from diff_sort import Sorting
from diff_structures import Structures

CLIENTS = 3
SUBSCRIBER = CLIENTS  # the number of the connection that subscribes

# Dialogues of several requests, which diff.py carries out.
SCAN_ALL = b"<scan all>"
SWAP_DUMPS = b"<restore the other server's dump>"

KEYS = [b"", b"a b", b"\r\n", b"\0", b"\xff\xfe", b"\n", b"{tag}1", b"{tag}2", b"{}", b"*", b"k[1]", b"K1",
        b"x" * 246, b"x" * 247, b"x" * 250, b"x" * 251, b"x" * 251 + b"y", b"x" * 1024, b"x" * 9000, b"x" * 65536]
INTEGERS = [0, 1, -1, 2, 5, 9, 10, 99, -10, 127, 128, -129, 40000, 2**31 - 1, -2**31, 2**31, 2**63 - 1, 2**63 - 2, -2**63, 1 - 2**63]
NOT_INTEGERS = [b"", b"x", b" 1", b"1 ", b"+1", b"01", b"-0", b"-", b"1.0", b"1e3", b"0x10", b"1\0", 2**63, -2**63 - 1, 2**64, b"1" * 30]
FLOATS = [b"0.1", b"-0.1", b"1.5", b"-0.0", b"1e3", b"1e-20", b"-1e-20", b"3.0e300", b"1e4932", b"1e4933", b"1e-5000", b".5", b"5.", b"+2.5",
          b"0x1p4", b"inf", b"-inf", b"nan", b"1.5 ", b" 1.5", b"1,5", b"17179869184.25", b"1" * 5119, b"0." + b"1" * 5117, b"0." + b"1" * 5118]
SIZES = [1, 20, 44, 45, 63, 64, 300, 8191, 8192, 8193, 16383, 16384, 70000, 300000]
PATTERNS = [b"*", b"k*", b"k?", b"k[12]", b"k[^1]", b"k[1-3]", b"\\*", b"*\n", b"x*y", b"{tag}*", b"k\\[1]", b"", b"k1", b"[", b"?"]
CHANNELS = [b"news", b"news.eu", b"", b"\0\r\n", b"c" * 300]
CHANNEL_PATTERNS = [b"news*", b"n?ws", b"c*", b"[mn]ews.*"]
EVENT_FLAGS = [b"KEA", b"KA", b"EA", b"K$", b"Eg"]


def crc64(data):
    crc = 0
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x95AC9329AC4BC9B5 if crc & 1 else 0)
    return crc


def payload(body):
    body += b"\x09\0"
    return body + struct.pack("<Q", crc64(body))


PAYLOADS = [payload(b"\0" + string) for string in (
    b"\x05hello", b"\0", b"\xc0\xfe", b"\xc1\x00\x80", b"\xc2\xff\xff\xff\x7f", b"\x40\x46" + b"v" * 70, b"\x80\0\0\0\x02ab",
    b"\x81\0\0\0\0\0\0\0\x01a", b"\xc3\x05\x1f\0a\xe0\x15\0",
    b"\xc3\x05\x20\0a\xe0\x15\0", b"\xc3\x05\x1f\0a\xe0\x15\x01", b"\x3f", b"\xc4")] + [b"", b"short", payload(b"\0\x01a")[:-1] + b"!"]


def encoded(word):
    return word if isinstance(word, bytes) else str(word).encode()


class Round(Functions, HllAndGeo, Sorting, Structures):
    """The commands between two FLUSHALLs. They share a few keys, so that most of them meet an item."""

    payload = staticmethod(payload)

    def __init__(self, chance, families, reference, is_cluster):
        self.chance = chance
        self.is_valkey, self.is_7_2, self.is_8 = reference.is_valkey, reference.is_7_2, reference.is_8
        self.keys = [b"k%d" % n for n in range(1, 5)] + chance.sample(KEYS, 3)
        self.databases = [0, chance.choice([1, 15])]
        self.families = [name for name in families if name in ("strings", "keys") or chance.random() < 0.5]
        self.began = int(time.time())
        self.lifetimes = iter(chance.sample(range(10, 400000), 2000))
        # Absolute times that recur, and must stay exact. See "Moved expiry" in diff_replies.py.
        self.deadlines = [] if is_cluster else [self.new_deadline() for _ in range(3)]
        # LCS of large values takes the reference seconds, and hundreds of megabytes.
        self.has_large_values = self.maybe()
        self.sizes = [size for size in SIZES if self.has_large_values or size < 1000]
        self.choose_types(families)
        self.choose_region()

    def commands(self, count):
        """Pairs of a connection's number and a command. Adjacent commands of a connection are pipelined."""
        made = [(client, ("HELLO", 3)) for client in range(CLIENTS + 1) if self.maybe()]
        made += [(client, ("SELECT", self.databases[1])) for client in range(CLIENTS) if self.maybe(0.2)]
        if "events" in self.families:
            made += [(0, ("CONFIG", "SET", "notify-keyspace-events", self.one(EVENT_FLAGS))), (SUBSCRIBER, ("PSUBSCRIBE", "__key*__:*"))]
        client = 0
        while len(made) < count:
            if self.maybe(0.3):
                client = self.chance.randrange(CLIENTS)
            made += self.episode(client)
        made += [(client, command) for command in self.contents()]
        return [(client, tuple(map(encoded, command))) for client, command in made]

    def episode(self, client):
        if "transactions" in self.families and self.maybe(0.15):
            return self.transaction(client)
        if "channels" in self.families and self.maybe(0.1):
            return [(SUBSCRIBER, self.subscription())]
        if "sort" in self.families and self.maybe(0.05):
            return [(client, command) for command in (self.valkey_episode() if self.is_valkey and self.maybe() else self.sort_episode())]
        if self.maybe(0.02):
            return [(client, (SWAP_DUMPS, self.key(), self.key()))]
        if "keyspace" in self.families and self.maybe(0.02):
            options = [("MATCH", self.one(PATTERNS)), ("COUNT", self.one([5, 1000, 0, b"x"])),
                       ("TYPE", self.one(["string", "hash", "set", "list", "zset", "stream"]))]
            return [(client, (SCAN_ALL, *self.some(options)))]
        if self.may_set_the_past() and self.maybe(0.03):
            key = self.key()
            return [(client, ("SET", key, self.value(), self.one(["EXAT", "PXAT"]), 1000, *self.some([("NX",), ("GET",)]))), (client, ("EXISTS", key))]
        return [(client, self.command())]

    def may_set_the_past(self):
        """See "Past expiry" in diff_replies.py. EXISTS removes the expired key from Redis 7."""
        return not {"transactions", "events"} & set(self.families)

    def transaction(self, client):
        other = (client + 1) % CLIENTS
        watched = self.several_keys()
        made = [(client, ("WATCH", *watched))] if self.maybe() and "streams" not in self.types else []
        made += [(self.one([client, other]), self.command(self.one(watched))) for _ in range(self.one([0, 1, 1, 2]))]
        made += [(client, ("UNWATCH",))] if self.maybe(0.05) else []
        made += [(client, ("MULTI",))]
        # In Valkey 9 these two abort the transaction. In Redis 7.2 they only fail.
        nested = [] if self.is_valkey else [("MULTI",), ("WATCH", self.key())]
        for _ in range(self.one([0, 1, 2, 3, 8])):
            misplaced = self.one([*nested, ("UNWATCH",), ("NOSUCH", "x"), ("MULTI", "x")])
            made += [(client, misplaced) if self.maybe(0.03) else (other if self.maybe(0.1) else client, self.command())]
        made += [(client, ("EXEC",) if self.maybe(0.9) else ("DISCARD",))]
        return made + ([(client, (self.one(["EXEC", "DISCARD"]),))] if self.maybe(0.05) else [])

    def command(self, key=None):
        """If KEY is given, the command is likely to use it."""
        weights = {"strings": 10, "keys": 8, "several": 6, "keyspace": 1, "functions": 8, "channels": 3}
        names = [name for name in self.families if name in weights]
        family = self.chance.choices(names, [weights[name] for name in names])[0]
        if self.types and self.maybe(0.8):
            family = "types"
        command = list(self.connection() if self.maybe(0.04) else getattr(self, "of_" + family)(self.key() if key is None else key))
        return self.damaged(command) if self.maybe(0.06) and self.may_damage(command) else command

    def may_damage(self, command):
        """Shortened, these have a random result. The versions of the reference disagree about the arity of the others."""
        return command[0] not in ("SPOP", "HSCAN", "SSCAN", "ZSCAN", "EVAL", "ZRANK", "ZREVRANK", "XREAD", "XREADGROUP")

    def damaged(self, command):
        """An argument too few or too many, or another case. Numbers stay where they are: a small one would be a short expiry."""
        how = self.chance.randrange(3)
        if how == 0 and len(command) > 1 and "ABSTTL" not in command:
            return command[:self.chance.randrange(1, len(command))]
        if how == 1:
            return command + [self.one(["junk", ""])]
        return [word.swapcase() if isinstance(word, str) else word for word in command]

    # ------------------------------------------------------------ arguments

    def maybe(self, p=0.5):
        return self.chance.random() < p

    def one(self, choices):
        return self.chance.choice(choices)

    def some(self, options):
        """The words of a few of OPTIONS, in any order, and sometimes twice."""
        return [word for option in self.chance.choices(options, k=self.one([0, 1, 1, 1, 2, 2, 3])) for word in option]

    def key(self):
        return self.one(self.keys)

    def several_keys(self):
        return [self.key() for _ in range(self.one([1, 2, 2, 3, 6, 40]) if "several" in self.families else 1)]

    def integer(self):
        return self.one(NOT_INTEGERS if self.maybe(0.1) else INTEGERS)

    def offset(self):
        return self.integer() if self.maybe(0.2) else self.one([self.chance.randrange(-12, 12), self.one(self.sizes), -self.one(self.sizes)])

    def database(self):
        return self.one([16, -1, 2**31, b"x", b"01"] if self.maybe(0.15) else self.databases)

    def value(self):
        kind = self.chance.random()
        if kind < 0.35:
            return self.integer()
        if kind < 0.45:
            return self.one(FLOATS)
        if kind < 0.9:
            return bytes(self.chance.choices(b"abc\0\r\n", k=self.one([0, 1, 3, 8, 20, 130])))
        size, period = self.one(self.sizes), self.one([7, 1000])
        return (self.chance.randbytes(period) * (size // period + 1))[:size]

    def new_deadline(self):
        return (self.began + 1000 * next(self.lifetimes) + 500) * 1000 + self.one([0, 1, 499, 500, 999])

    def deadline(self):
        return self.one(self.deadlines) if self.deadlines else self.new_deadline()

    def expiry(self, unit, may_be_past=False):
        """The argument for UNIT, which is EX, PX, EXAT or PXAT."""
        if self.maybe(0.15):
            too_far = [] if unit == "PXAT" else [2**63 - 1] if unit == "PX" else [2**63 - 1, 2**63 // 1000 + 1]
            past = [1000] if may_be_past and unit.endswith("AT") else []
            if self.is_valkey and "events" in self.families:
                # For a past time, Valkey 9 notifies "expired". Redis 7.2 notifies "del".
                return self.one([self.one(NOT_INTEGERS), *too_far])
            return self.one([0, -1, -2**63, self.one(NOT_INTEGERS), *too_far, *past])
        milliseconds = self.deadline() if unit.endswith("AT") else next(self.lifetimes) * 1000000
        return milliseconds if unit.startswith("P") else milliseconds // 1000

    def expiries(self, may_be_past=False):
        return [(unit, self.expiry(unit, may_be_past)) for unit in [self.one(["EX", "PX", "EXAT", "PXAT"])] * 2 + ["EX"]]

    # ------------------------------------------------------------ commands

    def connection(self):
        return self.one([("SELECT", self.database())] * 4 + [("PING",), ("PING", "x"), ("ECHO", self.value()), ("NOSUCH", "a", "b\r\nc")])

    def of_strings(self, key):
        return self.one([
            lambda: ("GET", key),
            lambda: ("GET", key),
            lambda: ("SET", key, self.value()),
            lambda: ("SET", key, self.value(), *self.some([("NX",), ("XX",), ("GET",), ("KEEPTTL",), *self.expiries()])),
            lambda: ("SET", key, self.value(), *self.some([("GET",), ("KEEPTTL",), ("PERSIST",)])),
            lambda: (self.one(["SETNX", "GETSET", "APPEND", "APPEND"]), key, self.value()),
            lambda: self.one([("SETEX", key, self.expiry("EX"), self.value()), ("PSETEX", key, self.expiry("PX"), self.value())]),
            lambda: (self.one(["GETDEL", "STRLEN", "INCR", "DECR"]), key),
            lambda: ("GETEX", key, *self.some([("PERSIST",), ("KEEPTTL",), *self.expiries(may_be_past=True)])),
            lambda: (self.one(["GETRANGE", "SUBSTR"]), key, self.offset(), self.offset()),
            lambda: ("SETRANGE", key, self.offset(), self.value()),
            lambda: (self.one(["INCRBY", "DECRBY"]), key, self.integer()),
            lambda: ("INCRBYFLOAT", key, self.one(FLOATS) if self.maybe(0.7) else self.integer()),
        ])()

    def of_keys(self, key):
        name, unit = self.one([("EXPIRE", "EX"), ("PEXPIRE", "PX"), ("EXPIREAT", "EXAT"), ("PEXPIREAT", "PXAT")])
        return self.one([
            lambda: (name, key, self.expiry(unit, may_be_past=True)),
            lambda: (name, key, self.expiry(unit, may_be_past=True), *self.some([("NX",), ("XX",), ("GT",), ("LT",)])),
            lambda: (self.one(["TTL", "PTTL", "EXPIRETIME", "PEXPIRETIME"]), key),
            lambda: (self.one(["PEXPIRETIME", "PERSIST", "TYPE", "DUMP"]), key),
            lambda: (self.one(["DEL", "UNLINK", "EXISTS", "TOUCH", "MGET", "MGET"]), *self.several_keys()),
            lambda: self.one([("OBJECT", self.one(["ENCODING", "REFCOUNT", "IDLETIME", "FREQ", "NOSUCH"]), key), ("OBJECT", "HELP"),
                              ("MEMORY", "USAGE", key, *self.some([("SAMPLES", self.integer())]))]),
            lambda: self.restore(key),
        ])()

    def restore(self, key):
        lifetime = self.one([0, 0, next(self.lifetimes) * 1000000, self.one([-1, b"x"])])
        options = self.some([("REPLACE",), ("REPLACE",), ("IDLETIME", self.one([0, 100, -1])), ("FREQ", self.one([0, 255, 256, b"x"]))])
        if self.maybe(0.2):
            return ("RESTORE", key, self.one([0, self.deadline(), self.deadline()]), self.one(PAYLOADS), "ABSTTL", *options)
        return ("RESTORE", key, lifetime, self.one(PAYLOADS), *options)

    def of_several(self, key):
        return self.one([
            lambda: (self.one(["MSET", "MSET", "MSETNX"]), *(word for name in self.several_keys() for word in (name, self.value()))),
            lambda: (self.one(["RENAME", "RENAMENX"]), *self.chance.sample([key, self.key()], 2)),
            lambda: ("COPY", self.key(), key, *self.some([("REPLACE",), ("DB", self.database())])),
            lambda: ("MOVE", key, self.database()),
            lambda: ("LCS", key, self.key(), *self.some([("LEN",), ("IDX",), ("IDX", "WITHMATCHLEN"), ("MINMATCHLEN", self.integer())])),
        ][:-1 if self.has_large_values else None])()

    def of_keyspace(self, key):
        if self.maybe(0.1):
            return ("FLUSHDB", *self.one([(), ("SYNC",), ("ASYNC",)]))
        return self.one([("DBSIZE",), ("RANDOMKEY",), ("KEYS", self.one(PATTERNS))])

    def of_channels(self, key):
        return self.one([
            (self.one(["PUBLISH", "PUBLISH", "SPUBLISH"]), self.one(CHANNELS), self.value()),
            (self.one(["PUBLISH", "PUBLISH", "SPUBLISH"]), self.one(CHANNELS), "message"),
            ("PUBSUB", self.one(["NUMSUB", "SHARDNUMSUB"]), *self.chance.choices(CHANNELS, k=2)),
            ("PUBSUB", self.one(["CHANNELS", "SHARDCHANNELS"]), *self.one([(), (self.one(CHANNEL_PATTERNS),)])),
            ("PUBSUB", "NUMPAT"),
        ])

    def subscription(self):
        prefix = self.one(["", "P", "S"])
        names = self.chance.choices(CHANNEL_PATTERNS if prefix == "P" else CHANNELS, k=self.one([0, 1, 1, 2, 3]))
        return self.one([(prefix + "SUBSCRIBE", *names)] * 4 + [(prefix + "UNSUBSCRIBE", *names)] * 2 + [("PING",), ("GET", self.key())])
