"""t/lib/region_load.py: clients that change and read two shared pools through every node, and tell a Judge what they saw.

The pool `page` shares deletes, and `sess` shares values. Strings are used with memcached commands, and hashes with Redis commands."""

import contextlib
import itertools
import random
import threading
import time

import regions
import resp
import testlib
from region_judge import Change, Read

POOLS = {b"page": "deletes", b"sess": "values"}
GROUPS = 10  # A flush hits one group of a pool's keys.
TIMEOUT = 3
STRING_CHANGES = {"set": 8, "delete": 6, "append": 4, "expire": 1, "prolong": 1}
HASH_CHANGES = {"hset": 2, "del": 1}
# Each kind's request, and the replies after which the key's earlier value is gone. An append that finds no item counts as a delete.
COMMANDS = {
    "set": (b"ms %(key)s 9 T3000\r\n%(number)09d\r\n", (b"HD\r\n",)),
    "append": (b"append %(key)s 0 0 10\r\n.%(number)09d\r\n", (b"STORED\r\n", b"NOT_STORED\r\n")),
    "delete": (b"delete %(key)s\r\n", (b"DELETED\r\n", b"NOT_FOUND\r\n")),
    "expire": (b"touch %(key)s -1\r\n", (b"TOUCHED\r\n",)),
    "prolong": (b"touch %(key)s 3600\r\n", ()),
    "flush": (b"flush_prefix %(key)s\r\n", (b"OK\r\n",)),
}


def pools(follow, max_stale):
    return [regions.pool(name.decode(), share, follow, max_stale) for name, share in POOLS.items()]


class Load:
    """KEYS is the number of strings in each pool. Each client pauses for PAUSE seconds between its batches."""

    def __init__(self, world, judge, seed, keys, pause):
        self.judge, self.pause = judge, pause
        self.strings = [b"%s:%d:s%d" % (name, n % GROUPS, n) for n in range(keys) for name in POOLS]
        self.hashes = [b"%s:%d:h%d" % (name, n % GROUPS, n) for n in range(keys // 5) for name in POOLS]
        self.numbers = itertools.count(1)
        self.done = threading.Event()
        self.only_reads = False
        self.errors = []
        self.clients = [Client(self, region, number, random.Random("%d %s %d" % (seed, region.name, number)))
                        for region in world.regions for number in range(len(region.ports))]

    def __enter__(self):
        for client in self.clients:
            client.start()
        return self

    def __exit__(self, *_):
        self.done.set()
        for client in self.clients:
            client.join()
        if self.errors:
            raise self.errors[0]

    def wait_reads(self, times):
        """Until the clients have read about TIMES as many keys as there are, in each of two regions."""
        wanted = len(self.judge.reads) + 2 * times * (len(self.strings) + len(self.hashes))
        testlib.wait_for(lambda: len(self.judge.reads) >= wanted or self.errors, "reads")


class Client(threading.Thread):
    def __init__(self, load, region, number, chance):
        super().__init__(daemon=True)
        self.load, self.region, self.chance = load, region, chance
        self.node, self.port = "%s%d" % (region.name, number), region.ports[number][0]
        self.replicas = int(region.count > 1)

    def run(self):
        try:
            while not self.load.done.wait(self.load.pause):
                with contextlib.suppress(OSError, EOFError):
                    self.use_connections()
        except Exception as error:
            self.load.errors.append(error)

    def use_connections(self):
        with testlib.Connection(self.port, TIMEOUT) as text, resp.Resp(self.port, timeout=TIMEOUT, tls=testlib.tls_context(self.port)) as redis:
            redis.call("READWRITE")
            while not self.load.done.wait(self.chance.uniform(0, 2 * self.load.pause)):
                missing = self.read_strings(text)
                self.read_hashes(redis)
                if self.load.only_reads:
                    continue
                changes = [(kind, self.pick(self.load.strings)) for kind in self.kinds(STRING_CHANGES, 3)] + [("set", key) for key in missing[:3]]
                if self.chance.random() < 0.002:
                    changes.append(("flush", b"%s:%d:" % (self.chance.choice(list(POOLS)), self.chance.randrange(GROUPS))))
                self.change_strings(text, changes)
                self.change_hash(redis, *self.kinds(HASH_CHANGES, 1), self.pick(self.load.hashes))

    def kinds(self, weights, count):
        return self.chance.choices(list(weights), weights.values(), k=count)

    def pick(self, keys):
        """Most keys change rarely, since a change hides a stale value. Six are hot, so that regions race for them."""
        return self.chance.choice(keys[:6] if self.chance.random() < 0.1 else keys)

    def begin(self, kind, key):
        travels = key.startswith(b"sess:") or kind in ("delete", "expire", "del", "flush")
        change = Change(next(self.load.numbers), self.region.name, kind, key, travels, time.monotonic())
        self.load.judge.changes.append(change)
        return change

    def change_strings(self, c, wanted):
        changes = [self.begin(kind, key) for kind, key in wanted]
        c.send(b"".join(COMMANDS[change.kind][0] % {b"key": change.key, b"number": change.number} for change in changes) + b"wait %d 1000\r\n" % self.replicas)
        applied = []
        for change in changes:
            reply = c.line()
            assert not reply.startswith((b"ERROR", b"CLIENT_ERROR")), (change, reply)
            if reply in COMMANDS[change.kind][1]:
                change.end = time.monotonic()
                applied.append(change)
        if c.line() == b"WAIT %d\r\n" % self.replicas:
            for change in applied:
                change.confirmed = time.monotonic()

    def change_hash(self, c, kind, key):
        change = self.begin(kind, key)
        reply = c.call("HSET", key, change.number, "") if kind == "hset" else c.call("DEL", key)
        if isinstance(reply, int):
            change.end = time.monotonic()
            if c.call("WAIT", self.replicas, 1000) == self.replicas:
                change.confirmed = time.monotonic()

    def saw(self, start, key, insists, numbers):
        self.load.judge.reads.append(Read(start, time.monotonic(), self.region.name, self.node, key, insists, tuple(map(int, numbers))))

    def read_strings(self, c):
        """Returns the keys that have missed."""
        keys, missing = [self.pick(self.load.strings) for _ in range(40)], []
        insists, start = self.chance.random() < 0.5, time.monotonic()
        c.send(b"".join(b"mg %s v%s\r\n" % (key, b" Pprimary" * insists) for key in keys))
        for key in keys:
            reply = c.line()
            if reply.startswith(b"VA "):
                self.saw(start, key, insists, c.line().split(b"."))
            elif reply == b"EN\r\n":
                self.saw(start, key, insists, ())
                missing.append(key)
            else:
                assert reply.startswith(b"SERVER_ERROR"), (key, reply)
        return missing

    def read_hashes(self, c):
        keys, start = [self.pick(self.load.hashes) for _ in range(8)], time.monotonic()
        for key, fields in zip(keys, c.pipeline([("HKEYS", key) for key in keys])):
            if not isinstance(fields, resp.Error):
                self.saw(start, key, True, fields)
