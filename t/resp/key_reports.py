#!/usr/bin/python3
"""INFO's counts of field expiry, the hints of RESTORE and the lag of a group are those of Redis 8, also in a cluster and after a restart."""

import contextlib
import os
import signal
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib
import voting
from resp import Error, Resp

OPTIONS = ["-t", "2", "-m", "64", "--databases=32", "--scripts"]
READ = "XREADGROUP GROUP g c COUNT %d STREAMS $s >"

# What happens to a stream with the messages 1 to 5 and a new group; then the group's entries-read and lag.
STREAMS = [
    ([], None, 5),
    ([READ % 1, "XTRIM $s MAXLEN 2"], 1, 2),
    ([READ % 1, "XTRIM $s MAXLEN 2", READ % 1], 4, 1),
    ([READ % 1, "XTRIM $s MINID 9"], 1, 0),
    ([READ % 2, "XADD $s MAXLEN 1 6 f v", READ % 1], 6, 0),
    ([READ % 1, "XDEL $s 1 2"], 1, 3),
    ([READ % 1, "XDEL $s 3"], 1, None),
    ([READ % 1, "XDEL $s 2", READ % 1], None, None),
    ([READ % 1, "XDEL $s 3", READ % 9], 5, 0),
    ([READ % 3, "XDEL $s 2", READ % 1], 4, 1),
    (["XGROUP SETID $s g 5 ENTRIESREAD 9"], 5, 0),
    (["XGROUP DESTROY $s g", "XGROUP CREATE $s g $ ENTRIESREAD 9"], 5, 0),
    ([READ % 5, "XTRIM $s MAXLEN 1", "XSETID $s 5 ENTRIESADDED 2"], 2, 0),
]


def run(c, key, *lines):
    for line in lines:
        reply = c.call(*line.replace("$s", key).split())
        assert not isinstance(reply, Error), (line, reply)


def info(c, section):
    return dict(line.split(":", 1) for line in c.call("INFO", section).decode().splitlines() if ":" in line)


def as_map(reply):
    return dict(zip(reply[::2], reply[1::2]))


def fill(c):
    """Leaves the streams, and in two databases six keys, of which three are hashes whose fields expire."""
    for db in 20, 1:
        assert c.call("SELECT", db) == "OK"
        for key in "abcdef":
            run(c, key, "HSET $s f 1 g 2", "HEXPIRE $s 900 FIELDS 1 f")
        run(c, "", "HPERSIST a FIELDS 1 f", "SET b v", "HDEL c f", "EXPIRE d 900", "RENAME e moved", "COPY f copy", "DEL f")
    assert c.call("SELECT", 0) == "OK"
    for n, (lines, _, _) in enumerate(STREAMS):
        run(c, f"s{n}", *(f"XADD $s {i} f v" for i in range(1, 6)), "XGROUP CREATE $s g 0", *lines)


def check_filled(c):
    line = "keys=6,expires=1,avg_ttl=0,subexpiry=3"
    expected = {"db0": f"keys={len(STREAMS)},expires=0,avg_ttl=0,subexpiry=0", "db1": line, "db20": line}
    testlib.wait_for(lambda: info(c, "all").items() >= expected.items(), "the counts of the keys")
    assert info(c, "keyspace")["db20"] == line + ",keys_with_volatile_items=3"
    for n, (lines, *progress) in enumerate(STREAMS):
        for group, in c.call("XINFO", "GROUPS", f"s{n}"), as_map(c.call("XINFO", "STREAM", f"s{n}", "FULL"))[b"groups"]:
            assert [as_map(group)[name] for name in (b"entries-read", b"lag")] == progress, (lines, group)


