#!/usr/bin/python3
"""Nodes join and leave a cluster that fails over by itself, while clients read and write: none of them sees an error, a miss or a lost write.

    growing.py [--rounds N] [--only NAME] [--seed N]

Without --rounds some of that happens once. With RINGCACHED_ETCD=1 an etcd decides who owns keys.
"""

import collections
import contextlib
import itertools
import os
import random
import signal
import socket
import sys
import tempfile
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from etcd import Etcd  # noqa: E402
from forms import sized  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

PLAIN = ["-m", "64", "-t", "2", "--failover=auto", "--replicas=1", "--peer-timeout=1000"]
OPTIONS = [*PLAIN]
ITEMS = 20000  # that are read
COUNTERS = 50  # of each client
BATCH = 50  # reads at a time
PAUSE = 0.002  # seconds between the requests of a client
ENDED = (EOFError, *testlib.HUNG_UP, ConnectionRefusedError)


class Client(threading.Thread):
    """Reads, writes and counts at the node with PORT; while that is being restarted, at one of OTHERS."""

    restarting = set()  # ports of nodes that have been told to end and are not back

    def __init__(self, port, number, chance, others=()):
        super().__init__(daemon=True)
        self.port, self.others = port, others
        self.chance = random.Random(chance.random())
        self.counts = {b"counter:%d:%d" % (number, n): 0 for n in range(COUNTERS)}
        self.values = {b"value:%d:%d" % (number, n): b"0" for n in range(COUNTERS)}
        # What a node was asked for that ended before it answered: it may be done at any time, or never.
        self.open_counts, self.open_values = collections.Counter(), set()
        self.wrong, self.requests, self.counted, self.moved, self.slowest = [], 0, 0, 0, 0.0
        self.ending = False
        with testlib.Connection(port) as c:
            for key in [*self.counts, *self.values]:
                assert c.set(key, b"0") == b"STORED\r\n"

    def run(self):
        while not self.ending:
            port = self.port
            if port in self.restarting:
                port = self.chance.choice([other for other in self.others if other not in self.restarting])
            try:
                self.work_at(port)
            except Exception as error:  # told by end()
                if not isinstance(error, ENDED) or port not in self.restarting:
                    self.note("port %d: %r" % (port, error))
                    return
                self.moved += 1

    def work_at(self, port):
        """Until it ends, or the client's own node is back."""
        with testlib.Connection(port) as c:
            while not self.ending and (port == self.port or self.port in self.restarting):
                begun = time.monotonic()
                self.ask(c)
                self.slowest = max(self.slowest, time.monotonic() - begun)
                time.sleep(PAUSE)

    def note(self, what):
        self.wrong.append("%.3f: %s" % (time.monotonic(), what))

    def ask(self, c):
        wanted = [self.chance.randrange(ITEMS) for _ in range(BATCH)]
        key, counter, value = self.chance.choice([*self.values]), self.chance.choice([*self.counts]), b"%d" % self.chance.getrandbits(60)
        self.open_values.add((key, value))
        self.open_counts[counter] += 1
        c.send(b"get %s\r\nget %s\r\nset %s 0 0 %d\r\n%s\r\nincr %s 1\r\nmn\r\n" % (
            b" ".join(b"item:%d" % n for n in wanted), key, key, len(value), value, counter))
        lines = iter(c.until(b"MN\r\n").split(b"\r\n"))
        found, end = self.values_from(lines)
        if len(found) != BATCH:
            self.note("%d misses, %r" % (BATCH - len(found), end))
        found, end = self.values_from(lines)
        self.check_value(key, found[0] if found else end)
        self.check_set(key, value, next(lines))
        self.check_count(counter, next(lines))
        self.requests += 3 + BATCH

    @staticmethod
    def values_from(lines):
        """The values of a get, and the line behind them: END or an error."""
        found = []
        for line in lines:
            if not line.startswith(b"VALUE "):
                return found, line
            found.append(next(lines))
        return found, b""

    def check_value(self, key, found):
        if found != self.values[key] and (key, found) not in self.open_values:
            self.note("%r is %r and not %r" % (key, found, self.values[key]))

    def check_set(self, key, value, answer):
        if answer != b"STORED":
            self.note("%r is not written: %r" % (key, answer))
            return
        self.values[key] = value
        self.open_values.remove((key, value))

    def check_count(self, key, answer):
        if not answer.isdigit():
            self.note("%r is not counted: %r" % (key, answer))
            return
        more = int(answer) - self.counts[key]
        if not 1 <= more <= self.open_counts[key]:
            self.note("%r is %r after %d" % (key, answer, self.counts[key]))
        self.counts[key] = int(answer)
        self.open_counts[key] = max(self.open_counts[key] - more, 0)
        self.counted += 1

    def end(self):
        self.ending = True
        self.join(testlib.PATIENCE)
        assert not self.wrong, "%d are wrong, as %s" % (len(self.wrong), self.wrong[:10])


