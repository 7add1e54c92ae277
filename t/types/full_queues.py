#!/usr/bin/python3
"""Transactions, scripts and moves at the memory limit: each is refused or runs whole, and queues can be drained.

    full_queues.py [--only NAME] [--steps 3000]
"""

import contextlib
import itertools
import os
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib
from resp import Error, Resp

OPTIONS = ["-m", "16", "-t", "2", "-M", "--scripts"]
RESERVE = "local job = redis.call('LPOP', KEYS[1]) if job then redis.call('ZADD', KEYS[2], 1, job) end return job"
ARCHIVE = "local job = redis.call('ZPOPMIN', KEYS[1])[1] redis.call('RPUSH', KEYS[2], job, job, job) return job"
ENQUEUE = "redis.call('SET', KEYS[2], ARGV[1]) return redis.call('RPUSH', KEYS[1], ARGV[1])"


def is_oom(reply):
    return isinstance(reply, Error) and "OOM" in reply


def job(number, size=500):
    return b"%d:" % number + b"j" * size


def fill(c, prefix="fill", size=900):
    """Writes strings until a whole batch is refused."""
    for batch in range(10000):
        if all(map(is_oom, c.pipeline([("SET", f"{prefix}:{batch}:{i}", b"f" * size) for i in range(100)]))):
            return
    raise AssertionError("the memory has no limit")


def transact(c, *commands):
    return c.pipeline([("MULTI",), *commands, ("EXEC",)])[-1]


def total(servers, name):
    return sum(int(server.stats()[name]) for server in servers)


def nodes_of(setting):
    return getattr(setting, "nodes", [setting])


def reserve_all(c, count):
    assert [c.call("EVAL", RESERVE, 2, "q", "r") for _ in range(count)] == [job(n) for n in range(count)]
    assert c.call("ZCARD", "r") == count and c.call("EXISTS", "q") == 0


def scripts_drain(server, *_):
    with Resp(server.port) as c:
        c.call("RPUSH", "q", *map(job, range(1000)))
        fill(c)
        assert is_oom(c.call("EVAL", ENQUEUE, 2, "q", "data", "x")) and is_oom(transact(c, ("SET", "data", "x"), ("LPOP", "q")))
        assert is_oom(c.call("MSET", "data", "x", "more", "y")) and c.call("EXISTS", "data", "more") == 0
        reserve_all(c, 1000)
        # A move frees about as much as it takes, so its pages are repaid at once. Only growth stays in the reserve.
        assert [c.call("EVAL", ARCHIVE, 2, "r", "done") for _ in range(1000)] == sorted(map(job, range(1000)))
        stats = server.stats()
        assert 512 << 10 < int(stats["reserve_used_bytes"]) < int(stats["reserve_bytes"]) == 8 << 20, stats
        assert stats["reserve_exhausted"] == "0" and c.call("LLEN", "done") == 3000
        assert c.call("DEL", "done", *(f"fill:{batch}:{i}" for batch in range(20) for i in range(100))) == 2001
        assert c.call("EVAL", ENQUEUE, 2, "q", "data", "x") == 1
        testlib.wait_for(lambda: server.stats()["reserve_used_bytes"] == "0", "the repayment")


def a_long_queue_drains(server, *_):
    """The sorted set needs more than half of -m."""
    with Resp(server.port) as c:
        c.call("RPUSH", "q", *map(job, range(6000)))
        fill(c)
        reserve_all(c, 6000)


def with_memory_file(server, *_):
    with Resp(server.port) as c:
        c.call("RPUSH", "q", *map(job, range(1000)))
        fill(c)
        reserve_all(c, 1000)
    assert server.stop() == 0
    server.start()
    with Resp(server.port) as c:
        assert c.call("ZCARD", "r") == 1000


def in_a_pool(server, *_):
    with Resp(server.port) as c:
        c.call("RPUSH", "p:q", *map(job, range(500)))
        fill(c, "p:fill")
        assert is_oom(c.call("EVAL", ENQUEUE, 2, "p:q", "p:data", "x")) and c.call("EVAL", ENQUEUE, 2, "q", "data", "x") == 1
        assert [c.call("EVAL", RESERVE, 2, "p:q", "p:r") for _ in range(500)] == [job(n) for n in range(500)]


