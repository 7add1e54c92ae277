#!/usr/bin/env python3
"""t/region/values_limits.py: a pool with share=values refuses streams and large structures, and a refusal loses nothing."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib
from forms import sized
from regions import Region, World, pool
from resp import Error, Resp

REFUSAL = "ERR a pool with share=values cannot hold a stream, or a hash, set, list or sorted set above 256 KiB"
KIB = 1024


def members(count, size=100, first=0):
    return [b"%0*d" % (size, n) for n in range(first, first + count)]


def refuses(client, *command):
    reply = client.call(*command)
    assert isinstance(reply, Error) and REFUSAL in reply, (command[:3], reply)


def growth_ends_at_the_limit(_, client):
    """Each element has SIZE bytes of data, however the store lays it out."""
    adders = {"HSET": lambda m: (m[:-1], "v"), "SADD": lambda m: (m,), "RPUSH": lambda m: (m,), "ZADD": lambda m: (1.1, m)}
    for size in sized([64], [8, 64, 1024]):
        count = 256 * KIB // size
        for (command, words), length in zip(adders.items(), ("HLEN", "SCARD", "LLEN", "ZCARD")):
            key = "s:grown-%s-%d" % (command, size)
            elements = [words(m[::-1]) for m in members(count + 1, size)]
            client.pipeline([[command, key, *(word for element in elements[n:n + 32] for word in element)] for n in range(0, count, 32)])
            refuses(client, command, key, *elements[-1])
            assert client.call(length, key) == count, (command, size)
    assert client.call("HSET", "s:full", "a", "x" * (256 * KIB - 1)) == 1
    refuses(client, "HSET", "s:full", "a", "x" * 256 * KIB)
    assert client.call("HEXPIRE", "s:full", 100, "FIELDS", 1, "a") == [1] and client.call("HSET", "s:full", "a", "y" * (256 * KIB - 1)) == 0
    assert client.call("RPUSH", "s:numbers", *[10**15] * 16 * KIB) == 16 * KIB
    refuses(client, "RPUSH", "s:numbers", "")


def a_long_command_is_refused_whole(_, client):
    assert client.call("SADD", "s:many", "first") == 1
    refuses(client, "SADD", "s:many", *members(20000, 20))
    assert client.call("SMEMBERS", "s:many") == [b"first"]
    refuses(client, "HSET", "s:one", "field", "x" * 300 * KIB)
    assert client.call("EXISTS", "s:one") == 0


def no_command_brings_them_in(_, client):
    assert client.call("XADD", "stream", "1-1", "a", "b") == b"1-1"
    assert client.call("SADD", "large", *members(4000)) == 4000
    assert client.call("SET", "s:target", "kept") == "OK"
    for source in "stream", "large":
        refuses(client, "RENAME", source, "s:target")
        refuses(client, "COPY", source, "s:target", "REPLACE")
        refuses(client, "RESTORE", "s:target", 0, client.call("DUMP", source), "REPLACE")
        assert client.call("EXISTS", source) == 1
    refuses(client, "SUNIONSTORE", "s:target", "large")
    refuses(client, "ZUNIONSTORE", "s:target", 1, "large")
    refuses(client, "SORT", "large", "ALPHA", "STORE", "s:target")
    refuses(client, "XADD", "s:stream", "*", "a", "b")
    refuses(client, "XGROUP", "CREATE", "s:stream", "group", "$", "MKSTREAM")
    refuses(client, "EVAL", "return redis.call('XADD', KEYS[1], '*', 'a', 'b')", 1, "s:stream")
    assert client.pipeline([["MULTI"], ["XADD", "s:stream", "*", "a", "b"], ["EXEC"]])[-1] == [REFUSAL]
    assert client.call("GET", "s:target") == b"kept" and client.call("EXISTS", "s:stream") == 0


def a_refused_move_keeps_its_element(_, client):
    element = b"x" * 200 * KIB
    for add, move, length in ("RPUSH", ("LMOVE", "LEFT", "LEFT"), "LLEN"), ("SADD", ("SMOVE", element), "SCARD"):
        assert client.pipeline([[add, "s:from" + add, element], [add, "s:to" + add, b"y" * 200 * KIB]]) == [1, 1]
        refuses(client, move[0], "s:from" + add, "s:to" + add, *move[1:])
        assert client.pipeline([[length, "s:from" + add], [length, "s:to" + add]]) == [1, 1]


def older_items_may_shrink(region, client):
    assert client.call("RPUSH", "late:list", *members(6000)) == 6000
    assert client.pipeline([["XADD", "late:stream", id_, "a", "b"] for id_ in ("1-1", "2-1")]) == [b"1-1", b"2-1"]
    done = testlib.run("--server=127.0.0.1:%d" % region.port, "pools", "set", "late", "--share=values", program=testlib.ringctl_path())
    assert done[0] == 0, done
    testlib.wait_for(lambda: all("late:share" in node.region_stats() for node in region.nodes), "the shared pool")
    refuses(client, "RPUSH", "late:list", *members(100))
    refuses(client, "XADD", "late:stream", "*", "a", "b")
    refuses(client, "RENAME", "late:list", "late:other")
    assert client.call("LPOP", "late:list", 10) == members(10)
    assert client.pipeline([["LLEN", "late:list"], ["EXPIRE", "late:list", 100], ["XDEL", "late:stream", "1-1"]]) == [5990, 1, 1]


STORIES = [growth_ends_at_the_limit, a_long_command_is_refused_whole, no_command_brings_them_in, a_refused_move_keeps_its_element, older_items_may_shrink]


def main():
    arguments = testlib.arguments_of(__doc__)
    for count in sized([1], [1, 3]):
        region = Region("east", count, [pool("s", "values"), "late,prefix=late:"], ["--scripts"])
        with World(region), Resp(region.port) as client:
            for story in STORIES:
                if testlib.is_selected(story, arguments):
                    story(region, client)
                    print("ok", count, story.__name__)


if __name__ == "__main__":
    main()
