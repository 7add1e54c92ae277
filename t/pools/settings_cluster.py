#!/usr/bin/python3
"""`ringctl config` in a cluster: all nodes end with the same settings, and a refusal changes none."""

import contextlib
import os
import tempfile
import unittest.mock
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from configuring import change, config, config_json, converge, redis_config_set, values
from pooling import ringctl, testlib
from etcd import Etcd
import modes
from forms import full_story


def one_refusal_stops_all(cluster):
    """Only n2 has too little memory."""
    for option in ([], ["--dry-run"]):
        printed = config(cluster.nodes[0], "set", *option, "conn-limit=77", "max-item-size=16m", status=1)
        assert "1/2 of memory max. (node n2)" in printed, printed
    converge(cluster.nodes, conn_limit="1024")
    assert list(config_json(cluster.nodes[1], "diff", "memory-limit", "threads", status=1)["settings"]) == ["memory-limit"]


def changes_compete(cluster):
    changes = ["memory-limit=48", "conn-limit=300", "slow-length=9"]
    with ThreadPoolExecutor(3) as threads:
        list(threads.map(lambda node, words: change(node, "set", words), cluster.nodes, changes))
    converge(cluster.nodes, memory_limit="48", conn_limit="300", slow_length="9")


def restarts(cluster):
    """The node that has missed a change restarts first."""
    first, second, third = cluster.nodes
    third.kill()
    printed = change(second, "set", "threads", "2", "timeout", "1h")
    assert "threads 2: needs a restart of n0, n1" in printed and "n2 did not answer" in printed, printed
    cluster.kill()
    for node in (third, second, first):
        node.launch()
    for node in cluster.nodes:
        node.wait_serving()
    converge(cluster.nodes, memory_limit="48", idle_timeout="3600")
    assert [node.stats()["threads"] for node in cluster.nodes] == ["2", "2", "1"]
    testlib.wait_for(lambda: "Restart pending for threads 2 (now 1) on n2" in ringctl(first, "status"), "a pending restart")
    directory = Path(values(third, "data-dir" if modes.DURABLE else "state-dir")[0])
    testlib.wait_for(lambda: any(b"threads" in file.read_bytes() for file in directory.glob("settings-" + "?" * 16)), "the saved value")
    third.restart()
    assert third.stats()["threads"] == "2" and config_json(first, "diff", "threads", "timeout", "maxmemory")["settings"] == {}


def a_node_joins(cluster):
    port, peer_port = testlib.free_ports(2)
    options = [option for option in cluster.nodes[0].options if option.startswith(("--secret", "--authority"))]
    cluster.nodes.append(testlib.Node(port, ["-t", "1", "--node=new=127.0.0.1:%d/%d" % (port, peer_port),
                                             "--join=" + cluster.list[0].split("=")[1], *options]).wait_serving())
    converge(cluster.nodes, memory_limit="48", conn_limit="300")
    testlib.wait_for(lambda: "new=" in ringctl(cluster.nodes[3], "nodes", "list"), "the new member")
    assert cluster.nodes[3].stats()["config_restart_needed"] == "1"
    assert values(cluster.nodes[3], "replication-backlog") != values(cluster.nodes[0], "replication-backlog")
    assert list(config_json(cluster.nodes[3], "diff", status=1)["settings"]) == ["threads"]
    assert "replication-backlog" not in ringctl(cluster.nodes[3], "status")


def with_votes(cluster, _):
    one_refusal_stops_all(cluster)
    changes_compete(cluster)
    restarts(cluster)
    a_node_joins(cluster)


@full_story
def with_etcd(cluster, chance):
    with_votes(cluster, chance)


def an_earlier_config_set_stays_undone(cluster):
    """Peers repeat each shared CONFIG SET to a node that has restarted."""
    first, second, third = cluster.nodes
    redis_config_set(first, "maxclients", "200", "notify-keyspace-events", "Kg", "timeout", "50")
    converge(cluster.nodes, conn_limit="200", idle_timeout="50")
    change(second, "set", "maxclients", "300", "notify-keyspace-events", "xE")
    redis_config_set(first, "timeout", "60")
    third.restart()
    converge(cluster.nodes, conn_limit="300", notify_keyspace_events="xE", idle_timeout="60")
    redis_config_set(third, "maxclients", "400")
    converge(cluster.nodes, conn_limit="400")
    change(first, "unset", "maxclients")
    converge(cluster.nodes, conn_limit="1024")