def producers_leave_room(server, *_):
    """Neither a huge transaction nor scripts that only seem to remove use up what consumers need."""
    limiter = "redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, 1) return redis.call('ZADD', KEYS[1], 5, ARGV[1])"
    with Resp(server.port) as c:
        c.call("RPUSH", "q", *map(job, range(200)))
        assert any(map(is_oom, transact(c, *(("SET", f"big:{n}", b"b" * 5000) for n in range(6000)))))
        assert total([server], "reserve_exhausted") > 0
        assert all(map(is_oom, c.pipeline([("EVAL", limiter, 1, f"limit:{n}", b"l" * 3000) for n in range(2000)])))
        reserve_all(c, 200)


def tidy_producers_leave_room(server, *_):
    trimmer = "redis.call('LTRIM', KEYS[1], 0, 9) return redis.call('RPUSH', KEYS[1], ARGV[1])"
    with Resp(server.port) as c:
        c.call("RPUSH", "q", *map(job, range(200)))
        fill(c)
        for n in range(1200):
            replies = [transact(c, ("DEL", f"s{n}"), ("SET", f"s{n}", job(n, 3000))), c.call("EVAL", trimmer, 1, f"l{n}", job(n, 3000)),
                       transact(c, ("ZREMRANGEBYSCORE", f"z{n}", 0, 1), ("ZADD", f"z{n}", 5, job(n, 3000)))]
        assert all(map(is_oom, replies)) and total([server], "reserve_exhausted") == 0, replies
        reserve_all(c, 200)


def replay_finishes(server, *_):
    grow = "redis.call('LPOP', KEYS[1]) redis.call('SET', KEYS[2], string.rep('g', 6000))"
    with Resp(server.port) as c:
        c.call("RPUSH", "q", *range(1000))
        fill(c)
        assert c.pipeline([("EVAL", grow, 2, "q", f"result:{n}") for n in range(1000)]) == [None] * 1000
        count = c.call("DBSIZE")
    assert total([server], "reserve_used_bytes") > 4 << 20 and server.stop() == 0
    server.start()
    with Resp(server.port) as c:
        assert c.call("DBSIZE") == count and is_oom(c.call("EVAL", ENQUEUE, 2, "q", "data", "x"))


class Model:
    """Jobs pass from lists through other lists and sorted sets into strings."""

    def __init__(self, chance):
        self.chance, self.count, self.jobs = chance, 0, set()

    def key(self, kind):
        return f"{kind}{self.chance.randrange(4)}"

    def produce(self, c):
        self.count += 1
        new, queue, mark = job(self.count, self.chance.choice([10, 300, 3000])), self.key("q"), f"mark:{self.count}"
        if self.chance.random() < 0.5:
            reply = c.call("EVAL", ENQUEUE, 2, queue, mark, new)
        else:
            reply = transact(c, ("SET", mark, new), ("RPUSH", queue, new))
        if not is_oom(reply):
            self.jobs.add(new)
        assert c.call("EXISTS", mark) == (new in self.jobs), reply

    def consume(self, c):
        finish = "local job = redis.call('ZPOPMIN', KEYS[1])[1] if job then redis.call('SET', 'done:' .. job:match('%d+'), job) end"
        reply = c.call(*self.chance.choice([("EVAL", RESERVE, 2, self.key("q"), self.key("z")), ("EVAL", finish, 1, self.key("z")),
                                            ("LMOVE", self.key("q"), self.key("q"), "LEFT", "RIGHT")]))
        assert not isinstance(reply, Error), reply

    def make_room(self, c):
        c.call("DEL", *(f"fill:{self.chance.randrange(50)}:{i}" for i in range(100)))

    def check(self, c):
        found = [one for n in range(4) for one in c.call("LRANGE", f"q{n}", 0, -1) + c.call("ZRANGE", f"z{n}", 0, -1)]
        found += filter(None, c.pipeline([("GET", f"done:{n}") for n in range(1, self.count + 1)]))
        assert sorted(found) == sorted(self.jobs), f"{len(found)} of {len(self.jobs)} jobs"


def nothing_is_lost(setting, chance, steps):
    model, nodes = Model(chance), nodes_of(setting)
    clients = [Resp(node.port) for node in nodes]
    for _ in range(300):
        model.produce(clients[0])
    fill(clients[0])
    for _ in range(steps):
        chance.choices([model.produce, model.consume, model.make_room], [100, 100, 0.2])[0](chance.choice(clients))
    assert 300 < len(model.jobs) < model.count and total(nodes, "reserve_exhausted") == 0, (len(model.jobs), model.count)
    model.check(clients[0])
    return model


