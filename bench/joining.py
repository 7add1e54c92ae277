"""bench/joining.py: how fast a node that joins gets its items, and what clients notice of it: bench/failover --join.

One node has all items; a second one is started with --join and gets a copy of each. In turns there are no clients, and some that ask the
first node at a fixed rate; the 99th percentile of their latency is compared with that of the seconds before.

The first node has a core, and the clients (ringbench) have another one. The second node gets what both leave: as root the others run with
real-time priority. So clients measure the node that they ask rather than how long they wait for a processor, which they would not do if each
had a machine. Their rate is a constant, since at a high one nothing would be left to the second node, or to anybody else."""

import json
import os
import statistics
import subprocess
import tempfile
import threading
import time
from pathlib import Path

import benchlib
from benchlib import Spread, cpu_seconds, table, tell

ITEMS = ((1000000, 100), (1000000, 1000), (100000, 10000))  # keys, and bytes of each value
RATE = 5000  # requests a second
QUIET = 2.0  # seconds before the second node comes
WINDOW = 0.25
PATIENCE = 600.0

FIRST = ["chrt", "-r", "1"] if os.geteuid() == 0 else []

# Items that have just been written would reach the second node as changes. Here few do, as in a cluster that has been there for long.
BACKLOG = "--replication-backlog=1"


class Clients(threading.Thread):
    """They ask the node at PORT until the block ends. P99S has the 99th percentile of each WINDOW in milliseconds: the median of many is
    not spoiled by the few in which the machine did something else."""

    def __init__(self, build: Path, port: int, rate: int, load: list[str]) -> None:
        super().__init__(daemon=True)
        self.command = [*FIRST, "taskset", "-c", str(benchlib.CORES[0]), str(build / "ringbench"), "--json", "--quiet",
                        "--server", f"127.0.0.1:{port}", "--rate", str(rate), "--time", str(WINDOW), *load]  # fmt: skip
        self.p99s: list[float] = []
        self.failed = 0
        self.ending = False

    def run(self) -> None:
        while not self.ending:
            result = json.loads(subprocess.run(self.command, stdout=subprocess.PIPE, check=False).stdout)
            self.p99s.append(result["latency_us"]["all"]["p99"] / 1000)
            self.failed += result["counters"]["errors"] + result["counters"]["misses"]

    def __enter__(self) -> "Clients":
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.ending = True
        self.join()


class Pair:
    """A node that is to have all items, and the place of one that joins it."""

    def __init__(self, build: Path, directory: str, memory: int, more: list[str]) -> None:
        secret = Path(directory, "secret")
        secret.touch(0o600)
        secret.write_text(os.urandom(16).hex() + "\n")
        user = ["-u", "root"] if os.geteuid() == 0 else []
        self.ports = benchlib.free_ports(4)
        self.command = [str(build / "ringcached"), *user, "-l", "127.0.0.1", "-p", "{port}", "-t", "1", "-m", str(memory),
                        "--replicas=1", f"--secret={secret}", BACKLOG, *more]  # fmt: skip
        places = [f"127.0.0.1:{self.ports[0]}/{self.ports[1]}", f"127.0.0.1:{self.ports[2]}/{self.ports[3]}"]
        self.joins = [f"--join={places[0]}", f"--node=new={places[1]}"]
        self.full = benchlib.Server("full", [*FIRST, *self.command, f"--peers=full={places[0]}", "--node=full"], {},
                                    str(benchlib.CORES[-1]), self.ports[0])  # fmt: skip
        self.nodes = [self.full]

    def join(self, keys: int) -> dict[str, float]:
        """Seconds from the start of the second node until it has KEYS items, and the processor time of both meanwhile."""
        begin, before = time.monotonic(), cpu_seconds(self.full.pid)
        new = benchlib.Server("new", [*self.command, *self.joins], {}, ",".join(map(str, benchlib.CORES)), self.ports[2])
        self.nodes.append(new)
        while int(new.stats()["curr_items"]) < keys:
            if time.monotonic() > begin + PATIENCE:
                new.give_up("does not get its items")
            time.sleep(0.01)
        return {"seconds": time.monotonic() - begin, "full_cpu_s": cpu_seconds(self.full.pid) - before, "new_cpu_s": cpu_seconds(new.pid)}

    def __enter__(self) -> "Pair":
        return self

    def __exit__(self, *_: object) -> None:
        for node in self.nodes:
            node.stop()


def one_join(build: Path, more: list[str], keys: int, size: int, rate: int) -> dict[str, float]:
    """A node joins another one that has KEYS values of SIZE bytes, while clients ask for RATE of them a second."""
    load = ["--keys", str(keys), "--value-size", str(size)]
    memory = 256 + 2 * keys * (size + 100) // 2**20
    with tempfile.TemporaryDirectory() as directory, Pair(build, directory, memory, more) as pair:
        port = pair.full.port
        fill = [str(build / "ringbench"), "--quiet", "--server", f"127.0.0.1:{port}", "--prefill-only", *load]
        subprocess.run(fill, stdout=subprocess.DEVNULL, check=True)
        if rate == 0:
            time.sleep(QUIET)
            return pair.join(keys)
        with Clients(build, port, rate, load) as before:
            time.sleep(QUIET)
        with Clients(build, port, rate, load) as meanwhile:
            result = pair.join(keys)
    return {**result, "quiet_p99_ms": statistics.median(before.p99s), "p99_ms": statistics.median(meanwhile.p99s),
            "failed": before.failed + meanwhile.failed}  # fmt: skip


def measure(build: Path, more: list[str], rounds: int, rate: int) -> dict[str, list[dict[str, float]]]:
    """Prints the table, and returns every sample by what was copied."""
    rows, saved = [], {}
    for keys, size in ITEMS:
        name = f"{keys} x {size} B"
        idle, busy = [], []
        for number in range(rounds):
            tell(f"join: {name}, {number + 1} of {rounds} ...")
            idle.append(one_join(build, more, keys, size, 0))
            busy.append(one_join(build, more, keys, size, rate))
        gigabytes = keys * size / 1e9
        speeds = [Spread(gigabytes / one["seconds"] for one in some).text(2) for some in (idle, busy)]
        costs = [Spread(one[which] / gigabytes for one in idle).text(2) for which in ("full_cpu_s", "new_cpu_s")]
        p99s = [Spread(one[which] for one in busy).text(2) for which in ("quiet_p99_ms", "p99_ms")]
        ratio = Spread(one["p99_ms"] / one["quiet_p99_ms"] for one in busy).text(2)
        rows.append([name, *costs, *speeds, *p99s, ratio, sum(int(one["failed"]) for one in busy)])
        saved[name] = idle + busy
    print("A node joins: processor time of both nodes in seconds a gigabyte of values; gigabytes a second from its start on, idle and with")
    print(f"{rate} requests a second; and their p99 in milliseconds:\n")
    table(["items", "CPU, full", "CPU, new", "idle", "with clients", "p99 before", "p99 meanwhile", "ratio", "failed"], rows)
    return saved
