#!/usr/bin/python3
"""A full server with a journal takes at most 1.1 times its limit and 8 MiB, and no more than --check-config says."""

import concurrent.futures
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib  # noqa: E402
from forms import sized  # noqa: E402
from redis_box import MIB, Shape  # noqa: E402
from resp import Resp  # noqa: E402

CLIENTS = 8
KIB = Shape("1k", "SET", 1000)
CASES = sized([(64, KIB)], [(64, KIB), (256, Shape("50", "SET", 50)), (256, Shape("hashes", "HSET", 40, 20)), (256, Shape("400k", "SET", 400000))])


def private_peak(server):
    """The peak of RSS in MiB, without the pages of the program's files."""
    status = dict(re.findall(r"(\w+):\s+(\d+) kB", Path("/proc/%d/status" % server.pid).read_text()))
    return (int(status["VmHWM"]) - int(status["RssFile"])) / 1024


def check(megabytes, shape, directory):
    options = "--profile=redis", "--eviction=lru", "-m", str(megabytes), "--data-dir", directory
    said = subprocess.run([testlib.ringcached_path(), "-u", "root", "--check-config", *options], capture_output=True, text=True, check=True)
    promised = int(re.search(r"(\d+) MiB when full", said.stderr)[1])
    count = shape.batches_in(2 * megabytes * MIB)
    sample = range(0, count, 3)
    with testlib.Server(*options, verbose=0) as server, concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        results = pool.map(lambda first: shape.write(server.port, range(first, count, CLIENTS)), range(CLIENTS))
        assert [error for _, error in results] == [None] * CLIENTS
        with Resp(server.port) as client:
            assert client.call("BGREWRITEAOF").startswith("Background")
            assert shape.write(server.port, range(count // 8))[1] is None
            testlib.wait_for(lambda: b"aof_rewrite_in_progress:0" in client.call("INFO", "persistence"), "the end of the snapshot")
        peak, intact = private_peak(server), shape.count_intact(server.port, sample)
    print("-m %d, %s: %.1f MiB, and --check-config says %d" % (megabytes, shape.name, peak, promised))
    assert intact > 0 and promised <= 1.1 * megabytes + 8
    assert peak <= promised + 1 or testlib.is_sanitized()
    # The journal's buffer has given back each of its pages several times.
    with testlib.Server(*options, verbose=0) as server:
        testlib.wait_for(lambda: shape.count_intact(server.port, sample) >= 0.9 * intact, "the items")


def main():
    for megabytes, shape in CASES:
        with tempfile.TemporaryDirectory() as directory:
            os.chmod(directory, 0o777)
            check(megabytes, shape, directory)


if __name__ == "__main__":
    main()
