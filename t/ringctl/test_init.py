#!/usr/bin/python3
"""The files that `ringctl init` writes, and what it refuses. init_hosts.py and init_redis.py start the nodes."""

import fcntl
import json
import os
import re
import resource
import shlex
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(TOP / "t" / "lib"))
import testlib  # noqa: E402
from forms import full_test  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

HOSTS = ("192.0.2.1", "192.0.2.2", "192.0.2.3")


class Init(unittest.TestCase):
    def setUp(self):
        holder = tempfile.TemporaryDirectory(prefix="ringcache-")
        self.addCleanup(holder.cleanup)
        self.home = Path(holder.name).resolve()
        self.cluster = self.home / "ringcache-cluster"
        self.environment = dict(os.environ, HOME=str(self.home), RINGCTL_CONFIG="", XDG_CONFIG_HOME="")

    def ringctl(self, *words, **options):
        return run_ringctl(*words, cwd=self.home, env=self.environment, umask=0, **options)

    def init(self, *words):
        return json.loads(self.ringctl("--json", "init", *words).stdout)

    def files(self):
        return {path: path.read_bytes() for path in self.home.rglob("*") if path.is_file()}

    def assert_refused(self, words, message, status=2, **options):
        before = self.files()
        self.assertIn(message, self.ringctl("init", *words.split(), status=status, **options).stderr)
        self.assertEqual(self.files(), before)

    def assert_valid(self, result):
        for node in result["nodes"]:
            config = Path(result["directory"], node["name"], "ringcached.conf")
            done = subprocess.run([testlib.ringcached_path(), f"--config={config}", "--check-config"], capture_output=True, check=False)
            self.assertEqual(done.returncode, 0, done.stderr)

    @full_test
    def test_the_url_outlives_its_node(self):
        self.assert_refused("queue redis://localhost", "give a host, not a URL")
        self.init("queue", *HOSTS, "192.0.2.4")
        url = self.cluster / "app/url"
        edited = url.read_text().replace("app:", "app:edited")
        url.write_text(edited)
        self.assertRegex(self.ringctl("init", "remove", HOSTS[0]).stdout, "(?s)app/url.*Keep the data directory.*--until")
        self.assertEqual((url.read_text(), url.stat().st_mode & 0o777), (edited.replace(*HOSTS[:2]), 0o600))

    def test_secrets_stay_private_and_nothing_is_lost(self):
        self.init("queue", *HOSTS)
        first = self.files()
        self.assert_refused("cache 192.0.2.9", "already has a cluster", 1)
        self.assert_refused("add 192.0.2.2", "queue2 already has")
        self.assert_refused("remove queue2", "cannot have two nodes")
        self.assert_refused("renew queue7", "there is no node queue7")
        self.init("add", "192.0.2.4")
        self.init("remove", "192.0.2.4")
        self.assertEqual(self.init("add", "192.0.2.4")["nodes"][-1]["name"], "queue5")
        self.init("renew")
        files = self.files()
        self.assertLess(set(first.values()), set(files.values()))
        self.assertEqual({path.name for path in first if first[path] != files[path]},
                         {"node.pem", "backup.pem", "ringctl.pem", "setup.json", "servers.conf"})
        private = [files[self.cluster / name].strip().split(b":")[-1]
                   for name in ("admin/certs/ca.key", "admin/clients/ca.key", "admin/ops.login", "app/password")]
        for path, text in files.items():
            if path.parent.name.startswith("queue"):
                self.assertFalse([secret for secret in private if secret in text], path)
            if any(secret in text for secret in (*private, b"PRIVATE KEY", b"scrypt:", files[self.cluster / "admin/secret"])):
                self.assertEqual(path.stat().st_mode & 0o777, 0o600, path)

    def test_mistakes_write_nothing(self):
        for words, message in (
                ("cash a", "expected cache, sessions, queue, redis or redis-cluster"), ("cache", "list the hosts"), ("queue a b", "witness"),
                ("cache a A.", "already has"), ("cache fd00::1 [fd00:0::1]", "already has"), ("cache a:1000 a:11000", "already has"),
                ("cache x=a X=b", "two nodes have the name"), ("cache ops=a", "reserved"), ("cache ..=a", "invalid node name"),
                ("cache a:60000", "peer port"), ("cache 0.0.0.0", "not a machine's"), ("cache 10.0.0.256", "not a valid host"),
                ("cache a;b", "a;b"), ("cache me@10.0.0.1", "SSH user"), ("cache a localhost:1 --http-port=0", "--http-port"),
                ("cache a!", "stores items"), ("cache a --memory=lots", "--memory"), ("cache a --alias=b:1", "--alias"),
                ("redis a b", "witness"), ("redis a --sentinel-port=0", "invalid --sentinel-port"), ("queue a --sentinel-port=1", "only to"),
                ("redis a:1 a:2 a:3 --sentinel-port=65534", "no Sentinel port is left"), ("redis-cluster a:65535/1", "no replica port is left"),
                ("redis a --sentinel-names=a=b", "visible ASCII"), ("redis a --sentinel-names=,", "at least one"),
                ("redis a --sentinel-names=" + "n" * 129, "longer than 128"), ("redis a --sentinel-names=./a", "cannot begin"),
                ("redis-cluster a --sentinel-names=a", "only to ringctl init redis"), ("add a", "cannot find")):
            with self.subTest(words):
                self.assert_refused(words, message)

    def listed(self, result, key):
        """The application's list, which must be the same in its file and in the RESULT."""
        self.assertEqual(json.loads(Path(result["address_file"]).read_text()), result["addresses"])
        return [(node["host"], node["port"]) for node in result["addresses"][key]]

    def test_sentinel_ports_give_way_and_stay(self):
        first = self.init("redis", "a", "a:16380", "fd00::3!", "--alias=lb")
        self.assertEqual(self.listed(first, "sentinels"), [("a", 26379), ("a", 26381), ("fd00::3", 26379)])
        self.assertIn("a:26379,a:26381,[fd00::3]:26379", first["hints"][0]["text"])
        self.assert_refused("add a:26381", "redis2 already has")
        self.assert_refused("renew --sentinel-port=1", "only to new nodes")
        self.assertIn("26380 (peers), 26381 (Sentinel), 26481 (Sentinel replica) and 9151", self.ringctl("init", "add", "b", "--sentinel-port=5000").stdout)
        self.init("remove", "redis1")
        self.init("renew")
        last = self.init("add", "a:7000")
        self.assertEqual(self.listed(last, "sentinels"), [("a", 26381), ("fd00::3", 26379), ("b", 5000), ("a", 26382)])
        self.assert_valid(last)

    def test_later_nodes_get_the_sentinel_replica_port_of_the_first(self):
        nodes = self.init("redis", "a", "b", "c", "--sentinel-port=65500")["nodes"]
        self.assertEqual([node["sentinel_replica_port"] for node in nodes], [65400] * 3)
        self.init("add", "d")
        self.assertIn("sentinel-replica-port 65400\n", (self.cluster / "redis4/ringcached.conf").read_text())
        saved = self.cluster / "admin/setup.json"
        saved.write_text(saved.read_text().replace("sentinel_replica_port", "unknown"))  # as before that port existed
        self.assertNotIn("replica port", self.ringctl("init", "add", "e").stdout)
        self.assertNotIn("sentinel-replica-port", (self.cluster / "redis5/ringcached.conf").read_text())

    def master_names(self, node):
        return re.findall("(?m)^sentinel-names (.*)", (self.cluster / node / "ringcached.conf").read_text())

    def test_master_names_stay(self):
        first = self.init("redis", *HOSTS, "--sentinel-names= #jobs, cache,", "--sentinel-names=cache,more")
        self.assertEqual(shlex.split(first["hints"][0]["commands"][0], comments=True)[-1], "#jobs")
        self.assert_refused("add d --sentinel-names=other", "only to ringctl init redis")
        for words in ["add", "d"], ["remove", "redis1"], ["renew"], ["add", "e"]:
            last = self.init(*words)
            self.assertEqual(json.loads((self.cluster / "app/sentinel.json").read_text())["name"], "#jobs")
        self.assertEqual(self.master_names("redis2") + self.master_names("redis5"), 2 * ['"#jobs,cache,more"'])
        self.assert_valid(last)

    @full_test
    def test_master_names_can_be_edited(self):
        self.assertEqual(self.init("redis", *HOSTS)["addresses"]["name"], "mymaster")
        self.assertEqual(self.master_names("redis1"), ["mymaster"])
        setup, most = self.cluster / "admin/setup.json", ",".join("%0128d" % n for n in range(64))
        setup.write_text(setup.read_text().replace("mymaster", "my master"))
        self.assert_refused("add d", "visible ASCII")
        setup.write_text(setup.read_text().replace("my master", most))
        self.assert_valid(self.init("add", "d"))
        self.assertEqual(self.master_names("redis4"), [most])

    def test_replica_ports_give_way_and_stay(self):
        first = self.init("redis-cluster", "a:7000", "a:7001", "b", "c!")
        self.assertEqual(self.listed(first, "nodes"), [("a", 7000), ("a", 7001), ("b", 6379)])
        self.assertNotIn("one primary", str(first["hints"]))
        self.assertRegex(str(first["hints"]), 'users permissions backup read,dump,administer.*OPTIONS="--zstd --consistent".*backup.timer')
        self.assert_refused("add b:6380", "redis-cluster3 already has")
        self.assertEqual(self.listed(self.init("remove", "redis-cluster1"), "nodes"), [("a", 7001), ("b", 6379)])
        last = self.init("add", "d")
        self.assertEqual([node["replica_port"] for node in last["nodes"]], [7003, 6380, 6380, 6380])
        self.assert_valid(last)
        nodes = self.init("redis-cluster", *3 * ["localhost"], "--dir=here")["nodes"]
        self.assertEqual([node["replica_port"] - node["port"] for node in nodes], [1, 1, 1])

    def test_other_kinds_have_no_further_ports(self):
        result = self.init("queue", *HOSTS)
        self.assertEqual(set(result), {"steps", "hints", "remembered_in", "url", "ca", "kind", "directory", "nodes"})
        self.assertEqual(set(result["nodes"][0]), {"name", "host", "port", "peer_port", "http_port", "witness"})
        self.assertEqual(set(json.loads((self.cluster / "admin/setup.json").read_text())["nodes"][0]), {"entry", "http_port"})
        self.assertEqual(set(os.listdir(self.cluster / "app")), {"url", "password", "ca.pem"})

    @full_test
    def test_each_kind_has_the_options_of_the_checklist(self):
        page = (TOP / "doc" / "production.md").read_text()
        for kind, title in ("cache", "A cache"), ("sessions", "Sessions"), ("queue", "A job queue"):
            self.assert_valid(self.init(kind, *HOSTS, "--dir", kind, "--memory=4 GB"))
            written = (self.home / kind / f"{kind}1" / "ringcached.conf").read_text().splitlines()
            for line in re.search(rf"(?s)## {title}\n.*?```ini\n(.*?)```", page)[1].splitlines():
                if not re.search("[./]", line):
                    self.assertIn(line, written)

    @full_test
    def test_hosts_as_people_write_them(self):
        result = self.init("Cache", "One.Example.org., b=two:7000@east*2", "fd00::3", "[fd00::4]:7000/7001", "two:9150", "six!", "7a,8a,9a,",
                           "--alias=lb.example.org", "--alias=fd00::99")
        self.assert_valid(result)
        self.assertRegex(result["url"], r"^rediss://app:\w{40}@lb.example.org:11211/0$")
        self.assertEqual([node["http_port"] for node in result["nodes"] if node["host"] == "two"], [9151, 9152])
        self.assertIn("'[fd00::3]': && ssh fd00::3 ", result["steps"][0]["commands"][2])
        self.assert_valid(self.init("add", "ten"))
        names = subprocess.check_output(["openssl", "x509", "-noout", "-text", "-in", self.cluster / "cache10" / "node.pem"], text=True)
        self.assertIn("DNS:lb.example.org, IP Address:FD00:0:0:0:0:0:0:99, DNS:ten", names)

    @full_test
    def test_an_expiring_ca_is_reported(self):
        self.assertEqual(self.ringctl("init", "cache", *HOSTS).stderr, "")
        ca = self.cluster / "admin/clients/ca.pem"
        ca.write_bytes(subprocess.check_output(["openssl", "x509", "-in", ca, "-signkey", ca.with_suffix(".key"), "-days", "30"]))
        for words in ["renew"], ["add", "192.0.2.4"]:
            self.assertIn("admin/clients/ca.pem expires on", self.ringctl("init", *words).stderr)

    @full_test
    def test_a_remembered_connection_stays(self):
        odd = "it's my #1 $dir"
        first = self.init("cache", *HOSTS, "--dir", odd)
        self.assertEqual(shlex.split(first["steps"][0]["commands"][0])[2], odd + "/cache1")
        secret = self.ringctl("sidecar-secret").stdout
        wait = shlex.split(self.init("cache", *HOSTS)["steps"][1]["commands"][0])
        self.assertEqual(self.ringctl("sidecar-secret").stdout, secret)
        self.assertNotEqual(self.ringctl(*wait[1:-1], "sidecar-secret").stdout, secret)

    @full_test
    def test_an_interrupted_init_can_be_repeated(self):
        def limit_files(action):
            signal.signal(signal.SIGXFSZ, action)
            resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
            resource.setrlimit(resource.RLIMIT_FSIZE, (2000, 2000))

        self.assert_refused("cache a", "cannot write", 1, preexec_fn=lambda: limit_files(signal.SIG_IGN))
        self.ringctl("init", "cache", "a", status=-signal.SIGXFSZ, preexec_fn=lambda: limit_files(signal.SIG_DFL))
        self.assert_valid(self.init("cache", "a"))
        self.assertEqual(sorted(os.listdir(self.cluster)), ["admin", "app", "cache1", "ringctl.conf"])

    @full_test
    def test_other_files_and_other_runs_are_respected(self):
        (self.home / "app").write_text("mine")
        self.assert_refused("cache a --dir=.", "./app already exists", 1)
        lock = os.open(self.home, os.O_RDONLY)
        self.addCleanup(os.close, lock)
        fcntl.flock(lock, fcntl.LOCK_EX)
        self.assert_refused("cache a --dir=.", "another ringctl init", 1)


if __name__ == "__main__":
    unittest.main()
