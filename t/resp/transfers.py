#!/usr/bin/python3
"""Transactions on three real nodes: transfers keep their sum, and a killed node shows only what the manual says.

    transfers.py [--only NAME] [--transfers 1000000]
"""

import collections
import concurrent.futures
import contextlib
import itertools
import os
import random
import re
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib
from forms import sized
from resp import Error, Resp

ACCOUNTS = ["account:%d" % n for n in range(24)]
BALANCE = 1000
CLIENTS = 6
BATCH = 25


def together(tasks):
    """Runs each (function, arguments...) in a thread, and returns their results."""
    with concurrent.futures.ThreadPoolExecutor(len(tasks)) as pool:
        return [future.result() for future in [pool.submit(*task) for task in tasks]]


def checked_transfer(c, source, target):
    """Reads both balances and writes both, as an application does with WATCH. Returns whether it ran."""
    ok, (have, get) = c.pipeline([("WATCH", source, target), ("MGET", source, target)])
    assert ok == "OK", ok
    result = c.pipeline([("MULTI",), ("MSET", source, int(have) - 1, target, int(get) + 1), ("EXEC",)])[-1]
    assert result in (None, ["OK"]), result
    return result is not None


def transfer(node, seed, count):
    """Makes at least COUNT transfers, and audits the sum after each batch. Returns the change of each account."""
    chance, changes = random.Random(seed), collections.Counter()
    with Resp(node.port) as c:
        for _ in range(0, count, BATCH):
            commands = []
            for _ in range(BATCH):
                (source, target), amount = chance.sample(ACCOUNTS, 2), chance.randrange(100)
                commands += [("MULTI",), ("DECRBY", source, amount), ("INCRBY", target, amount), ("EXEC",)]
                changes.update({source: -amount, target: amount})
            replies = c.pipeline(commands + [("MULTI",), ("MGET", *ACCOUNTS), ("EXEC",)])
            assert all([type(n) for n in reply] == [int, int] for reply in replies[3:-3:4]), replies
            assert sum(map(int, replies[-1][0])) == BALANCE * len(ACCOUNTS), replies[-1]
            source, target = chance.sample(ACCOUNTS, 2)
            if checked_transfer(c, source, target):
                changes.update({source: -1, target: 1})
    return changes


