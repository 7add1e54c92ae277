#!/usr/bin/env python3
"""Records a random history with all types, transactions, snapshots, flushes, crashes and failovers, restores it to
random seconds and to before each flush, and compares with a model.

The state of a second must have every write that the journal had confirmed by its end, and none that was sent later.
Each primary has its own moment in that second, but all of them must have a transaction or none."""

import json
import os
import sys
import time
from typing import NamedTuple

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import restartable
import testcluster
import testlib
import voting
from forms import full_story, sized
from resp import Error, Resp
from ringctl_runner import run_ringctl

JOURNAL = ["--data-dir={directory}", "--journal-retain=1h", "-m", "32"]
DATABASES = (0, 3)
WRITE_COMMANDS = 6
TRANSIT_MS = 2000  # a replica's item expires later by its time in transit, and never earlier
TAGS = (b"a", b"b", b"c", b"d", b"e")
FAR = (int(time.time()) + 86400) * 1000  # an expiry time in milliseconds
READS = {"string": ("GET",), "list": ("LRANGE", 0, -1), "set": ("SMEMBERS",), "hash": ("HGETALL",),
         "zset": ("ZRANGE", 0, -1, "WITHSCORES"), "stream": ("XRANGE", "-", "+")}


def contents(port):
    """Maps (database, key) to (value, expiry), like Model.items."""
    found = {}
    with Resp(port) as c:
        for db in DATABASES:
            keys = c.pipeline([("SELECT", db), ("KEYS", "{*")])[1]
            kinds = c.pipeline([("TYPE", key) for key in keys])
            values = c.pipeline([(READS[kind][0], key, *READS[kind][1:]) for key, kind in zip(keys, kinds)])
            for key, kind, value, expiry in zip(keys, kinds, values, c.pipeline([("PEXPIRETIME", key) for key in keys])):
                if kind in ("hash", "zset"):
                    value = dict(zip(value[::2], value[1::2]))
                found[db, key] = (set(value) if kind == "set" else value, max(expiry, 0))
    return found


class Model:
    """Invents commands and applies them. No value is changed in place, so a copy of ITEMS is a state."""

    def __init__(self, chance):
        self.chance, self.items, self.serial = chance, {}, 0
        self.moved = set()  # the keys that have their expiry from a RENAME or COPY in the last write

    def grow(self, at, kind, words):
        key = at[1]
        old, expiry = self.items.get(at, (None, 0))
        if kind == "string":
            new, command = (old or b"") + b"".join(words), ("APPEND", key, b"".join(words))
        elif kind == "list":
            new, command = (old or []) + words, ("RPUSH", key, *words)
        elif kind == "set":
            new, command = (old or set()) | set(words), ("SADD", key, *words)
        elif kind == "stream":
            entry = [b"%d-1" % self.serial, [b"field", words[0]]]
            new, command = (old or []) + [entry], ("XADD", key, entry[0], *entry[1])
        else:
            pairs = [(word, b"%d" % self.serial) for word in words]
            flat = [part for pair in pairs for part in (pair if kind == "hash" else reversed(pair))]
            new, command = {**(old or {}), **dict(pairs)}, ("HSET" if kind == "hash" else "ZADD", key, *flat)
        self.items[at] = (new, expiry)
        return command

    def move_job(self, source, target):
        jobs, expiry = self.items.pop(source)
        if jobs[1:]:
            self.items[source] = (jobs[1:], expiry)
        self.grow(target, "list", jobs[:1])
        return ("LMOVE", source[1], target[1], "LEFT", "RIGHT")

    def command(self, db, tag, is_small):
        self.serial += 1
        kind, dice = self.chance.choice(list(READS)), self.chance.random()
        at, other = [(db, b"{%s}%s%s" % (tag, kind.encode(), end)) for end in self.chance.sample([b"", b"\0\xff" * 150], 2)]
        if kind == "string" and dice < 0.3 and not is_small:
            self.items[at] = (b"%09d." % self.serial * 20_000, 0)
            return ("SET", at[1], self.items[at][0])
        if at not in self.items or dice < 0.6 or is_small:
            count = 150 if dice < 0.05 and not is_small else 2
            return self.grow(at, kind, [b"%030d.%d" % (self.serial, n) for n in range(count)])
        if dice < 0.68:
            self.items[at] = (self.items[at][0], FAR + 10_001 * self.serial)
            self.moved.discard(at)
            return ("PEXPIREAT", at[1], self.items[at][1])
        if dice < 0.76:
            self.items[other] = self.items[at]
            self.moved.add(other)
            return ("COPY", at[1], other[1], "REPLACE")
        if dice < 0.84:
            self.items[other] = self.items.pop(at)
            self.moved.add(other)
            return ("RENAME", at[1], other[1])
        if kind == "list":
            return self.move_job(at, other)
        del self.items[at]
        return ("DEL", at[1])


