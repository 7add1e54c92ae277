#!/usr/bin/python3
"""A follower with real servers: it applies changes, keeps its checkpoints through failovers and restarts, and flushes in time."""

import contextlib
import http.client
import os
import pathlib
import struct
import sys
import time
import unittest.mock

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import messages  # noqa: E402
import preload  # noqa: E402
import stream_follower  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from forms import full_story  # noqa: E402
from regions import SILENT, Region, World, pool  # noqa: E402
from resp import Push, Resp  # noqa: E402
from testlib import wait_for  # noqa: E402

MAX_STALE = 5
KEYS = [b"pages:%d" % i for i in range(200)]
OTHERS = [b"other:%d" % i for i in range(50)]
HTTP_PORT = testlib.free_ports(1)[0]


def world(sources=1, followers=1, share="deletes", max_stale="60s", source_options=(), follows=True, **more):
    """Marks a story with its regions: west follows east."""
    def mark(story):
        story.make = lambda: World(Region("east", sources, [pool("pages", share)], source_options),
                                   Region("west", followers, [pool("pages", share, "east" if follows else None, max_stale)], **more), delay=0)
        return story
    return mark


def fill(where, keys=(*KEYS, *OTHERS)):
    with where.connect() as c:
        c.send(b"".join(b"set %s 0 0 1\r\nv\r\n" % key for key in keys))
        assert {c.line() for _ in keys} == {b"STORED\r\n"}
        if len(getattr(where, "nodes", ())) > 1:
            assert c.ask(b"wait 1 10000\r\n") in (b"WAIT 1\r\n", b"WAIT 2\r\n")


def delete(where, keys):
    with where.connect() as c:
        c.send(b"".join(b"delete %s\r\n" % key for key in keys))
        assert {c.line() for _ in keys} <= {b"DELETED\r\n", b"NOT_FOUND\r\n"}


def present(where, keys=(*KEYS, *OTHERS)):
    with where.connect() as c:
        c.send(b"".join(b"get %s\r\n" % key for key in keys))
        return [key for key in keys if c.read_value() is not None]


def expect(where, keys):
    found = present(where)
    assert found == keys, "missing: %s; stale: %s" % ([key for key in keys if key not in found][:5], [key for key in found if key not in keys][:5])


def begin(w):
    """Fills the follower. Returns both regions and the losses so far, which must be none."""
    assert not w.wait_settled(), "the first start has counted a flush or a gap: %s" % w.losses()
    fill(w.regions[1])
    return *w.regions, w.losses()


def sleep_past_bound(since):
    time.sleep(max(0, since + MAX_STALE - time.monotonic()))


@full_story
@world(followers=3)
def failover_during_outage(w, _):
    east, west, before = begin(w)
    delete(east, KEYS[:50])
    w.wait_settled()
    expect(west, KEYS[50:] + OTHERS)
    w.cut()
    delete(east, KEYS[50:100])
    west.kill_node(west.nodes[0])
    voting.wait_writable(west.running())
    w.heal()
    w.expect_no_flush(before)
    expect(west, KEYS[100:] + OTHERS)


@world(options=["-F"])
def flushes_of_the_source(w, _):
    east, west, before = begin(w)
    with Resp(east.port) as source, Resp(west.port) as r, Resp(west.port, version=3) as tracker:
        assert r.pipeline([("SELECT", 3), ("SET", "pages:1", "v"), ("SELECT", 15), ("SET", "pages:1", "v")]) == ["OK"] * 4
        assert tracker.call("CLIENT", "TRACKING", "ON") == "OK" and tracker.call("GET", KEYS[1]) == b"v"
        assert east.connect().ask(b"flush_prefix pages:1\r\n") == b"OK\r\n"
        assert source.pipeline([("SELECT", 3), ("FLUSHDB",)]) == ["OK"] * 2
        w.wait_settled()
        assert tracker.read() == Push([b"invalidate", None])
        expect(west, [key for key in KEYS if not key.startswith(b"pages:1")] + OTHERS)
        assert r.pipeline([("GET", "pages:1"), ("SELECT", 3), ("GET", "pages:1")]) == [b"v", "OK", None]
        assert source.call("FLUSHALL") == "OK"
        w.expect_no_flush(before)
        expect(west, OTHERS)
        assert r.pipeline([("SELECT", 15), ("GET", "pages:1")]) == ["OK", None]


