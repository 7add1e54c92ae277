#!/usr/bin/python3
"""HyperLogLog on real servers: Redis' bytes, several writers, full memory, a read-only user, replicas and the journal."""

import concurrent.futures
import hashlib
import os
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import passwords
import testlib
from resp import Resp

DENSE_SIZE = 12304
# What Redis has after PFADD of the numbers below N and PFCOUNT: the count, and the start of the value's SHA-1.
FROM_REDIS = {3: (3, "70823db4155f0ce1"), 1000: (1001, "056844b23674733c"), 1700: (1709, "9bd47144ab2ac05a"), 30000: (29850, "5bd83f33dedecef8")}


def digest(value):
    return hashlib.sha1(value).hexdigest()[:16]


def bytes_of_redis(server, chance):
    with Resp(server.port) as c:
        for n, expected in FROM_REDIS.items():
            for key, step in ("few:%d" % n, 50), ("long:" * 100 + str(n), n):
                c.pipeline([("PFADD", key, *range(first, min(n, first + step))) for first in range(0, n, step)])
                assert c.call("GETRANGE", key, 15, 15) == b"\x80"
                assert (c.call("PFCOUNT", key), digest(c.call("GET", key))) == expected, (n, step)
                assert c.call("PFADD", key, 0) == 0 and c.call("GETRANGE", key, 15, 15) == b"\0"
        assert c.call("EXPIRE", "few:1000", 5000) == 1
        assert c.call("PFMERGE", "few:1000", "few:30000", "missing") == "OK"
        assert c.call("PFCOUNT", "few:1000") == FROM_REDIS[30000][0] and c.call("TTL", "few:1000") > 4000
        # A dense destination keeps its registers, also beside a sparse source.
        assert c.call("PFADD", "low", *range(20000)) == c.call("PFADD", "high", *range(20000, 29990)) == c.call("PFADD", "rest", *range(29990, 30000)) == 1
        assert c.pipeline([("PFMERGE", "low", "high"), ("PFMERGE", "low", "rest"), ("PFCOUNT", "low")]) == ["OK", "OK", FROM_REDIS[30000][0]]
        assert digest(c.call("GET", "low")) == FROM_REDIS[30000][1]
        # So many scans of a sparse value would block the worker.
        assert c.call("PFADD", "repeated", *list(range(1000)) * 30) == 1
        assert c.pipeline([("STRLEN", "repeated"), ("PFCOUNT", "repeated")]) == [DENSE_SIZE, FROM_REDIS[1000][0]]


def corrupt_values_stay(server, chance):
    head = b"HYLL\1" + bytes(10) + b"\x80"
    values = {b"HYLL": "WRONGTYPE Key is not", b"HYLL" + bytes(100): "WRONGTYPE Key is not", head + b"\x7f": "INVALIDOBJ",
              head + b"\x40\x80": "INVALIDOBJ", head + b"\x7f\xff" * 200000: "INVALIDOBJ"}
    with Resp(server.port) as c:
        for value, error in values.items():
            assert c.call("SET", "bad", value) == "OK"
            for command in ("PFADD", "bad", *range(50)), ("PFCOUNT", "bad"), ("PFCOUNT", "new", "bad"), ("PFMERGE", "new", "bad"), ("PFMERGE", "bad"):
                assert c.call(*command).startswith(error), (value[:20], command)
            assert c.call("MGET", "bad", "new") == [value, None]


def no_element_is_lost(server, chance):
    """The counts in between must not leave a wrong cached count."""
    def send(first):
        with Resp(server.port) as c:
            c.pipeline([command for n in range(first, 30000, 80) for command in (("PFADD", "k", *range(n, n + 20)), ("PFCOUNT", "k"))])
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(send, range(0, 80, 20)))
    with Resp(server.port) as c:
        assert (c.call("PFCOUNT", "k"), digest(c.call("GET", "k"))) == FROM_REDIS[30000]


def counts_without_writing(server, chance):
    """The memory is full, and the user may only read."""
    with Resp(server.port) as writer, Resp(server.port) as reader:
        assert writer.call("AUTH", "writer", "pw") == reader.call("AUTH", "reader", "pw") == "OK"
        assert writer.pipeline([("PFADD", "a", *range(1000)), ("PFADD", "b", *range(30000))]) == [1, 1]
        for size in 100000, 12000, 1500:
            assert writer.pipeline([("SETRANGE", "%d:%d" % (size, n), size, "x") for n in range(2000)])[-1].startswith("OOM ")
        assert reader.pipeline([("PFCOUNT", "a"), ("PFCOUNT", "b"), ("PFCOUNT", "a", "b")]) == [FROM_REDIS[n][0] for n in (1000, 30000, 30000)]
        assert reader.call("PFADD", "a", "x").startswith("NOPERM") and reader.call("PFMERGE", "a", "b").startswith("NOPERM")
        # A few chunks of that size may still be free.
        replies = writer.pipeline([("PFMERGE", "new:%d" % n, "b") for n in range(200)])
        assert {reply.split()[0] for reply in replies} - {"OK"} == {"OOM"}, replies
        assert writer.pipeline([("EXISTS", "new:%d" % n) for n in range(200)]) == [int(reply == "OK") for reply in replies]


def grow(c, key):
    """Changes a dense value in place, with a cached count before each step."""
    assert c.call("PFADD", key, *range(29000)) == 1
    for first in range(29000, 30000, 10):
        c.pipeline([("PFCOUNT", key), ("PFADD", key, *range(first, first + 10))])


def survives_a_failover(cluster, chance):
    cluster.wait_recovered()
    primary = cluster.nodes[int(cluster.holders(b"k")[0][1:])]
    with Resp(next(node for node in cluster.nodes if node is not primary).port) as c:
        grow(c, "k")
        assert c.call("PFADD", "k", *range(-20, 0)) == 1
        value = c.call("GET", "k")
        assert c.call("WAIT", 1, 60000) == 1
        primary.kill()
        testlib.wait_for(lambda: c.call("GET", "k") == value, "the value at its replica")
        testlib.wait_for(lambda: c.call("PFCOUNT", "k") == c.call("PFCOUNT", "k", "missing"), "the count")
    cluster.nodes.remove(primary)


def survives_a_crash(server, chance):
    with Resp(server.port) as c:
        grow(c, "k")
        assert c.call("PFADD", "k", *range(-20, 0)) == 1
        value = c.call("GET", "k")
        assert c.call("WAITAOF", 1, 0, 60000) == [1, 0]
    server.kill()
    server.launch()
    server.wait_started()
    with Resp(server.port) as c:
        testlib.wait_for(lambda: c.call("GET", "k") == value, "the value from the journal")


def main():
    with tempfile.TemporaryDirectory(prefix="ringcache-hll-") as directory:
        os.chmod(directory, 0o777)
        users = os.path.join(directory, "users")
        with open(users, "w", encoding="ascii") as file:
            file.write("writer {0} read,write\nreader {0} read\n".format(passwords.hashed("pw")))
        options = {bytes_of_redis: [], corrupt_values_stay: [], no_element_is_lost: ["-t", "4"],
                   counts_without_writing: ["-m", "8", "-M", "--users=" + users], survives_a_crash: ["--data-dir=" + directory + "/data"]}
        testlib.tell([*options, survives_a_failover], testlib.arguments_of(__doc__),
                     lambda story: testlib.ringcached(options[story]) if story in options else testlib.Cluster(3))


if __name__ == "__main__":
    main()
