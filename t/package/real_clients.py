"""t/package/real_clients.py: pymemcache and redis-py use a server on 127.0.0.1, as in the README."""

import contextlib

import pymemcache
import redis

SECONDS = 30


def share_items(port, other_port=None):
    """Each client reads what the other wrote. With OTHER_PORT, the Redis client uses another node."""
    memcached = pymemcache.Client(("127.0.0.1", port), timeout=SECONDS, default_noreply=False)
    with contextlib.closing(memcached), redis.Redis("127.0.0.1", other_port or port, socket_timeout=SECONDS) as store:
        assert memcached.set("visits", "41")
        assert store.incr("visits") == 42
        assert memcached.get("visits") == b"42"
        store.delete("user:1")
        assert store.hset("user:1", mapping={"name": "Ada", "role": "admin"}) == 2
        assert store.hgetall("user:1") == {b"name": b"Ada", b"role": b"admin"}
