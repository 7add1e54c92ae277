#!/usr/bin/python3
"""`ringctl export` to RDB files, JSON Lines, Redis and memcached. Ordinary commands compare the two sides.

REDIS_SERVER selects another release of Redis, or Valkey."""

import contextlib
import json
import os
import resource
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import backups  # noqa: E402
import testlib  # noqa: E402
from certificates import Certificates  # noqa: E402
from forms import full_test, sized  # noqa: E402
from redis_servers import EVERY_TYPE_KEYS, Redis, RedisCluster, checked, every_type, program  # noqa: E402
from resp import Resp  # noqa: E402

LATER = int(time.time()) * 1000 + 86400123
LIBRARY = "#!lua name=greeter\nredis.register_function('hello', function() return 'hi' end)"
BANNER = subprocess.run([program(), "--version"], capture_output=True, text=True, check=True).stdout
NUMBER = BANNER.split("v=")[1].split()[0]
RELEASE = ("valkey-" if "Valkey" in BANNER else "redis-") + NUMBER
VERSION = tuple(map(int, NUMBER.split(".")[:2]))
IS_OLD = VERSION < (7, 0)
HAS_FIELD_TTLS = VERSION >= ((9, 0) if "Valkey" in BANNER else (7, 4))
MORE_KEYS = [
    ("SET", "", "no key"), ("SET", "k" * 60000, "\x1b\x7f\x85\"\\\n"), ("RPUSH", b"\xff" * 300, b"\xfe", "text"),
    ("HSET", "hash:binary", b"\0", b"\x80"), ("ZADD", "zset:extreme", "-inf", "a", 1e300, "b", 9.3e18, "c", 5e-324, "d"),
    ("XADD", "stream:plain", "1-1", "a", "1", "a", b"\xff"), ("XADD", "stream:trimmed", "MAXLEN", 0, "9-9", "a", "1")]
KEYS = EVERY_TYPE_KEYS + len(MORE_KEYS)


def write(server, commands, db=0):
    with Resp(server.port) as client:
        return checked(client.pipeline([("SELECT", db), *commands]))[1:]


def pairs(words):
    return dict(zip(words[::2], words[1::2]))


def stream_of(client, key):
    def pick(reply, *names):
        return [pairs(reply)[name] for name in names]

    head = pick(client.call("XINFO", "STREAM", key), b"last-generated-id", *[] if IS_OLD else [b"entries-added", b"max-deleted-entry-id"])
    groups = [pick(group, b"name", b"last-delivered-id", *[] if IS_OLD else [b"entries-read"]) for group in client.call("XINFO", "GROUPS", key)]
    for group in groups:
        group.append([(entry[0], entry[1], entry[3]) for entry in client.call("XPENDING", key, group[0], "-", "+", 1000)])
        group.append([pick(consumer, b"name", b"pending") for consumer in client.call("XINFO", "CONSUMERS", key, group[0])])
    return head, groups, client.call("XRANGE", key, "-", "+")


def value_of(client, key):
    kind = client.call("TYPE", key)
    read = {"string": lambda: client.call("GET", key), "list": lambda: client.call("LRANGE", key, 0, -1),
            "set": lambda: set(client.call("SMEMBERS", key)), "hash": lambda: pairs(client.call("HGETALL", key)),
            "zset": lambda: {member: float(score) for member, score in pairs(client.call("ZRANGE", key, 0, -1, "WITHSCORES")).items()},
            "stream": lambda: stream_of(client, key)}[kind]
    return kind, client.call("PTTL", key) > 0 if IS_OLD else client.call("PEXPIRETIME", key), read()


def contents(*servers, databases=(0, 15)):
    found = {}
    for server in servers:
        with Resp(server.port) as client:
            for db in databases:
                checked([client.call("SELECT", db)])
                found.update({(db, key): value_of(client, key) for key in client.call("KEYS", "*")})
    return found


def losses(result):
    return {reason: keys for reason, keys in result["skipped_keys"].items() if keys}


