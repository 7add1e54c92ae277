"""t/ringctl/import_rdb.py: `ringctl import` of RDB files.

The installed Redis writes most files. Those of other releases are in t/corpus/import_rdb, and
`import_rdb.py --make NAME PROGRAM` writes them again.
"""

import gzip
import json
import os
import random
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
import voting  # noqa: E402
from redis_servers import EVERY_TYPE_KEYS, Redis, checked, every_type  # noqa: E402
from resp import Resp  # noqa: E402

STORED = Path(__file__).resolve().parent.parent / "corpus" / "import_rdb"
LATER = 4102444800123
LIBRARY = "#!lua name=lib\nredis.register_function('one', function() return 1 end)"

COMMON = [("SET", "text", "abc" * 40), ("SET", "integer", -70000), ("PEXPIREAT", "text", LATER), ("RPUSH", "list", "a", 1, "b" * 99),
          ("SADD", "set", "a", "b"), ("SADD", "integers", 1, -2), ("SADD", "wide set", "x" * 70), ("HSET", "hash", "f", 1, "g", "h"),
          ("ZADD", "zset", 1.5, "a", "-inf", "b"), ("ZADD", "wide zset", 2, "x" * 70),
          *[("XADD", "stream", f"{n}-1", "n", n) for n in (1, 2, 3)], ("XGROUP", "CREATE", "stream", "g", 0),
          ("XGROUP", "CREATE", "stream", "h", 0), ("XREADGROUP", "GROUP", "g", "c", "COUNT", 2, "STREAMS", "stream", ">")]
FIELD_TTLS = [words for key, value in (("fields", "v"), ("wide fields", "x" * 70))
              for words in (("HSET", key, "a", value, "b", 2), ("HPEXPIREAT", key, LATER, "FIELDS", 1, "a"))]
ONLY_REDIS_8 = [("XADD", "released", "1-1", "a", 1), ("XADD", "released", "2-1", "a", 2), ("XGROUP", "CREATE", "released", "g", 0),
                ("XREADGROUP", "GROUP", "g", "c", "STREAMS", "released", ">"), ("XNACK", "released", "g", "FAIL", "IDS", 1, "1-1"),
                ("XADD", "idempotent", "IDMP", "p", "i", "*", "a", 1), ("ARSET", "array", 0, "a", 1, 1.5, "b" * 20),
                ("VADD", "vectors", "VALUES", 2, 1, 2, "a")]
RELEASES = {"redis-6.2": COMMON, "valkey-9.1": COMMON + FIELD_TTLS, "redis-8.8": COMMON + FIELD_TTLS + ONLY_REDIS_8}


def saved(redis):
    redis.pipeline([("SAVE",)])
    return Path(redis.directory.name, "dump.rdb").read_bytes()


def make(name, program):
    """The policy adds each key's frequency, and the cluster mode adds the sizes of slots."""
    with Redis("--maxmemory-policy", "allkeys-lfu", "--cluster-enabled", "yes", path=program) as redis:
        redis.pipeline([("CLUSTER", "ADDSLOTS", *range(16384))])
        testlib.wait_for(lambda: b"state:ok" in redis.ask("CLUSTER", "INFO"), "the cluster")
        redis.pipeline(RELEASES[name])
        (STORED / name).write_bytes(saved(redis))


def value_of(client, key):
    kind = client.call("TYPE", key)
    if kind == "stream":
        groups = [group[:8] for group in client.call("XINFO", "GROUPS", key)]
        return client.call("XRANGE", key, "-", "+"), groups, [client.call("XPENDING", key, group[1]) for group in groups]
    reply = client.call(*{"string": ("GET", key), "hash": ("HGETALL", key), "set": ("SMEMBERS", key), "list": ("LRANGE", key, 0, -1),
                          "zset": ("ZRANGE", key, 0, -1, "WITHSCORES")}[kind])
    if kind in ("hash", "zset"):
        return dict(zip(reply[::2], reply[1::2] if kind == "hash" else map(float, reply[1::2])))
    return set(reply) if kind == "set" else reply


def contents(client):
    return {key: (value_of(client, key), client.call("PEXPIRETIME", key)) for key in client.call("KEYS", "*")}


def skipped(result):
    return {reason: count for reason, count in result["skipped"].items() if count}