class State(NamedTuple):
    sent: float  # the time before the write that made it
    items: dict


def whole_states(states, is_sharded):
    """The first of STATES with any whole writes that lead to the others. Only shards may skip a write, if no later one changes its keys."""
    if not is_sharded:
        return [state.items for state in states]
    found = [states[0].items]
    for (_, old), (_, new) in zip(states, states[1:]):
        changed = {at for at in {*old, *new} if old.get(at) != new.get(at)}
        found += [{**items, **{at: new.get(at) for at in changed}} for items in found if all(items.get(at) == old.get(at) for at in changed)]
    return found


class History:
    def __init__(self, cluster, chance, is_sharded):
        self.cluster, self.chance, self.model = cluster, chance, Model(chance)
        self.is_sharded = is_sharded
        self.states = [State(0, {})]
        self.confirmed = [(0, 0)]  # a time, and the index of a state that the journals had by then
        self.flushes = []  # the database or None, and the index of the state before
        self.failovers = set()  # seconds
        self.inherited = set()  # the expiries that existed when primaries changed
        self.client = Resp(cluster.nodes[0].port)
        self.first = int(time.time())

    def delay_of(self, expiry):
        return TRANSIT_MS if expiry in self.inherited else 0

    def is_same(self, found, wanted):
        if found is None or wanted is None:
            return found is wanted
        return found[0] == wanted[0] and 0 <= found[1] - wanted[1] <= self.delay_of(wanted[1])

    def follow_moved_expiries(self, sent):
        """A RENAME or COPY to another node shifts the expiry by up to its duration. A restore must have exactly the result."""
        for at in self.model.moved & self.model.items.keys():
            value, expiry = self.model.items[at]
            if expiry != 0:
                shifted = self.client.call("PEXPIRETIME", at[1])
                most = WRITE_COMMANDS * (1000 * (time.time() - sent) + 2)
                assert -most <= shifted - expiry <= most + self.delay_of(expiry), (at, shifted, expiry)
                self.model.items[at] = (value, shifted)

    def send(self, commands):
        sent = time.time()
        replies = self.client.pipeline(commands)
        assert not any(isinstance(reply, Error) for reply in replies), replies
        if self.is_sharded and "--hash-tags" not in self.cluster.common:
            self.follow_moved_expiries(sent)
        self.model.moved.clear()
        self.states.append(State(sent, dict(self.model.items)))

    def commands(self, db, count, is_small):
        tags = self.chance.choice([TAGS, [self.chance.choice(TAGS)]])
        return [self.model.command(db, self.chance.choice(tags), is_small) for _ in range(count)]

    def write(self, is_small=False):
        db = self.chance.choice(DATABASES)
        commands = self.commands(db, self.chance.choice([1, WRITE_COMMANDS]), is_small)
        self.send([("SELECT", db), *(commands if len(commands) == 1 else [("MULTI",), *commands, ("EXEC",)])])

    def confirm(self):
        assert self.client.call("WAITAOF", 1, 0, 0)[0] == 1
        self.confirmed.append((time.time(), len(self.states) - 1))

    def work(self, seconds):
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            for _ in range(4):
                self.write()
            self.confirm()
            time.sleep(sized(0.02, 0.01))

    def snapshot(self):
        self.client.call("BGSAVE")

    def flush(self):
        db, prefix = self.chance.choice(DATABASES), b"{" + self.chance.choice(TAGS)
        db, prefix, command = [(None, b"", ("FLUSHALL",)), (db, b"", ("FLUSHDB",)), (db, prefix, ("FLUSH_PREFIX", prefix))][len(self.flushes) % 3]
        self.write(is_small=True)
        self.flushes.append((db, len(self.states) - 1))
        is_in_multi = command == ("FLUSHDB",) or self.chance.random() < 0.3
        before = self.commands(db or 0, 4 * is_in_multi, True)
        self.model.items = {at: item for at, item in self.model.items.items() if db not in (None, at[0]) or not at[1].startswith(prefix)}
        commands = [("MULTI",), *before, command, *self.commands(db or 0, 4, True), ("EXEC",)] if is_in_multi else [command]
        self.send([("SELECT", db or 0), *commands])

    def connect(self, node, since):
        """Waits for all primaries. The seconds until then may be refused in a cluster."""
        def is_writable():
            with Resp(node.port) as c:
                return set(c.pipeline([("SET", b"probe%d" % n, 1) for n in range(30)])) == {"OK"}
        testlib.wait_for(is_writable, "primaries")
        self.client.close()
        self.client = Resp(node.port)
        if len(self.cluster.nodes) > 1:
            self.failovers.update(range(int(since), int(time.time()) + 1))
            self.inherited.update(expiry for _, expiry in self.model.items.values() if expiry != 0)

    def replicate(self):
        if len(self.cluster.nodes) > 1:
            assert self.client.call("WAIT", 1, 0) >= 1

    def failover(self):
        victim = self.cluster.by_role(b"{%s}" % self.chance.choice(TAGS))[0]
        others = [node for node in self.cluster.nodes if node is not victim]
        self.replicate()
        since = time.time()
        self.chance.choice(sized([testcluster.Node.kill], [testcluster.Node.kill, voting.power_off, restartable.stop]))(victim)
        restartable.wait_failover(others, victim)
        self.connect(others[0], since)
        return victim

    def failover_and_back(self):
        victim = self.failover()
        self.work(2)
        if self.chance.random() < 0.5:
            self.flush()
            self.work(0.1)
        since = time.time()
        voting.start(victim)
        self.cluster.settle()
        self.connect(victim, since)

    def restart(self):
        """The downtime has the last state."""
        nodes = self.cluster.nodes
        self.replicate()
        since = time.time()
        if len(nodes) > 1 or self.chance.random() < 0.5:
            voting.power_off(*nodes)
        else:
            nodes[0].stop()
        time.sleep(2)
        since += 2
        voting.start(*nodes)
        if len(nodes) > 1:
            self.cluster.settle()
        self.connect(nodes[0], since)

    def join(self):
        since = time.time()
        if len(self.cluster.nodes) == 3:
            self.cluster.wait_member(self.cluster.join(self.cluster.nodes[0]))
            self.connect(self.cluster.nodes[3], since)

    def restore(self, target, *words):
        directories = [self.cluster.directory_of(node.number) for node in self.cluster.nodes]
        self.chance.shuffle(directories)
        return json.loads(run_ringctl("-j", "restore", *words, *directories, at=target.port).stdout)

    def expect(self, target, until, states):
        def differences(items):
            return [(at[0], at[1][:12], str(found.get(at))[-40:], str(items.get(at))[-40:])
                    for at in {*found, *items} if not self.is_same(found.get(at), items.get(at))]
        with Resp(target.port) as c:
            c.call("FLUSHALL", "SYNC")
        self.restore(target, "--until", until)
        found = contents(target.port)
        wrong = min(map(differences, whole_states(states, self.is_sharded)), key=len)
        assert not wrong, "--until %s differs from the nearest of %d states in %s" % (until, len(states), wrong)

    def check(self, target, samples):
        report = self.restore(target, "--dry-run", "--until", "latest")
        seconds = set(range(self.first, int(self.states[-1].sent) + 1))
        covered = {second for period in report["covered"] for second in range(period["from"], period["to"] + 1)} & seconds
        assert seconds - covered <= self.failovers, (seconds - covered, self.failovers, report)
        assert [flush["database"] for flush in report["flushes"]] == [db for db, _ in self.flushes], (report, self.flushes)
        for flush, (_, index) in zip(report["flushes"], self.flushes):
            self.expect(target, flush["until"], [self.states[index]])
        for second in self.chance.sample(sorted(covered), min(samples, len(covered))):
            least = max(index for when, index in self.confirmed if when < second + 1)
            self.expect(target, second, [state for state in self.states[least:] if state.sent < second + 1])
        print("%d writes, %d flushes, %d of %d seconds covered" % (len(self.states), len(self.flushes), len(covered), len(seconds)))


