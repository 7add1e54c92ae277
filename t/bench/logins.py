"""t/bench/logins.py: ringbench logs in with --user, and exits with status 1 if a login or a request fails."""

import json
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "lib"))
import testlib  # noqa: E402
from certificates import Certificates, SecureServer  # noqa: E402

RINGBENCH = Path(testlib.ringcached_path()).with_name("ringbench")
PASSWORD = "open: sesame"


def ringbench(server, *options):
    return subprocess.run([RINGBENCH, "-jq", "-s", "127.0.0.1:%d" % server.port, "-c", "3", "-n", "200", "-k", "20", *options],
                          capture_output=True, text=True, timeout=3 * testlib.PATIENCE, check=False)


class Logins(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory = directory.name
        os.chmod(self.directory, 0o755)

    def file(self, name, text, encoding="utf-8"):
        Path(self.directory, name).write_bytes(text.encode(encoding))
        return os.path.join(self.directory, name)

    def users(self, permissions):
        path = os.path.join(self.directory, "users")
        subprocess.run([testlib.ringctl_path(), "--users", path, "users", "add", "app", permissions], input=PASSWORD + "\n", text=True,
                       stdout=subprocess.DEVNULL, check=True)
        os.chmod(path, 0o644)
        return "--users=" + path

    def login(self, password=PASSWORD, encoding="utf-8"):
        return "--user=" + self.file("login", "app:%s\r\n" % password, encoding)

    def assert_all_hit(self, server, *options):
        done = ringbench(server, "--prefill", "--verify", "--idle=1", *options)
        self.assertEqual((done.returncode, done.stderr), (0, ""), options)
        counters = json.loads(done.stdout)["counters"]
        self.assertEqual((counters["errors"], counters["misses"], counters["hits"] + counters["set_requests"]), (0, 0, 200))

    def assert_fails(self, words, server, *options):
        done = ringbench(server, *options)
        self.assertEqual(done.returncode, 1, options)
        self.assertIn(words, done.stderr)
        return done

    def test_every_protocol(self):
        with testlib.ringcached(["-t", "1", self.users("read,write")]) as server:
            for protocol, encoding in (("text", "utf-8"), ("meta", "utf-8-sig"), ("binary", "utf-16")):
                self.assert_all_hit(server, "-P", protocol, self.login(encoding=encoding))
            done = ringbench(server, "-P", "resp", self.login())
            self.assertEqual((done.returncode, done.stderr), (0, ""))
            for protocol in ("text", "binary", "resp"):
                self.assert_fails("cannot log in as app: authentication failed", server, "-P", protocol, self.login("wrong"))
            done = self.assert_fails("use --user=FILE", server, "-R", "1:0")
            self.assertEqual(json.loads(done.stdout)["counters"]["errors"], 200)
            self.assert_fails("cannot read the --user file", server, "--user=" + self.directory + "/missing")
            self.assert_fails("must start with a NAME:PASSWORD line", server, "--user=" + self.file("login", "app\n"))

    def test_tls_and_auth_file(self):
        certificates = Certificates(self.directory)
        with SecureServer(["127.0.0.1"], "-t", "1", "-Y", self.file("passwords", "app:sesame\n"), *certificates.options()) as server:
            self.assert_all_hit(server, "--ca", certificates.file("ca.pem"), self.login("sesame"))

    def test_some_requests_fail(self):
        with testlib.ringcached(["-t", "1", self.users("read")]) as server:
            self.assertEqual(ringbench(server, self.login(), "-R", "1:0").returncode, 0, "a miss is not an error")
            self.assert_fails("requests failed; the first error was: CLIENT_ERROR not permitted", server, self.login(), "-R", "1:1")
            self.assert_fails("20 of 220 requests failed", server, self.login(), "-R", "1:0", "--prefill")


if __name__ == "__main__":
    unittest.main()
