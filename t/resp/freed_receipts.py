#!/usr/bin/python3
"""Receipts take memory only while a node can ask for them."""

import contextlib
import os
import pathlib
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "lib"))
import preload
import restartable
import testlib
import voting
from disks import Disk
from forms import full_story, sized
from journaled import DATA_DIR
from resp import Error, Resp

SHARDED = ["--durable", "-m", "64", DATA_DIR, "--failover-wait=20000"]
QUEUE = ["--profile=redis", *SHARDED]
JOB = os.urandom(500000)


@contextlib.contextmanager
def three_nodes(options):
    """Yields the cluster, a key, and its primary, replica and third node."""
    with restartable.Nodes(3, options) as cluster:
        testlib.wait_for(lambda: all(" durable/" in node.stats("node")["topology"] for node in cluster.nodes), "durable mode")
        yield cluster, cluster.key_of(*cluster.nodes[:2]), *cluster.nodes


def stored(node):
    return int(node.stats()["bytes"])


def expect_freed(*nodes):
    testlib.wait_for(lambda: all(stored(node) < len(JOB) for node in nodes), lambda: "free memory: %s" % list(map(stored, nodes)))


@contextlib.contextmanager
def pops_under_way(cluster, key, primary, workers):
    """Some of the WORKERS have popped their jobs, and wait for the primary's disk."""
    with Resp(primary.port) as c:
        for count in range(len(workers)):
            assert c.call("LPUSH", key, JOB) == count + 1
        with Disk("%s/%s/data" % (cluster.folder.name, primary.name)).hanging():
            for worker in workers:
                worker.send("BRPOP", key, 0)
            testlib.wait_for(lambda: c.call("LLEN", key) < len(workers) - 1, "two pops")
            yield


@contextlib.contextmanager
def workers_of(node, count=10):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(Resp(node.port)) for _ in range(count)]


def delivered_jobs_are_freed(options=QUEUE):
    with three_nodes(options) as (_, key, primary, replica, third), workers_of(third, 41) as (c, *workers):
        # All jobs together are larger than the memory.
        for _ in range(sized(4, 20)):
            for worker in workers:
                worker.send("BRPOP", key, 0)
            assert all(isinstance(c.call("LPUSH", key, JOB), int) for _ in workers)
            assert all(worker.read() == [key, JOB] for worker in workers)
        expect_freed(primary, replica)
        testlib.wait_for(lambda: all(node.stats()["curr_items"] == "0" for node in (primary, replica)), "no items")
        assert int(primary.stats()["receipts_freed"]) > 0


@full_story
def a_receipt_for_each_key_is_freed():
    """Without prompt passes, these receipts would need more memory than the nodes have."""
    with three_nodes([*SHARDED, "-m", "8"]) as (cluster, *_), Resp(cluster.nodes[0].port) as c:
        for first in range(0, sized(60000, 600000), 2000):
            assert set(c.pipeline([("DEL", key) for key in range(first, first + 2000)])) == {0}
            assert c.call("INCR", "n") == 1 + first // 2000
            assert max(map(stored, cluster.nodes)) < 4 << 20
        testlib.wait_for(lambda: sum(int(node.stats()["curr_items"]) for node in cluster.nodes) == 2, "no receipts")
        a_refused_write_has_no_receipt(cluster, c)


def a_refused_write_has_no_receipt(cluster, c):
    """It would take memory from the reserve of a full node."""
    keys = ["full:%d" % n for n in range(54)]
    assert set(c.pipeline([("SET", key, JOB[:100000]) for key in keys])) == {"OK"}
    cluster.run_ringctl("config", "set", "memory-limit", "2")
    testlib.wait_for(lambda: all(isinstance(reply, Error) for reply in c.pipeline([("APPEND", key, 1) for key in keys])), "full nodes")
    before = [node.stats()["total_items"] for node in cluster.nodes]
    assert all(reply.startswith("OOM") for reply in c.pipeline([("APPEND", key, 1) for key in keys]))
    assert [node.stats()["total_items"] for node in cluster.nodes] == before


def drain(port, key):
    with Resp(port) as c:
        testlib.wait_for(lambda: c.call("DEL", key) in (0, 1), "a delete")


@full_story
def a_stop_frees_receipts(options=QUEUE):
    with three_nodes(options) as (cluster, key, primary, replica, third):
        with workers_of(third) as workers, pops_under_way(cluster, key, primary, workers):
            voting.stop(third)
        drain(primary.port, key)
        expect_freed(primary, replica)


def a_restart_frees_receipts(options=SHARDED):
    """Until then the node might only be partitioned. The receipts come from the journals."""
    with three_nodes(options) as (cluster, key, primary, replica, third):
        with workers_of(third) as workers, pops_under_way(cluster, key, primary, workers):
            third.kill()
        drain(primary.port, key)
        assert stored(primary) > len(JOB)
        voting.power_off(primary, replica)
        voting.start(*cluster.nodes)
        cluster.settle()
        expect_freed(*cluster.nodes)


@full_story
def a_paused_node_keeps_its_receipts():
    with three_nodes(SHARDED) as (cluster, key, primary, _, third), workers_of(third) as workers:
        with contextlib.ExitStack() as pause:
            with pops_under_way(cluster, key, primary, workers):
                pause.enter_context(voting.paused(third.pid))
                restartable.wait_failover(cluster.nodes[:2], third)
                time.sleep(3)  # several passes, and longer than the links last
        assert all(worker.read() == [key, JOB] for worker in workers)
        expect_freed(*cluster.nodes)


@full_story
def the_other_placements():
    delivered_jobs_are_freed(SHARDED)
    a_stop_frees_receipts(SHARDED)
    a_restart_frees_receipts(QUEUE)


with preload.library("failing_disk"):
    voting.run([delivered_jobs_are_freed, a_receipt_for_each_key_is_freed, a_stop_frees_receipts, a_restart_frees_receipts,
                a_paused_node_keeps_its_receipts, the_other_placements], __doc__)
