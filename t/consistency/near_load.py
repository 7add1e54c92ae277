"""t/consistency/near_load.py: clients that keep keys hot, write them now and then, and record everything in a freshness.History.

Each reader has one key and its own connection, so a read that waits for a failed node does not keep others from their cached copies.
A stale copy may last less than a millisecond, so a writer wakes the readers of its key when it sends a write and when it has the reply.
"""

import collections
import math
import random
import threading
import time

import near_requests
import testlib
from freshness import Read
from near_requests import INSIST, REPLY, SHARED, TTL, WAIT, Failed
from resp import encode

READ_PAUSE = 0.02  # seconds between the pipelines of a reader
DEPTH = 32  # of a pipeline
WRITE_PAUSE = (0.15, 0.35)  # seconds; a key with more than 10 writes a second is not cached
INSISTING_SHARE = 0.75  # of the readers; see freshness.py
SAMPLE_PAUSE = 0.25  # seconds between two samples of fallback_reads
LARGE_SIZES = (3000, 20000, 60000, 70000)
EXPIRY_SLACK = 0.01  # seconds: clocks have whole milliseconds
LOST = (OSError, EOFError, Failed)


class Client:
    def __init__(self, load, key):
        self.load, self.history, self.key = load, load.history, key
        self.chance = random.Random(load.chance.random())
        self.connections = {}
        self.counts = collections.Counter()

    def connection(self, node, protocol):
        if (node, protocol) not in self.connections:
            self.connections[node, protocol] = self.load.cluster.connect(node, testlib.PATIENCE, http=protocol == "http")
        return self.connections[node, protocol]

    def close(self):
        while self.connections:
            self.connections.popitem()[1].close()

    def attempt(self, action):
        """Runs ACTION, which a fault may interrupt. A server that never answers is an error."""
        try:
            action()
        except TimeoutError:
            raise AssertionError("no reply about %r from one of %s" % (self.key, list(self.connections))) from None
        except LOST:
            self.counts["errors"] += 1
            self.close()

    def run(self):
        try:
            while not self.load.stopping:
                self.attempt(self.step)
                self.pause()
        except Exception as error:  # raised again by Load
            self.load.errors.append(error)
        finally:
            self.close()


class Reader(Client):
    def __init__(self, load, key, node):
        super().__init__(load, key)
        self.node = node
        self.insists = self.chance.random() < INSISTING_SHARE
        self.protocol, self.request = self.chance.choice(near_requests.reads(key, self.insists))
        self.depth = 1 if key.startswith(b"large") else DEPTH
        self.begin = None

    def connect(self):
        is_new = not self.connections
        c = self.connection(self.node, self.protocol)
        if is_new and self.insists and self.protocol in INSIST:
            assert c.ask(INSIST[self.protocol]).endswith(b"OK\r\n")
        return c

    def send(self):
        c = self.connect()
        self.begin = time.monotonic()
        c.send(self.request * self.depth)

    def receive(self):
        """Records a series of equal replies once, because they have the same beginning."""
        c, reply, previous = self.connect(), REPLY[self.protocol], None
        for _ in range(self.depth):
            value = reply(c)
            self.counts["misses" if value is None else "reads"] += 1
            if value is None:
                continue
            if value != previous:
                number = int(value.rpartition(b",")[2])
                read = Read(self.key, number, self.protocol, self.insists, self.node, self.begin, time.monotonic(), count=0)
                self.history.reads.append(read)
                previous = value
            read.count += 1
        self.counts["pipelines"] += 1

    def step(self):
        self.send()
        self.receive()

    def pause(self):
        with self.load.written[self.key]:
            self.load.written[self.key].wait(READ_PAUSE)


