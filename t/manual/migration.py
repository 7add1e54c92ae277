#!/usr/bin/python3
"""doc/migration.md and import.md: the items of memcached and of files arrive in Ringcache, and return to memcached."""

import runner

OLD = 5  # the machine of the old caches
FILL = """
import socket
def fill(port, command, end):
    with socket.create_connection(("10.0.0.5", port)) as s:
        s.sendall(b"".join(command % (port, n) for n in range(1000)) + end)
        s.makefile("rb").read()
for port in 11211, 11212:
    fill(port, b"set %d:%d 0 0 3 noreply\\r\\nold\\r\\n", b"quit\\r\\n")
fill(6379, b"SET %d:%d old\\r\\n", b"RPUSH queue job\\r\\nQUIT\\r\\n")
"""


def start_old_caches(page):
    page.shell("echo importer:s3cret > ~/old.users")
    for port, more in (11211, ""), (11212, ""), (11213, "-Y ~/old.users"):
        page.background(f"memcached -u root -t 1 -o no_lru_maintainer -p {port} {more}", on=OLD)
    page.background("redis-server --protected-mode no --save '' --appendonly yes --appendfsync always --logfile /dev/null", on=OLD)
    for port in 11211, 11212, 11213, 6379:
        probe = f"(: </dev/tcp/10.0.0.5/{port}) 2>/dev/null && echo up || true"
        runner.testlib.wait_for(lambda: "up" in page.shell(probe), f"port {port}")
    page.python(FILL)


def load_redis_files(page):
    page.shell("redis-cli -h 10.0.0.5 SAVE")
    for title in "Load an RDB file", "Replay an AOF":
        page.run(title)
        assert page.shell("ringctl -s 10.0.0.1 get 6379:5").strip() == "old"
        page.shell("ringctl -s 10.0.0.1 flush-all --yes")


def warm(page):
    """On a new cluster of one node. The full form of production.py warms a running secure cluster."""
    title = "Switch with --warm-from"
    for port in 11211, 11212:
        page.shell(f"ringctl -s 10.0.0.5:{port} set user:42 Grace")
    page.shell("umask 077; echo a secret of sixteen bytes >/etc/secret; chown ringcached /etc/secret", on=2)
    # A busy machine must not look like a dead old server.
    others = "warm-timeout 60000\npeer-timeout 60000\nthreads 1\npeers a=10.0.0.2\nsecret secret\n"
    (page.machines.etc(2) / "ringcached.conf").write_text(page.text(title) + others)
    page.machines.start(2)
    remember(page, "10.0.0.2")
    with page.machines.connect(2) as client:
        runner.testlib.wait_for(lambda: client.stats("warm")["servers_warming"] == "2", "both old servers")
        page.run(title, 1)
        page.run("Move the clients")
        page.run("Resume warming")


def remember(page, server):
    page.shell(f"mkdir -p ~/.config/ringcache; echo server {server} > ~/.config/ringcache/ringctl.conf")


runner.require("command -v memcached redis-server && redis-cli --version", "memcached, redis-server or redis-cli")
with runner.page("doc/migration.md", "doc/import.md") as page:
    page.background("ringcached -u root -t 1 -l 10.0.0.1", on=1)
    page.machines.wait_for_port(1, "10.0.0.1")
    remember(page, "10.0.0.1")
    start_old_caches(page)
    load_redis_files(page)
    for section in ("Import a memcached pool", "Limit stale copies", "Log in to the source", "Load a JSON Lines file", "Do a dry run",
                    "Check the result", "Compare Ringcache with the source", "Write JSON Lines", "Copy to a memcached pool"):
        page.run(section)
    for key in "11211:0", "11212:999":
        assert page.shell(f"ringctl -s 10.0.0.1 get {key}").strip() == "old"
    warm(page)
