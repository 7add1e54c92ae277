#!/usr/bin/python3
"""doc/upgrading.md and changes.md: the procedures restart the right nodes and lose no item.

Every "package" here is this build. t/upgrade mixes real releases.
"""

import runner

ITEMS = 2000


def restarted_by(page, title):
    before = dict(page.machines.nodes)
    page.run(title)
    page.shell("ringctl -s 10.0.0.1 wait")
    page.machines.assert_filled(ITEMS)
    return [number for number in before if page.machines.nodes[number] is not before[number]]


runner.require("redis-cli --version", "redis-cli")
with runner.page("doc/upgrading.md", "doc/changes.md") as opened:
    runner.start_cluster(opened)
    runner.remember_connection(opened)
    opened.machines.fill(ITEMS)
    opened.shell("touch ringcached_1.0_amd64.deb")
    assert restarted_by(opened, "Upgrade a cluster") == [1, 2, 3]
    assert opened.shell("redis-cli -h 10.0.0.1 -p 11211 set session alice ex 600") == "OK\n"
    assert restarted_by(opened, "Roll back after using Redis clients") == []
    assert restarted_by(opened, "Upgrade from or roll back to 0.1.0") == [2]
