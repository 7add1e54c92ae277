#!/usr/bin/python3
"""doc/scripts.md: its example runs on a standalone server."""

import runner

runner.require("redis-cli --version", "redis-cli")
runner.require("pkg-config --exists luajit", "LuaJIT")
with runner.page("doc/scripts.md") as page:
    page.background("ringcached -u root -l 127.0.0.1 -t 2 --scripts")
    page.shell("for _ in $(seq 600); do redis-cli -p 11211 PING && break; sleep 0.1; done")
    page.run("Enable scripts")
    page.run("Functions")
