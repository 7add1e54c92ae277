#!/usr/bin/python3
"""doc/redis.md: all examples run in order on a three-node cluster.

The name of this file must not hide the module redis.
"""

import runner

PEERS = "a=127.0.0.1:11211,b=127.0.0.1:11212,c=127.0.0.1:11213"

runner.require("/usr/bin/python3 -c 'import pymemcache, redis' && redis-cli --version", "pymemcache, redis-py or redis-cli")
with runner.page("doc/redis.md") as page:
    page.shell("head -c 32 /dev/urandom | base64 >secret && chmod 600 secret")
    # The examples retry nothing, so a pause of a node must not cause a failover or a stale read.
    for name, port in zip("abc", range(11211, 11214)):
        page.background(f"ringcached -u root -l 127.0.0.1 -p {port} -t 2 --node={name} --peers={PEERS} --secret=secret "
                        "--failover=off --peer-timeout=60000 --sync-replicas=1")
    page.shell("ringctl wait")
    for title in dict.fromkeys(block.title for block in page.blocks):
        for index, block in enumerate(block for block in page.blocks if block.title == title):
            if block.language != "text":
                page.run(title, index, index + 1)
