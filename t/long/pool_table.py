#!/usr/bin/python3
"""The longer stories of pools: etcd, a witness, competing changes under faults, and restarts with journal=no."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import testlib

testlib.run_again([("pools/cluster.py", "--all", "1", "--rounds", "100"), ("command/pool_policy.py", "--modes", "2")])
