#!/usr/bin/python3
"""Nodes join, leave and are restarted, for longer: 10 rounds of each."""

import os
import subprocess
import sys

source = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "membership")
sys.exit(subprocess.run([sys.executable, os.path.join(source, "growing.py"), "--rounds", "10"], check=False).returncode)
