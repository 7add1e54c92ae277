#!/usr/bin/python3
"""What a pool's settings mean: default TTL, jitter, journal=no, X-Pool, and a full pool.

    pool_policy.py [--only NAME] [--modes 2]

With --modes 2, nodes also restart from their journals with automatic failover, and with etcd in a partition.
"""

import base64
import contextlib
import pathlib
import re
import signal
import struct
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "lib"))
import journaled
import passwords
import restartable
import testcluster
import testlib
import voting
import web
from forms import full_story, sized
from resp import Error, Resp

STORED, NO_MEMORY = b"STORED\r\n", b"SERVER_ERROR out of memory storing object\r\n"
TTL = 100000
SLACK = 300  # seconds that a story may take
HTTP = "--http=127.0.0.1:0"
POOLS = ["timed,prefix=t:,ttl=%d" % TTL, "spread,prefix=j:,ttl=%d,jitter=50%%" % TTL, "full,prefix=f:,max=4m,eviction=noeviction",
         "small,prefix=s:,max=4m", "odd,prefix=%25%3F/"]
OPTIONS = ["-m", "64", "-v", HTTP, *("--pool=" + pool for pool in POOLS)]

# Each creates the key K, with the TTL T where it takes one. "string" and "set" exist and do not expire.
TEXT = ["set K 0 T 1|1", "add K 0 T 1|1", "set K 0 T 70000|" + "x" * 70000, "ms K 1 TT|1", "ms K 1 MA NT|1", "mg K NT", "ma K NT",
        *("set K 0 999 1|1|" + change for change in ["touch K T", "gat T K", "mg K TT", "ma K TT", "md K I TT", "md K x TT", "replace K 0 T 1|2"])]
REDIS = ["SET K 1", "SET K 1 NX", "SET K 1 KEEPTTL", "GETSET K 1", "SETNX K 1", "MSET K 1 other 1", "MSETNX K 1 K2 1", "INCR K",
         "INCRBYFLOAT K 1", "APPEND K 1", "SETRANGE K 3 1", "SETBIT K 3 1", "BITOP NOT K string", "HSET K a 1", "SADD K a", "RPUSH K a",
         "MSETEX 2 K 1 K2 1", "MSETEX 1 K 1 KEEPTTL", "PFADD K a", "PFMERGE K", "GEOADD K 1 1 a",
         "ZADD K 1 a", "XADD K * a 1", "SUNIONSTORE K set", "COPY string K", "COPY set K", "RPUSH list a|LMOVE list K LEFT LEFT",
         "SET old 1|RENAME old K", "MULTI|SET other 1|HSET K a 1|EXEC", "EVAL redis.call('set',KEYS[1],1) 1 K"]
REDIS_TIMED = ["SET K 1 EX T", "SET K 1 NX PX T000", "SETEX K T 1", "SET K 1|EXPIRE K T", "SET K 1|GETEX K EX T", "SADD K a|PEXPIRE K T000",
               "MSETEX 2 K 1 K2 1 EX T"]


def binary(server, opcode, key, extras, value=b""):
    """Returns the status."""
    with server.connect() as c:
        body = extras + key.encode() + value
        c.send(struct.pack(">BBHBBHIIQ", 0x80, opcode, len(key), len(extras), 0, 0, len(body), 0, 0) + body)
        return struct.unpack(">H", c.exactly(24)[6:8])[0]


def fill_in(template, key, ttl):
    words = {"K": key, "K2": key + "b", "T": str(ttl), "TT": "T%d" % ttl, "NT": "N%d" % ttl, "T000": str(ttl * 1000)}
    return [[words.get(word, word) for word in line.split()] for line in template.split("|")]


def writers(server, c, r, ttl):
    """Maps a description to a function that creates a key."""
    def text(template, key):
        lines = "".join(" ".join(line) + "\r\n" for line in fill_in(template, key, ttl))
        assert b"ERROR" not in c.ask(lines.encode() + b"mn\r\n", b"MN\r\n")
    port = web.http_port(server)
    has_lua = not isinstance(r.call("EVAL", "return 1", 0), Error)
    redis = [t for t in (REDIS_TIMED if ttl else REDIS) if has_lua or "EVAL" not in t]
    return {**{t[:40]: lambda key, t=t: text(t, key) for t in TEXT},
            **{t: lambda key, t=t: r.pipeline(fill_in(t, key, ttl)) for t in redis},
            "binary set": lambda key: binary(server, 1, key, struct.pack(">II", 0, ttl), b"1"),
            "binary incr": lambda key: binary(server, 5, key, struct.pack(">QQI", 1, 1, ttl)),
            "PUT": lambda key: web.ask(port, "/v1/cache/%s?ttl=%d" % (key, ttl), "PUT", b"1")}


