#!/usr/bin/python3
"""Restarts from --data-dir after the rarer faults, and in every kind of cluster.

Then restarts each cluster of t/replicate/full_restart.py in every way. No item is lost."""

import os
import sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", name) for name in ("lib", "replicate")]

import full_restart
import testlib

testlib.run_again([("replicate/journals.py", "--only", name) for name in ("rare_faults", "every_kind_of_cluster")])
full_restart.every_item_is_kept(stride=1)
