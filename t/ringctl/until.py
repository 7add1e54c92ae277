#!/usr/bin/env python3
"""ringctl restore --until: flushes, large values, clocks, and directories that are damaged, incomplete or foreign.
until_history.py compares random histories with a model."""

import contextlib
import json
import os
import random
import shutil
import struct
import sys
import tempfile
import threading
import time
from pathlib import Path

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..", "lib"), os.path.join(HERE, "..", "upgrade")]
import preload
import release
import restartable
import testlib
import voting
from forms import FULL, full_story, sized
from resp import Resp
from ringctl_runner import run_ringctl

LIBRARY = "#!lua name=lib\nredis.register_function('one', function() return 1 end)"
MEMBERS = [b"%040d" % n for n in range(2000)]


class Scene(contextlib.ExitStack):
    """A directory for a journal, and a server to restore into."""

    def __init__(self, target):
        super().__init__()
        self.port, self.target = target.port, self.enter_context(Resp(target.port))
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="ringcache-")))
        self.folder.chmod(0o777)
        self.data = self.folder / "data"

    def start(self, *options, **more):
        self.server = self.enter_context(testlib.ringcached(["--data-dir=%s" % self.data, "-m", "16", "-t", "2", *options], **more))
        self.client = self.enter_context(Resp(self.server.port))
        return self.client

    def run(self, *commands):
        """Returns when the journal has the COMMANDS."""
        assert self.client.pipeline([*commands, ("SET", "end", 1), ("DEL", "end"), ("WAITAOF", 1, 0, 0)])[-1][0] == 1

    def restore(self, until, *words, status=0):
        self.target.call("FLUSHALL", "SYNC")
        done = run_ringctl("restore", "--until", until, *(words or [self.data]), at=self.port, status=status)
        assert status == 0 or self.target.call("DBSIZE") == 0
        return done.output

    def refuses(self, text, until, *words, status=1):
        output = self.restore(until, *words, status=status)
        assert str(text) in output, output

    def keys(self, until, *words):
        self.restore(until, *words)
        return b" ".join(sorted(self.target.call("KEYS", "*"))).decode()

    def report(self, *words):
        """No server listens on the port."""
        return json.loads(run_ringctl("-j", "restore", "--dry-run", *(words or [self.data]), at=testlib.free_ports(1)[0]).stdout)

    def copy(self, directory):
        return Path(shutil.copytree(directory, Path(tempfile.mkdtemp(dir=self.folder)) / "copy"))


def end_second():
    """Returns the present second, once it is over."""
    second = int(time.time())
    time.sleep(second + 1.01 - time.time())
    return second


def each_flush_of_one_pipeline(s):
    s.start("--scripts", "--pool=temp,prefix=temp:,journal=no").call("FUNCTION", "LOAD", LIBRARY)
    s.run(("SET", "a", 1), ("FLUSHALL", "ASYNC"), ("SET", "b", 1), ("FLUSHALL",), ("MSET", "c", 1, "p\n1", 1), ("FLUSH_PREFIX", "p\n"),
          ("SET", "d", 1, "EX", 1000), ("MULTI",), ("DEL", "c"), ("FLUSHDB",), ("SET", "e", 1), ("EXEC",))
    flushes = s.report()["flushes"]
    assert [(flush["database"], flush["prefix"]) for flush in flushes] == [(None, None), (None, None), (0, "$'p\\x0a'"), (0, None)], flushes
    found = [s.keys(until) for until in ("flush:1", flushes[1]["until"], "flush:3", "latest", "flush")]
    assert found == ["a", "b", "c p\n1", "e", "c d"], found
    assert 900 < s.target.call("TTL", "d") <= 1000 and s.target.call("FCALL", "one", 0) == 1
    output = s.restore("flush", "--dry-run", s.data)
    assert "covered: 20" in output and "of database 0" in output and "the pool temp has journal=no" in output, output
    s.refuses("no such flush", "flush:5")
    s.refuses("does not go back", "1h ago", "--force", s.data)
    s.refuses("the journal ends", int(time.time()) + 3600)
    s.refuses("no such date", "2026-02-30 10:00", status=2)
    s.refuses("the same journal", "flush", s.data, s.data)
    output = s.restore("flush", s.folder, status=1)
    assert "has no journal" in output and "%s/*" % s.folder in output, output
    assert "catalog" not in s.restore("flush", __file__, status=2)
    assert "add its --until" in run_ringctl("restore", "--dry-run", s.data, at=s.server.port).stdout


