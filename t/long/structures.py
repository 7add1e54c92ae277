#!/usr/bin/python3
"""Structures and transactions through 100 kills under load, restarts from memory files and journals, and joins."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from testlib import run_again  # noqa: E402

if __name__ == "__main__":
    run_again([("replicate/structures.py", "--kills", "100"),
               ("journal/structures.py", "--rounds", "30", "--members", "2000"),
               ("journal/structures.py", "--rounds", "3", "--members", "20000")])
