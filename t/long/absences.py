#!/usr/bin/python3
"""Nodes that are lost while others stand in for them, for longer: 100 rounds without zones, and 100 with some."""

import os
import subprocess
import sys

source = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "replicate")
for zones in ("aaaaa", "aabbc"):
    status = subprocess.run([sys.executable, os.path.join(source, "absences.py"), "--rounds", "100", "--zones", zones], check=False).returncode
    if status != 0:
        sys.exit(status)
