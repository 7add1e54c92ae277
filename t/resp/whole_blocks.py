#!/usr/bin/python3
"""A MULTI block is whole, and what has run of a pipeline is a prefix, whether or not its client reads."""

import contextlib
import itertools
import pathlib
import socket
import struct
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "lib"))
import preload
import restartable
import testlib
import voting
from disks import Disk
from forms import full_story, sized
from journaled import DATA_DIR
from resp import Resp, encode

BLOCKS = 60
TAGS = ["{%d}" % n for n in range(12)]
SMALL, LARGE = 50_000, 300_000  # a primary skips the blocks behind a large reply
NAMES = itertools.count()
SCRIPT = "redis.call('SET', KEYS[1], 1) return redis.call('GET', KEYS[2])"


def channel_of(key):
    """Each pipeline has its own."""
    return key.split(":")[1]


# Each of these returns the commands that set KEY. Some read VALUE, and some publish KEY.

def publishes(key, _):
    return [("MULTI",), ("SET", key, 1), ("PUBLISH", channel_of(key), key), ("EXEC",)]


def reads(key, value):
    return [("MULTI",), ("SET", key, 1), ("GET", value), ("EXEC",)]


def reads_and_publishes(key, value):
    return [("MULTI",), ("SET", key, 1), ("GET", value), ("SPUBLISH", channel_of(key), key), ("EXEC",)]


def publishes_first(key, value):
    """DBSIZE divides the block, and KEYS has a reply that is made in pieces."""
    return [("MULTI",), ("PUBLISH", channel_of(key), key), ("GET", value), ("DBSIZE",), ("KEYS", "*value*"), ("SET", key, 1), ("EXEC",)]


def publishes_between(key, value):
    return [("MULTI",), ("GET", value), ("PUBLISH", channel_of(key), key), ("SET", key, 1), ("EXEC",), ("PING",)]


def scripted(key, value):
    return [("EVAL", SCRIPT, 2, key, value)]


def overtakes(key, value):
    """The writes wait for the reply to the read. Those for other primaries pass them."""
    return [("GET", value), ("PERSIST", value), ("SET", key, 1)]


# The ways in which a client leaves.

def closes(client, _):
    client.close()


def resets(client, _):
    client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    client.close()


def half_closes(client, _):
    socket.socket.shutdown(client.socket, socket.SHUT_WR)
    client.close()


def is_killed(client, observer):
    assert observer.call("CLIENT", "KILL", "ID", client.id) == 1


def times_out(client, observer):
    assert observer.call("CONFIG", "SET", "timeout", 1) == "OK"
    testlib.wait_for(lambda: not is_connected(client, observer), "the idle timeout")
    assert observer.call("CONFIG", "SET", "timeout", 0) == "OK"


def is_connected(client, observer):
    return observer.call("CLIENT", "LIST", "ID", client.id) != b""


class Pipeline:
    """Sends its blocks, and reads no reply."""

    def __init__(self, stack, port, block, size, tags=TAGS):
        self.observer, self.client = (stack.enter_context(Resp(port)) for _ in range(2))
        self.subscriber = stack.enter_context(Resp(port))
        self.client.id = self.client.call("CLIENT", "ID")
        name = next(NAMES)
        self.subscriber.pipeline([("SUBSCRIBE", name), ("SSUBSCRIBE", name)])
        self.keys = ["%s:%d:%d" % (tags[n % len(tags)], name, n) for n in range(BLOCKS)]
        self.commands = [words for n, key in enumerate(self.keys) for words in block(key, "%svalue%d" % (tags[n % len(tags)], size))]
        self.publishes = any("PUBLISH" in words[0] for words in self.commands)
        self.messages, self.state = [], None
        self.client.socket.sendall(b"".join(encode(*words) for words in self.commands))

    def look(self):
        ran = [key for key, value in zip(self.keys, self.observer.call("MGET", *self.keys)) if value]
        self.subscriber.send("PING")
        while (message := self.subscriber.read())[0] != b"pong":
            self.messages.append(message[2].decode())
        self.state = ran, list(self.messages)
        return self.state

    def is_whole(self):
        ran, messages = self.look()
        return ran == self.keys[:len(ran)] and messages == (ran if self.publishes else [])

    def rests_whole(self):
        before = self.look()
        time.sleep(0.03)
        return self.is_whole() and self.state == before

    def check(self, condition, what):
        try:
            testlib.wait_for(condition, what)
        except BaseException:
            print(self.commands[:8], self.state)
            raise

    def leave(self, way):
        way(self.client, self.observer)
        self.check(lambda: not is_connected(self.client, self.observer) and self.rests_whole(), "whole blocks after it " + way.__name__)

    def stall(self):
        self.check(lambda: self.rests_whole() and self.state[0], "whole blocks of a client that does not read")


