#!/usr/bin/python3
"""doc/migration.md, import.md, from-redis.md and to-redis.md: the items of memcached, Redis and a file arrive in Ringcache, and return to Redis."""

import tempfile

import runner

OLD = 4  # the machine of the old caches
FILL = """
import socket
def fill(port, command, end):
    with socket.create_connection(("10.0.0.4", port)) as s:
        s.sendall(b"".join(command % (port, n) for n in range(1000)) + end)
        s.makefile("rb").read()
for port in 11211, 11212:
    fill(port, b"set %d:%d 0 0 3 noreply\\r\\nold\\r\\n", b"quit\\r\\n")
fill(6379, b"SET %d:%d old\\r\\n", b"RPUSH queue job\\r\\nQUIT\\r\\n")
"""
ALL_TYPES = """
from redis import Redis
ours, theirs = Redis("10.0.0.1", 11211, db=3), Redis("10.0.0.4", 6380, db=3)
ours.set(b"binary \\xff", b"\\0", ex=3600)
ours.hset("hash", "a", 1)
ours.sadd("set", "a")
ours.zadd("zset", {"a": 1.5})
ours.rpush("list", *range(2000))
ours.xadd("stream", {"a": 1})
ours.xgroup_create("stream", "group", 0)
ours.xreadgroup("group", "worker", {"stream": ">"})
"""
SAME_KEYS = """
for read in (("GET", b"binary \\xff"), ("HGETALL", "hash"), ("SMEMBERS", "set"), ("ZSCORE", "zset", "a"),
             ("LRANGE", "list", 0, -1), ("XRANGE", "stream", "-", "+"), ("XPENDING", "stream", "group")):
    assert theirs.execute_command(*read) == ours.execute_command(*read), read
assert 3000 < theirs.ttl(b"binary \\xff") <= 3600 and theirs.ttl("hash") == -1
assert Redis("10.0.0.4", 6380).dbsize() == Redis("10.0.0.1", 11211).dbsize() > 3000
"""


def start_old_caches(page):
    page.shell("echo importer:s3cret > ~/old.users")
    for port, more in (11211, ""), (11212, ""), (11213, "-Y ~/old.users"):
        page.background(f"memcached -u root -t 1 -o no_lru_maintainer -p {port} {more}", on=OLD)
    for port in 6379, 6380:
        page.background(f"redis-server --port {port} --protected-mode no --save '' --logfile /dev/null", on=OLD)
    for port in 11211, 11212, 11213, 6379, 6380:
        probe = f"(: </dev/tcp/10.0.0.4/{port}) 2>/dev/null && echo up || true"
        runner.testlib.wait_for(lambda: "up" in page.shell(probe), f"port {port}")
    page.python(FILL)


def warm(page, state_dir):
    title = "Switch with --warm-from"
    for port in 11211, 11212:
        page.shell(f"ringctl -s 10.0.0.4:{port} set user:42 Grace")
    prepare, start = page.text(title).replace("/var/lib/ringcached", state_dir).split("\n", 1)
    page.shell(prepare)
    page.background(start.rstrip() + " --warm-timeout=60000", on=5)  # a busy machine must not look like a dead old server
    page.machines.wait_for_port(5, "10.0.0.5")
    with page.machines.connect(5) as client:
        runner.testlib.wait_for(lambda: client.stats("warm")["servers_warming"] == "2", "both old servers")
        page.run(title, 1)
        page.converse("Resume warming", client)


runner.require("command -v memcached redis-server && redis-cli --version", "memcached, redis-server or redis-cli")
runner.require("/usr/bin/python3 -c 'import redis'", "redis-py")
with runner.page("doc/migration.md", "doc/import.md", "doc/from-redis.md", "doc/to-redis.md") as page:
    page.background("ringcached -u root -t 1 -l 10.0.0.1:11211,10.0.0.1:6379", on=1)
    page.machines.wait_for_port(1, "10.0.0.1")
    page.background("env RINGCACHE_OPT_USER=root " + page.text("Translate redis.conf"), on=2)
    start_old_caches(page)
    runner.testlib.wait_for(lambda: page.shell("redis-cli -p 6379 PING || true", on=2) == "PONG\n", "Ringcache on Redis' port")
    page.run("Import a memcached pool")
    page.run("Import from Redis")
    page.run("Log in to the source")
    page.run("Load a JSON Lines file")
    for key in "11211:0", "11212:999", "6379:5":
        assert page.shell(f"ringctl -s 10.0.0.1 get {key}").strip() == "old"
    page.python(ALL_TYPES + page.text("Copy the keys") + SAME_KEYS)
    with tempfile.TemporaryDirectory() as directory:
        warm(page, directory)
