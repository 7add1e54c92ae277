#!/usr/bin/python3
"""A small change of a large string costs the replica's link and both journals a few bytes, and survives the loss of nodes.

    string_edits.py [--only NAME]
"""

import contextlib
import os
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib
from resp import Error, Resp, encode

SIZE = 900000
TIMES = 50
SENT_MAX = 56  # bytes per edit, without the head of its frame
LOGGED_MAX = 2000  # bytes per edit: more on a slow machine, but far less than one whole value among TIMES edits
AT = 2145916800123  # in January 2038


def changes(key):
    """Yields a name, and a function that makes the command number N. The server must answer none of them with an error."""
    yield "SETBIT", lambda n: ("SETBIT", key, 100000 * n + 8, 1)
    yield "growing SETBIT", lambda n: ("SETBIT", key, 8 * (SIZE + 100 * n), 1)
    yield "BITFIELD", lambda n: ("BITFIELD", key, "INCRBY", "u8", "#%d" % n, 1, "INCRBY", "u8", "#%d" % (SIZE - n - 1), 1)
    yield "SETRANGE", lambda n: ("SETRANGE", key, 10000 * n + 1, "%010d" % n)
    yield "APPEND", lambda n: ("APPEND", key, "%010d" % n)
    yield "PEXPIREAT", lambda n: ("PEXPIREAT", key, AT + n)
    yield "PERSIST", lambda n: ("PEXPIREAT", key, AT) if n % 2 else ("PERSIST", key)


def key_of(cluster, pattern, holders):
    return next(key for key in (pattern % n for n in range(200)) if cluster.holders(key) == holders)


def confirm(c):
    testlib.wait_for(lambda: c.call("WAIT", 1, 1000) == 1, "a replica")


def run(c, commands):
    replies = c.pipeline(commands)
    assert not any(isinstance(reply, Error) for reply in replies), replies
    confirm(c)


def totals(primary, replica):
    """The bytes on the primary's links, in its journal, and in that of the replica."""
    for node in primary, replica:
        testlib.wait_for(lambda node=node: node.stats("journal")["buffer_used_bytes"] == "0", "a written journal")
    return [int(primary.stats("replication")["n1:edit_bytes"]), *(int(node.stats("journal")["written_bytes"]) for node in (primary, replica))]


def costs(cluster, action):
    before = totals(*cluster.nodes[:2])
    action()
    return [(after - first) / TIMES for after, first in zip(totals(*cluster.nodes[:2]), before)]


def count_bytes(cluster, key, wrap=list):
    """Redis sends and logs the command itself. A journal also has the heads of its blocks, and periodic records."""
    with Resp(cluster.nodes[0].port) as c:
        run(c, [("SET", key, bytes(SIZE))])
        for name, make in changes(key):
            commands = [make(n) for n in range(TIMES)]
            sent, *logged = costs(cluster, lambda commands=commands: run(c, wrap(commands)))
            print("%-16s %4.0f bytes sent, %4.0f and %4.0f logged; the command has %d" % (name, sent, *logged, len(encode(*commands[-1]))))
            assert 0 < sent < SENT_MAX and max(logged) < LOGGED_MAX, name


def count_pfadd_bytes(cluster, key):
    with Resp(cluster.nodes[0].port) as c:
        run(c, [("PFADD", key, *range(5000))])
        assert c.call("STRLEN", key) == 12304
        sent, *logged = costs(cluster, lambda: run(c, [command for n in range(TIMES) for command in (("PFADD", key, -n), ("PFCOUNT", key))]))
        assert 0 < sent < 2 * SENT_MAX and max(logged) < LOGGED_MAX, (sent, logged)


