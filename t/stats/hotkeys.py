#!/usr/bin/python3
"""`stats hotkeys` and `ringctl hotkeys`: a key that gets one of a hundred requests is named within a second; keys that are no text; a key that
a client asks another node for is counted once. `ringctl bigkeys`: the largest items."""

import json
import os
import struct
import sys
import time
import urllib.parse

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib
import timing
from ringctl_runner import run_ringctl

OPTIONS = ["-m", "64", "-t", "2"]
TRIES = 20


def hotkeys(c):
    """What `stats hotkeys` tells of each key, first one first, and how many keys are asked for in a second."""
    stats = c.stats("hotkeys")
    found = {}
    for name, value in stats.items():
        if name.startswith("hotkeys:"):
            _, rank, figure = name.split(":")
            found.setdefault(int(rank), {})[figure] = value
    assert list(found) == list(range(1, len(found) + 1)), stats
    return [found[rank] for rank in sorted(found)], int(stats["key_rate"])


def ringctl(port, *words):
    done = run_ringctl("-t", "10000", *words, at=port)
    assert done.stderr == "", done
    return done.stdout


def ask_for(c, keys):
    """Gets in one pipeline, all of which miss."""
    c.send(b"".join(b"get %s\r\n" % key for key in keys))
    assert c.exactly(5 * len(keys)) == b"END\r\n" * len(keys)


def within_a_second(chance):
    """Of a key that becomes hot, on a machine that may be busy: one good try of several."""
    took = []
    with testlib.ringcached(OPTIONS) as server, server.connect() as c, server.connect() as asker:
        others = [b"user:%d" % n for n in range(20000)]
        for n in timing.attempts(TRIES, "time until a hot key is reported"):
            hot = b"hot:%d" % n
            end = time.monotonic() + 0.5
            while time.monotonic() < end:
                ask_for(c, chance.choices(others, k=1000))
            assert hot.decode() not in [urllib.parse.unquote(key["key"]) for key in hotkeys(asker)[0]]
            begun = time.monotonic()
            while time.monotonic() < begun + 2:
                keys = chance.choices(others, k=990) + [hot] * 10
                chance.shuffle(keys)
                ask_for(c, keys)
                if hot.decode() in [urllib.parse.unquote(key["key"]) for key in hotkeys(asker)[0]]:
                    break
            took.append(time.monotonic() - begun)
            if took[-1] < 1:
                print("named after %.2f s" % took[-1])
                return
    timing.check(False, "a hot key was named after %s s" % ["%.1f" % t for t in took])


def binary_set(c, key, value):
    c.send(struct.pack(">BBHBBHIIQ", 0x80, 0x01, len(key), 8, 0, 0, 8 + len(key) + len(value), 0, 0) + bytes(8) + key + value)
    assert c.exactly(24)[6:8] == b"\0\0"


def named(told):
    return [urllib.parse.unquote_to_bytes(key["key"]) for key in told]


def no_text():
    """Keys of any bytes, and the longest ones, are a word in each line; sizes, reads and writes. The server forgets them within two
    seconds: one good try of several."""
    keys = [b"blank \r\nEND\r\nSTAT a b", b"\0\xff\x1b[31m", b"<b>\"'&{}:%20", b"\xff" * 250, "schlüssel".encode()]
    for _ in timing.attempts(TRIES, "reading hot keys before they age"):
        with testlib.ringcached(OPTIONS) as server, server.connect() as c, server.connect() as text:
            assert hotkeys(text) == ([], 0)
            # Otherwise `ringctl hotkeys` would wait a second for the clients.
            testlib.wait_for(lambda: text.stats("clients")["ready"] == "1", "measured clients")
            begun = time.monotonic()
            for n, key in enumerate(keys):
                for _ in range(len(keys) - n):
                    binary_set(c, key, b"x" * 100)
            found, _ = hotkeys(text)
            for key in found:
                assert int(key["byte_rate"]) == 100 * int(key["rate"]) > 0, key
                assert (key["read_rate"], key["write_rate"]) == ("0", key["rate"]), key
            told = named(json.loads(ringctl(server.port, "hotkeys", "--json"))["keys"])
            ringctl(server.port, "hotkeys")
            took = time.monotonic() - begun
        if took < 1:
            assert named(found) == told == keys, "%s, but ringctl %s" % (found, told)
            return
    timing.check(False, "writing and reading the hot keys took %.1f s" % took)


def counted_once(chance):
    """Clients ask both nodes for the same keys, each of which one node owns."""
    keys = [b"key:%d" % n for n in range(4)]
    with testlib.Cluster(2, OPTIONS) as cluster:
        clients = [node.connect() for node in cluster.nodes]
        for c in clients:
            assert c.set(b"key:0", b"v") == b"STORED\r\n"
        for _ in timing.attempts(TRIES, "request rate"):
            asked, begun = 0, time.monotonic()
            while time.monotonic() < begun + 2.2:
                for c in clients:
                    ask_for(c, chance.choices(keys[1:], k=100))
                asked += 200
                time.sleep(0.005)
            rate = asked / (time.monotonic() - begun)
            told = json.loads(ringctl(cluster.nodes[0].port, "hotkeys", "--json"))
            found = {key["key"]: key for key in told["keys"]}
            assert told["not_asked"] == [], told
            assert {"key%%3A%d" % n for n in (1, 2, 3)} <= set(found), told
            assert all(len(key["nodes"]) == 1 for key in found.values()), told
            if 0.8 * rate < told["rate"] < 1.2 * rate:
                assert 0.8 * told["rate"] < sum(key["rate"] for key in found.values()) < 1.2 * told["rate"], told
                print("%d of %.0f requests a second" % (told["rate"], rate))
                return
    timing.check(False, "%.0f requests a second, but ringctl tells %s" % (rate, told))


def large_items(chance):
    """Each item once, though another node has a copy; sizes that change."""
    sizes = {b"item:%d" % n: n * 1000 for n in range(300)}
    with testlib.Cluster(2, OPTIONS) as cluster:
        with cluster.connect() as c:
            for key in chance.sample(sorted(sizes), k=len(sizes)):
                assert c.set(key, b"x" * (300000 - sizes[key])) == b"STORED\r\n"
                assert c.set(key, b"x" * sizes[key]) == b"STORED\r\n"
            assert c.ask(b"wait 1 60000\r\n") == b"WAIT 1\r\n"
        for count in (20, 1, 100):
            told = json.loads(ringctl(cluster.port, "--json", "bigkeys", str(count)))
            assert told["not_asked"] == [], told
            found = [(urllib.parse.unquote_to_bytes(item["key"]), item["size"]) for item in told["keys"]]
            assert found == sorted(sizes.items(), key=lambda item: -item[1])[:count], found
        assert len(ringctl(cluster.port, "bigkeys").splitlines()) == 21
    with testlib.ringcached([*OPTIONS, "-X"]) as server, server.connect() as c:
        assert c.set(b"k", b"v") == b"STORED\r\n"
        assert c.ask(b"stats bigkeys\r\n") == b"CLIENT_ERROR stats bigkeys not allowed\r\n"
        found, rate = hotkeys(c)
        assert (found, rate > 0) == ([], True), found


def main():
    arguments = testlib.arguments_of(__doc__)
    no_text()
    within_a_second(arguments.chance)
    counted_once(arguments.chance)
    large_items(arguments.chance)


if __name__ == "__main__":
    timing.run(main)
