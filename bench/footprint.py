"""bench/footprint.py: the parts of bench/memory that run whole servers in memory cgroups (t/lib/cgroups.py)."""

import argparse
import dataclasses
import os
import shlex
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import benchlib

sys.path.append(str(Path(__file__).resolve().parent.parent / "t" / "lib"))

import cgroups  # noqa: E402

MIB = 1 << 20
FILLS = 2.5  # times the limit
STEPS = 64  # the largest limit in a container is found to one part in so many
AS_REDIS = "--bind 127.0.0.1 --port {port} --dir {folder} --maxmemory {memory}mb --maxmemory-policy allkeys-lru"
AS_MEMCACHED = "-l 127.0.0.1 -p {port} -m {memory}" + (" -u root" if os.geteuid() == 0 else "")


@dataclasses.dataclass(frozen=True)
class Data:
    size: int  # of a value
    command: str = ""  # in place of SET
    values: int = 1  # in a command
    writes: int = 1  # to a key


DATA = {
    "50 B": Data(50), "1 KB": Data(1000), "20 KB": Data(20000), "400 KB": Data(400000),
    "hashes": Data(40, "HSET %k " + " ".join(f"field{n} %v" for n in range(10)), values=10),
    "lists": Data(100, "RPUSH %k" + " %v" * 10, values=10, writes=10),
}  # fmt: skip


@dataclasses.dataclass(frozen=True)
class Result:
    charged: float  # the cgroup's peak, in MiB
    resident: float  # the peak of RSS
    keys: int


class Trials:
    """Fills servers, each in a new cgroup. Ringcache runs as redis-server with its journal, or as a replacement for memcached."""

    def __init__(self, bench: benchlib.Bench, peer: str):
        self.build, self.port = bench.build, benchlib.free_ports(1)[0]
        link = Path(bench.folder.name, "redis-server")
        link.symlink_to(bench.build / "ringcached")
        self.commands = {
            "as Redis": f"{link} {AS_REDIS}", "Valkey": f"{peer} {AS_REDIS} --save ''",
            "as memcached": f"{bench.build}/ringcached {AS_MEMCACHED}", "memcached": f"memcached {AS_MEMCACHED}",
        }  # fmt: skip

    def ask(self, request: bytes, end: bytes) -> bytes:
        with socket.create_connection(("127.0.0.1", self.port), 30) as connection:
            connection.sendall(request)
            reply = b""
            while not reply.endswith(end):
                if not (more := connection.recv(1 << 16)):
                    raise ConnectionError("the server has closed the connection")
                reply += more
            return reply

    def keys(self, speaks_redis: bool) -> int:
        if speaks_redis:
            return int(self.ask(b"DBSIZE\r\n", b"\r\n")[1:])
        return int(self.ask(b"stats\r\n", b"END\r\n").split(b"STAT curr_items ")[1].split()[0])

    def wait_ready(self, speaks_redis: bool) -> None:
        for _ in range(3000):
            try:
                self.keys(speaks_redis)
                return
            except (OSError, ValueError):
                time.sleep(0.01)
        sys.exit("a server does not start")

    def fill(self, speaks_redis: bool, data: Data, memory: int) -> None:
        requests = int(FILLS * memory * MIB / (data.values * data.size + 50))
        keys = requests // data.writes if data.writes > 1 else 10**9
        options = ["-P", "resp" if speaks_redis else "text", "-R", "0:1", "-c", 50, "-d", 16, "-v", data.size, "-k", keys, "-n", requests,
                   *(["--command", data.command] if data.command else [])]
        subprocess.run([self.build / "ringbench", "--quiet", "--server", f"127.0.0.1:{self.port}", *map(str, options)],
                       stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, timeout=1200, check=False)

    def run(self, name: str, data: Data, memory: int, container: int) -> Result | None:
        """Returns None if the kernel has killed the server."""
        speaks_redis = "memcached" not in name
        with cgroups.Cgroup(container * MIB, may_be_killed=True) as group, tempfile.TemporaryDirectory() as folder:
            command = shlex.split(self.commands[name].format(port=self.port, folder=folder, memory=memory))
            server = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, preexec_fn=group.enter)
            try:
                self.wait_ready(speaks_redis)
                self.fill(speaks_redis, data, memory)
                keys = self.keys(speaks_redis)
                resident = int(Path(f"/proc/{server.pid}/status").read_text().split("VmHWM:")[1].split()[0])
                return Result(group.peak() / MIB, resident / 1024, keys)
            except (OSError, IndexError):
                server.wait(30)
                if not group.oom_kills():
                    raise
                return None
            finally:
                server.kill()
                server.wait()

    def at_limit(self, name: str, data: Data, memory: int) -> Result:
        return self.run(name, data, memory, 4 * memory + 512) or sys.exit(f"{name} was killed")

    def in_container(self, name: str, data: Data, container: int) -> Result:
        """With the largest limit that survives. As Redis, Ringcache finds it itself."""
        if name == "as Redis":
            return self.run(name, data, container, container) or Result(0, 0, 0)
        best, low, high = Result(0, 0, 0), STEPS // 2, STEPS
        while high - low > 1:
            middle = (low + high) // 2
            if result := self.run(name, data, container * middle // STEPS, container):
                best, low = result, middle
            else:
                high = middle
        return best


def pair(ours: float, theirs: float, digits: int) -> str:
    return f"{ours:.{digits}f} / {theirs:.{digits}f} = " + (f"{ours / theirs:.2f}" if theirs else "-")


def report(bench: benchlib.Bench, peer: str, options: argparse.Namespace) -> None:
    if not cgroups.are_available():
        sys.exit(f"{cgroups.NO_CGROUPS}; run as root, or set TEST_CGROUP to a delegated cgroup")
    trials, saved = Trials(bench, peer), {}
    chosen = {name: DATA[name] for name in (options.data.split(",") if options.data else DATA)}
    for title, sizes, measure in (("Limit", options.peak, trials.at_limit), ("Container", options.containers, trials.in_container)):
        rows = []
        for size in map(int, sizes.split(",") if sizes else ()):
            for label, data in chosen.items():
                row = [f"{size} MiB", label]
                for names in (("as Redis", "Valkey"), ("as memcached", "memcached"))[: 1 if data.command else 2]:
                    ours, theirs = results = [measure(name, data, size) for name in names]
                    saved.update({f"{title} {size}, {label}, {name}": dataclasses.asdict(r) for name, r in zip(names, results)})
                    if title == "Limit":
                        row += [pair(ours.charged, theirs.charged, 0), pair(ours.resident, theirs.resident, 0)]
                    else:
                        row.append(pair(ours.keys, theirs.keys, 0))
                benchlib.tell(", ".join(row))
                rows.append(row)
        columns = ["Peak", "RSS"] if title == "Limit" else ["Keys"]
        head = [title, "Data", *(f"{column}, to {other}" for other in ("Valkey", "memcached") for column in columns)]
        if rows:
            benchlib.table(head, [row + [""] * (len(head) - len(row)) for row in rows])
    benchlib.save(options.json, saved)
