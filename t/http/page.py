#!/usr/bin/python3
"""The page at / in a headless Chromium: it shows what `stats` tells, and within a second that a node is gone. It
takes names and keys for what they are, asks for a token or a user where the server wants one, and needs nobody but the server. Screenshots lie beside the
log: page-*.png."""

import http.server
import os
import signal
import sys
import tempfile
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import browser  # noqa: E402
import testlib  # noqa: E402
import web  # noqa: E402
from dashboard import Page  # noqa: E402
from forms import FULL  # noqa: E402
from modes import DURABLE, SINGLE, leaves_out  # noqa: E402
from passwords import hashed  # noqa: E402

ITEMS = 300
HOT = [b"<img/src=x/onerror=document.title='owned'>&amp;\"\\%d" % n for n in range(4)] + [b"user:" + b"x" * 240 + b":%04d" % n for n in range(4)]
HIT_RATIO = len(HOT) / (len(HOT) + 2)

# The colours in use whose hue is red or amber, except in what shows the past.
WARM = """
const used = [...document.querySelectorAll("body *")].filter(element => element.getClientRects().length && !element.closest("figure svg, .events"))
    .flatMap(element => ["color", "backgroundColor", "fill", "stroke"].map(name => getComputedStyle(element)[name]));
return [...new Set(used)].filter(colour => {
    const [red, green, blue] = (colour.match(/[0-9.]+/g) || []).map(Number);
    return red > blue + 30 && red >= green;
});
"""

# From now on answers are as CHANGE makes them.
DISGUISE = """
const ask = window.fetch, change = new Function("now", arguments[0]);
window.fetch = async (...question) => {
    const answer = await ask(...question), now = await answer.json();
    if (now.release) change(now);
    return new Response(JSON.stringify(now));
};
"""


class Load:
    """Reads at two nodes: keys that are there, and one that is not."""

    def __init__(self, nodes):
        self.ended = threading.Event()
        self.clients = [node.connect() for node in nodes]
        for number in range(ITEMS - len(HOT)):
            assert self.clients[0].set(b"item:%d" % number, b"x" * number) == b"STORED\r\n"
        for key in HOT:
            assert self.clients[0].set(key, b"hot") == b"STORED\r\n"
        self.thread = threading.Thread(target=self.run)

    def run(self):
        asked = b"".join(b"get %s\r\n" % key for key in HOT) + b"get nothing\r\n" * 2 + b"mn\r\n"
        while not self.ended.wait(0.002):
            for client in self.clients:
                client.ask(asked, b"MN\r\n")

    def __enter__(self):
        self.thread.start()

    def __exit__(self, *_):
        self.ended.set()
        self.thread.join()


# ---------------------------------------------------------------- a cluster

def check_figures(page, cluster):
    """What is on the page is what the nodes tell. Nobody writes meanwhile."""
    told = cluster.nodes[0].stats("cluster")
    page.wait_for("return document.querySelector('#figures').innerText.match(/Hit ratio\\s+[0-9]/)")
    assert abs(float(page.figure("Hit ratio").split("%")[0]) - 100 * HIT_RATIO) < 5
    assert page.figure("Items").split() == "300 and 300 replicas".split()
    assert not page.run(WARM), page.run(WARM)
    assert page.run("return document.title") == "The cluster is healthy \u2013 Ringcache"
    page.visit("nodes")
    rows = page.rows("#rows")
    assert [row[:2] for row in rows] == [["n%d" % i, "up"] for i in range(3)], rows
    for row in rows:
        assert row[8:10] == [told["%s:%s_items" % (row[0], kind)] for kind in ("own", "copy")], (row, told)
        assert row[7].endswith(" of 64 MB") and row[10].endswith(" of 1.0 k"), row
    assert abs(sum(float(row[2].rstrip("%")) for row in rows) - 100) < 0.5, rows

    def forwards_its_share():
        share = float(page.rows("#rows")[2][5].rstrip("%\u2013") or 0)
        return share > 99 if SINGLE else 0 < share < 100
    testlib.wait_for(forwards_its_share, "a share of forwarded requests")
    assert page.text("#count") == "3 of 3 up" and not page.run(WARM), page.run(WARM)


