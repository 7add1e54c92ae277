"""bench/cost.py: the parts "cost" and "idle" of bench/cluster.

An idle cluster disturbs another on the same core, so only one setup runs at a time. The machine's speed drifts, so a single node
stays up as the reference, and its runs alternate with those of the setup."""

import argparse
import contextlib
import dataclasses
import itertools
import statistics
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import profiles
from benchlib import STANDARD, Bench, Spread, Workload, table, tell
from setups import Floor, Running, Setup

WORKLOADS = {**STANDARD, "nopipe-get-32": Workload("no pipeline, 32 B, only gets", 32, "1:0", 10000)}
SLICES = 3  # runs of a setup per round
PROFILE_SECONDS = 1
SEEDS = itertools.count(1)  # a short run must not find the keys of the last run in the CPU's cache
SETTLE_SECONDS = 2  # before a new cluster counts as idle

Result = dict[str, Any]  # by metric


def chosen_setups(options: argparse.Namespace) -> list[Setup]:
    """The first is the reference for the ratios."""
    setups = [Setup(baseline=True), Setup()] if options.baseline else [Setup()]
    for nodes in options.nodes:
        setups += [Setup(nodes, replicas) for replicas in options.replicas]
        if options.shard:
            setups.append(Setup(nodes, max(options.replicas), sharded=True))
        if options.baseline_cluster:
            setups.append(Setup(nodes, max(options.replicas), baseline=True))
    if options.floor:
        setups += [Setup(nodes, floor=True) for nodes in (1, *options.nodes)]
    return setups


class Load:
    """A workload on a setup. A sharding client splits each pipeline and multi-get among the nodes; results are per whole multi-get."""

    def __init__(self, bench: Bench, running: Running | Floor, whole: Workload, options: argparse.Namespace) -> None:
        self.bench, self.running = bench, running
        part, connections = whole, options.connections
        self.words = ["-P", options.protocol, "-k", options.keys]
        if isinstance(running, Running) and running.setup.sharded:
            nodes = running.setup.nodes
            part = dataclasses.replace(whole, depth=max(1, round(whole.depth / nodes)), multi=max(1, round(whole.multi / nodes)))
            connections *= min(nodes, whole.depth * whole.multi)
            self.words += ["--shard", running.peers]
        self.parts = whole.multi / part.multi
        self.words += [*part.options().split(), "-c", connections]
        self.open_loop = ["--rate", whole.rate * options.load * self.parts, "--burst", part.depth]

    def run(self, seconds: float, *more: object) -> Any:
        result = self.bench.run(self.running, *self.words, "-T", seconds, "-w", seconds / 4, "--seed", next(SEEDS), *more)
        if result["counters"]["errors"] or result["counters"]["misses"] or not result["requests"]:
            self.running.give_up(f"errors, misses or no replies: {result['counters']}")
        return result

    def cpu(self, seconds: float) -> float:
        return float(self.run(seconds)["server"]["us_per_request"] * self.parts)

    def p99(self, seconds: float) -> float:
        return float(self.run(seconds, *self.open_loop)["latency_us"]["all"]["p99"])


def start(bench: Bench, setup: Setup, options: argparse.Namespace, stack: contextlib.ExitStack) -> Running:
    return Running(bench, setup, Path(options.baseline).resolve() if setup.baseline else bench.build, options.memory, stack)


def fill(bench: Bench, running: Running, size: int, options: argparse.Namespace) -> None:
    copies = min(running.setup.nodes, 1 + running.setup.replicas)
    bench.prefill(running, "-P", options.protocol, "-k", options.keys, "-v", size, "-c", 16)
    running.wait(lambda: running.items() >= copies * options.keys, "the items did not fit or were not replicated")


def start_references(bench: Bench, setup: Setup, options: argparse.Namespace, stack: contextlib.ExitStack) -> dict[str, Load]:
    """One filled node per value size."""
    nodes = {size: start(bench, setup, options, stack) for size in {WORKLOADS[name].size for name in options.workloads}}
    for size, node in nodes.items():
        fill(bench, node, size, options)
    return {name: Load(bench, nodes[WORKLOADS[name].size], WORKLOADS[name], options) for name in options.workloads}


def floor_loads(bench: Bench, setup: Setup, options: argparse.Namespace, stack: contextlib.ExitStack) -> Iterator[tuple[str, Load]]:
    for name in options.workloads:
        yield name, Load(bench, Floor(bench, setup, WORKLOADS[name], options.keys, stack), WORKLOADS[name], options)


def cache_loads(bench: Bench, setup: Setup, options: argparse.Namespace, stack: contextlib.ExitStack) -> Iterator[tuple[str, Load]]:
    """Prepares the nodes for each workload, and checks them after the caller's measurement."""
    running = start(bench, setup, options, stack)
    epochs, filled = running.epochs(), 0
    for name in options.workloads:
        if filled != WORKLOADS[name].size:
            filled = WORKLOADS[name].size
            fill(bench, running, filled, options)
        forwarded = running.forwarded()
        yield name, Load(bench, running, WORKLOADS[name], options)
        if setup.nodes > 1 and setup.sharded == (running.forwarded() > forwarded):
            running.give_up("the nodes must forward requests of a plain client, and none of a sharding client")
        if running.epochs() != epochs:
            running.give_up("a node failed over during the measurement; use an idle machine")


def by_round(slices: list[float]) -> Result:
    return dict(Spread(statistics.mean(slices[i:i + SLICES]) for i in range(0, len(slices), SLICES)).figures())


