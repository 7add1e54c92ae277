#!/usr/bin/python3
"""The default limit of ringctl counts from the last progress of a journal's load, which status shows."""

import os
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import preload
import restartable
import testlib
import voting
from forms import full_story
from long_work import KEYS, await_progress, begin_hasty_wait, fill, status_of
from ringctl_runner import run_ringctl

DOWN = 4


def a_wait_outlasts_a_load_but_not_a_dead_node():
    with tempfile.NamedTemporaryFile() as slow, restartable.Nodes(3, ["-t", "1", "-m", "64", "--data-dir={directory}"]) as cluster:
        first, _, third = cluster.nodes
        fill(third, KEYS[:1200])
        assert first.stop() == 0
        assert status_of(begin_hasty_wait(cluster, third)) == DOWN
        with preload.library("slow_reads"), testlib.environment_with(SLOW_READS_FILE=slow.name):
            first.launch()
            await_progress(cluster, third, "load")
        assert "Restart it" not in run_ringctl("status", at=third.port, secret=cluster.secret).stdout
        assert status_of(begin_hasty_wait(cluster, third)) == 0


@full_story
def a_wait_ends_for_a_node_that_crashes_in_each_load():
    with tempfile.NamedTemporaryFile() as slow, restartable.Nodes(3, ["-t", "1", "-m", "64", "--data-dir={directory}"]) as cluster:
        first, _, third = cluster.nodes

        def loaded():
            with third.connect() as c:
                return max([int(value) for name, value in c.stats("cluster").items() if name.endswith("load_done_bytes")], default=0)

        def load_two_notices():
            with preload.library("slow_reads"), testlib.environment_with(SLOW_READS_FILE=slow.name):
                first.launch()
                for _ in range(2):
                    before = loaded()
                    testlib.wait_for(lambda: loaded() != before or waiting.poll() is not None, "a notice of the load")
            first.process.kill()
            first.process.wait()

        fill(third, KEYS[:1200])
        assert first.stop() == 0
        waiting = begin_hasty_wait(cluster, third, seconds=6)
        for _ in range(10):
            if waiting.poll() is None:
                load_two_notices()
        assert waiting.poll() == DOWN, waiting.poll()


if __name__ == "__main__":
    voting.run([a_wait_outlasts_a_load_but_not_a_dead_node, a_wait_ends_for_a_node_that_crashes_in_each_load], __doc__)
