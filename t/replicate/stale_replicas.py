#!/usr/bin/python3
"""A replica that has lost its primary serves no overwritten value after two leases.

    stale_replicas.py [--only NAME]
"""

import os
import signal
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib
import votinglab
from forms import full_story

KEYS = [b"key:%d" % n for n in range(120)]
TWO_LEASES = 1.6
ETCD_LEASE = 1.5


def overwrite_behind(nodes, reader, writer):
    """The network is cut. What is written through WRITER must not be read with its old value through READER."""
    written = nodes.write(writer, KEYS, b"new")
    assert written, "nothing was written"
    time.sleep(TWO_LEASES)
    found = nodes.read(reader, written)
    stale = [key for key in written if found[key] == b"old"]
    assert not stale, "%d of %d reads are stale" % (len(stale), len(written))
    nodes.lab.heal()
    testlib.wait_for(lambda: set(nodes.read(reader, written).values()) == {b"new"}, "the new values")


def partial_partition(nodes, chance):
    nodes.fill(KEYS, b"old")
    nodes.lab.partition([1], [2])
    overwrite_behind(nodes, 1, 3)


def isolated_primary_without_failover(nodes, chance):
    """Node 2 keeps accepting writes, and no node can relay them."""
    nodes.fill(KEYS, b"old")
    nodes.lab.partition([2], [1, 3])
    overwrite_behind(nodes, 1, 2)
    assert int(nodes.stats(1)["stale_replica_misses"]) + int(nodes.stats(3)["stale_replica_misses"]) > 0


@full_story
def local_replica_reads(nodes, chance):
    nodes.fill(KEYS, b"old")
    assert set(nodes.read(2, KEYS).values()) == {b"old"}
    nodes.lab.partition([2], [1, 3])
    testlib.wait_for(lambda: nodes.topology(1)[1] == [2], "a failover")
    overwrite_behind(nodes, 2, 1)


@full_story
def two_nodes(nodes, chance):
    nodes.fill(KEYS, b"old")
    nodes.lab.partition([1], [2])
    overwrite_behind(nodes, 1, 2)


@full_story
def primary_seems_stopped(nodes, chance):
    """Node 1 cannot tell a process that has exited from a firewall that refuses connections."""
    nodes.fill(KEYS, b"old")
    nodes.kill(2)
    time.sleep(TWO_LEASES)
    found = nodes.read(1, KEYS)
    assert [key for key in KEYS if found[key] == b"old"] == nodes.write(1, KEYS, b"new")


@full_story
def isolated_primary_with_etcd(nodes, chance):
    """Node 2 reaches only etcd, so it keeps its lease and accepts writes. It fails over much later."""
    nodes.fill(KEYS, b"old")
    nodes.lab.partition([2], [1, 3])
    written = nodes.write(2, KEYS, b"new")
    time.sleep(3 * ETCD_LEASE)
    nodes.lab.partition([2], [4])
    testlib.wait_for(lambda: nodes.topology(1)[1] == nodes.topology(3)[1] == [2], "a failover")
    assert written and b"old" not in nodes.read(1, written).values()


@full_story
def overflowed_backlog(nodes, chance):
    """Node 1 is paused while the backlog of node 2 overflows. It resumes when node 2 is paused, with old frames in its sockets."""
    nodes.fill(KEYS, b"old")
    nodes.servers[1].signal(signal.SIGSTOP)
    time.sleep(TWO_LEASES)
    written = nodes.write(2, KEYS, b"new")
    nodes.write(2, [b"%0200d" % n for n in range(20000)], b"x")
    nodes.servers[2].signal(signal.SIGSTOP)
    nodes.servers[1].signal(signal.SIGCONT)
    assert written and b"old" not in nodes.read(3, written).values()
    nodes.servers[2].signal(signal.SIGCONT)
    testlib.wait_for(lambda: set(nodes.read(1, written).values()) == {b"new"}, "the new values")


OPTIONS = {
    partial_partition: [],
    isolated_primary_without_failover: ["--failover=off"],
    isolated_primary_with_etcd: ["--failover-wait=0"],
    local_replica_reads: ["--minority=refuse", "--read-replicas"],
    overflowed_backlog: ["--failover=off", "--replication-backlog=1", "--minority=refuse"],
    two_nodes: ["--minority=refuse"],
    primary_seems_stopped: ["--minority=refuse"],
}

if __name__ == "__main__":
    testlib.tell(list(OPTIONS), testlib.arguments_of(__doc__),
                 lambda story: votinglab.cluster(OPTIONS[story], 2 if story in (two_nodes, primary_seems_stopped) else 3,
                                                 with_etcd=story is isolated_primary_with_etcd))
