"""t/items/table.py: one sample of each kind of item, and the functions that store and check the samples.

A new kind of value needs a row in SAMPLES. Every test that moves items then covers it.

Stored test data has the samples of its time. So add rows, but do not change or rename one."""

import base64
import dataclasses
import hashlib
import itertools
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib
from resp import Error, Resp

OPTIONS = ["-m", "64", "-t", "2", "-I", "4m"]

# A memcached expiry ends in January 2038, and any expiry 17 years after the server's start.
SECONDS = 2145916800  # 2038-01-01
EARLY_MS, LATE_MS = 2208988800123, 2208988800877  # 2040-01-01

KEY = object()  # stands for the sample's key in a command
LONG = b"0123456789" * 70  # a key with more than 250 bytes has a tail
PACKED, TREE, SLICES = 5, 150, 2500  # entries of 36 bytes: up to 4 KiB, in one slice of 16 KiB, in several slices


@dataclasses.dataclass
class Sample:
    """A command is a tuple for Redis, or a memcached request in bytes with # for the key."""

    name: str
    type: str
    value: object  # as content() returns it
    writes: list
    edits: list = ()  # these follow the writes of all samples
    key: bytes = None  # the name by default
    database: int = 0
    flags: int = 0
    marks: str = ""  # the flags that the next mg returns: Z won, X stale, W won by that mg
    is_base64: bool = False
    token: int = None  # a chosen CAS token
    seconds: int = None  # the expiry of a memcached client
    ms: int = None  # the expiry of a Redis client
    is_compressed: bool = False
    is_tree: bool = False
    deadlines: dict = None  # of a hash's fields, which release 0.3.0 lacks

    def __post_init__(self):
        if self.key is None:
            self.key = self.name.encode()

    @property
    def has_meta(self):
        """Whether mg can read it. The name of a long key is binary, and too long for base64."""
        return self.type == "string" and len(self.key) <= 250

    @property
    def is_in_backups(self):
        """doc/limits.md: a backup leaves out invalidated items, and the empty items of mg with N."""
        return "X" not in self.marks and not (self.marks and self.value == b"")

    @property
    def is_cacheable(self):
        """doc/limits.md, "Cached copies"."""
        return not (self.marks or self.is_tree or self.deadlines or (self.type == "string" and len(self.value) > 64 << 10))


# ---------------------------------------------------------------- strings

