#!/usr/bin/python3
"""A Redis Cluster client sends commands without keys to every node, and gets Redis Cluster's result.

    fan_out.py [--only NAME]
"""

import contextlib
import os
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib
import voting
from finding_keys import users_file
from redis_nodes import RedisNodes
from resp import Error, Resp
from transfers import together

KEYS = [b"item:%d" % n for n in range(300)]
FOREVER = 3600000
STACK = contextlib.ExitStack()


def connect(port, **more):
    return STACK.enter_context(Resp(port, **more))


def primaries(cluster, **more):
    return [connect(ports.cluster, **more) for ports in cluster.redis_ports]


def replicas(cluster):
    return [connect(ports.replica) for ports in cluster.redis_ports]


def in_turn(clients, *words):
    return [client.call(*words) for client in clients]


def at_once(clients, *words):
    return together([(client.call, *words) for client in clients])


def fill(cluster, *options):
    assert set(connect(cluster.nodes[0].port).pipeline([("SET", key, 1, *options) for key in KEYS])) == {"OK"}


def scan(client, cursor=0):
    found = []
    while True:
        cursor, keys = client.call("SCAN", cursor, "MATCH", "item:*", "COUNT", 20)
        found += keys
        if cursor == b"0":
            return found


def library(name, value=1):
    return "#!lua name=%s\nredis.register_function('%s', function() return %d end)" % (name, name, value)


def flushes_run_at_once(cluster, _):
    everyone = primaries(cluster) + replicas(cluster)
    for command in ("FLUSHALL", "FLUSHDB") * 5:
        fill(cluster)
        assert sum(in_turn(everyone[:3], "DBSIZE")) >= len(KEYS)
        assert (replies := at_once(everyone, command)) == ["OK"] * 6, replies
        assert in_turn(everyone, "DBSIZE") == [0] * 6
    fill(cluster)
    assert everyone[0].call("FLUSHALL") == "OK" and in_turn(everyone, "KEYS", "*") == [[]] * 6


def a_user_lists_only_its_own_keys(cluster, _):
    fill(cluster)
    nodes = primaries(cluster)
    assert in_turn(nodes, "AUTH", "app", "pw") == ["OK"] * 3
    own = sorted(key for key in KEYS if key.startswith(b"item:1"))
    assert sorted(sum(in_turn(nodes, "KEYS", "*"), [])) == sorted(sum(map(scan, nodes), [])) == own


def each_key_expires_once(cluster, _):
    listeners = primaries(cluster)
    assert at_once(listeners + replicas(cluster), "CONFIG", "SET", "notify-keyspace-events", "Ex") == ["OK"] * 6
    fill(cluster)
    owned = in_turn(listeners, "KEYS", "item:*")
    in_turn(listeners, "SUBSCRIBE", "__keyevent@0__:expired")
    fill(cluster, "PX", 50)
    for listener, keys in zip(listeners, owned):
        assert sorted(listener.read()[2] for _ in keys) == sorted(keys)
    assert in_turn(listeners, "PING") == [[b"pong", b""]] * 3


def functions_change_on_every_node(cluster, _):
    nodes = primaries(cluster)
    if isinstance(nodes[0].call("EVAL", "return 1", 0), Error):
        return print("skipped: the server was built without Lua")
    for send in (in_turn, at_once):
        def expect(reply, *words, send=send):
            assert (replies := send(nodes, "FUNCTION", *words)) == [reply] * 3, (words, replies)
        expect(b"one", "LOAD", library("one"))
        expect("ERR Library 'one' already exists", "LOAD", library("one"))
        expect(b"one", "LOAD", "REPLACE", library("one", 2))
        expect("ERR Library 'one' already exists", "LOAD", library("one", 2))
        expect(b"two", "LOAD", library("two"))
        payload = nodes[0].call("FUNCTION", "DUMP")
        expect("OK", "DELETE", "one")
        expect("ERR Library not found", "DELETE", "one")
        expect("OK", "FLUSH")
        expect("ERR Library not found", "DELETE", "two")
        expect("OK", "RESTORE", payload)
        assert all("already exists" in reply for reply in send(nodes, "FUNCTION", "RESTORE", payload))
        assert send(nodes, "FCALL", "one", 0) == [2] * 3
        expect("OK", "FLUSH")
    assert nodes[0].call("FUNCTION", "LOAD", library("one")) == b"one"
    assert "already exists" in nodes[1].call("FUNCTION", "LOAD", library("one", 2)), "other code is no repetition"
    assert "already exists" in connect(cluster.nodes[1].port).call("FUNCTION", "LOAD", library("one"))

    sha, = set(at_once(nodes + replicas(cluster), "SCRIPT", "LOAD", "return 7"))
    assert at_once(nodes, "SCRIPT", "EXISTS", sha) == [[1]] * 3
    assert at_once(nodes, "SCRIPT", "FLUSH") == ["OK"] * 3 and at_once(nodes, "SCRIPT", "EXISTS", sha) == [[0]] * 3


