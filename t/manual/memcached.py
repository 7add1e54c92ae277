#!/usr/bin/python3
"""doc/migration.md: a memcached command line starts the server, and libmemcached's tools read it."""

import runner

runner.require("command -v memcstat", "memcstat")
with runner.page("doc/migration.md#Replace one server") as page:
    page.start("Replace one server")
    page.machines.wait_for_port(runner.DESK, "127.0.0.1")
    assert "1073741824" in page.run("Replace one server", 1)
