#!/usr/bin/python3
"""One node's memory file (-e) is older than those of the others. Whichever node starts first, no stale value comes back.

    old_memory_file.py [--only NAME]
"""

import itertools
import os
import signal
import shutil
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import restartable
import testlib
import voting
from forms import full_story, sized
from restartable import ERROR, KEYS, MEMORY_FILE, STATE_DIR, delete, expect, stop, wait_failover, write

DELETED, OVERWRITTEN = KEYS[:60], KEYS[60:120]


def outdate_and_restart(cluster, order, automatic):
    """The last node stops first. The others change its keys and stop. All start in ORDER, and are read at each step."""
    *others, last = cluster.nodes
    write(last, DELETED + OVERWRITTEN, b"old")
    stop(last)
    if not automatic:
        cluster.ringctl("failover", "--force", last.name)
    wait_failover(others, last)
    delete(others[0], DELETED, replicas=0)
    write(others[0], OVERWRITTEN, b"new", replicas=0)
    stop(*others)
    for number in order:
        node = cluster.nodes[number]
        voting.start(node)
        expect([node], DELETED[:8] + OVERWRITTEN[:8], {None, ERROR, b"new"})
    if not automatic:
        wait_failover(cluster.nodes, last)
        cluster.ringctl("failover", "--back", last.name)
    cluster.settle(DELETED + OVERWRITTEN, {None, b"new"})
    expect(cluster.nodes, DELETED, {None})


def in_order(order, options, automatic):
    with restartable.Nodes(len(order), [MEMORY_FILE, *options]) as cluster:
        outdate_and_restart(cluster, order, automatic)


def in_orders(orders, options, automatic=True):
    restartable.side_by_side(in_order, [(order, options, automatic) for order in orders])


def three_nodes():
    in_orders(sized([(2, 0, 1)], itertools.permutations(range(3))), [])


@full_story
def with_a_state_directory():
    in_orders([(2, 0, 1), (0, 2, 1), (0, 1, 2)], [STATE_DIR])


@full_story
def two_nodes():
    in_orders([(1, 0), (0, 1)], [], automatic=False)


@full_story
def without_automatic_failover():
    in_orders([(2, 0, 1), (0, 2, 1), (0, 1, 2)], ["--failover=off"], automatic=False)


def flush_and_crash(count, options, stopped, saves_again):
    """The last STOPPED nodes miss a flush, and the other nodes crash. With SAVES_AGAIN those
    run once more, so that every node has a memory file and none of the files has the flush."""
    with restartable.Nodes(count, [MEMORY_FILE, *options]) as cluster:
        running, absent = cluster.nodes[:-stopped], cluster.nodes[-stopped:]
        write(running[0], KEYS, b"old", replicas=0)
        stop(*absent)
        if count > 2 and not options:
            wait_failover(running, *absent)
        restartable.flush(running[0])
        for node in running:
            node.kill()
        if saves_again:
            voting.start(*running)
            stop(*running)
        voting.start(*cluster.nodes)
        cluster.settle(KEYS, {None})


def crashes_forget_a_flush():
    clusters = [(3, ["--replicas=0"], 1), (3, ["--failover=off"], 2), (2, [], 1), (3, [], 1)]
    for saves_again in sized([False], [False, True]):
        restartable.side_by_side(flush_and_crash, [(*cluster, saves_again) for cluster in sized(clusters[2:], clusters)])


@full_story
def the_others_start_with_an_older_topology():
    """By their command line the drained node is a primary, and its replicas are of the epoch that they learn next."""
    with restartable.Nodes(3, [MEMORY_FILE, STATE_DIR]) as cluster:
        a, b, c = cluster.nodes
        for _ in range(3):
            cluster.ringctl("failover", c.name)
            write(a, KEYS, b"old", replicas=0)
            testlib.wait_for(lambda: restartable.peer_stat(a, c, "lag_operations") == restartable.peer_stat(b, c, "lag_operations") == 0, "replication")
            stop(c)
            delete(a, KEYS, replicas=0)
            voting.stop(a, b, how=signal.SIGKILL)
            for node in a, b:
                directory = os.path.join(cluster.folder.name, node.name)
                shutil.rmtree(directory)
                os.mkdir(directory)
            for node in c, a, b:
                voting.start(node)
            testlib.wait_for(lambda: all(node.votes() for node in cluster.nodes), "the first vote")
            cluster.settle(KEYS, {None})


if __name__ == "__main__":
    voting.run([three_nodes, with_a_state_directory, two_nodes, without_automatic_failover, crashes_forget_a_flush,
                the_others_start_with_an_older_topology], __doc__)
