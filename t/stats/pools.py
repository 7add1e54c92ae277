#!/usr/bin/python3
"""`stats pools` and its forms in HTTP: each read counts once, for the pool of its key, in every protocol and on every path."""

import json
import os
import struct
import sys
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
import web  # noqa: E402
from resp import Resp  # noqa: E402

OPTIONS = ["--http=127.0.0.1:0", "-m", "64", "-t", "1"]
SCRIPTS = ["--scripts"] if testlib.run("--check-config", "--scripts")[0] == 0 else []
SMALL_POOL = "--pool=a,prefix=a:,max=4m,eviction=noeviction"
READS = 11  # of read_in_all_ways


def stat(nodes, pool, *names):
    """Sums over the nodes."""
    groups = [node.stats("pools") for node in nodes]
    return [sum(float(group["pools:%s:%s" % (pool, name)]) for group in groups) for name in names]


def redis(node, *commands):
    with node.connect() as c:
        for words in map(bytes.split, (*commands, b"PING")):
            c.send(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words))
        assert b"\n-" not in b"\n" + c.until(b"+PONG\r\n")


def read_in_all_ways(node, key):
    with node.connect() as c:
        c.ask(b"get @\r\ngets @ @\r\nmg @ v\r\nmg @ u\r\nmn\r\n".replace(b"@", key), b"MN\r\n")
    with node.connect() as c:
        c.send(struct.pack("!BBH4xI12x", 0x80, 0, len(key), len(key)) + key)
        c.exactly(24)
    redis(node, b"GET " + key, b"MGET %s %s" % (key, key), b"GETRANGE %s 0 1" % key)
    web.ask(web.http_port(node), "/v1/cache/" + key.decode())


def wait_for_latency(node, client, key, pool):
    testlib.wait_for(lambda: client.get(key) and stat([node], pool, "latency_p99") > [0], "the latency of " + pool)


