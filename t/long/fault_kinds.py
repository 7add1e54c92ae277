"""t/long/fault_kinds.py: the faults of random_faults.py.

Each function gets a Trial, makes something fail, and leaves all nodes running and connected. It
calls expect_writable() while a majority of the voters is up and connected, and allow_losses() if it
causes more than a single failure. It calls expect_unnoticed() if doc/guarantees.md promises that
requests do not fail.
"""

import contextlib
import itertools
import random
import signal
import time

import testlib
from fault_list import LargeList
from fault_trial import WRITABLE_WITHIN
from ledger import Violation
from ledger_client import COLD

RECOVER_WAIT = 60  # seconds for which a restarted cluster may wait for a missing node's items
PAUSE_SKEW = 0.4  # seconds within which all nodes must pause, and resume, to avoid a failover
POPS_WITHIN = 4  # seconds after one failure: twice the promise, because the machine may be busy


def pick(t):
    """A random node, and the others."""
    node = t.chance.choice(t.nodes)
    return node, t.others(node)


def shuffled(t, nodes):
    return t.chance.sample(nodes, len(nodes))


def work_without(t, *nodes):
    """The other nodes take over. They change keys after the exceptions for a failover have run out."""
    rest = t.others(*nodes)
    t.expect_writable(rest)
    t.sleep(t.ledger.grace, t.ledger.grace + 0.5)
    t.change_keys(rest)


def take_down(t, *nodes):
    t.chance.choice((t.kill, t.stop))(*nodes)


def start_staggered(t, nodes):
    for node in shuffled(t, nodes):
        t.start(node)
        t.sleep(0, t.chance.choice((0, 1.5)))


# ---------------------------------------------------------------- single failures

def kill_one(t):
    node, _ = pick(t)
    t.kill(node)
    work_without(t, node)
    t.start(node)


def restart_one_at_once(t):
    node, _ = pick(t)
    take_down(t, node)
    if t.chance.random() < 0.3:
        t.wipe(node)
    t.start(node)


def stop_one(t):
    """With -e, the node comes back with items that have changed since."""
    node, rest = pick(t)
    t.stop(node)
    work_without(t, node)
    if t.chance.random() < 0.3:
        t.flush_all(t.chance.choice(rest))
    t.start(node)


def rolling_restart(t):
    t.expect_unnoticed()
    for node in shuffled(t, t.nodes)[:3]:
        t.stop(node)
        t.change_keys(t.others(node), share=0.1)
        t.start(node)
        t.settle()


def hasty_rolling_restart(t):
    """The operator does not wait for the resync."""
    t.expect_unnoticed()
    for node in shuffled(t, t.nodes):
        t.stop(node)
        t.start(node)
        testlib.wait_for(lambda: t.cluster.answers_version(node) or t.cluster.exited(), "a reply to version")
        t.sleep(0.5, 0.5)
        t.supervise()


def return_with_wrong_secret(t):
    """The node is not ready, and any write that it acknowledges must count."""
    node, _ = pick(t)
    take_down(t, node)
    t.start_with_wrong_secret(node)
    work_without(t, node)
    t.expect_stat(node, "ready", "0")
    t.read_keys([node], COLD[:100])
    t.stop(node)
    t.start(node)


def pause_one(t):
    node, _ = pick(t)
    t.pause(node)
    if t.chance.random() < 0.7:
        work_without(t, node)
    else:
        t.sleep(0.2, 1.2)
    t.resume(node)


def pause_and_overflow(t):
    """The paused node misses deletes and short TTLs, and the backlog forgets them."""
    node, rest = pick(t)
    t.pause(node)
    work_without(t, node)
    t.overflow_backlog(t.chance.choice(rest))
    t.sleep(2, 3)
    t.read_keys(rest[:1])
    t.resume(node)
    t.settle()
    t.count_stat("backlog overruns", "replication", "overruns", rest)


def isolate_one(t):
    node, _ = pick(t)
    t.isolate(node)
    work_without(t, node)
    t.read_keys([node], COLD[:100])
    t.heal()


def partial_partition(t):
    """Two nodes lose each other, in one or both directions. Both still reach all other nodes."""
    pair = t.chance.sample(t.nodes, 2)
    t.cut(list(itertools.permutations(pair))[:t.chance.choice((1, 2, 2))])
    work_without(t, *pair)
    t.read_keys(pair, COLD[:300])
    t.expect_writable(pair, any_of=True)
    t.heal()