@world(options=["--data-dir={dir}/data", "--sync=always"])
def crash_is_a_gap(w, _):
    east, west, _ = begin(w)
    w.cut()
    west.kill_node(west.nodes[0])
    west.start_node(*west.nodes)
    expect(west, OTHERS)
    assert (west.total("gaps"), west.total("flushes")) == (1, 1)
    west.nodes[0].wait_output("flushed pool pages, which follows region east: this node does not know")


@full_story
@world(followers=3, options=["--data-dir={dir}/data", "--sync=always"])
def crash_of_a_cluster_is_a_gap(w, _):
    east, west, _ = begin(w)
    w.cut()
    voting.power_off(*west.nodes)
    west.start_node(*west.nodes)
    expect(west, OTHERS)
    assert west.total("gaps") > 0 and west.total("flushes") > 0


def overflow(w):
    east, west, _ = begin(w)
    w.cut()
    delete(east, KEYS[:1])
    for start in range(0, 12000, 1000):
        delete(east, [b"pages:%0200d" % i for i in range(start, start + 1000)])
    w.heal()
    w.wait_settled()
    assert west.total("gaps") > 0 and "the region's log has a gap" in west.output()
    return west


@full_story
@world(followers=3, source_options=["--region-backlog=1"])
def overflow_is_a_gap(w, _):
    west = overflow(w)
    expect(west, OTHERS)
    # A node counts none if the marks of its peers have emptied its pool first.
    assert max(fields["flushes"] for fields in west.sources().values()) == 1


@full_story
@world(max_stale="off", source_options=["--region-backlog=1"])
def gap_without_max_stale(w, _):
    west = overflow(w)
    expect(west, KEYS + OTHERS)
    assert west.total("flushes") == 0


@full_story
@world(followers=3, max_stale="5s")
def long_outage(w, _):
    """The cluster flushes once per max-stale, also in a sidecar."""
    east, west, _ = begin(w)
    with testlib.sidecar_of(west) as sidecar:
        wait_for(lambda: present(sidecar) and int(sidecar.stats("near")["hits"]) > 0, "cached copies")
        w.cut(how=SILENT)
        since = time.monotonic()
        while time.monotonic() < since + MAX_STALE:
            present(sidecar)
            time.sleep(0.02)
        expect(sidecar, OTHERS)
    expect(west, OTHERS)
    assert [fields["flushes"] for fields in west.sources().values()] == [1] * 3
    fill(west)
    w.heal()
    w.wait_settled()
    expect(west, KEYS + OTHERS)


def is_stopped(pid):
    return all(path.read_text().rpartition(")")[2].split()[0] == "T" for path in pathlib.Path("/proc/%d/task" % pid).glob("*/stat"))


def pause(w):
    east, west, _ = begin(w)
    w.cut()
    with west.nodes[0].connect() as c:
        assert c.get(KEYS[0]) == b"v"
        with voting.paused(*(pid for node in west.nodes for pid in (node.pid, *voting.children_of(node)))):
            wait_for(lambda: is_stopped(west.nodes[0].pid), "SIGSTOP to reach every thread")
            since = time.monotonic()
            c.send(b"".join(b"get %s\r\n" % key for key in KEYS))
            sleep_past_bound(since)
        c.no_more()
        assert b"VALUE" not in c.rest()
    west.wait()
    expect(west, OTHERS)


@full_story
@world(max_stale="5s")
def paused_server(w, _):
    pause(w)


@full_story
@world(followers=3, max_stale="5s")
def paused_cluster(w, _):
    pause(w)


