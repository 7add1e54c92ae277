#!/usr/bin/python3
"""doc/production.md: each configuration file starts a secure three-node cluster that does its job."""

import concurrent.futures

import runner
from runner import testlib

SETUP = "Set up a secure cluster"
NODES = (1, 2, 3)
REDIS = "REDISCLI_AUTH=$(cat app.password) redis-cli -p 11211 --tls --cacert certs/ca.pem --user app -h "


def prepare(page):
    """Installs the files of doc/security.md, but starts no node. Returns its ringctl settings."""
    security = runner.Page(page.machines, "doc/security.md")
    security.run(SETUP, 0, 2)
    page.shell("ringctl --users=users users add jobs read,write,script < app.password")
    page.shell(security.text(SETUP, 2).replace("systemctl restart ringcached", "true"))
    return security.text(SETUP, 3)


def start(page, title):
    """Replaces the cluster with a new one. All nodes start at once, because each waits for its peers."""
    machines = page.machines
    for number in list(machines.nodes):
        machines.stop(number)
    for number in NODES:
        (machines.etc(number) / "ringcached.conf").write_text(page.text(title))
        state = machines.home / f"lib{number}" / "ringcached"
        for path in state.iterdir():
            path.unlink()
    list(STARTERS.map(machines.start, NODES))


def wait_for(page, command, text):
    testlib.wait_for(lambda: text in page.shell(command + " || true"), f"{text!r} from {command}")


def cache(page, remember):
    start(page, "A cache")
    page.shell(remember)
    wait_for(page, "ringctl status", "3 of 3 voters")
    wait_for(page, "ringctl status --check && echo is healthy", "is healthy")
    page.run("A cache", 1)
    assert page.shell(REDIS + "10.0.0.1 SET user:1 Ada; " + REDIS + "10.0.0.2 GET user:1").split() == ["OK", "Ada"]
    assert "NOAUTH" in page.shell("redis-cli -p 11211 --tls --cacert certs/ca.pem -h 10.0.0.3 GET user:1")


def start_durable(page, title):
    start(page, title)
    wait_for(page, "ringctl status", "durability: in effect")
    page.shell("ringctl wait")


def sessions(page):
    start_durable(page, "Sessions")
    page.run("Sessions", 1)
    stored, ttl = page.shell(REDIS + "10.0.0.1 SET session:1 Ada; " + REDIS + "10.0.0.2 TTL session:1").split()
    assert stored == "OK" and 80000 < int(ttl) <= 86400, (stored, ttl)
    page.shell("! ringctl flush-prefix session:")
    assert page.shell("ringctl get session:1").strip() == "Ada"


def queue(page):
    start_durable(page, "A job queue")
    page.run("A job queue", 1)
    jobs = REDIS.replace("--user app", "--user jobs -n 1")
    assert page.shell(jobs + """10.0.0.1 EVAL "return redis.call('LPUSH', KEYS[1], 'mail')" 1 todo""").strip() == "1"
    assert page.shell(jobs + "10.0.0.2 LMOVE todo doing RIGHT LEFT; " + jobs + "10.0.0.3 TTL doing").split() == ["mail", "-1"]


runner.require("redis-cli --version", "redis-cli")
# A node dies with the thread that started it, so these threads outlive the page.
with concurrent.futures.ThreadPoolExecutor(len(NODES)) as STARTERS, runner.page("doc/production.md") as opened:
    cache(opened, prepare(opened))
    sessions(opened)
    queue(opened)
