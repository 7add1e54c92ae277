#!/usr/bin/python3
"""A cluster with --ring=slots rejects nodes of earlier releases, which would place keys by another ring."""

import release
import testlib
import voting

with testlib.Cluster(3, ["-m", "64", "-t", "1", "--ring=slots"]) as cluster:
    first, second, old = cluster.nodes
    for version in "0.3.0", "0.2.0":
        voting.stop(old)
        old.program = release.server(version)
        old.launch()
        assert old.wait() != 0 and "slots" in old.output(), old.output()
        old.options.remove("--ring=slots")
        old.launch()
        old.wait_output("--ring")
        first.wait_output("has a different ring")
        assert first.stats("cluster")["n2:state"] == "unreachable"
        voting.wait_writable([first, second])
        old.options.append("--ring=slots")
    status, text = testlib.run("-s", "127.0.0.1:%d" % first.port, "-S", cluster.secret.name, "downgrade", program=testlib.ringctl_path())
    assert status != 0 and "cannot be a member of a cluster with --ring=slots" in text, text
