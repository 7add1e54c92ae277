#!/usr/bin/python3
"""`ringctl move` gives a key or some slots a chosen primary, which lasts through failovers and restarts until it is undone."""

import concurrent.futures
import os
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import checked_load  # noqa: E402
import durable_nodes  # noqa: E402
import grouping  # noqa: E402
import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from checked_load import Load  # noqa: E402
from durable_nodes import DURABLE  # noqa: E402
from forms import full_story, sized  # noqa: E402
from grouping import expect  # noqa: E402
from resp import Resp  # noqa: E402
from restartable import KEYS  # noqa: E402

REFUSED, USAGE = 1, 2
TAGGED = [b"{hot}%d" % n for n in range(20)]


def moves(cluster):
    return [(move["key"], move["node"], move["primary"]) for move in cluster.ringctl("move")["moves"]]


def stranger(cluster, key):
    """A node that does not hold KEY."""
    holders = cluster.holders(key)
    return next(node for node in cluster.nodes if node.name not in holders)


def a_tag_moves_and_returns():
    with restartable.Nodes(4, ["--hash-tags", "--scripts"]) as cluster:
        restartable.write(cluster.nodes[0], KEYS + TAGGED, b"value")
        before, target = cluster.holders(b"{hot}"), stranger(cluster, b"{hot}")
        others = [node for node in cluster.nodes if node is not target]
        items = int(target.stats()["curr_items"])
        expect(cluster, "move --dry-run {hot}1 " + target.name, 0, "{hot} -> " + target.name)
        expect(cluster, "move", 0, "no key or slot is moved")
        expect(cluster, "move {hot}1 " + target.name, 0, "{hot} -> " + target.name)
        assert cluster.holders(b"{hot}2") == [target.name, before[0]] and int(target.stats()["curr_items"]) == items + len(TAGGED)
        with Load(others[0].port):
            for key, node in zip(checked_load.COUNTERS[:sized(2, 12)] + checked_load.PARTS[:sized(1, 6)], cluster.nodes * 5):
                cluster.ringctl("move", "-D", str(checked_load.DB), key, node.name)
            cluster.ringctl("move", "--undo", "--all")
        assert moves(cluster) == [] and cluster.holders(b"{hot}") == before and "|" not in target.stats("node")["topology"]

        cluster.ringctl("move", "{hot}", target.name)
        target.kill()
        restartable.wait_failover(others, target)
        restartable.expect(others, TAGGED, {b"value"})
        expect(cluster, "move", 0, "failed over to " + before[0])
        for words in "other " + others[0].name, "--undo --all":
            expect(cluster, "move " + words, REFUSED, target.name + " is down or drained")
        voting.start(target)
        cluster.settle(KEYS + TAGGED, {b"value"})
        assert moves(cluster) == [("{hot}", target.name, target.name)]

        output = cluster.run_ringctl("nodes", "remove", target.name, node=others[0]).stderr
        assert "this ends 1 move to " + target.name in output, output
        assert cluster.ringctl("move", node=others[0])["moves"] == []
        restartable.expect(others, KEYS + TAGGED, {b"value"})


def slots_stay_moved_through_a_crash():
    with durable_nodes.Nodes(3, [DURABLE, "--sync=always", "--ring=slots"]) as cluster:
        cluster.ringctl("move", "--slots", "0-9999", "n1")
        cluster.ringctl("move", "--slots= 100 - 199", "n2")
        cluster.ringctl("move", "--undo", "--slots", "9999")
        wanted = "slots 0-99 -> n1\nslots 100-199 -> n2\nslots 200-9998 -> n1\n"
        expect(cluster, "move", 0, wanted)
        cluster.change()
        cluster.crash()
        voting.start(*cluster.shuffled())
        cluster.expect_all()
        expect(cluster, "move", 0, wanted)
        cluster.wait_member(cluster.join(cluster.nodes[0]))
        expect(cluster, "move", 0, wanted)
        cluster.expect_warm()
        for words in "--slots 5-4 n0", "--slots 16384 n0", "--slots 1- n0", "key", "--all", "--undo", "--undo --all key", "--slots 1 key n0":
            expect(cluster, "move " + words, USAGE, "ringctl: ")


