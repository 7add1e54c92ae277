#!/usr/bin/python3
"""A client that takes much memory does not make the commands of other clients fail.

    neighbours.py [--only NAME]
"""

import os
import re
import select
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib
from forms import full_story
from resp import Resp, encode

OPTIONS = ["-m", "256", "-t", "1"]
ELEMENTS = [b"%04d" % n * 250 for n in range(3000)]


def keys_of(cluster, node, count):
    keys = (key for key in (b"k%d" % n for n in range(99)) if cluster.holders(key)[0] == node)
    return [next(keys) for _ in range(count)]


def long_replies(cluster, _):
    """The lists are at n0, and the clients at n1."""
    (listed, text), port = keys_of(cluster, "n0", 2), cluster.nodes[1].port
    with Resp(port) as c:
        c.pipeline([("RPUSH", listed, *ELEMENTS), ("SET", text, b"t" * 500000)])
        idle = [Resp(port) for _ in range(3)]
        for other in idle:
            other.socket.sendall(encode("LRANGE", listed, 0, -1) * 20)
        replies = c.pipeline([("LRANGE", listed, 0, -1), ("GET", text)] * 20 + [("RPUSH", listed, "last")])
        assert [len(reply) for reply in replies[:-1]] == [3000, 500000] * 20 and replies[0] == ELEMENTS and replies[-1] == 3001
        assert all(len(idle[0].read()) >= 3000 for _ in range(20))


@full_story
def hoarders_are_closed(server, _):
    with Resp(server.port) as c:
        for _ in range(10):
            c.call("RPUSH", "list", *ELEMENTS)
        idle = [Resp(server.port) for _ in range(12)]
        for other in idle:
            other.send("LRANGE", "list", 0, -1)
            select.select([other.socket], [], [], 1)
        assert len(c.call("LRANGE", "list", 0, -1)) == 30000


@full_story
def idle_transactions_are_closed(server, _):
    idle = [Resp(server.port) for _ in range(3)]
    for other in idle:
        assert other.pipeline([("MULTI",), *[("SET", "k", b"v" * 1000000)] * 89])[-1] == "QUEUED"
    with Resp(server.port) as c:
        assert c.pipeline([("MULTI",), *[("SET", "k", b"v" * 1000000)] * 6, ("EXEC",)])[-1] == ["OK"] * 6
    assert idle[0].read().startswith("OOM the client has stalled")


def large_transaction(server, _):
    """576 MiB was the limit of the Helm chart for -m 256 in release 0.3.0."""
    with Resp(server.port) as c:
        for first in range(0, 30000, 1000):
            c.pipeline([("SET", n, b"f" * 10000) for n in range(first, first + 1000)])
        assert c.pipeline([("MULTI",), *(("SET", f"m{n}", b"m" * 10000) for n in range(12000)), ("EXEC",)])[-1] == ["OK"] * 12000
    with open(f"/proc/{server.pid}/status", encoding="ascii") as status:
        peak = int(re.search(r"VmHWM:\s*(\d+)", status.read())[1]) >> 10
    print(f"peak memory: {peak} MiB")
    assert peak < 576 or testlib.is_sanitized()


def setting(story):
    return testlib.Cluster(3, OPTIONS) if story is long_replies else testlib.ringcached(OPTIONS)


if __name__ == "__main__":
    testlib.tell([long_replies, hoarders_are_closed, idle_transactions_are_closed, large_transaction], testlib.arguments_of(__doc__), setting)
