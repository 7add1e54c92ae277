#!/usr/bin/python3
"""doc/production.md and client-failover.md: each configuration file gives a secure three-node cluster that does its job.

The procedures of other pages must work on these clusters too. The full form runs the slow ones.
"""

import concurrent.futures
import re
import signal
import time

import runner
from forms import FULL
from runner import testlib

SETUP = "Set up a secure cluster"
COLLECT = "Collect the journals of a cluster"
NODES = (1, 2, 3)


def remember_connection(page, security):
    """To save time, ringctl logs in with a certificate instead of a password."""
    page.shell(re.sub(r"(?m)^(user|ringctl) .*\n", "", security.text(SETUP, 4)).replace("certs/a.", "clients/ops."))


def file_for(page, title):
    """The durable files add lines to that for a cache."""
    return page.text("A cache") + ("" if title == "A cache" else "\n" + page.text(title))


def prepare(page, security):
    """Installs the files of doc/security.md, but starts no node. To save time, the nodes are small."""
    security.run(SETUP, 0, 2)
    assert page.shell("cat ringcached.conf") == page.text("A cache")
    page.shell("ringctl certs clients client:app client:ops")
    page.shell(security.text(SETUP, 3).replace("systemctl restart ringcached", "true"))
    remember_connection(page, security)
    for number in NODES:
        (page.machines.etc(number) / "default" / "ringcached").write_text('OPTIONS="-t 1 -m 64"\n')


def prepare_for_redis(page, security):
    security.run(SETUP, 2, 3)
    assert page.shell("cat ringcached.conf") == file_for(page, "A job queue")
    page.shell("for host in 10.0.0.1 10.0.0.2 10.0.0.3; do scp -p users $host:/etc/ringcache/; done")
    remember_connection(page, security)


def redis(page, node, user, command, port=6379):
    login = f"--cert clients/{user}.pem --key clients/{user}.key" if user else ""
    return page.shell(f"redis-cli -h 10.0.0.{node} -p {port} --tls --cacert certs/ca.pem {login} {command}").strip()


def install(page, title):
    for number in NODES:
        (page.machines.etc(number) / "ringcached.conf").write_text(file_for(page, title))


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
    if FULL:
        warm(page)


def follow(page, name, title, first=0, last=None):
    return runner.Page(page.machines, f"doc/{name}.md").run(title, first, last)


def warm(page):
    title = "Switch with --warm-from"
    for port in 11211, 11212:
        page.background(f"memcached -u root -t 1 -p {port}", on=5)
        testlib.wait_for(lambda: "STORED" in page.shell(f"ringctl -F /dev/null -s 10.0.0.5:{port} set user:42 Grace || true"), "memcached")
    lines = runner.Page(page.machines, "doc/migration.md").text(title)
    for number in NODES:
        (page.machines.etc(number) / "ringcached.conf").write_text(page.text("A cache") + lines + "warm-timeout 60000\n")
    follow(page, "cluster", "Rolling restart")
    follow(page, "migration", title, 1)


def write_behind(page):
    """The default TTL must not reach the stream."""
    client = page.text("Connect the application")
    recipe = runner.Page(page.machines, "doc/recipes.md").text("Write-behind with a stream")
    page.python(client + recipe[recipe.index("def "):] + "save_user(1, 'Ada')\nassert store.ttl('{users}:writes') == -1")


def return_to_a_backup(page):
    page.shell("ringctl backup cache.rcb && ringctl set doing wrong")
    backup = runner.Page(page.machines, "doc/backup.md")
    backup.substitute("--replace", "--replace --yes")
    backup.run("Return to a backup")
    assert redis(page, 2, "ops", "FLUSHALL") != "OK"
    assert redis(page, 3, "app", "LRANGE doing 0 -1") == "mail"


def go_back_to_a_time(page):
    second = int(time.time())
    testlib.wait_for(lambda: time.time() > second + 1.1, "the next second")
    page.shell("ringctl set doing wrong")
    page.run(COLLECT)
    page.shell(f"ringctl restore --until {second} --replace --yes journals/* && ringctl verify cache.rcb")


