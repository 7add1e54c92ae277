#!/usr/bin/python3
"""Nodes that fail over by themselves die, freeze and lose each other, for longer: 3 rounds of each fault."""

import os
import subprocess
import sys

source = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "keeper")
sys.exit(subprocess.run([sys.executable, os.path.join(source, "faults.py"), "--rounds", "3"], check=False).returncode)