class Pools(unittest.TestCase):
    def test_one_node(self):
        with testlib.Server(*OPTIONS) as server, server.connect() as c:
            c.set(b"k", b"1")
            read_in_all_ways(server, b"k")
            self.assertEqual(stat([server], "default", "items", "hits", "misses", "hit_ratio"), [1, READS, 0, 1])
            wait_for_latency(server, c, b"k", "default")

            self.assertEqual(c.ask(b"pools set a prefix=a: max=4m\r\n"), b"OK\r\n")
            c.ask(b"stats reset\r\n")
            c.set(b"a:k", b"1")
            redis(server, b"INCR a:k", b"APPEND a:k 1", b"TOUCH a:k", b"SELECT 3", b"HSET a:h f 1", b"HGET a:h g")
            c.ask(b"touch a:k 0\r\n")
            for key in b"a:k", b"a:none":
                read_in_all_ways(server, key)
            self.assertEqual(stat([server], "a", "items", "hits", "misses", "max_bytes"), [2, READS + 1, READS, 4 << 20])
            self.assertIn(b'\nringcache_pools_misses_total{pool="a"} %d\n' % READS, web.ask(web.http_port(server), "/metrics")[2])
            wait_for_latency(server, c, b"a:k", "a")
            self.assertEqual(stat([server], "default", "hits", "misses", "latency_p99"), [0, 0, 0])

            c.set(b"a:text", b"compressible " * 100)
            if c.ask(b"debugcompress\r\n") != b"ERROR\r\n":  # it needs --enable-debug-commands
                self.assertEqual(stat([server], "a", "compressed_items", "compressed_plain_bytes"), [1, 1300])
                self.assertGreater(stat([server], "a", "compression_ratio"), [2])
            before, = stat([server], "a", "hits")
            read_in_all_ways(server, b"a:text")
            self.assertEqual(stat([server], "a", "hits"), [before + READS])

            counters = "hits", "misses", "evictions", "evictions_max"
            for command, pool in (b"stats reset\r\n", "a"), (b"pools remove a\r\npools set b prefix=b:\r\n", "b"):
                c.ask(b"".join(b"ms a:%d 10000 q\r\n%s\r\nget a:%d a:none\r\n" % (n, b"x" * 10000, n if n < 9 else -1) for n in range(600))
                      + b"mn\r\n", b"MN\r\n")
                self.assertNotIn(0, stat([server], "a", *counters))
                c.ask(b"flush_all\r\n" + command + b"mn\r\n", b"MN\r\n")
                self.assertEqual(stat([server], pool, *counters), [0, 0, 0, 0])

            # These take all slots, including that of the removed pool.
            for n in range(15):
                self.assertEqual(c.ask(b"pools set p%d prefix=p%d:\r\n" % (n, n)), b"OK\r\n")
            values = [value for name, value in server.stats("pools").items() if name.endswith((":hits", ":misses", ":latency_p99"))]
            self.assertEqual(values, ["0"] * 3 * 17)

    def test_a_key_outgrows_its_pool(self):
        with testlib.Server(*OPTIONS, "--pool=a,prefix=a:,max=4m") as server, Resp(server.port) as r:
            self.assertIn("its pool", r.pipeline([("RPUSH", "a:list", *[b"x" * 4000] * 10)] * 60)[-1])

    def test_a_refused_write_counts_once(self):
        with testlib.Server(*OPTIONS, SMALL_POOL) as server, server.connect() as c, server.connect() as r:
            value = b"x" * 10000
            refused = sum(c.set(b"a:%d" % n, value) != b"STORED\r\n" for n in range(500))
            self.assertTrue(r.ask(b"*3\r\n$3\r\nSET\r\n$5\r\na:new\r\n$10000\r\n%s\r\n" % value).startswith(b"-OOM"))
            self.assertEqual(stat([server], "a", "refused_writes", "evicts"), [refused + 1, 0])

    def expect_each_refusal_once(self, nodes):
        value, (first, second, other) = b"x" * 10000, ("a:{k}1", "a:{k}2", "b:{k}")
        writes = [[("MSET", first, value, second, value)], [("RPUSH", first, value)], [("HSET", first, "f", value)],
                  [("MULTI",), ("SET", first, value), ("SET", second, value), ("EXEC",)]]
        if SCRIPTS:
            writes += [[("EVAL", "redis.call('SET', KEYS[1], ARGV[1])", 2, *keys, value)] for keys in ((first, second), (other, first))]
        with Resp(nodes[0].port) as r:
            r.pipeline([("SET", "a:{k}:%d" % n, value) for n in range(500)])
        for node in nodes:
            with Resp(node.port) as r:
                for commands in writes:
                    before, = stat(nodes, "a", "refused_writes")
                    self.assertIn("OOM", r.pipeline(commands)[-1])
                    self.assertEqual(stat(nodes, "a", "refused_writes"), [before + 1], commands[0][0])
        self.assertEqual(stat(nodes, "default", "refused_writes"), [0])

    def test_refused_transactions_and_scripts_count_once(self):
        with testlib.Server(*OPTIONS, *SCRIPTS, SMALL_POOL) as server, Resp(server.port) as r:
            self.expect_each_refusal_once([server])
            # A short write to a small hash admits a transaction until the reserve is low.
            r.call("HSET", "a:hash", "f", 1)
            for n in range(2000):
                before, = stat([server], "a", "refused_writes")
                reply = r.pipeline([("MULTI",), ("HSET", "a:hash", "f", 1), ("SET", "a:more:%d" % n, b"x" * 10000), ("EXEC",)])[-1]
                if reply != [0, "OK"]:
                    break
            self.assertRegex(reply, "^OOM command not allowed")
            self.assertEqual(stat([server], "a", "refused_writes"), [before + 1])

    def test_refusals_count_once_through_any_node(self):
        with testlib.Cluster(2, [*OPTIONS, *SCRIPTS, SMALL_POOL, "--hash-tags", "--replicas=0"]) as cluster:
            testlib.wait_for(lambda: all("pools:a:items" in node.stats("pools") for node in cluster.nodes), "the pool")
            self.expect_each_refusal_once(cluster.nodes)

    def test_cluster(self):
        with testlib.Cluster(3, [*OPTIONS, "-v", "--failover=auto", "--hot-keys", "--hot-keys-rate=1", "--pool=a,prefix=007"]) as cluster:
            nodes = cluster.nodes
            testlib.wait_for(lambda: all("pools:a:items" in node.stats("pools") for node in nodes), "the pool")
            key = next(key for key in (b"007%d" % n for n in range(100)) if cluster.holders(key)[0] == "n1")
            probes = stat(nodes, "default", "hits", "misses")  # those of the cluster's start
            with nodes[0].connect() as c:
                read_in_all_ways(nodes[0], key)
                c.set(key, b"1")
                read_in_all_ways(nodes[0], key)
                self.assertEqual(stat(nodes, "a", "hits", "misses"), [READS, READS])
                testlib.wait_for(lambda: c.get(key) and nodes[0].stats("near")["hits"] != "0", "a cached copy")
                before, = stat(nodes, "a", "hits")
                read_in_all_ways(nodes[0], key)
                self.assertEqual(stat(nodes, "a", "hits"), [before + READS])
            with nodes[2].connect() as c:
                absent = next(key for key in (b"007x%d" % n for n in range(100)) if cluster.holders(key)[0] == "n1")
                testlib.wait_for(lambda: c.get(absent) or stat(nodes[2:], "a", "latency_p99") > [0], "the latency of forwarded reads")
            self.assertEqual(stat(nodes[1:2], "a", "latency_p99") + stat(nodes, "default", "hits", "misses"), [0, *probes])
            primary = json.loads(web.ask(web.http_port(nodes[0]), "/v1/activity")[2])["nodes"][1]["pools"]
            self.assertEqual((primary["pools:a:prefix"], primary["pools:a:items"]), ("007", 1))


if __name__ == "__main__":
    unittest.main()
