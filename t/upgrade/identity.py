#!/usr/bin/env python3
"""A durable cluster of release 0.4.0 gets an identity when all nodes are upgraded, and can roll back."""

import os
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import release  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from forms import full_story  # noqa: E402
from volumes import Nodes, identity_of  # noqa: E402

OLD, NEW = release.server("0.4.0"), testlib.ringcached_path()


def start_as(cluster, *programs):
    for node, program in zip(cluster.nodes, programs):
        node.program = program
    voting.start(*cluster.nodes)
    cluster.expect_warm()


def replace(cluster, node, program):
    voting.stop(node)
    node.program = program
    voting.start(node)
    cluster.expect_all()


def upgrade_and_roll_back():
    with Nodes(3, program=OLD) as cluster:
        a, b, c = cluster.nodes
        cluster.crash()
        start_as(cluster, NEW, NEW, OLD)
        assert identity_of(a) == identity_of(b) == "none"
        replace(cluster, c, NEW)
        identity = cluster.identity()
        cluster.wait_for_notes()
        cluster.crash()
        start_as(cluster, OLD, OLD, OLD)
        cluster.change()
        cluster.crash()
        start_as(cluster, NEW, NEW, NEW)
        cluster.expect_recovery(identity)


@full_story
def votes_are_lost_during_a_rollback():
    """Release 0.4.0 then draws another number. The first node bootstraps the voters."""
    with Nodes(3) as cluster:
        a = cluster.nodes[0]
        replace(cluster, a, OLD)
        cluster.crash()
        for path in Path(cluster.folder.name).rglob("voter-*"):
            path.unlink()
        start_as(cluster, OLD, NEW, NEW)
        for node in reversed(cluster.nodes):
            replace(cluster, node, NEW)
        real = cluster.identity()
        cluster.wait_for_notes()
        cluster.crash()
        interim = cluster.start_unmounted()
        voting.stop(a)
        cluster.mount(a)
        cluster.expect_refusal(a.options, real, interim)


if __name__ == "__main__":
    voting.run([upgrade_and_roll_back, votes_are_lost_during_a_rollback], __doc__)
