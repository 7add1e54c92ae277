#!/usr/bin/python3
"""No read of a cached copy is stale while sidecars and nodes fail. t/long/hot_keys.py has more faults, in random order."""

import os
import signal
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import near_cluster
import near_faults as faults
import testlib
from forms import sized

SCRIPT = (faults.flush_prefixes, faults.kill_sidecar, faults.drain_node, faults.kill_node_unseen, faults.pause_sidecar,
          faults.partition_sidecar, faults.partition_node)
SHORT_SCRIPT = (faults.partition_node,)  # unheard_changes has a flush, a crash and a partitioned sidecar
KEY = b"key"


def repeat(c, request, reply):
    testlib.wait_for_reply(lambda: c.ask(request), reply, request)


def store(c, value):
    repeat(c, b"ms %s %d\r\n%s\r\n" % (KEY, len(value), value), b"HD\r\n")


def unheard_changes(arguments):
    """A sidecar hears nothing just after a local hit. Each change must outlast its read lease. Without load, there is time to see that."""
    def overwrite(c):
        store(c, b"new")

    def overwrite_with_late_leases(c):
        overwrite(c)

    def flush_all(c):
        repeat(c, b"flush_all\r\n", b"OK\r\n")

    def flush_prefix(c):
        repeat(c, b"flush_prefix %s\r\n" % KEY, b"OK\r\n")

    def crash(c):
        cluster.signal(primary, signal.SIGKILL)
        testlib.wait_for(lambda: "~" in c.stats("node")["topology"], "the failover")
        overwrite(c)

    changes = (overwrite, overwrite_with_late_leases, flush_all, flush_prefix, crash)
    with near_cluster.running(3, len(changes), arguments.seed) as cluster:
        primary, replica = cluster.placement(KEY)
        for change, sidecar in zip(changes, cluster.sidecars):
            with cluster.connect(replica, testlib.PATIENCE) as writer, cluster.connect(sidecar, testlib.PATIENCE) as reader:
                assert reader.ask(b"read_from primary\r\n") == b"OK\r\n"
                store(writer, b"old")
                cluster.lab.rule(None, sidecar, delay=30 if change is overwrite_with_late_leases else 0)
                testlib.wait_for(lambda: reader.get(KEY) == b"old" and reader.stats("near")["hits"] != "0", "a local hit")
                cluster.lab.cut(None, sidecar)
                change(writer)
                reader.send(b"mg %s v\r\nmn\r\n" % KEY)
                cluster.lab.heal()
                reply = reader.until(b"MN\r\n")
                assert reply.startswith((b"VA 3\r\nnew\r\n", b"EN\r\n", b"SERVER_ERROR")), "after %s: %r" % (change.__name__, reply)


def lose_etcd(trial):
    """The nodes give each other leases meanwhile, so cached copies are still served."""
    *others, coordinator = trial.cluster.machines
    trial.lab.partition([coordinator], others)
    time.sleep(3 * near_cluster.LEASE)
    trial.node()
    trial.load.await_writes()
    trial.lab.heal()


def histories(arguments):
    # On a busy machine, the clients cannot reach the default rate.
    with near_cluster.running(3, 5, arguments.seed, ["--hot-keys-rate=1"]) as cluster:
        trial = faults.Trial(cluster, arguments.chance)
        for fault in sized(SHORT_SCRIPT, SCRIPT) + (faults.kill_machine, lose_etcd) * near_cluster.WITH_ETCD:
            trial.play(fault)
        print(trial.summary())


def main():
    arguments = testlib.arguments_of(__doc__)
    for story in (unheard_changes, histories):
        if testlib.is_selected(story, arguments):
            story(arguments)


main()
