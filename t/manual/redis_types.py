#!/usr/bin/python3
"""doc/redis-types.md and queues.md: all examples run in order on a three-node cluster, with the options for job queues."""

import runner

PEERS = "a=127.0.0.1:11211,b=127.0.0.1:11212,c=127.0.0.1:11213"

runner.require("redis-cli --version", "redis-cli")
with runner.page("doc/redis-types.md", "doc/queues.md") as page:
    page.shell("head -c 32 /dev/urandom | base64 >secret && chmod 600 secret && cp secret ~/ringcached.secret")
    for name, port in zip("abc", range(11211, 11214)):
        page.background(f"ringcached -u root -l 127.0.0.1 -p {port} -t 2 --node={name} --peers={PEERS} --secret=secret "
                        "--failover=off --peer-timeout=60000 --sync-replicas=1 --eviction=volatile-lru")
    page.shell("ringctl wait")
    for title in dict.fromkeys(block.title for block in page.blocks):
        page.run(title)
