"""t/bench/growth.py: a write costs little more in a cluster of 16 nodes than in one of 3.

Run it with `script/test budgets`. `bench/growth --profile 20` shows which functions grow.
"""

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "lib"))
from expected_skips import counts_other_instructions
from skips import skip

GROWTH = Path(__file__).resolve().parents[2] / "bench" / "growth"

# How much more a write may cost with 16 nodes. Packets must grow, because a write waits only
# briefly for others to the same replica, and each packet costs instructions.
LIMITS = {
    "set-primary": {"instructions": 450, "packets": 0.15, "atomics": 0.2},
    "lpush-forwarded": {"instructions": 900, "packets": 0.35, "atomics": 0.6},
}


def main():
    build = os.environ.get("RC_BUILDDIR", ".")
    if counts_other_instructions(build):
        skip("the instruction budgets require x86-64 with AVX2, gcc 16 and glibc 2.36")
    with tempfile.NamedTemporaryFile("r") as saved:
        subprocess.run([GROWTH, "--build", build, "--nodes=3,16", "--workers=1", "--only", ",".join(LIMITS), "--json", saved.name], check=True)
        results = json.load(saved)["1"]
    failures = 0
    for workload, limits in LIMITS.items():
        small, large = results[workload]
        for name, limit in limits.items():
            growth = large[name] - small[name]
            good = small[name] > 0 and growth <= limit
            failures += not good
            print(f"{'ok' if good else 'FAILED'}: {workload}: {name} grow by {growth:.2f}, at most {limit}")
    sys.exit(failures > 0)


main()
