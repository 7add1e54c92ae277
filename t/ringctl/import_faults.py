"""t/ringctl/import_faults.py: `ringctl import` loses nothing silently: full targets, failovers, moving slots and broken connections."""

import json
import os
import shutil
import subprocess
import sys
import threading
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from certificates import Certificates  # noqa: E402
from forms import FULL, full_test  # noqa: E402
from redis_servers import EVERY_TYPE_KEYS, Redis, RedisCluster, every_type  # noqa: E402
from resp import Resp  # noqa: E402
from test_import import Case, Relay, answering, before_second, fill, put, skipped, url  # noqa: E402


def strings(count, value="v", prefix="key:"):
    return [("SET", f"{prefix}{n}", value) for n in range(count)]


class Faults(Case):
    def source(self, commands, *options):
        server = Redis(*options)
        self.addCleanup(server.kill)
        server.pipeline(commands)
        return server

    def text(self, *arguments, status=0):
        done = subprocess.run([word for word in self.command(*arguments) if word != "-j"], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, status, done.stderr)
        return done.stdout

    def assert_equal_to(self, source):
        status, said = testlib.run("-s", f"127.0.0.1:{self.server.port}", "verify", source.url, program=testlib.ringctl_path())
        self.assertEqual(status, 0, said)

    def during(self, event, *arguments, status=0, says=""):
        """Holds the import's first write to the target while EVENT runs."""
        once, waiting = threading.Lock(), [event]

        def hold(request, _client):
            with once:
                if b"restore" in request and waiting:
                    waiting.pop()()
            return request
        target = self.server
        with Relay(target.port, hold) as self.server:
            result = self.run_import("-p1", *arguments, status=status, says=says)
        self.server = target
        self.assertEqual(waiting, [])
        return result


class Losses(Faults):
    def test_a_source_that_does_not_fit(self):
        source = self.source(strings(1000, "v" * 10000), "--rdbcompression", "yes")
        source.pipeline([("SAVE",)])
        self.assertEqual(self.run_import("--strict", source.url)["evicted"], 0)
        for argument in source.url, os.path.join(source.directory.name, "dump.rdb"):
            self.server = self.enterContext(testlib.Server("-t", "1", "-m", "4"))
            self.run_import("--dry-run", argument, says="may not fit")
            result = self.run_import(argument, says="may not fit")
            self.assertEqual((result["imported"], result["evicted"] + result["target_items"]), (1000, 1000))
            self.assertAlmostEqual(result["target_items"], self.items(), delta=100)
            self.assertIn("items; it had", self.text("--strict", argument, status=1))

    def test_warns_before_it_writes(self):
        self.server = self.enterContext(testlib.Server("-t", "1", "-m", "4"))
        self.through("redis", self.source(strings(1000, "v" * 10000)), answering(b"SCAN", b"-ERR no\r\n"), status=1, says="may not fit")

    @full_test
    def test_counts_an_eviction_in_a_cluster_once(self):
        source = self.source(strings(2000, "v" * 10000))
        with testlib.Cluster(3, ["-t", "1", "-m", "8"]) as cluster:
            cluster.wait_linked()
            self.server = cluster.nodes[0]
            result = self.run_import("--strict", source.url, status=1, says="which has room for 8.0 MiB")
            with Resp(self.server.port) as client:
                self.assertAlmostEqual(result["imported"] - result["evicted"], len(client.call("KEYS", "*")), delta=100)

    def test_names_what_it_leaves_out_as_the_dry_run_predicts(self):
        source = self.source([("SET", "counter", 1), ("SET", "calm", "v"), ("SELECT", 2), ("SET", b"large\x1b", "v" * 70000), ("RPUSH", "wide", "v" * 70000)])
        report = str(self.directory / "skipped")

        def busy(request, _client):
            source.pipeline([("INCR", "counter")])
            return request
        with Relay(source.port, busy) as relay:
            for options in ["--dry-run"], []:
                result = self.run_import(*options, "--skipped", report, url("redis", relay))
                self.assertEqual({reason: sorted(keys) for reason, keys in result["skipped_keys"].items()},
                                 {"too_large": [r"$'large\x1b' (db 2)", "wide (db 2)"], "taken_back": ["counter"]})
                with open(report, encoding="ascii") as file:
                    self.assertCountEqual(map(json.loads, file), [{"reason": "taken_back", "db": 0, "key": "counter"},
                                                                  *[{"reason": "too_large", "db": 2, "key": key} for key in ("large\x1b", "wide")]])
            self.assertRegex(self.text("--strict", url("redis", relay) + "/0", status=1), r"deleted 1: .*--follow.*\n  counter\n")

    def test_shows_the_first_names_and_writes_all(self):
        source, report = self.source(strings(25, "v" * 70000)), self.directory / "skipped"
        lines = self.text("--skipped", str(report), source.url).splitlines()
        self.assertEqual((len(lines), lines[-1], report.read_text().count("\n")), (13, "  and 15 more; --skipped=FILE lists all", 25))
        self.run_import("--skipped=/dev/full", source.url, status=1, says="--skipped is incomplete")

    def test_strict_accepts_only_existing_keys_that_are_equal(self):
        redis, memcached = self.source(every_type()), self.memcached()
        fill(memcached.connect(), 3)
        for argument, key in (redis.url, "string"), (url("memcached", memcached), "key:1"):
            imported = self.run_import("--strict", argument)["imported"]
            self.assertEqual(skipped(self.run_import("--strict", argument)), {"exists": imported})
            put(self.target, key.encode(), b"own")
            self.run_import(argument)
            for options in ["--dry-run"], []:
                result = self.run_import("--strict", *options, argument, status=1, says="--strict")
                self.assertEqual((result["imported"], skipped(result), result["skipped_keys"]["conflicts"]), (0, {"exists": imported}, [key]))


