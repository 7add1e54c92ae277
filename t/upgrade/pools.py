#!/usr/bin/python3
"""Pools and nodes of release 0.2.0 never meet: in a rolling upgrade, after a full restart, and in a rollback."""

import sys
import tempfile
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[1] / name) for name in ("upgrade", "pools")]

import release
from pooling import ask, converge, ringctl, testlib

OLD = release.programs("0.2.0") + "/ringcached"
POOL = "a,prefix=a"


def replace(node, program):
    node.kill()
    node.program = program
    node.launch()


with tempfile.TemporaryDirectory(prefix="ringcache-") as directory:
    secret, ports = testlib.Secret(), testlib.free_ports(4)
    common = ["-t", "1", "--failover=off", "--peers=n0=127.0.0.1:%d/%d,n1=127.0.0.1:%d/%d" % tuple(ports), "--secret=" + secret.name]
    new = testlib.Node(ports[0], [*common, "--node=n0", "--pool=" + POOL, "--state-dir=" + directory])
    other = testlib.Node(ports[2], [*common, "--node=n1"], program=OLD)
    with testlib.Cluster.of([new, other]) as cluster:
        cluster.wait()
        new.wait_output("the pool options are not in effect yet: node n1 runs a release before 0.3.0")
        converge([new])
        assert "node n1 runs a release before 0.3.0" in ringctl(new, "pools", "set", "b", "--prefix=b", status=1)
        assert "too old" in ringctl(other, "pools", "list", status=1)

        replace(other, new.program)
        converge([new, other.wait_serving()], POOL)
        testlib.wait_for_reply(lambda: ask(new, "set a").encode(), b"OK", "a saved table")
        assert "ringctl pools remove" in ringctl(new, "-S", secret.name, "downgrade", status=1)

        new.kill()
        replace(other, OLD)
        new.start()
        new.wait_output("ringctl downgrade")
        assert new.stats("cluster")["upgrade_phase"] == "marked"

        replace(other, new.program)
        converge([new, other.wait_serving()], POOL)
        testlib.wait_for_reply(lambda: ask(new, "remove a").encode(), b"OK", "the removal")
        converge(cluster.nodes)
        ringctl(new, "-S", secret.name, "downgrade")
        assert "being rolled back" in ask(new, "set " + POOL)
        replace(other, OLD)
        cluster.wait()
        cluster.wait_linked()
