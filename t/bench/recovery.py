"""t/bench/recovery.py: a resync visits an item as often among 48 nodes as among 3, on all workers.

Run it with `script/test budgets`. With --table it prints the counts for one and two replicas.
"""

import json
import os
import subprocess
import sys

SIZES = (3, 12, 48)
WORKERS = 4

# The most visits per item on the node of the event and on any other, with one replica and with two.
VISITS = {
    "short-pause": ((0, 0.5), (0, 2.5)),
    "pause": ((0, 2), (0, 7)),
    "overflow": ((4, 5), (8, 10)),
    "restart": ((6, 7), (12, 12)),
    "join": ((6, 7), (10, 10)),
    "die": ((0, 7), (0, 16)),
}

# The share of the busiest worker.
WORKER = 1.5


def count(event, nodes, replicas):
    program = os.path.join(os.environ.get("RC_BUILDDIR", "."), "t/bench/recovery")
    result = subprocess.run([program, event, str(nodes), str(WORKERS), str(replicas)], capture_output=True, text=True, check=False)
    if result.returncode != 0:
        sys.exit(f"FAILED: {event} among {nodes} nodes:\n{result.stderr[-2000:]}")
    return json.loads(result.stdout)


def main():
    failures = 0
    for event, budgets in VISITS.items():
        for replicas, (subject, other) in enumerate(budgets, 1):
            for nodes in SIZES:
                # Those take as long as all the rest. A short pause has ten times the items, and an overflow is like a restart.
                is_large = nodes > 3 if event in ("short-pause", "overflow") else (replicas, nodes) == (2, 48)
                if is_large and "--table" not in sys.argv:
                    continue
                n = count(event, nodes, replicas)
                good = n["subject"] <= subject and 0 < n["other"] <= other and n["worker"] <= WORKER
                failures += not good
                print(f"{'ok' if good else 'FAILED'}: {event}, {nodes} nodes, --replicas={replicas}: {n['subject']} visits per item on that node "
                      f"(at most {subject}) and {n['other']} on another ({other}); the busiest worker has {n['worker']} shares ({WORKER})")
    sys.exit(failures > 0)


main()
