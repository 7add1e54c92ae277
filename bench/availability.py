"""bench/availability.py: bench/failover --availability: what a Redis Cluster client sees of an upgrade, a crash and a dead machine.

bench/README.md defines a failed request and an outage. A lost write was acknowledged, and is missing after the event.
Two more clients send writes that WAIT 1 confirms, every 10 ms; they do not count as requests.

In an upgrade, each of our nodes in turn gets SIGTERM, starts again and fails back. In each of Valkey's shards, the replica is
restarted and promoted by CLUSTER FAILOVER, and the former primary is restarted. Valkey starts a full resync without its default delay.
A failed node starts again, empty, once requests succeed without it.

The events that fit into a year are the 3,154 s that 99.99 % leaves, divided by the mean outage, or by the seconds of traffic that fail."""

import argparse
import asyncio
import contextlib
import dataclasses
import functools
import gc
import itertools
import math
import os
import signal
import statistics
import sys
import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

import clusters
import slot_clusters
from benchlib import Spread, table, tell
from clusters import Place, Stuck, until
from setups import with_children
from slot_client import Client
from slot_clusters import Cluster

EVENTS = {"upgrade": "Rolling upgrade", "crash": "Crash", "dead": "Dead machine"}
PRIMARIES = 3
MACHINES = 2 * PRIMARIES + 1  # the last has the client
READ_KEYS = 1000
SLOW = 0.1  # seconds after which a request counts towards an outage
CALM = 0.5  # seconds of successful requests before and after an event
CONFIRMERS, CONFIRMER_PAUSE = 2, 0.01
ALLOWANCE = 0.0001 * 365 * 86400  # seconds in a year at 99.99 %

Make = Callable[[Place, str], Cluster]

numbers = itertools.count()


@dataclasses.dataclass
class Request:
    due: float
    ended: float = math.inf
    failed: bool = False
    retried: bool = False


@dataclasses.dataclass
class Result:
    """One event."""

    server: str
    event: str
    seconds: float
    requests: int
    failed: int
    retried: int  # of the successful requests
    outage: float  # seconds
    writes: int
    lost_writes: int
    confirmed: int
    lost_confirmed: int
    late: float  # the most seconds by which the client itself began a request too late


def outage_seconds(requests: Iterable[Request]) -> float:
    """The time during which at least one request was waiting that failed, was retried or was slow."""
    total, covered = 0.0, -math.inf
    for due, ended in sorted((r.due, r.ended) for r in requests if r.failed or r.retried or r.ended - r.due > SLOW):
        total += max(0, ended - max(due, covered))
        covered = max(covered, ended)
    return total


def events_per_year(seconds: float, resolution: float) -> str:
    """If an event costs no measurable time, RESOLUTION gives a lower bound."""
    return f"{math.floor(ALLOWANCE / seconds):,}" if seconds else f"over {math.floor(ALLOWANCE / resolution):,}"


