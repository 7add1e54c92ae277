"""t/ringctl/test_ringctl_output.py: ringctl's help, the keys that it prints, releases, and status on a standalone server."""

import base64
import json
import os
import re
import socketserver
import subprocess
import sys
import tempfile
import threading
import unittest
import urllib.parse

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from resp import Resp  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

# Each key, and how ringctl prints it.
KEYS = {
    b"user:42": "user:42",
    b"100%3A/{a}*": "100%3A/{a}*",
    "caf\u00e9:\u65e5\u672c".encode(): "caf\u00e9:\u65e5\u672c",
    b"a\x1b[2J\x07\x0b'\\b": r"$'a\x1b[2J\x07\x0b\x27\x5cb'",
    "c1\u009b\u202e".encode(): r"$'c1\xc2\x9b\xe2\x80\xae'",
    b"latin\xe9\x7f": r"$'latin\xe9\x7f'",
    b"$'a'": r"$'$\x27a\x27'",
}


def ringctl(*arguments):
    done = run_ringctl(*arguments, status=None)
    return done.returncode, done.output


def ask(server, *arguments):
    status, text = ringctl("-t", "60000", "-s", "127.0.0.1:%d" % server.port, *arguments)
    assert status == 0, text
    return json.loads(text) if "--json" in arguments else text


def release():
    return ringctl("--version")[1].split()[1]


class Help(unittest.TestCase):
    def test_overview(self):
        overview = ringctl("--help")
        self.assertEqual(overview[0], 0)
        for words in (["help"], ["-h"], ["-h", "--fly"], ["fly", "--help"]):
            self.assertEqual(ringctl(*words), overview, words)
        self.assertEqual(ringctl("help", "fly")[0], 2)

    def test_every_command(self):
        names = set(re.findall(r"(?m)^  ([a-z]+) ", ringctl("--help")[1]))
        self.assertGreater(len(names), 20)
        for name in names:
            status, text = ringctl(name, "--help")
            self.assertEqual((status, set(re.findall(r"(?m)^  ([a-z]+) ", text))), (0, {name}), text)
            self.assertEqual(ringctl("help", name), (0, text))

    def test_missing_arguments(self):
        self.assertEqual(ringctl("get"), (2, "ringctl: usage: ringctl get KEY\n"))
        self.assertEqual(ringctl("import"), (2, "ringctl: usage: ringctl import URL; ringctl help import shows the other forms\n"))

    def test_options_of_the_other_side(self):
        self.assertIn("verify take --source-user", ringctl("verify", "--target-user=f", "dump.rdb")[1])
        self.assertIn("export takes --target-ca", ringctl("export", "--source-ca=f", "dump.rdb")[1])

    def test_options_of_a_command(self):
        text = ringctl("nodes", "--help")[1]
        for word in ("nodes add", "--dry-run", "--secret"):
            self.assertIn(word, text)
        self.assertNotIn("--back", text)
        for words in (["-h", "-s", "status", "nodes"], ["nodes", "remove", "a", "-h"], ["help", "nodes", "add"]):
            self.assertEqual(ringctl(*words), (0, text), words)


