#!/usr/bin/python3
"""Blocked Redis clients of real servers: timers, sockets, several workers, and changes of the cluster.

    blocking.py [--only NAME] [--waiters 1000]
"""

import os
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib
from resp import Resp

OPTIONS = ["-m", "64", "-t", "2", "-c", "2048"]


def wait_blocked(server, count):
    testlib.wait_for(lambda: int(server.stats()["blocked_clients"]) == count, "%d blocked clients" % count)


def block(server, *words):
    client = Resp(server.port)
    client.send(*words)
    return client


def standalone(server, _, count):
    patient, gone = block(server, "BLPOP", "slow", 3.1), block(server, "BLPOP", "jobs", 0)
    wait_blocked(server, 2)
    gone.send("SET", "unread", "x" * 300000)
    gone.close()
    wait_blocked(server, 1)
    begun = time.monotonic()
    with block(server, "BLPOP", "jobs", 0.05) as c:
        assert c.read() is None and time.monotonic() - begun >= 0.05
    assert patient.read() is None, "it is not closed as idle"
    assert patient.call("SLOWLOG", "LEN") == 0

    waiters = [block(server, "BLPOP", "jobs", 0) for _ in range(count)]
    wait_blocked(server, count)
    with Resp(server.port) as c:
        assert c.call("RPUSH", "jobs", 0) == 1
        wait_blocked(server, count - 1)
        assert server.stats()["blocked_wakeups"] == "1"
        assert c.call("RPUSH", "jobs", *range(1, count)) == count - 1
    assert sorted(int(c.read()[1]) for c in waiters) == list(range(count))


def with_libevent(server, *_):
    with block(server, "BLPOP", "jobs", 0.05) as c:
        assert c.read() is None
        c.send("BLPOP", "jobs", 0)
        wait_blocked(server, 1)
    wait_blocked(server, 0)


def waiters_survive(cluster, *_):
    """A join, a drain and a failover. Each moves some of the keys."""
    node, keys = cluster.nodes[0], [b"jobs:%d" % n for n in range(40)]
    cluster.wait_linked()
    waiters = [block(node, "BLPOP", key, 0) for key in keys]

    def serve_all():
        with Resp(cluster.nodes[1].port) as producer:
            assert [producer.call("RPUSH", key, "x") for key in keys] == [1] * len(keys)
        for key, c in zip(keys, waiters):
            assert c.read() == [key, b"x"]
            c.send("BLPOP", key, 0)
        wait_blocked(node, len(keys))

    serve_all()
    port, peer = testlib.free_ports(2)
    cluster.nodes.append(testlib.Node(port, ["--join=" + cluster.list[0].split("=")[1], "--node=n3=127.0.0.1:%d/%d" % (port, peer),
                                             "--secret=" + cluster.secret.name, *OPTIONS]))
    cluster.nodes[3].wait_serving()
    testlib.wait_for(lambda: sum(n["eligible"] for n in cluster.ringctl("nodes")["nodes"]) == 4, "the join")
    cluster.wait_recovered()
    serve_all()
    with block(cluster.nodes[3], "BLPOP", "never", 0) as c:
        cluster.ringctl("nodes", "remove", "n3")
        assert cluster.nodes.pop().stop() == 0 and c.file.read() == b""
    cluster.wait_recovered()
    serve_all()
    cluster.nodes.pop().kill()
    testlib.wait_for(lambda: sum(n["eligible"] for n in cluster.ringctl("nodes")["nodes"]) == 2, "the failover")
    serve_all()


def earlier_keys_come_first(cluster, *_):
    with Resp(cluster.nodes[1].port) as producer:
        for high, low in ((b"high:%d" % n, b"low:%d" % n) for n in range(20)):
            with block(cluster.nodes[0], "BRPOP", high, low, 20) as c:
                wait_blocked(cluster.nodes[0], 1)
                assert producer.pipeline([("MULTI",), ("LPUSH", high, "h"), ("LPUSH", low, "l"), ("EXEC",)])[-1] == [1, 1]
                assert c.read() == [high, b"h"]


def a_crowd_keeps_the_order_of_keys(cluster, *_):
    node, keys = cluster.nodes[0], [b"queue:%d" % n for n in range(9)]
    crowd = []
    cluster.wait_recovered()
    for count in range(1, 41):
        crowd.append(block(node, "BRPOP", *keys, 0))
        wait_blocked(node, count)
    time.sleep(0.1)
    with Resp(cluster.nodes[1].port) as producer:
        for high, low in zip(keys, keys[1:]):
            assert producer.call("LPUSH", low, "alone") == 1 and crowd.pop(0).read() == [low, b"alone"]
            assert producer.pipeline([("MULTI",), ("LPUSH", low, "l"), ("LPUSH", high, "h"), ("EXEC",)])[-1] == [1, 1]
            assert [crowd.pop(0).read(), crowd.pop(0).read()] == [[high, b"h"], [low, b"l"]]


def invalidations_follow_the_reply(cluster, *_):
    with Resp(cluster.nodes[0].port, version=3) as c, Resp(cluster.nodes[1].port) as producer:
        assert c.call("CLIENT", "TRACKING", "ON") == "OK"
        for source, target in ((b"from:%d" % n, b"to:%d" % n) for n in range(12)):
            assert c.call("LLEN", target) == 0
            c.send("BLMOVE", source, target, "LEFT", "LEFT", 0)
            wait_blocked(cluster.nodes[0], 1)
            assert producer.call("LPUSH", source, "job") == 1
            assert [c.read(), c.read()] == [b"job", [b"invalidate", [target]]]


def setting(story):
    if story is a_crowd_keeps_the_order_of_keys:  # over one link, waiters arrive in their order
        return testlib.Cluster(3, ["-t", "1"])
    if story in (waiters_survive, earlier_keys_come_first, invalidations_follow_the_reply):
        return testlib.Cluster(3, OPTIONS)
    return testlib.ringcached(OPTIONS + (["--io=event"] if story is with_libevent else ["-o", "idle_timeout=1", "--slow-threshold=3000000"]))


if __name__ == "__main__":
    arguments = testlib.arguments_of(__doc__, waiters=300)
    testlib.tell([standalone, with_libevent, waiters_survive, earlier_keys_come_first, a_crowd_keeps_the_order_of_keys,
                  invalidations_follow_the_reply], arguments, setting, arguments.waiters)
