#!/usr/bin/python3
"""Expensive reads keep a worker busy for seconds. Its node must not be taken for hung: the load
would move to the replica, and the items of both would be lost."""

import contextlib
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib  # noqa: E402
from resp import Resp  # noqa: E402

KEYS = [f"k{n}" for n in range(3000)]


def overload(cluster, connections, depth):
    """Each node gets CONNECTIONS clients, so the commands arrive both directly and forwarded."""
    cluster.wait_linked()
    cluster.wait_recovered()
    with Resp(cluster.nodes[0].port) as c, contextlib.ExitStack() as stack:
        c.pipeline([("SET", key, "v") for key in KEYS] + [("SET", "big", "x" * 1000000)])
        assert c.call("WAIT", 1, 0) == 1
        clients = [stack.enter_context(Resp(node.port)) for node in cluster.nodes for _ in range(connections)]
        for client in clients:
            for command in [("CLIENT", "REPLY", "OFF"), *[("DUMP", "big")] * depth, ("CLIENT", "REPLY", "ON")]:
                client.send(*command)
        assert all(client.read() == "OK" for client in clients)
        testlib.wait_for(lambda: c.call("MGET", *KEYS) == [b"v"] * len(KEYS), "all items")
    assert "failed over" not in cluster.output(), cluster.output()


def long_pipelines(cluster, chance):
    overload(cluster, 16, 64)


def many_connections(cluster, chance):
    overload(cluster, 300, 3)


if __name__ == "__main__":
    testlib.tell([long_pipelines, many_connections], testlib.arguments_of(__doc__), lambda _: testlib.Cluster(3, ["-t", "1"]))
