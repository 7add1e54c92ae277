"""t/long/fault_trial.py: the steps that a fault of fault_kinds.py is made of, and the checks after each fault."""

import collections
import contextlib
import signal
import time

import ledger
from fault_queues import Queues
from faultcluster import BACKLOG_MB, MEMORY_MB
from ledger import Violation
from ledger_client import COLD, HOT, KINDS, Client, Load, PoolChanges

PROBES = [b"probe:%d" % n for n in range(40)]  # enough to reach every primary
WRITABLE_WITHIN = 15  # seconds; a failover takes one, and a node that flaps waits up to 13 to fail back
SETTLED_WITHIN = 60
BATCH = 100
ETCD_LEASE = 1.5
DURABLE_WINDOW = 2.5  # seconds of unconfirmed writes that a failure can undo with --durable --sync=second
COMPRESSIBLE = b' {"name": "value", "more": [1, 2, 3]}' * 8


class Stuck(Exception):
    """The cluster did not recover, so further faults would prove nothing."""


class Trial:
    """One cluster under load. Each step records in the ledger what it means for the guarantees."""

    def __init__(self, cluster, chance):
        self.cluster, self.chance, self.setup = cluster, chance, cluster.setup
        self.nodes, self.others = cluster.nodes, cluster.others
        self.ledger = ledger.Ledger(COMPRESSIBLE if self.setup.features else b"")
        self.ledger.replies_confirm = self.setup.durable and self.setup.sync == "always"
        if self.setup.durable:
            self.ledger.in_flight = DURABLE_WINDOW
        if self.setup.etcd:
            self.ledger.grace = 2 * ETCD_LEASE
        self.queues = None
        self.flushed = False
        self.violations = []
        self.counts = collections.Counter()
        self.steps = []
        self.cut_off = []  # (node, since when it may have lacked a quorum)
        self.may_exit = set()
        self.lossy = False
        self.unnoticed = False
        self.errors = []

    def note(self, text):
        self.steps.append("%.3f %s" % (time.monotonic(), text))

    @contextlib.contextmanager
    def client(self, node):
        client = Client(self.ledger, self.cluster, node, may_be_locked_out=bool(self.setup.init))
        try:
            yield client
        finally:
            client.close()
            self.counts += client.counts
            self.violations += client.violations
            self.errors += client.errors

    # ------------------------------------------------------------ faults

    @contextlib.contextmanager
    def failure(self, text, without_quorum=()):
        """The body makes something fail. On a busy machine that takes a while, so both ends are recorded."""
        self.note(text)
        self.cut_off += [(node, time.monotonic()) for node in without_quorum]
        self.ledger.failures.append(time.monotonic())
        yield
        self.ledger.failures.append(time.monotonic())

    def allow_losses(self):
        """This fault is more than a single failure: waited writes may become misses, except with --durable."""
        self.lossy = not self.setup.durable

    def expect_unnoticed(self):
        """Clients must not notice this fault, except that connections close. See check_unnoticed()."""
        self.unnoticed = True

    def kill(self, *nodes):
        with self.failure("kill %s" % (nodes,)):
            for node in nodes:
                self.cluster.kill(node, with_keeper=self.chance.random() < 0.5)
        if self.lossy and self.setup.sync == "second":
            self.ledger.crashes.append(time.monotonic())

    def stop(self, *nodes):
        self.note("stop %s" % (nodes,))
        for node, status in zip(nodes, self.cluster.stop(nodes)):
            if status != 0:
                self.violations.append(Violation("crash", "node %d exited with status %d after SIGTERM" % (node, status)))

    def start(self, *nodes, **how):
        self.note("start %s %s" % (nodes, how or ""))
        for node in nodes:
            self.cluster.start(node, **how)

    def start_with_wrong_secret(self, node):
        self.cut_off.append((node, time.monotonic()))
        self.start(node, wrong_secret=True)

    def ringctl(self, node, *arguments):
        self.note("ringctl %s through %d" % (" ".join(arguments), node))
        status, output = self.cluster.ringctl(node, "--wait=%d" % SETTLED_WITHIN, *arguments)
        if status != 0:
            self.violations.append(Violation("ringctl failed", "status %d: %s" % (status, output)))
            raise Stuck()

    def wipe(self, *nodes):
        """A durable cluster survives the loss of one disk only."""
        if self.setup.durable and len(nodes) > 1:
            return
        self.note("wipe %s" % (nodes,))
        for node in nodes:
            self.cluster.wipe(node)

    def pause(self, node):
        with self.failure("pause %d" % node, [node]):
            self.cluster.signal(node, signal.SIGSTOP, keeper=self.chance.random() < 0.5)

    def resume(self, node):
        self.note("resume %d" % node)
        self.cluster.signal(node, signal.SIGCONT, keeper=True)

    def signal_all(self, number):
        """Signals every server and keeper. Returns the seconds between the first and the last."""
        self.note("%s to all nodes" % number.name)
        begin = time.monotonic()
        for node in self.chance.sample(self.nodes, len(self.nodes)):
            self.cluster.signal(node, number, keeper=True)
        return time.monotonic() - begin

    def signal_keeper(self, node, number):
        """The node may replace its keeper, or exit so that its supervisor restarts it."""
        self.may_exit.add(node)
        with self.failure("%s to the keeper of %d" % (number.name, node), [node]):
            self.cluster.signal(node, number, server=False, keeper=True)

    def cut(self, ways, without_quorum=()):
        """Drops all packets on WAYS, which are pairs of source and target."""
        with self.failure("cut %s" % (ways,), without_quorum):
            for way in ways:
                self.cluster.lab.cut(*way)

    def isolate(self, *nodes):
        self.cut([way for node in nodes for other in self.others(*nodes) + self.cluster.etcd_machines for way in ((node, other), (other, node))], nodes)

    def heal(self):
        self.note("heal")
        self.cluster.lab.heal()

    def sleep(self, least, most):
        time.sleep(self.chance.uniform(least, most))

    # ------------------------------------------------------------ requests

    def change_keys(self, nodes, kinds=KINDS, share=0.4):
        """Overwrites, deletes or expires a share of the cold keys through one of NODES."""
        node = self.chance.choice(nodes)
        self.note("change keys through %d" % node)
        changes = [(self.chance.choice(kinds), key) for key in self.chance.sample(COLD, int(share * len(COLD)))]
        with self.client(node) as client:
            for first in range(0, len(changes), BATCH):
                client.write(changes[first:first + BATCH], wait_ms=200)

    def read_keys(self, nodes, keys=COLD + HOT):
        reads = []
        for node in nodes:
            with self.client(node) as client:
                for first in range(0, len(keys), 3 * BATCH):
                    reads += client.read(keys[first:first + 3 * BATCH])
        return reads

    def flush_all(self, node):
        self.note("flush_all through %d" % node)
        self.flushed = True
        with self.client(node) as client:
            client.flush_all()

    def compress_items(self):
        """A fault is often over before the items are idle enough. A build without debug commands ignores this."""
        for node in self.nodes:
            with self.client(node) as client:
                client.command(b"debugcompress")
        self.count_stat("compressed items", "", "compressed_items", self.nodes)

    def overflow_backlog(self, node):
        """The backlog holds keys but no values, so long keys fill it fastest."""
        self.note("overflow the backlog through %d" % node)
        count = 2 * len(self.nodes) * (BACKLOG_MB << 20) // 250
        with self.client(node) as client:
            client.flood(b"set %0240d 0 0 1 noreply\r\nx\r\n" % (n % 500) for n in range(count))

    def fill_memory(self, node):
        """Large values take the free pages. Small ones then evict from the size class of the ledger's items."""
        self.note("fill the memory through %d" % node)
        capacity = (MEMORY_MB << 20) * len(self.nodes) // (self.setup.replicas + 1)
        with self.client(node) as client:
            client.flood(b"set large:%d 0 0 8000 noreply\r\n%s\r\n" % (n, b"x" * 8000) for n in range(capacity // 8000))
            client.flood(b"set s%08d 0 0 4 noreply\r\nxxxx\r\n" % n for n in range(capacity // 300))

    def count_stat(self, label, group, suffix, nodes):
        """Adds a statistic to the report, as evidence that a fault had its effect."""
        self.counts[label] += sum(int(value) for node in nodes for name, value in self.cluster.stats(node, group).items()
                                  if name.split(":")[-1] == suffix)

    # ------------------------------------------------------------ checks

    def supervise(self):
        """Restarts nodes that have exited, as systemd would."""
        for node, status in self.cluster.exited().items():
            if node not in self.may_exit:
                self.violations.append(Violation("crash", "node %d exited with status %d" % (node, status)))
                self.allow_losses()
            with self.failure("node %d exited with status %d" % (node, status)):
                self.cluster.start(node)

    def wait_until(self, problem, seconds):
        """Polls PROBLEM until it returns None. Returns the last problem if SECONDS pass first."""
        end = time.monotonic() + seconds
        while True:
            self.supervise()
            late, found = time.monotonic() > end, problem()
            if found is None or late:
                return found
            time.sleep(0.2)

    def unwritable(self, node):
        """Why not every probe key can be written and read back through NODE, or None."""
        with self.client(node) as client:
            reads = client.write([("set", key) for key in PROBES], read_back=True)
        good = sum(read.after.acknowledged and read.value == read.after.value for read in reads)
        return None if good == len(PROBES) else "node %d wrote and read back %d of %d keys" % (node, good, len(PROBES))

    def expect_writable(self, nodes, seconds=WRITABLE_WITHIN, any_of=False):
        """NODES reach a majority of the voters, so each of them (or ANY_OF them) must accept writes of all keys."""
        def problem():
            problems = [self.unwritable(node) for node in nodes]
            return None if any_of and None in problems else next(filter(None, problems), None)
        found = self.wait_until(problem, seconds)
        self.counts["availability checks"] += 1
        self.note("writable through %s: %s" % (nodes, found or "yes"))
        if found:
            self.violations.append(Violation("not writable", "after %d s, %s" % (seconds, found)))
        return found is None

    def expect_stat(self, node, name, wanted):
        """NODE must soon report WANTED as its own NAME in `stats cluster`."""
        def problem():
            value = self.cluster.stats(node, "cluster").get("n%d:%s" % (node, name))
            return None if value == wanted else "node %d reports %s %s instead of %s" % (node, name, value, wanted)
        if found := self.wait_until(problem, WRITABLE_WITHIN):
            self.violations.append(Violation("wrong status", found))

    def check_unnoticed(self):
        """No request has failed, except writes with `the cluster is changing`. No read has missed a waited write."""
        self.violations += self.ledger.check_durable(self.ledger.reads)
        self.violations += [Violation("failed read" if error.to_read else "failed write", "%.3f node %d: %r" % (error.at, error.node, error.line))
                            for error in self.errors if error.to_read or b"the cluster is changing" not in error.line]

    def settle(self):
        """All nodes are up and connected, so the cluster must recover completely."""
        if not self.expect_writable(self.nodes):
            raise Stuck()
        self.await_recovery()

    def await_recovery(self):
        """The part of settle() that needs no free memory."""
        found = self.wait_until(self.cluster.unsettled, SETTLED_WITHIN)
        if found:
            self.violations.append(Violation("not recovered", "after %d s, %s" % (SETTLED_WITHIN, found)))
            raise Stuck()
        self.note("settled")

    @contextlib.contextmanager
    def load(self):
        with contextlib.ExitStack() as stack:
            for node in self.nodes:
                stack.callback(Load(stack.enter_context(self.client(node)), self.chance.getrandbits(32)).finish)
            if self.setup.features:
                client = stack.enter_context(self.client(self.chance.choice(self.nodes)))
                has_room = self.setup.memory_mb == MEMORY_MB  # the faults with a large list fill the memory
                stack.callback(PoolChanges(client, self.chance.getrandbits(32), has_room).finish)
            if self.setup.structures:
                self.queues = Queues(self.cluster, self.chance.getrandbits(32))
                stack.callback(self.queues.finish)
            yield

    def close_fault(self):
        """Ends the exceptions that the current fault has opened."""
        now = time.monotonic()
        if self.setup.minority == "readonly" and not self.setup.durable:
            self.ledger.without_quorum += [(node, since, now) for node, since in self.cut_off]
        if self.lossy:
            self.ledger.durable_since = now
        self.ledger.quiet.append(now)
        self.cut_off, self.may_exit, self.lossy = [], set(), False

    def run(self, fault):
        """Runs FAULT under load and checks the result."""
        self.steps = []
        self.change_keys(self.nodes, ("set",), share=0.7)
        if self.setup.features:
            self.compress_items()
        self.errors, self.unnoticed, self.flushed = [], False, False
        recovered = True
        try:
            with self.load():
                self.sleep(0.6, 1.0)
                fault(self)
                self.settle()
                self.sleep(0.3, 0.6)
        except Stuck:
            recovered = False
        if self.unnoticed and not self.lossy:
            self.check_unnoticed()
        if recovered and self.queues:
            self.violations += self.queues.check(self.lossy or self.flushed)
            self.counts["confirmed transactions"] += sum(map(len, self.queues.confirmed.values()))
        self.close_fault()
        audit = self.read_keys(self.nodes)
        self.violations += self.ledger.check_reads()
        if recovered:
            self.violations += self.ledger.check_durable(audit)
