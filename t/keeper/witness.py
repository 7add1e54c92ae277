#!/usr/bin/python3
"""Two data nodes and a witness. Each of the three crashes, hangs, is partitioned and is restarted.

The other two keep accepting writes. No acknowledged value is lost, and no overwritten value is
served. Each node has a network namespace. In the short form, each fault hits one data node, and the
witness only crashes.
"""

import contextlib
import os
import signal
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testcluster
import testlib
import voting
from forms import sized

PORT = 11211
NUMBERS = (1, 2, 3)
WITNESS = 3


def write(node, value, wait):
    with node.connect() as c:
        assert {c.set(b"kept:" + key, value) for key in voting.KEYS} == {b"STORED\r\n"}
        if wait:
            reply = c.ask(b"wait 1 60000\r\n")
            assert reply == b"WAIT 1\r\n", reply


def assert_reads(nodes, value):
    for node in nodes:
        with node.connect() as c:
            assert {c.get(b"kept:" + key) for key in voting.KEYS} == {value}, "at node %d" % node.number


@contextlib.contextmanager
def crashes(node):
    voting.stop(node, how=signal.SIGKILL)
    yield
    node.start()


@contextlib.contextmanager
def restarts(node):
    voting.stop(node)
    assert node.process.returncode == 0, node.process.returncode
    yield
    node.start()


def hangs(node):
    return voting.paused(node.pid, voting.keeper_of(node))


@contextlib.contextmanager
def is_partitioned(node):
    node.lab.partition([node.number], [n for n in NUMBERS if n != node.number])
    yield
    node.lab.heal()


def wait_whole(nodes):
    voting.wait_stat(nodes, "voters_heard", 3)
    voting.wait_healthy(nodes)
    # A node may relay for a while after a partition. `wait` cannot confirm the writes on a link that is then replaced.
    voting.wait_stat(nodes, "relayed_peers", 0)
    voting.wait_healthy(nodes)
    voting.wait_stat(nodes, "due_us", 0)
    assert ["!" in entry for entry in voting.topology(nodes[0])[1]] == [False, False, True]


def survive(nodes, fault, victim):
    others = [node for node in nodes if node is not victim]
    before, during = (b"%s %s of %d" % (when, fault.__name__.encode(), victim.number) for when in (b"before", b"during"))
    write(others[-1], before, wait=True)
    with fault(victim):
        voting.wait_writable(others)
        assert_reads(others, before)
        write(others[-1], during, wait=victim.number == WITNESS)
    wait_whole(nodes)
    assert_reads(nodes, during)
    assert voting.own_stats(nodes[-1])["curr_items"] == "0"


def a_failover_fails_only_earlier_writers(nodes):
    """No request goes to the node while it hangs, so the witness keeps its link."""
    victim, witness = nodes[0], nodes[-1]
    with witness.connect() as earlier:
        assert {earlier.set(key, b"unconfirmed") for key in voting.KEYS} == {b"STORED\r\n"}
        with hangs(victim):
            testlib.wait_for(lambda: "~" in voting.topology(witness)[1][0], "a failover")
        wait_whole(nodes)
        write(witness, b"after the failback", wait=True)
        assert earlier.ask(b"wait 1 60000\r\n") == b"WAIT 0\r\n"


def main():
    arguments = testlib.arguments_of(__doc__)
    with testcluster.new_lab(len(NUMBERS), arguments.seed) as lab, \
            testcluster.Nodes(len(NUMBERS), voting.OPTIONS, {WITNESS: ["--witness"]}, lab=lab, ports=(PORT,), kill_at_end=True) as cluster:
        cluster.start_all()
        nodes = cluster.nodes
        testlib.wait_for(lambda: all("!" in voting.topology(node)[1][-1] for node in nodes), "a topology with a witness")
        wait_whole(nodes)
        if testlib.is_selected(a_failover_fails_only_earlier_writers, arguments):
            a_failover_fails_only_earlier_writers(nodes)
        for fault, some in ((crashes, nodes[::2]), (hangs, nodes[1:2]), (is_partitioned, nodes[:1]), (restarts, nodes[1:2])):
            for victim in sized(some, nodes) if testlib.is_selected(fault, arguments) else []:
                print("node %d %s" % (victim.number, fault.__name__), flush=True)
                survive(nodes, fault, victim)


if __name__ == "__main__":
    main()
