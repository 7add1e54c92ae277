#!/usr/bin/python3
"""With --databases, a database above 15 works like the others. t/upgrade/databases.py has the files and older releases.

    high_databases.py [--only NAME]
"""

import contextlib
import itertools
import os
import re
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import regions
import restartable
import testlib
import voting
from following import Follower
from forms import sized
from redis_servers import Redis, checked, every_type
from resp import Error, Resp
from ringctl_runner import run_ringctl

MANY = "--databases=1024"
OPTIONS = [MANY, "--scripts", "--notify-keyspace-events=KEAm"]
KEYS = [b"", b"a", b"b", b"c", b"{t}d", *(b"x" * n for n in (244, 245, 246, 247, 251)), b"y" * 300 + b"{t}"]
OUT_OF_RANGE = "ERR DB index is out of range"


def ask(server, db, *commands):
    with Resp(server.port) as client:
        return checked(client.pipeline([("SELECT", db), *commands]))[1:]


def keyspace(server):
    return {int(db): int(keys) for db, keys in re.findall(rb"db(\d+):keys=(\d+)", ask(server, 0, ("INFO", "keyspace"))[0])}


def check_keys(server, db, other):
    n, gets = len(KEYS), [("GET", key) for key in KEYS]
    ask(server, db, *(("SET", key, key, "EX", 1000) for key in KEYS))
    assert ask(server, db, *gets, ("MGET", *KEYS), ("MGET", *KEYS[1:4]), ("DBSIZE",)) == [*KEYS, KEYS, KEYS[1:4], n]
    listed, (cursor, scanned), one, info, client = ask(server, db, ("KEYS", "*"), ("SCAN", 0, "COUNT", 1000), ("RANDOMKEY",), ("INFO",), ("CLIENT", "INFO"))
    while cursor != b"0":
        cursor, more = ask(server, db, ("SCAN", cursor, "COUNT", 1000))[0]
        scanned += more
    assert set(listed) == set(scanned) == set(KEYS) and one in KEYS
    assert b"db%d:keys=%d,expires=%d," % (db, n, n) in info and b" db=%d " % db in client
    assert ask(server, db, *(("MOVE", key, other) for key in KEYS)) == [1] * n and keyspace(server) == {other: n}
    assert ask(server, other, *(("COPY", key, key, "DB", db) for key in KEYS), ("FLUSHDB",), *gets) == [1] * n + ["OK"] + [None] * n
    assert ask(server, db, *gets) == KEYS and keyspace(server) == {db: n}
    ask(server, db, ("FLUSHALL",))


def check_transactions(server, key):
    assert ask(server, 500, ("MULTI",), ("SET", key, 1), ("INCR", key), ("EXEC",))[-1] == ["OK", 2]
    assert ask(server, 4, ("WATCH", key), ("MULTI",), ("GET", key), ("SELECT", 500), ("INCR", key), ("EXEC",), ("GET", key))[-2:] == [[None, "OK", 3], b"3"]
    script = "local v = redis.call('getdel', KEYS[1]) redis.call('select', 1023) return redis.call('incrby', KEYS[1], v)"
    assert ask(server, 500, ("EVAL", script, 1, key)) == [3] and ask(server, 1023, ("GETDEL", key)) == [b"3"]
    for large, size in (("SADD", key, *range(600), "x"), ("SCARD", key)), (("SETRANGE", key, 99999, "x"), ("STRLEN", key)):
        written, _, _, _, _, found, _ = ask(server, 756, large, ("MOVE", key, 500), ("SELECT", 500), ("RENAME", key, "z"), ("RENAME", "z", key), size,
                                            ("DEL", key))
        assert written == found


