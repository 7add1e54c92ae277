#!/usr/bin/python3
"""The memory limit rises at run time as far as the node has reserved, and a refusal names that bound."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib
import voting
from resp import Resp
from ringctl_runner import run_ringctl

MIB = 1 << 20


def bound_of(server):
    return int(server.stats()["memory_limit_max_bytes"]) // MIB


def a_refusal_names_the_bound():
    with testlib.Server("-m", "8192") as server, Resp(server.port) as c:
        assert bound_of(server) == 16384
        sentence = "can rise to at most 16384 megabytes at run time; restart with a higher --max-memory-limit"
        assert server.connect().ask(b"cache_memlimit 20480\r\n") == b"MEMLIMIT_ADJUST_FAILED out of bounds or unable to adjust\r\n"
        testlib.wait_for(lambda: sentence in server.output(), "the reason in the log")
        assert sentence in str(c.call("CONFIG", "SET", "maxmemory", "20gb"))
        told = run_ringctl("config", "set", "memory-limit", "20g", at=server.port)
        assert "needs a restart" in told.stdout and sentence in told.stdout, told


def the_option_reserves_the_memory_of_the_machine():
    with testlib.Server("-m", "8", "--max-memory-limit=16t") as server, Resp(server.port) as c:
        machine = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") // MIB
        memory = int(server.stats()["memory_container_bytes"]) // MIB or machine
        assert bound_of(server) == max(memory, 4096)
        assert server.connect().ask(b"cache_memlimit %d\r\n" % memory) == b"OK\r\n"
        for n in range(400):
            assert c.call("SET", n, b"%05d" % n * 20000) == "OK"
        assert all(c.call("GET", n) == b"%05d" % n * 20000 for n in range(400))


def the_backlog_grows_with_a_large_limit():
    for options, megabytes in (["-m", "16g"], 64), (["-m", "64g"], 256), (["-m", "64g", "--replication-backlog=8"], 8):
        with testlib.Cluster(1, ["-t", "1", *options]) as cluster:
            assert int(cluster.nodes[0].stats("settings")["replication_backlog"]) == megabytes * MIB


if __name__ == "__main__":
    voting.run([a_refusal_names_the_bound, the_option_reserves_the_memory_of_the_machine,
                the_backlog_grows_with_a_large_limit], __doc__)
