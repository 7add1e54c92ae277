"""t/lib/journaled.py: a cluster with --data-dir, and a model of what it should hold.

    with journaled.Nodes(3) as cluster:
        cluster.change()
        cluster.crash()
        voting.start(*cluster.nodes)
        cluster.expect_warm()
"""

import contextlib
import itertools
import os
import random
import shutil
import signal

import modes
import restartable
import testlib
import voting
from restartable import ERROR, KEYS

DATA_DIR = "--data-dir={directory}/data"


def values(node, keys):
    """Maps each of KEYS to its value through NODE: None for a miss, ERROR for a failed read."""
    found = dict.fromkeys(keys, ERROR)
    with node.connect() as c, contextlib.suppress(EOFError, ConnectionResetError):
        c.send(b"".join(b"mg %s v\r\n" % key for key in keys))
        for key in keys:
            line = c.line()
            if line.startswith(b"VA "):
                found[key] = c.exactly(int(line[3:]) + 2)[:-2]
            elif not line.startswith(b"SERVER_ERROR") and not modes.is_locked_out(line):
                assert line == b"EN\r\n", line
                found[key] = None
    return found


def acknowledge(node, requests, expected):
    """Waits until NODE gives only EXPECTED replies to REQUESTS. A write may fail during a failover, or while a disk is late."""
    def acknowledged():
        with contextlib.suppress(EOFError, ConnectionResetError), node.connect() as c:
            return set(restartable.pipeline(c, requests)) <= expected
        return False
    testlib.wait_for(acknowledged, "writes through %s" % node.name)


class Nodes(restartable.Nodes):
    """The model maps each key to its last acknowledged value, or to None. WAIT is --recover-wait."""

    def __init__(self, count, options=(), wait=60, seed=0, **more):
        super().__init__(count, [DATA_DIR, "--recover-wait=%d" % wait, *options], **more)
        self.chance = random.Random(seed)
        self.replicas = int(self.nodes[0].stats("settings")["replicas"])
        self.model = dict.fromkeys(KEYS)
        self.versions = itertools.count()

    def change(self, confirm=True):
        """Writes two thirds of the keys and deletes the others. With CONFIRM the replicas have all that."""
        deleted = self.chance.sample(KEYS, len(KEYS) // 3)
        value = b"%d" % next(self.versions)
        requests = restartable.sets(KEYS, value) + [b"delete %s\r\n" % key for key in deleted]
        if confirm and self.replicas:
            requests.append(b"wait %d 10000\r\n" % self.replicas)
        acknowledge(self.running()[0], requests, {b"STORED\r\n", b"DELETED\r\n", b"WAIT %d\r\n" % self.replicas})
        self.model = {**dict.fromkeys(KEYS, value), **dict.fromkeys(deleted)}

    def journal_stat(self, name):
        return [node.stats("journal")[name] for node in self.running() if any(option.startswith("--data-dir") for option in node.options)]

    def wait_logged(self):
        """Waits until kill -9 can undo no write."""
        for i in range(len(self.journal_stat("state"))):
            testlib.wait_for(lambda i=i: self.journal_stat("buffer_used_bytes")[i] == "0", "an empty journal buffer")

    def wait_for_notes(self):
        """Waits until each journal records the present positions. An idle journal gets nothing but such notes."""
        self.wait_logged()
        for _ in range(2):
            before = self.journal_stat("written_bytes")
            testlib.wait_for(lambda before=before: all(map(str.__ne__, self.journal_stat("written_bytes"), before)), "a note on each node")

    def wait_steady(self):
        """Waits until each journal records that all nodes have their keys and have resynced."""
        def epochs():
            return self.is_settled() and [voting.topology(node)[0] for node in self.nodes]

        def steady():
            before = testlib.wait_for(epochs, "the cluster to settle")
            self.wait_for_notes()
            return epochs() == before
        testlib.wait_for(steady, "a steady cluster")

    def crash(self):
        """Ends all nodes at the same moment, so that none fails over."""
        self.wait_logged()
        voting.power_off(*self.running())

    def kill_servers(self):
        """Runs kill -9 on the servers. Their keepers go on for a moment, and may fail a node over."""
        self.wait_steady()
        voting.stop(*self.running(), how=signal.SIGKILL)

    def shuffled(self, nodes=None):
        nodes = nodes or self.nodes
        return self.chance.sample(nodes, len(nodes))

    def data_dir(self, node):
        return os.path.join(self.folder.name, node.name, "data")

    def copy(self, node):
        """Copies the data directory, as a snapshot of the volume would."""
        self.wait_logged()
        with voting.paused(*([node.pid, *voting.children_of(node)] if node.alive() else [])):
            shutil.copytree(self.data_dir(node), self.data_dir(node) + ".copy")

    def restore(self, node):
        shutil.rmtree(self.data_dir(node))
        os.rename(self.data_dir(node) + ".copy", self.data_dir(node))

    def read_all(self):
        """Fails if a running node returns a value that the model does not have."""
        found = [values(node, KEYS) for node in self.running()]
        stale = {key: (value, self.model[key]) for one in found for key, value in one.items() if value not in (None, ERROR, self.model[key])}
        assert not stale, "%d stale keys, with the expected value: %s" % (len(stale), list(stale.items())[:5])
        return found

    def expect_warm(self, except_keys=()):
        """Waits until all keys can be read. No read is stale meanwhile, and then none misses but those of EXCEPT_KEYS."""
        def served():
            found = self.read_all()
            return not any(ERROR in one.values() for one in found) and found
        for one in testlib.wait_for(served, "all keys to be served"):
            lost = [key for key in KEYS if one[key] != self.model[key] and key not in except_keys]
            assert not lost, "%d keys are lost: %s" % (len(lost), lost[:5])

    def expect_settled_and_warm(self, except_keys=()):
        testlib.wait_for(lambda: self.read_all() and self.is_settled(), "the cluster to settle")
        self.expect_warm(except_keys)
