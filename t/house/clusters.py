"""t/house/clusters.py: test clusters build on t/lib/testcluster.py.

A helper in t/lib starts no node itself, and neither does a script that imports testcluster.
No other class derives from testlib.Cluster."""

import re

import house

STARTERS = {"t/lib/testlib.py", "t/lib/testcluster.py", "t/lib/labcluster.py"}
STARTS_NODE = re.compile(r'\b(Node|node_command)\((?!testcluster\.Node\))|\[\*?testlib\.ringcached_path\(|"--peers=(" \+|%)')
DERIVES = re.compile(r"\s*class \w+\(testlib\.Cluster\)")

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
house.finish()
