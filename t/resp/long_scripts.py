#!/usr/bin/python3
"""Long scripts finish: large invalidations, planned changes and stops meanwhile, and the time limits.

    long_scripts.py [--only NAME] [--keys 30000]
"""

import contextlib
import os
import subprocess
import sys
import tempfile
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import restartable
import testlib
import voting
from forms import full_story, sized
from resp import Error, Resp

OPTIONS = ["-m", "512", "-t", "2", "--scripts"]
INVALIDATE = "for _, k in ipairs(redis.call('smembers', KEYS[1])) do redis.call('del', k) end"
# Counts twice, with ARGV[1] milliseconds of reads in between.
TWICE = """local function now() local t = redis.call('TIME') return t[1] * 1000 + t[2] / 1000 end
local ends = now() + ARGV[1]
redis.call('INCR', KEYS[1]) while now() < ends do redis.call('GET', KEYS[1]) end return redis.call('INCR', KEYS[2])"""


def nodes_of(setting):
    return getattr(setting, "nodes", [setting])


def invalidate(setting, _, count):
    with Resp(nodes_of(setting)[0].port, timeout=600) as c:
        for first in range(0, count, 5000):
            keys = [b"wordpress:post_meta:%d:a-long-group" % n for n in range(first, first + 5000)]
            assert c.pipeline([("SADD", "tag", *keys), ("MSET", *(word for key in keys for word in (key, "v")))]) == [5000, "OK"]
        begun = time.monotonic()
        reply = c.call("EVAL", INVALIDATE, 1, "tag")
        assert reply is None, reply
        print(f"{(time.monotonic() - begun) / count * 1e6:.1f} microseconds for each of {count} keys")
        assert c.call("DBSIZE") == 1


@full_story
def invalidate_on_three(cluster, chance, count):
    epoch = cluster.ringctl("nodes")["epoch"]
    invalidate(cluster, chance, count)
    assert cluster.ringctl("nodes")["epoch"] == epoch


def more_keys_than_a_transaction(server, *_):
    with Resp(server.port) as c:
        assert c.call("EVAL", "for i = 1, 260000 do redis.call('DEL', 'k' .. i) end", 0) is None


def waiting_is_not_running(cluster, *_):
    """The default timeout is 5 s. The node with the key is paused for longer, within --peer-timeout."""
    key = b"k"
    primary, other, *_ = cluster.by_role(key)
    with Resp(other.port) as c:
        c.send("EVAL", "local key = ARGV[1] for i = 1, 20000 do redis.call('INCR', key) end return 1", 0, key)
        time.sleep(0.1)
        with primary.standing_still():
            time.sleep(5.5)
        assert c.read() == 1


def grouped(cluster):
    """The primary, the replica and the third node of database 3."""
    cluster.wait_recovered()
    cluster.ringctl("databases", "group", "3")
    cluster.wait_recovered()
    with Resp(cluster.nodes[0].port) as c:
        assert c.pipeline([("SELECT", 3), ("MSET", "a", 0, "b", 0), ("WAIT", 1, 0)])[2] == 1
    counts = {node: node.stats("cluster") for node in cluster.nodes}
    own = {node: int(stats[f"n{cluster.nodes.index(node)}:own_items"]) + int(node.stats()["curr_items"]) for node, stats in counts.items()}
    return sorted(cluster.nodes, key=own.get, reverse=True)


@contextlib.contextmanager
def counting(node, milliseconds):
    """Runs the script again and again. Every run must succeed."""
    replies, stops = [], threading.Event()

    def repeat():
        with Resp(node.port) as c:
            c.call("SELECT", 3)
            while not stops.is_set():
                replies.append(c.call("EVAL", TWICE, 2, "a", "b", milliseconds))
    thread = threading.Thread(target=repeat)
    thread.start()
    try:
        testlib.wait_for(lambda: replies, "the first run")
        yield
    finally:
        stops.set()
        thread.join()
    with Resp(node.port) as c:
        assert replies == list(range(1, len(replies) + 1)), replies
        assert c.pipeline([("SELECT", 3), ("MGET", "a", "b")])[1] == [b"%d" % len(replies)] * 2


