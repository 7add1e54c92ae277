#!/usr/bin/env python3
"""Job queues in a durable cluster: kill -9 loses no confirmed job and tears no transaction, and a full queue can be drained."""

import concurrent.futures
import contextlib
import itertools
import os
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from forms import sized  # noqa: E402
from journaled import DATA_DIR  # noqa: E402
from resp import Error, Resp  # noqa: E402

DURABLE = [DATA_DIR, "--durable"]
TAGS = ["{queue%d}" % n for n in range(6)]
PADDING = b"." * 2000
NUMBERS = itertools.count()


def connect(node):
    c = Resp(node.port)
    c.call("SELECT", 1)
    return c


def execute(c, commands):
    """Returns the results of a transaction, or None unless it is confirmed."""
    results = c.pipeline([("MULTI",), *commands, ("EXEC",)])[-1]
    return results if isinstance(results, list) and not any(isinstance(result, Error) for result in results) else None


def enqueue(c, tag, count, confirmed):
    jobs = [b"%d" % next(NUMBERS) for _ in range(count)]
    commands = [command for job in jobs for command in [
        ("RPUSH", tag + "waiting", job + PADDING), ("ZADD", tag + "due", job, job), ("XADD", tag + "events", "*", "job", job)]]
    if int(jobs[0]) % 40 == 0:
        commands += [("RENAME", tag + "waiting", tag + "paused"), ("RENAME", tag + "paused", tag + "waiting")]
    if execute(c, [*commands, ("LMOVE", tag + "waiting", tag + "active", "LEFT", "RIGHT")]):
        confirmed.extend((tag, job) for job in jobs)
        return True
    return False


def work(node, confirmed, over):
    with contextlib.suppress(EOFError, ConnectionError), connect(node) as c:
        for tag in itertools.takewhile(lambda _: not over.wait(0.002), itertools.cycle(TAGS)):
            enqueue(c, tag, 1, confirmed)


def kill_under_load(cluster, victims, confirmed):
    over, goal = threading.Event(), len(confirmed) + sized(30, 300)
    with concurrent.futures.ThreadPoolExecutor(len(cluster.nodes)) as pool:
        clients = [pool.submit(work, node, confirmed, over) for node in cluster.nodes]
        try:
            testlib.wait_for(lambda: len(confirmed) >= goal, "confirmed jobs")
            for node in victims:
                node.process.kill()
        finally:
            over.set()
    for client in clients:
        client.result()
    for node in victims:
        node.process.wait(testlib.PATIENCE)


def check(node, confirmed):
    def read(tag):
        with contextlib.suppress(EOFError, ConnectionError), connect(node) as c:
            return execute(c, [("LRANGE", tag + "active", 0, -1), ("LRANGE", tag + "waiting", 0, -1),
                               ("ZRANGE", tag + "due", 0, -1), ("XRANGE", tag + "events", "-", "+")])
    for tag in TAGS:
        active, waiting, due, events = testlib.wait_for(lambda: read(tag), "the queue " + tag)
        jobs = [job.rstrip(b".") for job in active + waiting]
        assert jobs == [fields[1] for _, fields in events] and sorted(jobs) == sorted(due), tag + " has a part of a transaction"
        lost = {job for owner, job in confirmed if owner == tag} - set(jobs)
        assert not lost, "%s has lost %d jobs" % (tag, len(lost))


def queues_survive_kills():
    confirmed = []
    with restartable.Nodes(3, [*DURABLE, "-m", "128"]) as cluster:
        with connect(cluster.nodes[0]) as c:
            for tag in TAGS[::sized(3, 1)]:
                testlib.wait_for(lambda: enqueue(c, tag, 300, confirmed), "a large queue")
        for turn in range(sized(1, 6)):
            victim, survivor = cluster.nodes[turn % 3], cluster.nodes[turn % 3 - 1]
            kill_under_load(cluster, cluster.nodes, confirmed)
            voting.start(*cluster.nodes)
            check(survivor, confirmed)
            cluster.settle()
            kill_under_load(cluster, [victim], confirmed)
            check(survivor, confirmed)
            voting.start(victim)
            cluster.settle()
            check(victim, confirmed)


def refusals(cluster):
    """The two counters that the alerts watch."""
    return (sum(int(node.stats()["store_no_memory"]) for node in cluster.nodes),
            sum(int(node.stats("pools")["pools:default:refused_writes"]) for node in cluster.nodes))


def a_full_replica_stops_producers_but_not_consumers():
    job = b"j" * 20000
    with restartable.Nodes(3, [*DURABLE, "-m", "64"], {1: ["-m", "16", "--memory-ceiling=16"]}) as cluster, Resp(cluster.nodes[0].port) as c:
        keys = list(itertools.islice((key for key in restartable.KEYS if cluster.holders(key)[1] == "n1"), 4))
        for key in keys:
            testlib.wait_for(lambda: c.call("DEL", key) == 0, "a confirmed write")
        for key in keys * 300:
            if isinstance(reply := c.call("RPUSH", key, job, job), Error):
                break
        assert "OOM" in str(reply), reply
        assert refusals(cluster) == (1, 1), refusals(cluster)
        results = c.pipeline([("MULTI",), ("RPUSH", key, job), ("DEL", key), ("EXEC",)])[-1]
        assert results.startswith("OOM command not allowed"), results
        assert refusals(cluster) == (2, 2), refusals(cluster)
        assert c.call("LMOVE", keys[0], keys[1], "LEFT", "RIGHT") == job
        for key in keys:
            assert c.call("LPOP", key, 50) == [job] * 50
        testlib.wait_for(lambda: not isinstance(c.call("RPUSH", key, job), Error), "room for a job")


def a_replica_that_refuses_a_write_is_voted_out():
    """Otherwise a failover could undo any number of old writes that did not wait."""
    options = [*DURABLE, "--sync=second", "-I", "4m"]
    with restartable.Nodes(3, options, {1: ["-I", "1m"]}) as cluster, Resp(cluster.nodes[0].port) as c:
        large, small = itertools.islice((key for key in restartable.KEYS if list(cluster.holders(key)[:2]) == ["n0", "n1"]), 2)
        for command in [("HSET", large, "field"), ("SET", large)][:sized(1, 2)]:
            testlib.wait_for(lambda: c.call("SET", small, "1") == "OK", "a write")
            assert c.call(*command, b"x" * (2 << 20)) in ("OK", 1)
            restartable.wait_failover(cluster.nodes, cluster.nodes[1])
            testlib.wait_for(lambda: c.call("DEL", large) == 1, "the delete")
            cluster.settle()


if __name__ == "__main__":
    voting.run([queues_survive_kills, a_full_replica_stops_producers_but_not_consumers,
                a_replica_that_refuses_a_write_is_voted_out], __doc__)
