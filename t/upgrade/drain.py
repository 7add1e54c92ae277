#!/usr/bin/python3
"""`ringctl failover` waits for a pending resync. It neither refuses, nor moves keys to a node that lacks their items.

    drain.py [--only NAME]

The full form also runs nodes of release 0.1.0, which report their resyncs only on the client port.
"""

import os
import sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), name) for name in ("", "../membership")]

import growing
import release
import testlib
from forms import FULL
from growing import ringctl

OPTIONS = ["-m", "64", "-t", "2", "--replicas=1", "--peer-timeout=10000"]
# No node votes during an upgrade from 0.1.0. The rate makes a resync last; in 0.1.0 it is slow anyway.
MANUAL = ["--failover=off", "--refill-rate=1"]


def restart_drained(cluster):
    """Leaves n1 empty, at the beginning of its resync."""
    growing.fill(cluster)
    ringctl(cluster, "wait")
    ringctl(cluster, "failover", "n1")
    cluster.nodes[1].restart()


def expect_all_items(cluster):
    missing = growing.missing(cluster.nodes[2])
    assert missing == 0, "%d of %d items are missing" % (missing, growing.ITEMS)


def one_node_after_the_other(cluster, _):
    """Each change starts a resync, which looks like the first one while the upgraded node is a few seconds old."""
    growing.fill(cluster)
    cluster.nodes[0].program = testlib.ringcached_path()
    cluster.nodes[0].restart()
    ringctl(cluster, "wait")
    for name in ("n0", "n1", "n2"):
        ringctl(cluster, "failover", name)
        ringctl(cluster, "failover", "--back", name)
    expect_all_items(cluster)


def a_replica_is_empty(cluster, _):
    restart_drained(cluster)
    ringctl(cluster, "failover", "--back", "--force", "n1")
    ringctl(cluster, "failover", "n0")
    expect_all_items(cluster)


def the_drained_node_is_empty(cluster, _):
    restart_drained(cluster)
    ringctl(cluster, "failover", "--back", "n1")
    expect_all_items(cluster)


def main():
    arguments = testlib.arguments_of(__doc__)
    testlib.tell([a_replica_is_empty], arguments, lambda _: testlib.Cluster(3, OPTIONS + MANUAL))
    if FULL:
        old = release.server("0.1.0")
        growing.ITEMS = 5000
        stories = [one_node_after_the_other, a_replica_is_empty, the_drained_node_is_empty]
        testlib.tell(stories, arguments, lambda _: testlib.Cluster(3, OPTIONS, program=old))


if __name__ == "__main__":
    main()
