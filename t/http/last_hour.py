#!/usr/bin/python3
"""/v1/history: a server records points and events while nobody watches. Its own requests for statistics stay out of the slow log."""

import json
import os
import sys
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
import web  # noqa: E402

OPTIONS = ["-m", "64", "-t", "1", "--http=127.0.0.1:0", "-v"]


def history(server):
    status, _, body = web.ask(web.http_port(server), "/v1/history")
    assert status == 200, body
    return json.loads(body)


def events(server):
    return [(event["kind"], event["node"], event["detail"]) for event in history(server)["events"]]


class LastHour(unittest.TestCase):
    def step(self, server, c):
        """Moves the clock on by one point."""
        count = len(history(server)["points"]["time"])
        self.assertEqual(c.ask(b"debugtime 5\r\n"), b"OK\r\n")
        testlib.wait_for(lambda: len(history(server)["points"]["time"]) > count, "a point")

    def test_standalone(self):
        with testlib.Server(*OPTIONS) as server, server.connect() as c:
            self.assertEqual(events(server), [("start", "", "")])
            for number in range(50):
                c.set(b"k%d" % number, b"v")
            self.step(server, c)
            self.assertEqual(c.ask(b"stats reset\r\n"), b"RESET\r\n")
            self.step(server, c)
            points = history(server)["points"]
            self.assertTrue(0 < points["writes"][0] <= 10.6, points)
            self.assertEqual((points["writes"][1], points["items"], points["lag_us"]), (None, [50, 50], [None, None]))

            # A survey that is under way can miss a command, and see the next.
            for command in (b"flush_all", b"pools set carts prefix=secret: max=4m", b"slow_threshold 777", b"cache_memlimit 128",
                            b"pools set carts prefix=hidden: ttl=60 max=8m"):
                count = len(events(server))
                self.assertEqual(c.ask(command + b"\r\n"), b"OK\r\n")
                self.step(server, c)
                if len(events(server)) == count:
                    self.step(server, c)
            self.assertEqual([(kind, detail) for kind, _, detail in events(server)],
                             [("start", ""), ("reset", ""), ("flush", ""), ("pool", "carts added"), ("setting", "slow-threshold: 10000 -> 777"),
                              ("setting", "memory-limit: 64 -> 128"), ("pool", "carts prefix"), ("pool", "carts ttl: 0 -> 60"),
                              ("pool", "carts max_bytes: 4194304 -> 8388608")])

    def test_records_unasked(self):
        with testlib.Server(*OPTIONS) as server, server.connect() as c:
            self.assertEqual(events(server), [("start", "", "")])
            before = int(server.stats()["uptime"])
            self.assertEqual(c.ask(b"debugtime 5\r\n"), b"OK\r\n")
            testlib.wait_for(lambda: int(server.stats()["uptime"]) >= before + 8, "a tick of the recorder")
            answer = history(server)
            self.assertLess(answer["points"]["time"][0], answer["time"] - 0.1)

    def test_cluster(self):
        with testlib.Cluster(3, OPTIONS) as cluster, cluster.nodes[0].connect() as c:
            first = cluster.nodes[0]
            # Only n0's clock will run ahead. A node that is younger than one of its steps would seem to have restarted.
            for node in cluster.nodes[1:]:
                with node.connect() as other:
                    self.assertEqual(other.ask(b"debugtime 60\r\n"), b"OK\r\n")
            cluster.wait_recovered()
            testlib.wait_for(lambda: events(first), "the first survey")
            # The log begins empty, without this test's own `stats`.
            for command, reply in ((b"slow_threshold 60000000", b"OK"), (b"stats reset", b"RESET"), (b"slow_threshold 1", b"OK")):
                self.assertEqual(c.ask(command + b"\r\n"), reply + b"\r\n")
            for number in range(30):
                c.set(b"k%d" % number, b"v")
            self.step(first, c)
            self.step(first, c)
            points = history(first)["points"]
            self.assertEqual([points[name][-1] for name in ("items", "limit_bytes", "nodes", "nodes_down")], [30, 3 << 26, 3, 0])
            for path in ("/v1/overview", "/v1/activity", "/metrics"):
                self.assertEqual(web.ask(web.http_port(first), path)[0], 200)
            slow = json.loads(web.ask(web.http_port(first), "/v1/stats/slow")[2])
            commands = {value for name, value in slow.items() if name.endswith(":command")}
            self.assertTrue(commands and "stats" not in commands, commands)

            testlib.wait_for(lambda: events(cluster.nodes[1]), "the first survey of n1")
            known = len(events(first))
            cluster.nodes[2].kill()
            testlib.wait_for(lambda: ("failover", "n2", "") in events(first)[known:], "the failover")
            self.step(first, c)
            cluster.nodes[2].start()
            testlib.wait_for(lambda: ("failback", "n2", "") in events(first)[known:], "the failback")
            self.assertEqual([kind for kind, node, _ in events(first)[known:] if node == "n2"][:3], ["down", "failover", "restart"])
            self.assertIn(1, history(first)["points"]["nodes_down"])
            testlib.wait_for(lambda: ("failover", "n2", "") in events(cluster.nodes[1]), "the failover in the record of n1")


if __name__ == "__main__":
    unittest.main()
