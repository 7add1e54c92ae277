#!/usr/bin/python3
"""No read of a cached copy is stale while sidecars and nodes fail. t/long/hot_keys.py has more faults, in random order."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import near_cluster
import near_faults as faults
import testlib

SCRIPT = (faults.flush_all, faults.flush_prefixes, faults.kill_sidecar, faults.drain_node, faults.kill_node_unseen, faults.pause_sidecar,
          faults.partition_sidecar, faults.partition_node)


def main():
    arguments = testlib.arguments_of(__doc__)
    # On a busy machine, the clients cannot reach the default rate.
    with near_cluster.running(3, 4, arguments.seed, ["--hot-keys-rate=1"]) as cluster:
        trial = faults.Trial(cluster, arguments.chance)
        for fault in SCRIPT:
            if testlib.is_selected(fault, arguments):
                trial.play(fault)
        print(trial.summary())


main()
