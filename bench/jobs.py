"""bench/jobs.py: the CPU time of a BullMQ job, for bench/redis.

Three nodes with --profile=redis run beside the peer with one replica. Clients connect to the primary, and the CPU time is that of all
server processes."""

import argparse
import asyncio
import contextlib
import socket
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

import benchlib
import clusters
from benchlib import Spread, cpu_seconds, table, tell

BULLMQ = "bullmq@5.81.6"
CONCURRENCIES = (1, 32)


class Setup:
    """Servers with one replica, and the port to which clients connect."""

    def __init__(self, name: str, port: int, pids: list[int]) -> None:
        self.name, self.port, self.pids = name, port, pids

    def cpu(self) -> float:
        return sum(map(cpu_seconds, self.pids))


def children_of(pid: int) -> list[int]:
    return [int(word) for word in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]


def start_peer(bench: benchlib.Bench, name: str, stack: contextlib.ExitStack) -> Setup:
    primary = stack.enter_context(bench.start(name, more=["--repl-diskless-sync-delay", "0"]))
    replica = stack.enter_context(bench.start(name, more=["--replicaof", "127.0.0.1", str(primary.port)]))
    with socket.create_connection(("127.0.0.1", primary.port), clusters.PATIENCE) as connection, connection.makefile("rb") as replies:
        connection.sendall(b"SET ready 1\r\nWAIT 1 30000\r\n")
        if [replies.readline(), replies.readline()] != [b"+OK\r\n", b":1\r\n"]:
            replica.give_up("does not replicate")
    return Setup(name, primary.port, [primary.pid, replica.pid])


def start_ringcache(bench: benchlib.Bench, place: clusters.Place, memory: int, stack: contextlib.ExitStack) -> list[Setup]:
    """The same cluster, reached through its primary and through its replica."""
    directory = stack.enter_context(tempfile.TemporaryDirectory())
    cluster = clusters.Ringcache(place, directory, bench.build, ["--profile=redis", "-t", "4", "-m", str(memory)])
    stack.callback(cluster.stop)
    for node in cluster.nodes:
        cluster.start(node)
    try:
        asyncio.run(cluster.found())
    except clusters.Stuck as stuck:
        sys.exit(f"{stuck}\n{cluster.output()}")
    pids = [pid for process in cluster.processes.values() for pid in (process.pid, *children_of(process.pid))]
    return [Setup("At the primary", cluster.ports[1], pids), Setup("Through the replica", cluster.ports[2], pids)]


def run(setup: Setup, modules: str, jobs: int, concurrency: int) -> float:
    """Microseconds of CPU time per job."""
    before = setup.cpu()
    subprocess.run(["node", str(Path(__file__).with_name("bullmq_load.js")), modules, str(setup.port), str(jobs), str(concurrency)], check=True)
    return (setup.cpu() - before) * 1e6 / jobs


def compare(bench: benchlib.Bench, peer: str, place: clusters.Place, options: argparse.Namespace) -> dict[str, Any]:
    figures, rows = {}, []
    with contextlib.ExitStack() as stack:
        modules = options.bullmq or stack.enter_context(tempfile.TemporaryDirectory())
        if not options.bullmq:
            subprocess.run(["npm", "install", "--silent", "--ignore-scripts", "--omit=optional", "--prefix", modules, BULLMQ], check=True)
        setups = [start_peer(bench, peer, stack), *start_ringcache(bench, place, options.memory, stack)]
        for concurrency in CONCURRENCIES:
            title = f"BullMQ, {concurrency} at a time"
            tell(title)
            samples = list(zip(*([run(setup, modules, options.jobs, concurrency) for setup in setups] for _ in range(options.rounds))))
            ratios = [Spread(a / b for a, b in zip(ours, samples[0])).text() for ours in samples[1:]]
            rows.append([title, Spread(samples[0]).text(0), Spread(samples[1]).text(0), ratios[0], Spread(samples[2]).text(0), ratios[1]])
            figures[title] = {setup.name: Spread(one).figures() for setup, one in zip(setups, samples)}
    print("Microseconds of CPU time per job, with one replica.\n")
    table(["Workload", peer, setups[1].name, "Ratio", setups[2].name, "Ratio"], rows)
    return figures
