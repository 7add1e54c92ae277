#!/usr/bin/python3
"""--ring=slots with real nodes: Redis' slots, commands that stay on their node, the share of those that do not, and other rings."""

import binascii
import itertools
import os
import random
import shutil
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from journaled import DATA_DIR  # noqa: E402
from resp import Error, Resp  # noqa: E402

SLOTS = "--ring=slots"


def slots_are_those_of_redis():
    if shutil.which("redis-server") is None:
        testlib.skip("redis-server is not installed")
    chance = random.Random(1)
    keys = ["foo", "{}", "{}{a}", "a{{b}}", "k" * 250, "{tag}" + "k" * 1000]
    keys += ["".join(chance.choices("abcdefgh:é{}", k=chance.randrange(1, 40))) for _ in range(30)]
    port, bus_port = testlib.free_ports(2)
    command = ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--cluster-port", str(bus_port), "--cluster-enabled", "yes", "--save", ""]
    with tempfile.TemporaryDirectory() as directory, restartable.Nodes(2, [SLOTS]) as cluster:
        with subprocess.Popen(command, cwd=directory, stdout=subprocess.DEVNULL, preexec_fn=testlib.die_with_parent) as redis:
            try:
                testlib.wait_for(lambda: testlib.listens(port), "redis-server")
                with Resp(port) as c:
                    slots = c.pipeline([("CLUSTER", "KEYSLOT", key) for key in keys])
            finally:
                redis.kill()
        for i, (key, slot) in enumerate(zip(keys, slots)):
            found = cluster.ringctl("ring", "--redis-db=%d" % (i % 2), key)
            assert found["slot"] == found["point"] >> 18 == slot, (found, slot)
        status, text = testlib.run("-s", "127.0.0.1:%d" % cluster.port, "ring", "foo", program=testlib.ringctl_path())
        assert status == 0 and text.endswith("\nslot     12182\n"), text


def ring_shows_keys_outside_their_slot():
    with restartable.Nodes(2, [SLOTS]) as cluster:
        for db, key, is_in_slot in ((0, "k" * 250, True), (0, "k" * 251, False), (1, "k" * 246, True), (1, "k" * 247, False),
                                    (15, "k" * 197 + "{a}" + "k" * 99, True), (0, "k" * 198 + "{a}" + "k" * 99, False), (0, "k" * 65536, False)):
            found = cluster.ringctl("ring", "--redis-db=%d" % db, key)
            assert found["slot"] == binascii.crc_hqx(b"a" if "{" in key else key.encode(), 0) % 16384, found
            assert found["outside_slot"] != is_in_slot, (db, len(key))
            _, text = testlib.run("-s", "127.0.0.1:%d" % cluster.port, "ring", "--redis-db=%d" % db, key, program=testlib.ringctl_path())
            assert ("not stored with its slot" in text) != is_in_slot, text
            with Resp(cluster.port) as c:
                assert c.pipeline([("SELECT", db), ("SET", key, 1)]) == ["OK", "OK"]
                (owner,) = (node for node in cluster.nodes if node.name == found["owner"])
                testlib.wait_for(lambda: voting.own_stats(owner)["own_items"] == "1", "the key on " + owner.name)
                assert c.call("DEL", key) == 1
                testlib.wait_for(lambda: voting.own_stats(owner)["own_items"] == "0", "its removal")


def keys_of_one_slot(count):
    """They have no hash tag, so their points differ."""
    keys = (b"key:%d" % n for n in itertools.count())
    return list(itertools.islice((key for key in keys if binascii.crc_hqx(key, 0) % 16384 == 1000), count))


def script_of(a, b):
    return ("EVAL", "redis.call('SET', KEYS[1], 1) return redis.call('GET', KEYS[2])", 2, a, b)


def dialogues(a, b):
    """Yields commands on the keys A and B, and how many requests they count as."""
    yield [("SET", a, 1), ("GET", a), ("GET", b), ("INCR", a), ("TTL", a), ("GETSET", a, 1), ("PING",), ("GETDEL", a)], 7
    yield [("HSET", a, "f", 1), ("HGETALL", a), ("TYPE", a), ("DEL", a)], 4
    yield [("MSET", a, 1, b, 2), ("MGET", a, b)], 3
    yield [("RENAME", a, b), ("DEL", a, b), ("EXISTS", a, b)], 3
    yield [("WATCH", a, b), ("MULTI",), ("SET", a, 1), ("GET", b), ("DEL", a), ("EXEC",)], 4
    yield [("SADD", a, 1), ("SUNIONSTORE", b, a), ("DEL", a, b)], 3
    yield [("RPUSH", a, 1, 2), ("BLMOVE", a, b, "LEFT", "LEFT", 0), ("BLPOP", a, 0), ("DEL", b)], 4


def counts(cluster):
    stats = cluster.nodes[0].stats("cluster")
    return {node.name: (int(stats[node.name + ":client_requests"]), int(stats[node.name + ":client_forwards"])) for node in cluster.nodes}


def expect_counts(cluster, expected):
    testlib.wait_for(lambda: counts(cluster) == expected, lambda: "the requests and forwards %s, not %s" % (expected, counts(cluster)))


