#!/usr/bin/python3
"""--sync-replicas acknowledges a write only when a replica has it, and waits are met soon after a crash.

    sync_replicas.py [--only NAME]
"""

import os
import struct
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib
from forms import full_story
from resp import Resp

KEYS = [b"key:%d" % n for n in range(60)]
LARGE = b"7" * 300000
NOT_REPLICATED = b"SERVER_ERROR stored here, but not copied in time\r\n"
SYNC = ["-m", "64", "-t", "2", "--sync-replicas=1"]

# Each write with its reply, in an order in which all of them change the item.
WRITES = [
    (b"set %s 0 0 1\r\n1\r\n", b"STORED\r\n"),
    (b"incr %s 1\r\n", b"2\r\n"),
    (b"append %s 0 0 1\r\n0\r\n", b"STORED\r\n"),
    (b"touch %s 1000\r\n", b"TOUCHED\r\n"),
    (b"gat 2000 %s\r\n", b"VALUE %s 0 2\r\n20\r\nEND\r\n"),
    (b"mg %s T3000 v\r\n", b"VA 2\r\n20\r\n"),
    (b"ma %s\r\n", b"HD\r\n"),
    (b"ms %s 1\r\n5\r\n", b"HD\r\n"),
    (b"set %%s 0 0 %d\r\n%s\r\n" % (len(LARGE), LARGE), b"STORED\r\n"),
    (b"delete %s\r\n", b"DELETED\r\n"),
]


def binary_set(node, key):
    """The status of a binary set."""
    with node.connect() as c:
        c.send(struct.pack("!BBHBBHIIQ", 0x80, 1, len(key), 8, 0, 0, 9 + len(key), 0, 0) + bytes(8) + key + b"1")
        return struct.unpack("!6xH16x", c.exactly(24))[0]


def every_write_waits(cluster, chance):
    """One pipeline, with local and forwarded keys."""
    with cluster.nodes[0].connect() as c:
        for key in KEYS[:12]:
            c.send(b"".join(request % key for request, _ in WRITES))
            expected = b"".join(reply.replace(b"%s", key) for _, reply in WRITES)
            assert c.exactly(len(expected)) == expected
            assert c.ask(b"delete %s\r\n" % key) == b"NOT_FOUND\r\n"
            assert binary_set(cluster.nodes[0], key) == 0
        assert c.ask(b"gat 500 %s\r\n" % b" ".join(KEYS[:12]), b"END\r\n").count(b"VALUE") == 12
    stats = cluster.stats()
    assert stats["sync_writes"] >= 12 * (len(WRITES) + 1) and stats["sync_failures"] == 0, stats


def errors_without_a_replica(cluster, chance):
    """Without automatic failover no node replaces the one that is down. The whole pipeline waits once."""
    names = ["n0", "n1", "n2"]
    local, remote = (next(key for key in KEYS if cluster.holders(key) == [name, "n2"]) for name in names[:2])
    healthy = next(key for key in KEYS if "n2" not in cluster.holders(key))
    cluster.nodes[2].kill()
    with cluster.nodes[0].connect() as c:
        for key in local, remote:
            c.send(b"".join(request % key for request, _ in WRITES) + b"set %s 0 0 1\r\n1\r\n" % healthy)
            assert [c.line() for _ in WRITES] == [NOT_REPLICATED] * len(WRITES)
            assert c.line() == b"STORED\r\n"
            assert binary_set(cluster.nodes[0], key) != 0
        c.send(b"set %s 0 0 1 noreply\r\n2\r\n" % local)
        assert c.get(local) == b"2"
        assert c.ask(b"gat 100 %s %s\r\nmn\r\n" % (local, healthy), b"MN\r\n") == NOT_REPLICATED + b"MN\r\n"

        with Resp(cluster.nodes[0].port) as redis:
            for key in local, remote:
                assert redis.call("MSET", healthy, 3, key, 3) == "ERR stored here, but not copied in time"
                assert redis.call("MGET", healthy, key) == [b"3", b"3"]

        before = int(cluster.nodes[0].stats()["sync_writes"])
        c.send(b"set %s 0 0 1\r\n1\r\n" % local * 100)
        assert c.line() == NOT_REPLICATED
        assert int(cluster.nodes[0].stats()["sync_writes"]) == before + 100
    cluster.nodes[2].start()


def write_with_one_node_down(cluster, write):
    """Once WRITE is acknowledged for every key, both remaining nodes have every key."""
    cluster.nodes[2].kill()
    with cluster.nodes[0].connect() as c:
        for key in KEYS:
            write(c, key)
    for node in cluster.nodes[:2]:
        with node.connect() as c:
            assert set(KEYS) <= set(c.metadump())
    cluster.nodes[2].start()


def wait_is_met_after_a_crash(cluster, chance):
    """The timeout is far below --replace-after."""
    def write(c, key):
        testlib.wait_for(lambda: c.set(key, b"value") == b"STORED\r\n", "a write to succeed")
        assert c.ask(b"wait 1 10000\r\n") == b"WAIT 1\r\n"

    with cluster.nodes[0].connect() as c:
        write(c, b"first")
    write_with_one_node_down(cluster, write)


@full_story
def writes_resume_after_a_crash(cluster, chance):
    write_with_one_node_down(cluster, lambda c, key: testlib.wait_for(lambda: c.set(key, b"value") == b"STORED\r\n", "a write"))


@full_story
def restart_without_waits_copies_nothing(cluster, chance):
    cluster.nodes[2].stop()
    with cluster.nodes[0].connect() as c:
        for key in KEYS * 20:
            assert c.set(key, b"value") == b"STORED\r\n"
    cluster.nodes[2].start()
    assert "writes are waiting for replicas" not in cluster.output()


def refuses_more_than_replicas():
    secret = testlib.Secret()
    done = subprocess.run([testlib.ringcached_path(), "--peers=a=127.0.0.1:1,b=127.0.0.1:3", "--node=a", "--secret=" + secret.name,
                           "--sync-replicas=2"], capture_output=True, timeout=testlib.PATIENCE, check=False)
    assert done.returncode != 0 and b"--sync-replicas cannot exceed --replicas" in done.stderr, done


OPTIONS = {
    wait_is_met_after_a_crash: SYNC[:-1],
    restart_without_waits_copies_nothing: SYNC[:-1],
    every_write_waits: SYNC,
    errors_without_a_replica: [*SYNC, "--failover=off"],
    writes_resume_after_a_crash: SYNC,
}

if __name__ == "__main__":
    testlib.tell(list(OPTIONS), testlib.arguments_of(__doc__), lambda story: testlib.Cluster(3, OPTIONS[story]))
    refuses_more_than_replicas()
