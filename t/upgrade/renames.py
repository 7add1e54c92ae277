#!/usr/bin/python3
"""Release 0.4.0 gets a copy of a renamed key as a replica, and loads renamed keys from a journal.

    renames.py [--only NAME]
"""

import os
import random
import sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), name) for name in ("", "../lib")]

import release
import testlib
from resp import Resp
from string_edits import scratch

BLOB = random.Random(1).randbytes(200000)
JOBS = [b"%01000d" % n for n in range(400)]
TAGS = ["{%d}" % n for n in range(8)]


def fill(c):
    for tag in TAGS:
        assert c.pipeline([("SET", tag + "a", BLOB), ("RPUSH", tag + "b", *JOBS)]) == ["OK", len(JOBS)]


def rename(c):
    for tag in TAGS:
        assert c.pipeline([("RENAME", tag + "a", tag + "blob"), ("RENAME", tag + "b", tag + "jobs")]) == ["OK", "OK"]


def check(server):
    with Resp(server.port) as c:
        for tag in TAGS:
            assert c.pipeline([("GET", tag + "blob"), ("LRANGE", tag + "jobs", 0, -1), ("EXISTS", tag + "a", tag + "b")]) == [BLOB, JOBS, 0]


def rollback_after_a_clean_stop(directory, _, old):
    """Also if the renames are from a process that has crashed."""
    with testlib.Server("-m", "64", "--data-dir=" + directory, "--sync=always").wait_ready() as server:
        with Resp(server.port) as c:
            fill(c)
            rename(c)
        server.kill()
        server.start()
        check(server)
        assert server.stop() == 0
        server.program = old
        server.start()
        check(server)


def beside_an_old_replica(_, __, old):
    """Each node has every key, and answers reads from its own copy."""
    with testlib.Cluster(3, ["-m", "64", "-t", "2", "--replicas=2", "--hash-tags", "--read-replicas"]) as cluster:
        cluster.wait_recovered()
        assert cluster.nodes[1].stop() == 0
        cluster.nodes[1].program = old
        cluster.nodes[1].start()
        cluster.wait_linked()
        cluster.wait_recovered()
        with Resp(cluster.nodes[0].port) as c:
            for step in fill, rename:
                step(c)
                testlib.wait_for(lambda: c.call("WAIT", 2, 1000) == 2, "both replicas")
        for node in cluster.nodes:
            check(node)


if __name__ == "__main__":
    testlib.tell([rollback_after_a_clean_stop, beside_an_old_replica], testlib.arguments_of(__doc__), scratch, release.server("0.4.0"))
