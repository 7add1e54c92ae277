"""t/slab/compressed_items.py: no client, replica, journal or backup can tell that an item is compressed."""

import os
import struct
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
import web  # noqa: E402
from resp import Resp, encode  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

TEXT = b"".join(b'{"id":%d,"name":"user%d"},' % (n * 7919 % 100003, n * n % 99991) for n in range(3000))
LONG_KEY = b"x" * 300
VALUES = [TEXT[:300], TEXT[:8193], TEXT[:65436], b"0" * 200 + b"7", b"1." + b"0" * 200]
ITEMS = {b"%s%d" % (key, n): value for key in (b"k", b"x" * 299) for n, value in enumerate(VALUES)} | {b"largest": TEXT[:65536]}
AT = 2 ** 41

MEMCACHED = [b"get k", b"get k none k", b"gat 100 k", b"touch k 100", b"incr k 5", b"decr k 1", b"delete k", b"add k 0 0 1\r\nv",
             b"replace k 0 0 1\r\nv", b"append k 0 0 1\r\nv", b"prepend k 0 0 1\r\nv", b"mg k v", b"mg k s", b"mg k s v f k h", b"mg k v T100",
             b"mg k s T100", b"mg k v u", b"mg k v N30", b"md k I", b"md k x", b"ma k v", b"ms k 1 MA\r\nv", b"ms k 1 I C1\r\nv"]
REDIS = ["GET K", "MGET K other K none", "STRLEN K", "GETRANGE K 100 -7", "SETRANGE K 150 abc", "APPEND K abc", "GETDEL K", "GETSET K v",
         "SET K v GET KEEPTTL", "GETEX K PERSIST", f"GETEX K PXAT {AT}", f"PEXPIREAT K {AT}", "INCR K", "INCRBYFLOAT K 0.5", "GETBIT K 1001",
         "SETBIT K 1000 1", "BITCOUNT K", "BITPOS K 1 100", "BITFIELD K GET u8 8 INCRBY u16 800 3 GET u16 800", "BITFIELD_RO K GET u8 8 GET i9 900",
         "BITOP XOR K K other", "RENAME K other", "COPY K other REPLACE", "MOVE K 1", "DUMP K", "TYPE K", "OBJECT ENCODING K", "HGET K f",
         "LPUSH K v", "KEYS [kx]*", "MSETNX K v none v", "MULTI;GET K;GET other;APPEND K v;EXEC"]


def start(*options):
    return testlib.Server("-t", "1", "-m", "64", *options)


def compress(server):
    with server.connect() as c:
        return int(c.ask(b"debugcompress\r\n").split()[1])


def fill(server):
    with Resp(server.port) as client:
        assert client.pipeline([("SET", *item) for item in ITEMS.items()]) == ["OK"] * len(ITEMS)


def has_items(server):
    with Resp(server.port) as client:
        return client.pipeline([("GET", key) for key in ITEMS]) == list(ITEMS.values())


def binary(server, opcode, extras=b"", value=b""):
    with server.connect() as c:
        c.send(struct.pack(">BBHB3xI12x", 0x80, opcode, 1, len(extras), len(extras) + 1 + len(value)) + extras + b"k" + value)
        head = c.exactly(24)
        return head[:16], c.exactly(struct.unpack(">I", head[8:12])[0])


def replies_are_the_same(_directory):
    with start("--http=127.0.0.1:0") as server, Resp(server.port) as client, server.connect() as old:
        def compare(key, value, ask, *arguments):
            seen = []
            for compresses in False, True:
                client.pipeline([("FLUSHALL",), ("SET", key, value), ("SET", "other", TEXT[500:1500])])
                assert not compresses or compress(server) == 2
                seen.append((ask(*arguments), old.ask(b"mg k s f v\r\nmn\r\n", b"MN\r\n"), client.call("MGET", key, "other")))
            assert seen[0] == seen[1], (len(key), len(value), str(arguments)[:99], str(seen[0])[:99], str(seen[1])[:99])

        http = web.ready_http_port(server)
        for value in VALUES:
            for request in MEMCACHED:
                compare(b"k", value, old.ask, request + b"\r\nmn\r\n", b"MN\r\n")
            for arguments in (0,), (0x0c,), (0x1d, bytes(4)), (0x1c, bytes(4)), (0x0e, b"", b"v"), (5, struct.pack(">QQI", 1, 0, 0)):
                compare(b"k", value, binary, server, *arguments)
            compare(b"k", value, lambda: web.ask(http, "/v1/cache/k")[-1])
            assert web.ask(http, "/v1/cache/k")[-1] == value
            for key in b"k", LONG_KEY:
                for line in REDIS:
                    compare(key, value, client.pipeline, [[key if word == "K" else word for word in part.split()] for part in line.split(";")])


def nobody_is_told(_directory):
    with start() as server, Resp(server.port, version=3) as client, server.connect() as old:
        fill(server)
        before = old.ask(b"gets k0\r\n", b"END\r\n")
        client.pipeline([("CONFIG", "SET", "notify-keyspace-events", "KEA"), ("PSUBSCRIBE", "*"), ("CLIENT", "TRACKING", "ON"),
                         ("GET", "k0"), ("WATCH", "k0", "k1")])
        assert compress(server) == len(ITEMS)
        assert client.pipeline([("MULTI",), ("PING",), ("EXEC",)]) == ["OK", "QUEUED", ["PONG"]]
        assert old.ask(b"gets k0\r\n", b"END\r\n") == before
        assert client.call("PUNSUBSCRIBE")[0] == b"punsubscribe"
        assert old.ask(b"cas k0 0 0 1 %s\r\nv\r\n" % before.split()[4]) == b"STORED\r\n"
        assert client.read() == [b"invalidate", [b"k0"]]


