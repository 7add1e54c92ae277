#!/usr/bin/python3
"""Clients with CLIENT TRACKING miss no invalidation in 100 failovers."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from testlib import run_again  # noqa: E402

if __name__ == "__main__":
    run_again([("resp/tracking.py", "--only", "no_invalidation_is_missed", "--failovers", "25")] * 4)