@full_story
@world(max_stale="5s", options=["-t", "1"])
def stalled_within_a_turn(w, _):
    """The only worker passes the deadline between two commands of one batch."""
    east, west, _ = begin(w)
    w.cut()
    with west.connect() as c:
        if c.ask(b"debugspin 0\r\n") != b"OK\r\n":
            return print("skipped: this build has no debug commands")
        c.send(b"debugspin %d\r\nget %s\r\n" % (MAX_STALE, KEYS[0]))
        assert b"VALUE" not in c.finish()
    expect(west, OTHERS)


@full_story
@world(sources=3, followers=3, max_stale="5s")
def hung_nodes(w, _):
    east, west, before = begin(w)
    for region in (west, east):
        with region.nodes[1].paused():
            sleep_past_bound(time.monotonic() + 1)
        region.wait()
    w.expect_no_flush(before)
    expect(west, KEYS + OTHERS)


@full_story
@world(followers=3, max_stale="5s", options=["-e", "{dir}/memory"], spare=1)
def planned_changes(w, _):
    east, west, before = begin(w)
    for node in west.nodes:
        west.stop_node(node)
        west.start_node(node)
        assert not w.losses()
    west.join()
    west.ringctl("nodes", "remove", west.nodes[0].name)
    west.ringctl("wait")
    delete(east, KEYS[:50])
    w.expect_no_flush(before)
    expect(west.nodes[1], KEYS[50:] + OTHERS)


@full_story
@world(followers=3, follows=False)
def follow_begins_online(w, _):
    east, west = w.regions
    fill(west)
    time.sleep(1)  # until the source's log has started
    west.ringctl("pools", "set", "pages", "--follow=east", "--max-stale=60s")
    assert not w.wait_settled()
    delete(east, KEYS[:50])
    west.kill_node(west.nodes[0])
    assert not w.wait_settled()
    expect(west, KEYS[50:] + OTHERS)


@full_story
@world(followers=3)
def cached_copies(w, _):
    east, west, before = begin(w)
    with testlib.sidecar_of(west) as sidecar, Resp(west.port, version=3) as tracker:
        assert tracker.call("CLIENT", "TRACKING", "ON") == "OK" and tracker.call("GET", KEYS[0]) == b"v"
        wait_for(lambda: present(sidecar) and int(sidecar.stats("near")["hits"]) > len(KEYS), "cached copies")
        delete(east, KEYS[:100])
        w.wait_settled()
        expect(sidecar, KEYS[100:] + OTHERS)
        assert tracker.read() == Push([b"invalidate", [KEYS[0]]])
        assert east.connect().ask(b"flush_all\r\n") == b"OK\r\n"
        w.expect_no_flush(before)
        expect(sidecar, OTHERS)


@full_story
@world(options=["--scripts"])
def locked_key(w, _):
    """A script has the key while the delete arrives. The delete waits, and is applied afterwards."""
    east, west, before = begin(w)
    with Resp(west.port) as r:
        r.send("EVAL", "redis.call('SET', 'began', 1) local t = redis.call('TIME')[1] while redis.call('TIME')[1] - t < 2 do end "
               "return redis.call('APPEND', KEYS[1], 'w')", 2, KEYS[0], "began")
        time.sleep(0.3)
        delete(east, KEYS[:2])
        assert r.read() == 2
    w.expect_no_flush(before)
    expect(west, KEYS[2:] + OTHERS)


@full_story
@world(max_stale="5s", options=["--scripts", "--script-timeout=20000"])
def key_locked_past_the_bound(w, _):
    """The deletes behind the locked key wait, so the pool is flushed in time."""
    east, west, _ = begin(w)
    with Resp(west.port) as r:
        r.send("EVAL", "redis.call('SET', 'began', 1) local t = redis.call('TIME')[1] while redis.call('TIME')[1] - t < 8 do end", 2, KEYS[0], "began")
        time.sleep(0.3)
        delete(east, KEYS[:2])
        sleep_past_bound(time.monotonic())
        assert not present(west, KEYS[1:2])
        r.read()
    w.wait_settled()
    expect(west, OTHERS)


