#!/usr/bin/python3
"""Hash fields expire on time, for every command and on every path, and give their memory back unasked.

    field_expiry.py [--only NAME] [--steps N]
"""

import contextlib
import os
import signal
import struct
import sys
import tempfile
import time

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", name) for name in ("lib", "resp")]
import testlib
import voting
from diff_commands import payload
from forms import sized
from resp import Error, Resp

OPTIONS = ["-t", "2", "-m", "64"]
DISTANT = 4000000000000
LONG_KEY = b"long" * 200


def fields(*names):
    return ("FIELDS", len(names), *names)


def flat(values):
    return [word for pair in values.items() for word in pair]


def set_all(values):
    return ("FIELDS", len(values), *flat(values))


def as_dict(reply):
    assert len(set(reply[::2])) * 2 == len(reply), reply
    return dict(zip(reply[::2], reply[1::2]))


def expect(client, command, wanted):
    reply = client.call(*command)
    assert reply == wanted, "%.200r: %.300r, not %.300r" % (command, reply, wanted)


class Clock:
    """The stopped clock of a server. NOW is its Unix time in milliseconds."""

    def __init__(self, server, client):
        self.text = server.connect()
        if self.text.ask(b"debugtime p\r\n") != b"OK\r\n":
            testlib.skip("the server was built without --enable-debug-commands")
        self.client = client
        self.read()

    def read(self):
        replies = self.client.pipeline([("SET", "clock", "", "PX", 1000), ("PEXPIRETIME", "clock"), ("DEL", "clock")])
        self.now = replies[1] - 1000

    def advance(self, seconds):
        assert self.text.ask(b"debugtime %d\r\n" % seconds) == b"OK\r\n"
        self.read()


# ---------------------------------------------------------------- a model

