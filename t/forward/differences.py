#!/usr/bin/python3
"""The differential tests (t/diff) against a cluster of three nodes: each connection goes to a random node, and every
byte of the answers must be memcached's.

    differences.py [commands]"""

import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
from forms import sized

HERE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "diff")
COMMANDS = sys.argv[1] if len(sys.argv) > 1 else os.environ.get("CLUSTER_COMMANDS", sized("4000", "20000"))


def main():
    failures = skipped = 0
    for name in ("classic.py", "meta.py", "binary.py"):
        sys.stdout.flush()
        command = [os.path.join(HERE, name), "--cluster", "3", "--commands", COMMANDS, *sized(["--configuration", "plain"], [])]
        status = subprocess.run(command).returncode
        skipped += status == 77
        failures += status not in (0, 77)
    sys.exit(1 if failures else 77 if skipped else 0)


if __name__ == "__main__":
    main()
