#!/usr/bin/python3
"""Cluster-wide settings beside nodes of release 0.3.0: in a rolling upgrade, and in a rollback."""

import sys
import tempfile
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[1] / name) for name in ("upgrade", "pools")]

import release
import pooling
from configuring import change, config, converge, testlib, values

OLD = release.programs("0.3.0") + "/ringcached"


def replace(node, program):
    node.stop()
    node.program = program
    node.start()


def change_pools(node, words):
    testlib.wait_for_reply(lambda: pooling.ask(node, words).encode(), b"OK", words)


with tempfile.TemporaryDirectory(prefix="ringcache-") as directory:
    secret, ports = testlib.Secret(), testlib.free_ports(4)
    common = ["-t", "1", "--failover=off", "--peers=n0=127.0.0.1:%d/%d,n1=127.0.0.1:%d/%d" % tuple(ports), "--secret=" + secret.name]
    new = testlib.Node(ports[0], [*common, "--node=n0", "--state-dir=" + directory])
    other = testlib.Node(ports[2], [*common, "--node=n1", "--data-dir=%s/n1" % directory], program=OLD)
    with testlib.Cluster.of([new, other]) as cluster:
        cluster.wait()
        assert "node n1 runs a release before 0.4.0" in config(new, "set", "conn-limit", "300", status=1)
        assert "too old" in config(other, "set", "conn-limit", "300", status=1)
        assert "before 0.4.0" in config(new, "diff", status=7)
        change_pools(new, "set a prefix=a")
        pooling.converge(cluster.nodes, "a,prefix=a")

        replace(other, new.program)
        cluster.wait_linked()
        change(other, "set", "conn-limit", "300")
        converge(cluster.nodes, conn_limit="300")

        # The old release loads the pools, and its proposal leaves the settings alone.
        replace(other, OLD)
        assert values(other, "conn-limit") == ["1024"] and "ignoring the saved" not in other.output()
        change_pools(other, "set a ttl=1h")
        pooling.converge(cluster.nodes, "a,prefix=a,ttl=1h")
        replace(new, new.program)
        assert values(new, "conn-limit") == ["300"]

        for saved in Path(directory).glob("n1/settings-*"):
            saved.unlink()
        replace(other, new.program)
        converge(cluster.nodes, conn_limit="300")
