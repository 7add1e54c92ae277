#!/usr/bin/python3
"""String commands on a real server: several threads change one key, bitmaps are large, and memory runs out."""

import concurrent.futures
import functools
import operator
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib
from resp import Resp

CLIENTS, EACH = 4, 400
TOTAL = CLIENTS * EACH


def race(server, command):
    """The replies to command(n) for each n below TOTAL, which all clients send at the same time."""
    def send(first):
        with Resp(server.port) as client:
            return client.pipeline([command(n) for n in range(first, first + EACH)])
    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        return [reply for replies in pool.map(send, range(0, TOTAL, EACH)) for reply in replies]


def no_change_is_lost(server, chance):
    counted = list(range(1, TOTAL + 1))
    with Resp(server.port) as client:
        for prefix in "short:", "long:" * 100:
            assert sorted(race(server, lambda n: ("INCR", prefix + "incr"))) == counted
            assert sorted(map(int, race(server, lambda n: ("INCRBYFLOAT", prefix + "float", 1)))) == counted
            assert sorted(race(server, lambda n: ("APPEND", prefix + "append", "x"))) == counted
            race(server, lambda n: ("SETRANGE", prefix + "range", n, "x"))
            assert client.call("GET", prefix + "range") == b"x" * TOTAL
            previous = race(server, lambda n: ("GETSET", prefix + "swap", n + 1)) + [client.call("GET", prefix + "swap")]
            assert sorted(int(value or 0) for value in previous) == [0] + counted


def large_bitmaps(server, chance):
    """Sources of unequal lengths, in several pieces, which take one turn or many. A size of 0 is a missing key."""
    with Resp(server.port) as client:
        for sizes in (70000, 100, 150001), (9000, 0, 70000), (300000, 900001, 66000, 700000):
            keys, values = [f"bits{n}" for n in range(len(sizes))], [chance.randbytes(size) for size in sizes]
            client.pipeline([("SET", key, value) if value else ("DEL", key) for key, value in zip(keys, values)])
            numbers = [int.from_bytes(value, "little") for value in values]
            for name, combine in ("AND", operator.and_), ("OR", operator.or_), ("XOR", operator.xor):
                expected = functools.reduce(combine, numbers)
                commands = [("BITOP", name, "result", *keys), ("GET", "result"), ("BITCOUNT", "result"), ("DEL", "result")]
                replies = [max(sizes), expected.to_bytes(max(sizes), "little"), bin(expected).count("1"), 1]
                assert client.pipeline(commands) == replies, (name, sizes)
                assert client.pipeline([("MULTI",), *commands, ("EXEC",)])[-1] == replies, (name, sizes)


def full_memory(server, chance):
    with Resp(server.port) as client:
        assert client.call("MSET", "old", "1", "lock", "1", "log", "1", "ttl", "v" * 200000) == "OK"
        replies = [client.call("SETRANGE", "filler%d" % n, 100000, "x") for n in range(200)]
        assert replies[-1].startswith("OOM "), replies[-1]
        for command in ("SET", "old"), ("SETNX", "new"), ("APPEND", "log"):
            assert client.call(*command, "v" * 900000).startswith("OOM "), command
        assert client.call("MGET", "old", "new", "log") == [None, None, b"1"]
        assert client.pipeline([("SET", "more%d" % n, "v" * 10000) for n in range(200)])[-1].startswith("OOM ")
        assert client.call("MSETNX", "first", "1", "second", "v" * 900000).startswith("OOM ")
        assert client.call("EXISTS", "first", "second") == 0
        assert client.pipeline([("RENAME", "ttl", "renamed"), ("RENAME", "renamed", "ttl")]) == ["OK", "OK"]
        assert client.call("EXPIRE", "ttl", 100000) == 1
        assert 0 < client.call("TTL", "ttl") <= 100001


def main():
    options = {no_change_is_lost: ["-t", str(CLIENTS)], large_bitmaps: [], full_memory: ["-m", "8", "-M"]}
    testlib.tell(options, testlib.arguments_of(__doc__), lambda story: testlib.ringcached(options[story]))


if __name__ == "__main__":
    main()
