#!/usr/bin/python3
"""Acknowledged writes survive a replica without memory, a replica that missed them, and a node with a forgotten topology.

    kept_writes.py [--only NAME]
"""

import os
import signal
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import restartable
import testlib
import voting
from forms import full_story
from resp import Resp
from restartable import ERROR, KEYS, delete, expect, peer_stat, pipeline, read, sets, wait_failover, write

LARGE = b"n" * 20000


def with_psync(client, key):
    return client.ask(b"ms %s %d Psync=1\r\n%s\r\n" % (key, len(LARGE), LARGE)) == b"HD\r\n"


def with_wait(client, key):
    return (client.set(key, LARGE), client.ask(b"wait 1 100\r\n")) == (b"STORED\r\n", b"WAIT 1\r\n")


def a_replica_is_full(is_replicated):
    """With -M, the small node has no room for the new values. No wait may succeed for them, and the old values must go."""
    with restartable.Nodes(3, ["-M", "-m", "64"], own_options={1: ["-m", "4", "--memory-ceiling=4"]}) as cluster:
        primary, small, third = cluster.nodes
        keys = cluster.keys_of(primary, among=KEYS[:60])
        write(primary, keys, b"old")
        with primary.connect() as c:
            replies = pipeline(c, sets([b"filler:%d" % n for n in range(900)], LARGE))
            assert any(reply.startswith(b"SERVER_ERROR out of memory") for reply in replies)
        confirmed = []
        for key in keys:
            with primary.connect() as c:
                confirmed += [key] if is_replicated(c, key) else []
        testlib.wait_for(lambda: peer_stat(primary, small, "lag_operations") == 0, "the deletes of refused values to arrive")
        voting.stop(primary, how=signal.SIGKILL)
        wait_failover([small, third], primary)
        expect([small, third], keys, {LARGE, None})
        expect([small, third], confirmed, {LARGE})
        assert 0 < len(confirmed) < len(keys)


def a_refusal_for_a_full_replica_deletes_the_previous_value():
    with restartable.Nodes(3, ["-M", "-m", "64"], own_options={1: ["-m", "4", "--memory-ceiling=4"]}) as cluster, Resp(cluster[0].port) as c:
        keys = cluster.keys_of(cluster[0], cluster[1])[:6]
        write(cluster[0], keys, b"old")
        c.pipeline([("SET", "filler:%d" % n, LARGE) for n in range(900)])
        testlib.wait_for(lambda: c.call("SET", keys[-1], LARGE) != "OK", "a refusal")
        for key, (name, *words), left in zip(keys, (["SET", "new"], ["SETEX", 99, "new"], ["SET", "new", "NX"], ["APPEND", "new"]),
                                             (None, None, b"old", b"old")):
            assert c.call(name, key, *words).startswith("OOM") and c.call("GET", key) == left, (name, words)
        c.socket.sendall(b"SET %s new NX\r\n" % keys[4])
        assert c.read().startswith("OOM") and c.call("GET", keys[4]) == b"old"


def psync_fails_if_the_replica_is_full():
    a_replica_is_full(with_psync)


@full_story
def wait_fails_if_the_replica_is_full():
    a_replica_is_full(with_wait)


@full_story
def psync_fails_if_a_value_in_several_frames_is_refused():
    value = b"v" * 900000
    with restartable.Nodes(3, ["-M", "-m", "64"], own_options={1: ["-m", "8", "--memory-ceiling=8"]}) as cluster:
        primary, small, third = cluster.nodes
        keys = cluster.keys_of(primary, small)[:14]
        with primary.connect() as c:
            confirmed = [key for key in keys if c.ask(b"ms %s %d Psync=1\r\n%s\r\n" % (key, len(value), value)) == b"HD\r\n"]
        voting.stop(primary, how=signal.SIGKILL)
        wait_failover([small, third], primary)
        expect([third], confirmed, {value})
        assert 0 < len(confirmed) < len(keys)


