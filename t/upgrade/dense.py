#!/usr/bin/python3
"""Release 0.3.0 knows no dense structures, and never sees one: not from a peer, a journal or a memory file.

    dense.py [--only NAME]
"""

import contextlib
import os
import random
import sys
import tempfile

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), name) for name in ("", "../lib")]

import release
import testlib
from resp import Error, Resp

# Each type is packed at the first size, and a small tree at the second. The keys have several primaries.
KEYS = [(f"{n}:{size}", size) for n in range(3) for size in (30, 400)]
READS = [("HGETALL", "h"), ("SMEMBERS", "s"), ("LRANGE", "l", 0, -1), ("ZRANGE", "z", 0, -1, "WITHSCORES"), ("XRANGE", "x", "-", "+")]


def write(c, commands):
    replies = c.pipeline(commands)
    assert not any(isinstance(reply, Error) for reply in replies), replies


def fill(c):
    for key, size in KEYS:
        ids = [10**11 + n for n in range(size)]
        write(c, [("HSET", "h" + key, *(word for n in ids for word in (n, n % 1000))), ("SADD", "s" + key, *ids), ("RPUSH", "l" + key, *ids),
                  ("ZADD", "z" + key, *(word for n in ids[:size // 4] for word in (n % 7, str(n) * (1 + size // 100)))),
                  *(("XADD", "x" + key, "*", "id", n, "kind", "click") for n in ids[:size // 3])])


def edit(c, seed):
    chance = random.Random(seed)
    for key, size in KEYS:
        old, new = 10**11 + chance.randrange(size), chance.randrange(10**15)
        write(c, [("HINCRBY", "h" + key, old + 1, new), ("HDEL", "h" + key, old), ("HSET", "h" + key, new, "007"),
                  ("SREM", "s" + key, old), ("SADD", "s" + key, new), ("LPOP", "l" + key), ("LINSERT", "l" + key, "BEFORE", old, new),
                  ("ZINCRBY", "z" + key, 1.5, str(10**11 + 1) * (1 + size // 100)), ("ZPOPMIN", "z" + key),
                  ("XADD", "x" + key, "MAXLEN", size // 3, "*", "id", new, "kind", "view"), ("RENAME", "h" + key, "moved"), ("RENAME", "moved", "h" + key)])


def read(port):
    with Resp(port) as c:
        return c.pipeline([(command, letter + key, *rest) for key, _ in KEYS for command, letter, *rest in READS])


def beside_an_old_node(_, __, old):
    """Each node has every key, and answers reads from its own copy. The second is rolled back, and so gets a copy of everything."""
    with testlib.Cluster(3, ["-m", "64", "-t", "1", "--replicas=2", "--read-replicas"]) as cluster:
        cluster.wait_recovered()
        with Resp(cluster.nodes[0].port) as c:
            fill(c)
        assert cluster.nodes[1].stop() == 0
        cluster.nodes[1].program = old
        cluster.nodes[1].start()
        cluster.wait_linked()
        cluster.wait_recovered()
        with Resp(cluster.nodes[0].port) as c:
            for seed in range(3):
                edit(c, seed)
            testlib.wait_for(lambda: c.call("WAIT", 2, 1000) == 2, "both replicas")
        expected = read(cluster.nodes[0].port)
        assert all(expected) and all(read(node.port) == expected for node in cluster.nodes)


def a_journal_goes_back_and_forth(directory, _, old):
    expected = None
    for seed, program in enumerate((None, old, None, old)):
        with testlib.Server("-m", "64", "--data-dir=" + directory, program=program).wait_ready() as server, Resp(server.port) as c:
            if expected is None:
                fill(c)
            else:
                assert read(server.port) == expected
            edit(c, seed)
            expected = read(server.port)
            assert c.call("SAVE") == "OK" if seed == 2 else all(expected)
            assert server.stop() == 0


def a_memory_file_goes_only_forth(directory, _, old):
    options = ("-m", "64", "-e", directory + "/memory")
    with testlib.Server(*options, program=old).wait_ready() as server, Resp(server.port) as c:
        fill(c)
        expected = read(server.port)
        assert server.stop() == 0
    for seed in range(2):
        with testlib.Server(*options).wait_ready() as server, Resp(server.port) as c:
            assert read(server.port) == expected
            edit(c, seed)
            write(c, [("SADD", "new", *range(1000, 1100))])
            expected = read(server.port)
            assert server.stop() == 0
    with testlib.Server(*options, program=old).wait_ready() as server:
        server.wait_output("a feature of a later release")
        assert not any(read(server.port))


@contextlib.contextmanager
def scratch(_):
    with tempfile.TemporaryDirectory() as directory:
        os.chmod(directory, 0o777)
        yield directory


if __name__ == "__main__":
    testlib.tell([a_journal_goes_back_and_forth, a_memory_file_goes_only_forth, beside_an_old_node], testlib.arguments_of(__doc__), scratch,
                 release.server("0.3.0"))
