#!/usr/bin/python3
"""What SLOWLOG, LATENCY, INFO and LOLWUT report with --profile=redis, also on a node that is not the primary."""

import contextlib
import os
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import passwords
import restartable
import testlib
import voting
from resp import Resp

PROFILE = ["--profile=redis", "-m", "64", "-t", "2"]
# Runs for 30 ms.
SPIN = "local function now() local t = redis.call('TIME') return t[1] * 1e6 + t[2] end local last = now() + 30000 while now() < last do end"


def logged(c, *words):
    """The entries that WORDS leave in the slow log, each as its arguments and its client's name."""
    assert c.call("CONFIG", "SET", "slowlog-log-slower-than", 0) == "OK" and c.call("SLOWLOG", "RESET") == "OK"
    c.call(*words)
    return [(entry[3], entry[5]) for entry in c.call("SLOWLOG", "GET", -1) if entry[3][0] not in (b"SLOWLOG", b"(unknown)")]


def the_slow_log_quotes_commands(_, chance):
    with testlib.Cluster(2, PROFILE) as cluster:
        cluster.wait_linked()
        for node in cluster.nodes:
            with Resp(node.port) as c:
                assert c.call("CLIENT", "SETNAME", "worker") == "OK"
                for words in ([b"GET", b"k"], [b"zRange", b"z", b"0", b"-1"], [b"SET", b"k", b""]):
                    entries = logged(c, *words)
                    assert entries == [(words, b"worker")], entries
                assert logged(c, "SET", "k", "v" * 1000)[0][0][2] == b"v" * 128 + b"... (872 more bytes)"
                assert logged(c, "SADD", "s", *range(100))[0][0][30:] == [b"28", b"... (71 more arguments)"]
                for _ in range(300):  # with --durable, some are confirmed in the turn in which they begin
                    assert [words[-1] for words, _ in logged(c, "SADD", "s", *["m" * 200] * 9)] == [b"... (7 more arguments)"]


def the_slow_log_describes_writes_that_wait(_, chance):
    with testlib.Cluster(2, [*PROFILE, "--sync-replicas=1"]) as cluster, Resp(cluster.nodes[0].port) as c:
        testlib.wait_for_value(lambda: c.call("SET", "k", "old"), "OK", "a confirmed write")
        assert logged(c, "SET", "k", "new") == [([b"SET", b"k", b"new"], b"")]
        for size in 5, 500000:
            with cluster.nodes[0].connect() as memcached:
                assert c.call("SLOWLOG", "RESET") == "OK" and memcached.set(b"key", b"v" * size) == b"STORED\r\n"
                log = memcached.stats("slow")
            entries = [name.removesuffix("command") for name, value in log.items() if value == "set"]
            assert {(log.get(entry + "key"), log[entry + "size"]) for entry in entries} == {("key", str(size))}, log


def a_command_that_waits_for_its_key_is_reported_once(_, chance):
    with testlib.ringcached(PROFILE) as node, Resp(node.port) as c, Resp(node.port) as holder, node.connect() as memcached:
        def has_waited():
            assert c.call("CONFIG", "RESETSTAT") == "OK"
            holder.send("EVAL", SPIN, 1, "k")
            entries = [words for words, _ in logged(c, "SET", "k", "v") if words[0] == b"SET"]
            assert holder.read() is None
            assert entries == [[b"SET", b"k", b"v"]], entries
            stats = memcached.stats()
            assert stats["cmd_set"] == "1" and b"cmdstat_set:calls=1," in c.call("INFO", "commandstats")
            return stats["lock_waits"] != "0"
        if "LuaJIT" not in str(c.call("EVAL", "", 0)):
            testlib.wait_for(has_waited, "a SET that waits for the script")


def a_command_that_returns_to_its_node_is_logged_once(_, chance):
    with restartable.Nodes(3, PROFILE) as cluster:
        primary, replica = [node for name in cluster.holders(b"z") for node in cluster.nodes if node.name == name][:2]
        with Resp(replica.port) as c:
            assert c.call("CONFIG", "SET", "slowlog-log-slower-than", 0) == "OK"
            with voting.paused(primary.pid):
                c.call("ZCARD", "z")
            entries = [entry[3] for entry in c.call("SLOWLOG", "GET", -1)]
        assert entries.count([b"ZCARD", b"z"]) == 1, entries