@contextlib.contextmanager
def restarting(node):
    """Meanwhile NODE may end the connections of its clients, which go to others."""
    Client.restarting.add(node.port)
    yield
    Client.restarting.remove(node.port)


def ringctl(cluster, *arguments):
    print("%.3f: ringctl %s" % (time.monotonic(), " ".join(arguments)), flush=True)
    return run_ringctl(*arguments, at=cluster.nodes[0].port, secret=cluster.secret).output


def fill(cluster, copies=1):
    """Each node is given a part of the items."""
    clients = [node.connect() for node in cluster.nodes]
    for c, first in zip(itertools.cycle(clients), range(0, ITEMS, 1000)):
        c.send(b"".join(b"set item:%d 0 0 100 noreply\r\n%s\r\n" % (n, b"v" * 100) for n in range(first, first + 1000)))
    for c in clients:
        assert c.ask(b"wait %d 60000\r\n" % copies) == b"WAIT %d\r\n" % copies


def owns_keys(cluster):
    """Whether all nodes go by one list in which all own keys."""
    stats = [node.stats("cluster") for node in cluster.nodes]
    lists = {one["topology"] for one in stats}
    # The full list is told only where it has more marks: nodes that are replaced.
    return len(lists) == 1 and "~" not in min(lists) and not any(one.get("full_topology") for one in stats)


def are_members(cluster):
    """Whether each of the nodes knows all, and they own their keys."""
    return all(len(node.stats("cluster")["topology"].split(",")) == len(cluster.nodes) for node in cluster.nodes) and owns_keys(cluster)


def clients_at(nodes, chance):
    """One that works at each of NODES."""
    ports = [node.port for node in nodes]
    clients = [Client(port, number, chance, ports) for number, port in enumerate(ports)]
    for c in clients:
        c.start()
    return clients


def new_node(cluster):
    """Starts one more, which is no member yet."""
    ports = testlib.free_ports(2)
    name = "n%d" % (int(cluster.list[-1].split("=")[0][1:]) + 1)
    place = "%s=127.0.0.1:%d/%d" % (name, *ports)
    cluster.list.append(place)
    node = testlib.Node(ports[0], ["--node=" + name, "--peers=" + ",".join(cluster.list), "--secret=" + cluster.secret.name, *OPTIONS])
    return place, node.wait_serving()


def three_to_six_to_four(cluster, chance, rounds):
    """Three nodes come with one command, and two go."""
    fill(cluster)
    clients = clients_at(cluster.nodes[:2], chance)
    for _ in range(rounds):
        new = [new_node(cluster) for _ in range(3)]
        begun = time.monotonic()
        ringctl(cluster, "nodes", "add", *[place for place, _ in new])
        cluster.nodes += [node for _, node in new]
        testlib.wait_for(lambda: owns_keys(cluster), lambda: "new nodes that own keys: %s" % cluster.nodes[0].stats("cluster")["topology"])
        ringctl(cluster, "wait")
        print("three have joined after %.1f s" % (time.monotonic() - begun), flush=True)
        begun = time.monotonic()
        gone = [cluster.nodes.pop(2) for _ in range(2)]
        ringctl(cluster, "nodes", "remove", *[cluster.list.pop(2).split("=")[0] for _ in gone])
        assert [node.stop() for node in gone] == [0, 0]
        print("two have left after %.1f s" % (time.monotonic() - begun), flush=True)
        ringctl(cluster, "wait")
    for c in clients:
        c.end()
    print("%d requests, the slowest took %.0f ms" % (sum(c.requests for c in clients), 1000 * max(c.slowest for c in clients)))


@contextlib.contextmanager
def slowed(nodes):
    """Lets the servers of NODES run for only a small part of the time. No pause is long enough for a failover."""
    done = threading.Event()

    def throttle():
        while not done.is_set():
            for number, seconds in ((signal.SIGSTOP, 0.06), (signal.SIGCONT, 0.003)):
                for node in nodes:
                    os.kill(node.pid, number)
                time.sleep(seconds)
    thread = threading.Thread(target=throttle)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


