#!/usr/bin/python3
"""A node whose users may be outdated delivers what it has admitted, and runs nothing new.

The nodes have the files of `ringctl init queue`: TLS, cluster users and one durable primary."""

import concurrent.futures
import contextlib
import itertools
import select
import threading
import time

from queue_nodes import CLOSED, Queue
import pops
import testcluster
import testlib
import voting
from forms import full_story
from resp import Error, encode

PAST_THE_LEASE = 3.3  # seconds
LARGE = b"x" * (12 << 20)


def rest(c):
    """The replies up to an orderly end. A reset raises an error."""
    replies = []
    with contextlib.suppress(EOFError):
        for _ in range(1000):
            replies.append(c.read())
    return replies


def replies_outlast_the_lease():
    """The requests leave the third node before it is paused, and their replies arrive meanwhile."""
    with Queue() as queue:
        primary, third = queue.primary, queue.third
        queue.add_user(queue.primary, "gone")
        jobs = [pops.Pop(third, kind, queue.login) for kind in pops.KINDS]
        idle, slow, writer, admitted, sleeper = (queue.login(third, "gone") for _ in range(5))
        memcached = testlib.Connection(queue.tls.wrap_socket(third.connect().socket, server_hostname=third.host))
        login = b"app " + queue.passwords["app"].encode()
        assert memcached.ask(b"set auth 0 0 %d\r\n%s\r\n" % (len(login), login)) == b"STORED\r\n"
        assert idle.pipeline([("RPUSH", "large", LARGE), ("RPUSH", "small", "a", "b"), ("SET", "n", 1)]) == [1, 2, "OK"]
        sleeper.send("BRPOP", "empty", 0)
        slow.send("LPOP", "large")
        assert select.select([slow.socket], [], [], testlib.PATIENCE)[0]  # until then, the reply could delay the requests below
        with contextlib.ExitStack() as pause:
            with voting.paused(primary.pid):
                for job in jobs:
                    job.send()
                admitted.send("BRPOP", "small", 0)
                writer.socket.sendall(b"".join(encode(*words) for words in (["MULTI"], ["INCR", "a"], ["PUBLISH", "c", "m"], ["INCR", "b"], ["EXEC"])))
                memcached.send(b"incr n 1\r\n")
                time.sleep(0.2)
                pause.enter_context(queue.paused(third))
            began = time.monotonic()
            queue.wait_reply(primary, 1, "ACL", "DELUSER", "gone")
            assert queue.call(primary, "RPUSH", "empty", "job") == 1
            for c in idle, slow, admitted:
                c.send("RPOP", "small")
            memcached.send(b"incr n 1\r\n")
            time.sleep(max(0, began + PAST_THE_LEASE - time.monotonic()))
        assert rest(idle) == rest(sleeper) == []
        assert rest(admitted) == [[b"small", b"b"]]
        assert (replies := rest(writer))[-1] == [1, 0, 1], replies
        assert memcached.rest().count(b"\n") == 1 and queue.call(primary, "GET", "n") == b"2"  # without a receipt, the reply can be an error
        slow.socket.sendall(encode("RPOP", "small") * 500000)
        assert rest(slow) == [LARGE]
        for job in jobs:
            job.port, replies = primary, rest(job.client)
            assert ("b'job'" in repr(replies)) + job.left() == 1, (job.take, replies)
        assert [queue.call(primary, "LLEN", key) for key in ("small", "empty")] == [1, 1]


def a_large_reply_in_transit_outlasts_the_lease():
    with Queue() as queue, queue.login(queue.third) as c:
        assert c.call("RPUSH", "large", LARGE) == 1
        c.send("LPOP", "large")
        queue.wait_reply(queue.primary, 0, "LLEN", "large")
        with queue.paused(queue.third):
            time.sleep(PAST_THE_LEASE)
        assert rest(c) == [LARGE]


