#!/usr/bin/python3
"""doc/membership.md, on the cache of `ringctl init`: the changes work one after another, and lose no item."""

import runner

ITEMS = 500
THREE = {"a": 1, "b": 2, "c": 3}


def grow_and_shrink(page):
    page.run("Add a node")
    runner.assert_members(page, ITEMS, **THREE, d=4)
    page.run("Remove a node")
    assert "done" in page.run("Follow or cancel a change")
    runner.assert_members(page, ITEMS, **THREE)


def set_zones(page):
    page.run("Spread replicas over zones")
    assert "3 zones" in page.shell("ringctl status --check")
    page.machines.assert_filled(ITEMS)


def change_shares(page):
    page.run("Change weights or the replica count")
    assert "a=10.0.0.1:11211*2" in page.shell("ringctl nodes list")
    page.machines.wait_for_stats(1, lambda stats: stats["replicas"] == "2", "two replicas")
    page.machines.assert_filled(ITEMS)


with runner.page("doc/membership.md") as opened:
    runner.init_quick_cluster(opened, "cache")
    opened.machines.log_in()
    opened.machines.fill(ITEMS)
    for task in grow_and_shrink, change_shares, set_zones:
        task(opened)
