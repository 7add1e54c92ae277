#!/usr/bin/python3
"""Who may use /v1 without credentials (DNS rebinding, proxies), and how credentials are parsed."""

import base64
import os
import socket
import sys
import tempfile
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
import web  # noqa: E402
from passwords import hashed  # noqa: E402

REBOUND = {"Host": "rebound.example:9150", "Origin": "http://rebound.example:9150"}
ADMIN = "/v1/admin/jobs/1"
PROXY_WARNING = "reverse proxy"


def basic(text):
    return "Basic " + base64.b64encode(text).decode()


class Access(unittest.TestCase):
    def file(self, text):
        f = self.enterContext(tempfile.NamedTemporaryFile("w"))
        f.write(text)
        f.flush()
        os.chmod(f.name, 0o644)
        return f.name

    def serve(self, *options):
        self.server = self.enterContext(testlib.Server("--http=127.0.0.1:0", "-m", "64", "-t", "1", *options))
        self.port = web.ready_http_port(self.server)

    def status(self, path, method="GET", **headers):
        return web.ask(self.port, path, method, **headers)[0]

    def final_log(self):
        self.server.stop()
        return self.server.output()

    def test_dns_rebinding(self):
        self.serve()
        for method, path in (("PUT", "/v1/cache/a"), ("GET", "/v1/cache/a"), ("HEAD", "/v1/cache/a"), ("DELETE", "/v1/cache/a"), ("GET", "/v1/stats/hotkeys"),
                             ("GET", "/v1/cluster"), ("GET", "/v1/overview"), ("GET", "http://localhost/v1/cache/a")):
            self.assertEqual(self.status(path, method, **REBOUND), 403, path)
        for host in ("rebound.example", "localhost.rebound.example", "127.0.0.1.rebound.example", "localhostx", "1x"):
            status, _, text = web.ask(self.port, "/v1/stats", Host=host)
            self.assertEqual((status, b"--http-hosts" in text), (403, True), host)
        for host in ("localhost", "LocalHost.:1", "127.0.0.1:9150", "[::1]:9150", socket.gethostname()):
            self.assertEqual(self.status("/v1/cache/a", Host=host), 404, host)
        for path in ("/metrics", "/healthz", "/readyz"):
            self.assertEqual(self.status(path, Host="scraped.example"), 200)

    def test_more_names(self):
        self.serve("--http-hosts=one.example, Two.Example:9150", "--http-hosts=three")
        for host, status in (("one.example:80", 200), ("two.example.", 200), ("three", 200), ("example", 403), ("one.example.org", 403)):
            self.assertEqual(self.status("/v1/stats", Host=host), status, host)
        self.assertEqual(self.status(ADMIN, Host="one.example"), 403)

    def test_anonymous_user(self):
        """The Host check covers the line for anybody in a users file, but not a user who logs in."""
        self.serve("--users=" + self.file("alice %s read\n* read,write,administer\n" % hashed("secret")))
        self.assertEqual((self.status("/v1/cache/a"), self.status("/v1/cache/a", **REBOUND)), (404, 403))
        self.assertEqual((self.status(ADMIN), self.status(ADMIN, Via="1.1 proxy")), (404, 403))
        self.assertEqual(self.status("/v1/cache/a", "HEAD", Authorization=basic(b"alice:secret"), **REBOUND), 404)
        self.assertIn(PROXY_WARNING, self.final_log())

    def test_proxies(self):
        self.serve()
        self.assertEqual(self.status(ADMIN), 404)
        for name in ("Forwarded", "x-forwarded-for", "X-Forwarded-Proto", "X-Forwarded-Host", "X-Real-IP", "Via", "CF-Connecting-IP", "X-Envoy-Internal"):
            self.assertEqual((self.status(ADMIN, **{name: "x"}), self.status("/v1/stats", **{name: "x"})), (403, 200), name)
        # The first request is what nginx sends for a plain proxy_pass.
        for header, status in ((b"Connection: close\r\n", b"403"), (b"", b"404")):
            with testlib.Connection(self.port) as c:
                c.send(b"GET %s HTTP/1.0\r\nHost: 127.0.0.1:%d\r\n%s\r\n" % (ADMIN.encode(), self.port, header))
                self.assertEqual(c.rest().split()[1], status)
        self.assertEqual(self.final_log().count(PROXY_WARNING), 1)

    def test_quoted_tokens(self):
        self.serve("--http-token=" + self.file("\"double\"\r\n  'single' \nplain\n"))
        for token, status in (("double", 404), ("single", 404), ('"double"', 404), ("plain", 404), ('"plain"', 401), ('"', 401)):
            self.assertEqual(self.status(ADMIN, Authorization="Bearer " + token, Via="1.1 proxy", **REBOUND), status, token)
        self.assertNotIn(PROXY_WARNING, self.final_log())
        status, said = testlib.run("-u", "nobody", "-p", "0", "--http=127.0.0.1:0", "--http-token=" + self.file('good\n""\n'))
        self.assertNotEqual(status, 0)
        self.assertIn("line 2 of", said)

    def test_long_credentials(self):
        name, password = "n" * 255, "p" * 255
        self.serve("--users=" + self.file("%s %s read\n" % (name, hashed(password))))
        longest = (name + ":" + password).encode()
        for value, status in ((basic(longest), 200), (basic(longest).replace(" ", "   "), 200), (basic(longest + b"pp"), 401), ("Basic " + "A" * 684, 401),
                              (basic(longest * 5), 401), ("Basic", 401), (basic(b":"), 401)):
            self.assertEqual(self.status("/v1/stats", Authorization=value), status, value[:20])
        self.assertNotIn(PROXY_WARNING, self.final_log())


if __name__ == "__main__":
    unittest.main()
