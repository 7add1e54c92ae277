#!/usr/bin/python3
"""t/long/regions.py: three nodes and five follow each other, 80 ms apart, under random faults. Requires root.

Clients change and read a pool that shares deletes and one that shares values, through every node. Each round has a
fault in one region or in both, or cuts links between them, or does all that. The test fails

- if a read breaks the bound on staleness (t/lib/region_judge.py), or
- if a pool is flushed in a round that should need no flush.

With --only FAULT, nodes have only that fault of region_faults.py. --max-stale=off shows that the judge can fail."""

import collections
import contextlib
import random
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "lib"))
import netlab
import region_faults
import region_load
import testlib
from region_judge import Judge
from regions import CLOSED, SILENT, Region, World

MAX_STALE = 8
HARMLESS_CUT = MAX_STALE - 4  # seconds; the rest is for a failover, and for reconnecting
ONE_WAY = 0.04


class Trial:
    def __init__(self, world, judge):
        self.world, self.judge = world, judge
        self.chance = None
        self.is_cut = False
        self.kinds = collections.Counter()
        self.losses = collections.Counter()
        self.needless = []
        self.logged = {}  # by node: the length of its log before this round

    def count_losses(self):
        """Call it before a node exits, and while none is paused."""
        self.losses |= self.world.losses()

    def settle(self):
        start = time.monotonic()
        self.losses |= self.world.wait_settled()
        self.judge.settled.append((start, time.monotonic()))

    @contextlib.contextmanager
    def cut_links(self, names):
        """Cuts all links, those of one follower, or those to one node. Appends to NAMES when it has healed them."""
        follower, source = self.chance.sample(self.world.regions, 2)
        which = self.chance.choice([(), (follower, source), (follower, source, self.chance.choice(source.nodes))])
        how, start = self.chance.choice([CLOSED, SILENT]), time.monotonic()
        self.world.cut(*which, how=how)
        self.is_cut = True
        yield
        self.world.heal()
        self.is_cut = False
        took = time.monotonic() - start
        names.append("%s cut, %s" % ("short" if took < HARMLESS_CUT else "medium" if took < MAX_STALE else "long", how))

    def plan(self, faults):
        """The faults of nodes, with their regions. A pause comes last, since other faults ask all nodes for their statistics."""
        struck = self.chance.sample(self.world.regions, self.chance.choice([0, 1, 1, 1, 2, 2]))
        plan = [(self.chance.choices(list(faults), faults.values())[0], region) for region in struck]
        return sorted(plan, key=lambda step: step[0] is region_faults.pause)

    def round(self, number, seed, faults):
        self.chance = random.Random("%d %d" % (seed, number))
        plan, before, start = self.plan(faults), self.losses.copy(), time.monotonic()
        seconds = self.chance.choice([0.3, 1.5, 3, 3, MAX_STALE + 3]) * self.chance.uniform(0.8, 1.1)
        self.logged = {node: len(node.output()) for region in self.world.regions for node in region.nodes}
        running, cuts = [fault(self, region) for fault, region in plan], []
        with self.cut_links(cuts) if not plan or self.chance.random() < 0.4 else contextlib.nullcontext():
            time.sleep(self.chance.uniform(0, 0.5))
            may_flush = any([next(fault) for fault in running])
            time.sleep(seconds)
        # A node that returns takes its keys back, and its log is new. So followers get the time to reconnect first.
        time.sleep(1.5 * len(cuts))
        for fault in reversed(running):
            next(fault, None)
        self.judge.faults.append((start, time.monotonic()))
        self.settle()
        self.kinds.update([fault.__name__ for fault, _ in plan] + cuts)
        names = ["%s in %s" % (fault.__name__, region.name) for fault, region in plan] + cuts
        self.report(number, start, "%s for %.1f s" % (" + ".join(names), seconds), self.losses - before,
                    may_flush or any(not cut.startswith("short") for cut in cuts))

    def report(self, number, start, what, losses, may_flush):
        text = "round %d at %.1f to %.1f: %s: %d flushes, %d gaps" % (number, start, time.monotonic(), what, *totals(losses))
        print(text, flush=True)
        self.kinds["(rounds that must not flush)"] += not may_flush
        if losses and not may_flush:
            self.needless.append(text)
            print(dict(losses))
            for node, length in self.logged.items():
                print(*("    %s: %s\n" % (node.name, line) for line in node.output()[length:].splitlines() if "audit:" not in line), sep="", end="")


def totals(losses):
    return [sum(count for key, count in losses.items() if key[-1] == field) for field in ("flushes", "gaps")]


def conclude(trial):
    violations = trial.judge.verdict()
    flushes, gaps = totals(trial.losses)
    counts = {**dict(sorted(trial.kinds.items())), **trial.judge.counts, "flushes, summed over nodes and pools": flushes, "gaps, likewise": gaps,
              "rounds with a needless flush": len(trial.needless)}
    for name, count in counts.items():
        print("%9d  %s" % (count, name))
    firsts = {(read.region, read.key): text for read, text in reversed(violations)}
    for text in [*reversed(firsts.values())][:10] + trial.needless:
        print("FAILED:", text)
    assert not violations and not trial.needless
    assert counts["reads that could have been stale"] and counts["hits on a value from another region"], "the load has tested nothing"


def main():
    arguments = testlib.arguments_of(__doc__, seconds=900, first=1, **{"max-stale": "%ds" % MAX_STALE})
    if reason := netlab.skip_reason():
        testlib.skip(reason)
    region_faults.enter_own_network()
    faults = {fault: weight for fault, weight in region_faults.NODE_FAULTS.items() if arguments.only in (None, fault.__name__)}
    # The smallest log, which a few thousand deletes overflow. All else is the default.
    east, west = [Region(name, count, region_load.pools(other, arguments.max_stale), ["--region-backlog=1m"], spare=1, clock_shift=0)
                  for name, count, other in (("east", 3, "west"), ("west", 5, "east"))]
    judge = Judge(MAX_STALE)
    with World(east, west, delay=ONE_WAY, own_addresses=True) as world:
        trial, end = Trial(world, judge), time.monotonic() + arguments.seconds
        trial.settle()
        with region_load.Load(world, judge, arguments.seed, keys=1500, pause=0.1) as load:
            for number in range(arguments.first, arguments.first + arguments.seconds):
                load.wait_reads(1)
                if time.monotonic() > end:
                    break
                trial.round(number, arguments.seed, faults)
        conclude(trial)


main()
