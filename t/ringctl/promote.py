#!/usr/bin/env python3
"""`ringctl promote` gives up nodes of a durable cluster, keeps the best copies, and fences the old nodes."""

import glob
import os
import pty
import shutil
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import etcd  # noqa: E402
import journaled  # noqa: E402
import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from forms import full_story  # noqa: E402
from restartable import KEYS  # noqa: E402


class Cluster(journaled.Nodes):
    def __init__(self, count, *options, **more):
        super().__init__(count, ["--durable", "-t", "1", *options], wait=1, **more)
        self.change(confirm=count > 1)

    def stored_on(self, *nodes):
        found = set()
        for node in nodes:
            with node.connect() as c:
                found.update(c.metadump())
        return found

    def wipe(self, *nodes):
        for node in nodes:
            shutil.rmtree(self.data_dir(node))

    def expect(self, status, text, *words, stdin=subprocess.DEVNULL):
        done = subprocess.run([testlib.ringctl_path(), "-s", "127.0.0.1:%d" % self.running()[0].port, "-S", self.secret.name, "promote", *words],
                              stdin=stdin, capture_output=True, text=True, timeout=testlib.PATIENCE, check=False)
        assert done.returncode == status and text in done.stdout + done.stderr, done

    def promote(self, *nodes):
        """Returns the grades of the copies that take over."""
        copies = self.ringctl("promote", "--yes", *(node.name for node in nodes))["copies"]
        self.trust_users(*(node for node in self.running() if node not in nodes))
        return {copy["copy"] for copy in copies}

    def keep_only(self, keys, otherwise=None):
        """The other keys are gone, or have their values of the model OTHERWISE."""
        self.model = {key: value if key in keys else (otherwise or {}).get(key) for key, value in self.model.items()}
        self.expect_warm()

    def expect_recovery(self):
        voting.start(*(node for node in self.nodes if not node.alive()))
        self.expect_settled_and_warm()
        self.ringctl("wait")
        self.expect_warm()
        self.change()
        self.expect_warm()


def old_nodes_return_with_their_disks(*options):
    with Cluster(3, *options) as cluster:
        a, b, c = cluster.nodes
        kept = cluster.stored_on(a)
        cluster.expect(1, "n1 is up, and its data directory is intact", "--yes", "n1")
        voting.power_off(b, c)
        cluster.expect(1, "n2 is down too", "--yes", "n1")
        cluster.expect(1, "repeat the command with --yes", "n1", "n2")
        cluster.expect(0, "ALL", "--dry-run", "n1,n2")
        keyboard, terminal = pty.openpty()
        for answer, status, text in (b"no\n", 1, "nothing was changed"), (b"yes\n" * 5, 0, "only one disk"):
            assert voting.topology(a)[0] < 1000
            os.write(keyboard, answer)
            cluster.expect(status, text, "n1", "n2", stdin=terminal)
        cluster.keep_only(kept)
        assert a.stats("losses")["promote:uncounted"] == "1" and "ringctl promote has forced" in a.output()
        cluster.expect_recovery()
        assert b.stats("losses")["aside_journals"] == "1"


def the_survivor_has_restarted(forgets=False, replaced_first=False, options=()):
    with Cluster(3, *options) as cluster:
        a, b, c = cluster.nodes
        kept = cluster.stored_on(c)
        cluster.crash()
        cluster.wipe(a, b)
        if forgets:
            (vote,) = glob.glob(cluster.data_dir(c) + "/**/voter-*", recursive=True)
            os.unlink(vote)
        voting.start(c, *[a, b] * replaced_first)
        assert "complete" in cluster.promote(a, b)
        cluster.keep_only(kept)
        cluster.expect_recovery()


def an_old_copy_is_the_best():
    """Node a is voted out, and both other nodes die."""
    with Cluster(3) as cluster:
        a, b, c = cluster.nodes
        old = {key: cluster.model[key] for key in cluster.stored_on(a)}
        restartable.stop(a)
        cluster.change()
        cluster.crash()
        voting.start(a)
        (age,) = [copy["max_age_seconds"] for copy in cluster.ringctl("promote", "--dry-run", "n1", "n2")["copies"] if copy["copy"] == "old"]
        assert 0 < age < 600, age
        cluster.promote(b, c)
        cluster.keep_only((), old)
        cluster.crash()
        cluster.expect_recovery()


