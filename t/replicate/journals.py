#!/usr/bin/python3
"""With --data-dir a cluster comes back warm after a crash, and never with a deleted or overwritten value.

    journals.py [--only NAME] [--seed N] [--rounds N]

NAME is common_faults (the default), rare_faults, or every_kind_of_cluster, which takes several minutes.
"""

import contextlib
import os
import pathlib
import signal
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import etcd
import journaled
import restartable
import testlib
import voting
from forms import FULL
from restartable import KEYS, start_and_wait_ready, wait_failover

ALWAYS, MANUAL, NO_REPLICAS = "--sync=always", "--failover=off", "--replicas=0"

# Seconds by which a node must outlive a log to outdate it: the window of 2.5 s, a status request and a note.
BEYOND_THE_WINDOW = 3.5

ARGUMENTS = testlib.arguments_of(__doc__, rounds=1)


def play(story, count, options, wait):
    with journaled.Nodes(count, options, wait, ARGUMENTS.seed) as cluster:
        cluster.change()
        begun = time.monotonic()
        story(cluster)
        print("  %s, %d nodes: %.1f s" % (story.__name__, count, time.monotonic() - begun), flush=True)


def play_all(*cases):
    """A case is a story, a number of nodes, their options and --recover-wait. More clusters at once would starve each other."""
    for first in range(0, len(cases), 4):
        restartable.side_by_side(play, cases[first:first + 4])


def overwrite(cluster, node, keys):
    journaled.acknowledge(node, restartable.sets(keys, b"later"), {b"STORED\r\n"})
    cluster.model.update(dict.fromkeys(keys, b"later"))


def cas_tokens(node):
    with node.connect() as c:
        return set(restartable.pipeline(c, [b"mg %s c\r\n" % key for key in KEYS])) - {b"EN\r\n"}


# ---------------------------------------------------------------- all nodes return

def restarts(cluster):
    for end in [cluster.kill_servers, cluster.crash, cluster.stop] * ARGUMENTS.rounds:
        end()
        voting.start(*cluster.shuffled())
        cluster.expect_settled_and_warm()
        cluster.change()


