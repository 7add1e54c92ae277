#!/usr/bin/python3
"""An eviction policy holds across size classes.

    policies.py [--only NAME]
"""

import os
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib
from resp import Resp


def store(c, prefix, count, size, *options):
    keys = [f"{prefix}:{n}" for n in range(count)]
    for at in range(0, count, 200):
        assert set(c.pipeline([("SET", key, "v" * size, *options) for key in keys[at:at + 200]])) == {"OK"}
    return keys


def volatile_ttl(server, _):
    with Resp(server.port) as c:
        lasting = store(c, "lasting", 2000, 500, "EX", 86400)
        brief = store(c, "brief", 8000, 4096, "EX", 600)
        assert c.call("EXISTS", *lasting) == 2000 and c.call("EXISTS", *brief) < 4000


def volatile_ttl_of_large_items(server, _):
    with Resp(server.port) as c:
        lasting = store(c, "lasting", 500, 8000, "EX", 86400)
        store(c, "brief", 60000, 300, "EX", 600)
        assert c.call("EXISTS", *lasting) == 500


def volatile_ttl_of_similar_items(server, _):
    with Resp(server.port) as c:
        lasting = store(c, "lasting", 10000, 100, "EX", 3600)
        store(c, "brief", 8000, 4096, "EX", 2400)
        assert c.call("EXISTS", *lasting) == 10000


def lru(server, _):
    with Resp(server.port) as c:
        pages = store(c, "page", 2000, 10000)
        time.sleep(2.1)
        locks = store(c, "lock", 30000, 40)
        left = c.call("EXISTS", *locks), c.call("EXISTS", *pages)
        assert left[0] == 30000 and left[1] > 500, left


if __name__ == "__main__":
    testlib.tell([volatile_ttl, volatile_ttl_of_large_items, volatile_ttl_of_similar_items, lru], testlib.arguments_of(__doc__),
                 lambda story: testlib.ringcached(["-m", "16", "--eviction=" + ("lru" if story is lru else "volatile-ttl")]))
