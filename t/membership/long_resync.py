#!/usr/bin/python3
"""The default limit of ringctl counts from the last progress of a resync, which status shows."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib
import voting
from long_work import await_progress, begin_hasty_wait, fill, status_of

CATCHING_UP = 6


def a_wait_outlasts_a_resync_unless_its_limit_is_given():
    with testlib.Cluster(3, ["-t", "1", "--refill-rate=1"]) as cluster:
        first, _, third = cluster.nodes
        fill(third)
        assert first.stop() == 0
        first.start()
        by_default, given = begin_hasty_wait(cluster, third), begin_hasty_wait(cluster, third, "--timeout=150")
        await_progress(cluster, third, "resync", "pass")
        assert (status_of(given), status_of(by_default)) == (CATCHING_UP, 0)


if __name__ == "__main__":
    voting.run([a_wait_outlasts_a_resync_unless_its_limit_is_given], __doc__)
