#!/usr/bin/python3
"""A full memory file passes whole between release 0.5.0 and this build, which splits its large classes."""

import signal
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent))

import release
import testlib
from resp import Resp

WRITES, DEPTH = 45000, 500


def value_of(n):
    return b"%08d" % n * 250


def write(server, first):
    with Resp(server.port) as c:
        for start in range(first, first + WRITES, DEPTH):
            assert c.pipeline([("SET", n, value_of(n)) for n in range(start, start + DEPTH)]) == ["OK"] * DEPTH


def present(server):
    with Resp(server.port) as c:
        numbers = {int(key) for key in c.call("KEYS", "*")}
        assert all(c.call("GET", n) == value_of(n) for n in sorted(numbers)[::50])
    return numbers


def main():
    with tempfile.TemporaryDirectory() as directory:
        saved, first = set(), 0
        old = release.server("0.5.0")
        for program, workers, writes in ((old, 4, True), (None, 4, True), (None, 32, False), (old, 4, False), (None, 1, False)):
            with testlib.ringcached(["-m", "64", "-t", str(workers), "-e", directory + "/items"], program=program) as server:
                assert present(server) == saved, server.output()
                if writes:
                    write(server, first)
                    first += WRITES
                    assert server.connect().ask(b"slabs automove 0\r\n") == b"OK\r\n"
                    testlib.wait_for(lambda: server.stats()["slab_reassign_running"] == "0", "the last page move")
                    saved = present(server)
                    assert len(saved) > WRITES / 2
                assert program or server.stats()["slab_classes_split"] == str(int(workers > 1))
                assert server.stop(signal.SIGUSR1) == 0


if __name__ == "__main__":
    main()
