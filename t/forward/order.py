#!/usr/bin/python3
"""A connection's commands on one key take effect in the order sent, while the key changes its primary.

    order.py [--rounds N] [--defaults 1] [--only NAME] [--seed N]

Each node has a client for each protocol, which sends random pipelines on its own keys. Every value has a serial number.
A further client checks that pushes to different keys keep their order.
"""

import contextlib
import itertools
import os
import random
import struct
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import resp
import testlib
import voting
from forms import full_story
from ringctl_runner import run_ringctl

OPTIONS = ["-m", "64", "-t", "2"]
# On a busy machine a primary can be silent for long enough that its replica serves reads, or takes over.
# These options make such reads current too. --defaults 1 leaves them out.
NEVER_STALE = ["--minority=refuse", "--sync-replicas=1"]
KEYS = 8  # of each client
DEPTH = 40
LARGE = 100000
SERIALS = itertools.count(1)


class Refused(Exception):
    """An error reply."""


def serial_of(value):
    return None if value is None else int(value[:10])


class Text:
    """Each protocol encodes commands, and reads the reply to a get. Quiet writes reply only with errors."""

    def __init__(self, port):
        self.c = testlib.Connection(port)

    def line(self):
        line = self.c.line()
        if line.startswith((b"SERVER_ERROR", b"-")):
            raise Refused(line)
        return line.split()

    def value(self, size):
        return self.c.exactly(int(size) + 2)[:-2]

    def write(self, key, value, quiet):
        if value is None:
            return b"delete %s%s\r\n" % (key, b" noreply" * quiet)
        return b"set %s 0 0 %d%s\r\n%s\r\n" % (key, len(value), b" noreply" * quiet, value)

    def written(self, quiet):
        assert quiet or self.line()[0] in (b"STORED", b"DELETED", b"NOT_FOUND")

    def read(self, keys):
        return b"get %s\r\n" % b" ".join(keys)

    def values(self, keys):
        found = {words[1]: self.value(words[3]) for words in iter(self.line, [b"END"])}
        return [found.get(key) for key in keys]


class Meta(Text):
    def write(self, key, value, quiet):
        return b"md %s\r\n" % key if value is None else b"ms %s %d%s\r\n%s\r\n" % (key, len(value), b" q" * quiet, value)

    def written(self, quiet):
        assert quiet or self.line()[0] in (b"HD", b"NF")

    def read(self, keys):
        return b"".join(b"mg %s v\r\n" % key for key in keys)

    def values(self, keys):
        return [None if (words := self.line()) == [b"EN"] else self.value(words[1]) for _ in keys]


class Binary(Text):
    GET, SET, DELETE, SETQ = 0x00, 0x01, 0x04, 0x11
    HEADER = struct.Struct(">BBHBxHI12x")

    def request(self, opcode, key, extras=b"", value=b""):
        body = extras + key + value
        return self.HEADER.pack(0x80, opcode, len(key), len(extras), 0, len(body)) + body

    def reply(self):
        *_, extras, status, size = self.HEADER.unpack(self.c.exactly(self.HEADER.size))
        body = self.c.exactly(size)
        if status > 1:
            raise Refused(body)
        return None if status else body[extras:]

    def write(self, key, value, quiet):
        return self.request(self.DELETE, key) if value is None else self.request(self.SETQ if quiet else self.SET, key, bytes(8), value)

    def written(self, quiet):
        assert quiet or not self.reply()

    def read(self, keys):
        return b"".join(self.request(self.GET, key) for key in keys)

    def values(self, keys):
        return [self.reply() for _ in keys]


class Redis(Text):
    def write(self, key, value, quiet):
        return resp.encode("DEL", key) if value is None else resp.encode("SET", key, value)

    def written(self, quiet):
        assert self.line()[0] in (b"+OK", b":0", b":1")

    def read(self, keys):
        return resp.encode("MGET" if len(keys) > 1 else "GET", *keys)

    def values(self, keys):
        assert len(keys) == 1 or self.line() == [b"*%d" % len(keys)]
        return [None if (head := self.line()[0]) == b"$-1" else self.value(head[1:]) for _ in keys]


class Client(threading.Thread):
    def __init__(self, protocol, port, seed, noreply):
        super().__init__(daemon=True)
        self.protocol, self.port, self.chance = protocol, port, random.Random(seed)
        self.quiet = noreply or protocol is not Text
        self.wrong, self.errors, self.pipelines, self.ending = [], [], 0, False

    def pipeline(self, p, model):
        requests, expected = [], []
        for n in range(DEPTH):
            keys = self.chance.sample(list(model), self.chance.choice([1, 1, 4]))
            if self.chance.random() < 0.5 or n == DEPTH - 1:
                requests.append(p.read(keys))
                expected.append((keys, [model[key] for key in keys]))
                continue
            size, = self.chance.choices([None, 10, LARGE], [20, 79, 1])
            value = size and (b"%010d" % next(SERIALS)).ljust(size)
            quiet = size == 10 and self.quiet and self.chance.random() < 0.3
            model[keys[0]] = serial_of(value)
            requests.append(p.write(keys[0], value, quiet))
            expected.append((None, quiet))
        p.c.send(b"".join(requests))
        for keys, wanted in expected:
            if keys is None:
                p.written(wanted)
            elif (found := [serial_of(value) for value in p.values(keys)]) != wanted:
                self.wrong.append("%s at port %d read %s, expected %s" % (self.protocol.__name__, self.port, found, wanted))
        self.pipelines += 1

    def converse(self):
        """A write that has failed may still take effect, so each connection has new keys."""
        p = self.protocol(self.port)
        model = {b"order:%d" % next(SERIALS): None for _ in range(KEYS)}
        with p.c:
            while not self.ending:
                self.pipeline(p, model)

    def run(self):
        while not self.ending:
            try:
                self.converse()
            except Refused as error:
                self.errors.append(str(error))
            except (EOFError, ConnectionError, *testlib.HUNG_UP):
                time.sleep(0.05)
            except Exception as error:
                self.wrong.append(repr(error))
                return


