#!/usr/bin/env python3
"""A durable cluster keeps all items through stops in any order, late starts and the loss of one disk."""

import os
import shutil
import sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", name) for name in ("lib", "upgrade")]

import netlab  # noqa: E402
import release  # noqa: E402
import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from durable_nodes import DURABLE, Nodes, is_durable, without  # noqa: E402
from etcd import Etcd  # noqa: E402
from forms import full_story  # noqa: E402


def stop_in_turn(cluster, late):
    with cluster.other_writes():
        for node in cluster.nodes:
            voting.stop(node)
        voting.start(*(node for node in cluster.nodes if node is not late))
        cluster.let_timers_expire()
        voting.start(late)
    cluster.expect_all()


def the_last_is_late():
    with Nodes(3) as cluster:
        stop_in_turn(cluster, cluster.nodes[2])


def two_and_a_witness():
    with Nodes(3, own_options={2: ["--witness"]}) as cluster:
        stop_in_turn(cluster, cluster.nodes[1])


@full_story
def two_and_etcd():
    with Etcd(1) as etcd, Nodes(2, [DURABLE, "--authority=" + etcd.authority()]) as cluster:
        stop_in_turn(cluster, cluster.nodes[1])


def two_of_five_are_down():
    with Nodes(5) as cluster:
        with cluster.other_writes():
            voting.power_off(*cluster.nodes[3:])
            cluster.let_timers_expire()
            voting.start(*cluster.nodes[3:])
        cluster.expect_all()


@full_story
def two_of_five_are_cut_off():
    if reason := netlab.skip_reason():
        testlib.skip(reason)
    with netlab.Lab(5) as lab, Nodes(5, lab=lab) as cluster:
        with cluster.other_writes():
            lab.partition([1, 2, 3], [4, 5])
            cluster.let_timers_expire()
            lab.heal()
        cluster.expect_all()


def wipe(cluster, node):
    shutil.rmtree(cluster.data_dir(node))


def lose_disk(fault, starts_first=False):
    with Nodes(3) as cluster:
        a, b, c = cluster.nodes
        cluster.copy(a)
        cluster.change()
        cluster.wait_steady()
        cluster.crash()
        fault(cluster, a)
        if starts_first:
            voting.start(a, b)
            cluster.let_timers_expire()
        voting.start(*(node for node in cluster.nodes if not node.alive()))
        cluster.expect_all()


@full_story
def a_bad_directory():
    for starts_first in False, True:
        restartable.side_by_side(lose_disk, [(fault, starts_first) for fault in (wipe, Nodes.restore, Nodes.damage)])


def roll(cluster, option):
    for node in cluster.nodes:
        assert option != DURABLE or not is_durable(cluster.nodes[0])
        voting.stop(node)
        node.options, node.program = [*without(node, DURABLE), option], testlib.ringcached_path()
        voting.start(node)
        cluster.expect_all()
    cluster.wait_durable(option == DURABLE)


@full_story
def turn_on_from_0_3():
    with Nodes(3, ["--sync=always"], program=release.server("0.3.0")) as cluster:
        roll(cluster, DURABLE)
        cluster.wait_steady()
        cluster.crash()
        wipe(cluster, cluster.nodes[0])
        voting.start(*cluster.nodes)
        cluster.expect_all()


@full_story
def turn_on_and_off():
    for program in None, release.server("0.3.0"):
        with Nodes(3, [], program=program) as cluster:
            roll(cluster, DURABLE)
            stop_in_turn(cluster, cluster.nodes[2])
            roll(cluster, "--no-durable")


def one_of_each_kind():
    restartable.side_by_side(lambda story: story(), [(the_last_is_late,), (two_and_a_witness,), (two_of_five_are_down,)])


if __name__ == "__main__":
    voting.run([one_of_each_kind, two_and_etcd, two_of_five_are_cut_off, a_bad_directory, turn_on_from_0_3, turn_on_and_off], __doc__)
