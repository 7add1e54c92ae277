#!/usr/bin/python3
"""A server that is full of tiny counters stays within 1.2 times -m, whatever it held before.

    counters.py [--megabytes N] [--only NAME]
"""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib
from forms import full_story

MIB = 1 << 20
CHUNK = 48  # the smallest
BATCH = 20000


def store(server, count, value):
    command = b"set %d:%%d 0 0 %d noreply\r\n%s\r\n" % (len(value), len(value), value)
    with server.connect() as c:
        for first in range(0, count, BATCH):
            c.send(b"".join(command % n for n in range(first, min(count, first + BATCH))))
        assert c.ask(b"mn\r\n") == b"MN\r\n"


def fill_with_counters(server, megabytes):
    limit = megabytes * MIB
    store(server, int(1.2 * limit / CHUNK), b"1")
    testlib.wait_for(lambda: int(server.stats()["hash_bytes"]) > 11 * int(server.stats()["curr_items"]), "full-grown tables")
    testlib.wait_for(lambda: server.rss() <= 1.2 * limit, lambda: "1.2 times -m, not %.3f" % (server.rss() / limit))
    stats = server.stats()
    print("%s items in %.3f times -m" % (stats["curr_items"], server.rss() / limit))
    assert int(stats["limit_maxbytes"]) == limit and int(stats["store_no_memory"]) == 0
    return int(stats["curr_items"]) * CHUNK / limit


def from_empty(server, chance, megabytes):
    assert fill_with_counters(server, megabytes) > 0.8


@full_story
def after_a_flush(server, chance, megabytes):
    """Pages that large items have used are resident although they are free."""
    store(server, megabytes * MIB // 1000, b"x" * 1000)
    with server.connect() as c:
        assert c.ask(b"flush_all\r\n") == b"OK\r\n"
    testlib.wait_for(lambda: server.stats()["curr_items"] == "0", "an empty cache")
    fill_with_counters(server, megabytes)


def main():
    arguments = testlib.arguments_of(__doc__, megabytes=128)
    if testlib.is_sanitized():
        testlib.skip("the sanitizer's memory is not the server's")
    testlib.tell([from_empty, after_a_flush], arguments, lambda story: testlib.Server("-m", str(arguments.megabytes), "-t", "2"), arguments.megabytes)


if __name__ == "__main__":
    main()