@full_story
def into_the_same_server(s):
    s.start()
    s.run(("RPUSH", "queue", *MEMBERS), ("HSET", "hash", "f", 1), ("HEXPIRE", "hash", 1000, "FIELDS", 1, "f"),
          ("SELECT", 15), ("SETBIT", "bits", 5_000_000, 1), ("SELECT", 0), ("FLUSHALL",), ("RPUSH", "queue", "new"))
    run_ringctl("verify", "--until", "flush:1", s.data, at=s.server.port, status=1)
    run_ringctl("restore", "--until", "flush", "--replace", "--yes", s.data, at=s.server.port)
    run_ringctl("verify", "--until", "flush:1", s.data, at=s.server.port)
    assert s.client.call("LRANGE", "queue", 0, -1) == MEMBERS and 900 < s.client.call("HTTL", "hash", "FIELDS", 1, "f")[0] <= 1001


@full_story
def a_script_that_spans_two_seconds(s):
    script = "redis.call('DEL', KEYS[1]) while tonumber(redis.call('TIME')[1]) <= tonumber(ARGV[1]) do end redis.call('SET', KEYS[2], 1)"
    s.start("--scripts")
    s.run(("SET", "from", 1))
    second = end_second() + 1
    time.sleep(0.7)
    s.run(("EVAL", script, 2, "from", "to", second))
    assert [s.keys(second), s.keys("latest")] == ["from", "to"]


@full_story
def a_huge_string(s):
    value = b"0123456789" * 2_000_000
    s.start("-m", "256", "-I", "32m")
    s.run(("SET", "huge", value), ("SET", "last", 1), ("FLUSH_PREFIX", "last"))
    run_ringctl("restore", "--until", "flush", "--replace", "--yes", s.data, at=s.server.port)
    assert s.client.call("MGET", "huge", "last") == [value, b"1"]


def values_that_are_logged_later(s):
    s.start()
    s.run(("SADD", "set", *MEMBERS))
    s.run(("COPY", "set", "copy"), ("SET", "last", 1), ("FLUSH_PREFIX", "last"))
    assert s.keys("flush") == "copy last set" and s.target.call("SCARD", "copy") == len(MEMBERS)
    s.run(("SADD", "set", "new"), ("COPY", "set", "copy", "REPLACE"), ("FLUSHALL",))
    was_logged = "lacks a large value that was written to the key copy" not in s.restore("flush")
    assert s.target.pipeline([("SCARD", "set"), ("SCARD", "copy")]) == [len(MEMBERS) + 1, len(MEMBERS) + was_logged]


def flush_under_writers(s, port, directories, rounds, may_refuse=0):
    """A writer that has found the store empty must not replace the queue. So many rounds MAY_REFUSE, as in until_cuts.py."""
    def push():
        with Resp(port) as c:
            while not done.is_set():
                c.pipeline([("RPUSH", "queue", "later")] * 200)
    c = s.enter_context(Resp(port))
    for n in range(rounds):
        done, writers = threading.Event(), [threading.Thread(target=push) for _ in range(2)]
        c.pipeline([("LPUSH", "queue", n), ("WAITAOF", 1, 0, 0)])
        time.sleep(0.25 * (len(directories) > 1))  # release 0.4.0 does not show where the rounds of a flush end
        for writer in writers:
            writer.start()
        time.sleep(0.01)
        reply = c.call("FLUSHDB" if n % 3 == 2 else "FLUSHALL")
        done.set()
        for writer in writers:
            writer.join()
        assert reply == "OK" and c.pipeline([("RPUSH", "queue", "later"), ("WAITAOF", 1, 0, 0)])[1][0] == 1
        if may_refuse > 0 and "nearest certain" in run_ringctl("restore", "-n", "--until=flush", *directories, at=s.port, status=None).output:
            may_refuse -= 1
            continue
        output = s.restore("flush", *directories)
        assert s.target.call("LINDEX", "queue", 0) == b"%d" % n, (n, output)


@full_story
def busy_queue(s):
    s.start("-t", "3", "-m", "64")
    flush_under_writers(s, s.server.port, [s.data], 30)


