#!/usr/bin/python3
"""Moves between nodes lose nothing where writes are confirmed, and other transactions across hash tags are counted or refused."""

import concurrent.futures
import contextlib
import itertools
import os
import sys
import threading

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", name) for name in ("lib", "upgrade")]

import release  # noqa: E402
import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from forms import full_story, sized  # noqa: E402
from journaled import DATA_DIR  # noqa: E402
from resp import Error, Resp  # noqa: E402

JOBS = [b"job:%d" % n for n in range(60)]
LISTS, SETS, NAMES = ([b"%s:%d" % (kind, n) for n in range(8)] for kind in (b"list", b"set", b"name"))


def confirmed(node, *commands):
    """Repeats COMMANDS, which must allow that, until none fails."""
    def attempt():
        with contextlib.suppress(EOFError, ConnectionError), Resp(node.port) as c:
            replies = c.pipeline(list(commands))
            return None if any(isinstance(reply, Error) for reply in replies) else replies
    return testlib.wait_for(attempt, "an answer to every command")


def keep_moving(node, number, moved, over):
    """Each client passes elements on in a circle, and only one renames."""
    with contextlib.suppress(EOFError, ConnectionError), Resp(node.port) as c:
        for turn in itertools.takewhile(lambda _: not over.is_set(), itertools.count(number)):
            here, there = turn % 8, (turn + 1) % 8
            c.call("LMOVE", LISTS[here], LISTS[there], "LEFT", "RIGHT")
            c.call("SMOVE", SETS[here], SETS[there], JOBS[number])
            if number == 0:
                c.call("RENAME", NAMES[here], NAMES[there])
            moved.append(turn)


def survive_kills(options, rounds):
    with restartable.Nodes(3, options) as cluster:
        for victim, survivor in ((cluster.nodes[turn % 3], cluster.nodes[turn % 3 - 1]) for turn in range(rounds)):
            confirmed(survivor, ("DEL", *LISTS, *SETS, *NAMES), ("RPUSH", LISTS[0], *JOBS), ("SET", NAMES[0], "value"),
                      *(("SADD", SETS[n % 8], JOBS[n]) for n in range(12)))
            moved, over = [], threading.Event()
            with concurrent.futures.ThreadPoolExecutor(12) as pool:
                clients = [pool.submit(keep_moving, cluster.nodes[n % 3], n, moved, over) for n in range(12)]
                try:
                    testlib.wait_for(lambda: len(moved) >= 300, "some moves")
                    victim.kill()
                finally:
                    over.set()
            for client in clients:
                client.result()
            lists = confirmed(survivor, ("MULTI",), *(("LRANGE", key, 0, -1) for key in LISTS), ("EXEC",))[-1]
            members, values = confirmed(survivor, ("SUNION", *SETS), ("EXISTS", *NAMES))
            assert set(sum(lists, [])) == set(JOBS) and set(members) == set(JOBS[:12]) and values > 0, (lists, members, values)
            voting.start(victim)
            cluster.settle()


def with_sync_always():
    survive_kills([DATA_DIR, "--sync=always"], sized(2, 20))


@full_story
def with_sync_replicas():
    survive_kills([restartable.STATE_DIR, "--sync-replicas=1"], sized(1, 20))


@full_story
def beside_release_0_3():
    with restartable.Nodes(3, ["--sync-replicas=1"], program=release.server("0.3.0")) as cluster:
        new = cluster.nodes[0]
        voting.stop(new)
        new.program = os.environ["RINGCACHED"]
        voting.start(new)
        cluster.settle()
        confirmed(new, ("RPUSH", LISTS[0], "job"), ("SET", NAMES[0], "value"))
        with Resp(new.port) as c:
            for n in range(7):
                assert c.pipeline([("LMOVE", *LISTS[n:n + 2], "LEFT", "LEFT"), ("RENAME", *NAMES[n:n + 2])]) == [b"job", "OK"]
            assert c.call("EXISTS", *LISTS, *NAMES) == 2


def ungrouped(tag):
    """Transactions that write the keys TAG + "a" and TAG + "b"."""
    a, b = tag + "a", tag + "b"
    return [[("MSET", a, 1, b, 1)], [("MULTI",), ("INCR", a), ("INCR", b), ("EXEC",)], [("DEL", a, b)],
            [("EVAL", "redis.call('set', KEYS[1], 1) redis.call('set', KEYS[2], 1)", 2, a, b)]]


def run_harmless(c):
    for commands in ungrouped("{tag}"):
        assert not isinstance(c.pipeline(commands)[-1], Error), commands
    assert c.pipeline([("EVAL", "return redis.call('DEL', KEYS[1])", 1, key) for key in restartable.KEYS]) == [0] * len(restartable.KEYS)
    assert c.call("COPY", "missing", "copy") == 0
    assert c.pipeline([("SADD", "s", 1), ("SUNIONSTORE", "union", "s", "other"), ("RPUSH", "low", 1, 2), ("LMOVE", "low", "high", "LEFT", "LEFT"),
                       ("BLPOP", "high", "low", 0), ("MGET", "x", "y"), ("DEL", "s", "s"), ("DEL", "low")]) == [
        1, 1, 2, b"1", [b"high", b"1"], [None, None], 1, 1]


def ungrouped_transactions_are_counted():
    with restartable.Nodes(3, [DATA_DIR, "--durable", "--hash-tags", "--scripts"]) as cluster:
        for node in cluster.nodes:
            with Resp(node.port) as c:
                confirmed(node, *(("DEL", key) for key in restartable.KEYS))
                run_harmless(c)
                for commands in itertools.chain(*(ungrouped(str(n)) for n in range(10))):
                    assert not isinstance(c.pipeline(commands)[-1], Error), commands
        assert cluster.ringctl("status")["durability"]["ungrouped_transactions"] == 3 * 10 * 4


def ungrouped_transactions_are_refused():
    with restartable.Nodes(3, ["--sync-replicas=1", "--hash-tags", "--scripts", "--no-ungrouped-transactions"]) as cluster:
        for node in cluster.nodes:
            with Resp(node.port) as c:
                run_harmless(c)
                for commands in itertools.chain(*(ungrouped(str(n)) for n in range(10))):
                    assert str(c.pipeline(commands)[-1]).startswith("CROSSSLOT"), commands
                assert c.call("EXISTS", *(f"{n}{key}" for n in range(10) for key in "ab")) == 0
                reply = c.call("EVAL", "redis.call('set', KEYS[1], 1) redis.call('set', 'undeclared', 1)", 1, "{tag}a")
                assert "--no-ungrouped-transactions" in reply and c.call("EXISTS", "undeclared") == 0, reply


if __name__ == "__main__":
    voting.run([with_sync_always, with_sync_replicas, beside_release_0_3, ungrouped_transactions_are_counted,
                ungrouped_transactions_are_refused], __doc__)
