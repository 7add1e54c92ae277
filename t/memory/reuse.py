#!/usr/bin/python3
"""Freed memory can be used again.

Each case fills a server to its limit, and shrinks or deletes keys. The server must then accept 85 % of what a fresh server with
the same items accepts. A cache "accepts" what it stores before its next eviction.

    reuse.py [--seed N] [--megabytes N] [--only MODE:WORKLOAD]
"""

import contextlib
import itertools
import os
import random
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib
import timing
from forms import sized
from redis_servers import checked
from resp import Error, Resp

SHARE, SECONDS = 0.85, 5
BATCH_BYTES = 30000
STRUCTURES = ["hash", "set", "zset", "list", "stream"]
PROFILE = ["--profile=redis"]


class Key:
    """The model of a key. ELEMENTS maps ascending numbers to bytes."""

    def __init__(self, name, kind):
        self.name, self.kind, self.elements = name, kind, {}

    def add(self, elements):
        """Pairs of a command and the elements that it adds."""
        if self.kind == "stream":
            return [(("XADD", self.name, n, "f", value), {n: value}) for n, value in elements.items()]
        words = elements.values()
        if self.kind in ("hash", "zset"):
            words = itertools.chain(*elements.items())
        verb = {"string": "SET", "hash": "HSET", "set": "SADD", "zset": "ZADD", "list": "RPUSH"}[self.kind]
        return [((verb, self.name, *words), elements)]

    def remove(self, numbers):
        values = [self.elements.pop(n) for n in numbers]
        if not self.elements:
            return [("DEL", self.name)]
        if self.kind == "list" or not numbers:
            return [("LREM", self.name, 1, value) for value in values]
        verb = {"hash": "HDEL", "set": "SREM", "zset": "ZREM", "stream": "XDEL"}[self.kind]
        return [(verb, self.name, *(values if self.kind in ("set", "zset") else numbers))]

    def read(self):
        verb, *rest = {"string": ["GET"], "hash": ["HGETALL"], "set": ["SMEMBERS"], "zset": ["ZRANGE", 0, -1],
                       "list": ["LRANGE", 0, -1], "stream": ["XRANGE", "-", "+"]}[self.kind]
        return (verb, self.name, *rest)


def send(client, commands):
    return [reply for at in range(0, len(commands), 200) for reply in client.pipeline(commands[at:at + 200])]


