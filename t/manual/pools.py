#!/usr/bin/python3
"""doc/pools.md, memory.md, recipes.md and limits.md, on one server.

The cache of `ringctl init` repeats the tasks; in the short form, only a few of them."""

import json
import re
import shlex

import runner
from forms import FULL
from machines import DESK, testlib
from resp import encode

STUNNEL = """foreground = quiet
[ringcache]
client = yes
accept = 127.0.0.1:11211
connect = 10.0.0.1:11211
cert = ringcache-cluster/app/app.pem
"""
MANAGE = ("Create a pool", "List, change and remove pools")
COMMANDS = [*(("RPUSH", "queue:mail", *["x" * 900] * 100) for _ in range(20)),
            *(("SET", f"session_{n:08x}", "s" * 400, "EX", 1800) for n in range(2000)),
            *(("SET", f"user:{n}:cart", "c" * 1500) for n in range(400)),
            *(("SET", f"user:{n}:name", "n" * 20) for n in range(1600))]
VALUES = {f"{prefix}:{n}": json.dumps([{"customer": n + i, "status": "delivered"} for i in range(20)]).encode()
          for prefix in ("page", "secret") for n in range(600)}
# Python code that uses the functions of each section.
CHECKS = {
    "Cache-aside": """
class Database(dict):
    loads = 0
    save = dict.__setitem__
    def load(self, key):
        self.loads += 1
        return self[key]
db = Database({1: b"Ada"})
assert [get_user(db, 1), get_user(db, 1), db.loads] == [b"Ada", b"Ada", 1]
update_user(db, 1, b"Grace")
assert [get_user(db, 1), db.loads] == [b"Grace", 2]
""",
    "Adaptive TTLs": """
from redis import Redis
store = Redis("127.0.0.1", 11211)
class Database:
    def load_with_time(self, age):
        return b"text", time.time() - age
for age, ttl in (6000, 600), (10 ** 8, 3600):
    assert get_article(Database(), age) == get_article(None, age) == b"text"
    assert ttl - 60 < store.ttl(f"article:{age}") <= ttl + 1
assert get_article(Database(), 0) == b"text"
assert store.ttl("article:0") in (-2, *range(12))
""",
    "Write-behind with a stream": """
class Database(dict):
    save = dict.__setitem__
for user_id, value in (1, "Ada"), (2, "Alan"), (1, "Grace"):
    save_user(user_id, value)
assert load_user(None, 1) == b"Grace"
try:
    write_batch(None)  # A worker that fails loses no entry.
except AttributeError:
    pass
assert store.xlen("{users}:writes") == 3
db = Database()
write_batch(db)
assert db == {1: b"Grace", 2: b"Alan"} and store.xlen("{users}:writes") == 0
db[3], db.load = b"Edsger", db.get
assert load_user(db, 3) == b"Edsger"
""",
    "Locks": """
first = acquire("job", ttl=600)
assert first and acquire("job") is None
release("job", b"another token")
assert acquire("job") is None
release("job", first)
assert acquire("job")
""",
    "Rate limits": """
now = time.time()
time.time = lambda: now
assert [allow("ada", limit=3) for _ in range(5)] == [True] * 3 + [False] * 2
assert allow("grace", limit=3)
now += 60
assert allow("ada", limit=3)
""",
}


def read_all(client):
    client.send(f"gets {' '.join(VALUES)}\r\n".encode())
    return [client.line() for _ in range(2 * len(VALUES) + 1)]


def memory(page, client):
    client.send(b"".join(encode(*command) for command in COMMANDS))
    client.ask(encode("PING"), b"+PONG\r\n")
    for title in "Size a node", "Size a cluster", "Plan CPU and connections", "Find what fills the memory", "The memory ceiling":
        page.run(title)


def pools(page):
    for title in "When a pool is full", "Monitor pools":
        page.run(title)
    lines = shlex.quote(page.text("Keep pools across restarts"))
    page.shell(f"echo {lines} >pools.conf; ringcached -u root --config=pools.conf --check-config")


def recipes(page, client):
    for title, check in CHECKS.items():
        page.python(page.text("Recipes") + page.text(title).replace("6379", "11211") + check)
    for title in "Stampede protection with leases", "Stale-while-revalidate", "Invalidate a group of keys":
        page.converse(title, client)
    settings = re.findall(r'(\S+) = "?([^"\n]*)', page.text("Sessions"))
    php = "php " + " ".join(f"-d {name}={value}" for name, value in settings)
    start = 'session_id("abc123"); session_start();'
    page.shell(f"""{php} -r '{start} $_SESSION["n"] = "seven";'""")
    assert page.shell(f"""{php} -r '{start} echo $_SESSION["n"];'""") == "seven"
    assert "seven" in page.shell("ringctl get memc.sess.key.abc123")
    page.run("Sessions", 1)


def with_compression(page, client):
    """The other examples run while the items become idle."""
    for title in "Set a default TTL and jitter", "Keep a pool in memory":
        page.run(title)
    page.run("Compress values", 0, 1)
    client.send(b"".join(b"set %s 0 0 %d noreply\r\n%s\r\n" % (key.encode(), len(value), value) for key, value in VALUES.items()))
    before = read_all(client)
    recipes(page, client)
    pools(page)
    testlib.wait_for(lambda: int(client.stats("pools")["pools:pages:compressed_items"]) > 200, "compressed items")
    assert read_all(client) == before
    assert client.stats("pools")["pools:secrets:compressed_items"] == "0"
    page.run("Compress values", 1)


def tasks(page):
    with page.machines.connect(page.machine, "127.0.0.1") as client:
        memory(page, client)
    page.shell("ringctl flush-all --yes")
    with page.machines.connect(page.machine, "127.0.0.1") as client:
        with_compression(page, client)
    page.run("Choose what is evicted")


def through_stunnel(page):
    page.substitute("bytes      db\n", "bytes db node\n")
    (page.home / "stunnel.conf").write_text(STUNNEL)
    page.background("stunnel stunnel.conf")
    page.machines.wait_for_port(DESK, "127.0.0.1")
    tasks(page)


runner.require("redis-cli --version && command -v stunnel", "redis-cli or stunnel")
runner.require("/usr/bin/python3 -c 'import pymemcache, redis'", "pymemcache or redis-py")
runner.require("php -m | grep -q memcached", "php-memcached")
with runner.page("doc/pools.md", "doc/memory.md", "doc/recipes.md", "doc/limits.md") as opened:
    with runner.one_server(opened) as server:
        for heading in MANAGE:
            server.run(heading)
        tasks(server)
    runner.init_quick_cluster(opened, "cache")
    cluster = runner.on_cluster(opened)
    for heading in "Limits", *MANAGE, "Size a cluster":
        cluster.run(heading)
    assert "provide" in cluster.shell("ringcached -u ringcached --config=/etc/ringcached.conf --check-config", on=1)
    if FULL:
        through_stunnel(cluster)