def operate(page):
    follow(page, "cluster", "Rolling restart")
    follow(page, "cluster", "Restart all nodes")
    follow(page, "cluster", "Drain a node")
    follow(page, "cluster", "Rotate the secret")
    follow(page, "membership", "Spread replicas over zones")
    follow(page, "membership", "Add a node")
    assert re.search(r"(?m)^d +up( +\d+){3} +0 +0 ", page.shell("ringctl status")), "the fourth node is no spare"
    before = len(page.machines.log(2))
    page.shell("ssh 10.0.0.2 systemctl restart ringcached; ringctl wait")
    assert "warning: --peers" not in page.machines.log(2)[before:]
    follow(page, "membership", "Remove a node")
    follow(page, "monitoring", "Check health")
    follow(page, "troubleshooting", "Explain a low hit ratio")
    follow(page, "troubleshooting", "Explain high latency")
    assert redis(page, 2, "app", "LRANGE doing 0 -1") == "mail"


def sessions(page):
    start(page, "Sessions", "durability: in effect")
    page.run("Sessions", 1)
    assert redis(page, 1, "app", "SET session:1 Ada") == "OK"
    assert redis(page, 2, "ops", "FLUSHALL") != "OK"
    assert 80000 < int(redis(page, 3, "app", "TTL session:1")) <= 86400
    write_behind(page)


def queue(page):
    """This file differs from that for sessions only in options that a reload applies, which saves a start."""
    install(page, "A job queue")
    for node in page.machines.nodes.values():
        node.send_signal(signal.SIGHUP)
    for line in "changed, 0 waiting for a restart", "pools in effect: none":
        testlib.wait_for(lambda: all(line in page.machines.log(number) for number in NODES), repr(line))
    page.run("A job queue", 1)
    assert redis(page, 1, "app", """EVAL "return redis.call('LPUSH', KEYS[1], 'mail')" 1 todo""") == "1"
    assert redis(page, 2, "app", "LMOVE todo doing RIGHT LEFT") == "mail"
    assert redis(page, 3, "app", "KEYS 'do*'") == "doing"


def load_balancer(page):
    """Makes the checks that HAProxy's configuration specifies, and connects to its servers."""
    text = page.text("Use a load balancer")
    path, check_port = re.search(r"(?s)httpchk GET (\S+).* check port (\d+) check-ssl", text).groups()
    servers = re.findall(r"(?m)^ +server \w+ 10\.0\.0\.(\d):(\d+)$", text)
    assert len(servers) == len(NODES)
    for node, port in servers:
        page.shell(f"curl -fsS --cacert certs/ca.pem https://10.0.0.{node}:{check_port}{path}")
        assert redis(page, node, "app", "PING", port) == "PONG"
    page.run("Use a load balancer", 1)
    assert redis(page, 1, "app", "EXISTS probe") == "0"


runner.require("redis-cli --version && /usr/bin/python3 -c 'import redis'", "redis-cli or redis-py")
if FULL:
    runner.require("command -v memcached", "memcached")
# A node dies with the thread that started it, so these threads outlive the page.
with concurrent.futures.ThreadPoolExecutor(len(NODES)) as STARTERS, \
        runner.page("doc/production.md", "doc/client-failover.md", "doc/backup.md#Collect the journals of a cluster") as opened:
    setup = runner.Page(opened.machines, "doc/security.md")
    opened.cannot_run("Run a container", "it changes the system; t/package builds the image")
    prepare(opened, setup)
    cache(opened)
    prepare_for_redis(opened, setup)
    sessions(opened)
    queue(opened)
    setup.run(SETUP, 5, 6)
    load_balancer(opened)
    setup.run(SETUP, 4, 5)  # Changes need a node's certificate.
    return_to_a_backup(opened)
    if FULL:
        go_back_to_a_time(opened)
        operate(opened)
    else:
        opened.cannot_run(COLLECT, "only in the full form")