def check_ttls(server, tag):
    """Returns the keys with jitter."""
    c, r, spread = server.connect(), Resp(server.port), []
    r.pipeline([("SET", "string", 1), ("SADD", "set", "a")])
    for given in 0, 2 * TTL:
        for n, (name, write) in enumerate(writers(server, c, r, given).items()):
            most, key = given or TTL, "%s%d.%d" % (tag, given, n)
            write(key)
            write("t:" + key)
            assert most - SLACK < r.call("TTL", "t:" + key) <= most and (given or r.call("TTL", key) == -1), name
            for i in range(20):
                spread.append("j:%s.%d" % (key, i))
                write(spread[-1])
                left = r.call("TTL", spread[-1])
                assert most // 2 - SLACK < left <= most, (name, left)
                if left < most - SLACK:
                    break
            else:
                raise AssertionError("no jitter for " + name)
    return spread


def check_what_stays(server):
    c, r, at = server.connect(), Resp(server.port), int(time.time()) + 3 * TTL
    for template in ["SET K 9 EXAT T|INCR K|APPEND K 1|SETRANGE K 9 1|SETBIT K 99 1|SET K 2 KEEPTTL|RENAME K K2|RENAME K2 K",
                     "DEL K|HSET K a 1|EXPIREAT K T|HSET K b " + "x" * 5000 + "|COPY K K2|RENAME K2 K"]:
        r.pipeline(fill_in(template, "j:kept", at))
        assert abs(r.call("EXPIRETIME", "j:kept") - at) < SLACK, template
    assert c.ask(b"set j:at 0 %d 1\r\n9\r\nincr j:at 1\r\nappend j:at 0 0 1\r\n1\r\nmn\r\n" % at, b"MN\r\n").count(STORED) == 2
    assert abs(r.call("EXPIRETIME", "j:at") - at) < SLACK
    for template in ["SET K 9|PERSIST K|INCR K|SET K 1 KEEPTTL|RENAME K K2|TTL K2", "DEL K|SADD K a|PERSIST K|SADD K b|TTL K"]:
        assert r.pipeline(fill_in(template, "j:ever", 0))[-1] == -1, template
    r.call("RESTORE", "j:dumped", 0, r.call("DUMP", "j:at"))
    assert r.call("TTL", "j:dumped") == -1
    assert abs(int(c.ask(b"ma j:shown N0 t\r\n")[4:]) - r.call("TTL", "j:shown")) < SLACK
    assert c.ask(b"set j:past 0 -1 1\r\n1\r\n") == STORED and c.get(b"j:past") is None
    assert r.pipeline([("SELECT", 3), ("SET", "t:" + "k" * 400, 1), ("TTL", "t:" + "k" * 400)])[-1] > TTL - SLACK


def check_header(server):
    c, port = server.connect(), web.http_port(server)
    for pool, prefix in ("timed", b"t:"), ("odd", b"%?/"), ("default", b""):
        for route in "cache/rest%41", "prefixes/rest":
            assert web.ask(port, "/v1/cache/rest%41?flags=1", "PUT", b"v", X_Pool=pool)[0] == 204 and c.get(prefix + b"restA") == b"v"
            status, headers, body = web.ask(port, "/v1/cache/restA", X_Pool=pool)
            assert (status, headers["vary"], body) == (200, "X-Pool", b"v")
            assert web.ask(port, "/v1/" + route, "DELETE", X_Pool=pool)[0] == 204 and c.get(prefix + b"restA") is None
    for path in "/v1/cache/", "/v1/prefixes/":
        assert web.ask(port, path, "DELETE", X_Pool="odd")[0] == 404, path
    status, _, body = web.ask(port, "/v1/cache/a", X_Pool="absent")
    assert status == 400 and b"no pool is named 'absent'" in body
    assert web.ask(port, "/v1/cache/a", X_Pool="timed", x_pool="odd")[0] == web.ask(port, "/v1/cache/" + "k" * 249, X_Pool="timed")[0] == 400


