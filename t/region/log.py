#!/usr/bin/python3
"""What enters the region log, and that followers find it at the next primary.

    log.py [--only STORY]
"""

import contextlib
import os
import signal
import struct
import sys
import time
import unittest.mock

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import messages
import preload
import restartable
import testlib
import voting
import web
from etcd import Etcd
from forms import full_story
from regions import Region, World, pool
from resp import Resp

KEYS = [b"pages:%d" % n for n in range(300)]

# What the key is set to first, the command, and whether it is logged.
COMMANDS = [
    *((present, command, True) for present in (False, True) for command in (
        b"delete pages:k", b"md pages:k", b"md pages:k I", b"md pages:k I T30", b"md pages:k x", b"touch pages:k -1",
        b"touch pages:k 1000000000", b"gat -1 pages:k", b"mg pages:k T-1", b"set pages:k 0 -1 1\r\nx",
        b"flush_all", b"flush_prefix pa", b"flush_prefix pages:k")),
    *((present, command, False) for present in (False, True) for command in (
        b"set pages:k 0 0 1\r\nx", b"touch pages:k 100", b"mg pages:k N30", b"delete other:k", b"flush_prefix other",
        b"set pages:k 0 0 2000000\r\n" + b"x" * 2000000)),
    (False, b"md pages:k C1", True),
    (True, b"md pages:k C1", False),
    *((present, command.split(), True) for present in (False, True) for command in (
        b"DEL pages:k", b"UNLINK pages:k", b"GETDEL pages:k", b"EXPIRE pages:k -1", b"SET pages:k x PXAT 1", b"FLUSHDB", b"FLUSHALL")),
    (False, [b"EVAL", b"return redis.call('DEL', KEYS[1])", b"1", b"pages:k"], True),
    (False, b"LPOP pages:k".split(), False),
    (True, b"EXPIRE pages:k 100".split(), False),
]


def logged(region):
    return [node.region_stats()["log_changes"] for node in region.nodes]


def send(region, command):
    with region.connect() as c:
        if isinstance(command, bytes):
            c.ask(command + b"\r\nmn\r\n", b"MN\r\n")
        else:
            c.ask(b"*%d\r\n%s*1\r\n$4\r\nPING\r\n" % (len(command), b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in command)), b"+PONG\r\n")


def fill(region, keys=KEYS):
    with region.connect() as c:
        assert all(c.set(key, b"old") == b"STORED\r\n" for key in keys)


def present(region):
    with region.connect() as c:
        return [key for key in KEYS if c.get(key) is not None]


def delete(region, keys):
    with region.connect() as c:
        for key in keys:
            c.ask(b"delete %s\r\n" % key)
        assert c.ask(b"wait 1 10000\r\n").split()[-1] in (b"1", b"2")


def only_invalidations_are_logged():
    east = Region("east", 1, [pool("pages", "deletes")], ["--scripts"])
    with World(east):
        for is_present, command, is_logged in COMMANDS:
            send(east, b"set pages:k 0 0 1\r\nx" if is_present else b"delete pages:k")
            before = logged(east)
            send(east, command)
            assert (logged(east) > before) == is_logged, (is_present, command[:40])
        for command in (b"flush_all", b"flush_all", b"flush_all 1"):
            before = logged(east)
            send(east, command)
            testlib.wait_for(lambda: logged(east) > before, "the flush of an empty store")


def pair(options=(), max_stale="60s", follows_back=False, spare=0, **more):
    back = {"follow": "west", "max_stale": max_stale} if follows_back else {}
    return (Region("east", 3, [pool("pages", "deletes", **back)], options, spare=spare),
            Region("west", 1, [pool("pages", "deletes", follow="east", max_stale=max_stale, **more)]))


def settle(world):
    """The second wait lets the followers pass the replicas' starts too."""
    world.wait_settled()
    return world.wait_settled()


@full_story
def failover_during_a_cut(options=()):
    east, west = pair(options)
    with World(east, west, delay=0) as world:
        before = settle(world)
        fill(west)
        world.cut()
        delete(east, KEYS[::2])
        fill(east)
        east.kill_node(east.nodes[0])
        world.heal()
        world.expect_no_flush(before)
        assert present(west) == KEYS[1::2]


@full_story
def failover_of_a_durable_source():
    failover_during_a_cut(["--durable", "--data-dir={dir}"])


@full_story
def failover_with_two_replicas():
    failover_during_a_cut(["--replicas=2"])


@full_story
def failover_with_etcd():
    with Etcd() as etcd:
        failover_during_a_cut(["--authority=" + etcd.authority()])