def two_leave_among_slow_nodes(cluster, chance, rounds):
    """Some items have their primary and their replica on the two nodes that leave."""
    fill(cluster)
    clients = clients_at(cluster.nodes[:2], chance)
    with slowed(chance.sample(cluster.nodes, 3)):
        ringctl(cluster, "nodes", "remove", *[cluster.list.pop().split("=")[0] for _ in range(2)])
    assert [cluster.nodes.pop().stop() for _ in range(2)] == [0, 0]
    ringctl(cluster, "wait")
    for c in clients:
        c.end()
    copies = 2 * (ITEMS + 2 * COUNTERS * len(clients))
    testlib.wait_for(lambda: sum(items_of(cluster)) == copies, lambda: "%d items, not %s" % (copies, items_of(cluster)))


def joining_node(cluster):
    """Starts one that knows the place of another and the secret. Its peer port is named, since tests share the machine."""
    port, peer = testlib.free_ports(2)
    target = cluster.chance.choice(cluster.list).split("=")[1]
    return testlib.Node(port, ["--join=" + target, "--node=j%d=127.0.0.1:%d/%d" % (port, port, peer), "--secret=" + cluster.secret.name, *OPTIONS])


def joins_by_itself(cluster, chance, rounds):
    """`--join` is all that a new node needs; and its old command line is good when it starts again."""
    fill(cluster)
    clients = clients_at(cluster.nodes[:2], chance)
    for _ in range(rounds):
        begun = time.monotonic()
        new = [joining_node(cluster) for _ in range(2)]
        cluster.nodes += new
        testlib.wait_for(lambda: are_members(cluster), lambda: "two new nodes that own keys: %s" % new[0].stats("cluster")["topology"])
        print("two joined after %.1f s" % (time.monotonic() - begun), flush=True)
        ringctl(cluster, "wait")
        assert new[0].stop() == 0
        new[0].start()
        testlib.wait_for(lambda: owns_keys(cluster), "a node that is back")
        ringctl(cluster, "wait")
    for c in clients:
        c.end()


def items_of(cluster):
    return [int(node.stats()["curr_items"]) for node in cluster.nodes]


def grows_from_one(cluster, chance, rounds):
    """Two nodes do not vote, and three begin to. All items are there, and each has its copy."""
    fill(cluster, copies=0)
    for count in (2, 3, 4):
        cluster.nodes.append(joining_node(cluster))
        testlib.wait_for(lambda: len(cluster.nodes[0].stats("cluster")["topology"].split(",")) == count and owns_keys(cluster),
                         lambda: "%d nodes that own keys: %s" % (count, cluster.output()[-3000:]))
        ringctl(cluster, "wait")
        testlib.wait_for(lambda: sum(items_of(cluster)) == 2 * ITEMS and min(items_of(cluster)) > 0,
                         lambda: "two copies of each item: %s" % items_of(cluster))
        assert missing(cluster.nodes[-1]) == 0


def other_shares_and_copies(cluster, chance, rounds):
    """A node gets more of the keys, and each item another copy."""
    fill(cluster)
    clients = clients_at(cluster.nodes, chance)
    before = items_of(cluster)
    ringctl(cluster, "nodes", "weight", "n0=2")
    ringctl(cluster, "wait")
    testlib.wait_for(lambda: items_of(cluster)[0] > 1.1 * before[0], lambda: "a larger share: %s, %s" % (before, items_of(cluster)))
    place, new = new_node(cluster)
    gone = cluster.nodes[2]
    ringctl(cluster, "nodes", "replace", "n2", place)
    clients.pop(2).end()
    assert gone.stop() == 0
    cluster.nodes[2] = new
    ringctl(cluster, "replicas", "2")
    ringctl(cluster, "wait")
    testlib.wait_for(lambda: min(items_of(cluster)) == max(items_of(cluster)) > ITEMS, lambda: "all items at each node: %s" % items_of(cluster))
    for c in clients:
        c.end()


def refills_in_bounds(cluster, chance, rounds):
    """With --refill-rate=1 each of two nodes sends a megabyte a second to the third, which needs ten."""
    fill(cluster)
    with cluster.nodes[0].connect() as c:
        for n in range(15000):
            c.send(b"set long:%d 0 0 1000 noreply\r\n%s\r\n" % (n, b"v" * 1000))
        assert c.ask(b"wait 1 60000\r\n") == b"WAIT 1\r\n"
    begun = time.monotonic()
    cluster.nodes[2].restart()
    ringctl(cluster, "wait")
    took = time.monotonic() - begun
    assert took > 4, "whole after %.1f s" % took
    print("whole after %.1f s" % took)


