#!/usr/bin/python3
"""The views of the dashboard in a headless Chromium: navigation, the last hour, memory by prefix, the biggest keys and the busiest commands, and
what each says if it has no data. Screenshots lie beside the log: page-*.png."""

import json
import os
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import browser  # noqa: E402
import testlib  # noqa: E402
import web  # noqa: E402
from dashboard import VIEWS, Page  # noqa: E402
from forms import FULL  # noqa: E402
from passwords import hashed  # noqa: E402

OPTIONS = ["-m", "64", "-t", "1", "--http=127.0.0.1:0", "-v"]
TAB, ENTER, END, LEFT = "\ue004", "\ue007", "\ue010", "\ue012"

# Names, and how the page shows them; from the biggest to the smallest.
ODD = {b"<img/src=x/onerror=alert(1)>:a": "<img/src=x/onerror=alert(1)>:a", b"esc\x1b[2J:a": r"$'esc\x1b[2J:a'", b"bad\xff:a": r"$'bad\xff:a'",
       "rtl\u202e:a".encode(): r"$'rtl\xe2\x80\xae:a'", b"w" * 250: "w" * 250}

# From now on the response of one route is what CHANGE makes of its body: a status and a body, or a promise of these.
DISGUISE = """
const ask = window.realFetch ||= window.fetch, [route, change] = [arguments[0], new Function("body", arguments[1])];
window.fetch = async (...question) => {
    const answer = await ask(...question);
    if (!question[0].includes(route)) return answer;
    const [status, body] = await change(await answer.json());
    return Response.json(body, {status});
};
"""


def redis(c, *words):
    return c.ask(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words))


def fill(node):
    with node.connect() as c:
        for number in range(60):
            assert c.set(b"shop:%s:%d" % (b"cart" if number % 3 else b"price", number), b"x" * 5000) == b"STORED\r\n"
    with node.connect() as c:
        for number, key in enumerate(ODD):
            assert redis(c, b"SET", key, b"x" * (30000 - 4000 * number), b"EX", b"3000") == b"+OK\r\n"
        assert redis(c, b"SELECT", b"3") == b"+OK\r\n" and redis(c, b"HSET", b"jobs:1", b"state", b"new") == b":1\r\n"


def record(node, points):
    """Moves the clock of NODE on, point by point."""
    def recorded():
        return len(json.loads(web.ask(web.http_port(node), "/v1/history")[2])["points"]["time"])

    with node.connect() as c:
        for _ in range(points):
            before = recorded()
            assert c.ask(b"get shop:cart:1\r\n", b"END\r\n") and c.ask(b"debugtime 5\r\n") == b"OK\r\n"
            testlib.wait_for(lambda: recorded() > before, "a point")


def routes(page):
    return {address.split("/v1/")[1] for address in page.requests() if "/v1/" in address}


def current(page):
    return page.run("return [location.hash, document.querySelector('#views [aria-current=page]').textContent, "
                    "[...document.querySelectorAll('.view')].filter(view => !view.hidden).map(view => view.id).join()]")


def check_past(page):
    """The page opens with what happened before, and the reset is a gap in the curve."""
    page.wait_text("#latest", "Statistics were reset on n0")
    assert routes(page) == {"overview", "history"}
    requests, items = (page.run("return document.querySelectorAll('#figures .line')[arguments[0]].getAttribute('d')", i) for i in (0, 4))
    assert requests.count("M") == 2 and items.count("M") == 1, (requests, items)
    assert page.run("return [...document.querySelectorAll('figure svg')].filter(chart => /^0.*[0-9]:[0-9][0-9]/.test(chart.textContent)).length") == 10

    page.hover(*page.run("const box = document.querySelector('figure svg').getBoundingClientRect(); return [box.right - 8, box.top + 30]"))
    hovered = page.wait_for("return document.querySelector('#readout').textContent.match(/^[0-9:]{8}/)")[0]
    assert page.text(".cursor text") == hovered and page.figure("Items") == "66"
    page.hover(1, 1)
    page.run("document.querySelectorAll('figure svg')[4].focus()")
    page.press(END, LEFT)
    assert page.text("#spoken").startswith("66 at ") and page.text(".cursor text") != hovered, page.text("#spoken")


def check_navigation(page):
    page.run("document.querySelector('#views a').focus()")
    page.press(TAB, ENTER)
    page.wait_text("#count", "3 of 3 up")
    assert current(page) == ["#nodes", "Nodes", "view-nodes"] and page.run("return document.activeElement.tagName") == "H2"
    assert page.run("return document.title") == "The cluster is healthy \u2013 Nodes \u2013 Ringcache"
    page.visit("events?about=data")
    assert page.text("#seen b") == "Statistics were reset on n0" and "started" not in page.text("#seen")
    for move, expected in (("back", ["#nodes", "Nodes", "view-nodes"]), ("forward", ["#events?about=data", "Events", "view-events"])):
        page.run("history.%s()" % move)
        testlib.wait_for(lambda: current(page) == expected, move)
    page.run("location.hash = 'nowhere'")
    testlib.wait_for(lambda: current(page)[1:] == ["Overview", "view-overview"], "the first view")
    assert routes(page) <= {"overview", "history"}


