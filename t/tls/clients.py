"""t/tls/clients.py: clients over TLS 1.2 and 1.3: all protocols, much at once, sessions that are resumed."""

import os
import socket
import ssl
import struct
import subprocess
import sys
import time
import unittest
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from certificates import Story, default_driver, each_driver  # noqa: E402
from forms import sized  # noqa: E402
from testlib import PATIENCE, free_ports, wait_for  # noqa: E402

VERSIONS = (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)
GREETING = b"VALUE greeting 0 5\r\nhello\r\nEND\r\n"


@sized(default_driver, each_driver)
class Clients(Story):
    def test_protocols(self):
        server = self.serve(*self.own.options())
        for version in VERSIONS:
            c = server.join(self.own.context(version=version))
            self.assertEqual(c.socket.version(), version.name.replace("_", "."))
            self.assertEqual(c.set(b"greeting", b"hello"), b"STORED\r\n")
            self.assertEqual(c.ask(b"get greeting\r\n", b"END\r\n"), GREETING)
            self.assertEqual(c.ask(b"mg greeting v\r\n", b"hello\r\n"), b"VA 5\r\nhello\r\n")
            binary = server.join(self.own.context(version=version))
            binary.send(struct.pack(">BBHBBHIIQ", 0x80, 0, 8, 0, 0, 0, 8, 7, 0) + b"greeting")
            self.assertEqual(binary.exactly(24 + 4 + 5)[-5:], b"hello")

    def test_quit(self):
        """The end is told as TLS wants it: a client without that has to take it for an attack."""
        c = self.serve(*self.own.options()).join(self.own.context(), suppress_ragged_eofs=False)
        c.send(b"version\r\nquit\r\n")
        self.assertTrue(c.rest().startswith(b"VERSION"))

    def test_pymemcache(self):
        try:
            from pymemcache.client.base import Client
        except ImportError:
            self.skipTest("there is no pymemcache")
        server = self.serve(*self.own.options())
        client = Client(("localhost", server.port), tls_context=self.own.context())
        many = {"key%d" % i: b"%d" % i * 1000 for i in range(200)}
        self.assertEqual(client.set_many(many), [])
        self.assertEqual(client.get_many(many), many)
        client.close()

    def test_openssl(self):
        server = self.serve(*self.own.options())
        server.join(self.own.context()).set(b"greeting", b"hello")
        done = subprocess.run(["openssl", "s_client", "-connect", "localhost:%d" % server.port, "-CAfile", self.own.file("ca.pem"), "-verify_return_error",
                               "-verify_hostname", "localhost", "-quiet"], input=b"get greeting\r\nquit\r\n", capture_output=True, timeout=60, check=False)
        self.assertEqual(done.stdout, GREETING, done.stderr)

    def test_http(self):
        """Pages and items over HTTPS, and over HTTP at an address that says so."""
        secure, plain = free_ports(2)
        self.serve("--http=127.0.0.1:%d,notls:127.0.0.1:%d" % (secure, plain), *self.own.options()).wait_output("at https://")
        item = os.urandom(500000)

        def ask(root, path, method="GET", data=None):
            request = urllib.request.Request(root + path, method=method, data=data)
            with urllib.request.urlopen(request, context=self.own.context(), timeout=60) as answer:
                return answer.read()

        ask("https://localhost:%d" % secure, "/v1/cache/item", "PUT", item)
        for root in ("https://localhost:%d" % secure, "http://localhost:%d" % plain):
            self.assertEqual(ask(root, "/v1/cache/item"), item)
            self.assertIn(b"memcached_up", ask(root, "/metrics"))

    def test_much(self):
        """Values of a megabyte, 20,000 requests at once, and a client that reads late: the others go on."""
        server = self.serve(*self.own.options(), "-I", "2m", "-m", "64")
        value = os.urandom(1 << 20)
        large = b"VALUE large 0 %d\r\n%s\r\nEND\r\n" % (len(value), value)
        for version in sized(VERSIONS[1:], VERSIONS):
            c, late = (server.join(self.own.context(version=version)) for _ in range(2))
            self.assertEqual(c.set(b"large", value), b"STORED\r\n")
            late.send(b"get large\r\n" * 50)
            self.assertEqual(c.ask(b"get large\r\n", b"\r\nEND\r\n"), large)
            c.set(b"greeting", b"hello")
            c.send(b"get greeting\r\n" * 20000)
            self.assertEqual(c.exactly(20000 * len(GREETING)), GREETING * 20000)
            for _ in range(50):
                self.assertEqual(late.exactly(len(large)), large)
        self.assertLess(server.rss(), 200 << 20)

    def test_pieces(self):
        """A record with a part of a request, and several with one."""
        c = self.serve(*self.own.options()).join(self.own.context())
        for byte in b"set greeting 0 0 5\r\nhello\r\nget greeting\r\n":
            c.send(bytes([byte]))
        self.assertEqual(c.until(b"END\r\n"), b"STORED\r\n" + GREETING)

    def test_idle(self):
        """A client that is silent for a while in the middle of a record goes on, though the server frees what idle connections do not need."""
        server = self.serve(*self.own.options())
        incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        side = self.own.context().wrap_bio(incoming, outgoing, server_hostname="localhost")
        with socket.create_connection(("127.0.0.1", server.port), PATIENCE) as s:

            def finish(call, *words):
                while True:
                    try:
                        return call(*words)
                    except ssl.SSLWantReadError:
                        s.sendall(outgoing.read())
                        incoming.write(s.recv(1 << 16))

            finish(side.do_handshake)
            for cut in sized([20], [0, 3, 20]):
                side.write(b"get nothing\r\n")
                record = outgoing.read()
                s.sendall(record[:cut])
                time.sleep(2.5)
                s.sendall(record[cut:])
                self.assertEqual(finish(side.read), b"END\r\n")

    def test_gone(self):
        """A client whose end comes with its last request, in one packet, is noticed."""
        server = self.serve(*self.own.options())
        steady = server.join(self.own.context())
        for i in range(10):
            c = server.join(self.own.context())
            c.ask(b"version\r\n")
            c.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
            c.send(b"set last 0 0 1 noreply\r\n%d\r\n" % i)
            c.close()
            wait_for(lambda: steady.stats()["curr_connections"] == "1", "a server without it")
            self.assertEqual(steady.ask(b"get last\r\n", b"END\r\n"), b"VALUE last 0 1\r\n%d\r\nEND\r\n" % i)

    def test_sessions(self):
        """With tickets; and without them where -o ssl_session_cache has the server keep sessions."""
        for options, tickets in (((), True), (("ssl_session_cache",), False)):
            server = self.serve(*self.own.options(*options))
            for version in VERSIONS:
                context = self.own.context(version=version)
                if not tickets:
                    context.options |= ssl.OP_NO_TICKET
                first = server.join(context)
                first.ask(b"version\r\n")
                self.assertFalse(first.socket.session_reused)
                second = server.join(context, session=first.socket.session)
                self.assertTrue(second.ask(b"version\r\n").startswith(b"VERSION"))
                self.assertTrue(second.socket.session_reused, (options, version))


if __name__ == "__main__":
    unittest.main()
