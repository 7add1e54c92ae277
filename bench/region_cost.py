"""bench/region_cost.py: what regions cost, for bench/regions."""

import argparse
import contextlib
import itertools
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from typing import Any

import benchlib
from region_setup import DELETES, MODES, PREFIX, SETS, SOURCE, Row, pin, pool, regions, result_of, ringbench

UNSHARED = f"shared,prefix={PREFIX}"
# name: the mode, the load, and whether its keys exist
WRITES = {"delete": ("deletes", DELETES, True), "delete-absent": ("deletes", DELETES, False), "set": ("values", SETS, True)}
RATES = {1: 20000, 16: 100000}  # req/s by depth
DRAIN = 0.5  # seconds after a run in which the source's CPU time still counts


def count_gets(options: argparse.Namespace, more: str) -> dict[str, float]:
    with tempfile.NamedTemporaryFile() as saved:
        subprocess.run([SOURCE / "bench/instructions", "--build", options.build, "--servers=ringcached", "--workloads=get-32-text,get-1-text",
                        f"--requests={options.gets}", f"--more={more}", "--json", saved.name], stdout=subprocess.DEVNULL, check=True)
        return {name: counts["ringcached"] for name, counts in json.load(saved).items()}


def instructions(options: argparse.Namespace) -> Iterator[Row]:
    """Instructions per get on a standalone server, at depths 32 and 1. They include the work of following an idle source."""
    yield {"pool": "none", **count_gets(options, "")}
    yield {"pool": "not shared", **count_gets(options, f"--pool={UNSHARED}")}
    for mode in MODES:
        east = regions.Region("east", 1, [pool(mode)])
        with regions.World(east):
            counts = count_gets(options, f"--region=west --remote={east.as_remote()} --pool={pool(mode, 'east')}")
            if not east.nodes[0].region_stats()["shared:sent_bytes"]:
                sys.exit("the follower did not connect")
        yield {"pool": f"follows, {mode}", **counts}


def cpu_per_write(options: argparse.Namespace, world: Any, writes: str, depth: int) -> float:
    """One run, in microseconds of all the source's nodes."""
    source, *followers = world.regions
    _, words, exist = WRITES[writes]
    requests = int(RATES[depth] * options.run_seconds)
    keys = ["-k", 4 * requests]

    def settle() -> tuple[int, int]:
        return (sum(world.wait_settled().values()), followers[0].total("changes")) if followers else (0, 0)

    if exist:
        result_of(ringbench(options, source, "--prefill-only", *keys, "-v", 100))
    losses, changes = settle()
    before = sum(benchlib.cpu_seconds(node.pid) for node in source.nodes)
    result_of(ringbench(options, source, *words, *keys, "-n", requests, "-r", RATES[depth], "-d", depth, "--burst", depth))
    time.sleep(DRAIN)
    used = sum(benchlib.cpu_seconds(node.pid) for node in source.nodes) - before
    arrived = followers[0].total("changes") - changes if followers else requests
    if arrived < 0.8 * requests or settle()[0] != losses:
        sys.exit(f"the follower has not kept up: it got {arrived} of {requests} changes")
    return float(used / requests * 1e6)


def cost(options: argparse.Namespace) -> Iterator[Row]:
    """CPU time per write at the source, in microseconds, with a follower attached. Runs alternate with those of a pool that is not shared."""
    os.sched_setaffinity(0, {benchlib.CORES[0]})
    for count, writes in itertools.product(map(int, options.source_nodes.split(",")), options.writes.split(",")):
        mode, more = WRITES[writes][0], ["-m", "256", "-t", str(options.threads)]
        plain = regions.World(regions.Region("east", count, [UNSHARED], more))
        shared = regions.World(regions.Region("east", count, [pool(mode)], more), regions.Region("west", 1, [pool(mode, "east")], more))
        with contextlib.ExitStack() as stack:
            for world in plain, shared:
                for node in stack.enter_context(world).regions[0].nodes:
                    pin(node.pid, benchlib.CORES[-1])
            for depth in map(int, options.depths.split(",")):
                runs = [[cpu_per_write(options, world, writes, depth) for world in (plain, shared)] for _ in range(options.rounds)]
                yield {"nodes": count, "write": writes, "depth": depth, "not shared": benchlib.Spread(run[0] for run in runs),
                       "shared": benchlib.Spread(run[1] for run in runs), "ratio": benchlib.Spread(run[1] / run[0] for run in runs)}
    os.sched_setaffinity(0, benchlib.CORES)
