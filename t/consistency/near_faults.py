"""t/consistency/near_faults.py: rounds in which one fault strikes a NearCluster under load, and the history is checked."""

import collections
import contextlib
import itertools
import signal
import time

import near_requests
import testlib
from freshness import Failure, History
from near_cluster import LEASE
from near_load import Load, Reader
from near_requests import SHARED

KEYS_PER_SIDECAR = 3
TOPOLOGY_PAUSE = 0.02  # seconds between two looks at the topology


class Trial:
    """Each node is the primary of a string. There are also two hashes and a large value."""

    def __init__(self, cluster, chance):
        self.cluster, self.lab, self.chance = cluster, cluster.lab, chance
        self.history = History()
        self.counts = collections.Counter()
        names = (b"string:%03d" % n for n in itertools.count())
        self.keys = [next(key for key in names if cluster.placement(key)[0] == node) for node in cluster.nodes] + [b"hash:0", b"hash:1", b"large"]
        self.placements = {key: cluster.placement(key) for key in (*self.keys, SHARED)}
        self.load = None
        self.hits = collections.Counter()  # of each process, as far as they are counted
        self.sidecars = itertools.cycle(cluster.sidecars)
        self.check_insisting_reads_hit()

    def node(self):
        """A node that serves cached copies."""
        return self.await_hits(self.chance.choice(self.cluster.nodes))

    def sidecar(self):
        """The same for sidecars. They take turns, because one that has delayed a write gets no copies for 10 s."""
        sidecar = next(self.sidecars)
        self.load.read_at(sidecar, len(self.placements))
        self.load.await_writes()
        return self.await_hits(sidecar)

    def count_hits(self, node):
        """Returns the local hits of NODE since the last call."""
        process = self.cluster.processes[node]
        more = max(0, self.cluster.local_hits(node) - self.hits[process])
        self.hits[process] += more
        self.counts["hits at sidecars" if node in self.cluster.sidecars else "hits at nodes"] += more
        return more

    def await_hits(self, node):
        self.count_hits(node)
        testlib.wait_for(lambda: self.load.errors or self.count_hits(node), "local hits at n%d" % node)
        return node

    def check_insisting_reads_hit(self):
        """If they were forwarded, the history would say little about cached copies."""
        load, key = Load(self.cluster, self.history, self.keys, self.chance), self.keys[0]
        write = self.history.write(key, "set", 1, time.monotonic())
        with self.cluster.connect(1, testlib.PATIENCE) as c:
            testlib.wait_for_reply(lambda: c.set(key, b"%d" % write.number), b"STORED\r\n", "the first write")
        for node, read in itertools.product((2, self.cluster.sidecars[0]), near_requests.reads(key, insists=True)):
            with contextlib.closing(Reader(load, key, node)) as reader:
                reader.insists, (reader.protocol, reader.request) = True, read
                testlib.wait_for(lambda: reader.attempt(reader.step) or self.count_hits(node), "a local hit of %s at n%d" % (read, node))
        self.counts.clear()
        self.history.reads.clear()

    @contextlib.contextmanager
    def losing(self, node, seconds=0, companions=()):
        """The body makes NODE fail; only COMPANIONS may still reach it. All keys are then written at once, while read leases still run.
        Returns after SECONDS."""
        everyone, begin = self.cluster.machines, time.monotonic()
        self.load.entries = [other for other in self.load.entries if other not in (node, *companions)]
        yield
        end = time.monotonic()
        keys = [key for key, (primary, _) in self.placements.items() if primary == node]
        self.load.wake_writers()
        if keys:
            begin = self.before_failover(keys, begin, end + seconds)
            self.history.failures += [Failure(keys, everyone, begin, end), Failure(keys, [node, *companions], begin, end + LEASE)]
        time.sleep(max(0, end + seconds - time.monotonic()))

    def before_failover(self, keys, begin, end):
        """Watches the replicas of KEYS until END. Returns a late moment from BEGIN on at which none had been promoted."""
        replicas, looks = {self.placements[key][1] for key in keys}, [begin, begin]
        while (now := time.monotonic()) < end and not any("~" in self.cluster.stats(node, "node").get("topology", "~") for node in replicas):
            looks.append(now)
            time.sleep(TOPOLOGY_PAUSE)
        return looks[-2]  # at the last look, another worker may have been ahead

    @contextlib.contextmanager
    def probing(self, node, recover):
        """After the body, sends new reads to NODE and calls RECOVER. The usual readers are stuck in reads that began too early to be stale."""
        probes = [Reader(self.load, key, node) for key in self.load.keys_read[node]]
        for probe in probes:
            probe.attempt(probe.step)
        yield
        for probe in probes:
            probe.attempt(probe.send)
        recover()
        for probe in probes:
            if probe.connections:
                probe.attempt(probe.receive)
            probe.close()
        self.load.clients += probes

    def play(self, fault):
        cluster, begin = self.cluster, time.monotonic()
        with Load(cluster, self.history, self.keys, self.chance) as self.load:
            for node in cluster.holders():
                self.load.read_at(node, KEYS_PER_SIDECAR if node in cluster.sidecars else len(self.placements))
            self.load.await_writes()
            fault(self)
            cluster.settle()
            self.load.await_writes()
        for node in cluster.holders():
            self.count_hits(node)
        self.counts += self.load.counts()
        print("%-24s %5.1f s  %s" % (fault.__name__, time.monotonic() - begin, dict(self.load.counts())), flush=True)
        wrong = self.history.check()
        assert not wrong, "%d wrong reads in %s:\n%s\nlatest failures: %s\nplacements: %s" % (
            len(wrong), fault.__name__, "\n".join(wrong[:3] + wrong[3:][-1:]), self.history.failures[-2:], self.placements)

    def other_reads(self):
        """The number of reads that were not strict."""
        return self.counts["reads"] - self.history.strict

    def strict_hits(self):
        """A lower bound, which takes all other reads for local hits."""
        return max(0, self.counts["hits at nodes"] + self.counts["hits at sidecars"] - self.other_reads())

    def summary(self):
        allowed = self.history.allowed
        return ("%s\nstale reads under a documented exception: %s\nno stale read in %d to which no exception applied, at least %d of them local hits; "
                "%d stale in %d others, which followed an unconfirmed write during a failover or fallback") % (
            dict(self.counts), dict(allowed), self.history.strict, self.strict_hits(), allowed.total(), self.other_reads())