class Case(unittest.TestCase):
    def setUp(self):
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)
        self.directory = Path(self.stack.enter_context(tempfile.TemporaryDirectory()))
        self.source = self.ringcached()

    def ringcached(self, *options):
        return self.stack.enter_context(testlib.ringcached(["-t", "1", "--scripts", *options]))

    def redis(self, *options, **more):
        server = Redis(*options, **more)
        self.stack.callback(server.kill)
        return server

    def fill(self):
        write(self.source, [*every_type(large=250), *MORE_KEYS])
        write(self.source, every_type(large=3), db=15)
        return contents(self.source)

    def ringctl(self, *arguments, server=None, says="", **options):
        out, err = backups.ringctl((server or self.source).port, *arguments, **options)
        self.assertIn(says, err)
        return out

    def export(self, *arguments, **options):
        return json.loads(self.ringctl("--json", "export", *arguments, **options) or "{}")

    def load(self, path):
        """A Redis that has started with the file, which redis-check-rdb accepts."""
        check = subprocess.run(["redis-check-rdb", path], executable=program(), capture_output=True, text=True, check=False)
        self.assertIn("Checksum OK", check.stdout)
        self.assertEqual(check.returncode, 0, check.stdout)
        redis = self.redis(*[] if IS_OLD else ["--sanitize-dump-payload", "yes"])
        redis.kill()
        Path(redis.directory.name, "dump.rdb").write_bytes(path.read_bytes())
        redis.start()
        return redis

    def assert_same(self, found, expected):
        self.assertEqual(sorted(found), sorted(expected))
        for key, value in expected.items():
            self.assertTrue(found[key] == value, f"{key}: {found[key]!r:.900} is not {value!r:.900}")


