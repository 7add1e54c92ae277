#!/usr/bin/python3
"""State directories that fail, that systemd provides, and that outlive a change of --peers."""

import contextlib
import glob
import os
import signal
import sys
import tempfile
import unittest.mock

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib
import voting
from forms import full_story


def voter_file(directory):
    return testlib.wait_for(lambda: glob.glob(os.path.join(directory, "voter-" + "?" * 16)), "a voter's file")[0]


@contextlib.contextmanager
def replaced_temporary(directory, make):
    """Puts what make(path) creates where the keeper writes its next state."""
    path = voter_file(directory) + ".new"

    def made():
        with contextlib.suppress(FileExistsError):
            make(path)
            return True
    testlib.wait_for(made, "a moment between two writes")
    try:
        yield
    finally:
        # A reader wakes a writer that waits for a FIFO.
        reader = os.open(path, os.O_RDONLY | os.O_NONBLOCK)
        os.unlink(path)
        os.close(reader)


def full(directory):
    return replaced_temporary(directory, lambda path: os.symlink("/dev/full", path))


def hung(directory):
    return replaced_temporary(directory, os.mkfifo)


@contextlib.contextmanager
def missing(directory):
    os.rename(directory, directory + ".away")
    try:
        yield
    finally:
        os.rename(directory + ".away", directory)


def survives(fault):
    """Another node restarts during the fault. After the fault, the node's vote is needed."""
    with voting.Nodes(3) as cluster:
        broken, restarted, third = cluster.nodes
        with fault(cluster.directory_of(0)):
            voting.stop(restarted)
            voting.wait_writable([broken, third])
            voting.start(restarted)
            voting.wait_healthy(cluster.nodes)
            voting.wait_stat([broken], "state_dir_failed", 1)
            voting.wait_stat(cluster.nodes, "voters_heard", 2)
        voting.wait_stat([broken], "state_dir_failed", 0)
        voting.wait_stat(cluster.nodes, "voters_heard", 3)
        voting.stop(third, how=signal.SIGKILL)
        voting.wait_writable([broken, restarted])


def a_disk_is_full():
    survives(full)


@full_story
def a_disk_hangs():
    survives(hung)


@full_story
def the_voter_is_replaced():
    """The node notices the fault without waiting for a vote."""
    with voting.Nodes(4) as cluster, missing(cluster.directory_of(0)):
        voting.wait_stat(cluster.nodes, "voter_names", "n1,n2,n3")
        voting.stop(cluster.nodes[1], how=signal.SIGKILL)
        voting.wait_writable([cluster.nodes[0], *cluster.nodes[2:]])


@full_story
def the_directory_fails_from_the_start():
    """The first vote needs every node."""
    with tempfile.TemporaryDirectory() as folder:
        directory = os.path.join(folder, "late")
        with voting.Nodes(3, state=False, own_options={0: ["--state-dir=" + directory]}) as cluster:
            voting.wait_stat(cluster.nodes[:1], "state_dir_failed", 1)
            os.mkdir(directory)
            voter_file(directory)
            voting.wait_stat(cluster.nodes[:1], "state_dir_failed", 0)


def systemd_provides_the_default():
    with tempfile.TemporaryDirectory() as folder, unittest.mock.patch.dict(os.environ, STATE_DIRECTORY=folder + ":/nonexistent"):
        os.environ.pop("SYSTEMD_EXEC_PID", None)
        with testlib.ringcached() as alone:
            assert alone.stats("settings")["state_dir"] == folder, "a standalone server keeps its pools there"
        own = os.path.join(folder, "own")
        os.mkdir(own)
        with voting.Nodes(3, state=False, own_options={1: ["--state-dir=" + own], 2: ["--state-dir="]}) as cluster:
            assert [node.stats("settings")["state_dir"] for node in cluster.nodes] == [folder, own, "NULL"]
            voter_file(folder)
            voter_file(own)
            os.environ["SYSTEMD_EXEC_PID"] = "1"
            voting.stop(cluster.nodes[0])
            voting.start(cluster.nodes[0])
            assert cluster.nodes[0].stats("settings")["state_dir"] == "NULL"


def restart_with(cluster, numbers, peers):
    """Returns the names in the resulting topology."""
    voting.stop(*[node for node in cluster.nodes if node.alive()], how=signal.SIGKILL)
    nodes = [cluster.nodes[i] for i in numbers]
    for node in nodes:
        voting.set_option(node, "--peers", cluster.peers(peers))
    voting.start(*nodes)
    voting.wait_stat(nodes, "voters_heard", 3)
    voting.wait_healthy(nodes)
    return [entry.split("=")[0] for entry in voting.topology(nodes[0])[1]]


@full_story
def an_edited_peers_option_wins():
    with voting.Nodes(4) as cluster:
        assert restart_with(cluster, [0, 1, 3], peers=[0, 1, 3]) == ["n0", "n1", "n3"]


def the_saved_topology_wins_over_an_old_peers_option():
    with voting.Nodes(4) as cluster:
        cluster.ringctl("nodes", "remove", "n3")
        assert restart_with(cluster, [0, 1, 2], peers=[0, 1, 2, 3]) == ["n0", "n1", "n2"]
        epoch = voting.topology(cluster.nodes[0])[0]
        assert restart_with(cluster, [0, 1, 2], peers=[2, 1, 0]) == ["n0", "n1", "n2"]
        assert voting.topology(cluster.nodes[0])[0] > epoch


STORIES = [a_disk_is_full, a_disk_hangs, the_voter_is_replaced, the_directory_fails_from_the_start, systemd_provides_the_default,
           an_edited_peers_option_wins, the_saved_topology_wins_over_an_old_peers_option]

if __name__ == "__main__":
    voting.run(STORIES, __doc__)