def retained_and_damaged(s):
    s.start("--journal-retain=1h")
    for n in range(7):
        s.run(("SET", "k%d" % n, "x" * 900_000))
    s.run(("FLUSHALL",), *[("SET", "pad", "x" * 900_000)] * 3)
    run_ringctl("snapshot", at=s.server.port)
    s.server.stop()
    files = {path: path.stat().st_mtime_ns for path in s.data.rglob("*")}
    assert s.keys("flush") == "k0 k1 k2 k3 k4 k5 k6"
    assert files == {path: path.stat().st_mtime_ns for path in s.data.rglob("*")}
    victim = s.data / "retained" / "journal-0000000002.log"
    intact = victim.read_bytes()
    for wrong in (intact[:-100], b"", b"?" + intact[1:], intact[:5000] + b"?" + intact[5001:])[sized(3, 0):]:
        victim.write_bytes(wrong)
        s.refuses(victim, "flush")
    assert {"k0", "k6"} <= set(s.keys("flush", "--force", s.data).split())
    s.refuses(victim, "flush", "--replace", "--yes", "--force", "--overfill", s.data)
    if FULL:
        s.refuses(victim, "flush", "--add-missing", s.data)
        assert "k6" in s.keys("flush", "--replace", "--yes", "--salvage", s.data)
        assert "so far no differences" in run_ringctl("verify", "--until=flush", "--salvage", s.data, at=s.port, status=1).stdout
        s.refuses("keys can be missing", "flush")
        s.refuses("does not need that part", "latest")
        output = s.restore("latest", "--force", s.data)
        assert "warning: %s is damaged" % victim in output and "can be missing" not in output, output
        assert "flush-all" not in run_ringctl("restore", "--dry-run", s.data, at=s.port).output
    victim.unlink()
    s.refuses("%s is missing" % victim, "flush")
    assert s.keys("latest") == "pad"


@full_story
def damage_after_the_wanted_time(s):
    s.start()
    s.run(("SET", "early", 1))
    second = end_second()
    for key in "between", "spoiled", "late", "last":
        s.run(("SET", key, 1))
    s.server.stop()
    victim = next(path for path in s.data.glob("journal-*.log") if b"spoiled" in path.read_bytes())
    victim.write_bytes(victim.read_bytes().replace(b"spoiled", b"SPOILED"))
    s.refuses("%s is damaged, but" % victim, second)
    s.refuses("%s is damaged" % victim, "flush")
    assert s.keys(second, "--force", s.data) == "early"
    for words in [], ["--until=latest"]:
        assert "so keys can be missing" in run_ringctl("restore", "--force", *words, s.data, at=s.port).stdout


@full_story
def only_keys(s):
    s.start("--journal=keys").pipeline([("SET", "a", 1), ("FLUSHALL",)])
    s.server.stop()
    s.refuses("lacks values, because of --journal=keys", "flush")


@full_story
def delayed_flush_and_expiry(s):
    s.start()
    end_second()
    restartable.flush(s.server, 3)
    s.run(("SET", "kept", 1), ("SET", "brief", 1, "PX", 1500), ("SET", "extended", 1, "PX", 500), ("PERSIST", "extended"))
    second = end_second()
    testlib.wait_for(lambda: s.client.call("GET", "kept") is None, "the flush")
    s.run(("SET", "later", 1))
    assert s.keys("flush") == s.keys(second) == "extended kept"
    assert s.report("--until", second, s.data)["expired"] == 1


@full_story
def clock_steps(s):
    def write_at(shift, key):
        with path.open("r+b") as file:
            file.write(struct.pack("q", shift * 10**9))
        s.run(("SET", key, 1))
        return end_second() + shift
    path = s.folder / "shift"
    path.write_bytes(bytes(8))
    with preload.library("shifted_clock"), testlib.environment_with(CLOCK_SHIFT_FILE=str(path)):
        s.start()
    end_second()
    first, ahead, behind = write_at(0, "a"), write_at(3600, "b"), write_at(-3600, "c")
    assert write_at(first - int(time.time()), "d") == first
    assert [s.keys(until) for until in (first, ahead, behind, "%d#2" % first)] == ["a", "a b", "a b c", "a b c d"]
    assert "was set back" in s.restore(first)


def start_cluster(s, *options, **more):
    cluster = s.enter_context(restartable.Nodes(3, ["--data-dir={directory}", *options], kill_at_end=True, **more))
    return cluster, [cluster.directory_of(n) for n in range(3)]


