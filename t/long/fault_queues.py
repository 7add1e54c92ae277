"""t/long/fault_queues.py: the structures of random_faults.py. Each transaction adds a number to a list and to a set."""

import collections
import contextlib
import itertools

import init_queue
import resp
from ledger import Violation
from ledger_client import TIMEOUT, Load

QUEUES = 6
numbers = itertools.count(1)


class Connection(resp.Resp):
    def __init__(self, cluster, node, timeout=TIMEOUT):
        self.socket = cluster.connect(node, timeout).socket
        self.file = self.socket.makefile("rb")

    @classmethod
    def of_application(cls, cluster, node, database=0, timeout=TIMEOUT):
        """Logs in and selects its database, as a client library does."""
        c = cls(cluster, node, timeout)
        login = [init_queue.app_login()] if cluster.setup.init else []
        if set(replies := c.pipeline([*login, ("SELECT", database)])) != {"OK"}:
            c.close()
            raise ConnectionRefusedError(replies)
        return c


class Queues(Load):
    """Writes new keys through random nodes until finish()."""

    def __init__(self, cluster, seed):
        self.cluster = cluster
        self.tags = ["{queue:%d}" % next(numbers) for _ in range(QUEUES)]
        self.confirmed = collections.defaultdict(set)
        super().__init__(None, seed)

    def step(self):
        tag, number = self.chance.choice(self.tags), b"%d" % next(numbers)
        with contextlib.suppress(OSError, EOFError), Connection(self.cluster, self.chance.choice(self.cluster.nodes)) as c:
            *_, replies, replicas = c.pipeline([["MULTI"], ["RPUSH", tag + "list", number], ["SADD", tag + "set", number], ["EXEC"],
                                                ["WAIT", self.cluster.replicas, 100]])
            if isinstance(replies, list) and all(isinstance(reply, int) for reply in replies) and self.cluster.confirms(replicas):
                self.confirmed[tag].add(number)

    def check(self, may_lose):
        """Yields the violations, once the cluster has recovered."""
        with Connection(self.cluster, self.cluster.nodes[0]) as c:
            for tag in self.tags:
                listed, members = c.pipeline([["LRANGE", tag + "list", 0, -1], ["SMEMBERS", tag + "set"]])
                if not isinstance(listed, list) or not isinstance(members, list):
                    yield Violation("failed read", "%s: %.100r, %.100r" % (tag, listed, members))
                    continue
                if len(set(listed)) < len(listed):
                    yield Violation("repeated edit", "%s: %s" % (tag, listed))
                if not may_lose and (lost := self.confirmed[tag] - (set(listed) & set(members))):
                    yield Violation("lost transaction", "%s lacks %s" % (tag, sorted(lost)[:10]))
                if not may_lose and self.cluster.setup.durable and (split := set(listed) ^ set(members)):
                    yield Violation("split transaction", "%s: %s" % (tag, sorted(split)))