def store_values(port, sizes, tags):
    with Resp(port) as c:
        assert set(c.pipeline([("SET", "%svalue%d" % (tag, size), "x" * size) for tag in set(tags) for size in sizes])) == {"OK"}


def check(port, blocks, sizes=(SMALL, LARGE), tags=TAGS):
    store_values(port, sizes, tags)
    ways = itertools.cycle([closes, resets, is_killed, half_closes])
    for block, size in itertools.product(blocks, sizes):
        for _ in range(sized(4, 40)):
            with contextlib.ExitStack() as stack:
                Pipeline(stack, port, block, size, tags).leave(next(ways))
        for _ in range(sized(1, 5)):
            with contextlib.ExitStack() as stack:
                pipeline = Pipeline(stack, port, block, size, tags)
                pipeline.stall()
                pipeline.leave(next(ways))
    with contextlib.ExitStack() as stack:
        pipeline = Pipeline(stack, port, blocks[-1], sizes[-1], tags)
        pipeline.stall()
        replies = [pipeline.client.read() for _ in pipeline.commands]
        assert sum(b"x" * sizes[-1] in (reply if isinstance(reply, list) else [reply]) for reply in replies) == BLOCKS
        assert pipeline.is_whole() and pipeline.state[0] == pipeline.keys


@contextlib.contextmanager
def durable_server(*options):
    with tempfile.TemporaryDirectory() as directory:
        with testlib.ringcached(["--profile=redis", "--durable", "-m", "256", "--data-dir=" + directory, *options]) as server:
            yield server


def one_durable_server():
    with durable_server() as server:
        check(server.port, [publishes, publishes_between, reads_and_publishes])


def one_server():
    with testlib.ringcached(["--profile=redis", "-m", "256", "--io=event"]) as server:
        check(server.port, [publishes_first, reads_and_publishes], [LARGE])


def three_durable_primaries():
    with restartable.Nodes(3, ["--durable", "--hash-tags", "--scripts", "-m", "256", DATA_DIR]) as cluster:
        near, first, second = (tag_of(cluster, node) for node in cluster.nodes)
        check(cluster.nodes[0].port, [scripted, reads], tags=[first] * 8 + [near, second])
        check(cluster.nodes[1].port, [reads_and_publishes], [SMALL])


def tag_of(cluster, primary):
    return next(tag for tag in map("{%d}".__mod__, range(100)) if cluster.keys_of(primary, among=[tag.encode()]))


@full_story
def three_primaries():
    with restartable.Nodes(3, ["--hash-tags", "--scripts", "-m", "256"]) as cluster:
        near, first, _ = (tag_of(cluster, node) for node in cluster.nodes)
        check(cluster.nodes[0].port, [overtakes], [SMALL], [first, near])
        check(cluster.nodes[0].port, [scripted, publishes_first], [LARGE], [first] * 8 + [near])


