#!/usr/bin/python3
"""The trees in a memory file of release 0.3.0 load whole, accept edits, and survive the next restart.

    trees.py [--only NAME]
"""

import contextlib
import os
import random
import signal
import sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), name) for name in ("", "../items")]

import release
import paths
import testlib
from resp import Resp

SIZES = (12, 50, 300, 950, 970, 2100, 3000, 12000)


class Model:
    """A list, a hash, a sorted set and a stream, with elements of all SIZES."""

    def __init__(self):
        self.chance = random.Random(1)
        self.list, self.hash, self.zset, self.stream = [], {}, {}, []

    def text(self):
        return self.chance.randbytes(self.chance.choice(SIZES))

    def add(self):
        element, rank = self.text(), self.chance.randrange(len(self.list) + 1)
        yield ("LINSERT", "list", "BEFORE", self.list[rank], element) if rank < len(self.list) else ("RPUSH", "list", element)
        self.list.insert(rank, element)
        field, value = self.text(), self.text()
        self.hash[field] = value
        yield "HSET", "hash", field, value
        self.zset[element] = self.chance.randrange(9)
        yield "ZADD", "zset", self.zset[element], element
        self.stream.append([b"%d-0" % (int(self.stream[-1][0][:-2]) + 1 if self.stream else 1), [b"name", value]])
        yield "XADD", "stream", self.stream[-1][0], "name", value

    def change(self):
        field, member = self.chance.choice(list(self.hash)), self.chance.choice(list(self.zset))
        self.hash[field] = self.chance.randbytes(len(self.hash[field]))
        yield "HSET", "hash", field, self.hash[field]
        self.zset[member] = self.chance.randrange(9)
        yield "ZADD", "zset", self.zset[member], member

    def remove(self):
        field, member = self.chance.choice(list(self.hash)), self.chance.choice(list(self.zset))
        del self.hash[field], self.zset[member]
        yield "HDEL", "hash", field
        yield "ZREM", "zset", member
        yield "LREM", "list", 1, self.list.pop(self.chance.randrange(len(self.list)))
        yield "XDEL", "stream", self.stream.pop(self.chance.randrange(len(self.stream) - 1))[0]

    def edit(self, client, steps, times):
        for _ in range(times):
            client.pipeline([command for step in steps for command in step()])

    def check(self, client):
        words = client.call("HGETALL", "hash")
        assert dict(zip(words[::2], words[1::2])) == self.hash
        assert client.call("LRANGE", "list", 0, -1) == self.list
        assert client.call("ZRANGE", "zset", 0, -1) == sorted(self.zset, key=lambda member: (self.zset[member], member))
        assert client.call("XRANGE", "stream", "-", "+") == self.stream


def memory_file(old, _):
    model = Model()
    with paths.directory() as path:
        os.chmod(path, 0o777)
        with paths.standalone(old, "-e", path + "/memory") as server, Resp(server.port) as client:
            model.edit(client, [model.add], 300)
            assert server.stop(signal.SIGUSR1) == 0
        for steps in ([model.add, model.change, model.remove], [model.remove]):
            with paths.standalone(paths.this_build(), "-e", path + "/memory") as server, Resp(server.port) as client:
                model.check(client)
                model.edit(client, steps, 200)
                model.check(client)
                assert server.stop(signal.SIGUSR1) == 0
        with paths.standalone(old, "-e", path + "/memory") as server, Resp(server.port) as client:
            assert client.call("DBSIZE") == 0


def main():
    directory = release.programs("0.3.0")
    old = paths.Build(directory + "/ringcached", directory + "/ringctl/ringctl", is_0_3_0=True)
    testlib.tell([memory_file], testlib.arguments_of(__doc__), lambda _: contextlib.nullcontext(old))


if __name__ == "__main__":
    main()
