#!/usr/bin/python3
"""All nodes end with the same pools, and no confirmed change is lost.

    cluster.py [--only NAME] [--all 1] [--rounds N]

--all 1 adds etcd, a witness, a member that stays down, and N rounds of changes while nodes are killed and paused.
"""

import contextlib
import os
import tempfile
import time
import unittest.mock
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from pooling import ask, converge, reload, ringctl, table, testlib
from etcd import Etcd
import preload

DECLARED = "a,prefix=a"


def settle(node, words):
    """Repeats the command while a fault or a busy machine keeps it from a majority."""
    def answered():
        with contextlib.suppress(OSError, EOFError):
            reply = ask(node, words)
            return not reply.startswith("SERVER_ERROR") and reply
    return testlib.wait_for(answered, "a reply to " + words)


def change(node, words):
    reply = settle(node, words)
    assert reply == "OK", (words, reply)


def on_all(cluster, act):
    with ThreadPoolExecutor(len(cluster.nodes)) as threads:
        return list(threads.map(act, range(len(cluster.nodes)), cluster.nodes))


def concurrent_changes(cluster):
    on_all(cluster, lambda i, node: [change(node, "set p%d%d prefix=p%d%d" % (i, n, i, n)) for n in range(3)])
    converge(cluster.nodes, DECLARED, *("p%d%d,prefix=p%d%d" % (i, n, i, n) for i in range(3) for n in range(3)))
    replies = on_all(cluster, lambda i, node: settle(node, "set p%d0 min=60%%" % i))
    assert replies.count("OK") == 1 and sum("120%" in reply for reply in replies) == 2, replies
    on_all(cluster, lambda i, node: [settle(node, "remove p%d%d" % (i, n)) for n in range(3)])
    converge(cluster.nodes, DECLARED)


def crashes(cluster):
    """The node that has missed a change restarts first."""
    first, second, third = cluster.nodes
    third.kill()
    change(second, "set a ttl=1h")
    cluster.kill()
    for node in (third, second, first):
        node.launch()
    for node in cluster.nodes:
        node.wait_serving()
    converge(cluster.nodes, DECLARED + ",ttl=1h")


def a_node_joins(cluster):
    port, peer_port = testlib.free_ports(2)
    options = [option for option in cluster.nodes[0].options if option.startswith(("--secret", "--authority"))]
    cluster.nodes.append(testlib.Node(port, ["-t", "1", "-m", "16", "--node=small=127.0.0.1:%d/%d" % (port, peer_port),
                                             "--join=" + cluster.list[0].split("=")[1], *options]).wait_serving())
    converge(cluster.nodes, DECLARED + ",ttl=1h")
    change(cluster.nodes[3], "set a ttl=2h")
    converge(cluster.nodes, DECLARED + ",ttl=2h")
    cluster.wait_linked()
    reply = settle(cluster.nodes[0], "set a min=32m")
    assert "of 16 MB (node small)" in reply, reply
    reply = settle(cluster.nodes[0], "set a max=20%")
    assert "max is too small" in reply and "node small" in reply, reply
    (cluster.directory / "conf").write_text("pool %s,max=20%%" % DECLARED)
    reload(cluster.nodes[0])
    testlib.wait_for(lambda: cluster.nodes[0].stats()["config_reload_failed"] == "1", "a refused reload")
    assert table(cluster.nodes[0]) == [DECLARED + ",ttl=2h"]


def a_hung_node_is_not_asked(cluster):
    """To estimate the impact, ringctl would wait for it until the timeout, which outlasts this test."""
    first, _, third = cluster.nodes
    with third.standing_still():
        testlib.wait_for(lambda: first.stats("cluster")["n2:state"] == "unreachable", "the node's failure")
        assert "dry run" in ringctl(first, "-t", "10m", "-n", "pools", "set", "new", "--prefix=new", "--max=4m")


