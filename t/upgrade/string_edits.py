#!/usr/bin/python3
"""Release 0.3.0 knows no edits of strings. As a replica it gets whole values, and it loads them after a clean stop.

    string_edits.py [--only NAME]
"""

import contextlib
import os
import sys
import tempfile

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), name) for name in ("", "../lib")]

import release
import testlib
from resp import Error, Resp

SIZES = (600, 5000, 12304, 200000)
KEYS = [pattern % n for pattern in ("key%d", "{%d}") for n in range(6)]


def fill(c):
    assert set(c.pipeline([("SET", key, bytes(SIZES[n % len(SIZES)])) for n, key in enumerate(KEYS)])) == {"OK"}


def edit(c, step):
    for key in KEYS:
        replies = c.pipeline([("SETBIT", key, step, 1), ("APPEND", key, "end"), ("EXPIRE", key, 100000), ("PERSIST", key), ("SETRANGE", key, 99, step)])
        assert not any(isinstance(reply, Error) for reply in replies), replies


def read(c):
    return c.pipeline([("GET", key) for key in KEYS])


def edit_everywhere(cluster, step):
    """Returns the bytes that the first node's edit log has sent to the second."""
    before = int(cluster.nodes[0].stats("replication")["n1:edit_bytes"])
    with Resp(cluster.nodes[0].port) as c:
        edit(c, step)
        testlib.wait_for(lambda: c.call("WAIT", 2, 1000) == 2, "both replicas")
        expected = read(c)
    for node in cluster.nodes:
        with Resp(node.port) as c:
            assert read(c) == expected
    return int(cluster.nodes[0].stats("replication")["n1:edit_bytes"]) - before


def beside_an_old_replica(_, __, old):
    """Each node has every key, and answers reads from its own copy. The second node is rolled back, and upgraded again."""
    with testlib.Cluster(3, ["-m", "64", "-t", "2", "--replicas=2", "--hash-tags", "--read-replicas"]) as cluster:
        changing = cluster.nodes[1]
        for step, program in enumerate((old, testlib.ringcached_path())):
            cluster.wait_recovered()
            with Resp(cluster.nodes[0].port) as c:
                fill(c)
                edit(c, 10 + step)
            assert changing.stop() == 0
            changing.program = program
            changing.start()
            cluster.wait_linked()
            cluster.wait_recovered()
            sent = edit_everywhere(cluster, step)
            assert (sent >= SIZES[1]) == (program == old), sent


def rollback_after_a_clean_stop(directory, _, old):
    """Also if the edits are from a process that has crashed."""
    options = ("-m", "64", "--data-dir=" + directory, "--sync=always")
    with testlib.Server(*options).wait_ready() as server:
        with Resp(server.port) as c:
            fill(c)
            edit(c, 1)
            expected = read(c)
        server.kill()
        server.start()
        assert server.stop() == 0
    for program in old, None:
        with testlib.Server(*options, program=program).wait_ready() as server, Resp(server.port) as c:
            assert read(c) == expected
            assert server.stop() == 0


def rollback_after_a_crash(directory, _, old):
    """An edited string is a miss, and never has its earlier value."""
    options = ("-m", "64", "--data-dir=" + directory, "--sync=always")
    with testlib.Server(*options).wait_ready() as server, Resp(server.port) as c:
        fill(c)
        assert c.call("SET", "unchanged", bytes(max(SIZES))) == "OK"
        edit(c, 1)
        server.kill()
        server.program = old
        server.start()
        with Resp(server.port) as after:
            assert read(after) == [None] * len(KEYS) and after.call("STRLEN", "unchanged") == max(SIZES)


@contextlib.contextmanager
def scratch(_):
    with tempfile.TemporaryDirectory() as directory:
        os.chmod(directory, 0o777)
        yield directory


if __name__ == "__main__":
    testlib.tell([rollback_after_a_clean_stop, rollback_after_a_crash, beside_an_old_replica], testlib.arguments_of(__doc__), scratch, release.server("0.3.0"))
