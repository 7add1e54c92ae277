#!/usr/bin/env python3
"""t/region/values.py: items travel between two regions with share=values, and concurrent changes settle."""

import contextlib
import os
import sys
import threading
import time

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", name) for name in ("lib", "items")]

import table
import testlib
import values_commands
from forms import full_story
from regions import Region, World, pool
from resp import Error, Resp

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


@full_story
def a_copy_extends_the_ttl_of_an_equal_item():
    with pair(Region("east", 1, [pool("s", "values")]), Region("west", 1, [pool("s", "values", "east", "60s")])) as p:
        p.a.pipeline([["SET", key, "east", "EX", 5000] for key in ("s:equal", "s:other")])
        p.world.wait_settled()
        p.b.pipeline([["SET", "s:equal", "east", "EX", 100], ["SET", "s:other", "west", "EX", 100]])
        assert p.text_b.ask(b"regions copy s\r\n") == b"OK\r\n"
        p.world.wait_settled()
        assert p.b.call("TTL", "s:equal") > 4000 and 0 < p.b.call("TTL", "s:other") <= 100


@full_story
def every_write_command_travels():
    for count in 1, 3:
        with World(Region("east", count, [pool("s", "values")], ["--scripts"]), Region("west", 1, [pool("s", "values", "east", "60s")])) as world:
            values_commands.check(world)


@full_story
def the_first_writes_of_new_regions_arrive():
    east, west = Region("east", 1, [pool("s", "values", "west", "off")]), Region("west", 1, [pool("s", "values", "east", "off")])
    with World(east, west) as world, Resp(east.port) as a, Resp(west.port) as b:
        assert a.call("SET", "s:east", 1) == b.call("SET", "s:west", 1) == "OK"
        world.wait_settled()
        assert [client.call("MGET", "s:east", "s:west") for client in (a, b)] == [[b"1", b"1"]] * 2, world.sources()


@full_story
def the_largest_structures_travel():
    with pair(Region("east", 1, [pool("s", "values")]), Region("west", 1, [pool("s", "values", "east", "60s")])) as p:
        fields = [b"%08d" % n for n in range(32768)]
        assert p.a.call("ZADD", "s:zset", *(word for field in fields for word in (0.1, field))) == len(fields)
        assert p.a.call("HSETEX", "s:hash", "EX", 1000, "FIELDS", len(fields), *(word for field in fields for word in (field, ""))) == 1
        assert p.a.call("RPUSH", "s:list", *fields) == len(fields)
        p.world.wait_settled()
        assert p.b.pipeline([["ZCARD", "s:zset"], ["HLEN", "s:hash"], ["LLEN", "s:list"]]) == [len(fields)] * 3


@full_story
def a_follower_tells_its_clients():
    options = ["--notify-keyspace-events=EA", "--compress"]
    with pair(Region("east", 1, [pool("s", "values")]), Region("west", 1, [pool("s", "values", "east", "60s")], options)) as p:
        with Resp(p.west.port) as listener:
            listener.call("PSUBSCRIBE", "__keyevent@0__:*")
            with Resp(p.west.port) as watcher:
                number = watcher.call("CLIENT", "ID")
                watcher.call("SUBSCRIBE", "__redis__:invalidate")
                assert p.b.call("CLIENT", "TRACKING", "ON", "REDIRECT", number) == "OK"
                for command, event in (("SET", "v"), b"set"), (("DEL",), b"del"), (("HSET", "a", 1), b"restore"), (("EXPIRE", 100), b"restore"), \
                                      (("EXPIRE", 1000), b"expire"), (("PERSIST",), b"persist"):
                    p.b.call("TTL", "s:k")
                    p.a.call(command[0], "s:k", *command[1:])
                    assert listener.read()[2:] == [b"__keyevent@0__:" + event, b"s:k"], command
                    assert watcher.read()[2] == [b"s:k"], command


@full_story
def a_standby_keeps_its_journal():
    east, west = Region("east", 1, [pool("s", "values")]), Region("west", 1, [pool("s", "values", "east", "off")], ["--data-dir={dir}/data"])
    with World(east, west, delay=0) as world:
        world.wait_settled()
        with Resp(east.port) as client:
            client.pipeline([["SET", "s:string", "v", "EX", 100], ["HSET", "s:hash", "a", "x" * 100000], ["SET", "s:gone", 1]])
            world.wait_settled()
            client.pipeline([["EXPIRE", "s:string", 5000], ["DEL", "s:gone"]])
            world.wait_settled()
            world.cut()
            west.stop_node(west.nodes[0])
            client.call("SET", "s:later", 1)
        west.start_node(west.nodes[0])
        with Resp(west.port) as client:
            assert client.pipeline([["HSTRLEN", "s:hash", "a"], ["EXISTS", "s:gone", "s:later"]]) == [100000, 0] and client.call("TTL", "s:string") > 4000
            world.heal()
            arrives(client, ("GET", "s:later"), b"1")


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
    def field_arrives(ms):
        def is_there():
            return p.b.call("HPTTL", "s:reaped", "FIELDS", 1, "a")[0] > 0
        p.a.pipeline([["HSET", "s:reaped", "a", 1, "b", 2], ["HPEXPIRE", "s:reaped", ms, "FIELDS", 1, "a"]])
        testlib.wait_for(lambda: is_there() or not p.a.call("HEXISTS", "s:reaped", "a"), "a field that arrives or expires")
        return is_there()

    p.a.pipeline([["SET", "s:stale", 1], ["SET", "s:won", 1, "EX", 100]])
    assert any(field_arrives(ms) for ms in (300, 2000, 20000))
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


