#!/usr/bin/python3
"""Clients whose kernel holds back a request until the one before is acknowledged (Nagle), as PHP's with the binary protocol: what needs
no answer is acknowledged at once."""

import os
import socket
import struct
import sys
import time
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
import timing  # noqa: E402

ROUNDS = 20
DELAYED = 0.03  # seconds; the kernel delays an acknowledgement for 40 ms


def packet(opcode, key=b"", extras=b"", value=b""):
    size = len(key) + len(extras) + len(value)
    return struct.pack(">BBHBBHIIQ", 0x80, opcode, len(key), len(extras), 0, 0, size, 0, 0) + extras + key + value


NOOP = packet(0x0A)
# What is sent in two writes, and how the answer ends.
FORMS = {
    "getq": (packet(0x09, b"none"), NOOP, b"\0" * 16),
    "getkq": (packet(0x0D, b"none"), NOOP, b"\0" * 16),
    "setq": (packet(0x11, b"k", b"\0" * 8, b"v"), NOOP, b"\0" * 16),
    "mg q": (b"mg none v q\r\n", b"mn\r\n", b"MN\r\n"),
    "noreply": (b"set k 0 0 1 noreply\r\n1\r\n", b"get none\r\n", b"END\r\n"),
    "head and value": (b"set k 0 0 1\r\n", b"1\r\n", b"STORED\r\n"),
}


class Silent(unittest.TestCase):
    def seconds(self, server, first, second, end):
        """The median of some rounds: on a busy machine one or the other is slow."""
        times = []
        with server.connect() as c:
            c.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 0)
            for _ in range(ROUNDS):
                begun = time.monotonic()
                c.send(first)
                c.send(second)
                c.until(end)
                times.append(time.monotonic() - begun)
        return sorted(times)[ROUNDS // 2]

    def check(self, server):
        for name, form in FORMS.items():
            with self.subTest(form=name):
                took = self.seconds(server, *form)
                timing.check(took < DELAYED, "%s took %.3f s" % (name, took))

    def test_one_node(self):
        with testlib.Server("-m", "64") as server:
            self.check(server)

    def test_cluster(self):
        """Also where another node had to be asked."""
        with testlib.Cluster(3, ["-m", "64"]) as cluster:
            for node in cluster.nodes:
                self.check(node)


if __name__ == "__main__":
    timing.run(unittest.main)
