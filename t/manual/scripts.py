#!/usr/bin/python3
"""doc/scripts.md: all examples run on a three-node cluster."""

import runner
from machines import testlib

PEERS = "a=127.0.0.1:11211,b=127.0.0.1:11212,c=127.0.0.1:11213"
ENDLESS = '#!lua name=endless\nredis.register_function("spin", function() while true do end end)'

runner.require("redis-cli --version", "redis-cli")
runner.require("pkg-config --exists luajit", "LuaJIT")
with runner.page("doc/scripts.md") as page:
    page.shell("head -c 32 /dev/urandom | base64 >secret && chmod 600 secret")
    for name, port in zip("abc", range(11211, 11214)):
        page.background(f"ringcached -u root -l 127.0.0.1 -p {port} -t 2 --node={name} --peers={PEERS} --secret=secret "
                        "--failover=off --peer-timeout=60000 --script-timeout=60000")
    page.shell("ringctl wait")
    page.run("Enable scripts")
    page.run("Keys and atomicity")
    page.run("Functions")

    page.shell(f"redis-cli -p 11211 FUNCTION LOAD '{ENDLESS}'")
    page.background("redis-cli -p 11211 FCALL spin 0")
    testlib.wait_for(lambda: "spin" in page.shell("redis-cli -p 11211 FUNCTION STATS"), "a long call")
    page.run("Stop a long script")
