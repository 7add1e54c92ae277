#!/usr/bin/env python3
"""t/region/values.py: items travel between two regions with share=values, and concurrent changes settle."""

import contextlib
import os
import sys
import time

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", name) for name in ("lib", "items")]

import table
import testlib
from forms import full_story
from regions import Region, World, pool
from resp import Resp

ALL_KEYS = "default,share=values"
TOO_LARGE = {"list-above-1-mb", "zset-slices", "zset-slices-edited"}


class Pair:
    """Two running regions, and a client of each."""

    def __init__(self, world, stack):
        self.world, (self.east, self.west) = world, world.regions
        self.a, self.b = (stack.enter_context(Resp(region.port)) for region in world.regions)
        self.text_a, self.text_b = (stack.enter_context(region.connect()) for region in world.regions)

    @contextlib.contextmanager
    def apart(self):
        """The regions hear of each other's changes only at the end."""
        self.world.wait_settled()
        self.world.cut()
        for region in self.world.regions:
            testlib.wait_for(lambda: all(fields["state"] != "streaming" for fields in region.sources().values()), "broken streams")
        yield
        self.world.heal()
        self.world.wait_settled()

    def both(self, *command):
        return [self.a.call(*command), self.b.call(*command)]


@contextlib.contextmanager
def pair(east, west, delay=None):
    with World(east, west, delay=delay) as world, contextlib.ExitStack() as stack:
        world.wait_settled()
        yield Pair(world, stack)


def mutual(count=1):
    return pair(Region("east", count, [pool("s", "values", "west", "60s")]), Region("west", count, [pool("s", "values", "east", "60s")]), 0)


def arrives(client, command, expected):
    testlib.wait_for_value(lambda: client.call(*command), expected, "the reply to %.100r" % (command,))


# ---------------------------------------------------------------- one way

def check_samples(region):
    samples = [sample for sample in table.SAMPLES if sample.is_in_backups]
    table.check(region.nodes[0], None, 2, samples)


def every_kind_of_item_travels_and_is_copied():
    table.SAMPLES[:] = [sample for sample in table.SAMPLES if sample.type != "stream" and sample.name not in TOO_LARGE]
    east = Region("east", 1, [ALL_KEYS], table.OPTIONS)
    west = Region("west", 1, [ALL_KEYS + ",follow=east,max-stale=60s,ttl=1h,jitter=50%"], table.OPTIONS)
    with pair(east, west) as p:
        with table.Client(east) as client:
            client.write()
            client.edit()
        p.world.wait_settled()
        check_samples(west)
        assert west.total("copied_items") == 0

        assert p.b.call("FLUSHALL") == "OK"
        assert p.text_b.ask(b"regions copy default\r\n") == b"OK\r\n"
        p.world.wait_settled()
        check_samples(west)


@full_story
def an_item_that_does_not_fit_deletes_the_previous_one():
    east = Region("east", 1, [pool("s", "values")], ["-I", "4m"])
    west = Region("west", 1, [pool("s", "values", "east", "60s", max="4m", eviction="noeviction")])
    with pair(east, west) as p:
        keys = ["s:%d" % n for n in range(400)]
        p.a.pipeline([["SET", key, "old"] for key in keys] + [["SET", "s:large", "old"], ["HSET", "s:hash", "a", "old"]])
        p.world.wait_settled()
        p.a.pipeline([["SET", "s:large", "x" * (2 << 20)]] + [["SET", key, "x" * 20000] for key in keys] + [["HSET", "s:hash", "a", "x" * 200000]])
        p.world.wait_settled()
        assert set(p.b.pipeline([["STRLEN", key] for key in keys])) == {0, 20000}
        assert p.b.call("EXISTS", "s:large", "s:hash") == 0
        assert west.total("conflicts") == 2 + len(keys) - p.b.call("DBSIZE") and west.total("flushes") == 0


@full_story
def a_copy_keeps_its_rate_and_lets_changes_pass():
    east = Region("east", 1, [pool("s", "values")], ["--refill-rate=1"])
    west = Region("west", 1, [pool("s", "values", "east", "60s")])
    with pair(east, west) as p:
        p.a.pipeline([["SET", "s:%d" % n, "x" * 1000] for n in range(3000)])
        p.world.wait_settled()
        assert p.b.call("FLUSHALL") == "OK" and p.b.call("SET", "s:7", "own") == "OK" and p.b.call("SET", "s:only-here", "own") == "OK"
        begun = time.monotonic()
        assert p.text_b.ask(b"regions copy s\r\n") == b"OK\r\n"
        testlib.wait_for(lambda: west.total("copied_items"), "the first copied item")
        p.a.call("SET", "s:live", 1)
        arrives(p.b, ("GET", "s:live"), b"1")
        assert west.total("copied_items") < 2500
        p.world.wait_settled()
        assert time.monotonic() - begun > 2.5
        assert west.total("copied_items") == 2999 and p.b.call("MGET", "s:7", "s:only-here") == [b"own", b"own"]


