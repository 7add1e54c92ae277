#!/usr/bin/python3
"""The waits for a node that loads its memory file count from the last progress, which status and the log show."""

import contextlib
import os
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import preload
import restartable
import testlib
import voting
from forms import full_story
from long_work import KEYS, VALUE, await_progress, begin_hasty_wait, fill
from restartable import MEMORY_FILE, expect

OPTIONS = ["-t", "1", "-m", "64", MEMORY_FILE, "--recover-wait=4"]
SOME = KEYS[:1200]


@contextlib.contextmanager
def loading_slowly(*nodes):
    """The loads take a second for each MB, until the with statement ends."""
    with tempfile.NamedTemporaryFile() as slow, preload.library("slow_sums"):
        with testlib.environment_with(SLOW_SUMS_FILE=slow.name):
            for node in nodes:
                node.launch()
        yield


def await_reports(node, count):
    """They come two seconds apart."""
    testlib.wait_for(lambda: node.output().count("loading the memory file: ") >= count, "progress in the log")


def a_pair_keeps_its_items():
    """Without voters, a node discards its items when it gives up on its peer."""
    with restartable.Nodes(2, OPTIONS) as cluster:
        slow, fast = cluster.nodes
        fill(fast, SOME)
        cluster.run_ringctl("shutdown")
        assert slow.wait() == fast.wait() == 0
        fast.launch()
        with loading_slowly(slow):
            await_reports(slow, 1)
            waiting = begin_hasty_wait(cluster, slow, seconds=2, at=cluster.address_of(slow.number))
            await_progress(cluster, fast, "load")
            await_reports(slow, 3)
            assert waiting.poll() is None
        waiting.kill()
        waiting.communicate()
        slow.wait_serving()
        cluster.settle()
        expect(cluster.nodes, SOME, {VALUE})


@full_story
def voters_wait_for_the_only_holders():
    with restartable.Nodes(5, OPTIONS) as cluster:
        keys = KEYS + [key + b"+" for key in KEYS]
        fill(cluster.nodes[0], keys)
        cluster.run_ringctl("shutdown")
        assert all(node.wait() == 0 for node in cluster.nodes)
        for node in cluster.nodes[2:]:
            node.launch()
        with loading_slowly(*cluster.nodes[:2]):
            await_reports(cluster.nodes[0], 4)
        for node in cluster.nodes:
            node.wait_serving()
        cluster.settle()
        expect(cluster.nodes, keys, {VALUE})


if __name__ == "__main__":
    voting.run([a_pair_keeps_its_items, voters_wait_for_the_only_holders], __doc__)