def check_pushes(server, key):
    with Resp(server.port) as subscriber, Resp(server.port, version=3) as tracker, Resp(server.port) as blocked:
        subscriber.call("PSUBSCRIBE", b"__keyspace@*__:" + key)
        checked(tracker.pipeline([("SELECT", 500), ("CLIENT", "TRACKING", "ON")]) + [blocked.call("SELECT", 500)])
        assert ask(server, 500, ("GET", key)) == [None] and subscriber.read()[2:] == [b"__keyspace@500__:" + key, b"keymiss"]
        assert tracker.call("LLEN", key) == 0
        blocked.send("BLPOP", key, 0)
        ask(server, 4, ("RPUSH", key, "low"), ("SELECT", 500), ("RPUSH", key, "high"))
        assert blocked.read() == [key, b"high"] and list(tracker.read()) == [b"invalidate", [key]]
        assert ask(server, 4, ("LPOP", key)) == [b"low"]


def check_commands(server):
    for db, other in (1023, 767), (500, 4), *sized([], [(16, 0)]):
        check_keys(server, db, other)
    for key in KEYS[1:5]:
        check_transactions(server, key)
        check_pushes(server, b"%d:%s" % (server.port, key))


def counts(directory, _):
    for given, count in (4, 16), (17, 17), (100000, 1024):
        with open(directory + "/redis.conf", "w", encoding="ascii") as f:
            f.write("databases %d\nsave ''\ndir %s\n" % (given, directory))
        with testlib.Server("--redis-conf=" + f.name, "-m", "64") as server, Resp(server.port) as client:
            assert client.pipeline([("CONFIG", "GET", "databases"), ("SELECT", count - 1)]) == [[b"databases", b"%d" % count], "OK"]
            assert client.pipeline([("SELECT", count), ("MOVE", "k", count), ("COPY", "k", "k", "DB", count)]) == [OUT_OF_RANGE] * 3
            assert ("SELECT 1024 and above will fail" in server.output()) == (given > count)


def standalone(*_):
    with testlib.Server(*OPTIONS, "--pool=short,prefix=short:,ttl=100s") as server, Resp(server.port) as client:
        check_commands(server)
        assert 0 < ask(server, 500, ("SET", "short:1", 1), ("TTL", "short:1"))[1] <= 101
        assert isinstance(client.call("SELECT", 1024), Error)


def key_prefixes(directory, _):
    with open(directory + "/redis.conf", "w", encoding="ascii") as f:
        f.write("databases 501\nsave ''\ndir %s\nuser app on >secret ~app:* +@all\n" % directory)
    with testlib.Server("--redis-conf=" + f.name, "-m", "64") as server, Resp(server.port) as client:
        ask(server, 500, ("MSET", "app:1", 1, "other", 2))
        assert client.pipeline([("AUTH", "app", "secret"), ("SELECT", 500), ("GET", "app:1")]) == ["OK", "OK", b"1"]
        assert client.call("GET", "other").startswith("NOPERM")


def cluster_and_sidecar(*_, options=(), fails_over=False):
    with restartable.Nodes(3, [restartable.STATE_DIR, *OPTIONS, *options]) as cluster:
        a, b, c = cluster.nodes
        with testlib.Server("--sidecar", "--scripts", "--join=" + cluster.address_of(0), "--secret=" + cluster.secret.name, "-t", "1") as sidecar:
            testlib.wait_for(lambda: sidecar.stats("sidecar")["reachable_nodes"] == "3" and sidecar.stats("settings")["databases"] == "1024", "links")
            check_commands(sidecar)
        check_commands(b)
        used = range(0, 1024, sized(100, 1))
        ask(b, 0, *(words for db in used for words in (("SELECT", db), ("SET", "k", db))), ("SELECT", 700), ("FLUSHDB",), ("WAIT", 1, 0))
        assert keyspace(c) == {db: 1 for db in used if db != 700}
        assert len(cluster.ringctl("memory")["databases"]) == len(used) - 1
        if not fails_over:
            return
        a.kill()
        restartable.wait_failover([b, c], a)
        cluster.nodes.remove(a)
        voting.wait_writable([b, c])
        values = ask(c, 0, *(words for db in used for words in (("SELECT", db), ("GET", "k"))))[1::2]
        assert values == [b"%d" % db if db != 700 else None for db in used]


def failovers(*_):
    for options in [], ["--ring=slots"], ["--placement=single", "--data-dir={directory}", "--durable", "-m", "64"]:
        cluster_and_sidecar(options=options, fails_over=True)