class Load:
    """Reads and writes alternate at a fixed rate. Each write has a key of its own, and every key is its own value."""

    def __init__(self, cluster: Cluster, options: argparse.Namespace) -> None:
        connect = functools.partial(cluster.place.connect, MACHINES)
        seeds = [cluster.address(node) for node in cluster.nodes]
        # WAIT blocks its connection, so each writer that confirms has its own client.
        self.clients = [Client(connect, seeds, options.timeout) for _ in range(1 + CONFIRMERS)]
        self.client, self.rate = self.clients[0], options.rate
        self.requests: list[Request] = []
        self.written: list[str] = []
        self.confirmed: list[str] = []
        self.late = 0.0
        self.is_running = True

    async def insist(self, *command: str) -> Any:
        """The reply to a command that is not measured."""
        async def attempt() -> list[Any] | None:
            return (await self.client.request(command[1], [command], time.monotonic())).replies

        replies = await until(attempt, f"a reply to {command[0]}")
        assert replies is not None
        return replies[0]

    async def prepare(self) -> None:
        for client in self.clients:
            await until(client.refresh, "a slot map")
        for number in range(READ_KEYS):
            await self.insist("SET", f"read:{number}", f"read:{number}")

    async def request(self, number: int, due: float) -> None:
        self.late = max(self.late, time.monotonic() - due)
        self.requests.append(request := Request(due))
        key = f"write:{next(numbers)}" if number % 2 else f"read:{number // 2 % READ_KEYS}"
        command, expected = (("SET", key, key), "OK") if number % 2 else (("GET", key), key)
        outcome = await self.client.request(key, [command], due)
        request.ended, request.failed, request.retried = time.monotonic(), outcome.replies != [expected], outcome.retried
        if number % 2 and not request.failed:
            self.written.append(key)

    async def confirm(self, client: Client) -> None:
        while self.is_running:
            key = f"confirmed:{next(numbers)}"
            if (await client.request(key, [("SET", key, key), ("WAIT", 1, clusters.COPIED)], time.monotonic())).replies == ["OK", 1]:
                self.confirmed.append(key)
            await asyncio.sleep(CONFIRMER_PAUSE)

    async def run(self) -> None:
        async with asyncio.TaskGroup() as group:
            for client in self.clients[1:]:
                group.create_task(self.confirm(client))
            start = time.monotonic()
            for number in itertools.takewhile(lambda _: self.is_running, itertools.count()):
                due = start + number / self.rate
                await asyncio.sleep(due - time.monotonic())
                group.create_task(self.request(number, due))

    async def calm(self, what: str) -> None:
        """Waits until new requests have succeeded without exception for CALM seconds."""
        index, streak = len(self.requests), 0

        async def is_calm() -> bool:
            nonlocal index, streak
            while index < len(self.requests) and self.requests[index].ended < math.inf:
                streak = 0 if self.requests[index].failed else streak + 1
                index += 1
            return bool(streak >= CALM * self.rate)

        await until(is_calm, f"successful requests {what}")

    async def count_lost(self, keys: list[str]) -> int:
        lost = 0
        for start in range(0, len(keys), 100):
            some = keys[start:start + 100]
            lost += sum(key != value for key, value in zip(some, await asyncio.gather(*(self.insist("GET", key) for key in some))))
        return lost


async def lose(cluster: Cluster, node: int, is_dead: bool, load: Load) -> None:
    """The node starts again after the failover. Before it, a primary of the peer would come back empty and erase its replica."""
    pids = [cluster.processes[node].pid]
    if is_dead:
        pids = with_children(pids)
        getattr(cluster.place, "partition")([node], [machine for machine in range(1, MACHINES + 1) if machine != node])
    for pid in pids:
        os.kill(pid, signal.SIGKILL)
    await load.calm(f"without node {node}")
    if is_dead:
        getattr(cluster.place, "heal")()
    await asyncio.to_thread(cluster.bring_back, node, "crash")


async def play(cluster: Cluster, name: str, event: str, shard: int, options: argparse.Namespace) -> Result:
    load = Load(cluster, options)
    await load.prepare()
    await until(cluster.has_caught_up, "replicas that have caught up")
    node = await cluster.primary(shard)
    running = asyncio.create_task(load.run())
    await load.calm("before the event")
    begin = time.monotonic()
    await (cluster.upgrade() if event == "upgrade" else lose(cluster, node, event == "dead", load))
    await until(cluster.is_whole, "a cluster with all its nodes and replicas")
    await load.calm("after the event")
    load.is_running = False
    seconds = time.monotonic() - begin
    await running
    requests = [r for r in load.requests if r.ended > begin]
    result = Result(name, event, seconds, len(requests), sum(r.failed for r in requests), sum(r.retried and not r.failed for r in requests),
                    outage_seconds(requests), len(load.written), await load.count_lost(load.written),
                    len(load.confirmed), await load.count_lost(load.confirmed), load.late)
    for client in load.clients:
        client.close()
    if not result.confirmed:
        raise Stuck("WAIT confirmed no write")
    return result


