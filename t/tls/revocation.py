"""t/tls/revocation.py: CRLs, and TLS sessions that must not resume. credentials.py covers tickets on every port."""

import os
import ssl
import sys
import time
import unittest
from contextlib import closing
from http.client import HTTPSConnection

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from certificates import DAY, IS_CA, Certificates, Story, default_driver, each_driver  # noqa: E402
from forms import sized  # noqa: E402
from testlib import PATIENCE, free_ports, wait_for  # noqa: E402


@sized(default_driver, each_driver)
class Revocation(Story):
    def setUp(self):
        self.own = Certificates(os.path.join(self.folder.name, self.id()))
        self.ca = self.own.read("ca.pem")

    def start(self, *options, **more):
        return self.serve(*self.own.options("ssl_verify_mode=2", "ssl_session_cache"), *options, **more)

    def join(self, server, context, **options):
        """Returns a connection that the server has answered, or None."""
        try:
            client = server.join(context, **options)
            client.ask(b"version\r\n")
            return client
        except (ssl.SSLError, ConnectionError, EOFError):
            return None

    def admitted(self, server, *names):
        return [name for name in names if self.join(server, self.own.context(name))]

    def test_open_connections_end(self):
        self.own.issue("lost")
        port = free_ports(1)[0]
        server = self.start("--http=127.0.0.1:%d" % port)
        lost, kept = (self.join(server, self.own.context(name)) for name in ("lost", "client"))
        http = self.enterContext(closing(HTTPSConnection("127.0.0.1", port, timeout=PATIENCE, context=self.own.context("lost"))))

        def status():
            http.request("GET", "/v1/cache/key")
            reply = http.getresponse()
            reply.read()
            return reply.status
        self.assertEqual(status(), 404)
        self.own.write("ca.pem", self.ca + self.own.revoke("lost"))
        self.assertEqual(kept.ask(b"refresh_certs\r\n"), b"OK\r\n")
        self.assertEqual(status(), 403)
        self.assertEqual(lost.rest(), b"")
        self.assertEqual(kept.stats()["ssl_revoked_certs"], "1")

    def test_metrics_hide_prefixes_from_a_revoked_scraper(self):
        self.own.issue("lost")
        port = free_ports(1)[0]
        server = self.start("--http=127.0.0.1:%d" % port, "--users=" + self.own.write("users", "lost dump\nclient all\n"))
        kept = self.join(server, self.own.context("client"))

        def is_counted():
            kept.ask(b"get %s\r\n" % b" ".join(b"private:%d" % n for n in range(2000)))
            return "private" in str(kept.stats("misses"))
        wait_for(is_counted, "the prefix in stats misses")
        http = self.enterContext(closing(HTTPSConnection("127.0.0.1", port, timeout=PATIENCE, context=self.own.context("lost"))))

        def metrics():
            http.request("GET", "/metrics")
            return http.getresponse().read()
        self.assertIn(b"ringcache_prefixes_", metrics())
        self.own.write("ca.pem", self.ca + self.own.revoke("lost"))
        self.assertEqual(kept.ask(b"refresh_certs\r\n"), b"OK\r\n")
        self.assertNotIn(b"ringcache_prefixes_", metrics())

    def test_an_overdue_crl_and_a_ca_without_one(self):
        self.own.issue("lost")
        self.own.make_alone("alone")
        self.own.write("ca.pem", self.ca + self.own.read("alone.pem") + self.own.revoke("lost", next_update=-DAY))
        server = self.start().wait_output("ca.pem has expired; its entries still apply")
        self.assertEqual(self.admitted(server, "lost", "client", "alone"), ["client", "alone"])

    def test_a_revoked_intermediate(self):
        self.own.make_alone("root")
        for ca in "good", "bad":
            self.own.issue(ca, IS_CA, ca="root")
            self.own.issue(ca + "-user", ca=ca)
            self.own.write(ca + "-user.pem", self.own.read(ca + "-user.pem") + self.own.read(ca + ".pem"))
        self.own.write("ca.pem", self.ca + self.own.read("root.pem") + self.own.revoke("bad", ca="root"))
        self.assertEqual(self.admitted(self.start(), "good-user", "bad-user"), ["good-user"])

    def test_a_crl_applies_although_the_key_cannot_be_reloaded(self):
        self.own.issue("lost")
        server = self.start().wait_ready()
        os.unlink(self.own.file("n1.key"))
        self.own.write("ca.pem", self.ca + self.own.revoke("lost"))
        server.wait_output("reloaded the CA certificates and CRLs")
        self.assertEqual(self.admitted(server, "lost", "client"), ["client"])

    def without_tickets(self, name):
        context = self.own.context(name, ssl.TLSVersion.TLSv1_2)
        context.options |= ssl.OP_NO_TICKET
        return context

    def test_a_cached_session_ends_with_its_certificate(self):
        server = self.start().wait_ready()
        # On a slow machine, a certificate can expire before it has a session. The next one lasts longer.
        for seconds in 2, 8, 32:
            end = self.own.issue("brief", end=seconds)
            context = self.without_tickets("brief")
            if first := self.join(server, context):
                break
        wait_for(lambda: time.time() > end + 0.1, "the expiry")
        self.assertIsNone(self.join(server, context, session=first.socket.session))

    def test_sessions_stay_at_their_port_and_count_once(self):
        server = self.start(addresses=("127.0.0.1", "127.0.0.1"))
        for number, context in enumerate((self.without_tickets("client"), self.own.context("client"))):
            first = self.join(server, context)
            self.assertTrue(self.join(server, context, session=first.socket.session).socket.session_reused)
            self.assertEqual(int(first.stats()["ssl_new_sessions"]), 2 * number + 1)
            self.assertFalse(self.join(server, context, port=server.at[1], session=first.socket.session).socket.session_reused)


if __name__ == "__main__":
    unittest.main()