class Model:
    """Each method of WRITES and READS sends one random command, and checks its reply."""

    def __init__(self, client, clock, chance):
        self.client, self.clock, self.chance = client, clock, chance
        self.sizes = {b"few": 4, b"some": 40, b"many": 1500, LONG_KEY: 30}
        self.values = {key: {} for key in self.sizes}
        self.deadlines = {key: {} for key in self.sizes}

    def step(self):
        self.key = self.chance.choice(list(self.sizes))
        self.hash, self.ends = self.values[self.key], self.deadlines[self.key]
        if self.chance.random() < 0.1:
            self.advance()
        else:
            self.chance.choice(self.WRITES)(self)
        for read in self.chance.sample(self.READS, 2):
            read(self)

    def advance(self):
        self.clock.advance(self.chance.choice([1, 1, 3]))
        for key, ends in self.deadlines.items():
            for name in [name for name, end in ends.items() if end < self.clock.now]:
                del ends[name], self.values[key][name]

    def expect(self, name, arguments, wanted):
        expect(self.client, (name, self.key, *arguments), wanted)

    def names(self):
        size = self.sizes[self.key]
        numbers = self.chance.choices(range(size), k=self.chance.choice([1, 2, 3, size // 2, size]))
        return [b"f%d" % n + b"x" * 3000 * (n == 999) for n in numbers]

    def new_values(self):
        return {name: b"%d" % self.chance.randrange(1000) for name in self.names()}

    def ttl(self):
        """Whole seconds meet a field in its last millisecond."""
        return self.chance.choice([0, 500, 1000, 1000, 2000, 2500, 9000])

    def put_deadline(self, name, ttl):
        self.ends.pop(name, None)
        if ttl == 0:
            self.hash.pop(name, None)
        elif ttl is not None:
            self.ends[name] = self.clock.now + ttl

    def hset(self):
        values = self.new_values()
        self.expect("HSET", flat(values), len(values.keys() - self.hash.keys()))
        self.hash.update(values)
        for name in values:
            self.put_deadline(name, None)

    def hsetex(self):
        values, ttl = self.new_values(), self.chance.choice([self.ttl()] * 6 + [None, "KEEPTTL"])
        present = [name in self.hash for name in values]
        condition, holds = self.chance.choice([((), True)] * 5 + [(("FNX",), not any(present)), (("FXX",), all(present)),
                                                                  (("NX",), not self.hash), (("XX",), bool(self.hash))])
        option = () if ttl is None else (ttl,) if ttl == "KEEPTTL" else ("PX", ttl)
        self.expect("HSETEX", (*condition, *option, *set_all(values)), int(holds))
        for name in values if holds else ():
            self.hash[name] = values[name]
            if ttl != "KEEPTTL":
                self.put_deadline(name, ttl)

    def hexpire(self):
        names, ttl, condition, replies = self.names(), self.ttl(), self.chance.choice(["", "", "NX", "XX", "GT", "LT"]), []
        for name in names:
            old, new = self.ends.get(name, float("inf")), self.clock.now + ttl
            holds = {"": True, "NX": name not in self.ends, "XX": name in self.ends, "GT": new > old, "LT": new < old}[condition]
            replies.append(-2 if name not in self.hash else 0 if not holds else 1 if ttl else 2)
            if replies[-1] > 0:
                self.put_deadline(name, ttl)
        self.expect("HPEXPIRE", (ttl, *condition.split(), *fields(*names)), replies)

    def hpersist(self):
        names = self.names()
        self.expect("HPERSIST", fields(*names), [-2 if name not in self.hash else 1 if self.ends.pop(name, 0) else -1 for name in names])

    def hgetex(self):
        names, ttl, replies = self.names(), self.chance.choice([self.ttl(), self.ttl(), None]), []
        for name in names:
            replies.append(self.hash.get(name))
            if name in self.hash:
                self.put_deadline(name, ttl)
        self.expect("HGETEX", (*(("PERSIST",) if ttl is None else ("PX", ttl)), *fields(*names)), replies)

    def remove(self):
        names = self.names()[:20]
        replies = [self.hash.pop(name, None) for name in names]
        if self.chance.random() < 0.5:
            self.expect("HGETDEL", fields(*names), replies)
        else:
            self.expect("HDEL", names, len(replies) - replies.count(None))
        for name in names:
            self.put_deadline(name, 0)

    def hincrby(self):
        name = self.names()[0]
        self.expect("HSETNX", (name, 0), int(name not in self.hash))
        self.hash[name] = b"%d" % (int(self.hash.get(name, 0)) + 100000)
        self.expect("HINCRBY", (name, 100000), int(self.hash[name]))

    def move(self):
        dump = self.client.call("DUMP", self.key)
        assert (dump is None) == (not self.hash)
        if dump is not None and self.chance.random() < 0.5:
            self.expect("RESTORE", (0, dump, "REPLACE"), "OK")
        elif dump is not None:
            self.expect("RENAME", (LONG_KEY + b"2",), "OK")
            expect(self.client, ("RENAME", LONG_KEY + b"2", self.key), "OK")

    def whole(self):
        assert as_dict(self.client.call("HGETALL", self.key)) == self.hash
        self.expect("HLEN", (), len(self.hash))

    def some(self):
        names = self.names()
        self.expect("HMGET", names, [self.hash.get(name) for name in names])
        self.expect("HEXISTS", names[:1], int(names[0] in self.hash))
        self.expect("HPEXPIRETIME", fields(*names), [self.ends.get(name, -1 if name in self.hash else -2) for name in names])

    def scan(self):
        cursor, found = None, []
        while cursor != b"0":
            cursor, more = self.client.call("HSCAN", self.key, cursor or 0, "COUNT", 200)
            found += more
        assert as_dict(found) == self.hash

    def random(self):
        count = self.chance.choice([1, 3, 2000])
        distinct = as_dict(self.client.call("HRANDFIELD", self.key, count, "WITHVALUES"))
        assert len(distinct) == min(count, len(self.hash)) and distinct.items() <= self.hash.items()
        repeated = self.client.call("HRANDFIELD", self.key, -5)
        assert len(repeated) == 5 * bool(self.hash) and set(repeated) <= self.hash.keys()
        assert self.client.call("HRANDFIELD", self.key) in (self.hash or [None])

    def existence(self):
        self.expect("EXISTS", (), int(bool(self.hash)))
        self.expect("TYPE", (), "hash" if self.hash else "none")
        living = sorted(key for key, values in self.values.items() if values)
        assert sorted(self.client.call("KEYS", "*")) == living

    WRITES = [hset, hsetex, hsetex, hexpire, hexpire, hpersist, hgetex, remove, hincrby, move]
    READS = [whole, some, scan, random, existence]


def model(server, chance, arguments):
    with Resp(server.port) as client:
        state = Model(client, Clock(server, client), chance)
        for _ in range(arguments.steps):
            state.step()


def before_the_removal(server, chance, arguments):
    """A transaction holds its keys, so that nothing removes the fields before its commands run."""
    with Resp(server.port) as client:
        clock, many = Clock(server, client), {b"f%d" % n: b"1" for n in range(20000)}
        for key in ("read", "push", "add", "del", "set", "rename"):
            expect(client, ("HSETEX", key, "PX", 1000, *set_all({"a": 1})), 1)
            expect(client, ("EXPIRE", key, 100), 1)
        assert client.pipeline([("HSET", "many", "b", 2), ("HSETEX", "many", "PX", 1000, *set_all(many))]) == [1, 1]
        clock.advance(1)
        expect(client, ("HPTTL", "read", *fields("a")), [0])
        assert clock.text.ask(b"debugtime 1\r\n") == b"OK\r\n"
        steps = [(("GET", "read"), None), (("TTL", "read"), -2), (("DUMP", "read"), None), (("COPY", "read", "copy"), 0),
                 (("RPUSH", "push", "x"), 1), (("SET", "add", "x", "NX"), "OK"), (("DEL", "del", "other"), 0),
                 (("HSET", "set", "a", 2), 1), (("TTL", "set"), -1), (("RENAME", "rename", "other"), "ERR no such key"),
                 (("HLEN", "many"), 1), (("HRANDFIELD", "many", -2), [b"b", b"b"]), (("HKEYS", "many"), [b"b"]),
                 (("HINCRBY", "many", "f9999", 5), 5), (("HTTL", "many", *fields("f9999", "f9998")), [-1, -2])]
        replies = client.pipeline([("MULTI",), *(command for command, _ in steps), ("EXEC",)])[-1]
        assert replies == [reply for _, reply in steps], replies


def written_at_once(server, chance, arguments):
    """The server's first hash with deadlines has expired when it arrives."""
    dead = payload(b"\x16\x01\x01a\x011" + struct.pack("<q", 5))
    with Resp(server.port) as client:
        for command, reply in ((("SETRANGE", "k", 0, "x"), 1), (("APPEND", "k", "x"), 1), (("SETBIT", "k", 0, 1), 0)):
            assert client.pipeline([("RESTORE", "k", 0, dead, "REPLACE"), command]) == ["OK", reply], command


# ---------------------------------------------------------------- in the background

def unasked(server, chance, arguments):
    with Resp(server.port) as client:
        clock = Clock(server, client)
        values = {b"f%d" % n: b"v" * 100 for n in range(5000)}
        writes = [("HSETEX", "k%d" % n, "EX", 1, *set_all({"a": 1})) for n in range(3000)]
        for key in ("part", LONG_KEY, "all"):
            writes.append(("HSETEX", key, "EX", 1, *set_all(values)))
        writes += [("HSET", "part", "kept", 1), ("HSETEX", LONG_KEY, "EX", 600, *set_all({"later": 1}))]
        assert set(client.pipeline(writes)) == {1}
        clock.advance(2)
        clock.text.ask(b"debugtime r\r\n")
        testlib.wait_for(lambda: server.stats()["expired_fields"] == "18000", "the removal of the fields")
        assert server.stats()["curr_items"] == "2" and client.call("MEMORY", "USAGE", "part") < 10000
        expect(client, ("DUMP", "part"), payload(b"\x04\x01\x04kept\x011"))
        clock.advance(600)
        testlib.wait_for(lambda: server.stats()["curr_items"] == "1", "the removal of the last field")


def observers(server, chance, arguments):
    with Resp(server.port) as client, Resp(server.port) as subscriber, Resp(server.port, version=3) as tracker:
        clock = Clock(server, client)
        expect(client, ("CONFIG", "SET", "notify-keyspace-events", "KA"), "OK")
        subscriber.call("SUBSCRIBE", "__keyspace@0__:h")
        client.pipeline([("HSETEX", "h", "EX", 1, *set_all({"a": 1, "b": 2, "c": 3})), ("HPERSIST", "h", *fields("b", "c")),
                         ("HPERSIST", "h", *fields("b")), ("HGETDEL", "h", *fields("c")), ("HEXPIRE", "h", 100, *fields("b"))])
        assert tracker.pipeline([("CLIENT", "TRACKING", "ON"), ("HGET", "h", "a"), ("WATCH", "h")]) == ["OK", b"1", "OK"]
        clock.advance(2)
        assert tracker.read() == [b"invalidate", [b"h"]]
        assert tracker.pipeline([("MULTI",), ("HLEN", "h"), ("EXEC",)])[-1] is None
        clock.advance(100)
        wanted = b"hset hexpire hpersist hdel hexpire hexpired hexpired del".split()
        assert [subscriber.read()[2] for _ in wanted] == wanted
        expect(client, ("HSETEX", "h", "EXAT", 4000000000, *set_all({"a": 1, "b": 2})), 1)
        for repeating in ("HEXPIREAT", "h", 4000000000), ("HGETEX", "h", "EXAT", 4000000000):
            replies = client.pipeline([("WATCH", "h"), (*repeating, *fields("missing", "a", "b")), ("MULTI",), ("PING",), ("EXEC",)])
            assert replies[-1] is None, "a repeated deadline is a change"


def paused(server, chance, arguments):
    """A hash without living fields stays, but is missing to the reads of all types."""
    with Resp(server.port) as client:
        assert client.pipeline([("HSETEX", "h", "PX", 100, *set_all({"a": 1})), ("CLIENT", "PAUSE", 600000, "WRITE")]) == [1, "OK"]
        before = server.stats()["expired_fields"]
        testlib.wait_for(lambda: client.call("EXISTS", "h") == 0, "the deadline")
        for command, reply in ((("LLEN", "h"), 0), (("SMEMBERS", "h"), []), (("ZSCORE", "h", "a"), None), (("XLEN", "h"), 0),
                               (("SUNION", "h", "other"), []), (("ZUNION", 2, "h", "other"), []), (("SORT_RO", "h"), []),
                               (("GETBIT", "h", 0), 0), (("STRLEN", "h"), 0), (("HMGET", "h", *range(30000)), [None] * 30000)):
            expect(client, command, reply)
        time.sleep(0.3)  # for some walks
        assert server.stats()["expired_fields"] == before
        expect(client, ("CLIENT", "UNPAUSE"), "OK")
        testlib.wait_for(lambda: server.stats()["expired_fields"] == "1", "the removal after the pause")


# ---------------------------------------------------------------- payloads

def payloads(server, chance, arguments):
    def time_of(ms):
        return struct.pack("<q", ms)

    def redis_listpack(*deadlines):
        body = b"".join(b"\x81%c\x02\x01\x01\xf4%s\x09" % (name, time_of(ms)) for name, ms in zip(b"abc", deadlines))
        return b"\x19" + time_of(1) + bytes([len(body) + 7]) + struct.pack("<IH", len(body) + 7, 9) + body + b"\xff"

    def valkey(*deadlines):
        return b"\x16\x03" + b"".join(b"\x01%c\x011%s" % (name, time_of(ms)) for name, ms in zip(b"abc", deadlines))

    redis_table = b"\x18" + time_of(5) + b"\x03\x81" + struct.pack(">Q", DISTANT - 4) + b"\x01a\x011\0\x01b\x011\x01\x01c\x011"
    with Resp(server.port) as client:
        for body in (valkey(DISTANT, -1, 5), redis_listpack(DISTANT, 0, 5), redis_table):
            expect(client, ("RESTORE", "h", 0, payload(body), "REPLACE"), "OK")
            expect(client, ("HPEXPIRETIME", "h", *fields("a", "b", "c")), [DISTANT, -1, -2])
        for body in (valkey(1, -2, 1), valkey(1, 1, 1)[:-1], redis_listpack(1, -1, 1), b"\x18" + time_of(2**63 - 1) + b"\x01\x02\x01a\x011",
                     b"\x16\x02" + (b"\x01a\x011" + time_of(5)) * 2):
            expect(client, ("RESTORE", "h", 0, payload(body), "REPLACE"), "ERR Bad data format")
        assert as_dict(client.call("HGETALL", "h")) == {b"a": b"1", b"b": b"1"}


# ---------------------------------------------------------------- restarts and failovers

def fill(client, keys, ttl):
    """Each of KEYS gets fields that expire after TTL, one that expires later, and one that does not. Returns the deadline."""
    for n, key in enumerate(keys):
        brief = {b"f%d" % i: b"v" for i in range(300 if n % 2 else 3)}
        replies = client.pipeline([("HSET", key, "kept", 1, "later", 2), ("HPEXPIREAT", key, DISTANT, *fields("later")),
                                   ("HSETEX", key, "PX", ttl, *set_all(brief))])
        assert replies == [2, [1], 1], replies
    return time.time() + ttl / 1000


def expect_rest(client, keys):
    for key in keys:
        assert as_dict(client.call("HGETALL", key)) == {b"kept": b"1", b"later": b"2"}
        expect(client, ("HPEXPIRETIME", key, *fields("kept", "later")), [-1, DISTANT])


def restarts(_, chance, arguments):
    """The fields expire while the server is down. It finds them unless it has removed them before."""
    with tempfile.TemporaryDirectory() as path:
        os.chmod(path, 0o777)
        for options, how in ((["--data-dir=%s/journal" % path, "--sync=always"], signal.SIGKILL), (["-e", path + "/memory"], signal.SIGUSR1)):
            with testlib.ringcached([*OPTIONS, *options]) as server, Resp(server.port) as client:
                Clock(server, client)
                deadline = fill(client, "ab", 50)
                server.stop(how)
            testlib.wait_for(lambda: time.time() > deadline + 0.01, "the deadline")
            with testlib.ringcached([*OPTIONS, *options]) as server, Resp(server.port) as client:
                expect_rest(client, "ab")
                testlib.wait_for(lambda: server.stats()["expired_fields"] == "303", "the removal of the fields")


def failover(cluster, chance, arguments):
    def removed():
        return sum(int(node.stats()["expired_fields"]) for node in cluster.nodes)

    cluster.wait_linked()
    cluster.wait_recovered()
    keys = ["k%d" % n for n in range(12)]
    with Resp(cluster.nodes[0].port) as client:
        fill(client, ["old" + key for key in keys], 100)
        testlib.wait_for(lambda: removed() == 6 * 303, "the removal of each field at one node")
        for key in keys:
            expect(client, ("RENAME", "old" + key, key), "OK")
        expect_rest(client, keys)
        assert client.pipeline([("HSETEX", key, "EX", 600, *set_all({"last": 1})) for key in keys]) == [1] * len(keys)
        testlib.wait_for(lambda: client.call("WAIT", 1, 1000) == 1, "the replicas")
        voting.stop(cluster.nodes.pop(), how=signal.SIGKILL)
        for key in keys:
            testlib.wait_for(lambda: not isinstance(client.call("HLEN", key), Error), "the failover")
            expect(client, ("HLEN", key), 3)
        before = removed()
        for node in cluster.nodes:
            assert node.connect().ask(b"debugtime 601\r\n") == b"OK\r\n"
        expect_rest(client, keys)
        testlib.wait_for(lambda: removed() == before + len(keys), "the removal at the new primaries")


def setting(story):
    if story is failover:
        return testlib.Cluster(3, OPTIONS)
    return contextlib.nullcontext() if story is restarts else testlib.ringcached(OPTIONS)


def main():
    arguments = testlib.arguments_of(__doc__, steps=sized(600, 20000))
    testlib.tell([model, before_the_removal, written_at_once, unasked, observers, paused, payloads, restarts, failover], arguments, setting, arguments)


if __name__ == "__main__":
    main()