def check_hints(c):
    run(c, "", "SET short v", "SETRANGE long 200000 v", "HSET hash f v")
    for key in "short", "long", "hash":
        dump = c.call("DUMP", key)
        for given, least in (1000, 1000), (2 ** 40, 36000), (0, 0):
            assert c.call("RESTORE", key, 0, dump, "REPLACE", "IDLETIME", given) == "OK"
            assert least <= c.call("OBJECT", "IDLETIME", key) < least + 100
        for given, shown in (255, 122), (40, 40):
            assert c.pipeline([("RESTORE", key, 0, dump, "REPLACE", "FREQ", given), ("OBJECT", "FREQ", key)]) == ["OK", shown]
        assert c.call("RESTORE", key, 0, dump, "IDLETIME", 500).startswith("BUSYKEY") and c.call("OBJECT", "IDLETIME", key) < 100
        assert c.pipeline([("MULTI",), ("DEL", key), ("RESTORE", key, 0, dump, "IDLETIME", 500), ("EXEC",)])[-1] == [1, "OK"]
        assert c.call("OBJECT", "IDLETIME", key) >= 500
        assert c.call("EVAL", "return redis.call('RESTORE', KEYS[1], 0, ARGV[1], 'REPLACE', 'IDLETIME', 700)", 1, key, dump) == "OK"
        assert c.call("OBJECT", "IDLETIME", key) >= 700 and c.call("DEL", key) == 1


def check_expired(clients):
    def counts():
        return [sum(int(info(c, "stats")[name]) for c in clients) for name in ("expired_subkeys", "expired_fields", "expired_subkeys_active")]

    run(clients[0], "h", "HSET $s a 1 b 2 c 3 d 4 e 5 f 6", "HEXPIRE $s 0 FIELDS 2 a none", "HGETEX $s EXAT 1 FIELDS 1 b", "HSETEX $s EXAT 1 FIELDS 1 c 3",
        "HGETDEL $s FIELDS 1 d")
    assert counts() == [3, 3, 0]
    run(clients[0], "h", "HPEXPIRE $s 1 FIELDS 2 e f")
    testlib.wait_for(lambda: counts() == [5, 5, 2], "the removal of the fields")
    assert all(c.call("CONFIG", "RESETSTAT") == "OK" for c in clients) and counts() == [0, 0, 0]


def standalone(server, _):
    with Resp(server.port) as c:
        check_expired([c])
        check_hints(c)
        for policy in "allkeys-lfu", "allkeys-lru", "noeviction":
            assert c.call("CONFIG", "SET", "maxmemory-policy", policy) == "OK"
            check_hints(c)


def restarts(*_):
    with tempfile.TemporaryDirectory() as path:
        os.chmod(path, 0o777)
        for options, how in (([f"--data-dir={path}/journal", "--sync=always"], signal.SIGKILL), (["-e", path + "/memory"], signal.SIGUSR1)):
            with testlib.ringcached([*OPTIONS, *options]) as server:
                with Resp(server.port) as c:
                    fill(c)
                    check_filled(c)
                server.stop(how)
                server.restart()
                with Resp(server.port) as c:
                    check_filled(c)
                    assert c.call("FLUSHALL") == "OK"
                    run(c, "", "SELECT 1", "SET k v")
                    testlib.wait_for(lambda: info(c, "keyspace") == {"db1": "keys=1,expires=0,avg_ttl=0,subexpiry=0"}, "the counts after a flush")


def failover(cluster, _):
    cluster.wait_linked()
    cluster.wait_recovered()
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Resp(node.port)) for node in cluster.nodes]
        check_expired(clients)
        for c in clients:
            check_hints(c)
        fill(c := clients[0])
        check_filled(c)
        testlib.wait_for(lambda: c.call("WAIT", 1, 1000) == 1, "the replicas")
        voting.stop(cluster.nodes.pop(), how=signal.SIGKILL)
        testlib.wait_for(lambda: not any(isinstance(c.call("XLEN", f"s{n}"), Error) for n in range(len(STREAMS))), "the failover")
        check_filled(c)


def setting(story):
    if story is failover:
        return testlib.Cluster(3, OPTIONS)
    return contextlib.nullcontext() if story is restarts else testlib.ringcached(OPTIONS)


if __name__ == "__main__":
    testlib.tell([standalone, restarts, failover], testlib.arguments_of(__doc__), setting)