def delete_in_binary(node, key, cas=0):
    with node.connect() as c:
        c.send(struct.pack(">BBHBBHIIQ", 0x80, 4, len(key), 0, 0, 0, len(key), 0, cas) + key)
        assert c.exactly(24)[:2] == b"\x81\x04"


def in_redis(*commands):
    def run(node, key):
        with Resp(node.port) as r:
            replies = r.pipeline([[key if word == "KEY" else word for word in command.split("|")] for command in commands])
            assert not any(isinstance(reply, Exception) for reply in replies), replies
    return run


WAYS_TO_DELETE = [
    delete_in_binary,
    lambda node, key: web.ask(web.http_port(node), "/v1/cache/" + key.decode(), method="DELETE"),
    in_redis("MULTI", "DEL|KEY", "EXEC"),
    in_redis("MULTI", "DEL|KEY", "SET|KEY|refill", "EXEC"),
    in_redis("WATCH|KEY", "MULTI", "UNLINK|KEY", "INCR|a", "INCR|b", "INCR|c", "EXEC"),
    in_redis("DEL|a|b|KEY|c"),
    in_redis("EVAL|redis.call('DEL', KEYS[1]) redis.call('SET', KEYS[1], 'refill')|1|KEY"),
    in_redis("SET|KEY|x", "RENAME|KEY|elsewhere"),
    in_redis("SET|KEY|x", "MOVE|KEY|1", "SELECT|1", "DEL|KEY"),
    in_redis("SET|KEY|x", "DEL|KEY", "RPUSH|KEY|x"),
]


@full_story
def every_way_to_delete_outlives_its_node():
    """Each way goes through each node, for present and absent keys. A third of them have lost their primary before the follower reads."""
    east, west = pair(["--scripts", "--http=notls:127.0.0.1:0"])
    with World(east, west, delay=0) as world:
        before = settle(world)
        fill(west)
        fill(east, KEYS[:120])
        world.cut()
        for number, key in enumerate(KEYS[:240]):
            WAYS_TO_DELETE[number % len(WAYS_TO_DELETE)](east.nodes[number % 3], key)
        with Resp(east.port) as waiter, Resp(east.port) as pusher:
            waiter.send("BLPOP", KEYS[240], 0)
            pusher.call("RPUSH", KEYS[240], "x")
            assert waiter.read() == [KEYS[240], b"x"]
        delete(east, KEYS[241:260])
        time.sleep(0.3)  # `wait` covers only its own connection
        east.kill_node(east.nodes[0])
        world.heal()
        world.expect_no_flush(before)
        assert present(west) == KEYS[260:], [KEYS.index(key) for key in present(west)]


@full_story
def a_repeat_outlives_its_node():
    east, west = pair(redelete="3s")
    with World(east, west) as world:
        settle(world)
        time.sleep(3)  # a repeat is not made for what is before a log's start
        before = settle(world)
        delete(east, KEYS[::2])
        settle(world)
        fill(west)
        east.kill_node(east.nodes[0])
        testlib.wait_for(lambda: present(west) == KEYS[1::2], "the repeats")
        world.expect_no_flush(before)


@full_story
def a_flush_that_a_node_has_missed_is_a_gap():
    """That node was drained, and gets all keys back. It cannot tell the flush from a follower's, because its pool follows too."""
    east, west = pair(["--placement=single"], follows_back=True)
    with World(east, west, delay=0) as world:
        away = next(node for node in east.nodes if node.name == east.holders(KEYS[0])[0])
        others = [node for node in east.nodes if node is not away]
        east.ringctl("failover", away.name)
        for _ in range(3):
            settle(world)
        fill(west)
        world.cut(follower=west)
        with away.paused():
            testlib.wait_for(lambda: not any(restartable.peer_stat(node, away, "links") for node in others), "links that have timed out")
            with others[0].connect() as c:
                assert c.ask(b"flush_prefix pages:1\r\n") == b"OK\r\n"
        east.wait_linked()
        east.ringctl("failover", "--back", away.name)
        world.heal()
        world.wait_settled()
        assert present(west) == []


