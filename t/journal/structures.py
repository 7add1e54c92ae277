#!/usr/bin/python3
"""Structures of all five types, packed and large, through kill -9, restarts of a whole cluster, joins and replica reads.

    structures.py [--only NAME] [--rounds N] [--members N]

The keys of a hash tag change only in numbered transactions, so the tag's counter determines all their values.
The slower stories need two rounds or more.
"""

import concurrent.futures
import contextlib
import os
import pathlib
import sys
import tempfile
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import journaled
import testlib
from forms import full_story
import voting
from resp import Error, Resp

PACKED = 3
STORES_EVERY = 4
OPTIONS = ["-t", "2", "-m", "256"]


def connect(node):
    c = Resp(node.port)
    c.call("SELECT", 1)
    return c


def member(number):
    return b"%020d" % number


def has_error(reply):
    return isinstance(reply, Error) or (isinstance(reply, list) and any(map(has_error, reply)))


def transact(c, commands):
    """The replies, or None if the transaction has failed because a node or its disk is not ready."""
    reply = c.pipeline([("MULTI",), *commands, ("EXEC",)])[-1]
    assert "WRONGTYPE" not in str(reply), reply
    return None if has_error(reply) else reply


class Tag:
    """After N transactions, each structure has the SIZE members behind N. With STORES, some transactions store a set whole."""

    def __init__(self, name, size, stores):
        self.name, self.size, self.stores = "{%s}" % name, size, stores
        self.acknowledged = 0

    def named(self, commands):
        return [(command, self.name + key, *rest) for command, key, *rest in commands]

    @staticmethod
    def queue(n):
        return "list%d" % (n // STORES_EVERY % 2)

    def additions(self, n, number):
        new = member(number)
        return self.named([("HSET", "hash", new, number), ("SADD", "set", new), ("ZADD", "zset", number, new), ("RPUSH", self.queue(n), new),
                           ("XADD", "stream", "MAXLEN", self.size, "%d-0" % number, "field", new)])

    def copy(self):
        return self.named([("SUNIONSTORE", "copy", self.name + "set")] if self.stores else [])

    def fill(self, c):
        """The structures grow by edits. A late disk may fail a write that was applied, so read() decides."""
        def filled():
            c.call("DEL", *(read[1] for read in self.reads()))
            for first in range(1, self.size + 1, 500):
                transact(c, [command for number in range(first, min(first + 500, self.size + 1)) for command in self.additions(0, number)])
            return transact(c, self.copy() + self.named([("SET", "count", 0)])) and self.read(c) == self.expected(0)
        testlib.wait_for(filled, "the first members of " + self.name)

    def transaction(self, n):
        """The reads in the middle make it last for several turns of the worker."""
        old = member(n)
        commands = self.named([("SET", "count", n), ("HDEL", "hash", old), ("SREM", "set", old), ("ZREM", "zset", old)])
        commands += self.named([("LPOP", self.queue(n - 1))] + [("SCARD", "set")] * (600 if n % 3 == 0 else 0))
        commands += self.additions(n - 1, n + self.size)
        if n % STORES_EVERY == 0:
            commands += self.named([("RENAME", self.queue(n - 1), self.name + self.queue(n))]) + self.copy()
        return commands

    def write(self, node, over):
        """After an error, the last transaction may still be on its way. WATCH keeps it from running twice."""
        with contextlib.suppress(EOFError, ConnectionError), connect(node) as c:
            while not over.is_set():
                replies = c.pipeline(self.named([("WATCH", "count"), ("INCRBY", "count", 0)])[::-1] + self.named([("GET", "count")]))
                if has_error(replies) or replies[0] != int(replies[2]):
                    c.call("UNWATCH")
                elif transact(c, self.transaction(replies[0] + 1)):
                    assert replies[0] >= self.acknowledged, ("undone", self.name, replies[0], self.acknowledged)
                    self.acknowledged = replies[0] + 1

    def reads(self):
        return self.named([("GET", "count"), ("HGETALL", "hash"), ("SMEMBERS", "set"), ("SMEMBERS", "copy"), ("LRANGE", "list0", 0, -1),
                           ("LRANGE", "list1", 0, -1), ("ZRANGE", "zset", 0, -1, "WITHSCORES"), ("XRANGE", "stream", "-", "+")])

    def read(self, c, how=transact):
        replies = how(c, self.reads())
        if replies is None or has_error(replies):
            return None
        count, fields, members, copy, *rest = replies
        return [count, dict(zip(fields[::2], fields[1::2])), sorted(members), sorted(copy), *rest]

    def expected(self, n):
        numbers = range(n + 1, n + self.size + 1)
        pairs = [(member(number), b"%d" % number) for number in numbers]
        members = [name for name, _ in pairs]
        return [b"%d" % n, dict(pairs), members, [member(number - n % STORES_EVERY) for number in numbers if self.stores],
                *(members if self.queue(n) == name else [] for name in ("list0", "list1")),
                [word for pair in pairs for word in pair], [[number + b"-0", [b"field", name]] for name, number in pairs]]

    def check(self, c, may_undo=False):
        found = testlib.wait_for(lambda: self.read(c), "a primary for " + self.name)
        n = int(found[0] or 0)
        wrong = [(read[1], len(one or ""), str(one)[:60]) for read, one, other in zip(self.reads(), found, self.expected(n)) if one != other]
        assert not wrong, ("not the state of transaction %d; %d was acknowledged" % (n, self.acknowledged), wrong)
        assert may_undo or n >= self.acknowledged, ("undone", self.name, n, self.acknowledged)
        self.acknowledged = n


def make_tags(node, count, stores=True):
    tags = [Tag("tag%d" % i, PACKED if i % 2 else ARGUMENTS.members, stores) for i in range(count)]
    with connect(node) as c:
        for tag in tags:
            tag.fill(c)
    return tags


@contextlib.contextmanager
def writers(nodes, tags, chance):
    """Each tag has a client, which has made a few transactions before the block begins."""
    over, goals = threading.Event(), [tag.acknowledged + chance.randint(1, 2 * STORES_EVERY) for tag in tags]
    with concurrent.futures.ThreadPoolExecutor(len(tags)) as pool:
        clients = [pool.submit(tag.write, chance.choice(nodes), over) for tag in tags]
        try:
            testlib.wait_for(lambda: all(tag.acknowledged >= goal or client.done() for tag, goal, client in zip(tags, goals, clients)), "writes")
            yield
        finally:
            over.set()
        for client in clients:
            client.result()


def check(node, tags, may_undo=False):
    with connect(node) as c:
        for tag in tags:
            tag.check(c, may_undo)


def has_lua(c):
    if is_missing := "LuaJIT" in str(c.call("EVAL", "", 0)):
        print("not run: the server was built without Lua")
    return not is_missing


def begin_snapshot(node):
    with node.connect() as c:
        assert c.ask(b"snapshot\r\n") == b"OK\r\n"


def wait_written(server):
    testlib.wait_for(lambda: server.stats("journal")["buffer_used_bytes"] == "0", "an empty buffer")


# ---------------------------------------------------------------- one server

def kill_under_load(server, chance, is_synced):
    """Without --sync=always, a set that was stored whole may be a miss, so none is."""
    tags = make_tags(server, 4, stores=is_synced)
    wait_written(server)
    for _ in range(3 * ARGUMENTS.rounds):
        with writers([server], tags, chance):
            if chance.random() < 0.5:
                begin_snapshot(server)
            server.kill()
        server.start()
        check(server, tags, may_undo=not is_synced)


def kills_split_no_transaction(server, chance):
    kill_under_load(server, chance, False)


def kills_undo_nothing_with_always(server, chance):
    kill_under_load(server, chance, True)


def a_kill_undoes_a_running_script(server, _chance):
    """The script's writes are in the file, between those of another client."""
    with connect(server) as c, connect(server) as other:
        if not has_lua(c):
            return
        c.call("RPUSH", "waiting", "job")
        c.send("EVAL", "redis.call('LMOVE', KEYS[1], KEYS[2], 'LEFT', 'LEFT') redis.call('SET', KEYS[3], 1) while true do end",
               3, "waiting", "active", "lock")
        testlib.wait_for(lambda: other.call("DBSIZE") == 2, "the script's writes")
        assert other.call("SET", "other", 1) == "OK"
        wait_written(server)
        server.restart()
    with connect(server) as c:
        assert sorted(c.call("KEYS", "*")) == [b"other", b"waiting"]


# ---------------------------------------------------------------- clusters

def check_replicas(cluster, tags):
    """With --read-replicas, a read outside a transaction shows the node's own replica."""
    for node in cluster.nodes:
        with connect(node) as c:
            for tag in tags:
                testlib.wait_for(lambda: tag.read(c, Resp.pipeline) == tag.expected(tag.acknowledged), "an equal replica of " + tag.name)
    # Database 0 has the keys of the health checks.
    with connect(cluster.nodes[0]) as c, Resp(cluster.nodes[0].port) as probes:
        testlib.wait_for(lambda: sum(int(node.stats()["curr_items"]) for node in cluster.nodes) == 2 * (c.call("DBSIZE") + probes.call("DBSIZE")),
                         "exactly one replica of each key")


def crash_all(cluster, chance, missing):
    tags = make_tags(cluster.nodes[0], 6)
    for _ in range(ARGUMENTS.rounds):
        cluster.wait_steady()
        with writers(cluster.nodes, tags, chance):
            begin_snapshot(chance.choice(cluster.nodes))
            voting.power_off(*cluster.nodes)
        nodes = cluster.shuffled()
        voting.start(*nodes[missing:])
        check(nodes[-1], tags)
        voting.start(*nodes[:missing])
        testlib.wait_for(cluster.is_settled, "the cluster to settle")
        check(nodes[0], tags)
        check_replicas(cluster, tags)


def all_nodes_restart_with_always(cluster, chance):
    crash_all(cluster, chance, 0)


def journals_of_replicas_stand_in(cluster, chance):
    crash_all(cluster, chance, 1)


def tear(cluster, node, marks):
    """Cuts the node's journal off within the last block that has one of MARKS."""
    segment, = (path for path in pathlib.Path(cluster.data_dir(node)).glob("journal-*") if marks[-1] in path.read_bytes())
    os.truncate(segment, max(map(segment.read_bytes().rindex, marks)))


def a_torn_primary_takes_no_part_of_a_transaction(cluster, _chance):
    """Only the replica's journal has the last transaction, which changes, deletes and creates keys."""
    tag = Tag("torn", PACKED, stores=True)
    primary = cluster.nodes[int(cluster.holders(b"torn")[0][1:])]
    cluster.wait_steady()
    with connect(primary) as c:
        tag.fill(c)
        for n in range(1, STORES_EVERY):
            assert transact(c, tag.transaction(n))
        cluster.wait_logged()
        written = primary.stats("journal")["written_bytes"]
        testlib.wait_for(lambda: primary.stats("journal")["written_bytes"] != written, "a recent note, so that the primary keeps its items")
        assert transact(c, tag.transaction(STORES_EVERY)) and c.call("WAIT", 1, 10000) == 1
    cluster.crash()
    tear(cluster, primary, [member(STORES_EVERY + PACKED)])
    voting.start(*cluster.nodes)
    testlib.wait_for(cluster.is_settled, "the cluster to settle")
    check(primary, [tag])
    check_replicas(cluster, [tag])


def a_torn_replica_has_no_part_of_a_transaction(cluster, _chance):
    """The transaction fills more than one block. The replica loses the last one, and the primary does not return."""
    keys = [b"{torn}%03d" % i for i in range(40)]
    primary, replica = (cluster.nodes[int(name[1:])] for name in cluster.holders(b"torn"))
    with connect(primary) as c:
        for value in (b"old", bytes(30000)):
            cluster.wait_steady()
            testlib.wait_for(lambda: transact(c, [("SET", key, value) for key in keys]), "a transaction")
    voting.power_off(*cluster.nodes)
    tear(cluster, replica, keys)
    voting.start(*(node for node in cluster.nodes if node is not primary))
    with connect(replica) as c:
        lengths = testlib.wait_for(lambda: transact(c, [("STRLEN", key) for key in keys]), "a primary")
    assert len(set(lengths)) == 1, lengths


def skipped_seconds_outdate_no_journal(cluster, _chance):
    """A script that has renamed a tree keeps its node's blocks provisional for longer than peers allow a journal to lack."""
    tag, = make_tags(cluster.nodes[0], 1)
    cluster.change()
    cluster.wait_steady()
    with connect(cluster.nodes[0]) as c:
        if not has_lua(c):
            return
        c.send("EVAL", "redis.call('RENAME', KEYS[1], KEYS[2]) while true do end", 2, tag.name + "list0", tag.name + "list1")
        time.sleep(5)
        voting.power_off(*cluster.nodes)
    voting.start(*cluster.nodes)
    cluster.expect_settled_and_warm()
    check(cluster.nodes[0], [tag])
    assert "is outdated" not in cluster.output()


@full_story
def a_node_joins_under_writes(cluster, chance):
    tags = make_tags(cluster.nodes[0], 8)
    for _ in range(ARGUMENTS.rounds):
        with writers(cluster.nodes[:3], tags, chance):
            cluster.ringctl("nodes", "remove", "n3")
            cluster.ringctl("nodes", "add", cluster.entry(3))
        check(cluster.nodes[3], tags)
        check_replicas(cluster, tags)
        assert cluster.nodes[3].stats()["curr_items"] != "0"


@contextlib.contextmanager
def standalone(*options):
    with tempfile.TemporaryDirectory(prefix="ringcache-journal-") as parent:
        with testlib.ringcached([*OPTIONS, "--data-dir=%s/data" % parent, *options]) as server:
            yield server


def synced_cluster(wait, *options):
    return journaled.Nodes(3, [*OPTIONS, "--sync=always", "--read-replicas", *options], wait, ARGUMENTS.seed)


STORIES = {
    kills_split_no_transaction: standalone,
    kills_undo_nothing_with_always: lambda: standalone("--sync=always"),
    a_kill_undoes_a_running_script: lambda: standalone("--scripts"),
    all_nodes_restart_with_always: lambda: synced_cluster(60),
    a_torn_primary_takes_no_part_of_a_transaction: lambda: journaled.Nodes(3, [*OPTIONS, "--read-replicas"]),
    a_node_joins_under_writes: lambda: voting.Nodes(4, [*OPTIONS, "--read-replicas"]),
}

if __name__ == "__main__":
    ARGUMENTS = testlib.arguments_of(__doc__, rounds=1, members=250)
    if ARGUMENTS.rounds > 1:
        STORIES[journals_of_replicas_stand_in] = lambda: synced_cluster(1)
        STORIES[a_torn_replica_has_no_part_of_a_transaction] = lambda: synced_cluster(1)
        STORIES[skipped_seconds_outdate_no_journal] = lambda: synced_cluster(60, "--scripts", "--script-timeout=600000")
    testlib.tell(STORIES, ARGUMENTS, lambda story: STORIES[story]())