def unread_replies_are_bounded(_directory):
    """Each client asks for 64 MB."""
    with start() as server:
        fill(server)
        compress(server)
        before = server.rss()
        for request in b"get" + b" k2" * 1000 + b"\r\n", b"gat 0" + b" k2" * 1000 + b"\r\n", b"mg k2 v\r\n" * 1000, encode("GET", "k2") * 1000:
            with server.connect() as c:
                c.send(request)
                c.line()
                assert has_items(server)
                assert testlib.is_sanitized() or server.rss() - before < 32 << 20, (request[:20], server.rss() - before)
        with Resp(server.port) as client:  # this runs within the budget of transactions
            assert client.call("MGET", *["k1", "k2"] * 50) == VALUES[1:3] * 50


def plain_values_do_not_limit_mget(_directory):
    with start() as server, server.connect() as c:
        fill(server)
        compress(server)
        assert c.set(b"plain", TEXT[:65000]) == b"STORED\r\n"
        with server.connect() as reader:
            reader.send(encode("MGET", *["plain"] * 2400))
            assert reader.line() == b"*2400\r\n"
            element = b"$65000\r\n%s\r\n" % TEXT[:65000]
            assert all(reader.exactly(len(element)) == element for _ in range(2400))


def memory_file(directory):
    with start("-m", "16", "-e", f"{directory}/items") as server:
        fill(server)
        assert compress(server) == len(ITEMS)
        for _ in range(2):
            assert server.stop() == 0
            server.start()
            assert has_items(server) and compress(server) == 0


def ringctl(server, *arguments):
    run_ringctl("-t", "60000", *arguments, at=server.port, timeout=None)


def journal_and_backup(directory):
    with start(f"--data-dir={directory}/journal", "--sync=always") as server:
        fill(server)
        assert compress(server) == len(ITEMS)
        ringctl(server, "backup", f"{directory}/backup")
        before = server.stats("journal")["snapshots"]
        assert server.connect().ask(b"snapshot\r\n") == b"OK\r\n"
        testlib.wait_for(lambda: server.stats("journal")["snapshots"] != before, "a snapshot")
        server.restart()
        assert has_items(server)
        with Resp(server.port) as client:
            for at in AT, AT + 1:  # the second expiry is set in place, and logs the value
                assert compress(server) == len(ITEMS)
                assert client.pipeline([("PEXPIREAT", key, at) for key in ITEMS]) == [1] * len(ITEMS)
        server.restart()
        assert has_items(server)
    with start() as server:
        ringctl(server, "restore", f"{directory}/backup")
        assert has_items(server)


def replicas(_directory):
    """A node that restarts empty gets all items from the other's compressed ones."""
    with testlib.Cluster(2, ["-t", "1", "-m", "64", "--hash-tags", "--failover=off", "--peer-timeout=60000"]) as cluster:
        def wait_for_copies():
            testlib.wait_for(lambda: all(node.stats()["curr_items"] == str(len(ITEMS)) for node in cluster.nodes), "replicas")

        def tokens():
            with first.connect() as c:
                return [c.ask(b"mg k%d c\r\n" % n) for n in range(len(VALUES))]

        first, second = cluster.nodes
        cluster.wait_linked()
        with Resp(first.port) as client:
            testlib.wait_for(lambda: client.call("DEL", "k") == 0, "Redis writes")
        fill(first)
        wait_for_copies()
        before = tokens()
        assert compress(first) == compress(second) == len(ITEMS)
        assert has_items(first) and has_items(second)
        first.restart()
        wait_for_copies()
        testlib.wait_for(lambda: has_items(first) and tokens() == before, "the same values and CAS tokens")


def cached_copies(directory):
    with testlib.Cluster(3, ["-t", "1", "-m", "64", "--peer-timeout=60000"]) as cluster:
        def is_cached():
            assert [near.get(b"k%d" % n) for n in range(len(VALUES))] == VALUES
            return sidecar.stats("near")["items"] == str(len(VALUES))

        cluster.wait_linked()
        with cluster.connect() as far:
            testlib.wait_for(lambda: all(far.set(b"k%d" % n, value) == b"STORED\r\n" for n, value in enumerate(VALUES)), "writes")
        assert sum(map(compress, cluster.nodes)) >= len(VALUES)
        with open(os.open(f"{directory}/secret", os.O_CREAT | os.O_WRONLY, 0o600), "w", encoding="ascii") as secret:
            secret.write(testlib.run("-S", cluster.secret.name, "sidecar-secret", program=testlib.ringctl_path())[1])
        with start("--sidecar", "--join=" + cluster.list[0].split("=")[1], f"--secret={directory}/secret") as sidecar, sidecar.connect() as near:
            testlib.wait_for(lambda: all(near.ask(b"mg k%d\r\n" % n) == b"HD\r\n" for n in range(len(VALUES))), "the sidecar's links")
            for _ in range(2):
                testlib.wait_for(is_cached, "cached copies")


def main():
    arguments = testlib.arguments_of(__doc__)
    with start() as server, server.connect() as c:
        if c.ask(b"debugcompress\r\n") == b"ERROR\r\n":
            testlib.skip("the server was built without --enable-debug-commands")
    for story in (replies_are_the_same, nobody_is_told, unread_replies_are_bounded, plain_values_do_not_limit_mget, memory_file,
                  journal_and_backup, replicas, cached_copies):
        if testlib.is_selected(story, arguments):
            with tempfile.TemporaryDirectory() as directory:
                os.chmod(directory, 0o777)
                story(directory)


main()
