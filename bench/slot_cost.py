"""bench/slot_cost.py: the parts "slots", "any" and "spread" of bench/cluster: CPU time per request, compared with Valkey Cluster.

The peer always has a Redis Cluster client. In "any", Ringcache has a plain client, whose keys one node forwards.
In "spread", each node has such clients, as behind a load balancer.

Both clusters of one size run at the same time, and take turns. In a round, each gets the same number of requests from the same seed,
so that their structures grow alike."""

import argparse
import asyncio
import concurrent.futures
import copy
import dataclasses
import hashlib
import itertools
import os
import socket
from typing import Any, NoReturn

import benchlib
import slot_clusters
from benchlib import Spread, table, tell
from clusters import Pinned, Stuck, until
from setups import with_children
from slot_client import encode


@dataclasses.dataclass(frozen=True)
class Data:
    key_size: int  # differs between types, which keeps their keys apart
    command: str = ""  # for ringbench --command; SET if empty
    divisor: int = 50  # of --keys
    items: int = 1  # that the command writes


@dataclasses.dataclass(frozen=True)
class Row:
    data: Data
    depth: int
    rate: int  # requests in a run, per second of --seconds
    reads: bool = False


LIMITER = """local count = redis.call('INCR', KEYS[1])
if count == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
return count <= tonumber(ARGV[2]) and 1 or 0"""
STRINGS = Data(20, divisor=1)
HASHES = Data(21, "HSET %k field%d %v")
LISTS = Data(22, "LPUSH %k %v")
SORTED_SETS = Data(23, "ZADD %k 1%d%d%d%d%d member%d%d")
PAIRS = Data(24, "MULTI; SET {%k}a %v; SET {%k}b %v; EXEC", items=2)
COUNTERS = Data(25, f"EVALSHA {hashlib.sha1(LIMITER.encode()).hexdigest()} 1 %k 3600000 1000000")
ROWS = {
    "get": Row(STRINGS, 1, 60000, reads=True),
    "set": Row(STRINGS, 1, 50000),
    "get-16": Row(STRINGS, 16, 600000, reads=True),
    "set-16": Row(STRINGS, 16, 300000),
    "hset": Row(HASHES, 1, 40000),
    "lpush": Row(LISTS, 1, 40000),
    "zadd": Row(SORTED_SETS, 1, 40000),
    "multi": Row(PAIRS, 1, 30000),
    "evalsha": Row(COUNTERS, 1, 30000),
    "hset-16": Row(HASHES, 16, 150000),
    "lpush-16": Row(LISTS, 16, 150000),
    "zadd-16": Row(SORTED_SETS, 16, 150000),
    "multi-16": Row(PAIRS, 16, 60000),
    "evalsha-16": Row(COUNTERS, 16, 60000),
}
VALUE_SIZE = 32
SEEDS = itertools.count(1)


