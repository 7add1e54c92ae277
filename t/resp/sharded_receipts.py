#!/usr/bin/python3
"""In a durable cluster with several primaries, a write with one point is executed once and gets its reply, although its primary dies."""

import collections
import concurrent.futures
import contextlib
import itertools
import pathlib
import random
import re
import sys
import tempfile
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "lib"))
import preload
import restartable
import testlib
import voting
from disks import Disk
from forms import full_story, sized
from journaled import DATA_DIR
from resp import Error, Resp, encode

# A busy test machine can take longer for a failover than writes wait by default.
OPTIONS = ["--durable", "--scripts", "-m", "64", DATA_DIR, "--failover-wait=20000"]
COUNT = "return(redis.call('INCR',KEYS[1]))"
LIBRARY = "#!lua name=counting\nredis.register_function('count', function(keys) return redis.call('INCR', keys[1]) end)"
POP = "return(redis.call('RPOP',KEYS[1]))"


@contextlib.contextmanager
def three_nodes(*options):
    with restartable.Nodes(3, [*OPTIONS, *options]) as cluster:
        testlib.wait_for(lambda: all(" durable/" in node.stats("node")["topology"] for node in cluster.nodes), "durable mode")
        yield cluster


def disk_of(cluster, node):
    return Disk("%s/%s/data" % (cluster.folder.name, node.name))


class Keys:
    """Finds the primaries of keys by the nodes' counts, which is faster than a run of ringctl for each."""

    def __init__(self, cluster, form="k%d", db=0):
        self.nodes, self.db = cluster.nodes, db
        self.names = (form % n for n in itertools.count())

    def of(self, primary):
        with Resp(primary.port) as c:
            assert c.call("SELECT", self.db) == "OK"
            for name in itertools.islice(self.names, 200):
                before = primary.stats()["forwarded_out"]
                assert c.call("TYPE", name) == "none"
                if primary.stats()["forwarded_out"] == before:
                    return name
        raise AssertionError("%s has no keys" % primary.name)


class Case:
    """A pipeline with its replies, and a read that shows whether it has run once. Each of @, % and & stands for a key."""

    def __init__(self, text, replies, read, value, before="PING", db=0):
        self.texts, self.replies, self.value, self.db = (before, text, read), replies, value, db

    def prepare(self, stack, port, *keys):
        def parsed(text):
            for mark, key in zip("@%&", keys):
                text = text.replace(mark, key)
            return [command.split() for command in text.split(";")]
        before, self.commands, (self.read,) = map(parsed, self.texts)
        self.client, self.reader = (stack.enter_context(Resp(port)) for _ in range(2))
        assert self.client.call("SELECT", self.db) == self.reader.call("SELECT", self.db) == "OK"
        assert not any(isinstance(reply, Error) for reply in self.client.pipeline(before))
        return self

    def send(self):
        self.client.socket.sendall(b"".join(encode(*words) for words in self.commands))

    def has_run(self):
        return self.reader.call(*self.read) == self.value

    def check(self):
        replies = [self.client.read() for _ in self.commands]
        assert [reply[-1] if words[0] == "BRPOP" else reply for words, reply in zip(self.commands, replies)] == self.replies, (self.texts, replies)
        assert (value := self.client.call(*self.read)) == self.value, (self.texts, value)


BLOCK = ["OK", "QUEUED", "QUEUED"]

# @ and % have the primary that dies, and & has another one.
ONE_KEY = [
    lambda: Case("RPOP @", [b"a"], "LLEN @", 1, before="LPUSH @ a b"),
    lambda: Case("BRPOP @ 0", [b"a"], "LLEN @", 1, before="LPUSH @ a b"),
    lambda: Case("EVAL %s 1 @" % POP, [b"a"], "LLEN @", 1, before="LPUSH @ a b"),
    lambda: Case("EVAL return(redis.call(ARGV[1],KEYS[1])) 1 @ INCR", [1], "GET @", b"1"),
    lambda: Case("FCALL count 1 @", [1], "GET @", b"1"),
    lambda: Case("INCR @", [1], "GET @", b"1"),
    lambda: Case("SET @ 1 NX", ["OK"], "GET @", b"1"),
    lambda: Case("APPEND @ " + "x" * 200000, [200000], "STRLEN @", 200000),
    lambda: Case("SET @ 5; INCR @; GET @; DEL @; INCR @", ["OK", 6, b"6", 1, 1], "GET @", b"1"),
    lambda: Case("MULTI; INCR @; INCR @; EXEC", [*BLOCK, [1, 2]], "GET @", b"2"),
    lambda: Case("MULTI; INCR @; EXEC", ["OK", "QUEUED", [1]], "GET @", b"1", before="WATCH @"),
    lambda: Case("INCR @; INCR %; GET @; INCR &; INCR @; INCR &; INCR %", [1, 1, b"1", 1, 2, 2, 2], "GET %", b"2"),
    lambda: Case("HSET @ f 1; LPUSH % a; HINCRBY @ f 1; LPUSH % b", [1, 1, 2, 2], "LLEN %", 2),
    lambda: Case("MULTI; INCR @; INCR @; EXEC; MULTI; INCR &; INCR &; EXEC; MULTI; INCR %; INCR %; EXEC", [*BLOCK, [1, 2]] * 3, "GET %", b"2"),
    lambda: Case("BRPOP @ 0; BRPOP % 0; RPOP @", [b"a", b"c", b"b"], "LLEN @", 0, before="LPUSH @ a b; LPUSH % c d"),
    lambda: Case(";".join("EVAL %s 1 %s" % (COUNT, key) for key in "@%&@%"), [1, 1, 1, 2, 2], "GET %", b"2"),
]
ONE_GROUP = [
    lambda db: Case("LMOVE @a @b LEFT LEFT", [b"b"], "LLEN @b", 1, before="LPUSH @a a b", db=db),
    lambda db: Case("BRPOP @none @a 0", [b"a"], "LLEN @a", 1, before="LPUSH @a a b", db=db),
    lambda db: Case("MULTI; INCR @a; RENAME @a @b; EXEC", [*BLOCK, [1, "OK"]], "GET @b", b"1", db=db),
    lambda db: Case("EVAL return(redis.call('INCR',KEYS[1]..'b')) 1 @a", [1], "GET @ab", b"1", db=db),
]