def a_restored_directory_is_the_best():
    """It serves only the keys of which no complete copy is left."""
    with Cluster(3) as cluster:
        a, b, c = cluster.nodes
        restartable.write(a, KEYS, b"old")
        current = cluster.stored_on(c)
        cluster.crash()
        cluster.copy(a)
        voting.start(a, b, c)
        cluster.settle()
        cluster.change()
        cluster.wait_steady()
        voting.power_off(a, b)
        cluster.restore(a)
        voting.start(a)
        voting.wait_stat([a], "incomplete", 1)
        assert cluster.promote(a, b) == {"complete", "damaged"}
        cluster.keep_only(current, dict.fromkeys(KEYS, b"old"))
        cluster.expect_recovery()


def two_of_five_die():
    with Cluster(5) as cluster:
        kept = cluster.stored_on(*cluster.nodes[:3])
        voting.power_off(*cluster.nodes[3:])
        voting.wait_stat(cluster.running(), "awaited_nodes", 2)
        cluster.promote(*cluster.nodes[3:])
        cluster.keep_only(kept)
        cluster.change()
        cluster.expect(1, "no key waits", "--yes", "n3")
        cluster.expect_recovery()


def an_old_copy_and_a_witness_are_left():
    with Cluster(3, own_options={2: ["--witness"]}) as cluster:
        a, b, _ = cluster.nodes
        restartable.stop(a)
        restartable.wait_failover([b], a)
        voting.power_off(b)
        voting.start(a)
        assert cluster.promote(b) == {"old"}
        cluster.expect_warm()
        cluster.wipe(b)
        cluster.expect_recovery()


def paused_nodes_resume():
    """The given-up processes have kept their items and their votes, and a sidecar has the old topology."""
    with Cluster(3) as cluster, testlib.Server("--sidecar", "--join=" + cluster.addresses["n0"], "--secret=" + cluster.secret.name) as sidecar:
        a, b, c = cluster.nodes
        kept = cluster.stored_on(a)
        with voting.paused(b.pid, c.pid, voting.keeper_of(b), voting.keeper_of(c)):
            testlib.wait_for(lambda: not any(restartable.peer_stat(a, node, "links") for node in (b, c)), "broken links")
            cluster.promote(b, c)
            model = {key: cluster.model[key] if key in kept else None for key in KEYS}
            testlib.wait_for(lambda: journaled.values(sidecar, KEYS) == model, "reads through the sidecar")
        cluster.keep_only(kept)
        cluster.expect_recovery()


def side_by_side(*cases):
    restartable.side_by_side(lambda story, *case: story(*case), cases)


def without_quorum():
    side_by_side((old_nodes_return_with_their_disks,), (the_survivor_has_restarted, True))


@full_story
def with_other_survivors():
    side_by_side((the_survivor_has_restarted,), (the_survivor_has_restarted, False, True), (the_survivor_has_restarted, True, True))
    side_by_side((a_restored_directory_is_the_best,), (two_of_five_die,), (an_old_copy_is_the_best,))


@full_story
def with_a_witness():
    side_by_side((an_old_copy_and_a_witness_are_left,))


@full_story
def with_etcd():
    with etcd.Etcd() as coordinator:
        side_by_side((old_nodes_return_with_their_disks, "--authority=" + coordinator.authority("/1")),
                     (the_survivor_has_restarted, True, False, ["--authority=" + coordinator.authority("/2")]))


@full_story
def etcd_is_lost_too():
    with etcd.Etcd() as first, etcd.Etcd() as second, Cluster(2, "--authority=" + first.authority()) as cluster:
        a, b = cluster.nodes
        cluster.crash()
        for node in a, b:
            voting.set_option(node, "--authority", second.authority())
        voting.start(a)
        assert cluster.promote(b) == {"complete"}
        cluster.expect_warm()
        cluster.expect_recovery()


if __name__ == "__main__":
    voting.run([without_quorum, paused_nodes_resume, with_other_survivors, with_a_witness, with_etcd, etcd_is_lost_too], __doc__)
