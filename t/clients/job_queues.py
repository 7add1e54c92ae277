#!/usr/bin/python3
"""BullMQ, Celery and Sidekiq run jobs, with producers and workers on different nodes. Installs BullMQ from npm.

    job_queues.py [--only NAME] [--reference PROGRAM]
"""

import gc
import os
import subprocess
import tempfile

import client
import testlib
from redis_setup import BULLMQ, connect, need, run, run_applications


def celery_tasks(ports, _):
    celery = need("celery", "python3-celery")
    from celery.contrib.testing.worker import start_worker
    urls = ["redis://127.0.0.1:%d/2" % port for port in ports]
    app = celery.Celery(backend=urls[2])
    app.conf.update(broker_write_url=urls[0], broker_read_url=urls[1])

    @app.task
    def total(numbers):
        return sum(numbers)
    with start_worker(app, perform_ping_check=False):
        assert total.apply_async(([1, 2],), countdown=0.1).get(timeout=testlib.PATIENCE) == 3
        assert celery.chord(total.s([n, n]) for n in range(100))(total.s()).get(timeout=testlib.PATIENCE) == 9900
    # Results unsubscribe when they are collected, which needs the server.
    gc.collect()


def sidekiq_jobs(ports, _):
    run("ruby-sidekiq", "ruby", "sidekiq_jobs.rb", ports[0])
    node = connect(ports[2], db=3)
    environment = dict(os.environ, REDIS_URL="redis://127.0.0.1:%d/3" % ports[1])
    with subprocess.Popen(["sidekiq", "-r", "./sidekiq_jobs.rb", "-q", "high", "-q", "default"], cwd=client.HERE, env=environment,
                          stdout=subprocess.DEVNULL, preexec_fn=testlib.die_with_parent) as worker:
        try:
            testlib.wait_for(lambda: node.llen("done") >= 101 and node.zcard("dead") == 1, "the jobs")
        finally:
            worker.terminate()
    assert worker.returncode == 0 and sorted(map(int, node.lrange("done", 0, -1))) == list(range(101))


def bullmq_jobs(ports, _):
    with tempfile.TemporaryDirectory(prefix="ringcache-") as directory:
        run("npm", "npm", "install", "--silent", "--ignore-scripts", "--omit=optional", "--prefix", directory, *BULLMQ)
        # The keys of the first queue are spread over all nodes, and those of the others have one primary.
        for db, queue in ((0, "spread"), (1, "{tagged}"), (4, "grouped")):
            run("node", "node", "bullmq_jobs.js", directory, db, queue, *ports)


run_applications([celery_tasks, sidekiq_jobs, bullmq_jobs], __doc__, grouped=[4])
run_applications([sidekiq_jobs], __doc__, grouped=[3])
