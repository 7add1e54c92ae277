#!/usr/bin/python3
"""A node that was killed comes back empty and gets all its items again, in one go, while clients change some of them.

    returning.py [--keys N] [--seed N]

How fast that is depends on the machine. What does not: a few comparisons are enough however many items are missing, no client's change
is undone, and the node that has the items takes little memory for the other one.
"""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib

# Each node may begin a comparison under each topology. A slow restart has three: the first, the failover and the failback.
# Each may also repeat one, because a client has deleted a wanted key. test_rounds.c has the exact count of a quiet cluster.
PER_TOPOLOGY, REPEATS = 2, 2
MEMORY = 32 << 20
LONG = b"l" * 30000
STEP = 100


def fill(port, keys):
    """Every STEP-th value is a long one."""
    with testlib.Connection(port) as c:
        for at in range(0, len(keys), 1000):
            c.send(b"".join(b"set %s 0 0 %d noreply\r\n%s\r\n" % (key, len(value), value)
                            for n, key in enumerate(keys[at:at + 1000]) for value in [LONG if n % STEP == 0 else b"old"]))
        assert c.ask(b"wait 1 60000\r\n") == b"WAIT 1\r\n"


def peak(node):
    """The most memory that the process of NODE has had, in bytes."""
    with open("/proc/%d/status" % node.process.pid) as status:
        return next(int(line.split()[1]) * 1024 for line in status if line.startswith("VmHWM:"))


def is_whole(nodes, count):
    return all(int(node.stats()["curr_items"]) == count for node in nodes)


def change(port, keys):
    """Changes one key after the other and deletes the next; returns both kinds."""
    changed, deleted = keys[1::STEP], keys[2::STEP]
    with testlib.Connection(port) as c:
        for one, other in zip(changed, deleted):
            assert c.ask(b"set %s 0 0 3\r\nnew\r\n" % one) == b"STORED\r\n"
            assert c.ask(b"delete %s\r\n" % other) in (b"DELETED\r\n", b"NOT_FOUND\r\n")
    return changed, deleted


def values(port, keys):
    found = {}
    with testlib.Connection(port) as c:
        for at in range(0, len(keys), 500):
            c.send(b"get %s\r\n" % b" ".join(keys[at:at + 500]))
            while (head := c.line()) != b"END\r\n":
                _, key, _, size = head.split()
                found[key] = c.exactly(int(size) + 2)[:-2]
    return found


def main():
    arguments = testlib.arguments_of(__doc__, keys=200000)
    keys = [b"key:%d" % n for n in range(arguments.keys)]
    options = ["-m", "512", "-t", "1", "--replication-backlog=1", "--read-replicas", "--replicas=1"]
    with testlib.Cluster(2, options, arguments.seed) as cluster:
        there, back = cluster.nodes
        fill(there.port, keys)
        before = peak(there)
        back.restart()
        cluster.wait()
        changed, deleted = change(there.port, keys)
        left = len(keys) - len(deleted)
        testlib.wait_for(lambda: is_whole(cluster.nodes, left), "a node that has all its items")
        taken = peak(there) - before
        stats = back.stats("replication")
        rounds = max(int(value) for name, value in stats.items() if name.endswith(":comparisons"))
        topologies = min(int(stats["epoch"]), 3)
        for node in cluster.nodes:
            found = values(node.port, keys)
            assert not [key for key in deleted if key in found], "deleted keys came back"
            assert all(found[key] == b"new" for key in changed), "an older value has won"
            assert sum(value == LONG for value in found.values()) == len(keys[::STEP])
        print("%d items came back with %d comparisons in %d topologies and %d KiB" % (left, rounds, topologies, taken >> 10))
        assert rounds <= PER_TOPOLOGY * topologies + REPEATS, "%d comparisons in %d topologies" % (rounds, topologies)
        assert taken < MEMORY, "%d bytes for a node that comes back" % taken


if __name__ == "__main__":
    main()
