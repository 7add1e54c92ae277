"""t/long/fault_job_kinds.py: the faults of random_faults.py that count jobs and messages. At most one node fails in each.

Workers connect as doc/queues.md requires: to a node that stays up, and is not the primary of their queue when the fault begins.
That node may be stalled or cut off. Producers, subscribers and the clients that leave use all nodes.
"""

import contextlib
import time

import fault_jobs
import fault_messages
import job_judge
from fault_trial import WRITABLE_WITHIN, Stuck
from ledger import LEASE, Violation
from ledger_client import Load

OUTAGE = (1, 10)  # seconds
BURST = 150  # jobs for each queue, so that pops are under way when the fault begins


class LeaseWatch(Load):
    """Notes whether a node may have been without its lease. A busy machine can stall any node, which is a failure too."""

    pause = 0.05

    def __init__(self, cluster, node):
        self.cluster, self.node, self.connection = cluster, node, None
        self.valid_until, self.has_lapsed = time.monotonic() + LEASE, False
        super().__init__(None, 0)

    def step(self):
        """During a vote, a node briefly reports no lease. That is a lapse only if it outlasts the previous lease."""
        asked, seconds = time.monotonic(), 0
        try:
            self.connection = self.connection or self.cluster.connect(self.node, 5)
            seconds = int(self.connection.stats("node")["n%d:lease_us" % self.node]) / 1e6
        except (OSError, EOFError, KeyError):
            self.connection = None
        self.has_lapsed |= not self.stopping.is_set() and time.monotonic() > self.valid_until
        self.valid_until = max(self.valid_until, asked + seconds)


