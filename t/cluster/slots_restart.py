#!/usr/bin/python3
"""A rolling restart cannot take a cache to --ring=slots or away from it, nor change the ring of a cluster without
automatic failover: the first node stops, and says why."""

import os
import signal
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import restartable  # noqa: E402
import voting  # noqa: E402


def try_restart(before, after, *options):
    with restartable.Nodes(3, ["--ring=" + before, *options]) as cluster:
        voting.stop(node := cluster.nodes[2])
        voting.set_option(node, "--ring", after)
        node.launch()
        assert node.wait() != 0 and "bootstrapped with the ring " + before in node.output(), node.output()
        voting.set_option(node, "--ring", before)
        voting.start(node)
        cluster.settle()


def the_state_directory_has_the_ring():
    try_restart("native", "slots", "--state-dir={directory}")


def the_peers_have_the_ring():
    try_restart("slots", "native")


def without_failover():
    """The peers refuse the node's links, so it would serve keys beside their primaries."""
    with restartable.Nodes(3, ["--failover=off"]) as cluster:
        a, b, c = cluster.nodes
        voting.stop(c, how=signal.SIGKILL)
        options = list(c.options)
        for option in "--ring=ketama100", "--ring-points=7", "--hash-tags":
            c.options = [*options, option]
            c.launch()
            assert c.wait() == os.EX_CONFIG and "running nodes have the ring native" in c.output(), c.output()
        a.process.send_signal(signal.SIGSTOP)
        c.start()
        a.process.send_signal(signal.SIGCONT)
        assert c.wait() == os.EX_CONFIG and "running nodes have the ring native" in c.output(), c.output()
        voting.stop(a, b, how=signal.SIGKILL)
        a.options.append("--hash-tags")
        b.options.append("--hash-tags")
        voting.start(a, b, c)
        restartable.write(a, restartable.KEYS, b"new")


def the_wrong_node_starts_first():
    """It does not keep the others from starting."""
    with restartable.Nodes(3, ["--failover=off"]) as cluster:
        a, b, c = cluster.nodes
        voting.stop(a, b, c, how=signal.SIGKILL)
        c.options.append("--hash-tags")
        voting.start(c)
        voting.start(a, b)
        voting.stop(c, how=signal.SIGKILL)
        c.options.pop()
        voting.start(c)
        restartable.write(a, restartable.KEYS, b"new")


voting.run([the_state_directory_has_the_ring, the_peers_have_the_ring, without_failover, the_wrong_node_starts_first], __doc__)
