#!/usr/bin/python3
"""A follower with real servers: it applies changes, keeps its checkpoints through failovers and restarts, and flushes in time."""

import os
import signal
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import messages  # noqa: E402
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
            assert c.ask(b"wait 1 10000\r\n") == b"WAIT 1\r\n"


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


@world(options=["-e", "{dir}/memory"])
def restart_is_a_gap(w, _):
    east, west, _ = begin(w)
    w.cut()
    west.nodes[0].stop(signal.SIGUSR1)
    west.start_node(*west.nodes)
    expect(west, OTHERS)
    assert (west.total("gaps"), west.total("flushes")) == (1, 1)
    assert "flushed pool pages, which follows region east: this node does not know" in west.output()


@full_story
@world(followers=3, options=["--data-dir={dir}/data"])
def restart_of_a_cluster_is_a_gap(w, _):
    east, west, _ = begin(w)
    w.cut()
    west.ringctl("shutdown")
    for node in west.nodes:
        node.wait()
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
    assert west.total("flushes") == 3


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


def pause(w):
    east, west, _ = begin(w)
    w.cut()
    with west.nodes[0].connect() as c:
        assert c.get(KEYS[0]) == b"v"
        with voting.paused(*(pid for node in west.nodes for pid in (node.pid, *voting.children_of(node)))):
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


def wrong_records(server, _):
    """A source reaches nothing outside its pool. The rejected records remove nothing."""
    def flush(prefix):
        return messages.record(messages.FLUSH, prefix, time.time_ns(), messages.fields(1))

    keys = [name.encode() + b":1" for name in PLAYED]
    fill(server, keys + OTHERS)
    for name, record in [("value", lambda: messages.record(messages.WRITE, b"value:1", 1, b"v")), ("beside", lambda: flush(b"other:")),
                         ("wide", lambda: flush(b""))]:
        source = PLAYED[name].accept().greet()
        source.send(messages.RECORDS, source.subscription().number, 0, record())
    stream_follower.expect(server, "value", "refused", "the pool has share=deletes")
    stream_follower.expect(server, "beside", "refused", "a flush outside the pool")
    wait_for(lambda: present(server, keys + OTHERS) == keys[:2] + OTHERS, "the flush of one pool")


PLAYED = {name: stream_follower.Source(name) for name in ("value", "beside", "wide")}
wrong_records.make = lambda: stream_follower.follower_of({name: stream_follower.plain(source.port) for name, source in PLAYED.items()})

if __name__ == "__main__":
    testlib.tell([story for story in list(globals().values()) if hasattr(story, "make")], testlib.arguments_of(__doc__), lambda story: story.make())
