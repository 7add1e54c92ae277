#!/usr/bin/python3
"""A handshake that times out is logged as a timeout, and never as a wrong secret."""

import os
import socket
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402

GREET, PROVE = 48, 104  # bytes


def main():
    if testlib.NODES_SPEAK_TLS:
        testlib.skip("the mock peer does not speak TLS")
    secret, ports = testlib.Secret(), testlib.free_ports(4)
    options = ["--peers=a=127.0.0.1:%d/%d,b=127.0.0.1:%d/%d" % tuple(ports), "--node=a",
               "--secret=" + secret.name, "-t", "1"]
    with socket.create_server(("127.0.0.1", ports[3])) as peer, testlib.Node(ports[0], options) as node:
        # An overloaded peer greets, and closes when its own time limit has passed.
        with testlib.Connection(peer.accept()[0]) as c:
            greeting = c.exactly(GREET)
            c.send(greeting)
            c.exactly(PROVE)
            time.sleep(1.7)
        testlib.wait_for(lambda: "peer b" in node.output(), "a log line about the peer")
        assert "timed out" in node.output() and "secret" not in node.output(), node.output()

        # The node resets a handshake that it gives up, because a plain close means a wrong secret.
        with testlib.Connection(ports[1]) as c:
            c.send(greeting)
            c.exactly(GREET)
            try:
                c.more()
            except ConnectionResetError:
                return
    raise AssertionError("the node sent more than its greeting")


main()
