"""bench/cost.py: the parts "cost" and "idle" of bench/cluster.

An idle cluster disturbs another on the same core, so only one setup runs at a time. Each round starts and fills it again."""

import argparse
import contextlib
import dataclasses
import time
from pathlib import Path
from typing import Any

from benchlib import STANDARD, Bench, Spread, Workload, table, tell
from setups import Running, Setup

CONNECTIONS = 50
SETTLE_SECONDS = 2  # before a new cluster counts as idle

Sample = dict[str, float]


def chosen_setups(options: argparse.Namespace) -> list[Setup]:
    """The first is the reference for the ratios."""
    setups = [Setup(baseline=True), Setup()] if options.baseline else [Setup()]
    for nodes in options.nodes:
        setups += [Setup(nodes, replicas) for replicas in options.replicas]
        if options.shard:
            setups.append(Setup(nodes, max(options.replicas), sharded=True))
        if options.baseline_cluster:
            setups.append(Setup(nodes, max(options.replicas), baseline=True))
    return setups


def run_workload(bench: Bench, running: Running, whole: Workload, options: argparse.Namespace) -> Sample:
    """A sharding client splits each pipeline and multi-get among the nodes. The results are per whole multi-get."""
    part, connections = whole, CONNECTIONS
    words = ["-P", options.protocol, "-k", options.keys]
    if running.setup.sharded:
        nodes = running.setup.nodes
        part = dataclasses.replace(whole, depth=max(1, round(whole.depth / nodes)), multi=max(1, round(whole.multi / nodes)))
        connections *= min(nodes, whole.depth * whole.multi)
        words += ["--shard", running.peers]
    parts = whole.multi / part.multi
    words += [*part.options().split(), "-c", connections, "-T", options.seconds, "-w", options.seconds / 5]

    def run(*more: object) -> Any:
        result = bench.run(running, *words, *more)
        if result["counters"]["errors"] or result["counters"]["misses"] or not result["requests"]:
            running.give_up(f"errors, misses or no replies: {result['counters']}")
        return result

    forwarded = running.forwarded()
    closed = run()
    if running.setup.nodes > 1 and running.setup.sharded == (running.forwarded() > forwarded):
        running.give_up("the nodes must forward requests of a plain client, and none of a sharding client")
    sample = {"cpu_us_per_request": closed["server"]["us_per_request"] * parts, "requests_per_second": closed["requests_per_second"] / parts}
    if options.load:
        sample["p99_us_at_equal_load"] = run("--rate", whole.rate * options.load * parts, "--burst", part.depth)["latency_us"]["all"]["p99"]
    return sample


def run_setup(bench: Bench, setup: Setup, options: argparse.Namespace) -> dict[str, Sample]:
    samples, filled = {}, 0
    build = Path(options.baseline).resolve() if setup.baseline else bench.build
    copies = min(setup.nodes, 1 + setup.replicas)
    with contextlib.ExitStack() as stack:
        running = Running(bench, setup, build, options.memory, stack)
        epochs = running.epochs()
        for name in options.workloads:
            if filled != STANDARD[name].size:
                filled = STANDARD[name].size
                bench.prefill(running, "-P", options.protocol, "-k", options.keys, "-v", filled, "-c", 16)
                running.wait(lambda: running.items() >= copies * options.keys, "the items did not fit or were not replicated")
            samples[name] = run_workload(bench, running, STANDARD[name], options)
        if running.epochs() != epochs:
            running.give_up("a node failed over during the measurement; use an idle machine")
    return samples


def cost(bench: Bench, options: argparse.Namespace) -> dict[str, Any]:
    """Prints the tables, and returns the results by workload, setup and metric."""
    setups = chosen_setups(options)
    samples: dict[tuple[str, Setup], list[Sample]] = {(name, setup): [] for name in options.workloads for setup in setups}
    for number in range(options.rounds):
        for setup in setups:
            tell(f"cost, round {number + 1}: {setup} ...")
            for name, sample in run_setup(bench, setup, options).items():
                samples[name, setup].append(sample)
                sample["cpu_ratio"] = sample["cpu_us_per_request"] / samples[name, setups[0]][-1]["cpu_us_per_request"]
    spreads = {key: {metric: Spread(run[metric] for run in runs) for metric in runs[0]} for key, runs in samples.items()}

    def show(title: str, metric: str, digits: int, columns: list[Setup]) -> None:
        print(f"{title}:\n")
        rows = [[STANDARD[name].title, *(spreads[name, setup][metric].text(digits) for setup in columns)] for name in options.workloads]
        table(["workload", *map(str, columns)], rows)

    show("CPU us per request of all server processes; median (minimum-maximum)", "cpu_us_per_request", 2, setups)
    show(f'Ratio to "{setups[0]}" in the same round', "cpu_ratio", 2, setups[1:])
    if options.load:
        rates = ", ".join(f"{STANDARD[name].rate * options.load:.0f}" for name in options.workloads)
        show(f"p99 in us at equal load ({rates} req/s)", "p99_us_at_equal_load", 0, setups)
    return {name: {str(setup): {metric: spread.figures() for metric, spread in spreads[name, setup].items()} for setup in setups}
            for name in options.workloads}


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
