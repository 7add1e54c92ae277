#!/usr/bin/python3
"""Long values of many clients at the same time, more than memory has room for: all are stored, and the limit holds."""

import os
import selectors
import struct
import sys
import time
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import fill  # noqa: E402
import testlib  # noqa: E402
from forms import full_test  # noqa: E402

MIB = 1 << 20
VALUE = bytes(range(256)) * (4 * MIB // 256)
OPTIONS = ["-m", "100", "-I", "5m", "-t", "2"]


def text(line):
    return lambda key: line % (key, len(VALUE)) + b"\r\n" + VALUE + b"\r\n"


def binary(opcode, extras):
    """With a no-op behind it, since quiet forms answer nothing."""

    def request(key):
        head = struct.pack(">BBHBBHIIQ", 0x80, opcode, len(key), extras, 0, 0, len(key) + extras + len(VALUE), 0, 0)
        return head + b"\0" * extras + key + VALUE + struct.pack(">BBHBBHIIQ", 0x80, 0x0A, 0, 0, 0, 0, 0, 0, 0)

    return request


def binary_answer(opcode, quiet):
    told = struct.pack(">BBHBBHI", 0x81, opcode, 0, 0, 0, 0, 0)
    return lambda got: len(got) == (24 if quiet else 48) and (quiet or got.startswith(told))


def stored(got):
    return got == b"STORED\r\n"


# name: the request, whether its answer says that the value was stored, whether there is an item before
FORMS = {
    "set": (text(b"set %s 0 0 %d"), stored, False),
    "add": (text(b"add %s 0 0 %d"), stored, False),
    "replace": (text(b"replace %s 0 0 %d"), stored, True),
    "append": (text(b"append %s 0 0 %d"), stored, True),
    "prepend": (text(b"prepend %s 0 0 %d"), stored, True),
    "ms": (text(b"ms %s %d"), lambda got: got == b"HD\r\n", False),
    "ms q": (lambda key: text(b"ms %s %d q")(key) + b"mn\r\n", lambda got: got == b"MN\r\n", False),
    "noreply": (lambda key: text(b"set %s 0 0 %d noreply")(key) + b"mn\r\n", lambda got: got == b"MN\r\n", False),
    "binary set": (binary(0x01, 8), binary_answer(0x01, False), False),
    "binary setq": (binary(0x11, 8), binary_answer(0x11, True), False),
    "binary addq": (binary(0x12, 8), binary_answer(0x12, True), False),
    "binary append": (binary(0x0E, 0), binary_answer(0x0E, False), True),
    "binary appendq": (binary(0x19, 0), binary_answer(0x19, True), True),
}


class Uploads:
    """Clients that send at the same time, each as fast as it is read."""

    def __init__(self, server, requests):
        self.selector = selectors.DefaultSelector()
        self.clients = []
        for request in requests:
            client = server.connect()
            client.socket.setblocking(False)
            client.left, client.got = memoryview(request), b""
            self.clients.append(client)

    def push(self, enough, quiet=None):
        """Sends until ENOUGH(client) is true of all; or, with QUIET, until nothing has been taken for so many seconds."""
        end = last = time.monotonic()
        busy = [c for c in self.clients if not enough(c)]
        while busy:
            moved = False
            for client in busy:
                moved |= self.step(client)
            now = time.monotonic()
            last = now if moved else last
            if quiet is not None and now - last > quiet:
                return
            if now - end > testlib.PATIENCE:
                raise AssertionError("answered: %s" % [c.got[:60] for c in self.clients])
            if not moved:
                time.sleep(0.002)
            busy = [c for c in busy if not enough(c)]

    @staticmethod
    def step(client):
        moved = False
        try:
            if client.left:
                client.left = client.left[client.socket.send(client.left[:256 * 1024]):]
                moved = True
        except BlockingIOError:
            pass
        try:
            more = client.socket.recv(65536)
            client.got += more
            moved |= bool(more)
        except BlockingIOError:
            pass
        return moved

    def close(self):
        for client in self.clients:
            client.close()


def answered(got):
    """Whether GOT is an answer that is whole, or begins with an error: no answer to a value that was stored is as long."""
    return len(got) >= 48 if got.startswith(b"\x81") else got.endswith(b"\n")


class Together(unittest.TestCase):
    def start(self, *options):
        server = testlib.Server(*options)
        self.fixed = fill.fixed_bytes(server.rss())
        return server

    def check_memory(self, server):
        self.assertLess(server.rss(), 100 * MIB + fill.table_bytes(server) + self.fixed)

    def check_stored(self, server, keys):
        """Sets KEYS at the same time."""
        uploads = Uploads(server, [text(b"set %s 0 0 %d")(key) for key in keys])
        uploads.push(lambda c: c.got)
        self.assertEqual({c.got for c in uploads.clients}, {b"STORED\r\n"})
        uploads.close()

    def test_every_form(self):
        with self.start(*OPTIONS) as server:
            for number, (name, (request, is_stored, before)) in enumerate(FORMS.items()):
                keys = [b"%d-%d" % (number, i) for i in range(16)]
                for key in keys if before else []:
                    self.assertEqual(server.connect().ask(b"set %s 0 0 3\r\nold\r\n" % key), b"STORED\r\n")
                uploads = Uploads(server, [request(key) for key in keys])
                uploads.push(lambda c, is_stored=is_stored: is_stored(c.got) or answered(c.got))
                with self.subTest(form=name):
                    self.assertEqual([c.got[:60] for c in uploads.clients if not is_stored(c.got)], [])
                uploads.close()
            self.check_memory(server)

    def test_halves(self):
        """30 clients are in the middle of their values before one of them ends."""
        with self.start(*OPTIONS) as server:
            keys = [b"%d" % i for i in range(30)]
            uploads = Uploads(server, [text(b"set %s 0 0 %d")(key) for key in keys])
            uploads.push(lambda c: len(c.left) <= len(VALUE) // 2, quiet=0.2)
            self.check_memory(server)
            uploads.push(lambda c: c.got)
            self.assertEqual({c.got for c in uploads.clients}, {b"STORED\r\n"})
            values = [server.connect().get(key) for key in keys]
            self.assertIn(VALUE, values)
            self.assertLessEqual(set(values), {VALUE, None})
            uploads.close()

    def test_clients_that_stop(self):
        """They do not hold up the others for ever, wherever in their values they stop."""
        with self.start(*OPTIONS) as server:
            stopped = Uploads(server, [text(b"set %s 0 0 %d")(b"stopped%d" % i)[: -1000 - i * 100000] for i in range(30)])
            stopped.push(lambda c: not c.left, quiet=0.2)
            self.check_stored(server, [b"%d" % i for i in range(8)])
            self.check_memory(server)
            stopped.close()
            self.check_stored(server, [b"%d" % i for i in range(16)])

    @full_test
    def test_crowd_that_stops_at_once(self):
        with self.start(*OPTIONS) as server:
            for i in range(500):
                server.connect().send(b"set crowd%d 0 0 200000\r\nv" % i)
            self.check_stored(server, [b"%d" % i for i in range(8)])
            self.check_stored(server, [b"%d" % i for i in range(8)])
            self.check_memory(server)

    @full_test
    def test_who_waits_is_not_idle(self):
        """Those that are not read for longer than the idle timeout go on when there is memory."""
        with testlib.Server("-o", "idle_timeout=1", *OPTIONS) as server:
            stopped = Uploads(server, [text(b"set %s 0 0 %d")(b"stopped%d" % i)[:-1000] for i in range(16)])
            stopped.push(lambda c: not c.left, quiet=0.2)
            self.check_stored(server, [b"%d" % i for i in range(8)])
            stopped.close()

    def test_clients_of_a_cluster(self):
        with testlib.Cluster(3, OPTIONS) as cluster:
            cluster.wait_linked()
            self.check_stored(cluster, [b"%d" % i for i in range(16)])


if __name__ == "__main__":
    unittest.main()
