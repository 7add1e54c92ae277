"""bench/setups.py: a single node or a cluster of any size on the server cores, with default settings and one worker per node."""

import contextlib
import dataclasses
import os
import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NoReturn

import benchlib

TIMEOUT = 120  # seconds


@dataclasses.dataclass(frozen=True)
class Setup:
    nodes: int = 1
    replicas: int = 1
    sharded: bool = False  # the client sends each key to its primary
    baseline: bool = False  # runs the build of --baseline
    floor: bool = False  # runs bench/floor

    def __str__(self) -> str:
        notes = ((not self.replicas, "no replica"), (self.sharded, "sharding client"), (self.baseline, "baseline"), (self.floor, "floor"))
        return ", ".join(["one node" if self.nodes == 1 else f"{self.nodes} nodes", *(note for applies, note in notes if applies)])


def with_children(pids: list[int]) -> list[int]:
    found = list(pids)
    for path in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if int((path / "stat").read_bytes().rpartition(b")")[2].split()[1]) in pids:
                found.append(int(path.name))
    return found


class Floor:
    """The processes of bench/floor for one workload, which end with STACK."""

    def __init__(self, bench: benchlib.Bench, setup: Setup, workload: benchlib.Workload, keys: int, stack: contextlib.ExitStack) -> None:
        options = f"--nodes {setup.nodes} --keys {keys} --value-size {workload.size} --multi {workload.multi}"
        entry = stack.enter_context(bench.start("floor", more=options.split()))
        self.setup, self.port, self.pids, self.give_up = setup, entry.port, with_children([entry.pid]), entry.give_up
        bench.run(self, *workload.options().split(), "-k", keys, "-n", 1000)  # waits until all nodes have filled their memory


class Running:
    """The processes of a Setup, which end with STACK. Bench.run accepts this in place of a server, and connects to the first node."""

    def __init__(self, bench: benchlib.Bench, setup: Setup, build: Path, memory: int, stack: contextlib.ExitStack, more: Sequence[str] = ()) -> None:
        """MORE has options for the nodes of a cluster."""
        self.name, self.setup = str(setup), setup
        ports = benchlib.free_ports(2 * setup.nodes)
        self.port = ports[0]
        self.peers = ",".join(f"n{i}=127.0.0.1:{ports[i]}/{ports[setup.nodes + i]}" for i in range(setup.nodes))
        self.secret = benchlib.make_secret(stack.enter_context(tempfile.TemporaryDirectory()))
        options = [f"--peers={self.peers}", f"--secret={self.secret}", f"--replicas={setup.replicas}", *more]
        if bench.certificate:
            options += ["--peer-tls=require", "-o", "ssl_ca_cert={certificate}"]
        bench.commands[self.name] = bench.known_commands(build)["ringcached"]
        self.nodes: list[benchlib.Server] = []
        stack.callback(self.stop)
        for i in range(setup.nodes):
            self.nodes.append(bench.start(self.name, memory, port=ports[i], more=[*options, f"--node=n{i}"] if setup.nodes > 1 else []))
        self.wait(self.is_ready, "the cluster did not become ready")
        self.pids = with_children([node.pid for node in self.nodes])

    def stop(self) -> None:
        """A clean stop would hand the keys from node to node. The keepers exit with their servers."""
        for node in self.nodes:
            node.process.kill()
        for node in self.nodes:
            node.process.wait()

    def give_up(self, why: str) -> NoReturn:
        self.nodes[0].give_up(why)

    def wait(self, condition: Callable[[], bool], error: str) -> None:
        end = time.monotonic() + TIMEOUT
        while not condition():
            if time.monotonic() > end:
                self.give_up(f"{error} within {TIMEOUT} s")
            time.sleep(0.05)

    def items(self) -> int:
        return sum(int(node.stats()["curr_items"]) for node in self.nodes)

    def epochs(self) -> list[str | None]:
        return [node.stats("cluster").get("epoch") for node in self.nodes]

    def forwarded(self) -> int:
        return sum(int(node.stats().get("forwarded_out", 0)) for node in self.nodes)

    def is_ready(self) -> bool:
        """Whether all nodes are connected, agree on a topology without failed nodes, and have finished their resync."""
        if self.setup.nodes == 1:
            return True
        views = [node.stats("cluster") for node in self.nodes]
        epoch = views[0]["epoch"]
        has_keepers = len(with_children([self.nodes[0].pid])) > 1
        if has_keepers and self.setup.replicas and epoch == "1":
            return False
        if any(view["epoch"] != epoch or "~" in view["topology"] or "unreachable" in view.values() for view in views):
            return False
        return not self.setup.replicas or all(
            value == epoch for node in self.nodes for name, value in node.stats("replication").items() if name.endswith(":compared"))

    def cpu_seconds(self) -> float:
        return sum(map(benchlib.cpu_seconds, self.pids))

    def private_bytes(self) -> int:
        """Resident memory without the program and its libraries, which the nodes on one machine share."""
        lines = (line.split() for pid in self.pids for line in Path(f"/proc/{pid}/smaps_rollup").read_text().splitlines())
        return sum(int(words[1]) * 1024 for words in lines if words[0] in ("Pss_Anon:", "Pss_Shmem:"))

    def sockets(self) -> int:
        targets = set()
        for pid in self.pids:
            for descriptor in Path(f"/proc/{pid}/fd").iterdir():
                with contextlib.suppress(FileNotFoundError):
                    targets.add(os.readlink(descriptor))
        return sum(target.startswith("socket:") for target in targets)