def flood(c, prefix, count, value=b"x" * 4000):
    keys = [b"%s%05d" % (prefix, n) for n in range(count)]
    return dict(zip(keys, restartable.pipeline(c, restartable.sets(keys, value))))


def change_pools(server, words):
    assert server.connect().ask(b"pools %s\r\n" % words) == b"OK\r\n"


# ---------------------------------------------------------------- one node

def one_node(_folder, _chance):
    with testlib.ringcached(["-t", "2", *OPTIONS]) as server:
        check_ttls(server, "a")
        check_what_stays(server)
        check_header(server)
        c, r, value = server.connect(), Resp(server.port), b"x" * 4000
        assert c.ask(b"restore j:restored 0 0 1\r\n1\r\n") == b"HD\r\n" and r.call("TTL", "j:restored") == -1
        replies = flood(c, b"f:", 1500)
        assert set(replies.values()) == {STORED, NO_MEMORY}
        assert c.ask(b"ms f:other 4000\r\n%s\r\n" % value) == NO_MEMORY and binary(server, 1, "f:other", bytes(8), value) == 0x82
        assert web.ask(web.http_port(server), "/v1/cache/other", "PUT", value, X_Pool="full")[0] == 503
        assert r.pipeline([("MULTI",), ("SET", "f:other", value), ("SET", "free", value), ("EXEC",)])[-1].startswith("OOM")
        assert r.pipeline([("EXISTS", "free"), ("SET", "free", value)]) == [0, "OK"]
        r.call("RPUSH", "tree", *[value] * 200)
        for command in ("RPUSH", "f:other", *[value] * 200), ("COPY", "free", "f:other"), ("COPY", "tree", "f:other"):
            assert r.call(*command).startswith("OOM"), command[:2]
        for key in "free", "tree":  # a move is admitted
            assert r.pipeline([("RENAME", key, "f:other"), ("RENAME", "f:other", key)]) == ["OK", "OK"]
        assert r.call("GET", "free") == value and r.call("LLEN", "tree") == 200
        assert r.pipeline([("RENAME", "tree", "t:tree"), ("LLEN", "t:tree"), ("EXISTS", "tree")]) == ["OK", 200, 0]
        assert r.call("EXISTS", *replies) == list(replies.values()).count(STORED)


def permissions_see_the_full_key(folder, _chance):
    users = pathlib.Path(folder, "users")
    users.touch(0o600)
    users.write_text("app %s read,write t:\n" % passwords.hashed("secret"))
    with testlib.ringcached(["-t", "1", "--users=%s" % users, *OPTIONS]) as server:
        port, login = web.http_port(server), {"Authorization": "Basic " + base64.b64encode(b"app:secret").decode()}
        for stranger in {}, {"Authorization": "Basic " + base64.b64encode(b"app:wrong").decode()}:
            known, unknown = (web.ask(port, "/v1/cache/a", X_Pool=name, **stranger)[::2] for name in ("timed", "nope"))
            assert known == unknown and known[0] == 401, (known, unknown)
        assert web.ask(port, "/v1/cache/a", X_Pool="nope", **login)[0] == 400
        assert web.ask(port, "/v1/cache/a", "PUT", b"1", X_Pool="timed", **login)[0] == 204
        assert web.ask(port, "/v1/cache/t:a", **login)[2] == b"1"
        assert web.ask(port, "/v1/cache/t:a", X_Pool="spread", **login)[0] == 403


def the_journal_leaves_a_pool_out(folder, _chance):
    def on_disk(text):
        return any(text in path.read_bytes() for path in pathlib.Path(folder).glob("journal-*"))

    def logs_no_key():
        key = b"o:%d" % time.monotonic_ns()
        c.set(key, b"unlogged")
        return not on_disk(key)
    with testlib.ringcached(["-t", "2", "-m", "16", "--data-dir=" + folder, "--sync=always"]) as server:
        c, keys = server.connect(), [b"kept", b"o:changed", b"o:deleted"]
        restartable.pipeline(c, restartable.sets(keys, b"old"))
        change_pools(server, b"set off prefix=o: journal=no")
        testlib.wait_for(logs_no_key, "the purge")
        c.set(b"o:changed", b"unlogged")
        assert c.ask(b"delete o:deleted\r\n") == b"DELETED\r\n" and not on_disk(b"unlogged")
        backup = pathlib.Path(folder, "backup")
        ringctl = ["--server=127.0.0.1:%d" % server.port]
        assert testlib.run(*ringctl, "backup", backup, program=testlib.ringctl_path())[0] == 0
        server.restart()
        c = server.connect()
        assert [c.get(key) for key in keys] == [b"old", None, None]
        ringctl = ["--server=127.0.0.1:%d" % server.port]
        assert c.ask(b"delete kept\r\n") == b"DELETED\r\n"
        assert testlib.run(*ringctl, "restore", backup, program=testlib.ringctl_path())[0] == 0 and not on_disk(b"unlogged")
        change_pools(server, b"remove off")
        testlib.wait_for(lambda: server.stats("journal")["snapshots"] != "0", "a snapshot")
        server.restart()
        assert [server.connect().get(key) for key in keys] == [b"old", b"unlogged", None]


