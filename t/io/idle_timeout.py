#!/usr/bin/python3
"""-o idle_timeout spares a client that is being served, and closes one that stops reading.

Each case must outlast the timeout, so all cases run at once."""

import concurrent.futures
import contextlib
import os
import socket
import ssl
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402

OPTIONS = ["-t", "1", "-o", "idle_timeout=2"]
BEYOND_TIMEOUT = 4.5  # seconds
VALUE = b"v" * 500000
COUNT = 32
REPLY = b"VALUE k 0 %d\r\n%s\r\n" % (len(VALUE), VALUE) * COUNT + b"END\r\n"


def dial_tcp(server, tls):
    s = socket.socket()
    s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
    s.connect(("127.0.0.1", server.port))
    if tls or server.secure:
        return ssl.create_default_context(cafile=testlib.certificate()).wrap_socket(s, server_hostname="127.0.0.1")
    return s


def dial_unix(path):
    s = socket.socket(socket.AF_UNIX)
    s.connect(path)
    return s


def ask_for_much(s):
    c = testlib.Connection(s)
    assert c.set(b"k", VALUE) == b"STORED\r\n"
    c.send(b"get" + b" k" * COUNT + b"\r\n")
    return s.makefile("rb")


def only_the_stalled_reader_is_closed(bytes_per_second, dial, *where):
    def kicks():
        with testlib.Connection(dial(*where)) as c:
            return int(c.stats()["idle_kicks"])

    with ask_for_much(dial(*where)), ask_for_much(dial(*where)) as slow:
        received = b""
        for _ in range(int(BEYOND_TIMEOUT * 10)):
            received += slow.read(bytes_per_second // 10)
            time.sleep(0.1)
        received += slow.read(len(REPLY) - len(received))
        assert received == REPLY, "cut off after %d bytes" % len(received)
        slow.close()
        assert testlib.wait_for(kicks, "the stalled reader to time out") == 1


def a_client_that_waits_is_not_idle(cluster, key):
    c = cluster.nodes[0].connect()
    with cluster.nodes[1].standing_still():
        assert c.set(key, b"v") == b"STORED\r\n"
        assert c.ask(b"wait 1 %d\r\n" % (BEYOND_TIMEOUT * 1000)) == b"WAIT 0\r\n"


def a_forwarded_request_is_not_idle(cluster, key):
    c = cluster.nodes[0].connect()
    with cluster.nodes[1].standing_still():
        assert c.set(key, b"v").startswith(b"SERVER_ERROR")


def main():
    with contextlib.ExitStack() as stack:
        directory = stack.enter_context(tempfile.TemporaryDirectory())
        os.chmod(directory, 0o777)
        cases = {}
        for io in "--io=auto", "--io=event":
            # At this rate, a TCP socket takes no more output from the server within the timeout.
            for name, tls in ("tcp", []), ("tls", testlib.tls_options()):
                server = stack.enter_context(testlib.Server(io, *OPTIONS, *tls))
                cases[io, name] = (only_the_stalled_reader_is_closed, 160000, dial_tcp, server, tls)
            path = os.path.join(directory, io)
            stack.enter_context(testlib.Server(io, *OPTIONS, "-s", path, listen=False)).wait_ready()
            cases[io, "unix"] = (only_the_stalled_reader_is_closed, 1000000, dial_unix, path)
        for case, primary in (a_client_that_waits_is_not_idle, "n0"), (a_forwarded_request_is_not_idle, "n1"):
            cluster = stack.enter_context(testlib.Cluster(2, [*OPTIONS, "--peer-timeout=%d" % (BEYOND_TIMEOUT * 1000)]))
            cluster.wait_recovered()
            key = next(key for key in (b"k%d" % n for n in range(100)) if cluster.holders(key)[0] == primary)
            cases["cluster", case.__name__] = (case, cluster, key)
        with concurrent.futures.ThreadPoolExecutor(len(cases)) as pool:
            runs = {name: pool.submit(*case) for name, case in cases.items()}
        failures = {name: run.exception() for name, run in runs.items() if run.exception()}
        assert not failures, failures


if __name__ == "__main__":
    main()
