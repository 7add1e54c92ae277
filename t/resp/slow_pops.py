#!/usr/bin/python3
"""No timeout takes a job: a pop delivers it, leaves it, or is counted as undelivered."""

import contextlib
import os
import signal
import socket
import struct
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import durable_nodes  # noqa: E402
import preload  # noqa: E402
import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from disks import Disk  # noqa: E402
from forms import sized  # noqa: E402
from journaled import DATA_DIR  # noqa: E402
from pops import BLOCKING, KINDS, LIST, PLAIN, Pop, expect_no_loss  # noqa: E402
from resp import Error, Resp  # noqa: E402

QUEUE = ["--profile=redis", "--durable", "-m", "64"]

# Seconds after which any other write has failed.
CLUSTER_TIMEOUTS, SERVER_TIMEOUTS = 3.5, 7.5


def undelivered(*nodes):
    return sum(int(node.stats()["pops_undelivered"]) for node in nodes)


@contextlib.contextmanager
def hanging(cluster, nodes):
    with contextlib.ExitStack() as stack:
        for node in nodes:
            stack.enter_context(Disk(cluster.data_dir(node)).hanging())
        yield


def begin(pops):
    for pop in pops:
        pop.send()
    testlib.wait_for(lambda: any(pop.left() == 0 for pop in pops), "a pop to run")


def leave(pops):
    """Closes the connections of the pops that have run, every other one with a reset. Returns how many."""
    taken = [pop for pop in pops if pop.left() == 0]
    for pop in taken[::2]:
        pop.client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    for pop in taken:
        pop.client.close()
    return len(taken)


def expect_counted(nodes, count):
    testlib.wait_for(lambda: undelivered(*nodes) == count, lambda: "%d undelivered pops, not %d" % (count, undelivered(*nodes)))
    testlib.wait_for(lambda: count == 0 or any("undelivered pop" in node.output() for node in nodes), "a warning")


def a_server_outwaits_its_disk():
    with tempfile.TemporaryDirectory() as folder:
        disk = Disk(folder + "/data")
        with testlib.ringcached([*QUEUE, "-t", "1", disk.option]) as server, Resp(server.port) as writer:
            pops = [Pop(server.port, kind) for kind in KINDS]
            leaving = [Pop(server.port, kind) for kind in (PLAIN, PLAIN, BLOCKING, BLOCKING)]
            late = [Pop(server.port, kind) for kind in KINDS]
            with disk.hanging():
                begin(leaving + pops)
                writer.send("SET", "other", 1)
                time.sleep(SERVER_TIMEOUTS / 2)
                for pop in late:
                    pop.send()
                time.sleep(SERVER_TIMEOUTS / 2)
                assert not any(pop.finish() or pop.left() != 1 for pop in late), "a pop has run on a hung disk"
                assert isinstance(writer.read(), Error)
                count = leave(leaving)
            expect_no_loss(pops)
            expect_counted([server], count)


def outwait_disks(options, kinds):
    with durable_nodes.Nodes(3, options) as cluster:
        with testlib.sidecar_of(cluster, "--scripts") as sidecar:
            entries = [cluster.nodes[0], cluster.nodes[2], sidecar]
            pops = [Pop(node.port, kind) for kind in kinds for node in entries]
            leaving = [Pop(node.port, kind) for node in entries for kind in (PLAIN, PLAIN, BLOCKING, BLOCKING)]
            with hanging(cluster, cluster.nodes):
                begin(leaving + pops)
                time.sleep(CLUSTER_TIMEOUTS)
                count = leave(leaving)
            expect_no_loss(pops, cluster.settle)
            expect_counted([*cluster.nodes, sidecar], count)


def a_queue_outwaits_its_disks():
    outwait_disks(QUEUE, KINDS)


def a_ring_outwaits_its_disks():
    spread = [(*LIST, "MULTI;LPOP KEY;SET {other%d}KEY 1;EXEC" % n) for n in range(4)]
    outwait_disks(["--durable", "--scripts", "-m", "64"], spread + KINDS)


def outwait_drain(index):
    with durable_nodes.Nodes(3, QUEUE) as cluster:
        pops = [Pop(node.port, kind) for kind in KINDS for node in cluster.nodes]
        with hanging(cluster, [cluster.nodes[index]]):
            begin(pops)
            expect_no_loss(pops, lambda: voting.wait_writable(cluster.nodes))


def a_primary_is_drained():
    outwait_drain(0)


def a_replica_is_drained():
    outwait_drain(1)


def a_hung_primary_delivers_what_its_replica_has_confirmed():
    with durable_nodes.Nodes(3, QUEUE) as cluster:
        primary, replica, third = cluster.nodes
        pops = [Pop(primary.port, kind) for kind in (PLAIN, BLOCKING) * 4]
        with contextlib.ExitStack() as stack:
            with hanging(cluster, [replica]):
                begin(pops)
                # A pop that the pause interrupts is not confirmed. These round trips end each worker's turn.
                for pop in pops:
                    pop.left()
                stack.enter_context(voting.paused(primary.process.pid))
            restartable.wait_failover([replica, third], primary)
        expect_no_loss(pops, cluster.settle)


