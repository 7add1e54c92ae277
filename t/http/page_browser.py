#!/usr/bin/python3
"""The dashboard's key browser, roles and charts of errors in a headless Chromium. Screenshots lie beside the log: page-browser-*.png."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import browser  # noqa: E402
import testlib  # noqa: E402
import web  # noqa: E402
from dashboard import Page  # noqa: E402
from resp import Error, Resp  # noqa: E402

OPTIONS = ["-t", "1", "--http=127.0.0.1:0", "-v"]
ENTER, ESCAPE, DOWN = "\ue007", "\ue00c", "\ue015"
MARKUP = "<img/src=x/onerror=alert(1)>"
PROFILE = '{"id":12345678901234567890,"name":"Ada, \\"L\\": {x}","roles":["admin","ops"],"cart":{}}'


def fill(node):
    commands = [("SET", f"user:{i}", PROFILE, "EX", 4000 + 90 * i) for i in range(250)] + [
        ("SET", "", "nameless"), ("SET", b"app:\xff\0", bytes(range(256))), ("SET", "app:" + "long" * 5000, "far"), ("SET", "app:" + MARKUP, MARKUP),
        ("HSET", "app:hash", "name", "Zo\u00eb", "rtl", "a\u202eb", "marshal", b"\x04\x08I\"\xff", "empty", "", "log", "line\n" * 30000),
        ("RPUSH", "app:list", *[f"job {i}" for i in range(250)]), ("SADD", "app:set", "red", "green"), ("ZADD", "app:zset", 1.5, "Ada", "inf", "Grace"),
        ("XADD", "app:stream", "*", "event", "paid", "order", PROFILE), ("SELECT", 3), ("SET", "elsewhere", "3")]
    with Resp(node.port) as redis:
        assert not any(isinstance(reply, Error) for reply in redis.pipeline(commands))


def search(page, text, outcome):
    page.run("document.activeElement.blur()")
    page.press("/", *text, ENTER)
    page.wait_text("#found-note", outcome)


def check_search(page):
    page.wait_text("#found-note", "The search is not complete")
    page.wait_for("const more = document.querySelector('#found-more'); if (!more.hidden && more.textContent === 'Find more') more.click(); return more.hidden")
    assert page.text("#found-note") == "259 keys."
    search(page, "zzz*", "Found no keys matching \u201czzz*\u201d in database 0")
    search(page, r"\xff", "1 key matching \u201c*\\xff*")
    search(page, "user:1?", "10 keys matching")
    page.press(DOWN, DOWN, ENTER)
    page.wait_text("#key-value", '{\n  "id": 12345678901234567890,\n  "name": "Ada, \\"L\\": {x}",\n')
    assert page.run("return [location.hash, document.activeElement.title]") == ["#browser?match=user%3A1%3F&key=user%3A11", "user:11"]
    assert page.text("#key-ttl").endswith(" min")
    page.keep("browser-json")
    page.press(ESCAPE)
    page.wait_text("#key-note", "Select a key")


def check_values(page):
    for address, text in (("key=", "nameless"), ("key=app:%ff%00", r"\x1f !"), ("key=app:" + "long" * 5000, "far"), ("key=app:" + MARKUP, MARKUP),
                          ("key=app:hash", r"a\xe2\x80\xaeb"), ("key=app:set", "green"), ("key=app:zset", "Graceinf"), ("key=app:list", "job 99")):
        page.visit("browser?match=app:*&" + address)
        page.wait_text("#key-value", text)
        assert page.run("return document.images.length") == 0
    for key, extent in (("n", "100 to 199 of 250"), ("n", "200 to 249"), ("p", "100 to 199")):
        page.press(key)
        page.wait_text("#key-extent", extent)
    link = page.run("return location.href")
    page.open("about:blank")
    page.open(link)
    page.wait_text("#key-value", "job 100")


def check_looks(page):
    for name, width, dark, address, text in (
            ("hash", 1280, False, "&key=app:hash", "Show the first 64 KB of 146 KB"), ("stream", 1280, True, "&key=app:stream", "paid"),
            ("hex", 1280, True, "&as=hex&key=app:%FF%00", "000000f0  f0 f1"), ("phone-list", 360, False, "", "8 keys"),
            ("phone-key", 360, True, "&key=app:list", "job 99")):
        page.resize(width, 800)
        page.darken(dark)
        page.visit("browser?match=app:*" + address)
        page.wait_text("#view-browser", text)
        page.keep("browser-" + name)
        page.check_contrast()
        assert page.run("return document.documentElement.scrollWidth") <= width, name
    page.resize(1280, 800)
    page.darken(False)


def check_absences(page, node):
    page.visit("browser?db=3&key=elsewhere")
    page.wait_text("#key-name", "elsewhere")
    page.wait_text("#key-value", "3")
    with Resp(node.port) as redis:
        assert redis.pipeline([("SELECT", 3), ("DEL", "elsewhere")]) == ["OK", 1]
    page.press("r")
    page.wait_text("#key-note", "does not exist in database 3")
    assert page.text("#key-value") == ""
    page.visit("browser?db=99")
    page.wait_text("#found-note", "db must be a number from 0 to 15")
    page.keep("browser-error")


def check_large(page, node):
    with Resp(node.port) as redis:
        assert redis.call("RPUSH", "large", "first", "x" * (9 << 20), "last") == 3
    page.visit("browser?key=large")
    page.wait_text("#key-note", "above 8 MB")
    page.run("document.querySelector('#key-large').click()")
    page.wait_text("#key-value", "first")
    page.press("n")
    page.wait_text("#key-value", "last")


def check_roles(page, cluster):
    page.visit("nodes")
    roles = page.run("return [...document.querySelectorAll('#rows .role')].map(role => role.textContent)")
    items = [int(node.stats()["curr_items"]) for node in cluster.nodes]
    assert sorted(roles) == ["primary", "replica", "spare"] and items[roles.index("spare")] == 0, (roles, items)
    page.keep("browser-roles")


def check_full_server_without_browser(page):
    with testlib.Server(*OPTIONS, "-m", "8", "-M") as server, Resp(server.port) as redis:
        page.open("http://127.0.0.1:%d/#browser" % web.ready_http_port(server))
        page.wait_for("return document.querySelector('main').innerText.includes('--http-browser')")
        page.keep("browser-off")
        page.visit("overview")
        numbers = iter(range(1 << 30))

        def is_charted():
            redis.pipeline([("SET", next(numbers), b"x" * 50000) for _ in range(10)])
            return page.run("return document.querySelectorAll('.failures.occurred').length") == 2
        testlib.wait_for(is_charted, "curves of errors and refused writes")
        assert page.figure("Refused writes") not in ("0", "\u2013")
        page.keep("browser-errors")


def main():
    starting = Page()
    with testlib.Cluster(3, [*OPTIONS, "--http-browser", "--placement=single", "-I", "16m"]) as cluster, starting as page:
        cluster.wait_recovered()
        fill(cluster.nodes[0])
        page.resize(1280, 800)
        page.open("http://127.0.0.1:%d/#browser" % web.http_port(cluster.nodes[0]))
        check_search(page)
        check_values(page)
        check_looks(page)
        messages = page.messages()
        assert not messages, messages[:5]
        check_absences(page, cluster.nodes[0])
        check_large(page, cluster.nodes[0])
        check_roles(page, cluster)
        check_full_server_without_browser(page)


if __name__ == "__main__":
    if browser.why_none():
        testlib.skip(browser.why_none())
    main()