@full_story
def a_copy_repairs_a_gap_without_a_flush():
    east = Region("east", 1, [pool("s", "values")], ["--region-backlog=1"])
    west = Region("west", 1, [pool("s", "values", "east", "off")])
    with pair(east, west, 0) as p:
        p.a.call("MSET", "s:changed", "old", "s:same", "old")
        arrives(p.b, ("GET", "s:same"), b"old")
        before = p.text_b.ask(b"mg s:same c\r\n")
        with p.apart():
            p.a.call("SET", "s:changed", "new")
            p.a.pipeline([["DEL", *("s:%0100d" % (1000 * i + n) for n in range(1000))] for i in range(30)])
        arrives(p.b, ("GET", "s:changed"), b"new")
        p.world.wait_settled()
        assert west.total("gaps") > 0 and west.total("flushes") == 0 and p.text_b.ask(b"mg s:same c\r\n") == before


# ---------------------------------------------------------------- both ways

def edits_in_turn_build_on_each_other(p):
    for n, writer, reader in (1, p.a, p.b), (2, p.b, p.a), (3, p.b, p.a):
        assert writer.call("INCR", "s:counter") == n
        arrives(reader, ("GET", "s:counter"), b"%d" % n)
    p.world.wait_settled()
    assert p.a.call("INCR", "s:counter") == 4
    arrives(p.b, ("GET", "s:counter"), b"4")


def concurrent_changes_settle(p):
    edits = {"append": b"append # 0 0 1\r\nx", "replace": b"replace # 0 0 1\r\nx", "incr": b"incr # 1", "shorter": b"touch # 100",
             "setrange": ("SETRANGE", 0, "x"), "xx": ("SET", "x", "XX"), "pexpire": ("PEXPIRE", 100000)}
    misses = {"incr": b"incr # 1", "append": b"append # 0 0 1\r\nx", "cas": b"cas # 0 0 1 1\r\nx", "xx": ("SET", "x", "XX"), "hdel": ("HDEL", "a"),
              "past": b"touch # -1"}

    def run(key, command):
        if isinstance(command, bytes):
            p.text_b.ask(command.replace(b"#", key.encode()) + b"\r\n")
        else:
            p.b.call(command[0], key, *command[1:])

    p.a.pipeline([["SET", "s:edit-" + name, 1] for name in [*edits, "twice"]] + [["HSET", "s:edit-hash", "a", 1]])
    p.a.pipeline([["SET", "s:" + name, "old"] for name in ("same-size", "other-size", "getset", "revived", "slid")] + [["EXPIRE", "s:slid", 100]])
    with p.apart():
        p.a.pipeline([["DEL", "s:edit-" + name] for name in [*edits, "hash"]] + [["INCR", "s:edit-twice"], ["DEL", "s:revived", "s:slid"]])
        p.a.pipeline([["SET", "s:" + name, "one"] for name in ("same-size", "other-size", "getset", "new", *("miss-" + name for name in misses))])
        p.a.pipeline([["SET", "s:" + name, "session", "EX", 1000] for name in ("sliding", "gat", "cut-short", "leased")])
        for name, command in edits.items():
            run("s:edit-" + name, command)
        for name, command in misses.items():
            run("s:miss-" + name, command)
        p.b.pipeline([["HSET", "s:edit-hash", "b", 2], ["INCR", "s:edit-twice"], ["EXPIRE", "s:slid", 1000], ["SET", "s:same-size", "two"],
                      ["SET", "s:other-size", "second"], ["GETSET", "s:getset", "two"], ["SET", "s:new", "two"], ["SET", "s:revived", "two"],
                      ["EXPIRE", "s:sliding", 1000], ["GETEX", "s:sliding", "EX", 1000], ["EXPIRE", "s:cut-short", 50]])
        assert p.text_b.ask(b"gat 1000 s:gat\r\n") == b"END\r\n" and p.text_b.ask(b"mg s:leased N30\r\n") == b"HD W\r\n"
    for name in *("edit-" + name for name in [*edits, "hash", "twice"]), *("miss-" + name for name in misses), "slid":
        assert p.both("EXISTS", "s:" + name) == [0, 0], name
    assert p.both("MGET", "s:same-size", "s:other-size", "s:getset", "s:new", "s:revived") == [[b"two", b"second", b"two", b"two", b"two"]] * 2
    assert p.a.call("MGET", "s:sliding", "s:gat", "s:cut-short", "s:leased") == [b"session"] * 4
    assert p.a.call("TTL", "s:sliding") > 900 and 0 < p.a.call("TTL", "s:cut-short") <= 50


