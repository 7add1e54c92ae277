"""t/ringctl/test_import_aof.py: `ringctl import` of append-only files, which a real Redis or the test has written."""

import json
import os
import random
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from forms import full_test, sized  # noqa: E402
from redis_model import DAY_MS, Writer, contents, differences  # noqa: E402
from redis_servers import Redis, every_type  # noqa: E402
from resp import Resp, encode  # noqa: E402

SEED = int(os.environ.get("SEED", 1))
LIBRARY = "#!lua name=%s\nredis.register_function('%s', function() return 7 end)"


def log_of(*commands):
    return b"".join(encode(*(command.split() if isinstance(command, str) else command)) for command in commands)


def logging_redis(*options):
    return Redis("--appendonly", "yes", "--appendfsync", "no", "--auto-aof-rewrite-percentage", 0, *options)


def rewrite(redis):
    redis.ask("BGREWRITEAOF")
    testlib.wait_for(lambda: redis.info("aof_rewrite_in_progress") == redis.info("aof_rewrite_scheduled") == "0", "the rewrite")


class Case(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.start("--scripts")

    def start(self, *options, nodes=0):
        self.target = self.enterContext(testlib.Cluster(nodes, options) if nodes else testlib.ringcached(options))
        self.client = self.enterContext(Resp(self.target.port))

    def command(self, *words):
        return [testlib.ringctl_path(), "-s", "127.0.0.1:%d" % self.target.port, "--json", "import", *map(str, words)]

    def run_import(self, *words, status=0, **more):
        done = subprocess.run(self.command(*words), capture_output=True, **more)
        self.errors = done.stderr.decode()
        self.assertEqual(done.returncode, status, self.errors)
        return json.loads(done.stdout)

    def import_log(self, log, *options, status=0):
        (self.directory / "appendonly.aof").write_bytes(log)
        return self.run_import(self.directory / "appendonly.aof", *options, status=status)

    def values(self):
        return {key: value for key, (value, _) in contents(self.target.port).items()}

    def assert_equals(self, redis):
        expected = contents(redis.port)
        self.assertGreater(len(expected), 10)
        self.assertEqual(differences(expected, contents(self.target.port)), {})
        return len(expected)


class Model(Case):
    """The log is imported after its near deadlines, so each key that a write has kept alive would expire too early."""

    def check(self, seed, *options):
        with logging_redis(*options) as redis, Resp(redis.port) as client:
            writer = Writer(client, random.Random(seed), keys=sized(6, 12), databases=3)
            redis.pipeline(every_type("untouched:"))
            writer.write(1000)
            rewrite(redis)
            for n in range(sized(6, 30)):
                writer.write(500)
                client.pipeline([["SWAPDB", n % 3, 2]] + [["FLUSHDB"]] * (n == 1))
            writer.settle()
            result = self.run_import(redis.directory.name)
            self.assertEqual(result["imported"], self.assert_equals(redis))
            self.assertGreater(result["commands"], 1000)
        self.client.call("FLUSHALL")

    def test_standalone(self):
        for seed in range(SEED, SEED + sized(1, 4)):
            self.check(seed)

    def test_cluster_from_a_base_of_commands(self):
        self.start(nodes=3)
        for seed in range(SEED, SEED + sized(1, 2)):
            self.check(-seed, "--aof-use-rdb-preamble", "no", "--aof-timestamp-enabled", "yes")


class Files(Case):
    def test_renamed_commands(self):
        with logging_redis("--rename-command", "FLUSHALL", "wipe", "--rename-command", "INCR", "up") as redis:
            redis.pipeline([("SET", "flushed", 1), ("WIPE",), ("up", "n")])
            self.run_import(redis.directory.name, env={**os.environ, "RINGCTL_SOURCE_RENAMED": "flushall wipe\nINCR UP"})
        self.assertEqual(self.client.call("MGET", "flushed", "n"), [None, b"1"])

    def test_distant_expiries(self):
        """Only what is too distant at the end of the log counts. Fields have no limit."""
        century, times = 100 * 365 * 86400, [5000000000000, 2**48 - 1, 2**63 - 1]
        log = log_of(*[f"SETEX {key} {century} v" for key in ("old", "deleted", "persisted")], "RENAME old new", "DEL deleted", "PERSIST persisted",
                     f"SET last v PXAT {2**63 - 1}", f"SETEX near {century // 10} v", *[f"HSETEX h PXAT {at} FIELDS 1 {at} v" for at in times])
        self.assertEqual(sorted(self.import_log(log, "--strict", status=1)["skipped_keys"]["ttls_shortened"]), ["last", "new"])
        self.assertEqual(self.client.call("HPEXPIRETIME", "h", "FIELDS", 3, *times), times)
        self.assertGreater(self.client.call("TTL", "last"), century // 10)

    def test_every_way_to_name_the_log(self):
        with logging_redis("--appendfilename", "my log.aof", "--appenddirname", "logs") as redis:
            redis.pipeline([*every_type(large=20), ("FUNCTION", "LOAD", LIBRARY % ("a", "a"))])
            rewrite(redis)
            redis.pipeline([("INCR", "integer"), ("RPUSH", "list", "z"), ("FUNCTION", "LOAD", LIBRARY % ("b", "b")), ("FUNCTION", "DELETE", "a")])
            logs = Path(redis.directory.name, "logs")
            single = b"".join(next(logs.glob(pattern)).read_bytes() for pattern in ("*.base.*", "*.incr.*"))
            (self.directory / "copy").write_bytes(single)
            self.assertEqual(self.run_import(logs, "--dry-run")["commands"], 4)
            self.assertEqual(self.values(), {})
            for path in (logs, logs / "my log.aof.manifest", self.directory / "copy"):
                self.run_import(path)
                self.assert_equals(redis)
                self.assertEqual([library[1] for library in self.client.call("FUNCTION", "LIST")], [b"b"])
                self.client.pipeline([["FLUSHALL"], ["FUNCTION", "FLUSH"]])
        self.run_import("-", input=log_of("SET a 1"))
        self.assertEqual(self.values(), {(0, b"a"): b"1"})

    def test_an_unfinished_end_is_left_out(self):
        whole = log_of("SET a 1")
        for rest in (log_of("SET a 2")[:-3], log_of("MULTI", "SET a 2", "SWAPDB 0 1")):
            self.import_log(whole + rest, "--strict", status=1)
            self.assertEqual(self.import_log(whole + rest)["truncated_bytes"], len(rest))
            self.assertIn("at byte %d" % len(whole), self.errors)
            self.assertEqual(self.values(), {(0, b"a"): b"1"})
            self.client.call("FLUSHALL")

    def test_damage_is_found_before_any_write(self):
        whole = log_of("SET a 1")
        self.import_log(whole + b"junk" + whole, status=1)
        self.assertIn("appendonly.aof: the file is damaged at byte %d" % len(whole), self.errors)
        (self.directory / "a").write_bytes(whole + whole[:-1])
        (self.directory / "x.manifest").write_text("file a seq 1 type i\nfile b seq 2 type i\n")
        self.assertIn("cannot open", self.run_import(self.directory, status=1)["error"])
        (self.directory / "b").write_bytes(whole)
        self.run_import(self.directory, status=1)
        self.assertIn("further files follow", self.errors)
        self.assertEqual(self.values(), {})


class Commands(Case):
    def test_the_targets_own_data_stays(self):
        self.client.pipeline([["SET", "own", 1], ["FUNCTION", "LOAD", LIBRARY % ("own", "own")]])
        self.import_log(log_of("SELECT 1", "SET a 1", "SELECT 0", "DEL own"), status=1)
        self.assertIn("database 0 of the target has keys", self.errors)
        self.import_log(log_of("FLUSHDB", "SELECT 1", "SET a 1", "FLUSHALL", "SET b 1", "FUNCTION FLUSH"), status=1)
        self.import_log(log_of("SET c 1", "FLUSHDB", "SET d 1"), "--redis-db=2")
        self.import_log(log_of("SET c 1", "MOVE c 1"), "--redis-db=3", status=2)
        self.assertEqual(self.values(), {(0, b"own"): b"1", (1, b"b"): b"1", (2, b"d"): b"1"})
        self.assertEqual(self.client.call("FCALL", "own", 0), 7)

    def test_deadlines_of_an_old_log(self):
        later = int(time.time()) * 1000 + DAY_MS
        self.client.pipeline([["HSET", "x", "a", 1, "b", 2], ["HPEXPIREAT", "x", later, "FIELDS", 1, "a"]])
        payload = self.client.pipeline([["DUMP", "x"], ["DEL", "x"]])[0]
        self.import_log(log_of("SET gone 1 PXAT 5", "INCR gone", "SET kept 1 PXAT 5", "INCR kept", f"PEXPIREAT kept {later}",
                               "HSETEX h PXAT 5 FIELDS 2 a 1 b 1", "HINCRBY h a 1", "HPERSIST h FIELDS 1 a",
                               ["RESTORE", "r", 5, payload, "ABSTTL"], "PERSIST r"))
        self.assertEqual(contents(self.target.port), {(0, b"kept"): (b"2", later), (0, b"h"): ({b"a": (b"2", -1)}, -1),
                                                      (0, b"r"): ({b"a": (b"1", later), b"b": (b"2", -1)}, -1)})
        self.assertEqual(self.client.call("PEXPIRETIME", "kept"), later)

    def test_max_ttl(self):
        self.import_log(log_of("SET a 1", "SET b 1 EX 100", "SET c 1 EX 9000"), "--max-ttl=1000")
        self.assertEqual([round(self.client.call("TTL", key), -2) for key in "abc"], [1000, 100, 1000])

    def test_a_doubt_spreads_until_the_key_is_replaced(self):
        result = self.import_log(log_of("SADD a 1", "MODULE.ADD a 2", "SUNIONSTORE b a", "MODULE.ADD c 1", "SET c 1"), status=1)
        self.assertIn("key a was left out: the target cannot apply this form of MODULE.ADD", self.errors)
        self.assertEqual((result["skipped"]["not_replayed"], self.values()), (2, {(0, b"c"): b"1"}))

    def test_a_value_that_is_too_large_is_skipped(self):
        log = log_of(["SET", "big", "x" * 2**21], "APPEND big y", "SET a 1")
        self.assertEqual(self.import_log(log)["skipped"]["too_large"], 1)
        self.assertEqual(self.values(), {(0, b"a"): b"1"})
        self.client.call("FLUSHALL")
        self.import_log(log, "--strict", status=1)

    def test_evictions_fail_the_import(self):
        self.start("-m", "8")
        self.import_log(log_of(*[["APPEND", n % 200, "x" * 30000] for n in range(400)]), status=1)
        self.assertIn("the target has evicted items", self.errors)

    def test_a_server_without_users_ignores_the_login(self):
        (self.directory / "login").write_text("mover:secret\n")
        (self.directory / "login").chmod(0o600)
        self.start()
        self.assertEqual(self.import_log(log_of("SET a 1"), "--user", self.directory / "login")["imported"], 1)

    def test_login(self):
        (self.directory / "users").write_text("mover:secret\n")
        self.directory.chmod(0o755)
        self.start("-Y", str(self.directory / "users"))
        self.assertIn("--user", self.import_log(log_of("SET a 1"), status=1)["error"])
        (self.directory / "users").chmod(0o600)
        self.assertEqual(self.import_log(log_of("SET a 1"), "--user", self.directory / "users")["imported"], 1)

    @full_test
    def test_a_key_that_is_too_large_for_one_command(self):
        self.start("-m", "400")
        with logging_redis("--rdbcompression", "no") as redis:
            redis.pipeline([("RPUSH", "list", *["x" * 100000] * 100)] * 7 + [("EXPIRE", "list", 1000)])
            rewrite(redis)
            redis.pipeline([("RPUSH", "list", "last")])
            self.run_import(redis.directory.name)
        self.assertEqual((self.client.call("LLEN", "list"), round(self.client.call("TTL", "list"), -2)), (701, 1000))

    def test_deleting_stream_entries_as_redis_8_does(self):
        self.import_log(log_of(*[f"XADD s {n}-1 f v" for n in range(1, 6)], "XGROUP CREATE s g 4-1", "XGROUP CREATE s h 4-1",
                               "XCLAIM s g c 0 1-1 2-1 3-1 FORCE", "XCLAIM s h c 0 2-1 3-1 FORCE",
                               "XACKDEL s g ACKED IDS 3 1-1 2-1 4-1", "XDELEX s DELREF IDS 1 3-1", "XDELEX s ACKED IDS 1 5-1"))
        entries, groups = self.values()[0, b"s"]
        self.assertEqual([entry[0] for entry in entries], [b"2-1", b"4-1", b"5-1"])
        self.assertEqual([[row[0] for row in group[2]] for group in groups], [[], [b"2-1"]])

    def test_scripts_in_place_of_their_effects(self):
        self.import_log(log_of(["EVAL", "redis.call('incr', KEYS[1])", 1, "a"], ["EVAL", "redis.call('setex', KEYS[1], 9, 1)", 1, "b"]), status=1)
        self.assertIn("key b was left out", self.errors)
        self.assertEqual(self.values(), {(0, b"a"): b"1"})

    def slow_import(self):
        (self.directory / "appendonly.aof").write_bytes(log_of("SET first 1 EX 1000", *[f"INCR n{n % 50}" for n in range(4000)]))
        process = self.enterContext(subprocess.Popen(self.command(self.directory, "--rate=2000"), stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        testlib.wait_for(lambda: self.client.call("EXISTS", "first"), "the first key")
        return process

    def test_an_interrupt_leaves_the_real_deadlines(self):
        process = self.slow_import()
        process.send_signal(signal.SIGINT)
        self.assertIn(b"interrupted", process.communicate()[1])
        self.assertEqual((process.returncode, round(self.client.call("TTL", "first"), -2)), (1, 1000))

    @full_test
    def test_a_failover_leaves_right_or_named_keys(self):
        for victim in range(3):
            self.target = testlib.Cluster(3)
            self.addCleanup(self.target.kill)
            self.client = self.enterContext(Resp(self.target.port))
            process = self.slow_import()
            self.target.nodes[victim].kill()
            result = json.loads(process.communicate()[0])
            self.client = self.enterContext(Resp(self.target.nodes[victim - 1].port))
            counters = self.client.call("MGET", *[f"n{n}" for n in range(50)])
            self.assertLessEqual(set(counters), {b"80", None})
            self.assertLessEqual(counters.count(None), result["skipped"]["not_replayed"])
            self.assertEqual(process.returncode, result["skipped"]["not_replayed"] > 0)


if __name__ == "__main__":
    unittest.main()