@full_story
def the_replica_has_a_lower_item_size_limit():
    """For values in one frame and in several, and for a value that grows."""
    with restartable.Nodes(3, ["-m", "64", "-I", "8m"], own_options={1: ["-I", "2k", "-o", "slab_chunk_max=1024"]}) as cluster:
        primary, small, _ = cluster.nodes
        different = cluster.ringctl("status")["different_settings"]
        assert "max-item-size" in different and not {"memory-limit", "port", "node"} & set(different), different
        status, output = testlib.run("-s", "127.0.0.1:%d" % primary.port, "status", program=testlib.ringctl_path())
        assert status == 0 and "Settings differ between nodes: " + ", ".join(different) in output, output
        cases = [(command, size) for command in (b"set", b"append") for size in (3000, 70000, 900000, 5000000)]
        keys = cluster.keys_of(primary, small)[:len(cases)]
        write(primary, keys, b"old")
        for key, (command, size) in zip(keys, cases, strict=True):
            with primary.connect() as c:
                assert c.ask(b"%s %s 0 0 %d\r\n%s\r\n" % (command, key, size, b"n" * size)) == b"STORED\r\n"
                assert c.ask(b"wait 1 200\r\n") == b"WAIT 0\r\n", (command, size)
        with small.connect() as c:
            testlib.wait_for(lambda: not set(keys) & set(c.metadump()), "the replica to drop the old values")
        voting.stop(primary, how=signal.SIGKILL)
        voting.start(primary)
        cluster.settle(keys, {None})


@full_story
def a_node_crashes_in_a_large_idle_cluster():
    with restartable.Nodes(9) as cluster:
        first, lost = cluster.nodes[0], cluster.nodes[4]
        write(first, KEYS, b"kept")
        time.sleep(5)  # Any request would end the idle state, in which nodes stop asking for each other's status.
        voting.stop(lost, how=signal.SIGKILL)
        wait_failover([first], lost)
        expect([first], KEYS, {b"kept"})


@full_story
def only_the_second_replica_has_the_writes():
    with restartable.in_lab(3, ["--replicas=2"]) as cluster:
        primary, first, second = cluster.nodes
        keys = cluster.keys_of(primary, first)
        added, overwritten, deleted = keys[0::3], keys[1::3], keys[2::3]
        write(primary, overwritten + deleted, b"old", replicas=2)
        cluster.lab.cut(primary.number, first.number)
        write(primary, added + overwritten, b"new")
        delete(primary, deleted)
        voting.power_off(primary)
        wait_failover([first, second], primary)
        expect([first, second], keys, {b"new", None, ERROR})
        testlib.wait_for(lambda: set(read(first, added + overwritten)) == {b"new"}, "the newest values at the new primary")
        expect([first, second], deleted, {None})


def isolate_last_node(cluster):
    """The rolling restart gives the items versions of a later epoch than a new cluster has."""
    a, b, c = cluster.nodes
    cluster.restart_in_turn([a, b])
    cluster.settle()
    write(a, KEYS, b"old")
    cluster.lab.partition([a.number, b.number], [c.number])
    wait_failover([a, b], c)


def forget_topology(*nodes):
    voting.stop(*nodes, how=signal.SIGKILL)
    voting.start(*nodes)


@full_story
def the_majority_writes_after_it_forgot_the_topology():
    with restartable.in_lab(3) as cluster:
        a, b, c = cluster.nodes
        keys = [key for key in KEYS[:90] if cluster.holders(key)[0] != c.name]
        isolate_last_node(cluster)
        forget_topology(a, b)
        with a.connect() as client:
            testlib.wait_for(lambda: set(pipeline(client, sets(keys, b"new"))) == {b"STORED\r\n"}, "writes at the majority")
        cluster.lab.heal()
        testlib.wait_for(lambda: a.votes() and b.votes(), "the first vote")
        cluster.settle(keys, {b"new"})


def the_majority_wrote_before_it_forgot_the_topology():
    with restartable.in_lab(3) as cluster:
        a, b, c = cluster.nodes
        isolate_last_node(cluster)
        write(a, KEYS[::2], b"new", replicas=0)
        delete(a, KEYS[1::2], replicas=0)
        forget_topology(a, b)
        cluster.lab.heal()
        testlib.wait_for(lambda: expect([a, b], KEYS, {None, ERROR}) or a.votes() and b.votes(), "the first vote")
        cluster.settle(KEYS, {None})
        assert peer_stat(a, c, "applied") + peer_stat(b, c, "applied") == 0, "the partitioned node has sent its stale items"


if __name__ == "__main__":
    restartable.run_overlapping([
        psync_fails_if_the_replica_is_full, wait_fails_if_the_replica_is_full, a_refusal_for_a_full_replica_deletes_the_previous_value,
        psync_fails_if_a_value_in_several_frames_is_refused, a_node_crashes_in_a_large_idle_cluster,
        the_replica_has_a_lower_item_size_limit, only_the_second_replica_has_the_writes,
        the_majority_writes_after_it_forgot_the_topology, the_majority_wrote_before_it_forgot_the_topology], __doc__)
