"""t/ringctl/verify.py: `ringctl verify` finds each kind of difference in each type, and nothing else."""

import base64
import json
import os
import shutil
import subprocess
import sys
import time
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from certificates import Certificates  # noqa: E402
from forms import full_test  # noqa: E402
from redis_servers import EVERY_TYPE_KEYS, Redis, RedisCluster, checked, every_type  # noqa: E402
from resp import Resp  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402
from test_import import Case, Relay, answering, fill, put, url  # noqa: E402

LATER = int(time.time()) * 1000 + 86400000
LIBRARY = "#!lua name=%s\nredis.register_function('%s', function() return %d end)"
K = object()  # stands for the key

ORIGINALS = {
    "string": [("SET", K, "text")],
    "hll": [("PFADD", K, "a", "b")],
    "list": [("RPUSH", K, "a", "b", "ab", "")],
    "set": [("SADD", K, "a", "b")],
    "hash": [("HSET", K, "a", "1", "b", "2")],
    "zset": [("ZADD", K, 1, "a", 2, "b")],
    "stream": [("XADD", K, "1-1", "f", "v"), ("XADD", K, "2-1", "f", "v"), ("XGROUP", "CREATE", K, "g", 0), ("XGROUP", "CREATECONSUMER", K, "g", "bob"),
               ("XREADGROUP", "GROUP", "g", "ada", "COUNT", 1, "STREAMS", K, ">")],
}

# The type, the difference, and the commands that make it in the cluster. Each gets a key of its own.
CHANGES = [
    *[(kind, "missing", [("DEL", K)]) for kind in ORIGINALS],
    *[(kind, "expiry", [("PEXPIREAT", K, LATER)]) for kind in ORIGINALS],
    *[(kind, "type", [("DEL", K), *ORIGINALS["set" if kind != "set" else "list"]]) for kind in ORIGINALS],
    ("string", "value", [("SET", K, "texT")]),
    ("hll", "value", [("PFADD", K, "c")]),
    ("list", "value", [("LMOVE", K, K, "LEFT", "RIGHT")]),
    ("list", "value", [("RPUSH", K, "")]),
    ("set", "value", [("SREM", K, "b"), ("SADD", K, "c")]),
    ("hash", "value", [("HSET", K, "a", "2", "b", "1")]),
    ("hash", "value", [("HDEL", K, "a"), ("HSET", K, "a1", "")]),
    ("hash", "field_expiry", [("HPEXPIREAT", K, LATER, "FIELDS", 1, "a")]),
    ("zset", "value", [("ZADD", K, 1.0000000000000002, "a")]),
    ("zset", "value", [("ZADD", K, 2, "a", 1, "b")]),
    ("stream", "value", [("XDEL", K, "2-1")]),
    ("stream", "value", [("XSETID", K, "9-9")]),
    ("stream", "groups", [("XGROUP", "CREATE", K, "other", 0)]),
    ("stream", "groups", [("XGROUP", "SETID", K, "g", "2-1")]),
    ("stream", None, [("XGROUP", "DELCONSUMER", K, "g", "bob")]),
    ("stream", "groups", [("XACK", K, "g", "1-1")]),
    ("stream", "groups", [("XCLAIM", K, "g", "bob", 0, "1-1", "JUSTID")]),
    ("stream", None, [("XCLAIM", K, "g", "ada", 0, "1-1", "RETRYCOUNT", 7)]),
    ("hll", None, [("PFCOUNT", K)]),
    ("set", None, [("DEL", K), ("SADD", K, "b", "a")]),
    ("stream", None, [("XCLAIM", K, "g", "ada", 0, "1-1", "TIME", 5, "JUSTID")]),
]


def with_key(key, commands):
    return [[key if word is K else word for word in words] for words in commands]


