"""t/lib/ledger_client.py: clients that record every request and reply in a Ledger."""

import collections
import contextlib
import random
import threading
import time

from ledger import EVERY_KEY, Read, Violation
from modes import NOT_LOGGED_IN

HOT = [b"hot:%d" % n for n in range(24)]  # overwritten all the time
COLD = [b"cold:%d" % n for n in range(1200)]  # most stay untouched during a fault
KINDS = ("set", "set", "set", "delete", "expire")
PAUSE = 0.02  # seconds between the requests of a background client
TIMEOUT = 5.0

ErrorReply = collections.namedtuple("ErrorReply", "at node to_read line")


class WrongReply(Exception):
    pass


class Client:
    """Sends requests to one node, and reconnects as needed. A request without a reply has an unknown outcome."""

    def __init__(self, ledger, cluster, node, may_be_locked_out=False):
        self.ledger, self.cluster, self.node, self.may_be_locked_out = ledger, cluster, node, may_be_locked_out
        self.connection = None
        self.counts = collections.Counter()
        self.violations = []
        self.errors = []

    def close(self):
        if self.connection:
            self.connection.close()
        self.connection = None

    def _connect(self):
        with contextlib.suppress(OSError):
            self.connection = self.connection or self.cluster.connect(self.node, TIMEOUT)
        return self.connection is not None

    @contextlib.contextmanager
    def _exchange(self):
        try:
            yield self.connection
        except (OSError, EOFError):
            self.counts["broken connections"] += 1
            self.close()
        except WrongReply as error:
            self.violations.append(Violation("wrong reply", "node %d: %s" % (self.node, error)))
            self.close()

    def _reply(self, *expected, to_read=False):
        """The next line. It must start with one of EXPECTED, or be a SERVER_ERROR."""
        line = self.connection.line()
        if line in NOT_LOGGED_IN and self.may_be_locked_out:
            raise ConnectionRefusedError(line)
        if line.startswith(b"SERVER_ERROR"):
            self.counts["error replies"] += 1
            self.errors.append(ErrorReply(time.monotonic(), self.node, to_read, line))
        elif not line.startswith(expected):
            raise WrongReply("%r instead of one of %r" % (line, expected))
        return line

    def _begin(self, kind, key):
        """Returns a new Write, its request and the replies that acknowledge it."""
        self.counts[kind] += 1
        write = self.ledger.write(key, self.node, time.monotonic(), stores=kind in ("set", "expire"), ttl=int(kind == "expire"))
        if kind == "flush_all":
            return write, b"flush_all\r\n", (b"OK\r\n",)
        if kind == "delete":
            return write, b"delete %s\r\n" % key, (b"DELETED\r\n", b"NOT_FOUND\r\n")
        return write, b"set %s 0 %d %d\r\n%s\r\n" % (key, write.ttl, len(write.value), write.value), (b"STORED\r\n",)

    def write(self, changes, wait_ms=0, read_back=False):
        """Sends CHANGES, pairs of kind and key, in one pipeline. Returns the reads of READ_BACK."""
        if not self._connect():
            return []
        begun = [self._begin(kind, key) for kind, key in changes]
        writes, changed, reads = [write for write, _, _ in begun], [], []
        wait = b"wait %d %d\r\n" % (self.cluster.replicas, wait_ms) if wait_ms else b""
        gets = b"".join(b"mg %s v\r\n" % write.key for write in writes) if read_back else b""
        with self._exchange() as c:
            c.send(b"".join(request for _, request, _ in begun) + wait + gets)
            for write, _, expected in begun:
                reply = self._reply(*expected)
                if reply in expected:
                    write.end, write.acknowledged = time.monotonic(), True
                    write.waited = self.ledger.replies_confirm
                if reply in (b"STORED\r\n", b"DELETED\r\n"):
                    changed.append(write)
            if wait and self._reply(b"WAIT ") == b"WAIT %d\r\n" % self.cluster.replicas:
                self.counts["waited writes"] += len(changed)
                for write in changed:
                    write.waited = True
            for write in writes if read_back else []:
                reads += self._receive(write.key, write.begin, write)
        return reads

    def command(self, line):
        """Sends a command that changes no value. Returns whether the reply is OK."""
        if self._connect():
            with self._exchange() as c:
                return c.ask(line + b"\r\n") == b"OK\r\n"
        return False

    def flush_all(self):
        self.write([("flush_all", EVERY_KEY)])

    def _receive(self, key, begin, after=None):
        """The reply to one mg, as a list of one Read. The list is empty after an error."""
        self.counts["get"] += 1
        head = self._reply(b"VA ", b"EN\r\n", to_read=True)
        if head.startswith(b"SERVER_ERROR"):
            return []
        value = self.connection.exactly(int(head.split()[1]) + 2)[:-2] if head.startswith(b"VA") else None
        read = Read(key, value, self.node, begin, time.monotonic(), after)
        self.ledger.reads.append(read)
        return [read]

    def read(self, keys):
        """Reads KEYS in one pipeline. Returns a Read for each hit or miss."""
        reads, begin = [], time.monotonic()
        if self._connect():
            with self._exchange() as c:
                c.send(b"".join(b"mg %s v\r\n" % key for key in keys))
                for key in keys:
                    reads += self._receive(key, begin)
        return reads

    def flood(self, requests):
        """Sends noreply REQUESTS for keys that the ledger does not track, and waits until the node has read them."""
        if self._connect():
            with self._exchange() as c:
                for request in requests:
                    c.send(request)
                    self.counts["filler"] += 1
                c.ask(b"mn\r\n", b"MN\r\n")


class Load(threading.Thread):
    """A light, steady mix of requests through one Client, until finish(). With READ_BACK, some writes have a read in their pipeline."""

    pause = PAUSE

    def __init__(self, client, seed, kinds=KINDS, read_back=True):
        super().__init__(daemon=True)
        self.client, self.kinds, self.read_back = client, kinds, read_back
        self.chance = random.Random(seed)
        self.stopping = threading.Event()
        self.error = None
        self.start()

    def run(self):
        try:
            while not self.stopping.wait(self.pause):
                self.step()
        except Exception as error:  # raised again by finish()
            self.error = error

    def step(self):
        chance = self.chance
        if chance.random() < 0.5:
            self.client.read(chance.sample(HOT, 2) + chance.sample(COLD, 4))
        else:
            change = (chance.choice(self.kinds), chance.choice(HOT if chance.random() < 0.7 else COLD))
            self.client.write([change], wait_ms=chance.choice((0, 100)), read_back=self.read_back and chance.random() < 0.3)

    def finish(self):
        self.stopping.set()
        self.join()
        if self.error:
            raise self.error


class PoolChanges(Load):
    """Moves the ledger's keys between pools, and changes their policies. No change may lose an item."""

    pause = 2.0

    def __init__(self, client, seed, has_room=True):
        self.policies = (b"lru", b"noeviction", b"default") if has_room else (b"noeviction", b"default")
        super().__init__(client, seed)

    def step(self):
        pick = self.chance.choice
        name, prefix = pick(((b"hot", b"hot:"), (b"cold", b"cold:1"), (b"cold", b"cold:2")))
        settings = b"prefix=%s eviction=%s compress=%s" % (prefix, pick(self.policies), pick((b"no", b"default")))
        change = b"remove " + name if self.chance.random() < 0.2 else b"set %s %s" % (name, settings)
        self.client.counts["pool changes"] += self.client.command(b"pools " + change)