def check_activity(page, cluster):
    """The lists cover the other nodes too: their hot keys, their latency, their misses and their slow log."""
    page.visit("keys")
    primaries = {key.decode(): cluster.holders(key)[0] for key in HOT}
    shown = page.wait_for("""
        const nodes = Object.fromEntries([...document.querySelectorAll("#hottest tr")].map(row => [row.firstChild.textContent, row.lastChild.textContent]));
        return arguments[0].every(key => nodes[key]) && nodes;""", list(primaries))
    assert set(primaries.values()) - {"n0"} and all(node in shown[key].split(", ") for key, node in primaries.items()), (shown, primaries)
    assert page.text("#hot .scope") == "all nodes" and page.run("return document.images.length") == 0
    assert [row[1] != "0" for row in page.rows("#reasons") if row[0].startswith("Missed again")] == [True], page.rows("#reasons")
    page.visit("commands")
    with cluster.nodes[0].connect() as first, cluster.nodes[1].connect() as other, cluster.nodes[2].connect() as last:
        for c, threshold in ((first, 60000000), (other, 1), (last, 60000000)):
            assert c.ask(b"slow_threshold %d\r\n" % threshold) == b"OK\r\n"
        page.wait_for("return document.querySelector('#slow tr')?.children[1].textContent === 'n1'")
        # Only n1 gets meta deletes from a client.
        key = next(key for key in (b"absent:%d" % n for n in range(100)) if cluster.holders(key)[0] == "n1")
        testlib.wait_for(lambda: other.ask(b"md %s\r\n" % key) and ["meta delete", "n1"] in [row[::5] for row in page.rows("#kinds")], "the latency of n1")


def seconds_to_see(page, node):
    """From the moment at which NODE is killed until the page says so, by the clock that both have."""
    page.run("""
        window.seen = 0;
        const look = () => { if (document.querySelector("h1").textContent === "n1 is down") window.seen ||= Date.now(); };
        new MutationObserver(look).observe(document.querySelector("h1"), {childList: true, characterData: true, subtree: true});
    """)
    killed = time.time()
    node.kill()
    return page.wait_for("return window.seen") / 1000 - killed


def check_loss(page, cluster):
    """Where the machine is busy, the page may be late once: it gets three chances."""
    for _ in range(3):
        page.visit("keys")
        seconds = seconds_to_see(page, cluster.nodes[1])
        print("the page says after %.2f s that a node is gone" % seconds, flush=True)
        page.wait_for("return document.querySelector('#hot .scope').textContent === '2 of 3 nodes' && document.querySelector('#hottest tr')")
        page.visit("nodes")
        page.keep("down")
        assert page.rows("#rows")[1][:2] == ["n1", "down"] and page.text("#count") == "2 of 3 up" and page.run(WARM)
        page.check_contrast()
        cluster.nodes[1].start()
        page.wait_headline("The cluster is healthy")
        if seconds < 1:
            return
    raise AssertionError("the page is late each time")


def check_silence(page, node):
    """The page says that its own node stands still, and goes on with it."""
    node.process.send_signal(signal.SIGSTOP)
    page.wait_headline("n0 is not responding")
    page.keep("silent")
    node.process.send_signal(signal.SIGCONT)
    page.wait_for("return document.querySelector('h1').textContent !== 'n0 is not responding'")


def with_problem(cause, summary, *nodes):
    """A change for DISGUISE. problems.py has real problems."""
    return "now.problems = [%r];" % {"cause": cause, "severity": "warning", "nodes": list(nodes), "summary": summary, "detail": "", "advice": "the advice"}


