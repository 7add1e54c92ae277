#!/usr/bin/python3
"""doc/production.md: each configuration file gives a secure three-node cluster that does its job."""

import concurrent.futures
import re
import signal

import runner
from runner import testlib

SETUP = "Set up a secure cluster"
NODES = (1, 2, 3)


def prepare(page):
    """Installs the files of doc/security.md, but starts no node.

    To save time, the nodes are small, and all clients log in with certificates instead of passwords.
    """
    security = runner.Page(page.machines, "doc/security.md")
    security.run(SETUP, 0, 2)
    page.shell("ringctl --users=users --no-password users add jobs read,write,script\n"
               "ringctl certs clients client:app client:ops client:jobs")
    page.shell(security.text(SETUP, 2).replace("systemctl restart ringcached", "true"))
    page.shell(re.sub(r"(?m)^(user|ringctl) .*\n", "", security.text(SETUP, 3)).replace("certs/a.", "clients/ops."))
    for number in NODES:
        (page.machines.etc(number) / "default" / "ringcached").write_text('OPTIONS="-t 1 -m 64"\n')


def redis(page, node, user, command, port=6379):
    login = f"--cert clients/{user}.pem --key clients/{user}.key" if user else ""
    return page.shell(f"redis-cli -h 10.0.0.{node} -p {port} --tls --cacert certs/ca.pem {login} {command}").strip()


def install(page, title):
    for number in NODES:
        (page.machines.etc(number) / "ringcached.conf").write_text(page.text(title))


def start(page, title, status):
    """Replaces the cluster with a new one. All nodes start at once, because each waits for its peers."""
    machines = page.machines
    for number in list(machines.nodes):
        machines.stop(number)
        for path in (machines.home / f"lib{number}" / "ringcached").iterdir():
            path.unlink()
    install(page, title)
    list(STARTERS.map(machines.start, NODES))
    testlib.wait_for(lambda: status in page.shell("ringctl status || true"), repr(status))
    page.shell("ringctl wait")


def cache(page):
    start(page, "A cache", "3 of 3 voters")
    page.run("A cache", 1)
    assert redis(page, 1, "app", "SET user:1 Ada", 11211) == "OK"
    assert "NOAUTH" in redis(page, 2, None, "GET user:1", 11211)


def sessions(page):
    page.shell(r"sed -i '/^server/s/10[.0-9]*/&:6379/g' ~/.config/ringcache/ringctl.conf")
    start(page, "Sessions", "durability: in effect")
    page.run("Sessions", 1)
    assert redis(page, 1, "app", "SET session:1 Ada") == "OK"
    assert redis(page, 2, "ops", "FLUSHALL") != "OK"
    assert 80000 < int(redis(page, 3, "app", "TTL session:1")) <= 86400


def queue(page):
    """This file differs from that for sessions only in options that a reload applies, which saves a start."""
    install(page, "A job queue")
    for node in page.machines.nodes.values():
        node.send_signal(signal.SIGHUP)
    for line in "changed, 0 waiting for a restart", "pools in effect: none":
        testlib.wait_for(lambda: all(line in page.machines.log(number) for number in NODES), repr(line))
    page.run("A job queue", 1)
    assert redis(page, 1, "jobs", """EVAL "return redis.call('LPUSH', KEYS[1], 'mail')" 1 todo""") == "1"
    assert redis(page, 2, "jobs", "LMOVE todo doing RIGHT LEFT") == "mail"


runner.require("redis-cli --version", "redis-cli")
# A node dies with the thread that started it, so these threads outlive the page.
with concurrent.futures.ThreadPoolExecutor(len(NODES)) as STARTERS, runner.page("doc/production.md") as opened:
    prepare(opened)
    cache(opened)
    sessions(opened)
    queue(opened)
