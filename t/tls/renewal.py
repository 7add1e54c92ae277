"""t/tls/renewal.py: a server takes new certificates while it serves: by refresh_certs, by SIGHUP, and because a file has changed."""

import os
import shutil
import signal
import ssl
import sys
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from certificates import Certificates, Story, default_driver, each_driver  # noqa: E402
from forms import sized  # noqa: E402
from testlib import wait_for  # noqa: E402


@sized(default_driver, each_driver)
class Renewal(Story):
    def setUp(self):
        """The server reads the files "live", which are those of n1 at first."""
        self.own.make(self.id().rsplit(".", 1)[1])
        self.install("n1")

    def install(self, name):
        """As an operator would: the new file takes the place of the old one at once."""
        for end in (".key", ".pem"):
            shutil.copy(self.own.file(name + end), self.own.file("new"))
            os.rename(self.own.file("new"), self.own.file("live" + end))

    def shown(self, server):
        """The name in the certificate that a new connection gets."""
        return dict(part[0] for part in server.join(self.own.context()).socket.getpeercert()["subject"])["commonName"]

    def renew(self, ask):
        """ASK has the server take the certificate of this test; the connections that there are go on."""
        server = self.serve(*self.own.options(name="live"))
        name = self.id().rsplit(".", 1)[1]
        old = server.join(self.own.context())
        old.set(b"greeting", b"hello")
        self.assertEqual(self.shown(server), "n1")
        self.install(name)
        ask(server, old)
        wait_for(lambda: self.shown(server) == name, "the new certificate")
        self.assertEqual(old.get(b"greeting"), b"hello")
        resumed = server.join(self.own.context())
        self.assertEqual(resumed.get(b"greeting"), b"hello")

    def test_refresh_certs(self):
        self.renew(lambda server, client: self.assertEqual(client.ask(b"refresh_certs\r\n"), b"OK\r\n"))

    def test_signal(self):
        self.renew(lambda server, client: server.process.send_signal(signal.SIGHUP))

    def test_changed_file(self):
        self.renew(lambda server, client: server.wait_output("reloaded the certificate"))

    def test_bad_files(self):
        """They are refused with the reason, and the old certificate stays."""
        server = self.serve(*self.own.options(name="live"))
        c = server.join(self.own.context())
        for name, text, reason in (("live.pem", b"", b"live.pem: "), ("live.pem", b"no certificate\n", b"live.pem: "),
                                   ("live.key", b"\0\1\2", b"live.key: "), ("live.key", self.read("n1.pem"), b"live.key: ")):
            self.install("n1")
            with open(self.own.file(name), "wb") as f:
                f.write(text)
            answer = c.ask(b"refresh_certs\r\n")
            self.assertTrue(answer.startswith(b"SERVER_ERROR cannot load the "), answer)
            self.assertIn(reason, answer)
            self.assertEqual(self.shown(server), "n1")
        server.process.send_signal(signal.SIGHUP)
        server.wait_output("cannot reload the certificate, keeping the current one: cannot load the private key")
        os.unlink(self.own.file("live.pem"))
        server.wait_output("cannot reload the certificate, keeping the current one: cannot load the certificate %s: No such file" % self.own.file("live.pem"))
        self.assertEqual(self.shown(server), "n1")

    def read(self, name):
        with open(self.own.file(name), "rb") as f:
            return f.read()

    def test_end(self):
        """`stats` tells when the certificate ends."""
        server = self.serve(*self.own.options(name="live"))
        c = server.join(self.own.context())
        for name in ("n1", "brief"):
            if name == "brief":
                self.own.make_alone(name)
                self.install(name)
                c.ask(b"refresh_certs\r\n")
            ends = ssl.cert_time_to_seconds(self.end_of(name))
            self.assertEqual(int(c.stats()["ssl_cert_ends"]), ends)
            self.assertLess(int(c.stats()["time_since_server_cert_refresh"]), 60)

    def end_of(self, name):
        return ssl._ssl._test_decode_cert(self.own.file(name + ".pem"))["notAfter"]

    def test_other_authorities(self):
        """Clients of an authority that is gone from the file do not come back with the sessions that they have."""
        other = Certificates(os.path.join(self.folder.name, "other-" + self.io))
        ca = self.own.file("clients.pem")
        shutil.copy(other.file("ca.pem"), ca)
        options = ["-Z", "-o", "ssl_chain_cert=%s,ssl_key=%s,ssl_ca_cert=%s,ssl_verify_mode=2" % (self.own.file("n1.pem"), self.own.file("n1.key"), ca)]
        server = self.serve(*options)
        context = self.own.context()
        context.load_cert_chain(other.file("client.pem"), other.file("client.key"))
        first = server.join(context)
        first.ask(b"version\r\n")
        second = server.join(context, session=first.socket.session)
        second.ask(b"version\r\n")
        self.assertTrue(second.socket.session_reused)
        shutil.copy(self.own.file("ca.pem"), ca)
        self.assertEqual(first.ask(b"refresh_certs\r\n"), b"OK\r\n")
        with self.assertRaises((OSError, EOFError)):
            server.join(context, session=second.socket.session).ask(b"version\r\n")


if __name__ == "__main__":
    unittest.main()