def measure(name: str, make: Make, event: str, options: argparse.Namespace) -> list[Result]:
    """Only a dead machine needs a network of its own."""
    where = clusters.network(MACHINES, event) if event == "dead" else contextlib.nullcontext(clusters.Loopback())
    if where is None:
        return []
    results = []
    with where as place, slot_clusters.running(functools.partial(make, place)) as cluster:
        for number in range(options.rounds):
            gc.collect()
            gc.disable()  # a full collection would pause the client
            result = asyncio.run(play(cluster, name, event, number % PRIMARIES + 1, options))
            gc.enable()
            tell(f"{name}, {event} {number + 1} of {options.rounds}: {result.failed} failed, {result.outage:.2f} s of outage in {result.seconds:.0f} s")
            results.append(result)
    return results


def report(results: list[Result], rate: float) -> None:
    requests, years, writes = [], [], []
    for (event, server), group in itertools.groupby(results, lambda r: (r.event, r.server)):
        rounds, head = list(group), [EVENTS[event], server]

        def total(name: str) -> int:
            return sum(getattr(r, name) for r in rounds)

        outage, traffic = statistics.mean(r.outage for r in rounds), total("failed") / len(rounds) / rate
        requests.append([*head, Spread(r.seconds for r in rounds).text(1), total("requests"), total("failed"),
                         f"{100 * total('failed') / total('requests'):.2f}", total("retried"), Spread(r.outage for r in rounds).text(),
                         f"{1000 * max(r.late for r in rounds):.0f}"])
        years.append([*head, f"{outage:.2f}", events_per_year(outage, SLOW), f"{traffic:.3f}", events_per_year(traffic, 1 / len(rounds) / rate)])
        writes.append([*head, *map(total, ("writes", "lost_writes", "confirmed", "lost_confirmed"))])
    print(f"Requests of all rounds at {rate:.0f} req/s, from the start of the event until the cluster is whole again:\n")
    table(["Event", "Server", "Duration, s", "Requests", "Failed", "Failed, %", "Succeeded on retry", "Outage, s", "Client's own delay, ms"], requests)
    print(f"Events that fit into 99.99 % a year, which allows {ALLOWANCE:.0f} s of outage, or the failure of as many seconds' requests:\n")
    table(["Event", "Server", "Mean outage, s", "Events by time", "Failed requests, in seconds of traffic", "Events by requests"], years)
    print("Writes that were acknowledged, or confirmed by WAIT 1, and missing afterwards:\n")
    table(["Event", "Server", "Acknowledged", "Lost", "Confirmed", "Lost"], writes)


def servers(options: argparse.Namespace) -> dict[str, Make]:
    build, more = Path(options.build).resolve(), ["-m", "256", *options.more.split()]
    program, name = slot_clusters.find_peer(options.peer)
    found: dict[str, Make] = {"Ringcache": functools.partial(slot_clusters.Ringcache, primaries=PRIMARIES, build=build, more=more)}
    for timeout in options.node_timeouts.split(","):
        tuning = {} if timeout == "default" else {"cluster-node-timeout": timeout, "cluster-require-full-coverage": "no"}
        found[f"{name}, node timeout {timeout} ms" if tuning else name] = functools.partial(
            slot_clusters.Peer, primaries=PRIMARIES, program=program, settings=tuning)
    return found


def compare(options: argparse.Namespace) -> list[dict[str, Any]]:
    """Prints the tables, and returns every round."""
    makers = servers(options)
    results = [result for event in options.only for name, make in makers.items() for result in measure(name, make, event, options)]
    if not results:
        sys.exit("no event could be measured")
    report(results, options.rate)
    return [dataclasses.asdict(result) for result in results]
