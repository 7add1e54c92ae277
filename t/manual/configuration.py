#!/usr/bin/python3
"""doc/configuration.md: the file is valid; two nodes fail over with etcd, which lists them as the page shows."""

import base64
import json

import runner
from runner import testlib

ETCD = "http://10.0.0.3:2379"
TITLE = "Use etcd as coordinator"


def listing(page):
    """The value of PREFIX/nodes, or None."""
    request = json.dumps({"key": base64.b64encode(b"/ringcache/shop/nodes").decode()})
    reply = json.loads(page.shell(f"curl -s -d '{request}' {ETCD}/v3/kv/range || echo {{}}"))
    return json.loads(base64.b64decode(reply["kvs"][0]["value"])) if "kvs" in reply else None


def wait_for_states(page, *states):
    def is_so():
        found = listing(page)
        return found and tuple(node["state"] for node in found["nodes"]) == states
    testlib.wait_for(is_so, f"the states {states} in etcd")


runner.require("command -v etcd", "etcd")
with runner.page("doc/configuration.md") as page:
    assert "is valid" in page.run("The configuration file")
    page.background(f"etcd --data-dir etcd --listen-client-urls {ETCD} --advertise-client-urls {ETCD}"
                    " --unsafe-no-fsync --logger zap --log-level error", on=3)
    for number in (1, 2):
        page.shell("umask 077; echo a secret of sixteen bytes >/etc/ringcached.secret", on=number)
    page.start(TITLE, on=1)
    page.background(page.text(TITLE).replace("-l 10.0.0.1", "-l 10.0.0.2"), on=2)
    wait_for_states(page, "owns", "owns")
    shown, real = json.loads(page.text("Discover nodes in etcd")), listing(page)
    assert shown["cluster"] | {"epoch": 0} == real["cluster"] | {"epoch": 0}, real
    assert shown["nodes"][0] == real["nodes"][0], real
    page.shell("ringctl -s 10.0.0.1 wait")
    page.machines.others[-1].kill()
    wait_for_states(page, "owns", "lost")