class Files(Case):
    def test_every_type_goes_through_an_rdb_file_and_back(self):
        expected, path = self.fill(), self.directory / "dump.rdb"
        write(self.source, [] if IS_OLD else [("FUNCTION", "LOAD", LIBRARY)])
        result = self.export("--strict", "--release", RELEASE, path)
        self.assertEqual(result["exported"], KEYS + EVERY_TYPE_KEYS)
        self.assertEqual(path.stat().st_mode & 0o777, 0o600)
        redis = self.load(path)
        self.assert_same(contents(redis), expected)
        redis.pipeline([("SAVE",)])
        back = self.ringcached()
        self.ringctl("import", "--strict", Path(redis.directory.name, "dump.rdb"), server=back)
        self.assert_same(contents(back), expected)
        self.assertTrue(IS_OLD or write(back, [("FCALL", "hello", 0)]) == [b"hi"])

    def test_the_version_is_the_oldest_that_holds_the_data(self):
        path = self.directory / "dump.rdb"
        write(self.source, [("SET", "a", "b"), ("XADD", "s", "1-1", "a", "b")])
        self.assertIn(b"RDB version 9, for Redis 5", self.ringctl("export", "--release=valkey-9", path))
        self.assertEqual(len(contents(self.load(path))), 2)
        write(self.source, [("FUNCTION", "LOAD", LIBRARY)])
        self.assertEqual(self.export(path)["rdb_version"], 10)
        self.assertEqual(losses(self.export("--release=Redis 6.2", "--strict", path, status=1)), {"libraries_lost": ["greeter"]})
        self.assertEqual(self.ringctl("export", "--format=rdb", "-")[:9], b"REDIS0010")

    def test_ttls_of_fields_and_flags_are_kept_or_reported(self):
        path = self.directory / "dump.rdb"
        write(self.source, [("HSET", "some", "a", 1, "b", 2, "c", 3), ("HPEXPIREAT", "some", LATER, "FIELDS", 1, "a"),
                            ("HPEXPIREAT", "some", LATER + 70000, "FIELDS", 1, "c"), ("HSET", "all", "a", 1), ("HPEXPIREAT", "all", LATER, "FIELDS", 1, "a")])
        deadlines = [("HPEXPIRETIME", "some", "FIELDS", 3, "a", "b", "c")]
        for release, magic in ("redis-8", b"REDIS0012"), ("valkey-9", b"VALKEY080"):
            self.export("--strict", "--release", release, path)
            self.assertEqual(path.read_bytes()[:9], magic)
            back = self.ringcached()
            self.ringctl("import", path, server=back)
            self.assertEqual(write(back, deadlines), [[LATER, -1, LATER + 70000]])
        if HAS_FIELD_TTLS:
            self.export("--strict", "--release", RELEASE, path)
            self.assertEqual(self.load(path).pipeline(deadlines), [[LATER, -1, LATER + 70000]])
            for redis in self.redis(), self.redis("--rename-command", "RESTORE", ""):
                self.export("--strict", redis.url)
                self.assertEqual(redis.pipeline(deadlines), [[LATER, -1, LATER + 70000]])
        with self.source.connect() as c:
            c.set(b"pickled", b"v", flags=5)
        lost = losses(self.export("--strict", path, status=1))
        self.assertEqual((sorted(lost["field_ttls_lost"]), lost["flags_lost"]), (["all", "some"], ["pickled"]))
        redis = self.load(path)
        self.assertEqual(redis.pipeline([("HLEN", "some"), ("TTL", "some"), ("GET", "pickled")]), [3, -1, b"v"])
        self.assertGreater(redis.ask("TTL", "all"), 80000)

    def test_every_type_goes_through_json_lines_and_back(self):
        write(self.source, [("FUNCTION", "LOAD", LIBRARY), ("HSET", "h", "a", 1, "b", 2), ("HPEXPIREAT", "h", LATER, "FIELDS", 1, "a")])
        with self.source.connect() as c:
            c.set(b"pickled", b"v", flags=5)
        expected, back = self.fill(), self.ringcached("--compress")
        text = self.ringctl("export", "--strict", "-")
        lines = [json.loads(line) for line in text.split(b"\n")[:-1]]
        self.assertIn({"key": "h", "db": 0, "type": "hash", "value": {"a": "1", "b": "2"}, "field_expires_ms": {"a": LATER}}, lines)
        self.assertIn({"key": "zset", "db": 15, "type": "zset", "value": {"b": -2.5, "d": 0.1, "a": 1, "c": "inf"}}, lines)
        self.assertFalse({"\x1b", "\x7f", "\x85"} & set(text.decode()))
        self.ringctl("import", "--strict", "-", input=text, server=back)
        self.assert_same(contents(back), expected)
        again = [json.loads(line) for line in self.ringctl("export", "-", server=back).split(b"\n")[:-1]]
        self.assertEqual([line for line in lines if line["type"] != "set" and line not in again], [])
        self.assertEqual(self.ringctl("export", "--redis-db=15", "-").count(b"\n"), EVERY_TYPE_KEYS + 1)

    def test_a_key_is_imported_with_all_its_parts_or_not_at_all(self):
        def part(key, number, more, value):
            return {"key": key, "type": "list", "part": number, "more": more, "value": value}

        lines = [part("whole", 1, True, ["a"]), part("whole", 2, False, [2]), part("cut", 1, True, ["a"]), part("headless", 2, False, ["a"]),
                 {"key": "empty", "type": "set", "value": []}, {"key": "s", "type": "stream", "value": {"entries": [], "group": []}},
                 {"key": "set", "type": "SET", "value": [1, "1", "a"]}, part("last", 1, True, ["a"])]
        out = self.ringctl("--json", "import", "-", input="\n".join(map(json.dumps, lines)).encode(), status=1, says=":4: part 2 of this key")
        self.assertEqual(losses(json.loads(out)), {"invalid": ["cut", "headless", "empty", "s", "last"]})
        self.assertEqual(write(self.source, [("DBSIZE",), ("LRANGE", "whole", 0, -1), ("SCARD", "set")]), [2, [b"a", b"2"], 2])

    def test_numbers_as_other_programs_write_them(self):
        lines = [{"key": "h", "type": "hash", "value": {"a": 1, "b": 2}, "expires_ms": float(LATER), "field_expires_ms": {"a": str(LATER), "b": float(LATER)}},
                 {"key": "z", "type": "zset", "value": {"a": " 1.5 "}, "expires_ms": str(LATER)}, {"key": "bad", "value": "", "expires_ms": LATER + 0.5}]
        self.ringctl("import", "-", input="\n".join(map(json.dumps, lines)).encode(), status=1, says=':3: "expires_ms" must be')
        self.assertEqual(write(self.source, [("PEXPIRETIME", "h"), ("PEXPIRETIME", "z"), ("HPEXPIRETIME", "h", "FIELDS", 2, "a", "b"), ("ZSCORE", "z", "a")]),
                         [LATER, LATER, [LATER, LATER], b"1.5"])

    def test_other_files_are_safe(self):
        write(self.source, [("SET", "k" * 1000, "v" * 9000)])
        for name, foreign in ("dump.rdb", b"REDIS0010\xfa\x09redis-ver"), ("items.JSONL", b'{"key": "a", "value": "b"}\n'):
            path = self.directory / name
            path.write_bytes(foreign)
            self.export(path, status=2, says="--force")
            self.assertEqual(self.export("--dry-run", "--force", path)["exported"], 1)
            self.export("--force", path, status=1, says="File too large; no file was changed",
                        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (4096, 4096)))
            self.assertEqual((path.read_bytes(), len(os.listdir(self.directory))), (foreign, 1))
            self.export("--force", path)
            self.export(path)
            path.unlink()
        self.export("--format=rdb", "/dev/full", status=1, says="No space left")
        self.export(self.directory / "dump", status=2, says="--format")
        self.export("--release=redis-4", self.directory / "dump.rdb", status=2, says="invalid --release")

    @full_test
    def test_structures_above_the_limit_of_a_reply(self):
        self.source, back, redis = self.ringcached("-m", "600", "-I", "32m"), self.ringcached("-m", "600", "-I", "32m"), self.redis()
        for n in range(150):
            write(self.source, [("RPUSH", "list", *[f"{n}:{i}".ljust(20000) for i in range(50)])])
        write(self.source, [("SET", "string", "é" * 7000000), *[("XADD", "stream", f"1-{n}", "f", "v" * 10000) for n in range(4000)]])
        reads = [("LLEN", "list"), ("LRANGE", "list", 3000, 3999), ("LINDEX", "list", -1), ("GET", "string"), ("XRANGE", "stream", "-", "+")]
        for target in self.directory / "large.rdb", self.directory / "large.jsonl", redis.url:
            self.export("--strict", target)
        self.ringctl("import", "--strict", self.directory / "large.jsonl", server=back)
        for server in back, redis, self.load(self.directory / "large.rdb"):
            self.assertTrue(write(server, reads) == write(self.source, reads))

    @full_test
    def test_a_line_that_an_import_would_refuse_fails(self):
        self.source = self.ringcached("-m", "600", "-I", "64m")
        write(self.source, [("RPUSH", "wide", b"\1" * (45 << 20))])
        self.export("--dry-run", self.directory / "wide.jsonl", status=1, says="key wide has a line of more than 256 MiB")


