#!/usr/bin/python3
"""A cluster of release 0.2.0 is upgraded node by node under load, and rolled back, with automatic failover on.

    rolling_failover.py [--only NAME] [--seed N]

Clients set, delete and read through all nodes. No read may be stale, and no waited write may be lost.
While the versions are mixed, a node of each version is also killed, and the others must take over.
The short form runs one story, and rolls back one node.
"""

import collections
import contextlib
import os
import sys
import tempfile
import time

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))

import release
import testlib
from etcd import Etcd
from forms import sized
from ledger import Ledger
from ledger_client import COLD, HOT, Client, Load

OPTIONS = ["-m", "64", "-t", "2"]
# Release 0.2.0 has known faults with short TTLs, and with a read that follows a write in a pipeline.
KINDS = ("set", "set", "delete")


class Upgrade:
    """A cluster of three nodes, and a ledger of all requests."""

    version = "0.2.0"
    replicas = 1

    def __init__(self, cluster, chance):
        self.cluster, self.chance, self.ledger = cluster, chance, Ledger()
        self.clients = []

    def connect(self, number, timeout):
        return testlib.Connection(self.cluster.nodes[number].port, timeout)

    def client(self, number):
        self.clients.append(Client(self.ledger, self, number))
        return self.clients[-1]

    def change_keys(self, number, kinds=KINDS, count=200):
        """Sends waited writes through one node until it has acknowledged all of one batch."""
        client = self.client(number)

        def acknowledged():
            keys = self.chance.sample(COLD, count)
            errors = client.counts["error replies"] + client.counts["broken connections"]
            client.write([(self.chance.choice(kinds), key) for key in keys], wait_ms=200)
            return errors == client.counts["error replies"] + client.counts["broken connections"]
        testlib.wait_for(acknowledged, "writes through node %d" % number)
        client.close()

    def is_settled(self):
        stats = [node.stats("cluster") for node in self.cluster.nodes]
        behind = any(value == "unreachable" or (name.endswith(":due_us") and int(value)) for one in stats for name, value in one.items())
        topologies = {one["topology"] for one in stats}
        return not behind and len(topologies) == 1 and "~" not in min(topologies)

    def fill(self):
        self.change_keys(0, ("set",), len(COLD))

    @contextlib.contextmanager
    def load(self, restarted):
        """Clients work at all nodes, including the one with the number RESTARTED."""
        with contextlib.ExitStack() as stack:
            for one in range(3):
                stack.callback(Load(self.client(one), self.chance.getrandbits(32), KINDS, read_back=False).finish)
            yield stack

    def restart(self, number, program, crash=False):
        """Replaces a node under load. The keys change while it is down."""
        node = self.cluster.nodes[number]
        with self.load(number):
            if crash:
                self.ledger.failures.append(time.monotonic())
                node.kill()
                self.ledger.failures.append(time.monotonic())
            else:
                assert node.stop() == 0, node.output()
            self.change_keys((number + 1) % 3)
            node.program = program
            node.start()
            testlib.wait_for(self.is_settled, "the cluster to recover")
        self.check()

    def check(self):
        self.ledger.quiet.append(time.monotonic())
        audit = [read for number in range(3) for read in self.client(number).read(COLD + HOT)]
        assert len(audit) == 3 * len(COLD + HOT), "a healthy cluster answered only %d reads" % len(audit)
        violations = self.ledger.check_reads() + self.ledger.check_durable(audit)
        for client in self.clients:
            violations += client.violations
            client.close()
        assert not violations, "%d violations, such as %s" % (len(violations), violations[:3])

    def there_and_back(self, with_crashes=False):
        new, old = testlib.ringcached_path(), self.cluster.nodes[0].program
        testlib.wait_for(self.is_settled, "the cluster to settle")
        self.fill()
        for program, count in ((new, 3), (old, sized(1, 3))):
            for number in range(count):
                self.restart(number, program)
                if with_crashes and (program, number) == (new, 0):
                    self.restart(1, old, crash=True)
                if with_crashes and (program, number) == (new, 1):
                    self.restart(0, new, crash=True)
        print(dict(sum((client.counts for client in self.clients), collections.Counter())))


def without_files(cluster, chance, upgrade):
    upgrade(cluster, chance).there_and_back(with_crashes=True)


def with_state_directories(cluster, chance, upgrade):
    upgrade(cluster, chance).there_and_back()


def with_etcd(cluster, chance, upgrade):
    upgrade(cluster, chance).there_and_back()


STORIES = [without_files, with_state_directories, with_etcd]


@contextlib.contextmanager
def old_cluster(story, program):
    with contextlib.ExitStack() as stack:
        more = []
        if story is with_state_directories:
            more = ["--state-dir=" + stack.enter_context(tempfile.TemporaryDirectory(prefix="ringcache-", ignore_cleanup_errors=True))]
        if story is with_etcd:
            more = ["--authority=" + stack.enter_context(Etcd()).authority()]
        yield stack.enter_context(testlib.Cluster(3, OPTIONS + more, program=program))


def main(upgrade, stories, usage):
    """UPGRADE is Upgrade or a subclass."""
    arguments, program = testlib.arguments_of(usage), release.server(upgrade.version)
    testlib.tell(STORIES if arguments.only else stories, arguments, lambda story: old_cluster(story, program), upgrade)


if __name__ == "__main__":
    main(Upgrade, sized([without_files], STORIES), __doc__)
