#!/usr/bin/python3
"""A rolling restart cannot take a cache to --ring=slots or away from it: the first node stops, and says why."""

import os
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


voting.run([the_state_directory_has_the_ring, the_peers_have_the_ring], __doc__)
