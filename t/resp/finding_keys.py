#!/usr/bin/python3
"""A user with key prefixes lists its own keys and no others, and `redis-cli --hotkeys` names the hottest key."""

import contextlib
import os
import re
import shutil
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import passwords
import restartable
import testlib
from resp import Resp

USERS = "app {0} read,script app: [a]*b\nwriter {0} write app:\nnameless {0} read,no-bcast app:\nplain {0} read\n* all"
OWN = sorted([b"app:%d" % n for n in range(30)] + [b"app:", b"app:" + b"x" * 1000, b"[a]*b1"])
FOREIGN = [b"other:%d" % n for n in range(300)] + [b"", b"app", b"ab", b"xapp:1"]
BUSY = {**{"warm%d" % n: 10 for n in range(30)}, "hot": 5000}
LISTINGS = [("KEYS", "*"), ("SCAN", 0), ("RANDOMKEY",)]


def users_file(text):
    users = tempfile.NamedTemporaryFile("w", prefix="ringcache-users-")
    print(text.format(passwords.hashed("pw")), file=users, flush=True)
    os.chmod(users.name, 0o644)
    return users


def scan(c, *options):
    cursor, keys = c.call("SCAN", 0, *options)
    while cursor != b"0":
        cursor, more = c.call("SCAN", cursor, *options)
        keys += more
    return sorted(keys)


def check_listings(port):
    with Resp(port) as c:
        assert c.call("MSET", *(word for key in OWN + FOREIGN for word in (key, 1))) == "OK" and scan(c) == sorted(OWN + FOREIGN)
        has_scripts = c.call("EVAL", "return 1", 0) == 1
        assert c.call("AUTH", "app", "pw") == "OK"
        assert sorted(c.call("KEYS", "*")) == scan(c, "COUNT", 3) == scan(c, "TYPE", "string") == OWN
        assert c.call("KEYS", "other:*") == scan(c, "MATCH", "other:1") == [] and c.call("KEYS", "*:29") == [b"app:29"]
        assert set(c.pipeline([("RANDOMKEY",)] * 10)) <= set(OWN)
        assert sorted(c.pipeline([("MULTI",), ("KEYS", "*"), ("EXEC",)])[-1][0]) == OWN
        assert not has_scripts or sorted(c.call("EVAL", "return redis.call('keys', '*')", 1, "app:1")) == OWN
        assert c.call("SLOWLOG", "GET").startswith("NOPERM")
        assert c.pipeline([("SELECT", 1), ("RANDOMKEY",)]) == ["OK", None]
        for user in "writer", "nameless", "plain":
            assert c.call("AUTH", user, "pw") == "OK" and all(reply.startswith("NOPERM") for reply in c.pipeline(LISTINGS)), user


def users_list_their_own_keys(_, __):
    with users_file(USERS) as users, users_file(USERS.replace("script app:", "script other: app:")) as wider:
        options = ["--users=" + users.name, "--scripts"]
        with testlib.ringcached(options) as server:
            check_listings(server.port)
        # A pause of the machine must not fail a node over.
        with testlib.Cluster(3, ["-t", "1", "--failover=off", "--peer-timeout=60000", *options]) as cluster:
            cluster.wait_linked()
            check_listings(cluster.nodes[0].port)
            with testlib.sidecar_of(cluster, *options) as sidecar:
                check_listings(sidecar.port)
            with testlib.sidecar_of(cluster, "--users=" + wider.name) as sidecar, Resp(sidecar.port) as c:
                assert c.call("AUTH", "app", "pw") == "OK" and all(reply.startswith("NOPERM") for reply in c.pipeline(LISTINGS))


def rules_of_redis_limit_listings(_, __):
    rules = "save \"\"\nuser app on >pw ~app:* +@all\nuser blind on >pw ~app:* +@all -keys -scan -randomkey\nuser keyless on >pw +@all"
    with users_file(rules) as conf, testlib.ringcached(["--redis-conf=" + conf.name, "-m", "64"]) as server, Resp(server.port) as c:
        assert c.call("MSET", "app:1", 1, "other", 1) == "OK"
        assert c.pipeline([("AUTH", "app", "pw"), *LISTINGS]) == ["OK", [b"app:1"], [b"0", [b"app:1"]], b"app:1"]
        assert c.pipeline([("AUTH", "keyless", "pw"), *LISTINGS]) == ["OK", [], [b"0", []], None]
        assert c.call("AUTH", "blind", "pw") == "OK" and all(reply.startswith("NOPERM") for reply in c.pipeline(LISTINGS))


def hottest(server, reads):
    """The first key of the summary."""
    with Resp(server.port) as c:
        c.pipeline([("FLUSHALL",)] + [command for key, n in reads.items() for command in [("SET", key, 1)] + [("GET", key)] * n])
    result = subprocess.run(["redis-cli", "-p", str(server.port), "--hotkeys"], capture_output=True, text=True, timeout=60, check=False)
    assert result.returncode == 0, result
    return re.search(r"keyname: \W*(\w+)", result.stdout).group(1)


def hotkeys_names_the_hottest(_, __):
    for policy in "s3fifo", "noeviction", "lfu":
        with testlib.ringcached(["--eviction=" + policy]) as server:
            assert policy == "lfu" or hottest(server, {"cold": 0, "once": 1, "twice": 2}) == "twice", policy
            assert hottest(server, BUSY) == "hot", policy


def one_primary_through_any_node(_, __):
    with restartable.Nodes(3, ["--profile=redis"]) as cluster, contextlib.ExitStack() as stack:
        clients = {node: stack.enter_context(Resp(node.port)) for node in cluster.nodes}
        for node in cluster.nodes:
            assert hottest(node, {node.name + key: n for key, n in BUSY.items()}) == node.name + "hot"
        c = clients[cluster.nodes[0]]
        assert c.pipeline([("FLUSHALL",), *(("SET", key, 1) for key in FOREIGN), ("WAIT", 1, 0)])[-1] == 1
        primary = max(cluster.nodes, key=lambda node: int(node.stats()["forwarded_in"]))
        for fails in False, True:
            cursor, keys = 0, []
            for call in range(200):
                if fails and call == 15:
                    del clients[primary]
                    primary.kill()
                    restartable.wait_failover(list(clients), primary)
                cursor, more = list(clients.values())[call % len(clients)].call("SCAN", cursor)
                keys += more
                assert int(cursor) < 2 ** 31
                if cursor == b"0":
                    break
            assert cursor == b"0" and set(keys) == set(FOREIGN) and (len(keys) > len(FOREIGN)) == fails


def main():
    if shutil.which("redis-cli") is None:
        testlib.skip("redis-cli is not installed")
    testlib.tell([users_list_their_own_keys, rules_of_redis_limit_listings, hotkeys_names_the_hottest, one_primary_through_any_node],
                 testlib.arguments_of(__doc__), lambda story: contextlib.nullcontext())


if __name__ == "__main__":
    main()
