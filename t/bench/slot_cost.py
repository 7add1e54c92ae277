"""t/bench/slot_cost.py: ringbench follows CLUSTER SLOTS and sends --command, and bench/cluster compares two clusters with it."""

import json
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(SOURCE / "t" / "lib"))
import testlib
from forms import sized
from redis_nodes import new_ports, options_of
from resp import Resp

BUILD = Path(testlib.ringcached_path()).parent


def ringbench(port, *options):
    return subprocess.run([BUILD / "ringbench", "-jq", "-s", "127.0.0.1:%d" % port, "-P", "resp", "-R", "0:1", "-c", "3", "-n", "300", *options],
                          capture_output=True, text=True, timeout=testlib.PATIENCE, check=False)


class Ringbench(unittest.TestCase):
    def setUp(self):
        self.ports = new_ports()
        self.server = self.enterContext(testlib.Server("-t", "1", *options_of(self.ports)))
        self.client = self.enterContext(Resp(self.server.port))

    def test_commands_count_as_one_request(self):
        done = ringbench(self.ports.cluster, "--slots", "-k", "1", "-K", "2", "-v", "5", "-d", "7",
                         "--command", "MULTI; INCR {%k}n;  HSET %k f%d <%v>; HGETALL %k; GET none; EXEC; HGET %k f1")
        self.assertEqual((done.returncode, json.loads(done.stdout)["requests"]), (0, 300), done.stderr)
        self.assertEqual(self.client.call("GET", "{k0}n"), b"300")
        self.assertEqual(sorted(self.client.call("HKEYS", "k0")), [b"f%d" % n for n in range(10)])
        self.assertRegex(self.client.call("HGET", "k0", "f0"), rb"(?s)^<.{5}>$")

    def test_an_error_anywhere_fails_the_request(self):
        for command in ("HSET %k", "HSET %k; GET %k", "MULTI; SET %k a; INCR %k; GET %k; EXEC"):
            done = ringbench(self.server.port, "--command", command)
            self.assertEqual((done.returncode, json.loads(done.stdout)["counters"]["errors"]), (1, 300), command)

    def test_refusals(self):
        for options in (["--command", "PING"], ["--command", "GET %k%"], ["--command", "GET %k; ;PING"], ["--command", "GET %k", "-R", "1:1"],
                        ["--slots", "-P", "text"], ["--slots", "-m", "2"], ["--slots", "--shard", "127.0.0.1:1"]):
            self.assertEqual(ringbench(self.ports.cluster, *options).returncode, 2, options)
        done = ringbench(self.server.port, "--slots")
        self.assertEqual(done.returncode, 1)
        self.assertIn("CLUSTER SLOTS: ERR", done.stderr)


class Comparison(unittest.TestCase):
    def test_at_the_primary(self):
        self.compare("slots")

    def test_through_any_node(self):
        for part in sized(["spread"], ["any", "spread"]):
            self.compare(part)

    def compare(self, part):
        """The benchmark itself fails after an error, a miss, a forwarded request or a missing replica."""
        rows = sized(["get", "evalsha", "multi-16"], ["get", "set", "get-16", "set-16", "hset", "lpush-16", "zadd-16", "multi-16", "evalsha-16"])
        with tempfile.NamedTemporaryFile() as file:
            subprocess.run([sys.executable, SOURCE / "bench/cluster", "--build", BUILD, "--parts", part, "--primaries", "3", "--only", ",".join(rows),
                            "--rounds", "1", "--seconds", "0.005", "--keys", "300", "--memory", "64", "--json", file.name], check=True)
            results = json.load(file)[part]["3"]
        self.assertEqual(list(results), rows)
        for row in results.values():
            self.assertAlmostEqual(row["ratio"]["median"], row["ringcache_us"]["median"] / row["peer_us"]["median"])
            self.assertGreater(row["ratio"]["median"], 0)


if __name__ == "__main__":
    unittest.main()
