#!/usr/bin/python3
"""Restarts from --data-dir after the rarer faults, and in every kind of cluster."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib

testlib.run_again([("replicate/journals.py", "--only", name) for name in ("rare_faults", "every_kind_of_cluster")])
