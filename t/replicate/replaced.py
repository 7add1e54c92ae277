#!/usr/bin/python3
"""Each item has as many copies as were asked for, also while nodes are down, and they are in different zones.

    replaced.py [--keys N] [--only NAME] [--seed N]

Three of five nodes die, one after the other, and each item has three holders at first: without copies in the place of the dead ones
some items would be gone. So they would where both nodes of a zone die, and some items had both copies there.
"""

import os
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib
from forms import full_story, sized

# The stories kill half of the nodes or more, and the rest could not vote.
OPTIONS = ["-m", "64", "-t", "2", "--replicas=2", "--failover=off"]


def fill(node, keys):
    with node.connect() as c:
        c.send(b"".join(b"set %s 0 0 1\r\nv\r\n" % key for key in keys))
        assert all(c.line() == b"STORED\r\n" for _ in keys)
        assert c.ask(b"wait 1 60000\r\n").startswith(b"WAIT ")


def missed(node, keys):
    """Those of KEYS that NODE does not find."""
    found = set()
    with node.connect() as c:
        for at in range(0, len(keys), 100):
            c.send(b"get %s\r\nmn\r\n" % b" ".join(keys[at:at + 100]))
            found.update(line.split()[1] for line in c.until(b"MN\r\n").split(b"\r\n") if line.startswith(b"VALUE "))
    return [key for key in keys if key not in found]


def copies(nodes):
    """How often the items are there at NODES: the lowest and the highest number."""
    held = {}
    for node in nodes:
        with node.connect() as c:
            for key in c.metadump():
                held[key] = held.get(key, 0) + 1
    return min(held.values()), max(held.values())


def marked(node):
    """The names of the nodes that are replaced."""
    text = node.stats("cluster").get("full_topology", "").split(" ")[-1]
    return [one.split("=")[0] for one in text.split(",") if "+" in one]


class Reader:
    """Reads all keys again and again at one node, and counts what it misses."""

    def __init__(self, node, keys):
        self.node, self.keys, self.misses, self.rounds, self.ended = node, keys, 0, 0, False
        self.thread = threading.Thread(target=self.read)

    def read(self):
        while not self.ended:
            self.misses += len(missed(self.node, self.keys))
            self.rounds += 1

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.ended = True
        self.thread.join()


def no_item_is_missed_while_nodes_die(keys):
    with testlib.Cluster(5, [*OPTIONS, "--replace-after=1"]) as cluster:
        first, *others = cluster.nodes
        fill(first, keys)
        with Reader(first, keys[:1000]) as reader:
            for dead in (1, 2):
                others.pop(0).kill()
                testlib.wait_for(lambda: len(marked(first)) == dead, "%d nodes that are replaced" % dead)
                testlib.wait_for(lambda: copies([first, *others]) == (3, 3), "three copies of all items")
            others.pop(0).kill()
            assert not missed(first, keys) and not missed(others[0], keys)
        assert reader.rounds > 0 and reader.misses == 0, "%d misses in %d rounds" % (reader.misses, reader.rounds)
        back = cluster.nodes[1:4]
        for node in back:
            node.launch()
        cluster.wait()
        testlib.wait_for(lambda: not marked(first) and copies(cluster.nodes) == (3, 3), "three copies of all items at five nodes")
        assert all(not missed(node, keys) for node in cluster.nodes)


@full_story
def no_item_is_missed_while_a_zone_is_down(keys):
    with testlib.Cluster(4, [*OPTIONS, "--replicas=1"], zones="aabb") as cluster:
        fill(cluster.nodes[0], keys)
        # The first and the third node change their zones.
        nodes = [one[:-1] + zone for one, zone in zip(cluster.list, "baab")]
        cluster.ringctl("nodes", "set", ",".join(nodes))
        assert cluster.ringctl("nodes", "list")["peers"] == ",".join(nodes)
        cluster.ringctl("wait")
        testlib.wait_for(lambda: copies(cluster.nodes) == (2, 2), "two copies of all items")
        for dead in cluster.nodes[1:3]:
            dead.kill()
        for node in (cluster.nodes[0], cluster.nodes[3]):
            assert not missed(node, keys), "%d of %d keys are missed" % (len(missed(node, keys)), len(keys))
        for node in cluster.nodes[1:3]:
            node.launch()
        cluster.wait()


STORIES = [no_item_is_missed_while_nodes_die, no_item_is_missed_while_a_zone_is_down]


def main():
    arguments = testlib.arguments_of(__doc__, keys=sized(1000, 5000))
    keys = [b"key:%d" % n for n in range(arguments.keys)]
    for story in STORIES:
        if testlib.is_selected(story, arguments):
            story(keys)
            print(story.__name__)


if __name__ == "__main__":
    main()
