"""redis_py_cache.py DIRECTORY PORT PORT: redis-py caches reads through the first node, and writes through the second."""

import sys

import client  # noqa: F401
import testlib

sys.path.insert(0, sys.argv[1])
from redis import Redis  # noqa: E402
from redis.cache import CacheConfig  # noqa: E402

reader = Redis("127.0.0.1", int(sys.argv[2]), protocol=3, cache_config=CacheConfig())
writer = Redis("127.0.0.1", int(sys.argv[3]))
for key in ("python:%d" % i for i in range(30)):
    for value in (b"old", b"new"):
        writer.set(key, value)
        testlib.wait_for(lambda: reader.get(key) == value and reader.get_cache().size > 0, "the new value")
writer.flushall()
testlib.wait_for(lambda: reader.get(key) is None, "the flush")
