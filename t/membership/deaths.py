#!/usr/bin/python3
"""Nodes are killed or frozen, round after round, while real clients read and waited writes are made; ringctl failover has others own their keys.

    deaths.py [--rounds N] [--only NAME] [--seed N]

pymemcache, pylibmc and PHP each know one node that lives. No read fails, no key is missed, no value is older than a write that `wait` has
acknowledged. How long reads take, and writes after a failover, is held against what the machine does to a process that only sleeps.
"""

import contextlib
import importlib.util
import json
import os
import shutil
import signal
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib
import timing
from forms import full_story, sized
from ringctl_runner import run_ringctl

CLIENTS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "clients")
OPTIONS = ["-m", "64", "-t", "2", "--peer-timeout=1000", "--failover-wait=60000", "--failover=auto"]
KEYS = 1000
WRITTEN = [b"written:%d" % n for n in range(60)]


class Reader:
    """A client of clients/steady.py or steady.php in a process of its own, which knows a node at PORT."""

    def __init__(self, name, port):
        self.name = name
        script = ["php", os.path.join(CLIENTS, "steady.php")] if name == "php" else [sys.executable, os.path.join(CLIENTS, "steady.py"), name]
        self.process = subprocess.Popen([*script, str(port), str(KEYS)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                                        preexec_fn=testlib.die_with_parent)
        assert self.process.stdout.readline() == "ready\n", name

    def finish(self):
        """What it has seen."""
        seen = json.loads(self.process.communicate(timeout=testlib.PATIENCE)[0])
        assert not seen["wrong"], "%s: %s" % (self.name, "; ".join(seen["wrong"]))
        return seen


def clients_there():
    """Those that are installed."""
    found = [name for name in ("pymemcache", "pylibmc") if importlib.util.find_spec(name)]
    if shutil.which("php") and "memcached" in subprocess.run(["php", "-m"], stdout=subprocess.PIPE, text=True, check=False).stdout.split():
        found.append("php")
    return found or testlib.skip("there is no pymemcache, pylibmc or PHP")


class Writer(threading.Thread):
    """Writes growing numbers under WRITTEN at one node, and reads them at once at another. A write counts once it is copied. One that got
    an error, or for which there is no copy while a node is away, may or may not be there later; then either value is good until the next one."""

    def __init__(self, node, other):
        super().__init__(daemon=True)
        self.node, self.other = node, other
        self.good = {key: {b"0"} for key in WRITTEN}
        self.under_way, self.ending, self.error, self.waited, self.failed = None, False, None, 0, 0
        self.slowest = (0.0, None)

    def run(self):
        try:
            with testlib.Connection(self.node.port) as c, testlib.Connection(self.other.port) as reader:
                number = 0
                while not self.ending:
                    number += 1
                    for key in WRITTEN:
                        self.write(c, key, b"%d" % number)
                        found = reader.get(key)
                        assert found in self.good[key], "%r is %r, not in %r" % (key, found, self.good[key])
        except Exception as error:  # told by the thread that waits for this one
            self.error = error

    def write(self, c, key, value):
        self.under_way = time.monotonic()
        c.send(b"set %s 0 0 %d\r\n%s\r\nwait 1 100\r\n" % (key, len(value), value))
        stored, waited = c.line(), c.line()
        self.under_way = None
        if stored == b"STORED\r\n" and waited != b"WAIT 0\r\n":
            self.good[key] = {value}
            self.waited += 1
        else:
            assert stored == b"STORED\r\n" or stored.startswith(b"SERVER_ERROR peer "), stored
            self.good[key] = self.good[key] | {value}
            self.failed += 1


def ringctl(cluster, *arguments):
    nodes = ",".join("127.0.0.1:%d" % node.port for node in cluster.nodes if node.alive())
    run_ringctl(*arguments, at=nodes, secret=cluster.secret)


def fill(cluster, copies):
    with cluster.nodes[0].connect() as c:
        for n in range(KEYS):
            assert c.set(b"steady:%d" % n, b"steady:%d:%s" % (n, b"v" * (n % 300))) == b"STORED\r\n"
        for key in WRITTEN:
            assert c.set(key, b"0") == b"STORED\r\n"
    testlib.wait_for(lambda: sum(int(node.stats()["curr_items"]) for node in cluster.nodes) == copies * (KEYS + len(WRITTEN)), "all copies")


def lose(node, freeze):
    if freeze:
        node.process.send_signal(signal.SIGSTOP)
    else:
        node.process.kill()
        node.process.wait()


def get_back(node, frozen):
    if frozen:
        node.process.send_signal(signal.SIGCONT)
    else:
        node.start()


def one_round(cluster, chance, writer, lost, freeze):
    """LOST are lost one after the other, others own their keys, and they come back. Returns the seconds from each failover to the next write."""
    names = ["n%d" % cluster.nodes.index(node) for node in lost]
    after = []
    try:
        for node, name in zip(lost, names):
            time.sleep(chance.random() / 10)
            lose(node, freeze)
            time.sleep(chance.random() / 5)
            ringctl(cluster, "failover", name)
            after.append(go_on(writer))
    finally:
        for node in lost:
            with contextlib.suppress(ProcessLookupError):
                get_back(node, freeze)
    for name in names:
        ringctl(cluster, "failover", "--back", name)
    go_on(writer)
    return after


def go_on(writer):
    """Seconds until the write that is under way is done, and one more."""
    begun, done = time.monotonic(), writer.waited + writer.failed
    testlib.wait_for(lambda: writer.error or writer.waited + writer.failed > done, "writes that go on")
    if writer.error:
        raise writer.error
    return time.monotonic() - begun


def read_at_all(cluster, writer):
    for node in cluster.nodes:
        with node.connect() as c:
            for key, good in writer.good.items():
                found = c.get(key)
                assert found in good, "%r at port %d is %r, not in %r" % (key, node.port, found, good)


def hold(what, milliseconds, bound, stall):
    """A process that only sleeps was late by STALL milliseconds: others may be late by a few times that."""
    print("%s: %.0f ms (wanted: %d, the machine stood for %.0f)" % (what, milliseconds, bound, stall))
    timing.check(milliseconds <= bound + 10 * stall, what)


def deaths(cluster, chance, rounds, copies):
    with testlib.without_tls(cluster.nodes[0].port) as (port,):
        read_on(cluster, chance, rounds, copies, port)


def read_on(cluster, chance, rounds, copies, port):
    """Clients read at PORT while nodes die."""
    fill(cluster, copies)
    losable = cluster.nodes[2:] if copies > 2 else cluster.nodes[1:]
    control = Reader("idle", port)
    readers = [Reader(name, port) for name in clients_there()]
    writer = Writer(cluster.nodes[0], cluster.nodes[1 if copies > 2 else 0])
    writer.start()
    after = []
    for number in range(rounds):
        after += one_round(cluster, chance, writer, chance.sample(losable, copies - 1), number % 2 == 1)
    writer.ending = True
    writer.join(testlib.PATIENCE)
    if writer.error:
        raise writer.error
    seen = [reader.finish() for reader in readers]
    stall = max([0.0, *control.finish()["slow"]])
    read_at_all(cluster, writer)
    requests, slow = sum(one["requests"] for one in seen), sorted((took for one in seen for took in one["slow"]), reverse=True)
    print("%d rounds: %d reads, %d waited writes, %d that got an error" % (rounds, requests, writer.waited, writer.failed))
    hold("99.9 % of reads", slow[requests // 1000] if len(slow) > requests // 1000 else 10, 150, stall)
    # A read that waits for the lost node is there in each round; one that waits for the machine is not.
    hold("slowest read of most rounds", slow[(rounds + 1) // 2] if len(slow) > (rounds + 1) // 2 else 10, 400, stall)
    hold("median from failover to a write", sorted(after)[len(after) // 2] * 1000, 100, stall)


def one_of_three(cluster, chance, rounds):
    deaths(cluster, chance, rounds, 2)


@full_story
def two_of_five(cluster, chance, rounds):
    """One after the other, with two replicas of each item."""
    deaths(cluster, chance, max(1, rounds // 4), 3)


STORIES = [one_of_three, two_of_five]


def main():
    arguments = testlib.arguments_of(__doc__, rounds=sized(4, 10))

    def setting(story):
        if story is two_of_five:
            return testlib.Cluster(5, [*OPTIONS, "--replicas=2"], arguments.seed)
        return testlib.Cluster(3, [*OPTIONS, "--replicas=1"], arguments.seed)
    testlib.tell(STORIES, arguments, setting, arguments.rounds)


if __name__ == "__main__":
    timing.run(main)