@full_story
def replica_restarts(cluster, *_):
    _, replica, third = grouped(cluster)
    with counting(third, 700):
        assert replica.stop() == 0
        replica.start()
        cluster.wait_recovered()


def primary_restarts(cluster, *_):
    primary, _, third = grouped(cluster)
    with counting(third, 700):
        assert primary.stop() == 0
        assert "a topology change waits for the script" in primary.output()
        primary.start()
        cluster.wait_recovered()


def drain(cluster, node, command=("failover",)):
    return subprocess.run([testlib.ringctl_path(), "-s", f"127.0.0.1:{node.port}", "-S", cluster.secret.name, *command,
                           f"n{cluster.nodes.index(node)}"], capture_output=True, text=True, check=False)


def primary_is_drained(cluster, *_):
    primary, _, third = grouped(cluster)
    with counting(third, 700):
        done = drain(cluster, primary)
        assert done.returncode == 0, done.stderr


@full_story
def change_gives_up(cluster, *_):
    primary, *_, third = grouped(cluster)
    with Resp(third.port) as c, Resp(third.port) as other:
        sha = c.call("SCRIPT", "LOAD", TWICE).decode()
        c.call("SELECT", 3)
        c.send("EVALSHA", sha, 2, "a", "b", 600000)
        testlib.wait_for(lambda: "UNKILLABLE" in str(other.call("SCRIPT", "KILL")), "the script")
        done = drain(cluster, primary)
        assert done.returncode != 0 and f"was given up because of the script {sha} of the client tcp:127.0.0.1:" in done.stderr, done.stderr
        assert other.call("SCRIPT", "KILL", "FORCE") == "OK" and "killed" in c.read()
    time.sleep(2)
    assert [node["eligible"] for node in cluster.ringctl("nodes")["nodes"]] == [True] * len(cluster.nodes)


@full_story
def primary_is_removed(cluster, *_):
    primary, *_, last = grouped(cluster)
    with counting(last, 700):
        done = drain(cluster, primary, ("nodes", "remove"))
        assert done.returncode == 0, done.stderr


def durable_script_has_no_timeout(server, *_):
    with Resp(server.port) as c, Resp(server.port) as other:
        assert "--script-timeout" in c.call("EVAL", "while true do end", 0)
        assert c.call("EVAL", TWICE, 2, "a", "b", 600) == 1
        for _ in range(2):  # known scripts of a pipeline share their locks
            assert "--script-timeout" in c.pipeline([("EVAL", "redis.call('INCR', KEYS[1])", 1, "c"), ("EVAL", "while true do end", 1, "c")])[1]
        c.send("EVAL", TWICE, 2, "a", "b", 600000)
        testlib.wait_for(lambda: "UNKILLABLE" in str(other.call("SCRIPT", "KILL")), "the script")
        assert isinstance(other.call("SCRIPT", "KILL", "NOW"), Error) and other.call("SCRIPT", "KILL", "FORCE") == "OK"
        assert "killed" in c.read() and c.call("MGET", "a", "b") == [b"2", b"1"]


def stop_waits_for_script(server, *_):
    with Resp(server.port) as c, Resp(server.port) as other:
        c.send("EVAL", TWICE, 2, "a", "b", 1000)
        testlib.wait_for(lambda: "UNKILLABLE" in str(other.call("SCRIPT", "KILL")), "the script")
        assert server.stop() == 0
    server.start()
    with Resp(server.port) as c:
        assert c.call("MGET", "a", "b") == [b"1", b"1"]


ENDLESS = """redis.call('INCR', 'a') redis.call('DEL', 'b') redis.call('APPEND', 'text', '!') redis.call('LMOVE', 'list', 'new', 'LEFT', 'LEFT')
while true do redis.call('GET', 'a') end"""


@contextlib.contextmanager
def endless_script(node):
    with Resp(node.port) as c, Resp(node.port) as other:
        assert c.pipeline([("MSET", "a", 1, "b", 1, "text", "x" * 9000), ("RPUSH", "list", *range(3000))]) == ["OK", 3000]
        c.send("EVAL", ENDLESS, 0)
        testlib.wait_for(lambda: "UNKILLABLE" in str(other.call("SCRIPT", "KILL")), "the script")
        assert other.call("SET", "later", 1) == "OK"
        yield other


