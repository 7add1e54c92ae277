#!/usr/bin/python3
"""A node with --join restarts from its saved topology if the nodes of --join are gone or down."""

import contextlib
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import restartable  # noqa: E402
from etcd import Etcd  # noqa: E402
from forms import sized  # noqa: E402
from restartable import KEYS, MEMORY_FILE, STATE_DIR  # noqa: E402

DATA_DIR = "--data-dir={directory}"
MANUAL = "--failover=off"  # so that there is no voter's file
ETCD = "etcd"


def restarts(*options):
    with contextlib.ExitStack() as stack:
        if ETCD in options:
            options = [options[0], "--authority=" + stack.enter_context(Etcd()).authority("/rejoins")]
        cluster = stack.enter_context(restartable.Nodes(3, options))
        a, b, c = cluster.nodes
        d = cluster.join(c)
        cluster.wait_member(d)
        restartable.write(a, KEYS, b"v")
        cluster.ringctl("nodes", "remove", c.name)
        cluster.nodes.remove(c)
        restartable.stop(c)
        cluster.settle()
        restartable.stop(d)
        d.start()
        cluster.settle(KEYS, {b"v"})
        if MANUAL in options and STATE_DIR in options:
            return  # such a cluster forgets its membership when it stops

        restartable.stop(a, b, d)
        for node in (a, b) if MANUAL not in options else ():
            node.options = cluster.joining(node.options, node.name, c)
        d.start()
        d.wait_output("starting with the saved topology")
        for node in a, b:
            node.launch()
        for node in a, b:
            node.wait_serving()
        cluster.settle(KEYS, {None if STATE_DIR in options else b"v"})
        restartable.write(d, KEYS, b"w")


if __name__ == "__main__":
    for cases in sized([[(DATA_DIR,), (MEMORY_FILE, MANUAL)]],
                       [[(files, *mode) for files in (DATA_DIR, STATE_DIR, MEMORY_FILE)] for mode in ([], [ETCD], [MANUAL])]):
        restartable.side_by_side(restarts, cases)