@full_story
@world(followers=3, max_stale="5s")
def failover_after_a_flush(w, _):
    """The replicas have the checkpoints of the flush."""
    east, west, _ = begin(w)
    w.cut()
    wait_for(lambda: west.total("flushes") == 3, "a flush")
    w.heal()
    before = w.wait_settled()
    fill(west)
    west.kill_node(west.nodes[2])
    voting.wait_writable(west.running())
    w.expect_no_flush(before)
    expect(west, KEYS + OTHERS)


@full_story
@world(followers=3, follows=False, options=["-e", "{dir}/memory"])
def node_learns_of_follow(w, _):
    """A node was down when the pool began to follow. It takes its checkpoints from its peers, not from its clock."""
    east, west = w.regions
    fill(west)
    west.stop_node(west.nodes[0])
    time.sleep(1)  # until the source's log has started
    assert west.nodes[1].connect().ask(b"pools set pages,follow=east,max-stale=60s\r\n").startswith(b"OK")
    w.wait_settled()
    w.cut()
    delete(east, KEYS[:100])
    time.sleep(1)  # longer than clocks may differ
    west.start_node(west.nodes[0])
    w.heal()
    assert not w.wait_settled()
    expect(west, KEYS[100:] + OTHERS)


@full_story
@world(followers=3, share="values", follows=False)
def copies(w, _):
    east, west = w.regions
    fill(east)
    time.sleep(1)  # so that the items do not arrive as changes
    west.ringctl("pools", "set", "pages", "--follow=east", "--max-stale=60s")
    w.wait_settled()
    expect(west, KEYS)
    assert (west.total("copies"), west.total("copied_items")) == (3, len(KEYS)), west.sources()
    assert west.connect().ask(b"flush_all\r\n") == b"OK\r\n"
    w.cut()
    for node in west.nodes:
        assert node.connect().ask(b"regions copy pages\r\n") == b"OK\r\n"
    assert west.total("copying") == 3
    w.heal()
    w.wait_settled()
    expect(west, KEYS)
    assert west.connect().ask(b"regions copy other\r\n") == b"CLIENT_ERROR no such shared pool\r\n"


@full_story
@world(max_stale="off", source_options=["--region-backlog=1"])
def max_stale_begins_after_a_gap(w, _):
    """The bound holds from then on, so what the gap has left must go. Without a gap nothing does."""
    east, west, before = begin(w)
    for value in (b"60s", b"off"):
        assert west.connect().ask(b"pools set pages max-stale=%s\r\n" % value) == b"OK\r\n"
        w.expect_no_flush(before)
    overflow(w)
    assert west.connect().ask(b"pools set pages max-stale=60s\r\n") == b"OK\r\n"
    w.wait_settled()
    expect(west, OTHERS)
    assert west.total("flushes") == 1
    west.nodes[0].wait_output("max-stale is no longer off")


@full_story
@world(max_stale="60s")
def max_stale_shrinks_during_an_outage(w, _):
    east, west, _ = begin(w)
    w.cut()
    sleep_past_bound(time.monotonic())
    expect(west, KEYS + OTHERS)
    assert west.connect().ask(b"pools set pages max-stale=5s\r\n") == b"OK\r\n"
    expect(west, OTHERS)


@full_story
@world(share="values", max_stale="5s")
def copy_after_an_outage(w, _):
    east, west = w.regions
    w.wait_settled()
    fill(east)
    w.wait_settled()
    w.cut()
    wait_for(lambda: west.total("flushes") == 1, "a flush")
    expect(west, [])
    w.heal()
    w.wait_settled()
    expect(west, KEYS)


@full_story
@world(max_stale="5s", clock_shift=0)
def clock_set_back(w, _):
    """A clock that is an hour behind gives the items no further hour."""
    east, west, _ = begin(w)
    west.nodes[0].shift_clock(-3600)
    wait_for(lambda: west.total("flushes") == 1, "a flush")
    west.wait_state("refused")
    fill(west)
    sleep_past_bound(time.monotonic())
    expect(west, OTHERS)
    west.nodes[0].shift_clock(0)
    w.wait_settled()
    fill(west)
    delete(east, KEYS[:50])
    w.wait_settled()
    expect(west, KEYS[50:] + OTHERS)


