#!/usr/bin/python3
"""doc/client-failover.md and redis-cluster.md: the queue of `ringctl init` gets a sentinel port and a cluster port."""

import runner
from forms import FULL
from machines import testlib

ADD_SENTINEL = "Add the sentinel port or master names"
ADD_PORT = "Add the port to an existing cluster"


def protected_mode(page):
    def ping(source, address):
        try:
            with testlib.Connection(page.machines.lab.connect(source, address, 26379)) as client:
                return client.ask(b"PING\r\n")
        except (OSError, EOFError):
            return b""
    page.background("ringcached --profile=redis -u ringcached -t 1 --sentinel-port=26379", on=4)
    testlib.wait_for(lambda: ping(4, "127.0.0.1") == b"+PONG\r\n", "the sentinel port")
    assert ping(1, "10.0.0.4").startswith(b"-DENIED ")


with runner.page("doc/client-failover.md#Add the sentinel port or master names",
                 "doc/redis-cluster.md#Add the port to an existing cluster") as opened:
    runner.init_quick_cluster(opened, "queue")
    if FULL:
        opened.run(ADD_PORT, 0, 1)
    else:  # One rolling restart adds both.
        for number in runner.NODES:
            opened.shell(opened.text(ADD_PORT).replace("systemctl restart ringcached", ""), on=number)
    opened.run(ADD_SENTINEL, 0, 1)
    runner.follow(opened, "client-failover", "Use Sentinel", 0, 1)
    opened.run(ADD_SENTINEL, 1)
    runner.follow(opened, "redis", "Connect a client", 1, 2)
    opened.run(ADD_PORT, 1)
    protected_mode(opened)
