#!/usr/bin/python3
"""`stats slow` and `ringctl slow`: what was slow, how long, what it waited for and who asked; keys that are no text; how it is switched off
and emptied. A request is made slow by its client, by a node or a copy that stands still for a moment, or by a lack of memory."""

import os
import sys
import time
import urllib.parse

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from hotkeys import binary_set  # noqa: E402

# Seconds: a request is slow from LIMIT on. What is made slow takes PAUSE; nothing else does on a busy machine, most of the time.
LIMIT = 0.2
PAUSE = 0.3
PLACES = ("execute", "others", "node", "copies", "memory", "client")
SLOW = "--slow-threshold=%d" % (LIMIT * 1e6)


def entries(c):
    """What `stats slow` tells of each request, the newest first."""
    stats = c.stats("slow")
    found = {}
    for name, value in stats.items():
        if name.startswith("slow:"):
            _, number, figure = name.split(":")
            found.setdefault(int(number), {})[figure] = value
    assert list(found) == list(range(1, len(found) + 1)), stats
    told = [found[number] for number in sorted(found)]
    assert [e["time"] for e in told] == sorted((e["time"] for e in told), reverse=True), told
    for e in told:
        assert abs(float(e["time"]) - time.time()) < testlib.PATIENCE, e
        assert abs(int(e["duration_us"]) - sum(int(e[place + "_us"]) for place in PLACES)) < len(PLACES), e
    return told


def the_one(c, command, place):
    """The slow COMMAND, most of whose time has gone to PLACE."""
    address = "tcp:127.0.0.1:%d" % c.socket.getsockname()[1]
    found = [e for e in entries(c) if (e["command"], e["addr"]) == (command, address)]
    assert len(found) == 1, entries(c)
    assert int(found[0][place + "_us"]) > 0.9 * PAUSE * 1e6, found
    return found[0]


def pause_after(node, name, count):
    """Begins the pause when the statistic NAME has reached COUNT. A request is not timed before the
    server has read it."""
    testlib.wait_for(lambda: int(node.stats()[name]) >= count, "%d of %s" % (count, name))
    time.sleep(PAUSE)


def all_commands(io):
    """With a threshold of a microsecond nearly all requests are slow."""
    keys = [b"blank \r\nEND\r\nSTAT a b", b"\0\xff\x1b[31m", b"<b>\"'&{}:%20*", "schlüssel".encode(), b"begin" + b"\xff" * 240 + b"end"]
    with testlib.ringcached(["-t", "1", "--slow-threshold=1", "--slow-length=1024", io]) as node, node.connect() as c, node.connect() as binary:
        escaped = [urllib.parse.quote(key, safe="") for key in keys[:-1]] + ["begin" + "%FF" * 27 + "*" + "%FF" * 29 + "end"]
        told = {}

        def all_are_logged():
            """A fast machine runs a request in less than the threshold, except with cold CPU caches."""
            for key, name in zip(keys, escaped):
                if name not in told:
                    binary_set(binary, key, b"x" * 100)
            assert c.ask(b"get <i> \xff\xfe %s\r\n" % (b"k" * 250)) == b"END\r\n"
            told.update((e.get("key"), e) for e in entries(c))
            return {*escaped, "%3Ci%3E"} <= set(told)
        testlib.wait_for(all_are_logged, lambda: "%s in the slow log: %s" % (escaped, list(told)))
        assert {(told[key]["command"], told[key]["keys"], told[key]["size"]) for key in escaped} == {("SET", "1", "100")}, told
        assert (told["%3Ci%3E"]["command"], told["%3Ci%3E"]["keys"]) == ("get", "3"), told
        assert int(c.stats()["slow_requests"]) >= len(told)

        assert c.ask(b"slow_threshold many\r\n") == b"CLIENT_ERROR bad command line format\r\n"
        assert c.ask(b"slow_threshold 0\r\n") == b"OK\r\n"
        assert c.stats("settings")["slow_threshold"] == "0"
        assert c.ask(b"stats reset\r\n") == b"RESET\r\n"
        assert c.get(b"quick") is None
        assert entries(c) == [] and c.stats("slow")["slow_requests"] == "0"


