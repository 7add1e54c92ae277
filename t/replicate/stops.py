#!/usr/bin/env python3
"""Nodes stop and restart while a client writes, without waiting for each other. No confirmed item is lost."""

import contextlib
import itertools
import os
import signal
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import etcd  # noqa: E402
import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from forms import full_story, sized  # noqa: E402
from journaled import DATA_DIR, acknowledge  # noqa: E402

ALWAYS, SYNC_REPLICAS = [DATA_DIR, "--sync=always"], ["--sync-replicas=1"]
KEYS = [b"item:%d" % n for n in range(sized(6000, 30000))]
VALUE = b"v" * 100
# With these, three nodes are three quarters full.
MANY_KEYS, LARGE_VALUE = [b"item:%d" % n for n in range(16500)], b"v" * 1000


def fill(node, keys=KEYS, value=VALUE):
    for at in range(0, len(keys), 500):
        acknowledge(node, restartable.sets(keys[at:at + 500], value), {b"STORED\r\n"})


def count_lost(node, keys, value):
    def read(some):
        found = restartable.read(node, some)
        return restartable.ERROR not in found and found
    return len(keys) - sum(testlib.wait_for(lambda: read(keys[at:at + 500]), "reads")[value] for at in range(0, len(keys), 500))


def expect_all(node, keys=KEYS, value=VALUE):
    lost = count_lost(node, keys, value)
    assert lost == 0, "%d of %d items are lost" % (lost, len(keys))


@contextlib.contextmanager
def writes(cluster):
    """A client at each node writes other keys, which starts a re-replication when a node stops. Yields the replies."""
    done, replies, numbers = threading.Event(), [], itertools.count()

    def write(node):
        while not done.wait(0.03):
            with contextlib.suppress(OSError, EOFError), node.connect() as c:
                replies.append(c.set(b"other:%d" % next(numbers), b"x"))
    threads = [threading.Thread(target=write, args=(node,)) for node in cluster.nodes]
    for thread in threads:
        thread.start()
    try:
        yield replies
    finally:
        done.set()
        for thread in threads:
            thread.join()


def is_re_replicated(node):
    return any("+" in entry for entry in voting.topology(node)[1])


def stop_in_turn(cluster, how=signal.SIGTERM):
    with writes(cluster):
        for node in cluster.nodes:
            node.process.send_signal(how)
            node.process.wait(testlib.PATIENCE)
            time.sleep(0.3)


def restart_all(count, options, how=signal.SIGTERM):
    with restartable.Nodes(count, [*options, "--refill-rate=1m"]) as cluster:
        fill(cluster.nodes[0])
        stop_in_turn(cluster, how)
        voting.start(*cluster.nodes)
        cluster.settle()
        expect_all(cluster.nodes[0])


def nodes_stop_in_turn():
    restart_all(3, ALWAYS)


@full_story
def other_clusters_stop_in_turn():
    restart_all(3, [DATA_DIR, *SYNC_REPLICAS])
    restart_all(3, [restartable.MEMORY_FILE, *SYNC_REPLICAS])
    restart_all(5, ALWAYS)
    restart_all(5, ALWAYS, signal.SIGKILL)
    with etcd.Etcd() as coordinator:
        restart_all(3, [*ALWAYS, "--authority=" + coordinator.authority()])


@full_story
def the_last_node_starts_late():
    with restartable.Nodes(3, ALWAYS) as cluster:
        a, b, c = cluster.nodes
        fill(cluster.nodes[0])
        held = [key for key in KEYS[:150] if b.name in cluster.holders(key)]
        stop_in_turn(cluster)
        voting.start(a, b)
        testlib.wait_for(lambda: c.name in restartable.drained(b), "the end of --recover-wait")
        voting.start(c)
        cluster.settle()
        expect_all(a, held)


@full_story
def a_rolling_restart_does_not_wait():
    with restartable.Nodes(3, ALWAYS) as cluster:
        fill(cluster.nodes[0])
        for pause, how in itertools.product((0, 0.3), (signal.SIGTERM, signal.SIGKILL)):
            with writes(cluster):
                for node in cluster.nodes:
                    node.process.send_signal(how)
                    node.process.wait(testlib.PATIENCE)
                    time.sleep(pause)
                    node.launch()
                    node.wait_started()
            cluster.nodes[-1].wait_serving()
            cluster.settle()
            expect_all(cluster.nodes[0])


