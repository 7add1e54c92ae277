"""t/bench/sharing.py: the cache lines and locks that 32 workers share stay within budgets.txt.

It runs in `script/test threads`, because it links the objects of that build. `bench/sharing WORKLOAD`
shows the lines and locks. After an intended change, record the new counts:

    SHARING_WRITE=1 script/test threads t/bench/sharing.py
"""

import os
import sys
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[2] / directory) for directory in ("t/lib", "bench")]
import simulated_cores
from expected_skips import counts_other_instructions
from forms import FULL
from skips import skip

BUDGETS = Path(__file__).with_name("budgets.txt")
HEADER = "# Per 100 requests on 32 cores: line transfers, those of hot lines, and lock takes. Written by t/bench/sharing.py.\n"
PROGRAM = Path(os.environ.get("RC_BUILDDIR", ".")) / simulated_cores.PROGRAM
WRITES = "SHARING_WRITE" in os.environ
SHORT_FORM = ("gets", "journal", "new-keys", "evict", "hset", "scripts")
CORES = 32
# Addresses and timing move the counts a little. A budget that is far too high would hide the next regression.
MARGIN, SLACK, NOISE = 0.05, 0.15, 5


def count(workload):
    return [100 * number for number in simulated_cores.simulate(PROGRAM, workload, CORES).counts().values()]


def main():
    if counts_other_instructions():
        skip("the instruction budgets require x86-64 with AVX2, gcc 16 and glibc 2.36")
    instructions, _, rows = BUDGETS.read_text().partition(HEADER)
    workloads = simulated_cores.workloads(PROGRAM)
    if WRITES:
        BUDGETS.write_text(instructions + HEADER + "".join(f"{name:20}" + "".join(f"{n:6.0f}" for n in count(name)) + "\n" for name in workloads))
        return
    budgets = {name: list(map(int, numbers)) for name, *numbers in map(str.split, rows.splitlines())}
    failures = 0
    for name in workloads if FULL else SHORT_FORM:
        for what, number, budget in zip(("transfers", "transfers of hot lines", "lock takes"), count(name), budgets[name], strict=True):
            good = budget * (1 - SLACK) - NOISE <= number <= budget * (1 + MARGIN) + NOISE
            failures += not good
            print(f"{'ok' if good else 'FAILED'}: {name}: {number:.0f} {what} per 100 requests, budget {budget}")
    if failures:
        sys.exit("If the change is intended, run: SHARING_WRITE=1 script/test threads t/bench/sharing.py")


main()
