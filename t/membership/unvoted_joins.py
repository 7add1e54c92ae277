#!/usr/bin/python3
"""Nodes --join a cluster without voters while clients see no error, miss, stale value or lost write.

    unvoted_joins.py [--only NAME] [--seed N]
"""

import fcntl
import os
import subprocess

from unvoted_changes import MANUAL, NO_REPLICAS, SMALL, check, command, load, main, start, stop, topology
from forms import full_story
from testlib import ringctl_path, wait_for


@full_story
def no_replicas(cluster, chance):
    """One node joins, and then two at once."""
    with load(cluster, chance):
        for names in (["a"], ["b", "c"]):
            for name in names:
                start(cluster, name, join=True)
            for node in cluster.nodes:
                node.wait_serving()
            check(cluster)


def one_replica(cluster, chance):
    """The same, and the third node makes the cluster vote."""
    no_replicas(cluster, chance)


def removal_during_a_join(cluster, chance):
    """The new node clears its last mark after ringctl has read the topology. A full stderr holds ringctl back for that long."""
    reader, writer = os.pipe()
    os.write(writer, b"\n" * fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ))
    with load(cluster, chance):
        start(cluster, "a", join=True)
        wait_for(lambda: ",a=" in topology(cluster) and "~" not in topology(cluster), "the new node to take its keys")
        with subprocess.Popen([ringctl_path(), *command(cluster, "nodes", "remove", "n2")], stderr=writer) as ringctl, open(reader) as log:
            os.close(writer)
            check(cluster)
            print(log.read().strip())
        assert ringctl.returncode == 0 and "two different topologies" not in cluster.output()
        stop(cluster, "n2")
        check(cluster)


if __name__ == "__main__":
    main({no_replicas: (1, NO_REPLICAS), one_replica: (1, SMALL), removal_during_a_join: (3, MANUAL)}, __doc__)