def check_warnings(page):
    """An expiring certificate and a nearly exhausted connection limit on another node reach the headline."""
    assert page.run("return document.querySelector('#persistence').hidden") != DURABLE
    page.run(DISGUISE, "if (now.nodes[2].stats) window.alter?.(now, now.nodes[2].stats);")
    for change, cause, column, text in (("s.ssl_cert_ends = now.time + 3.5 * 86400", "certificate_expiring", 11, "in 3 days"),
                                        ("s.ssl_cert_ends = now.time - 1", "certificate_expired", 11, "expired"),
                                        ("s.curr_connections = 950", "few_connections", 10, "950 of 1.0 k"),
                                        ("s.journal_state = 'failed'", "journal_behind", 1, "up"),
                                        ("s.ready = 0", "keeper_down", 1, "keeper down")):
        page.run("window.alter = (now, s) => { %s; %s };" % (change, with_problem(cause, "n2 has " + cause, "n2")))
        page.wait_headline("n2 has " + cause)
        assert page.rows("#rows")[2][column] == text and "the advice" in page.text("#notes"), page.rows("#rows")
    page.run("window.alter = undefined")
    page.wait_headline("The cluster is healthy")


def check_persistence(page):
    """The panel of a standalone server. A journal in trouble reaches the headline."""
    with tempfile.TemporaryDirectory(prefix="ringcache-page-") as directory, \
            testlib.Server("--http=127.0.0.1:0", "--data-dir=" + directory, user="root") as server:
        page.open("http://127.0.0.1:%d/#nodes" % web.http_port(server))
        page.wait_for("return document.querySelector('#journals').innerText.startsWith('ok')")
        assert page.rows("#journals")[0][3].endswith("B")
        page.visit("overview")
        page.wait_text("#last-backup", "none recorded since the server started")
        assert testlib.run("-s", "127.0.0.1:%d" % server.port, "backup", directory + "/backup", program=testlib.ringctl_path())[0] == 0
        page.wait_for("return document.querySelector('#last-backup').innerText.startsWith('20')")
        page.visit("nodes")
        page.run(DISGUISE, "now.stats.journal_state = 'full';" + with_problem("journal_behind", "The journal is behind"))
        page.wait_headline("The journal is behind")
        page.keep("persistence")


def check_near_caches(page):
    """Only the nodes that forward the key read it, as with a sidecar's clients."""
    assert page.run("return document.querySelector('#near').hidden")
    with testlib.Cluster(3, ["--failover=auto", "--hot-keys", "--hot-keys-rate=1", "-t", "1", "--http=127.0.0.1:0", "-v"]) as cluster:
        key = next(key for key in (b"<i>%d" % i for i in range(100)) if cluster.holders(key)[0] != "n0")
        page.open("http://127.0.0.1:%d/#keys" % web.http_port(cluster.nodes[0]))
        with cluster.nodes[0].connect() as c:
            def under_load(condition):
                testlib.wait_for(lambda: c.ask(b"get %s\r\n" % key * 100 + b"mn\r\n", b"MN\r\n") and condition(), "the near caches")

            assert c.set(key, b"old") == b"STORED\r\n"
            under_load(lambda: page.rows("#cached") == [[key.decode(), "1: n0"]])
            under_load(lambda: [row[:3] for row in page.rows("#holders") if row[3] != "0"] == [["n0", "node", "1"]])
            assert "invalidation: 0," in page.text("#waits")
            assert c.set(key, b"new") == b"STORED\r\n"
            under_load(lambda: "invalidation: 1," in page.text("#waits"))
        page.keep("near-caches")