def with_votes(cluster, _):
    concurrent_changes(cluster)
    crashes(cluster)
    a_node_joins(cluster)


def with_etcd(cluster, chance):
    with_votes(cluster, chance)


def without_failover(cluster, _):
    """These nodes have no state directory."""
    first, second, third = cluster.nodes
    concurrent_changes(cluster)
    testlib.wait_for_reply(lambda: first.connect().set(b"a1", b"x"), b"STORED\r\n", "a set")
    testlib.wait_for(lambda: cluster.ringctl("pools", "list")["pools"][1]["use"]["items"] == 2, "an item and its replica")
    change(first, "set a ttl=1h")
    (cluster.directory / "conf").write_text("pool %s\npool b prefix=b\n" % DECLARED)
    assert reload(second)
    expected = (DECLARED + ",ttl=1h", "b,prefix=b")
    converge(cluster.nodes, *expected)
    a_majority_forgets(cluster, expected)
    a_sidecar_refuses(cluster)
    a_hung_node_is_not_asked(cluster)


def a_majority_forgets(cluster, expected):
    """The only node that still has the pools is slow to reconnect, so its vote is later than a step of the vote waits."""
    first, second, third = cluster.nodes
    refuses = cluster.directory / "refuses"
    first.kill()
    with preload.library("refused_port"), unittest.mock.patch.dict(os.environ, REFUSES_ALL=str(refuses)):
        first.start()
    converge(cluster.nodes, *expected)
    refuses.touch()
    second.kill()
    third.kill()
    assert "only 1 of 3 nodes" in ringctl(first, "pools", "remove", "a", status=1)
    second.launch()
    third.start()
    second.wait_serving()
    time.sleep(2.5)
    refuses.unlink()
    converge(cluster.nodes, *expected)


def a_sidecar_refuses(cluster):
    secret = cluster.directory / "sidecar.secret"
    secret.touch(0o600)
    secret.write_text(ringctl(cluster.nodes[0], "-S", cluster.secret.name, "sidecar-secret"))
    options = ["--sidecar", "--join=" + cluster.list[0].split("=")[1], "--secret=%s" % secret]
    assert "cannot be used with --sidecar" in testlib.run(*options, "--pool=" + DECLARED, "--check-config")[1]
    with testlib.Server(*options, user="root") as sidecar:
        assert {ask(sidecar, words) for words in ("list", "set a ttl=1", "remove a")} == {"SERVER_ERROR a sidecar has no pools: ask a node"}
        assert "ask a node" in ringctl(sidecar, "pools", "remove", "a", status=1)


def on_the_peer_port():
    """With SASL there is no text protocol, and with -Y it needs a login. The cluster secret replaces both."""
    with tempfile.NamedTemporaryFile(buffering=0) as users, unittest.mock.patch.dict(os.environ, MEMCACHED_SASL_PWDB=users.name):
        users.write(b"app:password\n")
        secret, ports = testlib.Secret(), testlib.free_ports(4)
        addresses = ["127.0.0.1:%d/%d" % (ports[i], ports[i + 2]) for i in range(2)]
        common = ["-v", "-t", "2", "--peers=n0=%s,n1=%s" % tuple(addresses), "--secret=" + secret.name]
        nodes = [testlib.Node(ports[i], [*common, "--node=n%d" % i, *login]) for i, login in enumerate([["-S"], ["-Y", users.name]])]

        def pools(node, *words):
            return testlib.run("-t", "60000", "-s", addresses[node], "-S", secret.name, "pools", *words, program=testlib.ringctl_path())
        with testlib.Cluster.of(nodes):
            testlib.wait_for(lambda: pools(0, "set", "b", "--prefix=b:")[1].startswith("pool b,prefix=b:\n"), "a new pool")
            nodes[0].wait_output("(operator)")
            assert all("b:" in pools(node, "list")[1] for node in range(2))
            status, output = pools(0, "set", "c", "--prefix=b:")
            assert status == 1 and "prefix" in output, output
            assert "--secret" in ringctl(nodes[1], "pools", "remove", "b", status=1)
            with nodes[1].standing_still():  # the operator leaves before the reply
                assert pools(0, "set", "b", "--ttl=1h", "-t", "200")[0] != 0
            testlib.wait_for(lambda: pools(1, "remove", "b")[0] == 0, "the removal")
            assert "b:" not in pools(0, "list")[1]