def flush_past_a_drained_node(cut_off):
    """CUT_OFF starts a server that cannot connect to the drained node, which gets all keys back before the follower reads.
    The rounds of the flush still reach it: a sidecar leaves them to a node with keys, and a node uses a relay."""
    east, west = pair(["--placement=single", "--replace-after=0"], follows_back=True)
    with World(east, west, delay=0) as world, contextlib.ExitStack() as stack:
        holders = east.holders(KEYS[0])
        away = next(node for node in east.nodes if node.name == holders[0])
        third = next(node for node in east.nodes if node.name not in holders)
        east.ringctl("failover", away.name)
        stack.enter_context(preload.library("refused_port"))
        with unittest.mock.patch.dict(os.environ, REFUSED_PORT=str(east.ports[away.number][1])):
            entry = cut_off(east, third, stack)
        for _ in range(3):
            before = settle(world)
        fill(west)
        world.cut(follower=west)
        with entry.connect() as c:
            testlib.wait_for_reply(lambda: c.ask(b"flush_prefix pages:1\r\n"), b"OK\r\n", "the flush")
        east.ringctl("failover", "--back", away.name)
        world.heal()
        losses = world.wait_settled() - before
        assert present(west) == [key for key in KEYS if not key.startswith(b"pages:1")] and not losses, (len(present(west)), losses)


@full_story
def a_flush_through_a_sidecar_that_cannot_reach_a_drained_node():
    def sidecar(east, node, stack):
        return stack.enter_context(testlib.Server("--sidecar", "--join=" + east.list[node.number].split("=")[1], "--secret=" + east.secret.name, "-t", "1"))
    flush_past_a_drained_node(sidecar)


@full_story
def a_flush_through_a_node_that_cannot_reach_a_drained_node():
    def restarted(east, node, _):
        east.stop_node(node)
        voting.start(node)
        return node
    flush_past_a_drained_node(restarted)


@full_story
def a_flush_outlives_its_node():
    east, west = pair()
    with World(east, west, delay=0) as world:
        settle(world)
        fill(west)
        world.cut()
        with east.nodes[0].connect() as c:
            assert c.ask(b"flush_prefix pages:1\r\n") == b"OK\r\n"
        east.kill_node(east.nodes[0])
        world.heal()
        world.wait_settled()
        assert present(west) == [key for key in KEYS if not key.startswith(b"pages:1")]


@full_story
def what_another_region_has_sent_is_not_logged():
    east, west = pair(follows_back=True)
    with World(east, west) as world:
        settle(world)
        fill(east)
        before = logged(east)
        for command in [b"delete " + key for key in KEYS[:20]] + [b"flush_prefix pages:2", b"flush_all"]:
            send(west, command)
        settle(world)
        assert present(east) == [] and logged(east) == before


@full_story
def a_restart_during_a_cut_is_a_gap():
    east, west = pair()
    with World(east, west, delay=0) as world:
        before = settle(world)
        fill(west)
        world.cut()
        delete(east, KEYS[::2])
        east.roll()
        world.heal()
        assert world.wait_settled() - before
        assert present(west) == []


@full_story
def rolling_restart(options=(), **more):
    east, west = pair(options, spare=1, **more)
    with World(east, west, delay=0.04) as world:
        before = settle(world)
        fill(west)
        for node, keys in zip(east.nodes, (KEYS[0:50], KEYS[50:100], KEYS[100:150])):
            delete(east, keys)
            east.stop_node(node)
            east.start_node(node)
        east.join()
        world.expect_no_flush(before)
        assert present(west) == KEYS[150:]
        assert any("delaying the handover" in node.output() for node in east.nodes)


@full_story
def rolling_restart_of_a_durable_source():
    rolling_restart(["--durable", "--data-dir={dir}"])


@full_story
def rolling_restart_with_two_replicas():
    rolling_restart(["--replicas=2"])


def epoch_of(node):
    return int(node.stats("cluster")["epoch"])


@full_story
def a_stop_and_a_failback_wait_for_a_follower():
    """Its repeats keep the follower behind the starts for longer than the voters wait for a release.
    A node that held its writes meanwhile would need an epoch of its own to go on."""
    east, west = pair(["--replace-after=0"], redelete="4s")
    with World(east, west) as world:
        before = settle(world)
        epoch = epoch_of(east.nodes[0])
        east.stop_node(east.nodes[1])
        assert "delaying the handover" in east.nodes[1].output() and "handed this node's keys over" in east.nodes[1].output()
        assert epoch_of(east.nodes[0]) == epoch + 1
        east.start_node(east.nodes[1])
        assert east.nodes[1].output().count("delaying the handover") == 2
        assert epoch_of(east.nodes[0]) <= epoch + 3
        world.expect_no_flush(before)


@full_story
def a_drain_and_a_join_wait_for_a_follower():
    east, west = pair(spare=1, redelete="4s")
    with World(east, west) as world:
        before = settle(world)
        epoch = epoch_of(east.nodes[0])
        east.ringctl("failover", "east1")
        assert "delaying the handover" in east.nodes[1].output() and epoch_of(east.nodes[0]) <= epoch + 2
        east.ringctl("failover", "--back", "east1")
        east.join()
        world.expect_no_flush(before)


