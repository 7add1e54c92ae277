"""t/tls/trust.py: whom a port lets in: ssl_verify_mode, notls:, btls: and mtls:, with good certificates of clients and bad ones; and as whom
(--users)."""

import os
import ssl
import sys
import unittest
from contextlib import closing
from http.client import HTTPSConnection

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from certificates import Certificates, SecureServer, Story, default_driver, each_driver  # noqa: E402
from forms import sized  # noqa: E402
from testlib import PATIENCE, free_ports, memcached_path, wait_for  # noqa: E402

VERSIONS = (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)
ALL = {"none", "good", "foreign", "expired", "alone"}
BY_MODE = [ALL, {"none", "good"}, {"good"}, {"good"}]


@sized(default_driver, each_driver)
class Trust(Story):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        other = Certificates(os.path.join(cls.folder.name, "other"))
        cls.own.make_expired("expired")
        cls.own.make_alone("alone")
        cls.clients = {"none": None, "good": (cls.own, "client"), "foreign": (other, "client"), "expired": (cls.own, "expired"), "alone": (cls.own, "alone")}

    def context(self, client, version=None):
        context = self.own.context(version=version)
        if self.clients[client]:
            certificates, name = self.clients[client]
            context.load_cert_chain(certificates.file(name + ".pem"), certificates.file(name + ".key"))
        return context

    def enters(self, server, port, client, version):
        try:
            return server.join(self.context(client, version), port).ask(b"version\r\n").startswith(b"VERSION")
        except (OSError, EOFError):
            return False

    def let_in(self, server, port=None):
        """Those that are answered, which must not depend on the version."""
        found = [{client for client in self.clients if self.enters(server, port, client, version)} for version in VERSIONS]
        self.assertEqual(found[0], found[1])
        return found[0]

    def test_verify_modes(self):
        for mode, expected in enumerate(BY_MODE):
            server = self.serve(*self.own.options("ssl_verify_mode=%d" % mode))
            self.assertEqual(self.let_in(server), expected, mode)
            # A failure is counted after the client has got the alert.
            refused = 2 * len(ALL - expected)
            wait_for(lambda: int(self.stats(server)["ssl_handshake_errors"]) >= refused, "the count of failed handshakes")
            self.assertEqual(int(self.stats(server)["ssl_handshake_errors"]), refused)

    def stats(self, server, what=""):
        return server.join(self.context("good")).stats(what)

    def test_side_by_side(self):
        server = self.serve(*self.own.options("ssl_verify_mode=1"), addresses=("127.0.0.1", "notls:127.0.0.1", "btls:127.0.0.1", "mtls:127.0.0.1"))
        for port, expected in zip(server.at, (BY_MODE[1], set(), ALL, BY_MODE[2])):
            self.assertEqual(self.let_in(server, port), expected)
        self.assertTrue(server.connect(port=server.at[1]).ask(b"version\r\n").startswith(b"VERSION"))

    def test_sessions_stay_at_their_port(self):
        """Who has shown no certificate does not resume his session where one is wanted."""
        server = self.serve(*self.own.options(), addresses=("btls:127.0.0.1", "mtls:127.0.0.1"))
        for version in VERSIONS:
            context = self.context("none", version)
            first = server.join(context)
            first.ask(b"version\r\n")
            with self.assertRaises((OSError, EOFError)):
                server.join(context, server.at[1], session=first.socket.session).ask(b"version\r\n")

    def test_certificates_name_users(self):
        """With --users a client is who its certificate says, also over HTTP. One whose name is in no line has to log in as those without."""
        self.own.make("client:" + self.io)
        users, port = os.path.join(self.folder.name, "users"), free_ports(1)[0]
        with open(users, "w", encoding="ascii") as f:
            f.write("%s read,write queue:\n" % self.io)
        os.chmod(users, 0o644)
        server = self.serve("--users=" + users, "--http=127.0.0.1:%d" % port, *self.own.options("ssl_verify_mode=1"))
        worker = server.join(self.own.context(self.io))
        self.assertEqual(worker.set(b"queue:1", b"1"), b"STORED\r\n")
        self.assertEqual(worker.ask(b"get other:1\r\n"), b"CLIENT_ERROR not permitted\r\n")
        for name in (None, "client"):
            self.assertEqual(server.join(self.own.context(name)).ask(b"get queue:1\r\n"), b"CLIENT_ERROR unauthenticated\r\n")
        for name, key, status in ((self.io, "queue:1", 200), (self.io, "other:1", 403), (None, "queue:1", 401), ("client", "queue:1", 401)):
            http = HTTPSConnection("127.0.0.1", port, timeout=PATIENCE, context=self.own.context(name))
            http.request("GET", "/v1/cache/" + key)
            with closing(http):
                self.assertEqual(http.getresponse().status, status, (name, key))

    def test_as_memcached(self):
        """It lets in the same clients, and tells the same settings."""
        if memcached_path() is None:
            self.skipTest("there is no memcached to compare with")
        for mode, expected in enumerate(BY_MODE):
            options = self.own.options("ssl_verify_mode=%d" % mode)
            theirs = self.enterContext(SecureServer(["127.0.0.1"], *options, program=memcached_path(), verbose=0))
            self.assertEqual(self.let_in(theirs), expected, mode)
            told = [{name: value for name, value in self.stats(server, "settings").items() if name.startswith("ssl_")}
                    for server in (theirs, self.serve(*options))]
            self.assertEqual(told[0], told[1])
            self.assertIn("ssl_chain_cert", told[0])

    def test_no_authority(self):
        """Nobody could get in: the log says so at the start."""
        options = ["-Z", "-o", "ssl_chain_cert=%s,ssl_key=%s" % (self.own.file("n1.pem"), self.own.file("n1.key"))]
        self.serve(*options, addresses=("127.0.0.1", "mtls:127.0.0.1")).wait_output("no client can connect to tcp:127.0.0.1")
        self.serve(*options, "-o", "ssl_verify_mode=2").wait_output("no client can connect")
        self.assertNotIn("no client", self.serve(*options, "-o", "ssl_verify_mode=1").wait_ready().output())

    def test_reasons(self):
        """The log says why."""
        for client, reason in (("none", "no certificate was presented"), ("expired", "has expired"), ("foreign", "issuer"), ("alone", "self-signed")):
            server = self.serve(*self.own.options("ssl_verify_mode=2"))
            self.assertFalse(self.enters(server, None, client, None))
            server.wait_output("TLS handshake with client tcp:127.0.0.1:").wait_output(reason)


if __name__ == "__main__":
    unittest.main()
