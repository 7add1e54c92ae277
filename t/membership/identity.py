#!/usr/bin/env python3
"""A durable node stays away from a cluster with another identity, and its advice recovers all items."""

import contextlib
import os
import shutil
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import journaled  # noqa: E402
import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from durable_nodes import DURABLE, EX_CONFIG  # noqa: E402
from etcd import Etcd, text64  # noqa: E402
from forms import full_story  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402
from volumes import Nodes, identity_of  # noqa: E402

ADVICE = "stop all nodes, mount every node's own data directory"
INTERIM = [b"interim:%d" % n for n in range(30)]


def ringctl(cluster, node, *arguments):
    return run_ringctl(*arguments, at="%s:%d" % (node.host, node.port), secret=cluster.secret, status=None)


def write_interim(node):
    """The flush must not reach the real items."""
    requests = [b"flush_all\r\n", *restartable.sets(INTERIM, b"interim")]
    journaled.acknowledge(node, requests, {b"OK\r\n", b"STORED\r\n"})


def restore_interim(cluster):
    cluster.expect_settled_and_warm()
    for node in cluster.nodes:
        cluster.ringctl("restore", "--force", cluster.interim_dir(node))
    restartable.expect(cluster.nodes, INTERIM, {b"interim"})
    cluster.expect_warm()


def delete_votes(cluster):
    for path in Path(cluster.folder.name).rglob("voter-*"):
        path.unlink()


def mount_in_turn(steps, options=(DURABLE,), own_options=None):
    """The operator reads the advice after so many STEPS of a rolling restart."""
    with Nodes(3, options, own_options=own_options) as cluster:
        a, b, c = cluster.nodes
        cluster.wait_durable()
        real = cluster.identity()
        assert cluster.ringctl("status")["cluster_identity"] == real
        assert "identity " + real in ringctl(cluster, a, "status", "--verbose").stdout
        cluster.crash()
        interim = cluster.start_unmounted()
        assert interim != real
        write_interim(a)
        voting.stop(a)
        cluster.mount(a)
        cluster.expect_refusal(a.options, real, interim, ADVICE, "ringctl restore --force")
        if steps > 1:
            voting.stop(b)
            cluster.mount(b)
            voting.start(b)
            b.wait_output(ADVICE)
            assert (identity_of(b), identity_of(c)) == (real, interim)
            done = ringctl(cluster, c, "promote", "--yes", a.name)
            assert done.returncode == 1 and "identity" in done.stderr, done
        if steps > 2:
            voting.stop(c)
            cluster.mount(c)
            voting.start(c)
            cluster.expect_warm()
        voting.stop(*cluster.running())
        cluster.mount(*cluster.nodes[steps:])
        voting.start(*cluster.nodes)
        cluster.expect_recovery(real)
        restore_interim(cluster)


def a_stray_starts_first():
    """Its cluster has crashed right after its first start. The stray exits, and its disk is replaced."""
    with Nodes(3) as cluster:
        a, b, c = cluster.nodes
        real = cluster.identity()
        cluster.crash()
        cluster.start_unmounted()
        voting.power_off(*cluster.nodes)
        cluster.mount(a, b)
        for node in c, a, b:
            voting.start(node)
        assert c.wait() == EX_CONFIG and "own data directory or an empty one" in c.output(), c.output()
        shutil.rmtree(cluster.data_dir(c))
        voting.start(c)
        cluster.expect_recovery(real)


def with_state_dir():
    """The interim cluster leaves its votes behind. The identity outlives the loss of all votes."""
    with Nodes(3, [DURABLE, restartable.STATE_DIR]) as cluster:
        real = cluster.identity()
        cluster.crash()
        delete_votes(cluster)
        interim = cluster.start_unmounted()
        voting.stop(*cluster.nodes)
        cluster.mount(*cluster.nodes)
        cluster.expect_refusal(cluster.nodes[0].options, real, interim, ADVICE, "delete the files voter-*")
        delete_votes(cluster)
        voting.start(*cluster.nodes)
        cluster.expect_recovery(real)


def one_of_each_kind():
    restartable.side_by_side(lambda story, *more: story(*more), [(mount_in_turn, 2), (a_stray_starts_first,), (with_state_dir,)])


@full_story
def every_step_and_profile():
    profile = ["--profile=redis", "--protocol=auto"]
    restartable.side_by_side(mount_in_turn, [(1,), (3,), (1, profile), (3, [*profile, DURABLE]), (2, [DURABLE], {2: ["--witness"]})])