class ToRedis(Case):
    def test_every_type_with_and_without_restore(self):
        expected = self.fill()
        write(self.source, [] if IS_OLD else [("FUNCTION", "LOAD", LIBRARY)])
        for options in [], ["--rename-command", "RESTORE", ""]:
            redis = self.redis(*options)
            self.assertEqual(self.export("--dry-run", redis.url)["exported"], len(expected))
            self.assertEqual(self.export("--strict", redis.url)["exported"], len(expected))
            self.assert_same(contents(redis), expected)
            self.assertTrue(IS_OLD or redis.ask("FCALL", "hello", 0) == b"hi")
        write(self.source, [("XDEL", "stream", "1-1")])
        self.assertEqual(losses(self.export("--existing=flush", redis.url)), {"pending_lost": ["stream"]})

    def test_the_keys_of_the_target_need_a_decision(self):
        write(self.source, [("SET", "both", "new"), ("RPUSH", "list", "new"), ("SADD", "fresh", "new")])
        for redis in self.redis(), self.redis("--user", "default", "on", "nopass", "~*", "+@all", "-restore"):
            redis.pipeline([("SET", "both", "old"), ("RPUSH", "list", "old"), ("SET", "deleted", "old")])
            self.export(redis.url, status=1, says="not empty (keys: 3)")
            self.export("--existing=flush", "--dry-run", redis.url, says="would delete")
            reads = [("GET", "both"), ("LRANGE", "list", 0, -1), ("EXISTS", "deleted", "fresh")]
            self.assertEqual(self.export("--existing=keep", redis.url)["skipped"]["exists"], 2)
            self.assertEqual(redis.pipeline(reads), [b"old", [b"old"], 2])
            self.export("--existing=replace", redis.url, says="will stay")
            self.assertEqual(redis.pipeline(reads), [b"new", [b"new"], 2])
            self.export("--existing=flush", redis.url)
            self.assertEqual(redis.pipeline(reads), [b"new", [b"new"], 1])

    def test_databases(self):
        redis = self.redis("--databases", 4)
        for db in 0, 3, 9:
            write(self.source, [("SET", f"in{db}", db)], db=db)
        self.assertEqual(losses(self.export(redis.url)), {"no_database": ["in9 (db 9)"]})
        self.export("--redis-db=9", redis.url + "/1")
        self.export("--existing=flush", redis.url + "/3")
        self.assertEqual(sorted(contents(redis, databases=range(4))), [(0, b"in0"), (1, b"in9"), (3, b"in3")])
        self.export(redis.url + "/9", status=1, says="SELECT failed")

    def test_a_full_target_is_reported(self):
        write(self.source, [command for n in range(300) for command in (("SET", f"s{n}", "v" * 9000), ("RPUSH", f"l{n}", *["v" * 9] * 1000))])
        redis = self.redis("--maxmemory", "4mb", "--rename-command", "RESTORE", "")
        result = self.export("--strict", redis.url, status=1)
        self.assertGreater(result["skipped"]["no_memory"], 0)
        self.assertEqual((result["exported"], result["exported"] + result["skipped"]["no_memory"]), (redis.ask("DBSIZE"), 600))
        redis.pipeline([("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")])
        self.assertGreater(self.export("--strict", "--existing=flush", redis.url, status=1, says="evicted")["evicted"], 0)

    def test_the_cluster_itself_is_refused(self):
        write(self.source, [("SET", "a", "b")])
        for scheme in "redis", "memcached":
            self.export("--existing=flush", f"{scheme}://localhost:{self.source.port}", status=2, says="the cluster itself")
        other = self.ringcached()
        self.export(f"redis://127.0.0.1:{other.port}")
        self.assertEqual([list(contents(server)) for server in (self.source, other)], [[(0, b"a")]] * 2)

    def test_users_and_tls_of_the_cluster(self):
        users, login = self.directory / "users", self.directory / "login"
        for name, permissions in ("ada", "read,dump"), ("bob", "read"):
            self.ringctl("users", "-U", users, "add", name, permissions, input=b"a long password\n")
        certificates = Certificates(str(self.directory))
        certificates.make_alone("alone")
        cert = certificates.file("alone.pem")
        self.source = self.ringcached("--users", users, "-Z", "-o", f"ssl_chain_cert={cert},ssl_key={certificates.file('alone.key')}")
        target = f"redis://127.0.0.1:{self.ringcached().port}"
        for name, status, says in ("ada", 0, ""), ("bob", 1, "export needs the dump"):
            login.write_text(f"{name}:a long password\n")
            login.chmod(0o600)
            self.export("--ca", cert, "--user", login, target, status=status, says=says)

    def test_a_server_that_is_being_followed_is_refused(self):
        redis = self.redis()
        with Resp(redis.port) as follower:
            follower.call("CLIENT", "SETNAME", "ringctl-follow")
            follower.send("PSYNC", "?", -1)
            testlib.wait_for(lambda: redis.info("connected_slaves") == "1", "the follower")
            self.export("--existing=flush", redis.url, status=1, says="--follow still reads")

    def test_logins_tls_and_sockets(self):
        write(self.source, [("SET", "a", "b"), ("SET", "private", "b")])
        certificates, socket = Certificates(str(self.directory)), self.directory / "socket"
        certificates.make_alone("alone")
        cert, key = certificates.file("alone.pem"), certificates.file("alone.key")
        redis = self.redis("--tls-cert-file", cert, "--tls-key-file", key, "--tls-auth-clients", "no", "--requirepass", "hunter2",
                           "--unixsocket", socket, "--user", "ada", "on", ">hunter3", "~a", "+@all", port_option="--tls-port")
        address = f"127.0.0.1:{redis.port}"
        self.export(f"rediss://{address}", status=1, says="--target-ca")
        self.export("--target-ca", cert, f"redis://{address}", status=1, says="RINGCTL_TARGET_PASSWORD")
        result = self.export("--target-ca", cert, f"valkeys://ada:hunter3@{address}", status=1, says="refused key private: ")
        self.assertEqual((result["exported"], losses(result), "hunter" in str(result)), (1, {"refused": ["private"]}, False))
        result = self.export("--existing=keep", f"redis://{socket}", env={**os.environ, "RINGCTL_TARGET_PASSWORD": "hunter2"})
        self.assertEqual((result["exported"], result["skipped"]["exists"]), (1, 1))

    def test_a_lost_connection_is_survived_but_not_a_restart(self):
        write(self.source, [("RPUSH", f"list{n}", n) for n in range(40)])
        redis = self.redis("--rename-command", "RESTORE", "")
        for fault, status in (lambda: redis.ask("CLIENT", "KILL", "TYPE", "normal"), 0), (redis.restart, 3):
            redis.ask("FLUSHALL")
            with subprocess.Popen(backups.command(self.source.port, "export", "--rate=100", redis.url), stdout=subprocess.DEVNULL,
                                  stderr=subprocess.DEVNULL) as export:
                testlib.wait_for(lambda: redis.ask("DBSIZE") > 0 or export.poll() is not None, "the first keys")
                fault()
            # On a slow machine, the export may have ended before the fault.
            self.assertIn(export.returncode, (status, 0))
            if status == 0:
                self.assert_same(contents(redis), contents(self.source))

    @unittest.skipIf(IS_OLD, "the fixture needs Redis 7")
    def test_a_redis_cluster_with_a_slot_on_the_move(self):
        expected = {key: value for key, value in self.fill().items() if key[0] == 0}
        cluster = self.stack.enter_context(RedisCluster(2))
        slot = cluster.nodes[0].ask("CLUSTER", "KEYSLOT", "stream")
        giver, taker = cluster.nodes if slot < 8192 else reversed(cluster.nodes)
        cluster.move_slot(slot, giver, taker, finish=False)
        result = self.export(cluster.url)
        self.assertEqual((result["exported"], result["skipped"]["no_database"]), (KEYS, EVERY_TYPE_KEYS))
        cluster.move_slot(slot, giver, taker)
        self.assert_same(contents(*cluster.nodes, databases=[0]), expected)
        self.export(cluster.nodes[1].url, status=1, says=f"keys: {KEYS}")