class Jobs(Client):
    """Pipelines pushes to new keys, and looks for them on a second connection, the last one first."""

    def __init__(self, port):
        super().__init__(Redis, port, 0, False)

    def pipeline(self, producer, consumer):
        keys, begun = ["job:%d" % next(SERIALS) for _ in range(12)], time.monotonic()
        for key in keys:
            producer.send("RPUSH", key, "x")
            producer.send("EXPIRE", key, 60)
        found = [consumer.call("LLEN", key) for key in reversed(keys)]
        replies = [producer.read() for _ in keys + keys]
        if errors := [reply for reply in found + replies if isinstance(reply, resp.Error)]:
            raise Refused(errors[0])
        if found != sorted(found) or set(replies) != {1}:
            self.wrong.append("pushes at port %d: found %s, replies %s, in %.3f s" % (self.port, found, replies, time.monotonic() - begun))
        self.pipelines += 1

    def converse(self):
        with resp.Resp(self.port) as producer, resp.Resp(self.port) as consumer:
            while not self.ending:
                self.pipeline(producer, consumer)


def wait_progress(clients):
    before = {c: c.pipelines for c in clients}
    testlib.wait_for(lambda: all(c.wrong or c.pipelines > before[c] + 1 for c in clients), "replies for every client")


def fallback_reads(nodes):
    """By port. A replica has answered these reads, so they may have been stale."""
    return {node.port: int(node.stats()["fallback_reads"]) for node in nodes}


@contextlib.contextmanager
def pipelining(nodes, chance, noreply=True):
    clients = [Client(protocol, node.port, chance.random(), noreply) for node in nodes for protocol in (Text, Meta, Binary, Redis)]
    clients += [Jobs(node.port) for node in nodes]
    before = fallback_reads(nodes)
    for c in clients:
        c.start()
    try:
        wait_progress(clients)
        yield
        wait_progress(clients)
    finally:
        for c in clients:
            c.ending = True
    for c in clients:
        c.join(testlib.PATIENCE)
        assert not c.is_alive(), "a pipeline got no reply"
    wrong, errors = sum((c.wrong for c in clients), []), sum((c.errors for c in clients), [])
    print("%d pipelines, %d errors %s" % (sum(c.pipelines for c in clients), len(errors), sorted(set(errors))), flush=True)
    assert not wrong, "%d wrong replies; fallback_reads went from %s to %s:\n%s" % (len(wrong), before, fallback_reads(nodes), "\n".join(wrong[:10]))


def restart(cluster, chance, _):
    with pipelining(cluster.nodes, chance):
        voting.stop(cluster.nodes[2])
        voting.start(cluster.nodes[2])
        voting.wait_healthy(cluster.nodes)


def ringctl(cluster, *arguments):
    run_ringctl(*arguments, at=cluster.nodes[0].port, secret=cluster.secret)


@full_story
def join_and_removal(cluster, chance, common):
    ports, name = testlib.free_ports(2), "new%d" % chance.randrange(10 ** 6)
    entry = "%s=127.0.0.1:%d/%d" % (name, *ports)
    options = [*common, "--node=" + name, "--peers=%s,%s" % (cluster.peers(), entry), "--secret=" + cluster.secret.name]
    with testlib.Node(ports[0], options) as node, pipelining(cluster.nodes, chance):
        node.wait_serving()
        ringctl(cluster, "nodes", "add", entry)
        ringctl(cluster, "wait")
        ringctl(cluster, "nodes", "remove", name)
        voting.wait_healthy(cluster.nodes)


@full_story
def hang(cluster, chance, _):
    """Writes in flight fail, which noreply would hide."""
    first, hung = cluster.nodes[:2]
    with pipelining(cluster.nodes, chance, noreply=False):
        with voting.paused(hung.pid, voting.keeper_of(hung)):
            testlib.wait_for(lambda: "~" in voting.topology(first)[1][1], "a failover")
        voting.wait_healthy(cluster.nodes)


def main():
    arguments = testlib.arguments_of(__doc__, rounds=1, defaults=0)
    options = OPTIONS if arguments.defaults else OPTIONS + NEVER_STALE
    # With the defaults, a hang may lose unconfirmed writes, which looks like a wrong order.
    stories = [restart, join_and_removal] + ([] if arguments.defaults else [hang])
    with voting.Nodes(3, options) as cluster:
        testlib.tell(stories * arguments.rounds, arguments, lambda _: contextlib.nullcontext(cluster), options)


if __name__ == "__main__":
    main()
