#!/usr/bin/python3
"""Structures on three real nodes with several workers, while nodes are killed or stopped under load. No waited write is lost,
no transaction within one hash tag is half applied, and replicas equal their primary.

    structures.py [--only NAME] [--kills 100]

The stories with files, two replicas or a long hold need 10 kills or more.
"""

import concurrent.futures
import contextlib
import itertools
import os
import random
import signal
import sys
import tempfile
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib
from forms import full_story
from resp import Error, Resp

TAGS = ["{tag%d}" % n for n in range(9)]
LISTS = ["list%d" % n for n in range(32)]
CLIENTS = 3
BATCH = 8
OPTIONS = ["-m", "64", "-t", "3", "--read-replicas"]
MARKS = itertools.count()


def connect(node):
    c = Resp(node.port)
    c.call("SELECT", 1)
    return c


def transaction(tag, mark):
    return [("MULTI",), ("INCR", tag + "count"), ("RPUSH", tag + "list", mark), ("HSET", tag + "hash", mark, "x" * 100),
            ("ZADD", tag + "zset", mark, mark), ("SADD", tag + "set", mark), ("EXEC",)]


def reads(tag):
    return [("GET", tag + "count"), ("LRANGE", tag + "list", 0, -1), ("HKEYS", tag + "hash"), ("ZRANGE", tag + "zset", 0, -1),
            ("SMEMBERS", tag + "set")]


def write(node, chance, waited, over):
    """Adds marks until OVER is set or NODE is gone. Every other batch is waited for, and is then noted in WAITED."""
    with contextlib.suppress(EOFError, ConnectionError), connect(node) as c:
        while not over.is_set():
            batch = [(chance.choice(TAGS), b"%d" % next(MARKS)) for _ in range(BATCH)]
            replies = c.pipeline([command for pair in batch for command in transaction(*pair)])
            results = replies[6::7]
            if chance.random() < 0.5 and c.call("WAIT", 1, 100) in (1, 2):
                waited.extend(pair for pair, result in zip(batch, results)
                              if isinstance(result, list) and not any(isinstance(reply, Error) for reply in result))


def under_load(cluster, chance, waited, action):
    """Calls ACTION while a client writes through each node."""
    over = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        clients = [pool.submit(write, node, random.Random(chance.random()), waited, over) for node in cluster.nodes if node.alive()]
        try:
            goal = len(waited) + 100
            testlib.wait_for(lambda: len(waited) >= goal, "waited writes")
            action()
        finally:
            over.set()
        for client in clients:
            client.result()


def read_at_primary(c, tag):
    replies = []

    def read():
        replies.append(c.pipeline([("MULTI",), *reads(tag), ("EXEC",)])[-1])
        return isinstance(replies[-1], list)

    testlib.wait_for(read, "a primary for " + tag)
    return replies[-1]


def check_primaries(node, waited):
    with connect(node) as c:
        for tag in TAGS:
            count, marks, *others = read_at_primary(c, tag)
            assert int(count or 0) == len(marks) and all(sorted(other) == sorted(marks) for other in others), (
                "half applied", tag, count, len(marks), [len(other) for other in others])
            lost = {mark for where, mark in waited if where == tag} - set(marks)
            assert not lost, ("lost", tag, len(lost), len(marks))


def check_replicas(cluster):
    """With --read-replicas, a read outside a transaction shows the node's own replica."""
    def items():
        return cluster.stats()["curr_items"]

    holders = 1 + int(cluster.nodes[0].stats("settings")["replicas"])
    for node, tag in itertools.product(cluster.nodes, TAGS):
        with connect(node) as c:
            testlib.wait_for(lambda: c.pipeline(reads(tag)) == read_at_primary(c, tag), "an equal replica of " + tag)
    with connect(cluster.nodes[0]) as c:
        testlib.wait_for(lambda: items() == holders * c.call("DBSIZE"), "all replicas of each item")


def forget(cluster, tag, waited):
    """Keeps the structures small in a long run, and lets some of them be packed."""
    with connect(cluster.nodes[0]) as c:
        testlib.wait_for(lambda: not isinstance(c.call("DEL", *(read[1] for read in reads(tag))), Error), "a deletion")
    waited[:] = [pair for pair in waited if pair[0] != tag]


def recover(cluster):
    testlib.wait_for(lambda: all(node.votes() for node in cluster.nodes), "nodes that vote")
    cluster.wait_linked()
    cluster.wait_recovered()


def lose_nodes(cluster, chance, times, end):
    waited = []
    recover(cluster)
    for _ in range(times):
        victim, witness = chance.sample(cluster.nodes, 2)

        def fail_and_return():
            end(victim)
            check_primaries(witness, list(waited))
            victim.start()
            recover(cluster)

        under_load(cluster, chance, waited, fail_and_return)
        check_primaries(victim, waited)
        check_replicas(cluster)
        for tag in chance.sample(TAGS, 3):
            forget(cluster, tag, waited)


def kills(cluster, chance, count):
    lose_nodes(cluster, chance, count, testlib.Node.kill)