def without_failover(cluster, _):
    """These nodes have no state directory."""
    first, second, third = cluster.nodes
    an_earlier_config_set_stays_undone(cluster)
    assert "cluster secret" in config(first, "set", "enable-shutdown", "yes", status=1)
    is_saved = "not saved on n1" not in config(first, "-S", cluster.secret.name, "set", "enable-shutdown", "yes")
    assert is_saved == modes.DURABLE
    third.restart()
    converge(cluster.nodes, enable_shutdown="yes")
    with testlib.sidecar_of(cluster) as sidecar:
        assert b"ask a node" in sidecar.connect().ask(b"settings set threads=2\r\n") and values(sidecar, "enable-shutdown") == ["no"]
    second.kill()
    third.kill()
    assert "only 1 of 3 nodes" in config(first, "set", "conn-limit", "5", status=1) and values(first, "conn-limit") == ["1024"]
    config(first, "diff", status=7)
    del cluster.nodes[1:]


@full_story
def with_a_witness(cluster, _):
    """It votes, but takes no setting for the storage of items."""
    first, second, witness = cluster.nodes
    first.wait_output("make node n2 a witness")
    second.kill()
    change(first, "set", "memory-limit=96", "max-item-size=16m", "conn-limit=300")
    converge([witness], memory_limit="16", conn_limit="300")
    second.start()
    converge([first, second], memory_limit="96")
    assert list(config_json(first, "diff", "memory-limit", "max-item-size", status=1)["settings"]) == ["max-item-size"]


@full_story
def on_the_peer_port(cluster, _):
    """With SASL there is no text protocol. The cluster secret replaces the login."""
    def operator(*words):
        return testlib.run("-s", cluster.list[0].split("=")[1], "-S", cluster.secret.name, "config", *words, program=testlib.ringctl_path())
    testlib.wait_for(lambda: "in effect on n0, n1, n2" in operator("set", "conn-limit", "300")[1], "the change")
    assert operator("diff", "conn-limit")[0] == 0 and operator("get")[1].count("\n") > 100


@contextlib.contextmanager
def three_nodes(story):
    with contextlib.ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="ringcache-", ignore_cleanup_errors=True)))
        secret, ports = testlib.Secret(), testlib.free_ports(6)
        peers = ["n%d=127.0.0.1:%d/%d" % (i, *ports[2 * i:2 * i + 2]) for i in range(3)]
        common = ["-t", "1", "--peers=" + ",".join(peers), "--secret=" + secret.name]
        own = [["--state-dir=%s/n%d" % (directory, i)] for i in range(3)]
        for i in range(3):
            (directory / ("n%d" % i)).mkdir()
        own[2] += ["-m", "16", *(["--witness"] if story is with_a_witness else [])]
        if story is without_failover:
            own = [["--failover=off", "--share-config"]] * 3
        if story is with_etcd:
            common.append("--authority=" + stack.enter_context(Etcd()).authority())
        if story is on_the_peer_port:
            (directory / "users").write_text("app:password\n")
            stack.enter_context(unittest.mock.patch.dict(os.environ, MEMCACHED_SASL_PWDB=str(directory / "users")))
            common.append("-S")
        cluster = stack.enter_context(testlib.Cluster.of([testlib.Node(ports[2 * i], [*common, "--node=n%d" % i, *own[i]]) for i in range(3)]))
        cluster.secret, cluster.list = secret, peers
        if story is not on_the_peer_port:
            cluster.wait()
        if story not in (without_failover, on_the_peer_port):
            testlib.wait_for(lambda: all(node.votes() for node in cluster.nodes), "nodes that vote")
        yield cluster


testlib.tell([with_votes, without_failover, with_etcd, with_a_witness, on_the_peer_port], testlib.arguments_of(__doc__), three_nodes)