def one_dies_meanwhile(cluster, chance, rounds):
    """The new node, or one that has the items, is killed while others join. It starts again, and nothing is lost or left behind."""
    fill(cluster)
    for _ in range(rounds):
        cluster.nodes.append(joining_node(cluster))
        time.sleep(chance.random())
        lost = chance.choice(cluster.nodes[1:])
        print("%.3f: %s is killed" % (time.monotonic(), lost.port), flush=True)
        lost.restart()
        testlib.wait_for(lambda: are_members(cluster), lambda: "nodes that own keys: %s" % cluster.nodes[0].stats("cluster")["topology"])
        ringctl(cluster, "wait")
        assert missing(cluster.nodes[0]) == 0


def missing(node):
    """How many items NODE does not find."""
    with node.connect() as c:
        return sum(1000 - c.ask(b"get " + b" ".join(b"item:%d" % n for n in range(first, first + 1000)) + b"\r\n", b"END\r\n").count(b"VALUE ")
                   for first in range(0, ITEMS, 1000))


@contextlib.contextmanager
def service_manager():
    """Stands in for systemd (Type=notify), for nodes that are started meanwhile: yields a function that waits for READY=1."""
    with tempfile.TemporaryDirectory(prefix="ringcache-") as directory, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        os.environ["NOTIFY_SOCKET"] = path = os.path.join(directory, "notify")
        manager.bind(path)
        manager.settimeout(testlib.PATIENCE)

        def wait_ready():
            while not manager.recv(200).startswith(b"READY=1"):
                pass
        try:
            yield wait_ready
        finally:
            del os.environ["NOTIFY_SOCKET"]


def restart_each(cluster, rounds):
    """As systemd does it (Type=notify): it starts one node after the other, and waits for nothing but their READY=1."""
    with service_manager() as wait_ready:
        for node in rounds * cluster.nodes:
            begun = time.monotonic()
            with restarting(node):
                assert node.stop() == 0
                ended = time.monotonic()
                node.start()
                wait_ready()
            print("%.3f: ended after %.1f s, ready after %.1f s more, %.0f MB" % (begun, ended - begun, time.monotonic() - ended, node.rss() / 1e6), flush=True)
            assert missing(node) == 0


def ready_when_whole(cluster, chance, rounds):
    """Nodes that are restarted one after the other lose nothing."""
    fill(cluster)
    restart_each(cluster, rounds)


def restarted_under_load(cluster, chance, rounds):
    """Nor do their clients notice it. As the unit for systemd has it, the nodes keep their votes."""
    fill(cluster)
    clients = clients_at(cluster.nodes, chance)
    restart_each(cluster, rounds)
    for c in clients:
        c.end()
    print("%d requests, the slowest took %.0f ms" % (sum(c.requests for c in clients), 1000 * max(c.slowest for c in clients)))


SOME = sized([three_to_six_to_four], [three_to_six_to_four, ready_when_whole, grows_from_one])  # without --rounds
STORIES = [three_to_six_to_four, joins_by_itself, other_shares_and_copies, ready_when_whole, restarted_under_load, refills_in_bounds, one_dies_meanwhile,
           grows_from_one, two_leave_among_slow_nodes]


def cluster_for(story, arguments):
    more = {refills_in_bounds: ["--refill-rate=1"], restarted_under_load: ["--state-dir=" + arguments.directory]}
    return testlib.Cluster({grows_from_one: 1, two_leave_among_slow_nodes: 6}.get(story, 3), OPTIONS + more.get(story, []), arguments.seed)


def main():
    arguments = testlib.arguments_of(__doc__, rounds=0)
    stories = STORIES if arguments.rounds or arguments.only else SOME
    with tempfile.TemporaryDirectory(prefix="ringcache-") as arguments.directory, contextlib.ExitStack() as stack:
        etcd = stack.enter_context(Etcd()) if os.environ.get("RINGCACHED_ETCD") else None

        def cluster_of(story):
            if etcd:
                OPTIONS[len(PLAIN):] = ["--authority=" + etcd.authority("/" + story.__name__)]
            return cluster_for(story, arguments)
        testlib.tell(stories, arguments, cluster_of, max(arguments.rounds, 1))


if __name__ == "__main__":
    ITEMS = sized(5000, ITEMS)
    main()
