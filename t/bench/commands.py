"""t/bench/commands.py: each Redis data command has a workload in bench/commands, and none of them gets an error."""

import subprocess
import sys
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(SOURCE / "t" / "lib"))
import testlib

BUILD = Path(testlib.ringcached_path()).parent

for inputs in ("equal", "unequal"):
    subprocess.run([sys.executable, SOURCE / "bench/commands", "--build", BUILD, "--inputs", inputs, "--check"], check=True)
