#!/usr/bin/python3
"""Nodes with --data-dir run beside a node of release 0.2.0, which reports no positions."""

import os
import signal
import sys
import time

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))

import release
import journaled
import voting
from restartable import KEYS, stop


def two_nodes_crash_beside_an_old_one():
    """One journal lacks the last writes. The old node does not wait for journals, so items may be lost."""
    with journaled.Nodes(3) as cluster:
        old, *new = cluster.nodes
        stop(old)
        old.program = os.path.join(release.programs("0.2.0"), "ringcached")
        old.options = [option for option in old.options if not option.startswith(("--data-dir", "--recover-wait"))]
        voting.start(old)
        cluster.settle()
        cluster.change()
        cluster.copy(new[0])
        cluster.change()
        time.sleep(1)
        cluster.wait_steady()
        voting.power_off(*new)
        cluster.restore(new[0])
        voting.start(*new)
        cluster.expect_settled_and_warm(except_keys=KEYS)
        cluster.change()
        voting.stop(new[1], how=signal.SIGKILL)
        voting.start(new[1])
        cluster.expect_settled_and_warm()


if __name__ == "__main__":
    voting.run([two_nodes_crash_beside_an_old_one], __doc__)
