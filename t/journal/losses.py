#!/usr/bin/python3
"""Every loss is counted, logged and shown by ringctl status, and ringctl restores the journal that was set aside.
Routine work counts nothing.

    losses.py [--only NAME]
"""

import collections
import contextlib
import json
import os
import pathlib
import shutil
import signal
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import journaled
import restartable
import testlib
import voting
from forms import full_story, sized
from resp import Resp
from ringctl_runner import run_ringctl

KEYS = [b"item:%d" % n for n in range(2000)]
LARGE = b"v" * 10000
LONG_KEY = "k" * 300


def ringctl(server, *arguments, status=0):
    done = run_ringctl(*arguments, at=server.port, status=status)
    return json.loads(done.stdout) if "-j" in arguments else done.output


def losses(server):
    """The lost items of all nodes by reason. A loss of unknown size adds 0."""
    found = collections.Counter()
    for loss in ringctl(server, "-j", "status")["losses"]:
        found[loss["reason"]] += loss["items"]
    return dict(found)


def wait_lost(server, reason, least):
    testlib.wait_for(lambda: losses(server).get(reason, -1) >= least, lambda: "%d for %s in %s" % (least, reason, losses(server)))


def set_aside(server):
    return [journal["path"] for journal in ringctl(server, "-j", "status")["set_aside"]]


def misses(server):
    def served():
        found = restartable.read(server, KEYS)
        return restartable.ERROR not in found and found
    return testlib.wait_for(served, "all keys to be served")[None]


def restore_all(server):
    for path in testlib.wait_for(lambda: set_aside(server), "a journal that is set aside"):
        ringctl(server, "restore", "--force", path)
    assert misses(server) == 0


# ---------------------------------------------------------------- standalone

@contextlib.contextmanager
def data_dir():
    with tempfile.TemporaryDirectory(prefix="ringcache-", dir="/dev/shm") as path:
        yield pathlib.Path(path)


def standalone(data, *options):
    return testlib.ringcached(["-t", "1", "--data-dir=%s" % data, *options])


def write_types(server):
    c = Resp(server.port)
    c.pipeline([("SELECT", 2), ("RPUSH", "list", *range(3000)), ("LPOP", "list"), ("HSET", LONG_KEY, "a", 1), ("SADD", "set", 1, 2),
                ("ZADD", "zset", 1.5, "a"), ("XADD", "stream", "1-1", "a", 1), ("XGROUP", "CREATE", "stream", "g", 0),
                ("XREADGROUP", "GROUP", "g", "c", "STREAMS", "stream", ">"), ("SET", LONG_KEY + "s", "x" * 200000), ("SET", "empty", ""),
                ("PEXPIRE", "zset", 3600500), ("SET", "deleted", 1), ("DEL", "deleted")])
    with server.connect() as text:
        assert text.set(b"flagged", b"1", flags=7, exptime=3600) == b"STORED\r\n"


def read_types(server):
    c = Resp(server.port)
    with server.connect() as text:
        _, flags, ttl = text.ask(b"mg flagged f t\r\n").split()
    assert flags == b"f7" and 3000 < int(ttl[1:]) <= 3601
    assert 3000 < c.pipeline([("SELECT", 2), ("TTL", "zset")])[1] <= 3601
    return c.pipeline([("LRANGE", "list", 0, -1), ("HGETALL", LONG_KEY), ("SMEMBERS", "set"), ("ZSCORE", "zset", "a"), ("XRANGE", "stream", "-", "+"),
                       ("XPENDING", "stream", "g"), ("MGET", LONG_KEY + "s", "empty", "deleted")])