def restarts_and_a_new_member(*_):
    with restartable.Nodes(3, [MANY, "--data-dir={directory}", "--sync=always", "-m", "64"]) as cluster:
        a, b, c = cluster.nodes
        ask(a, 500, *(("SET", key, key) for key in KEYS), ("SELECT", 756), *(("SET", key, 1) for key in KEYS))
        voting.stop(c)
        ask(a, 756, ("FLUSHDB",))
        voting.start(c)
        cluster.settle()
        for node in a, b, c:
            voting.power_off(node)
        voting.start(a, b, c)
        cluster.settle()
        new = cluster.join(a)
        cluster.wait_member(new)
        cluster.settle()
        assert ask(new, 500, ("MGET", *KEYS), ("SELECT", 756), ("EXISTS", *KEYS)) == [KEYS, "OK", 0]


def following_region(*_, count=1):
    east = regions.Region("east", count, [regions.pool("p", "values")], [MANY])
    west = regions.Region("west", count, [regions.pool("p", "values", follow="east")], [MANY])

    def expect(*values):
        testlib.wait_for_value(lambda: tuple(ask(west, db, ("GET", "p:1"))[0] for db in (4, 20, 500, 756)), values, "the follower")

    with regions.World(east, west):
        west.wait_state("streaming")
        ask(west, 500, ("SET", "own", 1))
        for db in 4, 20, 500, 756:
            ask(east, db, ("SET", "p:1", db))
        expect(b"4", b"20", b"500", b"756")
        ask(east, 20, ("DEL", "p:1"), ("SELECT", 500), ("FLUSHDB",))
        expect(b"4", None, None, b"756")
        ask(east, 0, ("FLUSHALL",))
        expect(None, None, None, None)
        assert ask(west, 500, ("GET", "own")) == [b"1"]


def following_deletes(*_):
    east = regions.Region("east", 1, [regions.pool("p", "deletes")], [MANY])
    west = regions.Region("west", 1, [regions.pool("p", "deletes", follow="east", max_stale="60s")], [MANY])
    small = regions.Region("small", 1, [regions.pool("p", "deletes", follow="east", max_stale="60s")], [])
    keys = "p:a", "p:b", "p:c", "own"
    with regions.World(east, west, small):
        for region, databases in (west, (4, 20, 500, 756)), (small, (4,)):
            region.wait_state("streaming")
            for db in databases:
                ask(region, db, *(("SET", key, 1) for key in keys))
        for db, words, left in ((20, ("DEL", "p:a"), [4, 3, 4, 4]), (500, ("FLUSH_PREFIX", "p:b"), [4, 3, 3, 4]),
                                (756, ("FLUSH_PREFIX", "p:b"), [4, 3, 3, 3]), (500, ("FLUSHDB",), [4, 3, 1, 3]), (4, ("DEL", "p:c"), [3, 3, 1, 3])):
            ask(east, db, words)
            testlib.wait_for_value(lambda: [ask(west, each, ("EXISTS", *keys))[0] for each in (4, 20, 500, 756)], left, str(words))
        testlib.wait_for_value(lambda: ask(small, 4, ("MGET", *keys))[0], [b"1", b"1", None, b"1"], "the follower with 16 databases")


def export_selects_only_what_it_needs(*_):
    with testlib.Server(MANY) as source, testlib.Server("--databases=600") as target, Resp(target.port) as monitor:
        def export(*options):
            return run_ringctl("export", "redis://127.0.0.1:%d" % target.port, *options, at=source.port).output

        ask(source, 3, ("SET", "k", 1))
        monitor.call("MONITOR")
        export("--existing=flush")
        ask(source, 500, ("SET", "k", 1), ("SELECT", 700), ("SET", "k", 1))
        assert "k (db 700)" in export("--existing=flush", "--dry-run")
        ask(target, 0, ("ECHO", "end"))
        seen = "".join(itertools.takewhile(lambda line: '"end"' not in line, iter(monitor.read, None)))
        assert max(map(int, re.findall(r'"SELECT" "(\d+)"', seen))) == 15
        for _ in range(2):
            assert "k (db 700)" in export("--existing=flush") and keyspace(target) == {3: 1, 500: 1}
            ask(target, 550, ("SET", "left", 1))


