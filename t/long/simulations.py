#!/usr/bin/python3
"""Runs a range of seeds of the whole-node simulator, for example:

    RC_BUILDDIR=build/release t/long/simulations.py --first 1 --seeds 100000 --jobs 2

Each failing seed is printed with the command that repeats it. The last line has the totals.
"""

import argparse
import collections
import concurrent.futures
import os
import subprocess
import sys
import time

PIECE = 1000  # seeds per process


def program(name):
    return os.path.join(os.environ.get("RC_BUILDDIR", "."), name)


def run_piece(first, count, names):
    """Returns the lines about failures, and the words of the summary line."""
    result = subprocess.run([program("t/membership/test_whole"), str(count), *names],
                            env={**os.environ, "SEED": str(first)},
                            capture_output=True, text=True, errors="replace", check=False)
    lines = result.stdout.splitlines()
    if not lines or not lines[-1].startswith("seeds="):
        sys.exit(f"test_whole exited with status {result.returncode}:\n{result.stderr[-2000:]}")
    return lines[1:-1], lines[-1].split()


def run_whole(arguments):
    """Returns the number of seeds that failed."""
    end = arguments.first + arguments.seeds
    totals = collections.Counter()
    with concurrent.futures.ThreadPoolExecutor(arguments.jobs) as pool:
        for failures, words in pool.map(lambda first: run_piece(first, min(PIECE, end - first), arguments.names),
                                        range(arguments.first, end, PIECE)):
            for name, _, count in (word.partition("=") for word in words):
                totals[name] += int(count or 0)
            print(*failures, f"{totals['seeds']} of {arguments.seeds} seeds done", sep="\n", flush=True)
    times = os.times()
    print(f"first-seed={arguments.first} cpu-seconds={times.children_user + times.children_system:.0f}",
          *(name if name.endswith(":") else f"{name}={count}" for name, count in totals.items()))
    return totals["violations"]


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--first", type=int, default=os.environ.get("SEED") or int(time.time()), help="first seed (default: $SEED, or the time)")
    parser.add_argument("--seeds", type=int, default=10000, help="number of seeds (default: 10000)")
    parser.add_argument("--jobs", type=int, default=1, help="processes at a time (default: 1)")
    parser.add_argument("names", nargs="*", help="families of faults, variants or a scenario")
    arguments = parser.parse_args()
    sys.exit(1 if run_whole(arguments) > 0 else 0)


if __name__ == "__main__":
    main()
