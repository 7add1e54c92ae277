#!/usr/bin/python3
"""doc/pools.md and limits.md, on a standalone server."""

import shlex

import runner

runner.require("redis-cli --version", "redis-cli")
with runner.page("doc/pools.md", "doc/limits.md") as page:
    page.background("ringcached -u root -l 127.0.0.1 -t 1 --state-dir=.")
    page.shell("for _ in $(seq 600); do ringctl ready && break; sleep 0.1; done; ringctl ready")
    for title in "Limits", "Create a pool", "List, change and remove pools", "Set a default TTL and jitter", "When a pool is full", "Monitor pools", \
            "Keep a pool in memory":
        page.run(title)
    lines = page.take("Declare pools in the configuration file")[0].text
    page.shell("echo %s >pools.conf; ringcached --config=pools.conf --check-config" % shlex.quote(lines))
