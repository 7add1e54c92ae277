#!/usr/bin/python3
"""Nodes that are stopped one after the other, or all at once, cause no errors and no long wait.

    orderly_stop.py [--only NAME]
"""

import itertools
import os
import signal
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib
from forms import full_story, sized

KEYS = [b"key:%d" % n for n in range(200)]


class Client(threading.Thread):
    """Sends reads and writes through one node in one pipeline, and keeps the wrong replies."""

    def __init__(self, node):
        super().__init__(daemon=True)
        self.connection = node.connect()
        self.wrong = []
        self.values = itertools.count()
        self.running = True
        self.start()

    def run(self):
        c = self.connection
        try:
            while self.running:
                first, second = next(self.values), next(self.values)
                own = [b"%d:%s" % (id(self), key) for key in KEYS]
                c.send(b"".join(b"mg %s s\r\nms %s 1 F%d\r\nx\r\nms %s 1 F%d\r\nx\r\nmg %s f\r\n"
                                % (key, mine, first, mine, second, mine) for key, mine in zip(KEYS, own)))
                for key in KEYS:
                    replies = [c.line() for _ in range(4)]
                    if replies != [b"HD s5\r\n", b"HD\r\n", b"HD\r\n", b"HD f%d\r\n" % second]:
                        self.wrong.append((key, second, replies))
                time.sleep(0.002)
        except (OSError, EOFError) as error:
            self.wrong.append(error)

    def finish(self):
        self.running = False
        self.join()
        assert not self.wrong, "%d wrong replies, such as %r" % (len(self.wrong), self.wrong[:3])


def fill(cluster):
    with cluster.connect() as c:
        for key in KEYS:
            assert c.set(key, b"value") == b"STORED\r\n"
        assert c.ask(b"wait 1 10000\r\n") == b"WAIT 1\r\n"


def hasty_rolling_restart(cluster, chance):
    """Each node is stopped 0.5 s after the previous one answers `version`."""
    fill(cluster)
    for node in cluster.nodes * sized(1, 2):
        clients = [Client(other) for other in cluster.nodes if other is not node]
        assert node.stop() == 0
        node.start()
        time.sleep(0.5)
        for client in clients:
            client.finish()


@full_story
def slow_resync(cluster, chance):
    """The next node is stopped at once, while the first needs about ten seconds for its items."""
    keys, value = [b"large:%d" % n for n in range(2400)], b"v" * 10000
    first, second, third = cluster.nodes
    with third.connect() as c:
        assert all(c.set(key, value) == b"STORED\r\n" for key in keys)
        assert c.ask(b"wait 1 10000\r\n") == b"WAIT 1\r\n"
        assert first.stop() == 0
        first.start()
        time.sleep(0.5)
        second.process.send_signal(signal.SIGTERM)
        second.process.wait(120)
        assert sum(c.get(key) == value for key in keys) == len(keys)


def all_at_once(cluster, chance):
    """No node waits for another one that is stopping too."""
    fill(cluster)
    for node in cluster.nodes:
        node.process.send_signal(signal.SIGTERM)
    assert [node.wait() for node in cluster.nodes] == [0, 0, 0]
    assert "delaying the shutdown" not in cluster.output()


if __name__ == "__main__":
    testlib.tell([hasty_rolling_restart, slow_resync, all_at_once], testlib.arguments_of(__doc__),
                 lambda story: testlib.Cluster(3, ["-m", "64", "-t", "2", "-v"] + ["--refill-rate=1"] * (story is slow_resync)))