class Keys(unittest.TestCase):
    def setUp(self):
        self.server = testlib.ringcached(["-t", "1", "--slow-threshold=1"])
        self.addCleanup(self.server.kill)
        self.client = self.server.connect()
        for key in KEYS:
            self.assertEqual(self.client.ask(b"set %s 0 0 2\r\nhi\r\n" % key), b"STORED\r\n")

    def assert_harmless(self, text):
        self.assertTrue(text.replace("\n", "").isprintable(), ascii(text))

    def test_bigkeys_prints_what_get_accepts(self):
        text = ask(self.server, "bigkeys")
        self.assert_harmless(text)
        self.assertEqual({line.split()[0] for line in text.splitlines()[1:]}, set(KEYS.values()))
        found = {row["key"]: row["key_text"] for row in ask(self.server, "bigkeys", "--json")["keys"]}
        self.assertEqual(found, {urllib.parse.quote(key, safe=""): shown for key, shown in KEYS.items()})
        for shown in KEYS.values():
            line = 'set -f; "$0" -t 60000 -s %d get %s' % (self.server.port, shown)
            self.assertEqual(testlib.run("-c", line.encode(), testlib.ringctl_path(), program="bash"), (0, "hi\n"), shown)

    def test_binary_key(self):
        self.assertEqual(self.client.ask(b"ms %s 2 b\r\nhi\r\n" % base64.b64encode(b"a b\r\n\0")), b"HD\r\n")
        self.assertIn(r"$'a b\x0d\x0a\x00' ", ask(self.server, "bigkeys"))

    def test_redis_keys(self):
        with Resp(self.server.port) as client:
            client.pipeline([("SET", "x" * 300, "v"), ("SELECT", 12), ("SET", "color", "v"), ("SET", "", "v")])
        text = ask(self.server, "bigkeys")
        for shown in "x" * 200 + "... ", "color (db 12) ", "$'' (db 12) ":
            self.assertIn("\n" + shown, text)

    def test_hotkeys_and_top(self):
        def under_load(*command):
            self.client.ask(b"get %s\r\n" % b" ".join(KEYS) * 200 + b"mn\r\n", b"MN\r\n")
            return ask(self.server, *command)
        for command in ("hotkeys", "top"):
            self.assert_harmless(testlib.wait_for(lambda: set((text := under_load(command)).split()) >= set(KEYS.values()) and text, command))
        testlib.wait_for(lambda: ("user%3A42", "user:42") in [(row["key"], row["key_text"]) for row in under_load("hotkeys", "--json")["keys"]], "JSON")

    def test_slow(self):
        def logged(key, shown):
            """The log is off while ringctl reads it, or ringctl's own requests could push the entry out."""
            self.client.ask(b"slow_threshold 1\r\n")
            self.client.ask(b"set %s 0 0 500000\r\n%s\r\n" % (key, b"x" * 500000))
            self.client.ask(b"slow_threshold 0\r\n")
            return [row for row in ask(self.server, "slow", "1000", "--json")["requests"] if row["key_text"] == shown]
        for key, shown in KEYS.items():
            self.assertEqual(testlib.wait_for(lambda: logged(key, shown), shown)[0]["key"], urllib.parse.quote(key, safe=""))
            self.assertIn(" %s " % shown, ask(self.server, "slow", "1000"))
        self.assert_harmless(ask(self.server, "slow", "1000"))

    def test_prefixes_of_misses(self):
        def prefixes():
            self.client.ask(b"".join(b"get a/b:%d\r\n" % n for n in range(2000)) + b"mn\r\n", b"MN\r\n")
            return [(row["prefix"], row["prefix_text"]) for row in ask(self.server, "misses", "--json")["prefixes"]]
        testlib.wait_for(lambda: ("a%2Fb", "a/b") in prefixes(), "the prefix")
        self.assertIn("\na/b ", ask(self.server, "misses"))


class DryRun(unittest.TestCase):
    def test_commands_without_one_change_nothing(self):
        with testlib.ringcached(["-t", "1"]) as server, tempfile.TemporaryDirectory() as directory:
            ask(server, "set", "k", "v")
            for words in (["set", "k", "new"], ["del", "k"], ["cancel"], ["certs", directory, "a=127.0.0.1"],
                          ["flush-prefix", "k"], ["shutdown"], ["downgrade"], ["upgrade"], ["backup", directory + "/backup"],
                          ["users", "add", "app", "read", "--no-password", "--users", directory + "/users"]):
                self.assertEqual(ringctl("-s", str(server.port), "--dry-run", *words),
                                 (2, "ringctl: %s does not support --dry-run; nothing was changed\n" % words[0]))
            self.assertEqual((ask(server, "--dry-run", "get", "k"), os.listdir(directory)), ("v\n", []))


class UnusedOptions(unittest.TestCase):
    def test_new_ones_are_refused_and_released_ones_accepted(self):
        with testlib.ringcached(["-t", "1"]) as server:
            def refusal(*words):
                status, text = ringctl("-s", str(server.port), *words)
                self.assertEqual(status, 2, text)
                return text

            ask(server, "set", "k", "v")
            for words in (["flush-prefix", "k"], ["del", "k"], ["set", "k", "new"]):
                self.assertEqual(refusal("--redis-db=2", *words),
                                 "ringctl: --redis-db applies only to ringctl ring, move, get, flush-all, restore, import, export and verify\n")
            self.assertIn("--redis-db requires a KEY", refusal("--redis-db=2", "ring"))
            self.assertIn("--config applies only to commands that connect", refusal("--config", os.devnull, "help"))
            for option in ("--parallel=4", "--source-tls", "--source-hash=ketama", "--source-user=x", "--source-key=x"):
                self.assertIn("apply only to memcached://", refusal(option, "import", os.devnull))
            self.assertEqual(ask(server, "--force", "--no-wait", "--wait=1", "--users=x", "--no-password", "get", "k"), "v\n")


