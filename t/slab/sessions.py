#!/usr/bin/python3
"""A full server learns from missed sessions to keep them longer, whichever command reads them."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402

STORE = b"set %s 0 0 1000 noreply\r\n" + b"x" * 1000 + b"\r\n"
READS = {b"get %s\r\n": b"VALUE", b"gat 600 %s\r\n": b"VALUE", b"touch %s 600\r\n": b"TOUCHED", b"mg %s T600\r\n": b"HD"}
PAGES = 7500  # they fill the cache
BATCH, DELAY, ROUNDS = 100, 20, 100


def ask(c, request, kind, batch):
    return c.ask(b"".join(request.replace(b"%s", b"%s:%04d:%02d" % (kind, batch, n)) for n in range(BATCH)) + b"mn\r\n", b"MN\r\n")


def look_up_and_store(c, kind, batch):
    """The lookup hides from the server that these are sessions."""
    ask(c, b"mg %s\r\n" + STORE, kind, batch)


def main():
    for read, hit in READS.items():
        with testlib.ringcached(["-m", "8", "-t", "1"]) as server:
            c = server.connect()
            for batch in range(PAGES // BATCH):
                look_up_and_store(c, b"page", batch)
                ask(c, b"mg %s\r\n", b"page", batch)
            found = []
            for batch in range(ROUNDS):
                look_up_and_store(c, b"sess", batch + DELAY)
                found.append(ask(c, read, b"sess", batch).count(hit))
            assert sum(found[-DELAY:]) >= 0.95 * DELAY * BATCH, (read, found)


if __name__ == "__main__":
    main()
