"""t/tls/unfinished.py: clients that begin no TLS, half of it, or begin it where none is spoken: the log says so, and others are answered."""

import contextlib
import os
import re
import resource
import socket
import ssl
import subprocess
import sys
import time
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from certificates import Story, default_driver, each_driver  # noqa: E402
from forms import sized  # noqa: E402
from testlib import PATIENCE, wait_for  # noqa: E402

MANY = 1000


def hello():
    """What a client sends first."""
    out = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        ssl.create_default_context().wrap_bio(ssl.MemoryBIO(), out, server_hostname="localhost").do_handshake()
    return out.read()


def raise_limit():
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft < 2 * MANY:
        resource.setrlimit(resource.RLIMIT_NOFILE, (min(2 * MANY, hard), hard))


@sized(default_driver, each_driver)
class Unfinished(Story):
    def setUp(self):
        self.server = self.serve("-c", str(2 * MANY), *self.own.options(), addresses=("127.0.0.1", "notls:127.0.0.1"))

    def answers(self):
        c = self.server.join(self.own.context())
        self.assertTrue(c.ask(b"version\r\n").startswith(b"VERSION"))

    def test_plain_text(self):
        for text in (b"get greeting\r\n", b"GET / HTTP/1.1\r\n\r\n", b"\x80\x0b" + bytes(22), b"\xff" * 5000):
            with self.server.connect() as c:
                c.send(text)
                self.assertNotIn(b"ERROR", c.rest())
        self.server.wait_output("sent plaintext")
        self.answers()

    def test_tls_at_a_plain_port(self):
        with self.assertRaises(ssl.SSLError):
            self.server.join(self.own.context(), self.server.at[1])
        self.server.wait_output("tried TLS on a plaintext port")
        first, begun = hello(), time.monotonic()
        for _ in range(200):
            with self.server.connect(port=self.server.at[1]) as c:
                c.send(first)
                self.assertEqual(c.rest(), b"ERROR\r\n")
        # One line a second.
        self.assertLess(self.server.output().count("tried TLS"), time.monotonic() - begun + 3)
        with self.server.connect(port=self.server.at[1]) as c:
            self.assertEqual(c.ask(b"\x16\x03\r\n"), b"ERROR\r\n")
            self.assertTrue(c.ask(b"version\r\n").startswith(b"VERSION"))

    def test_half_a_handshake(self):
        """A thousand clients begin one, in all ways, and stop: others are answered meanwhile, and ten seconds later these are gone. Those that
        have said enough are answered before, however long the server takes to come to them."""
        raise_limit()
        whole, dearest, begun = hello(), 0, time.monotonic()
        steady = self.server.join(self.own.context())
        parts = (whole, whole[:100], whole[:3], b"")
        silent = []
        for i in range(MANY):
            silent.append(socket.create_connection(("127.0.0.1", self.server.port), PATIENCE))
            silent[-1].sendall(parts[i % len(parts)])
        for _ in range(100):
            # Not the time that it takes: the machine may be busy.
            before = self.server.cpu()
            steady.ask(b"version\r\n")
            dearest = max(dearest, self.server.cpu() - before)
        self.assertLess(dearest, 0.5)
        self.answers()
        for i, s in enumerate(silent):
            if parts[i % len(parts)] == whole:
                self.assertEqual(s.recv(1), b"\x16")
            with contextlib.suppress(ConnectionResetError):
                while s.recv(1 << 16):
                    pass
            s.close()
        self.assertGreater(time.monotonic() - begun, 8)
        wait_for(lambda: int(steady.stats()["curr_connections"]) < 20, "a server without them")
        self.assertEqual(int(steady.stats()["ssl_handshake_errors"]), MANY)
        self.server.wait_output("the handshake did not complete")

    def test_together(self):
        """Many that do finish come through, though a turn has only some of their steps, and nothing else happens meanwhile."""
        contexts = [self.own.context() for _ in range(40)]
        waiting = []
        for context in contexts:
            s = socket.create_connection(("127.0.0.1", self.server.port), PATIENCE)
            incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
            side = context.wrap_bio(incoming, outgoing, server_hostname="localhost")
            with contextlib.suppress(ssl.SSLWantReadError):
                side.do_handshake()
            waiting.append((s, outgoing.read()))
        for s, first in waiting:
            s.sendall(first)
        for s, _ in waiting:
            s.settimeout(5)
            self.assertEqual(s.recv(1), b"\x16")
            s.close()

    def test_renegotiation(self):
        """TLS 1.2 has it, and it is refused: the connection goes on, or ends."""
        client = subprocess.Popen(["openssl", "s_client", "-tls1_2", "-connect", "localhost:%d" % self.server.port, "-CAfile", self.own.file("ca.pem")],
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        client.stdin.write(b"R\n")
        client.stdin.flush()
        said = client.communicate(timeout=PATIENCE)[0]
        self.assertIn(b"RENEGOTIATING", said)
        self.assertRegex(said, re.compile(b"no renegotiation", re.IGNORECASE))
        self.answers()


if __name__ == "__main__":
    unittest.main()
