#!/usr/bin/env python3
"""A large key is renamed without a copy: not in memory, not for the replica, and not for a journal."""

import contextlib
import os
import random
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from forms import sized  # noqa: E402
from journaled import DATA_DIR  # noqa: E402
from resp import Error, Resp  # noqa: E402

SCALE = sized(1, 4)
PROFILE = ["--profile=redis", DATA_DIR, "-m", str(32 * SCALE), "-I", "%dm" % (12 * SCALE)]
JOBS = [b"%01000d" % n for n in range(13000 * SCALE)]
BLOB = random.Random(1).randbytes(10000000 * SCALE)


def ask(node, *words):
    """Repeats a command until it succeeds."""
    def attempt():
        with contextlib.suppress(EOFError, ConnectionError), Resp(node.port) as c:
            reply = c.call(*words)
            return None if isinstance(reply, Error) else [reply]
    return testlib.wait_for(attempt, "%s through %s" % (words[0], node.name))[0]


def write(c, *commands):
    """On a loaded machine, a write can be refused at first, or be confirmed late."""
    def executed():
        reply = str(c.pipeline(commands)[-1])
        assert "OOM" not in reply, reply
        return "nothing was changed" not in reply and "no node can answer" not in reply
    testlib.wait_for(executed, "a write")


def confirm(c):
    testlib.wait_for(lambda: c.call("WAITAOF", 1, 1, 1000) == [1, 1], "both journals")


def copied_bytes(cluster):
    sent = sum(int(value) for node in cluster.nodes for name, value in node.stats("replication").items() if name.endswith(":edit_bytes"))
    return sent + sum(int(node.stats("journal")["written_bytes"]) for node in cluster.nodes)


def fill_and_rename(cluster):
    """Neither key fits into the memory twice. Returns the primary and the node without a copy."""
    holders = cluster.holders(b"queue")
    primary = next(node for node in cluster.nodes if node.name == holders[0])
    third = next(node for node in cluster.nodes if node.name not in holders[:2])
    with Resp(primary.port) as c, Resp(third.port) as far:
        write(c, ("SET", "blob", BLOB, "EX", 10000))
        for at in range(0, len(JOBS), 200):
            write(c, ("RPUSH", "queue", *JOBS[at:at + 200]))
        confirm(c)
        before = copied_bytes(cluster)
        for client, key, last in (c, "blob", "kept"), (far, "queue", "batch"):
            write(client, ("RENAMENX", key, "a"))
            write(client, ("MULTI",), ("MOVE", "a", 1), ("SELECT", 1), ("RENAME", "a", "b"), ("MOVE", "b", 0), ("SELECT", 0), ("EXEC",))
            write(client, ("EVAL", "return redis.call('RENAME', KEYS[1], KEYS[2])", 2, "b", "c"))
            write(client, ("RENAME", "c", last))
        write(c, ("RPUSH", "queue", "job"))
        write(c, ("SET", "small", "new"))
        confirm(c)
        copied = copied_bytes(cluster) - before
        assert copied < 1000000, copied
    return primary, third


def check(node):
    assert ask(node, "LRANGE", "batch", 0, -1) == JOBS
    assert ask(node, "GET", "kept") == BLOB and 9000 < ask(node, "TTL", "kept") <= 10000
    assert ask(node, "LRANGE", "queue", 0, -1) == [b"job"] and ask(node, "GET", "small") == b"new"
    assert ask(node, "EXISTS", "blob", "a", "b", "c") == 0


def a_durable_replica_has_the_renamed_keys():
    with restartable.Nodes(3, [*PROFILE, "--durable"]) as cluster:
        primary, third = fill_and_rename(cluster)
        primary.kill()
        check(third)
        for node in cluster.nodes:
            node.kill()
        voting.start(*cluster.nodes)
        check(third)


def writes_after_a_rename_survive_a_stop():
    with restartable.Nodes(3, PROFILE) as cluster:
        primary, third = fill_and_rename(cluster)
        restartable.stop(primary)
        check(third)


if __name__ == "__main__":
    voting.run([a_durable_replica_has_the_renamed_keys, writes_after_a_rename_survive_a_stop], __doc__)