class ToMemcached(Case):
    def test_a_pool_gets_strings_with_flags_and_ttls(self):
        pool = [self.stack.enter_context(testlib.Server("-t", "1", "-I", "512k", program=testlib.memcached_path(), verbose=0)) for _ in range(2)]
        url = "memcached://" + ",".join(f"127.0.0.1:{server.port}" for server in pool)
        with self.source.connect() as c:
            for n in range(100):
                c.set(b"key%d" % n, b"%d" % n, flags=n, exptime=1000)
        write(self.source, [("SET", "a b", "v", "EX", 90 * 86400), ("SET", "large", "v" * 600000), ("SET", "k" * 251, ""), ("SADD", "set", 1)])
        write(self.source, [("SET", "other", "v")], db=2)
        self.export(url, status=2, says="--target-hash")
        result = self.export("--target-hash=gomemcache", url)
        self.assertEqual((result["exported"], losses(result)), (101, {
            "too_large": ["large"], "key_length": ["k" * 200 + "..."], "unsupported": ["set"], "no_database": ["other (db 2)"]}))
        self.export("--target-hash=gomemcache", url, status=1, says="keys: 101")
        self.assertEqual(self.export("--target-hash=gomemcache", "--existing=keep", url)["skipped"]["exists"], 101)
        self.assertEqual(self.export("--target-hash=gomemcache", "--existing=flush", url)["exported"], 101)
        back = self.ringcached()
        self.assertIn(b"imported 101 ", self.ringctl("import", "--source-hash=gomemcache", url, server=back))
        with back.connect() as c:
            self.assertRegex(c.ask(b"mg key7 f t\r\n"), rb"HD f7 t([89]\d\d|1000)\r\n")
        self.assertAlmostEqual(write(back, [("TTL", "a b")])[0], 90 * 86400, delta=200)


