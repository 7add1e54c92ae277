#!/usr/bin/python3
"""Nodes --join a cluster without voters while clients see no error, miss, stale value or lost write.

    unvoted_joins.py [--only NAME] [--seed N]
"""

from unvoted_changes import NO_REPLICAS, SMALL, check, load, main, start
from forms import full_story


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


if __name__ == "__main__":
    main({no_replicas: (1, NO_REPLICAS), one_replica: (1, SMALL)}, __doc__)