@full_story
def wrong_directories(s):
    cluster, (a, b, c) = start_cluster(s)
    old = s.copy(c)
    _, foreign = start_cluster(s)
    s.start()
    time.sleep(2)
    restartable.write(cluster.nodes[0], restartable.KEYS, b"x")
    second = end_second()
    restartable.flush(cluster.nodes[1])
    end_second()
    for until in (second, "flush"):
        assert len(s.keys(until, c, a, s.copy(b)).split()) == len(restartable.KEYS)
        s.refuses("missing for node n2", until, a, b)
        s.refuses("older copy", until, a, b, old)
        assert len(s.keys(until, "--force", a, b).split()) == len(restartable.KEYS)
    report = s.report(a, b, c)
    assert all(gap["from"] > report["covered"][0]["from"] for gap in report["not_covered"]), report
    s.refuses("the same journal", second, a, b, c, old)
    assert "missing for node" in run_ringctl("restore", "--replace", "--yes", c, at=s.port, status=1).stderr
    s.refuses("different clusters", second, a, b, foreign[2])
    s.refuses("standalone", second, a, b, c, s.data)


@full_story
def only_the_primarys_directory(s):
    cluster, directories = start_cluster(s, "--profile=redis", "--durable", "-m", "64")
    primary = cluster.by_role(b"key")[0]
    end_second()
    flush_under_writers(s, cluster.nodes[1].port, directories, 6)
    s.restore("flush", directories.pop(primary.number))
    assert s.target.call("LINDEX", "queue", 0) == b"5"
    s.refuses("missing for node " + primary.name, "flush", *directories)


@full_story
def transfers_across_primaries(s):
    """So many transactions overlap that no journal has a place between them."""
    def transfer(port, chance):
        with Resp(port) as c:
            while not done.is_set():
                a, b = chance.sample(accounts, 2)
                c.pipeline([("MULTI",), ("DECRBY", a, 7), ("INCRBY", b, 7), ("EXEC",), ("LMOVE", a + b":jobs", b + b":jobs", "LEFT", "RIGHT"),
                            ("EVAL", "redis.call('DECR', KEYS[1]) redis.call('INCR', KEYS[2])", 2, a, b)] * 5)
    cluster, directories = start_cluster(s, "--scripts", "--journal-retain=1h")
    accounts, done, c = [b"account:%d" % n for n in range(100)], threading.Event(), s.enter_context(Resp(cluster.nodes[0].port))
    c.pipeline([*(("RPUSH", key + b":jobs", key) for key in accounts), ("WAITAOF", 1, 0, 0)])
    writers = [threading.Thread(target=transfer, args=(node.port, random.Random(n))) for n, node in enumerate(cluster.nodes * 5)]
    for writer in writers:
        writer.start()
    seconds = [end_second() for _ in range(6)]
    copies = [s.copy(directory) for directory in directories]
    c.call("FLUSHALL")
    done.set()
    for writer in writers:
        writer.join()
    end_second()
    for until in *seconds, "flush", "latest":
        output = s.restore(until, *(copies if until == "latest" else directories))
        balances = [int(value or 0) for value in s.target.call("MGET", *accounts)]
        jobs = sum(s.target.pipeline([("LRANGE", key + b":jobs", 0, -1) for key in accounts]), [])
        assert sum(balances) == 0 and sorted(jobs) == sorted(accounts) and "can be split" not in output, (until, sum(balances), len(jobs), output)
    assert any(balances)


@full_story
def a_split_write_while_a_node_is_down(s):
    """Its journal lacks the write and ends soon afterwards. Yet the write is complete, so later ones count."""
    cluster, directories = start_cluster(s, "--durable", "--journal-retain=1h")
    a, b, victim = cluster.nodes
    c = s.enter_context(Resp(a.port))
    assert c.call("SET", "old", 1) == "OK"
    restartable.stop(victim)
    restartable.wait_failover([a, b], victim)
    end_second()
    assert c.pipeline([("MULTI",), ("FLUSHDB",), ("SET", "new", 1), ("EXEC",)])[-1] == ["OK", "OK"]
    voting.start(victim)
    cluster.settle()
    assert c.call("SET", "later", 1) == "OK"
    voting.power_off(*cluster.nodes)
    output = s.restore("latest", *directories)
    assert sorted(s.target.call("KEYS", "*")) == [b"later", b"new"] and "can be split" not in output, output