@full_story
@world(max_stale="5s", options=["--http=127.0.0.1:%d" % HTTP_PORT])
def rest_and_blocked_clients_after_a_pause(w, _):
    east, west, _ = begin(w)
    rest = http.client.HTTPConnection("127.0.0.1", HTTP_PORT, timeout=testlib.PATIENCE)
    with contextlib.closing(rest), Resp(west.port) as blocked, Resp(west.port) as r:
        rest.request("GET", "/v1/cache/pages:0")
        assert rest.getresponse().read() == b"v"
        blocked.send("BLPOP", "other:list", 1)
        blocked.send("GET", KEYS[0])
        wait_for(lambda: b"blocked_clients:1" in r.call("INFO", "clients"), "a blocked client")
        w.cut()
        with west.nodes[0].paused():
            sleep_past_bound(time.monotonic())
            rest.request("GET", "/v1/cache/pages:0")
        assert rest.getresponse().status == 404
        assert not blocked.read() and blocked.read() is None


@full_story
@world(followers=5, options=["--replicas=2"])
def two_nodes_fail_together(w, _):
    east, west, before = begin(w)
    w.cut()
    delete(east, KEYS[:50])
    west.kill_node(west.nodes[1], with_keeper=True)
    west.kill_node(west.nodes[0])
    voting.wait_writable(west.running())
    w.heal()
    w.expect_no_flush(before)
    expect(west, KEYS[50:] + OTHERS)
    west.start_node(*west.nodes[:2])
    w.expect_no_flush(before)
    assert "a follower may have a gap" not in west.output()


@full_story
@world(sources=3, followers=3)
def a_node_without_a_lease_delays_no_handover(w, _):
    east, west, _ = begin(w)
    for node in west.nodes[:2]:
        west.kill_node(node, with_keeper=True)
    east.stop_node(east.nodes[0])
    east.start_node(east.nodes[0])
    assert "a follower may have a gap" not in east.output()


@full_story
@world(max_stale="5s")
def memory_is_out(w, _):
    """Whichever allocations fail, the server stays up and keeps the bound."""
    def fail(chance):
        with open(orders, "r+b") as f:
            f.write(struct.pack("=I", int(chance * 65536)))

    if testlib.is_sanitized():
        return print("skipped: sanitizers have an allocator of their own")
    east, west = w.regions
    orders = west.write("orders", "\0" * 8)
    west.stop_node(*west.nodes)
    with preload.library("failing_malloc"), unittest.mock.patch.dict(os.environ, FAILING_MALLOC=orders):
        west.start_node(*west.nodes)
    fail(0.3)
    for _ in range(1000):
        with contextlib.suppress(EOFError, OSError), west.connect() as c:
            c.ask(b"pools set pages follow=none\r\n")
            c.ask(b"pools set pages follow=east max-stale=5s\r\n")
        if "out of memory for the checkpoints" in west.output():
            break
    fail(0)
    assert west.connect().ask(b"pools set pages follow=east max-stale=5s\r\n") == b"OK\r\n"
    w.wait_settled()
    fill(west)
    fail(1)
    delete(east, KEYS)
    sleep_past_bound(time.monotonic())
    fail(0)
    wait_for(west.nodes[0].stats, "an answer")
    assert not present(west, KEYS) and "out of memory for the checkpoints" in west.output()


def played(*names, max_stale="60s"):
    """Marks a story with a follower. It gets the sources, which it plays, by name."""
    def mark(story):
        @contextlib.contextmanager
        def make():
            sources = {name: stream_follower.Source(name) for name in names}
            remotes = {name: stream_follower.plain(source.port) for name, source in sources.items()}
            began = time.time_ns()
            with stream_follower.follower_of(remotes, max_stale=max_stale) as server:
                yield server, sources, began
        story.make = make
        return story
    return mark


