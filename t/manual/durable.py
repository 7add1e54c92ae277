#!/usr/bin/python3
"""doc/durable.md: the packaged server turns durable, keeps a write through kill -9, and turns into a cache again.

In the full form, a running cluster turns durable, and its users become cluster state."""

import runner
from forms import FULL
from runner import testlib

ONE = "One server"
SOME = "Confirm only some writes"
USERS = "Make the users cluster state"


def one_server(page):
    page.run(ONE)
    page.shell("ringctl set order:6 paid")
    page.machines.stop(1)
    assert page.shell("systemctl start ringcached; ringctl get order:6").strip() == "paid"
    page.run(SOME, 0, 1)
    page.shell("systemctl restart ringcached")
    assert page.run(SOME, 1).split() == ["OK", "1", "0"]
    page.run("Turn it off")
    assert "durability: in effect" not in page.shell("ringctl status")
    assert page.shell("ringctl get order:7").strip() == "paid"


def convert_a_cluster(page):
    page.shell("echo secret | ringctl --users=users users add ops all; (umask 077; echo ops:secret >ops.login)\n"
               "for n in 1 2 3; do scp users 10.0.0.$n:/etc/users; ssh 10.0.0.$n chown ringcached /etc/users; done")
    cluster = runner.Page(page.machines, runner.PLAIN)
    cluster.substitute("memory-limit 4096", "threads 1\nusers /etc/users")
    cluster.substitute("ringctl -s 10.0.0.1", "ringctl -F /dev/null --user=ops.login -s 10.0.0.1")
    cluster.run("Start a cluster")
    cluster.run("Remember the connection")
    page.shell("echo 'user ~/ops.login' >>~/.config/ringcache/ringctl.conf; ringctl set order:8 paid")
    page.run(USERS, 0, 1)
    testlib.wait_for(lambda: page.shell("ringctl stats users").count("users_mode cluster") == 3, "cluster users")
    page.run(USERS, 1)
    page.roll(ONE)
    page.run(ONE, 1)
    assert page.shell("ringctl get order:8").strip() == "paid"
    page.shell("! ringctl -F /dev/null -s 10.0.0.1 get order:8")


runner.require("redis-cli --version", "redis-cli")
with runner.page("doc/durable.md", "doc/users.md#Make the users cluster state") as page:
    with runner.one_server(page) as server:
        one_server(server)
    page.run("Two nodes")
    page.shell("grep -x witness ringcache-cluster/c/ringcached.conf")
    if FULL:
        convert_a_cluster(page)
    else:
        page.cannot_run(USERS, "only in the full form")