@contextlib.contextmanager
def logins(node, keys):
    """Creates a session every few milliseconds, and adds the confirmed ones to KEYS."""
    def run():
        with Resp(node.port) as client:
            while not done.wait(0.005):
                key = "s:%d" % time.monotonic_ns()
                if not any(isinstance(reply, Error) for reply in client.pipeline([["HSET", key, "user", "ada"], ["EXPIRE", key, 1000]])):
                    keys.append(key)
    done = threading.Event()
    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


@full_story
def a_standby_gets_the_sessions_of_a_restarting_source(count=1):
    east, west = Region("east", 3, [pool("s", "values")]), Region("west", count, [pool("s", "values", "east", "off")])
    with World(east, west, delay=0.02) as world:
        world.wait_settled()
        keys = []
        with logins(east.nodes[0], keys):
            for region, stop, node in [(east, east.stop_node, 1), (east, east.kill_node, 2), *[(west, west.stop_node, 0)] * (count > 1)]:
                enough = len(keys) + 50
                testlib.wait_for(lambda: len(keys) > enough, "more sessions")
                stop(region.nodes[node])
                world.wait_settled()
                region.start_node(region.nodes[node])
                world.wait_settled()
        world.wait_settled()
        with Resp(east.port) as a, Resp(west.port) as b:
            here, there = (client.pipeline([["EXISTS", key] for key in keys]) for client in (a, b))
        assert sum(here) > 100 and not [key for key, one, other in zip(keys, here, there) if one > other], (sum(here), sum(there))


@full_story
def a_cluster_as_a_standby_gets_them_too():
    a_standby_gets_the_sessions_of_a_restarting_source(3)


@full_story
def a_handover_deletes_no_session_in_the_other_region():
    east, west = Region("east", 3, [pool("s", "values", "west", "60s")]), Region("west", 1, [pool("s", "values", "east", "60s")])
    keys = ["s:%d" % n for n in range(200)]
    with pair(east, west) as p, Resp(east.nodes[0].port) as client:
        client.pipeline([["SET", key, "session"] for key in keys])
        east.stop_node(east.nodes[1])
        p.world.wait_settled()
        assert p.b.call("EXISTS", *keys) == len(keys) and west.total("copied_items") == 0


@full_story
def three_regions_settle():
    names = ["east", "south", "west"]
    regions = [Region(name, 1, [pool("s", "values", "+".join(other for other in names if other != name), "60s")],
                      ["--compress"] if name == "east" else []) for name in names]
    with World(*regions, delay=0.02) as world, contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Resp(region.port)) for region in regions]
        world.wait_settled()
        for n, client in enumerate(clients):  # a user who moves on, with the commands of a framework
            assert client.pipeline([["MULTI"], ["HSET", "s:user", n, "x" * 1000], ["PEXPIRE", "s:user", 100000], ["APPEND", "s:expires", ""],
                                    ["PEXPIRE", "s:expires", 50000], ["HLEN", "s:user"], ["EXEC"]])[-1][-1] == n + 1
            world.wait_settled()
        world.cut(regions[2], regions[0])
        clients[0].call("DEL", "s:user")
        arrives(clients[1], ("EXISTS", "s:user"), 0)
        clients[2].pipeline([["HSET", "s:user", "late", 1], ["SET", "s:marker", 1]])
        arrives(clients[1], ("EXISTS", "s:marker"), 1)
        assert clients[1].call("HEXISTS", "s:user", 0) == 0
        world.heal()
        world.wait_settled()
        assert [client.call("HEXISTS", "s:user", 0) for client in clients] == [0] * 3
        assert [client.call("GET", "s:expires") for client in clients] == [b""] * 3


@full_story
def values_travel_after_a_clock_was_set_back():
    east, west = (Region(name, 1, [pool("s", "values", other, "60s")], clock_shift=0) for name, other in (("east", "west"), ("west", "east")))
    with pair(east, west) as p:
        east.nodes[0].shift_clock(3600)
        p.a.call("MSET", "s:a", "future", "s:b", "future")
        west.wait_state("refused")
        east.nodes[0].shift_clock(0)
        p.world.wait_settled()
        assert p.a.call("SET", "s:a", "east") == p.b.call("SET", "s:b", "west") == "OK"
        p.world.wait_settled()
        assert p.both("MGET", "s:a", "s:b") == [[b"east", b"west"]] * 2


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
           a_copy_has_the_items_of_a_promoted_replica, a_very_large_string_keeps_its_latest_ttl, a_write_between_two_flushes_does_not_stay,
           the_largest_structures_travel, a_follower_tells_its_clients, a_standby_keeps_its_journal, a_standby_gets_the_sessions_of_a_restarting_source,
           a_cluster_as_a_standby_gets_them_too, a_handover_deletes_no_session_in_the_other_region, three_regions_settle,
           values_travel_after_a_clock_was_set_back, a_copy_extends_the_ttl_of_an_equal_item, every_write_command_travels,
           the_first_writes_of_new_regions_arrive]


def main():
    arguments = testlib.arguments_of(__doc__)
    for story in STORIES:
        if testlib.is_selected(story, arguments):
            begun = time.monotonic()
            story()
            print("ok %s, %.1f s" % (story.__name__, time.monotonic() - begun))


if __name__ == "__main__":
    main()
