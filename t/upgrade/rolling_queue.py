#!/usr/bin/python3
"""A durable cluster of release 0.5.0 with --profile=redis is upgraded node by node, and rolled back, while it runs a queue.

No confirmed job may be lost or delivered twice. With each mix of releases, a large list is renamed and edited,
and the restart of the primary makes the replica serve it. The short form leaves the third node as it is.
"""

import collections
import contextlib
import itertools
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent))

import release
import restartable
import testlib
import voting
from forms import full_story, sized
from ledger_client import Load
from resp import Error, Resp

OPTIONS = ["--profile=redis", "--durable", "--data-dir={directory}", "-B", "auto", "-m", "256"]
ELEMENTS = [b"%01000d" % n for n in range(sized(10000, 60000))]


class Jobs(Load):
    """Pushes jobs through a node, and moves them to a second list, so that a lost reply loses no job."""

    numbers = itertools.count()

    def __init__(self, node, queue):
        self.queue = queue
        super().__init__(node, 0)

    def step(self):
        job = b"%d" % next(self.numbers)
        with contextlib.suppress(ConnectionError, EOFError), Resp(self.client.port) as client:
            if not isinstance(client.call("RPUSH", "waiting", job), Error):
                self.queue.pushed.append(job)
            if isinstance(taken := client.call("BLMOVE", "waiting", "taken", "LEFT", "RIGHT", 0.1), bytes):
                self.queue.taken.append(taken)


class Queue:
    def __init__(self, cluster):
        self.cluster, self.pushed, self.taken, self.renames = cluster, [], [], 0
        for at in range(0, len(ELEMENTS), 500):
            self.write(("RPUSH", self.list_name(), *ELEMENTS[at:at + 500]), ("LLEN", self.list_name()), at + 500)

    def list_name(self, renames_ago=0):
        return "{large}%d" % (self.renames - renames_ago)

    def read(self, *words):
        def answer():
            with contextlib.suppress(ConnectionError, EOFError), Resp(next(node for node in self.cluster.nodes if node.alive()).port) as client:
                return None if isinstance(reply := client.call(*words), Error) else [reply]
        return testlib.wait_for(answer, "a reply to %s" % (words,))[0]

    def write(self, words, probe, result):
        """On a slow machine a write can fail, and may have run all the same. Then PROBE returns RESULT."""
        def is_done():
            with contextlib.suppress(ConnectionError, EOFError), Resp(self.cluster.port) as client:
                if not isinstance(client.call(*words), Error):
                    return True
            self.cluster.settle()
            return self.read(*probe) == result
        testlib.wait_for(is_done, words[0])

    def rename(self):
        self.renames += 1
        self.write(("RENAME", self.list_name(1), self.list_name()), ("EXISTS", self.list_name()), 1)
        self.write(("RPUSH", self.list_name(), "edit"), ("LLEN", self.list_name()), len(ELEMENTS) + self.renames)

    def wait_jobs(self):
        wanted = len(self.taken) + 20
        testlib.wait_for(lambda: len(self.taken) >= wanted, "delivered jobs")

    def check_list(self):
        assert self.read("LRANGE", self.list_name(), 0, -1) == ELEMENTS + [b"edit"] * self.renames
        assert self.read("EXISTS", self.list_name(1)) == 0

    def check_jobs(self):
        waiting, taken = (collections.Counter(self.read("LRANGE", name, 0, -1)) for name in ("waiting", "taken"))
        assert not (lost := set(self.pushed) - set(waiting + taken)), lost
        assert not (undone := collections.Counter(self.taken) - taken), undone
        assert set((waiting + taken).values()) == {1}, (waiting + taken).most_common(3)


def replace(queue, node, program):
    with contextlib.ExitStack() as stack:
        for other in set(queue.cluster.nodes) - {node}:
            stack.callback(Jobs(other, queue).finish)
        queue.rename()
        restartable.stop(node)
        queue.wait_jobs()
        queue.check_list()
        node.program = program
        voting.start(node)
        queue.cluster.settle()
        queue.wait_jobs()
    queue.cluster.ringctl("wait")
    queue.check_jobs()


def upgrade_and_rollback(version="0.5.0"):
    old = release.server(version)
    with restartable.Nodes(3, OPTIONS, program=old) as cluster:
        queue = Queue(cluster)
        by_name = {node.name: node for node in cluster.nodes}
        primary, replica = map(by_name.pop, cluster.holders(b"waiting"))  # of all keys, with this profile
        for program in testlib.ringcached_path(), old:
            for node in replica, primary, *sized([], by_name.values()):
                replace(queue, node, program)
        queue.check_list()
        print("%d confirmed jobs" % len(queue.pushed))


@full_story
def from_and_to_0_4():
    upgrade_and_rollback("0.4.0")


if __name__ == "__main__":
    voting.run([upgrade_and_rollback, from_and_to_0_4], __doc__)
