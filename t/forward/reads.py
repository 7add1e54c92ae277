#!/usr/bin/python3
"""Nodes die or stand still while clients read: no read fails, and no key that has a copy is missed, in any protocol.

    reads.py [--seconds S] [--only NAME] [--seed N]

The nodes are patient with each other (--peer-timeout), so reads that waited for a lost node would take a minute.
"""

import os
import random
import signal
import struct
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib
import timing
from forms import full_story, sized

KEYS = 600
OPTIONS = ["-m", "64", "-t", "2", "--peer-timeout=60000"]
SLOWEST = 10  # seconds: 0.15 on a quiet machine


def key(n):
    return b"key:%d" % n


def value_of(n):
    return b"<%d>" % n * (1 + n % 50 * (20 if n % 40 == 0 else 1))


# ---------------------------------------------------------------- readers

def text(c, some):
    """One get of all keys, then one for each."""
    c.send(b"get %s\r\n" % b" ".join(map(key, some)) + b"".join(b"get %s\r\n" % key(n) for n in some))
    wanted = [b"VALUE %s 0 %d\r\n%s\r\n" % (key(n), len(value_of(n)), value_of(n)) for n in some]
    return b"".join(wanted) + b"END\r\n" + b"".join(one + b"END\r\n" for one in wanted)


def meta(c, some):
    c.send(b"".join(b"mg %s v k\r\n" % key(n) for n in some) + b"mn\r\n")
    return b"".join(b"VA %d k%s\r\n%s\r\n" % (len(value_of(n)), key(n), value_of(n)) for n in some) + b"MN\r\n"


def binary(c, some):
    """Quiet gets, as multi-gets of binary clients are, and a noop. Tokens are not compared."""
    c.send(b"".join(struct.pack(">BBHBBHIIQ", 0x80, 0x0d, len(key(n)), 0, 0, 0, len(key(n)), n, 0) + key(n) for n in some) +
           struct.pack(">BBHBBHIIQ", 0x80, 0x0a, 0, 0, 0, 0, 0, 7, 0))
    for n in some:
        head = c.exactly(24)
        _, opcode, _, _, _, status, size, opaque, _ = struct.unpack(">BBHBBHIIQ", head)
        body = c.exactly(size)
        assert (opcode, status, opaque) == (0x0d, 0, n) and body[4:] == key(n) + value_of(n), (n, head, body[:60])
    return struct.pack(">BBHBBHIIQ", 0x81, 0x0a, 0, 0, 0, 0, 0, 7, 0)


class Reader(threading.Thread):
    """Reads random keys at one node in one protocol until it is told to end."""

    def __init__(self, node, ask, seed):
        super().__init__(daemon=True)
        self.node, self.ask, self.chance = node, ask, random.Random(seed)
        self.ending, self.error, self.took = False, None, []

    def run(self):
        try:
            with testlib.Connection(self.node.port) as c:
                while not self.ending:
                    some = [self.chance.randrange(KEYS) for _ in range(self.chance.choice((1, 1, 20)))]
                    begun = time.monotonic()
                    wanted = self.ask(c, some)
                    found = c.exactly(len(wanted))
                    assert found == wanted, "%r in place of %r" % (found[:200], wanted[:200])
                    self.took.append(time.monotonic() - begun)
        except Exception as error:  # told by the thread that waits for this one
            self.error = error


def read_during(cluster, lost, lose, seconds):
    """Calls LOSE while clients read at all nodes but LOST."""
    readers = [Reader(node, ask, i) for i, node in enumerate(cluster.nodes) if node not in lost for ask in (text, meta, binary)]
    for reader in readers:
        reader.start()

    def advance(more):
        """All readers have read so many times more, or one has ended with an error."""
        goals = [len(reader.took) + more for reader in readers]
        testlib.wait_for(lambda: any(reader.error for reader in readers) or
                         all(len(reader.took) >= goal for reader, goal in zip(readers, goals)), "reads at all nodes")
    advance(10)
    lose()
    advance(10)
    time.sleep(seconds)
    for reader in readers:
        reader.ending = True
    for reader in readers:
        reader.join(testlib.PATIENCE)
        assert not reader.is_alive(), "no end"
        if reader.error:
            raise reader.error
    took = sorted(one for reader in readers for one in reader.took)
    print("%d reads; 99.9 %% within %.0f ms, the slowest took %.0f ms" %
          (len(took), took[len(took) * 999 // 1000] * 1000, took[-1] * 1000))
    timing.check(took[-1] < SLOWEST, "a read took %.1f s" % took[-1])


# ---------------------------------------------------------------- stories

def fill(cluster, copies):
    with cluster.connect() as c:
        for n in range(KEYS):
            assert c.set(key(n), value_of(n)) == b"STORED\r\n"
    testlib.wait_for(lambda: sum(int(node.stats()["curr_items"]) for node in cluster.nodes) == copies * KEYS, "all copies")


def asked_of(node):
    """How many commands and keys other nodes have asked NODE for."""
    return sum(int(value) for name, value in node.stats("threads").items() if name.endswith("forwarded_in"))


def one_of_three_dies(cluster, chance, seconds):
    """Its process ends at once. It comes back empty, and still no key is missed."""
    fill(cluster, 2)
    lost = cluster.by_role(key(chance.randrange(KEYS)))[0]
    read_during(cluster, [lost], lost.kill, sized(seconds / 4, seconds))
    read_during(cluster, [lost], lost.start, sized(seconds / 2, seconds))


@full_story
def one_of_three_stands_still(cluster, chance, seconds):
    """It goes on later, and is responding again."""
    fill(cluster, 2)
    lost = cluster.by_role(key(chance.randrange(KEYS)))[0]
    try:
        read_during(cluster, [lost], lambda: os.kill(lost.pid, signal.SIGSTOP), seconds)
    finally:
        os.kill(lost.pid, signal.SIGCONT)
    before = asked_of(lost)
    with testlib.Connection(cluster.nodes[lost is cluster.nodes[0]].port) as c:
        testlib.wait_for(lambda: c.get(key(chance.randrange(KEYS))) and asked_of(lost) > before, "a request for the node that is back")


@full_story
def two_of_five_are_lost(cluster, chance, seconds):
    """One after the other, with two replicas of each item: one dies, one stands still."""
    fill(cluster, 3)
    first, second = chance.sample(cluster.nodes, 2)

    def lose():
        first.kill()
        time.sleep(chance.random() / 5)
        os.kill(second.pid, signal.SIGSTOP)
    try:
        read_during(cluster, [first, second], lose, seconds)
    finally:
        os.kill(second.pid, signal.SIGCONT)
        first.start()


STORIES = [one_of_three_dies, one_of_three_stands_still, two_of_five_are_lost]


def main():
    arguments = testlib.arguments_of(__doc__, seconds=2.0)

    def setting(story):
        if story is two_of_five_are_lost:
            return testlib.Cluster(5, [*OPTIONS, "--replicas=2"], arguments.seed)
        return testlib.Cluster(3, [*OPTIONS, "--replicas=1"], arguments.seed)
    testlib.tell(STORIES, arguments, setting, arguments.seconds)


if __name__ == "__main__":
    timing.run(main)
