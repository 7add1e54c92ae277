"""Builds and runs bench/cores/simulated, for bench/sharing, bench/scaling and the budgets."""

import json
import re
import shutil
import subprocess
import sys
import tempfile
from collections import Counter, defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
PROGRAM = "bench/cores/simulated"
BUILD = f"""source script/lib.sh
configure_tree build/sharing --enable-quick-build --enable-sanitize=thread 'CFLAGS=-g1 -O1 -w' \\
    "CPPFLAGS=-U__SANITIZE_THREAD__ -include $PWD/bench/cores/prefetch.h" &&
    env -C build/sharing python3 "$PWD/script/compile_units.py" && make -sC build/sharing -j"$(nproc)" {PROGRAM}"""


@dataclass
class Run:
    """The counts of all cores together. Times are in nanoseconds, and sites are offsets into the program."""
    requests: int
    ns: float
    transfers: list[tuple[int, int, int]]  # line (0 unless it is hot), site, count
    locks: list[tuple[int, int, int, float, float]]  # rank, site, takes, time held, time waited

    def rate(self) -> float:
        return self.requests / self.ns * 1e9

    def counts(self) -> dict[str, float]:
        """Per request."""
        return {"transfers": sum(count for _, _, count in self.transfers) / self.requests,
                "hot": sum(count for line, _, count in self.transfers if line) / self.requests,
                "locks": sum(lock[2] for lock in self.locks) / self.requests}

    def lines(self) -> dict[int, Counter[int]]:
        """The transfers of each line, by site."""
        lines: dict[int, Counter[int]] = defaultdict(Counter)
        for line, site, count in self.transfers:
            lines[line][site] += count
        return lines


def extract(commit: str) -> Path:
    """Returns a tree with the product of COMMIT and this benchmark."""
    name = subprocess.check_output(["git", "rev-parse", "--short", commit], cwd=ROOT, text=True).strip()
    tree = ROOT / "build" / f"sharing-{name}"
    if not tree.exists():
        archive = subprocess.check_output(["git", "archive", f"--prefix={tree.name}/", name], cwd=ROOT)
        subprocess.run(["tar", "-x", "-C", tree.parent], input=archive, check=True)
    for directory in "bench", "t/bench":
        shutil.copytree(ROOT / directory, tree / directory, dirs_exist_ok=True)
    return tree


def build(tree: Path) -> Path:
    if subprocess.run(["bash", "-c", BUILD], cwd=tree, stdout=sys.stderr, check=False).returncode != 0:
        sys.exit(f"cannot build {PROGRAM} in {tree}/build/sharing")
    return tree / "build" / "sharing"


def workloads(program: Path) -> list[str]:
    return subprocess.check_output([program], text=True).split()


def output_of(program: Path, words: Sequence[object]) -> str:
    """Runs PROGRAM in an empty directory, for its journal or flash file."""
    with tempfile.TemporaryDirectory() as directory:
        done = subprocess.run([program.resolve(), *map(str, words)], cwd=directory, stdout=subprocess.PIPE, text=True, check=False)
    return done.stdout if done.returncode == 0 else sys.exit(f"{program} {' '.join(map(str, words))} failed")


def simulate(program: Path, workload: str, cores: int, transfer: float = 100, scale: float = 1, options: Sequence[str] = ()) -> Run:
    return Run(**json.loads(output_of(program, [transfer, scale, workload, "-t", cores, *options])))


def site_names(program: Path, sites: set[int]) -> dict[int, str]:
    """The innermost function outside base/ at each site, with its line and the function into which it was inlined."""
    symbols = subprocess.check_output(["nm", program], text=True)
    start = int(re.findall(r"(\w+) \w __executable_start", symbols)[0], 16)
    text = subprocess.run(["addr2line", "-afie", program], input="".join(f"{start + site:x}\n" for site in sites),
                          stdout=subprocess.PIPE, text=True, check=True).stdout
    names = {}
    for block in re.split(r"(?m)^0x", text)[1:]:
        address, *rest = block.splitlines()
        frames = [(function, "/".join(place.split()[0].split("/")[-2:])) for function, place in zip(rest[::2], rest[1::2])]
        function, place = next((frame for frame in frames if not frame[1].startswith(("base/", "bits/"))), frames[0])
        names[int(address, 16) - start] = f"{function} {place}" + (f" in {frames[-1][0]}" if frames[-1][0] != function else "")
    return names