@full_story
def a_second_stop_waits_for_the_copy():
    with restartable.Nodes(5, [*SYNC_REPLICAS, "--refill-rate=128k"]) as cluster:
        a, b, c = cluster.nodes[:3]
        fill(cluster.nodes[0])
        with writes(cluster):
            restartable.stop(a)
            testlib.wait_for(lambda: is_re_replicated(b), "a re-replication")
            restartable.stop(b)
        expect_all(c)


def restart_in_a_full_cluster(options):
    keys, value = MANY_KEYS, LARGE_VALUE
    with restartable.Nodes(3, [*SYNC_REPLICAS, *options]) as cluster:
        a, b, _ = cluster.nodes
        fill(cluster.nodes[0], keys, value)
        with writes(cluster) as replies:
            restartable.stop(a)
            testlib.wait_for(lambda: is_re_replicated(b), "a re-replication")
            replies.clear()
            testlib.wait_for(lambda: replies.count(b"STORED\r\n") > 60, lambda: "confirmed writes: %s" % set(replies))
            fill(b, keys[:100], value)
            voting.start(a)
            testlib.wait_for(lambda: not is_re_replicated(b), "the end of the re-replication")
        cluster.settle()
        expect_all(a, keys, value)
        assert not any(b"memory" in reply for reply in replies), set(replies)


def a_short_absence_evicts_nothing():
    restart_in_a_full_cluster([])


@full_story
def a_short_absence_refuses_nothing():
    restart_in_a_full_cluster(["-M"])


@full_story
def a_learner_without_room_gets_no_keys():
    with etcd.Etcd() as coordinator, restartable.Nodes(3, [*ALWAYS, "-M", "--authority=" + coordinator.authority()]) as cluster:
        fill(cluster.nodes[0], MANY_KEYS, LARGE_VALUE)
        stop_in_turn(cluster)
        voting.start(*cluster.nodes)
        cluster.settle()
        expect_all(cluster.nodes[0], MANY_KEYS, LARGE_VALUE)


@full_story
def a_crash_beside_a_learner_loses_nothing_silently():
    for options in ALWAYS, [DATA_DIR, *SYNC_REPLICAS]:
        with restartable.Nodes(3, [*options, "--refill-rate=64k"]) as cluster:
            a, b, c = cluster.nodes
            fill(a, KEYS[:6000])
            with writes(cluster):
                restartable.stop(a)
                testlib.wait_for(lambda: restartable.peer_stat(c, b, "learning") == 1, "a learner")
                fill(b, restartable.KEYS)
                voting.stop(b, how=signal.SIGKILL)
            voting.start(b)
            lost = count_lost(c, KEYS[:6000], VALUE)
            print("  %d items are lost" % lost)
            if lost > 0:
                assert options != ALWAYS
                testlib.wait_for(lambda: "(discarded)" in b.output(), "a report of the loss")
            voting.power_off(b)


@full_story
def a_deferred_copy_begins_after_replace_after():
    with restartable.Nodes(3, [*SYNC_REPLICAS, "--replace-after=3"]) as cluster:
        a, b, c = cluster.nodes
        fill(cluster.nodes[0], MANY_KEYS, LARGE_VALUE)
        with writes(cluster):
            restartable.stop(a)
            testlib.wait_for(lambda: restartable.peer_stat(b, c, "learning") == 1, "a learner")
            testlib.wait_for(lambda: restartable.peer_stat(b, c, "learning") == 0, "a complete holder")
        assert "copies only new writes" in b.output()


if __name__ == "__main__":
    voting.run([nodes_stop_in_turn, other_clusters_stop_in_turn, the_last_node_starts_late, a_rolling_restart_does_not_wait,
                a_second_stop_waits_for_the_copy, a_short_absence_evicts_nothing, a_short_absence_refuses_nothing,
                a_learner_without_room_gets_no_keys, a_crash_beside_a_learner_loses_nothing_silently,
                a_deferred_copy_begins_after_replace_after], __doc__)
