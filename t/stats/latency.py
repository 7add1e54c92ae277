"""t/stats/latency.py: `stats latency` counts what clients are answered, by protocol and kind, with both drivers and through another node."""

import os
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402

ROUNDS = 50


def latencies(node):
    """The figures by request and name."""
    return {tuple(name.rsplit(":", 1)): int(value) for name, value in node.stats("latency").items()}


def work(node):
    with node.connect() as c:
        for _ in range(ROUNDS):
            assert c.set(b"key", b"1") == b"STORED\r\n"
            assert c.get(b"key") == b"1" and c.get(b"none") is None
            assert c.ask(b"incr key 1\r\n") == b"2\r\n"
            assert c.ask(b"mg key\r\n") == b"HD\r\n"
            assert c.ask(b"delete none\r\n") == b"NOT_FOUND\r\n"


def counts_by_kind(*options):
    with testlib.ringcached(["-t", "1", *options]) as node:
        work(node)
        # The figures are those of seconds that are over.
        testlib.wait_for(lambda: latencies(node).get(("text:delete", "count")) == ROUNDS, lambda: "all answers: %s" % latencies(node))
        found = latencies(node)
        for kind in ("text:set", "text:get_hit", "text:get_miss", "text:count", "meta:get_hit", "text:delete"):
            assert found[kind, "count"] == ROUNDS, (kind, {k: v for k, v in found.items() if k[1] == "count"})
            assert 0 < found[kind, "p50"] <= found[kind, "p99"] <= found[kind, "p9999"] < 60e9, found
        # They leave the windows.
        testlib.wait_for(lambda: latencies(node)["text:set", "count_1s"] == 0, "a second without a set")
        assert latencies(node)["text:set", "count"] == ROUNDS


def counts_what_others_answer():
    with testlib.Cluster(2, ["-t", "1", "--peer-timeout=30000"]) as cluster:
        with cluster.nodes[0].connect() as c:
            for n in range(ROUNDS):
                assert c.set(b"k%d" % n, b"1") == b"STORED\r\n"
                assert c.get(b"k%d" % n) == b"1"
        forwarded = int(cluster.nodes[0].stats()["forwarded_out"])
        assert forwarded > 0

        def counted():
            found = latencies(cluster.nodes[0])
            return sum(found.get(("text:forwarded_" + kind, "count"), 0) for kind in ("read", "change"))
        testlib.wait_for(lambda: counted() == forwarded, lambda: "%d answers of the other node, of which %d count" % (forwarded, counted()))


def main():
    begun = time.monotonic()
    counts_by_kind()
    counts_by_kind("--io=event")
    counts_what_others_answer()
    print("%.1f s" % (time.monotonic() - begun))


main()
