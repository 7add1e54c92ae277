#!/usr/bin/python3
"""Pipelined commands keep their order with the default options, through restarts, joins and removals."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib

if __name__ == "__main__":
    testlib.run_again([("forward/order.py", "--defaults", "1", "--rounds", "20")])