def lose_keeper(t, number):
    node, _ = pick(t)
    t.signal_keeper(node, number)
    t.sleep(t.ledger.grace, t.ledger.grace + 0.5)
    t.change_keys(t.others(node))


def kill_keeper(t):
    lose_keeper(t, signal.SIGKILL)


def pause_keeper(t):
    lose_keeper(t, signal.SIGSTOP)


def flush_while_healthy(t):
    t.flush_all(t.chance.choice(t.nodes))
    t.read_keys(t.nodes)


def flush_during_partition(t):
    """A flush_all on either side must be refused, or take effect everywhere."""
    node, rest = pick(t)
    t.isolate(node)
    work_without(t, node)
    t.flush_all(t.chance.choice((node, t.chance.choice(rest))))
    t.read_keys(rest)
    t.heal()


def zone_outage(t):
    """Replicas and a quorum are in the other zones, so this is a single failure."""
    zone = t.cluster.zone(t.chance.choice(t.nodes))
    lost = [node for node in t.nodes if t.cluster.zone(node) == zone]
    silent, dead = t.chance.choice(((True, False), (False, True), (True, True)))
    if silent:
        t.isolate(*lost)
    if dead:
        t.kill(*lost)
    work_without(t, *lost)
    t.heal()
    if dead:
        start_staggered(t, lost)


def restart_beside_failed_state_dir(t):
    """Of three voters only one is left, so after a crash writes may fail until the node is back.
    A durable cluster also needs a vote after a stop, for a new replica."""
    broken, node = t.chance.sample(t.nodes, 2)
    how, crash = t.chance.choice(("full", "read-only")), t.chance.random() < 0.5
    t.note("the state directory of %d is %s" % (broken, how))
    with t.cluster.failed_state_dir(broken, how):
        (t.kill if crash else t.stop)(node)
        if len(t.nodes) > 3 or not (crash or t.setup.durable):
            work_without(t, node)
        t.start(node)
        t.settle()
        t.expect_stat(broken, "state_dir_failed", "1")
        t.expect_stat(broken, "ready", "0")
        t.change_keys(t.nodes)
    t.expect_stat(broken, "ready", "1")


def restart_beside_blocked_stderr(t):
    blocked, node = t.chance.sample(t.nodes, 2)
    t.stop(blocked)
    t.start(blocked, piped_log=True)
    t.settle()
    t.note("block the stderr of %d" % blocked)
    with t.cluster.blocked_log(blocked):
        take_down(t, node)
        work_without(t, node)
        t.start(node)
        t.settle()


def pause_all(t):
    """The longest pause exceeds the 10 s after which a keeper counts as hung."""
    def epoch():
        return t.cluster.stats(t.nodes[0], "cluster").get("epoch")
    t.expect_unnoticed()
    before, skew = epoch(), t.signal_all(signal.SIGSTOP)
    t.sleep(*t.chance.choice(((0.3, 1.5), (1.5, 4), (1.5, 4), (10, 12))))
    if max(skew, t.signal_all(signal.SIGCONT)) > PAUSE_SKEW:
        with t.failure("the signals were too far apart", t.nodes):
            t.allow_losses()
        return
    t.sleep(t.ledger.grace, t.ledger.grace + 0.5)
    if epoch() != before:
        t.violations.append(Violation("needless failover", "the epoch went from %s to %s" % (before, epoch())))


# ---------------------------------------------------------------- planned changes

def take_out_and_back(t, node, out, back):
    """OUT and BACK are ringctl commands. In between, keys change and NODE may restart."""
    t.expect_unnoticed()
    rest = t.others(node)
    t.ringctl(t.chance.choice(t.nodes), *out)
    t.change_keys(t.nodes)
    if t.chance.random() < 0.5:
        t.stop(node)
        t.change_keys(rest)
        t.start(node)
    t.expect_writable(t.nodes)
    t.read_keys(t.nodes)
    t.ringctl(t.chance.choice(rest), *back)


def drain_and_fail_back(t):
    node, _ = pick(t)
    take_out_and_back(t, node, ("failover", "n%d" % node), ("failover", "--back", "n%d" % node))


def remove_and_add(t):
    if t.setup.durable and len(t.nodes) == 3 and not t.setup.etcd:
        drain_and_fail_back(t)  # Two nodes could not vote, so the removal is refused.
        return
    node, _ = pick(t)
    take_out_and_back(t, node, ("nodes", "remove", "n%d" % node), ("nodes", "add", t.cluster.entry(node)))


