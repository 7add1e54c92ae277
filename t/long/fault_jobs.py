"""t/long/fault_jobs.py: the job queues of random_faults.py, with their producers and workers."""

import contextlib
import itertools
import json
import time

import job_judge
import testlib
from fault_queues import Connection
from ledger import Violation
from ledger_client import Load
from resp import Error

GROUPED_DATABASE = 3
PATIENT = 90  # seconds; a pop that has run waits without a time limit
UNCHANGED = ("nothing was changed", "no node can answer", "NOAUTH", "OOM")  # errors after which a write has not happened
POP_SCRIPT = "local job = redis.call('RPOP', KEYS[1]) if job then redis.call('EXPIRE', KEYS[2], 9999) end return job"
numbers = itertools.count(1)


def blocking_pop(c, queue, chance):
    reply = c.call("BRPOP", queue.key, chance.choice((0, 1, 2)))
    return reply[1] if isinstance(reply, list) else reply


def script_pop(c, queue, _):
    return c.call("EVAL", POP_SCRIPT, 2, queue.key, queue.second_key)


def transaction_pop(c, queue, _):
    reply = c.pipeline([("MULTI",), ("RPOP", queue.key), ("EXISTS", queue.second_key), ("EXEC",)])[-1]
    return reply[0] if isinstance(reply, list) else reply


POPS = (blocking_pop, blocking_pop, blocking_pop, script_pop, script_pop, transaction_pop)


class Queue:
    """A list, and what became of its jobs. Scripts and transactions use SECOND_KEY too."""

    def __init__(self, cluster, database, key, second_key):
        self.cluster, self.database, self.key, self.second_key = cluster, database, key, second_key
        status, output = cluster.ringctl(cluster.nodes[0], "-j", "-D", str(database), "ring", key)
        assert status == 0, output
        self.primary = int(json.loads(output)["owner"][1:])
        self.accepted, self.uncertain, self.delivered = set(), set(), []
        self.broken_pops = []  # each may have taken one job

    def __str__(self):
        return "%s in database %d on node %d" % (self.key, self.database, self.primary)

    def connect(self, node):
        return Connection.of_application(self.cluster, node, self.database, PATIENT)

    def push(self, c, count):
        jobs = [b"%d" % next(numbers) for _ in range(count)]
        self.uncertain.update(jobs)
        reply = c.call("LPUSH", self.key, *jobs)
        if isinstance(reply, int):
            self.accepted.update(jobs)
        elif any(text in reply for text in UNCHANGED):
            self.uncertain.difference_update(jobs)

    def remaining(self):
        """The queued jobs in a list of one, or None."""
        with contextlib.suppress(OSError, EOFError), self.connect(self.primary) as c:
            jobs = c.call("LRANGE", self.key, 0, -1)
            return None if isinstance(jobs, Error) else [jobs]
        return None

    def check(self, excuse_broken_pops):
        (remaining,) = testlib.wait_for(self.remaining, "the jobs of %s" % self)
        violations = job_judge.check_jobs(self, self.accepted, self.uncertain, self.delivered + remaining,
                                          len(self.broken_pops) if excuse_broken_pops else 0)
        return [Violation(kind, "%s; %d broken pops: %s" % (text, len(self.broken_pops), self.broken_pops[:job_judge.SHOWN])) for kind, text in violations]


def new_queues(cluster):
    """One queue for each way in which keys can have one primary: a single key, a hash tag and a grouped database."""
    name = "jobs:%d" % next(numbers)
    return [Queue(cluster, 0, name, name), Queue(cluster, 0, "{%s}:todo" % name, "{%s}:last" % name),
            Queue(cluster, GROUPED_DATABASE, name, name + ":last")]


class QueueClient(Load):
    """Repeats request() through one node, and reconnects as needed."""

    def __init__(self, queue, node, seed):
        self.queue, self.node, self.connection = queue, node, None
        super().__init__(None, seed)

    def step(self):
        try:
            self.connection = self.connection or self.queue.connect(self.node)
            self.request(self.connection)
        except (OSError, EOFError):
            self.close()
            self.stopping.wait(0.1)

    def close(self):
        if self.connection:
            self.connection.close()
        self.connection = None

    def finish(self):
        super().finish()
        self.close()


class Producer(QueueClient):
    pause = 0.04

    def request(self, c):
        self.queue.push(c, self.chance.randint(1, 3))


class Worker(QueueClient):
    """Takes jobs with POP, one of POPS. A blocked worker finishes only when a producer wakes it."""

    pause = 0

    def __init__(self, queue, node, pop, seed):
        self.pop = pop
        super().__init__(queue, node, seed)

    def note_broken(self, begin, why):
        self.queue.broken_pops.append("%s through node %d, %.3f to %.3f: %r" % (self.pop.__name__, self.node, begin, time.monotonic(), why))

    def request(self, c):
        begin = time.monotonic()
        try:
            job = self.pop(c, self.queue, self.chance)
        except (OSError, EOFError) as error:
            self.note_broken(begin, error)
            raise
        if isinstance(job, bytes):
            self.queue.delivered.append(job)
            return
        if job is not None and not any(text in job for text in UNCHANGED):
            self.note_broken(begin, job)
        self.stopping.wait(0.1)