def with_a_witness(cluster, _):
    """It votes, but its memory does not matter."""
    first, second, witness = cluster.nodes
    first.wait_output("make node n2 a witness")
    second.kill()
    change(first, "set a min=32m")
    converge([first, witness], DECLARED + ",min=32m")
    second.start()
    converge([second], DECLARED + ",min=32m")


def a_member_stays_down(cluster, _):
    """Two starting nodes without a record wait for it, and overtake each other's attempts meanwhile. That takes 30 s."""
    def files():
        return list(cluster.directory.glob("pools-*"))
    testlib.wait_for(lambda: len(files()) == 3, "the files of the pools")
    cluster.restart()
    cluster.kill()
    for file in files():
        file.unlink()
    for node in cluster.nodes[:2]:
        node.launch()
    testlib.wait_for(lambda: len(files()) == 2, "a saved record")
    cluster.nodes[2].start()
    converge(cluster.nodes, DECLARED)


def under_faults(cluster, chance):
    for number in range(1, arguments.rounds + 1):
        with ThreadPoolExecutor(1) as thread:
            pools = ["p%d%d,prefix=%d.%d.%d" % (i, n, i, n, number) for i in range(3) for n in range(5)]
            done = thread.submit(on_all, cluster, lambda i, node: [change(node, "set " + pool) for pool in pools[5 * i:5 * i + 5]])
            time.sleep(chance.random() / 10)
            victims = chance.sample(cluster.nodes, chance.randint(0, 3))
            if not victims:
                with chance.choice(cluster.nodes).standing_still():
                    time.sleep(chance.random() * 3)
            for step in (testlib.Node.kill, testlib.Node.launch, testlib.Node.wait_serving):
                for node in victims:
                    step(node)
            done.result()
        converge(cluster.nodes, DECLARED, *pools)


@contextlib.contextmanager
def three_nodes(story):
    with contextlib.ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="ringcache-", ignore_cleanup_errors=True)))
        (directory / "conf").write_text("pool " + DECLARED)
        secret, ports = testlib.Secret(), testlib.free_ports(6)
        peers = ["n%d=127.0.0.1:%d/%d" % (i, *ports[2 * i:2 * i + 2]) for i in range(3)]
        common = ["-t", "2", "--peers=" + ",".join(peers), "--secret=" + secret.name, "--config=%s/conf" % directory,
                  "--failover=off" if story is without_failover else "--state-dir=%s" % directory]
        if story is with_etcd:
            common.append("--authority=" + stack.enter_context(Etcd()).authority())
        own = [[], [], ["--witness", "-m", "8"] if story is with_a_witness else []]
        cluster = stack.enter_context(testlib.Cluster.of([testlib.Node(ports[2 * i], [*common, "--node=n%d" % i, *own[i]]) for i in range(3)]))
        cluster.secret, cluster.list, cluster.directory = secret, peers, directory
        cluster.wait()
        assert all(table(node) == [DECLARED] for node in cluster.nodes)
        if story is not without_failover:
            testlib.wait_for(lambda: all(node.votes() for node in cluster.nodes), "nodes that vote")
        yield cluster


arguments = testlib.arguments_of(__doc__, all=0, rounds=30)
MORE = [with_etcd, with_a_witness, a_member_stays_down, under_faults]
testlib.tell([with_votes, without_failover, *(MORE if arguments.all or arguments.only else [])], arguments, three_nodes)
if testlib.is_selected(on_the_peer_port, arguments):
    on_the_peer_port()
