#!/usr/bin/python3
"""The tasks of a cluster without `ringctl init`, such as rollbacks to releases that lack its options. They lose no item."""

import runner

ITEMS = 500
THREE = {"a": 1, "b": 2, "c": 3}
ADD = "Add a node without init"
REPLACE = "Replace a failed node without init"


def check(page, **members):
    runner.assert_members(page, ITEMS, **members)


def start(page):
    page.run("Start a cluster")
    page.machines.wait_for_voters(**THREE)
    page.machines.fill(ITEMS)
    check(page, **THREE)
    assert "3 of 3 nodes compared: 0 settings differ" in page.run("Remember the connection")


def rotate_secret(page):
    """The old secret is refused. The later tasks show that new links work."""
    page.shell("cp -p ringcached.secret old.secret")
    page.run("Rotate the secret without init")
    assert runner.follow(page, "cluster", "Rotate the secret", 1, 2).count(" new") >= 3
    runner.follow(page, "cluster", "Rotate the secret", 2)
    page.shell("! ringctl -S old.secret nodes remove b")


def restarted_by(page, title):
    before = dict(page.machines.nodes)
    page.run(title)
    check(page, **THREE)
    return [number for number in before if page.machines.nodes[number] is not before[number]]


def roll_back(page):
    assert page.shell("redis-cli -h 10.0.0.1 -p 11211 set session alice ex 600") == "OK\n"
    assert restarted_by(page, "Roll back after using Redis clients") == []
    page.shell("touch ringcached_1.0_amd64.deb")
    assert restarted_by(page, "Upgrade from or roll back to 0.1.0") == [2]


def recover(page):
    page.machines.stop(2)
    page.machines.wait_for_drained("b")
    assert "down" in page.run("Recover a failed node")
    page.machines.wait_for_drained()
    check(page, **THREE)


def replace(page):
    """Node b fails and is replaced by d. Later its machine comes back."""
    page.machines.stop(2)
    page.run(ADD)
    page.run(REPLACE, 0, 1)
    check(page, a=1, c=3, d=4)
    page.machines.start(2)
    check(page, a=1, c=3, d=4)
    page.run(REPLACE, 1)
    check(page, **THREE, d=4)


def lose_quorum(page):
    for number in (2, 3, 4):
        page.machines.stop(number)
    page.run("Recover from a loss of quorum", 0, 1)
    page.take("Recover from a loss of quorum", 1)  # persistence.py runs the step for cluster users.
    assert page.shell("ringctl -s 10.0.0.1 set k v; ringctl -s 10.0.0.1 get k").split() == ["STORED", "v"]


runner.require("redis-cli --version", "redis-cli")
with runner.page("doc/cluster.md#Run a cluster without init", "doc/membership.md#Add a node without init",
                 "doc/upgrading.md#Roll back after using Redis clients", "doc/older-releases.md", "doc/recovery.md") as opened:
    opened.cannot_run("Recover from a crash of all nodes", "t/replicate/journals.py restarts clusters", 0, 1)
    for task in start, rotate_secret, roll_back, recover, replace, lose_quorum:
        task(opened)
