#!/usr/bin/env python3
"""With --durable, a start or a join is refused and changes no file, or it loses nothing."""

import os
import shutil
import sys
import time
from pathlib import Path

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", name) for name in ("lib", "upgrade")]

import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from durable_nodes import EX_CONFIG, Nodes, without  # noqa: E402
from etcd import Etcd  # noqa: E402
from forms import full_story  # noqa: E402


def new_address():
    return "127.0.0.1:%d/%d" % tuple(testlib.free_ports(2))


def peers(addresses):
    return "--peers=" + ",".join("%s=%s" % entry for entry in addresses.items())


def set_peers(cluster, nodes):
    for node in nodes:
        node.options = [*without(node, "--peers"), peers(cluster.addresses)]


def wrong_directories():
    with Nodes(3) as cluster:
        a, b, c = cluster.nodes
        elsewhere = peers({name: new_address() for name in cluster.addresses})
        cluster.crash()
        for option, *texts in (("--data-dir=" + cluster.data_dir(b), "another node (n1)"), ("--node=n1", "another node (n0)", "restore --node"),
                               ("--cluster-id=other", "restore --cluster-id"), ("--ring=twemproxy", "restore --ring"), ("--hash-tags", "restore --ring"),
                               (elsewhere, "at other addresses")):
            cluster.expect_refusal([*without(a, option.split("=")[0]), option], *texts)
        cluster.expect_refusal(without(a, "--durable"), "--durable")
        cluster.expect_refusal([*without(a, "--durable", "--data-dir"), "--state-dir=" + cluster.data_dir(a)], "lacks --durable")
        voting.start(a, b)
        cluster.expect_refusal(cluster.joining(without(c, "--durable", "--data-dir"), "n2", a), "lacks --durable")
        status, output = testlib.run(*without(c, "--durable", "--data-dir"))
        assert status == EX_CONFIG and "lacks --durable" in output, (status, output)
        voting.start(c)
        cluster.expect_all()


def change_peers(added):
    with Nodes(3) as cluster:
        old = list(cluster.nodes)
        cluster.numbers += [cluster.add_address() for _ in range(added)]
        voting.stop(*old)
        set_peers(cluster, old)
        voting.set_option(old[0], "--replicas", 2)
        for number in cluster.numbers[3:]:
            cluster.launch(number).wait_serving()
        if added > 1:
            cluster.let_timers_expire()
        voting.start(*old)
        cluster.expect_warm()
        for node in old:
            node.wait_output("have not joined (n3")
            node.wait_output("starting with the saved topology of 3 nodes")
        old[0].wait_output("warning: --replicas is 2, but the cluster has 1")
        cluster.ringctl("wait")
        cluster.ringctl("nodes", "add", "n3=" + cluster.addresses["n3"])
        cluster.expect_warm()
        voting.stop(old[1])
        old[1].options = [*without(old[1], "--peers"), peers(dict(list(cluster.addresses.items())[:3]))]
        voting.start(old[1])
        old[1].wait_output("notice: the cluster has members that --peers does not list (n3)")
        assert "warning: --peers" not in old[1].output(), old[1].output()


def peers_gain_a_node():
    change_peers(1)


@full_story
def peers_gain_a_majority():
    change_peers(4)


@full_story
def all_nodes_move():
    with Nodes(3) as cluster:
        ports = [testlib.free_ports(2) for _ in cluster.nodes]
        cluster.crash()
        for node in cluster.nodes:
            cluster.move(node.number, ports.pop())
            Path(cluster.data_dir(node), "moved").touch()
        set_peers(cluster, cluster.nodes)
        voting.start(*cluster.nodes)
        cluster.expect_all()


@full_story
def a_first_start_is_corrected():
    with Nodes(3) as cluster:
        a, wrong = cluster.nodes[0], peers({**cluster.addresses, "typo": new_address()})
        cluster.crash()
        for node in cluster.nodes:
            shutil.rmtree(cluster.data_dir(node))
        cluster.model = dict.fromkeys(cluster.model)
        a.options = [*without(a, "--peers"), wrong]
        voting.start(a)
        voting.stop(a)
        set_peers(cluster, [a])
        voting.start(*cluster.nodes)
        expect_grown(cluster)


def become_standalone(cluster):
    """Leaves the first node stopped, with the files of a standalone server."""
    a = cluster.nodes[0]
    voting.stop(a)
    shutil.rmtree(cluster.data_dir(a))
    options, a.options = a.options, without(a, "--peers", "--node", "--secret")
    voting.start(a)
    cluster.change(confirm=False)
    voting.power_off(a)
    a.options = options


def restart(cluster, *nodes):
    voting.power_off(*nodes)
    voting.start(*nodes)
    cluster.read_all()


