#!/usr/bin/python3
"""A node's keeper is killed or paused while its server keeps running."""

import os
import signal
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib
import voting
from forms import full_story

EX_SOFTWARE = 70


def assert_restartable(cluster, node):
    """The node exits with a status after which the systemd unit restarts it, and rejoins."""
    assert node.process.wait(testlib.PATIENCE) == EX_SOFTWARE
    with open(os.path.join(os.path.dirname(__file__), "..", "..", "contrib", "ringcached.service.in")) as f:
        unit = dict(line.strip().split("=", 1) for line in f if line.startswith("Restart"))
    assert unit["Restart"] == "on-failure" and str(EX_SOFTWARE) not in unit["RestartPreventExitStatus"].split()
    voting.wait_writable([other for other in cluster.nodes if other is not node])
    voting.start(node)
    voting.wait_healthy(cluster.nodes)


def keeper_is_killed(cluster, chance):
    node = chance.choice(cluster.nodes)
    os.kill(voting.keeper_of(node), signal.SIGKILL)
    assert_restartable(cluster, node)


def keeper_is_paused(cluster, chance):
    """The node forwards writes meanwhile, and gets its keys back without a restart."""
    node = chance.choice(cluster.nodes)
    with voting.paused(voting.keeper_of(node)):
        voting.wait_writable([node, *cluster.nodes])
        voting.wait_stat([node], "keeper_down", 1)
        testlib.wait_for(lambda: cluster.ringctl("status")["votes"]["heard"] == 2, "a status with two voters")
        last = b"%d" % cluster.nodes[-1].port
        with node.connect() as c:
            assert {c.get(key) for key in voting.KEYS} == {last}
    voting.wait_stat(cluster.nodes, "keeper_down", 0)
    voting.wait_stat(cluster.nodes, "voters_heard", 3)
    voting.wait_healthy(cluster.nodes)


@full_story
def keeper_stays_paused(cluster, chance):
    node = chance.choice(cluster.nodes)
    keeper = voting.keeper_of(node)
    with voting.paused(keeper):
        assert_restartable(cluster, node)
        assert voting.has_exited(keeper)


if __name__ == "__main__":
    testlib.tell([keeper_is_killed, keeper_is_paused, keeper_stays_paused], testlib.arguments_of(__doc__), lambda _: voting.Nodes(3))
