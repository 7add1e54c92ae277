#!/usr/bin/python3
"""--failback-delay, and the replies with which Lettuce, Jedis and Redisson get through a failback."""

import json
import os
import sys
import time
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import modes  # noqa: E402
import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from forms import FULL, full_story  # noqa: E402
from redis_nodes import RedisNodes  # noqa: E402
from resp import Resp  # noqa: E402
from restartable import KEYS  # noqa: E402

LONG_ABSENCE = 5  # seconds
HOUR = "--failback-delay=3600"
DURABLE = ["--durable", "--sync=second", "--data-dir={directory}/data", "-m", "64"]


def seconds_left(node):
    return int(voting.own_stats(node).get("failback_wait_seconds", 0))


def fail_over(cluster, node):
    voting.wait_stat(cluster.nodes, "health", "ok")
    node.kill()
    restartable.wait_failover(cluster.running(), node)

    def has_stand_in(peer):
        return "+" in "".join(voting.topology(peer)[1]) and voting.own_stats(peer)["underreplicated_ratio"] == "0.0000"
    can_stand_in = "--replicas=2" not in node.options and not any("--witness" in peer.options for peer in cluster.nodes)
    if can_stand_in and ("--durable" in node.options or modes.MODE == "durable"):
        testlib.wait_for(lambda: all(map(has_stand_in, cluster.running())), "re-replication")


def start_and_wait_delay(node):
    restartable.start_and_wait_ready(node)
    return testlib.wait_for(lambda: seconds_left(node), "a delayed failback")


def wait_failback(node, observer):
    testlib.wait_for(lambda: node.name not in restartable.drained(observer), "the failback of " + node.name)


def entry_of(seed, port):
    """The flags and the slots of PORT in CLUSTER NODES, which Lettuce and Redisson read."""
    with Resp(seed) as c:
        (words,) = [line.split() for line in c.call("CLUSTER", "NODES").decode().splitlines() if ":%d@" % port in line]
    return set(words[2].split(",")), words[8:]


def clients_reconnect_before_the_failback():
    with RedisNodes(3, ["--ring=slots", *(DURABLE if FULL else [])]) as cluster:
        a, _, c = cluster.nodes
        seed, returning = cluster.redis_ports[0].cluster, cluster.redis_ports[2].cluster
        slots = entry_of(seed, returning)[1]
        fail_over(cluster, c)
        testlib.wait_for_value(lambda: entry_of(seed, returning), ({"master", "fail"}, []), "the failed node's entry")
        time.sleep(LONG_ABSENCE + 0.5)
        assert 0 < start_and_wait_delay(c) <= 35
        flags, present = entry_of(seed, returning)
        with Resp(returning) as client:
            assert client.call("PING") == "PONG"
        assert flags == {"master"} and (present == [] or not seconds_left(c))
        wait_failback(c, a)
        testlib.wait_for_value(lambda: entry_of(seed, returning)[1], slots, "the node's slots")
        assert "without further delay" not in c.output()


def a_short_absence_has_no_delay():
    with RedisNodes(3, ["--ring=slots"]) as cluster:
        a, _, c = cluster.nodes
        seed, returning = cluster.redis_ports[0].cluster, cluster.redis_ports[2].cluster
        with Resp(seed) as plain, Resp(seed) as redisson, Resp(seed) as named:
            assert redisson.call("PING") == named.call("PING") == "PONG" and named.call("CLIENT", "SETINFO", "LIB-NAME", "jedis") == "OK"

            def is_moved(client, key):
                return str(client.call("GET", key)).endswith(":%d" % returning)
            key = testlib.wait_for(lambda: next((key for key in KEYS if is_moved(plain, key)), None), "a key of that node")
            stopped = time.monotonic()
            voting.stop(c)
            restartable.start_and_wait_ready(c)
            assert "fails back in" not in c.output() or time.monotonic() - stopped > LONG_ABSENCE
            wait_failback(c, a)
            testlib.wait_for(lambda: is_moved(plain, key) and is_moved(named, key), "redirects")
            # Redisson cannot follow a redirect before its next poll.
            replies = [redisson.call("SET", key, 1), redisson.call("GET", key)]
            assert replies == ["OK", b"1"] or time.monotonic() - stopped > 10, replies
            if FULL:
                testlib.wait_for(lambda: is_moved(redisson, key), "a redirect for every client")


