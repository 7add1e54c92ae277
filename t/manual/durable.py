#!/usr/bin/python3
"""doc/durable.md: the packaged server turns durable, and keeps a write through kill -9.

In the full form, a running cluster turns durable, and its users become cluster state."""

import runner
from forms import FULL
from runner import testlib

EXISTING = "An existing cluster"
USERS = "Make the users cluster state"


def convert_a_cluster(page):
    page.machines.stop(1)
    page.shell("find /var/lib/ringcached -mindepth 1 -delete", on=1)
    page.shell("echo secret | ringctl --users=users users add ops all; (umask 077; echo ops:secret >ops.login)\n"
               "for n in 1 2 3; do scp users 10.0.0.$n:/etc/users; ssh 10.0.0.$n chown ringcached /etc/users; done")
    cluster = runner.Page(page.machines, runner.PLAIN)
    cluster.substitute("memory-limit 4096", "threads 1\nusers /etc/users")
    cluster.substitute("ringctl -s 10.0.0.1", "ringctl -F /dev/null --user=ops.login -s 10.0.0.1")
    cluster.run("Start a cluster", 0, 2)
    cluster.run("Remember the connection")
    page.shell("echo 'user ~/ops.login' >>~/.config/ringcache/ringctl.conf; ringctl set order:8 paid")
    page.run(USERS, 0, 1)
    testlib.wait_for(lambda: page.shell("ringctl stats users").count("users_mode cluster") == 3, "cluster users")
    page.run(USERS, 1)
    page.run(EXISTING)
    assert page.shell("ringctl get order:8").strip() == "paid"
    page.shell("! ringctl -F /dev/null -s 10.0.0.1 get order:8")


runner.require("redis-cli --version", "redis-cli")
with runner.page("doc/durable.md", "doc/users.md#Make the users cluster state") as page:
    page.run("One server", on=1)
    page.shell("ringctl set order:7 paid", on=1)
    page.machines.stop(1)
    assert page.shell("systemctl start ringcached; ringctl get order:7", on=1).strip() == "paid"
    page.run("Two nodes")
    page.shell("grep -x witness ringcache-cluster/c/ringcached.conf")
    if FULL:
        convert_a_cluster(page)
    else:
        for title in USERS, EXISTING:
            page.cannot_run(title, "only in the full form")
