#!/usr/bin/python3
"""MONITOR, CLIENT PAUSE, SAVE and --consistent are refused while they would miss a node or a sidecar of release 0.3.0."""

import release
import restartable
import testlib
from resp import Resp
from ringctl_runner import run_ringctl

OLD = release.server("0.3.0")
PAUSE = ("CLIENT", "PAUSE", 1, "WRITE")
BACKUP = ("backup", "--consistent", "-")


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
        assert "n1: the node is too old for --consistent" in run_ringctl(*BACKUP, at=first.port, status=1).stderr
        upgrade(second)
        cluster.wait_linked()
        with sidecar_of(cluster, OLD):
            for command in PAUSE, ("MONITOR",):
                assert "a sidecar runs a release before 0.4.0" in (reply := c.call(*command)), reply
            assert "a sidecar runs a release before 0.4.0" in run_ringctl(*BACKUP, at=first.port, status=1).stderr
        with sidecar_of(cluster, None):
            testlib.wait_for(lambda: c.call(*PAUSE) == "OK", "a pause")
            backup = run_ringctl(*BACKUP, at=first.port).raw_stdout
    for version in "0.3.0", "0.4.0", "0.5.0":
        old_ringctl = release.programs(version) + "/ringctl/ringctl"
        assert "is intact" in run_ringctl("restore", "--dry-run", "-", at=first.port, program=old_ringctl, input=backup).stdout
