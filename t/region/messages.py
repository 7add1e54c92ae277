"""t/region/messages.py: the messages between regions, as doc/dev/formats.md specifies them."""

import collections
import ctypes
import functools
import struct

GREETING, RECORDS, PROGRESS, GAP, COPIED, PONG, SUBSCRIBE, COPY, PING = range(1, 10)
DELETE, FLUSH, WRITE, TOUCH, COPIED_ITEM = range(1, 6)
DELETES, VALUES = 1, 2
RING, NONE = 1 << 32, (1 << 64) - 1
SECOND, SKEW = 10**9, 250 * 10**6

Message = collections.namedtuple("Message", "type number value body")
Record = collections.namedtuple("Record", "kind key time body")
Greeting = collections.namedtuple("Greeting", "region name node cluster epoch kind prefix share follow members steps")


@functools.cache
def zstd():
    return ctypes.CDLL("libzstd.so.1")


def compress(data):
    out = ctypes.create_string_buffer(len(data) + 1024)
    size = zstd().ZSTD_compress(out, ctypes.c_size_t(len(out)), data, ctypes.c_size_t(len(data)), 1)
    return out.raw[:size]


def decompress(data, size):
    out = ctypes.create_string_buffer(size)
    assert zstd().ZSTD_decompress(out, ctypes.c_size_t(size), data, ctypes.c_size_t(len(data))) == size
    return out.raw


def fields(*values):
    """Numbers and texts."""
    return b"".join(struct.pack("<Q", value) if isinstance(value, int) else struct.pack("<I", len(value)) + value for value in values)


class Reader:
    def __init__(self, data):
        self.data, self.at = data, 0

    def __bool__(self):
        return self.at < len(self.data)

    def take(self, size):
        self.at += size
        assert self.at <= len(self.data)
        return self.data[self.at - size:self.at]

    def number(self, size=8):
        return int.from_bytes(self.take(size), "little")

    def text(self):
        return self.take(self.number(4))

    def steps(self):
        return list(struct.iter_unpack("<QQ", self.take(len(self.data) - self.at)))


def message(kind, number=0, value=0, body=b""):
    return bytes([kind]) + fields(number, value, body)


def receive(connection):
    kind, number, value, size = struct.unpack("<BQQI", connection.exactly(21))
    return Message(kind, number, value, connection.exactly(size))


def record(kind, key, time, body=b""):
    return bytes([kind, 4 if body else 0, len(key)]) + fields(time) + key + (fields(body) if body else b"")


def records_of(m):
    rest, found = Reader(decompress(m.body, m.value) if m.value else m.body), []
    while rest:
        kind, form, size = rest.take(3)
        time = rest.number()
        rest.take(8 * bin(form & 3).count("1"))
        found.append(Record(kind, rest.take(size), time, rest.text() if form & 4 else b""))
    return found


def greeting(region, prefix, node=1, cluster=1, epoch=0, kind=0, share=DELETES, follow=(), members=(), steps=((RING, 0),)):
    """MEMBERS are triples of id, host and port."""
    return fields(region, b"", node, cluster, epoch, kind, prefix, share, len(follow), *follow,
                  b"".join(fields(*member) for member in members), *(number for step in steps for number in step))


def greeting_of(m):
    rest = Reader(m.body)
    head = [rest.text(), rest.text(), *(rest.number() for _ in range(4)), rest.text(), rest.number()]
    follow = [rest.text() for _ in range(rest.number())]
    listed, members = Reader(rest.text()), []
    while listed:
        members.append((listed.number(), listed.text(), listed.number()))
    return Greeting(*head, follow, members, rest.steps())


def subscription(steps, redelete=0, kind=0):
    return fields(kind, redelete, *(number for step in steps for number in step))


def subscription_of(m):
    """The steps and `redelete`."""
    rest = Reader(m.body)
    _, redelete = rest.number(), rest.number()
    return rest.steps(), redelete
