#!/usr/bin/python3
"""doc/pools.md, on a standalone server."""

import shlex

import runner

with runner.page("doc/pools.md") as page:
    page.background("ringcached -u root -l 127.0.0.1 -t 1 --state-dir=.")
    page.shell("for _ in $(seq 600); do ringctl ready && break; sleep 0.1; done; ringctl ready")
    page.run("Create a pool")
    page.run("List, change and remove pools")
    lines = page.take("Declare pools in the configuration file")[0].text
    page.shell("echo %s >pools.conf; ringcached --config=pools.conf --check-config" % shlex.quote(lines))
