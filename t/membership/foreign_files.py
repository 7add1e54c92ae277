#!/usr/bin/env python3
"""A node that joins with the files of another cluster or a standalone server brings no flush along."""

import os
import shutil
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import durable_nodes  # noqa: E402
import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from journaled import DATA_DIR  # noqa: E402
from resp import Resp  # noqa: E402
from restartable import KEYS, MEMORY_FILE  # noqa: E402


def call_in_database(node, *command):
    with Resp(node.port) as client:
        client.call("SELECT", 1)
        return client.call(*command)


def files_of(cluster):
    return os.path.join(cluster.folder.name, "n0")


def from_another_cluster(storage):
    with restartable.Nodes(1, [storage, "--cluster-id=staging"]) as staging, restartable.Nodes(1, [storage]) as cluster:
        a, donor = cluster.nodes[0], staging.nodes[0]
        restartable.write(a, KEYS, b"kept", replicas=0)
        call_in_database(a, "SET", "key", "kept")
        restartable.write(donor, KEYS * 3, b"foreign", replicas=0)
        restartable.flush(donor)
        call_in_database(donor, "SET", "key", "foreign")
        call_in_database(donor, "FLUSHDB")
        restartable.flush(donor, 1000)
        restartable.stop(donor)
        b = cluster.join(a, storage.format(directory=files_of(staging)))
        cluster.wait_member(b)
        for restarts in True, False:
            cluster.settle(KEYS, {b"kept"})
            assert (value := call_in_database(b, "GET", "key")) == b"kept", (value, restarts)
            if restarts:
                restartable.stop(b)
                voting.start(b)


def from_a_standalone_server():
    """After a crash, a standalone server continues with high versions."""
    with durable_nodes.Nodes(1) as cluster, durable_nodes.Nodes(1) as other:
        a, donor = cluster.nodes[0], other.nodes[0]
        options = a.options
        for nodes, node in (cluster, a), (other, donor):
            voting.stop(node)
            shutil.rmtree(nodes.data_dir(node))
            node.options = durable_nodes.without(node, "--peers", "--node", "--secret")
            voting.start(node)
        cluster.change(confirm=False)
        voting.power_off(donor)
        voting.start(donor)
        restartable.flush(donor)
        voting.stop(a, donor)
        a.options = options
        voting.start(a)
        cluster.wait_durable()
        cluster.join(a, "--data-dir=" + other.data_dir(donor))
        cluster.join(a)
        testlib.wait_for(lambda: all(node.votes() for node in cluster.nodes), "the first vote")
        cluster.expect_settled_and_warm()
        cluster.crash()
        voting.start(*cluster.nodes)
        cluster.expect_warm()


def after_a_mistyped_cluster_id():
    """Node a has forgotten its flush, so it must not confirm the older file of b."""
    with restartable.Nodes(2, [MEMORY_FILE, "--failover=off", "--recover-wait=2"]) as cluster:
        a, b = cluster.nodes
        restartable.write(a, KEYS, b"flushed")
        restartable.stop(b)
        restartable.flush(a)
        restartable.stop(a)
        a.options.append("--cluster-id=typo")
        voting.start(a)
        restartable.stop(a)
        a.options.pop()
        voting.start(a, b)
        cluster.settle(KEYS, {None})


def all_kinds():
    restartable.side_by_side(lambda story, *case: story(*case),
                             [(from_another_cluster, DATA_DIR), (from_another_cluster, MEMORY_FILE), (from_a_standalone_server,),
                              (after_a_mistyped_cluster_id,)])


if __name__ == "__main__":
    voting.run([all_kinds], __doc__)