def a_load_does_not_fit():
    with data_dir() as data:
        with standalone(data, "-m", "64", "-M") as server:
            write_types(server)
            types = read_types(server)
            for _ in range(2):
                restartable.write(server, KEYS + [b"deleted"], LARGE, replicas=0)
            restartable.delete(server, [b"deleted"], replicas=0)
            stored = int(server.stats()["curr_items"])
        with standalone(data, "-m", "10", "--memory-ceiling=10", "-M") as server:
            lost = stored - int(server.stats()["curr_items"])
            assert lost > 0 and losses(server) == {"load_no_room": lost}, (lost, losses(server))
            path, = set_aside(server)
            for text in "lost %d items (load_no_room" % lost, path:
                assert text in ringctl(server, "status", "--check")
                server.wait_output(text)
            assert "a server is using it" in ringctl(server, "restore", str(data), status=1)
        with testlib.ringcached(["-m", "64"]) as empty:
            assert ringctl(empty, "-j", "restore", "--dry-run", path)["items"] == stored
            assert ringctl(empty, "-j", "restore", path)["stored"] == stored
            assert read_types(empty) == types and restartable.read(empty, KEYS) == {LARGE: len(KEYS)}
        with standalone(data, "-m", "4") as server:
            assert list(losses(server)) == ["load_no_room"] and set_aside(server)[0] == path
            shutil.rmtree(path)
            testlib.wait_for(lambda: path not in set_aside(server), "the deleted journal to leave the status")


def a_full_cache_restarts():
    with data_dir() as data:
        for size in 10000, 3000, 7000:
            with standalone(data, "-m", "8") as server:
                assert not losses(server) and not set_aside(server)
                restartable.write(server, KEYS, b"v" * size, replicas=0)


def a_damaged_journal():
    with data_dir() as data:
        for keys in KEYS, [b"damaged"], KEYS[:10]:
            with standalone(data) as server:
                restartable.write(server, keys, b"1", replicas=0)
        for path in data.iterdir():
            path.write_bytes(path.read_bytes().replace(b"damaged", b"DAMAGED"))
        with standalone(data) as server:
            assert misses(server) == len(KEYS) - 10 and losses(server) == {"journal_damaged": len(KEYS) - 9}, losses(server)
            assert "is damaged" in ringctl(server, "restore", *set_aside(server), status=1)
            restore_all(server)


def a_memory_file_does_not_match():
    with data_dir() as data:
        with testlib.ringcached(["-m", "8", "-e", str(data / "items")]) as server:
            assert not losses(server)
            restartable.write(server, KEYS, b"1", replicas=0)
        with testlib.ringcached(["-m", "8", "-f", "1.5", "-e", str(data / "items")]) as server:
            assert losses(server) == {"memory_file": len(KEYS)}
            server.restart()
            assert "lost an unknown number of items (memory_file" in ringctl(server, "status")


def an_overwrite_is_refused():
    with testlib.ringcached(["-m", "4", "-M"]) as server, server.connect() as c:
        assert b"out of memory" in restartable.pipeline(c, restartable.sets(KEYS[:600], LARGE))[-1]
        assert not losses(server)
        assert b"out of memory" in c.set(KEYS[0], LARGE * 90)
        assert "OOM" in str(Resp(server.port).pipeline([("SET", KEYS[1], LARGE * 90)]))
        assert losses(server) == {"overwrite_refused": 2}
        assert c.ask(b"stats reset\r\n") == b"RESET\r\n" and not losses(server)


# ---------------------------------------------------------------- clusters

