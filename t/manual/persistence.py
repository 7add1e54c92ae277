#!/usr/bin/python3
"""doc/persistence.md and flash.md: the cache of `ringctl init` keeps its items through a crash, and holds more than its memory.

The short form has one crash of all nodes in place of the rolling restarts."""

import signal
import time
from concurrent.futures import ThreadPoolExecutor

import runner
from forms import FULL
from machines import testlib

GROW = "Grow a standalone server into a cluster"
PACKAGED = "With the packaged service"
MEMORY_FILE = "Use a memory file"
WARM = "Keep it warm across restarts"
NODES = (1, 2, 3)
CLIENT = """
import ssl
from pymemcache.client.base import Client
context = ssl.create_default_context(cafile="ringcache-cluster/app/ca.pem")
context.load_cert_chain("ringcache-cluster/app/app.pem")
cache = Client(("10.0.0.1", 11211), tls_context=context, default_noreply=False)
keys = ["page:%015d" % n for n in range(3000)]
"""
FILL = "for first in range(0, len(keys), 50): cache.set_many({key: key * 600 for key in keys[first:first + 50]})"
READ = "for key in keys[::20]: assert cache.get(key) in (None, key.encode() * 600)"


def grow(page):
    page.shell("printf 'listen 10.0.0.1\\nthreads 1\\ndata-dir /var/lib/ringcached\\n' >/etc/ringcached.conf\n"
               "(umask 077; echo a secret of sixteen bytes >/etc/ringcached.secret); chown ringcached /etc/ringcached.secret\n"
               "systemctl restart ringcached; ringctl -s 10.0.0.1 set greeting hello", on=1)
    page.run(GROW, on=1)
    assert "adopted the items of a standalone server" in page.machines.log(1)


def packaged(page):
    page.shell("systemctl start ringcached; ringctl set greeting hello", on=4)
    page.run(PACKAGED, on=4)
    assert page.shell("systemctl restart ringcached; ringctl get greeting", on=4).strip() == "hello"


def crash_all(page):
    """No node sees another one fail."""
    for number in NODES:
        page.machines.nodes[number].send_signal(signal.SIGSTOP)
    for number in NODES:
        page.machines.stop(number)
    runner.follow(page, "recovery", "Recover from a crash of all nodes")


def memory_file(page):
    page.run(MEMORY_FILE)
    page.shell("ringctl set greeting hello && ringctl shutdown")
    for number in NODES:
        assert page.machines.nodes.pop(number).wait(testlib.PATIENCE) == 0
    with ThreadPoolExecutor(len(NODES)) as pool:
        list(pool.map(page.machines.start, NODES))
    page.shell("ringctl wait")
    assert page.shell("ringctl get greeting").strip() == "hello"


def journal(page):
    for title in "Turn on the journal", "Save a snapshot now", "Monitor the journal", "Acknowledge only synced writes":
        page.run(title)
    page.shell("ringctl config unset sync")
    page.run("Sync single writes with WAITAOF")
    page.run("Turn it on")
    crash_all(page)
    assert page.shell("ringctl get order:7").strip() == "paid"


def flash_hits(page):
    page.python(CLIENT + READ)
    return sum(int(line.split()[2]) for line in page.shell("ringctl stats flash | grep ' hits '").splitlines())


def flash(page):
    page.python(CLIENT + FILL)
    assert flash_hits(page) > 0
    page.run("Check it")
    page.run(WARM, 0, 1)
    if FULL:
        page.python(CLIENT + FILL)
        time.sleep(3)  # The page promises about two seconds.
        crash_all(page)
        assert flash_hits(page) > 0
    page.run(WARM, 1)


def recover(page):
    page.machines.stop(2)
    testlib.wait_for(lambda: "b is down" in page.shell("ringctl status || true"), "the failure of b")
    runner.follow(page, "recovery", "Recover a failed node")
    for number in 2, 3:
        page.machines.stop(number)
    recovery = runner.Page(page.machines, "doc/recovery.md")
    recovery.substitute("users trust", "users trust --yes")
    recovery.run("Recover from a loss of quorum")
    page.shell("! ringctl get order:7")


runner.require("redis-cli --version && /usr/bin/python3 -c 'import pymemcache'", "redis-cli or pymemcache")
with runner.page("doc/persistence.md", "doc/flash.md") as opened:
    opened.substitute("/var/cache/ringcached/flash:40g", "/var/lib/ringcached/flash:64m")  # The machines share /var/cache.
    if FULL:
        packaged(opened)
        runner.init_quick_cluster(opened, "cache", "memory-limit 16\n")
        memory_file(opened)
    else:
        opened.take(PACKAGED)
        opened.cannot_run(MEMORY_FILE, "only in the full form")
        opened.substitute("ssh $host systemctl restart ringcached && ringctl wait || break", "")
        runner.init_quick_cluster(opened, "cache", "memory-limit 16\ndata-dir /var/lib/ringcached\n")
    journal(opened)
    flash(opened)
    opened.run("Write less to the disk")
    opened.run("Leave a pool out of the journal")
    if FULL:
        recover(opened)

if FULL:
    with runner.page("doc/membership.md#Grow a standalone server into a cluster") as opened:
        grow(opened)
