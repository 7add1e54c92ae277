#!/usr/bin/python3
"""Hashes, sets, lists, sorted sets and streams come through DUMP and RESTORE, backups, imports and the journal.

    objects.py --members 1000000 [--reference PROGRAM]
"""

import contextlib
import json
import os
import shutil
import signal
import struct
import subprocess
import sys
import tempfile

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", name) for name in ("lib", "resp", "ringctl")]
import testlib
from backups import command, ringctl
from diff import Reference
from forms import full_story, sized
from resp import Error, Resp

OPTIONS = ["-t", "2", "-m", "1024"]
EXPIRY = 2100000000123
NUMBERS = [sign * (2 ** bits + step) for bits in (2, 7, 12, 15, 23, 31, 62) for step in (-1, 0) for sign in (1, -1)]
SHORT = [*NUMBERS, "", "007", b"\0\r\n", "x" * 63, "y" * 64]
LONG = ["z" * n for n in (125, 126, 4095, 4096, 16377, 16379, 70000)]
SCORES = ["-inf", "inf", 0, -1.5, 0.1, 1e300, 2 ** 53, 7]
BAD = "ERR Bad data format"


def run(client, commands):
    for first in range(0, len(commands), 500):
        errors = [reply for reply in client.pipeline(commands[first:first + 500]) if isinstance(reply, Error)]
        assert not errors, errors[:3]


