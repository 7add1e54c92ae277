#!/usr/bin/python3
"""BullMQ, Sidekiq and Celery run in database 0 of a cluster with --profile=redis, while its primary is killed again and again.

Workers and producers connect to the other two nodes. With --sync=always, every job runs that a producer has seen accepted.
Installs BullMQ from npm.

    queue_failover.py [--only NAME] [--kills N]
"""

import contextlib
import os
import subprocess
import sys
import tempfile
from pathlib import Path

import client
import restartable
import testlib
import voting
from journaled import DATA_DIR
from redis_setup import BULLMQ, need, run

JOBS_BETWEEN_KILLS = 200


@contextlib.contextmanager
def running(command, **environment):
    with subprocess.Popen(command, cwd=client.HERE, env=dict(os.environ, **environment), stdout=subprocess.DEVNULL,
                          preexec_fn=testlib.die_with_parent) as process:
        try:
            yield process
        finally:
            process.kill()


def numbers_in(path):
    return {int(line) for line in path.read_text().split("\n")[:-1]}


def survive(producer, worker, options, kills):
    """Both commands append the number of each job to the file $JOB_LOG: when it is accepted, and when it runs."""
    with restartable.Nodes(3, ["--profile=redis", "-m", "128", *options]) as cluster, tempfile.TemporaryDirectory(prefix="ringcache-") as directory:
        primary, *others = cluster.nodes
        accepted, ran = Path(directory, "accepted"), Path(directory, "ran")
        accepted.touch()
        ran.touch()
        urls = ["redis://127.0.0.1:%d/0" % node.port for node in others]

        def await_progress():
            goal = max(numbers_in(accepted), default=0) + JOBS_BETWEEN_KILLS
            testlib.wait_for(lambda: max(numbers_in(ran), default=0) >= goal, "jobs that run")

        with running(worker, REDIS_URL=urls[0], JOB_LOG=ran), running(worker, REDIS_URL=urls[1], JOB_LOG=ran):
            with running(producer, REDIS_URL=urls[1], JOB_LOG=accepted):
                for _ in range(kills):
                    await_progress()
                    primary.kill()
                    await_progress()
                    voting.start(primary)
                    cluster.settle()
                await_progress()
            if "--sync=always" in options:
                testlib.wait_for(lambda: numbers_in(accepted) <= numbers_in(ran), lambda: "the jobs %s" % (numbers_in(accepted) - numbers_in(ran)))
        print("%s: %d kills, %d jobs accepted" % (" ".join(options[1:]) or "no journal", kills, len(numbers_in(accepted))))


def survive_both(producer, worker, kills):
    survive(producer, worker, [DATA_DIR, "--sync=always"], kills)
    survive(producer, worker, [], max(kills // 5, 1))


def bullmq_jobs(kills, _):
    with tempfile.TemporaryDirectory(prefix="ringcache-") as directory:
        run("npm", "npm", "install", "--silent", "--ignore-scripts", "--omit=optional", "--prefix", directory, *BULLMQ)
        survive_both(*(["node", "failover_bullmq.js", directory, role] for role in ("producer", "worker")), kills)


def sidekiq_jobs(kills, _):
    run("ruby-sidekiq", "ruby", "-e", "begin; require 'sidekiq'; rescue LoadError; exit 77; end")
    survive_both(["ruby", "failover_sidekiq.rb"], ["sidekiq", "-r", "./failover_sidekiq.rb"], kills)


def celery_tasks(kills, _):
    need("celery", "python3-celery")
    programs = [sys.executable, "failover_celery.py"], [sys.executable, "-m", "celery", "-A", "failover_celery", "worker", "-c", "2"]
    survive_both(*programs, kills)
    survive(*programs, [DATA_DIR, "--sync=second"], kills)


arguments = testlib.arguments_of(__doc__, kills=10)
testlib.tell([bullmq_jobs, sidekiq_jobs, celery_tasks], arguments, lambda _: contextlib.nullcontext(arguments.kills))
