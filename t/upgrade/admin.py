#!/usr/bin/python3
"""MONITOR, CLIENT PAUSE and SAVE are refused while they would miss a node or a sidecar of release 0.3.0."""

import release
import restartable
import testlib
from resp import Resp

OLD = release.server("0.3.0")
PAUSE = ("CLIENT", "PAUSE", 1, "WRITE")


def upgrade(node):
    node.stop()
    node.program = testlib.ringcached_path()
    node.start()


def sidecar_of(cluster, program):
    sidecar = testlib.Server("--sidecar", "--join=" + cluster.addresses["n0"], "--secret=" + cluster.secret.name, program=program)
    testlib.wait_for(lambda: sidecar.stats("sidecar")["reachable_nodes"] == "2", "the links of the sidecar")
    return sidecar


with restartable.Nodes(2, program=OLD) as cluster:
    first, second = cluster.nodes
    upgrade(first)
    cluster.wait_linked()
    with Resp(first.port) as c:
        for command in ("MONITOR",), PAUSE, ("SAVE",):
            assert "node n1 runs a release before 0.4.0" in (reply := c.call(*command)), reply
        assert c.call("CLIENT", "UNPAUSE") == "OK"
        upgrade(second)
        cluster.wait_linked()
        with sidecar_of(cluster, OLD):
            for command in PAUSE, ("MONITOR",):
                assert "a sidecar runs a release before 0.4.0" in (reply := c.call(*command)), reply
        with sidecar_of(cluster, None):
            testlib.wait_for(lambda: c.call(*PAUSE) == "OK", "a pause")
