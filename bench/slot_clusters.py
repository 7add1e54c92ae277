"""bench/slot_clusters.py: two clusters for Redis Cluster clients, each with one replica of every key.

Ringcache has --profile=redis-cluster. The peer is Valkey or Redis, with a process for each primary and each replica."""

import asyncio
import contextlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import TypeVar

import clusters
from clusters import Place, Stuck, until

Address = tuple[str, int]


class Ringcache(clusters.Ringcache):
    name = "Ringcache"

    def __init__(self, place: Place, directory: str, primaries: int, build: Path, more: list[str]) -> None:
        self.count = self.primaries = primaries
        self.spare = 2 * primaries
        super().__init__(place, directory, build, ["--profile=redis-cluster", *more])

    def tuning(self) -> list[str]:
        return []

    def address(self, node: int) -> Address:
        return self.place.address(node), self.spare_ports[node - 1]

    def command(self, node: int) -> list[str]:
        return [*super().command(node), f"--redis-cluster-port={self.address(node)[1]}", f"--redis-replica-port={self.spare_ports[-node]}"]

    async def total(self, group: str, name: str) -> int:
        """The sum of a statistic over all nodes, and over their peers if it is per peer."""
        return sum(int(value) for figures in await self.stats(group) for key, value in figures.items() if key.rpartition(":")[2] == name)

    async def items(self) -> int:
        """Including replicas."""
        return await self.total("", "curr_items")

    async def incidents(self) -> dict[str, object]:
        """What must not change during a measurement of CPU time."""
        return {"epochs": [figures["epoch"] for figures in await self.stats("cluster")], "forwarded": await self.total("", "forwarded_out")}

    async def has_caught_up(self) -> bool:
        waiting = (":lag_operations", ":copies_pending", ":due_us")
        return all(value == "0" for figures in await self.stats("replication") for key, value in figures.items() if key.endswith(waiting))

    async def primary(self, shard: int) -> int:
        return shard

    async def upgrade(self) -> None:
        """As in doc/upgrading.md. A node drains when it is told to stop, and fails back when it has caught up."""
        for node in self.nodes:
            await restart(self, node)
            await until(lambda: self.stats("cluster"), f"node {node} that answers")
            words = [f"{self.build}/ringctl/ringctl", "-s", f"{self.place.address(node)}:{self.ports[node]}", "-S", str(self.secret),
                     "wait", f"--timeout={clusters.PATIENCE:.0f}"]
            if await asyncio.to_thread(self.place.popen(node, words, stdout=self.log, stderr=self.log).wait) != 0:
                raise Stuck(f"ringctl wait failed for node {node}")


class Peer(clusters.Redis):
    patience = 5.0

    def __init__(self, place: Place, directory: str, primaries: int, program: str, settings: dict[str, object]) -> None:
        self.count, self.primaries = 2 * primaries, primaries
        self.name = self.program = program
        self.settings = settings
        super().__init__(place, directory)

    def address(self, node: int) -> Address:
        return self.place.address(node), self.ports[node]

    async def info(self, node: int, section: str) -> dict[str, str]:
        return dict(re.findall(r"^(\w+):(.*)\r$", await self.tell(node, f"INFO {section}"), re.MULTILINE))

    async def items(self) -> int:
        return sum([int(await self.tell(node, "DBSIZE")) for node in self.nodes])

    async def incidents(self) -> dict[str, object]:
        return {"full resyncs": [(await self.info(node, "stats"))["sync_full"] for node in self.nodes],
                "primaries": [await self.primary(shard) for shard in self.shards()]}

    def shards(self) -> range:
        return range(1, self.primaries + 1)

    def partner(self, node: int) -> int:
        return (node - 1 + self.primaries) % self.count + 1

    async def primary(self, shard: int) -> int:
        return shard if await self.says(shard, "role:master") else self.partner(shard)

    async def has_caught_up(self) -> bool:
        """Asks both sides, because a replica reports its offset only once a second."""
        offsets = {node: (await self.info(node, "replication"))["master_repl_offset"] for node in self.nodes}
        return all(offsets[shard] == offsets[self.partner(shard)] for shard in self.shards())

    async def is_whole(self) -> bool:
        """Whether every primary has a replica, and all nodes know that."""
        for shard in self.shards():
            primary = await self.primary(shard)
            if "state=online" not in await self.tell(primary, "INFO replication") or not await self.says(self.partner(primary), "master_link_status:up"):
                return False
        for node in self.nodes:
            if (await self.tell(node, "CLUSTER NODES")).count("slave") != self.primaries or "state:ok" not in await self.tell(node, "CLUSTER INFO"):
                return False
        return await self.are_linked()

    async def found(self) -> None:
        await super().found()
        await until(self.is_whole, "nodes that know all replicas")

    async def upgrade(self) -> None:
        """Restarts a replica, promotes it with CLUSTER FAILOVER, and restarts its former primary."""
        for shard in self.shards():
            primary = await self.primary(shard)
            await restart(self, self.partner(primary))
            await until(self.is_whole, f"the replica of node {primary}")
            await until(lambda: self.take_back(self.partner(primary)), f"a manual failover of node {primary}")
            await until(self.is_whole, f"node {primary} as a replica")
            await restart(self, primary)
            await until(self.is_whole, f"node {primary} after its restart")


Cluster = Ringcache | Peer
Kind = TypeVar("Kind", bound=Cluster)


async def restart(cluster: Cluster, node: int) -> None:
    cluster.processes[node].terminate()
    try:
        await asyncio.to_thread(cluster.processes[node].wait, clusters.PATIENCE)
    except subprocess.TimeoutExpired as error:
        raise Stuck(f"node {node} did not stop") from error
    cluster.start(node)


@contextlib.contextmanager
def running(make: Callable[[str], Kind]) -> Iterator[Kind]:
    """MAKE takes a directory. If anything gets stuck, the program ends with the nodes' output."""
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as directory:
        cluster = make(directory)
        try:
            for node in cluster.nodes:
                cluster.start(node)
            asyncio.run(cluster.found())
            yield cluster
        except Stuck as stuck:
            sys.exit(f"{cluster.name}: {stuck}\n{cluster.output()}")
        finally:
            for process in cluster.processes.values():
                process.kill()  # a clean stop would hand the keys from node to node
            cluster.stop()


def find_peer(program: str | None) -> tuple[str, str]:
    """Returns the path of PROGRAM, or else of valkey-server or redis-server, and its name with the version."""
    path = shutil.which(program or "valkey-server") or shutil.which(program or "redis-server")
    if not path:
        sys.exit(f"cannot find {program or 'valkey-server or redis-server'}; install it, or pass --peer")
    version = re.search(r"v=(\S+)", subprocess.check_output([path, "--version"], text=True))
    return path, os.path.basename(path).removesuffix("-server").capitalize() + (f" {version[1]}" if version else "")
