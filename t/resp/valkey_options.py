#!/usr/bin/python3
"""The options that came with Valkey 8 and 9, through each node of a cluster. diff.py compares them with Valkey where that is installed."""

import contextlib
import hashlib
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib
from resp import Resp

SYNTAX = "ERR syntax error"
NOT_AN_INTEGER = "ERR value is not an integer or out of range"
WRONG_TYPE = "WRONGTYPE Operation against a key holding the wrong kind of value"
LARGE = b"v" * 700000


def entry(key, number):
    return [key, [[b"%d-0" % number, [b"f", b"v"]]]]


DIALOGUE = [
    ("FLUSHALL", "OK"), ("HSET h a 1 novalues 2", 2), ("ZADD z 1 a", 1), ("SADD s a", 1),
    ("HSCAN h 0 NOVALUES", [b"0", [b"a", b"novalues"]]), ("HSCAN h 0 MATCH novalues", [b"0", [b"novalues", b"2"]]),
    ("ZSCAN z 0 noscores COUNT 5", [b"0", [b"a"]]), ("HSCAN h 0 NOVALUES COUNT", SYNTAX),
    ("SSCAN s 0 NOVALUES", "ERR NOVALUES option can only be used in HSCAN"), ("SCAN 0 NOSCORES", "ERR NOSCORES option can only be used in ZSCAN"),

    ("SET k foobar", "OK"), ("BITCOUNT k 1", 22), ("BITCOUNT k -1", 4), ("BITCOUNT k 9", 0), ("BITCOUNT none 1", 0), ("BITCOUNT h 1", WRONG_TYPE),
    ("BITCOUNT none x", NOT_AN_INTEGER), ("BITCOUNT none 0 1 words", SYNTAX), ("BITPOS h 1 x", NOT_AN_INTEGER), ("BITPOS none 0 1", 0),

    ("SET k new IFEQ foobaz", None), ("SET k new IFEQ foo GET", b"foobar"), ("SET k new IFEQ foobar EX 900", "OK"),
    ("SET k newer IFEQ new KEEPTTL GET", b"new"), ("PERSIST k", 1), ("SET none v IFEQ v", None), ("EXISTS none", 0), ("SET h v IFEQ v", WRONG_TYPE),
    ("SET k v IFEQ newer NX", SYNTAX), ("SET k v XX IFEQ newer", SYNTAX), ("SET k v IFEQ newer XX", SYNTAX), ("SET k v IFEQ", SYNTAX),
    ("DELIFEQ k new", 0), ("DELIFEQ h v", WRONG_TYPE), ("DELIFEQ k newer", 1), ("DELIFEQ k newer", 0), ("HLEN h", 2),

    ("XADD x 1 f v", b"1-0"), ("XADD x 2 f v", b"2-0"), ("XADD x 3 f v", b"3-0"), ("XADD y 7 f v", b"7-0"),
    ("XREAD COUNT 5 STREAMS x +", [entry(b"x", 3)]), ("XDEL x 3", 1), ("XREAD STREAMS none +", None),
    ("XREAD BLOCK 0 STREAMS x none y + + +", [entry(b"x", 2), entry(b"y", 7)]), ("XDEL y 7", 1), ("XREAD BLOCK 1 STREAMS y +", None),
]


def replies_are_those_of_valkey(cluster, _):
    for node in cluster.nodes:
        with Resp(node.port) as c:
            for command, expected in DIALOGUE:
                reply = c.call(*command.split())
                assert reply == expected, (command, reply)
            assert c.pipeline([("XGROUP", "CREATE", "x", "g", 0), ("XREADGROUP", "GROUP", "g", "c", "STREAMS", "x", "+")])[1].startswith("ERR The + ID is")
            assert c.pipeline([("SET", "k", LARGE + b"a"), ("SET", "k", 1, "IFEQ", LARGE + b"b"), ("DELIFEQ", "k", LARGE + b"b")]) == ["OK", None, 0]
            assert "exceeds" in c.call("SET", "k", LARGE * 2, "IFEQ", "another") and c.call("DELIFEQ", "k", LARGE + b"a") == 1


def a_reader_waits_for_a_last_entry(cluster, _):
    with Resp(cluster.nodes[0].port) as writer:
        for number, node in enumerate(cluster.nodes):
            with Resp(node.port) as c:
                c.send("XREAD", "BLOCK", 0, "STREAMS", "empty", "+")
                with Resp(node.port) as other:
                    testlib.wait_for(lambda: b"blocked_clients:1" in other.call("INFO", "clients"), "a blocked client")
                writer.call("XADD", "empty", number + 1, "f", "v")
                assert c.read() == [entry(b"empty", number + 1)]
                writer.call("XDEL", "empty", number + 1)


def scripts_are_shown_and_timed(cluster, _):
    script = b"local begun = os.clock() for i = 1, 1e5 do end return {os.clock() > begun, os.execute == nil, server.call('ping')}"
    with Resp(cluster.nodes[0].port) as first, Resp(cluster.nodes[1].port) as second:
        if "LuaJIT" in str(first.call("EVAL", "", 0)):
            return
        sha = hashlib.sha1(script).hexdigest()
        assert second.call("SCRIPT", "SHOW", sha) == second.call("SCRIPT", "SHOW", "short") == "NOSCRIPT No matching script."
        assert first.call("EVAL", script, 0) == [1, 1, "PONG"] and second.call("SCRIPT", "SHOW", sha) == script


def main():
    # A pause of the machine must not fail a node over.
    with testlib.Cluster(3, ["-t", "1", "--scripts", "--failover=off", "--peer-timeout=60000"]) as cluster:
        cluster.wait_linked()
        testlib.tell([replies_are_those_of_valkey, a_reader_waits_for_a_last_entry, scripts_are_shown_and_timed],
                     testlib.arguments_of(__doc__), lambda story: contextlib.nullcontext(cluster))


if __name__ == "__main__":
    main()
