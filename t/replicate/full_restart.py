#!/usr/bin/python3
"""With memory files (-e), a restart of the whole cluster keeps every item, and later writes can be read.

    full_restart.py [--only NAME]
"""

import os
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import restartable
import testlib
import voting
from forms import FULL, full_story, sized
from restartable import KEYS, MEMORY_FILE, STATE_DIR, expect, start_and_wait_ready, stop, write


def stop_together(nodes):
    stop(*nodes)


def stop_in_turn(nodes):
    for node in nodes:
        stop(node)


def start_together(nodes):
    voting.start(*nodes)


def start_two_seconds_apart(nodes):
    nodes[0].launch()
    for node in nodes[1:]:
        time.sleep(2)
        node.launch()
    for node in nodes:
        node.wait_serving()


def start_when_ready(nodes):
    for node in nodes:
        start_and_wait_ready(node)


def start_in_reverse(nodes):
    start_when_ready(nodes[::-1])


RESTARTS = [(stop_together, start_together), (stop_in_turn, start_together), (stop_together, start_when_ready),
            (stop_in_turn, start_when_ready), (stop_in_turn, start_in_reverse), (stop_together, start_two_seconds_apart)]


def keeps_all_items(count, options, restarts):
    with restartable.Nodes(count, [MEMORY_FILE, *options]) as cluster:
        for stop_all, start_all in restarts:
            print("  %d nodes %s: %s, %s" % (count, options, stop_all.__name__, start_all.__name__), flush=True)
            value = b"%d" % time.time_ns()
            write(cluster.nodes[0], KEYS, value, replicas=0 if "--replicas=0" in options else 1)
            stop_all(cluster.nodes)
            start_all(cluster.nodes)
            # Without voters, a replica that has not resynced yet answers with a miss if the primary is silent for 100 ms.
            cluster.settle(KEYS, {value, None} if count == 2 else {value})
            expect(cluster.nodes, KEYS, {value})


@full_story
def every_item_is_kept():
    """Each cluster gets one in $RESTART_STRIDE of the restarts.

    Two groups: sixteen sanitized nodes that start at once can starve a worker for longer than a lease."""
    stride = int(os.environ.get("RESTART_STRIDE", 3))
    for group in [(3, [STATE_DIR]), (3, []), (2, [])], [(5, [STATE_DIR]), (3, ["--replicas=0"])]:
        restartable.side_by_side(keeps_all_items, [(*cluster, RESTARTS[n % stride::stride]) for n, cluster in enumerate(group)])


def one_restart_keeps_every_item():
    restartable.side_by_side(keeps_all_items, [(3, [STATE_DIR], RESTARTS[:1]), (3, [], RESTARTS[1:2])])


@full_story
def writes_after_a_flush_can_be_read():
    """The rolling restart raises the epoch, and the files keep the flush mark of that epoch."""
    with restartable.Nodes(3, [MEMORY_FILE]) as cluster:
        write(cluster.nodes[0], KEYS, b"old")
        cluster.restart_in_turn(cluster.nodes)
        cluster.settle()
        with cluster.nodes[0].connect() as c:
            assert c.ask(b"flush_all\r\n") == b"OK\r\n"
        stop_together(cluster.nodes)
        start_together(cluster.nodes)
        cluster.settle(KEYS, {None})
        write(cluster.nodes[0], KEYS, b"new")
        expect(cluster.nodes, KEYS, {b"new"})


def flush_later(node, delay):
    """Returns a time at which the flush is due."""
    write(node, KEYS, b"old", replicas=0)
    restartable.flush(node, delay)
    return time.monotonic() + delay


def sleep_until(moment):
    time.sleep(max(0, moment - time.monotonic()))


def due_after_the_start(cluster, crashes=0):
    due = flush_later(cluster.nodes[0], 8)
    stop_together(cluster.nodes[crashes:])
    for node in cluster.nodes[:crashes]:
        node.kill()
    start_together(cluster.nodes)
    cluster.settle()
    found = restartable.read(cluster.nodes[0], KEYS)
    assert crashes or set(found) == {b"old"} or time.monotonic() > due - 1, found
    write(cluster.nodes[0], KEYS if time.monotonic() < due - 3 else [], b"old", replicas=0)
    sleep_until(due)
    testlib.wait_for(lambda: all(set(restartable.read(node, KEYS)) == {None} for node in cluster.nodes), "the flush")


def only_one_node_remembers(cluster):
    due_after_the_start(cluster, crashes=len(cluster.nodes) - 1)


def due_while_down(cluster):
    due = flush_later(cluster.nodes[0], 3)
    stop_together(cluster.nodes)
    sleep_until(due + 1)
    start_together(cluster.nodes)
    cluster.settle(KEYS, {None})
    write(cluster.nodes[0], KEYS, b"new", replicas=0)
    cluster.settle(KEYS, {b"new"})


def one_node_never_heard(cluster):
    *others, last = cluster.nodes
    for _ in range(5):
        write(last, KEYS, b"old", replicas=0)
    stop(last)
    restartable.flush(others[0], 3)
    stop_together(others)
    time.sleep(3)
    start_together(cluster.nodes)
    cluster.settle(KEYS, {None})


def due_while_one_is_down(cluster):
    """The returning node must not repeat the flush."""
    first, *others = cluster.nodes
    keys = cluster.keys_of(others[0])
    due = flush_later(first, 3)
    stop(first)
    sleep_until(due)
    testlib.wait_for(lambda: set(restartable.read(others[0], keys)) == {None}, "the flush")
    time.sleep(1)
    write(others[0], keys, b"new", replicas=0)
    voting.start(first)
    cluster.settle(KEYS, {None, b"new"})
    expect(cluster.nodes, keys, {b"new"})


def play(story, options):
    with restartable.Nodes(3, [MEMORY_FILE, *options]) as cluster:
        story(cluster)


def a_delayed_flush_is_kept():
    stories = [due_after_the_start, only_one_node_remembers, due_while_down, due_while_one_is_down]
    restartable.side_by_side(play, [(story, []) for story in sized([due_while_down], stories)])
    if FULL:
        restartable.side_by_side(play, [(story, ["--replicas=0"]) for story in [*stories, one_node_never_heard]])


if __name__ == "__main__":
    restartable.run_overlapping([
        one_restart_keeps_every_item, every_item_is_kept, writes_after_a_flush_can_be_read, a_delayed_flush_is_kept], __doc__)
