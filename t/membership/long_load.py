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


if __name__ == "__main__":
    voting.run([a_wait_outlasts_a_load_but_not_a_dead_node], __doc__)
