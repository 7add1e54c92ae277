"""t/ringctl/test_guesses.py: what a new user or one of redis-cli types works, or gets a hint; help fits on a screen."""

import json
import os
import re
import socket
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

PASSWORD = "hunter2"


class Guesses(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.home = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        (cls.home / "right").write_text(PASSWORD, encoding="ascii")
        (cls.home / "wrong").write_text(PASSWORD + "0", encoding="ascii")
        server = testlib.ringcached(["-t", "1", "--password-file", str(cls.home / "right")])
        cls.addClassCleanup(server.kill)
        cls.port = server.port

    def ringctl(self, line, status=0, **variables):
        """Every run aims at this test's server, and none shows the password."""
        environment = dict(os.environ, RINGCTL_SERVER=f"127.0.0.1:{self.port}", XDG_CONFIG_HOME=str(self.home)) | variables
        done = run_ringctl(*line.split(), status=status, env=environment, cwd=self.home, program=os.path.abspath(testlib.ringctl_path()))
        self.assertNotIn(PASSWORD, done.output)
        return done

    def assert_hints(self, hints):
        for line, hint in hints.items():
            with self.subTest(line):
                done = self.ringctl(line, status=2)
                self.assertEqual(done.stdout, "")
                self.assertRegex(done.stderr, hint)

    def test_options_of_redis_cli(self):
        self.assert_hints({
            "-h cache1 status --check": "-s cache1\n", "status --check -h cache1": "-s cache1\n", "-hcache1 status": "-s cache1\n",
            "-fh cache1 status": "-s cache1\n", "-h ::1 -p 7000 ping": r"-s \[::1\]:7000\n",
            "-p 6379 -h cache1 ping": "-s cache1:6379\n", "-p 6379 status": "-s 127.0.0.1:6379\n", "import -p 6379 x": "-s 127.0.0.1:6379\n",
            "--host cache1 --port=6379 status": "-s cache1:6379\n", f"-h redis://:{PASSWORD}@cache1 ping": "-s HOST\n",
            f"-p{PASSWORD} ping": ":PORT\n", f"-a {PASSWORD} ping": "--password-file=FILE", f"import -a {PASSWORD} x": "--password-file=FILE",
            f"-c -h a -a {PASSWORD} -n 2 get k": "(?s)-s a\n.*--password-file.*--redis-db=2.*needs no option",
            f"--auth={PASSWORD} ping": "--password-file=FILE", f"AUTH {PASSWORD}": "--password-file=FILE",
            f"--pass {PASSWORD} ping": "takes a file with the password", f"--user app:{PASSWORD} ping": "takes a file with a NAME:PASSWORD",
            f"--user app --pass {PASSWORD} ping": "only --user=FILE", f"-u redis://:{PASSWORD}@cache1 ping": "pass a URL with -s",
            "--cacert ca.pem ping": "--ca=FILE", "--bigkeys": "ringctl bigkeys", "cache1:6379 status": "-s cache1:6379"})
        self.assertEqual(json.loads(self.ringctl("-h cache1 status --json", status=2).stdout)["status"], 2)

    def test_the_letters_keep_their_own_meaning(self):
        for line in ("-h", "-hj", "--help", "--help cache1", "-h status", "status -h", "nodes -h add", "-a x -h"):
            self.assertRegex(self.ringctl(line).stdout, "^usage: ringctl ")
        self.ringctl("-W right -c status")
        self.ringctl("-W right set negative -1", POSIXLY_CORRECT="1")
        for option in ("-p 8", "-a right"):
            self.assertIn("apply only to memcached://", self.ringctl(f"-W right import -n {option} absent.rdb", status=2).stderr)

    def test_typing_errors(self):
        self.assert_hints({
            "stauts": r"did you mean ringctl status\?", "help stauts": r"ringctl status\?", "status --chek": r"did you mean --check\?",
            "--sour x": "'--source-hash' '--source-user'", "status -s": "--server requires a value", "status --check=1": "--check takes no value",
            "status -9": "unknown option -9", "config sett memory-limit 8": "usage: ringctl config set NAME", "nodes ad a": "did you mean add",
            "users lst": "did you mean list", "init cahce a": "did you mean cache"})
        self.assertIn("did you mean reset", self.ringctl("stats rest", status=1).stderr)

    def test_commands_of_redis(self):
        self.assert_hints({
            "info": "ringctl status", "INFO memory": "ringctl stats", "keys *": "ringctl memory", "monitor": "ringctl top",
            "slowlog get": "ringctl slow", "dbsize": "ringctl status", "CLUSTER NODES": "ringctl nodes", "client list": "ringctl clients",
            "CONFIG RESETSTAT": "ringctl stats reset", "memory usage k": "ringctl bigkeys"})
        self.assertEqual(self.ringctl("version").stdout, self.ringctl("--version").stdout)
        self.assertEqual(self.ringctl("-W right PING").stdout, "PONG\n")
        self.assertIn("memory-limit", self.ringctl("-W right CONFIG GET memory-limit").stdout)
        self.ringctl("-s 127.0.0.1:%d ping" % testlib.free_ports(1)[0], status=3)

    def test_ping_with_the_secret(self):
        """A port that accepts only the binary protocol leaves ringctl the peer port."""
        port, peer_port = testlib.free_ports(2)
        secret = str(self.home / "secret")
        Path(secret).write_text("0123456789abcdef" * 2, encoding="ascii")
        node = testlib.Node(port, ["-t", "1", "-B", "binary", f"--peers=a=127.0.0.1:{port}/{peer_port}", "--secret", secret])
        self.addCleanup(node.kill)
        testlib.wait_for(lambda: run_ringctl("-S", secret, "ping", at=f"127.0.0.1:{port}/{peer_port}", status=None).stdout == "PONG\n", "PONG")

    def test_a_guess_changes_nothing(self):
        self.ringctl("-W right set k v")
        self.assert_hints({"-W right " + line: "ringctl " + hint for line, hint in (
            ("flushall --yes", "flush-all"), ("FLUSH-ALL --yes", "flush-all"), ("flush-al --yes", "flush-all"), ("flushdb", "flush-all --redis-db"),
            ("DEL k", "del"), ("SET k w", "set"), ("SHUTDOWN", "shutdown"), ("CONFIG SET memory-limit 8", "config"))})
        self.assertEqual(self.ringctl("-W right GET k").stdout.strip(), "v")

    def test_passwords(self):
        for command in ("ping", "status", "get k", "hotkeys"):
            self.assertRegex(self.ringctl(command, status=1).stderr, "authentication required.*--password-file=FILE")
            self.assertIn("The password in wrong is wrong for the user default", self.ringctl("-W wrong " + command, status=1).stderr)
        self.assertIn("does not read REDISCLI_AUTH", self.ringctl("ping", status=1, REDISCLI_AUTH=PASSWORD).stderr)
        self.assertIn("URL is wrong for the user app", self.ringctl(f"-s redis://app:{PASSWORD}@127.0.0.1:{self.port} ping", status=1).stderr)

    def test_a_remembered_host_keeps_its_port(self):
        host, port = "127.67.%d.%d" % divmod(os.getpid() % 65536, 256), testlib.free_ports(1)[0]
        try:
            self.enterContext(socket.socket()).bind((host, 11211))  # so that no other program can answer there
        except OSError:
            self.skipTest("another program has port 11211 on all addresses")

        def tried(server, remembered=""):
            done = self.ringctl(f"-s {server} ping", status=3, RINGCTL_SERVER=remembered, RINGCTL_CONFIG="", XDG_CONFIG_HOME=str(self.home / "init"))
            return done.stderr.split()[1].removesuffix(":")
        self.assertEqual(tried(host), host)
        self.assertEqual(tried(host, f"a:b,127.0.0.1:1,{host}:{port}/7,{host}:1"), f"{host}:{port}/7")
        self.assertEqual(tried(host, f"redis://:{PASSWORD}@{host}:{port}/0"), f"{host}:{port}")
        self.assertEqual(tried(host, f"{host}:{port},{host}"), host)
        self.ringctl(f"init cache {host}:{port}", RINGCTL_SERVER="", RINGCTL_CONFIG="", XDG_CONFIG_HOME=str(self.home / "init"))
        self.assertEqual(tried(host).split("/")[0], f"{host}:{port}")
        self.assertEqual(tried(f"{host}:11211"), f"{host}:11211")

    def test_help_fits_on_a_screen(self):
        screen = self.ringctl("", status=2).stdout
        self.assertLessEqual(screen.count("\n"), 40)
        self.assertLessEqual(max(map(len, screen.splitlines())), 80)
        self.assertEqual(screen.count("$ ringctl "), 3)
        self.assertIn("ringctl --help", screen)
        everything, tables = self.ringctl("--help").stdout, json.loads(self.ringctl("--json help").stdout)
        self.assertTrue(everything.startswith(screen.split("\nCommands:")[0]))
        for row in tables["commands"]:
            self.assertIn(row["name"], screen.split())
        spellings = {f"-{row['letter']}, --{row['name']}" for row in tables["options"]}
        self.assertLessEqual(set(re.findall(r"-\w, --[\w-]+", screen)), spellings)
        self.assertRegex(self.ringctl("help status").stdout, r"(?s)Options:\n  -c, --check.*Connection options:\n  -s")


if __name__ == "__main__":
    unittest.main()