def transfers_keep_their_sum(cluster, chance, count):
    cluster.wait_linked()
    with Resp(cluster.nodes[0].port) as c:
        assert c.call("MSET", *itertools.chain(*((name, BALANCE) for name in ACCOUNTS))) == "OK"
        changes = together([(transfer, cluster.nodes[i % 3], chance.random(), count // CLIENTS) for i in range(CLIENTS)])
        balances, = c.pipeline([("MULTI",), ("MGET", *ACCOUNTS), ("EXEC",)])[-1]
        assert [int(value) for value in balances] == [BALANCE + sum(one[name] for one in changes) for name in ACCOUNTS]
    stats = cluster.stats()
    assert stats["txn_commits"] >= count and stats["txn_failures"] == stats["txn_expired"] == 0, stats


def mget_is_a_snapshot(server, chance, count):
    """On a standalone server, MGET takes no locks. Other workers change, delete and create its first and last key together."""
    names, count = ["key:%d" % n for n in range(200)], min(count, sized(300, 50000))
    over = threading.Event()

    def write():
        with Resp(server.port) as c:
            while not over.is_set():
                c.pipeline([("MSET", names[0], n, names[-1], n) if n % 7 else ("DEL", names[0], names[-1]) for n in range(sized(200, 1000))])

    def read():
        try:
            with Resp(server.port) as c:
                for _ in range(0, count, BATCH):
                    for first, *between, last in c.pipeline([("MGET", *names)] * BATCH):
                        assert first == last and between == values[1:-1], (first, last)
        finally:
            over.set()

    values = [chance.randbytes(chance.randrange(100)) for _ in names]
    with Resp(server.port) as c:
        assert c.call("MSET", *itertools.chain(*zip(names[1:-1], values[1:-1]))) == "OK"
    together([(write,), (write,), (read,)])
    stats = server.stats()
    assert int(stats["get_hits"]) + int(stats["get_misses"]) == len(range(0, count, BATCH)) * BATCH * len(names), stats


def append_marks(node, name, seed, fates, over):
    """Appends a mark to three keys in each transaction. Notes what the client is told in FATES."""
    chance = random.Random(seed)
    marks = (b"%d.%d" % (name, n) for n in itertools.count())
    while not over.is_set() and node.alive():
        with contextlib.suppress(EOFError, ConnectionError), Resp(node.port) as c:
            while not over.is_set():
                mark, keys = next(marks), set(chance.sample(ACCOUNTS, 3))
                fates[mark] = (keys, "unknown")
                reply = c.pipeline([("MULTI",), *(("APPEND", key, mark + b" ") for key in keys), ("EXEC",)])[-1]
                if not isinstance(reply, Error):
                    assert [type(n) for n in reply] == [int] * 3, reply
                    fates[mark] = (keys, "confirmed")
                elif "interrupted" not in reply and "not copied in time" not in reply:
                    fates[mark] = (keys, "refused")


def read_marks(node):
    """The keys in which each mark stands, once NODE can read all of them at their primaries."""
    values = []

    def read():
        with contextlib.suppress(EOFError, ConnectionError), Resp(node.port) as c:
            reply = c.pipeline([("MULTI",), ("MGET", *ACCOUNTS), ("EXEC",)])[-1]
            values.extend([] if isinstance(reply, Error) else reply[0])
        return values

    testlib.wait_for(read, "a primary for every key")
    places = collections.defaultdict(list)
    for key, value in zip(ACCOUNTS, values):
        for mark in (value or b"").split():
            places[mark].append(key)
    return places


def a_node_is_killed(cluster, chance, count):
    """With --sync-replicas an acknowledged transaction survives whole, and a refused one leaves nothing."""
    fates, over, victim, epochs = {}, threading.Event(), cluster.nodes[2], []

    def confirmed():
        return sum(fate == "confirmed" for _, fate in list(fates.values()))

    def kill():
        try:
            testlib.wait_for(lambda: confirmed() >= 100, "transactions before the kill")
            epochs.append(victim.stats("cluster")["epoch"])
            victim.kill()
            before = confirmed()
            testlib.wait_for(lambda: confirmed() >= before + 100, "transactions after the failover")
        finally:
            over.set()

    cluster.wait_linked()
    cluster.wait_recovered()
    epochs.append(victim.stats("cluster")["epoch"])
    together([(kill,)] + [(append_marks, cluster.nodes[i % 3], i, chance.random(), fates, over) for i in range(CLIENTS)])
    places = read_marks(cluster.nodes[0])
    # A spurious failover or a replica that fell behind is a second failure, which may lose confirmed writes.
    log = cluster.output()
    is_only_failure = epochs[0] == epochs[1] and not re.search("node n[01] has failed over|may have missed", log)
    for mark, (keys, fate) in fates.items():
        found = places.pop(mark, [])
        assert len(found) == len(set(found)) and set(found) <= keys, (mark, keys, found)
        assert fate != "refused" or not found, (mark, keys, found)
        assert fate != "confirmed" or set(found) == keys or not is_only_failure, (mark, keys, found)
    assert not places, places
    print(collections.Counter(fate for _, fate in fates.values()))
    cluster.nodes.remove(victim)


STORIES = {
    mget_is_a_snapshot: lambda: testlib.ringcached(["-t", "3"]),
    # The sum is promised only while all nodes answer, so a pause of the machine must not count as a failure.
    transfers_keep_their_sum: lambda: testlib.Cluster(3, ["-m", "64", "-t", "2", "--failover=off", "--peer-timeout=60000"]),
    a_node_is_killed: lambda: testlib.Cluster(3, ["-m", "64", "-t", "2", "--sync-replicas=1"]),
}

if __name__ == "__main__":
    arguments = testlib.arguments_of(__doc__, transfers=sized(300, 2400))
    testlib.tell(list(STORIES), arguments, lambda story: STORIES[story](), arguments.transfers)
