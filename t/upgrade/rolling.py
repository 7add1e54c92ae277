#!/usr/bin/python3
"""A cluster of release 0.1.0 becomes one of today's, node by node, and goes back, while clients read, write and count: those of living nodes notice nothing.

    rolling.py [--rounds N] [--seed N]

A node of 0.1.0 does not have others own its keys when it ends, and while one is listed, no node does. So `ringctl failover` takes the keys of a node
before that is told to end, and returns them when the next one has its items: that is what can be asked of an operator, and all that it takes.
By SIGUSR1 the nodes of 0.1.0 end gracefully: what they have been asked for they answer, though their clients' connections end.

A node of 0.1.0 that gains keys refuses the last writes of their previous primary if it hears of the change first, also among nodes of 0.1.0 alone.
It counts these writes, so each stale value must match one of them.
"""

import os
import re
import signal
import sys
import time

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), name) for name in ("", "../membership")]

import growing  # noqa: E402
import release  # noqa: E402
import restartable  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402
from testlib import Cluster, arguments_of, ringcached_path, wait_for  # noqa: E402

# A node of 0.1.0 that ends gracefully may wait for others in vain, for twice the time of --peer-timeout.
OPTIONS = ["-t", "2", "-m", "64", "--replicas=1", "--peer-timeout=2000"]
OLD = "a node runs version 0.1.0"
ITEMS = 5000
STALE = re.compile(r" is b'\d+' (and not|after) ")


def ringctl(cluster, *arguments):
    """Asks the nodes that are up."""
    servers = ",".join("127.0.0.1:%d" % node.port for node in cluster.nodes if node.port not in growing.Client.restarting)
    begun = time.monotonic()
    output = run_ringctl(*arguments, at=servers, secret=cluster.secret, timeout=None).output
    print("%.3f: ringctl %s took %.1f s\n%s" % (begun, " ".join(arguments), time.monotonic() - begun, output), end="", flush=True)
    return output


def fill(cluster):
    """Checks each reply: if a node stalls, 0.1.0 drops noreply writes, and `wait` does not report that."""
    for number, node in enumerate(cluster.nodes):
        restartable.write(node, [b"item:%d" % n for n in range(number, ITEMS, len(cluster.nodes))], b"v" * 100)
    counts = growing.items_of(cluster)
    assert sum(counts) == 2 * ITEMS, "items are missing before the first failover: %s" % counts


def refused_by(nodes):
    return sum(int(count) for node in nodes for name, count in node.stats("replication").items() if name.endswith(":refused"))


def move_keys(cluster, gainers, *arguments):
    """Returns how many writes the nodes of 0.1.0 among GAINERS have refused meanwhile."""
    old = [node for node in gainers if node.program != ringcached_path()]
    before = refused_by(old)
    ringctl(cluster, "failover", *arguments)
    return refused_by(old) - before


def replace(cluster, number, program):
    """Ends a node and starts PROGRAM in its place. Returns the number of refused writes."""
    node, name = cluster.nodes[number], "n%d" % number
    refused = move_keys(cluster, [other for other in cluster.nodes if other is not node], name)
    with growing.restarting(node):
        assert node.stop(signal.SIGUSR1) == 0, node.output()
        node.program = program
        node.start()
        # A cluster of 0.1.0 does not say by itself when the node has its items, so `failover --back` could not wait for them.
        ringctl(cluster, "wait")
        refused += move_keys(cluster, [node], "--back", name)
    ringctl(cluster, "wait")
    return refused


def check_replies(clients, refused):
    """A client finds a stale value when it next uses the key."""
    goals = [c.counted + (20 * growing.COUNTERS if refused else 0) for c in clients]
    wait_for(lambda: all(c.counted >= goal or not c.is_alive() for c, goal in zip(clients, goals)), "the clients to use every key")
    wrong = [c.wrong.pop(0) for c in clients for _ in range(len(c.wrong))]
    assert len(wrong) <= refused and all(STALE.search(text) for text in wrong), (refused, wrong[:10])
    if refused:
        print("0.1.0 refused %d writes, and %d values were stale" % (refused, len(wrong)))


def main():
    arguments = arguments_of(__doc__, rounds=1)
    old = release.server("0.1.0")
    growing.ITEMS = ITEMS
    with Cluster(3, OPTIONS, arguments.seed, program=old) as cluster:
        fill(cluster)
        clients = growing.clients_at(cluster.nodes, arguments.chance)
        for _ in range(arguments.rounds):
            for program in (ringcached_path(), old):
                for number in range(3):
                    check_replies(clients, replace(cluster, number, program))
                    mixed = any(node.program == old for node in cluster.nodes)
                    assert (OLD in ringctl(cluster, "status")) == mixed
                if program != old:
                    wait_for(lambda: all(node.votes() for node in cluster.nodes), "nodes of today that vote")
        for c in clients:
            c.end()
        print("%d requests, %d increments, the slowest took %.0f ms; %d connections ended with their nodes" % (
            sum(c.requests for c in clients), sum(c.counted for c in clients), 1000 * max(c.slowest for c in clients), sum(c.moved for c in clients)))


if __name__ == "__main__":
    main()