# ---------------------------------------------------------------- three nodes

def wait_for_pools(cluster):
    for node in cluster.nodes:
        node.wait_output("pools in effect")


@contextlib.contextmanager
def sidecar_of(cluster, folder):
    secret = pathlib.Path(folder, "secret")
    secret.touch(0o600)
    secret.write_text(testlib.run("-S", cluster.secret.name, "sidecar-secret", program=testlib.ringctl_path())[1])
    seed = next(option for option in cluster.nodes[0].options if option.startswith("--peers")).split("=")[-1]
    with testlib.Server("--sidecar", "--join=" + seed, "--secret=%s" % secret, "-t", "1", HTTP) as sidecar:
        port = web.ready_http_port(sidecar)
        testlib.wait_for(lambda: web.ask(port, "/v1/cache/a", X_Pool="timed")[0] == 404, "the pools at the sidecar")
        yield sidecar


def three_nodes_and_a_failover(folder, _chance):
    with restartable.Nodes(3, OPTIONS) as cluster:
        wait_for_pools(cluster)
        first, _, last = cluster.nodes
        c, r = first.connect(), Resp(first.port)
        keys = check_ttls(first, "a")
        check_what_stays(first)
        with sidecar_of(cluster, folder) as sidecar:
            keys += check_ttls(sidecar, "b")
            check_header(sidecar)
        flood(c, b"s:", 4000)
        assert "too little memory" not in cluster.output()
        flood(c, b"f:", 300, b"old")
        written = flood(c, b"f:", 2500)
        assert set(written.values()) == {STORED, NO_MEMORY}
        restartable.write(first, restartable.KEYS, b"copied")
        expiries = r.pipeline([("EXPIRETIME", key) for key in keys])
        voting.stop(last, how=signal.SIGKILL)
        restartable.wait_failover(cluster.nodes[:2], last)
        assert all(abs(r.call("EXPIRETIME", key) - at) <= 2 for key, at in zip(keys, expiries))
        assert b"old" not in journaled.values(first, list(written)[:300]).values()
        voting.start(last)
        cluster.settle(restartable.KEYS, {b"copied"})


def check_waits(entry, full, free, refuse, order):
    """The clients of ENTRY share a link. REFUSE(client) writes a value to FULL for which the replica has no room."""
    wait = ("WAIT", 1, 30000)
    for overwritten in order:  # the first failure lasts for two seconds, and would hide a missing second one
        loser, other, filler = Resp(entry.port), Resp(entry.port), Resp(entry.port)
        assert other.call("SET", free, 1) == "OK"
        refuse(loser, full)
        assert loser.call("SET", free, 1) == "OK"
        for _ in range(10 * overwritten):  # until the refused write has left the backlog
            filler.pipeline([("SET", free, 1)] * 500)
            with entry.connect() as c:
                assert c.ask(b"ms %s 1 Psync=1\r\n1\r\n" % free) == b"HD\r\n"
        assert other.call(*wait) == 1, overwritten
        assert other.pipeline([("MULTI",), ("EXISTS", full), ("SET", free, 2), ("EXEC",), wait])[-1] == 1
        assert loser.call(*wait) == 0, overwritten


def check_late_wait(entry, full, free):
    """The primary stops reporting a refusal two seconds after it has told one client of the link."""
    wait = ("WAIT", 1, 30000)
    early, late, other = (Resp(entry.port) for _ in range(3))
    assert other.call("SET", free, 1) == "OK"
    set_too_much(late, full)
    set_too_much(early, full)
    assert early.call(*wait) == 0
    testlib.wait_for(lambda: early.pipeline([("SET", free, 1), wait])[1] == 1, "a confirmed write")
    assert (late.call(*wait), other.call(*wait)) == (0, 1)
    assert late.pipeline([("SET", free, 1), wait])[1] == 1