def kill(t, node, with_keeper=False):
    t.count_hits(node)
    with t.losing(node):
        t.cluster.signal(node, signal.SIGKILL, keeper=with_keeper)
    t.cluster.kill(node)
    t.load.await_writes()
    t.cluster.start(node)


def pause(t, node, seconds, with_keeper=False):
    """Lasts for a time, because a writer may be waiting for a reply from NODE."""
    with t.probing(node, lambda: t.cluster.signal(node, signal.SIGCONT, keeper=with_keeper)):
        with t.losing(node, seconds):
            t.cluster.signal(node, signal.SIGSTOP, keeper=with_keeper)


def partition(t, node, seconds, companions=()):
    side = [node, *companions]
    with t.probing(node, t.lab.heal):
        with t.losing(node, seconds, companions):
            t.lab.partition(side, [other for other in t.cluster.machines if other not in side])


def no_fault(t):
    for _ in range(4):
        t.load.await_writes()


def flush_all(t):
    node = t.chance.choice(t.cluster.holders())
    with t.cluster.connect(node, testlib.PATIENCE) as c:
        def flushed():
            writes = [t.history.write(key, "flush_all", node, time.monotonic(), stores=False) for key in t.placements]
            return c.ask(b"flush_all\r\n") == b"OK\r\n" and writes
        for write in testlib.wait_for(flushed, "flush_all"):
            write.known = write.confirmed = time.monotonic()
            t.load.wake_readers(write.key)


def flush_prefixes(t):
    """Has a round of its own, because each flush drops all cached copies."""
    t.load.flushes = True
    no_fault(t)


def kill_sidecar(t):
    kill(t, t.sidecar())


def pause_sidecar(t):
    pause(t, t.sidecar(), 0.4)


def partition_sidecar(t):
    partition(t, t.sidecar(), 0.4)


def isolate_sidecar(t):
    """Long enough for its links to time out."""
    partition(t, t.sidecar(), 3)


def slow_sidecar(t):
    """Copies, leases and invalidations arrive late."""
    t.lab.rule(None, t.sidecar(), delay=t.chance.choice((10, 30, 60)))
    no_fault(t)
    t.lab.heal()


def cut_link(t):
    """A sidecar or node stops hearing one primary."""
    primary = t.node()
    holder = t.chance.choice([other for other in t.cluster.holders() if other != primary])
    t.lab.cut(primary, holder)
    t.load.wake_writers()
    time.sleep(t.chance.choice((0.3, 3)))
    t.lab.heal()


def kill_node(t):
    kill(t, t.node())


def kill_node_unseen(t):
    """The failover is fast, and a sidecar does not learn of it."""
    node = t.node()
    t.load.entries = t.cluster.others(node)
    t.lab.cut(None, t.sidecar())
    kill(t, node)
    t.lab.heal()


def kill_machine(t):
    kill(t, t.node(), with_keeper=True)


def stall_node(t):
    """Outlasts a read lease, but causes no failover."""
    pause(t, t.node(), 0.3)


def pause_node(t):
    pause(t, t.node(), 1.5 * LEASE, with_keeper=t.chance.random() < 0.5)


def partition_node(t):
    """One sidecar stays with the node, and keeps asking it for read leases."""
    partition(t, t.node(), 2 * LEASE, [t.sidecar()])


def restart_node(t):
    node = t.node()
    t.count_hits(node)
    assert t.cluster.stop([node]) == [0]
    t.load.await_writes()
    t.cluster.start(node)


def drain_node(t):
    name = "n%d" % t.node()
    t.cluster.administer("failover", name)
    t.load.await_writes()
    t.cluster.administer("failover", "--back", name)


def join_and_leave(t):
    cluster, node = t.cluster, t.cluster.newcomer
    cluster.start(node)
    cluster.nodes.append(node)
    t.load.read_at(node, len(t.placements))
    cluster.settle()
    t.await_hits(node)
    t.load.await_writes()
    cluster.administer("nodes", "remove", "n%d" % node)
    cluster.nodes.remove(node)
    t.load.await_writes()
    assert cluster.stop([node]) == [0]


FAULTS = (no_fault, flush_all, flush_prefixes, kill_sidecar, pause_sidecar, partition_sidecar, isolate_sidecar, slow_sidecar, cut_link, kill_node,
          kill_node_unseen, kill_machine, stall_node, pause_node, partition_node, restart_node, drain_node, join_and_leave)