class FromACluster(Case):
    def test_a_node_dies_during_an_export(self):
        def epoch():
            return max(int(node.stats("cluster")["epoch"]) for node in cluster.nodes)

        def confirmed():
            with cluster.nodes[0].connect() as c:
                backups.fill(c, items)
                return c.ask(b"wait 1 10000\r\n") == b"WAIT 1\r\n"

        # Each node's share is more than its socket buffers hold, so an export that is not read stays unfinished.
        items, path = backups.numbered(*sized((2000, 16000), (150000, 400))), self.directory / "dump.rdb"
        cluster = self.stack.enter_context(testlib.Cluster(3, ["-m", "128", "-t", "1"]))
        cluster.wait_recovered()
        before = epoch()
        testlib.wait_for(confirmed, "items on their replicas")
        self.export(f"redis://127.0.0.1:{cluster.nodes[1].port}", server=cluster.nodes[0], status=2, says="the cluster itself")
        with subprocess.Popen(backups.command(cluster.nodes[0].port, "--json", "export", f"--release={RELEASE}", "-"),
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE) as export:
            data = export.stdout.read(sized(1 << 20, 24 << 20))
            cluster.nodes.pop(0).kill()
            path.write_bytes(data + export.stdout.read())
            report = export.stderr.read().decode()
        self.assertEqual(export.returncode, 0, report)
        result = json.loads(report[report.index("{"):])
        self.assertEqual(self.load(path).ask("DBSIZE"), result["exported"])
        # A pause of a node can cause a second failover, which may cost the cluster items.
        if epoch() == before + 1:
            self.assertEqual((result["exported"], result["interruptions"] > 0), (len(items), True))


if __name__ == "__main__":
    unittest.main()
