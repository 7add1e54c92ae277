#!/usr/bin/python3
"""With --hot-keys, a cached copy gives the same reply as its primary, in every protocol."""

import base64
import itertools
import os
import re
import struct
import sys
from pathlib import Path
from urllib.parse import unquote

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
import web  # noqa: E402
from resp import Resp  # noqa: E402

TABLE = Path(__file__).resolve().parents[2] / "proto/tbl/cached_commands.h"
READS = """GET, MGET, STRLEN, GETRANGE 1 -2, SUBSTR 0 3, GETBIT 9, BITFIELD_RO GET u8 4, BITCOUNT, BITPOS 1, EXISTS, TYPE, TTL, PTTL,
    HEXISTS a, HGET a, HGETALL, HKEYS, HLEN, HMGET a x b, HRANDFIELD 9, HSCAN 0, HSTRLEN a, HVALS, LINDEX 1, LLEN, LPOS b, LRANGE 0 -1,
    SCARD, SISMEMBER a, SMEMBERS, SMISMEMBER a x, SRANDMEMBER 9, SSCAN 0, ZCARD, ZCOUNT 0 9, ZLEXCOUNT - +, ZMSCORE a x, ZRANDMEMBER 9,
    ZRANGE 0 -1 WITHSCORES, ZRANGEBYLEX - +, ZRANGEBYSCORE 0 9, ZRANK b, ZREVRANGE 0 -1, ZREVRANGEBYLEX + -, ZREVRANGEBYSCORE 9 0,
    ZREVRANK b, ZSCAN 0, ZSCORE a""".split(",")
WRITES = [("SET", "value"), ("SET", "large" * 4000), ("HSET", "b", 1, "a", 22), ("RPUSH", "a", "b"), ("SADD", "b", "a"), ("ZADD", 1.5, "a", 2, "b")]


class Pair:
    """A holder, and the primary of all keys that key() returns."""

    def __init__(self, cluster):
        self.holder = cluster.nodes[0]
        tags = (b"{%d}" % i for i in range(100))
        self.tag, holders = next((tag, names) for tag in tags if "n0" not in (names := cluster.holders(tag)))
        self.primary = cluster.nodes[int(holders[0][1:])]
        self.numbers = itertools.count()
        self.control = self.holder.connect()

    def key(self):
        return self.tag + b"%d" % next(self.numbers)

    def hits(self):
        return int(self.control.stats("near")["hits"])

    def hit(self, ask, *arguments, hits=1):
        """Repeats a request until the near cache answers it, and returns that reply."""
        def attempt():
            before = self.hits()
            reply = ask(*arguments)
            return self.hits() == before + hits and [reply]
        return testlib.wait_for(attempt, "a local hit for %.200r" % (arguments,))[0]


def text(pair):
    with pair.holder.connect() as near, pair.primary.connect() as far, pair.holder.connect() as watcher:
        for value in (b"", b"small", b"x" * 60000, b"watched"):
            if value == b"watched":
                assert watcher.ask(b"watch fetchers\r\n") == b"OK\r\n"
            key = pair.key()
            assert far.set(key, value, flags=77) == b"STORED\r\n"
            for line in (b"get #", b"gets #", b"get # none #", b"gets # #", b"get #\r\nget #", b"mg # v", b"mg # c f s t k Oab v", b"mg # u c",
                         b"mg # v N30", b"mg %s b k v" % base64.b64encode(key)):
                request = line.replace(b"#", key) + b"\r\nmn\r\n"
                assert pair.hit(near.ask, request, b"MN\r\n", hits=line.count(b"#") or 1) == far.ask(request, b"MN\r\n"), line
        listed = pair.control.stats("nearkeys")
        assert listed["1:primary"] == pair.primary.stats("node")["self"], listed
        before = pair.hits()
        for flag in (b"h", b"l", b"C1", b"R1", b"T0"):
            assert near.ask(b"mg %s %s\r\n" % (key, flag)).startswith(b"HD")
        assert pair.hits() == before


