#!/usr/bin/python3
"""Cached copies under random faults: no stale read in 10 million, and the time bounds of --hot-keys and --sidecar.

    hot_keys.py [--reads N] [--nodes N] [--sidecars N] [--only FAULT,... | --only bounds]

Each fault of t/consistency/near_faults.py strikes at least once. The seed fixes their order, but not their timing.
Only reads to which no exception applies count (t/consistency/freshness.py).
The run continues until local hits reach half of --reads. That takes longer on a busy machine, where read leases lapse.
"""

import itertools
import os
import signal
import sys
import time

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", name) for name in ("lib", "consistency")]
import near_cluster
import near_faults
import testlib
import timing

HOT_WITHIN = 2.0  # seconds
WRITE_DELAY_MAX = 0.12  # of the first write after a holder has failed
UNDELAYED = 0.02
OVERTIME = 3  # times --reads: a run that has too few local hits by then fails
DEPTH = 20
TURN = DEPTH / 2000  # seconds


def heat(cluster, holder, keys):
    """Reads each key 2,000 times a second, until all reads are local hits. Returns how long that took."""
    begin = time.monotonic()
    with cluster.connect(holder, testlib.PATIENCE) as c:
        # testlib.wait_for backs off, which would take the rate below --hot-keys-rate.
        for turn in range(int(testlib.PATIENCE / TURN)):
            time.sleep(max(0, begin + turn * TURN - time.monotonic()))
            before = cluster.local_hits(holder)
            c.send(b"".join(b"get %s\r\n" % key for key in keys) * DEPTH)
            assert {c.read_value() for _ in keys * DEPTH} == {b"old"}
            if cluster.local_hits(holder) - before == len(keys) * DEPTH:
                return time.monotonic() - begin
    raise AssertionError("no cached copies at n%d" % holder)


def timed_set(c, key, value):
    begin = time.monotonic()
    assert c.set(key, value) == b"STORED\r\n"
    return time.monotonic() - begin


def bounds(seed):
    """A key is cached soon, and a holder that fails delays only one write, by one read lease."""
    failures = {"hung": lambda cluster, holder: cluster.signal(holder, signal.SIGSTOP),
                "crashed": lambda cluster, holder: cluster.signal(holder, signal.SIGKILL),
                "partitioned": lambda cluster, holder: cluster.lab.partition([holder], cluster.others(holder))}
    for (state, fail), role in itertools.product(failures.items(), ("node", "sidecar")):
        with near_cluster.running(3, 1, seed) as cluster, cluster.connect(1, testlib.PATIENCE) as c:
            holder = 3 if role == "node" else cluster.sidecars[0]
            keys = list(itertools.islice((key for n in range(500) if cluster.placement(key := b"key:%d" % n) == (1, 2)), 2))
            for key in keys:
                timed_set(c, key, b"old")
            hot = heat(cluster, holder, keys)
            fail(cluster, holder)
            first, *later = [timed_set(c, key, b"new") for key in keys * 3]
        what = "%s %s: cached after %.2f s; the first write took %.0f ms, later ones up to %.1f ms" % (state, role, hot, 1000 * first, 1000 * max(later))
        print(what, flush=True)
        timing.check(hot <= HOT_WITHIN and first <= WRITE_DELAY_MAX and max(later) <= UNDELAYED, what)


def histories(arguments, faults):
    # On a busy machine, the clients cannot reach the default rate.
    with near_cluster.running(arguments.nodes, arguments.sidecars, arguments.seed, ["--hot-keys-rate=100"]) as cluster:
        trial = near_faults.Trial(cluster, arguments.chance)
        for fault in arguments.chance.sample(faults, len(faults)):
            trial.play(fault)
        while trial.history.strict < arguments.reads or 2 * trial.strict_hits() < arguments.reads:
            assert trial.counts["reads"] < OVERTIME * arguments.reads, "too few strict reads or local hits: " + trial.summary()
            trial.play(arguments.chance.choice(faults))
    print(trial.summary())


def main():
    arguments = testlib.arguments_of(__doc__, reads=10_000_000, nodes=5, sidecars=16)
    faults = {fault.__name__: fault for fault in near_faults.FAULTS}
    if arguments.only in (None, "bounds"):
        bounds(arguments.seed)
    if arguments.only != "bounds":
        histories(arguments, [faults[name] for name in (arguments.only.split(",") if arguments.only else faults)])


timing.run(main)