def play(cluster, arguments, events, is_sharded=False):
    history = History(cluster, arguments.chance, is_sharded)
    events = [History.snapshot, History.flush, History.flush, *events] * arguments.rounds
    arguments.chance.shuffle(events)
    for event in events:
        history.work(arguments.chance.uniform(*sized((0.05, 0.15), (0.1, 1))))
        event(history)
    history.work(0.1)
    with testlib.ringcached(["-t", "1"]) as target:
        history.check(target, sized(3, 12) * arguments.rounds)


def sharded(arguments):
    with restartable.Nodes(3, JOURNAL, kill_at_end=True) as cluster:
        play(cluster, arguments, sized([History.failover], [History.failover_and_back, History.join]), is_sharded=True)


@full_story
def standalone(arguments):
    with testcluster.Nodes(1, in_memory=True) as cluster:
        cluster.launch_with(0, JOURNAL).wait_serving()
        play(cluster, arguments, [History.restart, History.snapshot])


@full_story
def durable(arguments):
    with restartable.Nodes(3, [*JOURNAL, "--hash-tags", "--durable"], kill_at_end=True) as cluster:
        play(cluster, arguments, [History.failover_and_back, History.restart], is_sharded=True)


@full_story
def one_primary(arguments):
    with restartable.Nodes(3, [*JOURNAL, "--durable", "--profile=redis", "-m", "64"], kill_at_end=True) as cluster:
        play(cluster, arguments, [History.failover_and_back])


if __name__ == "__main__":
    given = testlib.arguments_of(__doc__, rounds=sized(1, 2))
    testlib.run_each([sharded, standalone, durable, one_primary], given, lambda story: story(given))
