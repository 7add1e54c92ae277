#!/usr/bin/python3
"""SORT through the nodes and a sidecar of a cluster: large inputs, isolation, and the permissions for the keys of patterns.
diff.py compares its options with Redis.

    sort.py [--only NAME] [--elements 100000]
"""

import concurrent.futures
import os
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import passwords
import testlib
from forms import sized
from resp import Resp

NO_KEY = "NOPERM No permissions to access a key"


def texts(numbers):
    return [b"%d" % n for n in numbers]


def long_inputs_are_sorted(ports, chance, count):
    numbers, weights = chance.sample(range(count), count), chance.sample(range(count), count)
    by_weight = texts(sorted(numbers, key=weights.__getitem__))
    with Resp(ports[0]) as c:
        for at in range(0, count, 1000):
            some = numbers[at:at + 1000]
            c.pipeline([("RPUSH", "list", *some), ("SADD", "set", *some), ("ZADD", "zset", *(word for n in some for word in (weights[n], n))),
                        ("MSET", *(word for n in some for word in ("w:%d" % n, weights[n])))] + [("HSET", "h:%d" % n, "f", -n) for n in some])
    for port, key in zip(ports, ["list", "set", "zset", "list"]):
        with Resp(port) as c:
            assert c.call("SORT", key) == texts(range(count)), key
            assert c.call("SORT_RO", key, "ALPHA", "DESC", "LIMIT", count // 2, 3) == sorted(texts(numbers))[::-1][count // 2:][:3]
            stored = c.call("SORT", key, "BY", "w:*", "GET", "#", "GET", "h:*->f", "STORE", "result")
            assert stored == 2 * count, (key, stored)
            assert c.call("LRANGE", "result", 0, -1) == [word for n in by_weight for word in (n, b"%d" % -int(n))]
            assert c.call("SORT_RO", "zset", "BY", "nosort", "DESC", "LIMIT", 300, 700) == by_weight[::-1][300:1000]


def a_limit_is_a_part_of_the_whole(ports, chance, count):
    """Many elements are equal as numbers, or in their first bytes."""
    words = [chance.choice(("%d", "%d.0", "0000000%d")) % chance.randrange(100) for _ in range(1000)]
    with Resp(ports[0]) as c:
        for elements in words, sorted(words, key=float):
            c.pipeline([("DEL", "ties"), ("RPUSH", "ties", *elements)])
            for options in (), ("DESC",), ("ALPHA",), ("ALPHA", "DESC"), ("BY", "missing:*"):
                whole = c.call("SORT", "ties", *options)
                for skip, n in (0, 1), (0, 10), (7, 30), (100, 25), (100, 26), (5, 0):
                    assert c.call("SORT", "ties", *options, "LIMIT", skip, n) == whole[skip:skip + n], (options, skip, n)


def pages_keep_the_order(ports, chance, count):
    for size in 20, 300, 6000:
        words = texts(chance.sample(range(10 ** 6), size))
        with Resp(ports[0]) as c:
            c.pipeline([("DEL", "l", "z"), ("RPUSH", "l", *words), ("ZADD", "z", *(word for pair in enumerate(words) for word in pair))])
        for port in ports:
            with Resp(port) as c:
                for key in "lz" * 5:
                    skip, n, step = chance.randrange(size + 1), chance.choice((0, 1, 10, 100, 101)), chance.choice((1, -1))
                    got = c.call("SORT", key, "BY", "nosort", "ASC" if step > 0 else "DESC", "LIMIT", skip, n)
                    assert got == words[::step][skip:skip + n], (size, key, skip, n, step)


def numbers_of_any_spread_are_sorted(ports, chance, count):
    """Even spreads, also with ties, are sorted by buckets."""
    with Resp(ports[0]) as c:
        for size in 127, 128, 500, 3000:
            for low, high in (0, 3), (1000, 1100), (2 ** 20, 2 ** 21), (-2 ** 52, 2 ** 52):
                numbers = [chance.randrange(low, high) for _ in range(size)]
                c.pipeline([("DEL", "spread"), ("RPUSH", "spread", *numbers)])
                assert c.call("SORT", "spread") == texts(sorted(numbers)), (size, low)
                assert c.call("SORT", "spread", "ALPHA", "DESC") == sorted(texts(numbers))[::-1], (size, low)


def large_values_and_odd_keys(ports, chance, count):
    values = [b"v" * 300000 + b"%d" % (9 - n) for n in range(5)]
    with Resp(ports[1], version=3) as c:
        c.pipeline([("SET", "large:%d" % n, value) for n, value in enumerate(values)] + [("RPUSH", "few", *range(6))])
        assert c.call("SORT", "few", "BY", "large:*", "ALPHA", "GET", "large:*") == [None, *values[::-1]]
        assert c.call("SORT", "few", "GET", "large:*", "STORE", "few") == 6 and c.call("LRANGE", "few", 0, -1) == [*values, b""]
        assert c.call("SORT", "few", "ALPHA", "GET", "too long:*") == [None] * 6
        assert c.pipeline([("RPUSH", "huge", 1, "1e999"), ("SORT", "huge", "STORE", "few"), ("LLEN", "few")])[1:] == [
            "ERR One or more scores can't be converted into double", 6]


def weights_are_isolated(ports, chance, count):
    """Writers reverse all weights at once, and sort after that write. A result has one of the two orders."""
    def run(number):
        with Resp(ports[number]) as c:
            for turn in range(15):
                sign = (-1) ** (turn + number)
                weigh = ("MSET", *(word for n in range(40) for word in ("turn:%d" % n, sign * n)))
                assert c.pipeline([("MULTI",), weigh, ("SORT", "{t}ids", "BY", "turn:*"), ("EXEC",)])[-1] == ["OK", texts(range(40))[::sign]]
                assert c.call("SORT_RO", "{t}ids", "BY", "turn:*") in (texts(range(40)), texts(range(40))[::-1])

    with Resp(ports[0]) as c:
        c.call("SADD", "{t}ids", *range(40))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(run, range(len(ports))))


