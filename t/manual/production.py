#!/usr/bin/python3
"""doc/production.md and client-failover.md: the durable clusters of `ringctl init` do their job.

The procedures of other pages must work on these clusters too. The full form runs the slow ones.
"""

import re
import signal

import runner
from forms import FULL
from runner import follow, testlib

CA = "ringcache-cluster/app/ca.pem"
CLIENTS = "ringcache-cluster/admin/clients"
NODES = (1, 2, 3)


def redis(page, node, user, command, port=6379):
    """A certificate logs in faster than a password."""
    login = f"--cert {CLIENTS}/{user}.pem --key {CLIENTS}/{user}.key"
    return page.shell(f"redis-cli -h 10.0.0.{node} -p {port} --tls --cacert {CA} {login} {command}").strip()


def assert_installed(page, title):
    installed = (page.machines.etc(1) / "ringcached.conf").read_text().splitlines()
    for line in page.text(title).splitlines():
        assert line in installed, line


def write_behind(page):
    """The default TTL must not reach the stream."""
    client = page.text("Connect the application")
    recipe = runner.Page(page.machines, "doc/recipes.md").text("Write-behind with a stream")
    page.python(client + recipe[recipe.index("def "):] + "save_user(1, 'Ada')\nassert store.ttl('{users}:writes') == -1")


def operate(page):
    follow(page, "users", "Rotate a password")
    follow(page, "users", "Use the ACL commands")
    follow(page, "cluster", "Rolling restart")
    follow(page, "cluster", "Restart all nodes")
    follow(page, "cluster", "Drain a node")
    follow(page, "cluster", "Rotate the secret")
    follow(page, "membership", "Spread replicas over zones")
    follow(page, "membership", "Add a node")
    page.shell("ringctl wait")
    assert re.search(r"(?m)^d +up +spare +\S+ +0 +0 ", page.shell("ringctl status")), "the fourth node is no spare"
    before = len(page.machines.log(2))
    page.shell("ssh 10.0.0.2 systemctl restart ringcached; ringctl wait")
    assert "warning: --peers" not in page.machines.log(2)[before:]
    follow(page, "membership", "Remove a node")
    follow(page, "monitoring", "Check health")
    for title in "REST API", "Store, read and delete an item", "Write only if nothing has changed":
        follow(page, "protocol", title)
    follow(page, "troubleshooting", "Explain a low hit ratio")
    follow(page, "troubleshooting", "Explain high latency", 0, 1)
    assert redis(page, 2, "app", "LRANGE doing 0 -1") == "mail"


def outgrow(page):
    page.shell("ringctl users add --no-password later read")
    follow(page, "redis-profile", "Outgrow one primary")
    assert "later" in page.shell("ringctl users list")
    assert len({page.shell(f"ringctl ring {key} | grep ^primary") for key in range(10)}) > 1
    assert redis(page, 2, "app", "LRANGE doing 0 -1") == "mail"


def sessions(page):
    runner.init_cluster(runner.Page(page.machines, "doc/security.md"), "sessions")
    page.shell(f"ringctl certs {CLIENTS} client:app client:ops")
    assert_installed(page, "A cache")
    assert_installed(page, "Sessions")
    page.run("Sessions", 1)
    assert redis(page, 1, "app", "SET session:1 Ada") == "OK"
    assert redis(page, 2, "ops", "FLUSHALL") != "OK"
    assert 80000 < int(redis(page, 3, "app", "TTL session:1")) <= 86400
    write_behind(page)


def queue(page):
    """This file differs from that for sessions only in options that a reload applies, which saves a start."""
    page.shell("sed -i '/^pool /d' etc[123]/ringcached.conf")
    assert_installed(page, "A job queue")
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
        page.shell(f"curl -fsS --cacert {CA} https://10.0.0.{node}:{check_port}{path}")
        assert redis(page, node, "app", "PING", port) == "PONG"
    page.run("Use a load balancer", 1)
    assert redis(page, 1, "app", "EXISTS probe") == "0"


runner.require("redis-cli --version && /usr/bin/python3 -c 'import redis'", "redis-cli or redis-py")
with runner.page("doc/production.md", "doc/client-failover.md") as opened:
    sessions(opened)
    queue(opened)
    load_balancer(opened)
    if FULL:
        operate(opened)
        outgrow(opened)