def kills_with_two_replicas(cluster, chance, count):
    lose_nodes(cluster, chance, 1 + count // 4, testlib.Node.kill)


def tag_with_a_long_list(cluster):
    """Returns a hash tag whose primary is the second node, and whose replica is the first."""
    tag = next(tag for tag in ("{%d}" % n for n in range(100)) if cluster.holders(tag.encode()) == ["n1", "n0"])
    cluster.wait_recovered()
    with Resp(cluster.nodes[1].port) as c:
        c.pipeline([("SET", tag + "step", 0), *[("RPUSH", tag + "0", *["x" * 5000] * 10)] * 300])
        testlib.wait_for(lambda: c.call("WAIT", 1, 1000) == 1, "a replica")
    cluster.wait_recovered()
    return tag


def rename(c, tag, step):
    """Unlike RENAME, this makes the replica wait for a copy."""
    source, target = tag + str(1 - step % 2), tag + str(step % 2)
    c.pipeline([("MULTI",), ("SET", tag + "step", step), ("COPY", source, target), ("DEL", source), ("EXEC",)])


def manual_failover_during_a_copy(cluster, chance, count):
    """The primary hangs with a transaction whose copy it has not sent, and returns after the failover."""
    replica, primary = cluster.nodes[:2]
    tag = tag_with_a_long_list(cluster)
    with Resp(primary.port) as c:
        rename(c, tag, 1)
    with primary.standing_still():
        cluster.ringctl("failover", "--force", "n1")
    testlib.wait_for(lambda: int(replica.stats("replication")["n1:compared"]) > 1, "a resync")
    with Resp(replica.port) as c:
        found = c.pipeline([("GET", tag + "step"), ("LLEN", tag + "0"), ("LLEN", tag + "1")])
    assert found in ([b"0", 3000, 0], [b"1", 0, 3000]), found


def drain_during_a_resync(cluster, chance, count):
    """The third node is a new replica of many keys, and must get them before it becomes their primary."""
    time.sleep(7)  # ringctl refuses at once if the resync may be a node's first
    cluster.wait_recovered()
    with connect(cluster.nodes[0]) as c:
        c.pipeline([("RPUSH", n, *["x" * 1000] * 10) for n in range(300)])
        cluster.ringctl("replicas", "2")
        cluster.ringctl("failover", "n0")
        cluster.ringctl("failover", "n1")
        assert c.pipeline([("LLEN", n) for n in range(300)]) == [10] * 300


def reads_during_a_long_hold(cluster, chance, count):
    """Each copy is outdated before it ends. After two leases, the replica must not serve its state."""
    tag = tag_with_a_long_list(cluster)
    with Resp(cluster.nodes[1].port) as writer, Resp(cluster.nodes[0].port) as reader:
        assert reader.call("GET", tag + "step") == b"0"
        steps = itertools.count(1)
        rename(writer, tag, next(steps))
        end = time.monotonic() + 2
        while time.monotonic() < end:
            rename(writer, tag, next(steps))
        assert int(reader.call("GET", tag + "step")) > 0


def push(node, acknowledged, over):
    """Pushes without waiting for replicas, until OVER is set or NODE is gone."""
    with contextlib.suppress(EOFError, ConnectionError), connect(node) as c:
        while not over.is_set():
            batch = [(key, b"%d" % next(MARKS)) for key in LISTS]
            replies = c.pipeline([("RPUSH", *pair) for pair in batch])
            acknowledged.extend(pair for pair, reply in zip(batch, replies) if isinstance(reply, int))


def stop_under_load(cluster, how):
    """The node executes writes to the last, and its replicas get them all."""
    witness, victim = cluster.nodes[:2]
    acknowledged, over = [], threading.Event()
    cluster.wait_recovered()
    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        clients = [pool.submit(push, node, acknowledged, over) for node in (witness, victim, victim)]
        try:
            testlib.wait_for(lambda: len(acknowledged) > 500, "writes")
            assert victim.stop(how) == 0
        finally:
            over.set()
        victim.start()
        for client in clients:
            client.result()
    cluster.wait_linked()
    cluster.wait_recovered()
    with connect(victim) as c:
        lost = set(acknowledged) - {(key, mark) for key in LISTS for mark in c.call("LRANGE", key, 0, -1)}
    assert not lost, (len(lost), len(acknowledged))


@full_story
def stops_without_failover(cluster, chance, count):
    for how in [signal.SIGTERM, signal.SIGUSR1] * (1 + count // 10):
        stop_under_load(cluster, how)


def lose_nodes_with_files(cluster, chance, times, option, end):
    with tempfile.TemporaryDirectory() as directory:
        os.chmod(directory, 0o777)
        for node in cluster.nodes:
            node.options.append("%s=%s/%d" % (option, directory, node.port))
        cluster.restart()
        lose_nodes(cluster, chance, times, end)
        assert cluster.stop() == 0


def stops_with_a_memory_file(cluster, chance, count):
    lose_nodes_with_files(cluster, chance, 1 + count // 10, "--memory-file", testlib.Node.stop)


def kills_with_a_journal(cluster, chance, count):
    lose_nodes_with_files(cluster, chance, 1 + count // 10, "--data-dir", testlib.Node.kill)


if __name__ == "__main__":
    arguments = testlib.arguments_of(__doc__, kills=2)
    more = [kills_with_two_replicas, stops_with_a_memory_file, kills_with_a_journal, reads_during_a_long_hold,
            drain_during_a_resync] if arguments.kills >= 10 else []
    options = {kills_with_two_replicas: ["--replicas=2"], stops_without_failover: ["--failover=off", "-t", "6"],
               manual_failover_during_a_copy: ["--failover=off", "--hash-tags", "-m", "512"],
               drain_during_a_resync: ["--failover=off", "--refill-rate=1m"],
               reads_during_a_long_hold: ["--hash-tags", "-m", "512"]}
    testlib.tell([kills, stops_without_failover, manual_failover_during_a_copy, *more], arguments,
                 lambda story: testlib.Cluster(3, OPTIONS + options.get(story, [])), arguments.kills)
