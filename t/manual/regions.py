#!/usr/bin/python3
"""doc/regions.md, with two standalone servers. The messages that it quotes are the server's."""

import json
import re

import runner
from runner import testlib

SETUP = "Share deletes for cache-aside"


def settle(page):
    def is_streaming(region):
        pools = json.loads(page.shell(region + " regions --json"))["pools"]
        return all(source["state"] == "streaming" and not source["copying"] for pool in pools for source in pool["sources"])
    testlib.wait_for(lambda: is_streaming("east") and is_streaming("west"), "sources that stream")


def compare_eventually(page, title, index):
    """The page allows a change one second, which a busy machine can exceed. So its last command is repeated instead."""
    *first, (last, shown) = runner.PROMPT.findall(page.text(title, index))
    for command, output in first:
        assert runner.matches(output, page.shell(command))
    testlib.wait_for(lambda: runner.matches(shown, page.shell(last.removeprefix("sleep 1; ").strip() + " || true")), shown)


def check_messages():
    code = "".join(path.read_text(encoding="utf-8") for path in (runner.TOP / "server/region").rglob("*.c"))
    table = (runner.TOP / "doc/regions.md").read_text(encoding="utf-8").split("## Messages")[1].split("\n## ")[0]
    quotes = [quote for cell in re.findall(r"(?m)^\| (`.*?) \|", table) for quote in re.findall("`(.*?)`", cell)]
    assert len(quotes) > 20
    assert not [quote for quote in quotes if re.sub(r"\w+=$", "%s=", quote) not in code]


check_messages()
with runner.page("doc/regions.md") as opened:
    opened.run(SETUP, 0, 2)
    settle(opened)
    opened.run(SETUP, 2, 3)
    compare_eventually(opened, SETUP, 3)
    assert "permission denied" in opened.shell("! ringctl -s 10.0.0.1 --ca=east/ca.pem --user=east/follower.login set page:1 x")

    opened.shell("east set sess:1 earlier")
    opened.run("Share sessions", 0, 1)
    settle(opened)
    testlib.wait_for(lambda: opened.shell("west get sess:1 || true").strip() == "earlier", "a session from before the pool was shared")
    compare_eventually(opened, "Share sessions", 1)
    opened.run("Keep a warm standby", 0, 1)
    settle(opened)
    opened.run("Keep a warm standby", 1)
    opened.shell("west set sess:stale x")
    opened.run("Repair a standby")
    assert opened.shell("west get sess:stale 2>/dev/null || west get sess:42").strip() == "ada"

    # The region east is cut off from its clients, and keeps a session that ends in west.
    opened.run("Lose a region")
    opened.shell("west del sess:42; west set sess:43 bob")
    opened.run("Bring the region back", 0, 1)
    assert opened.shell("! east get sess:42 2>/dev/null; east get sess:43").strip() == "bob"
    opened.run("Bring the region back", 1)
    settle(opened)
    assert opened.shell("west get sess:43").strip() == "bob"
    opened.run("Monitor regions")
    opened.run("Restart a region")
    opened.shell("ssh 10.0.0.1 systemctl stop ringcached")
    compare_eventually(opened, "Messages", 0)
