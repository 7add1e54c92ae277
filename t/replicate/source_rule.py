#!/usr/bin/python3
"""A node that has missed writes does not bring stale values back, even if no other node remembers the writes.

    source_rule.py [--only NAME]
"""

import contextlib
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import restartable
import testlib
import voting
from forms import full_story
from restartable import KEYS, delete, expect, peer_stat, read, wait_failover, write

SMALL_BACKLOG = "--replication-backlog=1"
LONG_KEYS = [b"%0240d" % n for n in range(16000)]


@contextlib.contextmanager
def one_node_misses_writes():
    """Yields a node of the majority. The body's writes drop out of the backlog before the third node resumes."""
    with restartable.Nodes(3, [SMALL_BACKLOG]) as cluster:
        a, b, c = cluster.nodes
        write(a, KEYS, b"old")
        with voting.paused(c.pid, voting.keeper_of(c)):
            wait_failover([a, b], c)
            testlib.wait_for(lambda: peer_stat(a, c, "links") + peer_stat(b, c, "links") == 0, "the links to time out")
            yield a
            for node in a, b:
                write(node, LONG_KEYS, b"x", replicas=0)
            testlib.wait_for(lambda: set(read(a, KEYS)) == {None}, "the new values to be gone")
        cluster.settle(KEYS, {None})
        assert peer_stat(a, c, "overruns") > 0 and peer_stat(b, c, "overruns") > 0


def an_overwrite_has_expired():
    with one_node_misses_writes() as node:
        write(node, KEYS, b"new", exptime=1, replicas=0)


@full_story
def an_overwrite_had_a_negative_exptime():
    with one_node_misses_writes() as node:
        write(node, KEYS, b"new", exptime=-1, replicas=0)


@full_story
def an_overwrite_was_evicted():
    value = b"n" * 20000
    with one_node_misses_writes() as node:
        write(node, KEYS, value, replicas=0)
        write(node, [b"filler:%d" % n for n in range(4000)], value, replicas=0)


@full_story
def deletes_are_forgotten_in_a_rolling_restart():
    with restartable.in_lab(5) as cluster:
        *majority, lone = cluster.nodes
        write(lone, KEYS, b"old")
        cluster.lab.partition([lone.number], [node.number for node in majority])
        wait_failover(majority, lone)
        delete(majority[0], KEYS, replicas=0)
        cluster.restart_in_turn(majority)
        cluster.lab.heal()
        wait_failover([lone, *majority])
        cluster.settle(KEYS, {None})


def a_replica_is_promoted_during_its_resync():
    """The primary dies after it has told the replica of an overflow. --refill-rate keeps the resync from finishing first."""
    with restartable.Nodes(2, [SMALL_BACKLOG, "--refill-rate=1", "-m", "64"]) as cluster:
        primary, replica = cluster.nodes
        keys, value = cluster.keys_of(primary), b"n" * 400000
        write(primary, keys, b"old")
        with replica.standing_still():
            testlib.wait_for(lambda: peer_stat(primary, replica, "links") == 0, "the links to time out")
            write(primary, keys[::2], value, replicas=0)
            delete(primary, keys[1::2], replicas=0)
            write(primary, keys[1:2] * 100000, b"x", exptime=-1, replicas=0)
        testlib.wait_for(lambda: peer_stat(primary, replica, "compared_sent") > 0, "the resync to begin")
        assert peer_stat(primary, replica, "overruns") > 0
        primary.kill()
        cluster.ringctl("failover", "--force", primary.name)
        expect([replica], keys[::2], {None, value})
        expect([replica], keys[1::2], {None})


@full_story
def a_primary_restarts_empty_after_a_partition():
    """Two nodes have no voters. The replica has lost touch, so it must not refill the primary."""
    with restartable.in_lab(2) as cluster:
        primary, replica = cluster.nodes
        keys = cluster.keys_of(primary)
        write(primary, keys, b"old")
        cluster.lab.partition([primary.number], [replica.number])
        testlib.wait_for(lambda: peer_stat(replica, primary, "down_us") > 2000000, "two leases without a link")
        delete(primary, keys, replicas=0)
        primary.kill()
        cluster.lab.heal()
        voting.start(primary)
        testlib.wait_for(cluster.is_settled, "the resync")
        expect(cluster.nodes, keys, {None})


def crash_beside_paused_replica(resumes_first, deletes):
    """Without voters, the primary must not drain itself: the paused replica would drop its items, and after many
    DELETES could not take those of the third node. --refill-rate makes the resync outlast the primary's start."""
    with restartable.Nodes(3, ["--replicas=2", "--failover=off", "--refill-rate=1", "-m", "64"]) as cluster:
        primary, paused, current = cluster.nodes
        keys, value = cluster.keys_of(primary, among=KEYS[:45]), b"o" * 10000
        kept, changed, deleted = keys[::3], keys[1::3], keys[2::3]

        def check(nodes):
            for some, wanted in (kept, value), (changed, b"new"), (deleted, None):
                expect(nodes, some, {wanted})

        write(primary, KEYS, value, replicas=2)
        with paused.connect() as c:
            c.send(b"".join(b"set d%d 0 0 1 noreply\r\nx\r\ndelete d%d noreply\r\n" % (n, n) for n in range(deletes)))
            assert c.ask(b"wait 2 30000\r\n") == b"WAIT 2\r\n"
        with paused.standing_still():
            testlib.wait_for(lambda: peer_stat(primary, paused, "links") == 0, "the links to time out")
            write(primary, changed, b"new", replicas=0)
            delete(primary, deleted, replicas=0)
            with current.connect() as c:
                testlib.wait_for(lambda: not set(deleted) & set(c.metadump()), "the deletes to be replicated")
            testlib.wait_for(lambda: peer_stat(primary, current, "lag_operations") == 0, "the writes to be replicated")
            primary.kill()
            if not resumes_first:
                voting.start(primary)
                check([primary, current])
        if resumes_first:
            voting.start(primary)
            check(cluster.nodes)
        cluster.settle(deleted, {None})
        check(cluster.nodes)


def a_primary_restarts_after_its_successor_was_paused():
    crash_beside_paused_replica(resumes_first=True, deletes=1)


@full_story
def a_primary_restarts_while_its_successor_is_paused():
    crash_beside_paused_replica(resumes_first=False, deletes=100000)


if __name__ == "__main__":
    voting.run([an_overwrite_has_expired, an_overwrite_had_a_negative_exptime, an_overwrite_was_evicted,
                deletes_are_forgotten_in_a_rolling_restart, a_replica_is_promoted_during_its_resync,
                a_primary_restarts_empty_after_a_partition, a_primary_restarts_after_its_successor_was_paused,
                a_primary_restarts_while_its_successor_is_paused], __doc__)
