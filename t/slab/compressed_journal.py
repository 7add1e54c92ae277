#!/usr/bin/python3
"""t/slab/compressed_journal.py: a journal with more plain data than -m is neither rewritten nor cut."""

import os
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from resp import Resp  # noqa: E402

COUNT = 4000
BATCH = 20


def value(n):
    return b'{"id":%06d,"status":"delivered"},' % n * 120


def main():
    with tempfile.TemporaryDirectory() as directory:
        os.chmod(directory, 0o777)
        with testlib.Server("-t", "1", "-m", "8", "-M", "--compress", f"--data-dir={directory}/journal", "--sync=always") as server:
            with Resp(server.port) as client:
                for first in range(0, COUNT, BATCH):
                    batch = [("SET", f"key{n}", value(n)) for n in range(first, first + BATCH)]
                    # On a loaded machine, the first dictionary can come after the memory is full.
                    if first == COUNT // 10:
                        testlib.wait_for(lambda: server.stats()["compression_dictionaries"] != "0", "a dictionary")
                    testlib.wait_for(lambda: client.pipeline(batch) == ["OK"] * BATCH, "room for more items")
            journal = server.stats("journal")
            assert (journal["snapshots"], journal["snapshot_running"]) == ("0", "0"), journal
            server.restart()
            with Resp(server.port) as client:
                assert client.pipeline([("GET", f"key{n}") for n in range(COUNT)]) == [value(n) for n in range(COUNT)]


main()