def stopping_all_nodes_takes_no_job():
    with restartable.Nodes(3, [*QUEUE, DATA_DIR]) as cluster:
        primary, replica, third = cluster.nodes
        voting.wait_writable(cluster.nodes)
        pops = [Pop(primary.port, kind) for kind in (PLAIN, BLOCKING)]
        voting.stop(third)
        voting.wait_stat([primary], "voters_heard", 2)
        primary.process.terminate()
        time.sleep(0.3)  # of the second for which it waits for a handover
        with voting.paused(replica.process.pid):
            for pop in pops:
                pop.send()
            primary.process.wait(testlib.PATIENCE)
        voting.stop(replica)
        voting.start(*cluster.nodes)
        cluster.settle()
        voting.wait_writable(cluster.nodes)
        assert (left := [pop.left() for pop in pops]) == [1, 1], left


def a_receipt_outlasts_an_outage():
    with durable_nodes.Nodes(3, QUEUE) as cluster:
        primary, replica, third = cluster.nodes
        large = "RPUSH KEY job" + (" " + "x" * 100000) * 12, "EXISTS KEY", "LPOP KEY 20"
        adding = *LIST, "MULTI;SET KEY:state 1;LPOP KEY;EXEC"
        pops = [Pop(third.port, kind) for kind in (large, adding, *(PLAIN, BLOCKING) * 4)]
        with hanging(cluster, [replica]):
            begin(pops)
            cluster.wait_logged()
            voting.power_off(primary, replica)
        time.sleep(sized(CLUSTER_TIMEOUTS, 65))
        voting.start(primary, replica)
        expect_no_loss(pops, cluster.settle)
        assert undelivered(third) == 0


def a_promoted_node_frees_its_receipts():
    with durable_nodes.Nodes(3, QUEUE) as cluster, Resp(cluster.nodes[1].port) as c:
        job = os.urandom(500000)
        assert c.call("RPUSH", "jobs", job) == 1 and c.call("RPOP", "jobs") == job
        voting.stop(cluster.nodes[0])
        testlib.wait_for(lambda: int(cluster.nodes[1].stats()["bytes"]) < len(job), "an empty receipt")
        assert c.call("RPUSH", "jobs", "next") == 1


def a_stop_is_logged():
    with durable_nodes.Nodes(3, QUEUE) as cluster:
        primary, replica, third = cluster.nodes
        pop = Pop(third.port, BLOCKING)
        with hanging(cluster, [primary, replica]):
            begin([pop])
            voting.stop(third)
            assert "1 undelivered pop," in third.output(), third.output()
            expect_counted([primary], 1)


def a_slow_copy_takes_no_job():
    # The option makes confirmations wait for the stand-in.
    with durable_nodes.Nodes(3, [*QUEUE, "--min-replicas=1", "--refill-rate=1"]) as cluster, Resp(cluster.nodes[2].port) as c:
        for count in range(100, 6001, 100):
            assert c.call("RPUSH", "jobs", *(os.urandom(1000) for _ in range(100))) == count
        voting.stop(cluster.nodes[0], how=signal.SIGKILL)
        restartable.wait_failover(cluster.nodes[1:], cluster.nodes[0])
        workers, replies = [Resp(node.port) for node in cluster.nodes[1:] * 10], []

        def delivered():
            for worker in workers:
                worker.send("BRPOP", "jobs", 1)
            replies.extend(worker.read() for worker in workers)
            return sum(isinstance(reply, list) for reply in replies)
        jobs = testlib.wait_for(delivered, "a job")
        assert c.call("LLEN", "jobs") == count - jobs, {reply for reply in replies if isinstance(reply, Error)}
        print("%d pops were refused during the copy" % (len(replies) - jobs))


def side_by_side(*stories):
    """The stories mostly wait."""
    def all_stories():
        restartable.side_by_side(lambda story: story(), [(story,) for story in stories])
    return [all_stories]


GATE = [a_server_outwaits_its_disk, a_queue_outwaits_its_disks, a_receipt_outlasts_an_outage, a_slow_copy_takes_no_job]
FULL = [*GATE, a_ring_outwaits_its_disks, a_primary_is_drained, a_replica_is_drained, a_stop_is_logged,
        a_hung_primary_delivers_what_its_replica_has_confirmed, stopping_all_nodes_takes_no_job, a_promoted_node_frees_its_receipts]

with preload.library("failing_disk"):
    voting.run(FULL if "--only" in sys.argv else sized(side_by_side(*GATE), FULL), __doc__)