def group_a_database(cluster):
    """Returns the primary of database 3."""
    said = cluster.run_ringctl("databases", "group", "3").stdout
    return next(node for node in cluster.nodes if "primary %s" % node.name in str(said))


def writes_run_once(*options):
    with three_nodes(*options) as cluster, contextlib.ExitStack() as stack:
        primary = group_a_database(cluster)
        entry, other = (node for node in cluster.nodes if node is not primary)
        cluster.settle()
        with Resp(entry.port) as c:
            assert c.call("FUNCTION", "LOAD", LIBRARY) == b"counting"
        keys, tags = Keys(cluster), Keys(cluster, "{%d}", db=1)
        cases = [make().prepare(stack, entry.port, keys.of(primary), keys.of(primary), keys.of(other)) for make in ONE_KEY]
        cases += [make(3).prepare(stack, entry.port, "group%d" % n) for n, make in enumerate(ONE_GROUP)]
        cases += [make(1).prepare(stack, entry.port, tags.of(primary)) for make in ONE_GROUP]
        with Resp(entry.port) as c:
            counted = [c.call("SELECT", db) and c.call("DBSIZE") for db in (0, 1, 3)]
            assert [len(c.call("SELECT", db) and c.call("KEYS", "*")) for db in (0, 1, 3)] == counted
            assert b"db1023" not in c.call("INFO", "keyspace")
        with disk_of(cluster, primary).hanging():
            # Pops and scripts do not begin once the hang has been noticed, and may then run only after the failover.
            for case in cases:
                case.send()
            testlib.wait_for(lambda: all(case.has_run() for case in cases if not re.search("POP|MOVE|EVAL|FCALL", case.texts[1])), "the writes")
            primary.kill()
        for case in cases:
            case.check()
        assert sum(int(node.stats()["txn_replays"]) for node in (entry, other)) > 0


@full_story
def other_rings():
    writes_run_once("--ring=slots")
    writes_run_once("--ring=ketama100", "--no-ungrouped-transactions")


