#!/usr/bin/python3
"""A durable cluster of release 0.5.0 is upgraded node by node, and rolled back, while its clients count.

With several primaries, writes get receipts only while all members are new, and the older release never shows one.
With a single primary, the receipts of the older release are freed after the upgrade.
"""

import concurrent.futures
import itertools
import os
import sys
import threading
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent))

import release
import restartable
import testlib
import voting
from forms import full_story
from resp import Resp

OPTIONS = ["--durable", "--data-dir={directory}", "-m", "64", "--failover-wait=20000"]
KEYS = ["count:%d" % n for n in range(30)]


def count(port, counts, over):
    with Resp(port) as c:
        while not over.is_set():
            assert c.pipeline([("INCR", key) for key in KEYS]) == [next(counts)] * len(KEYS)


def replace(cluster, node, program, counts):
    """A client of another node counts meanwhile."""
    over = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        client = pool.submit(count, next(other for other in cluster.nodes if other is not node).port, counts, over)
        try:
            restartable.stop(node)
            node.program = program
            voting.start(node)
            cluster.settle()
        finally:
            over.set()
    client.result()


def total(nodes, name):
    return sum(int(node.stats().get(name, 0)) for node in nodes)


def several_primaries():
    old, new, counts = release.server("0.5.0"), testlib.ringcached_path(), itertools.count(1)
    with restartable.Nodes(3, OPTIONS, program=old) as cluster:
        first, second, third = cluster.nodes
        for node in first, second:
            replace(cluster, node, new, counts)
        testlib.wait_for(lambda: total(cluster.nodes, "curr_items") == 2 * len(KEYS), "the keys and their replicas")
        assert total(cluster.nodes, "receipts_freed") == 0
        replace(cluster, third, new, counts)
        with Resp(first.port) as c:
            assert c.pipeline([("INCR", key) for key in KEYS]) == [next(counts)] * len(KEYS)
        testlib.wait_for(lambda: total(cluster.nodes, "receipts_freed") > 0, "receipts")
        replace(cluster, third, old, counts)
        testlib.wait_for(lambda: total(cluster.nodes, "curr_items") == 2 * len(KEYS), "no receipts")
        with Resp(third.port) as c:
            assert c.call("MGET", *KEYS) == [b"%d" % (next(counts) - 1)] * len(KEYS)
            assert c.call("DBSIZE") == len(KEYS) and b"db1023" not in c.call("INFO", "keyspace")
        cluster.ringctl("wait")


@full_story
def one_primary():
    job = os.urandom(500000)
    with restartable.Nodes(3, ["--profile=redis", *OPTIONS], program=release.server("0.5.0")) as cluster:
        primary, replica, third = cluster.nodes
        with Resp(third.port) as c:
            assert c.call("RPUSH", "jobs", job) == 1 and c.call("RPOP", "jobs") == job
        for node in third, replica, primary:
            assert int(primary.stats()["bytes"]) > len(job) or node is primary
            restartable.stop(node)
            node.program = testlib.ringcached_path()
            voting.start(node)
            cluster.settle()
        testlib.wait_for(lambda: total(cluster.nodes, "bytes") < len(job), "free memory")


if __name__ == "__main__":
    voting.run([several_primaries, one_primary], __doc__)