def a_longer_ttl_travels_without_the_value(p):
    value = os.urandom(50000)
    p.a.pipeline([["SET", "s:ms", value, "EX", 100], ["HSET", "s:fields", "a", value], ["EXPIRE", "s:fields", 100]])
    p.text_a.set(b"s:seconds", value, exptime=100)
    p.world.wait_settled()
    before = p.east.total("bytes") + p.west.total("bytes")
    p.b.pipeline([["PEXPIREAT", "s:ms", table.EARLY_MS], ["PERSIST", "s:fields"]])
    assert p.text_b.ask(b"touch s:seconds 5000\r\n") == b"TOUCHED\r\n"
    testlib.wait_for(lambda: p.a.call("TTL", "s:seconds") > 4000 and abs(p.a.call("PEXPIRETIME", "s:ms") - table.EARLY_MS) <= 2, "longer TTLs")
    arrives(p.a, ("TTL", "s:fields"), -1)
    assert p.east.total("bytes") + p.west.total("bytes") - before < len(value)
    p.b.call("EXPIRE", "s:ms", 50)
    testlib.wait_for(lambda: 0 < p.a.call("TTL", "s:ms") <= 50, "the shorter TTL")


def marks_and_expired_fields_stay_local(p):
    p.a.pipeline([["SET", "s:stale", 1], ["SET", "s:won", 1, "EX", 100], ["HSET", "s:reaped", "a", 1, "b", 2], ["HPEXPIRE", "s:reaped", 300, "FIELDS", 1, "a"]])
    logged = sum(node.region_stats()["log_changes"] for region in (p.east, p.west) for node in region.nodes)
    assert p.text_a.ask(b"mg s:won R1000\r\n") == b"HD W\r\n" and p.text_a.ask(b"mg s:lease N30\r\n") == b"HD W\r\n"
    for region in p.east, p.west:
        testlib.wait_for(lambda: any(int(node.stats()["expired_fields"]) for node in region.nodes), "a reaped field")
    p.world.wait_settled()
    if p.east.count == 1:
        assert sum(region.nodes[0].region_stats()["log_changes"] for region in (p.east, p.west)) == logged
    assert p.b.call("MGET", "s:won", "s:lease", "s:stale") == [b"1", None, b"1"] and p.both("HKEYS", "s:reaped") == [[b"b"]] * 2
    assert p.text_a.ask(b"md s:stale I\r\n") == b"HD\r\n"
    arrives(p.b, ("EXISTS", "s:stale"), 0)


def hot_keys_settle_and_are_sent_rarely(p):
    for n in range(200):
        p.a.send("SET", "s:hot", "east%d" % n)
        p.b.send("SET", "s:hot", "west%d" % n)
        assert [p.a.read(), p.b.read()] == ["OK", "OK"]
    p.world.wait_settled()
    assert p.both("GET", "s:hot") in ([b"east199"] * 2, [b"west199"] * 2)

    before, begun = p.west.total("changes"), time.monotonic()
    for n in range(500):
        p.a.call("HSET", "s:busy", n, n)
    arrives(p.b, ("HLEN", "s:busy"), 500)
    assert p.west.total("changes") - before <= 2 + 10 * (time.monotonic() - begun)


def a_blocked_client_gets_an_element(p):
    with Resp(p.west.port) as waiter:
        waiter.send("BLPOP", "s:queue", 0)
        testlib.wait_for(lambda: b"blocked_clients:1" in client_info(p.west), "the blocked client")
        p.a.call("RPUSH", "s:queue", "job")
        assert waiter.read() == [b"s:queue", b"job"]


def client_info(region):
    with contextlib.ExitStack() as stack:
        return b"".join(stack.enter_context(Resp(node.port)).call("INFO", "clients") for node in region.nodes)


BOTH_WAYS = [edits_in_turn_build_on_each_other, concurrent_changes_settle, a_longer_ttl_travels_without_the_value, marks_and_expired_fields_stay_local,
             hot_keys_settle_and_are_sent_rarely, a_blocked_client_gets_an_element]


