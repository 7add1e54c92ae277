#!/usr/bin/python3
"""Several nodes fail. While a majority of the voters is up, clients get misses instead of errors, and never a stale value.

    two_failures.py [--only NAME]
"""

import contextlib
import os
import signal
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import restartable
import testlib
import timing
import voting
from forms import full_story, sized
from restartable import ERROR, KEYS, STATE_DIR, delete, expect, read, stop, write


@contextlib.contextmanager
def killed(nodes):
    voting.stop(*nodes, how=signal.SIGKILL)
    yield
    voting.start(*nodes)


def paused(nodes):
    return voting.paused(*[pid for node in nodes for pid in (node.pid, voting.keeper_of(node))])


def two_of_five(fault):
    with restartable.Nodes(5) as cluster:
        survivors, failed = cluster.nodes[:3], cluster.nodes[3:]
        write(survivors[0], KEYS, b"old")
        with fault(failed):
            begun = time.monotonic()
            testlib.wait_for(lambda: not any(ERROR in read(node, KEYS) for node in survivors), "reads without errors")
            took = time.monotonic() - begun
            timing.check(took < 4, "reads failed for %.1f s" % took)
            assert set(read(survivors[0], KEYS)) == {b"old", None}
            restartable.wait_failover(survivors, *failed)
            write(survivors[0], KEYS[::2], b"new", replicas=0)
            delete(survivors[1], KEYS[1::2], replicas=0)
            expect(survivors, KEYS[::2], {b"new"})
        cluster.settle(KEYS, {b"new", None})
        expect(cluster.nodes, KEYS[::2], {b"new"})
        expect(cluster.nodes, KEYS[1::2], {None})


def two_of_five_are_killed():
    two_of_five(killed)


def two_of_five_are_paused():
    two_of_five(paused)


@full_story
def all_are_paused():
    """No node could take over, so no item is lost. The keepers run during the first pause."""
    with restartable.Nodes(5) as cluster:
        write(cluster.nodes[0], KEYS, b"kept")
        for pause in (lambda nodes: voting.paused(*[node.pid for node in nodes]), paused):
            with pause(cluster.nodes):
                time.sleep(1.5)
            cluster.settle(KEYS, {b"kept"})
            expect(cluster.nodes, KEYS, {b"kept"})


def two_of_three_come_back():
    """In the full form, each node in turn is the one that stays down."""
    for absent in range(sized(1, 3)):
        with restartable.Nodes(3, [STATE_DIR]) as cluster:
            for node in cluster.nodes:
                stop(node)
            back = [node for node in cluster.nodes if node is not cluster.nodes[absent]]
            voting.start(*back)
            voting.wait_writable(back)


if __name__ == "__main__":
    timing.run(lambda: voting.run([two_of_five_are_killed, two_of_five_are_paused, all_are_paused, two_of_three_come_back], __doc__))
