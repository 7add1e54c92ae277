#!/usr/bin/python3
"""A node with a small -m does not cost the other nodes their items, and the operator hears of it."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from forms import full_story  # noqa: E402

KEYS = [b"key:%d" % n for n in range(3000)]
OLD = b"o" * 10000
WARNING = "node n2 has too little memory"


def total(nodes, statistic):
    return sum(int(value) for node in nodes for name, value in node.stats("replication").items() if name.endswith(":" + statistic))


def await_background_resyncs(small):
    before = small.stats("replication")
    for name in "n0:checks", "n1:checks":
        testlib.wait_for(lambda: int(small.stats("replication")[name]) > int(before[name]), name)


def fill(cluster):
    cluster.wait_recovered()
    assert cluster.nodes[2].connect().ask(b"cache_memlimit 8\r\n") == b"OK\r\n"
    c = cluster.nodes[0].connect()
    for key in KEYS:
        c.send(b"set %s 0 0 %d noreply\r\n%s\r\n" % (key, len(OLD), OLD))
    assert c.ask(b"wait 1 60000\r\n") in (b"WAIT 1\r\n", b"WAIT 2\r\n")
    testlib.wait_for(lambda: total(cluster.nodes, "lag_operations") == 0, "replication")
    return c


def primaries_keep_their_items(cluster, c):
    lost = [key for key in KEYS if c.get(key) != OLD]
    primaries = {cluster.holders(key)[0] for key in lost[:20]}
    assert primaries == {"n2"}, "%d items of %s were lost" % (len(lost), primaries)


def resyncs_leave_evicted_copies_alone(cluster):
    await_background_resyncs(cluster.nodes[2])
    before = [total(cluster.nodes, name) for name in ("compared_sent", "comparisons")]
    await_background_resyncs(cluster.nodes[2])
    assert [total(cluster.nodes, name) for name in ("compared_sent", "comparisons")] == before


def the_small_node_is_named(cluster):
    for node in cluster.nodes[:2]:
        assert node.wait_output(WARNING).output().count("too little memory") == 1
    assert cluster.ringctl("status")["small_nodes"] == ["n2"]
    status = str(testlib.run("-s", "127.0.0.1:%d" % cluster.port, "status", program=testlib.ringctl_path()))
    assert WARNING in status and "Raise its -m" in status, status


def kept_items_do_not_outlive_later_writes(cluster, c):
    """The small node becomes the primary of keys that only the drained node still holds."""
    deleted, overwritten = KEYS[:200], KEYS[200:400]
    cluster.ringctl("failover", "n1")
    cluster.ringctl("wait")
    for key in deleted:
        assert c.ask(b"delete %s\r\n" % key) in (b"DELETED\r\n", b"NOT_FOUND\r\n")
    for key in overwritten:
        assert c.set(key, b"new") == b"STORED\r\n"
    cluster.ringctl("failover", "--back", "n1")
    cluster.wait_recovered()
    assert {c.get(key) for key in deleted} == {None}
    assert {c.get(key) for key in overwritten} <= {b"new", None}


def more_memory_restores_the_replicas(cluster):
    def unreplicated():
        return sum(node["own_items"] - node["copy_items"] for node in cluster.ringctl("status")["nodes"])

    small = cluster.nodes[2]
    differences = total([small], "differences")
    assert unreplicated() > 0
    assert small.connect().ask(b"cache_memlimit 64\r\n") == b"OK\r\n"
    testlib.wait_for(lambda: unreplicated() == 0, "a replica of each item")
    assert total([small], "differences") == differences
    assert cluster.ringctl("status")["small_nodes"] == []


@full_story
def a_resync_with_two_replicas_ends():
    """Each large node offers the small one the other's items. They were read, so none is declined."""
    with testlib.Cluster(3, ["-t", "1", "-m", "64", "--replicas=2"]) as cluster:
        c = fill(cluster)
        for _ in range(3):
            c.ask(b"".join(b"mg %s\r\n" % key for key in KEYS) + b"mn\r\n", b"MN\r\n")
        cluster.nodes[2].options += ["-m", "8"]
        cluster.nodes[2].restart()
        cluster.wait_recovered()
        primaries_keep_their_items(cluster, c)


def one_replica():
    with testlib.Cluster(3, ["-t", "2", "-m", "64", "--resync-interval=1"]) as cluster:
        c = fill(cluster)
        primaries_keep_their_items(cluster, c)
        resyncs_leave_evicted_copies_alone(cluster)
        the_small_node_is_named(cluster)
        kept_items_do_not_outlive_later_writes(cluster, c)
        more_memory_restores_the_replicas(cluster)


def main():
    arguments = testlib.arguments_of(__doc__)
    for story in one_replica, a_resync_with_two_replicas_ends:
        if testlib.is_selected(story, arguments):
            story()


if __name__ == "__main__":
    main()