class Writer(Client):
    """The only writer of its key, apart from flush_all."""

    def __init__(self, load, key):
        super().__init__(load, key)
        self.due = threading.Event()
        self.exists = False
        self.counter = None  # the key's value, if that is a confirmed number
        self.acknowledged = -math.inf  # when the latest acknowledged write began

    def choose(self):
        commands = near_requests.writes(self.key)
        if not self.exists:
            return self.chance.choice([command for command in commands if command.effect == "store"])
        if self.load.flushes and self.chance.random() < 0.4:
            return near_requests.FLUSH_PREFIX
        return self.chance.choice([command for command in commands if command.effect != "add" or self.counter])

    def argument(self, effect, number):
        if number is None:
            return None
        if effect == "add":
            return b"%d" % (number - self.counter)
        if effect == "append":
            return b",%d" % number
        return b"%s,%d" % (b"x" * self.chance.choice(LARGE_SIZES), number) if self.key.startswith(b"large") else b"%d" % number

    def step(self):
        (name, protocol, effect, request), node = self.choose(), self.chance.choice(self.load.entries)
        c, begin = self.connection(node, protocol), time.monotonic()
        writes = [self.history.write(self.key, name, node, begin, stores=effect not in ("remove", "flush", "expire"))]
        argument = self.argument(effect, writes[0].number)
        requests = [request(self.key, argument)]
        if effect == "both":
            writes.append(self.history.write(SHARED, name, node, begin))
            requests = [encode("MULTI"), *requests, encode("SET", SHARED, writes[1].number), encode("EXEC")]
        self.exists, self.counter = False, None
        c.send(b"".join(requests))
        self.load.wake_readers(self.key)
        if [REPLY[protocol](c) for _ in requests][-1] is None and name != "HSET":
            return
        now = time.monotonic()
        if effect == "brief":
            writes.append(self.history.write(self.key, "expiry", node, math.nextafter(now, math.inf), stores=False))
        for write in writes:
            write.known = now + self.delay(effect, write)
        self.load.wake_readers(self.key)
        self.acknowledged, self.exists = begin, writes[-1].number is not None
        self.counts["writes"] += 1
        if effect == "flush" or (protocol in WAIT and c.ask(WAIT[protocol][0]) == WAIT[protocol][1]):
            for write in writes:
                write.confirmed = time.monotonic() + self.delay(effect, write)
            self.counter = writes[0].number if self.exists and argument.isdigit() else None

    def delay(self, effect, write):
        """Seconds from the reply until WRITE must have taken effect."""
        return TTL + EXPIRY_SLACK if effect in ("expire", "brief") and write.number is None else 0

    def pause(self):
        self.due.wait(self.chance.uniform(*WRITE_PAUSE))
        self.due.clear()


class FallbackSampler(Client):
    """Records when NODE directs reads to replicas. If NODE dies, the time since the last sample counts too."""

    def __init__(self, load, node):
        super().__init__(load, None)
        self.node, self.count, self.sampled = node, None, time.monotonic()
        self.step()

    def step(self):
        begin, cluster = time.monotonic(), self.load.cluster
        count = cluster.processes.get(self.node), cluster.stats(self.node, "").get("fallback_reads")
        if count != self.count:
            self.history.fallbacks[self.node].append((self.sampled, time.monotonic()))
        self.count, self.sampled = count, begin

    def pause(self):
        time.sleep(SAMPLE_PAUSE)


class Load:
    """A writer for each of KEYS, and readers at all nodes and sidecars, during a with statement."""

    def __init__(self, cluster, history, keys, chance):
        self.cluster, self.history, self.chance = cluster, history, chance
        self.entries = cluster.holders()  # where writes are sent
        self.written = {key: threading.Condition() for key in (*keys, SHARED)}
        self.flushes = self.stopping = False
        self.errors, self.clients, self.threads = [], [], []
        self.writers = [Writer(self, key) for key in keys]
        self.keys_read, self.samplers = {}, {}

    def start(self, client):
        self.clients.append(client)
        self.threads.append(threading.Thread(target=client.run, daemon=True))
        self.threads[-1].start()

    def read_at(self, node, count):
        """Starts readers of COUNT keys."""
        if node not in self.samplers:
            self.samplers[node] = FallbackSampler(self, node)
            self.start(self.samplers[node])
        self.keys_read[node] = self.chance.sample(list(self.written), count)
        for key in self.keys_read[node]:
            self.start(Reader(self, key, node))

    def __enter__(self):
        for writer in self.writers:
            self.start(writer)
        return self

    def __exit__(self, kind, *_):
        self.stopping = True
        self.wake_writers()
        if kind is None:
            for thread in self.threads:
                thread.join()
            for sampler in self.samplers.values():
                sampler.step()
        if self.errors:
            raise self.errors[0]

    def wake_readers(self, key):
        with self.written[key]:
            self.written[key].notify_all()

    def wake_writers(self):
        for writer in self.writers:
            writer.due.set()

    def await_writes(self):
        """Waits until each key has been written once more."""
        since = time.monotonic()

        def missing():
            return [writer.key for writer in self.writers if writer.acknowledged < since]
        testlib.wait_for(lambda: self.errors or not missing(), lambda: "writes of %s" % missing())

    def counts(self):
        return sum((client.counts for client in self.clients), collections.Counter())
