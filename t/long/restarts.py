#!/usr/bin/python3
"""Five nodes with a million items each are restarted one after the other, as systemd does it, while clients read, write and count: nothing is missed.

    restarts.py [--items N] [--rounds N] [--seed N]

It takes some 2 GB of memory. An item has two copies, so there are 2.5 million of them.
"""

import os
import sys
import tempfile
import time

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", name) for name in ("lib", "membership")]
import growing  # noqa: E402
import testlib  # noqa: E402

NODES = 5


def main():
    arguments = testlib.arguments_of(__doc__, items=2500000, rounds=1)
    growing.ITEMS, growing.PAUSE = arguments.items, 0.05
    with tempfile.TemporaryDirectory(prefix="ringcache-") as directory:
        os.chmod(directory, 0o777)
        options = ["-m", "512", "-t", "2", "--failover=auto", "--replicas=1", "--state-dir=" + directory]
        cluster = testlib.Cluster(NODES, options + ["--peer-timeout=3000"], arguments.seed)
        begun = time.monotonic()
        with cluster:
            growing.restarted_under_load(cluster, arguments.chance, arguments.rounds)
        print("%.0f s in all" % (time.monotonic() - begun))


if __name__ == "__main__":
    main()
