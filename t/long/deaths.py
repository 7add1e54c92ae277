#!/usr/bin/python3
"""Nodes that die or freeze under real clients, for longer: 300 rounds."""

import os
import subprocess
import sys

source = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "membership")
sys.exit(subprocess.run([sys.executable, os.path.join(source, "deaths.py"), "--rounds", "300"], check=False).returncode)