def monitors_show_each_command_once(cluster, _):
    monitors, nodes = primaries(cluster), primaries(cluster)
    assert in_turn(monitors, "MONITOR") == ["OK"] * 3
    for round_ in ("first", "second"):
        for i, node in enumerate(nodes):
            node.call("ECHO", "%s-%d" % (round_, i))
        for i, monitor in enumerate(monitors):
            assert (line := monitor.read()).endswith('"%s-%d"' % (round_, i)), line


def each_client_is_listed_once(cluster, _):
    everyone = primaries(cluster) + replicas(cluster)
    in_turn(everyone, "CLIENT", "SETNAME", "counted")
    assert [text.count(b"name=counted") for text in in_turn(everyone, "CLIENT", "LIST")] == [1] * 6
    victim = connect(cluster.redis_ports[1].cluster).call("CLIENT", "ID")
    assert in_turn(everyone, "CLIENT", "KILL", "ID", victim) == [0, 1, 0, 0, 0, 0]


def a_pause_does_not_wait_for_itself(cluster, _):
    nodes = primaries(cluster)
    assert in_turn(nodes, "CLIENT", "PAUSE", FOREVER, "ALL") == ["OK"] * 3
    assert at_once(nodes, "CLIENT", "UNPAUSE") == ["OK"] * 3
    assert in_turn(nodes, "PING") == ["PONG"] * 3


def every_node_waits_and_saves(cluster, _):
    nodes = primaries(cluster)

    def saves():
        return [int(text.split(b"rdb_saves:")[1].split()[0]) for text in in_turn(nodes, "INFO", "persistence")]
    assert at_once(nodes, "WAIT", 1, 0) == [1] * 3, "clients take the lowest count"
    assert at_once(nodes, "WAITAOF", 1, 1, 0) == [[1, 1]] * 3
    assert at_once(nodes, "SAVE") == ["OK"] * 3
    before = saves()
    assert nodes[1].call("SAVE") == "OK"
    assert saves() == [before[0], before[1] + 1, before[2]]


def broadcast_tracking_has_no_gap(cluster, _):
    trackers = primaries(cluster, version=3)
    assert in_turn(trackers, "CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "item:") == ["OK"] * 3
    fill(cluster)
    for tracker, keys in zip(trackers, in_turn(primaries(cluster), "KEYS", "item:*")):
        cached = set(keys)
        while cached:
            changed = tracker.read()[1]
            cached = cached - set(changed) if changed is not None else set()


def a_scan_outlasts_a_crash_and_the_failback(cluster, _):
    fill(cluster)
    assert connect(cluster.nodes[0].port).call("WAIT", 1, 0) == 1
    nodes = primaries(cluster)
    assert sorted(key for node in nodes for key in scan(node)) == sorted(KEYS)

    def scan_across(change):
        """The client knows two nodes, and has ended the scan of the first when the topology changes."""
        found = scan(nodes[0])
        cursor, keys = nodes[1].call("SCAN", 0, "MATCH", "item:*", "COUNT", 5)
        assert cursor != b"0"
        change()
        assert set(found + keys + scan(nodes[1], cursor)) == set(KEYS)

    def crash():
        cluster.nodes[2].kill()
        voting.wait_writable(cluster.nodes[:2])

    def fail_back():
        voting.start(cluster.nodes[2])
        voting.wait_healthy(cluster.nodes)
    scan_across(crash)
    scan_across(fail_back)


def a_node_without_quorum_lists_nothing(cluster, _):
    port = cluster.redis_ports[0].cluster
    voting.power_off(*cluster.nodes[1:])
    replies = []

    def call(*words):
        with Resp(port) as client:
            return client.call(*words)

    def all_fail():
        with contextlib.suppress(EOFError, ConnectionError):  # the end of the lease drops a reply that is under way
            replies[:] = together([(call, "SCAN", 0), (call, "KEYS", "*"), (call, "DBSIZE")])
            return all(isinstance(reply, Error) for reply in replies)
    testlib.wait_for(all_fail, "the end of the lease")
    assert all(reply.startswith("CLUSTERDOWN") for reply in replies), replies
    assert b"# Keyspace" in call("INFO")


def main():
    arguments = testlib.arguments_of(__doc__)
    with tempfile.TemporaryDirectory() as folder, users_file("app {0} read item:1\n* all") as users:
        own = {i: ["--data-dir=%s/%d" % (folder, i)] for i in range(3)}
        with RedisNodes(3, ["--ring=slots", "--scripts", "--users=" + users.name], own) as cluster:
            for story in (flushes_run_at_once, a_user_lists_only_its_own_keys, each_key_expires_once, functions_change_on_every_node,
                          monitors_show_each_command_once, each_client_is_listed_once, a_pause_does_not_wait_for_itself, every_node_waits_and_saves,
                          broadcast_tracking_has_no_gap, a_scan_outlasts_a_crash_and_the_failback, a_node_without_quorum_lists_nothing):
                with STACK:
                    testlib.tell([story], arguments, lambda _: contextlib.nullcontext(cluster))


if __name__ == "__main__":
    main()