def an_operator_sees_and_ends_the_delay():
    (http,) = testlib.free_ports(1)
    with testlib.environment_with(RINGCACHED_READINESS="strict"), \
            voting.Nodes(3, [HOUR], own_options={2: ["--http=127.0.0.1:%d" % http]}) as cluster:
        a, _, c = cluster.nodes
        fail_over(cluster, c)
        assert start_and_wait_delay(c) > 3000
        assert cluster.ringctl("wait")["failback_wait_seconds"] > 3000
        assert cluster.run_ringctl("ready", node=c).stdout == "ready\n"
        (problem,) = [p for p in cluster.ringctl("status")["problems"] if c.name in p["nodes"]]
        assert problem["cause"] == "failback_delayed" and "fails back in 3" in problem["advice"], json.dumps(problem)
        with urllib.request.urlopen("http://127.0.0.1:%d/metrics" % http) as reply:
            assert b"ringcache_cluster_failback_wait_seconds{" in reply.read()
        cluster.ringctl("failover", "--back", c.name)
        voting.wait_healthy(cluster.nodes)

        fail_over(cluster, c)
        start_and_wait_delay(c)
        cluster.ringctl("config", "set", "failback-delay", "0")
        wait_failback(c, a)


def loses_nothing_in(fault, options=()):
    """The node that waits has the only other copy of some keys, unless the cluster is durable."""
    with voting.Nodes(3, [HOUR, *options]) as cluster:
        a, b, c = cluster.nodes
        fail_over(cluster, c)
        start_and_wait_delay(c)
        restartable.write(a, KEYS, b"kept", replicas=0)  # a wait would re-replicate the keys
        voting.wait_stat([a, b], "lag_operations", 0)
        assert seconds_left(c)
        fault(cluster, b)
        wait_failback(c, a)
        testlib.wait_for_value(lambda: set(restartable.read(a, KEYS)), {b"kept"}, "all items")


def another_node_stops():
    loses_nothing_in(lambda _, node: voting.stop(node))


def another_node_loses_power():
    loses_nothing_in(lambda _, node: voting.power_off(node))


@full_story
def another_node_prepares_to_stop():
    loses_nothing_in(lambda cluster, node: cluster.ringctl("prepare-stop", node=node))


@full_story
def another_durable_node_crashes():
    loses_nothing_in(lambda _, node: node.kill(), DURABLE)


@full_story
def a_drain_waits_for_the_failback():
    with voting.Nodes(3, ["--failback-delay=4", *DURABLE]) as cluster:
        a, b, c = cluster.nodes
        fail_over(cluster, c)
        start_and_wait_delay(c)
        cluster.ringctl("failover", b.name)
        assert restartable.drained(a) == {b.name}


@full_story
def writes_need_the_node():
    with voting.Nodes(3, [HOUR, *DURABLE], own_options={2: ["--witness"]}) as cluster:
        a, b, _ = cluster.nodes
        fail_over(cluster, b)
        voting.start(b)
        wait_failback(b, a)


def a_wait_needs_the_node(replicas=1, own_options={2: ["--witness"]}):
    """No other node can stand in."""
    with voting.Nodes(3, [HOUR, "--replicas=%d" % replicas], own_options=own_options) as cluster:
        a, b, _ = cluster.nodes
        fail_over(cluster, b)
        start_and_wait_delay(b)
        with Resp(a.port, timeout=testlib.PATIENCE) as client:
            testlib.wait_for(lambda: client.pipeline([["SET", "k", "v"], ["WAIT", replicas, 1000]]) == ["OK", replicas], "a confirmed write")


@full_story
def a_wait_needs_the_second_replica():
    a_wait_needs_the_node(2, {})


@full_story
def a_move_ends_the_delay():
    with voting.Nodes(3, [HOUR, *DURABLE]) as cluster:
        c = cluster.nodes[2]
        key = next(key for key in KEYS if cluster.by_role(key)[0] is not c).decode()
        fail_over(cluster, c)
        start_and_wait_delay(c)
        assert [move["primary"] for move in cluster.ringctl("move", key, c.name)["moves"]] == [c.name]


@full_story
def a_join_has_no_delay():
    with restartable.Nodes(3, [HOUR, restartable.STATE_DIR]) as cluster:
        d = cluster.join(cluster.nodes[0])
        cluster.wait_member(d)
        fail_over(cluster, d)
        start_and_wait_delay(d)


if __name__ == "__main__":
    restartable.run_overlapping([clients_reconnect_before_the_failback, a_short_absence_has_no_delay, an_operator_sees_and_ends_the_delay,
                                 another_node_stops, another_node_loses_power, another_node_prepares_to_stop, another_durable_node_crashes,
                                 a_drain_waits_for_the_failback, writes_need_the_node, a_wait_needs_the_node, a_wait_needs_the_second_replica,
                                 a_move_ends_the_delay, a_join_has_no_delay], __doc__)
