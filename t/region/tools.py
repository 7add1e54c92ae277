#!/usr/bin/python3
"""What operators see of regions: `stats regions`, /metrics, `ringctl regions` and `ringctl status`."""

import json
import os
import re
import sys
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
import web  # noqa: E402
from forms import full_test  # noqa: E402
from passwords import hashed  # noqa: E402
from regions import Region, World, pool  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

HTTP = ["--http=notls:127.0.0.1:0", "-t", "1"]
NOT_READY = 8


def ctl(server, *arguments, status=0):
    """Returns both outputs."""
    return run_ringctl("-t", "60000", *arguments, at=server.port, status=status, timeout=None).output


def source_of(server, name, *arguments):
    return next(one for one in json.loads(ctl(server, "regions", "--json", *arguments))["pools"] if one["name"] == name)["sources"][0]


def metrics(server):
    body = web.ask(web.http_port(server), "/metrics")[2].decode()
    return {name: float(value) for name, value in re.findall(r"(?m)^ringcache_regions_(\S+) (\S+)$", body)}


class Tools(unittest.TestCase):
    def test_nothing_is_shared(self):
        with testlib.Server(*HTTP, "-v", "--pool=pages,prefix=pages:") as server:
            self.assertEqual((server.stats("regions"), metrics(server)), ({}, {}))
            self.assertIn("No pool is shared", ctl(server, "regions"))
            self.assertNotIn("regions", json.loads(ctl(server, "status", "--check", "--json")))
            self.assertIn("no shared pool is called pages", ctl(server, "regions", "copy", "pages", status=1))
            self.assertIn("regions copy POOL", ctl(server, "regions", "copy", status=2))
            self.assertIn("--dry-run", ctl(server, "regions", "copy", "pages", "--dry-run", status=2))

    def test_standalone(self):
        east = Region("east", 1, [pool("pages", "deletes"), pool("sess", "values")], HTTP)
        west = Region("west", 1, [pool("pages", "deletes", "east", "1h"), pool("sess", "values", "east", "off")], HTTP, clock_shift=0.1)
        with World(east, west, delay=0) as world:
            source, follower = east.nodes[0], west.nodes[0]
            world.wait_settled()
            with source.connect() as c:
                assert c.ask(b"delete pages:1\r\n") and c.set(b"sess:1", b"v") == b"STORED\r\n"
            testlib.wait_for(lambda: west.total("changes") >= 2, "two changes")
            self.check_views(source, follower)
            self.check_reset(source, follower)
            self.assertIn("shares only deletes", ctl(follower, "regions", "copy", "pages", status=1))
            self.assertIn("follows no region", ctl(source, "regions", "copy", "sess", status=1))
            self.check_early_follow(follower)
            world.cut()
            west.wait_state("down")
            self.check_outage(follower)

    def check_views(self, source, follower):
        labels = '{pool="pages",source="east"}'
        m = metrics(follower)
        self.assertEqual({name for name, value in m.items() if name.startswith("state" + labels[:-1]) and value},
                         {'state{pool="pages",source="east",state="streaming"}'})
        self.assertEqual((m["changes_total" + labels], m["max_stale_seconds" + labels], m["outage_seconds" + labels]), (1, 3600, 0))
        self.assertAlmostEqual(m["flush_in_seconds" + labels] + m["lag_seconds" + labels], 3600, delta=60)
        self.assertNotIn('flush_in_seconds{pool="sess",source="east"}', m)
        offset = 'clock_offset_seconds{pool="sess",source="east"}'
        testlib.wait_for(lambda: -0.25 < metrics(follower)[offset] < 0, "a source whose clock is behind")
        self.assertEqual((metrics(source)['followers{pool="pages"}'], metrics(source)["log_changes_total"]), (1, 2))
        self.assertEqual(json.loads(web.ask(web.http_port(follower), "/v1/stats/regions")[2]).keys(), follower.stats("regions").keys())
        self.assertRegex(ctl(follower, "regions"), r"(?s)^region west\n.*\npages +east +streaming .*\nsess +east +streaming +[\d.]+ s +never ")
        self.assertRegex(ctl(source, "regions"), r"\npages +deletes +1 ")
        self.assertIn("pool pages follows region east: streaming", ctl(follower, "status", "--check", "--verbose"))

    def check_reset(self, source, follower):
        for node in source, follower:
            ctl(node, "stats", "reset")
        self.assertEqual((source.region_stats()["log_changes"], follower.source("pages", "east")["changes"]), (0, 0))

    def check_early_follow(self, follower):
        early = ["pools", "set", "early", "--prefix=early:", "--share=values", "--follow=east", "--max-stale=1h"]
        said = testlib.wait_for(lambda: re.search("warning: .*", ctl(follower, *early)), "a warning")[0]
        self.assertRegex(said, "pool early cannot follow region east yet: .* does not share a pool early.* may be flushed")
        ctl(follower, "pools", "remove", "early")
        self.assertNotIn("warning", ctl(follower, "pools", "set", "pages", "--follow=east"))

    def check_outage(self, follower):
        """Only the pool without a bound is a fault yet."""
        error = source_of(follower, "pages")["errors"][0]["error"]
        self.assertRegex(ctl(follower, "regions"), r"pool pages, source east, on 127.0.0.1:\d+: .*127.0.0.1")
        self.assertFalse([name for name in metrics(follower) if "error" in name or error in name])
        status = json.loads(ctl(follower, "status", "--check", "--json", status=NOT_READY))
        self.assertEqual([(one["pool"], one["source"]) for one in status["troubles"]], [("sess", "east")])
        self.assertIn("cannot copy from region east (down)", ctl(follower, "regions", "copy", "sess", status=1))
        self.assertRegex(ctl(follower, "status"), r"\Awarning: .*\n\nregion_behind \(warning\): .* behind region east in pool sess")
        ctl(follower, *re.search(r"ringctl (pools set sess .*)", ctl(follower, "status"))[1].split())
        ctl(follower, "status", "--check")

    @full_test
    def test_advice_keeps_other_sources(self):
        remotes = ["--remote=%s,servers=127.0.0.1:%d,tls=no" % one for one in zip(("east", "south"), testlib.free_ports(2))]
        with testlib.Server("-t", "1", "--region=west", *remotes, "--pool=p,prefix=p:,share=values,follow=east+south,max-stale=off") as server:
            advice = "If region east stays down, stop following it in every region; here: ringctl pools set p --follow=south"
            testlib.wait_for(lambda: advice in ctl(server, "status"), "the advice")

    @full_test
    def test_cluster_with_logins(self):
        east = Region("east", 1, [pool("sess", "values")], HTTP)
        west = Region("west", 3, [pool("sess", "values", "east", "off")], [*HTTP, "--pool=" + pool("regions", "deletes")], users=True)
        west.write("users", "* read,write,dump\nops %s administer\n" % hashed("secret"))
        with World(east, west) as world:
            node = west.nodes[0]
            world.wait_settled()
            with east.connect() as c:
                for number in range(50):
                    assert c.set(b"sess:%d" % number, b"v") == b"STORED\r\n"
            world.wait_settled()
            merged = source_of(node, "sess")
            self.assertEqual((merged["state"], merged["changes"], merged["errors"]), ("streaming", west.total("changes"), []))
            nodes = json.loads(web.ask(web.http_port(node), "/v1/activity")[2])["nodes"]
            self.assertEqual([one["regions"].keys() for one in nodes], [node.stats("regions").keys()] * 3)
            self.assertIn("--user", ctl(node, "regions", "copy", "sess", status=1))
            login = "--user=" + west.write("ops", "ops:secret\n")
            before = {key: fields["copies"] for key, fields in west.sources().items()}
            self.assertIn("copied 0 missing items into pool sess", ctl(node, "regions", "copy", "sess", login))
            self.assertTrue(all(fields["copies"] > before[key] for key, fields in west.sources().items()))

            # Without the user "*", the secret reads the same through the peer port.
            west.write("users", "ops %s administer\n" % hashed("secret"))
            for one in west.nodes:
                testlib.wait_for(lambda one=one: "authentication required" in ctl(one, "regions", status=None), "a node that requires a login")
            operator = ["-S", west.secret.name, "-s", "127.0.0.1:%d/%d" % tuple(west.ports[0])]
            shown = json.loads(ctl(node, "regions", "--json", *operator))
            self.assertEqual((shown["region"], sorted(one["name"] for one in shown["pools"])), ("west", ["regions", "sess"]))
            self.assertEqual(source_of(node, "sess", *operator)["changes"], merged["changes"])

    @full_test
    def test_check_fails_from_half_of_max_stale(self):
        east, west = Region("east", 1, [pool("pages", "deletes")]), Region("west", 3, [pool("pages", "deletes", "east", "8s")])
        with World(east, west, delay=0) as world:
            node = west.nodes[0]
            world.wait_settled()
            flushes = source_of(node, "pages")["flushes"]
            world.cut()

            def troubles():
                status = json.loads(ctl(node, "status", "--json"))
                source = status["regions"]["pools"][0]["sources"][0]
                late = [one for one in status["troubles"] if one.get("source") == "east"]
                self.assertEqual(bool(late), max(source["lag_ms"], source["outage_ms"]) >= 4000)
                return late
            self.assertRegex(testlib.wait_for(troubles, "a trouble")[0]["text"], "behind region east in pool pages, and flushes the pool in")
            testlib.wait_for(lambda: source_of(node, "pages")["flushes"] > flushes, "a flush")
            self.assertIn("--follow=none", ctl(node, "status", "--check", status=NOT_READY))
            ctl(node, "wait")
            world.heal()
            world.wait_settled()
            ctl(node, "status", "--check")


if __name__ == "__main__":
    unittest.main()
