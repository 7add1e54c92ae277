"""t/region/faults.py: a small scripted form of t/long/regions.py, with the same load and judge."""

import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "lib"))
import region_load
import voting
from etcd import Etcd
from forms import full_story
from region_judge import LEASE, SKEW, Excuse, Judge
from regions import SILENT, Region, World, pool

MAX_STALE = 60  # so that a slow machine causes no flush


def two_regions(east, west, max_stale):
    return World(Region("east", east, region_load.pools("west", max_stale)), Region("west", west, region_load.pools("east", max_stale)), delay=0.04)


def settle(world, judge):
    start = time.monotonic()
    losses = world.wait_settled()
    judge.settled.append((start, time.monotonic()))
    return losses


def expect_no_stale_read(judge):
    violations = judge.verdict()
    print(dict(judge.counts))
    assert not violations, violations[0][1]
    assert judge.counts["those whose change was made during a fault"] and judge.counts["hits on a value from another region"]


def kill(judge, region, with_keeper=False):
    judge.excuses.append(Excuse(region.name, None, time.monotonic(), time.monotonic() + 3 * LEASE))
    region.kill_node(region.nodes[0], with_keeper)


def a_quick_restart_then_a_cut_and_two_crashes():
    judge = Judge(MAX_STALE)
    with two_regions(3, 3, "%ds" % MAX_STALE) as world:
        settle(world, judge)
        before = settle(world, judge)  # now the followers have passed the starts of the replicas' logs too
        with region_load.Load(world, judge, 1, keys=150, pause=0.02) as load:
            load.wait_reads(1)
            # The new process must not replace what its replicas know about the log of the old one.
            east = world.regions[0]
            kill(judge, east, with_keeper=True)
            east.start_node(east.nodes[0])
            losses = settle(world, judge) - before
            start = time.monotonic()
            world.cut(how=SILENT)
            load.wait_reads(1)
            for region in world.regions:
                kill(judge, region)
            load.wait_reads(1)
            world.cut()
            world.heal()
            judge.faults.append((start, time.monotonic()))
            # From here on a change could hide a stale value.
            load.only_reads = True
            losses |= settle(world, judge) - before
            load.wait_reads(2)
        assert not losses, losses
        expect_no_stale_read(judge)


def quick_restarts(options, follows=True):
    """The new process could be ready before the lease of the previous one has ended."""
    def pools(source):
        return [pool("pages", "deletes", source, "%ds" % MAX_STALE)]

    east, west = Region("east", 3, pools(follows and "west"), options), Region("west", 1, pools("east"))
    keys = [b"pages:%d" % n for n in range(100)]

    def restart(node):
        world.wait_settled()
        before = world.wait_settled()
        for region in world.regions:
            with region.connect() as c:
                assert all(c.set(key, b"v") == b"STORED\r\n" for key in keys)
                assert region is west or c.ask(b"wait 1 10000\r\n") == b"WAIT 1\r\n"
        east.kill_node(node, with_keeper=True)
        east.start_node(node)
        losses = world.wait_settled() - before
        assert not losses, losses
        for region in world.regions:
            with region.connect() as c:
                assert all(c.get(key) == b"v" for key in keys)

    with World(east, west) as world:
        for node in east.nodes:
            restart(node)


@full_story
def a_quick_restart_is_a_failover():
    quick_restarts([])


@full_story
def a_quick_restart_with_etcd():
    with Etcd() as etcd:
        quick_restarts(["--authority=" + etcd.authority()])


@full_story
def a_quick_restart_with_a_journal():
    quick_restarts(["--data-dir={dir}/data"])


@full_story
def a_quick_restart_of_a_durable_source():
    quick_restarts(["--durable", "--data-dir={dir}/data"], follows=False)


@full_story
def a_cut_beyond_max_stale():
    judge = Judge(5)
    with two_regions(1, 3, "5s") as world:
        before = settle(world, judge)
        with region_load.Load(world, judge, 1, keys=2000, pause=0.02) as load:
            load.wait_reads(3)
            start = time.monotonic()
            world.cut(how=SILENT)
            time.sleep(7)
            judge.faults.append((start, time.monotonic()))
            world.heal()
            assert settle(world, judge) - before
            load.wait_reads(1)
        expect_no_stale_read(judge)


@full_story
def the_judge_finds_stale_reads():
    """It is told of a bound that the servers do not have."""
    judge = Judge(0)
    with two_regions(1, 1, "off") as world:
        world.cut()
        with region_load.Load(world, judge, 1, keys=300, pause=0.005) as load:
            load.wait_reads(2)
            time.sleep(SKEW)
            load.wait_reads(3)
    assert len({(read.region, read.key[:4]) for read, _ in judge.verdict()}) == 4, "stale reads in both pools of both regions"


voting.run([a_quick_restart_then_a_cut_and_two_crashes, a_quick_restart_is_a_failover, a_quick_restart_with_a_journal,
            a_quick_restart_with_etcd, a_quick_restart_of_a_durable_source, a_cut_beyond_max_stale, the_judge_finds_stale_reads], __doc__)
