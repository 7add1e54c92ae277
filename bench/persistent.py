"""bench/persistent.py: ringcached and Valkey or Redis behind one interface, for bench/persistence."""

import argparse
import json
import os
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, Self

import benchlib
from clusters import Stuck

sys.path.append(str(Path(__file__).resolve().parent.parent / "t" / "lib"))
from ringctl_runner import run_ringctl  # noqa: E402

PATIENCE = 300.0  # seconds


def until(condition: Callable[[], object], what: str, pause: float = 0.005) -> None:
    end = time.monotonic() + PATIENCE
    while not condition():
        if time.monotonic() > end:
            raise Stuck(f"not within {PATIENCE:.0f} s: {what}")
        time.sleep(pause)


def timed(action: Callable[[], object]) -> float:
    begun = time.monotonic()
    action()
    return time.monotonic() - begun


def peak_resident(pid: int) -> int:
    """Bytes; 0 if the process has exited."""
    return 1024 * sum(map(int, re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())))


class Setup:
    """The options of one invocation."""

    def __init__(self, options: argparse.Namespace, directory: str) -> None:
        self.items: int = options.items
        self.rdb_items: int = options.rdb_items
        self.scale: int = options.scale
        self.rounds: int = options.rounds
        self.seconds: float = options.seconds
        self.rate: int = options.rate
        self.directory = directory
        self.peer = shutil.which(options.peer or "valkey-server") or shutil.which(options.peer or "redis-server") or ""
        if not self.peer:
            sys.exit(f"cannot find {options.peer or 'valkey-server or redis-server'}; install it, or pass --peer")
        peer = f"peer={self.peer} --bind 127.0.0.1 --port {{port}}"
        self.bench = benchlib.Bench(argparse.Namespace(**vars(options), servers="ringcached,peer", command=[peer]))

    def peer_version(self) -> str:
        return subprocess.check_output([self.peer, "--version"], text=True).partition(" sha=")[0]

    @staticmethod
    def memory(items: int) -> int:
        """A value of -m at which nothing is evicted."""
        return 64 + items * 200 // 2**20

    def run(self, port: int, items: int, *options: object) -> Any:
        """The result of ringbench with the keys of this benchmark. Error replies are reported."""
        words = [
            "taskset", "-c", self.bench.load_cores, self.bench.build / "ringbench", "--json", "--quiet",
            "--server", f"127.0.0.1:{port}", "-k", items, "-K", 16, "-v", 100, *options,
        ]  # fmt: skip
        done = subprocess.run([str(word) for word in words], stdout=subprocess.PIPE, check=False)
        if not done.stdout:
            sys.exit(f"ringbench exited with status {done.returncode}")
        result = json.loads(done.stdout)
        if result["first_error"]:
            benchlib.tell(f"{result['counters']['errors']} error replies on port {port}, first: {result['first_error']}")
        return result

    @staticmethod
    def set_cached(directory: Path, cached: bool) -> None:
        """Reads the files of DIRECTORY into the page cache, or drops them from it."""
        for path in filter(Path.is_file, directory.rglob("*")):
            with path.open("rb") as file:
                os.fsync(file.fileno())
                while cached and file.read(1 << 20):
                    pass
                if not cached:
                    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


class Node:
    """A server with one worker and a directory of its own. SYNC is as for --sync; with None it logs no writes."""

    name: str
    protocol: str

    def __init__(self, setup: Setup, sync: str | None, items: int = 0) -> None:
        self.setup = setup
        self.sync = sync
        self.items = items or setup.items
        self.directory = Path(tempfile.mkdtemp(dir=setup.directory))
        self.start()

    def options(self) -> list[str]:
        raise NotImplementedError

    def count(self) -> int:
        """The number of items, as soon as the server has loaded its files."""
        raise NotImplementedError

    def save(self) -> None:
        """Writes and syncs a snapshot, in the server's fastest way."""
        raise NotImplementedError

    def save_in_background(self) -> None:
        """The same while the server keeps serving."""
        raise NotImplementedError

    def is_busy(self) -> bool:
        raise NotImplementedError

    def start(self) -> None:
        self.server = self.setup.bench.start(self.name, memory=self.setup.memory(self.items), more=self.options())

    def kill(self) -> None:
        self.server.process.kill()
        self.server.process.wait()

    def ask(self, request: str) -> str:
        """The first line of the reply, or the contents of a bulk string."""
        with socket.create_connection(("127.0.0.1", self.server.port), PATIENCE) as connection, connection.makefile("rb") as replies:
            connection.sendall(request.encode() + b"\r\n")
            line = replies.readline()
            return (replies.read(int(line[1:])) if line.startswith(b"$") else line).decode().strip()

    def expect(self, request: str, reply: str) -> None:
        if not (answer := self.ask(request)).startswith(reply):
            self.server.give_up(f"{request}: {answer}")

    def run(self, *options: object) -> Any:
        return self.setup.run(self.server.port, self.items, "-P", self.protocol, *options)

    def check_items(self) -> None:
        if (count := self.count()) != self.items:
            self.server.give_up(f"has {count} of {self.items} items")

    def wait_idle(self) -> None:
        until(lambda: not self.is_busy(), "the end of background work", 0.05)

    def fill(self) -> Self:
        self.run("--prefill-only", "-c", 8, "-d", 64)
        self.check_items()
        self.wait_idle()
        return self

    def reload(self, cached: bool) -> float:
        """Kills and starts the server. Returns the seconds until it answers with all its items."""
        self.kill()
        self.setup.set_cached(self.directory, cached)
        return timed(self.start) + timed(self.check_items)

    def disk_bytes(self) -> int:
        return sum(path.stat().st_blocks * 512 for path in self.directory.rglob("*"))

    def peak_resident(self) -> int:
        return peak_resident(self.server.pid)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *unused: object) -> None:
        self.server.stop()
        shutil.rmtree(self.directory)


