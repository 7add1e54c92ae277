#!/usr/bin/python3
"""doc/redis.md, transactions.md and queues.md: all examples run in order on one server, and on the cache of `ringctl init`.

In the cluster, each command goes to another node than the previous one. The name of this file must not hide the module redis.
"""

import contextlib
import re
import subprocess

import runner
from machines import DESK, testlib

ENDLESS = '#!lua name=endless\nredis.register_function("spin", function() while true do end end)'
# The examples retry nothing, so a pause of a node must not cause a failover or a stale read.
OPTIONS = "threads 2\nfailover off\npeer-timeout 60000\nscript-timeout 60000\nsync-replicas 1\neviction volatile-lru\n"
CLI = ("redis-cli -h 10.0.0.1 -p 11211 --tls --cacert ringcache-cluster/app/ca.pem "
       "--cert ringcache-cluster/app/app.pem --key ringcache-cluster/app/app.pem")
NEXT_NODE = 'next_node() { echo >>~/calls; cli -h 10.0.0.$(($(wc -l <~/calls) % 3 + 1)) "$@"; }'
LOCAL = "redis-cli -p 11211"
STORE = """Redis.from_url(open("ringcache-cluster/app/url").read().strip(), ssl_ca_certs="ringcache-cluster/app/ca.pem", ssl_check_hostname=True)"""
QUEUE = "Run a queue on one server"
CLUSTER_ONLY = ("Use databases and hash tags", "Move an element or a key", "Refuse transactions across hash tags", "Group a database")


def is_cluster(page):
    return page.machine == DESK


def client(page):
    """A command that needs no shell function."""
    return CLI if is_cluster(page) else LOCAL


def wait_for_port(page, machine, port):
    def listens():
        with contextlib.suppress(OSError), page.machines.lab.connect(machine, "127.0.0.1", port):
            return True
        return False
    testlib.wait_for(listens, f"port {port} of machine {machine}")


def start_server(page, title, machine):
    """Runs a standalone example on its own machine, where its ports are free."""
    page.background("env RINGCACHE_OPT_USER=root " + page.text(title), on=machine)
    wait_for_port(page, machine, 6379)
    assert page.shell("redis-cli -p 6379 PING", on=machine) == "PONG\n"


@contextlib.contextmanager
def subscriber(page, title, index):
    """Runs a SUBSCRIBE block. The body must cause the message that the block shows."""
    (command, shown), = runner.PROMPT.findall(page.text(title, index))
    # Without a terminal, redis-cli prints no numbering, types or quotes.
    lines = re.sub(r'(?m)^\d\) (\(integer\) )?|"', "", shown).splitlines(keepends=True)
    output = page.home / f"subscriber{index}"
    output.touch()
    page.background(f"{client(page)} {command[command.index('SUBSCRIBE'):].strip()} >{output.name}")

    def expect(reply):
        testlib.wait_for(lambda: reply in output.read_text(), lambda: f"{reply!r} in {output.read_text()!r}")
    expect("".join(lines[:3]))
    yield
    expect("".join(lines[3:]))


def publish(page, title):
    with subscriber(page, title, 0):
        page.run(title, 1)


def connect(page, title):
    page.run(title, 0, 1)
    if is_cluster(page):
        page.run(title, 1)


def notify(page, title):
    if is_cluster(page):
        page.shell("ringctl users permissions app read,write,script,dump,flush,watch")
    page.run(title, 0, 1)
    with subscriber(page, title, 1):
        page.shell(client(page) + " -h 10.0.0.2" * is_cluster(page) + " SET session:7 data PX 100")  # Saves waiting for 30 s.


def monitor(page, title):
    page.background("env " + page.text(title, int(is_cluster(page))))
    wait_for_port(page, page.machine, 9121)
    page.shell("curl -sS http://127.0.0.1:9121/metrics | grep -x 'redis_up 1'")


def refuse_ungrouped(page, title):
    page.run(title)
    page.shell("ringctl config unset ungrouped-transactions")


def enable_scripts(page, title):
    if is_cluster(page):
        page.shell("ringctl config set scripts yes")
    page.run(title, int(is_cluster(page)))


def stop_script(page, title):
    page.shell(f"{client(page)} FUNCTION LOAD '{ENDLESS}'")
    page.background(client(page) + " FCALL spin 0")
    testlib.wait_for(lambda: "spin" in page.shell(client(page) + " FUNCTION STATS"), "a long call")
    page.run(title)


# Sections that need more than running their blocks in order.
SECTIONS = {
    "Connect a client": connect,
    "Enable scripts": enable_scripts,
    "Refuse transactions across hash tags": refuse_ungrouped,
    "Stop a long script": stop_script,
    "Restrict a port to one protocol": lambda page, title: start_server(page, title, DESK),
    "Publish and subscribe": publish,
    "Receive keyspace notifications": notify,
    "Monitor with Redis tools": monitor,
}


def run_all(page, *left_out):
    has_lua = subprocess.run("pkg-config --exists luajit", shell=True, check=False).returncode == 0
    for title, part in {block.title: block.part for block in page.blocks if block.language != "text" and block.title not in left_out}.items():
        if has_lua or not part.endswith("#Lua scripts"):
            SECTIONS.get(title, runner.Page.run)(page, title)
        else:
            page.take(title)


runner.require("command -v prometheus-redis-exporter && command -v curl", "prometheus-redis-exporter or curl")
runner.require("/usr/bin/python3 -c 'import redis' && redis-cli --version", "redis-py or redis-cli")
with runner.page("doc/redis.md", "doc/transactions.md", "doc/queues.md") as opened:
    with runner.one_server(opened, "script-timeout 60000\n") as server:
        run_all(server, QUEUE, "Restrict a port to one protocol", *CLUSTER_ONLY)
        server.run(QUEUE)
        assert "durability: in effect" in server.shell("ringctl -s 6379 status")
    runner.init_quick_cluster(opened, "cache", OPTIONS)
    opened.substitute(LOCAL, "next_node")
    opened.substitute('Redis("127.0.0.1", 11211)', STORE)
    opened.substitute("string   1,001\n", "string 1,001 ...\n")  # The column "node".
    opened.shell(NEXT_NODE)
    run_all(runner.on_cluster(opened), QUEUE)
runner.require("pkg-config --exists luajit", "LuaJIT")
