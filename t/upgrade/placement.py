#!/usr/bin/python3
"""Release 0.5.0 never gets a topology that it cannot read: beside it, sharding and moves are refused. Once all moves
are undone, a cluster that was sharded while it ran can return to that release.

    placement.py [--only NAME]
"""

import release
import durable_nodes
import restartable
import testlib
import voting
from grouping import expect, ringctl

OLD, NEW = release.server("0.5.0"), testlib.ringcached_path()
SINGLE, SHARDED = ["--placement=single"], ["--placement=sharded", "--hash-tags"]


def replace(cluster, node, program, placement):
    node.program, node.options = program, durable_nodes.without(node, "--placement", "--hash-tags") + placement
    cluster.restart_in_turn([node])
    cluster.expect_settled_and_warm()


def there_and_back():
    with durable_nodes.Nodes(3, [*SINGLE, durable_nodes.DURABLE], program=OLD) as cluster:
        a, b, c = cluster.nodes
        for node in a, b:
            replace(cluster, node, NEW, SINGLE)
        expect(cluster, "placement sharded --yes", 1, "n2")
        replace(cluster, c, NEW, SINGLE)
        testlib.wait_for(lambda: ringctl(cluster, "placement", "sharded", "--yes")[0] == 0, "the switch")
        cluster.change()
        cluster.ringctl("move", "key:1", "n2")
        cluster.ringctl("move", "--undo", "--all")
        replace(cluster, c, OLD, SHARDED)
        expect(cluster, "move key:1 n0", 1, "n2")
        for node in a, b:
            replace(cluster, node, OLD, SHARDED)
        cluster.expect_all()


def an_older_sidecar_blocks_moves():
    with restartable.Nodes(3) as cluster:
        a = cluster.nodes[0]
        join = ["--sidecar", "--join=" + cluster.addresses[a.name], "--secret=" + cluster.secret.name]
        with testlib.Server(*join, program=OLD) as sidecar:
            testlib.wait_for(lambda: voting.accepts_writes(sidecar, b"value"), "the sidecar")
            expect(cluster, "move key:1 n0", 1, "sidecar")
        testlib.wait_for(lambda: ringctl(cluster, "move", "key:1", "n0")[0] == 0, "the move")
        expect(cluster, "downgrade", 1, "move --undo --all")
        with testlib.Server(*join, program=OLD) as sidecar:
            testlib.wait_for(lambda: sidecar.stats()["health"] == "rejected_by_peers", "a sidecar that is not ready")


voting.run([there_and_back, an_older_sidecar_blocks_moves], __doc__)
