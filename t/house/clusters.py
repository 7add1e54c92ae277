"""t/house/clusters.py: test clusters build on t/lib/testcluster.py.

A helper in t/lib starts no node itself, and neither does a script that imports testcluster.
No other class derives from testlib.Cluster. In a new script, a function named ringctl or ctl
leaves the process to t/lib/ringctl_runner.py."""

import re
from pathlib import Path

import house

STARTERS = {"t/lib/testlib.py", "t/lib/testcluster.py", "t/lib/labcluster.py"}
STARTS_NODE = re.compile(r'\b(Node|node_command)\((?!testcluster\.Node\))|\[\*?testlib\.ringcached_path\(|"--peers=(" \+|%)')
DERIVES = re.compile(r"\s*class \w+\(testlib\.Cluster\)")
WRAPPER = re.compile(r"^( *)def (?:ringctl|ctl)\(.*\n(?:\1 .*\n|\n)*", re.M)
STARTS_PROCESS = re.compile(r"\b(subprocess\.(run|Popen|call|check_\w+)|testlib\.run|popen)\(")
OLDER = set(Path(__file__).with_name("older_scripts.txt").read_text(encoding="utf-8").split())

for path in house.files(["t"], [".py"]):
    if str(path) in STARTERS or path.parts[1] == "house":
        continue
    lines = house.lines(path)
    is_bound = path.parts[1] == "lib" or any(re.match(r"(import|from) testcluster\b", line) for _, line in lines)
    for number, line in lines:
        if is_bound and STARTS_NODE.search(line):
            house.find(path, number, "starts a node itself; use launch() of testcluster.Nodes")
        if DERIVES.match(line):
            house.find(path, number, "derive from testcluster.Nodes instead")
    text = "".join(line + "\n" for _, line in lines)
    for wrapper in WRAPPER.finditer(text):
        if str(path) not in OLDER and STARTS_PROCESS.search(wrapper[0]):
            house.find(path, text.count("\n", 0, wrapper.start()) + 1, "starts ringctl itself; use run_ringctl()")
house.finish()
