#!/usr/bin/python3
"""Up to three nodes of five are killed or stand still, for moments of chance, and others stand in for them. No item is missed, and none is old.

    absences.py [--rounds N] [--keys N] [--zones ZONE_OF_EACH_NODE] [--seed N]

Of three holders two may be lost at any time. The third node is lost when all items have three copies again without the first two.
"""

import collections
import os
import signal
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib

OPTIONS = ["-m", "64", "-t", "2", "--replicas=2", "--replace-after=1"]
MOMENTS = (0, 0.05, 0.3, 0.6, 1.2, 2.0)  # seconds: less and more than the others wait


def write(node, keys, value):
    with node.connect() as c:
        c.send(b"".join(b"set %s 0 0 %d\r\n%s\r\n" % (key, len(value), value) for key in keys))
        assert all(c.line() == b"STORED\r\n" for _ in keys)
        assert c.ask(b"wait 2 60000\r\n") == b"WAIT 2\r\n"


def check(nodes, wanted):
    """Each of NODES answers for all items, with the last value."""
    keys = list(wanted)
    for node in nodes:
        found = {}
        with node.connect() as c:
            for at in range(0, len(keys), 100):
                c.send(b"get %s\r\n" % b" ".join(keys[at:at + 100]))
                while (head := c.line()) != b"END\r\n":
                    assert head.startswith(b"VALUE "), head
                    found[head.split()[1]] = c.exactly(int(head.split()[3]) + 2)[:-2]
        wrong = [key for key in keys if found.get(key) != wanted[key]]
        assert not wrong, "node %s: %d wrong items, first %r: %r and not %r" % (
            node.port, len(wrong), wrong[0], found.get(wrong[0]), wanted[wrong[0]])


def are_whole(nodes, marks):
    """Whether NODES have each item three times by one list, with so many MARKS, and need not compare what they hold."""
    held, lists = {}, set()
    for node in nodes:
        figures = node.stats("cluster")
        lists.add(figures.get("full_topology", figures["topology"]))
        with node.connect() as c:
            for key in c.metadump():
                held[key] = held.get(key, 0) + 1
            compared = c.stats("replication")
        if any(compared[name] != compared["epoch"] for name in compared if name.endswith(":compared")
               and int(compared[name.replace("compared", "links")]) > 0):
            return False
    return set(held.values()) == {3} and len(lists) == 1 and (lists.pop().count("+"), "~" in figures["topology"]) == (marks, False)


def wait_whole(nodes, marks):
    def describe():
        held = collections.Counter()
        for node in nodes:
            with node.connect() as c:
                held.update(c.metadump().keys())
        views = [{name: value for name, value in node.stats("cluster").items() if name == "topology" or name.endswith(":due_us")}
                 for node in nodes]
        return "three copies at %d nodes; items by copies: %s; %s" % (len(nodes), dict(collections.Counter(held.values())), views)
    testlib.wait_for(lambda: are_whole(nodes, marks), describe)


def lose(cluster, chance, wanted, most):
    """Some nodes go, one after the other, and come back in any order. Returns what happened to whom."""
    living, lost = list(cluster.nodes), []
    for number in range(chance.choice((1, 2, 2, most))):
        if number == 2:
            wait_whole(living, 2)
        node = living.pop(chance.randrange(len(living)))
        stands = chance.random() < 0.5
        lost.append((node, stands))
        if stands:
            os.kill(node.pid, signal.SIGSTOP)
        else:
            node.kill()
        time.sleep(chance.choice(MOMENTS))
        check(living, wanted)
    for node, stands in chance.sample(lost, len(lost)):
        if stands:
            os.kill(node.pid, signal.SIGCONT)
        else:
            node.launch()
        time.sleep(chance.choice(MOMENTS[:3]))
    return ["%d %s" % (cluster.nodes.index(node), "stood" if stands else "died") for node, stands in lost]


def run(arguments, options, most):
    """Loses up to MOST nodes at a time."""
    chance = arguments.chance
    wanted = {b"key:%d" % n: b"" for n in range(arguments.keys)}
    with testlib.Cluster(5, options, arguments.seed, zones=arguments.zones or chance.choice((None, "aabbc"))) as cluster:
        for number in range(arguments.rounds):
            keys = chance.sample(list(wanted), len(wanted) // (1 if number == 0 else 3))
            wanted.update(dict.fromkeys(keys, b"%d" % number))
            write(chance.choice(cluster.nodes), keys, b"%d" % number)
            happened = lose(cluster, chance, wanted, most)
            cluster.wait()
            check(cluster.nodes, wanted)
            wait_whole(cluster.nodes, 0)
            check(cluster.nodes, wanted)
            print("%s: epoch %s" % (", ".join(happened), cluster.nodes[0].stats("cluster")["epoch"]), flush=True)


def main():
    arguments = testlib.arguments_of(__doc__, rounds=4, keys=2000, zones="")
    run(arguments, OPTIONS, 2)
    # With three of five nodes down, the rest could not vote.
    run(arguments, [*OPTIONS, "--failover=off"], 3)


if __name__ == "__main__":
    main()
