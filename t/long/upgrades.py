#!/usr/bin/python3
"""A cluster goes from release 0.1.0 to today's and back under load, for longer: 10 times. Also all stories of
t/upgrade/redis_data.py."""

import os
import subprocess
import sys

source = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "upgrade")
for name, *options in (("rolling.py", "--rounds", "10"), ("redis_data.py", "--all", "1")):
    status = subprocess.run([sys.executable, os.path.join(source, name), *options], check=False).returncode
    if status != 0:
        sys.exit(status)
