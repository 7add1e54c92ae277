"""t/upgrade/redis_items.py: Redis data of every type, for the tests with releases from 0.3.0 on."""

import contextlib
import itertools

from ledger_client import Load
from resp import Error, Resp

EXPIRES_MS = 2145916800123  # in January 2038
DATABASES = (0, 3)
SIZES = (3, 600)  # a small structure is stored flat, and a large one as a tree


def flat(pairs):
    return list(itertools.chain.from_iterable(pairs))


def cases():
    """Yields a write, a read, and the reply to the read."""
    for key in (b"string", b"", b"with space\r\n", b"long" * 100):
        yield ("SET", key, b"of " + key), ("GET", key), b"of " + key
    yield ("PEXPIREAT", "string", EXPIRES_MS), ("EXISTS", "string"), 1
    for size in SIZES:
        members = [b"member %030d" % n for n in range(size)]
        numbers = [b"%d" % n for n in range(size)]
        hash_, list_, set_, zset, stream = ("%s:%d" % (kind, size) for kind in ("hash", "list", "set", "zset", "stream"))
        yield ("HSET", hash_, *flat(zip(members, numbers))), ("HMGET", hash_, *members), numbers
        yield ("RPUSH", list_, "popped", *members), ("LLEN", list_), size
        yield ("LPOP", list_), ("LRANGE", list_, 0, -1), members
        yield ("SADD", set_, *members), ("SMISMEMBER", set_, *members), [1] * size
        yield ("ZADD", zset, *flat(zip(numbers, members))), ("ZRANGE", zset, 0, -1, "WITHSCORES"), flat(zip(members, numbers))
        yield ("XADD", stream, "1-1", *flat(zip(members, numbers))), ("XRANGE", stream, "-", "+"), [[b"1-1", flat(zip(members, numbers))]]
        yield ("XGROUP", "CREATE", stream, "group", 0), ("XLEN", stream), 1
        yield ("XREADGROUP", "GROUP", "group", "reader", "STREAMS", stream, ">"), ("XPENDING", stream, "group"), [1, b"1-1", b"1-1", [[b"reader", b"1"]]]


def store(server, replicas=0):
    with Resp(server.port) as client:
        for database in DATABASES:
            replies = client.pipeline([("SELECT", database), *(write for write, _, _ in cases())])
            assert not any(isinstance(reply, Error) for reply in replies), replies
        assert not replicas or client.call("WAIT", replicas, 30000) == replicas


def check(server):
    with Resp(server.port) as client:
        for database in DATABASES:
            assert client.call("SELECT", database) == "OK"
            for _, read, expected in cases():
                reply = client.call(*read)
                assert reply == expected, "database %d: %s returns %.200r" % (database, read[:2], reply)
            # A replica's expiry is later by the time that the item spent in transit.
            shift = client.call("PEXPIRETIME", "string") - EXPIRES_MS
            assert abs(shift) < 2000, "the expiry has moved by %d ms" % shift


class Edits(Load):
    """Adds random numbers to structures through NODE, until finish(). Appends those to CONFIRMED that a replica has."""

    KEYS = 8  # of each type

    def __init__(self, node, seed, confirmed):
        self.confirmed = confirmed
        super().__init__(node, seed)

    @classmethod
    def cases(cls, n):
        hash_, set_, zset = ("edited %s:%d" % (kind, n % cls.KEYS) for kind in ("hash", "set", "zset"))
        yield ("HSET", hash_, n, n), ("HGET", hash_, n), b"%d" % n
        yield ("SADD", set_, n), ("SISMEMBER", set_, n), 1
        yield ("ZADD", zset, n, n), ("ZSCORE", zset, n), b"%d" % n

    def step(self):
        n = self.chance.getrandbits(40)
        with contextlib.suppress(ConnectionError, EOFError), Resp(self.client.port) as client:
            if set(client.pipeline([*(write for write, _, _ in self.cases(n)), ("WAIT", 1, 200)])) == {1}:
                self.confirmed.append(n)

    @classmethod
    def check(cls, node, confirmed):
        _, reads, expected = zip(*flat(map(cls.cases, confirmed)))
        with Resp(node.port) as client:
            lost = [(read, reply) for read, reply, wanted in zip(reads, client.pipeline(reads), expected) if reply != wanted]
        assert not lost, "%d of %d confirmed edits are lost, such as %s" % (len(lost), len(reads), lost[:3])