class Verify(Case):
    def setUp(self):
        super().setUp()
        self.server = self.enterContext(testlib.Server("-t", "1", "--scripts"))
        self.target = self.server.connect()
        self.cluster = self.enterContext(Resp(self.server.port))

    def source(self, commands, *options):
        server = Redis(*options)
        self.addCleanup(server.kill)
        server.pipeline(commands)
        return server

    def ringctl(self, *arguments, status, **environment):
        done = run_ringctl("-t", "60000", *arguments, at=self.server.port, status=status, timeout=3 * testlib.PATIENCE, env={**os.environ, **environment})
        self.assertNotIn("\x1b", done.output)
        return done

    def verify(self, *arguments, finds=(), status=None, says=""):
        """FINDS maps each key that differs to its difference."""
        done = self.ringctl("-j", "verify", *arguments, status=int(bool(finds)) if status is None else status)
        self.assertIn(says, done.stderr)
        result = json.loads(done.stdout)
        self.assertEqual({key["key"]: key["difference"] for key in result["keys"]}, dict(finds))
        self.assertEqual((result["differences"], bool(result["errors"])), (len(finds), status is not None), result)
        return result

    def backup(self):
        path = str(self.directory / "backup.rcb")
        self.ringctl("backup", path, status=0)
        return path

    def saved(self, source):
        source.pipeline([("SAVE",)])
        return os.path.join(source.directory.name, "dump.rdb")

    def test_each_difference_in_each_type(self):
        keys = [f"{n}:{kind}" for n, (kind, _, _) in enumerate(CHANGES)]
        source = self.source([*every_type(), *[words for key, change in zip(keys, CHANGES) for words in with_key(key, ORIGINALS[change[0]])],
                              *[("SET", key, "v", "PXAT", LATER) for key in ("close", "sooner", "later", "never")],
                              *[("FUNCTION", "LOAD", LIBRARY % (name, name, 1)) for name in ("same", "edited", "deleted")], ("SELECT", 5), *every_type()])
        self.run_import(source.url)
        sources = source.url, self.saved(source)
        for argument in sources:
            result = self.verify(argument)
            self.assertEqual((result["source_keys"], result["cluster_keys"]), (2 * EVERY_TYPE_KEYS + len(keys) + 4,) * 2)

        checked(self.cluster.pipeline([
            *[words for key, change in zip(keys, CHANGES) for words in with_key(key, change[2])],
            *[words for kind, commands in ORIGINALS.items() for words in with_key(f"own {kind}", commands)],
            ("PEXPIREAT", "close", LATER + 500), ("PEXPIREAT", "sooner", LATER - 600000), ("PEXPIREAT", "later", LATER + 600000), ("PERSIST", "never"),
            ("FUNCTION", "DELETE", "deleted"), *[("FUNCTION", "LOAD", "REPLACE", LIBRARY % (name, name, 2)) for name in ("edited", "added")]]))
        finds = {**{key: change[1] for key, change in zip(keys, CHANGES) if change[1]}, **{f"own {kind}": "extra" for kind in ORIGINALS},
                 **dict.fromkeys(("sooner", "later", "never"), "expiry"), "deleted": "missing", "edited": "value", "added": "extra"}
        writes = source.info("rdb_changes_since_last_save"), self.server.stats()["total_items"]
        for argument in sources:
            self.verify(argument, finds=finds)
        self.verify("--ttl-tolerance=100ms", sources[1], finds={**finds, "close": "expiry"})
        self.assertEqual((source.info("rdb_changes_since_last_save"), self.server.stats()["total_items"]), writes)

    def test_encodings_do_not_matter(self):
        self.run_import(self.source(every_type()).url)
        options = [word for name in ("hash-max-listpack-entries", "set-max-intset-entries", "zset-max-listpack-entries", "hll-sparse-max-bytes")
                   for word in ("--" + name, 0)]
        self.verify("--ttl-tolerance=1h", self.source(every_type(), *options, "--list-max-listpack-size", 2, "--stream-node-max-entries", 2).url)

    @full_test
    def test_databases(self):
        source = self.source([("SET", "zero", "v"), ("SELECT", 3), ("SET", "three", "v")])
        self.run_import("--redis-db=7", source.url + "/3")
        self.cluster.call("SET", "own", "v")
        self.verify("--redis-db=7", source.url + "/3")
        self.verify(source.url + "/3", finds={"three": "missing"})
        self.verify("--redis-db=7", self.saved(source), finds={"zero": "missing"})

    def test_memcached(self):
        pool = self.memcached(), self.memcached()
        old = pool[0].connect()
        for key in b"same", b"a b", b"flags", b"value", b"expiry", b"missing", b"orphan":
            put(old, key, b"v", 7, 3600)
        put(pool[1].connect(), b"same", b"v", 7, 3600)
        self.run_import(url("memcached", *pool))
        self.verify(url("memcached", *pool))
        for key, value, flags, ttl in (b"flags", b"v", 8, 3600), (b"value", b"w", 7, 3600), (b"expiry", b"v", 7, 7200), (b"own", b"", 0, 0):
            put(self.target, key, value, flags, ttl)
        put(pool[1].connect(), b"orphan", b"stale", 7, 3600)
        self.cluster.pipeline([("DEL", "missing"), ("SADD", "set", "a"), ("SELECT", 1), ("SET", "invisible", "v")])
        self.verify(url("memcached", *pool), finds={**{key: key for key in ("flags", "value", "expiry", "missing")},
                                                    "orphan": "value", "own": "extra", "set": "extra"})

    def test_json_lines(self):
        lines = [{"key": "relative", "value": "v", "ttl": 3600}, {"key": "flags", "value": "v", "flags": 1},
                 {"key": "past", "value": "v", "expires": 1500000000},
                 {"key": "hash", "type": "hash", "value": {"a": "1"}, "field_expires_ms": {"a": LATER}}]
        path = self.file("items.jsonl", "\n".join(map(json.dumps, lines)).encode())
        self.run_import("--max-ttl=1000", path)
        self.verify(path, finds={"flags": "expiry", "hash": "expiry"})
        self.verify("--max-ttl=1000", path)
        put(self.target, b"flags", b"v", 2)
        self.cluster.pipeline([("PERSIST", "relative"), ("HPEXPIREAT", "hash", LATER + 1, "FIELDS", 1, "a")])
        self.verify(path, finds={"relative": "expiry", "flags": "flags", "hash": "field_expiry"})
        self.assertFalse(self.verify(self.file("bad.jsonl", b"{"), status=1, says="bad.jsonl:1")["complete"])

    def test_typed_lines_have_flags(self):
        path = self.file("items.jsonl", b'{"key": "k", "db": 0, "type": "string", "flags": 1, "value": "v"}')
        put(self.target, b"k", b"v", 2)
        self.verify(path, finds={"k": "flags"})

    def test_distant_expiries(self):
        times = {"20 years": LATER + 20 * 365 * 86400000, "300 years": LATER + 9999999999000, "the last": 2**63 - 1}
        source = self.source([("SET", key, "v", "PXAT", at) for key, at in times.items()])
        source.pipeline([("SET", "just fits", "v", "EXAT", int(self.server.stats()["latest_expiry"]) - 60)])
        for argument in source.url, self.saved(source):
            self.cluster.call("FLUSHALL")
            self.assertIn("would have shortened 3: TTL", self.ringctl("import", "--dry-run", argument, status=0).stdout)
            self.ringctl("import", "--dry-run", "--strict", "--max-ttl=1h", argument, status=0)
            result = json.loads(self.ringctl("-j", "import", "--strict", argument, status=1).stdout)
            self.assertEqual((result["imported"], set(result["skipped_keys"]["ttls_shortened"])), (4, set(times)))
            self.verify(argument, finds=dict.fromkeys(times, "expiry"))
        old = url("memcached", self.memcached())
        self.ringctl("export", old, status=0)
        self.verify(old)

    def test_delivery_counts_are_a_note(self):
        source = self.source(with_key("jobs", ORIGINALS["stream"]))
        self.run_import(source.url)
        self.assertEqual(self.verify(source.url)["delivery_counts"], 0)
        source.pipeline([("XREADGROUP", "GROUP", "g", "ada", "STREAMS", "jobs", 0)])
        self.assertRegex(self.ringctl("verify", source.url, status=0).stdout, "^note: 1 stream with other delivery counts.*\n  jobs\nno differences")

    def test_what_redis_would_not_load_is_no_difference(self):
        empty_set, expired_module = b"\2\1s\0", b"\xfc" + (1000).to_bytes(8, "little") + b"\7\1m\1\0"
        self.verify(self.file("dump.rdb", b"REDIS0009" + empty_set + expired_module + b"\xff" + bytes(8)))

    def test_a_file_is_read_to_its_end_or_refused(self):
        empty, command = b"REDIS0009\xff" + bytes(8), b"*2\r\n$4\r\nINCR\r\n$1\r\nk\r\n"
        for rest in empty, b"#TS:1\r\n" + command:
            self.verify(self.file("dump.rdb", empty + rest), status=1, says="ends at byte 18, and other data follows")
        self.verify(self.file("empty.rdb", b""), status=1, says="at byte 0")
        for path in self.file("log", command), self.directory:
            self.assertIn("start Redis with it", self.ringctl("verify", path, status=2).stderr)

    def test_libraries_that_the_source_hides(self):
        source = self.source([("FUNCTION", "LOAD", LIBRARY % ("a", "a", 1)), ("ACL", "SETUSER", "default", "-function")])
        self.ringctl("import", source.url, status=0)
        self.assertIn("lacks libraries of functions: 1", self.ringctl("import", "--strict", source.url, status=1).stderr)
        self.verify(source.url, finds={"libraries of functions": "unreadable"})

    def test_what_expires_meanwhile_is_no_difference(self):
        soon = int(time.time() * 1000) + 300
        source = self.source([("SET", "theirs", "v", "PXAT", soon), ("HSET", "hash", "lasting", "v")])
        self.cluster.pipeline([("SET", "ours", "v", "PXAT", soon), *[("HSET", key, "brief", "v") for key in ("hash", "all")], ("HSET", "hash", "lasting", "v"),
                               *[("HPEXPIREAT", key, soon, "FIELDS", 1, "brief") for key in ("hash", "all")]])
        self.verify("--ttl-tolerance=0", source.url)

    def test_a_field_that_expires_meanwhile_hides_no_other(self):
        soon = int(time.time() * 1000) + 300
        self.cluster.pipeline([("HSET", "h", "brief", "v", "long", "other"), ("HPEXPIREAT", "h", LATER, "FIELDS", 1, "long"),
                               ("HPEXPIREAT", "h", soon, "FIELDS", 1, "brief")])
        line = {"key": "h", "type": "hash", "value": {"brief": "v", "long": "v"}, "field_expires_ms": {"brief": soon, "long": LATER}}
        with subprocess.Popen([testlib.ringctl_path(), "-s", f"127.0.0.1:{self.server.port}", "verify", "-"],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
            print(json.dumps(line), file=process.stdin, flush=True)
            testlib.wait_for(lambda: time.time() * 1000 > soon, "the field to expire")
            self.assertIn("1 with another value", process.communicate()[0])

    def test_a_cluster_that_lags_is_checked_again(self):
        source = self.source([("MSET", "late", "new", "busy", 0)])
        self.cluster.call("MSET", "late", "old", "deleted", "old")
        reads = []

        def follow(request, _client):
            if b"GET" in request:
                reads.append(request)
                source.pipeline([("INCR", "busy")] * (len(reads) < 3))
            if len(reads) == 3:
                self.cluster.pipeline([("MSET", "late", "new", "busy", 2), ("DEL", "deleted")])
            elif len(reads) == 2:
                self.cluster.call("MSET", "late", "newer", "deleted", "newer")
            return request
        with Relay(source.port, follow) as relay:
            self.verify(url("redis", relay))

    @full_test
    def test_keys_that_never_settle(self):
        source = self.source([("MSET", "left out", 0, "diverged", 0)])

        def write(request, _client):
            source.pipeline([("INCR", "left out"), ("INCR", "diverged")])
            self.cluster.call("DECR", "diverged")
            return request
        with Relay(source.port, write) as relay:
            self.verify(url("redis", relay), finds={"left out": "missing", "diverged": "changing"})

    def test_fails_unless_it_has_read_everything(self):
        source = self.source([("MSET", "app:1", "v", "private", "v"), ("ACL", "SETUSER", "app", "on", ">S3c", "~app:*", "+@read")])
        self.run_import(source.url)
        self.verify(url("redis", source, login="app:S3c@"), finds={"private": "unreadable"})
        with Relay(source.port, answering(b"SCAN", b"-ERR no\r\n")) as relay:
            self.assertFalse(self.verify(url("redis", relay), status=1, says="SCAN failed")["complete"])
        with open(self.saved(source), "rb") as whole:
            self.assertIn("INCOMPLETE", self.ringctl("verify", self.file("cut.rdb", whole.read()[:-12]), status=1).stdout)
        self.assertIn("no differences", self.ringctl("verify", self.backup(), status=0).stdout)
        source.kill()
        self.assertIn("Nothing was compared", self.ringctl("verify", source.url, status=3).stderr)

    def test_many_differences(self):
        count, report = 40000, str(self.directory / "report")
        fill(self.target, count, b"%0150d")
        path = self.file("items.jsonl", json.dumps({"key_base64": base64.b64encode(b"\x1b[2J\xff").decode(), "value": "v"}).encode())
        lines = self.ringctl("verify", "--differences", report, path, status=1, TMPDIR=str(self.directory)).stdout.splitlines()
        self.assertEqual(lines[:3], ["1 missing in the cluster", r"  $'\x1b[2J\xff'  [source: string, 1 byte; cluster: absent]", "40,000 only in the cluster"])
        self.assertEqual(lines[23:], ["  and 39,980 more; --differences=FILE lists all",
                                      "40,001 differences (keys: 1 in the source, 40,000 in the cluster; TTLs may differ by 5 s)"])
        with open(report, encoding="ascii") as file:
            self.assertEqual({json.loads(line).get("key") for line in file}, {None, *["%0150d" % n for n in range(count)]})
        self.assertIn("set TMPDIR", self.ringctl("verify", path, status=1, TMPDIR=str(self.directory / "missing")).stderr)

    def test_a_cluster_without_users_ignores_the_login(self):
        source = self.source([("SET", "k", "v")])
        for name in b"default", b"me":
            self.verify("--user", self.file("login", name + b":S3c-password\n"), source.url, finds={"k": "missing"})

    @full_test
    def test_a_cluster_with_users_and_tls(self):
        certificates = Certificates(self.directory)
        certificates.issue("node", "subjectAltName=IP:127.0.0.1")
        users = str(self.directory / "users")
        subprocess.run([testlib.ringctl_path(), "--users", users, "users", "add", "me", "read,dump"], input=b"S3c-password\n", capture_output=True, check=True)
        os.chmod(users, 0o644)
        self.server = self.enterContext(testlib.Server("-t", "1", "--users", users, *certificates.options(name="node")))
        self.verify("--ca", certificates.file("ca.pem"), "--user", self.file("login", b"me:S3c-password\n"), self.source([("SET", "k", "v")]).url,
                    finds={"k": "missing"})

    @full_test
    def test_a_redis_cluster_and_three_nodes(self):
        source = self.enterContext(RedisCluster(2))
        source.pipeline(every_type())
        for options in [], ["--ring=slots"]:
            with testlib.Cluster(3, ["-t", "1", *options]) as cluster:
                cluster.wait_linked()
                self.server = cluster.nodes[0]
                self.run_import("--strict", source.url)
                self.verify(source.url)
                with Resp(self.server.port) as client:
                    checked(client.pipeline([("DEL", "list"), ("SADD", "set", "more"), ("HSET", "hash:large", "f1", 0), ("SET", "own", "v")]))
                self.verify(source.url, finds={"list": "missing", "set": "value", "hash:large": "value", "own": "extra"})


if __name__ == "__main__":
    if not testlib.memcached_path() or not shutil.which("redis-server"):
        testlib.skip("memcached or redis-server is not installed")
    unittest.main()
