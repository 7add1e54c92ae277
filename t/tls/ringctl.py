"""t/tls/ringctl.py: ringctl makes certificates, and speaks TLS with them."""

import json
import os
import socketserver
import stat
import subprocess
import sys
import tempfile
import threading
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from certificates import Certificates, SecureServer  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402


def ringctl(*arguments):
    done = run_ringctl(*arguments, status=None)
    return done.returncode, done.output


class Making(unittest.TestCase):
    def setUp(self):
        self.folder = tempfile.TemporaryDirectory()
        self.addCleanup(self.folder.cleanup)
        self.path = os.path.join(self.folder.name, "certs")

    def openssl(self, name):
        file = os.path.join(self.path, name + ".pem")
        subprocess.run(["openssl", "verify", "-x509_strict", "-CAfile", os.path.join(self.path, "ca.pem"), file], check=True, capture_output=True)
        return subprocess.run(["openssl", "x509", "-noout", "-text", "-nameopt", "oneline", "-in", file],
                              check=True, capture_output=True).stdout.decode()

    def test_nodes_and_clients(self):
        status, said = ringctl("certs", self.path, "n1=10.0.0.1,cache.example.org", "::1", "client:alice")
        self.assertEqual(status, 0, said)
        self.assertIn("Set up TLS and users without init", said)
        self.assertNotIn("ringcached -Z", said)
        text = self.openssl("n1")
        for part in ("CN = n1", "DNS:n1", "IP Address:10.0.0.1", "DNS:cache.example.org", "DNS:localhost", "TLS Web Server Authentication"):
            self.assertIn(part, text)
        self.assertEqual(self.openssl("::1").count("IP Address:0:0:0:0:0:0:0:1"), 1)
        for client in ("client", "alice"):
            self.assertIn("CN = " + client, self.openssl(client))
            self.assertNotIn("Server", self.openssl(client))
        for name in os.listdir(self.path):
            mode = stat.S_IMODE(os.stat(os.path.join(self.path, name)).st_mode)
            self.assertEqual(mode, 0o600 if name.endswith(".key") else 0o644, name)

    def test_only_a_single_server_gets_commands(self):
        self.assertIn("ssl_chain_cert=%s/n1.pem,ssl_key=%s/n1.key" % (self.path, self.path), ringctl("certs", self.path, "n1=10.0.0.1")[1])
        self.assertIn("Each node needs", ringctl("certs", self.path, "n2=10.0.0.2")[1])

    def test_more_later(self):
        self.assertEqual(ringctl("certs", self.path)[0], 0)
        before = {name: self.read(name) for name in os.listdir(self.path)}
        status, said = ringctl("certs", "--json", self.path, "n2=10.0.0.2")
        self.assertEqual(status, 0, said)
        made = json.loads(said)["made"]
        self.assertEqual([one["name"] for one in made], ["n2"])
        self.assertEqual(made[0]["hosts"][:2], ["n2", "10.0.0.2"])
        self.openssl("n2")
        self.assertEqual(before, {name: self.read(name) for name in before})

    def read(self, name):
        with open(os.path.join(self.path, name), "rb") as f:
            return f.read()

    def test_refused(self):
        """Nothing is written then, and nothing that is there changes."""
        def refused(words, *names):
            status, said = ringctl("certs", self.path, *names)
            self.assertNotEqual(status, 0)
            self.assertIn(words, said)

        for name in ("a/b", "", "..", "a b", "n=1.2.3.4:11211", "n=a/b", "n" * 65, "client:a/b", "ü"):
            refused("host" if "=" in name else "bytes" if "nn" in name else "expected NAME", name)
        refused("is reserved", "ca")
        refused("is reserved", "n1", "client")
        refused("listed twice", "n1", "n1=10.0.0.1")
        self.assertFalse(os.path.exists(self.path))
        ringctl("certs", self.path, "n1")
        before = {name: self.read(name) for name in os.listdir(self.path)}
        refused("already contains a CA")
        refused("already exists", "n2", "n1")
        os.unlink(os.path.join(self.path, "n1.pem"))
        refused("already exists", "n1")
        os.unlink(os.path.join(self.path, "ca.key"))
        refused("ca.key", "n3")
        self.assertEqual({name: self.read(name) for name in os.listdir(self.path)},
                         {name: text for name, text in before.items() if name not in ("n1.pem", "ca.key")})


