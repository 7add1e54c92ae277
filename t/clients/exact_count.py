#!/usr/bin/python3
"""The current redis-py, with its default retries, counts exactly while a primary with --sync=always is killed again and again.

Installs redis-py as client_caches.py does. t/resp/receipts.py has the short form.

    exact_count.py [--kills N]
"""

import concurrent.futures
import os
import subprocess
import sys
import tempfile
import threading

import client  # noqa: F401
import restartable
import testlib
import voting
from journaled import DATA_DIR
from redis_setup import REDIS_PY, install_redis_py, redis

LIBRARY = "#!lua name=counting\nredis.register_function('count', function(keys) return redis.call('INCR', keys[1]) end)"


def incr(r, key):
    return [r.incr(key)]


def push(r, key):
    return [r.rpush(key, "")]


def lock(r, key):
    assert r.set(key + ":lock", 1, nx=True) and r.delete(key + ":lock") == 1
    return [r.hincrby(key, "field")]


def script(r, key):
    return [r.register_script("return redis.call('INCR', KEYS[1])")([key])]


def function(r, key):
    return [r.fcall("count", 1, key)]


def pipeline(r, key):
    p = r.pipeline(transaction=False)
    for _ in range(10):
        p.set(key + ":other", 1).incr(key).get(key)
    return p.execute()[1::3]


def transaction(r, key):
    return r.pipeline().incr(key).incr(key).execute()


def transactions(r, key):
    p = r.pipeline(transaction=False)
    for _ in range(10):
        p.execute_command("MULTI").execute_command("INCR", key).execute_command("INCR", key).execute_command("EXEC")
    p.response_callbacks = {}
    return [n for replies in p.execute()[3::4] for n in replies]


def count(port, step, key, counts, over):
    with redis.Redis("127.0.0.1", port) as r:
        while not over.is_set():
            for reply in step(r, key):
                counts[key] += 1
                assert reply == counts[key], "%s is %d after %d steps" % (key, reply, counts[key])


def count_through(kills):
    kinds = incr, push, lock, script, function, pipeline, transaction, transactions
    steps = {"%s:%d" % (step.__name__, i): step for step in kinds for i in range(2)}
    counts, over = dict.fromkeys(steps, 0), threading.Event()
    with restartable.Nodes(3, ["--profile=redis", "-m", "128", DATA_DIR, "--sync=always"]) as cluster:
        primary, replica, third = cluster.nodes
        redis.Redis("127.0.0.1", third.port).function_load(LIBRARY)

        def await_progress():
            before = dict(counts)
            testlib.wait_for(lambda: any(c.done() and c.result() for c in clients) or all(counts[key] > before[key] + 10 for key in steps), "counting")

        with concurrent.futures.ThreadPoolExecutor(len(steps)) as pool:
            clients = [pool.submit(count, (replica, third)[i % 2].port, steps[key], key, counts, over) for i, key in enumerate(steps)]
            try:
                for _ in range(kills):
                    await_progress()
                    primary.kill()
                    await_progress()
                    voting.start(primary)
                    cluster.settle()
                await_progress()
            finally:
                over.set()
        for c in clients:
            c.result()
        replays = int(replica.stats()["txn_replays"])
        print("redis-py %s: %d kills, %d steps, %d answers from receipts" % (redis.__version__, kills, sum(counts.values()), replays))
        assert replays > 0, "no kill has come between a write and its answer"


arguments = testlib.arguments_of(__doc__, kills=50, installed=0)
if arguments.installed:
    assert redis.__version__ == REDIS_PY, redis.__version__
    count_through(arguments.kills)
else:
    with tempfile.TemporaryDirectory(prefix="ringcache-") as directory:
        environment = dict(os.environ, PYTHONPATH=install_redis_py(directory + "/python", REDIS_PY))
        sys.exit(subprocess.call([sys.executable, *sys.argv, "--installed", "1"], env=environment, preexec_fn=testlib.die_with_parent))
