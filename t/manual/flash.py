#!/usr/bin/python3
"""doc/flash.md: a cache that holds more than its memory, and keeps that through a crash."""

import time

import runner
from machines import DESK, testlib

KEYS = [b"page:%015d" % n for n in range(24000)]
BATCH = 1000  # of values that fit into the write buffer


def value_of(key):
    return key * 200


def connect():
    page.machines.wait_for_port(DESK, "127.0.0.1")
    return page.machines.connect(DESK, "127.0.0.1")


def fill():
    with connect() as connection:
        for first in range(0, len(KEYS), BATCH):
            connection.send(b"".join(b"set %s 0 0 %d noreply\r\n%s\r\n" % (key, len(value_of(key)), value_of(key))
                                     for key in KEYS[first:first + BATCH]))
            testlib.wait_for(lambda: int(connection.stats("flash")["buffer_used_bytes"]) < 1 << 20, "the disk")


def count_hits():
    with connect() as connection:
        for key in KEYS[::100]:
            connection.send(b"mg %s v\r\n" % key)
            assert connection.line() == b"EN\r\n" or connection.line() == value_of(key) + b"\r\n"
        return int(connection.stats("flash")["hits"])


def crash():
    server = page.machines.others.pop()
    server.kill()
    server.wait()


with runner.page("doc/flash.md") as page:
    page.run("Turn it on", 0, 1)
    page.start("Turn it on", 1)
    fill()
    assert count_hits() > 0
    page.run("Check it")
    crash()

    WARM = "Keep it warm across restarts"
    page.run(WARM, 0, 1)
    page.start(WARM, 1)
    fill()
    time.sleep(2)  # What the page promises.
    crash()
    page.start(WARM, 1)
    assert count_hits() > 0
    page.run(WARM, 2)
