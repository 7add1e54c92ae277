#!/usr/bin/python3
"""The dashboard shows the busiest clients and those of hot keys, with their names as text."""

import os
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import browser
import testlib
import web
from client_load import exchange, named, repeating
from dashboard import Page
from passwords import hashed
from resp import encode

MARKUP = "<img/src=x/onerror=alert(\"'1\")>"
OPTIONS = ["-m", "64", "-t", "1", "--http=127.0.0.1:0", "-v"]


def failed_logins(page):
    with tempfile.NamedTemporaryFile("w") as users:
        users.write("ops %s read,write,dump,administer\n" % hashed("secret"))
        users.flush()
        with testlib.Server(*OPTIONS, "--users=" + users.name, user="root") as server, server.connect() as c:
            for user in "ops", "ops", MARKUP:
                assert c.ask(encode("AUTH", user, "wrong")).startswith(b"-WRONGPASS")
            page.open("http://127.0.0.1:%d/#clients" % web.http_port(server))
            page.wait_headline("Log in to see the dashboard")
            page.log_in("ops", "secret", "The server is up")
            address = "127.0.0.1:%d" % c.socket.getsockname()[1]
            expected = [[address, "ops", "2"], [address, "\u2013", "1"]]
            testlib.wait_for_value(lambda: [row[:3] for row in page.rows("#login-rows")], expected, "the failed logins")
            page.keep("failed-logins")


def main():
    starting = Page()
    with testlib.Cluster(2, OPTIONS) as cluster, starting as page:
        pool = [named(node, MARKUP, "<b>lib") for node in cluster.nodes]
        text = cluster.nodes[1].connect()
        named(cluster.nodes[0], "worker", "redis-py").send(encode("BLPOP", "jobs", 0))

        def one_round():
            for c in pool:
                exchange(c, encode("GET", b"hot\x1b\xff") * 20, b"$-1\r\n" * 20)
            exchange(text, b"get user:42\r\n" * 5, b"END\r\n" * 5)

        with repeating(one_round):
            page.resize(1280, 844)
            page.open("http://127.0.0.1:%d/#clients" % web.http_port(cluster.nodes[0]))
            expected = [[MARKUP, "<b>lib", "2", "0"], ["\u2013", "(memcached)", "1", "0"], ["worker", "redis-py", "1", "1"]]
            testlib.wait_for_value(lambda: [[row[i] for i in (1, 3, 7, 9)] for row in page.rows("#client-rows")], expected, "the clients")
            page.keep("clients-load")
            page.visit("keys")
            page.wait_text("#senders", "user:42127.0.0.1:%d, (memcached)" % text.socket.getsockname()[1])
            key, client, _ = page.rows("#senders")[0]
            assert key == r"$'hot\x1b\xff'" and client.endswith(", %s, <b>lib" % MARKUP), (key, client)
            page.keep("keys-load")
        assert page.run("return document.querySelectorAll('#senders :is(img, b), #client-rows :is(img, b)').length") == 0
        assert not page.messages()
        failed_logins(page)


if __name__ == "__main__":
    if browser.why_none():
        testlib.skip(browser.why_none())
    main()