def the_slow_log_keeps_secrets(_, chance):
    with testlib.ringcached(PROFILE) as node, Resp(node.port) as c:
        for words in ("AUTH secret", "ATUH secret", "AUTH", "HELLO 2 AUTH user secret", "ACL SETUSER user >secret", "CONFIG SET requirepass secret"):
            entries = logged(c, *words.split())
            assert entries and "secret" not in repr(entries), entries
    for option, shown in (("-X", [b"SET"]), ("--no-slow-arguments", [b"set", b"k"])):
        with testlib.ringcached([*PROFILE, option]) as node, Resp(node.port) as c:
            assert c.call("CONFIG", "SET", "slowlog-log-slower-than", 0) == "OK" and c.call("SET", "k", "secret") == "OK"
            assert shown in [entry[3] for entry in c.call("SLOWLOG", "GET")]


def the_slow_log_shows_values_only_to_readers(_, chance):
    with tempfile.NamedTemporaryFile("w", prefix="ringcache-users-") as users:
        print("default {0} all\nlister {0} dump".format(passwords.hashed("pw")), file=users, flush=True)
        os.chmod(users.name, 0o644)
        with testlib.ringcached([*PROFILE, "--users=" + users.name]) as node, Resp(node.port) as c:
            assert c.call("AUTH", "pw") == "OK" and logged(c, "SET", "k", "v") == [([b"SET", b"k", b"v"], b"")]
            assert c.call("AUTH", "lister", "pw") == "OK"
            assert [entry[3] for entry in c.call("SLOWLOG", "GET") if entry[3][0] == b"SET"] == [[b"SET", b"k"]]


def latency_has_its_own_threshold(_, chance):
    with testlib.ringcached(PROFILE) as node, Resp(node.port) as c:
        c.call("EVAL", SPIN, 0)
        assert c.call("SLOWLOG", "LEN") > 0 and c.call("LATENCY", "LATEST") == []
        for asked, shown, events in ((0, b"0", []), (20, b"20", [b"command"]), (2, b"10", [b"command"]), (3600000, b"3600000", [])):
            assert c.call("CONFIG", "SET", "latency-monitor-threshold", asked) == "OK"
            assert c.call("CONFIG", "GET", "latency-monitor-threshold")[1] == shown
            assert [event[0] for event in c.call("LATENCY", "LATEST")] == events


def info_counts_the_replicas_that_are_up(_, chance):
    with testlib.Cluster(2, PROFILE) as cluster, Resp(cluster.nodes[0].port) as c:
        testlib.wait_for(lambda: b"connected_slaves:1\r\n" in c.call("INFO", "replication"), "the replica")
        assert c.call("SET", "k", "v") == "OK" and c.call("WAIT", 1, 0) == 1
        cluster.nodes[1].stop()
        testlib.wait_for(lambda: b"connected_slaves:0\r\n" in c.call("INFO", "replication"), "the loss of the replica")


def lolwut_names_both_versions(_, chance):
    with testlib.ringcached([*PROFILE, "--redis-version=7.4.2"]) as node, Resp(node.port) as c:
        text = c.call("LOLWUT", "VERSION", 5, 10)
        assert text.startswith(b"Ringcache ") and text.endswith(b"Redis ver. 7.4.2\n"), text
        assert c.call("LOLWUT", "VERSION", "x") == "ERR value is not an integer or out of range"


def main():
    stories = [the_slow_log_quotes_commands, the_slow_log_describes_writes_that_wait, the_slow_log_keeps_secrets, the_slow_log_shows_values_only_to_readers,
               a_command_that_waits_for_its_key_is_reported_once, a_command_that_returns_to_its_node_is_logged_once,
               latency_has_its_own_threshold, info_counts_the_replicas_that_are_up, lolwut_names_both_versions]
    testlib.tell(stories, testlib.arguments_of(__doc__), lambda story: contextlib.nullcontext())


if __name__ == "__main__":
    main()