def following_cluster(*_):
    following_region(count=3)


def moving_in_and_out(directory, _):
    with Redis("--databases", 1024, "--appendonly", "yes", "--appendfsync", "always") as source, testlib.Server(MANY) as server:
        def load(*words):
            ask(server, 0, ("FLUSHALL",))
            run_ringctl(*words, at=server.port)
            run_ringctl("verify", source.url, at=server.port)
            assert keyspace(server) == keyspace(source)

        ask(source, 300, *every_type(large=200), ("SWAPDB", 300, 500), ("SELECT", 244), *(("SET", key, 1) for key in KEYS), ("MOVE", "a", 1023))
        load("import", source.url)
        load("import", source.directory.name + "/appendonlydir")
        for save, name, command in ("backup", "a.rcb", "restore"), ("export", "a.rdb", "import"), ("export", "a.jsonl", "import"):
            run_ringctl(save, directory + "/" + name, at=server.port)
            load(command, directory + "/" + name)
        ask(source, 0, ("FLUSHALL",))
        run_ringctl("export", source.url, at=server.port)
        assert keyspace(source) == keyspace(server)
        ask(server, 1023, ("SET", "a", "other"))
        assert "a (db 1023)" in run_ringctl("verify", directory + "/a.rdb", at=server.port, status=1).output


def following_redis(*_):
    with Redis("--databases", 1024) as source, testlib.Server(MANY) as server:
        ask(source, 500, ("MSET", "a", 1, "b", 2), ("SELECT", 600), ("SET", "a", 1))
        ask(server, 900, ("SET", "left", 1))
        assert "database 900 of the target has keys" in run_ringctl("import", "--follow", source.url, at=server.port, status=1).output
        with Follower(server.port, source.url, "--flush"):
            testlib.wait_for_value(lambda: keyspace(server), {500: 2, 600: 1}, "the snapshot")
            ask(source, 500, ("MOVE", "a", 1023), ("SELECT", 600), ("FLUSHDB",))
            testlib.wait_for_value(lambda: keyspace(server), {500: 1, 1023: 1}, "the commands")


def target_returns_with_fewer_databases(*_):
    port = testlib.free_ports(1)[0]
    with Redis("--databases", 1024) as source, testlib.Node(port, [MANY]).wait_serving() as server:
        ask(source, 500, ("SET", "a", 1))
        with Follower(port, source.url) as follower:
            follower.wait_synced()
            server.stop()
            with testlib.Node(port, []).wait_serving() as smaller:
                ask(source, 500, ("SET", "b", 1))
                assert follower.wait() == 1 and keyspace(smaller) == {}, keyspace(smaller)
                assert "refused database 500" in follower.output()


def all_databases_in_use(*_):
    with Redis("--databases", 1024) as source, testlib.Server(MANY, "-c", "400") as server:
        ask(source, 0, *(words for db in range(1024) for words in (("SELECT", db), ("SET", "k", db))))
        run_ringctl("import", source.url, at=server.port)
        run_ringctl("verify", source.url, at=server.port)
        ask(server, 0, ("FLUSHALL",))
        output = run_ringctl("verify", source.url, at=server.port, status=1).output
        assert "1,024" in output and "could not be checked" not in output, output


@contextlib.contextmanager
def open_directory(_):
    with tempfile.TemporaryDirectory() as path:
        os.chmod(path, 0o777)
        yield path


if __name__ == "__main__":
    testlib.tell([counts, standalone, key_prefixes, cluster_and_sidecar, following_region, moving_in_and_out, export_selects_only_what_it_needs,
                  *sized([], [following_redis, failovers, restarts_and_a_new_member, following_cluster, all_databases_in_use,
                              target_returns_with_fewer_databases, following_deletes])],
                 testlib.arguments_of(__doc__), open_directory)
