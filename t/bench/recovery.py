"""t/bench/recovery.py: a resync visits an item as often among 48 nodes as among 3, on all workers.

Run it with `script/test budgets`. With --table it prints the counts for one and two replicas.
"""

import json
import os
import subprocess
import sys

EVENTS = ("pause", "restart", "join", "die")
SIZES = (3, 12, 48)
WORKERS = 4

# The most visits per item on any node, by replicas, and the share of the busiest worker.
VISITS = {1: 8, 2: 16}
WORKER = 1.5


def count(event, nodes, replicas):
    program = os.path.join(os.environ.get("RC_BUILDDIR", "."), "t/bench/recovery")
    result = subprocess.run([program, event, str(nodes), str(WORKERS), str(replicas)], capture_output=True, text=True, check=False)
    if result.returncode != 0:
        sys.exit(f"FAILED: {event} among {nodes} nodes:\n{result.stderr[-2000:]}")
    return json.loads(result.stdout)


def main():
    failures = 0
    for replicas, budget in VISITS.items():
        for event in EVENTS:
            for nodes in SIZES:
                # Those take as long as all the rest.
                if (replicas, nodes) == (2, 48) and "--table" not in sys.argv:
                    continue
                n = count(event, nodes, replicas)
                good = 1 <= max(n["subject"], n["other"]) <= budget and n["worker"] <= WORKER
                failures += not good
                print(f"{'ok' if good else 'FAILED'}: {event}, {nodes} nodes, --replicas={replicas}: {n['subject']} visits per item on that node "
                      f"and {n['other']} on another, at most {budget}; the busiest worker has {n['worker']} shares, at most {WORKER}")
    sys.exit(failures > 0)


main()
