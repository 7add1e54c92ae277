#!/usr/bin/python3
"""/v1/activity reports the hot keys, latency, misses and slow log of every node, and keys in JSON also come decoded."""

import json
import os
import signal
import sys
import tempfile
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import certificates  # noqa: E402
import testlib  # noqa: E402
import web  # noqa: E402

OPTIONS = ["--http=127.0.0.1:0", "-m", "64", "-t", "1", "-v"]
EMPTY = {"hotkeys": {}, "latency": {}, "misses": {}, "slow": {}, "holders": {}, "pools": {}, "regions": {}}


def get(port, path):
    status, _, body = web.ask(port, path)
    assert status == 200, (path, status, body)
    return json.loads(body)


def keys_of(group):
    """The pairs of encoded and decoded keys in a group of statistics."""
    return {(value, group[name + "_text"]) for name, value in group.items() if name.endswith(":key")}


def keep_hot(client, key, condition):
    def look():
        client.ask(b"mg %s q\r\n" % key * 2000 + b"mn\r\n", b"MN\r\n")
        return condition()
    return testlib.wait_for(look, "the hot key %r" % key)


class Activity(unittest.TestCase):
    def test_decoded_keys(self):
        with testlib.Server(*OPTIONS, "--slow-threshold=1") as server, server.connect() as c:
            port = web.http_port(server)
            for key, pair in ((b"user:42", ("user%3A42", "user:42")), ('\u00fc"%41'.encode(), ("%C3%BC%22%2541", '\u00fc"%41')),
                              (b"\xff\x1b", ("%FF%1B", "$'\\xff\\x1b'"))):
                keep_hot(c, key, lambda: all(pair in keys_of(group) for group in (
                    get(port, "/v1/stats/hotkeys"), get(port, "/v1/stats/slow"), get(port, "/v1/overview")["hotkeys"],
                    get(port, "/v1/activity")["nodes"][0]["hotkeys"])))

    def test_other_nodes(self):
        with testlib.Cluster(3, [*OPTIONS, "--slow-threshold=1"]) as cluster, cluster.nodes[0].connect() as c:
            port = web.http_port(cluster.nodes[1])
            key = next(key for key in ("%03d" % n for n in range(100)) if cluster.holders(key.encode())[0] == "n0")

            def reported():
                nodes = get(port, "/v1/activity")["nodes"]
                other = nodes[0]
                return (key, key) in keys_of(other["hotkeys"]) & keys_of(other["slow"]) and "meta:get_miss:p99" in other["latency"] and nodes
            nodes = keep_hot(c, key.encode(), reported)
            self.assertEqual([node["name"] for node in nodes], ["n0", "n1", "n2"])
            self.assertIsInstance(nodes[0]["hotkeys"]["hotkeys:1:share"], float)
            self.assertGreaterEqual(nodes[0]["misses"]["all"], 2000)
            self.assertTrue(all("key_rate" in node["hotkeys"] and "slow:21:time" not in node["slow"] for node in nodes))

            cluster.nodes[2].process.send_signal(signal.SIGSTOP)
            try:
                testlib.wait_for(lambda: get(port, "/v1/activity")["nodes"][2] == {"name": "n2", **EMPTY}, "a hung node without activity")
                self.assertIn("key_rate", get(port, "/v1/activity")["nodes"][0]["hotkeys"])
            finally:
                cluster.nodes[2].process.send_signal(signal.SIGCONT)

    def test_certificates_and_connection_limits(self):
        own = certificates.Certificates(self.enterContext(tempfile.TemporaryDirectory()))
        os.chmod(own.path, 0o755)
        for name in os.listdir(own.path):
            os.chmod(own.file(name), 0o644)
        with testlib.Cluster(2, [*OPTIONS, "--http=btls:127.0.0.1:0", "-c", "500", *own.options()[1:]]) as cluster:
            port = web.http_port(cluster.nodes[0])
            other = testlib.wait_for(lambda: get(port, "/v1/cluster")["nodes"][1].get("stats"), "the other node's statistics")
            self.assertEqual((other["ssl_cert_ends"], other["max_connections"]), (int(cluster.nodes[1].stats()["ssl_cert_ends"]), 500))

    def test_needs_dump(self):
        with tempfile.NamedTemporaryFile("w") as users:
            users.write("* read\n")
            users.flush()
            with testlib.Server(*OPTIONS, "--users=" + users.name, user="root") as server, server.connect() as c:
                self.assertEqual(web.ask(web.http_port(server), "/v1/activity")[0], 401)
                self.assertTrue(c.ask(b"stats activity\r\n").startswith(b"CLIENT_ERROR"))


if __name__ == "__main__":
    unittest.main()
