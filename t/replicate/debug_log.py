#!/usr/bin/python3
"""Replication and forwarding log their rare decisions at debug level, at a limited rate and without keys."""

import os
import signal
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from resp import Error, Resp  # noqa: E402

LINES_A_SECOND = 10
FAILURE = "forwarding: write fails: peer n1 cannot be reached"


def decisions(node):
    return [line for line in node.output().splitlines() if "replication with" in line or "forwarding:" in line]


def a_peer_fails_and_returns():
    # Without a failover, the writes go on failing.
    with restartable.Nodes(2, ["--failover=off", "--failover-wait=500"]) as cluster, Resp(cluster.nodes[0].port) as c:
        node, peer = cluster.nodes
        key = cluster.key_of(peer)
        assert decisions(node) == []
        assert c.call("CONFIG", "SET", "loglevel", "debug") == "OK"
        begun = time.monotonic()
        voting.stop(peer, how=signal.SIGKILL)
        assert all(isinstance(c.call("SET", key, 1), Error) for _ in range(100))
        seconds = time.monotonic() - begun
        voting.start(peer)
        for text in (FAILURE, "repeated debug lines are omitted", "replication with n1: resync requested: it has a new process",
                     "replication with n1: resync begins", "replication with n1: resync ends"):
            testlib.wait_for(lambda text=text: text in node.output(), text)
        assert node.output().count(FAILURE) <= LINES_A_SECOND * (seconds + 2)
        assert not any(key.decode() in line for line in decisions(node))
        print("\n".join(dict.fromkeys(decisions(node))))


if __name__ == "__main__":
    voting.run([a_peer_fails_and_returns], __doc__)
