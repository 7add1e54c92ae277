#!/usr/bin/env python3
"""A holder that is still copying, or has refused a write, is not promoted, and delays no confirmation."""

import contextlib
import os
import signal
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from forms import full_story  # noqa: E402
from journaled import DATA_DIR  # noqa: E402
from resp import Error, Resp  # noqa: E402

PROFILE = ["--profile=redis", "-m", "64"]
QUEUE = [*PROFILE, DATA_DIR, "--durable"]
SLOW = "--refill-rate=1"
LARGE = b"x" * (2 << 20)


def job(number):
    return b"%01000d" % number


def call(node, *words):
    with contextlib.suppress(EOFError, ConnectionError), Resp(node.port) as c:
        return c.call(*words)
    return Error("closed")


def insist(node, *words):
    """Repeats a command until it succeeds."""
    def attempt():
        reply = call(node, *words)
        return None if isinstance(reply, Error) else [reply]
    return testlib.wait_for(attempt, lambda: "%s, not %s" % (words[0], call(node, *words)))[0]


def fill(node, count):
    insist(node, "DEL", "queue")
    with Resp(node.port) as c:
        for first in range(0, count, 500):
            assert c.call("RPUSH", "queue", *map(job, range(first, first + 500))) == first + 500


def roles(cluster):
    """The primary, its replica, and the third node."""
    names = cluster.holders(b"queue")
    return sorted(cluster.nodes, key=lambda node: (names + [node.name]).index(node.name))


def restart_with(cluster, node, *options):
    restartable.stop(node)
    node.options += options
    voting.start(node)
    wait_whole(cluster)


def wait_whole(cluster):
    cluster.settle()
    testlib.wait_for(lambda: not any("+" in entry for node in cluster.nodes for entry in voting.topology(node)[1]), "no stand-in")
    voting.wait_stat(cluster.nodes, "learning", 0)


def pop_without(holder, node, first, count):
    """Pops are confirmed while HOLDER is incomplete, and WAIT does not count it."""
    assert insist(node, "LPOP", "queue") == job(first)
    with Resp(node.port) as c:
        for number in range(first + 1, first + count):
            assert c.call("LPOP", "queue") == job(number)
        assert c.call("WAIT", 1, 50) == 0
        assert c.call("WAITAOF", 1, 0, 30000)[0] == 1
    assert voting.own_stats(holder)["learning"] == "1"


def wait_awaited(node, failed):
    """The voters have given up on a failover of FAILED."""
    testlib.wait_for(lambda: voting.own_stats(node)["awaited_names"] == failed.name, "an awaited node")
    assert isinstance(call(node, "LLEN", "queue"), Error)


def a_stand_in_delays_no_write_and_is_not_promoted():
    with restartable.Nodes(3, [*QUEUE, SLOW]) as cluster:
        primary, replica, third = roles(cluster)
        fill(primary, 20000)
        voting.stop(primary, how=signal.SIGKILL)
        pop_without(third, third, 0, 20)
        assert cluster.ringctl("status")["durability"]["underreplicated"] == 1
        voting.stop(replica, how=signal.SIGKILL)
        voting.set_option(replica, "--refill-rate", 0)
        voting.start(primary)
        wait_awaited(third, replica)
        voting.start(replica)
        assert insist(third, "LINDEX", "queue", 0) == job(20)


@full_story
def a_stand_in_that_has_caught_up_has_every_write():
    with restartable.Nodes(3, [*QUEUE, "--refill-rate=4"]) as cluster:
        primary, replica, third = roles(cluster)
        fill(primary, 5000)
        cluster.ringctl("failover", replica.name)
        moves = []

        def move():
            moves.append(insist(third, "LMOVE", "queue", "queue", "LEFT", "RIGHT"))
            return any("+" in entry for entry in voting.topology(third)[1]) and voting.own_stats(third)["learning"] == "0"
        testlib.wait_for(move, "a complete stand-in")
        voting.stop(primary, how=signal.SIGKILL)
        restartable.wait_failover([third], primary, replica)
        assert insist(third, "LRANGE", "queue", 0, -1) == [job((len(moves) + number) % 5000) for number in range(5000)]


@full_story
def options_can_require_the_stand_in():
    for option in "--min-replicas=1", "--sync-replicas=1":
        with restartable.Nodes(3, [*QUEUE, SLOW, option]) as cluster:
            primary, replica, third = roles(cluster)
            fill(primary, 20000)
            restartable.stop(replica)
            insist(third, "SET", "small", 1)
            # The write fails, or waits until the stand-in has the whole queue.
            assert isinstance(call(third, "RPUSH", "queue", "job"), Error) or int(third.stats()["bytes"]) >= 20000 * len(job(0))
            voting.stop(primary, third, how=signal.SIGKILL)


@full_story
def a_second_replica_that_needs_a_copy_delays_no_write():
    with restartable.Nodes(3, [*QUEUE, SLOW, "--replicas=2"]) as cluster:
        primary, first, second = roles(cluster)
        fill(primary, 20000)
        with voting.paused(second.process.pid), Resp(primary.port) as c:
            before = restartable.peer_stat(first, primary, "applied")
            c.send("RPUSH", "queue", *[job(0)] * 6000)  # more than the socket takes
            testlib.wait_for(lambda: restartable.peer_stat(first, primary, "applied") > before, "the push")
            voting.stop(primary, how=signal.SIGKILL)
        pop_without(second, first, 0, 20)
        voting.stop(first, second, how=signal.SIGKILL)


