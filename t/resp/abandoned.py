#!/usr/bin/python3
"""A node that has hung drops the writes that its Cluster and Sentinel clients have given up, and answers those that still wait."""

import os
import pathlib
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib
import voting
from redis_nodes import RedisNodes
from resp import Resp


def is_stopped(pid):
    """A signal takes a moment to stop all threads."""
    return all(path.read_text().rsplit(") ", 1)[1][0] == "T" for path in pathlib.Path("/proc/%d/task" % pid).glob("*/stat"))


def old_writes_do_not_undo_later_ones():
    with RedisNodes(3, ["--placement=single"]) as cluster:
        hung, other = cluster.nodes[:2]
        ports = hung.port, cluster.redis_ports[0].cluster
        early = [Resp(port) for port in ports]
        patient = Resp(hung.port)
        assert [c.call("SET", "patient", 1) for c in (*early, patient)] == ["OK"] * 3
        assert patient.call("WAIT", 1, 0) == 1
        with voting.paused(hung.pid):
            testlib.wait_for(lambda: is_stopped(hung.pid), "the hang")
            for n, c in enumerate([*early, *map(Resp, ports)]):
                c.send("SET", n, "old")
                c.send("INCR", "count")
                c.close()
            patient.send("INCR", "patient")
            with Resp(other.port) as c:
                testlib.wait_for(lambda: c.call("MSET", *(word for n in range(4) for word in (n, "new"))) == "OK", "a failover")
        assert patient.read() == 2
        voting.wait_healthy(cluster.nodes)
        values = patient.call("MGET", 0, 1, 2, 3, "count")
        assert values == [b"new"] * 4 + [None], values


if __name__ == "__main__":
    voting.run([old_writes_do_not_undo_later_ones], __doc__)
