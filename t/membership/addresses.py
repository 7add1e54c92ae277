#!/usr/bin/python3
"""Named nodes restart at new addresses, with a new --peers."""

import os
import signal
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib
import voting
from forms import full_story


def restart_at(cluster, ports, how=signal.SIGTERM):
    """PORTS has the new ports of each node that moves. The other nodes keep running with the old --peers."""
    nodes = [cluster.nodes[i] for i in ports]
    voting.stop(*nodes, how=how)
    for i, pair in ports.items():
        cluster.move(i, pair)
    for node in nodes:
        voting.set_option(node, "--peers", cluster.peers())
    voting.start(*nodes)

    def addresses():
        return {",".join(entry.split("*")[0] for entry in voting.topology(node)[1]) for node in cluster.nodes}
    testlib.wait_for(lambda: addresses() == {cluster.peers()}, lambda: "%s, not %s" % (cluster.peers(), addresses()))
    voting.wait_healthy(cluster.nodes)


def new_ports(*numbers):
    return {i: testlib.free_ports(2) for i in numbers}


def all_nodes_move():
    with voting.Nodes(3) as cluster:
        restart_at(cluster, new_ports(0, 1, 2))
        voting.stop(cluster.nodes[0], how=signal.SIGKILL)
        voting.wait_writable(cluster.nodes[1:])


@full_story
def a_majority_moves():
    with voting.Nodes(3) as cluster:
        restart_at(cluster, new_ports(0, 2), how=signal.SIGKILL)


@full_story
def nodes_swap_addresses():
    with voting.Nodes(3) as cluster:
        restart_at(cluster, {i: cluster.ports[(i + 1) % 3] for i in range(3)}, how=signal.SIGKILL)


@full_story
def one_node_moves_without_a_state_directory():
    with voting.Nodes(3, state=False) as cluster:
        restart_at(cluster, new_ports(1))


def two_nodes_without_voters_move():
    """The operator's change of a weight makes them save a topology."""
    with voting.Nodes(2, votes=False) as cluster:
        cluster.ringctl("nodes", "set", cluster.entry(0) + "*2," + cluster.entry(1))
        testlib.wait_for(lambda: all(os.listdir(cluster.directory_of(i)) for i in cluster.numbers), "saved topologies")
        restart_at(cluster, new_ports(0, 1))
        assert "*2#" in voting.topology(cluster.nodes[1])[1][0]


if __name__ == "__main__":
    voting.run([all_nodes_move, a_majority_moves, nodes_swap_addresses, one_node_moves_without_a_state_directory, two_nodes_without_voters_move], __doc__)
