#!/usr/bin/python3
"""A whole cluster with memory files (-e) or journals is stopped as an earlier release and started as this build, and the other way round.

    full_restart.py [--only NAME]
"""

import os
import sys

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))

import release
import redis_items
import restartable
import testlib
import voting
from forms import full_story, sized
from journaled import DATA_DIR
from restartable import KEYS, MEMORY_FILE, STATE_DIR, delete, expect, read, stop, wait_failover, write


def start_as(program, cluster):
    for node in cluster.nodes:
        node.program = program
    voting.start(*cluster.nodes)
    testlib.wait_for(lambda: all(node.votes() for node in cluster.nodes), "the first vote")


def writes_can_be_read(cluster):
    write(cluster.nodes[0], KEYS, b"last")
    expect(cluster.nodes, KEYS, {b"last"})


def upgrade(options, one_file_is_older):
    """The files of 0.2.0 name no topology, so items may be lost."""
    with restartable.Nodes(3, [MEMORY_FILE, *options], program=release.server("0.2.0")) as cluster:
        a, b, c = cluster.nodes
        write(a, KEYS, b"old")
        if one_file_is_older:
            stop(c)
            wait_failover([a, b], c)
        write(a, KEYS[::2], b"new", replicas=0 if one_file_is_older else 1)
        delete(a, KEYS[1::2], replicas=0 if one_file_is_older else 1)
        cluster.stop()
        start_as(testlib.ringcached_path(), cluster)
        assert all("restarted with" in node.output() for node in cluster.nodes)
        cluster.settle(KEYS, {b"new", None})
        expect(cluster.nodes, KEYS[1::2], {None})
        print("  %d of %d items are left" % (read(a, KEYS)[b"new"], len(KEYS[::2])))
        writes_can_be_read(cluster)


@full_story
def upgrade_with_a_state_directory():
    for one_file_is_older in False, True:
        upgrade([STATE_DIR], one_file_is_older)


@full_story
def upgrade_without_a_state_directory():
    for one_file_is_older in False, True:
        upgrade([], one_file_is_older)


@full_story
def a_rollback_starts_empty():
    for options in [], [STATE_DIR]:
        with restartable.Nodes(3, [MEMORY_FILE, *options]) as cluster:
            write(cluster.nodes[0], KEYS, b"old")
            cluster.stop()
            start_as(release.server("0.2.0"), cluster)
            cluster.settle(KEYS, {None})
            assert cluster.stats()["curr_items"] == 0
            writes_can_be_read(cluster)


def files_keep_all_items(version):
    old = release.server(version)
    for options in sized([[DATA_DIR]], [[DATA_DIR], [MEMORY_FILE, STATE_DIR]]):
        with restartable.Nodes(3, options, program=old) as cluster:
            write(cluster.nodes[0], KEYS, b"old")
            delete(cluster.nodes[0], KEYS[1::2])
            redis_items.store(cluster.nodes[0], replicas=1)
            # 0.3.0 refuses a newer memory file with trees.
            for program in [testlib.ringcached_path(), *sized([], [old] if DATA_DIR in options or version != "0.3.0" else [])]:
                cluster.stop()
                start_as(program, cluster)
                cluster.settle(KEYS[::2], {b"old"})
                expect(cluster.nodes, KEYS[1::2], {None})
                redis_items.check(cluster.nodes[1])
            writes_can_be_read(cluster)


@full_story
def files_of_0_3_keep_all_items():
    files_keep_all_items("0.3.0")


@full_story
def files_of_0_4_keep_all_items():
    files_keep_all_items("0.4.0")


def files_of_0_5_keep_all_items():
    files_keep_all_items("0.5.0")


if __name__ == "__main__":
    voting.run([upgrade_with_a_state_directory, upgrade_without_a_state_directory, a_rollback_starts_empty,
                files_of_0_3_keep_all_items, files_of_0_4_keep_all_items, files_of_0_5_keep_all_items], __doc__)
