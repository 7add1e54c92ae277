#!/usr/bin/env python3
"""A durable queue with a long backlog, on real disks, with redis-py: no failure loses a job, and pops resume soon."""

import concurrent.futures
import contextlib
import os
import signal
import sys
import tempfile
import threading
import time

import redis

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import restartable  # noqa: E402
import testlib  # noqa: E402
import timing  # noqa: E402
import voting  # noqa: E402

WORKERS = 20


def insist(call, *arguments):
    def attempt():
        with contextlib.suppress(redis.RedisError):
            return [call(*arguments)]
    return testlib.wait_for(attempt, "a successful command")[0]


@contextlib.contextmanager
def queue(jobs, strings, *options):
    """Yields the primary, its replica, the third node, and a client of that. Values have 1,000 bytes."""
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder:
        directories = {i: ["--data-dir=%s/%d" % (folder, i)] for i in range(3)}
        with restartable.Nodes(3, ["--profile=redis", "--durable", *options], directories) as cluster:
            names = cluster.holders(b"queue")
            nodes = sorted(cluster.nodes, key=lambda node: (names + [node.name]).index(node.name))
            client = redis.Redis(port=nodes[2].port)
            insist(client.delete, "queue")
            for first in range(0, strings, 500):
                client.mset({"string:%d" % n: os.urandom(1000) for n in range(first, first + 500)})
            for _ in range(0, jobs, 500):
                client.rpush("queue", *(os.urandom(1000) for _ in range(500)))
            yield *nodes, client
            for node in nodes:
                node.kill()


def pop_during(fault, client):
    """Returns the number of delivered jobs, and the longest time without one."""
    times, over = [], threading.Event()

    def work():
        while not over.wait(0.02):
            with contextlib.suppress(redis.RedisError):
                if client.brpop("queue", 1):
                    times.append(time.monotonic())
    with concurrent.futures.ThreadPoolExecutor(WORKERS) as pool:
        workers = [pool.submit(work) for _ in range(WORKERS)]
        try:
            testlib.wait_for(lambda: len(times) > 200, "the first jobs")
            fault()
            goal = len(times) + 200
            testlib.wait_for(lambda: len(times) > goal, "jobs after the fault")
        finally:
            over.set()
    for worker in workers:
        worker.result()
    times.sort()
    return len(times), max(later - earlier for earlier, later in zip(times, times[1:]))


def fail_holder(jobs, victim, how, *options):
    with queue(jobs, 0, "-m", "2000", *options) as (*nodes, client):
        def fault():
            voting.stop(nodes[victim], how=how)
            testlib.wait_for(lambda: nodes[2].stats()["curr_items"] != "0" and voting.own_stats(nodes[2])["learning"] == "0",
                             "a complete stand-in")
        delivered, pause = pop_during(fault, client)
        lost = jobs - delivered - insist(client.llen, "queue")
        print("%d MB, %s to the %s: %d jobs lost, longest pause %.2f s" % (jobs // 1000, how.name, ("primary", "replica")[victim], lost, pause))
        assert lost == 0
        timing.check(pause < 2, "pops resume within 2 s")


def the_primary_is_killed():
    fail_holder(600000, 0, signal.SIGKILL)


def the_replica_stops():
    fail_holder(600000, 1, signal.SIGTERM)


def the_copy_is_slow():
    fail_holder(60000, 0, signal.SIGKILL, "--refill-rate=10")


def a_rename_in_full_memory():
    for how in signal.SIGKILL, signal.SIGTERM:
        with queue(58000, 38000, "-m", "128") as (primary, _, _, client):
            with contextlib.suppress(redis.RedisError):
                client.rename("queue", "batch")
            insist(client.rpush, "queue", "job")
            voting.stop(primary, how=how)
            insist(client.set, "after", 1)
            assert client.llen("batch") == 58000


def all_crash_while_the_replica_lacks_a_pop():
    with queue(58000, 38000, "-m", "128", "--refill-rate=10") as (primary, replica, third, client), primary.connect() as c:
        direct = redis.Redis(port=primary.port)
        replica.process.send_signal(signal.SIGSTOP)
        c.send(b"*2\r\n$4\r\nRPOP\r\n$5\r\nqueue\r\n")
        testlib.wait_for(lambda: direct.llen("queue") == 57999, "the pop")
        time.sleep(0.1)  # for the primary's journal; the result must be right either way
        voting.power_off(primary, replica, third)
        voting.start(primary, replica, third)
        left = insist(client.llen, "queue")
        begin = time.monotonic()
        insist(client.rpop, "queue")
        pause = time.monotonic() - begin
        print("58 MB, all nodes crash: the first pop succeeds %.2f s after the first read" % pause)
        delivered, _ = pop_during(lambda: None, client)
        assert left >= 57999 and client.llen("queue") == left - 1 - delivered
        timing.check(pause < 2, "pops resume within 2 s")


if __name__ == "__main__":
    voting.run([a_rename_in_full_memory, all_crash_while_the_replica_lacks_a_pop, the_copy_is_slow, the_primary_is_killed,
                the_replica_stops], __doc__)
