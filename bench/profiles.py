"""bench/profiles.py: where the server processes spend their CPU time, according to perf."""

import collections
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

from benchlib import Bench
from setups import Floor, Running

RECORD = ("perf", "record", "--event", "cpu-clock", "--freq", "4000", "--no-buildid", "--no-buildid-cache", "--no-bpf-event", "--quiet")
TOP = 5  # functions in the table, for the kernel and for user space
HEAD = ["kernel, %", "top kernel functions, %", "top user functions, %"]


def require_perf(bench: Bench) -> None:
    if not shutil.which("perf"):
        sys.exit("--profile requires perf; on Debian, install linux-perf")
    trial = subprocess.run([*RECORD, "--all-kernel", "--output", Path(bench.folder.name, "perf.data"), "true"], capture_output=True, check=False)
    if trial.returncode:
        sys.exit("--profile: perf cannot sample the kernel; run as root, or with kernel.perf_event_paranoid at most 1")


def record(bench: Bench, running: Running | Floor, words: list[Any]) -> dict[str, dict[str, float]]:
    """Percent of the samples by function, in "kernel" and "user", during a ringbench run with WORDS."""
    data = str(Path(bench.folder.name, "perf.data"))
    bench.run(running, *words, wrapper=[*RECORD, "--output", data, "--pid", ",".join(map(str, running.pids)), "--"])
    lines = subprocess.check_output(["perf", "script", "--input", data, "--fields", "ip,sym,dso"], text=True).splitlines()
    counts: dict[str, collections.Counter[str]] = {"kernel": collections.Counter(), "user": collections.Counter()}
    for line in lines:
        address, function, binary = line.split(None, 2)
        counts["kernel" if int(address, 16) >> 63 else "user"][Path(binary.strip("()")).name if function == "[unknown]" else function] += 1
    return {space: {name: 100 * count / len(lines) for name, count in found.most_common()} for space, found in counts.items()}


def cells(profile: dict[str, dict[str, float]]) -> list[str]:
    tops = (", ".join(f"`{name}` {share:.1f}" for name, share in list(shares.items())[:TOP]) for shares in profile.values())
    return [f"{sum(profile['kernel'].values()):.0f}", *tops]
