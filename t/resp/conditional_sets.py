#!/usr/bin/python3
"""MSETNX and MSETEX check a condition for all of their keys, and then set them: on one node and across nodes."""

import concurrent.futures
import contextlib
import os
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import modes
import testlib
from resp import Resp

NUMKEYS = "ERR invalid numkeys value or out of range"
SYNTAX = "ERR syntax error"


def race(node, command):
    """Clients on both workers of NODE send COMMAND for the same keys. Each key has one winner."""
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Resp(node.port)) for _ in range(4)]
        pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(len(clients)))
        assert clients[0].call("FLUSHALL") == "OK"
        for first in range(0, 5000, 500):
            pipeline = [(command % number).split() for number in range(first, first + 500)]
            assert sum(pool.map(lambda c: sum(c.pipeline(pipeline)), clients)) == len(pipeline)


def msetnx_has_one_winner_for_a_single_key(cluster, _):
    for node in cluster.nodes:
        race(node, "MSETNX {tag}%d 1")


def msetex_has_one_winner_for_a_single_key(cluster, _):
    for node in cluster.nodes[:2]:
        race(node, "MSETEX 1 {tag}%d 1 NX EX 900")


def placements(cluster):
    """A client of each node, with two keys that share a primary, and with two that do not."""
    others = (key for key in ("far%d" % n for n in range(100)) if cluster.holders(key.encode())[0] != cluster.holders(b"{tag}a")[0])
    far = "far" if modes.SINGLE else next(others)
    for node in cluster.nodes:
        for keys in (("{tag}a", "{tag}b"), ("{tag}a", far)):
            with Resp(node.port) as c:
                assert c.call("FLUSHALL") == "OK"
                yield c, *keys


def msetex_obeys_its_conditions(cluster, _):
    for c, a, b in placements(cluster):
        assert c.pipeline([("SET", a, 0), ("MSETEX", 2, a, 1, b, 1, "NX"), ("MSETEX", 2, a, 1, b, 1, "XX"), ("MGET", a, b)]) == ["OK", 0, 0, [b"0", None]]
        assert c.pipeline([("RPUSH", b, 1), ("MSETEX", 2, a, 2, b, 3, "xx"), ("MGET", a, b)]) == [1, 1, [b"2", b"3"]]
        assert c.pipeline([("DEL", a, b), ("MSETEX", 3, a, 4, b, 5, a, 6, "NX"), ("MGET", a, b)]) == [2, 1, [b"6", b"5"]]
        assert c.pipeline([("SELECT", 1), ("MSETEX", 2, a, 7, b, 8, "NX", "EX", 900), ("MGET", a, b)]) == ["OK", 1, [b"7", b"8"]]


