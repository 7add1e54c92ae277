#!/usr/bin/python3
"""With --profile=redis and --sync=always, clients of the surviving nodes get each pop and transaction executed once, without an error."""

import collections
import concurrent.futures
import os
import sys
import tempfile
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from forms import sized  # noqa: E402
from journaled import DATA_DIR  # noqa: E402
from resp import Error, Resp  # noqa: E402

# A busy test machine can take longer for a failover than writes wait by default.
OPTIONS = ["--profile=redis", "-m", "64", DATA_DIR, "--sync=always", "--failover-wait=20000"]
JOBS = 200000


def blocking_pop(c):
    return [c.call("BRPOP", "none", "jobs", 0)[1]]


def plain_pop(c):
    return c.call("RPOP", "jobs", 2)


def transaction(c):
    return c.pipeline([("MULTI",), ("RPOP", "jobs"), ("RENAME", "x", "y"), ("RENAME", "y", "x"), ("EXEC",)])[-1][:1]


def consume(node, take, taken, over):
    with Resp(node.port) as c:
        while not over.is_set():
            jobs = take(c)
            assert not isinstance(jobs, Error), jobs
            taken += map(int, jobs)


def refill(c, pushed):
    """Brings the queue back to about JOBS jobs. Returns how many have been pushed in all."""
    for _ in range((JOBS - c.call("LLEN", "jobs")) // 1000):
        assert c.call("LPUSH", "jobs", *range(pushed, pushed + 1000)) >= 1000
        pushed += 1000
    return pushed


def tools_skip_receipts(cluster, keys):
    primary = cluster.nodes[0]
    status, table = testlib.run("-t", "60000", "-s", "127.0.0.1:%d" % primary.port, "status", program=testlib.ringctl_path())
    assert status == 0 and sum(int(row.split()[5]) for row in table.splitlines()[3:6]) == keys, table
    with tempfile.TemporaryDirectory() as folder:
        assert cluster.ringctl("backup", folder + "/backup.rcb")["keys"] == keys
    primary.kill()
    journal = os.path.join(cluster.folder.name, primary.name, "data")
    with testlib.ringcached(["-t", "1"]) as target:
        status, said = testlib.run("-t", "60000", "-s", "127.0.0.1:%d" % target.port, "restore", journal, program=testlib.ringctl_path())
        with target.connect() as c:
            assert status == 0 and int(c.stats()["curr_items"]) == keys, said


def pops_survive_kills():
    with restartable.Nodes(3, OPTIONS) as cluster, Resp(cluster.nodes[2].port) as c, Resp(cluster.nodes[2].port) as events:
        primary, *others = cluster.nodes
        assert c.call("SET", "x", 1) == "OK"
        pushed = refill(c, 0)
        assert c.call("LLEN", "jobs") == JOBS
        assert c.call("CONFIG", "SET", "notify-keyspace-events", "E$") == "OK"
        events.call("SUBSCRIBE", "__keyevent@0__:set")
        taken, over, kills = [], threading.Event(), 0

        def await_progress():
            goal = len(taken) + 200
            testlib.wait_for(lambda: len(taken) >= goal or any(client.done() and client.result() for client in clients), "further pops")

        with concurrent.futures.ThreadPoolExecutor(12) as pool:
            clients = [pool.submit(consume, node, take, taken, over) for node in others for take in (blocking_pop, plain_pop, transaction) * 2]
            try:
                replays = 0
                while kills < sized(1, 20) or replays == 0:
                    assert kills < 40, "no kill has come between a write and its answer"
                    await_progress()
                    primary.kill()
                    kills += 1
                    await_progress()
                    replays = int(others[0].stats()["txn_replays"])
                    voting.start(primary)
                    cluster.settle()
                    pushed = refill(c, pushed)
            finally:
                over.set()
        for client in clients:
            client.result()
        counts, popped = collections.Counter(taken), collections.Counter(range(pushed - c.call("LLEN", "jobs")))
        assert counts == popped, "lost: %s; repeated or still queued: %s" % (list(popped - counts), list(counts - popped))

        assert int(primary.stats()["curr_items"]) > 2, "there are no receipts"
        assert sorted(c.call("KEYS", "*")) == [b"jobs", b"x"] and c.call("DBSIZE") == 2
        assert c.call("SET", "last", 1) == "OK" and events.read()[2] == b"last"
        assert c.call("DEL", "jobs") == 1
        tools_skip_receipts(cluster, keys=2)


def errors_of_a_failover():
    for options, code in (["--profile=redis"], "LOADING"), (["--profile=redis", "--no-retryable-errors"], "ERR"):
        # Without a failover, the errors last.
        with restartable.Nodes(2, [*options, "--failover=off", "--failover-wait=0"]) as cluster, Resp(cluster.nodes[1].port) as c:
            assert c.call("SET", "key", 1) == "OK"
            cluster.nodes[0].kill()
            for command in ("INCR", "key"), ("BRPOP", "jobs", 1), ("EVAL", "return redis.call('INCR', KEYS[1])", 1, "key"):
                reply = c.call(*command)
                assert isinstance(reply, Error) and reply.split()[0] == code, reply


voting.run([pops_survive_kills, errors_of_a_failover], __doc__)
