#!/usr/bin/python3
"""The saver holds a key's lock while it copies a huge element. Workers that wait for the lock are not hung,
and the write waits as long as the saver advances."""

import concurrent.futures
import os
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import durable_nodes  # noqa: E402
import preload  # noqa: E402
import voting  # noqa: E402
from resp import Resp  # noqa: E402

LEASE = 0.8


def a_worker_that_waits_for_the_saver_keeps_its_lease():
    with durable_nodes.Nodes(3, ["--durable", "--profile=redis", "-m", "256"]) as cluster:
        primary = cluster.by_role(b"k")[0]
        Path(os.environ["SLOW_SAVERS"], str(primary.pid)).touch()
        longest = 0
        with Resp(primary.port) as writer, Resp(primary.port) as reader, concurrent.futures.ThreadPoolExecutor() as pool:
            push = pool.submit(writer.call, "RPUSH", "k", b"x" * (10 << 20))
            while not push.done():
                begun = time.monotonic()
                assert (reply := reader.call("LLEN", "k")) in (0, 1), reply
                longest = max(longest, time.monotonic() - begun)
                time.sleep(0.01)
            assert push.result() == 1, push.result()
        assert longest > LEASE, "no read has waited for the saver"
        assert "was paused" not in primary.output()


if __name__ == "__main__":
    with preload.library("slow_saver", "-fno-builtin"), tempfile.TemporaryDirectory() as os.environ["SLOW_SAVERS"]:
        os.chmod(os.environ["SLOW_SAVERS"], 0o755)
        voting.run([a_worker_that_waits_for_the_saver_keeps_its_lease], __doc__)
