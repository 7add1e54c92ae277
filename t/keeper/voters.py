#!/usr/bin/python3
"""The cluster keeps its quorum when a zone fails, and when any two of five nodes fail."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib
import voting
from forms import full_story


def status_text(cluster):
    node = next(node for node in cluster.nodes if node.alive())
    return testlib.run("-s", "127.0.0.1:%d" % node.port, "status", "--verbose", program=testlib.ringctl_path())[1]


@full_story
def a_zone_fails_and_returns(cluster, _):
    """The nodes are listed zone by zone. The first zone stays down until its voters have been replaced."""
    first, second, third = (cluster.nodes[i:i + 3] for i in (0, 3, 6))
    voting.power_off(*first)
    voting.wait_writable(second + third)
    testlib.wait_for(lambda: voting.own_stats(second[0])["voter_majority_zone"], "a zone that has taken over the seats")
    assert "has a majority of the voters" in status_text(cluster)
    voting.start(*first)
    voting.wait_healthy(cluster.nodes)
    voting.wait_stat(cluster.nodes, "voter_majority_zone", "")
    votes = cluster.ringctl("status")["votes"]
    assert len(votes["names"]) == 5 and "majority_zone" not in votes, votes
    assert "voters: " + ", ".join(votes["names"]) in status_text(cluster)
    voting.power_off(*second)
    voting.wait_writable(first + third)


def two_of_five_fail(cluster, _):
    voting.power_off(*cluster.nodes[:2])
    voting.wait_writable(cluster.nodes[2:])
    voting.wait_stat(cluster.nodes[2:], "voters_heard", 3)


def cluster_for(story):
    if story is two_of_five_fail:
        # Two replicas, so that every key still has a holder.
        return voting.Nodes(5, ["--replicas=2"], state=False)
    return voting.Nodes(9, zones="aaabbbccc", state=False)


if __name__ == "__main__":
    testlib.tell([a_zone_fails_and_returns, two_of_five_fail], testlib.arguments_of(__doc__), cluster_for)
