#!/usr/bin/python3
"""All stories of t/pools/cluster.py: also etcd, a witness, and competing changes while nodes are killed and paused."""

import os
import sys

script = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "pools", "cluster.py")
os.execv(sys.executable, [sys.executable, script, "--all", "1", "--rounds", "100"])
