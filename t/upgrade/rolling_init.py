#!/usr/bin/python3
"""A cluster that the last release set up with `ringctl init queue` is upgraded node by node, and rolled back.

With each mix of releases, every node changes the users and serves jobs, and both releases' ringctl find the cluster
healthy. The short form leaves the third node as it is.
"""

import itertools
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE), str(HERE.parent / "users")]

import release
import testcluster
import testlib
import voting
from forms import sized
from queue_nodes import Queue
from ringctl_runner import run_ringctl

OLD, OLD_RINGCTL = release.server(release.LATEST), release.programs(release.LATEST) + "/ringctl/ringctl"
NUMBERS = itertools.count()


def use_each_node(queue, kept):
    """A user that one node adds takes a job through the next node, and is then removed. KEPT has the jobs that stay."""
    for node, other in zip(queue.nodes, queue.nodes[1:] + queue.nodes[:1]):
        name = "user%d" % next(NUMBERS)
        queue.add_user(node, name)
        with queue.login(other, name) as worker:
            worker.send("BRPOP", "jobs", 0)
            assert queue.call(node, "RPUSH", "jobs", name) == 1 and worker.read() == [b"jobs", name.encode()]
            kept.append(name.encode())
            assert worker.call("RPUSH", "kept", name) == len(kept) and worker.call("LRANGE", "kept", 0, -1) == kept
            assert queue.call(node, "ACL", "DELUSER", name) == 1 and worker.file.read() == b""


def replace(queue, node, program):
    testcluster.stop(node)
    assert node.process.returncode == 0
    node.program = program
    node.launch()
    queue.wait_writable(*queue.nodes)
    for ringctl in None, OLD_RINGCTL:
        queue.run_ringctl("wait", program=ringctl)


def upgrade_and_rollback():
    with Queue(OLD_RINGCTL, program=OLD) as queue:
        kept = []
        for program in testlib.ringcached_path(), OLD:
            for node in queue.replica, queue.primary, *sized([], [queue.third]):
                replace(queue, node, program)
                use_each_node(queue, kept)
            run_ringctl("init", "renew", f"--dir={queue.files}", program=OLD_RINGCTL if program == OLD else None)
        assert all(queue.call(node, "ACL", "USERS") == [b"app", b"backup", b"ops"] for node in queue.nodes)
        assert not list(queue.files.glob("n?/data/set-aside-*"))


if __name__ == "__main__":
    voting.run([upgrade_and_rollback], __doc__)
