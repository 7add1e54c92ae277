#!/usr/bin/python3
"""Where an etcd decides who owns keys: it is away for minutes, and nodes are lost in all ways, once each. No cached copy is stale."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from testlib import run_again  # noqa: E402

if __name__ == "__main__":
    run_again([("keeper/authority.py", "--away", "120"), ("keeper/faults.py", "--rounds", "1"), ("consistency/cached_copies.py",)],
              RINGCACHED_ETCD="1", FAULTS_AWAY="60")
