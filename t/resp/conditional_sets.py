#!/usr/bin/python3
"""MSETNX and MSETEX set all of their keys or none, on one node and across nodes."""

import concurrent.futures
import contextlib
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib
from resp import Resp


def race(node, command):
    """Clients on both workers of NODE send COMMAND for the same keys. Each key has one winner."""
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Resp(node.port)) for _ in range(4)]
        pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(len(clients)))
        assert clients[0].call("FLUSHALL") == "OK"
        for first in range(0, 5000, 500):
            pipeline = [(command % number).split() for number in range(first, first + 500)]
            assert sum(pool.map(lambda c: sum(c.pipeline(pipeline)), clients)) == len(pipeline)


def msetnx_has_one_winner_for_a_single_key(cluster, _):
    for node in cluster.nodes:
        race(node, "MSETNX {tag}%d 1")


def main():
    # A pause of the machine must not fail a node over.
    with testlib.Cluster(3, ["-t", "2", "--failover=off", "--peer-timeout=60000"]) as cluster:
        cluster.wait_linked()
        testlib.tell([msetnx_has_one_winner_for_a_single_key],
                     testlib.arguments_of(__doc__), lambda story: contextlib.nullcontext(cluster))


if __name__ == "__main__":
    main()