def two_servers_follow_each_other(count=1):
    with mutual(count) as p:
        before = p.world.wait_settled()
        for story in BOTH_WAYS:
            story(p)
        p.world.expect_no_flush(before)


def a_write_between_two_flushes_does_not_stay():
    """The follower applies the first flush after the source has made the second."""
    east, west = Region("east", 1, [pool("s", "values")]), Region("west", 1, [pool("s", "values", "east", "60s")])
    with pair(east, west) as p:
        def sent():
            return east.nodes[0].region_stats()["s:sent_bytes"]
        with west.nodes[0].paused():
            before = sent()
            assert [p.a.call("FLUSHALL"), p.a.call("SET", "s:k", os.urandom(20000))] == ["OK", "OK"]
            testlib.wait_for(lambda: sent() > before + 20000, "the value to be sent")
            assert p.a.call("FLUSHALL") == "OK"
        p.world.wait_settled()
        assert p.both("EXISTS", "s:k") == [0, 0]


@full_story
def two_clusters_follow_each_other():
    two_servers_follow_each_other(3)


@full_story
def values_travel_across_failovers():
    """Each round has other primaries. In the last one, nodes have keys back for which they still have old entries."""
    east, west = Region("east", 3, [pool("s", "values", "west", "60s")]), Region("west", 3, [pool("s", "values", "east", "60s")])
    keys = ["s:%d" % n for n in range(200)]
    with World(east, west) as world:
        def read(region):
            with Resp(region.port) as client:
                return client.pipeline([["GET", key] for key in keys])

        def write(region, *words):
            world.wait_settled()
            with Resp(region.port) as client:
                client.pipeline([[words[0], key, *words[1:]] for key in keys])
            world.wait_settled()

        before = world.wait_settled()
        write(east, "SET", "a")
        for region in east, west:
            region.kill_node(region.nodes[0])
            testlib.wait_for_value(lambda: read(region), [b"a"] * len(keys), "the values after a failover")
        world.wait_settled()
        write(west, "APPEND", "b")
        assert read(east) == read(west) == [b"ab"] * len(keys)

        for region in east, west:
            region.start_node(region.nodes[0])
        world.wait_settled()
        write(east, "APPEND", "c")
        assert read(east) == read(west) == [b"abc"] * len(keys)
        world.expect_no_flush(before)


@full_story
def a_copy_has_the_items_of_a_promoted_replica():
    east, west = Region("east", 3, [pool("s", "values")]), Region("west", 1, [pool("s", "values", "east", "60s")])
    with pair(east, west) as p:
        p.a.pipeline([["HSET", "s:%d" % n, "a", n] for n in range(200)])
        p.world.wait_settled()
        east.kill_node(east.nodes[0])
        p.world.wait_settled()
        assert p.b.call("FLUSHALL") == "OK" and p.text_b.ask(b"regions copy s\r\n") == b"OK\r\n"
        p.world.wait_settled()
        assert p.b.pipeline([["HGET", "s:%d" % n, "a"] for n in range(200)]) == [b"%d" % n for n in range(200)]


@full_story
def a_very_large_string_keeps_its_latest_ttl():
    options = ["-m", "256", "-I", "100m"]
    with pair(Region("east", 1, [pool("s", "values")], options), Region("west", 1, [pool("s", "values", "east", "60s")], options)) as p:
        value = table.pattern("large", 80 << 20)
        assert p.a.call("SET", "s:large", value, "EX", 100) == "OK"
        p.a.pipeline([["EXPIRE", "s:large", 5000], ["SET", "s:small", 1]])
        p.world.wait_settled()
        assert p.b.call("MGET", "s:large", "s:small") == [value, b"1"] and p.b.call("TTL", "s:large") > 4000


STORIES = [every_kind_of_item_travels_and_is_copied, an_item_that_does_not_fit_deletes_the_previous_one, a_copy_keeps_its_rate_and_lets_changes_pass,
           a_copy_repairs_a_gap_without_a_flush, two_servers_follow_each_other, two_clusters_follow_each_other, values_travel_across_failovers,
           a_copy_has_the_items_of_a_promoted_replica, a_very_large_string_keeps_its_latest_ttl, a_write_between_two_flushes_does_not_stay]


def main():
    arguments = testlib.arguments_of(__doc__)
    for story in STORIES:
        if testlib.is_selected(story, arguments):
            begun = time.monotonic()
            story()
            print("ok %s, %.1f s" % (story.__name__, time.monotonic() - begun))


if __name__ == "__main__":
    main()
