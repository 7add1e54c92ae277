#!/usr/bin/python3
"""doc/from-redis.md: a live Redis moves into Ringcache and back, also with logins and TLS."""

import re

import runner
from forms import FULL

OLD = 5  # the machine of Redis
CERTIFICATES = """
ringctl certs old r=10.0.0.5
cp old/ca.pem redis-ca.pem
echo admin:secret > redis-admin.login
"""
USERS = """
echo secret | ringctl users add mover read,write,dump,flush,script
echo secret | ringctl users add reader read,dump
(umask 077; echo mover:secret > least.login)
"""
REDIS = """redis-server --protected-mode no --save '' --logfile /dev/null --repl-diskless-sync-delay 0 --user admin on '>secret' '~*' +@all \
    --tls-port 6390 --tls-cert-file old/r.pem --tls-key-file old/r.key --tls-auth-clients no"""
FILL = "{ seq -f 'SET key:%g old' 1000; echo RPUSH queue job; } | redis-cli -h 10.0.0.5 --pipe"
# Runs the command in {0} until it is synced, writes to the source, and interrupts it.
FOLLOW = """rm -f followed
{0} > followed & pid=$!
until grep -qs ^synced followed; do kill -0 $pid; sleep 0.02; done
cat followed
redis-cli -h 10.0.0.5 -r 250 INCR counter > /dev/null
kill -INT $pid
wait $pid
grep -q '^the copy is complete' followed
"""
WRITERS = """
stop_writers() { redis-cli -h 10.0.0.5 INCR counter; }
start_writers_on_ringcache() { cli INCR counter; }
"""
CONNECT = """
from redis import Redis
ours = Redis("10.0.0.1", db=3, password=open("ringcache-cluster/app/password").read().strip(), ssl=True, ssl_ca_certs="ringcache-cluster/app/ca.pem")
"""
ALL_TYPES = CONNECT + """
ours.set(b"binary \\xff", b"\\0", ex=3600)
ours.hset("hash", "a", 1)
ours.sadd("set", "a")
ours.zadd("zset", {"a": 1.5})
ours.rpush("list", *range(2000))
ours.xadd("stream", {"a": 1})
ours.xgroup_create("stream", "group", 0)
ours.xreadgroup("group", "worker", {"stream": ">"})
"""
SAME_KEYS = CONNECT + """
theirs = Redis("10.0.0.5", %d, db=3)
for read in (("GET", b"binary \\xff"), ("HGETALL", "hash"), ("SMEMBERS", "set"), ("ZSCORE", "zset", "a"),
             ("LRANGE", "list", 0, -1), ("XRANGE", "stream", "-", "+"), ("XPENDING", "stream", "group")):
    assert theirs.execute_command(*read) == ours.execute_command(*read), read
assert 3000 < theirs.ttl(b"binary \\xff") <= 3600 and theirs.ttl("hash") == -1
"""


def wait_for_redis(page, port):
    runner.testlib.wait_for(lambda: page.shell(f"redis-cli -h 10.0.0.5 -p {port} PING || true") == "PONG\n", f"Redis on port {port}")


def move_in(page):
    page.run("Check")
    (command, shown), = runner.PROMPT.findall(page.text("Copy"))
    assert runner.matches(shown, page.shell(FOLLOW.format(command.strip())))
    page.run("Verify and switch")
    page.run("Start again")
    page.shell(WRITERS)
    before = int(page.shell("redis-cli -h 10.0.0.5 GET counter"))
    assert re.findall(r"(?m)^\d+$", page.run("Switch with a script")) == [str(before + 1), str(before + 2)]
    page.run("Start again")
    page.run("Import without replication")


def one_server(page):
    page.shell('cli() { redis-cli -p 6379 "$@"; }')
    move_in(page)
    for title in "Prepare Redis", "Copy the keys", "Verify and switch back":
        page.run(title)
    page.substitute("RDB version 10, for Redis 7.0 or later", "RDB version 9, for Redis 5 or later")  # There is no stream yet.
    page.run("Write an RDB file")


def move_back(page):
    page.python(ALL_TYPES)
    page.run("Prepare Redis")
    page.run("Copy the keys")
    page.run("Verify and switch back", 0, 1)
    page.python(SAME_KEYS % 6379)
    page.run("Write an RDB file")
    page.background("redis-server --port 6380 --protected-mode no --logfile /dev/null", on=OLD)
    wait_for_redis(page, 6380)
    page.python(SAME_KEYS % 6380)
    page.shell("mkdir /etc/redis; cp dump.rdb /var/lib/ringcached; chown ringcached /var/lib/ringcached/*\n"
               "echo dir /var/lib/ringcached > /etc/redis/redis.conf", on=4)
    page.substitute("-u redis", "-u ringcached")
    page.run("Start on Redis' files", on=4)


def move_securely(page):
    """The rules of the page's Redis user, and the permissions in doc/import.md, must be enough for each step."""
    title = "Use logins and TLS"
    page.shell("ringctl unpause" + USERS)
    load = """FUNCTION LOAD $'#!lua name=lib\\nredis.register_function("f", function() return 1 end)'"""
    page.shell(("redis-cli -h 10.0.0.5 " if FULL else "cli ") + load)  # The full form imports the library.
    for block in page.take(title):
        block.text = block.text.replace("ringctl ", "ringctl --user=least.login ")
    page.run(title, 0, 2)
    if FULL:
        dry_run = page.text(title, 1).strip()
        page.shell(FOLLOW.format(dry_run.replace("--dry-run", "--follow --flush")))
        page.shell(dry_run.replace("import --dry-run", "verify"))
    assert page.shell("redis-cli -h 10.0.0.5 ACL LOG").strip() == ""
    page.shell("echo reader:secret > least.login")
    assert "1 library" in page.run(title, 2)


def move_with_requirepass(page):
    """The variables that the page names are enough, so the commands stay as they are."""
    page.shell("redis-cli -h 10.0.0.5 CONFIG SET requirepass secret")
    variables = re.search(r"`export (RINGCTL_[^`]*=PASSWORD[^`]*)`", (runner.TOP / "doc/from-redis.md").read_text(encoding="utf-8"))[1]
    for title in "Check", "Prepare Redis":
        (command, _), = runner.PROMPT.findall(page.text(title))
        page.shell(f"! {command.strip()}")
        page.shell(f"{variables.replace('=PASSWORD', '=secret')} {command.strip()}")


runner.require("command -v redis-server && redis-cli --version", "redis-server or redis-cli")
runner.require("/usr/bin/python3 -c 'import redis'", "redis-py")
with runner.page("doc/from-redis.md") as opened:
    opened.shell(CERTIFICATES)
    opened.background(REDIS, on=OLD)
    wait_for_redis(opened, 6379)
    opened.shell(FILL)
    with runner.one_server(opened, "profile redis\ndata-dir /var/lib/ringcached\n", 6379) as server:
        one_server(server)
    runner.init_quick_cluster(opened, "redis", alone=not FULL)  # Each node adds a TLS handshake to every command.
    if FULL:
        move_in(runner.on_cluster(opened))
    else:
        runner.on_cluster(opened).run("Import without replication")
    move_back(opened)
    move_securely(opened)
    if FULL:
        move_with_requirepass(opened)
    opened.run("Verify and switch back", 1)
    opened.shell("ringctl shutdown")