def undo_in_place(s, *options):
    """The primary fails before the flush, and returns before the restore."""
    cluster, directories = start_cluster(s, "--durable", "--journal-retain=1h", "-m", "64", *options)
    keys = [b"key:%d" % n for n in range(50_000)]
    victim = cluster.by_role(keys[0])[0]
    others = [node for node in cluster.nodes if node is not victim]
    restartable.write(others[0], keys, b"old")
    victim.kill()
    restartable.wait_failover(others, victim)
    testlib.wait_for(lambda: set(restartable.read(others[0], keys[:100])) == {b"old"}, "the new primaries")
    restartable.delete(others[0], keys[:100])
    for is_down in True, False:
        with Resp(others[0].port) as c:
            assert c.pipeline([("FLUSHALL",), ("BGSAVE",)])[0] == "OK"
        if is_down:
            voting.start(victim)
            cluster.settle()
        cluster.ringctl("snapshot")
        restartable.write(others[0], keys[:200], b"new")
        run_ringctl("restore", "--until", "flush", "--replace", "--yes", *directories, at=victim.port, timeout=4 * testlib.PATIENCE)
        with Resp(victim.port) as c:
            values = [value for at in range(0, len(keys), 1000) for value in c.call("MGET", *keys[at:at + 1000])]
        assert values == [None] * 100 + [b"old"] * (len(keys) - 100)


@full_story
def undo_with_one_primary(s):
    undo_in_place(s, "--profile=redis")


@full_story
def undo_with_shards(s):
    undo_in_place(s)


@full_story
def release_0_4(s):
    program = release.server("0.4.0")
    s.start("-t", "3", "-m", "64", program=program)
    s.run(("SET", "a", 1), ("SET", "b", 1), ("DEL", "a"), ("FLUSHALL",), ("SET", "c", 1), ("FLUSHDB",), ("SET", "d", 1), ("FLUSHDB",))
    assert [s.keys("flush:%d" % n) for n in (1, 2, 3)] == ["b", "c", "d"]
    flush_under_writers(s, s.server.port, [s.data], 30)
    cluster, directories = start_cluster(s, "-m", "64", program=program)
    restartable.write(cluster.nodes[0], restartable.KEYS, b"x", replicas=0)
    restartable.flush(cluster.nodes[1])
    end_second()
    assert len(s.keys("flush", *directories).split()) == len(restartable.KEYS)
    flush_under_writers(s, cluster.nodes[0].port, directories, 9, may_refuse=2)


def upgrade_and_roll_back(s, version, *options):
    """The release serves beside nodes that announce transactions, and then loads their journals."""
    def restart(programs):
        restartable.stop(*cluster.nodes)
        for node, program in zip(cluster.nodes, programs):
            node.program = program
        voting.start(*cluster.nodes)
        cluster.settle()

    def count(*totals):
        for node, total in zip(cluster.nodes, totals):
            time.sleep(0.3)  # release 0.4.0 does not show where the rounds of a flush end
            with Resp(node.port) as c:
                assert c.pipeline([("MULTI",), *(("INCR", key) for key in keys), ("EXEC",)])[-1] == [total] * len(keys)
                replies = c.pipeline([("SELECT", 1), ("KEYS", "*"), ("MULTI",), ("SET", "x", 1), ("FLUSHDB",), ("SET", total, 1), ("EXEC",)])
                assert replies[1] == [b"%d" % (total - 1)] * (total > 1) and replies[-1] == ["OK"] * 3, replies
    old, new, keys = release.server(version), testlib.ringcached_path(), [b"counter:%d" % n for n in range(40)]
    cluster, directories = start_cluster(s, *options, program=old)
    count(1, 2, 3)
    restart([new, new, old])
    count(4, 5, 6)
    restart([old, old, old])
    if version == "0.4.0":
        output = s.restore("flush", *directories)
        assert set(s.target.call("MGET", *keys)) == {b"6"} and "can be split" in output, output
    count(7, 8, 9)


@full_story
def beside_older_releases(s):
    upgrade_and_roll_back(s, "0.5.0", "--durable")
    upgrade_and_roll_back(s, "0.4.0", "--durable")
    upgrade_and_roll_back(s, "0.3.0")


def main():
    def run_one(story):
        with Scene(target) as scene:
            story(scene)
    stories = [each_flush_of_one_pipeline, values_that_are_logged_later, busy_queue, retained_and_damaged, only_keys, into_the_same_server,
               a_script_that_spans_two_seconds, a_huge_string, delayed_flush_and_expiry, clock_steps, damage_after_the_wanted_time,
               undo_with_one_primary, undo_with_shards, transfers_across_primaries, a_split_write_while_a_node_is_down,
               wrong_directories, only_the_primarys_directory, release_0_4, beside_older_releases]
    with testlib.ringcached(["--scripts", "-t", "1"]) as target:
        testlib.run_each(stories, testlib.arguments_of(__doc__), run_one)


if __name__ == "__main__":
    main()