def expect_no_script(node):
    with Resp(node.port) as c:
        replies = c.pipeline([("MGET", "a", "b", "later"), ("STRLEN", "text"), ("LLEN", "list"), ("LLEN", "new")])
        assert replies == [[b"1"] * 3, 9000, 3000, 0], replies


def stop_undoes_endless_script(server, *_):
    with endless_script(server) as c:
        assert not isinstance(c.call("BGSAVE"), Error)
        c.send("SHUTDOWN", "NOSAVE")
        server.wait_output("the next start undoes its writes")
    for _ in range(2):
        assert server.stop() == 0
        server.start()
        expect_no_script(server)


@full_story
def primary_undoes_endless_script(*_):
    with restartable.Nodes(3, ["--profile=redis", "--data-dir={directory}"]) as cluster:
        primary, *others = cluster.nodes
        with endless_script(others[1]):
            voting.power_off(*others)
            voting.stop(primary)
        voting.start(*cluster.nodes)
        cluster.settle()
        expect_no_script(primary)
        primary.kill()
        restartable.wait_failover(others, primary)
        expect_no_script(others[0])


@full_story
def stop_ends_script_without_keys(cluster, *_):
    """The script holds no key, so it delays no handover. Its flush is still announced when the worker ends."""
    node = cluster.nodes[0]
    with Resp(node.port) as c, Resp(node.port) as other:
        assert c.call("RPUSH", "k", 1) == 1
        c.send("EVAL", "redis.call('FLUSHDB') while true do end", 0)
        testlib.wait_for(lambda: other.call("DBSIZE") == 0, "the flush")
        begun = time.monotonic()
        assert node.stop() == 0, node.output()
        assert time.monotonic() - begun < 20


def second_limit(server, *_):
    with Resp(server.port) as c:
        assert "--max-script-time" in c.call("EVAL", "while true do end", 0)


@full_story
def survives_rolling_restart(cluster, *_):
    with Resp(cluster.nodes[0].port) as c:
        sha = c.call("SCRIPT", "LOAD", "return 7")
    for node in cluster.nodes:
        assert node.stop() == 0
        node.start()
        cluster.wait_recovered()
    with Resp(cluster.nodes[1].port) as c:
        assert c.call("EVALSHA", sha, 0) == 7


@contextlib.contextmanager
def setting(story):
    with tempfile.TemporaryDirectory(prefix="ringcache-") as directory:
        os.chmod(directory, 0o777)
        durable = ["--data-dir", directory + "/data", "--durable"]
        # A sanitizer makes the script ten times slower. The plain build shows that the default timeout suffices.
        slow = ["--script-timeout=600000"] if testlib.is_sanitized() else []
        alone = {invalidate: slow, more_keys_than_a_transaction: ["--script-timeout=600000"], second_limit: ["--max-script-time=100"],
                 durable_script_has_no_timeout: [*durable, "--script-timeout=200"], stop_waits_for_script: durable,
                 stop_undoes_endless_script: [*durable, "-A"], primary_undoes_endless_script: []}
        more = {waiting_is_not_running: ["--failover=off", "--peer-timeout=60000"], change_gives_up: ["--script-timeout=600000"],
                stop_ends_script_without_keys: ["--script-timeout=600000"], invalidate_on_three: slow}
        count = 4 if story is primary_is_removed else 3
        with testlib.ringcached(OPTIONS + alone[story]) if story in alone else testlib.Cluster(count, OPTIONS + more.get(story, [])) as made:
            yield made


if __name__ == "__main__":
    arguments = testlib.arguments_of(__doc__, keys=sized(10000, 50000 if testlib.is_sanitized() else 1000000))
    testlib.tell([invalidate, invalidate_on_three, more_keys_than_a_transaction, full_story(waiting_is_not_running), replica_restarts,
                  full_story(primary_restarts), primary_is_drained, primary_is_removed, change_gives_up, durable_script_has_no_timeout,
                  stop_waits_for_script, stop_undoes_endless_script, primary_undoes_endless_script, stop_ends_script_without_keys,
                  second_limit, survives_rolling_restart],
                 arguments, setting, arguments.keys)
