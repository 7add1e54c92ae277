"""bench/region_setup.py: what the parts of bench/regions share. The regions are those of t/lib/regions.py."""

import argparse
import importlib
import json
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

SOURCE = Path(__file__).resolve().parent.parent
sys.path.append(str(SOURCE / "t" / "lib"))
# To mypy, `import regions` would mean the script bench/regions.
regions: Any = importlib.import_module("regions")

MODES = ("deletes", "values")
PREFIX = "k"  # All keys of ringbench begin with it.
DELETES = ["-P", "resp", "-R", "0:1", "--command", "DEL %k"]
SETS = ["-R", "0:1", "-v", "100"]

Row = dict[str, Any]


def pool(mode: str, follow: str | None = None, max_stale: str = "60s") -> str:
    return str(regions.pool("shared", mode, follow, max_stale, prefix=PREFIX))


def ringbench(options: argparse.Namespace, region: Any, *words: object) -> "subprocess.Popen[bytes]":
    """Starts a load on the first node of REGION, which forwards it to the others."""
    command = [f"{options.build}/ringbench", "--json", "--quiet", "-s", f"127.0.0.1:{region.nodes[0].port}", *map(str, words)]
    return subprocess.Popen(command, stdout=subprocess.PIPE)


def result_of(load: "subprocess.Popen[bytes]") -> Row:
    output = load.communicate()[0]
    if load.returncode != 0:
        sys.exit(f"ringbench failed: {output.decode()}")
    result: Row = json.loads(output)
    return result


def pin(pid: int, core: int) -> None:
    for task in os.listdir(f"/proc/{pid}/task"):
        os.sched_setaffinity(int(task), {core})


def batches(keys: list[bytes]) -> Iterator[list[bytes]]:
    return (keys[at:at + 500] for at in range(0, len(keys), 500))


def change(region: Any, request: bytes, keys: list[bytes]) -> None:
    """Sends the quiet meta command REQUEST for each key, and waits until the replicas have it."""
    replicas = int(region.count > 1)
    with region.connect() as c:
        for batch in batches(keys):
            reply = c.ask(b"".join(request % key for key in batch) + b"wait %d 10000\r\n" % replicas)
            if reply != b"WAIT %d\r\n" % replicas:
                sys.exit(f"{region.name}: {reply}")


def fill(region: Any, keys: list[bytes]) -> None:
    change(region, b"ms %s 5 q\r\nvalue\r\n", keys)


def found(c: Any, keys: list[bytes]) -> set[bytes]:
    """The KEYS that have an item."""
    lines = [line for batch in batches(keys) for line in c.ask(b"".join(b"mg %s k q\r\n" % key for key in batch) + b"mn\r\n", b"MN\r\n").splitlines()]
    if errors := [line for line in lines if not line.startswith((b"HD k", b"MN"))]:
        sys.exit(f"a read failed: {errors[0]}")
    return {line[4:] for line in lines if line != b"MN"}


def hits(region: Any, keys: list[bytes]) -> int:
    with region.connect() as c:
        return len(found(c, keys))


def flushes(losses: dict[tuple[Any, ...], int]) -> int:
    return sum(count for key, count in losses.items() if key[-1] == "flushes")
