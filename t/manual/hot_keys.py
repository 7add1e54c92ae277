#!/usr/bin/python3
"""doc/hot-keys.md: the option takes effect, ringctl shows where a key is cached, and a sidecar serves the secure cluster."""

import json

import runner
import testlib
from forms import FULL

LOAD = """
import ssl, time
from pymemcache.client.base import Client
context = ssl.create_default_context(cafile="ringcache-cluster/app/ca.pem")
context.load_cert_chain("ringcache-cluster/app/app.pem")
clients = [Client((f"10.0.0.{n}", 11211), tls_context=context) for n in (1, 2, 3)]
for _ in range(6000):
    for client in clients:
        client.get_many(["config"] * 200)
    time.sleep(0.02)
"""


def sidecar(page):
    title = "Start a sidecar"
    page.run(title, 0, 1)
    page.start(title, 1)
    page.shell("for _ in $(seq 600); do curl -fs http://127.0.0.1:9150/readyz && break; sleep 0.1; done")
    page.run(title, 2)
    assert page.shell("ringctl get greeting").strip() == "hello"
    page.run("Monitor sidecars")


def cached_twice(page):
    shown = json.loads(page.shell("ringctl -s 10.0.0.1 --json hotkeys"))
    names = {holder["name"] for holder in shown["near_caches"]["holders"] if holder["hits"] > 0 and holder["keys"] == 1}
    return len(names) == 2 and [set(key.get("cached_on", ())) for key in shown["keys"]] == [names] and shown["near_caches"]


runner.require("/usr/bin/python3 -c 'import pymemcache'", "pymemcache")
runner.require("redis-cli --version", "redis-cli")
with runner.page("doc/hot-keys.md") as opened:
    with runner.one_server(opened) as server:
        server.run("Cache in a Redis client")
    runner.init_quick_cluster(opened, "cache", "" if FULL else "hot-keys\n")
    if FULL:
        opened.run("Cache hot keys on every node")
        runner.follow(opened, "cluster", "Rolling restart")
    else:
        opened.cannot_run("Cache hot keys on every node", "only the full form has the rolling restart")
    opened.shell("ringctl -s 10.0.0.1 set config old")
    (opened.machines.home / "load.py").write_text(LOAD)
    opened.background("/usr/bin/python3 load.py")
    assert testlib.wait_for(lambda: cached_twice(opened), "two cached copies")["write_waits"] == 0
    opened.shell("ringctl -s 10.0.0.1 set config new")
    assert [opened.shell(f"ringctl -s 10.0.0.{n} get config").strip() for n in (1, 2, 3)] == ["new"] * 3
    assert testlib.wait_for(lambda: cached_twice(opened), "new cached copies")["write_waits"] == 1
    opened.run("See what is cached")
    opened.machines.others[-1].kill()
    runner.on_cluster(opened).run("Cache in a Redis client")
    sidecar(opened)