def set_too_much(client, key):
    assert client.call("SET", key, b"x" * 4000) == "OK"


def push_too_much(client, key):
    """A replica would finish a small transaction with its reserve. This list exceeds half of its pool."""
    assert client.pipeline([("MULTI",), ("DEL", key), ("RPUSH", key, *[b"x" * 30000] * 90), ("EXEC",)])[-1][1] == 90


@full_story
def a_full_replica_fails_only_the_waits_of_that_pool(folder, _chance):
    """With -L, no node has a memory ceiling. Otherwise the replica would store the write, or the primary would refuse it."""
    options = ["--peer-timeout=10000", "--pool=full,prefix=f:,max=25%,eviction=noeviction", "--pool=" + POOLS[0], "--replication-backlog=1", "-t", "1"]
    with restartable.Nodes(2, [*options, "-L"], {0: ["-m", "128"]}) as cluster:
        wait_for_pools(cluster)
        large = cluster.nodes[0]
        c = large.connect()
        small = [b"f:x%04d" % n for n in range(20)]  # several, so that their page stays in use
        long = [key.ljust(200, b"x") for key in restartable.KEYS]  # to fill the backlog
        full, free = (next(key for key in keys if cluster.holders(key)[0] == large.name) for keys in (small, long))
        restartable.write(large, small, b"old")
        flood(c, b"f:", 1500)
        assert b"not copied" in c.ask(b"ms %s 4000 Psync=1\r\n%s\r\n" % (full, b"x" * 4000))
        pair = b"ms %s 4000 q\r\n%s\r\nms %s 1 Psync=1\r\n1\r\n" % (full, b"x" * 4000, free)  # one ACK covers both
        assert {c.ask(pair) for _ in range(10)} == {b"HD\r\n"}
        check_late_wait(cluster.nodes[1], full, free)
        for entry in cluster.nodes:
            check_waits(entry, full, free, set_too_much, [False, True])
        with sidecar_of(cluster, folder) as sidecar:
            check_waits(sidecar, full, free, push_too_much, [True, False])
        voting.stop(large, how=signal.SIGKILL)
        voting.start(large)
        cluster.settle([full], {None})


@full_story
def a_replica_exceeds_a_pools_max_up_to_its_ceiling(_folder, _chance):
    options = ["--pool=full,prefix=f:,max=25%,eviction=noeviction", "-t", "1"]
    with restartable.Nodes(2, options, {0: ["-m", "128"], 1: ["--memory-ceiling=24"]}) as cluster:
        wait_for_pools(cluster)
        large = cluster.nodes[0]
        full, free = (next(key for n in range(20) if cluster.holders(key := b"%s%d" % (prefix, n))[0] == large.name) for prefix in (b"f:x", b"k"))
        with Resp(large.port) as client:
            flood(large.connect(), b"f:", 3000)
            assert client.pipeline([("SET", full, b"x" * 4000), ("SET", free, 1), ("WAIT", 1, 30000)]) == ["OK", "OK", 1]
            assert int(cluster.nodes[1].stats("pools")["pools:full:bytes"]) > 5 << 20
            flood(large.connect(), b"f:more", 12000)
            testlib.wait_for(lambda: client.call("SET", full, b"y" * 4000).startswith("OOM "), "a refusal")
            assert client.call("SET", free, 2) == "OK"


@full_story
def replicas_refill_what_the_journal_left_out(_folder, _chance):
    omitted = [key for key in restartable.KEYS if key.startswith(b"key:1")]
    for options in [["--failover=off"], []][:ARGUMENTS.modes]:
        with journaled.Nodes(3, ["--pool=off,prefix=key:1,journal=no", *options]) as cluster:
            wait_for_pools(cluster)
            for how in signal.SIGTERM, signal.SIGKILL:
                cluster.change()
                Resp(cluster.nodes[1].port).pipeline([("HSET", "hash%d" % n, 1, 1) for n in range(60)])  # each edit log
                cluster.wait_steady()
                voting.stop(cluster.nodes[1], how=how)
                voting.start(cluster.nodes[1])
                cluster.expect_settled_and_warm()
            cluster.wait_steady()
            cluster.crash()
            voting.start(*cluster.nodes)
            cluster.model.update(dict.fromkeys(omitted))
            cluster.expect_settled_and_warm()
            cluster.change()
            cluster.wait_steady()
            voting.stop(cluster.nodes[1])
            change_pools(cluster.nodes[0], b"set off prefix=other")
            voting.set_option(cluster.nodes[1], "--pool", "off,prefix=edited,journal=no")
            voting.start(cluster.nodes[1])
            cluster.expect_settled_and_warm()