def pattern(name, size):
    """Compresses well, yet a misplaced part shows: a value has its own text, and every 251 bytes a counter."""
    text = (name.encode() + b"\r\n\0\xff") * 251
    return b"".join(b"%05d" % n + text[:246] for n in range(size // 251 + 1))[:size]


def ms(value, flags=b""):
    return b"ms # %d %s\r\n%s" % (len(value), flags, value)


def string(name, size, options=b"", edits=(), **more):
    """Written by a memcached client."""
    value = pattern(name, size)
    return Sample(name, "string", value, [ms(value, options)], edits, **more)


def redis_string(name, size, *options, edits=(), **more):
    value = pattern(name, size)
    return Sample(name, "string", value, [("SET", KEY, value, *options)], edits, **more)


def edited_string(name, size, **more):
    old = pattern(name, size)
    edits = [("APPEND", KEY, "end"), ("SETRANGE", KEY, size // 2, "middle"), ms(b"front", b"MP")]
    return Sample(name, "string", b"front" + old[:size // 2] + b"middle" + old[size // 2 + 6:] + b"end", [ms(old, b"F8")], edits, flags=8, **more)


def strings():
    everything = {"flags": 7, "token": 987654321, "seconds": SECONDS}
    all_options = b"F7 E987654321 T%d" % SECONDS
    yield string("empty", 0)
    yield string("small", 20)
    yield string("medium", 9000)
    yield string("largest-cached", 64 << 10)
    yield string("chunked", 300_000)
    yield string("above-1-mb", 2_500_000)
    yield string("small-with-everything", 20, all_options, **everything)
    yield string("chunked-with-everything", 600_000, all_options, **everything)
    yield string("compressed", 2000, is_compressed=True)
    yield string("compressed-long", 60_000, is_compressed=True)
    yield string("compressed-with-everything", 2000, all_options, is_compressed=True, **everything)
    yield string("compressed-touched", 2000, edits=[b"mg # T%d" % SECONDS], seconds=SECONDS, is_compressed=True)
    yield redis_string("compressed-long-key", 2000, "PXAT", LATE_MS, key=b"compressed" + LONG, database=2, ms=LATE_MS, is_compressed=True)
    yield edited_string("small-edited", 40)
    yield edited_string("chunked-edited", 1_200_000)
    yield Sample("counter", "string", b"42", [ms(b"40")], [b"ma # D2"])
    yield Sample("overwritten", "string", b"new", [("RPUSH", KEY, *members(TREE))], [("SET", KEY, "new")])

    yield string("flags", 20, b"F4294967295", flags=4294967295)
    yield string("chosen-token", 20, b"E123456789012", token=123456789012)
    yield string("base64", 20, b"b", is_base64=True)
    yield string("base64-binary", 20, b"b", key=b"binary \0\r\n\xff", is_base64=True)
    yield string("stale", 20, b"F3", [b"md # I"], flags=3, marks="XW")
    yield string("stale-chunked", 300_000, edits=[b"md # I"], marks="XW")
    yield string("stale-and-won", 20, edits=[b"md # I", b"mg #"], marks="ZX")
    yield string("won-early", 20, b"T%d" % SECONDS, [b"mg # R2147483647"], seconds=SECONDS, marks="Z")
    yield Sample("won-miss", "string", b"", [b"mg # N%d" % SECONDS], seconds=SECONDS, marks="Z")

    yield string("seconds", 20, b"T%d" % SECONDS, seconds=SECONDS)
    yield string("touched", 20, edits=[b"mg # T%d" % SECONDS], seconds=SECONDS)
    yield string("touched-to-never", 20, b"T%d" % SECONDS, [b"mg # T0"])
    yield redis_string("ms-early", 20, "PXAT", EARLY_MS, ms=EARLY_MS)
    yield redis_string("ms-late", 20, "PXAT", LATE_MS, ms=LATE_MS)
    yield redis_string("ms-whole-second", 20, "EXAT", SECONDS, ms=SECONDS * 1000)
    yield redis_string("ms-chunked", 300_000, edits=[("PEXPIREAT", KEY, EARLY_MS)], ms=EARLY_MS)

    yield string("key-of-250", 20, key=b"k" * 250)
    yield redis_string("empty-key", 20, key=b"")
    yield redis_string("long-key", 20, key=b"small" + LONG)
    yield redis_string("long-key-empty", 0, key=b"empty" + LONG)
    yield redis_string("long-key-chunked", 300_000, key=b"chunked" + LONG)
    yield redis_string("database-1", 20, key=b"small", database=1)
    yield redis_string("database-15-long-key", 20, key=b"small" + LONG, database=15)

    # With --hash-tags, these strings are replicated through an edit log.
    yield string("{tag}small", 20, all_options, **everything)
    yield string("{tag}above-1-mb", 1_200_000)
    yield string("{tag}stale", 20, edits=[b"md # I"], marks="XW")
    yield edited_string("{tag}chunked-edited", 300_000)
    yield redis_string("{tag}long-key", 20, "PXAT", LATE_MS, key=b"{tag}" + LONG, ms=LATE_MS)
    yield Sample("{tag}transaction", "string", b"12", [("SET", KEY, 1)], [("MULTI",), ("INCR", KEY), ("INCRBY", KEY, 10), ("EXEC",)])


# ---------------------------------------------------------------- structures
#
# Each of these functions returns the value, the writes and the edits of a structure with COUNT entries.

def members(count):
    return [b"member %029d" % n for n in range(count)]


def flat(pairs):
    return list(itertools.chain.from_iterable(pairs))


def hash_of(count, is_edited):
    value = {member: b"%d" % n for n, member in enumerate(members(count))}
    writes, edits = [("HSET", KEY, *flat(value.items()))], []
    if is_edited:
        first, *_, last = value
        edits = [("HDEL", KEY, first), ("HSET", KEY, last, "changed", "added", ""), ("HINCRBY", KEY, "counter", 3)]
        del value[first]
        value.update({last: b"changed", b"added": b"", b"counter": b"3"})
    return value, writes, edits


def set_of(count, is_edited):
    old = members(count)
    edits = [("SREM", KEY, old[0], old[count // 2]), ("SADD", KEY, "added", 7)] if is_edited else []
    return set(old) ^ ({old[0], old[count // 2], b"added", b"7"} if is_edited else set()), [("SADD", KEY, *old)], edits


def list_of(count, is_edited):
    old = members(count)
    edits = [("LPOP", KEY), ("LSET", KEY, 1, "changed"), ("LINSERT", KEY, "BEFORE", old[-1], "inserted"), ("RPUSH", KEY, "")] if is_edited else []
    return [old[1], b"changed", *old[3:-1], b"inserted", old[-1], b""] if is_edited else old, [("RPUSH", KEY, *old)], edits


def zset_of(count, is_edited):
    old = [(member, n / 4) for n, member in enumerate(members(count))]
    edits = [("ZREM", KEY, old[1][0]), ("ZADD", KEY, "inf", old[0][0], -1.5, "added")] if is_edited else []
    value = [(b"added", -1.5), *old[2:], (old[0][0], float("inf"))] if is_edited else old
    return value, [("ZADD", KEY, *flat((score, member) for member, score in old))], edits


def stream_of(count, is_edited):
    """The group "busy" has three pending entries and an idle consumer. The group "new" has read nothing."""
    entries = [[b"%d-1" % (n + 1), [b"field", member]] for n, member in enumerate(members(count))]
    writes = [("XADD", KEY, id_, *fields) for id_, fields in entries]
    writes += [("XGROUP", "CREATE", KEY, "busy", 0), ("XGROUP", "CREATE", KEY, "new", 0), ("XGROUP", "CREATECONSUMER", KEY, "busy", "idle"),
               ("XREADGROUP", "GROUP", "busy", "reader", "COUNT", 3, "STREAMS", KEY, ">"),
               ("XCLAIM", KEY, "busy", "reader", 0, "1-1", "2-1", "3-1", "TIME", 1000, "RETRYCOUNT", 2)]
    pending, deleted, edits = [[b"%d-1" % n, b"reader", 1000, 2] for n in (1, 2, 3)], b"0-0", []
    if is_edited:
        edits = [("XACK", KEY, "busy", "1-1"), ("XCLAIM", KEY, "busy", "idle", 0, "3-1", "TIME", 2000), ("XDEL", KEY, "4-1"),
                 ("XADD", KEY, "9999-9", "other", "fields", "than", "before")]
        entries = [*entries[:3], *entries[4:], [b"9999-9", [b"other", b"fields", b"than", b"before"]]]
        pending, deleted = [pending[1], [b"3-1", b"idle", 2000, 3]], b"4-1"
    groups = {b"busy": (b"3-1", pending, [b"idle", b"reader"]), b"new": (b"0-0", [], [])}
    return {"entries": entries, "last": entries[-1][0], "deleted": deleted, "added": count + is_edited, "groups": groups}, writes, edits


STRUCTURES = {"hash": hash_of, "set": set_of, "list": list_of, "zset": zset_of, "stream": stream_of}


def structure(type_, form, count, is_edited=False, **more):
    value, writes, edits = STRUCTURES[type_](count, is_edited)
    if "ms" in more:
        writes.append(("PEXPIREAT", KEY, more["ms"]))
    return Sample("%s-%s" % (type_, form), type_, value, writes, edits, is_tree=count > PACKED, **more)


def expiring_hash(form, count, is_late, **more):
    """IS_LATE: the first deadline comes with the edits. Otherwise they remove the deadline of the second field."""
    value, writes, _ = hash_of(count, False)
    first, second, *_ = value
    expire = [("HPEXPIREAT", KEY, EARLY_MS, "FIELDS", 2, first, second)]
    edits = [("HPERSIST", KEY, "FIELDS", 1, second), ("HSETEX", KEY, "PXAT", LATE_MS, "FIELDS", 1, "added", "")]
    writes, edits = (writes, expire + edits) if is_late else (writes + expire, edits)
    return Sample("hash-expiring-" + form, "hash", {**value, b"added": b""}, writes, edits, is_tree=count > PACKED,
                  deadlines={first: EARLY_MS, second: -1, b"added": LATE_MS}, **more)


def expiring_hashes():
    yield expiring_hash("packed", PACKED, True)
    yield expiring_hash("long-key", PACKED, False, key=b"expiring" + LONG, database=3)
    yield expiring_hash("tree", TREE, True)
    yield expiring_hash("slices", SLICES, False)
    yield Sample("hash-persisted", "hash", {b"a": b"1"}, [("HSETEX", KEY, "EX", 1000, "FIELDS", 1, "a", 1)], [("HPERSIST", KEY, "FIELDS", 1, "a")],
                 deadlines={})


def structures():
    for type_ in STRUCTURES:
        long_key = type_.encode() + LONG
        yield structure(type_, "packed", PACKED)
        yield structure(type_, "packed-edited", PACKED, True)
        yield structure(type_, "packed-long-key", PACKED, key=long_key, database=3, ms=EARLY_MS)
        yield structure(type_, "tree", TREE)
        yield structure(type_, "slices", SLICES)
        yield structure(type_, "slices-edited", SLICES, True, key=long_key, database=4, ms=LATE_MS)

    few, many, large = members(PACKED), members(SLICES), pattern("element", 100_000)
    yield Sample("hash-large-field", "hash", {b"a": b"1", b"large": large}, [("HSET", KEY, "a", 1, "large", large)], is_tree=True)
    yield Sample("list-above-1-mb", "list", [large] * 12, [("RPUSH", KEY, *[large] * 12)], is_tree=True)
    yield Sample("list-grown", "list", many, [("RPUSH", KEY, *few)], [("RPUSH", KEY, *many[PACKED:])], is_tree=True)
    yield Sample("list-shrunk", "list", few, [("RPUSH", KEY, *many)], [("LTRIM", KEY, 0, PACKED - 1)], is_tree=True)
    yield Sample("list-expiry-added", "list", many, [("RPUSH", KEY, *many)], [("PEXPIREAT", KEY, EARLY_MS)], ms=EARLY_MS, is_tree=True)
    yield Sample("set-replaces-string", "set", set(few), [("SET", KEY, "old")], [("DEL", KEY), ("SADD", KEY, *few)])
    yield Sample("{tag}list-renamed", "list", many, [("RPUSH", "{tag}old", *many)], [("RENAME", "{tag}old", KEY)], is_tree=True)
    yield Sample("{tag}set-stored", "set", set(many), [("SADD", "{tag}source", *many)],
                 [("SUNIONSTORE", KEY, "{tag}source"), ("DEL", "{tag}source")], is_tree=True)
    yield Sample("{tag}hash-transaction", "hash", {b"b": b"2"}, [("HSET", KEY, "a", 1)],
                 [("MULTI",), ("HSET", KEY, "b", 2), ("HDEL", KEY, "a"), ("EXEC",)])


SAMPLES = [*strings(), *structures(), *expiring_hashes()]
assert len({sample.name for sample in SAMPLES}) == len({(sample.database, sample.key) for sample in SAMPLES}) == len(SAMPLES)


def keep_samples_of_0_3_0():
    SAMPLES[:] = [sample for sample in SAMPLES if sample.deadlines is None]


# ---------------------------------------------------------------- storing

class Client:
    """A connection in each protocol."""

    def __init__(self, server):
        self.text, self.redis = testlib.Connection(server.port), Resp(server.port)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.text.close()
        self.redis.close()

    def select(self, sample):
        assert self.redis.call("SELECT", sample.database) == "OK"

    def run(self, sample, commands):
        self.select(sample)
        for is_text, run in itertools.groupby(commands, lambda command: isinstance(command, bytes)):
            if is_text:
                key = base64.b64encode(sample.key) if sample.is_base64 else sample.key
                for command in run:
                    reply = self.text.ask(command.replace(b"#", key, 1) + b"\r\n")
                    assert reply.startswith(b"HD"), (sample.name, reply)
            else:
                replies = self.redis.pipeline([[sample.key if word is KEY else word for word in command] for command in run])
                assert not any(isinstance(reply, Error) for reply in replies), (sample.name, replies)

    def write(self):
        """The compressed samples come first, because debugcompress takes all items."""
        compressed = [sample for sample in SAMPLES if sample.is_compressed]
        for sample in compressed:
            self.run(sample, sample.writes)
        reply = self.text.ask(b"debugcompress\r\n")
        if reply == b"ERROR\r\n":
            testlib.skip("the server was built without --enable-debug-commands")
        assert reply == b"OK %d\r\n" % len(compressed), reply
        for sample in SAMPLES:
            if not sample.is_compressed:
                self.run(sample, sample.writes)

    def edit(self):
        for sample in SAMPLES:
            self.run(sample, sample.edits)

    def wait_for_replica(self):
        testlib.wait_for(lambda: self.text.ask(b"wait 1 1000\r\n") == b"WAIT 1\r\n" and self.redis.call("WAIT", 1, 1000) == 1, "the replica")


# ---------------------------------------------------------------- checking

def name_of(sample, names):
    """The form in which the key is stored (doc/dev/formats.md, "Key names"). A long form is looked up in NAMES."""
    if sample.database == 0 and 1 <= len(sample.key) <= 250:
        return sample.key
    if len(sample.key) <= 246:
        return b"\xf5\x0a\xc1" + bytes([0x80 + sample.database]) + sample.key
    digest = hashlib.sha256(sample.key).digest()
    return next((name for name in names if name.endswith(digest) and name[3] & 15 == sample.database), None)


def tokens(server, samples=SAMPLES):
    """Maps the name of each sample to its CAS token. SERVER must hold SAMPLES, and no other item."""
    with testlib.Connection(server.port) as client:
        items = client.metadump()
    names = {sample.name: name_of(sample, items) for sample in samples}
    missing, unexpected = [sample for sample, name in names.items() if name not in items], items.keys() - set(names.values())
    assert not missing and not unexpected, "missing samples: %s; unexpected items: %s" % (missing, unexpected)
    return {sample: int(items[name][b"cas"]) for sample, name in names.items()}


def fields(reply):
    return dict(zip(reply[::2], reply[1::2]))


def stream_content(reply):
    stream, groups = fields(reply), {}
    for group in map(fields, stream[b"groups"]):
        groups[group[b"name"]] = (group[b"last-delivered-id"], group[b"pending"], [fields(one)[b"name"] for one in group[b"consumers"]])
    return {"entries": stream[b"entries"], "last": stream[b"last-generated-id"], "deleted": stream[b"max-deleted-entry-id"],
            "added": stream[b"entries-added"], "groups": groups}


READS = {
    "string": (("GET", KEY), bytes),
    "hash": (("HGETALL", KEY), fields),
    "set": (("SMEMBERS", KEY), set),
    "list": (("LRANGE", KEY, 0, -1), list),
    "zset": (("ZRANGE", KEY, 0, -1, "WITHSCORES"), lambda reply: [(member, float(score)) for member, score in fields(reply).items()]),
    "stream": (("XINFO", "STREAM", KEY, "FULL", "COUNT", 0), stream_content),
}


def content(client, sample):
    command, convert = READS[sample.type]
    reply = client.redis.call(*(sample.key if word is KEY else word for word in command))
    return reply if reply is None or isinstance(reply, Error) else convert(reply)


def meta(client, sample, name):
    """What mg returns for a string. It wins a stale item, so the second call differs."""
    is_text = name.isascii() and name.decode().isprintable() and b" " not in name
    key = name if is_text else base64.b64encode(name) + b" b"
    status, *words = client.text.ask(b"mg %s f c k\r\n" % key).decode().split()
    assert status == "HD", (sample.name, status, words)
    found = {"flags": int(words[0][1:]), "token": int(words[1][1:]), "marks": "".join(word for word in words[3:] if word != "b")}
    return {**found, "is_base64": "b" in words[3:]} if is_text else found


def expect(sample, what, found, expected):
    assert found == expected, "%s: %s is %.300r, not %.300r" % (sample.name, what, found, expected)


def expect_meta(sample, found, token, marks):
    expected = {"flags": sample.flags, "token": token, "marks": marks, "is_base64": sample.is_base64}
    expect(sample, "the reply to mg", found, {field: expected[field] for field in found})


def expect_expiry(sample, found, late_ms=0, early_ms=0):
    """FOUND is a Unix time in milliseconds. Each process has its own whole seconds, and rounds an expiry in seconds to them."""
    if sample.ms:
        low, high = sample.ms - 2 - early_ms, sample.ms + 2 + late_ms
    elif sample.seconds:
        low, high = sample.seconds * 1000 - 2000 - early_ms, sample.seconds * 1000 + 1000
    else:
        low = high = -1
    assert low <= found <= high, "%s: the expiry is %d, not %d to %d" % (sample.name, found, low, high)


def check(server, written, late_ms=0, samples=SAMPLES):
    """Checks all that clients can see of SAMPLES. WRITTEN is what tokens() returned at their source, or None after a restore.

    An expiry in milliseconds may be later by LATE_MS, the time that the item can have spent between two nodes."""
    is_restored = written is None
    samples = [sample for sample in samples if sample.is_in_backups or not is_restored]
    held = tokens(server, samples)
    with Client(server) as client:
        names = client.text.metadump()
        for sample in samples:
            if not is_restored:
                expect(sample, "the CAS token", held[sample.name], sample.token or written[sample.name])
            if sample.has_meta:
                expect_meta(sample, meta(client, sample, name_of(sample, names)), held[sample.name], "" if is_restored else sample.marks)
            client.select(sample)
            expect(sample, "the type", client.redis.call("TYPE", sample.key), sample.type)
            expect(sample, "the value", content(client, sample), sample.value)
            expect_expiry(sample, client.redis.call("PEXPIRETIME", sample.key), late_ms)
            for field, deadline in (sample.deadlines or {}).items():
                expect(sample, "a field's deadline", client.redis.call("HPEXPIRETIME", sample.key, "FIELDS", 1, field), [deadline])
