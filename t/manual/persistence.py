#!/usr/bin/python3
"""doc/persistence.md and flash.md: one server and the cache of `ringctl init` keep their items through a crash, and hold more than their memory.

In the short form, the cluster has one crash of all nodes in place of the rolling restarts."""

import signal
import time
from concurrent.futures import ThreadPoolExecutor

import runner
from forms import FULL, sized
from runner import NODES, testlib

GROW = "Grow a standalone server into a cluster"
CARRY = "Carry the items over"
JOURNAL = "Turn on the journal"
KEYS = "Write less to the disk"
FLASH = "Turn it on"
MEMORY_FILE = "Use a memory file"
WARM = "Keep it warm across restarts"
CLIENT = """
import ssl
from pymemcache.client.base import Client
context = ssl.create_default_context(cafile="ringcache-cluster/app/ca.pem")
context.load_cert_chain("ringcache-cluster/app/app.pem")
cache = Client(("10.0.0.1", 11211), tls_context=context, default_noreply=False)
"""
LOCAL_CLIENT = """
from pymemcache.client.base import Client
cache = Client(("127.0.0.1", 11211), default_noreply=False)
"""
PAGES = 'keys = ["page:%015d" % n for n in range(3000)]\n'
FILL = PAGES + "for first in range(0, len(keys), 50): cache.set_many({key: key * 600 for key in keys[first:first + 50]})"
READ = PAGES + "for key in keys[::20]: assert cache.get(key) in (None, key.encode() * 600)"


def grow(page):
    page.shell("printf 'listen 10.0.0.1\\nthreads 1\\ndata-dir /var/lib/ringcached\\n' >/etc/ringcached.conf\n"
               "(umask 077; echo a secret of sixteen bytes >/etc/ringcached.secret); chown ringcached /etc/ringcached.secret\n"
               "systemctl restart ringcached; ringctl -s 10.0.0.1 set greeting hello", on=1)
    page.run(GROW, on=1)
    assert "adopted the items of a standalone server" in page.machines.log(1)


def greeting(page):
    return page.shell("ringctl get greeting").strip()


def crash(page):
    page.machines.stop(1)
    page.machines.start(1)


def server_journal(page):
    page.shell("ringctl set greeting hello")
    page.run(MEMORY_FILE)
    assert greeting(page) == "hello"
    page.run(CARRY)
    page.run(JOURNAL)
    for title in "Save a snapshot now", "Monitor the journal", "Acknowledge only synced writes":
        page.run(title)
    page.shell("ringctl config unset sync")
    assert page.run("Sync single writes with WAITAOF").split() == ["OK", "1", "0"]
    crash(page)
    assert greeting(page) == "hello" and page.shell("ringctl get order:7").strip() == "paid"


def server_flash(page):
    page.run(FLASH)
    page.run(WARM, 0, 1)
    page.python(LOCAL_CLIENT + FILL)
    assert flash_hits(page, LOCAL_CLIENT) > 0
    page.run("Check it")
    page.run(KEYS)
    assert int(page.run(WARM, 1).split()[1]) > 0
    page.run("Leave a pool out of the journal")


def crash_all(page):
    """No node sees another one fail."""
    for number in NODES:
        page.machines.nodes[number].send_signal(signal.SIGSTOP)
    for number in NODES:
        page.machines.stop(number)
    runner.follow(page, "recovery", "Recover from a crash of all nodes")


def memory_file(page):
    page.roll(MEMORY_FILE)
    page.shell("ringctl set greeting hello && ringctl shutdown")
    for number in NODES:
        assert page.machines.nodes.pop(number).wait(testlib.PATIENCE) == 0
    with ThreadPoolExecutor(len(NODES)) as pool:
        list(pool.map(page.machines.start, NODES))
    page.shell("ringctl wait")
    assert greeting(page) == "hello"


def journal(page):
    page.run(JOURNAL, 1)
    for title in "Save a snapshot now", "Monitor the journal", "Acknowledge only synced writes":
        page.run(title)
    page.shell("ringctl config unset sync")
    page.substitute("WAITAOF 1 0", "WAITAOF 1 1")
    page.run("Sync single writes with WAITAOF")
    if FULL:
        page.roll(FLASH)
    else:
        for number in NODES:
            page.shell(page.text(FLASH).replace("systemctl restart ringcached", ""), on=number)
    crash_all(page)
    assert page.shell("ringctl get order:7").strip() == "paid"


def flash_hits(page, client=CLIENT):
    page.python(client + READ)
    return sum(int(line.split()[-1]) for line in page.shell("ringctl stats flash | grep -w hits").splitlines())


def flash(page):
    page.python(CLIENT + FILL)
    assert flash_hits(page) > 0
    page.run("Check it")
    if FULL:
        page.roll(WARM)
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
    recovery = runner.borrow(page, "recovery")
    recovery.substitute("users trust", "users trust --yes")
    recovery.run("Recover from a loss of quorum")
    page.shell("! ringctl get order:7")


runner.require("redis-cli --version && /usr/bin/python3 -c 'import pymemcache'", "redis-cli or pymemcache")
with runner.page("doc/persistence.md", "doc/flash.md") as opened:
    opened.substitute("/var/cache/ringcached/flash:40g", "/var/lib/ringcached/flash:64m")  # The machines share /var/cache.
    with runner.one_server(opened, "memory-limit 16\n") as server:
        server_journal(server)
        server_flash(server)
    runner.init_quick_cluster(opened, "cache", "memory-limit 16\n" + sized("data-dir /var/lib/ringcached\n", ""))
    cluster = runner.on_cluster(opened)
    if FULL:
        memory_file(cluster)
        cluster.roll(JOURNAL)
    journal(cluster)
    flash(cluster)
    cluster.run("Leave a pool out of the journal")
    if FULL:
        recover(cluster)

if FULL:
    with runner.page("doc/membership.md#Grow a standalone server into a cluster") as opened:
        grow(opened)