@full_story
def kills_during_a_move():
    with durable_nodes.Nodes(4, [DURABLE, "--sync=always", "--ring=slots"], seed=int(os.environ.get("SEED", 1))) as cluster:
        *victims, near = cluster.nodes
        cluster.ringctl("databases", "group", "3")
        with Load(near.port, queue_db=3, faults=True) as load:
            for victim, target in [(victim, target) for victim in victims for target in victims] * 2:
                first = cluster.chance.randrange(8000)
                cluster.ringctl("move", "--no-wait", "--slots", "%d-%d" % (first, first + 8000), target.name)
                time.sleep(cluster.chance.uniform(0, 0.2))
                victim.kill()
                load.advance()
                voting.start(victim)
                testlib.wait_for(lambda: near.stats("cluster")["job_state"] == "done", "the job to end")
                cluster.expect_settled_and_warm()
                assert any(move["first_slot"] <= first < first + 8000 <= move["last_slot"] and move["primary"] == target.name
                           for move in cluster.ringctl("move")["moves"])


@full_story
def undeclared_keys_move_under_a_script():
    with restartable.Nodes(4, ["--hash-tags", "--scripts"]) as cluster, Load(cluster.nodes[0].port):
        for turn in range(20):
            cluster.ringctl("move", "-D", str(checked_load.DB), checked_load.PARTS[turn % 6], "n%d" % (turn % 4))


@full_story
def failbacks_under_scripts_that_never_pause():
    """In a failback several nodes release keys, and some script always holds keys on all of them."""
    keys = ["wide:%d" % n for n in range(40)]
    over = threading.Event()

    def run_scripts(node):
        count = 0
        with Resp(node.port) as c:
            while not over.is_set():
                reply = c.call("EVAL", *checked_load.UNDECLARED, *keys)
                assert reply == reply[:1] * len(keys), reply
                count += 1
        return count

    with restartable.Nodes(4, ["--hash-tags", "--scripts"]) as cluster, concurrent.futures.ThreadPoolExecutor(3) as pool:
        runs = [pool.submit(run_scripts, node) for node in cluster.nodes[:3]]
        try:
            for node in cluster.nodes * 2:
                cluster.ringctl("failover", node.name)
                cluster.ringctl("failover", "--back", node.name)
        finally:
            over.set()
        total = sum(run.result() for run in runs)
        with Resp(cluster.nodes[0].port) as c:
            assert {int(value) for value in c.call("MGET", *keys)} == {total}


@full_story
def the_limit():
    with restartable.Nodes(3, [restartable.STATE_DIR]) as cluster:
        restartable.write(cluster.nodes[0], KEYS, b"value")
        for n in range(256):
            cluster.ringctl("move", "%d:%s" % (n, "long " * 20), "n%d" % (n % 3))
        expect(cluster, "move one-more n0", REFUSED, "at most 256 moves")
        cluster.restart_in_turn(cluster.nodes)
        cluster.settle(KEYS, {b"value"})
        assert len(moves(cluster)) == 256
        assert cluster.ringctl("move", "--undo", "--all")["moves"] == []


def without_voters():
    with restartable.Nodes(2, ["--replicas=0"]) as cluster:
        restartable.write(cluster.nodes[0], KEYS, b"value", replicas=0)
        target = stranger(cluster, KEYS[0])
        cluster.ringctl("move", KEYS[0].decode(), target.name)
        assert cluster.holders(KEYS[0]) == [target.name]
        restartable.expect(cluster.nodes, KEYS, {b"value"})
        cluster.ringctl("move", cluster.keys_of(target, among=KEYS[1:12])[0].decode(), next(node.name for node in cluster.nodes if node is not target))
        assert cluster.ringctl("move", "--undo", "--all")["moves"] == []
        restartable.expect(cluster.nodes, KEYS, {b"value"})
        expect(cluster, "move key nobody", USAGE, "nobody")
        expect(cluster, "move --slots 1-2 n0", REFUSED, "does not place keys by slot")


def an_unreachable_holder_stops_a_move():
    with restartable.Nodes(3, ["--failover=off"]) as cluster:
        cluster.ringctl("move", "first", "n0")
        primary, replica, other = cluster.by_role(b"key")
        replica.kill()
        done = cluster.run_ringctl("--wait=2", "move", "key", other.name, node=primary, status=None)
        assert done.returncode != 0 and cluster.holders(b"key")[0] == primary.name, done.output


def other_rings_are_refused():
    for option, text in ("--placement=single", "placement sharded first"), ("--ring=libmemcached", "would not follow a move"):
        with restartable.Nodes(2, [option]) as cluster:
            assert text in grouping.ringctl(cluster, "move", "key", "n1")[1]


voting.run([a_tag_moves_and_returns, slots_stay_moved_through_a_crash, kills_during_a_move, the_limit, without_voters,
            undeclared_keys_move_under_a_script, failbacks_under_scripts_that_never_pause,
            an_unreachable_holder_stops_a_move, other_rings_are_refused], __doc__)
