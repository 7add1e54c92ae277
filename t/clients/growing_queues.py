#!/usr/bin/python3
"""Real clients carry on while a cluster grows: RQ in database 0 through `ringctl placement sharded`, and redis-py's
cluster client through `ringctl move`. Neither may see an error.

    growing_queues.py [--only NAME]
"""

import concurrent.futures
import contextlib
import logging
import multiprocessing
import os
import tempfile
import threading

from redis_setup import connect, need, redis

import durable_nodes
import redis_nodes
import restartable
import testlib
import voting
from checked_load import Load
from forms import sized

rq = need("rq", "python3-rq")
processes = multiprocessing.get_context("fork")


def work(port):
    queue = rq.Queue("jobs", connection=connect(port))
    rq.SimpleWorker([queue], connection=queue.connection).work(logging_level="CRITICAL")


def rq_runs_each_job_once():
    """A job writes its number to a file. Its workers block on each of the three nodes."""
    options = ["--profile=redis", "--durable", "--sync=always", "-m", "64"]
    with durable_nodes.Nodes(3, options) as cluster, tempfile.TemporaryFile("a+b") as log:
        def done():
            assert all(worker.is_alive() for worker in workers), "a worker has exited"
            return sorted(map(int, os.pread(log.fileno(), 1 << 24, 0).split()))

        def enqueue():
            queue.enqueue("os.write", log.fileno(), b"%d\n" % len(jobs))
            jobs.append(len(jobs))

        jobs = []
        queue = rq.Queue("jobs", connection=connect(cluster.nodes[1].port))
        workers = [processes.Process(target=work, args=(node.port,), daemon=True) for node in cluster.nodes]
        for worker in workers:
            worker.start()
        with Load(cluster.nodes[2].port), concurrent.futures.ThreadPoolExecutor() as pool:
            testlib.wait_for(lambda: enqueue() or len(done()) > 10, "the first jobs")
            switch = pool.submit(cluster.ringctl, "placement", "sharded", "--group=0", "--yes")
            while not switch.done():
                enqueue()
            assert switch.result()["placement"] == "sharded"
            for _ in range(sized(20, 500)):
                enqueue()
        testlib.wait_for(lambda: done() and queue.finished_job_registry.count == len(jobs), "all jobs")
        assert done() == jobs and queue.failed_job_registry.count == 0
        for worker in workers:
            worker.kill()
            worker.join()
        cluster.expect_warm()


def a_cluster_client_follows_slots():
    def count():
        tls = {"ssl": True, "ssl_ca_certs": testlib.certificate()} if testlib.SPEAKS_TLS else {}
        with contextlib.closing(redis.RedisCluster("127.0.0.1", ports[0].cluster, **tls)) as client:
            while not over.is_set():
                assert [client.incr("key:%d" % n) for n in range(30)] == [len(rounds) + 1] * 30
                rounds.append(client.get_node_from_key("key:1").port)

    def advance(port):
        before = len(rounds)
        testlib.wait_for(lambda: counting.done() and counting.result() or len(rounds) > before + 1 and rounds[-1] == port, "the client")

    logging.disable()  # redis-py 4 logs each redirection with a traceback
    ports, over, rounds = [redis_nodes.new_ports() for _ in range(3)], threading.Event(), []
    with restartable.Nodes(3, ["--ring=slots"], dict(enumerate(map(redis_nodes.options_of, ports)))) as cluster, \
            concurrent.futures.ThreadPoolExecutor() as pool:
        home = cluster.by_role(b"key:1")[0].number
        counting = pool.submit(count)
        try:
            advance(ports[home].cluster)
            for number in [(home + 1) % 3, (home + 2) % 3] * sized(1, 10):
                cluster.ringctl("move", "--slots", "0-16383", "n%d" % number)
                advance(ports[number].cluster)
            cluster.ringctl("move", "--undo", "--all")
            advance(ports[home].cluster)
        finally:
            over.set()
        counting.result()


voting.run([rq_runs_each_job_once, a_cluster_client_follows_slots], __doc__)