class Encodings(Faults):
    def test_without_dump(self):
        source = self.source([*every_type(), ("ACL", "SETUSER", "app", "on", ">S3c", "~*", "+@read", "-dump")])
        self.assertEqual(self.run_import("--strict", url("redis", source, login="app:S3c@"))["imported"], EVERY_TYPE_KEYS)
        self.assert_equal_to(source)
        with Resp(self.server.port) as target:
            self.assertEqual(target.call("XINFO", "GROUPS", "stream"), source.ask("XINFO", "GROUPS", "stream"))

    def test_an_unknown_encoding(self):
        source = self.source([("SADD", "set", "a")])
        future = b"$12\r\n\xc8\x01" + bytes(10) + b"\r\n:-1\r\n"
        self.assertEqual(self.through("redis", source, answering(b"DUMP\r\n$", future, future), "--strict")["imported"], 1)
        self.assert_equal_to(source)

    def test_released_entries_without_dump(self):
        def resp(value):
            if isinstance(value, list):
                return b"*%d\r\n" % len(value) + b"".join(map(resp, value))
            return b":%d\r\n" % value if isinstance(value, int) else b"$%d\r\n%s\r\n" % (len(value), value.encode())
        group = ["name", "g", "last-delivered-id", "1-1", "nacked-count", 1, "pending", [["1-1", "", 0, 1]], "consumers", []]
        reply = resp(["length", 1, "last-generated-id", "1-1", "entries", [["1-1", ["f", "v"]]], "groups", [group]]) + b":-1\r\n"
        source = self.source([("XADD", "s", "1-1", "f", "v")], "--rename-command", "DUMP", "")
        result = self.through("redis", source, answering(b"XINFO", reply, reply))
        with Resp(self.server.port) as target:
            self.assertEqual((result["skipped_keys"], target.call("XPENDING", "s", "g")[3]), ({"stripped": ["s"]}, [[b"", b"1"]]))

    def test_the_ttls_of_fields_without_dump(self):
        source, fields, at = self.enterContext(testlib.Server("-t", "1")), [f"f{n}" for n in range(1500)], 4102444800123
        with Resp(source.port) as client:
            client.pipeline([("HSET", "h", *[word for field in fields for word in (field, "v")]), ("HPEXPIREAT", "h", at, "FIELDS", 750, *fields[::2])])
        self.through("redis", source, lambda request, _client: request.replace(b"DUMP", b"DUMB"), "--strict")
        with Resp(self.server.port) as target:
            self.assertEqual(target.call("HPEXPIRETIME", "h", "FIELDS", len(fields), *fields), [at, -1] * 750)

    def test_finds_the_databases_without_info(self):
        source = self.source([("SELECT", 9), ("SET", "k", "v")], "--rename-command", "INFO", "")
        self.assertEqual(self.run_import(source.url)["imported"], 1)