@full_story
def two_of_five_are_down():
    with journaled.Nodes(5, wait=0) as cluster:
        first, down = cluster.nodes[0], cluster.nodes[3:]
        restartable.write(first, KEYS, b"1")
        cluster.wait_steady()
        voting.power_off(*down)
        restartable.wait_failover(cluster.nodes[:3], *down)
        lost = misses(first)
        wait_lost(first, "no_copy", lost // 2)
        voting.start(*down)
        cluster.settle()
        found = losses(first)
        print("  %d lost: %s" % (lost, found))
        assert misses(first) == lost and found["no_copy"] < 2 * lost and 0.9 * lost <= found["resync"] <= 2 * lost
        restore_all(first)


@full_story
def two_of_five_restart_empty():
    with restartable.Nodes(5, [restartable.STATE_DIR]) as cluster:
        first, down = cluster.nodes[0], cluster.nodes[3:]
        restartable.write(first, KEYS, b"1")
        voting.power_off(*down)
        voting.start(*down)
        cluster.settle()
        wait_lost(first, "no_copy", misses(first) // 2)


@full_story
def the_second_of_two_is_late():
    with journaled.Nodes(2, wait=1) as cluster:
        first, second = cluster.nodes
        restartable.write(first, KEYS, b"1")
        cluster.crash()
        voting.start(first)
        wait_lost(first, "discarded", len(KEYS) // 3)
        voting.start(second)
        cluster.settle()
        restore_all(first)


@full_story
def a_node_restarts_standalone():
    with journaled.Nodes(2) as cluster:
        restartable.write(cluster.nodes[0], KEYS, b"1")
        restartable.stop(cluster.nodes[0])
        with standalone(cluster.data_dir(cluster.nodes[0])) as server:
            assert losses(server) == {"journal_unused": len(KEYS)}
            restore_all(server)


@full_story
def peers_gain_a_node_while_all_are_stopped():
    with journaled.Nodes(3) as cluster:
        first = cluster.nodes[0]
        restartable.write(first, KEYS, b"1")
        cluster.wait_steady()
        voting.stop(*cluster.nodes)
        cluster.numbers.append(cluster.add_address())
        for node in cluster.nodes:
            voting.set_option(node, "--peers", cluster.peers())
        voting.start(*cluster.nodes)
        cluster.launch(3).wait_serving()
        cluster.settle()
        lost = misses(first)
        print("  %d lost: %s" % (lost, losses(first)))
        if lost > 0:
            testlib.wait_for(lambda: sum(losses(first).values()) >= lost // 2, lambda: losses(first))
            restore_all(first)


def a_replica_is_full():
    with restartable.Nodes(2, ["-M"], {1: ["-m", "2", "--memory-ceiling=2"]}) as cluster, cluster.nodes[0].connect() as c:
        restartable.pipeline(c, restartable.sets(KEYS[:600], LARGE))
        wait_lost(cluster.nodes[0], "copy_refused", 1)


def restart_without_loss(cluster, node, how):
    """With voters, the node misses deletes meanwhile."""
    others = [other for other in cluster.nodes if other is not node]
    assert not losses(node), ringctl(node, "status")
    restartable.write(node, restartable.KEYS, b"1")
    voting.stop(node, how=how)
    if others[0].votes():
        restartable.wait_failover(others, node)
        journaled.acknowledge(others[0], [b"delete %s\r\n" % key for key in restartable.KEYS], {b"DELETED\r\n", b"NOT_FOUND\r\n"})
    restartable.start_and_wait_ready(node)
    cluster.settle()


def routine_work():
    kinds = [(3, [journaled.DATA_DIR]), (3, []), (4, [restartable.MEMORY_FILE]), (2, []), (2, [journaled.DATA_DIR]), (5, ["--replicas=2"])]
    for count, options in sized(kinds[:1], kinds):
        with restartable.Nodes(count, options) as cluster:
            first, last = cluster.nodes[0], cluster.nodes[-1]
            restartable.write(first, KEYS, b"1")
            for node in sized([first], cluster.nodes):
                restart_without_loss(cluster, node, signal.SIGTERM)
            restart_without_loss(cluster, last, signal.SIGKILL)
            if count > 3:
                entry = voting.topology(first)[1][-1].replace("+", "")
                cluster.ringctl("nodes", "remove", last.name)
                cluster.ringctl("nodes", "add", entry)
            assert misses(first) == 0 and not losses(first) and (count == 2 or not set_aside(first)), ringctl(first, "status")


if __name__ == "__main__":
    voting.run([a_load_does_not_fit, a_full_cache_restarts, a_damaged_journal, a_memory_file_does_not_match, an_overwrite_is_refused,
                two_of_five_are_down, two_of_five_restart_empty, the_second_of_two_is_late, a_node_restarts_standalone, a_replica_is_full,
                peers_gain_a_node_while_all_are_stopped, routine_work], __doc__)