def msetex_sets_keeps_and_removes_the_expiry(cluster, _):
    for c, a, b in placements(cluster):
        def expiries(*options):
            assert c.call("MSETEX", 2, a, 1, b, 2, *options) == 1
            return c.pipeline([("PEXPIRETIME", a), ("PEXPIRETIME", b)])

        at = int(time.time()) * 1000 + 900123
        assert expiries("PXAT", at) == expiries("KEEPTTL") == [at, at]
        assert c.call("DEL", b) == 1 and expiries("KEEPTTL") == [at, -1]
        assert expiries("EXAT", at // 1000) == [at - 123] * 2
        assert all(at + 999000 < when < at + 1500000 for when in expiries("EX", 1900) + expiries("PX", 1900000))
        assert expiries() == [-1, -1]
        assert expiries("EXAT", 1) == [-2, -2]


def msetex_checks_its_arguments_first(cluster, _):
    for c, a, b in placements(cluster):
        for count, options, error in [
                (0, "", NUMKEYS), (-1, "", NUMKEYS), ("x", "", NUMKEYS), (2 ** 31, "", NUMKEYS), (1, "", SYNTAX), (3, "", SYNTAX), (3, "NX", SYNTAX),
                (2, "EX", SYNTAX), (2, "NX XX", SYNTAX), (2, "EX 1 KEEPTTL", SYNTAX), (2, "GET", SYNTAX), (2, "IFEQ 1", SYNTAX),
                (2, "EX x", "ERR value is not an integer or out of range"), (2, "XX PX 0", "ERR invalid expire time in 'msetex' command")]:
            assert c.call("MSETEX", count, a, 1, b, 2, *options.split()) == error, (count, options)
        assert c.call("EXISTS", a, b) == 0
    with Resp(cluster.port) as c:
        assert c.call("COMMAND", "GETKEYS", "MSETEX", 2, "a", 1, "b", 2, "NX") == [b"a", b"b"]
        assert c.call("COMMAND", "INFO", "MSETEX")[0][8][0][5] == [b"type", b"keynum", b"spec", [b"keynumidx", 0, b"firstkey", 1, b"keystep", 2]]


def a_refused_value_leaves_no_stale_value(cluster, _):
    for c, a, b in placements(cluster):
        for options in ([], ["EX", 900], ["KEEPTTL"]):
            assert "exceeds" in c.call("MSETEX", 2, a, 1, b, b"v" * 1400000, *options) and c.call("EXISTS", a, b) == 0
            assert c.call("SET", b, "stale") == "OK"
            assert "exceeds" in c.call("MSETEX", 2, a, 1, b, b"v" * 1400000, *options) and c.call("MGET", a, b) == [b"1", None]
            assert "exceeds" in c.call("MSETEX", 1, a, b"v" * 1400000, *options) and c.call("EXISTS", a) == 0


def msetex_replaces_the_flags_of_a_memcached_client(cluster, _):
    with cluster.connect() as memcached:
        for c, a, b in placements(cluster):
            assert memcached.ask(b"set %s 7 0 1\r\n0\r\n" % b.encode()) == b"STORED\r\n"
            assert c.call("MSETEX", 2, a, 1, b, 2) == 1
            assert memcached.ask(b"mg %s f\r\n" % b.encode()) == b"HD f0\r\n"


def a_flush_removes_what_an_overlapping_msetex_has_replaced(cluster, _):
    """In either order, no key is left."""
    with Resp(cluster.nodes[0].port) as c, Resp(cluster.nodes[0].port) as other:
        for keys in (["{tag}%d" % n for n in range(3000)], ["key%d" % n for n in range(3000)]):
            pairs = [word for key in keys for word in (key, 1)]
            for turn in range(30):
                assert c.call("MSETEX", len(keys), *pairs, "EX", 900) == 1
                c.send("MSETEX", len(keys), *pairs, "XX", "KEEPTTL")
                time.sleep(turn * 0.0002)
                assert other.call("FLUSHALL") == "OK" and c.read() in (0, 1) and c.call("EXISTS", *keys) == 0


def a_single_key_needs_no_room_for_a_transaction(*_):
    with testlib.ringcached(["-m", "16", "-M", "-t", "1"]) as server, Resp(server.port) as c:
        assert c.call("SET", "a", 1) == "OK"
        assert any("OOM" in str(c.pipeline([("SET", "%d.%d" % (batch, n), "v" * 1000) for n in range(1000)])[-1]) for batch in range(40))
        assert "OOM" in c.call("MSET", "b", 1, "c", 1) and c.call("MSETNX", "a", 2) == 0 and c.call("MSETEX", 1, "a", 3) == 1


def main():
    # A pause of the machine must not fail a node over.
    with testlib.Cluster(3, ["-t", "2", "--failover=off", "--peer-timeout=60000"]) as cluster:
        cluster.wait_linked()
        testlib.tell([msetnx_has_one_winner_for_a_single_key, msetex_has_one_winner_for_a_single_key, msetex_obeys_its_conditions,
                      msetex_sets_keeps_and_removes_the_expiry, msetex_checks_its_arguments_first,
                      a_refused_value_leaves_no_stale_value, msetex_replaces_the_flags_of_a_memcached_client,
                      a_flush_removes_what_an_overlapping_msetex_has_replaced, a_single_key_needs_no_room_for_a_transaction],
                     testlib.arguments_of(__doc__), lambda story: contextlib.nullcontext(cluster))


if __name__ == "__main__":
    main()
