#!/usr/bin/python3
"""What enters the region log, and that followers find it at the next primary.

    log.py [--only STORY]
"""

import os
import signal
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib
from forms import full_story
from regions import Region, World, pool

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
        east.nodes[1].wait_output("another region is still behind")
        east.nodes[1].wait_output("handed this node's keys over")
        east.nodes[1].wait()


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
                  the_wait_of_a_stop_ends, flushes_through_a_sidecar, a_pool_that_is_shared_later):
        if testlib.is_selected(story, arguments):
            print(story.__name__, flush=True)
            story()


if __name__ == "__main__":
    main()
