#!/usr/bin/python3
"""The HTTP port follows RFC 9110 and RFC 9112: persistent connections, HEAD, message framing, preconditions and relative links."""

import contextlib
import http.client
import json
import os
import sys
import tempfile
import time
import unittest
import urllib.parse

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import certificates  # noqa: E402
import preload  # noqa: E402
import testlib  # noqa: E402
import web  # noqa: E402

CHUNKED = b"Transfer-Encoding: chunked\r\n"


def request(method, key, headers=b"", body=b""):
    return b"%s /v1/cache/%s HTTP/1.1\r\nHost: localhost\r\n%s\r\n%s" % (method, key, headers, body)


def response(c, has_body=True):
    """Reads one response: its status, headers and body."""
    status, *lines = c.until(b"\r\n\r\n").decode().strip().split("\r\n")
    headers = {name.lower(): value for name, value in (line.split(": ", 1) for line in lines)}
    return int(status.split()[1]), headers, c.exactly(int(headers.get("content-length", 0))) if has_body else b""


class Case(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(testlib.Server("--http=127.0.0.1:0", "-m", "64", "-t", "1"))
        cls.port = web.ready_http_port(cls.server)

    def ask(self, method, key, body=b"", **headers):
        return web.ask(self.port, "/v1/cache/" + key, method, body, **headers)

    def connect(self):
        return self.enterContext(testlib.Connection(self.port))


class Connections(Case):
    def test_requests_in_a_row(self):
        c = self.connect()
        for number in range(200):
            c.send(request(b"PUT", b"row", b"Content-Length: 3\r\n", b"%03d" % number))
            self.assertEqual(response(c)[0], 204)
            c.send(request(b"GET", b"absent"))
            self.assertEqual(response(c)[0], 404)
            c.send(request(b"GET", b"row"))
            self.assertEqual(response(c)[2], b"%03d" % number)

    def test_pipelining(self):
        """Responses keep their order. An empty line may precede a request, and an error ends the connection."""
        c = self.connect()
        c.send(b"".join(b"\r\n" + request(b"PUT", b"pipe", b"Content-Length: 4\r\n", b"%02d;\t" % n) + request(b"GET", b"pipe") for n in range(50))
               + request(b"GET", b"pipe", b"Name : value\r\n"))
        for number in range(50):
            self.assertEqual((response(c)[0], response(c)[2]), (204, b"%02d;\t" % number))
        self.assertEqual((response(c)[0], c.rest()), (400, b""))

    def test_closing(self):
        for version, header, stays in ((b"1.1", b"Connection: TE, Close\r\n", False), (b"1.0", b"", False), (b"1.0", b"Connection: keep-alive\r\n", True)):
            c = self.connect()
            c.send(b"GET /healthz HTTP/%s\r\n%s\r\nGET /healthz HTTP/1.0\r\n\r\n" % (version, header))
            self.assertEqual(c.rest().count(b"alive\n"), 2 if stays else 1, (version, header))

    def test_busy_client_among_many_connections(self):
        """The server asks a client to reconnect before the connection limit would drop it."""
        c, reconnects = self.connect(), 0
        for _ in range(300):
            self.assertEqual(web.ask(self.port, "/healthz")[0], 200)
            c.send(request(b"GET", b"absent"))
            if response(c)[1].get("connection") == "close":
                c, reconnects = self.connect(), reconnects + 1
        self.assertIn(reconnects, range(1, 10))

    def test_idle_outlives_a_stall(self):
        """A connection that stalls within a request is closed, while an idle one stays open."""
        idle, stalled = self.connect(), self.connect()
        for c in (idle, stalled):
            c.send(request(b"GET", b"absent"))
            self.assertEqual(response(c)[0], 404)
        stalled.send(b"GET /hea")
        self.assertEqual(stalled.rest(), b"")
        idle.send(request(b"GET", b"absent"))
        self.assertEqual(response(idle)[0], 404)

    def test_one_tls_handshake(self):
        port = testlib.free_ports(1)[0]
        own = certificates.Certificates(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(testlib.Server("--http=127.0.0.1:%d" % port, "-m", "64", *own.options(), user="root")).wait_output("at https://")
        with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", port, timeout=testlib.PATIENCE, context=own.context())) as c:
            c.connect()
            first = c.sock
            for size in (1, 300000, 2):
                c.request("PUT", "/v1/cache/a", iter([b"x" * size, b"y"]))
                self.assertEqual(c.getresponse().read(), b"")
                c.request("GET", "/v1/cache/a")
                self.assertEqual(c.getresponse().read(), b"x" * size + b"y")
            self.assertIs(c.sock, first)


class Framing(Case):
    def test_chunk_extensions(self):
        body = b'3;name=value\r\n1;2\r\nA \t; a="b;c";d\r\n\t123456789\r\n1;' + b"e" * 200 + b"\r\n\n\r\n0;last\r\n\r\n"
        whole = request(b"PUT", b"chunks", b"Transfer-Encoding:\tChunked\r\n", body)
        c = self.connect()
        for pieces in ([whole], [whole[i:i + 1] for i in range(len(whole))]):
            for piece in pieces:
                c.send(piece)
            c.send(request(b"GET", b"chunks") + request(b"DELETE", b"chunks"))
            self.assertEqual((response(c)[0], response(c)[2], response(c)[0]), (204, b"1;2\t123456789\n", 204))

    def test_trailers_are_not_headers(self):
        c = self.connect()
        c.send(request(b"PUT", b"trailer", CHUNKED, b"1\r\nx\r\n0\r\nIf-Match: *\r\n\r\n"))
        self.assertEqual(response(c)[0], 204)

    def test_ambiguous_requests(self):
        """Nothing is stored, and what follows is not taken for a request."""
        chunks = b"1\r\nx\r\n0\r\n\r\n"
        rows = [(b"Content-Length: 1\r\nContent-Length: 2\r\n", b"xy", 400), (b"Content-Length: +1\r\n", b"x", 400), (b"Content-Length : 1\r\n", b"x", 400),
                (CHUNKED + b"Content-Length: 3\r\n", chunks, 400), (b"Content-Length: 3\r\n" + CHUNKED, chunks, 400), (CHUNKED * 2, chunks, 400),
                (b"Transfer-Encoding: gzip, chunked\r\n", chunks, 501), (b"Transfer-Encoding:\r\n chunked\r\n", chunks, 501),
                (b"A: b\r\n c\r\n", b"", 400), (b"\0\r\n", b"", 400), (b"Host: other\r\n", b"", 400)]
        rows += [(CHUNKED, body, 400) for body in (b"zz\r\n", b"0x1\r\nx\r\n0\r\n\r\n", b"-1\r\n", b"1\r\nxy\r\n0\r\n\r\n", b"1\r\nx0\r\n\r\n",
                                                   b"\r\n" + chunks, b"1;a\nx\r\n0\r\n\r\n", b"1" + b"0" * 16 + b"\r\n")]
        for headers, body, status in rows:
            with self.subTest(headers=headers, body=body), testlib.Connection(self.port) as c:
                c.send(request(b"PUT", b"bad", headers, body) + request(b"PUT", b"bad"))
                self.assertEqual((response(c)[0], c.rest()), (status, b""))
                self.assertEqual(self.ask("GET", "bad")[0], 404)

    def test_unread_body_is_no_request(self):
        inner = request(b"PUT", b"inner")
        for method in (b"HEAD", b"TRACE", b"OTHER"):
            c = self.connect()
            c.send(request(method, b"absent", b"Content-Length: %d\r\n" % len(inner), inner))
            self.assertEqual(c.rest().count(b"HTTP/1.1 "), 1)
        self.assertEqual(self.ask("GET", "inner")[0], 404)


class Methods(Case):
    def test_head(self):
        self.ask("PUT", "head?flags=7", b"value")
        c = self.connect()
        for path in (b"/healthz", b"/", b"/v1/openapi.json", b"/v1/cluster", b"/v1/cache/head", b"/v1/cache/absent", b"/absent"):
            c.send(b"HEAD %s HTTP/1.1\r\n\r\nGET %s HTTP/1.1\r\n\r\n" % (path, path))
            head, get = response(c, has_body=False), response(c)
            self.assertEqual((head[0], head[1] | {"date": ""}), (get[0], get[1] | {"date": ""}))
        for path in ("/metrics", "/readyz", "/v1/stats", "/v1/overview"):
            self.assertEqual(web.ask(self.port, path, "HEAD")[::2], (200, b""))

    def test_partial_put(self):
        self.ask("PUT", "range", b"whole")
        self.assertEqual(self.ask("PUT", "range", b"xy", Content_Range="bytes 0-1/5")[0], 400)
        self.assertEqual(self.ask("GET", "range")[2], b"whole")

    def test_delete_if_none_match(self):
        for key in ("kept", "with%20space"):
            self.assertEqual(self.ask("DELETE", key, If_None_Match="*")[0], 404)
            tag = self.ask("PUT", key, b"value")[1]["etag"]
            self.assertEqual(self.ask("DELETE", key, If_None_Match="*")[0], 412)
            self.assertEqual(self.ask("DELETE", key, If_None_Match="*", If_Match=tag)[0], 400)
            self.assertEqual(self.ask("GET", key)[2], b"value")

    def test_conditional_get(self):
        tag = self.ask("PUT", "tagged", b"value")[1]["etag"]
        for match, status in ((tag, 200), ("*", 200), ('"0", ' + tag, 200), ("W/" + tag, 412), ('"other"', 412)):
            self.assertEqual(self.ask("GET", "tagged", If_Match=match)[0], status, match)
        self.assertEqual(self.ask("GET", "tagged", If_None_Match=tag)[::2], (200, b"value"))

    def test_long_ttl(self):
        for ttl in (400000000, 2 ** 31, 2 ** 32 + 5, 2 ** 64 - 1):
            self.assertEqual(self.ask("PUT", "long?ttl=%d" % ttl, b"x")[0], 204)
            self.assertAlmostEqual(int(self.ask("GET", "long")[1]["ringcache-ttl"]), min(ttl, 2 ** 31 - time.time()), delta=600)
        status, _, text = self.ask("PUT", "long?ttl=%d" % 2 ** 64, b"x")
        self.assertEqual((status, json.loads(text)["error"][:8]), (400, "ttl must"))

    def test_description_under_a_sub_path(self):
        api = json.loads(web.ask(self.port, "/v1/openapi.json")[2])
        self.assertEqual(urllib.parse.urljoin("https://proxy.example/cache/v1/openapi.json", api["servers"][0]["url"]), "https://proxy.example/cache/")


class Descriptors(unittest.TestCase):
    def test_a_socket_leaves_epoll_before_it_is_closed(self):
        with preload.library("strict_epoll"), testlib.Server("--http=127.0.0.1:0", "-m", "64", "-t", "1") as server:
            self.assertEqual(web.ask(web.ready_http_port(server), "/healthz", Connection="close")[0], 200)


if __name__ == "__main__":
    unittest.main()
