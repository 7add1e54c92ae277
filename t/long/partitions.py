#!/usr/bin/python3
"""Re-replication during the partitions of t/replicate/cut.py, with more keys."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "replicate"))

import cut  # noqa: E402

if __name__ == "__main__":
    cut.main(keys=2000)
