#!/usr/bin/python3
"""The dashboard's row Regions in a headless Chromium. Screenshots lie beside the log: page-regions*.png."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import browser  # noqa: E402
import modes  # noqa: E402
import testlib  # noqa: E402
import web  # noqa: E402
from dashboard import Page  # noqa: E402
from regions import Region, World, pool  # noqa: E402

OPTIONS = ["--http=127.0.0.1:0", "-t", "1"]


def states(page):
    return [row[:3] for row in page.rows("#sources")]


def main():
    east = Region("east", 1, [pool("pages", "deletes"), pool("sess", "values")], OPTIONS)
    west = Region("west", 3, [pool("pages", "deletes", "east", "10m"), pool("sess", "values", "east", "off")], OPTIONS)
    with World(east, west, delay=0) as world, Page() as page:
        world.wait_settled()
        page.resize(1280, 1100)
        page.open("http://127.0.0.1:%d/" % web.http_port(west.nodes[0]))
        page.wait_headline("The cluster is healthy")
        page.wait_for("return document.querySelector('#region-name').textContent === 'this is west'")
        assert states(page) == [["pages", "east", "streaming"], ["sess", "east", "streaming"]], states(page)
        assert page.rows("#sources")[1][4] == "never"
        page.keep("regions")

        world.cut()
        page.wait_headline("Region east is down")
        page.wait_text("#source-errors", "pages from east, west")
        page.check_contrast()
        page.keep("regions-down")
        page.resize(390, 844)
        assert page.run("return document.documentElement.scrollWidth <= innerWidth")

        west.ringctl("pools", "set", "pages", "--max-stale=5s")
        page.wait_for("return document.querySelector('#sources .bad') !== null")
        assert page.run("return stateOf(answers.at(-1))[0]") == "late", "requests succeed, so it is a warning"

        for name in "pages", "sess":
            west.ringctl("pools", "remove", name)
        page.wait_headline("The cluster is healthy")
        page.wait_for("return document.querySelector('#regions').hidden")
        assert not page.messages()


if __name__ == "__main__":
    if browser.why_none():
        testlib.skip(browser.why_none())
    if not modes.leaves_out("main"):
        main()