def count_memcached_bytes(cluster, key):
    with cluster.nodes[0].connect() as c:
        def repeat(request, reply):
            assert {c.ask(request) for _ in range(TIMES)} == {reply}
            assert c.ask(b"wait 1 60000\r\n") == b"WAIT 1\r\n"

        for request, reply in ((b"append %s 0 0 3\r\nend\r\n", b"STORED\r\n"), (b"prepend %s 0 0 5\r\nfront\r\n", b"STORED\r\n"),
                               (b"touch %s 100000\r\n", b"TOUCHED\r\n")):
            sent, *logged = costs(cluster, lambda request=request, reply=reply: repeat(request % key, reply))
            assert 0 < sent < SENT_MAX and max(logged) < LOGGED_MAX, (request, sent, logged)


def read(node, keys):
    with Resp(node.port) as c:
        return c.pipeline([command for key in keys for command in (("GET", key), ("PERSIST", key))])


def expect_after(cluster, keys, loss, witness):
    with Resp(cluster.nodes[0].port) as c:
        run(c, [("PEXPIREAT", key, AT) for key in keys])
        expected = [reply for key in keys for reply in (c.call("GET", key), 1)]
    totals(*cluster.nodes[:2])
    loss()
    with Resp(witness.port) as c:
        testlib.wait_for(lambda: not any(isinstance(c.call("SETBIT", key + b"probe", 0, 1), Error) for key in keys), "a primary")
    assert read(witness, keys) == expected


def edit_all(cluster):
    cluster.wait_recovered()
    keys = [key_of(cluster, pattern, ["n0", "n1"]) for pattern in (b"k%d", b"{%d}", b"hll%d")]
    count_bytes(cluster, keys[0])
    count_bytes(cluster, keys[1], lambda commands: [("MULTI",), *commands, ("EXEC",)])
    count_memcached_bytes(cluster, keys[0])
    count_pfadd_bytes(cluster, keys[2])
    return keys


def expect_after_a_failover(cluster, keys):
    def fail_over():
        cluster.nodes[0].kill()
        testlib.wait_for(lambda: all(cluster.holders(key)[0] == "n1" for key in keys), "a failover")

    expect_after(cluster, keys, fail_over, cluster.nodes[1])


def with_a_failover(cluster, _):
    expect_after_a_failover(cluster, edit_all(cluster))


def durable_from_the_journal_of_the_replica(cluster, _):
    """The replica restarts while the primary is gone, so it has only the edits in its own journal."""
    keys = edit_all(cluster)
    with Resp(cluster.nodes[0].port) as c:
        sent, *_ = costs(cluster, lambda: run(c, [("BITFIELD", keys[0], "INCRBY", "u8", 0, 0)] * TIMES))
        assert 0 < sent < SENT_MAX, "a write that changes nothing sends %d bytes" % sent

    def crash():
        cluster.nodes[0].kill()
        testlib.wait_for(lambda: all(cluster.holders(key)[0] == "n1" for key in keys), "a failover")
        cluster.nodes[1].kill()
        cluster.nodes[1].start()

    expect_after(cluster, keys, crash, cluster.nodes[1])


def with_a_single_primary(cluster, _):
    """Every key takes the edit log, also with its whole values."""
    cluster.wait_recovered()
    count_bytes(cluster, b"k")
    expect_after_a_failover(cluster, [b"k"])


@contextlib.contextmanager
def setting(story):
    placement = "--placement=single" if story is with_a_single_primary else "--hash-tags"
    with tempfile.TemporaryDirectory() as directory, testlib.Cluster(3, ["-m", "64", "-t", "2", placement]) as cluster:
        os.chmod(directory, 0o777)
        assert cluster.stop() == 0
        for node in cluster.nodes:
            node.options += ["--data-dir=%s/%d" % (directory, node.port), *["--durable"] * (story is durable_from_the_journal_of_the_replica)]
            node.launch()
        cluster.wait()
        testlib.wait_for(lambda: all(node.votes() for node in cluster.nodes), "nodes that vote")
        cluster.wait_linked()
        yield cluster
        cluster.nodes.pop(0)


if __name__ == "__main__":
    testlib.tell([with_a_failover, with_a_single_primary, durable_from_the_journal_of_the_replica], testlib.arguments_of(__doc__), setting)