class Speaking(unittest.TestCase):
    """One server, whose sockets want certificates or not."""

    @classmethod
    def setUpClass(cls):
        cls.folder = tempfile.TemporaryDirectory()
        os.chmod(cls.folder.name, 0o755)
        cls.own = Certificates(os.path.join(cls.folder.name, "own"))
        cls.other = Certificates(os.path.join(cls.folder.name, "other"))
        cls.server = SecureServer(["127.0.0.1", "mtls:127.0.0.1", "notls:127.0.0.1"], *cls.own.options())

    @classmethod
    def tearDownClass(cls):
        cls.server.kill()
        cls.folder.cleanup()

    def ask(self, index, *options, host="127.0.0.1"):
        return ringctl("-s", "%s:%d" % (host, self.server.at[index]), *options, "get", "greeting")

    def test_good(self):
        ca = "--ca=" + self.own.file("ca.pem")
        identity = ["--cert=" + self.own.file("client.pem"), "--key=" + self.own.file("client.key")]
        self.assertEqual(ringctl("-s", "127.0.0.1:%d" % self.server.port, ca, "set", "greeting", "hello" * 20000)[0], 0)
        for host in ("127.0.0.1", "localhost"):
            self.assertEqual(self.ask(0, ca, host=host), (0, "hello" * 20000 + "\n"))
        self.assertEqual(self.ask(1, ca, *identity)[0], 0)
        self.assertEqual(self.ask(2)[0], 0)

    def test_bad(self):
        def refused(status, words, index, *options):
            got = self.ask(index, *options)
            self.assertEqual(got[0], status, got)
            self.assertIn(words, got[1])

        ca = "--ca=" + self.own.file("ca.pem")
        foreign = ["--cert=" + self.other.file("client.pem"), "--key=" + self.other.file("client.key")]
        refused(3, "not signed by a trusted CA", 0, "--tls")
        refused(3, "not signed by a trusted CA", 0, "--ca=" + self.other.file("ca.pem"))
        refused(3, "add --tls", 0)
        refused(3, "does not use TLS", 2, ca)
        refused(3, "requires a client certificate", 1, ca)
        refused(3, "rejected the --cert certificate", 1, ca, *foreign)
        refused(2, "No such file", 0, "--ca=/nowhere")
        refused(2, "key values mismatch", 0, ca, "--cert=" + self.own.file("client.pem"), "--key=" + self.own.file("n1.key"))

    def test_a_reset_in_reply_to_plain_text(self):
        """A server with OpenSSL 3.5 reads only the header of a record, so it resets the connection."""
        class Resetting(socketserver.BaseRequestHandler):
            def handle(self):
                self.request.recv(5)
                self.request.close()

        with socketserver.TCPServer(("127.0.0.1", 0), Resetting) as server:
            threading.Thread(target=server.serve_forever, daemon=True).start()
            results = [ringctl("-s", "127.0.0.1:%d" % server.server_address[1], *words) for words in (["get", "greeting"], ["status"])]
            server.shutdown()
        for status, said in results:
            self.assertEqual((status, "add --tls" in said), (3, True), said)

    def test_another_name(self):
        self.own.make_alone("far", "IP:10.0.0.1,DNS:localhost")
        with SecureServer(["127.0.0.1"], *self.own.options(name="far")) as server:
            for host, words in (("127.0.0.1", "does not match the name or address"), ("localhost", "key not found")):
                self.assertIn(words, ringctl("-s", "%s:%d" % (host, server.port), "--ca=" + self.own.file("far.pem"), "get", "a")[1])


if __name__ == "__main__":
    unittest.main()