# ---------------------------------------------------------------- several failures

def kill_two(t):
    t.allow_losses()
    lost = t.chance.sample(t.nodes, 2)
    rest = t.others(*lost)
    voters, _ = t.cluster.voters(rest[0])
    t.kill(*lost)
    t.sleep(t.ledger.grace, t.ledger.grace + 0.5)
    if t.setup.durable or t.setup.sync:
        t.change_keys(rest, share=0.1)  # Keys without another holder wait for the two journals.
    elif voters >= 5 or 2 * t.cluster.voters(rest[0])[1] > voters:
        work_without(t, *lost)
    start_staggered(t, lost)


def restart_all_cleanly(t):
    """With journals, or memory files and state directories, nothing is lost."""
    if not (t.setup.sync or (t.setup.memory_file and t.setup.state_dir)):
        t.allow_losses()
    t.stop(*t.nodes)
    start_staggered(t, t.nodes)


def kill_all(t):
    t.allow_losses()
    t.kill(*t.nodes)
    if t.chance.random() < 0.3:
        t.wipe(*t.nodes)
    start_staggered(t, t.nodes)


def flush_and_restart_all(t):
    """Memory files keep the flush mark of a high epoch, which must not hide later writes."""
    t.allow_losses()
    stop_one(t)
    t.settle()
    t.flush_all(t.chance.choice(t.nodes))
    restart_all_cleanly(t)


def restart_all_with_an_outdated_node(t):
    """One node stops early, so its files hold values that the others have deleted or overwritten."""
    t.allow_losses()
    node, rest = pick(t)
    t.stop(node)
    work_without(t, node)
    take_down(t, *rest)
    if t.chance.random() < 0.3:
        t.wipe(*rest)
    start_staggered(t, t.nodes)


def stop_all_and_start_most(t):
    """With state directories, a majority is enough."""
    t.allow_losses()
    for node in shuffled(t, t.nodes):
        t.stop(node)
    late, rest = pick(t)
    start_staggered(t, rest)
    if t.setup.state_dir and len(t.nodes) == 3 and not t.setup.durable:
        t.expect_writable(rest, RECOVER_WAIT + WRITABLE_WITHIN)
    t.sleep(t.ledger.grace, t.ledger.grace + 0.5)
    t.change_keys(rest, share=0.1)
    t.start(late)


def stop_and_start_in_any_order(t):
    """The longest delay exceeds --recover-wait."""
    def delay():
        t.sleep(*t.chance.choice(((0, 0), (0, 0.3), (0, 0.3), (0.3, 3), (0.3, 3), (13, 16))))
    t.allow_losses()
    down = set()
    for node in shuffled(t, t.nodes)[:t.chance.randint(2, len(t.nodes))] + t.chance.choices(t.nodes, k=t.chance.randint(0, 4)):
        if node in down:
            t.start(node)
            testlib.wait_for(lambda: t.cluster.answers_version(node) or t.cluster.exited(), "a reply to version")
        else:
            take_down(t, node)
        down ^= {node}
        delay()
    for node in shuffled(t, sorted(down)):
        delay()
        t.start(node)


def kill_all_and_lose_a_disk(t):
    t.allow_losses()
    t.kill(*t.nodes)
    t.wipe(t.chance.choice(t.nodes))
    start_staggered(t, t.nodes)


def restart_the_rest_during_partition(t):
    """Every node that knows of the deletes restarts before the partitioned node returns."""
    t.allow_losses()
    node, rest = pick(t)
    t.isolate(node)
    work_without(t, node)
    for group in t.chance.choice(([rest], [[one] for one in rest])):
        take_down(t, *group)
        t.start(*group)
        t.sleep(1.5, 2.5)
    t.sleep(t.ledger.grace, t.ledger.grace + 0.5)
    t.change_keys(rest, share=0.1)
    t.heal()


