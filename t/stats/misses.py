#!/usr/bin/python3
"""`stats misses`, `stats evictions` and `ringctl misses`: why reads miss, hit ratios of prefixes, of one node and of two; prefixes that are no
text."""

import json
import os
import re
import sys
import time
import urllib.parse

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

OPTIONS = ["-m", "64", "-t", "2"]
REASONS = ["after_eviction", "after_expiry", "after_delete", "after_flush", "never_there"]
KEYS = 20000  # of each kind: the sample has some 300 of them
RUN = 1000


def ringctl(port, *words):
    done = run_ringctl("-t", "10000", "misses", *words, at=port)
    assert done.stderr == "" and done.stdout.isascii(), done
    return done.stdout


def in_runs(c, request, answer, keys=KEYS):
    """Sends REQUEST for each number, many at a time, and expects ANSWER each time."""
    for first in range(0, keys, RUN):
        c.send(b"".join(request % n for n in range(first, first + RUN)))
        got = c.exactly(RUN * len(answer))
        assert got == RUN * answer, got[:200]


def store(c, kind, exptime=0, keys=KEYS):
    in_runs(c, b"set " + kind + b":%%d 0 %d 1\r\nx\r\n" % exptime, b"STORED\r\n", keys)


def miss(c, kind):
    in_runs(c, b"get " + kind + b":%d\r\n", b"END\r\n")


def changed(before, after):
    return {name: int(after[name]) - int(before[name]) for name in ["all", *REASONS]}


def check(c, kind, reason):
    """All keys of KIND are missed, for one REASON; asked for again, they say next to nothing new."""
    for least, most in ((0.6, 1.4), (0, 0.1)):
        before = c.stats("misses")
        miss(c, kind)
        change = changed(before, c.stats("misses"))
        assert change["all"] == KEYS and least * KEYS <= change[reason] <= most * KEYS, (reason, change)
        assert set(name for name in change if change[name]) <= {"all", reason}, (reason, change)


def reasons():
    with testlib.ringcached(OPTIONS) as server, server.connect() as c:
        check(c, b"none", "never_there")
        store(c, b"short", 1)
        store(c, b"gone")
        in_runs(c, b"delete gone:%d\r\n", b"DELETED\r\n")
        check(c, b"gone", "after_delete")
        testlib.wait_for(lambda: c.get(b"short:0") is None, "an expiry")
        testlib.wait_for(lambda: c.get(b"short:%d" % (KEYS - 1)) is None, "the last expiry")
        check(c, b"short", "after_expiry")
        store(c, b"flushed")
        assert c.ask(b"flush_all\r\n") == b"OK\r\n"
        check(c, b"flushed", "after_flush")
        assert c.stats("misses")["advice"] == "more memory would save next to no misses"


def prefixes_of(c):
    found = {}
    for name, value in c.stats("misses").items():
        if name.startswith("prefix:"):
            _, prefix, figure = name.split(":")
            found.setdefault(urllib.parse.unquote_to_bytes(prefix), {})[figure] = value
    return found


def prefixes():
    """Half of the reads of one prefix hit, all of another; a prefix of any bytes is a word in each line. So few requests a second are all
    counted."""
    odd = [b"\xff\"\\{}%20", b"x" * 249]
    with testlib.ringcached(OPTIONS) as server, server.connect() as c:
        for n in range(20):
            assert c.set(b"user:%d" % n, b"v") == b"STORED\r\n"
            assert c.get(b"user:%d" % n) == b"v" and c.get(b"user:x%d" % n) is None
            time.sleep(0.01)
        for key in odd:
            assert c.set(key + b":", b"v") == b"STORED\r\n" and c.get(key + b":") == b"v"
        assert c.get(b"without") is None
        want = {b"user": ("40", "20", "0.5000"), **{key: ("1", "1", "1.0000") for key in odd}}

        def told():
            return {name: (p["reads"], p["hits"], p["hit_ratio"]) for name, p in prefixes_of(c).items()}
        testlib.wait_for(lambda: told() == want, lambda: "%s, not %s" % (told(), want))
        found = json.loads(ringctl(server.port, "--json"))["prefixes"]
        assert {urllib.parse.unquote_to_bytes(p["prefix"]): p["reads"] for p in found} == {k: int(v[0]) for k, v in want.items()}, found
    with testlib.ringcached([*OPTIONS, "-X"]) as server, server.connect() as c:
        assert c.get(b"user:1") is None and prefixes_of(c) == {}


def fill_and_read(megabytes, keys):
    """Stores three kinds of keys, and reads those that are the oldest: what the server tells of that."""
    with testlib.ringcached(["-m", str(megabytes), "-t", "1"]) as server, server.connect() as c:
        assert c.stats("evictions") == {}
        for kind in (b"a", b"b", b"c"):
            store(c, kind, keys=keys)
        for first in range(0, keys, RUN):
            c.send(b"".join(b"get a:%d\r\n" % n for n in range(first, first + RUN)) + b"mn\r\n")
            c.until(b"MN\r\n")
        return c.stats(), c.stats("misses"), c.stats("evictions")


def evictions():
    """Twice the memory has room for all, and that is what the server says."""
    scale = 12  # the advice rests on a sample, which must be large enough to vary by less than 10 %
    general, misses, classes = fill_and_read(2 * scale, KEYS * scale)
    number = next(iter(classes)).split(":")[1]
    found = {name.split(":")[2]: value for name, value in classes.items() if name.split(":")[1] == number}
    assert found["evicted"] == found["never_read"] == general["evictions"] != "0", (classes, general)
    assert found["never_read_share"] == "1.0000" and int(found["age"]) < 60, found
    missed = int(misses["all"])
    assert missed > KEYS * scale / 2 and 0.6 * missed < int(misses["after_eviction"]) < 1.4 * missed, misses
    assert re.fullmatch(r"\+25 % memory: \d+ % fewer misses; \+50 %: \d+ %; \+100 %: \d+ %", misses["advice"]), misses
    assert float(misses["fewer_with_100"]) > 90, misses
    general, misses, classes = fill_and_read(4 * scale, KEYS * scale)
    assert misses["all"] == "0" and classes == {}, (misses, classes)


def of_a_cluster():
    """Clients ask one node for keys of both."""
    with testlib.Cluster(2, OPTIONS) as cluster:
        cluster.wait_linked()
        with cluster.connect() as c:
            store(c, b"gone")
            in_runs(c, b"delete gone:%d\r\n", b"DELETED\r\n")
            miss(c, b"gone")
            miss(c, b"none")
        # The cluster has asked for keys of its own, to see that it is there.
        testlib.wait_for(lambda: {"gone", "none"} <= {p["prefix"] for p in json.loads(ringctl(cluster.port, "--json"))["prefixes"]}, "two prefixes")
        told = json.loads(ringctl(cluster.port, "--json"))
        assert 2 * KEYS <= told["all"] < 2.2 * KEYS and told["not_asked"] == [], told
        assert 0.6 * KEYS < told["after_delete"] < 1.4 * KEYS and 0.6 * KEYS < told["never_there"] < 1.6 * KEYS, told
        assert told["fewer_with_100"] == 0, told
        assert ringctl(cluster.port).splitlines()[-1] == told["advice"] == "more memory would save next to no misses"


def main():
    testlib.arguments_of(__doc__)
    reasons()
    prefixes()
    evictions()
    of_a_cluster()


if __name__ == "__main__":
    main()
