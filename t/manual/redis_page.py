#!/usr/bin/python3
"""doc/redis.md, transactions.md and pubsub.md: all examples run in order on a three-node cluster.

The name of this file must not hide the module redis.
"""

import contextlib
import re

import runner
from machines import DESK, testlib

PEERS = "a=127.0.0.1:11211,b=127.0.0.1:11212,c=127.0.0.1:11213"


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
    page.background(f"{command.strip()} >{output.name}")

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
        page.shell("redis-cli -p 11212 SET session:7 data PX 100")  # Saves waiting for 30 s.


def monitor(page, title):
    page.start(title)
    wait_for_port(page, DESK, 9121)
    page.shell("curl -sS http://127.0.0.1:9121/metrics | grep -x 'redis_up 1'")


def log_in(page, title):
    page.run(title, 0, 1)
    page.shell("ringctl certs certs a=10.0.0.3,cache\n"
               "cp certs/ca.pem .\n"
               "ringctl --users=users users add app read,write <<<PASSWORD")
    page.background("ringcached -u root -t 1 --users=users -Z -o ssl_chain_cert=certs/a.pem,ssl_key=certs/a.key", on=3)
    wait_for_port(page, 3, 11211)
    page.run(title, 1)


# Sections that need more than running their blocks in order.
SECTIONS = {
    "Restrict a port to one protocol": lambda page, title: start_server(page, title, 2),
    "Publish and subscribe": publish,
    "Receive keyspace notifications": notify,
    "Monitor with Redis tools": monitor,
    "Require a password or TLS": log_in,
}

runner.require("command -v prometheus-redis-exporter && command -v curl", "prometheus-redis-exporter or curl")
runner.require("/usr/bin/python3 -c 'import pymemcache, redis' && redis-cli --version", "pymemcache, redis-py or redis-cli")
with runner.page("doc/redis.md", "doc/transactions.md", "doc/pubsub.md") as page:
    (page.machines.etc(DESK) / "hosts").write_text("127.0.0.1 localhost cache1\n10.0.0.3 cache\n")
    page.shell("head -c 32 /dev/urandom | base64 >secret && chmod 600 secret")
    # The examples retry nothing, so a pause of a node must not cause a failover or a stale read.
    for name, port in zip("abc", range(11211, 11214)):
        page.background(f"ringcached -u root -l 127.0.0.1 -p {port} -t 2 --node={name} --peers={PEERS} --secret=secret "
                        "--failover=off --peer-timeout=60000 --sync-replicas=1")
    page.shell("ringctl wait")
    for title in dict.fromkeys(block.title for block in page.blocks if block.language != "text"):
        SECTIONS.get(title, runner.Page.run)(page, title)