def each_key_needs_its_permission(ports, chance, count):
    with Resp(ports[0]) as c:
        c.pipeline([("RPUSH", "app:ids", 2, 1), ("RPUSH", "app:names", "app:w1", "secret1"), ("MSET", "app:w1", 9, "app:w2", 3, "secret1", 5)])
        has_scripts = c.call("EVAL", "return 1", 0) == 1
    for port in ports:
        with Resp(port) as c:
            assert c.call("AUTH", "reader", "pw") == "OK" and c.call("SORT_RO", "app:ids", "BY", "app:w*", "GET", "app:w*") == [b"3", b"9"]
            assert c.call("SORT", "app:ids", "STORE", "app:result").startswith("NOPERM")
            assert c.call("AUTH", "app", "pw") == "OK"
            for words in (("app:ids", "BY", "secret*"), ("app:ids", "GET", "secret*"), ("app:ids", "GET", "none*->f", "STORE", "app:result"),
                          ("app:names", "ALPHA", "GET", "*"), ("app:ids", "STORE", "secret1"), ("secret1",)):
                assert c.call("SORT", *words) == NO_KEY, words
            assert c.call("SORT", "app:names", "ALPHA", "LIMIT", 0, 1, "GET", "*") == [b"9"] and c.call("EXISTS", "app:result") == 0
            assert c.pipeline([("MULTI",), ("SORT", "app:ids", "GET", "secret*"), ("EXEC",)])[-1] == [NO_KEY]
            if has_scripts:
                script = "redis.call('set', KEYS[1], 1) return redis.pcall('sort_ro', KEYS[2], 'get', ARGV[1])"
                assert [c.call("EVAL", script, 2, "app:k", "app:ids", pattern) for pattern in ("secret*", "app:w*")] == [NO_KEY, [b"9", b"3"]]


def main():
    arguments = testlib.arguments_of(__doc__, elements=sized(1500, 50000))
    with tempfile.NamedTemporaryFile("w") as users:
        print("app {0} read,write,script app:\nreader {0} read app:\n* all".format(passwords.hashed("pw")), file=users, flush=True)
        os.chmod(users.name, 0o644)
        # A pause of the machine must not fail a node over, or end a transaction.
        options = ["--users=" + users.name, "--scripts", "--peer-timeout=60000"]
        with testlib.Cluster(3, ["-t", "2", "-m", "512", "--failover=off", *options]) as cluster:
            cluster.wait_linked()
            with testlib.sidecar_of(cluster, *options) as sidecar:
                for story in (long_inputs_are_sorted, a_limit_is_a_part_of_the_whole, pages_keep_the_order, numbers_of_any_spread_are_sorted,
                              large_values_and_odd_keys, weights_are_isolated, each_key_needs_its_permission):
                    if testlib.is_selected(story, arguments):
                        story([server.port for server in (*cluster.nodes, sidecar)], arguments.chance, arguments.elements)
                        print(story.__name__, flush=True)


if __name__ == "__main__":
    main()
