"""t/lib/checked_load.py: Redis clients that check every reply while a test changes the cluster.

    with Load(node.port, queue_db=0) as load:
        ...
        load.advance()

Each client keeps one connection, and never repeats a write. Counters must rise by one, transactions
must stay whole, and each job of the queue must arrive once. With FAULTS, a write to a counter may get
an error, after which either value is right; transactions over several hash tags are left out.
"""

import concurrent.futures
import itertools
import threading

import testlib
from resp import Error, Resp

DB = 2
COUNTERS = ["counter:%d" % n for n in range(24)]
PARTS = ["part:%d" % n for n in range(6)]
DECLARED = "return {%s}" % ", ".join("redis.call('INCR', KEYS[%d])" % (n + 1) for n in range(len(PARTS))), len(PARTS)
UNDECLARED = "local found = {} for i, key in ipairs(ARGV) do found[i] = redis.call('INCR', key) end return found", 0


class Load:
    def __init__(self, port, queue_db=None, faults=False):
        self.port, self.queue_db, self.faults = port, queue_db, faults
        self.clients = [self.count, *([] if faults else [self.transact]), *([] if queue_db is None else [self.produce, self.consume])]
        self.turns = dict.fromkeys(self.clients, 0)
        self.possible = {key: {0} for key in COUNTERS}
        self.pushed, self.popped = 0, []
        self.over = threading.Event()

    def each_turn(self, client):
        while not self.over.wait(0.002):
            yield self.turns[client]
            self.turns[client] += 1

    def connect(self, db):
        c = Resp(self.port)
        assert c.call("SELECT", db) == "OK"
        return c

    def count(self):
        with self.connect(DB) as c:
            for _ in self.each_turn(self.count):
                for key, reply in zip(COUNTERS, c.pipeline([("INCR", key) for key in COUNTERS])):
                    following = {value + 1 for value in self.possible[key]}
                    if self.faults and isinstance(reply, Error):
                        self.possible[key] |= following
                    else:
                        assert reply in following, (key, reply, following)
                        self.possible[key] = {reply}

    def transact(self):
        with self.connect(DB) as c:
            for turn in self.each_turn(self.transact):
                scripts = [("EVAL", *script, *PARTS) for script in (DECLARED, UNDECLARED)]
                replies = c.pipeline([("MULTI",), *(("INCR", key) for key in PARTS), ("EXEC",), *scripts])
                assert replies[-3:] == [[3 * turn + n] * len(PARTS) for n in (1, 2, 3)], (turn, replies)

    def produce(self):
        with self.connect(self.queue_db) as c:
            for turn in self.each_turn(self.produce):
                replies = c.pipeline([("MULTI",), ("LPUSH", "jobs", turn), ("INCR", "jobs:pushed"), ("EXEC",)])
                assert not isinstance(replies[-1], Error) and replies[-1][1] == turn + 1, (turn, replies)
                self.pushed += 1

    def consume(self):
        with self.connect(self.queue_db) as c:
            for _ in self.each_turn(self.consume):
                reply = c.call("BRPOP", "jobs:urgent", "jobs", 0.05)
                assert not isinstance(reply, Error), reply
                self.popped += reply[1:] if reply else []

    def advance(self, turns=10):
        """Returns when each client has taken so many more TURNS."""
        before = dict(self.turns)
        testlib.wait_for(lambda: any(run.done() for run in self.runs) or all(self.turns[one] >= before[one] + turns for one in before), "the load")
        for run in self.runs:
            if run.done():
                run.result()

    def check(self):
        """The cluster has what the clients were told."""
        with self.connect(DB) as c:
            for key, value in zip(COUNTERS, c.call("MGET", *COUNTERS)):
                assert int(value) in self.possible[key], (key, value, self.possible[key])
        if self.queue_db is not None:
            with self.connect(self.queue_db) as c:
                jobs = [int(job) for job in itertools.chain(self.popped, reversed(c.call("LRANGE", "jobs", 0, -1)))]
            assert jobs == list(range(self.pushed)), [(at, job) for at, job in enumerate(jobs) if at != job][:5] or (len(jobs), self.pushed)

    def __enter__(self):
        self.pool = concurrent.futures.ThreadPoolExecutor(len(self.clients))
        self.runs = [self.pool.submit(client) for client in self.clients]
        try:
            self.advance()
        except BaseException:
            self.over.set()
            raise
        return self

    def __exit__(self, kind, *_):
        try:
            if kind is None:
                self.advance()
        finally:
            self.over.set()
            self.pool.shutdown()
        if kind is None:
            for run in self.runs:
                run.result()
            self.check()
