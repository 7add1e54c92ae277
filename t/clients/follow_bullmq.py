#!/usr/bin/python3
"""`ringctl import --follow` copies a busy BullMQ to a durable cluster, and ends soon after the application. Installs BullMQ from npm.

    follow_bullmq.py [--seed N] [--jobs N]
"""

import os
import subprocess
import tempfile
import time

from redis_setup import BULLMQ, run

import client
import restartable
import testlib
import timing
from following import Follower
from journaled import DATA_DIR
from redis_servers import Redis
from ringctl_runner import run_ringctl

LOAD = os.path.join(client.HERE, "..", "..", "bench", "bullmq_load.js")
CONCURRENCY = 10
SWITCH_MAX = 2.0  # seconds


def follow(modules, jobs, role, node):
    with Redis() as source, Follower(node.port, source.url, "--flush") as follower:
        follower.wait_synced()
        began = time.monotonic()
        subprocess.run(["node", LOAD, modules, str(source.port), str(jobs), str(CONCURRENCY)], check=True, preexec_fn=testlib.die_with_parent)
        stopped = time.monotonic()
        summary = follower.finish()
        switch = time.monotonic() - stopped
        run_ringctl("verify", source.url, at=node.port)
    print(f"through {role}: {jobs / (stopped - began):.0f} jobs/s, {summary['commands']} commands; the switch took {switch:.2f} s")
    assert summary["snapshots"] == 1, summary
    timing.check(switch < SWITCH_MAX, f"the switch through {role} took {switch:.2f} s")


def main():
    jobs = testlib.arguments_of(__doc__, jobs=30000).jobs
    with tempfile.TemporaryDirectory(prefix="ringcache-") as modules, restartable.Nodes(3, ["--profile=redis", "--durable", "-m", "256", DATA_DIR]) as cluster:
        run("npm", "npm", "install", "--silent", "--ignore-scripts", "--omit=optional", "--prefix", modules, *BULLMQ)
        follow(modules, jobs, "the primary", cluster.nodes[0])
        follow(modules, jobs, "another node", cluster.nodes[2])


timing.run(main)