class Subject:
    """A server or a cluster, and the model of its keys."""

    def __init__(self, server, chance, mode):
        self.is_cache = "cache" in mode
        self.keeps_previous = mode in ("profile", "replicas", "journal", "memory_file")
        self.nodes = getattr(server, "nodes", [server])
        self.chance, self.keys, self.numbers = chance, [], itertools.count(1)
        self.connect()

    def connect(self):
        self.client = Resp(self.nodes[0].port, version=3)
        self.monitors = [node.connect() for node in self.nodes]

    def restart(self):
        assert self.nodes[0].stop() == 0
        self.nodes[0].start()
        self.connect()

    def evictions(self):
        return sum(int(monitor.stats()["evictions"]) for monitor in self.monitors) if self.is_cache else 0

    def memory(self):
        """The bytes of the chunks in use, on the fullest node."""
        return max(sum(int(n) * int(slabs[name.replace("used_chunks", "chunk_size")]) for name, n in slabs.items() if name.endswith(":used_chunks"))
                   for slabs in (monitor.stats("slabs") for monitor in self.monitors))

    def write(self, commands):
        """Whether each command was accepted."""
        replies = send(self.client, commands)
        assert all(reply.startswith("OOM") for reply in replies if isinstance(reply, Error)), replies
        return [not isinstance(reply, Error) for reply in replies]

    def new_key(self, kind):
        tail = b"long" * 80 if len(self.keys) % 50 == 7 else b""
        self.keys.append(Key(b"k:%d" % next(self.numbers) + tail, kind))
        return self.keys[-1]

    def fill(self, draw):
        """Writes until memory is full. DRAW returns a key and the sizes of its next elements."""
        evictions = self.evictions()
        for _ in range(100000):
            writes, size = [], 0
            while size < BATCH_BYTES:
                key, sizes = draw()
                size += sum(sizes)
                elements = {n: (b"e%d" % n).ljust(length, b".") for length, n in zip(sizes, self.numbers)}
                writes += [(key, *pair) for pair in key.add(elements)]
            accepted = self.write([command for _, command, _ in writes])
            for key, _, elements in itertools.compress(writes, accepted):
                key.elements.update(elements)
            if not all(accepted) or self.evictions() > evictions:
                return self.forget_evicted()
        raise AssertionError("memory does not get full")

    def forget_evicted(self):
        """A key that was evicted while it grew has only its last elements."""
        verbs = {"string": "EXISTS", "hash": "HLEN", "set": "SCARD", "zset": "ZCARD", "list": "LLEN", "stream": "XLEN"}
        if self.evictions() > 0:
            for key, length in zip(self.keys, send(self.client, [(verbs[key.kind], key.name) for key in self.keys])):
                key.elements = dict(list(key.elements.items())[len(key.elements) - length:])
        self.keys = [key for key in self.keys if key.elements]

    def shrink(self, commands_of):
        checked(send(self.client, [command for key in self.keys for command in commands_of(key)]))
        self.forget_evicted()

    def thin_out(self, key, share):
        return key.remove([n for n in key.elements if self.chance.random() < share])

    def accepts(self, size):
        """The bytes of strings of SIZE that are stored before a refusal or an eviction."""
        evictions, total = self.evictions(), 0
        for _ in range(100000):
            accepted = self.write([("SET", b"k:more%07d" % next(self.numbers), bytes(size)) for _ in range(BATCH_BYTES // size)])
            total += size * sum(accepted)
            if not all(accepted) or self.evictions() > evictions:
                return total
        raise AssertionError("memory does not get full")


# ---------------------------------------------------------------- workloads

def payloads(s, size=3000):
    s.fill(lambda: (s.new_key("hash"), [4, size]))
    s.shrink(lambda key: key.remove([n for n, value in key.elements.items() if len(value) == size]))


def payloads_of_trees(s):
    for _ in range(3):
        payloads(s, 4200)


def expired_fields(s):
    s.fill(lambda: (s.new_key("hash"), [4, 3000]))
    for key, accepted in zip(s.keys, s.write([("HPEXPIRE", key.name, 100, "FIELDS", 1, max(key.elements)) for key in s.keys])):
        if accepted:
            key.elements.popitem()


def expired_keys(s):
    def expire(key):
        key.elements.clear()
        return [("EXPIRE", key.name, 1)]
    s.fill(lambda: (s.new_key("hash"), [s.chance.randrange(100, 4000)]))
    checked(send(s.client, [command for key in s.keys if s.chance.random() < 0.5 for command in expire(key)]))
    s.keys = [key for key in s.keys if key.elements]


def shorter_values(s):
    s.fill(lambda: (s.new_key(s.chance.choice(["string", "hash"])), [3000]))
    checked(s.client.pipeline([("DEL", s.keys.pop().name) for _ in range(3)]))
    writes = [(key, *key.add({min(key.elements): bytes(s.chance.randrange(10, 900))})[0]) for key in s.keys]
    for (key, _, elements), is_accepted in zip(writes, s.write([command for _, command, _ in writes])):
        if is_accepted:
            key.elements.update(elements)
        elif key.kind == "string" and not s.keeps_previous:
            assert s.client.call("GET", key.name) is None, "as in memcached, a refused SET deletes the previous value"
            s.keys.remove(key)


def scattered_keys(s):
    s.fill(lambda: (s.new_key("string"), [int(2 ** s.chance.uniform(7, 13))]))
    s.shrink(lambda key: s.thin_out(key, 0.4))


def sparse_trees(s):
    keys = [s.new_key(kind) for kind in STRUCTURES * 6]
    s.fill(lambda: (s.chance.choice(keys), [120] * 50))
    s.shrink(lambda key: s.thin_out(key, 0.3))


def small_trees(s):
    s.fill(lambda: (s.new_key(s.chance.choice(["set", "zset"])), [30] * 200))
    s.shrink(lambda key: s.thin_out(key, 0.5))


def dense_trees(s):
    s.fill(lambda: (s.new_key("hash"), [60] * 150))
    s.shrink(lambda key: s.thin_out(key, 0.9))


def trims(s):
    def trim(key):
        key.elements = dict(list(key.elements.items())[-3:])
        return [("LTRIM", key.name, -3, -1) if key.kind == "list" else ("XTRIM", key.name, "MAXLEN", 3)]
    s.fill(lambda: (s.new_key(s.chance.choice(["list", "stream"])), [200] * s.chance.choice([15, 30])))
    s.shrink(trim)


def every_type(s):
    def draw():
        key = s.chance.choice(s.keys) if s.keys and s.chance.random() < 0.4 else None
        if key is None or key.kind == "string":
            key = s.new_key(s.chance.choice(STRUCTURES + ["string"]))
        size = int(2 ** s.chance.uniform(4, 12))
        return key, [size] * (1 if key.kind == "string" else s.chance.randint(1, min(100, 8000 // size)))
    for _ in range(sized(2, 4)):
        s.fill(draw)
        s.shrink(lambda key: s.thin_out(key, s.chance.choice([0, 0.3, 0.6, 0.9, 1])))


WORKLOADS = [payloads, payloads_of_trees, expired_fields, expired_keys, shorter_values, scattered_keys, sparse_trees, small_trees,
             dense_trees, trims, every_type]


# ---------------------------------------------------------------- modes

MODES = ["profile", "cache", "noeviction", "pool", "cache_pool", "replicas", "journal", "memory_file"]


@contextlib.contextmanager
def start(mode, megabytes):
    """The journal has no room above the limit, so that its load must reuse memory too."""
    with tempfile.TemporaryDirectory() as directory:
        pool = f"--pool=keys,prefix=k:,max={megabytes}m"
        options = {"cache": [], "noeviction": ["-M"], "pool": [pool + ",eviction=noeviction"], "cache_pool": [pool],
                   "journal": [*PROFILE, "--data-dir", directory, f"--memory-ceiling={megabytes}"],
                   "memory_file": [*PROFILE, "-e", directory + "/memory"]}.get(mode, PROFILE)
        options = [*options, "-t", "1", "-m", str(2 * megabytes if "pool" in mode else megabytes)]
        with testlib.Cluster(2, options) if mode == "replicas" else testlib.ringcached(options) as server:
            yield server


def check_case(mode, workload, arguments):
    chance = random.Random(f"{arguments.seed} {mode} {workload.__name__}")
    size, is_cache = chance.choice([700, 1500, 5000]), "cache" in mode
    with start(mode, arguments.megabytes) as server, start(mode, arguments.megabytes) as other:
        used, fresh = Subject(server, chance, mode), Subject(other, chance, mode)
        workload(used)
        if mode in ("journal", "memory_file"):
            used.restart()
        begun = time.monotonic()
        checked(send(fresh.client, [command for key in used.keys for command, _ in key.add(key.elements)]))
        contents = send(fresh.client, [key.read() for key in used.keys])
        needed, room = fresh.memory(), fresh.accepts(size)

        # A cache that is filled too early evicts, and so gets no second try.
        testlib.wait_for(lambda: used.memory() <= needed + room * (1 - SHARE) / (2 if is_cache else 1),
                         lambda: f"{used.memory()} bytes in use instead of {needed}")
        for key, found, expected in zip(used.keys, send(used.client, [key.read() for key in used.keys]), contents):
            is_same = sorted(found) == sorted(expected) if key.kind == "set" else found == expected
            assert is_same or (not found and used.evictions() > 0), key.name
        taken = [used.accepts(size)]
        if not is_cache:
            testlib.wait_for(lambda: sum(taken) >= SHARE * room or taken.append(used.accepts(size)), lambda: f"{sum(taken)} of {room} bytes")
        took = time.monotonic() - begun
        print(f"{mode}:{workload.__name__}: {sum(taken) / room:.0%} of {room} bytes, {len(taken)} tries, {took:.1f} s", flush=True)
        assert sum(taken) >= SHARE * room
        timing.check(took < SECONDS, f"{mode}:{workload.__name__} took {took:.1f} s")
        if mode == "journal":
            count = used.client.call("DBSIZE")
            used.restart()
            assert used.client.call("DBSIZE") == count


def check_growth_in_turns(megabytes):
    """Keys that grow in turns leave pages in every size class. A pool must use those before it evicts."""
    with start("cache_pool", megabytes) as server:
        s = Subject(server, None, "cache_pool")
        keys = itertools.cycle([s.new_key("hash") for _ in range(300 * megabytes)])
        s.fill(lambda: (next(keys), [200]))
        share = s.memory() / (megabytes << 20)
        print(f"growth in turns: the first eviction at {share:.0%} of the pool")
        assert share >= SHARE


def main():
    arguments = testlib.arguments_of(__doc__, megabytes=sized(8, 16))
    short = [("profile", payloads), ("cache", payloads), ("replicas", payloads), ("journal", trims), ("pool", shorter_values),
             ("cache_pool", scattered_keys), ("noeviction", sparse_trees), ("profile", every_type)]
    cases = list(itertools.product(MODES, WORKLOADS))
    if arguments.only:
        short = cases = [(mode, workload) for mode, workload in cases if arguments.only == f"{mode}:{workload.__name__}"]
    assert cases, "no such case"
    for mode, workload in sized(short, cases):
        check_case(mode, workload, arguments)
    if not arguments.only:
        check_growth_in_turns(arguments.megabytes)


if __name__ == "__main__":
    timing.run(main)
