#!/usr/bin/python3
"""Dumps, imports, backs up and journals structures of up to a million members."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib

testlib.run_again([("types/objects.py", "--members", "100000"),
                   ("types/objects.py", "--members", "1000000", "--only", "imported_saved_and_restored")])
