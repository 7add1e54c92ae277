#!/usr/bin/python3
"""The background resync (--resync-interval) repairs and counts silent differences, and finds none in a healthy cluster.

    background_resync.py [--only NAME]
"""

import os
import random
import signal
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import restartable
import testlib
import voting
from forms import full_story
from restartable import KEYS, delete, expect, peer_stat, pipeline, sets, write

EVERY_SECOND = "--resync-interval=1"
LARGE = b"n" * 20000


def total(cluster, name):
    return sum(value for stat, value in cluster.stats("replication").items() if stat.endswith(":" + name))


def fewest_checks(cluster):
    return min(peer_stat(a, b, "checks") for a in cluster.nodes for b in cluster.nodes if a.name < b.name)


def wait_replicated(cluster):
    """Until every write has arrived and no other resync is due, which would repair items without counting them."""
    testlib.wait_for(lambda: total(cluster, "lag_operations") == total(cluster, "due_us") == 0, "replication to catch up")


@full_story
def a_healthy_cluster_has_no_differences():
    chance = random.Random(1)
    with restartable.Nodes(3, [EVERY_SECOND]) as cluster:
        def load_and_check():
            for node in cluster.nodes:
                write(node, chance.sample(KEYS, 100), b"%d" % chance.getrandbits(32), exptime=chance.choice([0, 0, 1, 2, -1]), replicas=0)
                write(node, [b"once:%d" % chance.getrandbits(32) for _ in range(20)], b"x", exptime=1, replicas=0)
                delete(node, chance.sample(KEYS, 30), replicas=0)
            cluster.ringctl("status", "--check")
            return fewest_checks(cluster) >= 4
        testlib.wait_for(load_and_check, "four checks of each pair of nodes")
        assert total(cluster, "differences") == 0, cluster.stats("replication")


def refused_items_are_repaired():
    """With -M and no memory ceiling, a full replica refuses items. Nothing but the background resync sends them again when it has room."""
    with restartable.Nodes(3, [EVERY_SECOND, "-M", "-L", "-m", "64"], own_options={1: ["-m", "4"]}) as cluster:
        primary, small, third = cluster.nodes
        keys, fillers = cluster.keys_of(primary, small), [b"filler:%d" % n for n in range(900)]
        with primary.connect() as c:
            pipeline(c, sets(fillers, LARGE))
        wait_replicated(cluster)
        refused = peer_stat(small, primary, "refused")
        write(primary, keys, LARGE, replicas=0)
        testlib.wait_for(lambda: peer_stat(small, primary, "refused") >= refused + len(keys), "the replica to refuse the items")
        wait_replicated(cluster)
        # A round that began before the writes would repair them without counting them.
        checks = fewest_checks(cluster)
        testlib.wait_for(lambda: fewest_checks(cluster) > checks, "the end of the running checks")
        delete(primary, fillers, replicas=0)
        checks = fewest_checks(cluster)
        testlib.wait_for(lambda: fewest_checks(cluster) >= checks + 3, "three more checks")
        differences = total(cluster, "differences")
        assert peer_stat(small, primary, "differences") >= len(keys), (len(keys), small.stats("replication"))
        testlib.wait_for(lambda: fewest_checks(cluster) >= checks + 5, "two more checks")
        assert total(cluster, "differences") == differences
        cluster.ringctl("status", "--check")
        voting.stop(primary, how=signal.SIGKILL)
        restartable.wait_failover([small, third], primary)
        expect([small, third], keys, {LARGE})


@full_story
def writes_on_their_way_are_repaired():
    """At its ceiling, a replica refuses the writes that were on their way. It gets them again when it has room."""
    with restartable.Nodes(3, [EVERY_SECOND, "-M", "-m", "64", "--hash-tags"], own_options={1: ["-m", "4", "--memory-ceiling=4"]}) as cluster:
        primary, small, third = cluster.nodes
        tag = cluster.key_of(primary, small)
        keys = [b"{%s}%d" % (tag, n) for n in range(500)]
        with primary.connect() as c:
            keys = [key for key, reply in zip(keys, pipeline(c, sets(keys, LARGE))) if reply == b"STORED\r\n"]
        testlib.wait_for(lambda: peer_stat(small, primary, "refused") > 0, "the replica to refuse items")
        assert small.connect().ask(b"cache_memlimit 64\r\n") == b"OK\r\n"
        testlib.wait_for(lambda: int(small.stats()["curr_items"]) == len(keys), "the refused items")
        voting.stop(primary, how=signal.SIGKILL)
        restartable.wait_failover([small, third], primary)
        expect([small, third], keys, {LARGE})


if __name__ == "__main__":
    voting.run([a_healthy_cluster_has_no_differences, refused_items_are_repaired, writes_on_their_way_are_repaired], __doc__)