def expect_grown(cluster):
    testlib.wait_for(lambda: all(node.votes() for node in cluster.nodes), "the first vote")
    cluster.expect_all()
    cluster.wait_durable()


def a_server_grows():
    with Nodes(1) as cluster:
        a = cluster.nodes[0]
        three = [*without(a, "--peers"), peers({**cluster.addresses, "x": new_address(), "y": new_address()})]
        two = [*without(a, "--peers", "--data-dir"), peers({**cluster.addresses, "x": new_address()}), "--data-dir=" + cluster.data_dir(a) + "2"]
        become_standalone(cluster)
        cluster.expect_refusal(two, "two nodes", "--witness")
        cluster.expect_refusal(three, "standalone server", "only itself in --peers")
        voting.start(a)
        cluster.wait_durable()
        b = cluster.join(a)
        a.wait_output("n1 is not added yet")
        cluster.change(confirm=False)
        cluster.crash()
        cluster.expect_refusal(three, "cluster of one")
        set_peers(cluster, [b])  # As in the chart, b then starts although no member answers.
        voting.set_option(b, "--node", b.name)
        voting.start(b)
        restartable.expect([b], restartable.KEYS[:8], {restartable.ERROR})
        voting.start(a)
        cluster.expect_warm()
        cluster.join(a)
        expect_grown(cluster)


@full_story
def a_standalone_directory_cannot_join():
    with Nodes(3) as cluster:
        a, b, _ = cluster.nodes
        become_standalone(cluster)
        cluster.expect_refusal(cluster.joining(a.options, "n0", b), "standalone server", "without --join")


def the_only_journal_is_damaged():
    with Nodes(1) as cluster:
        a = cluster.nodes[0]
        cluster.ringctl("wait")
        cluster.ringctl("status", "--check")
        cluster.wait_for_notes()
        voting.stop(a)
        cluster.damage(a)
        cluster.expect_refusal(a.options, "is damaged", "--durable=no")
        a.options = [*without(a, "--durable"), "--durable=no"]
        voting.start(a)
        cluster.wait_durable(False)
        cluster.change(confirm=False)


def crash_while_growing(victims, epoch):
    with Nodes(1) as cluster:
        a = cluster.nodes[0]
        cluster.join(a)
        with voting.paused(cluster.nodes[1].pid):
            time.sleep(2)  # Its last offer expires.
            cluster.join(a)
        testlib.wait_for(lambda: voting.topology(a)[0] >= epoch, "the next step")
        restart(cluster, *(cluster.nodes[i] for i in victims))
        expect_grown(cluster)


@full_story
def crashes_while_growing():
    """Epoch 3 adds the nodes, 4 has voters, and 5 moves keys."""
    for epoch in 3, 4, 5:
        restartable.side_by_side(crash_while_growing, [(victims, epoch) for victims in ([0], [1], [0, 1, 2])])


def lose_first_disk(is_wiped):
    with Nodes(1) as cluster:
        a = cluster.nodes[0]
        cluster.copy(a)
        cluster.join(a)
        cluster.join(a)
        expect_grown(cluster)
        cluster.wait_steady()
        cluster.crash()
        cluster.restore(a)
        if is_wiped:
            shutil.rmtree(cluster.data_dir(a))
        voting.start(*cluster.nodes)
        cluster.expect_all()


@full_story
def the_first_node_forgets_the_growth():
    restartable.side_by_side(lose_first_disk, [(False,), (True,)])


def the_first_node_is_damaged_after_the_growth():
    """Its --peers still lists only itself, but its journal shows that peers can refill it."""
    with Nodes(1) as cluster:
        a = cluster.nodes[0]
        cluster.join(a)
        cluster.join(a)
        expect_grown(cluster)
        cluster.wait_steady()
        cluster.crash()
        cluster.damage(a)
        voting.start(*cluster.nodes)
        cluster.expect_all()


@full_story
def growth_with_a_witness_or_etcd():
    with Nodes(1) as cluster:
        cluster.join(cluster.nodes[0])
        cluster.join(cluster.nodes[0], "--witness")
        expect_grown(cluster)
    with Etcd(1) as etcd, Nodes(1, ["--durable", "--authority=" + etcd.authority()]) as cluster:
        cluster.join(cluster.nodes[0])
        expect_grown(cluster)


def one_of_each_kind():
    restartable.side_by_side(lambda story: story(), [(wrong_directories,), (peers_gain_a_node,), (a_server_grows,), (the_only_journal_is_damaged,),
                                                     (the_first_node_is_damaged_after_the_growth,)])


if __name__ == "__main__":
    voting.run([one_of_each_kind, peers_gain_a_majority, all_nodes_move, a_standalone_directory_cannot_join, crashes_while_growing,
                a_first_start_is_corrected, the_first_node_forgets_the_growth, growth_with_a_witness_or_etcd], __doc__)
