#!/usr/bin/python3
"""Compression in doc/pools.md: idle items shrink, and read as before."""

import json

import runner
from machines import DESK, testlib

VALUES = {f"{prefix}:{n}": json.dumps([{"customer": n + i, "status": "delivered"} for i in range(20)]).encode()
          for prefix in ("user", "page", "secret") for n in range(200)}


def read_all(client):
    client.send(f"gets {' '.join(VALUES)}\r\n".encode())
    return [client.line() for _ in range(2 * len(VALUES) + 1)]


with runner.page("doc/pools.md#Compress values", "doc/pools.md#Keep pools across restarts") as page:
    page.start("Compress values", 0)
    page.machines.wait_for_port(DESK, "127.0.0.1")
    page.run("Keep pools across restarts")  # This server has no state directory.
    page.run("Compress values", 1)
    with page.machines.connect(DESK, "127.0.0.1") as connection:
        connection.send(b"".join(b"set %s 0 0 %d noreply\r\n%s\r\n" % (key.encode(), len(value), value) for key, value in VALUES.items()))
        before = read_all(connection)
        testlib.wait_for(lambda: connection.stats()["compressed_items"] == "400", "compressed items")
        assert read_all(connection) == before
        assert connection.stats("pools")["pools:secrets:compressed_items"] == "0"
        page.run("See what it saves")