def cut_links_at_random(t):
    t.allow_losses()
    ways = list(itertools.permutations(t.nodes, 2))
    for _ in range(t.chance.randint(1, 3)):
        t.cut(t.chance.sample(ways, t.chance.randint(1, len(ways) // 2)), without_quorum=t.nodes)
        t.sleep(0.5, 3.5)
        if t.chance.random() < 0.5:
            t.heal()
    t.heal()


def evict_while_one_is_away(t):
    """An eviction leaves no tombstone, and the absent node still has an older value."""
    t.allow_losses()
    node, rest = pick(t)
    leave, come_back = t.chance.choice(((t.pause, t.resume), (t.stop, t.start), (t.isolate, lambda _: t.heal())))
    leave(node)
    work_without(t, node)
    t.fill_memory(t.chance.choice(rest))
    t.count_stat("evictions", "", "evictions", rest)
    t.change_keys(rest, ("delete",), share=0.2)
    come_back(node)


# ---------------------------------------------------------------- a large list in a durable cluster

def end_holder(t, large, node):
    begin = time.monotonic()
    take_down(t, node)
    large.failures.append((begin, time.monotonic()))


def restart_with(t, large, node, options):
    end_holder(t, large, node)
    t.start(node, options=options)
    t.await_recovery()


@contextlib.contextmanager
def large_list(t, least_share=0.1, least_fill=0.1):
    """Yields a list of up to 80 % of the limit, under load, on nodes that may be full.
    Afterwards the list is deleted, because the other checks need room."""
    large, limit = LargeList(t.cluster, random.Random(t.chance.random())), t.setup.memory_mb << 20
    share, fill = t.chance.uniform(least_share, 0.8), t.chance.uniform(least_fill, 1)
    large.fill(share * limit, fill * limit)
    t.note("nodes %s have a list of %d confirmed elements, and %d strings" % (large.holders(), len(large.pushed), len(large.fillers)))
    try:
        with large.load():
            t.sleep(0.3, 0.6)
            yield large
            t.await_recovery()
    finally:
        t.violations += large.check()
        t.counts["confirmed pops"] += len(large.delivered)
    if found := t.wait_until(large.delete, WRITABLE_WITHIN):
        t.violations.append(Violation("not writable", found))


def lose_holder(t, large, node):
    """Pops go on while another node copies the list."""
    begin = time.monotonic()
    end_holder(t, large, node)
    t.sleep(POPS_WITHIN + 1, POPS_WITHIN + 3)
    if (pause := large.longest_pause(begin)) > POPS_WITHIN:
        t.violations.append(Violation("no pops", "for %.1f s" % pause))
    t.start(node)


def fail_with_large_list(t):
    with large_list(t) as large:
        lose_holder(t, large, t.chance.choice(large.holders()))


def rename_large_list_and_fail(t):
    """A replica that has refused the rename must not confirm the next push. A second copy of the list exceeds the limit."""
    with large_list(t, least_share=0.45, least_fill=0.7) as large:
        primary = large.holders()[0]
        t.note("rename: %r" % large.move())
        t.wait_until(lambda: None if large.push(1) else "full", 3)
        lose_holder(t, large, primary)


def change_limits(t):
    """The holders restart in turn with another -m, which may be less than they hold, and then with the old one."""
    with large_list(t) as large:
        holders = shuffled(t, large.holders())
        for megabytes in (t.setup.memory_mb * t.chance.choice((1, 2, 3, 6)) // 4, t.setup.memory_mb):
            for node in holders:
                restart_with(t, large, node, ["-m", str(megabytes)])
            t.note("rename: %r" % large.move())


LIST_FAULTS = [fail_with_large_list, rename_large_list_and_fail, change_limits]
FAULTS = [kill_one, restart_one_at_once, stop_one, rolling_restart, pause_one, pause_and_overflow, isolate_one, partial_partition, kill_keeper,
          pause_keeper, flush_while_healthy, flush_during_partition, kill_two, restart_all_cleanly, kill_all, flush_and_restart_all,
          restart_all_with_an_outdated_node, stop_all_and_start_most, restart_the_rest_during_partition, cut_links_at_random, evict_while_one_is_away,
          zone_outage, restart_beside_failed_state_dir, hasty_rolling_restart, return_with_wrong_secret, restart_beside_blocked_stderr, pause_all,
          drain_and_fail_back, remove_and_add, stop_and_start_in_any_order, kill_all_and_lose_a_disk, *LIST_FAULTS]
# The values that a fault requires for some fields of the Setup.
REQUIRES = {zone_outage: {"zones": [True], "nodes": [5, 6, 9]}, restart_beside_failed_state_dir: {"state_dir": [True], "etcd": [False]},
            evict_while_one_is_away: {"durable": [False]},
            **{fault: {"durable": [True], "structures": [True], "refill_rate": [0, 6, 12], "memory_mb": [64]} for fault in LIST_FAULTS}}
# A full cache may evict any item, so the cluster cannot be checked for lost writes afterwards.
# That fault and those with a large list also require different setups.
FINAL_FAULTS = [evict_while_one_is_away, *LIST_FAULTS]
