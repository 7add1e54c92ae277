#!/usr/bin/env python3
"""A standalone server grows into a cluster with its items, and its old files bring no stale value back."""

import contextlib
import os
import shutil
import sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", name) for name in ("lib", "upgrade")]

import release  # noqa: E402
import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from forms import full_story, sized  # noqa: E402
from journaled import DATA_DIR  # noqa: E402
from resp import Resp  # noqa: E402
from restartable import KEYS, MEMORY_FILE  # noqa: E402

MANUAL = "--failover=off"


@contextlib.contextmanager
def standalone(cluster, version=None):
    """Replaces the files of the first node by those of a standalone server, and leaves the node stopped."""
    node = cluster.nodes[0]
    options, program = node.options, node.program
    restartable.stop(node)
    shutil.rmtree(os.path.join(cluster.folder.name, node.name))
    os.mkdir(os.path.join(cluster.folder.name, node.name))
    node.options = [option for option in options if not option.startswith(("--peers", "--node", "--secret", MANUAL))]
    node.program = os.path.join(release.programs(version), "ringcached") if version else program
    voting.start(node)
    restartable.write(node, KEYS, b"old", replicas=0)
    yield node
    if node.alive():
        restartable.stop(node)
    node.options, node.program = options, program


def grow(options, count=2, version=None, lists_all=False):
    with restartable.Nodes(1, options) as cluster:
        with standalone(cluster, version) as a, Resp(a.port) as client:
            client.call("RPUSH", "{list}", "x", "y")
            cluster.ringctl("pools", "set", "sessions", "--prefix=sess:")
        voting.start(a)
        cluster.settle(KEYS, {b"old"})
        for _ in range(count - 1):
            cluster.join(a)
        testlib.wait_for(lambda: len(voting.topology(a)[1]) == count and (count < 3 or all(node.votes() for node in cluster.nodes)), "the joins")
        cluster.settle(KEYS, {b"old"})
        with Resp(cluster.nodes[-1].port) as client:
            assert client.call("LLEN", "{list}") == 2
        assert "sessions" in str(cluster.ringctl("pools", node=cluster.nodes[-1]))

        restartable.delete(a, KEYS[:100])
        with standalone(cluster):
            pass
        if lists_all:
            voting.set_option(a, "--peers", ",".join("%s=%s" % entry for entry in cluster.addresses.items()))
        voting.start(a)
        cluster.settle(KEYS[:100], {None})
        cluster.settle(KEYS[100:], {b"old"})


def a_server_grows():
    restartable.side_by_side(grow, sized([([DATA_DIR],)], [([DATA_DIR],), ([DATA_DIR], 3, "0.3.0"), ([MEMORY_FILE], 3, "0.3.0"),
                                                           ([DATA_DIR], 3, None, True), ([MEMORY_FILE, MANUAL], 2, None, True)]))


def meet_peers_late(count):
    with restartable.Nodes(1, [DATA_DIR]) as cluster:
        a = cluster.nodes[0]
        for _ in range(count - 1):
            cluster.wait_member(cluster.join(a))
        testlib.wait_for(lambda: count < 3 or all(node.votes() for node in cluster.nodes), "the first vote")
        cluster.settle()
        restartable.write(a, KEYS[100:], b"new")
        restartable.stop(*cluster.nodes[1:])
        with standalone(cluster):
            pass
        voting.start(a)
        testlib.wait_for(lambda: "adopted" in a.output(), "the adoption")
        voting.start(*cluster.nodes[1:])
        testlib.wait_for(lambda: "discarding" in a.output(), "the discard")
        cluster.settle(KEYS, {None, b"new"})


@full_story
def late_peers_expose_old_files():
    restartable.side_by_side(meet_peers_late, [(2,), (3,)])


@full_story
def a_delayed_flush_stays_scheduled():
    with restartable.Nodes(1, [DATA_DIR]) as cluster:
        with standalone(cluster) as a:
            restartable.flush(a, 6)
        voting.start(a)
        cluster.wait_member(cluster.join(a))
        testlib.wait_for(lambda: restartable.read(cluster.nodes[1], KEYS) == {None: len(KEYS)}, "the flush")


@full_story
def a_direct_restart_names_the_remedy():
    with restartable.Nodes(2, [DATA_DIR]) as cluster:
        with standalone(cluster) as a:
            pass
        voting.start(a)
        cluster.settle(KEYS, {None})
        assert "only itself in --peers" in a.output()
        cluster.ringctl("restore", "--force", os.path.join(cluster.folder.name, a.name, "data", "set-aside-1"))
        cluster.settle(KEYS, {b"old"})


if __name__ == "__main__":
    voting.run([a_server_grows, late_peers_expose_old_files, a_delayed_flush_stays_scheduled, a_direct_restart_names_the_remedy], __doc__)
