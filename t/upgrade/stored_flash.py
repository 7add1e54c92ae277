#!/usr/bin/python3
"""The values in a flash file that an earlier release wrote are found through its journal. This needs no git history.

    stored_flash.py
    stored_flash.py --make VERSION    writes flash-VERSION.tar.xz with that release; run it in the source root

The journal has a snapshot, then more values and deletes, and ends with kill -9.
"""

import shutil
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent))

import release
import stored_samples
import testlib
from flash_checks import directory, figures, keys, serve, wait_on_disk
from resp import Resp

VERSIONS = ["0.5.0"]
NAMES = keys(1200)
DELETED = NAMES[::10]


def value_of(name):
    return name.ljust(16, b".") * 1000


def start(path, program=None):
    return serve(path, "--data-dir=%s/data" % path, size="64m", program=program, user="root")


def make(version):
    with directory() as path, start(path, release.server(version)) as server, Resp(server.port) as c:
        for name in NAMES:
            assert c.call("SET", name, value_of(name)) == "OK"
            assert name != NAMES[800] or c.call("SAVE") == "OK"
            wait_on_disk(server)
        assert c.call("DEL", *DELETED) == len(DELETED)
        wait_on_disk(server)
        testlib.wait_for(lambda: server.stats("journal")["buffer_used_bytes"] == "0", "an empty journal buffer")
        server.kill()
        stored_samples.pack(path, "flash", version)


def check(version):
    with stored_samples.unpack("flash", version) as stored, directory() as path:
        shutil.copytree(stored, path, dirs_exist_ok=True)
        assert (path / "flash").read_bytes()[8] == 1
        with start(path) as server, Resp(server.port) as c:
            assert figures(server)["items"] > len(NAMES) / 2
            for name in NAMES:
                assert c.call("GET", name) == (None if name in DELETED else value_of(name)), name


if __name__ == "__main__":
    if len(sys.argv) == 3 and sys.argv[1] == "--make":
        make(sys.argv[2])
    else:
        for each in VERSIONS:
            check(each)