def pipelines_share_syncs():
    with three_nodes("--no-ungrouped-transactions") as cluster, Resp(cluster.nodes[0].port) as c:
        disks = [disk_of(cluster, node) for node in cluster.nodes]
        before = [disk.syncs() for disk in disks]
        replies = c.pipeline([words for n in range(1000) for words in (("INCR", n % 300), ("GET", n % 300))])
        assert replies == [reply for n in range(1000) for reply in (1 + n // 300, b"%d" % (1 + n // 300))]
        assert max(disk.syncs() - count for disk, count in zip(disks, before)) < 200
        keys = Keys(cluster, "x%d")
        for block in [], ["BLOCK", 1]:
            first, stream, last = (keys.of(cluster.nodes[n]) for n in (1, 2, 2))
            assert c.pipeline([("INCR", first), ("XREAD", *block, "STREAMS", stream, 0), ("INCR", last)]) == [1, None, 1]


@full_story
def a_pipeline_outwaits_an_outage_once():
    """Its members share one deadline."""
    with three_nodes("--failover-wait=2000") as cluster, Resp(cluster.nodes[0].port) as c, Resp(cluster.nodes[0].port) as reader:
        keys = Keys(cluster)
        names = [keys.of(cluster.nodes[1]) for _ in range(8)]
        with disk_of(cluster, cluster.nodes[1]).hanging():
            c.socket.sendall(b"".join(encode("INCR", name) for name in names))
            testlib.wait_for(lambda: reader.call("EXISTS", names[-1]) == 1, "the writes")
            voting.power_off(*cluster.nodes[1:])
        # With a deadline for each, the read would time out.
        assert all("interrupted" in c.read() for _ in names)


def tools_skip_receipts():
    with three_nodes() as cluster, Resp(cluster.nodes[0].port) as c, tempfile.TemporaryDirectory() as folder:
        assert c.pipeline([("INCR", n) for n in range(50)]) == [1] * 50
        assert cluster.ringctl("backup", folder + "/backup.rcb")["keys"] == 50
        assert c.pipeline([("INCR", n) for n in range(50)]) == [2] * 50
        cluster.ringctl("export", folder + "/keys.jsonl")
        assert sum('"key"' in line for line in open(folder + "/keys.jsonl")) == 50
        assert c.pipeline([("INCR", n) for n in range(50)]) == [3] * 50
        voting.power_off(*cluster.nodes)
        with testlib.ringcached(["-t", "1"]) as target, target.connect() as t:
            journals = ["%s/%s/data" % (cluster.folder.name, node.name) for node in cluster.nodes]
            status, said = testlib.run("-t", "60000", "-s", "127.0.0.1:%d" % target.port, "restore", *journals, program=testlib.ringctl_path())
            assert status == 0 and int(t.stats()["curr_items"]) == 50 and "1023" not in said, said


@full_story
def a_script_that_leaves_its_point_is_not_repeated():
    """A replica could have its receipt and lack the other write."""
    with three_nodes() as cluster, contextlib.ExitStack() as stack:
        primary, entry, _ = cluster.nodes
        tags = Keys(cluster, "{%d}", db=1)
        case = Case("EVAL redis.call('INCR',KEYS[1])return(redis.call('INCR',ARGV[1])) 1 @ %", None, "GET %", b"1", db=1)
        case.prepare(stack, entry.port, tags.of(primary), tags.of(primary))
        with disk_of(cluster, primary).hanging():
            case.send()
            testlib.wait_for(case.has_run, "the script")
            primary.kill()
        assert "interrupted" in (reply := case.client.read()), reply
        assert case.reader.call(*case.read) in (None, b"1")


def scripts_that_leave_their_key_do_not_deadlock():
    """Each writes its own key, and then that of the other."""
    def cross(port, own, other):
        with Resp(port) as c:
            for n in range(sized(30, 300)):
                script = "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1]) -- %d" % n  # its reach is not known yet
                assert isinstance(reply := c.call("EVAL", script, 1, own, other), int), reply
        return n + 1

    with three_nodes() as cluster, concurrent.futures.ThreadPoolExecutor(2) as pool, Resp(cluster.nodes[0].port) as c:
        keys = Keys(cluster)
        first, second = (keys.of(node) for node in cluster.nodes[1:])
        runs = sum(pool.map(cross, [cluster.nodes[0].port] * 2, (first, second), (second, first)))
        assert c.call("MGET", first, second) == [b"%d" % runs] * 2


def count(port, keys, over, steps):
    """Each reply shows that all earlier writes of its key have run once."""
    counts, chance = collections.Counter(), random.Random(keys[0])
    with Resp(port) as c:
        while not over.is_set():
            commands = [(chance.choice(["INCR"] * steps + ["RPUSH"]), key) for key in chance.choices(keys, k=40)]
            commands = [(name, name + key, *([""] if name == "RPUSH" else [])) for name, key in commands]
            for (_, key, *_), reply in zip(commands, c.pipeline(commands)):
                counts[key] += 1
                assert reply == counts[key], (key, reply, counts[key])
            yield


def consume(port, queue, over, taken):
    with Resp(port) as c:
        while not over.is_set():
            assert c.call("LPUSH", queue, len(taken), len(taken) + 1) == 2
            taken += c.call("BRPOP", queue, 0)[1], c.call("EVAL", POP, 1, queue)
            assert taken[-2:] == [b"%d" % (len(taken) - 2), b"%d" % (len(taken) - 1)], taken[-2:]
            yield


@full_story
def counts_survive_kills():
    with three_nodes() as cluster, concurrent.futures.ThreadPoolExecutor(8) as pool:
        entry, *others = cluster.nodes
        keys, over, rounds = Keys(cluster), threading.Event(), collections.Counter()
        loads = [count(entry.port, ["%d:%d" % (n, i) for i in range(30)], over, steps) for n, steps in enumerate((3, 100, 100, 100))]
        loads += [consume(entry.port, keys.of(node), over, []) for node in others * 2]

        def run(load):
            for _ in load:
                rounds[load] += 1

        def await_progress():
            before = rounds.copy()
            testlib.wait_for(lambda: any(c.done() and c.result() for c in clients) or all(rounds[load] > before[load] + 2 for load in loads), "progress")

        clients = [pool.submit(run, load) for load in loads]
        try:
            for kills in range(40):
                if kills >= sized(1, 20) and int(entry.stats()["txn_replays"]) > 0:
                    break
                await_progress()
                others[kills % 2].kill()
                await_progress()
                voting.start(others[kills % 2])
                cluster.settle()
        finally:
            over.set()
        for client in clients:
            client.result()
        assert int(entry.stats()["txn_replays"]) > 0, "no kill has come between a write and its answer"


with preload.library("failing_disk"):
    voting.run([writes_run_once, other_rings, pipelines_share_syncs, a_pipeline_outwaits_an_outage_once,
                tools_skip_receipts, a_script_that_leaves_its_point_is_not_repeated,
                scripts_that_leave_their_key_do_not_deadlock, counts_survive_kills], __doc__)
