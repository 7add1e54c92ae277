"""t/long/fault_kinds.py: the faults of random_faults.py.

Each function gets a Trial, makes something fail, and leaves all nodes running and connected. It
calls expect_writable() while a majority of the voters is up and connected, and allow_losses() if it
causes more than a single failure.
"""

import itertools
import signal

from fault_trial import WRITABLE_WITHIN
from ledger import LINK_GRACE
from ledger_client import COLD

RECOVER_WAIT = 60  # seconds for which a restarted cluster may wait for a missing node's items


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
    t.sleep(LINK_GRACE, LINK_GRACE + 0.5)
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
    for node in shuffled(t, t.nodes)[:3]:
        t.stop(node)
        t.change_keys(t.others(node), share=0.1)
        t.start(node)
        t.settle()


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
    t.sleep(LINK_GRACE, LINK_GRACE + 0.5)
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


# ---------------------------------------------------------------- several failures

def kill_two(t):
    t.allow_losses()
    lost = t.chance.sample(t.nodes, 2)
    rest = t.others(*lost)
    voters, _ = t.cluster.voters(rest[0])
    t.kill(*lost)
    t.sleep(LINK_GRACE, LINK_GRACE + 0.5)
    if voters >= 5 or 2 * t.cluster.voters(rest[0])[1] > voters:
        work_without(t, *lost)
    start_staggered(t, lost)


def restart_all_cleanly(t):
    """With memory files and state directories, nothing is lost."""
    if not (t.setup.memory_file and t.setup.state_dir):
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
    if t.setup.state_dir and len(t.nodes) == 3:
        t.expect_writable(rest, RECOVER_WAIT + WRITABLE_WITHIN)
    t.sleep(LINK_GRACE, LINK_GRACE + 0.5)
    t.change_keys(rest, share=0.1)
    t.start(late)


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
    t.sleep(LINK_GRACE, LINK_GRACE + 0.5)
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


FAULTS = [kill_one, restart_one_at_once, stop_one, rolling_restart, pause_one, pause_and_overflow, isolate_one, partial_partition, kill_keeper,
          pause_keeper, flush_while_healthy, flush_during_partition, kill_two, restart_all_cleanly, kill_all, flush_and_restart_all,
          restart_all_with_an_outdated_node, stop_all_and_start_most, restart_the_rest_during_partition, cut_links_at_random, evict_while_one_is_away]
# A full cache may evict any item, so the cluster cannot be checked for lost writes afterwards.
FINAL_FAULTS = [evict_while_one_is_away]
