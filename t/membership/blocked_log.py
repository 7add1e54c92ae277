#!/usr/bin/python3
"""A log that is slow, or that nobody reads, blocks neither requests nor failover. Dropped lines are counted."""

import fcntl
import os
import pty
import socket
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import preload  # noqa: E402
import testlib  # noqa: E402
from resp import Resp  # noqa: E402


def log_to(server, fd):
    """Restarts SERVER with FD as its stderr."""
    assert server.stop() == 0
    if os.path.exists(server.port_file):
        os.unlink(server.port_file)
    server.process = subprocess.Popen(
        server.command(), stdin=subprocess.DEVNULL, stdout=fd, stderr=fd,
        env=dict(os.environ, MEMCACHED_PORT_FILENAME=server.port_file), **server.popen)
    server.wait_started()


def socket_pair():
    return [end.detach() for end in socket.socketpair()]


def lines_are_dropped_and_reported(make_pair):
    reader, writer = make_pair()
    with testlib.Server("-t", "1", verbose=2) as server:
        log_to(server, writer)
        c = server.connect(timeout=10)
        for _ in range(80):
            c.ask((b"get %s\r\n" % (b"k" * 240)) * 100 + b"mn\r\n", b"MN\r\n")
        assert int(c.stats()["log_lines_dropped"]) > 0
        assert not fcntl.fcntl(writer, fcntl.F_GETFL) & os.O_NONBLOCK
        seen = b""
        while b"log lines because" not in seen:
            seen = seen[-100:] + os.read(reader, 1 << 16)
        # The log fills up again, and the server must stop all the same.
        for _ in range(20):
            c.ask((b"get %s\r\n" % (b"k" * 240)) * 100 + b"mn\r\n", b"MN\r\n")
    os.close(reader)
    os.close(writer)


def failover_goes_on():
    reader, writer = os.pipe()
    with testlib.Cluster(3, ["-t", "1"]) as cluster:
        first, _, last = cluster.nodes
        log_to(first, writer)
        cluster.wait()
        cluster.ringctl("wait")
        with open(f"/proc/self/fd/{writer}", "wb", buffering=0) as filler:
            os.set_blocking(filler.fileno(), False)
            while filler.write(b"\n" * 4096) or filler.write(b"\n"):
                pass
        last.kill()

        def all_keys_are_writable():
            with testlib.Connection(first.port, timeout=10) as c:
                return all(c.set(b"key:%d" % i, b"v") == b"STORED\r\n" for i in range(30))
        testlib.wait_for(all_keys_are_writable, "writes through the node whose log is blocked")
        last.start()
        cluster.ringctl("wait")
    os.close(reader)


def a_slow_file_causes_no_failover():
    with preload.library("slow_stderr"), testlib.Cluster(3, ["-t", "1", "--audit-keys=*"]) as cluster:
        cluster.ringctl("wait")
        with Resp(cluster.nodes[0].port) as c:
            assert c.call("MGET", *("key:%d" % n for n in range(1000))) == [None] * 1000
            assert c.call("SET", "last-key", 1) == "OK"
        testlib.wait_for(lambda: "last-key" in cluster.output(), "the last audit line")
        assert "failed over" not in cluster.output()
        assert int(cluster.nodes[0].stats()["log_lines_dropped"]) == 0


for pair in (os.pipe, socket_pair, pty.openpty):
    lines_are_dropped_and_reported(pair)
failover_goes_on()
a_slow_file_causes_no_failover()