@full_story
def a_repetition_takes_no_job_for_a_removed_user():
    with testcluster.new_lab(3) as lab, Queue(lab=lab) as queue:
        queue.add_user(queue.primary, "gone")
        commands = ["BRPOP", "q", 0], ["RPOP", "q"], ["EVAL", "return redis.call('RPOP', KEYS[1])", 1, "q"]
        idle, *workers = (queue.login(queue.third, "gone") for _ in range(1 + 2 * len(commands)))
        with queue.cut_off(queue.third):
            for c, words in zip(workers, commands * 2):
                c.send(*words)
                time.sleep(0.45)
            assert rest(idle) == []
            queue.wait_reply(queue.primary, 1, "ACL", "DELUSER", "gone")
            time.sleep(2)
            assert queue.call(queue.primary, "RPUSH", "q", *range(10)) == 10
        replies = [reply for c in workers for reply in rest(c)]
        assert all(isinstance(reply, Error) for reply in replies), replies
        assert queue.call(queue.primary, "LLEN", "q") == 10


def count_jobs(queue, node, fault, take=(("BRPOP", "q", 1),)):
    """20 workers take jobs through NODE, which has FAULT three times. The primary's own clients have no receipts (doc/queues.md),
    so a pop of theirs can fail after it has run. The primary must count each job that is lost in this way."""
    pushed, taken, done = [], [], threading.Event()
    other = queue.replica if node is queue.third else queue.third

    def repeat(at, step):
        while not done.is_set():
            try:
                with queue.login(at) as c:
                    while not done.is_set():
                        step(c)
            except CLOSED:
                time.sleep(0.1)

    def produce(c, numbers=itertools.count()):
        jobs = [b"job%d" % next(numbers) for _ in range(50)]
        if isinstance(length := c.call("LPUSH", "q", *jobs), int):
            pushed.extend(jobs)
            time.sleep(0.05 * (length > 1000))

    def work(c):
        c.socket.sendall(b"".join(encode(*words) for words in take))
        for _ in take:
            taken.extend(word.encode() for word in repr(c.read()).split("'") if word.startswith("job"))

    with concurrent.futures.ThreadPoolExecutor(21) as pool:
        clients = [pool.submit(repeat, other, produce), *(pool.submit(repeat, node, work) for _ in range(20))]
        try:
            for _ in range(3):
                before = len(taken)
                testlib.wait_for(lambda: len(taken) > before + 500, "some jobs")
                with fault(node):
                    time.sleep(5)
                queue.wait_writable(node)
        finally:
            done.set()
    for client in clients:
        client.result()
    lost = set(pushed) - set(taken) - set(queue.call(other, "LRANGE", "q", 0, -1))
    print("%d jobs were taken, and %d lost" % (len(taken), len(lost)))
    if node is queue.primary:
        said = queue.run_ringctl("stats").stdout
        counted, = (int(line.split()[2]) for line in said.splitlines() if line.startswith(node.name + " pops_undelivered "))
        assert len(lost) <= counted, (lost, counted)
    else:
        assert not lost, lost
    assert len(set(taken)) == len(taken)


PIPELINE = ("RPOP", "q"), ("PING",), ("MULTI",), ("RPOP", "q"), ("INCR", "n"), ("EXEC",), ("BRPOP", "q", 1)


@full_story
def workers_of_a_node_that_is_cut_off():
    with testcluster.new_lab(3) as lab, Queue(lab=lab) as queue:
        count_jobs(queue, queue.third, queue.cut_off)


@full_story
def workers_of_a_paused_node():
    with Queue() as queue:
        count_jobs(queue, queue.third, queue.paused)


@full_story
def pipelines_of_a_paused_replica():
    with Queue() as queue:
        count_jobs(queue, queue.replica, queue.paused, PIPELINE)


@full_story
def pipelines_of_a_primary_that_is_cut_off():
    with testcluster.new_lab(3) as lab, Queue(lab=lab) as queue:
        count_jobs(queue, queue.primary, queue.cut_off, PIPELINE)


@full_story
def workers_of_a_paused_primary():
    with Queue() as queue:
        count_jobs(queue, queue.primary, queue.paused)


voting.run([replies_outlast_the_lease, a_large_reply_in_transit_outlasts_the_lease, a_repetition_takes_no_job_for_a_removed_user,
            workers_of_a_node_that_is_cut_off, workers_of_a_paused_node, pipelines_of_a_paused_replica,
            pipelines_of_a_primary_that_is_cut_off, workers_of_a_paused_primary], __doc__)