def nodes_load_slowly(cluster):
    """A minority stays paused with its client ports open, for longer than --recover-wait=1 and the keeper's margin."""
    nodes = cluster.shuffled()
    slow, others = nodes[:len(nodes) // 2], nodes[len(nodes) // 2:]
    cluster.crash()
    with contextlib.ExitStack() as pauses:
        for node in slow:
            voting.set_option(node, "--recover-wait", 60)
            node.launch()
            testlib.wait_for(lambda node=node: testlib.listens(node.port), "the client port")
            pauses.enter_context(voting.paused(node.pid))
        voting.start(*others)
        time.sleep(4)
    for node in slow:
        node.wait_serving()
    cluster.expect_settled_and_warm()


def a_delayed_flush_survives(cluster):
    restartable.flush(cluster.nodes[0], 3)
    cluster.wait_steady()
    cluster.crash()
    voting.start(*cluster.nodes)
    testlib.wait_for(lambda: all(set(one.values()) == {None} for one in cluster.read_all()), "the flush")
    cluster.settle()
    cluster.change()
    cluster.crash()
    voting.start(*cluster.nodes)
    cluster.expect_settled_and_warm()


def crash_during_the_recovery(cluster):
    cluster.crash()
    voting.start(*cluster.shuffled()[1:])
    cluster.crash()
    voting.start(*cluster.nodes)
    cluster.expect_settled_and_warm()


# ---------------------------------------------------------------- a node is missing

def one_node_is_missing(cluster):
    """Its keys come from the journals of its replicas. It returns later, with outdated items."""
    missing, *others = cluster.shuffled()
    cluster.wait_steady()
    cluster.crash()
    voting.start(*others)
    wait_failover(others, missing)
    cluster.expect_warm()
    cluster.change(confirm=False)
    voting.start(missing)
    cluster.expect_settled_and_warm()


def the_missing_node_outlived_its_replica(cluster):
    """The replica misses one run, which ends before it fails over. The primary misses the next."""
    primary, replica, third = cluster.nodes
    keys = cluster.keys_of(primary, replica, among=KEYS[:40])
    cluster.wait_steady()
    cluster.crash()
    voting.start(primary, third)
    overwrite(cluster, primary, keys)
    cluster.wait_for_notes()
    cluster.crash()
    voting.start(replica, third)
    cluster.expect_warm(except_keys=KEYS)


def nobody_can_speak_for_the_missing_node(cluster):
    """Without voters, the missing node may have flushed the cluster."""
    a, b, _ = cluster.nodes
    cluster.crash()
    voting.start(a, b)
    for node in a, b:
        node.wait_output("can confirm that the journal is current")
    assert not any(value == b"0" for one in cluster.read_all() for value in one.values())


# ---------------------------------------------------------------- one disk is older

def one_node_failed_earlier(cluster):
    """Each node starts when the one before is ready, as under systemd."""
    early, *others = cluster.shuffled()
    early.kill()
    if MANUAL in early.options:
        cluster.ringctl("failover", "--force", early.name)
    wait_failover(others, early)
    cluster.change(confirm=False)
    cluster.wait_for_notes()
    cluster.crash()
    for node in early, *others:
        start_and_wait_ready(node)
    cluster.expect_warm()


def restore_a_copy(cluster, seconds):
    """The copy is of the process that the voters name, so only the other journals show that it is old."""
    old = cluster.shuffled()[0]
    cluster.copy(old)
    cluster.change()
    time.sleep(seconds)
    cluster.wait_steady()
    cluster.crash()
    cluster.restore(old)
    voting.start(*cluster.shuffled())
    return old


def a_recent_copy(cluster):
    """This is also what a power loss leaves."""
    restore_a_copy(cluster, 1)
    cluster.expect_settled_and_warm()


def an_old_copy(cluster):
    old = restore_a_copy(cluster, BEYOND_THE_WINDOW)
    cluster.expect_settled_and_warm(except_keys=() if cluster.replicas else KEYS)
    assert old.votes() or "the journal is outdated" in old.output()


def a_copy_from_an_earlier_run(cluster):
    old = cluster.shuffled()[0]
    cluster.stop()
    cluster.copy(old)
    voting.start(*cluster.nodes)
    cluster.expect_settled_and_warm()
    cluster.change()
    cluster.wait_steady()
    cluster.crash()
    cluster.restore(old)
    voting.start(*cluster.nodes)
    cluster.expect_settled_and_warm()


def an_old_copy_cannot_speak_for_a_missing_node(cluster):
    """The copy has also forgotten the vote that failed the first node over."""
    early, old, missing = cluster.shuffled()
    cluster.crash()
    cluster.copy(old)
    voting.start(*cluster.nodes)
    cluster.wait_steady()
    voting.power_off(early)
    wait_failover([old, missing], early)
    overwrite(cluster, old, KEYS)
    cluster.crash()
    cluster.restore(old)
    for node in early, old:
        voting.set_option(node, "--recover-wait", 1)
    voting.start(early, old)
    cluster.expect_warm(except_keys=KEYS)


def crash_and_damage(cluster, node):
    """NODE loads only what follows the bad block. With --sync=always that block is known to be synced."""
    cluster.wait_steady()
    cluster.crash()
    for path in pathlib.Path(cluster.data_dir(node)).glob("journal-*.log"):
        path.write_bytes(path.read_bytes().replace(b"key:2", b"KEY:2"))


def a_damaged_journal(cluster):
    crash_and_damage(cluster, cluster.shuffled()[0])
    voting.start(*cluster.nodes)
    cluster.expect_settled_and_warm()


def the_replica_crashes_during_the_refill(cluster):
    """More items make it likely that the refill is still under way."""
    node, replica = cluster.shuffled()
    more = [b"more:%d" % n for n in range(4000)]
    journaled.acknowledge(node, restartable.sets(more, b"more"), {b"STORED\r\n"})
    cluster.change()
    crash_and_damage(cluster, node)
    for each in node, replica:
        each.launch()
    testlib.wait_for(lambda: "reloading the keys" in node.output(), "the refill")
    voting.power_off(replica)
    voting.start(replica)
    cluster.expect_settled_and_warm()
    restartable.expect([node], more, {b"more", restartable.ERROR})


# ---------------------------------------------------------------- one node returns

def one_node_returns(cluster):
    """Its journal lacks the last writes. With voters, the other nodes also go on without it."""
    node, *others = cluster.shuffled()
    cluster.wait_steady()
    cluster.copy(node)
    cluster.change()
    voting.stop(node, how=signal.SIGKILL)
    cluster.restore(node)
    if others[0].votes():
        wait_failover(others, node)
        cluster.change(confirm=False)
    voting.start(node)
    cluster.expect_settled_and_warm()


def lost_tokens_are_not_given_again(cluster):
    for node in cluster.nodes:
        cluster.copy(node)
    cluster.change()
    lost = cas_tokens(cluster.nodes[0])
    cluster.crash()
    for node in cluster.nodes:
        cluster.restore(node)
    voting.start(*cluster.nodes)
    cluster.settle()
    cluster.change()
    assert not lost & cas_tokens(cluster.nodes[0])


# ---------------------------------------------------------------- --sync=always

def write_until_the_crash(cluster, node, keys, in_flight):
    with contextlib.suppress(OSError, EOFError), node.connect() as c:
        for number in cluster.versions:
            key, value = keys[number % len(keys)], None if number % 7 == 0 else b"%d" % number
            in_flight[key] = value
            reply = c.set(key, value) if value else c.ask(b"delete %s\r\n" % key)
            if reply.startswith(b"SERVER_ERROR"):
                return
            cluster.model[key] = in_flight.pop(key)


def crash_under_load(cluster):
    """A write in flight may have been applied or not. Returns its key, mapped to its value."""
    in_flight = {}
    writers = [threading.Thread(target=write_until_the_crash, args=(cluster, node, KEYS[i::len(cluster.nodes)], in_flight))
               for i, node in enumerate(cluster.nodes)]
    for writer in writers:
        writer.start()
    time.sleep(0.1 + cluster.chance.random() / 4)
    voting.power_off(*cluster.nodes)
    for writer in writers:
        writer.join()
    return in_flight


def settle_writes_in_flight(cluster, in_flight):
    def read():
        found = journaled.values(cluster.running()[0], list(in_flight))
        return [found] if restartable.ERROR not in found.values() else None
    for key, value in testlib.wait_for(read, "the keys that were in flight")[0].items():
        assert value in (in_flight[key], cluster.model[key]), (key, value)
    overwrite(cluster, cluster.running()[0], list(in_flight))


def no_acknowledged_write_is_lost(cluster):
    for _ in range(ARGUMENTS.rounds):
        in_flight = crash_under_load(cluster)
        voting.start(*cluster.shuffled())
        settle_writes_in_flight(cluster, in_flight)
        cluster.expect_settled_and_warm()


def not_even_with_a_missing_node(cluster):
    missing, *others = cluster.shuffled()
    cluster.wait_steady()
    in_flight = crash_under_load(cluster)
    voting.start(*others)
    wait_failover(others, missing)
    settle_writes_in_flight(cluster, in_flight)
    cluster.expect_warm()


# ---------------------------------------------------------------- the cases

def common_faults():
    play_all((restarts, 3, [], 60), (one_node_is_missing, 3, [], 1), (one_node_failed_earlier, 3, [], 60),
             (no_acknowledged_write_is_lost, 3, [ALWAYS], 60))
    if not FULL:
        return
    with etcd.Etcd() as coordinator:
        play_all((a_recent_copy, 2, ["--authority=" + coordinator.authority()], 60),
                 (an_old_copy, 2, [], 60), (nodes_load_slowly, 2, [], 1), (one_node_returns, 2, [], 60),
                 (one_node_returns, 2, [ALWAYS], 60))


def rare_faults():
    play_all((the_missing_node_outlived_its_replica, 3, [], 1), (nobody_can_speak_for_the_missing_node, 3, [MANUAL], 2),
             (a_copy_from_an_earlier_run, 2, [], 60), (lost_tokens_are_not_given_again, 2, [NO_REPLICAS], 60),
             (a_damaged_journal, 2, [ALWAYS], 60), (a_delayed_flush_survives, 3, [], 60))
    play_all((an_old_copy_cannot_speak_for_a_missing_node, 3, [], 60), (the_replica_crashes_during_the_refill, 2, [ALWAYS], 60))


def each_story_in(count, options):
    print("  %d nodes %s" % (count, options), flush=True)
    stories = [restarts, a_delayed_flush_survives, crash_during_the_recovery, a_recent_copy, an_old_copy, a_copy_from_an_earlier_run, one_node_returns]
    stories += [no_acknowledged_write_is_lost, a_damaged_journal] * (ALWAYS in options) + [one_node_failed_earlier] * (count > 2)
    cases = [(story, 60) for story in stories] + [(nodes_load_slowly, 1)]
    if count > 2 and MANUAL not in options:
        cases += [(one_node_is_missing, 3)] + [(not_even_with_a_missing_node, 3)] * (ALWAYS in options)
    play_all(*[(story, count, [option.replace("{story}", story.__name__) for option in options], wait) for story, wait in cases])


def every_kind_of_cluster():
    for count, options in (3, []), (5, []), (5, ["--replicas=2"]), (3, [MANUAL]), (2, []), (3, [ALWAYS]), (2, [ALWAYS]):
        each_story_in(count, options)
    with etcd.Etcd() as coordinator:
        each_story_in(3, ["--authority=" + coordinator.authority("/{story}")])
    play_all((restarts, 3, [NO_REPLICAS], 60), (an_old_copy, 2, [NO_REPLICAS], 60), (a_recent_copy, 3, ["--sync=never"], 60))


def main():
    groups = {group.__name__: group for group in (common_faults, rare_faults, every_kind_of_cluster)}
    groups[ARGUMENTS.only or "common_faults"]()


if __name__ == "__main__":
    main()
