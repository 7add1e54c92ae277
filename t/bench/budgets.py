"""t/bench/budgets.py: the instructions per key that counted.c needs stay within budgets.txt.

Run it with `script/test budgets`. After an intended change, record the new counts:

    python3 t/bench/budgets.py --build build/release --write
"""

import argparse
import itertools
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "lib"))
from expected_skips import counts_other_instructions
from skips import skip

BUDGETS = Path(__file__).with_name("budgets.txt")
HEADER = "# Instructions per key, with gcc 16 -O2 on x86-64. Written by t/bench/budgets.py --write.\n"
MARGIN = 0.03
# A budget that is this much too high would hide the next regression.
SLACK = 0.10
# valgrind counts each byte of a `rep movsb` as an instruction.
TUNABLES = "glibc.cpu.x86_rep_movsb_threshold=0x40000000:glibc.cpu.x86_rep_stosb_threshold=0x40000000"


def count(build, directory):
    counts = {}
    for setup, protocol in [*itertools.product(("single", "forwarded", "journaled"), ("text", "resp")), ("slots", "resp")]:
        command = ["valgrind", "-q", "--tool=callgrind", "--collect-atstart=no", f"--callgrind-out-file={directory}/dump",
                   f"{build}/t/bench/counted", setup, protocol]
        with tempfile.TemporaryDirectory() as data:
            subprocess.run(command, cwd=data, env={"PATH": os.environ["PATH"], "GLIBC_TUNABLES": TUNABLES}, check=True)
        for dump in sorted(Path(directory).glob("dump.*")):
            text = dump.read_text(errors="replace")
            workload, keys = re.search(r"Client Request: (\S+) (\d+)", text).groups()
            name = f"{setup}-{protocol}-{workload}"
            counts[name] = int(re.search(r"^totals: (\d+)", text, re.MULTILINE)[1]) / int(keys)
            # callgrind_annotate mistakes the cost of a call that began before the count for the caller's own.
            dump.rename(dump.with_name(f"{name}.callgrind")).write_text(text.replace("\ncalls=0 ", "\ncalls=1 "))
    return counts


def read_budgets():
    """Returns the lines of the instruction budgets, and the rest of the file, which is sharing.py's."""
    ours, comment, rest = BUDGETS.read_text().partition("\n#")
    return ours.splitlines()[1:], comment[1:] + rest


def compare(counts):
    budgets = {name: int(number) for name, number in map(str.split, read_budgets()[0])}
    if budgets.keys() != counts.keys():
        sys.exit("FAILED: budgets.txt lists other workloads than counted.c. Run t/bench/budgets.py --write.")
    failures = 0
    for name, budget in budgets.items():
        change = counts[name] / budget - 1
        good = -SLACK <= change <= MARGIN
        failures += not good
        print(f"{'ok' if good else 'FAILED'}: {name}: {counts[name]:.0f} instructions, budget {budget} ({change:+.1%})")
    if failures:
        sys.exit("If the change is intended, run: python3 t/bench/budgets.py --build build/release --write")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default=os.environ.get("RC_BUILDDIR", "."), help="build directory with the default configuration")
    parser.add_argument("--write", action="store_true", help="record the counts as the new budgets")
    parser.add_argument("--keep", metavar="DIRECTORY", help="save the profiles here, for callgrind_annotate")
    options = parser.parse_args()
    if counts_other_instructions(options.build):
        skip("the instruction budgets require x86-64 with AVX2, gcc 16 and glibc 2.36")
    if options.keep:
        os.makedirs(options.keep, exist_ok=True)
    with tempfile.TemporaryDirectory() as directory:
        counts = count(os.path.abspath(options.build), os.path.abspath(options.keep or directory))
    if options.write:
        BUDGETS.write_text(HEADER + "".join(f"{name:32}{number:6.0f}\n" for name, number in counts.items()) + read_budgets()[1])
    compare(counts)


main()