def check_pools(page):
    """One pool evicts and another refuses writes. The panel adds up both nodes."""
    assert page.run("return document.querySelector('#pools').hidden")
    pools = ["--pool=sessions,prefix=<i>,min=4m,max=4m,eviction=noeviction", "--pool=pages,prefix=page:,max=4m" + DURABLE * ",eviction=lru"]
    with testlib.Cluster(2, [*pools, "-m", "64", "-t", "1", "--http=127.0.0.1:0", "-v"]) as cluster, cluster.nodes[0].connect() as c:
        testlib.wait_for(lambda: all("pools:pages:items" in node.stats("pools") for node in cluster.nodes), "the pools")
        for number in range(1000):
            c.set(b"page:%d" % number, b"x" * 10000)
            c.set(b"<i>%d" % number, b"x" * 10000)
        assert [bool(c.get(b"<i>%d" % number)) for number in (0, 1, 2, -1)] == [True, True, True, False]
        page.open("http://127.0.0.1:%d/#memory" % web.http_port(cluster.nodes[0]))
        testlib.wait_for(lambda: [row[3] for row in page.rows("#pool-rows") if row[0] == "sessions"] == ["75.0%"], "the hit ratio")
        pages, sessions, default = rows = page.rows("#pool-rows")
        assert pages[2].endswith(" of 8.0 MB") and pages[5] != "0" and sessions[5] == "0" and sessions[7] != "0" and default[1] == "0 B", rows
        assert "%3Ci%3E*, noeviction" in page.text("#pool-rows") and "at maximum" in page.text("#pool-rows")
        # The pools add up to the figure above them, which is that of Overview.
        testlib.wait_for(lambda: page.rows("#pool-total")[0][1] == page.text("#parts span") != "0 B", "one figure for the memory of items")
        for name, width in (("pools-phone", 390), ("pools", 1280)):
            page.resize(width, 844)
            page.keep(name)
            assert page.run("return document.documentElement.scrollWidth") <= width


def check_crowd(page):
    """A hundred nodes with the longest names that there are, and names with markup; some are down."""
    page.run(DISGUISE, """
        const one = now.nodes[0];
        now.nodes = Array.from({length: 100}, (_, i) => ({...one, name: i % 9 ? "cache-eu-west-1" + "abc"[i % 3] + "-" + i : "<s>\\"'&lt;" + "n".repeat(119),
            host: "h".repeat(i % 9 ? 9 : 128), state: i ? "linked" : "self", share: 0.01}));
        for (const i of [17, 40]) Object.assign(now.nodes[i], {state: "unreachable", owns: false, share: 0, stats: undefined});
    """ + with_problem("node_down", "cache-eu-west-1c-17 and cache-eu-west-1b-40 are down", "cache-eu-west-1c-17", "cache-eu-west-1b-40"))
    page.wait_headline("cache-eu-west-1c-17 and cache-eu-west-1b-40 are down")
    for name, width in (("crowd", 1280), ("crowd-phone", 390)):
        page.resize(width, 844)
        page.keep(name)
        assert page.run("return document.documentElement.scrollWidth") <= width
    assert page.run("return document.querySelectorAll('s').length") == 0
    shown = page.rows("#rows")
    assert len(shown) == 18 and [row[1] for row in shown[16:]] == ["down", "down"], shown
    page.run("document.querySelector('#all').click()")
    assert len(page.rows("#rows")) == 100


# ---------------------------------------------------------------- a server by itself

def check_token(page):
    with tempfile.NamedTemporaryFile("w") as tokens:
        tokens.write("a-token-for-the-page-of-this-test\n")
        tokens.flush()
        with testlib.Server("-m", "64", "-t", "1", "--http=127.0.0.1:0", "--http-token=" + tokens.name, user="root") as server:
            page.open("http://127.0.0.1:%d/" % web.http_port(server))
            page.wait_headline("Enter an API token to see the dashboard")
            page.keep("token")
            assert not page.run(WARM)
            for token, headline in (("wrong", "Invalid token"), ("a-token-for-the-page-of-this-test", "The server is up")):
                page.run("document.querySelector('#token').value = arguments[0]; document.querySelector('#login button').click()", token)
                page.wait_headline(headline)
            page.resize(1280, 844)
            page.visit("keys")
            page.wait_text("#reasons-note", "No read has missed")
            assert page.text("h1") == "The server is up"
            page.keep("alone")


