#!/usr/bin/python3
"""The differential tests of all protocols, with all items compressed again and again."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402

with testlib.Server() as server, server.connect() as c:
    if c.ask(b"debugcompress\r\n") == b"ERROR\r\n":
        testlib.skip("the server was built without --enable-debug-commands")
MEMCACHED = [(f"diff/{name}.py", "--commands", "30000", "--cluster", nodes) for name in ("classic", "meta", "binary") for nodes in "13"]
testlib.run_again([*MEMCACHED, ("resp/diff.py", "--rounds", "300", "--replicas", "1")], DIFF_COMPRESS="1")
