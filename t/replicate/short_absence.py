#!/usr/bin/python3
"""A node is paused until it has failed over. It then resyncs only the keys that have changed, unless they exceed the backlog.

    short_absence.py [--seed N]
"""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib
from resp import Resp

KEYS = 6000
OPTIONS = ["-m", "64", "-t", "3", "--replication-backlog=1m"]


class Data:
    """Strings and hashes, and what they should be."""

    def __init__(self, node):
        self.client = Resp(node.port)
        self.model = {}

    def write(self, numbers, value):
        """None deletes the keys."""
        commands = []
        for n in numbers:
            key = "key:%d" % n
            self.model[key] = value
            commands.append(("DEL", key) if value is None else ("HSET", key, "field", value) if n % 4 == 0 else ("SET", key, value))
        self.client.pipeline(commands)

    def check(self, node):
        keys = list(self.model)
        client = Resp(node.port)
        replies = client.pipeline([("HGET", key, "field") if int(key[4:]) % 4 == 0 else ("GET", key) for key in keys])
        wrong = [key for key, reply in zip(keys, replies) if reply != self.model[key]]
        assert not wrong, "%d wrong values, such as that of %s" % (len(wrong), wrong[0])
        # The count goes by the marks of the copies.
        count = sum(value is not None for value in self.model.values())
        testlib.wait_for_value(lambda: client.call("DBSIZE"), count, "the number of keys")


def resyncs(node):
    """Returns the key ranges that NODE has compared by digests, and its partial resyncs."""
    figures = node.stats("replication")
    return [sum(int(value) for name, value in figures.items() if name.endswith(suffix)) for suffix in (":parts_compared", ":partial_resyncs")]


def absence(cluster, data, change):
    """Returns whether the paused node has compared digests."""
    other, paused = cluster.nodes[0], cluster.nodes[1]
    before = resyncs(paused)
    with paused.standing_still():
        testlib.wait_for(lambda: "~" in other.stats("cluster")["topology"], "the failover")
        change()
    testlib.wait_for(lambda: "~" not in other.stats("cluster")["topology"], "the failback")
    cluster.wait_recovered()
    data.check(paused)
    after = resyncs(paused)
    assert after != before
    return after[0] != before[0]


def main():
    arguments = testlib.arguments_of(__doc__)
    with testlib.Cluster(3, OPTIONS, arguments.seed) as cluster:
        data = Data(cluster.nodes[0])
        data.write(range(KEYS), b"first")
        cluster.wait_recovered()

        def few_writes():
            data.write(range(0, KEYS, 7), b"second")
            data.write(range(0, KEYS, 11), None)
            data.write(range(KEYS, KEYS + 100), b"new")

        def many_writes():
            data.write(range(0, KEYS, 13), None)
            for at in range(KEYS, 16 * KEYS, KEYS):
                data.write(range(at, at + KEYS), b"third")

        assert not absence(cluster, data, few_writes), "a few writes have caused a full resync"
        assert absence(cluster, data, many_writes), "no full resync has followed the overflow"
        testlib.wait_for_value(lambda: cluster.stats("replication")["changed_bytes"], 0, "the end of the recordings")


if __name__ == "__main__":
    main()
