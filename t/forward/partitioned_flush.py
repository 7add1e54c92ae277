#!/usr/bin/python3
"""A flush_all that is acknowledged holds on every node. A partitioned node refuses it.

    partitioned_flush.py [--only NAME]
"""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import modes
import testlib
import votinglab
from forms import full_story

KEYS = [b"key:%d" % n for n in range(120)]


def flush(nodes, number, command=b"flush_all\r\n"):
    with nodes.connect(number) as c:
        return c.ask(command)


def values(nodes, number):
    return set(nodes.read(number, KEYS).values())


def isolate(nodes):
    """Node 1 is partitioned, and the others have written every key in a newer epoch."""
    nodes.fill(KEYS, b"old")
    nodes.lab.partition([1], [2, 3])
    testlib.wait_for(lambda: nodes.topology(2)[1] == [1], "a failover")
    testlib.wait_for(lambda: nodes.write(2, KEYS, b"new") == KEYS, "writes to succeed")


def refused_without_quorum(nodes, chance):
    isolate(nodes)
    delayed = [] if modes.leaves_out("delayed_flush") else [b"flush_all 1\r\n"]
    for command in b"flush_all\r\n", *delayed:
        assert flush(nodes, 1, command) == b"SERVER_ERROR cannot flush: this node has no quorum\r\n"
    nodes.lab.heal()
    testlib.wait_for(nodes.is_settled, "the cluster to settle")
    assert values(nodes, 1) == {b"new"}


def holds_on_a_node_that_returns(nodes, chance):
    isolate(nodes)
    assert flush(nodes, 2) == b"OK\r\n"
    nodes.lab.heal()
    testlib.wait_for(nodes.is_settled, "the cluster to settle")
    assert [values(nodes, n) for n in nodes.numbers] == [{None}] * 3


def crosses_a_partial_partition(nodes, chance):
    """Node 2 has issued the highest versions, and node 1 cannot ask it directly."""
    nodes.fill(KEYS, b"old")
    nodes.lab.partition([1], [2])
    for _ in range(3):
        nodes.write(3, KEYS, b"new")
    testlib.wait_for(lambda: flush(nodes, 1) == b"OK\r\n", "a flush to succeed")
    assert values(nodes, 3) == {None}
    assert not values(nodes, 2) & {b"old", b"new"}


@full_story
def delayed_flush_is_passed_on(nodes, chance):
    nodes.fill(KEYS, b"old")
    nodes.lab.partition([1], [2])
    testlib.wait_for(lambda: flush(nodes, 1, b"flush_all 2\r\n") == b"OK\r\n", "a flush to succeed")
    testlib.wait_for(lambda: values(nodes, 3) == {None}, "the flush")
    assert b"old" not in values(nodes, 2)


STORIES = [refused_without_quorum, holds_on_a_node_that_returns, crosses_a_partial_partition, delayed_flush_is_passed_on]

if __name__ == "__main__":
    testlib.tell(STORIES, testlib.arguments_of(__doc__), lambda story: votinglab.cluster())
