#!/usr/bin/python3
"""Two nodes cannot reach each other, and both reach the third. Every node keeps serving every key, and
the topology stays as it is.

    partial_partition.py [--only NAME]
"""

import os
import re
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib
import votinglab
from forms import full_story, sized

KEYS = [b"key:%d" % n for n in range(90)]


def relayed_peers(nodes):
    stats = nodes.stats(3, "cluster")
    return sum(int(value) for name, value in stats.items() if name.endswith(":relayed_peers"))


def every_node_serves(nodes, turn):
    """What is written through one node is read through the next, without an error."""
    for n in nodes.numbers:
        value = b"%d.%d" % (turn, n)
        replies = set(nodes.replies(n, KEYS, value).values())
        assert replies == {b"STORED\r\n"}, "writes through node %d: %s" % (n, replies)
        found = set(nodes.read(n % 3 + 1, KEYS).values())
        assert found == {value}, "reads after writing %s: %s" % (value, found)


def serves_until(nodes, condition, what):
    turns = iter(range(1 << 30))
    testlib.wait_for(lambda: every_node_serves(nodes, next(turns)) or condition(), what)


def is_relayed(nodes):
    """The link between nodes 1 and 2 is dead."""
    testlib.wait_for(lambda: all(nodes.write(n, KEYS, b"new") == KEYS for n in nodes.numbers), "writes through every node")
    serves_until(nodes, lambda: relayed_peers(nodes) > 0, "a relay")
    large = {b"large:%d" % n: b"%d" % n * 400000 for n in range(4)}
    for n in 1, 2:
        with nodes.connect(n) as c:
            assert all(c.set(key, value) == b"STORED\r\n" and c.get(key) == value for key, value in large.items())


def silent_link(nodes, chance):
    nodes.fill(KEYS, b"old")
    epoch = nodes.topology(3)[0]
    nodes.lab.partition([1], [2])
    is_relayed(nodes)
    until = time.monotonic() + sized(2, 4)
    serves_until(nodes, lambda: time.monotonic() > until, "a quiet period")
    nodes.lab.heal()
    serves_until(nodes, lambda: relayed_peers(nodes) == 0, "a direct link")
    assert nodes.topology(3) == (epoch, [])


def waited_writes_survive_a_cut_in_one_direction(nodes, chance):
    nodes.fill(KEYS, b"old")
    nodes.lab.cut(1, 2)
    for n in nodes.numbers:
        def replicated(n=n):
            with nodes.connect(n) as c:
                return all(c.set(key, b"new") == b"STORED\r\n" for key in KEYS) and c.ask(b"wait 1 5000\r\n") == b"WAIT 1\r\n"
        testlib.wait_for(replicated, "replicated writes through node %d" % n)
    assert all(set(nodes.read(n, KEYS).values()) == {b"new"} for n in nodes.numbers)


@full_story
def connections_fail_at_once_without_failover(nodes, chance):
    """Node 1 has no route to node 2. The relay needs no voters."""
    nodes.fill(KEYS, b"old")
    subprocess.run(["ip", "-n", nodes.lab.name(1), "route", "add", "unreachable", nodes.lab.address(2)], check=True)
    testlib.wait_for(lambda: all(nodes.write(n, KEYS, b"new") == KEYS for n in nodes.numbers), "writes through every node")
    every_node_serves(nodes, 0)
    assert nodes.topology(3) == (1, []) and relayed_peers(nodes) > 0


@full_story
def only_the_workers_links(nodes, chance):
    """The keepers of nodes 1 and 2 keep their connections. All other packets between the two are lost."""
    nodes.fill(KEYS, b"old")
    listed = subprocess.run(["ip", "netns", "exec", nodes.lab.name(1), "ss", "-Htnp", "dst", nodes.lab.address(2)],
                            capture_output=True, text=True, check=True).stdout
    ports = {int(port) for line in listed.splitlines() if '"keeper"' in line for port in re.findall(r"\d:(\d+)", line)}
    ports.discard(votinglab.PEER_PORT)
    assert ports, listed
    for source, target in (1, 2), (2, 1):
        nodes.lab.rule(source, target, drop=1.0, spare=sorted(ports))
    is_relayed(nodes)


@full_story
def relay_with_peer_tls(nodes, chance):
    nodes.fill(KEYS, b"old")
    nodes.lab.partition([1], [2])
    is_relayed(nodes)


OPTIONS = {
    relay_with_peer_tls: [*testlib.tls_options()[1:], "--peer-tls=require"],
    silent_link: [],
    only_the_workers_links: [],
    waited_writes_survive_a_cut_in_one_direction: [],
    connections_fail_at_once_without_failover: ["--failover=off"],
}

if __name__ == "__main__":
    testlib.tell(list(OPTIONS), testlib.arguments_of(__doc__), lambda story: votinglab.cluster(OPTIONS[story]))
