#!/usr/bin/python3
"""A stopping node, and its service manager, wait for as long as a peer's resync advances."""

import contextlib
import os
import signal
import socket
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib
import voting
from forms import full_story
from long_work import KEYS, VALUE, await_progress, fill


@contextlib.contextmanager
def service_manager():
    """Yields a function that returns the messages since its last call."""
    def receive():
        messages = []
        with contextlib.suppress(BlockingIOError):
            for _ in range(1000):
                messages.append(manager.recv(1000, socket.MSG_DONTWAIT))
        return messages

    name = "ringcache-long-work-%d" % os.getpid()
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind("\0" + name)
        yield "@" + name, receive


def a_stop_outlasts_a_resync(*options, extension=b"EXTEND_TIMEOUT_USEC=300000000"):
    """The long wait of the second node is four seconds."""
    with service_manager() as (address, receive), testlib.Cluster(3, ["-t", "1", "-v", "--refill-rate=1"]) as cluster:
        first, second, third = cluster.nodes
        assert second.stop() == 0
        second.options += options
        with testlib.environment_with(NOTIFY_SOCKET=address, RINGCACHED_SHORT_PEER_WAIT="1"):
            second.start()
        cluster.wait_recovered()
        fill(third)
        assert first.stop() == 0
        first.start()
        await_progress(cluster, third, "resync", "pass")
        messages = receive()
        second.process.send_signal(signal.SIGTERM)
        testlib.wait_for(lambda: messages.extend(receive()) or not second.alive(), "the end of the stop")
        assert "delaying the shutdown" in second.output() and "shutting down before" not in second.output()
        assert extension in messages, messages
        with third.connect() as c:
            assert all(c.get(key) == VALUE for key in KEYS)


@full_story
def so_does_a_stop_with_a_memory_file():
    with tempfile.TemporaryDirectory() as directory:
        a_stop_outlasts_a_resync("-e", directory + "/items", extension=b"EXTEND_TIMEOUT_USEC=3600000000")


if __name__ == "__main__":
    voting.run([a_stop_outlasts_a_resync, so_does_a_stop_with_a_memory_file], __doc__)