class Target:
    """A cluster under load. Bench.run accepts this in place of a server."""

    def __init__(self, bench: benchlib.Bench, cluster: slot_clusters.Cluster, options: argparse.Namespace, forwards: bool = False) -> None:
        self.bench, self.cluster, self.keys, self.forwards = bench, cluster, options.keys, forwards
        self.connections = -(-options.connections // cluster.primaries) * cluster.primaries
        self.port = cluster.ports[1] if forwards else cluster.address(1)[1]
        self.pids = with_children([process.pid for process in cluster.processes.values()])
        self.filled: set[Data] = set()
        self.incidents = self.current_incidents()
        for node in cluster.nodes:
            with socket.create_connection(cluster.address(node)) as client:
                client.sendall(encode(("SCRIPT", "LOAD", LIMITER)))
                if not client.recv(100).startswith(b"$40"):
                    self.give_up(f"node {node} has not loaded the script")

    def current_incidents(self) -> dict[str, object]:
        return {name: value for name, value in asyncio.run(self.cluster.incidents()).items() if not (self.forwards and name == "forwarded")}

    def give_up(self, why: str) -> NoReturn:
        raise SystemExit(f"{self.cluster.name}: {why}\n{self.cluster.output()}")

    def key_count(self, data: Data) -> int:
        return int(max(self.keys // data.divisor, min(self.keys, 1000)))

    def send(self, data: Data, *words: object) -> int:
        """Runs ringbench, and returns the number of requests. MOVED is an error reply."""
        command = ("--command", data.command) if data.command else ()
        routing = () if self.forwards else ("--slots",)
        result = self.bench.run(self, *routing, "-P", "resp", "-c", self.connections, "-k", self.key_count(data), "-K", data.key_size,
                                "-v", VALUE_SIZE, *command, *words)
        if any(result["counters"][name] for name in ("errors", "misses", "not_stored")):
            self.give_up(f"errors or misses: {result['counters']}")
        return int(result["requests"])

    def await_replicas(self) -> None:
        try:
            asyncio.run(until(self.cluster.has_caught_up, "replicas that have caught up"))
        except Stuck as stuck:
            self.give_up(str(stuck))

    def fill(self, data: Data) -> None:
        if data not in self.filled:
            self.send(data, "-R", "0:1", "--prefill-only")
            self.await_replicas()
            self.filled.add(data)

    def load(self, row: Row, requests: int, seed: int) -> int:
        return self.send(row.data, "-R", "1:0" if row.reads else "0:1", "-d", row.depth, "-n", requests, "--seed", seed)

    def cpu_us(self, row: Row, requests: int, seed: int) -> float:
        before = sum(map(benchlib.cpu_seconds, self.pids))
        answered = self.load(row, requests, seed)
        self.await_replicas()
        return float((sum(map(benchlib.cpu_seconds, self.pids)) - before) * 1e6 / answered)

    def check(self) -> None:
        items, expected = asyncio.run(self.cluster.items()), 2 * sum(self.key_count(data) * data.items for data in self.filled)
        if items != expected:
            self.give_up(f"primaries and replicas have {items} items instead of {expected}")
        if (incidents := self.current_incidents()) != self.incidents:
            self.give_up(f"a request was forwarded, or the cluster changed: {self.incidents} became {incidents}")


class Balanced(Target):
    """Each node gets an equal share of the connections and requests, from a separate ringbench."""

    def load(self, row: Row, requests: int, seed: int) -> int:
        count = self.cluster.primaries

        def load_node(node: int) -> int:
            share = copy.copy(self)
            share.port, share.connections = self.cluster.ports[node], self.connections // count
            return Target.load(share, row, max(1, requests // count), seed * count + node)

        with concurrent.futures.ThreadPoolExecutor(count) as pool:
            return sum(pool.map(load_node, self.cluster.nodes))


def measure(ours: Target, peer: Target, row: Row, options: argparse.Namespace) -> dict[str, Spread]:
    """The first round only warms up. The cluster that goes first alternates."""
    samples: dict[Target, list[float]] = {ours: [], peer: []}
    for target in samples:
        target.fill(row.data)
    for number in range(1 + options.rounds):
        seed = next(SEEDS)
        for target in (ours, peer) if number % 2 else (peer, ours):
            samples[target].append(target.cpu_us(row, max(1, round(row.rate * options.seconds)), seed))
    for target in samples:
        target.check()
    mine, theirs = samples[ours][1:], samples[peer][1:]
    return {"ringcache_us": Spread(mine), "peer_us": Spread(theirs), "ratio": Spread(a / b for a, b in zip(mine, theirs))}


def title(name: str) -> str:
    return f"{name.partition('-')[0].upper()}, depth {ROWS[name].depth}"


def compare(bench: benchlib.Bench, options: argparse.Namespace, forwards: bool = False, spreads: bool = False) -> dict[str, Any]:
    """Prints the tables, and returns the results by number of primaries, row and metric."""
    program, peer_name = slot_clusters.find_peer(options.peer)
    place, more = Pinned(bench.server_cores), ["-t", str(options.threads), "-m", str(options.memory)]
    saved: dict[str, Any] = {"peer": peer_name}
    route = "through all nodes" if spreads else "through one node" if forwards else "at the primary"
    os.sched_setaffinity(0, {int(core) for core in bench.load_cores.replace("-", ",").split(",")})
    for count in options.primaries:
        results = {}
        with (slot_clusters.running(lambda directory: slot_clusters.Ringcache(place, directory, count, bench.build, more)) as ours,
              slot_clusters.running(lambda directory: slot_clusters.Peer(place, directory, count, program, {})) as peer):
            targets = (Balanced if spreads else Target)(bench, ours, options, forwards), Target(bench, peer, options)
            for name in options.only:
                tell(f"{count} primaries, {title(name)} ...")
                results[name] = measure(*targets, ROWS[name], options)
        print(f"{count} primaries, one replica each, {route}: CPU us per request of all server processes; median (minimum-maximum):\n")
        table(["Request", "Ringcache", peer_name, "Ratio"], [[title(name), *(one.text() for one in row.values())] for name, row in results.items()])
        saved[str(count)] = {name: {metric: one.figures() for metric, one in row.items()} for name, row in results.items()}
    return saved
