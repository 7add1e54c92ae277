#!/usr/bin/python3
"""doc/persistence.md: an item survives kill -9."""

import os
import signal

import runner
from machines import DESK, testlib

TITLE = "Turn on the journal"


def start(page):
    page.start(TITLE, 1)
    page.machines.wait_for_port(DESK, "127.0.0.1")
    return page.machines.connect(DESK, "127.0.0.1")


with runner.page("doc/persistence.md") as page:
    page.run(TITLE, 0, 1)
    with start(page) as client:
        page.run(TITLE, 2, 3)
        testlib.wait_for(lambda: client.stats("journal")["buffer_used_bytes"] == "0", "a written item")
        os.kill(int(client.stats()["pid"]), signal.SIGKILL)
    page.machines.others[-1].wait()
    with start(page) as client:
        page.run(TITLE, 3)
        page.run("Save a snapshot now")
        page.run("Monitor the journal")
