"""t/upgrade/settings.py: `ringctl config` compares nodes of release 0.2.0, which have no `stats config`, with today's."""

import json
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))

import release  # noqa: E402
from testlib import Node, Secret, free_ports, ringctl_path, run, wait_for  # noqa: E402


def config(node, *words):
    return run("-t", "60s", "-s", str(node.port), "config", *words, program=ringctl_path())


def main():
    old = release.programs("0.2.0") + "/ringcached"
    secret, ports = Secret(), free_ports(4)
    common = ["--peers=a=127.0.0.1:%d/%d,b=127.0.0.1:%d/%d" % tuple(ports), "--secret=" + secret.name, "-t", "1", "-m", "512"]
    with Node(ports[0], [*common, "--node=a", "-c", "500"], program=old) as a, Node(ports[2], [*common, "--node=b", "-c", "600"]) as b:
        for node in (a, b):
            text = wait_for(lambda: "2 of 2 nodes" in (text := config(node)[1]) and text, "both nodes")
            assert "A node is older than 0.3.0" in text, text
            found = json.loads(config(node, "--json")[1])
            assert found["differences"] == {"maxconns": {"500": ["a"], "600": ["b"]}}, found["differences"]
            assert found["common"]["num_threads"] == "1", found


if __name__ == "__main__":
    main()
