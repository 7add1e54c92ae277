#!/usr/bin/python3
"""DUMP and RESTORE move large keys, and a request that is too large gets a reply and a log line.

    [PAYLOAD_MB=500] large_payloads.py [--only NAME]
"""

import contextlib
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import forms
import restartable
import testlib
import voting
import web
from resp import Resp

MEGABYTES = int(os.environ.get("PAYLOAD_MB", forms.sized(70, 80)))
MEMORY = ["-m", str(6 * MEGABYTES)]
WRITES = {
    "string": lambda n, part: ("APPEND", "k", part),
    "list": lambda n, part: ("RPUSH", "k", part),
    "hash": lambda n, part: ("HSET", "k", n, part),
    "set": lambda n, part: ("SADD", "k", part),
    "zset": lambda n, part: ("ZADD", "k", n, part),
    "stream": lambda n, part: ("XADD", "k", n + 1, "f", part),
}


def payload_of(c, kind, megabytes=MEGABYTES):
    for first in range(0, 20 * megabytes, 20):
        c.pipeline([WRITES[kind](n, b"%010d" % n * 5000) for n in range(first, first + 20)])
    payload = c.call("DUMP", "k")
    assert len(payload) > megabytes * 10 ** 6 and c.call("DEL", "k") == 1, payload[:200]
    return payload


def expect_dump(c, payload):
    reply = c.call("DUMP", "k")
    assert reply == payload, reply and reply[:200]


def restore(c, payload):
    reply = c.call("RESTORE", "k", 0, payload, "REPLACE")
    assert reply == "OK", reply
    expect_dump(c, payload)


def a_string_under_the_profile(_, __):
    with testlib.ringcached(["--profile=redis", *MEMORY]) as server, Resp(server.port) as c:
        restore(c, payload_of(c, "string"))


@forms.full_story
def a_structure_above_the_item_size(_, __):
    megabytes = max(MEGABYTES, 150)  # above the limit of other replies
    with testlib.ringcached(["-m", str(6 * megabytes)]) as server, Resp(server.port) as c:
        restore(c, payload_of(c, "list", megabytes))


@forms.full_story
def every_type_through_every_node_with_a_journal(_, __):
    with restartable.Nodes(3, ["--profile=redis", "--data-dir={directory}", *MEMORY]) as cluster:
        before = voting.topology(cluster.nodes[0])
        for kind in WRITES:
            with testlib.ringcached(["--profile=redis", *MEMORY]) as source, Resp(source.port) as c:
                payload = payload_of(c, kind)
            for node in cluster.nodes:
                with Resp(node.port) as c:
                    restore(c, payload)
                    assert c.call("WAIT", 1, 50000) == 1
        assert voting.topology(cluster.nodes[0]) == before
        restartable.stop(*cluster.nodes)
        voting.start(*cluster.nodes)
        cluster.settle()
        with Resp(cluster.nodes[0].port) as c:
            expect_dump(c, payload)


@forms.full_story
def one_large_element_through_every_node(_, __):
    """Its copy stalls the primary, which must neither restart the forwarded DUMP again and again, nor time the RESTORE out."""
    with restartable.Nodes(3, ["--profile=redis", *MEMORY]) as cluster:
        with Resp(cluster.nodes[0].port) as c:
            assert c.pipeline([("RPUSH", "k", b"x" * 70000000), ("WAIT", 1, 50000)]) == [1, 1]
        for node in cluster.nodes:
            with Resp(node.port) as c:
                assert len(payload := c.call("DUMP", "k")) > 70000000, payload[:200]
        with Resp(cluster.nodes[2].port) as c:
            replies = c.pipeline([("DEL", "k"), ("RESTORE", "k", 0, payload), ("WAIT", 1, 50000)])
            assert replies == [1, "OK", 1], replies


@forms.full_story
def a_string_that_changes_during_its_copy(_, __):
    value, key = os.urandom(MEGABYTES * 10 ** 6), "k" * 3000
    with restartable.Nodes(3, ["--profile=redis", *MEMORY]) as cluster:
        primary, *others = cluster.nodes
        with Resp(primary.port) as c:
            assert c.call("SET", key, value) == "OK"
            assert c.call("APPEND", key, "end") == c.call("SETRANGE", key, len(value) - 1, "x") == len(value) + 3
            assert c.call("WAIT", 1, 50000) == 1
        primary.kill()
        restartable.wait_failover(others, primary)
        with Resp(others[0].port) as c:
            assert c.call("GET", key) == value[:-1] + b"xend"


def http_buffers_no_huge_body(_, __):
    for options, status in (([], b"413"), (["-I", "512m"], b"100")):
        with testlib.Server("--profile=redis", "-m", "1024", "--http=127.0.0.1:0", *options) as server:
            with testlib.Connection(web.http_port(server)) as c:
                c.send(b"PUT /v1/cache/k HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 200000000\r\n\r\n")
                assert c.line().split()[1] == status


def refusals_are_readable(_, __):
    value = b"*1\r\n$8\r\nFLUSHALL\r\n" * 3800000
    with testlib.ringcached() as server:
        with Resp(server.port) as c:
            replies = c.pipeline([("SET", "k", "v"), ("RESTORE", "k", 0, value, "REPLACE"), ("MULTI",), ("DEL", "k"),
                                  ("RPUSH", "l", value[:99999], value, ""), ("EXEC",), ("GET", "k")])
            assert [reply.split()[0] for reply in replies] == ["OK", "OOM", "OK", "QUEUED", "ERR", "EXECABORT", b"v"], replies
        for head, error in ((b"*2\r\n$4\r\nECHO\r\n$600000000\r\n", "invalid bulk length"), (b"*2000000\r\n", "invalid multibulk length"),
                            (b"ECHO ", "too big inline request")):
            with server.connect() as c:
                c.send(head + b"x" * 10 ** 7)
                assert c.line() == b"-ERR Protocol error: %s\r\n" % error.encode()
        testlib.wait_for(lambda: server.output().count("refused an oversized request") == 5, server.output)


if __name__ == "__main__":
    testlib.tell([a_string_under_the_profile, a_structure_above_the_item_size, every_type_through_every_node_with_a_journal,
                  one_large_element_through_every_node, a_string_that_changes_during_its_copy, http_buffers_no_huge_body, refusals_are_readable],
                 testlib.arguments_of(__doc__), lambda story: contextlib.nullcontext())