class Wait(unittest.TestCase):
    def serve(self, handler):
        """Starts three mock nodes, and returns their --peers."""
        self.nodes = [self.enterContext(socketserver.TCPServer(("127.0.0.1", 0), handler)) for _ in range(3)]
        for node in self.nodes:
            threading.Thread(target=node.serve_forever, args=(0.01,)).start()
            self.addCleanup(node.shutdown)
        return ",".join("n%d=127.0.0.1:%d/%d" % (i, node.server_address[1], i + 1) for i, node in enumerate(self.nodes))

    def wait(self):
        return testlib.run("-s", str(self.nodes[0].server_address[1]), "wait", program=testlib.ringctl_path(),
                           env={**os.environ, "RINGCTL_TIMEOUT": "60s"})

    def test_last_step_of_a_join(self):
        """Three mock nodes have caught up. The mark + goes after ringctl has asked each of them once."""
        asked = []

        class Node(socketserver.StreamRequestHandler):
            def handle(self):
                if self.rfile.readline() == b"stats cluster\r\n":
                    epoch, mark = (5, "+") if len(asked) < 3 else (6, "")
                    self.wfile.write(f"STAT topology ringcache-topology 1 {epoch} ringcache native 100 1 {peers}{mark}\r\n".encode())
                else:
                    all_have_asked.wait(testlib.PATIENCE)
                    asked.append(self.server)
                self.wfile.write(b"END\r\n")
        all_have_asked = threading.Barrier(3)
        peers = self.serve(Node)
        status, text = self.wait()
        self.assertEqual((status, len(asked)), (0, 6), text)

    def test_first_vote(self):
        """Three mock nodes are ready, and vote after ringctl has twice asked for their settings."""
        asked = []

        class Node(socketserver.StreamRequestHandler):
            def handle(self):
                request = self.rfile.readline()
                if request == b"stats cluster\r\n":
                    self.wfile.write(f"STAT topology ringcache-topology 1 1 ringcache native 100 1 {peers}\r\n".encode())
                    self.wfile.write(b"STAT n0:voters %d\r\n" % (0 if len(asked) < 6 else 3))
                elif request == b"stats settings\r\n":
                    asked.append(self.server)
                    self.wfile.write(b"STAT failover auto\r\n")
                self.wfile.write(b"END\r\n")
        peers = self.serve(Node)
        status, text = self.wait()
        self.assertEqual((status, len(asked)), (0, 6), text)
        self.assertIn("has not chosen its voters", text)


class Status(unittest.TestCase):
    def test_standalone(self):
        with testlib.ringcached(["-m", "32", "-t", "1"]) as server:
            ask(server, "set", "k", "v")
            found = ask(server, "status", "--check", "--json")
            node, = found["nodes"]
            self.assertEqual((found["standalone"], found["troubles"], node["curr_items"], node["release"]), (True, [], 1, release()))
            self.assertRegex(ask(server, "status", "--verbose"),
                             r"(?m)^127\.0\.0\.1:%d +up +standalone +1 +0 +32 +\d+ +- .* %s$" % (server.port, re.escape(release())))
            self.assertEqual(ask(server, "ready"), "ready\n")
        self.assertEqual(subprocess.run([testlib.ringctl_path(), "-s", str(server.port), "status"], capture_output=True, check=False).returncode, 3)

    def test_release_of_each_node(self):
        with testlib.Cluster(2, ["-m", "32", "-t", "1", "--peer-timeout=30000"]) as cluster:
            self.assertEqual([node["release"] for node in ask(cluster, "status", "--json")["nodes"]], [release()] * 2)
            self.assertEqual(re.findall(r"(?m)^n\d +up .* (\S+)$", ask(cluster, "status", "--verbose")), [release()] * 2)


if __name__ == "__main__":
    unittest.main()
