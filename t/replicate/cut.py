#!/usr/bin/python3
"""A network of five nodes is cut: between two nodes, and into two parts. Copies are made where most nodes are, and no item is lost.

    cut.py [--keys N] [--only NAME] [--seed N]
"""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testcluster
import testlib
from forms import full_story, sized

COUNT = 5
PORT = 11211
# Tests re-replication in a cluster that does not vote.
OPTIONS = ["-m", "64", "-t", "2", "--replicas=2", "--peer-timeout=500", "--replace-after=1", "--failover=off"]


class Nodes(testcluster.Nodes):
    """COUNT nodes of one cluster on the machines of LAB, by their numbers."""

    def __init__(self, lab):
        super().__init__(COUNT, OPTIONS, lab=lab, ports=(PORT,))

    def list_at(self, number):
        """The epoch of the node's list, and the numbers of those that are replaced."""
        with self[number].connect() as c:
            figures = c.stats("cluster")
        words = figures.get("full_topology", figures["topology"]).split(" ")
        return int(words[2]), [n for n, node in zip(self.numbers, words[-1].split(",")) if "+" in node]

    def are_whole(self, numbers):
        """Whether the nodes NUMBERS have all items three times, and need not compare what they hold."""
        held = {}
        for number in numbers:
            with self[number].connect() as c:
                for key in c.metadump():
                    held[key] = held.get(key, 0) + 1
                figures = c.stats("replication")
            if any(figures["n%d:compared" % n] != figures["epoch"] for n in numbers if n != number):
                return False
        return set(held.values()) == {3}


def write(nodes, number, keys, value):
    """At the node NUMBER; those that are not stored belong to nodes that it does not reach. Returns the others."""
    with nodes[number].connect() as c:
        c.send(b"".join(b"set %s 0 0 %d\r\n%s\r\n" % (key, len(value), value) for key in keys))
        return [key for key in keys if c.line() == b"STORED\r\n"]


def check(nodes, numbers, wanted):
    for number in numbers:
        with nodes[number].connect() as c:
            wrong = [key for key, value in wanted.items() if c.get(key) != value]
        assert not wrong, "node %d lacks %d of %d items, first %r" % (number, len(wrong), len(wanted), wrong[0])


@full_story
def two_nodes_do_not_reach_each_other(nodes, wanted):
    """They connect through a third node, so no node is replaced for long and every key can be written."""
    before = nodes.list_at(2)[0]
    nodes.lab.partition([1], [4])
    for number in 1, 4:
        testlib.wait_for(lambda n=number: len(write(nodes, n, list(wanted), b"old")) == len(wanted), "writes through a relay")
    testlib.wait_for(lambda: nodes.list_at(4)[1] == [] and nodes.are_whole(nodes.numbers), "three copies of each item")
    check(nodes, nodes.numbers, wanted)
    assert nodes.list_at(2)[0] <= before + 4, "%d lists" % (nodes.list_at(2)[0] - before)
    nodes.lab.heal()


def a_part_with_fewer_nodes_changes_nothing(nodes, wanted):
    """The others stand in for its nodes, and go on when it is back. What was written there meanwhile is everywhere."""
    few, most = [2, 4], [1, 3, 5]
    nodes.lab.partition(few, most)
    testlib.wait_for(lambda: nodes.list_at(1)[1] == few, "nodes that are replaced")
    testlib.wait_for(lambda: nodes.are_whole(most), "copies in the larger part")
    assert all(nodes.list_at(n)[1] == [] for n in few)
    written = dict.fromkeys(write(nodes, 1, list(wanted), b"new"), b"new")
    assert written
    wanted.update(written)
    check(nodes, most, written)

    # The primaries of the other keys may be accepting writes, so their replicas must not answer.
    with nodes[1].connect() as c:
        unreachable = [key for key in wanted if key not in written]
        testlib.wait_for(lambda: all(c.get(key) is None for key in unreachable),
                         lambda: "misses, not %r" % [(key, value) for key in unreachable if (value := c.get(key))][:10])
    nodes.lab.heal()


STORIES = [two_nodes_do_not_reach_each_other, a_part_with_fewer_nodes_changes_nothing]


def main():
    arguments = testlib.arguments_of(__doc__, keys=sized(100, 400))
    wanted = {b"key:%d" % n: b"old" for n in range(arguments.keys)}
    with testcluster.new_lab(COUNT, arguments.seed) as lab, Nodes(lab) as nodes:
        nodes.start_all()
        testlib.wait_for(lambda: len(write(nodes, 1, list(wanted), b"old")) == len(wanted), "items that are stored")
        testlib.wait_for(lambda: nodes.are_whole(nodes.numbers), "copies")
        for story in STORIES:
            if testlib.is_selected(story, arguments):
                story(nodes, wanted)
                testlib.wait_for(lambda: len({repr(nodes.list_at(n)) for n in nodes.numbers}) == 1 and nodes.list_at(1)[1] == []
                                 and nodes.are_whole(nodes.numbers), "one cluster again")
                check(nodes, nodes.numbers, wanted)
                print(story.__name__, flush=True)
        assert nodes.alive()


if __name__ == "__main__":
    main()
