#!/usr/bin/python3
"""doc/migration.md and import.md: the items of memcached and of files arrive in one server, and return to memcached.

The full form repeats that with the cache of `ringctl init`."""

import runner
from forms import FULL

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
SECURE = """import ssl
context = ssl.create_default_context(cafile="ringcache-cluster/app/ca.pem")
context.load_cert_chain("ringcache-cluster/app/app.pem")
ringcache = Client(("10.0.0.1", 11211), tls_context=context,"""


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
        assert page.shell("ringctl get 6379:5").strip() == "old"
        page.shell("ringctl flush-all --yes")


def write_to_both(page):
    """The import copies a key that the application has counted in the old pool."""
    title = "Import a memcached pool"
    clients = page.text("Move the clients")
    page.python(clients + page.text(title) + "store('11211:1', 1)\nassert count('11211:1') == 2")
    page.run(title, 1)
    assert page.shell("ringctl get 11211:1").strip() == "2"


def warm(page):
    title = "Switch with --warm-from"
    for port in 11211, 11212:
        page.shell(f"ringctl -F /dev/null -s 10.0.0.5:{port} set user:42 Grace")
    page.substitute("warm-hash modula\n", "warm-hash modula\nwarm-timeout 60000\n")  # A busy machine must not look like a dead old server.
    if len(page.machines.nodes) == 1:
        page.run(title, 0, 1)
    else:
        page.roll(title)
        page.shell("ringctl warm resume")
    runner.testlib.wait_for(lambda: set(page.shell("ringctl stats warm | grep -o 'servers_warming.*'").split()[1::2]) == {"2"}, "both old servers")
    page.run(title, 1)
    page.python(page.text("Move the clients") + "ringcache.set('price', 1)\nchanged('price', 2)\nassert ringcache.get('price') != b'1'")
    page.run("Move the clients", 1)
    page.run("Resume warming")


def tasks(page):
    start_old_caches(page)
    load_redis_files(page)
    write_to_both(page)
    for section in ("Limit stale copies", "Log in to the source", "Load a JSON Lines file", "Do a dry run",
                    "Check the result", "Compare Ringcache with the source", "Write JSON Lines", "Copy to a memcached pool"):
        page.run(section)
    for key in "11211:0", "11212:999":
        assert page.shell(f"ringctl get {key}").strip() == "old"
    warm(page)


runner.require("command -v memcached redis-server && redis-cli --version", "memcached, redis-server or redis-cli")
runner.require("/usr/bin/python3 -c 'import pymemcache'", "pymemcache")
with runner.page("doc/migration.md", "doc/import.md") as opened, runner.one_server(opened) as server:
    tasks(server)

if FULL:
    with runner.page("doc/migration.md", "doc/import.md") as opened:
        runner.init_quick_cluster(opened, "cache", "peer-timeout 60000\n")
        cluster = runner.on_cluster(opened)
        cluster.substitute('ringcache = Client(("127.0.0.1", 11211),', SECURE)
        tasks(cluster)
