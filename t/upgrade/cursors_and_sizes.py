#!/usr/bin/python3
"""Scans alternate between this release and 0.4.0, and no value is stored that 0.4.0 would drop.

    cursors_and_sizes.py [--only NAME]
"""

import os
import sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), name) for name in ("", "../lib")]

import forms
import release
import testlib
from resp import Resp
from string_edits import scratch

NAMES = sorted(b"%0100d" % n for n in range(600))
OPTIONS = ["--profile=redis", "-m", "256", "-t", "1"]
SCANS = [("SCAN",), ("SSCAN", "set")]


def scan(nodes, command, cursor=0, calls=200):
    names = []
    for call in range(calls):
        with Resp(nodes[call % len(nodes)].port) as c:
            cursor, more = c.call(*command, cursor, "MATCH", "0*", "COUNT", 30)
        names += more
        if cursor == b"0":
            break
    return cursor, sorted(names)


def check_no_cursor_looks_short(c):
    """After the upgrade, such a cursor would skip members if its own member were deleted."""
    assert c.call("SADD", "many", *(b"m%d" % n for n in range(2000))) == 2000
    cursors = {int(cursor) for cursor, _ in c.pipeline([("SSCAN", "many", n << 20, "COUNT", 1) for n in range(2048)])}
    assert len(cursors) > 500 and not [cursor for cursor in cursors if cursor < 1 << 31 and cursor & 127 == 0x55]


def beside_an_old_node(_, __, old):
    """Each node has every key, and answers reads from its own copy."""
    with testlib.Cluster(3, [*OPTIONS, "--replicas=2", "--read-replicas"]) as cluster, Resp(cluster.nodes[0].port) as c:
        cluster.wait_recovered()
        node = cluster.nodes[1]
        assert c.pipeline([("SADD", "set", *NAMES), *(("SET", name, 1) for name in NAMES), ("WAIT", 2, 0)])[-1] == 2
        for program in forms.sized([old], [old, node.program]):
            begun = [scan([node], command, calls=5) for command in SCANS]
            assert node.stop() == 0
            node.program = program
            node.start()
            cluster.wait_linked()
            cluster.wait_recovered()
            for command, (cursor, names) in zip(SCANS, begun):
                assert sorted(set(names + scan([node], command, cursor)[1])) == NAMES
                cursor, names = scan(cluster.nodes, command)
                assert cursor == b"0" and sorted(set(names)) == NAMES
            if program == old:
                check_no_cursor_looks_short(c)
            reply = c.call("SETRANGE", "large", 70000000, "x")
            assert "exceeds maximum allowed size" in str(reply) if program == old else reply == 70000001, reply
            reply = c.call("EVAL", "return 1", 1, "large", bytes(70000000))
            assert "needs release 0.5.0" in str(reply) if program == old else reply == 1, reply


@forms.full_story
def rollback_with_a_memory_file(directory, _, old):
    with testlib.Server(*OPTIONS, "-e", directory + "/memory").wait_ready() as server:
        with Resp(server.port) as c:
            assert c.call("SET", "k", "v") == "OK"
        assert server.stop() == 0
        server.program = old
        server.start()
        with Resp(server.port) as c:
            assert c.call("GET", "k") == b"v"


if __name__ == "__main__":
    testlib.tell([beside_an_old_node, rollback_with_a_memory_file], testlib.arguments_of(__doc__), scratch, release.server("0.4.0"))