def a_replica_without_room_is_voted_out_and_returns():
    """The copies exceed the replica's 16 MB together with its write reserve of 8 MB."""
    with restartable.Nodes(3, QUEUE) as cluster:
        primary, replica, third = roles(cluster)
        restart_with(cluster, replica, "-m", "16", "--memory-ceiling=16")
        fill(primary, 5000)
        copies = ["batch%d" % number for number in range(6)]
        with Resp(third.port) as c:
            c.pipeline([["MULTI"], *(["COPY", "queue", name] for name in copies), ["DEL", "queue"], ["EXEC"]])
        restartable.wait_failover(cluster.nodes, replica)
        voting.wait_stat([replica], "health", "incomplete")
        assert insist(third, "LPOP", copies[-1]) == job(0)
        insist(third, "RPUSH", "queue", "job")
        insist(third, "DEL", *copies[:-1])
        wait_whole(cluster)
        voting.wait_stat([replica], "ready", 1)
        voting.stop(primary, how=signal.SIGKILL)
        restartable.wait_failover([third], primary)
        assert insist(third, "LLEN", copies[-1]) == 4999


def a_refusal_outlasts_a_restart():
    """With a node down, the replica cannot be voted out."""
    with restartable.Nodes(3, [*QUEUE, "--recover-wait=0"]) as cluster:
        primary, replica, third = roles(cluster)
        restart_with(cluster, replica, "-I", "1m")
        fill(primary, 500)
        restartable.stop(third)
        insist(primary, "SET", "large", LARGE)
        pop_without(replica, replica, 0, 20)
        assert cluster.ringctl("status")["durability"]["underreplicated"] == 1
        voting.stop(primary, replica, how=signal.SIGKILL)
        voting.start(replica, third)
        voting.wait_stat([replica], "withheld", 0)
        for _ in range(2):
            assert isinstance(call(replica, "APPEND", "large", ""), Error)
        assert primary.name not in restartable.drained(replica)
        voting.start(primary)
        assert insist(third, "GET", "large") == LARGE
        insist(third, "DEL", "large")
        wait_whole(cluster)


@full_story
def without_a_journal_a_node_without_room_takes_no_keys():
    with restartable.Nodes(3, PROFILE) as cluster:
        primary, replica, third = roles(cluster)
        fill(primary, 40000)
        restartable.stop(primary)
        primary.options += ["-m", "16", "--memory-ceiling=16"]
        voting.start(primary)
        voting.wait_stat([primary], "awaits_room", 1)
        assert voting.own_stats(primary)["health"] == "incomplete"
        assert call(third, "LLEN", "queue") == 40000
        insist(third, "LTRIM", "queue", 0, 999)
        wait_whole(cluster)
        assert call(third, "LLEN", "queue") == 1000


@full_story
def without_a_journal_a_refusing_replica_is_replaced():
    with restartable.Nodes(3, PROFILE) as cluster:
        primary, replica, third = roles(cluster)
        restart_with(cluster, replica, "-I", "1m")
        insist(primary, "SET", "large", LARGE)
        restartable.wait_failover(cluster.nodes, replica)
        testlib.wait_for(lambda: third.stats()["curr_items"] == "1", "the stand-in's copy")
        restartable.stop(primary)
        assert insist(third, "GET", "large") == LARGE


@full_story
def a_refusal_costs_one_epoch():
    with restartable.Nodes(4, [*QUEUE, "--replicas=2"]) as cluster:
        primary, first, _, spare = roles(cluster)
        restart_with(cluster, spare, "-I", "1m")
        insist(primary, "SET", "large", LARGE)
        epoch = voting.topology(primary)[0]
        restartable.stop(first)
        testlib.wait_for(lambda: restartable.peer_stat(spare, primary, "refused") >= 4, "several resyncs")
        assert voting.topology(primary)[0] <= epoch + 4  # the failover, the stand-in, the refusal, a new voter


@full_story
def only_the_keys_of_a_failed_primary_and_its_refusing_replica_wait():
    with restartable.Nodes(3, ["-m", "64", "-I", "4m", DATA_DIR, "--durable"]) as cluster:
        primary, replica, third = roles(cluster)
        restart_with(cluster, replica, "-I", "1m")
        keys = restartable.KEYS[:40]
        restartable.write(third, keys, b"old")
        others = [key for key in keys if third.name in cluster.holders(key)]
        insist(primary, "SET", "queue", LARGE)
        voting.stop(primary, how=signal.SIGKILL)
        for key in others:
            insist(third, "SET", key, "new")
        assert isinstance(call(third, "GET", "queue"), Error)
        cluster.nodes.sort(key=lambda node: node is primary)
        assert cluster.ringctl("status")["durability"]["awaited"] == [primary.name]
        cluster.ringctl("promote", "--yes", primary.name)
        for key in keys:
            assert insist(third, "GET", key) == (b"new" if key in others else b"old")


if __name__ == "__main__":
    voting.run([a_stand_in_delays_no_write_and_is_not_promoted, a_stand_in_that_has_caught_up_has_every_write,
                options_can_require_the_stand_in, a_second_replica_that_needs_a_copy_delays_no_write,
                a_replica_without_room_is_voted_out_and_returns, a_refusal_outlasts_a_restart,
                without_a_journal_a_node_without_room_takes_no_keys, without_a_journal_a_refusing_replica_is_replaced,
                a_refusal_costs_one_epoch, only_the_keys_of_a_failed_primary_and_its_refusing_replica_wait], __doc__)