def clients_and_memory(io):
    """A client that does not read its long answer, and a value that waits until another client has given up its own."""
    mib = 1 << 20
    with testlib.ringcached(["-t", "1", "-m", "20", "-I", "9m", SLOW, "-X", io]) as node, node.connect() as c:
        others = [node.connect(), node.connect()]
        assert c.set(b"quick", b"1") == b"STORED\r\n" and c.get(b"quick") == b"1"
        assert c.set(b"big", b"x" * mib) == b"STORED\r\n"
        assert c.ask(b"stats reset\r\n") == b"RESET\r\n"
        c.send(b"get" + b" big" * 30 + b"\r\n")
        pause_after(node, "get_hits", 1)
        left = 30 * len(b"VALUE big 0 %d\r\n\r\n" % mib + b"x" * mib) + len(b"END\r\n")
        while left > 0:
            left -= len(c.socket.recv(left))
        slow = the_one(c, "get", "client")
        assert slow["keys"] == "30" and "key" not in slow, slow

        # Unfinished values have more than a quarter of the memory: one of those that need more goes on, and the next one waits.
        for n, other in enumerate(others):
            before = int(node.stats()["bytes_read"])
            other.send(b"set %d 0 0 %d\r\n" % (n, 8 * mib) + b"a" * (6 * mib))
            testlib.wait_for(lambda: int(node.stats()["bytes_read"]) > before + 6 * mib, "the begin of a value")
        before = int(node.stats()["bytes_read"])
        c.send(b"set last 0 0 %d\r\n" % (8 * mib) + b"b" * mib)
        pause_after(node, "bytes_read", before + 4096)
        for other in others:
            other.reset()
        assert c.ask(b"b" * (7 * mib) + b"\r\n") == b"STORED\r\n"
        assert the_one(c, "set", "memory")["size"] == str(8 * mib)


def is_forwarded(node, c, key):
    """Whether another node has answered C, a client of NODE, for KEY."""
    before = node.stats()["forwarded_out"]
    assert c.set(key, b"1") == b"STORED\r\n"
    return node.stats()["forwarded_out"] != before


def nodes_and_copies(io):
    """The other node stands still: requests for its keys wait for it, `wait` for the copies that it has. A client that loses
    patience is told of, too."""
    # With the long timeout, requests wait for the other node however long the pause turns out.
    with testlib.Cluster(2, ["-t", "1", SLOW, "--slow-length=1024", "--peer-timeout=30000", io]) as cluster:
        cluster.wait_linked()
        here, there = cluster.nodes
        with here.connect() as c, here.connect() as hasty:
            mine, its = (next(key for key in (b"k%d" % n for n in range(1000)) if is_forwarded(here, c, key) == other) for other in (False, True))
            assert c.ask(b"stats reset\r\n") == b"RESET\r\n"
            forwarded = int(here.stats()["forwarded_out"])
            with there.standing_still():
                hasty.send(b"touch %s 0\r\n" % its)
                c.send(b"incr %s 1\r\n" % its)
                pause_after(here, "forwarded_out", forwarded + 2)
                hasty.close()
            assert c.line() == b"2\r\n"
            slow = the_one(c, "incr", "node")
            assert (slow["node"], slow["key"]) == ("n1", its.decode()), slow

            with there.standing_still():
                assert c.set(mine, b"2") == b"STORED\r\n"
                assert c.ask(b"wait 1 %d\r\n" % (PAUSE * 1000)) == b"WAIT 0\r\n"
            the_one(c, "wait", "copies")
            assert c.get(mine) == b"2"
            assert not {"get", "set"} & {e["command"] for e in entries(c)}, entries(c)
        told = cluster.ringctl("slow")
        assert told["not_asked"] == [] and {"incr", "touch", "wait"} <= {e["command"] for e in told["requests"]}, told
        assert {(e["node"], e["waited_for"]) for e in told["requests"] if e["command"] == "incr"} == {("n0", "n1")}, told
        assert cluster.ringctl("slow", "1")["requests"] == told["requests"][:1], told


def main():
    begun = time.monotonic()
    all_commands("--io=auto")
    all_commands("--io=event")
    clients_and_memory("--io=auto")
    nodes_and_copies("--io=event")
    print("%.1f s" % (time.monotonic() - begun))


main()