def binary_and_rest(pair):
    def get(c, opcode):
        c.send(struct.pack(">BBHIIIQ", 0x80, opcode, len(key), 0, len(key), 5, 0) + key)
        head = c.exactly(24)
        return head + c.exactly(int.from_bytes(head[8:12], "big"))

    def rest(node):
        status, headers, body = web.ask(web.http_port(node), "/v1/cache/" + "".join("%%%02x" % byte for byte in key))
        return status, headers | {"date": ""}, body

    key = pair.key()
    assert pair.control.set(key, b"value", flags=9) == b"STORED\r\n"
    with pair.holder.connect() as near, pair.primary.connect() as far:
        for opcode in (0x00, 0x09, 0x0c, 0x0d):
            assert pair.hit(get, near, opcode) == get(far, opcode)
    assert pair.hit(rest, pair.holder) == rest(pair.primary)


def redis(pair):
    assert {line.split()[0] for line in READS} == set(re.findall(r"READS\(RESP_(\w+)", TABLE.read_text()))
    for version, db, suffix in ((2, 0, b""), (3, 2, b"long" * 100)):
        with Resp(pair.holder.port, version=version) as near, Resp(pair.primary.port, version=version) as far:
            assert near.call("SELECT", db) == far.call("SELECT", db) == "OK"
            for write, *values in WRITES:
                key = pair.key() + suffix
                assert far.call(write, key, *values) in ("OK", 2)
                for name, *arguments in map(str.split, READS):
                    if name == "GET" and write != "SET":  # the fast path forwards it
                        assert near.call(name, key) == far.call(name, key)
                        continue
                    got, wanted = pair.hit(near.call, name, key, *arguments), far.call(name, key, *arguments)
                    assert sorted(got) == sorted(wanted) if "RAND" in name else got == wanted, (write, name, got, wanted)
            assert set(near.call("ZRANDMEMBER", key, -30000)) == {b"a", b"b"}  # too long for one slice


def expiry_and_transactions(pair):
    with Resp(pair.holder.port) as near, Resp(pair.primary.port) as far:
        key = pair.key()
        assert far.call("SET", key, "old", "PX", 900000) == "OK"
        assert far.call("PTTL", key) + 1 >= pair.hit(near.call, "PTTL", key) > 800000
        assert pair.hit(near.call, "MGET", "none", key) == [None, b"old"]
        before = pair.hits()
        assert near.pipeline([("WATCH", key), ("GET", key), ("MULTI",), ("GET", key), ("EXEC",)]) == ["OK", b"old", "OK", "QUEUED", [b"old"]]
        assert near.pipeline([("SET", key, "new"), ("GET", key)]) == ["OK", b"new"]
        assert pair.hits() == before
        assert pair.hit(near.call, "GET", key) == b"new"
        assert far.call("PEXPIRE", key, 200) == 1
        testlib.wait_for(lambda: far.call("GET", key) is None or near.call("GET", key) is None, "the expiry")
        assert near.call("GET", key) is None


def listed_at_the_primary(pair):
    """The primary lists a key that only the holder serves, after its own sample of the set has aged out."""
    def listed():
        pair.control.ask(b"mg %s\r\n" % key * 200 + b"mn\r\n", b"MN\r\n")
        stats = pair.primary.stats("hotkeys")
        return [unquote(stats.get("hotkeys:1:" + name, "")) for name in ("key", "held_by", "write_rate")] == [key.decode(), "n0", "0"]

    key = pair.key()
    assert pair.control.set(key, b"value") == b"STORED\r\n"
    pair.hit(pair.control.get, key)
    testlib.wait_for(listed, "the key in the primary's stats hotkeys")


def warning_without_failover():
    with testlib.Cluster(1, ["--hot-keys", "--failover=off"]) as cluster:
        assert "--hot-keys has no effect without automatic failover" in cluster.output(), cluster.output()


def main():
    warning_without_failover()
    with testlib.Cluster(3, ["-t", "2", "-v", "--hot-keys", "--hot-keys-rate=1", "--hash-tags", "--http=127.0.0.1:0"]) as cluster:
        pair = Pair(cluster)
        for case in (binary_and_rest, redis, expiry_and_transactions, listed_at_the_primary, text):
            case(pair)


if __name__ == "__main__":
    main()
