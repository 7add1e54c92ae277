#!/usr/bin/python3
"""Random faults in clusters of real processes, for 20 minutes: no stale value, no lost write or job, no needless outage.

    random_faults.py [--seconds S] [--seed N] [--only jobs|FAULT[,FAULT...]] [--setup FIELD=VALUE[,...]]

Each cluster has a random setup (size, zones, replicas, -e, --state-dir, --minority, --data-dir, --durable
with either --sync, etcd, structures, ring), of which --setup fixes fields, as in durable=True. It goes through a few
faults of fault_kinds.py under a light load. Half of the clusters also cache hot keys, compress their
items, and change their pools during the faults. Every other cluster is a durable job queue, sharded or
with the configuration of `ringctl init queue`, and gets the faults of fault_job_kinds.py; --only jobs
selects those. The checks:

- No read returns a deleted, overwritten, flushed or expired value, except as t/lib/ledger.py lists.
- No write that was waited for is lost to a single failure, or with --durable to any fault.
- A large list in a durable cluster loses no element, with full memory, slow copies or changed limits (fault_list.py).
- Each accepted job is delivered once. Each block that wrote has published, and what ran of a pipeline is a prefix.
- All keys are writable while a majority of the voters is up and connected.
- Requests do not fail during a planned change, or when all nodes pause.
- The cluster recovers completely after each fault, and no node crashes.

The seed fixes the setups and the faults, but not their timing. The run goes on after a violation,
and keeps that cluster's logs. Several runs can share a machine.
"""

import collections
import itertools
import os
import random
import shutil
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import netlab
import testlib
from fault_job_kinds import JOB_FAULTS, JOB_SETUP
from fault_kinds import FAULTS, FINAL_FAULTS, REQUIRES
from fault_trial import Stuck, Trial
from faultcluster import MEMORY_MB, FaultCluster, Setup

FAULTS_PER_CLUSTER = 4
EXAMPLES = 2  # violations of each kind that are printed for one fault
SETUPS = {"nodes": (3, 3, 5), "replicas": (1, 1, 2), "threads": (1, 2), "memory_file": (False, True), "state_dir": (False, True),
          "minority": ("readonly", "refuse"), "zones": (False,), "features": (False, True),
          "sync": (None, None, "second", "always"), "durable": (False, True), "etcd": (False, False, True), "structures": (False, True),
          "single": (False, False, False, True), "slots": (False, False, True), "refill_rate": (0,), "memory_mb": (MEMORY_MB,),
          "init": (None, None, "single", "single", "sharded"), "jobs": (False,)}


def random_setup(chance, faults):
    # The other faults flush, and expect reads from a node without a quorum. A cluster from init refuses both.
    family = JOB_SETUP if faults[0] in JOB_FAULTS else {"init": [None]}
    choices = collections.ChainMap(family, *(REQUIRES.get(fault, {}) for fault in faults), SETUPS)
    setup = Setup(*(chance.choice(choices[field]) for field in Setup._fields))
    if setup.init:
        setup = setup._replace(replicas=1, threads=2, state_dir=False, single=setup.init == "single", slots=False)
    if setup.durable and not setup.sync:
        setup = setup._replace(sync=chance.choice(("second", "always")))
    return setup._replace(memory_file=setup.memory_file and not setup.sync)


def fix_fields(text):
    for field, _, wanted in (pair.partition("=") for pair in text.split(",") if pair):
        values = [value for value in SETUPS.get(field, ()) if str(value) == wanted]
        if not values:
            sys.exit("--setup takes these fields and values: %s" % SETUPS)
        SETUPS[field] = values


def deck(faults, chance):
    """Yields FAULTS endlessly, each once before any comes again."""
    while True:
        yield from chance.sample(faults, len(faults))


def for_one_cluster(faults):
    for fault in itertools.islice(faults, FAULTS_PER_CLUSTER):
        yield fault
        if fault in FINAL_FAULTS:
            return


class Report:
    def __init__(self):
        self.faults, self.requests, self.excused, self.violations = (collections.Counter() for _ in range(4))

    def add_fault(self, name, trial, seconds):
        """Prints the fault's result, and takes the violations out of TRIAL."""
        violations, trial.violations = trial.violations, []
        kinds = collections.Counter(violation.kind for violation in violations)
        self.faults[name] += 1
        self.violations += kinds
        print("  %-36s %5.1f s  %s" % (name, seconds, "VIOLATED: " + listing(kinds) if kinds else "ok"))
        if kinds:
            examples = [text for kind in kinds for text in [v.text for v in violations if v.kind == kind][:EXAMPLES]]
            print("".join("      %s\n" % line for line in trial.steps + examples), end="")
        sys.stdout.flush()
        return not kinds

    def show(self, seconds):
        print("ran for %.0f s" % seconds)
        for label, counts in (("faults", self.faults), ("excused stale reads", self.excused)):
            print("%s: %d (%s)" % (label, counts.total(), listing(counts)))
        requests = {kind: self.requests.pop(kind, 0) for kind in ("get", "set", "expire", "delete", "flush_all", "filler")}
        print("requests: %d (%s)" % (sum(requests.values()), listing(requests)))
        print("also counted: " + listing(self.requests))
        print("violations: %d (%s)" % (self.violations.total(), listing(self.violations)))


def listing(counts):
    return ", ".join("%s %d" % pair for pair in sorted(counts.items())) or "none"


def run_faults(trial, faults, end, report):
    """Starts the cluster and runs FAULTS until one causes a violation. Returns whether none did."""
    trial.start(*trial.nodes)
    try:
        trial.settle()
    except Stuck:
        return report.add_fault("first start", trial, 0)
    for fault in faults:
        begin = time.monotonic()
        trial.run(fault)
        if not report.add_fault(fault.__name__, trial, time.monotonic() - begin):
            return False
        if time.monotonic() > end:
            break
    return True


def run_cluster(seed, faults, end, report):
    chance = random.Random(seed)
    setup, directory = random_setup(chance, faults), tempfile.mkdtemp(prefix="ringcache-faults-")
    print(setup, flush=True)
    with FaultCluster(setup, directory, seed) as cluster:
        trial = Trial(cluster, chance)
        good = run_faults(trial, faults, end, report)
        trial.count_stat("local hits", "near", "hits", trial.nodes)
    report.requests += trial.counts
    report.excused += trial.ledger.excused
    if good:
        shutil.rmtree(directory, ignore_errors=True)
    else:
        print("      logs of the nodes: " + directory)


def main():
    arguments = testlib.arguments_of(__doc__, seconds=1200.0, setup="")
    fix_fields(arguments.setup)
    by_name = {fault.__name__: fault for fault in FAULTS + JOB_FAULTS}
    names = arguments.only.split(",") if arguments.only else list(by_name)
    if names == ["jobs"]:
        names = [fault.__name__ for fault in JOB_FAULTS]
    if not set(names) <= set(by_name):
        sys.exit("--only takes the word jobs, or these faults: " + ", ".join(by_name))
    reason = netlab.skip_reason()
    if reason:
        testlib.skip(reason)
    families = [[by_name[name] for name in names if by_name[name] in family] for family in (JOB_FAULTS, FAULTS)]
    decks = itertools.cycle([deck(faults, random.Random(arguments.chance.random())) for faults in families if faults])
    report, begin = Report(), time.monotonic()
    while time.monotonic() < begin + arguments.seconds:
        run_cluster(arguments.chance.getrandbits(32), list(for_one_cluster(next(decks))), begin + arguments.seconds, report)
    report.show(time.monotonic() - begin)
    sys.exit(1 if report.violations else 0)


if __name__ == "__main__":
    main()