class Round:
    """The clients of one fault, in which the node TARGET fails. If it EXITS, it has no workers."""

    def __init__(self, t, target=None, exits=False):
        self.t, self.target, self.exits = t, target, exits
        self.epoch = self.current_epoch()
        self.queues = fault_jobs.new_queues(t.cluster)
        self.has_moved, self.calm_since = False, 0
        self.watches, self.subscribers, self.leaver = [], [], None

    def current_epoch(self):
        return self.t.cluster.stats(self.t.nodes[0], "node").get("epoch")

    def seed(self):
        return self.t.chance.getrandbits(32)

    def start_workers(self, queue):
        nodes = self.t.others(queue.primary, *[self.target] * self.exits)
        return [fault_jobs.Worker(queue, node, pop, self.seed()) for node in nodes for pop in fault_jobs.POPS * (2 // len(nodes))]

    def aim(self):
        """Call this just before the fault."""
        if self.t.chance.random() < 0.7:
            for queue in self.queues:
                with contextlib.suppress(OSError, EOFError), queue.connect(queue.primary) as c:
                    queue.push(c, BURST)
        self.has_moved = self.current_epoch() != self.epoch
        for watch in self.watches:
            if watch.node == self.target:
                watch.stopping.set()

    def note_recovery(self):
        """From now on, the target must not fail either."""
        self.calm_since = time.monotonic()
        self.watches.append(LeaseWatch(self.t.cluster, self.target))

    def has_other_failure(self):
        """Whether a node has lost its lease, or keys have moved, without the test's doing."""
        return self.has_moved or any(watch.has_lapsed for watch in self.watches)

    def judge_pipeline(self, pipeline, runs):
        """While a node fails, a block can be skipped, or write without publishing, and a script can publish twice."""
        is_calm = pipeline.sent > self.calm_since and not self.has_other_failure()
        violations = job_judge.check_blocks(pipeline, runs, in_order=is_calm)
        for subscription in (one for subscriber in self.subscribers for one in subscriber.subscriptions):
            complete = is_calm and subscription.since < pipeline.sent and subscription.is_alive()
            violations += job_judge.check_messages(pipeline, runs, subscription.heard, complete, may_repeat=pipeline.form == "script" and not is_calm)
        return list(dict.fromkeys(violations))

    def check_messages(self):
        """Blocks may still be running, so only a violation that lasts counts."""
        def problem():
            runs = fault_messages.count_runs(self.t.cluster, self.leaver.pipelines)
            if runs is None:
                return [Violation("failed read", "the keys of the blocks")]
            counts["blocks that wrote"] = sum(runs.values())
            return [violation for pipeline in self.leaver.pipelines for violation in self.judge_pipeline(pipeline, runs)] or None
        counts = {}
        self.t.violations += self.t.wait_until(problem, WRITABLE_WITHIN) or []
        self.t.counts.update(counts)

    def check_jobs(self):
        """After a second failure, the worker's node may have been the primary, or a script may have lost its primary twice."""
        excuse = self.has_other_failure()
        for queue in self.queues:
            self.t.violations += queue.check(excuse)
            self.t.counts["delivered jobs"] += len(queue.delivered)


def finish(loads):
    for load in loads:
        load.stopping.set()
    for load in loads:
        load.finish()


def prepare(t):
    if not t.setup.single:
        t.ringctl(t.nodes[0], "databases", "group", str(fault_jobs.GROUPED_DATABASE))
    if found := t.wait_until(lambda: fault_messages.store_large_values(t.cluster), WRITABLE_WITHIN):
        t.violations.append(Violation("not writable", found))
        raise Stuck()
    t.await_recovery()


@contextlib.contextmanager
def counting(t, target=None, exits=False):
    """Runs the body, which is the fault, under the load of a Round. A delay keeps more requests under way."""
    prepare(t)
    r, delay = Round(t, target, exits), t.chance.choice((0, 2, 8))
    t.note("queues: %s; packets take %d ms" % (", ".join(map(str, r.queues)), delay))
    t.cluster.lab.rule(None, None, delay=delay)
    with contextlib.ExitStack() as observers:
        r.watches = [LeaseWatch(t.cluster, node) for node in t.nodes]
        r.subscribers = [fault_messages.Subscriber(t.cluster, node) for node in t.nodes]
        observers.callback(lambda: finish(r.watches + r.subscribers))
        with contextlib.ExitStack() as clients:
            r.leaver = fault_messages.Leaver(t.cluster, r.seed())
            clients.callback(finish, [fault_jobs.Producer(queue, node, r.seed()) for queue in r.queues for node in t.nodes])
            clients.callback(finish, [r.leaver, *(worker for queue in r.queues for worker in r.start_workers(queue))])
            t.sleep(1, 2)
            r.aim()
            yield
            t.settle()
            if target is not None:
                r.note_recovery()
                t.sleep(1, 1.5)
        t.heal()
        r.check_jobs()
        r.check_messages()
        t.counts["rounds with a failure that the machine caused"] += r.has_other_failure()


def stall_under_jobs(t):
    node = t.chance.choice(t.nodes)
    with counting(t, node):
        t.pause(node)
        t.sleep(*OUTAGE)
        t.resume(node)


def cut_under_jobs(t):
    node = t.chance.choice(t.nodes)
    with counting(t, node):
        t.isolate(node)
        t.sleep(*OUTAGE)
        t.heal()


def kill_under_jobs(t):
    node = t.chance.choice(t.nodes)
    with counting(t, node, exits=True):
        t.kill(node)
        t.sleep(0, 3)
        t.start(node)


def stop_under_jobs(t):
    node = t.chance.choice(t.nodes)
    with counting(t, node, exits=True):
        t.stop(node)
        t.sleep(0, 3)
        t.start(node)


def clients_leave(t):
    """No node fails, so what ran of each pipeline must be a prefix."""
    with counting(t):
        t.sleep(3, 5)


JOB_FAULTS = [stall_under_jobs, cut_under_jobs, kill_under_jobs, stop_under_jobs, clients_leave]
# The conditions under which writes are executed once (doc/durable.md). A change of the pools could let a node evict.
JOB_SETUP = {"jobs": [True], "nodes": [3], "durable": [True], "sync": ["always"], "structures": [True], "features": [False], "etcd": [False],
             "memory_mb": [64]}