def a_replica_that_was_cut_off_refills_nothing(_folder, _chance):
    """Both nodes reach etcd, so neither fails over. Then etcd is unreachable until the primary is back."""
    with testcluster.new_lab(3) as lab, restartable.Nodes(2, [journaled.DATA_DIR, "--pool=off,prefix=key,journal=no"], lab=lab, with_etcd=True) as cluster:
        primary = cluster.nodes[0]
        testlib.wait_for(lambda: all(node.votes() for node in cluster.nodes), "the first vote")
        cluster.settle()
        keys = cluster.keys_of(primary, among=restartable.KEYS[:30])
        restartable.write(primary, keys, b"old")
        lab.cut(1, 2)
        lab.cut(2, 1)
        for _ in range(20):  # for longer than a failover may undo
            journaled.acknowledge(primary, [b"delete %s\r\n" % key for key in keys], {b"DELETED\r\n", b"NOT_FOUND\r\n"})
            time.sleep(0.4)
        lab.partition([1], [2], [3])
        voting.power_off(primary)
        voting.start(primary)
        lab.heal()
        cluster.settle()
        restartable.expect(cluster.nodes, keys, {None})


def a_replica_that_missed_the_last_writes_refills_nothing(_folder, _chance):
    """The link breaks just before the primary stops, so the replica has no reason to doubt its items."""
    options = [journaled.DATA_DIR, "--pool=off,prefix=key:1,journal=no", "--peer-timeout=400"]
    with restartable.in_lab(2, options) as cluster:
        wait_for_pools(cluster)
        primary, lab = cluster.nodes[0], cluster.lab
        keys = cluster.keys_of(primary, among=restartable.KEYS[100:130])
        peer_ports = set(map(int, re.findall(r":\d+/(\d+)", " ".join(primary.options))))
        for how in sized([signal.SIGKILL], [signal.SIGKILL, signal.SIGTERM]):
            journaled.acknowledge(primary, restartable.sets(keys, b"old") + [b"wait 1 1000\r\n"], {STORED, b"WAIT 1\r\n"})
            for _ in range(3):  # notes, which say that the replica has all writes
                before = primary.stats("journal")["written_bytes"]
                testlib.wait_for(lambda before=before: primary.stats("journal")["written_bytes"] != before, "a note")
            listing = subprocess.check_output([*primary.prefix, "ss", "-Htn", "not dst", primary.host], text=True)
            lab.cut(1, 2)
            restartable.delete(primary, keys[::2], replicas=0)
            restartable.write(primary, keys[1::2], b"new", replicas=0)
            testlib.wait_for(lambda: primary.stats("journal")["buffer_used_bytes"] == "0", "an empty journal buffer")
            voting.stop(primary, how=how)
            for port in set(map(int, re.findall(r":(\d+)", listing))) - peer_ports:  # the kernel would still deliver the writes
                lab.cut_connection(port)
            lab.rule(1, 2, drop=0)
            voting.start(primary)
            cluster.settle()
            restartable.expect(cluster.nodes, keys, {None})


STORIES = [one_node, permissions_see_the_full_key, the_journal_leaves_a_pool_out, three_nodes_and_a_failover,
           a_full_replica_fails_only_the_waits_of_that_pool,
           a_replica_exceeds_a_pools_max_up_to_its_ceiling, replicas_refill_what_the_journal_left_out,
           a_replica_that_missed_the_last_writes_refills_nothing]

if __name__ == "__main__":
    ARGUMENTS = testlib.arguments_of(__doc__, modes=1)
    if ARGUMENTS.modes > 1:
        STORIES.append(a_replica_that_was_cut_off_refills_nothing)
    testlib.tell(STORIES, ARGUMENTS, lambda _story: tempfile.TemporaryDirectory(prefix="ringcache-pools-"))
