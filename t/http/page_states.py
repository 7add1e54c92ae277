#!/usr/bin/python3
"""The dashboard in a headless Chromium shows what `ringctl status` does: when the cluster is healthy, is full, has failed over, and has no quorum.
The full form keeps screenshots beside the log: page-state-*.png."""

import json
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import browser  # noqa: E402
import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
import web  # noqa: E402
from dashboard import VIEWS, Page  # noqa: E402
from forms import FULL  # noqa: E402
from resp import Error, Resp  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

OPTIONS = ["--http=127.0.0.1:0", "-v", "-t", "1", "-m", "16", "--profile=redis", "--data-dir={directory}"]

# While window.silent names a node, that node's statistics are missing, as if they had come too late.
SILENCE = """
const ask = window.fetch;
window.fetch = async (...question) => {
    const answer = await ask(...question), now = await answer.json();
    if (now.release) delete now.nodes.find(node => node.name === window.silent)?.stats;
    return Response.json(now, {status: answer.status});
};
"""


def banner(page):
    return page.run("return document.querySelector('#state').className"), page.text("#verdict")


def wait_banner(page, *wanted):
    testlib.wait_for(lambda: banner(page) == wanted, lambda: "%s, not %s" % (wanted, page.text("#state")))


def assert_same_as_status(page, node, cluster):
    def same():
        text = " ".join(run_ringctl("status", at=node.port, secret=cluster.secret, status=None).stdout.lower().split())
        return "capacity: %s " % page.text("#capacity").lower() in text and "risk: %s last backup" % page.text("#loss").lower() in text
    testlib.wait_for(same, lambda: "the lines of ringctl status in " + page.text("#summary"))


def look_at_all_views(page, name):
    for view in VIEWS:
        page.visit(view)
        if FULL:
            page.wait_for("return !/Loading|Sampling/.test(document.querySelector('main').innerText)")
            page.keep("state-%s-%s" % (name, view))
        text = page.run("return document.body.innerText")
        assert not any(word in text for word in ("NaN", "undefined", "Infinity")), text
    page.visit("overview")
    for width, dark in [(390, True), (390, False), (1280, True), (1280, False)] if FULL else []:
        page.resize(width, 844)
        page.darken(dark)
        page.keep("state-%s-%d-%s" % (name, width, "dark" if dark else "light"))
        page.check_contrast()
        assert page.run("return document.documentElement.scrollWidth") <= width


def role_of(page, node):
    return page.run("return [...document.querySelectorAll('#rows tr')].find(row => row.querySelector('b').textContent === arguments[0])"
                    ".querySelector('.role').textContent", node.name)


def last_point(node):
    points = json.loads(web.ask(web.http_port(node), "/v1/history")[2])["points"]
    return points["time"] and (points["nodes_down"][-1], points["items"][-1])


def healthy(page, cluster, primary, replica, spare):
    page.wait_headline("The cluster is healthy")
    assert banner(page) == ("good", "") and page.text("#last-backup").startswith("none recorded")
    assert set(page.text("#roles").split("; ")) == {primary.name + ": primary", replica.name + ": replica", spare.name + ": spare"}
    assert_same_as_status(page, spare, cluster)
    look_at_all_views(page, "healthy")


def unanswered(page, primary):
    page.run(SILENCE + "window.silent = arguments[0]", primary.name)
    page.wait_headline(primary.name + " has not answered")
    assert page.figure("Items") == "unknown" and primary.name + ": no answer" in page.text("#roles")
    look_at_all_views(page, "unanswered")
    page.run("window.silent = undefined")


def full(page, cluster, primary, spare):
    with Resp(primary.port, timeout=testlib.PATIENCE) as r:
        assert any(isinstance(r.pipeline([("SET", "large:%d:%d" % (batch, n), b"x" * 20000) for n in range(20)])[0], Error) for batch in range(100))
    wait_banner(page, "bad", "Failing: some requests fail or wait")
    assert "out of memory" in page.text("h1") and page.text("#notes").count("config set memory-limit") == 1
    assert_same_as_status(page, spare, cluster)
    look_at_all_views(page, "full")
    run_ringctl("config", "set", "memory-limit", "64m", at=spare.port, secret=cluster.secret)
    page.wait_headline("The cluster is healthy")


def failed_over(page, primary, replica):
    voting.power_off(primary)
    wait_banner(page, "late", "Warning: requests succeed; 2 of 3 nodes are up")
    assert page.text("h1") == primary.name + " is down" and primary.name + ": down" in page.text("#roles")
    page.visit("nodes")
    assert (role_of(page, primary), role_of(page, replica)) == ("", "primary") and not page.run("return document.querySelector('#rows .bad')")
    look_at_all_views(page, "failed-over")


def outage(page, cluster, replica, spare):
    voting.power_off(replica)
    wait_banner(page, "bad", "Failing: some requests fail or wait; 1 of 3 nodes is up")
    page.wait_text("#capacity", "unknown (there is no quorum)")
    assert_same_as_status(page, spare, cluster)
    assert [page.figure(title) for title in ("Items", "Memory used", "Replication lag")] == ["unknown", "unknown", "\u2013"]
    assert page.text("#history-note") == "The rates and connections do not include %s." % replica.name
    page.visit("memory")
    page.wait_text("#sampled", "The number of keys is unknown")
    assert page.text("#parts span") == "unknown" and "There are no keys" not in page.text("#prefixes-note")
    page.visit("keys")
    page.wait_text("#biggest-note", "The nodes that answered are the primaries of no keys")
    testlib.wait_for(lambda: last_point(spare) == (2, None), lambda: "a gap in the chart of items, not %s" % (last_point(spare),))
    look_at_all_views(page, "outage")


def main():
    starting = Page()
    with restartable.Nodes(3, OPTIONS, kill_at_end=True) as cluster, starting as page:
        voting.wait_healthy(cluster.nodes)
        holders = cluster.holders(b"key")
        primary, replica, spare = sorted(cluster.nodes, key=lambda node: [*holders, node.name].index(node.name))
        page.resize(1280, 844)
        page.open("http://127.0.0.1:%d/" % web.http_port(spare))
        healthy(page, cluster, primary, replica, spare)
        unanswered(page, primary)
        full(page, cluster, primary, spare)
        failed_over(page, primary, replica)
        outage(page, cluster, replica, spare)


if __name__ == "__main__":
    if browser.why_none():
        testlib.skip(browser.why_none())
    main()
