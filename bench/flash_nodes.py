"""bench/flash_nodes.py: Ringcache's flash tier and memcached's extstore behind one interface, for bench/flash.

ringbench can neither pace a prefill, nor read each key once, nor tell a stale value from a current
one. The client here does that, with ringbench's keys."""

import contextlib
import mmap
import os
import random
import re
import socket
import struct
import subprocess
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Self

import benchlib
from persistent import PATIENCE

MIB = 2**20
KEY_SIZE = 20
KEY = b"k%019d"
HEAD = struct.Struct("<QQ")  # a value begins with the number of its key and its version
NOISE = random.Random(1).randbytes(2**21)
BATCH = 64  # keys per send
DROP_INTERVAL = 0.02  # seconds


def value_of(key: int, version: int, size: int) -> bytes:
    start = (key * 8191 + version * 127) % 65521
    return HEAD.pack(key, version) + NOISE[start:start + size - HEAD.size]


def batches(keys: Sequence[int]) -> Iterator[Sequence[int]]:
    return (keys[start:start + BATCH] for start in range(0, len(keys), BATCH))


def direct_write_speed(directory: Path, mebibytes: int) -> float:
    """Bytes per second of sequential 1 MiB writes with O_DIRECT to a new file, including a sync."""
    path = directory / "speed"
    file = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_DIRECT, 0o600)
    try:
        os.posix_fallocate(file, 0, mebibytes * MIB)
        with mmap.mmap(-1, MIB) as aligned:
            aligned.write(os.urandom(MIB))
            begun = time.monotonic()
            for _ in range(mebibytes):
                os.write(file, aligned)
        os.fdatasync(file)
        return mebibytes * MIB / (time.monotonic() - begun)
    finally:
        os.close(file)
        path.unlink()


@contextlib.contextmanager
def throttled_reads(pid: int, file: Path, rate: float) -> Iterator[None]:
    """The process reads RATE bytes per second from the disk of FILE. That requires root, and the I/O controller of cgroups."""
    device = Path(f"/sys/dev/block/{os.major(file.stat().st_dev)}:{os.minor(file.stat().st_dev)}").resolve()
    disk = ((device.parent if (device / "partition").exists() else device) / "dev").read_text().strip()
    is_v1 = Path("/sys/fs/cgroup/blkio").exists()
    root = Path("/sys/fs/cgroup/blkio" if is_v1 else "/sys/fs/cgroup")
    own = re.search(r"^\d+:%s:/(.*)$" % ("blkio" if is_v1 else ""), Path(f"/proc/{pid}/cgroup").read_text(), re.M)
    group = root / f"ringcache-bench-{pid}"
    group.mkdir()
    try:
        if is_v1:
            (group / "blkio.throttle.read_bps_device").write_text(f"{disk} {rate:.0f}")
        else:
            (group / "io.max").write_text(f"{disk} rbps={rate:.0f}")
        (group / "cgroup.procs").write_text(str(pid))
        yield
    finally:
        for member in (group / "cgroup.procs").read_text().split():
            (root / (own[1] if own else "") / "cgroup.procs").write_text(member)
        group.rmdir()


