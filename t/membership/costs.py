#!/usr/bin/python3
"""A node has no hidden costs: memory, bandwidth, iowait, lost small items or misleading statistics."""

import glob
import os
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import expected_skips  # noqa: E402
import testlib  # noqa: E402
from forms import full_story  # noqa: E402

MIB = 1 << 20


def store(c, keys, value):
    for at in range(0, len(keys), 1000):
        sets = (b"set %s 0 0 %d noreply\r\n%s\r\n" % (key, len(value), value) for key in keys[at:at + 1000])
        assert c.ask(b"".join(sets) + b"mn\r\n") == b"MN\r\n"


def numbered(prefix, count):
    return [b"%s:%d" % (prefix, n) for n in range(count)]


def plain_sets_have_a_latency():
    with testlib.Cluster(3, ["-t", "1"]) as cluster:
        c = cluster.nodes[0].connect()
        assert all(c.set(key, b"v") == b"STORED\r\n" for key in numbered(b"key", 300))

        def counted():
            return {name: n for name, n in cluster.stats("latency").items() if "set" in name and "count" in name}
        testlib.wait_for(lambda: max(counted().values(), default=0) == 300, counted)


def a_dead_replica_has_no_lag():
    with testlib.Cluster(3, ["-t", "1"]) as cluster:
        first, _, dead = cluster.nodes
        dead.kill()
        testlib.wait_for(lambda: "~" in first.stats("node")["topology"], "a failover")
        store(first.connect(), numbered(b"key", 300), b"v")
        testlib.wait_for(lambda: first.stats("node")["n0:lag_us"] == "0", "no lag")
        peers = first.stats("replication")
        assert peers["n2:lag_us"] == peers["n2:lag_operations"] == "0" and int(peers["n2:down_us"]) > 0, peers
        dead.start()


def the_backlog_follows_the_memory_limit():
    with testlib.Cluster(2, ["-m", "64"]) as cluster:
        assert int(cluster.nodes[0].stats("replication")["backlog_bytes"]) == 8 * MIB


@full_story
def the_acknowledged_backlog_is_released():
    with testlib.Cluster(3, ["-t", "1", "--replication-backlog=64"]) as cluster:
        first, _, last = cluster.nodes
        key = next(key for key in numbered(b"k" * 200, 200) if cluster.holders(key) == ["n0", "n1"])
        c = first.connect()
        store(c, [key] * 100000, b"v")
        full = first.rss()
        testlib.wait_for(lambda: first.rss() < full - 16 * MIB, lambda: "%d of %d bytes" % (first.rss(), full))
        # The released writes can still be waited for after a peer has failed.
        last.kill()
        testlib.wait_for(lambda: "~" in first.stats("node")["topology"], "a failover")
        assert c.ask(b"wait 1 10000\r\n") == b"WAIT 1\r\n"
        last.start()


@full_story
def the_refill_rate_limits_the_backlog_too():
    """A restarted node gets 8 MB, half of them from its peer's backlog."""
    with testlib.Cluster(2, ["-t", "1", "--refill-rate=2"]) as cluster:
        first, second = cluster.nodes
        store(first.connect(), numbered(b"key", 100), b"v" * 80000)
        testlib.wait_for(lambda: first.stats()["curr_items"] == "100", "replicas")
        second.kill()
        begun = time.monotonic()
        second.start()
        testlib.wait_for(lambda: second.stats()["curr_items"] == "100", "all items")
        assert time.monotonic() - begun > 3.5, "8 MB took %.1f s" % (time.monotonic() - begun)


@full_story
def hot_items_survive_a_resync_into_a_full_cache():
    """A node restarts with memory for half of its items."""
    with testlib.Cluster(3, ["-t", "1", "-m", "32", "--replication-backlog=1"]) as cluster:
        first, second, _ = cluster.nodes
        hot, c = numbered(b"hot", 2000), first.connect()
        store(c, hot, b"v" * 1000)
        store(c, numbered(b"cold", 24000), b"v" * 1000)
        for _ in range(3):
            assert all(c.get(key) for key in hot)
        time.sleep(3)  # an item that was just written does not count as cold
        second.options += ["-m", "8"]
        second.restart()
        cluster.ringctl("wait")
        lost = sum(c.get(key) is None for key in hot)
        assert lost < 20, "%d of 2000 hot items were lost" % lost
        # The items of one peer may all fit, if they arrive first.
        assert sum(int(second.stats("replication")[peer + ":declined"]) for peer in ("n0", "n2")) > 0


def an_idle_worker_is_not_in_iowait():
    if expected_skips.lacks_no_iowait():
        testlib.skip_part("this kernel has no IORING_ENTER_NO_IOWAIT")
        return
    with testlib.Server("-t", "1", user="root") as server:
        def waits():
            calls = [open(path).read().split() for path in glob.glob("/proc/%d/task/*/syscall" % server.pid)]
            return [int(call[4], 16) for call in calls if call[0] == "426"]  # io_uring_enter, and its flags
        if "with uring" in server.wait_ready().output():
            assert all(flags & 1 << 7 for flags in testlib.wait_for(waits, "a worker that waits"))
        else:
            testlib.skip_part("no io_uring here")


def a_class_that_is_written_keeps_a_page():
    """The small item is read after more large items than the cache holds."""
    with testlib.Server("-m", "16", "-t", "1") as server:
        c, lost = server.connect(), 0
        for turn in range(5):
            assert c.set(b"small:%d" % turn, b"x") == b"STORED\r\n"
            store(c, numbered(b"large:%d" % turn, 4000), b"v" * 10000)
            lost += c.get(b"small:%d" % turn) is None
        assert lost == 0, "%d of 5 small items were lost" % lost


def main():
    arguments = testlib.arguments_of(__doc__)
    for story in (plain_sets_have_a_latency, a_dead_replica_has_no_lag, the_backlog_follows_the_memory_limit,
                  the_acknowledged_backlog_is_released, an_idle_worker_is_not_in_iowait,
                  a_class_that_is_written_keeps_a_page, the_refill_rate_limits_the_backlog_too,
                  hot_items_survive_a_resync_into_a_full_cache):
        if testlib.is_selected(story, arguments):
            begun = time.monotonic()
            story()
            print("%-44s %.1f s" % (story.__name__, time.monotonic() - begun), flush=True)


main()