def check_memory(page, site):
    page.visit("memory")
    page.wait_text("#prefixes", "shop:")
    assert page.rows("#prefixes")[0][:2] == ["shop:", "60"] and [row[:2] for row in page.rows("#types")] == [["string", "65"], ["hash", "1"]]
    assert [row[:2] for row in page.rows("#databases")] == [["0", "65"], ["3", "1"]] and [row[1] for row in page.rows("#ttls")] == ["61", "5"]
    assert page.text("#parts span") == page.run("return document.querySelectorAll('figure span')[3].textContent").replace("\u00a0", " ")
    page.run("document.querySelector('#prefixes a').click()")
    page.wait_text("#prefixes", "shop:cart:")
    assert [row[:2] for row in page.rows("#prefixes")] == [["shop:cart:", "40"], ["shop:price:", "20"]] and page.rows("#types")[0][1] == "60"

    page.open("about:blank")
    page.open(site + "#memory?prefix=bad%FF%3A")
    page.wait_text("#path", r"$'bad\xff:'")
    assert page.rows("#types")[0][1] == "1"
    page.visit("memory?prefix=none:")
    page.wait_text("#prefixes-note", "No keys have this prefix")
    page.run("document.querySelector('#path a').click()")
    page.wait_text("#prefixes", "<img/src=x/onerror=alert(1)>:")


def check_keys_and_commands(page, node):
    page.visit("keys")
    page.wait_for("return document.querySelector('#biggest tr')")
    assert [row[0] for row in page.rows("#biggest")[:len(ODD)]] == list(ODD.values()), page.rows("#biggest")
    assert page.run("return document.images.length") == 0
    page.visit("commands")
    page.wait_for("return document.querySelector('#busiest tr')")
    with node.connect() as c:
        testlib.wait_for(lambda: redis(c, b"INCR", b"visits") and page.rows("#busiest")[0][0] == "INCR" and page.rows("#busiest")[0][1] != "\u2013", "a rate")
    assert [row[0] for row in page.rows("#busiest") if row[1] != "0"] == ["INCR"], page.rows("#busiest")


def check_looks(page):
    for name, width, dark in [("desk", 1280, False), ("phone-dark", 360, True)] + FULL * [("dark", 1280, True), ("phone", 390, False)]:
        page.resize(width, 844)
        page.darken(dark)
        for view in VIEWS:
            page.visit(view)
            page.wait_for("return !/Loading|Sampling/.test(document.querySelector('main').innerText)")
            page.check_contrast()
            assert page.run("return document.documentElement.scrollWidth") <= width, (view, width)
            if FULL or not dark:
                page.keep("%s-%s" % (view, name))
    page.resize(1280, 844)


def check_missing_data(page, cluster):
    for number, (change, selector, text) in enumerate((
            ("return new Promise(() => {})", "#prefixes-note", "Sampling keys"),
            ("return [503, {error: 'the server is too busy'}]", "#prefixes-note", "Could not be loaded (the server is too busy)"),
            ("return [200, {...body, not_asked: [{name: 'n1', why: 'its release is too old'}]}]", "#memory-note",
             "n1 is not included: its release is too old."))):
        page.run(DISGUISE, "v1/memory", change)
        page.visit("memory?prefix=%d" % number)
        page.wait_text(selector, text)
    page.run(DISGUISE, "v1/overview", "delete body.nodes[1].stats?.lost_items; return [200, body]")
    page.visit("overview")
    page.wait_text("#history-note", "n1 runs an older release")
    page.run("window.fetch = window.realFetch")
    cluster.nodes[2].kill()
    page.visit("keys")
    page.wait_text("#keys-note", "n2 is not included")
    page.visit("events")
    page.wait_text("#seen", "n2 failed over")
    assert "n2 went down" in page.text("#seen")
    cluster.nodes[2].start()


def check_without_dump(page):
    """The figures are there, the names are not, and the page says why."""
    with tempfile.NamedTemporaryFile("w") as users:
        users.write("clerk %s read,write\n" % hashed("secret"))
        users.flush()
        with testlib.Server(*OPTIONS, "--users=" + users.name, user="root") as server:
            page.open("http://127.0.0.1:%d/#keys" % web.http_port(server))
            page.wait_headline("Log in to see the dashboard")
            with server.connect() as c:
                assert redis(c, b"AUTH", b"clerk", b"secret") == b"+OK\r\n" and redis(c, b"SET", b"private:1", b"v") == b"+OK\r\n"
            page.log_in("clerk", "secret", "The server is up")
            page.wait_text("#biggest-note", "They need the dump permission")
            page.wait_text("#cold", "user clerk lacks the dump permission")
            page.visit("memory")
            page.wait_text("#prefixes-note", "They need the dump permission")
            assert page.rows("#types")[0][:2] == ["string", "1"] and "private" not in page.text("main")
            page.keep("without-dump")
            page.visit("events")
            page.wait_text("#seen", "The server started")


def main():
    starting = Page()
    with testlib.Cluster(3, OPTIONS) as cluster, starting as page:
        node = cluster.nodes[0]
        site = "http://127.0.0.1:%d/" % web.http_port(node)
        cluster.wait_recovered()
        # Only n0's clock will run ahead. A node that is younger than one of its steps would seem to have restarted.
        for other in cluster.nodes[1:]:
            with other.connect() as c:
                assert c.ask(b"debugtime 60\r\n") == b"OK\r\n"
        fill(node)
        record(node, 5)
        with node.connect() as c:
            assert c.ask(b"stats reset\r\n") == b"RESET\r\n"
        record(node, 5)
        page.resize(1280, 844)
        page.open(site)
        page.wait_headline("The cluster is healthy")
        check_past(page)
        check_navigation(page)
        check_memory(page, site)
        check_keys_and_commands(page, node)
        check_looks(page)
        messages = page.messages()
        assert not messages, messages[:5]
        check_missing_data(page, cluster)
        check_without_dump(page)


if __name__ == "__main__":
    if browser.why_none():
        testlib.skip(browser.why_none())
    main()