class Node:
    """A server with one worker and a flash file, which is deleted when the block ends. Sizes are in MiB."""

    def __init__(self, bench: benchlib.Bench, name: str, file: Path, memory: int, size: int, more: list[str], port: int | None = None) -> None:
        self.bench = bench
        self.name = name
        self.file = file
        self.memory = memory
        self.size = size
        self.more = more
        self.port = port
        self.start()

    def options(self) -> list[str]:
        raise NotImplementedError

    def disk_hits(self) -> int:
        raise NotImplementedError

    def live_bytes(self) -> int:
        raise NotImplementedError

    def evictions(self) -> int:
        """From memory and from the file."""
        raise NotImplementedError

    def check_health(self) -> None:
        """Reports errors that would distort a measurement."""

    def start(self) -> None:
        """Returns when the server has loaded its files."""
        self.server = self.bench.start(self.name, memory=self.memory, connections=1024, more=[*self.options(), *self.more], port=self.port)
        self.connection = socket.create_connection(("127.0.0.1", self.server.port), PATIENCE)
        self.connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.replies = self.connection.makefile("rb", MIB)
        self.exchange([])

    def kill(self) -> None:
        self.server.process.kill()
        self.server.process.wait()
        self.replies.close()
        self.connection.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, error: object, *_: object) -> None:
        try:
            if error is None:
                self.check_health()
        finally:
            self.kill()
            self.file.unlink(missing_ok=True)

    def stat(self, name: str, section: str = "") -> int:
        found = self.server.stats(section)
        if name not in found:
            self.server.give_up(f"the reply to 'stats {section}' lacks {name}")
        return int(found[name])

    def device_bytes(self) -> tuple[int, int]:
        """What the process has read from and written to block devices."""
        found = dict(re.findall(r"(\w+): (\d+)", Path(f"/proc/{self.server.pid}/io").read_text()))
        return int(found["read_bytes"]), int(found["write_bytes"])

    # ---------------------------------------------------------------- the page cache

    def cached_bytes(self) -> int:
        return int(subprocess.check_output(["fincore", "--bytes", "--noheadings", "--output", "RES", self.file]))

    def drop_cache(self, sync: bool = False) -> None:
        """Without SYNC, dirty pages stay, but their writeback starts."""
        with self.file.open("rb") as file:
            if sync:
                os.fdatasync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    @contextlib.contextmanager
    def uncached(self, sample: bool = True) -> Iterator[list[int]]:
        """Keeps dropping the file from the page cache. The list gets the cached bytes before every tenth drop."""
        samples = [0]
        ending = threading.Event()

        def keep_dropping() -> None:
            drops = 0
            while not ending.wait(DROP_INTERVAL):
                drops += 1
                if sample and drops % 10 == 0:
                    samples.append(self.cached_bytes())
                self.drop_cache()

        self.drop_cache(sync=True)
        thread = threading.Thread(target=keep_dropping)
        thread.start()
        try:
            yield samples
        finally:
            ending.set()
            thread.join()

    # ---------------------------------------------------------------- the client

    def line(self) -> bytes:
        if not (line := self.replies.readline()):
            self.server.give_up("closed the connection")
        return line

    def exchange(self, requests: list[bytes]) -> list[bytes]:
        """The replies to REQUESTS, none of which may return a value."""
        self.connection.sendall(b"".join([*requests, b"mn\r\n"]))
        return list(iter(self.line, b"MN\r\n"))

    def write(self, keys: Sequence[int], size: int, rate: float, version: int = 0, is_done: Callable[[int], bool] = lambda _: False) -> int:
        """Sets KEYS at up to RATE bytes per second, until IS_DONE accepts the count. Returns the count, which includes refused sets."""
        request = b"ms " + KEY + b" %d q\r\n%s\r\n"
        count, due = 0, time.monotonic()
        for batch in batches(keys):
            self.connection.sendall(b"".join(request % (key, size, value_of(key, version, size)) for key in batch))
            count += len(batch)
            if count % (16 * BATCH) == 0:
                self.exchange([])  # reads the error replies before they fill the socket
            if is_done(count):
                break
            # After a stall, catch up by at most 50 ms: a longer burst would test the write buffer.
            due = max(due + len(batch) * size / rate, time.monotonic() - 0.05)
            time.sleep(max(0.0, due - time.monotonic()))
        self.exchange([])
        return count

    def delete(self, keys: Sequence[int]) -> None:
        for batch in batches(keys):
            self.exchange([b"md " + KEY % key + b"\r\n" for key in batch])

    def missing(self, keys: Sequence[int]) -> list[int]:
        """Asks without the values, so that nothing moves between the file and memory."""
        found = []
        for batch in batches(keys):
            replies = self.exchange([b"mg " + KEY % key + b"\r\n" for key in batch])
            found += [key for key, reply in zip(batch, replies, strict=True) if not reply.startswith(b"HD")]
        return found

    def load(self, count: int, size: int, rate: float) -> None:
        """Sets COUNT keys. Evicted keys are set again, more slowly."""
        keys: Sequence[int] = range(count)
        for attempt in range(4):
            self.write(keys, size, rate / 2**attempt)
            if not (keys := self.missing(range(count))):
                return
            if len(keys) > count / 2:
                break
        benchlib.tell(f"{self.name}: {len(keys)} of {count} keys are missing after the load; lower --write-rate")

    def verify(self, keys: Sequence[int], size: int, version_of: Callable[[int], int] = lambda _: 0) -> Counter[str]:
        """Reads KEYS, and counts values as correct, stale or wrong."""
        counts: Counter[str] = Counter()
        for batch in batches(keys):
            self.connection.sendall(b"get " + b" ".join(KEY % key for key in batch) + b"\r\n")
            for line in iter(self.line, b"END\r\n"):
                if not line.startswith(b"VALUE "):
                    self.server.give_up(f"replied to a get with {line!r}")
                _, name, _, length = line.split()
                key, value = int(name[1:]), self.replies.read(int(length) + 2)[:-2]
                version = HEAD.unpack_from(value)[1] if len(value) == size else 0
                if value != value_of(key, version, size):
                    counts["wrong"] += 1
                else:
                    counts["correct" if version == version_of(key) else "stale"] += 1
        return counts


class Ringcache(Node):
    def options(self) -> list[str]:
        return [f"--flash={self.file}:{self.size}m"]

    def disk_hits(self) -> int:
        return self.stat("hits", "flash")

    def live_bytes(self) -> int:
        return self.stat("live_bytes", "flash")

    def flash_items(self) -> int:
        return self.stat("items", "flash")

    def evictions(self) -> int:
        """The general counter may include the flash tier's, so a sum could count items twice."""
        reasons = sum(int(value) for name, value in self.server.stats("flash").items() if name.startswith("evictions_"))
        return max(self.stat("evictions"), reasons)

    def check_health(self) -> None:
        for name, value in self.server.stats("flash").items():
            if (name.endswith("_errors") or name.startswith("evictions_") or name in ("timeouts", "unexpected")) and value != "0":
                benchlib.tell(f"{self.name}: stats flash has {name} {value}")


class ExtPath(Ringcache):
    """Ringcache with the option of extstore."""

    def options(self) -> list[str]:
        return ["-o", f"ext_path={self.file}:{self.size}m"]


class Extstore(Node):
    def options(self) -> list[str]:
        # extstore frees whole pages, and keeps several open. A small file has too few of 64 MiB.
        return ["-o", f"ext_page_size={64 if self.size >= 8192 else 8},ext_path={self.file}:{self.size}m"]

    def disk_hits(self) -> int:
        return self.stat("get_extstore") - self.stat("miss_from_extstore")

    def live_bytes(self) -> int:
        return self.stat("extstore_bytes_used")

    def evictions(self) -> int:
        return self.stat("evictions") + self.stat("extstore_objects_evicted")