def alternate(load: Load, reference: Load, options: argparse.Namespace) -> Result:
    """Compares each slice of LOAD with the slices of REFERENCE before and after it."""
    seconds = options.seconds / SLICES
    own, around = [], [reference.cpu(seconds)]
    for _ in range(options.rounds * SLICES):
        own.append(load.cpu(seconds))
        around.append(reference.cpu(seconds))
    beside = [statistics.mean(pair) for pair in itertools.pairwise(around)]
    return {"unscaled_cpu_us": by_round(own), "reference_cpu_us": by_round(beside), "cpu_ratio": by_round([a / b for a, b in zip(own, beside)])}


def measure(load: Load, reference: Load, options: argparse.Namespace) -> Result:
    result = {} if load is reference else alternate(load, reference, options)
    if options.load and not load.running.setup.floor:
        result["p99_us_at_equal_load"] = Spread(load.p99(options.seconds) for _ in range(options.rounds)).figures()
    if options.profile:
        result["profile"] = profiles.record(load.bench, load.running, [*load.words, "-T", PROFILE_SECONDS])
    return result


def derive(row: dict[Setup, Result], smallest: int) -> None:
    """Adds one workload's CPU times at the reference's median speed, and the ratios between setups."""
    first, *others = row
    reference = Spread(sample for setup in others for sample in row[setup]["reference_cpu_us"]["samples"])
    row[first]["cpu_us_per_request"] = reference.figures()
    for setup in others:
        ratios = row[setup]["cpu_ratio"]["samples"]
        row[setup]["cpu_us_per_request"] = Spread(ratio * reference.median for ratio in ratios).figures()
        bases = {}
        if setup.nodes > smallest:
            bases["growth"] = dataclasses.replace(setup, nodes=smallest)
        if setup == Setup(setup.nodes) and Setup(floor=True) in row:
            bases["floor_ratio"] = Setup(setup.nodes, floor=True)
        for metric, base in bases.items():
            row[setup][metric] = Spread(ratio / row[base]["cpu_ratio"]["median"] for ratio in ratios).figures()


def report(results: dict[str, dict[Setup, Result]], setups: list[Setup], options: argparse.Namespace) -> None:
    rates = ", ".join(f"{WORKLOADS[name].rate * options.load:.0f}" for name in results)
    for metric, digits, title in (
        ("cpu_us_per_request", 2, "CPU us per request of all server processes, scaled to the reference's median; median (minimum-maximum)"),
        ("cpu_ratio", 2, f'Ratio to adjacent runs of the reference, "{setups[0]}"'),
        ("growth", 2, f"Ratio to the same setup with {min(options.nodes)} nodes"),
        ("floor_ratio", 2, "Ratio to the floor with as many nodes"),
        ("p99_us_at_equal_load", 0, f"p99 in us at equal load ({rates} req/s)"),
    ):
        if columns := [setup for setup in setups if metric in results[options.workloads[0]][setup]]:
            print(f"{title}:\n")
            table(["workload", *map(str, columns)],
                  [[WORKLOADS[name].title, *(Spread(row[setup][metric]["samples"]).text(digits) for setup in columns)]
                   for name, row in results.items()])
    if options.profile:
        print("Shares of the CPU time of all server processes:\n")
        table(["workload", "setup", *profiles.HEAD],
              [[WORKLOADS[name].title, setup, *profiles.cells(row[setup]["profile"])] for name, row in results.items() for setup in setups])


def cost(bench: Bench, options: argparse.Namespace) -> dict[str, Any]:
    """Prints the tables, and returns the results by workload, setup and metric."""
    if options.profile:
        profiles.require_perf(bench)
    setups = chosen_setups(options)
    with contextlib.ExitStack() as outer:
        references = start_references(bench, setups[0], options, outer)
        results = {name: {setups[0]: measure(load, load, options)} for name, load in references.items()}
        for setup in setups[1:]:
            tell(f"cost: {setup} ...")
            with contextlib.ExitStack() as stack:
                for name, load in (floor_loads if setup.floor else cache_loads)(bench, setup, options, stack):
                    results[name][setup] = measure(load, references[name], options)
    for row in results.values():
        derive(row, min(options.nodes))
    report(results, setups, options)
    return {name: {str(setup): result for setup, result in row.items()} for name, row in results.items()}


def cpu_percent(running: Running, seconds: float) -> float:
    begin, before = time.monotonic(), running.cpu_seconds()
    time.sleep(seconds)
    return 100 * (running.cpu_seconds() - before) / (time.monotonic() - begin)


def idle(bench: Bench, options: argparse.Namespace) -> dict[int, Any]:
    """Prints the table, and returns the results by cluster size."""
    rows, saved = [], {}
    for nodes in options.idle_nodes:
        tell(f"idle: {Setup(nodes)} ...")
        with contextlib.ExitStack() as stack:
            running = Running(bench, Setup(nodes), bench.build, options.memory, stack)
            time.sleep(SETTLE_SECONDS)
            cpu = Spread(cpu_percent(running, options.seconds) / nodes for _ in range(options.rounds))
            memory, sockets = running.private_bytes() / nodes, running.sockets() / nodes
        rows.append((nodes, len(running.pids), cpu.text(2), f"{memory / 2**20:.1f}", f"{sockets:.0f}"))
        saved[nodes] = {"cpu_percent": cpu.figures(), "private_bytes": memory, "sockets": sockets}
    print("An idle, empty node with its keeper; mean of all nodes:\n")
    table(["nodes", "processes in all", "% of a core", "private MiB", "sockets"], rows)
    return saved
