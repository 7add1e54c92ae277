#!/usr/bin/env python3
"""`ringctl shutdown` stops all nodes in one epoch, and they come back with every acknowledged write."""

import contextlib
import itertools
import os
import shutil
import subprocess
import sys
import threading

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", name) for name in ("lib", "upgrade")]

import etcd  # noqa: E402
import journaled  # noqa: E402
import release  # noqa: E402
import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from forms import full_story  # noqa: E402
from restartable import KEYS, MEMORY_FILE  # noqa: E402


def command(cluster, *options):
    return [testlib.ringctl_path(), "-s", "127.0.0.1:%d" % cluster.nodes[0].port, *options, "shutdown"]


def expect_failure(cluster, status, text, *options):
    done = subprocess.run(command(cluster, *options), capture_output=True, text=True, timeout=testlib.PATIENCE, check=False)
    assert done.returncode == status and text in done.stderr + done.stdout, done


def shut_down(cluster):
    assert cluster.ringctl("shutdown")["nodes"] == [{"name": node.name, "state": "stopped"} for node in cluster.nodes]
    for node in cluster.nodes:
        assert node.wait() == 0, node.output()
        last_words = node.output().rpartition("pausing requests")[2]
        assert "epoch" not in last_words and "handed" not in last_words, last_words


def shut_down_under_load(cluster):
    """Returns the keys whose writes were acknowledged. No write waits for a replica."""
    stored, numbers = [], itertools.count()

    def write(node):
        with contextlib.suppress(OSError, EOFError), node.connect() as c:
            for _ in range(20000):
                key = b"load:%d" % next(numbers)
                if c.set(key, b"x") == b"STORED\r\n":
                    stored.append(key)
    threads = [threading.Thread(target=write, args=(node,)) for node in cluster.nodes]
    for thread in threads:
        thread.start()
    testlib.wait_for(lambda: len(stored) > 100, "writes")
    shut_down(cluster)
    for thread in threads:
        thread.join()
    return stored[-1000:]


def wait_overdue(node):
    testlib.wait_for(lambda: "still waiting for peer" in node.output(), "the end of --recover-wait")


def start_late(count, options=(), late=1, serves=False):
    with journaled.Nodes(count, options, wait=1) as cluster:
        cluster.change()
        stored = shut_down_under_load(cluster)
        voting.start(*cluster.nodes[late:])
        if serves:
            restartable.wait_failover(cluster.nodes[late:], *cluster.nodes[:late])
            cluster.expect_warm()
            cluster.change()
        else:
            wait_overdue(cluster.nodes[-1])
            assert restartable.read(cluster.nodes[-1], KEYS[:1]) == {restartable.ERROR: 1}
        voting.start(*cluster.nodes[:late])
        cluster.expect_settled_and_warm()
        cluster.settle(stored, {b"x"})


def late_nodes_and_refusals():
    restartable.side_by_side(lambda story, *case: story(*case),
                             [(start_late, 3, [], 1, True), (start_late, 2, ["--failover=off"]), (refusals_and_a_killed_ringctl_change_nothing,)])


@full_story
def nodes_of_other_clusters_are_late():
    restartable.side_by_side(start_late, [(3, ["--sync=always"], 1, True), (3, ["--journal=keys"], 1, True), (5, [], 2)])
    restartable.side_by_side(start_late, [(3, ["--failover=off"]), (3, ["--replicas=0"]), (2,)])


@full_story
def nodes_with_etcd_are_late():
    with etcd.Etcd() as coordinator:
        for count, late, serves in (3, 1, True), (3, 2, False), (2, 1, False):
            start_late(count, ["--authority=" + coordinator.authority("/%d-%d" % (count, late))], late, serves)


@full_story
def the_wait_outlasts_a_restart_and_can_be_ended():
    with journaled.Nodes(2, wait=1) as cluster:
        a, b = cluster.nodes
        cluster.change()
        shut_down(cluster)
        voting.start(a)
        restartable.stop(a)
        voting.start(a)
        wait_overdue(a)
        restartable.stop(a)
        voting.set_option(a, "--recover-wait", 0)
        voting.start(a)
        testlib.wait_for(lambda: "discarding all items" in a.output(), "the end of the wait")
        shutil.rmtree(cluster.data_dir(b))
        voting.start(b)
        cluster.settle(KEYS, {None})


@full_story
def memory_files_stay_valid():
    with etcd.Etcd() as coordinator:
        for options in [], ["--failover=off"], ["--authority=" + coordinator.authority()]:
            with restartable.Nodes(3, [MEMORY_FILE, *options]) as cluster:
                stored = shut_down_under_load(cluster)
                voting.start(*cluster.nodes)
                cluster.settle(stored, {b"x"})


def refusals_and_a_killed_ringctl_change_nothing():
    with restartable.Nodes(3) as cluster, testlib.Secret().file as wrong:
        a, b, c = cluster.nodes
        secret = "--secret=" + cluster.secret.name
        restartable.write(a, KEYS, b"x")
        expect_failure(cluster, 2, "requires --secret")
        expect_failure(cluster, 1, "no node was stopped", "--secret=" + wrong.name, "--force")
        expect_failure(cluster, 1, "neither --data-dir nor -e", secret)
        assert "pausing" not in a.output()
        # A node with a hung keeper never becomes quiet.
        with voting.paused(voting.keeper_of(c)), subprocess.Popen(command(cluster, secret, "--force")) as ringctl:
            testlib.wait_for(lambda: "pausing" in a.output() and "pausing" in b.output(), "the pause")
            ringctl.kill()
            voting.power_off(c)
        restartable.wait_failover([a, b], c)
        testlib.wait_for(lambda: restartable.read(a, KEYS) == {b"x": len(KEYS)}, "all items")
        expect_failure(cluster, 1, "node n2 is unreachable", secret)
        assert [node["state"] for node in cluster.ringctl("shutdown", "--force")["nodes"]] == ["stopped", "stopped", "unreachable"]
        assert a.wait() == b.wait() == 0
        voting.start(*cluster.nodes)


@full_story
def an_old_node_is_not_stopped():
    with restartable.Nodes(2, [MEMORY_FILE]) as cluster:
        new, old = cluster.nodes
        secret = "--secret=" + cluster.secret.name
        restartable.stop(old)
        old.program = os.path.join(release.programs("0.3.0"), "ringcached")
        voting.start(old)
        cluster.settle()
        expect_failure(cluster, 1, "node n1 runs a release before 0.4.0", secret)
        expect_failure(cluster, 1, "n0: stopped\nn1: running\n", secret, "--force")
        assert new.wait() == 0 and old.alive()


if __name__ == "__main__":
    voting.run([late_nodes_and_refusals, nodes_of_other_clusters_are_late, nodes_with_etcd_are_late,
                the_wait_outlasts_a_restart_and_can_be_ended, memory_files_stay_valid, an_old_node_is_not_stopped], __doc__)
