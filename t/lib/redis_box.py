"""t/lib/redis_box.py: a Redis container as its users have it: a memory limit, a volume, and a program called redis-server."""

import os
import random
import socket
import tempfile
from pathlib import Path

import cgroups
import testlib
from resp import Resp, encode

MIB = 1 << 20
BATCH = b"########"  # in the keys of a template, for the number of the batch


class Shape:
    """A kind of data. Its keys come in numbered batches of about 256 KiB, which differ only in their names."""

    def __init__(self, name, command, size, elements=1):
        chance = random.Random(name)
        self.name, self.command = name, command
        self.batch_keys = max(1, (256 << 10) // (elements * size + 50))
        self.values = [[chance.randbytes(size).replace(b"#", b"+") for _ in range(elements)] for _ in range(self.batch_keys)]
        self.template = b"".join(encode(command, b"%s:%d" % (BATCH, n), *self._arguments(n)) for n in range(self.batch_keys))

    def _arguments(self, n):
        if self.command != "HSET":
            return self.values[n]
        return [word for i, value in enumerate(self.values[n]) for word in (b"field%d" % i, value)]

    def batches_in(self, size):
        return size // len(self.template) + 1

    def write(self, port, batches):
        """Writes the BATCHES until one is refused or the server is gone. Returns how many keys it has accepted, and the error."""
        accepted = 0
        with socket.create_connection(("127.0.0.1", port), testlib.PATIENCE) as s:
            for batch in batches:
                replies = b""
                try:
                    s.sendall(self.template.replace(BATCH, b"%08d" % batch))
                    while replies.count(b"\n") < self.batch_keys:
                        if not (more := s.recv(1 << 20)):
                            return accepted, "gone"
                        replies += more
                except ConnectionError:
                    return accepted, "gone"
                accepted += self.batch_keys - (b"\n" + replies).count(b"\n-")
                if b"-" in replies:
                    return accepted, replies[replies.index(b"-") + 1:].split(b"\r")[0].decode()
        return accepted, None

    def count_intact(self, port, batches):
        """Reads one key of each of the BATCHES, and returns how many exist. A wrong value fails."""
        found = 0
        with Resp(port) as client:
            for batch in batches:
                n = batch % self.batch_keys
                key = b"%08d:%d" % (batch, n)
                if self.command == "SET":
                    values = [client.call("GET", key)]
                elif self.command == "HSET":
                    values = client.call("HMGET", key, *self._arguments(n)[::2])
                else:
                    values = client.call("LRANGE", key, 0, -1)
                assert values == self.values[n] or not any(values), "%s has a wrong value: %.200r" % (key, values)
                found += any(values)
        return found


class Box:
    """The container has MEGABYTES. PROGRAM is a real Redis, or None for the server under test."""

    def __init__(self, megabytes, program=None, may_be_killed=False):
        self.megabytes, self.is_peer = megabytes, program is not None
        self.group = cgroups.Cgroup(megabytes * MIB, may_be_killed)
        self.directory = tempfile.TemporaryDirectory(prefix="ringcache-box-")
        self.volume = Path(self.directory.name, "data")
        self.volume.mkdir()
        self.dump = self.volume / "dump.rdb"
        self.program = program or os.path.join(self.directory.name, "redis-server")
        if program is None:
            os.symlink(testlib.ringcached_path(), self.program)
        self.port = testlib.free_ports(1)[0]
        self.server = None

    def __enter__(self):
        return self

    def __exit__(self, kind, *rest):
        if self.server:
            if kind is not None or self.group.oom_kills() and not self.group.may_be_killed:
                print("output of %s: %s" % (self.program, self.server.output()[-4000:]))
            self.server.kill()
        with self.directory:
            self.group.__exit__(kind, *rest)

    def arguments(self, *words):
        return [*map(str, words), "--bind", "127.0.0.1", "--port", str(self.port), "--dir", str(self.volume), "--save", "3600 1"]

    def launch(self, *words):
        """Does not wait."""
        self.server = testlib.Server(*self.arguments(*words), program=self.program, listen=False, user=None, verbose=0,
                                     preexec_fn=self.group.enter)
        return self

    def start(self, *words):
        self.launch(*words).server.wait_output("Ready to accept")
        return self

    def stop(self):
        status = self.server.stop()
        assert status == 0, "it ended with %d" % status

    def ask(self, *words):
        with Resp(self.port) as client:
            return client.call(*words)

    def info(self, name):
        return dict(line.split(":", 1) for line in self.ask("INFO").decode().splitlines() if ":" in line)[name]

    def maxmemory(self):
        """In MiB."""
        return int(self.ask("CONFIG", "GET", "maxmemory")[1]) // MIB