def shut_down(cluster):
    cluster.ringctl("shutdown")
    assert not any(node.wait() for node in cluster.nodes)


def votes_survive(has_etcd):
    """Empty nodes that still find the cluster's map wait for their volumes."""
    with Etcd(1) if has_etcd else contextlib.nullcontext() as etcd, \
            Nodes(3, [DURABLE, "--authority=" + etcd.authority() if has_etcd else restartable.STATE_DIR]) as cluster:
        real = cluster.identity()
        shut_down(cluster)
        assert cluster.start_unmounted() == real
        cluster.let_timers_expire()
        for node in cluster.nodes:
            voting.stop(node)
            cluster.mount(node)
            voting.start(node)
        # Two volumes have all items, so the last node may have caught up and served without its own.
        cluster.expect_warm()
        cluster.expect_recovery(real, outdated=[node] if "the journal is outdated" in node.output() else [])


def etcd_was_empty_too(count):
    def delete_map():
        assert etcd.members[0].ask("/v3/kv/deleterange", {"key": text64("/test/map")})["deleted"] == "1"

    with Etcd(1) as etcd, Nodes(count, [DURABLE, "--authority=" + etcd.authority("/test")]) as cluster:
        a, *others = cluster.nodes
        real = cluster.identity()
        shut_down(cluster)
        delete_map()
        interim = cluster.start_unmounted()
        write_interim(a)
        voting.stop(a)
        cluster.mount(a)
        cluster.expect_refusal(a.options, real, interim, ADVICE, "delete the key `map`")
        voting.stop(*others)
        cluster.mount(*others)
        next(Path(cluster.data_dir(a)).glob("voter-*")).unlink()
        voting.start(a)
        a.wait_output("holds another cluster's topology")
        voting.stop(a)
        delete_map()
        voting.start(*cluster.nodes)
        cluster.expect_recovery(real)


@full_story
def other_places_for_votes():
    restartable.side_by_side(lambda story, case: story(case),
                             [(votes_survive, False), (votes_survive, True), (etcd_was_empty_too, 2), (etcd_was_empty_too, 3)])


def the_real_node_starts_first():
    with Nodes(3) as cluster:
        a, b, c = cluster.nodes
        real = cluster.identity()
        shut_down(cluster)
        cluster.start_unmounted()
        write_interim(a)
        shut_down(cluster)
        cluster.mount(a)
        for node in cluster.nodes:
            voting.start(node)
        assert a.wait() == EX_CONFIG and ADVICE in a.output(), a.output()
        voting.stop(b, c)
        cluster.mount(b, c)
        voting.start(*cluster.nodes)
        cluster.expect_recovery(real)


def a_promoted_node_outlasts_strays():
    with Nodes(3, [DURABLE, "--replicas=2"]) as cluster:
        a, b, c = cluster.nodes
        real = cluster.identity()
        cluster.crash()
        cluster.start_unmounted()
        cluster.crash()
        cluster.mount(a)
        voting.start(a)
        cluster.ringctl("promote", "--yes", b.name, c.name)
        cluster.trust_users(a)
        voting.start(b, c)
        for node in b, c:
            node.wait_output("another identity")
        voting.stop(b, c)
        assert a.alive()
        cluster.expect_warm()
        assert cluster.identity() == real


def the_first_node_starts_unmounted(takes_writes):
    """Its --peers lists only itself, so it becomes a cluster of its own."""
    with Nodes(1) as cluster:
        a, real = cluster.nodes[0], cluster.identity()
        b, c = cluster.join(a), cluster.join(a)
        testlib.wait_for(lambda: all(node.votes() for node in cluster.nodes), "the first vote")
        cluster.wait_steady()
        assert cluster.identity() == real
        cluster.crash()
        cluster.unmount(a)
        voting.start(a)
        cluster.wait_durable()
        assert cluster.identity() != real
        if takes_writes:
            write_interim(a)
        voting.start(b, c)
        if takes_writes:
            assert a.wait() == EX_CONFIG and real in a.output(), a.output()
            cluster.mount(a)
            voting.start(a)
        testlib.wait_for(a.votes, "the first node to rejoin")
        cluster.expect_all()
        assert cluster.identity() == real


@full_story
def other_orders():
    restartable.side_by_side(lambda story, *more: story(*more), [
        (the_real_node_starts_first,), (a_promoted_node_outlasts_strays,),
        (the_first_node_starts_unmounted, False), (the_first_node_starts_unmounted, True)])


if __name__ == "__main__":
    voting.run([one_of_each_kind, every_step_and_profile, other_places_for_votes, other_orders], __doc__)
