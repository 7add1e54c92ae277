#!/usr/bin/python3
"""doc/recipes.md: each recipe does its job with real clients, on one node and on a cluster."""

import re

import runner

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
class Database:
    def load_with_time(self, age):
        return b"text", time.time() - age
for age, ttl in (6000, 600), (10 ** 8, 3600):
    assert get_article(Database(), age) == get_article(None, age) == b"text"
    assert ttl - 60 < Redis("127.0.0.1", 11211).ttl(f"article:{age}") <= ttl + 1
assert get_article(Database(), 0) == b"text"
assert Redis("127.0.0.1", 11211).ttl("article:0") in (-2, *range(12))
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


def keep_session(page, on):
    settings = re.findall(r'(\S+) = "?([^"\n]*)', page.text("Sessions"))
    php = "php " + " ".join(f"-d {name}={value}" for name, value in settings)
    start = 'session_id("abc123"); session_start();'
    page.shell(f"""{php} -r '{start} $_SESSION["n"] = "seven";'""", on)
    assert page.shell(f"""{php} -r '{start} echo $_SESSION["n"];'""", on) == "seven"
    assert "seven" in page.shell("ringctl get memc.sess.key.abc123", on)


def follow(page, on):
    for title, check in CHECKS.items():
        page.python(page.text("Recipes") + page.text(title) + check, on)
    with page.machines.connect(on, "127.0.0.1") as client:
        page.converse("Stampede protection with leases", client)
        page.converse("Stale-while-revalidate", client)
        page.converse("Invalidate a group of keys", client)
    keep_session(page, on)


runner.require("/usr/bin/python3 -c 'import pymemcache, redis'", "pymemcache or redis-py")
runner.require("php -m | grep -q memcached", "php-memcached")
with runner.page("doc/recipes.md") as opened:
    opened.background("ringcached -u nobody -l 127.0.0.1")
    opened.machines.wait_for_port(runner.DESK, "127.0.0.1")
    follow(opened, runner.DESK)
    runner.start_cluster(opened)
    opened.shell("sed -i 's/^listen 10.0.0.1/&,127.0.0.1/' /etc/ringcached.conf\n"
                 "systemctl restart ringcached; ringctl wait", on=1)
    follow(opened, 1)