def fill_five(client, name, words):
    for first in range(0, len(words), 1000):
        some = list(enumerate(words[first:first + 1000], first))
        run(client, [("HSET", "hash" + name, *[w for _, word in some for w in (word, word)]),
                     ("SADD", "set" + name, *[word for _, word in some]), ("RPUSH", "list" + name, *[word for _, word in some]),
                     ("ZADD", "zset" + name, *[w for n, word in some for w in (SCORES[n % len(SCORES)], word)]),
                     *[("XADD", "stream" + name, "%d-%d" % (n ** 3 + 1, -n % 7), "f" * (n % 3), word) for n, word in some]])
    key = "stream" + name
    run(client, [("XGROUP", "CREATE", key, "g", 0), ("XGROUP", "CREATE", key, "12", "$"), ("XGROUP", "CREATECONSUMER", key, "g", ""),
                 ("XREADGROUP", "GROUP", "g", "bob", "COUNT", 3, "STREAMS", key, ">"), ("XDEL", key, "2-6"),
                 ("XREADGROUP", "GROUP", "g", "ann", "COUNT", min(len(words) // 2, 1000), "STREAMS", key, ">")])


def fill(client, members):
    for name, words in {"": SHORT, ":numbers": NUMBERS, ":long": LONG, "k" * 300: NUMBERS, "k" * 20000: NUMBERS,
                        ":many": ["member:%d" % n for n in range(members)]}.items():
        fill_five(client, name, words)
    run(client, [("SET", "string", "v"), ("XGROUP", "CREATE", "empty", "g", 0, "MKSTREAM"), ("SADD", "narrow", -3, 300)])
    # Some of these are packed, and full to the last byte.
    run(client, [("ZADD", "full:%d" % n, 0, "c", -1, "a" * 3000, -2, "b" * n) for n in range(1070, 1090)])


def stream_of(client, key):
    """Without the fields that differ between releases of Redis."""
    def trim(reply):
        if not isinstance(reply, list):
            return reply
        if reply[:1] in ([b"length"], [b"name"]):
            return {k: trim(v) for k, v in zip(reply[::2], reply[1::2]) if not k.startswith((b"radix", b"active", b"lag"))}
        return [trim(part) for part in reply]
    return trim(client.call("XINFO", "STREAM", key, "FULL", "COUNT", 0))


def value_of(client, key):
    kind = client.call("TYPE", key)
    if kind == "stream":
        return stream_of(client, key)
    reply = client.call(*{"string": ("GET", key), "hash": ("HGETALL", key), "set": ("SMEMBERS", key), "list": ("LRANGE", key, 0, -1),
                          "zset": ("ZRANGE", key, 0, -1, "WITHSCORES")}[kind])
    assert not isinstance(reply, Error), reply
    if kind == "hash":
        assert client.call("HGET", key, reply[-2]) == reply[-1], key
        return sorted(zip(reply[::2], reply[1::2]))
    return list(zip(reply[::2], map(float, reply[1::2]))) if kind == "zset" else set(reply) if kind == "set" else reply


def contents(client):
    return {key: (value_of(client, key), client.call("PTTL", key) > 0) for key in client.call("KEYS", "*")}


def assert_contents(port, expected):
    with Resp(port) as client:
        found = contents(client)
    assert found == expected, [key[:30] for key in {*found, *expected} if found.get(key) != expected.get(key)]


def exchanged_with_redis(server, _, arguments):
    with Reference(arguments.reference) as redis, Resp(redis.port) as theirs, Resp(server.port) as ours:
        run(theirs, [("CONFIG", "SET", "sanitize-dump-payload", "yes")])
        fill(theirs, arguments.members)
        expected = contents(theirs)
        for source, target, port in (theirs, ours, server.port), (ours, theirs, redis.port):
            run(target, [("FLUSHALL",), *[("RESTORE", key, 0, source.call("DUMP", key)) for key in expected]])
            assert_contents(port, expected)
        payload = ours.call("DUMP", "zset:many")
        assert ours.call("RESTORE", "hash", 0, payload).startswith("BUSYKEY")
        assert ours.pipeline([("MULTI",), ("RESTORE", "hash", EXPIRY, payload, "REPLACE", "ABSTTL"), ("PEXPIRETIME", "hash"), ("DUMP", "hash"),
                              ("EXEC",)])[-1] == ["OK", EXPIRY, payload]
        assert ours.pipeline([("RESTORE", "hash", 1, payload, "REPLACE", "ABSTTL"), ("EXISTS", "hash")]) == ["OK", 0]


def sealed(body):
    crc = 0
    for byte in body + b"\x09\0":
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x95ac9329ac4bc9b5 * (crc & 1)
    return body + struct.pack("<HQ", 9, crc)


def ziplist(*elements):
    body = b"".join(bytes([len(before) + 1 if before else 0]) + e for before, e in zip((b"", *elements), elements))
    return bytes([len(body) + 11]) + struct.pack("<IIH", len(body) + 11, len(body) + 9 - len(elements[-1]), len(elements)) + body + b"\xff"


MIXED = ziplist(b"\x01a", b"\xfd", b"\xfe\x80", b"\xc0\0\x80", b"\xf0\0\0\x80", b"\xd0\0\0\0\x80", b"\xe0" + bytes(7) + b"\x80", b"\x031.5")
MESSAGE = struct.pack("<BIH", 29, 29, 11) + b"".join(bytes([n, 1]) for n in (1, 0, 0, 0, 0, 0, 0, 1, 8, 9, 6)) + b"\xff"
OLD = [b"\x0a" + MIXED, b"\x0c" + ziplist(b"\x01a", b"\x031.5", b"\xf1", b"\xfd"), b"\x0d" + MIXED, b"\x0e\x02" + 2 * MIXED,
       b"\x03\x03\x01a\xfe\x01b\xff\x01c\x032.5", b"\x12\x01\x01\x05plain",
       b"\x0f\x01\x10" + struct.pack(">QQ", 5, 0) + MESSAGE + b"\x01\x05\0\x01\x01g\x05\0\0\0"]
MALFORMED = [b"\x01\0", b"\x02\x02\x01a\x01a", b"\x04\x02\x01a\0\x01a\0", b"\x05\x01\x01a" + b"\xff" * 8, b"\x02\x01\x01ab",
             b"\x01\x81" + b"\xff" * 8, b"\x0d" + ziplist(b"\x01a"), b"\x0c" + ziplist(b"\x01a", b"\x03nan"), b"\x0f\0\x01\x05\0\0",
             b"\x0f\0\0\x05\0\x01\x01g\x05\0\x01" + bytes(25) + b"\0", b"\x18\x01"]


def dumped_while_the_type_changes(server, *_):
    with Resp(server.port) as writer, Resp(server.port) as reader:
        for _ in range(sized(20, 100)):
            writer.socket.sendall(b"PING\r\n" + b"DEL k\r\nSADD k m\r\nSET k v\r\n" * 300)
            reader.socket.sendall(b"PING\r\n" + b"DUMP k\r\n" * 900)
            assert not any(isinstance(c.read(), Error) for c in (writer, reader) for _ in range(901))


def large_payloads_in_any_order(server, *_):
    with Resp(server.port) as client:
        fields = {b"f%04d" % n: b"%04dv" % n for n in range(3000)}
        run(client, [("HSET", "source", *[word for pair in fields.items() for word in pair])])
        body = client.call("DUMP", "source")[:-10]
        head, ordered = body[:3], [body[at:at + 12] for at in range(3, len(body), 12)]
        for pairs in ordered, ordered[::-1], ordered[::2] + ordered[1::2]:
            run(client, [("RESTORE", "copy", 0, sealed(head + b"".join(pairs)), "REPLACE")])
            assert client.call("HMGET", "copy", *fields) == list(fields.values()) and client.call("HLEN", "copy") == len(fields)
        for pairs in ordered[:-1], ordered[:5] + ordered[4:-1], ordered[:-1] + ordered[-9:-8]:
            assert client.call("RESTORE", "bad", 0, sealed(head + b"".join(pairs))) == BAD
        # A packed hash has room for 341 of these. Up to 512 keep their order.
        for count in *range(339, 344), 512:
            head, pairs = b"\x04" + struct.pack(">H", 0x4000 | count), ordered[:count]
            run(client, [("RESTORE", "copy", 0, sealed(head + b"".join(pairs)), "REPLACE")])
            assert client.call("HKEYS", "copy") == [pair[1:6] for pair in pairs] and client.call("HGET", "copy", pairs[0][1:6]) == pairs[0][7:]
            assert client.call("RESTORE", "bad", 0, sealed(head + b"".join(pairs[:-1] + pairs[-2:-1]))) == BAD
        for size in 100, 1000:
            wide = [word for field in list(fields)[:50] for word in (field, b"v" * size)]
            run(client, [("HSET", "wide", *wide)])
            run(client, [("RESTORE", "copy", 0, client.call("DUMP", "wide"), "REPLACE")])
            assert client.call("HGETALL", "copy") == wide


def old_and_malformed_payloads(server, _, arguments):
    with Reference(arguments.reference) as redis, Resp(redis.port) as theirs, Resp(server.port) as ours, server.connect() as text:
        for client in theirs, ours:
            run(client, [("RESTORE", n, 0, sealed(body)) for n, body in enumerate(OLD)])
        for body in MALFORMED:
            assert ours.call("RESTORE", 0, 0, sealed(body), "REPLACE").startswith(BAD), body
            assert text.ask(b"restore k 0 0 %d o0\r\n%s\r\n" % (len(body), body)) == b"CLIENT_ERROR bad structure\r\n", body
        assert "checksum" in ours.call("RESTORE", "k", 0, sealed(OLD[0]).replace(b"a", b"b"))
        for key, offset in (b"k", 3), (b"other", 2):
            assert text.ask(b"restore k 0 0 2 o0 m\r\n\x01\x01\r\n") == b"HD\r\n"
            assert b"is missing" in text.ask(b"restore %s 0 0 2 o%d\r\n\x01a\r\n" % (key, offset))
        assert text.ask(b"restore k 0 0 2 o0 m\r\n\x01\x01\r\n") == b"HD\r\n"
        assert_contents(server.port, contents(theirs))


def imported_saved_and_restored(server, _, arguments):
    with Reference(arguments.reference) as redis, Resp(redis.port) as theirs, testlib.Cluster(3, [*OPTIONS, "--failover=off"]) as cluster:
        cluster.wait_linked()
        fill(theirs, arguments.members)
        run(theirs, [("EXPIRE", key, 100000) for key in ("hash", "zset:many")])
        expected = contents(theirs)
        result = json.loads(ringctl(cluster.port, "--json", "import", "redis://127.0.0.1:%d" % redis.port)[0])
        assert (result["imported"], result["taken_back"]) == (len(expected), 0), result
        for node in cluster.nodes:
            with Resp(node.port) as client:
                run(client, [("RESTORE", key, 0, client.call("DUMP", key), "REPLACE") for key in ("set:many", "hash:long")])
        big = {row["key"]: (row["type"], row["length"]) for row in json.loads(ringctl(cluster.port, "--json", "bigkeys", 100)[0])["keys"]}
        for kind in "hash", "set", "list", "zset", "stream":
            assert big[kind + "%3Amany"] == (kind, arguments.members - (kind == "stream")), big
        assert big["string"] == ("string", 1)
        backup = ringctl(cluster.port, "backup", "-")[0]
    for count in "stored", "existing":
        assert json.loads(ringctl(server.port, "--json", "restore", "--force", "-", input=backup)[0])[count] == len(expected)
    assert_contents(server.port, expected)
    with testlib.ringcached(["-m", "1024", "-I", "8k"]) as small:
        assert json.loads(ringctl(small.port, "--json", "restore", "-", input=backup, status=1)[0])["too_large"] >= 5


@full_story
def changed_during_a_backup(server, *_):
    """The list is larger than the socket's buffers, and is rotated all the time."""
    elements = [b"%05d" % n * 4000 for n in range(1000)]
    with Resp(server.port) as client, tempfile.TemporaryDirectory() as directory:
        run(client, [("RPUSH", "list", element) for element in elements])
        with server.connect() as text:
            text.ask(b"backup\r\n", b"LEAD ")
            run(client, [("RPOPLPUSH", "list", "list")])
            text.send(b"quit\r\n")
            assert b"\r\nVOID\r\n" in text.rest()
        with subprocess.Popen(command(server.port, "backup", directory + "/b"), stdout=subprocess.DEVNULL) as backup:
            while backup.poll() is None:
                run(client, [("RPOPLPUSH", "list", "list")])
        run(client, [("DEL", "list")])
        ringctl(server.port, "restore", "--force", directory + "/b")
        found = client.call("LRANGE", "list", 0, -1)
    first = elements.index(found[0])
    assert found == elements[first:] + elements[:first]


@full_story
def moved_during_a_restore(server, *_):
    with Resp(server.port) as client:
        run(client, [("RPUSH", "list", *1000 * ["%020d" % n]) for n in range(400)])
        payload = client.call("DUMP", "list")
    with testlib.Cluster(3, [*OPTIONS, "--failover=off"]) as cluster, tempfile.TemporaryDirectory() as directory:
        cluster.wait_linked()
        cluster.wait_recovered()
        ringctl(server.port, "backup", directory + "/b")
        name = cluster.holders(b"list")[0]
        primary = cluster.nodes[int(name[1:])]
        with subprocess.Popen(command(cluster.port, "restore", directory + "/b")) as restore:
            testlib.wait_for(lambda: int(primary.stats()["bytes_read"]) > 200000, "the first pieces")
            restore.send_signal(signal.SIGSTOP)
            try:
                cluster.ringctl("failover", name)
            finally:
                restore.send_signal(signal.SIGCONT)
        with Resp(cluster.port) as client:
            assert restore.returncode == 0 and client.call("DUMP", "list") == payload


def loaded_after_a_kill(server, _, arguments):
    with Resp(server.port) as client:
        fill(client, arguments.members)
        run(client, [("EXPIRE", "hash", 100000), ("RENAME", "list:many", "renamed"), ("LPOP", "renamed"),
                     *[("COPY", "full:%d" % n, "copy:%d" % n) for n in range(1070, 1090)]])
    for with_snapshot in False, True:
        with Resp(server.port) as client:
            if with_snapshot:
                run(client, [("BGSAVE",)])
                testlib.wait_for(lambda: client.call("ZPOPMIN", "zset:many") and int(server.stats("journal")["snapshots"]) > 0, "a snapshot")
            expected = contents(client)
        server.kill()
        server.start()
        assert_contents(server.port, expected)


@contextlib.contextmanager
def server_for(story):
    with tempfile.TemporaryDirectory() as directory:
        journal = ["--data-dir", directory, "--sync=always"] if story in (loaded_after_a_kill, imported_saved_and_restored) else []
        with testlib.ringcached([*OPTIONS, *journal]) as server:
            yield server


if __name__ == "__main__":
    given = testlib.arguments_of(__doc__, members=3000, reference=shutil.which("redis-server") or "")
    if not given.reference:
        testlib.skip("there is no redis-server to compare with")
    testlib.tell([exchanged_with_redis, large_payloads_in_any_order, old_and_malformed_payloads, imported_saved_and_restored,
                  changed_during_a_backup, dumped_while_the_type_changes, moved_during_a_restore, loaded_after_a_kill], given, server_for, given)
