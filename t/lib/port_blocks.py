"""t/lib/port_blocks.py: loopback ports that concurrent tests do not share."""

import contextlib
import os
import random
import socket

# Below the ports that the system gives to connections: free when a server starts again.
PORT_BLOCKS = range(12000, 32000, 100)


def free_ports(count):
    """Ports of 127.0.0.1 that no other test takes while this one runs: a block is its whose name is bound."""
    free = []
    while len(free) < count:
        if not _ports.left:
            _ports.take_block()
        port = _ports.left.pop()
        with socket.socket() as s:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            with contextlib.suppress(OSError):
                s.bind(("127.0.0.1", port))
                free.append(port)
    return free


class _Ports:
    def __init__(self):
        self.left = []
        self.names = []

    def take_block(self):
        for first in random.SystemRandom().sample(PORT_BLOCKS, len(PORT_BLOCKS)):
            name = socket.socket(socket.AF_UNIX)
            try:
                name.bind("\0ringcache-test-ports-%d" % first)
            except OSError:
                name.close()
                continue
            self.names.append(name)
            self.left = list(range(first, first + PORT_BLOCKS.step))
            return
        raise AssertionError("no ports are left")


_ports = _Ports()
# A forked child takes a block of its own, or it would share ports with its siblings.
os.register_at_fork(after_in_child=lambda: _ports.left.clear())
