#!/usr/bin/python3
"""Confirmed writes survive a killed primary: 100,000 writes with manual failover, and 30 kills with automatic failover."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib

if __name__ == "__main__":
    testlib.run_again([("replicate/acknowledged.py", "--writes", "100000"), ("replicate/acknowledged.py", "--failover", "1", "--kills", "30")])
