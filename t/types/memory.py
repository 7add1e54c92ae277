#!/usr/bin/python3
"""A few cells of bench/memory take at most 1.2 times the memory that Valkey 9.1 takes, and keep their elements as they were sent.

    memory.py [--only NAME]
"""

import contextlib
import sys
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(SOURCE / "t" / "lib"), str(SOURCE / "bench")]

import sweep
import testlib
from resp import Resp
from sweep import Cell

DATA = 1 << 17  # in each cell. The first few keys of a size borrow larger chunks, which spares their class a page.
sweep.add_size(92)
# Valkey's bytes for each key.
PEER = {
    Cell("hash", "8 B", 10): 281,
    Cell("hash", "8 B", 500): 12341,
    Cell("hash", "64 B", 500): 41000,
    Cell("hash", "counters", 500): 7219,
    Cell("hash", "id to id", 128): 1590,
    Cell("hash", "id to id", 500): 6194,
    Cell("set", "small integers", 500): 1077,
    Cell("set", "7-digit ids", 128): 697,
    Cell("set", "9-digit ids", 500): 2100,
    Cell("set", "timestamps", 500): 4148,
    Cell("set", "64 B", 128): 10289,
    Cell("set", "92 B", 270, "single"): 30600,
    Cell("list", "8 B", 500): 5175,
    Cell("list", "counters", 10000): 20680,
    Cell("list", "7-digit ids", 10000, "steady"): 53640,
    Cell("list", "counters", 3000): 6193,
    Cell("list", "9-digit ids", 128): 949,
    Cell("zset", "64 B", 128): 10293,
    Cell("zset", "ids by counter", 128): 1076,
    Cell("stream", "readings", 500): 14776,
}
ODD = [b"007", b"-0", b"+1", b"00", b"-", b"", b"1 ", b"1.0", b"0", b"-1", b"9223372036854775807", b"9223372036854775808",
       b"-9223372036854775808", b"-9223372036854775809"]


def cells_stay_small(server, _):
    above = {}
    for n, (cell, peer) in enumerate(PEER.items()):
        keys = DATA // peer
        before = sweep.chunk_bytes(server.stats("slabs"))
        sweep.fill(server.port, cell.requests(range(n * DATA, n * DATA + keys)))
        own = (sweep.chunk_bytes(server.stats("slabs")) - before) / keys + sweep.INDEX_BYTES
        assert own > cell.count, f"{cell} was not measured"
        above |= {str(cell): round(own / peer, 2)} if own > 1.2 * peer else {}
    assert not above, above


def numbers_come_back_as_they_were_sent(server, _):
    """In a packed structure, and in a small tree."""
    with Resp(server.port) as c:
        for count in (60, 450):
            words = [b"%d" % (n * 7654321987 + 10**12) for n in range(count)] + ODD
            pairs = [word for pair in zip(words, reversed(words)) for word in pair]
            c.call("DEL", "hash", "set", "list", "stream")
            for part in (slice(0, count), slice(count, None)):
                c.pipeline([("SADD", "set", *words[part]), ("RPUSH", "list", *words[part])])
            c.pipeline([("HSET", "hash", *pairs[n:n + 2]) for n in range(0, len(pairs), 2)])
            c.pipeline([("XADD", "stream", f"1-{n}", "number", word) for n, word in enumerate(words)])
            assert c.call("HGETALL", "hash") == pairs
            assert sorted(c.call("SMEMBERS", "set")) == sorted(words)
            assert c.call("SMISMEMBER", "set", "7", "1", "007") == [0, 0, 1]
            assert c.call("LRANGE", "list", 0, -1) == words
            assert [fields[1] for _, fields in c.call("XRANGE", "stream", "-", "+")] == words


def a_hash_of_long_values_keeps_its_order(server, chance):
    fields = [b"field:%d" % n for n in range(500)]
    with Resp(server.port) as c:
        c.pipeline([("HSET", "long", field, b"v" * 100) for field in fields])
        gone = chance.sample(fields, 250)
        assert c.call("HDEL", "long", *gone) == len(gone)
        assert c.call("HKEYS", "long") == [field for field in fields if field not in gone]


def lists_find_their_integers(server, _):
    """With one width, in the dense form, and in leaves."""
    with Resp(server.port) as c:
        for count, step in ((400, 70), (3000, 9), (9000, 9), (9000, 7654321)):
            words = [b"%d" % (n * step - 5000) for n in range(count)]
            c.pipeline([("DEL", "numbers"), ("RPUSH", "numbers", *words)])
            places = range(0, count, count // 50)
            assert c.pipeline([("LPOS", "numbers", words[n]) for n in places]) == list(places)
            assert c.pipeline([("LPOS", "numbers", word) for word in (b"-4999", b"-05000", b"")]) == [None] * 3


@contextlib.contextmanager
def fresh(_):
    with testlib.Server("-m", "1024", "-t", "1").wait_ready() as server:
        yield server


if __name__ == "__main__":
    testlib.tell([cells_stay_small, numbers_come_back_as_they_were_sent, a_hash_of_long_values_keeps_its_order, lists_find_their_integers],
                 testlib.arguments_of(__doc__), fresh)