class Connections(Faults):
    """The sources have more keys than an import lists ahead, so an event also meets the listing."""

    def test_a_source_that_closes_connections(self):
        source = self.source(strings(25000))
        result = self.during(lambda: source.ask("CLIENT", "KILL", "TYPE", "normal"), source.url)
        self.assertEqual((result["imported"], result["taken_back"], self.items()), (25000, 0, 25000))

    def test_failures_that_pass(self):
        redis, memcached = self.source(strings(10, prefix="redis:")), self.memcached()
        fill(memcached.connect(), 10)
        for scheme, source, edit in (("redis", redis, answering(b"GET", None, b"-LOADING wait\r\n" * 2, None)),
                                     ("redis", redis, answering(b"SCAN", None, None)),
                                     ("memcached", memcached, before_second(b"mg ", lambda request: None))):
            self.target.ask(b"flush_all\r\n")
            result = self.through(scheme, source, edit, "--strict")
            self.assertEqual((result["imported"], result["taken_back"]), (10, 0))

    def test_a_source_that_restarts_empty(self):
        for options in [], ["--rename-command", "INFO", ""]:
            source = self.source(strings(100), *options)
            self.during(source.restart, source.url, status=3, says="has restarted")

    def test_a_source_that_is_loading(self):
        source = self.source(strings(1))
        self.through("redis", source, answering(b"DBSIZE", b"-LOADING the dataset\r\n"), status=1, says="LOADING the dataset. Nothing was imported")

    def test_a_tls_cluster_that_announces_addresses(self):
        certificates = Certificates(self.directory)
        certificates.issue("node", "subjectAltName=DNS:localhost")
        ca, (tls, bus) = certificates.file("ca.pem"), testlib.free_ports(2)
        node = self.source([("CLUSTER", "ADDSLOTSRANGE", 0, 16383)], "--cluster-enabled", "yes", "--cluster-port", bus,
                           "--cluster-announce-ip", "127.0.0.1", "--tls-port", tls, "--tls-cluster", "yes", "--tls-auth-clients", "no",
                           "--tls-ca-cert-file", ca, "--tls-cert-file", certificates.file("node.pem"), "--tls-key-file", certificates.file("node.key"))
        self.run_import("--source-ca", ca, f"rediss://localhost:{tls}")
        self.run_import("--source-ca", ca, f"rediss://127.0.0.1:{tls}", status=1, says="certificate is not accepted")
        if FULL:
            testlib.wait_for(lambda: node.ask("SET", "k", "v") == "OK", "the cluster")
            self.assertEqual(self.run_import("--source-ca", ca, f"rediss://localhost:{tls}")["imported"], 1)


class SourceCluster(Faults):
    def cluster(self, keys, **more):
        cluster = self.enterContext(RedisCluster(2, **more))
        cluster.pipeline(keys)
        return cluster

    def assert_imports_all(self, event, cluster, count):
        self.target.ask(b"flush_all\r\n")
        result = self.during(event, "--strict", cluster.primaries[1].url)
        self.assertEqual((result["imported"], result["taken_back"]), (count, 0))

    def test_slots_that_move_and_primaries_that_change(self):
        tags = "{b}", "{f}"  # both on the first primary
        cluster = self.cluster([*[words for tag in tags for words in strings(10000, prefix=tag)], *strings(100), ("RPUSH", "{f}list", "a")], replicas=1)
        slots = [cluster.nodes[0].ask("CLUSTER", "KEYSLOT", tag) for tag in tags]

        def move(finish):
            for slot in slots:
                cluster.move_slot(slot, *cluster.primaries, finish=finish)

        def crash():
            testlib.wait_for(lambda: cluster.replicas[0].ask("DBSIZE") == cluster.primaries[0].ask("DBSIZE"), "the replica")
            cluster.primaries[0].kill()
            cluster.fail_over()
        if FULL:
            self.assert_imports_all(cluster.fail_over, cluster, 20101)
            cluster.replicas[0].wait_synchronized()
        self.assert_imports_all(crash, cluster, 20101)
        self.assert_imports_all(lambda: move(False), cluster, 20101)
        for slot in slots:
            for node in reversed(cluster.primaries):
                node.pipeline([("CLUSTER", "SETSLOT", slot, "NODE", cluster.primaries[1].id)])
        self.assert_imports_all(lambda: [cluster.move_slot(slot, *reversed(cluster.primaries)) for slot in slots], cluster, 20101)

    @full_test
    def test_a_primary_without_a_successor(self):
        cluster = self.cluster(strings(50000))
        result = self.during(cluster.primaries[0].kill, "--wait=1", cluster.url, status=3)
        self.assertRegex(result["errors"][0], "cannot connect|no primary that answers")

    @full_test
    def test_a_primary_that_restarts_empty(self):
        cluster = self.cluster(strings(50000))
        self.during(cluster.primaries[0].restart, cluster.url, status=3, says="has restarted")


if __name__ == "__main__":
    if not testlib.memcached_path() or not shutil.which("redis-server"):
        testlib.skip("memcached or redis-server is not installed")
    unittest.main()