def a_reply_that_exceeds_the_budget(way):
    """The message follows 200 MB of replies, and the budget has no room for a copy of them."""
    def block(key, value):
        return [("MULTI",), ("SET", key, 1), *[("GET", value)] * 20, ("PUBLISH", channel_of(key), key), ("EXEC",)]

    with durable_server("-I", "16m") as server, contextlib.ExitStack() as stack:
        store_values(server.port, [10_000_000], TAGS[:1])
        pipeline = Pipeline(stack, server.port, block, 10_000_000, TAGS[:1])
        pipeline.check(lambda: pipeline.look()[0], "the first block")
        pipeline.leave(way)
        assert len(pipeline.messages) == 1


def a_subscriber_exceeds_its_buffer():
    """It is closed while its block waits for the disk."""
    with tempfile.TemporaryDirectory() as directory, contextlib.ExitStack() as stack:
        disk = Disk(directory + "/data")
        server = stack.enter_context(testlib.ringcached(["--profile=redis", "--durable", "--subscriber-buffer=1m", disk.option]))
        client, observer, subscriber = (stack.enter_context(Resp(server.port, version=3)) for _ in range(3))
        assert [client.call("SUBSCRIBE", "flood")[2], subscriber.call("SUBSCRIBE", "done")[2]] == [1, 1]
        with disk.hanging():
            client.socket.sendall(b"".join(encode(*words) for words in publishes("key:done", None)))
            testlib.wait_for(lambda: observer.call("EXISTS", "key:done"), "the write")
            for _ in range(10):
                observer.call("PUBLISH", "flood", "x" * LARGE)
            assert client.file.read() in (b"", b"+OK\r\n", b"+OK\r\n+QUEUED\r\n+QUEUED\r\n")
            assert subscriber.call("PING") == "PONG", "a message has come before the sync of its write"
        assert subscriber.read() == [b"message", b"done", b"key:done"]


def a_flush_divides_a_block():
    with durable_server() as server, Resp(server.port) as observer:
        for n, way in enumerate([closes, resets] * 3):
            store_values(server.port, [LARGE], TAGS[:1])
            with Resp(server.port) as client:
                block = [("MULTI",), *[("GET", "{0}value%d" % LARGE)] * 30, ("FLUSHDB",), ("SET", "after", n), ("EXEC",)]
                client.socket.sendall(b"".join(encode(*words) for words in block))
                while client.file.readline() != b"*32\r\n":
                    pass
                way(client, observer)
            testlib.wait_for(lambda n=n: observer.call("GET", "after") == b"%d" % n, "the end of the block")
            assert observer.call("DBSIZE") == 1


@full_story
def the_server_closes_a_client():
    def is_a_hoarder(*_):
        pass

    for way in is_a_hoarder, times_out, is_killed:
        a_reply_that_exceeds_the_budget(way)


@full_story
def a_stop_finishes_a_block():
    with tempfile.TemporaryDirectory() as directory:
        options = ["--profile=redis", "--durable", "-m", "256", "-I", "16m", "--data-dir=" + directory]
        block = [("MULTI",), ("SET", "before", 1), *[("GET", "{0}value10000000")] * 20, ("DBSIZE",), ("SET", "after", 1), ("EXEC",)]
        with contextlib.ExitStack() as stack, testlib.ringcached(options) as server, Resp(server.port) as observer:
            store_values(server.port, [10_000_000], TAGS[:1])
            stack.enter_context(Resp(server.port)).socket.sendall(b"".join(encode(*words) for words in block))
            testlib.wait_for(lambda: observer.call("EXISTS", "before"), "the first write")
        with testlib.ringcached(options) as server, Resp(server.port) as observer:
            assert observer.call("EXISTS", "before", "after") == 2


if __name__ == "__main__":
    with preload.library("failing_disk"):
        voting.run([one_durable_server, one_server, three_durable_primaries, three_primaries,
                    a_subscriber_exceeds_its_buffer, a_flush_divides_a_block, the_server_closes_a_client, a_stop_finishes_a_block], __doc__)