class Ringcache(Node):
    name = "ringcached"
    protocol = "text"

    def options(self) -> list[str]:
        return [f"--data-dir={self.directory}", f"--sync={self.sync}"] if self.sync else []

    def count(self) -> int:
        self.expect("version", "VERSION")
        return int(self.server.stats()["curr_items"])

    def save(self) -> None:
        self.wait_idle()
        before = self.server.stats("journal")["snapshots"]
        self.expect("snapshot", "OK")
        until(lambda: self.server.stats("journal")["snapshots"] != before, "a snapshot")

    def save_in_background(self) -> None:
        self.save()

    def is_busy(self) -> bool:
        return self.sync is not None and self.server.stats("journal")["snapshot_running"] != "0"

    def ringctl(self, *arguments: str) -> None:
        program = self.setup.bench.build / "ringctl" / "ringctl"
        run_ringctl(*arguments, at=self.server.port, program=program, timeout=None)

    def measure_ringctl(self, command: str, file: Path) -> tuple[float, int, int]:
        """The seconds of COMMAND, and the peak resident sizes of ringctl and the server. That of wait4() would include Python's."""
        program = self.setup.bench.build / "ringctl" / "ringctl"
        begun, peak, server_peak = time.monotonic(), 0, 0
        with subprocess.Popen([program, "-s", f"127.0.0.1:{self.server.port}", command, file], stdout=subprocess.DEVNULL) as process:
            while process.poll() is None:
                peak = max(peak, peak_resident(process.pid))
                server_peak = max(server_peak, self.server.resident())
                time.sleep(0.01)
        seconds = time.monotonic() - begun
        if process.returncode != 0:
            sys.exit(f"ringctl {command} exited with status {process.returncode}")
        return seconds, peak, server_peak

    def import_file(self, file: Path) -> tuple[float, int]:
        """The seconds of `ringctl import`, and its peak resident size."""
        seconds, peak, _ = self.measure_ringctl("import", file)
        self.check_items()
        return seconds, peak

    def backup_to(self, file: Path) -> tuple[float, int]:
        """The seconds of `ringctl backup`, and the sum of both peak resident sizes."""
        seconds, peak, server_peak = self.measure_ringctl("backup", file)
        return seconds, peak + server_peak


class Peer(Node):
    """Compression is off: it only costs time on random values. Checksums stay on, as ours do."""

    name = "peer"
    protocol = "resp"

    def options(self) -> list[str]:
        log = ["--appendonly", "yes", "--appendfsync", self.sync.replace("second", "everysec")] if self.sync else []
        return ["--dir", str(self.directory), "--save", "", "--rdbcompression", "no", *log]

    def info(self) -> dict[str, str]:
        return dict(re.findall(r"(\w+):(\S*)", self.ask("INFO persistence")))

    def count(self) -> int:
        until(lambda: self.ask("PING") == "+PONG", "the end of the load")
        return int(self.ask("DBSIZE")[1:])

    def save(self) -> None:
        self.expect("SAVE", "+OK")

    def save_in_background(self) -> None:
        self.expect("BGSAVE", "+")
        until(lambda: not self.is_busy(), "a snapshot")

    def is_busy(self) -> bool:
        info = self.info()
        return any(info[name] != "0" for name in ("rdb_bgsave_in_progress", "aof_rewrite_in_progress", "aof_rewrite_scheduled"))
