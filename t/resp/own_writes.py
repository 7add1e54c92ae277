"""t/resp/own_writes.py: what a client learns of its own writes while their primary stalls or fails: reads, WAIT and WAITAOF."""

import contextlib
import os
import select
import sys

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import testlib  # noqa: E402
import voting  # noqa: E402
from forms import full_story  # noqa: E402
from resp import Resp  # noqa: E402

PROFILE = ["--profile=redis"]
DURABLE = [*PROFILE, "--data-dir={directory}"]
STALL = 0.25  # seconds: a primary is silent after 0.1, and fails over after 0.8

# Each takes another path through the server. DEL changes nothing, as a repeated write often does.
WRITES = [[["SET", "k", "v"]], [["SET", "large", "v" * 200000]], [["INCR", "n"]], [["DEL", "absent"]], [["MSET", "a", 1, "b", 2]],
          [["MULTI"], ["SET", "k", "v"], ["EXEC"]]]
WAITS = [(["WAIT", 1], 0, 1), (["WAITAOF", 1, 1], [0, 0], [1, 1])]


def roles(cluster):
    """The primary, its replica, and any other node."""
    holders = [cluster.nodes[int(name[1:])] for name in cluster.holders(b"k")]
    return holders + [node for node in cluster.nodes if node not in holders]


def connect(node):
    return Resp(node.port, timeout=testlib.PATIENCE)


def wait_confirming(nodes):
    def confirms(node):
        with contextlib.suppress(EOFError, ConnectionError), connect(node) as c:
            return c.pipeline([["SET", "k", "v"], ["WAIT", 1, 100]]) == ["OK", 1]
    for node in nodes:
        testlib.wait_for(lambda: confirms(node), "a write with a replica")


def writers(nodes):
    """Clients of NODES with a write that no wait has confirmed."""
    clients = [(connect(node), write, wait) for node in nodes for write in WRITES for wait in WAITS]
    assert {c.call("SET", "k", "unconfirmed") for c, _, _ in clients} == {"OK"}
    return clients


def check_waits(clients):
    """Waits fail until the client writes again, and no longer."""
    for c, write, (wait, failure, success) in clients:
        replies = c.pipeline([[*wait, 200], ["GET", "k"], [*wait, 200], *write, [*wait, 20000]])
        assert [replies[0], replies[2], replies[-1]] == [failure, failure, success], (write[0][:2], wait, replies)
        c.close()


def check_reads(primary, *others):
    reads = [(connect(node), words) for node in others for words in (["GET", "count"], ["MGET", "count", "count"], ["GETRANGE", "count", 0, -1])]
    count = b"%d" % reads[0][0].call("INCR", "count")
    with primary.standing_still():
        for c, words in reads:
            c.send(*words)
        select.select([c.socket for c, _ in reads], [], [], STALL)
    assert [c.read() for c, _ in reads] == [count, [count, count], count] * len(others)
    assert {node.stats()["fallback_reads"] for node in others} == {"0"}


def a_stall_and_a_crash():
    with voting.Nodes(3, DURABLE, state=False) as cluster:
        primary, *others = roles(cluster)
        wait_confirming(others)
        check_reads(primary, *others)
        clients = writers(others)
        primary.kill()
        wait_confirming(others)
        check_waits(clients)


@full_story
def a_stop_and_a_failback():
    for options in DURABLE, [*DURABLE, "--no-durable"]:
        with voting.Nodes(3, options, state=False) as cluster:
            primary, *others = roles(cluster)
            early, late = writers(others), writers(others)
            for c, _, _ in late:
                assert c.pipeline([["WAIT", 1, 20000], ["SET", "k", "v"]]) == [1, "OK"]
            voting.stop(primary)
            wait_confirming(others)
            check_waits(early)
            voting.start(primary)
            voting.wait_healthy(cluster.nodes)
            wait_confirming(cluster.nodes)
            check_waits(late)


@full_story
def a_hang():
    """The links to the primary outlast the failover, and so do its own clients."""
    with voting.Nodes(3, DURABLE, state=False) as cluster:
        primary, *others = roles(cluster)
        wait_confirming(others)
        clients, own = writers(others), writers([primary])
        with voting.paused(primary.pid, voting.keeper_of(primary)):
            testlib.wait_for(lambda: all("~" in str(voting.topology(node)) for node in others), "the failover")
            wait_confirming(others)
            check_waits(clients)
        voting.wait_healthy(cluster.nodes)
        wait_confirming(cluster.nodes)
        check_waits(own)


@full_story
def waits_that_end_as_the_link_breaks():
    with voting.Nodes(3, DURABLE, state=False) as cluster:
        primary, *others = roles(cluster)
        wait_confirming(others)
        clients = [(connect(node), timeout) for node in others for timeout in range(1400, 1700, 5)]
        assert {c.call("SET", "k", "unconfirmed") for c, _ in clients} == {"OK"}
        with voting.paused(primary.pid, voting.keeper_of(primary)):
            for c, timeout in clients:
                c.send("WAIT", 1, timeout)
            replies = {c.read() for c, _ in clients}
            assert replies == {0}, replies
            wait_confirming(others)
            failed = [timeout for c, timeout in clients if c.pipeline([["SET", "k", "v"], ["WAIT", 1, 20000]]) != ["OK", 1]]
            assert not failed, failed


@full_story
def without_failover_reads_outlast_the_primary():
    with voting.Nodes(2, PROFILE, votes=False) as cluster:
        primary, replica = roles(cluster)
        wait_confirming([replica])
        check_reads(primary, replica)
        with primary.standing_still(), connect(replica) as c:
            assert c.call("GET", "k") == b"v"


voting.run([a_stall_and_a_crash, a_stop_and_a_failback, a_hang, waits_that_end_as_the_link_breaks,
            without_failover_reads_outlast_the_primary], __doc__)
