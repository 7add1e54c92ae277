"""t/lib/durable_nodes.py: a cluster with --durable, in which a miss is as wrong as a stale value."""

import contextlib
import threading
import time
from pathlib import Path

import journaled
import testlib
from forms import sized
from restartable import ERROR, KEYS

DURABLE = "--durable"
WAIT = sized(0, 10)  # --recover-wait; the short form has no time for the default
LATE = sized(2.5, 15)  # seconds after which a cache has given up on a node
EX_CONFIG = 78


def is_durable(node):
    return " durable/" in node.stats("node")["topology"]


class Nodes(journaled.Nodes):
    """Starts with a changed model. MORE is for restartable.Nodes."""

    def __init__(self, count, options=(DURABLE,), **more):
        super().__init__(count, options, wait=WAIT, **more)
        if DURABLE in options:
            self.wait_durable()
        self.change(confirm=count > 1)

    def wait_durable(self, wanted=True):
        testlib.wait_for(lambda: all(is_durable(node) == wanted for node in self.running()), "the mode to change")

    def read_all(self):
        found = super().read_all()
        lost = [key for one in found for key in KEYS if one[key] not in (ERROR, self.model[key])]
        assert not lost, "%d reads have missed: %s" % (len(lost), lost[:5])
        return found

    def is_settled(self):
        return "?" not in self.nodes[0].stats("node")["topology"] and super().is_settled()

    def expect_all(self):
        """The cluster recovers with all items, and accepts writes."""
        self.expect_warm()
        self.expect_settled_and_warm()
        self.change(confirm=len(self.nodes) > 1)

    def let_timers_expire(self):
        """Reads only some keys, because a read without a primary takes long to fail."""
        time.sleep(LATE)
        for node in self.running()[:sized(1, None)]:
            found = journaled.values(node, KEYS[:sized(16, 60)])
            assert all(value in (ERROR, self.model[key]) for key, value in found.items()), found

    @contextlib.contextmanager
    def other_writes(self):
        """Writes keys outside the model meanwhile, because a waiting write starts re-replication."""
        def write():
            while not done.wait(0.016):
                with contextlib.suppress(OSError, EOFError), self.chance.choice(self.nodes).connect() as c:
                    c.socket.settimeout(0.1)
                    c.set(b"other:%d" % self.chance.randrange(100), b"x")
        done, thread = threading.Event(), threading.Thread(target=write)
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()

    def damage(self, node):
        path = min(Path(self.data_dir(node)).glob("journal-*.log"))
        assert b"key:15" in path.read_bytes()
        path.write_bytes(path.read_bytes().replace(b"key:15", b"KEY:15"))

    def files_of_stopped(self):
        return {path: path.read_bytes() for node in self.nodes if not node.alive()
                for path in Path(self.folder.name, node.name).rglob("*") if path.is_file()}

    def expect_refusal(self, options, *texts):
        """A node does not start with OPTIONS, logs TEXTS, and changes no file."""
        before = self.files_of_stopped()
        status, output = testlib.run(*options)
        assert status == EX_CONFIG and all(text in output for text in texts), (status, output)
        assert self.files_of_stopped() == before


def without(node, *names):
    return [option for option in node.options if not option.startswith(names)]
