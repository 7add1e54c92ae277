"""t/ringctl/backups.py: what the tests of backup and restore share."""

import collections
import os
import struct
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from ringctl_runner import ringctl_command, run_ringctl  # noqa: E402

Item = collections.namedtuple("Item", "key value flags expiry tagged", defaults=(0, 0, False))
PUT, PIECE, END = 1, 2, 8


def command(port, *arguments):
    return ringctl_command("-t", "600000", *arguments, at=port)


def ringctl(port, *arguments, status=0, **options):
    """Returns standard output as bytes, and standard error as text."""
    done = run_ringctl("-t", "600000", *arguments, at=port, status=status, timeout=3 * testlib.PATIENCE, **options)
    return done.raw_stdout, done.stderr


def records_of(backup):
    """Reads a backup as doc/dev/formats.md describes it, without the checksums."""
    assert backup[:8] == b"RINGLOG\n"
    at = 80
    while at < len(backup):
        magic, size, position = struct.unpack_from("<4sIQ", backup, at)
        assert (magic, position) == (b"RCbk", at)
        at, end = at + 72, at + 72 + size
        while at < end:
            length, kind, key_length, marks, expiry, flags = struct.unpack_from("<IBxBB8xII", backup, at)
            key = at + 24 + (8 if marks & 32 else 0)
            yield kind & 15, Item(backup[key:key + key_length], backup[key + key_length:at + length], flags, expiry, bool(marks & 4))
            at += (length + 3) & ~3


def items_of(backup):
    """The items in the order of their keys. A key that is saved twice is listed twice."""
    items, pieces = [], b""
    *records, (kind, end) = records_of(backup)
    assert kind == END
    for kind, item in records:
        pieces += item.value
        if kind == PUT:
            items.append(item._replace(value=pieces))
            pieces = b""
    assert struct.unpack("<QQ", end.value) == (len(items), sum(len(item.key) + len(item.value) for item in items))
    return sorted(items)


def numbered(count, size):
    return sorted(Item(b"item:%d" % n, (b"%d," % n).ljust(size, b"v"), n) for n in range(count))


def fill(c, items):
    """Stores ITEMS, which have text keys, through the connection C."""
    for first in range(0, len(items), 500):
        batch = items[first:first + 500]
        c.send(b"".join(b"set %s %d %d %d\r\n%s\r\n" % (i.key, i.flags, i.expiry, len(i.value), i.value) for i in batch))
        for item, reply in [(item, c.line()) for item in batch]:
            if reply != b"STORED\r\n":
                testlib.wait_for_reply(lambda: c.set(item.key, item.value, item.flags, item.expiry), b"STORED\r\n", "a set")


def assert_same(found, expected):
    keys, wanted = collections.Counter(item.key for item in found), collections.Counter(item.key for item in expected)
    assert keys == wanted, "missing: %s; in excess: %s" % (list(wanted - keys)[:10], list(keys - wanted)[:10])
    assert found == expected, "these differ: %s" % [a.key for a, b in zip(found, expected) if a != b][:10]
