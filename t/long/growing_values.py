#!/usr/bin/python3
"""Strings and lists that grow in several databases stay exact while nodes with journals crash and return, also in full memory.

    growing_values.py [--only NAME] [--seconds 60]
"""

import concurrent.futures
import contextlib
import itertools
import os
import random
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import restartable  # noqa: E402
import testlib  # noqa: E402
from resp import Error, Resp  # noqa: E402

DATABASES = 0, 1, 7
KEYS = 24  # that one writer edits
VALUE_MAX = 150000


def is_refused(reply):
    return isinstance(reply, Error) and "OOM" in reply


def edited(value, command):
    """VALUE is None, the bytes of a string or the tuple of a list."""
    name, _, *arguments = command
    if name == "DEL":
        return None
    if name == "SET":
        return arguments[0]
    if name == "RPUSH":
        return (*(value or ()), *arguments)
    if name == "APPEND":
        return (value or b"") + arguments[0]
    if name == "SETRANGE":
        at, part = arguments
        return (value or b"")[:at].ljust(at, b"\0") + part + (value or b"")[at + len(part):]
    return value


class Writer:
    """Owns the keys of one database. It gives up a key if the outcome of a write is unknown."""

    def __init__(self, cluster, db, seed, may_lose):
        self.cluster, self.db, self.chance, self.may_lose = cluster, db, random.Random(seed), may_lose
        self.numbers, self.values, self.confirmed = itertools.count(), {}, 0

    def command(self, key):
        chance, value = self.chance, self.values[key]
        part = chance.randbytes(chance.choice([1, 10, 100, 1000, 9000]))
        size = sum(map(len, value)) if isinstance(value, tuple) else len(value or b"")
        if size > VALUE_MAX or chance.random() < 0.01:
            return "DEL", key
        if chance.random() < 0.1:
            return chance.choice([("PEXPIRE", key, 10 ** 8 + chance.randrange(1000)), ("PERSIST", key)])
        if key.startswith("list"):
            return "RPUSH", key, part, *[chance.randbytes(8)] * chance.randrange(20)
        return chance.choices([("SET", key, part), ("APPEND", key, part), ("SETRANGE", key, chance.randrange(size + 600), part)], [1, 20, 20])[0]

    def note(self, command, reply):
        key = command[1]
        if is_refused(reply) or key not in self.values:
            return
        before, after = self.values[key], edited(self.values[key], command)
        has_length = command[0] in ("RPUSH", "APPEND", "SETRANGE")
        if isinstance(reply, Error) or (self.may_lose and has_length and before and reply == len(edited(None, command))):
            del self.values[key]
        else:
            assert not has_length or reply == len(after), (self.db, command[:2], reply, len(after))
            self.values[key] = after

    def write(self, c):
        while len(self.values) < KEYS:
            self.values[self.chance.choice(["list:%d", "string:%d", "string:{%d}"]) % next(self.numbers)] = None
        commands = [self.command(key) for key in self.chance.choices(list(self.values), k=16)]
        ballast = [("SET", "ballast:%d" % self.chance.randrange(10 ** 5), b"b" * self.chance.choice([300, 2000])) for _ in range(24)]
        count = 0
        try:
            *replies, count = c.pipeline([*ballast, *commands, ("WAIT", 1, 300)])
        finally:
            for command in commands if count != 1 else ():
                self.values.pop(command[1], None)
        for command, reply in zip(commands, replies[len(ballast):]):
            self.note(command, reply)
        self.confirmed += count == 1

    def run(self, stop):
        while not stop.is_set():
            with contextlib.suppress(OSError, EOFError), Resp(self.chance.choice(self.cluster.nodes).fixed) as c:
                if c.call("SELECT", self.db) == "OK":
                    for _ in range(5):
                        self.write(c)

    def check(self):
        with Resp(self.chance.choice(self.cluster.nodes).port) as c:
            assert c.call("SELECT", self.db) == "OK"
            listed = c.call("KEYS", "[ls]*")
            for key, value in self.values.items():
                found = tuple(c.call("LRANGE", key, 0, -1)) or None if key.startswith("list") else c.call("GET", key)
                assert found == value or (self.may_lose and found is None), (self.db, key, len(found or ""), len(value or ""))
                assert (key.encode() in listed) == (found is not None) or self.may_lose, (self.db, key)
                self.values[key] = found


def crash_one(cluster, chance):
    node = chance.choice(cluster.nodes)
    time.sleep(chance.uniform(0.5, 1.5))
    node.kill()
    time.sleep(chance.uniform(0, 0.5))
    node.start()
    time.sleep(chance.uniform(0, 1))


def churn(options, may_lose, chance, seconds):
    with restartable.Nodes(4, ["-t", "3", "--data-dir={directory}/data", *options]) as cluster:
        writers = [Writer(cluster, db, chance.random(), may_lose) for db in DATABASES]
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            stop = threading.Event()
            with concurrent.futures.ThreadPoolExecutor() as pool:
                runs = [pool.submit(writer.run, stop) for writer in writers]
                try:
                    crash_one(cluster, chance)
                finally:
                    stop.set()
                for run in runs:
                    run.result()
            cluster.settle()
            for writer in writers:
                writer.check()
        assert all(writer.confirmed > 0 for writer in writers)
        print("%d confirmed pipelines, %s evictions" % (sum(w.confirmed for w in writers), [n.stats()["evictions"] for n in cluster.nodes]))


def durable(_, chance, seconds):
    churn(["-m", "256", "--durable"], False, chance, seconds)


def cache(_, chance, seconds):
    churn(["-m", "256"], False, chance, seconds)


def evicting(_, chance, seconds):
    churn(["-m", "8"], True, chance, seconds)


def refusing(_, chance, seconds):
    churn(["-m", "8", "-M"], True, chance, seconds)


if __name__ == "__main__":
    arguments = testlib.arguments_of(__doc__, seconds=60)
    testlib.tell([durable, cache, evicting, refusing], arguments, lambda _: contextlib.nullcontext(), arguments.seconds)
