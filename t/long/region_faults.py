"""t/long/region_faults.py: the faults of regions.py.

A fault of nodes is a generator: it strikes a region, yields whether followers may flush because of it, and then repairs it."""

import contextlib
import ctypes
import subprocess
import time

import regions
import testlib
import voting
from region_judge import LEASE, Excuse

CLONE_NEWNET = 0x40000000
CLOCK_ERROR = 0.1  # of each node, in either direction


def ip(*lines):
    subprocess.run(["ip", "-batch", "-"], input="\n".join(lines), text=True, check=True)


def enter_own_network():
    """Moves this process into a new network namespace, where a rule with `lookup 7` drops packets in silence."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "unshare")
    ip("link set lo up", "tuntap add dev void mode tun", "link set void up", "route add default dev void table 7",
       "rule add pref 100 lookup local", "rule del pref 0")
    with open("/proc/sys/net/ipv4/conf/void/route_localnet", "w", encoding="ascii") as f:
        f.write("1")


@contextlib.contextmanager
def partitioned(region, minority):
    """Clients and other regions still reach all nodes."""
    rules = [rule % (one.source_address, region.ports[other.number][1])
             for one in region.nodes for other in region.nodes if (one in minority) != (other in minority)
             for rule in ("pref 10 from %s ipproto tcp dport %d lookup 7", "pref 10 to %s ipproto tcp sport %d lookup 7")]
    ip(*("rule add " + rule for rule in rules))
    yield
    ip(*("rule del " + rule for rule in rules))


def victims(trial, region, count=1):
    """Reads through any node may go to a replica until the failover, and for two more leases."""
    now = time.monotonic()
    trial.judge.excuses.append(Excuse(region.name, None, now, now + 3 * LEASE))
    return trial.chance.sample(region.nodes, count)


@contextlib.contextmanager
def without_quorum(trial, region, nodes):
    start = time.monotonic()
    yield
    region.wait()
    trial.judge.excuses.append(Excuse(region.name, {node.name for node in nodes}, start, time.monotonic()))


def crash(trial, region):
    (node,) = victims(trial, region)
    region.kill_node(node)
    yield False
    region.start_node(node)


def power_cut(trial, region):
    (node,) = victims(trial, region)
    region.kill_node(node, with_keeper=True)
    yield False
    region.start_node(node)


def pause(trial, region):
    nodes = victims(trial, region)
    with without_quorum(trial, region, nodes), nodes[0].paused():
        yield False


def partition(trial, region, count=1):
    nodes = victims(trial, region, count)
    with without_quorum(trial, region, nodes), partitioned(region, nodes):
        yield count > 1


def partition_of_two(trial, region):
    """Of three nodes, the third is then the one without a quorum."""
    yield from partition(trial, region, 2 if len(region.nodes) >= 5 else 1)


def two_crashes(trial, region):
    """Some keys lose their primary and their replica, and a region of three its quorum."""
    nodes = victims(trial, region, 2)
    with without_quorum(trial, region, region.nodes if len(region.nodes) < 5 else []):
        voting.power_off(*nodes)
        yield True
        voting.start(*nodes)


def full_restart(trial, region):
    voting.power_off(*region.nodes)
    yield True
    region.start_node(*region.nodes)


def rolling_restart(trial, region):
    for node in region.nodes:
        trial.count_losses()
        region.stop_node(node)
        region.start_node(node)
    yield trial.is_cut


def join_or_leave(trial, region):
    if len(region.nodes) == region.count:
        region.join()
    else:
        region.leave()
    yield trial.is_cut


def clock_steps(trial, region):
    for node in region.nodes:
        node.shift_clock(trial.chance.uniform(-CLOCK_ERROR, CLOCK_ERROR))
    yield False


def log_overflow(trial, region):
    """The deletes of absent keys push those of the load out of the log, while no follower reads it."""
    trial.world.cut(source=region, how=regions.CLOSED)
    time.sleep(1)
    overwritten = [node.region_stats()["log_overwritten"] for node in region.nodes]
    with testlib.Connection(region.port) as c:
        for batch in range(4 * len(region.nodes)):
            c.ask(b"".join(b"md page:%0200d q\r\n" % (batch * 1000 + n) for n in range(1000)) + b"mn\r\n", b"MN\r\n")
    assert [node.region_stats()["log_overwritten"] for node in region.nodes] != overwritten
    trial.world.heal(source=region)
    yield True


# With their weights.
NODE_FAULTS = {crash: 3, power_cut: 3, pause: 3, partition: 3, partition_of_two: 1, two_crashes: 1, full_restart: 1, rolling_restart: 2,
               join_or_leave: 2, clock_steps: 1, log_overflow: 1}
