#!/usr/bin/python3
"""RQ and BullMQ enqueue jobs until the memory is full, and a worker then finishes all of them.
BullMQ comes from npm, and runs only in the full form.

    full_server.py [--only NAME]
"""

import random
import tempfile

import client  # noqa: F401
import testlib
from forms import full_story, sized
from redis_setup import BULLMQ, connect, need, redis, run
from ringctl_runner import run_ringctl

OPTIONS = ["-m", "4", "-t", "1", "-M", "--scripts"]


def rq_2_needs_room(rq, port, queue, jobs):
    """RQ 2 begins a job with a new hash, which a full server refuses, as Redis does (doc/memory.md).

    The worker ends, but RQ still lists each job. Raises the limit, and returns the jobs that were not interrupted."""
    rq.SimpleWorker([queue], connection=queue.connection).work(burst=True, logging_level="CRITICAL")
    run_ringctl("config", "set", "memory-limit", "16", at=port)
    held = {name.decode() for name in queue.connection.lrange(queue.intermediate_queue_key, 0, -1)}
    held |= {*queue.started_job_registry.get_job_ids(), *queue.failed_job_registry.get_job_ids()}
    others = [job for job in jobs if job.id not in held]
    assert len(held) <= 1 and queue.job_ids == [job.id for job in others if job.get_status() != "finished"], held
    return others


def rq_drains(port, db):
    rq = need("rq", "python3-rq")
    queue, jobs = rq.Queue("full", connection=connect(port, db=db)), []
    try:
        for n in range(100000):
            jobs.append(queue.enqueue("builtins.len", random.Random(n).randbytes(10000)))
    except redis.ResponseError as error:
        # Newer releases of redis-py replace the code OOM with a class.
        assert type(error).__name__ == "OutOfMemoryError" or "OOM" in str(error) or "out of memory" in str(error), error
    assert 100 < len(jobs) == len(queue) < 100000
    if int(rq.VERSION.split(".")[0]) >= 2:
        jobs = rq_2_needs_room(rq, port, queue, jobs)
    rq.SimpleWorker([queue], connection=queue.connection).work(burst=True, logging_level="CRITICAL")
    assert [job.get_status() for job in jobs] == ["finished"] * len(jobs)


@full_story
def bullmq_drains(port, db):
    with tempfile.TemporaryDirectory(prefix="ringcache-") as directory:
        run("npm", "npm", "install", "--silent", "--ignore-scripts", "--omit=optional", "--prefix", directory, *BULLMQ)
        run("node", "node", "bullmq_drain.js", directory, db, port)


if __name__ == "__main__":
    arguments = testlib.arguments_of(__doc__)
    for story in rq_drains, bullmq_drains:
        if not testlib.is_selected(story, arguments):
            continue
        with testlib.ringcached(OPTIONS) as server:
            story(server.port, 0)
        for db in sized([0], [0, 4]):
            with testlib.Cluster(3, OPTIONS) as cluster:
                cluster.wait_linked()
                cluster.ringctl("databases", "group", "4")
                story(cluster.nodes[0].port, db)
        print(story.__name__, flush=True)
