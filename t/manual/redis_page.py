#!/usr/bin/python3
"""doc/redis.md, transactions.md and queues.md: all examples run in order on the cache of `ringctl init`.

The name of this file must not hide the module redis.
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
    output = page.machines.home / f"subscriber{index}"
    output.touch()
    page.background(f"{CLI}{command.strip().removeprefix('cli')} >{output.name}")

    def expect(reply):
        testlib.wait_for(lambda: reply in output.read_text(), lambda: f"{reply!r} in {output.read_text()!r}")
    expect("".join(lines[:3]))
    yield
    expect("".join(lines[3:]))


def publish(page, title):
    with subscriber(page, title, 0):
        page.run(title, 1)


def notify(page, title):
    page.run(title, 0, 1)
    with subscriber(page, title, 1):
        page.shell("cli -h 10.0.0.2 SET session:7 data PX 100")  # Saves waiting for 30 s.


def monitor(page, title):
    page.background("env " + page.text(title))
    wait_for_port(page, DESK, 9121)
    page.shell("curl -sS http://127.0.0.1:9121/metrics | grep -x 'redis_up 1'")


def refuse_ungrouped(page, title):
    page.run(title)
    page.shell("ringctl config unset ungrouped-transactions")


def stop_script(page, title):
    page.shell(f"cli FUNCTION LOAD '{ENDLESS}'")
    page.background(CLI + " FCALL spin 0")
    testlib.wait_for(lambda: "spin" in page.shell("cli FUNCTION STATS"), "a long call")
    page.run(title)


# Sections that need more than running their blocks in order.
SECTIONS = {
    "Refuse transactions across hash tags": refuse_ungrouped,
    "Stop a long script": stop_script,
    "Restrict a port to one protocol": lambda page, title: start_server(page, title, DESK),
    "Publish and subscribe": publish,
    "Receive keyspace notifications": notify,
    "Monitor with Redis tools": monitor,
}

runner.require("command -v prometheus-redis-exporter && command -v curl", "prometheus-redis-exporter or curl")
runner.require("/usr/bin/python3 -c 'import redis' && redis-cli --version", "redis-py or redis-cli")
with runner.page("doc/redis.md", "doc/transactions.md", "doc/queues.md") as page:
    runner.init_quick_cluster(page, "cache", OPTIONS)
    has_lua = subprocess.run("pkg-config --exists luajit", shell=True, check=False).returncode == 0
    for title, part in {block.title: block.part for block in page.blocks if block.language != "text"}.items():
        if has_lua or not part.endswith("#Lua scripts"):
            SECTIONS.get(title, runner.Page.run)(page, title)
        else:
            page.take(title)
runner.require("pkg-config --exists luajit", "LuaJIT")
