"""t/upgrade/memory_report.py: `ringctl memory`, `ringctl commands` and their routes name a node of 0.3.0 as too old."""

import json
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))

import release  # noqa: E402
import web  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402
from testlib import Node, Secret, Server, free_ports, wait_for  # noqa: E402


def ringctl(node, *words):
    done = run_ringctl("-t", "60s", *words, at=str(node.port), status=None)
    return done.returncode, done.output


def main():
    old = release.server("0.3.0")
    secret, ports = Secret(), free_ports(4)
    common = ["--peers=a=127.0.0.1:%d/%d,b=127.0.0.1:%d/%d" % tuple(ports), "--secret=" + secret.name, "-t", "1"]
    with Node(ports[0], [*common, "--node=a"], program=old) as a, Node(ports[2], [*common, "--node=b", "--http=127.0.0.1:0", "-v"]) as b:
        wait_for(lambda: ringctl(b, "wait")[0] == 0, "both nodes")
        for node, command in ((a, "memory"), (b, "memory"), (b, "commands")):
            status, text = ringctl(node, command)
            assert status == 1 and "no statistics from a: the node is too old" in text and "from b" not in text, text
        for path in ("/v1/memory", "/v1/commands"):
            missing, = json.loads(web.ask(web.http_port(b), path)[2])["not_asked"]
            assert missing["name"] == "a" and "too old" in missing["why"], missing
    with Server(program=old) as alone:
        status, text = ringctl(alone, "memory")
        assert status == 1 and "too old" in text, text


if __name__ == "__main__":
    main()
