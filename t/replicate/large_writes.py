#!/usr/bin/env python3
"""One large write among small ones neither gives a durable replica a gap, nor gets it drained."""

import concurrent.futures
import contextlib
import os
import sys
import tempfile
import threading

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), name) for name in ("", "../lib")]

import restartable  # noqa: E402
import testlib  # noqa: E402
import timing  # noqa: E402
import voting  # noqa: E402
from forms import sized  # noqa: E402
from journaled import DATA_DIR  # noqa: E402
from renames import ask, write  # noqa: E402
from resp import Resp  # noqa: E402

QUEUE = ["--profile=redis", "--durable", DATA_DIR, "--refill-rate=10"]


def primary_of(cluster):
    return next(node for node in cluster.nodes if node.name == cluster.holders(b"key")[0])


@contextlib.contextmanager
def small_writes(node):
    """Ends with a confirmed write."""
    def work():
        while not over.wait(0.01):
            ask(node, "INCR", "small")
    over = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writer = pool.submit(work)
        try:
            yield
            ask(node, "INCR", "small")
        finally:
            over.set()
        writer.result()


def a_transaction_may_exceed_the_backlog():
    count = sized(20000, 200000)
    with restartable.Nodes(3, [*QUEUE, "-m", "256", "--replication-backlog=2"]) as cluster:
        primary = primary_of(cluster)
        others = [node for node in cluster.nodes if node is not primary]
        size = primary.stats("replication")["backlog_bytes"]
        with small_writes(primary), Resp(primary.port) as c:
            write(c, ("MULTI",), *[("SET", n, n) for n in range(count)], ("EXEC",))
        assert [restartable.peer_stat(primary, node, "overruns") for node in others] == [0, 0]
        testlib.wait_for(lambda: primary.stats("replication")["backlog_bytes"] == size, "the backlog to shrink")
        primary.kill()
        testlib.wait_for(lambda: ask(others[0], "DBSIZE") == count + 1, "all keys")


def a_large_push_does_not_copy_the_queue():
    with tempfile.TemporaryDirectory() as disk:
        directories = {n: ["--data-dir=%s/%d" % (disk, n)] for n in range(3)}
        with restartable.Nodes(3, [*QUEUE, "-m", "1000", "-t", "4"], directories) as cluster:
            primary = primary_of(cluster)
            others = [node for node in cluster.nodes if node is not primary]
            job, count = b"x" * 1000, 20000

            def copies():
                return [restartable.peer_stat(primary, node, "tree_copies") for node in others]
            with Resp(primary.port) as c:
                for _ in range(100):
                    write(c, ("RPUSH", "queue", *[job] * 1000))
                cluster.settle()
                before = copies(), voting.topology(primary)
                for commands in ([("RPUSH", "queue", job * count)], [("RPUSH", "queue", *[job] * count)],
                                 [("MULTI",), *[("RPUSH", "queue", job)] * count, ("EXEC",)]):
                    with small_writes(primary):
                        write(c, *commands)
                    assert (copies(), voting.topology(primary)) == before
            primary.kill()
            assert ask(others[0], "LLEN", "queue") == 100001 + 2 * count


def a_replica_may_take_seconds_to_save_a_copy():
    """That no node fails over is a time bound: no worker pauses for as long as a lease."""
    with tempfile.TemporaryDirectory() as disk:
        directories = {n: ["--data-dir=%s/%d" % (disk, n)] for n in range(3)}
        with restartable.Nodes(3, [*QUEUE, "-m", "2000"], directories) as cluster:
            primary = primary_of(cluster)
            with Resp(primary.port) as c:
                for _ in range(600):
                    write(c, ("RPUSH", "queue", *[b"x" * 1000] * 1000))
                cluster.settle()
                topology = voting.topology(primary)
                count = ask(primary, "LLEN", "queue")
                for command, lengths in ((("COPY", "queue", "copy"), [count, count]), (("LTRIM", "queue", 0, 1), [2, count]),
                                         (("DEL", "copy"), [2, 0])):
                    with small_writes(primary):
                        write(c, command)
                    timing.check(voting.topology(primary) == topology, "a failover during " + command[0])
                    ask(primary, *command)  # A failover may have cancelled it, and a repetition is harmless.
                    assert [ask(primary, "LLEN", key) for key in ("queue", "copy")] == lengths, command


if __name__ == "__main__":
    voting.run([a_transaction_may_exceed_the_backlog,
                *sized([], [a_large_push_does_not_copy_the_queue, a_replica_may_take_seconds_to_save_a_copy])], __doc__)