class Import(unittest.TestCase):
    def setUp(self):
        self.file = Path(self.enterContext(tempfile.TemporaryDirectory()), "any name.jsonl")
        self.server = self.enterContext(testlib.Server("-t", "2", "--scripts"))
        self.target = self.enterContext(Resp(self.server.port))

    def run_import(self, data, *arguments, piped=False, status=0, says=""):
        self.file.write_bytes(data)
        done = subprocess.run([testlib.ringctl_path(), "-j", "-t", "60000", "-s", f"127.0.0.1:{self.server.port}", "import",
                               "-" if piped else self.file, *arguments],
                              input=data if piped else b"", capture_output=True, timeout=3 * testlib.PATIENCE, check=False)
        self.assertEqual(done.returncode, status, done.stderr)
        self.assertRegex(done.stderr.decode(), says or "^")
        self.assertNotIn(b"\x1b", done.stderr)
        return json.loads(done.stdout) if done.stdout else None

    def file_of(self, commands, *options):
        with Redis(*options) as redis:
            redis.pipeline(commands)
            return saved(redis)

    def test_every_type_from_a_file_and_a_pipe(self):
        noise = random.Random(1)
        with Redis("--maxmemory-policy", "allkeys-lru") as redis, Resp(redis.port) as source:
            redis.pipeline([*every_type(), ("SET", "", "no name"), ("RPUSH", "k" * 65536, "x"), ("FUNCTION", "LOAD", LIBRARY),
                            ("RPUSH", "many reads", *[noise.randbytes(9000) for _ in range(150)])])
            expected, data = contents(source), saved(redis)
        for piped in False, True:
            self.target.call("FLUSHALL")
            result = self.run_import(data, "--strict", piped=piped)
            self.assertEqual((result["imported"], skipped(result)), (EVERY_TYPE_KEYS + 3, {}))
            self.assertTrue(contents(self.target) == expected)
        self.assertEqual(self.target.call("FCALL", "one", 0), 1)
        self.assertEqual(skipped(self.run_import(data)), {"exists": EVERY_TYPE_KEYS + 3})

    def test_other_releases(self):
        checked(self.target.pipeline(COMMON + FIELD_TTLS))
        expected = contents(self.target)
        for name in RELEASES:
            self.target.call("FLUSHALL")
            self.run_import((STORED / name).read_bytes())
            self.target.call("DEL", "released", "idempotent")
            self.assertEqual(contents(self.target), {k: v for k, v in expected.items() if b"fields" not in k or name != "redis-6.2"})
            for key in ("fields", "wide fields") if name != "redis-6.2" else ():
                self.assertEqual(self.target.call("HPEXPIRETIME", key, "FIELDS", 2, "a", "b"), [LATER, -1])

    def test_names_what_only_redis_8_has(self):
        result = self.run_import((STORED / "redis-8.8").read_bytes(), "--strict", status=1, says="not imported: the module type vectorset")
        self.assertEqual({reason: sorted(keys) for reason, keys in result["skipped_keys"].items()},
                         {"unsupported": ["array", "vectors"], "stripped": ["idempotent", "released"], "ttls_shortened": ["text"]})
        self.assertEqual(self.target.call("XLEN", "idempotent"), 1)
        self.assertEqual(self.target.call("XAUTOCLAIM", "released", "g", "d", LATER // 3, 0, "JUSTID")[1], [b"1-1"])

    def test_databases_and_keys_that_do_not_fit(self):
        data = self.file_of([("SET", "a", 0), ("SET", "k" * 65537, 0), ("SET", "large", "x" * 2**21), ("SET", "old", 1, "PXAT", LATER),
                             ("SELECT", 15), ("SET", "a", 15), ("SELECT", 16), ("SET", "b", 16)], "--databases", 17, "--rdbchecksum", "no")
        data = data.replace(LATER.to_bytes(8, "little"), (1000).to_bytes(8, "little"))
        result = self.run_import(data)
        self.assertEqual(skipped(result), {"key_length": 1, "too_large": 1, "expired": 1, "database": 1})
        self.assertEqual(result["skipped_keys"]["database"], ["b (db 16)"])
        self.run_import(data, "--redis-db=3", says="merges several databases")
        self.assertEqual(self.target.pipeline([words for db in (0, 15, 3) for words in (("SELECT", db), ("MGET", "a", "b"))])[1::2],
                         [[b"0", None], [b"15", None], [b"0", b"16"]])

    def test_options(self):
        data = self.file_of([("SET", n, n) for n in range(20000)])
        self.assertEqual(self.run_import(data, "--dry-run")["imported"], 20000)
        self.assertEqual(self.target.call("DBSIZE"), 0)
        self.assertGreaterEqual(self.run_import(data, "--max-ttl=1000", "--rate=50000")["milliseconds"], 250)
        self.assertEqual(self.target.call("MGET", *range(20000)), [b"%d" % n for n in range(20000)])
        self.assertIn(self.target.call("TTL", 7), range(700, 1001))

    def test_a_node_dies_meanwhile(self):
        data = self.file_of([("SET", n, n) if n % 2 else ("RPUSH", n, n) for n in range(30000)])
        with voting.Nodes(3) as cluster:
            self.addCleanup(cluster.folder.cleanup)
            survivor, victim = cluster.nodes[:2]
            with subprocess.Popen([testlib.ringctl_path(), "-s", f"127.0.0.1:{survivor.port}", "import", "-"],
                                  stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as process:
                process.stdin.write(data[:-100])
                process.stdin.flush()
                testlib.wait_for(lambda: victim.stats()["curr_items"] != "0", "the first items")
                victim.kill()
                process.communicate(data[-100:], timeout=3 * testlib.PATIENCE)
            self.assertEqual(process.returncode, 0)
            with Resp(survivor.port) as client:
                self.assertEqual(client.call("EXISTS", *range(30000)), 30000)

    def test_damage(self):
        data = self.file_of([("SET", "first", "value"), ("SELECT", 2), ("HSET", "a\x1bb", "field", "x")])
        field = data.index(b"field")
        flipped = data.replace(b"value", b"valve")
        for damaged, says in ((flipped, f"does not match the checksum at byte {len(data) - 8}"),
                              (data[:field], rf"ends too early.* {field}\b.*in key \$'a\\x1bb' of database 2"),
                              (data[:-1], "ends too early"),
                              (data[:field - 1] + b"\xf9" + data[field:], r"damaged at byte \d+, in key \$'a"),
                              (data.replace(b"\0\5first", b"\x63\5first"), f"unknown type 99 at byte {data.index(b'first') - 2}"),
                              (b"REDIS0099\x63", "version 99 is too new"), (b"REDISxxxx", "invalid header"), (b"REDIS", "ends too early")):
            self.assertEqual(self.run_import(damaged, status=1, says=says + ".*No key of it was imported")["imported"], 0)
        self.assertEqual(self.target.call("DBSIZE"), 0)
        self.run_import(flipped, "--dry-run", status=1, says="checksum")
        self.run_import(flipped, piped=True, status=1, says="checksum.*already received 2 keys")

    def test_the_name_tells_the_format_if_the_head_is_lost(self):
        self.file = self.file.with_name("dump.rdb")
        for data in b"", b"RED", bytes(4096), b"XEDIS0009\xff" + bytes(8):
            self.run_import(data, status=1, says=r"at byte \d\. No key of it was imported")
        self.assertEqual(self.run_import(b'{"key": "a", "value": "b"}')["imported"], 1)

    def test_an_aux_field_between_an_expiry_and_its_key(self):
        self.run_import(b"REDIS0009\xfc" + LATER.to_bytes(8, "little") + b"\xfa\x0bmvcc-tstamp\0011" + b"\0\1a\1v\0\1b\1v\xff" + bytes(8))
        self.assertEqual([self.target.call("TTL", key) > 0 for key in "ab"], [True, False])

    def test_what_surrounds_a_file(self):
        data = (STORED / "redis-6.2").read_bytes()
        self.run_import(gzip.compress(data), status=1, says=re.escape("gzip -dc FILE | ringctl import -"))
        self.run_import(data + data, status=1, says=f"ends at byte {len(data)}, and the bytes after it were not imported")
        with Redis() as redis:
            redis.pipeline([("SET", "streamed", 1)])
            streamed = subprocess.run([shutil.which("redis-cli"), "-p", str(redis.port), "--rdb", "-"], capture_output=True, check=True)
        self.assertEqual(self.run_import(streamed.stdout, piped=True)["imported"], 1)


if __name__ == "__main__":
    if sys.argv[1:2] == ["--make"]:
        make(*sys.argv[2:])
    elif shutil.which("redis-server") is None:
        testlib.skip("redis-server is not installed")
    else:
        unittest.main()