def fail_over(cluster, number):
    testlib.wait_for(lambda: all(value == "0" for node in cluster.nodes for name, value in node.stats("replication").items()
                                 if name.endswith(("lag_operations", "copies_pending"))), "the replicas")
    cluster.nodes.pop(number).kill()
    testlib.wait_for(lambda: sum(n["eligible"] for n in cluster.ringctl("nodes")["nodes"]) == 2, "the failover")


def nor_in_a_failover(cluster, chance, steps):
    model = nothing_is_lost(cluster, chance, steps)
    fail_over(cluster, chance.randrange(3))
    with Resp(cluster.nodes[0].port) as c:
        model.check(c)


def copies_reach_a_full_replica(cluster, *_):
    """A RENAME sends a whole copy, and so does the resync after a restart."""
    cluster.wait_recovered()
    source, renamed, queue, reserved = itertools.islice((key for key in (b"k%d" % n for n in range(99)) if cluster.holders(key) == ["n0", "n1"]), 4)
    with Resp(cluster.nodes[2].port) as c:
        c.pipeline([("RPUSH", key, *map(job, range(1000))) for key in (source, queue)])
        fill(c)
        assert c.pipeline([("EVAL", RESERVE, 2, queue, reserved)] * 1000) == list(map(job, range(1000)))
        assert cluster.nodes[1].stop() == 0
        cluster.nodes[1].start()
        cluster.wait_recovered()
        assert c.call("RENAME", source, renamed) == "OK"
        c.call("WAIT", 1, 20000)  # it can report 0, because a full replica has refused some of the strings
        fail_over(cluster, 0)
        assert c.pipeline([("LLEN", renamed), ("ZCARD", reserved)]) == [1000, 1000]


def only_small_hashes_are_updated(cluster, *_):
    """Through each node, and with further keys on all nodes."""
    def attempts(c, key):
        write = ("HSET", key, "state", "done")
        return [transact(c, write), transact(c, ("MGET", *range(20)), write), c.call("EVAL", "return redis.pcall(unpack(ARGV))", 0, *write)]

    cluster.wait_recovered()
    clients = [Resp(node.port) for node in cluster.nodes]
    c = clients[0]
    assert c.pipeline([("HSET", key, "state", "open") for key in ("{j}small", "{j}large")]) == [1, 1]
    assert c.pipeline([("HSET", "{j}large", n, job(n, 100000)) for n in range(40)]) == [1] * 40 and c.call("WAIT", 1, 20000) >= 1
    for c in clients:
        assert c.call("CONFIG", "SET", "maxmemory", "2mb") == "OK"
    fill(c, "{j}fill")
    for c in clients:
        testlib.wait_for(lambda: all(map(is_oom, attempts(c, "{j}large"))), "the refusals for a large hash")
        assert all(map(is_oom, attempts(c, "{j}new")))
        assert attempts(c, "{j}small") == [[0], [[None] * 20, 0], 0]


@contextlib.contextmanager
def setting(story):
    with tempfile.TemporaryDirectory(prefix="ringcache-") as directory:
        os.chmod(directory, 0o777)
        more = {with_memory_file: ["-e", directory + "/memory"], replay_finishes: ["--data-dir", directory + "/data", "--durable", "--sync=second"],
                only_small_hashes_are_updated: ["--hash-tags"],
                in_a_pool: ["-m", "64", "--eviction=lru", "--pool=jobs prefix=p: max=8m eviction=noeviction"]}.get(story, [])
        options = [option for option in OPTIONS if story is not in_a_pool or option != "-M"] + more
        is_clustered = story in (nor_in_a_failover, copies_reach_a_full_replica, only_small_hashes_are_updated)
        with testlib.Cluster(3, options) if is_clustered else testlib.ringcached(options) as made:
            yield made


if __name__ == "__main__":
    arguments = testlib.arguments_of(__doc__, steps=3000)
    testlib.tell([scripts_drain, a_long_queue_drains, with_memory_file, in_a_pool, producers_leave_room, tidy_producers_leave_room,
                  replay_finishes, nothing_is_lost, nor_in_a_failover, copies_reach_a_full_replica, only_small_hashes_are_updated],
                 arguments, setting, arguments.steps)