@full_story
@played("early", "late", "heard")
def first_gap(play, _):
    """It needs no flush if the source's log has begun about when the pool got its first item, or earlier."""
    server, sources, began = play
    keys = [name.encode() + b":1" for name in sources]
    for source in sources.values():
        source.accept().greet().subscription()
    fill(server, keys)
    early, late, heard = sources.values()
    early.send(messages.GAP, early.number, began + messages.SKEW)
    heard.progress()
    for source in (late, heard):
        source.send(messages.GAP, source.number, time.time_ns() + 2 * messages.SKEW)
    wait_for(lambda: keys[1] not in (found := present(server, keys)) and keys[2] not in found, "two flushes")
    assert present(server, keys) == keys[:1] and stream_follower.status(server, "early")["gaps"] == 0


@full_story
@played("east")
def greetings_do_not_get_around_the_queue(play, _):
    server, sources, _ = play
    source = sources["east"].accept().greet()
    source.subscription()
    records = messages.record(messages.DELETE, b"east:" + b"k" * 15, time.time_ns()) * 15000
    packed, before = messages.compress(records), server.rss()
    greeting = messages.greeting(region=b"east", prefix=b"east:")
    source.c.send(b"".join(messages.message(messages.GREETING, 2 + i, time.time_ns(), greeting) +
                           messages.message(messages.RECORDS, source.number + 1 + i, len(records), packed) for i in range(300)))
    while source.subscription().value != 301:
        pass
    assert server.rss() - before < 32 << 20 or testlib.is_sanitized(), server.rss() - before


@full_story
@played("east", max_stale="off")
def too_many_flushes(play, _):
    """If the table of marks is full, the whole pool goes, and that is counted."""
    server, sources, _ = play
    source = sources["east"].accept().greet()
    source.subscription()
    with source.answering_pings():
        fill(server, [b"east:kept", *OTHERS])
        # A mark stays until a sweep has visited all items. With few items, a slow build would never fill the table.
        for start in range(0, 400000, 5000):
            fill(server, [b"ballast:%d" % i for i in range(start, start + 5000)])
            source.progress()
        with Resp(server.port) as r:
            assert set(r.pipeline([command for db in range(1, 16) for command in (("SELECT", db), ("SET", "other", "v"))])) == {"OK"}
        for start in range(0, 20000, 500):
            source.send(messages.RECORDS, source.number, 0, b"".join(
                messages.record(messages.FLUSH, b"east:%05d" % i, time.time_ns(), messages.fields(0xffff)) for i in range(start, start + 500)))
            wait_for(lambda start=start: source.progress() or stream_follower.status(server, "east")["changes"] == start + 500, "the flushes")
            if stream_follower.status(server, "east")["flushes"]:
                break
    assert present(server, [b"east:kept", *OTHERS]) == OTHERS
    server.wait_output("more prefixes than this node can remember")


@played("value", "beside", "wide", max_stale="off")
def wrong_records(play, _):
    """A source reaches nothing outside its pool. The rejected records remove nothing."""
    server, sources, _ = play

    def flush(prefix):
        return messages.record(messages.FLUSH, prefix, time.time_ns(), messages.fields(1))

    keys = [name.encode() + b":1" for name in sources]
    fill(server, keys + OTHERS)
    for name, record in [("value", lambda: messages.record(messages.WRITE, b"value:1", 1, b"v")), ("beside", lambda: flush(b"other:")),
                         ("wide", lambda: flush(b""))]:
        source = sources[name].accept().greet()
        source.send(messages.RECORDS, source.subscription().number, 0, record())
    stream_follower.expect(server, "value", "refused", "the pool has share=deletes")
    stream_follower.expect(server, "beside", "refused", "a flush outside the pool")
    wait_for(lambda: present(server, keys + OTHERS) == keys[:2] + OTHERS, "the flush of one pool")


if __name__ == "__main__":
    testlib.tell([story for story in list(globals().values()) if hasattr(story, "make")], testlib.arguments_of(__doc__), lambda story: story.make())
