#!/usr/bin/python3
"""A server whose disk hangs keeps serving, and logs what a kill would undo, also while it stops."""

import os
import pathlib
import subprocess
import sys
import tempfile
import unittest.mock

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "lib"))
import testlib

RISK = "empty the directory before the next start"


def serve(folder, library):
    options = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
    with unittest.mock.patch.dict(os.environ, LD_PRELOAD=str(library), ASAN_OPTIONS=options):
        return testlib.ringcached(["-t", "1", "--data-dir=%s/data" % folder], verbose=1)


def main(folder):
    hold, library = folder / "hold", folder / "hung_disk.so"
    subprocess.run(["cc", "-D_GNU_SOURCE", "-shared", "-fPIC", '-DHOLD="%s"' % hold, "-o", library, HERE / "hung_disk.c"], check=True)
    with serve(folder, library) as server, server.connect() as c:
        assert c.set(b"deleted", b"old") == b"STORED\r\n"
        hold.touch()
        assert c.set(b"kept", b"new") == b"STORED\r\n"
        server.wait_output("is too slow or hung")
        assert c.get(b"kept") == b"new" and server.stats("journal")["state"] == "behind"
        hold.unlink()
        server.wait_output("has caught up")
        assert server.output().count(RISK) == 1

        hold.touch()
        assert c.ask(b"delete deleted\r\n") == b"DELETED\r\n"
        testlib.wait_for(lambda: int(server.stats("journal")["behind_seconds"]) > 1, "a write that hangs")
        server.process.terminate()
        server.wait_output("delays the shutdown")
        assert RISK in server.output().partition("delays the shutdown")[2]
        hold.unlink()
        assert server.wait() == 0
    with serve(folder, library) as server, server.connect() as c:
        assert (c.get(b"deleted"), c.get(b"kept")) == (None, b"new")


with tempfile.TemporaryDirectory(prefix="ringcache-hung-") as temporary:
    main(pathlib.Path(temporary))