@full_story
def the_wait_of_a_stop_ends():
    """With a memory file the limit is short, and the follower's repeats take longer."""
    east, west = pair(["--memory-file={dir}/memory"], redelete="20s")
    with World(east, west) as world:
        settle(world)
        east.nodes[1].process.send_signal(signal.SIGTERM)
        east.nodes[1].wait_output("a follower may have a gap")
        east.nodes[1].wait_output("handed this node's keys over")
        east.nodes[1].wait()


@full_story
def the_wait_ends_after_30_seconds():
    """The follower never answers the greeting, and only keeps its connection alive."""
    east = Region("east", 3, [pool("pages", "deletes")])
    with World(east), east.nodes[1].connect() as c:
        assert c.ask(b"changes pages\r\n") == b"CHANGES 1\r\n"
        time.sleep(0.1)
        east.nodes[1].process.send_signal(signal.SIGTERM)
        east.nodes[1].wait_output("delaying the handover")
        for _ in range(100):
            if "a follower may have a gap" in east.nodes[1].output():
                break
            c.send(messages.message(messages.PING))
            time.sleep(0.4)
        assert "a follower may have a gap" in east.nodes[1].output()
        east.nodes[1].wait_output("handed this node's keys over")
        east.nodes[1].wait()


def skewed_pair(count, shift):
    return (Region("east", count, [pool("pages", "deletes")], clock_shift=shift),
            Region("west", 1, [pool("pages", "deletes", follow="east", max_stale="off")], clock_shift=0))


@full_story
def a_clock_that_was_behind_is_a_gap():
    """The deletes get times that the follower's checkpoint has passed."""
    east, west = skewed_pair(1, 0)
    with World(east, west, delay=0) as world:
        before = settle(world)
        fill(west)
        world.cut()
        east.nodes[0].shift_clock(-3600)
        east.nodes[0].wait_output("their followers have a gap")
        send(east, b"delete " + KEYS[0])
        east.nodes[0].shift_clock(0)
        world.heal()
        assert world.wait_settled() - before


@full_story
def a_source_goes_on_after_its_clock_was_ahead():
    east, west = skewed_pair(3, 3600)
    with World(east, west) as world:
        east.stop_node(east.nodes[2])
        east.start_node(east.nodes[2])
        for node in east.nodes:
            node.shift_clock(0)
        before = settle(world)
        fill(west)
        delete(east, KEYS[::2])
        east.kill_node(east.nodes[0])
        world.expect_no_flush(before)
        assert present(west) == KEYS[1::2]


@full_story
def flushes_through_a_sidecar():
    east, west = pair()
    with World(east, west) as world, testlib.sidecar_of(east) as sidecar:
        for command in (b"flush_all 1", b"flush_all", b"flush_prefix p"):
            settle(world)
            fill(west)
            send(sidecar, command)
            testlib.wait_for(lambda: present(west) == [], command.decode())


@full_story
def a_pool_that_is_shared_later():
    east, west = Region("east", 3, ["pages,prefix=pages:"]), Region("west", 1, [pool("pages", "deletes", follow="east", max_stale="60s")])
    with World(east, west, delay=0) as world:
        east.ringctl("pools", "set", "pages", "--share=deletes")
        before = settle(world)
        fill(west)
        world.cut()
        delete(east, KEYS[::2])
        east.kill_node(east.nodes[1])
        world.heal()
        world.expect_no_flush(before)
        assert present(west) == KEYS[1::2]


def main():
    arguments = testlib.arguments_of(__doc__)
    for story in (only_invalidations_are_logged, failover_during_a_cut, failover_of_a_durable_source, failover_with_two_replicas,
                  a_flush_outlives_its_node, what_another_region_has_sent_is_not_logged, a_restart_during_a_cut_is_a_gap,
                  rolling_restart, rolling_restart_of_a_durable_source, rolling_restart_with_two_replicas,
                  a_stop_and_a_failback_wait_for_a_follower, a_drain_and_a_join_wait_for_a_follower,
                  the_wait_of_a_stop_ends, the_wait_ends_after_30_seconds, flushes_through_a_sidecar, a_pool_that_is_shared_later,
                  failover_with_etcd, every_way_to_delete_outlives_its_node, a_repeat_outlives_its_node, a_flush_that_a_node_has_missed_is_a_gap,
                  a_clock_that_was_behind_is_a_gap, a_source_goes_on_after_its_clock_was_ahead,
                  a_flush_through_a_sidecar_that_cannot_reach_a_drained_node, a_flush_through_a_node_that_cannot_reach_a_drained_node):
        if testlib.is_selected(story, arguments):
            print(story.__name__, flush=True)
            story()


if __name__ == "__main__":
    main()
