#!/usr/bin/python3
"""A lower memory limit evicts little more than it must, whatever the size of the values.

    lower_limit.py [--only NAME]
"""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib
from resp import Error, Resp

FIRST, LOWER, FILLED = 64 << 20, 24 << 20, 48 << 20


def memory_of(server, chunks):
    """CHUNKS is used_chunks or total_chunks."""
    slabs = server.stats("slabs")
    return sum(int(n) * int(slabs[name.replace(chunks, "chunk_size")]) for name, n in slabs.items() if name.endswith(":" + chunks))


def shrink(server, count, commands_of):
    """Compares the keys that remain with the share of their memory that the new limit has room for."""
    with Resp(server.port) as c:
        assert not any(isinstance(reply, Error) for n in range(count) for reply in c.pipeline(commands_of(b"key:%d" % n)))
        fit = c.call("DBSIZE") * LOWER / memory_of(server, "used_chunks")
        assert c.call("CONFIG", "SET", "maxmemory", LOWER) == "OK"
        testlib.wait_for(lambda: memory_of(server, "total_chunks") <= LOWER, "the lower limit")
        kept = c.call("DBSIZE")
        print("%d keys remain, and %.0f fit" % (kept, fit))
        assert kept >= 0.85 * fit


def strings(size):
    return lambda server: shrink(server, FILLED // size, lambda key: [("SET", key, bytes(size))])


def strings_of_100_kb(server, _):
    strings(100000)(server)


def strings_of_900_kb(server, _):
    strings(900000)(server)


def trees(server, _):
    shrink(server, 160, lambda key: [("RPUSH", key, *[bytes(400)] * 600)])


def trees_and_strings(server, _):
    shrink(server, 200, lambda key: [("RPUSH", key, *[bytes(400)] * 300), ("SET", key + b"s", bytes(100000))])


if __name__ == "__main__":
    testlib.tell([strings_of_100_kb, strings_of_900_kb, trees, trees_and_strings], testlib.arguments_of(__doc__),
                 lambda story: testlib.ringcached(["-m", str(FIRST >> 20), "-t", "1"]))