def talk(node, has_lua, a, b):
    """Returns the number of requests."""
    requests = 0
    with Resp(node.port) as c:
        for commands, count in dialogues(a, b):
            for command in commands:
                assert not isinstance(reply := c.call(*command), Error), (command, reply)
            requests += count
        if has_lua:
            assert c.pipeline([script_of(a, b), script_of(b, a)]) == [None, b"1"]
            requests += 2
        assert c.call("DEL", a, b) in (0, 2)
    with node.connect() as c:
        assert c.ask(b"set %s 0 0 1\r\nx\r\n" % a) == b"STORED\r\n" and c.ask(b"delete %s\r\n" % a) == b"DELETED\r\n"
        assert c.ask(b"get %s %s\r\n" % (a, b)) == b"END\r\n" and c.ask(b"mn\r\n") == b"MN\r\n"
    return requests + 5


def wait_for_counts(nodes):
    """The counts lag by up to a second. This lets them catch up."""
    def uptimes():
        return [int(voting.own_stats(node)["uptime"]) for node in nodes]
    before = uptimes()
    testlib.wait_for(lambda: all(new >= old + 2 for new, old in zip(uptimes(), before)), "two more seconds of uptime")


def reset_counts(cluster):
    wait_for_counts(cluster.nodes)
    for node in cluster.nodes:
        assert node.connect().ask(b"stats reset\r\n") == b"RESET\r\n"


def one_slot_stays_on_its_node():
    a, b = keys_of_one_slot(2)
    with restartable.Nodes(3, [SLOTS, "--scripts"]) as cluster:
        assert cluster.ringctl("ring", a)["point"] != cluster.ringctl("ring", b)["point"] and cluster.holders(a) == cluster.holders(b)
        primary, other, idle = sorted(cluster.nodes, key=lambda node: node.name != cluster.holders(a)[0])
        with Resp(idle.port) as c:
            has_lua = "LuaJIT" not in str(c.call("EVAL", "", 0))
        reset_counts(cluster)
        direct = talk(primary, has_lua, a, b) + talk(primary, has_lua, b"{%s}1" % a, b"{%s}2" % a)
        expected = {primary.name: (direct, 0), other.name: (0, 0), idle.name: (0, 0)}
        expect_counts(cluster, expected)

        # The primary does not count what it executes for the other node.
        indirect = talk(other, has_lua, a, b)
        expected[other.name] = (indirect, indirect)
        expect_counts(cluster, expected)


def slow_requests_count_once():
    # Outlasts the time for which pipelined scripts run together, so the next script is started again.
    spin = "local function now() local t = redis.call('TIME') return t[1] * 1e6 + t[2] end local last = now() + 10000 while now() < last do end"
    with restartable.Nodes(2, [SLOTS, "--scripts", "--failover=off", "--peer-timeout=60000"]) as cluster:
        primary, other = cluster.nodes
        key = cluster.key_of(primary)
        with Resp(primary.port) as direct, Resp(other.port) as indirect:
            scripts = 0 if "LuaJIT" in str(direct.call("EVAL", "", 0)) else 3
            reset_counts(cluster)
            with voting.paused(primary.pid):
                indirect.send("WATCH", key)
                wait_for_counts([other])
            assert indirect.read() == "OK" and indirect.call("UNWATCH") == "OK"
            for c in direct, indirect:
                assert c.pipeline([("EVAL", spin, 1, key)] * scripts) == [None] * scripts
        expect_counts(cluster, {primary.name: (scripts, 0), other.name: (scripts + 1, scripts + 1)})


def status_shows_recent_forwards():
    with restartable.Nodes(2, [SLOTS]) as cluster:
        busy, idle = cluster.nodes
        own, foreign = cluster.key_of(busy), cluster.key_of(idle)

        def has_share():
            with Resp(busy.port) as c:
                c.pipeline([("GET", own), ("GET", own), ("GET", own), ("GET", foreign)] * 1000)
            status = cluster.ringctl("status")
            return all(0.24 < (of["forwarded_share"] or 0) < 0.26 for of in (status, status["nodes"][0]))
        testlib.wait_for(has_share, lambda: "a quarter: %s" % cluster.ringctl("status"))
        _, text = testlib.run("-s", "127.0.0.1:%d" % busy.port, "status", "--verbose", program=testlib.ringctl_path())
        assert "forwarded  epoch" in text and "% of the requests in the last 10 s were forwarded" in text, text


def new_nodes_and_sidecars_take_the_ring():
    with restartable.Nodes(3, [SLOTS]) as cluster:
        first = cluster.nodes[0]
        restartable.write(first, restartable.KEYS, b"kept")
        cluster.common.remove(SLOTS)
        cluster.wait_member(new := cluster.join(first))
        assert cluster.ringctl("status", node=new)["ring"] == "slots" and int(voting.own_stats(new)["own_items"]) > 0
        cluster.settle(restartable.KEYS, {b"kept"})
        with testlib.sidecar_of(cluster) as sidecar:
            restartable.expect([sidecar], restartable.KEYS, {b"kept"})


def other_rings_are_refused():
    with restartable.Nodes(3, [SLOTS, DATA_DIR, "--durable"], own_options={1: ["--hash-tags"]}) as cluster:
        a, _, c = cluster.nodes
        restartable.write(a, restartable.KEYS, b"kept")
        assert cluster.ringctl("status")["ring"] == "slots"
        voting.stop(c)
        voting.set_option(c, "--ring", "native")
        c.options.append("--hash-tags")
        c.launch()
        assert c.wait() != 0 and "was written with the ring slots" in c.output(), c.output()
        voting.set_option(c, "--ring", "slots")
        voting.start(c)
        cluster.settle(restartable.KEYS, {b"kept"})


voting.run([slots_are_those_of_redis, ring_shows_keys_outside_their_slot, one_slot_stays_on_its_node, status_shows_recent_forwards,
            slow_requests_count_once, new_nodes_and_sidecars_take_the_ring, other_rings_are_refused], __doc__)