def check_sub_path(page):
    """A proxy serves the page and the API under /cache, with or without a final slash."""
    class Proxy(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            status, headers, body = web.ask(port, self.path[len("/cache"):] or "/") if self.path.startswith("/cache") else (404, {}, b"")
            self.send_response_only(status)
            for header in headers.items():
                self.send_header(*header)
            self.end_headers()
            self.wfile.write(body)

    with testlib.Server("-m", "64", "-t", "1", "--http=127.0.0.1:0") as server, http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy) as proxy:
        port = web.http_port(server)
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        for path in ("/cache", "/cache/"):
            page.open("http://127.0.0.1:%d%s" % (proxy.server_port, path))
            page.wait_headline("The server is up")
        page.open("about:blank")
        proxy.shutdown()


def check_users(page):
    """A user without the permission dump sees the page too, and can log out to log in as another."""
    with tempfile.NamedTemporaryFile("w", encoding="utf-8") as users, tempfile.NamedTemporaryFile("w") as tokens:
        users.write("j\u00f6rg %s dump\nclerk %s read\n" % (hashed("s\u00e9same"), hashed("secret")))
        tokens.write("a-token-for-the-page-of-this-test\n")
        users.flush()
        tokens.flush()
        for more in ([], ["--http-token=" + tokens.name]):
            with testlib.Server("-m", "64", "-t", "1", "--http=127.0.0.1:0", "--users=" + users.name, *more, user="root") as server:
                page.open("http://127.0.0.1:%d/" % web.http_port(server))
                page.wait_headline("Log in to see the dashboard")
                page.keep("users")
                page.log_in("j\u00f6rg", "sesame", "Wrong user name or password")
                page.log_in("clerk", "secret", "The server is up")
                page.run("document.querySelector('#logout').click()")
                testlib.wait_for(lambda: page.run("return document.querySelector('#login')?.hidden === false"), "the form")
                page.log_in("j\u00f6rg", "s\u00e9same", "The server is up")
                if more:
                    page.run("sessionStorage.clear()")
                    page.open("http://127.0.0.1:%d/" % web.http_port(server))
                    page.wait_headline("Log in to see the dashboard")
                    page.log_in("", "a-token-for-the-page-of-this-test", "The server is up")


def timed(story, *arguments):
    begun = time.monotonic()
    story(*arguments)
    print("%-20s %.1f s" % (story.__name__, time.monotonic() - begun), flush=True)


def main():
    starting = Page()
    with testlib.Cluster(3, ["--failover=auto", "--replicas=1", "-m", "64", "-t", "1", "--http=127.0.0.1:0", "-v"]) as cluster, starting as page:
        site = "http://127.0.0.1:%d/" % web.http_port(cluster.nodes[0])
        with Load([cluster.nodes[0], cluster.nodes[2]]):
            page.resize(1280, 844)
            page.open(site)
            page.wait_headline("The cluster is healthy")
            timed(check_figures, page, cluster)
            if not leaves_out("check_activity"):
                timed(check_activity, page, cluster)
            timed(check_loss, page, cluster)
            messages = page.messages()
            assert not messages, messages[:5]
        timed(check_silence, page, cluster.nodes[0])
        timed(check_warnings, page)
        if FULL:
            timed(check_crowd, page)
        asked = page.requests()
        assert len(asked) > 5 and all(address.startswith((site, "data:")) for address in asked), set(asked)
        timed(check_users, page)
        timed(check_persistence, page)
        timed(check_pools, page)
        if FULL:
            timed(check_token, page)
            timed(check_near_caches, page)
            timed(check_sub_path, page)


if __name__ == "__main__":
    if browser.why_none():
        testlib.skip(browser.why_none())
    main()
