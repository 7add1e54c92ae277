#!/usr/bin/python3
"""Clients that keep 32 bits of a CAS token, with or without a sign, change items of a cluster as the others do."""

import os
import re
import struct
import sys
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402

KEYS = [b"key%d" % n for n in range(12)]  # of all nodes
MASK = (1 << 32) - 1


def unsigned(token):
    return token & MASK


def signed(token):
    """What a negative int becomes where it is made 64 bits wide again."""
    short = token & MASK
    return short | MASK << 32 if short >> 31 else short


def token_of(c, key):
    return int(re.match(rb"VALUE \S+ 0 \d+ (\d+)\r\n", c.ask(b"gets %s\r\n" % key, b"END\r\n")).group(1))


def binary(c, opcode, key, cas, extras=b"", value=b""):
    """The status of a request with a token."""
    size = len(extras) + len(key) + len(value)
    c.send(struct.pack(">BBHBBHIIQ", 0x80, opcode, len(key), len(extras), 0, 0, size, 0, cas) + extras + key + value)
    head = c.exactly(24)
    c.exactly(struct.unpack(">I", head[8:12])[0])
    return struct.unpack(">H", head[6:8])[0]


class ShortTokens(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = testlib.Cluster(3, ["-m", "64", "-t", "1", "--replicas=2"])

    @classmethod
    def tearDownClass(cls):
        cls.cluster.stop()

    def each(self):
        """A client, a key that holds 5, and how the client keeps its token."""
        with self.cluster.connect() as c:
            for key in KEYS:
                for keep in (unsigned, signed):
                    self.assertEqual(c.set(key, b"5"), b"STORED\r\n")
                    self.assertGreater(token_of(c, key), MASK)
                    yield c, key, keep

    def test_text(self):
        for c, key, keep in self.each():
            token = keep(token_of(c, key))
            self.assertEqual(c.ask(b"cas %s 0 0 1 %d\r\n6\r\n" % (key, token)), b"STORED\r\n")
            self.assertEqual(c.ask(b"cas %s 0 0 1 %d\r\n7\r\n" % (key, token)), b"EXISTS\r\n")
            self.assertEqual(c.ask(b"cas %s 0 0 3 %d\r\nlen\r\n" % (key, token ^ 1 << 20)), b"EXISTS\r\n")
            self.assertEqual(c.ask(b"cas %s 0 0 3 %d\r\nlen\r\n" % (key, keep(token_of(c, key)))), b"STORED\r\n")
            self.assertEqual(c.get(key), b"len")

    def test_meta(self):
        for c, key, keep in self.each():
            for line in (b"ms %s 1 C%d\r\n6\r\n", b"ms %s 1 C%d I\r\n6\r\n", b"ms %s 1 MA C%d\r\n6\r\n", b"ma %s C%d\r\n", b"md %s C%d\r\n"):
                token = keep(token_of(c, key))
                self.assertEqual(c.ask(line % (key, token ^ 1 << 20)), b"EX\r\n" if b" I" not in line else b"HD\r\n", line)
                token = keep(token_of(c, key))
                self.assertEqual(c.ask(line % (key, token)), b"HD\r\n", line)
                self.assertNotIn(b" X", c.ask(b"mg %s k\r\n" % key), "stored as stale")

    def test_binary(self):
        number = struct.pack(">QQI", 1, 0, 0)
        for c, key, keep in self.each():
            with self.cluster.connect() as b:
                for opcode, extras, value in ((0x01, b"\0" * 8, b"6"), (0x03, b"\0" * 8, b"7"), (0x05, number, b""), (0x0E, b"", b"0"),
                                              (0x04, b"", b"")):
                    token = keep(token_of(c, key))
                    self.assertEqual(binary(b, opcode, key, token ^ 1 << 20, extras, value), 2, opcode)
                    self.assertEqual(binary(b, opcode, key, token, extras, value), 0, opcode)


class OneNode(unittest.TestCase):
    def test_tokens_are_exact(self):
        """Those that a client has chosen may be long there."""
        with testlib.Server("-m", "64") as server:
            c = server.connect()
            self.assertEqual(c.ask(b"ms a 1 E%d\r\n1\r\n" % (5 << 32 | 7)), b"HD\r\n")
            self.assertEqual(c.ask(b"ms a 1 C7\r\n2\r\n"), b"EX\r\n")
            self.assertEqual(c.ask(b"ms a 1 C%d\r\n2\r\n" % (5 << 32 | 7)), b"HD\r\n")


if __name__ == "__main__":
    unittest.main()
