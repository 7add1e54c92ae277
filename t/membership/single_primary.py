#!/usr/bin/python3
"""With --placement=single, all keys of all databases have one primary, and every transaction survives a failover whole."""

import concurrent.futures
import contextlib
import itertools
import os
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from forms import sized  # noqa: E402
from journaled import DATA_DIR  # noqa: E402
from resp import Error, Resp  # noqa: E402
from restartable import KEYS  # noqa: E402

SINGLE = "--placement=single"
COUNT = "redis.call('INCR', 'by-script') redis.call('SELECT', 5) return redis.call('RPUSH', 'by-script:' .. ARGV[1], 1)"
CLIENTS = 6


def items(node):
    return int(node.stats()["curr_items"])


def first_node_has_all_keys():
    with restartable.Nodes(3, [SINGLE, "--no-ungrouped-transactions"]) as cluster:
        a, b, c = cluster.nodes
        restartable.write(c, KEYS, b"value")
        with Resp(c.port) as client:
            for db in range(16):
                assert client.pipeline([("SELECT", db), ("MSET", "{x}", 1, "{y}", 2, "k" * 1000, 3)]) == ["OK", "OK"]
            assert client.call("WAIT", 1, 30000) == 1
        assert [items(node) for node in cluster.nodes] == [len(KEYS) + 48] * 2 + [0]
        assert [node["share"] for node in cluster.ringctl("ring")["nodes"]] == [1, 0, 0]
        assert cluster.ringctl("status", "--check")["ring"] == "single"
        assert [(db["primary"], db["replicas"]) for db in cluster.ringctl("databases")["databases"]] == [("n0", ["n1"])] * 16
        assert [db["grouped"] for db in cluster.ringctl("databases", "group", "3")["databases"]] == [True]

        new = cluster.join(c)
        cluster.wait_member(new)
        assert cluster.holders(b"any") == ["n0", "n1"] and items(new) == 0
        cluster.ringctl("nodes", "remove", a.name)
        assert cluster.ringctl("ring", "any", node=b)["owner"] == b.name
        restartable.expect([b, c, new], KEYS, {b"value"})
        testlib.wait_for(lambda: items(c) == items(b), "the new replica to have all items")


def keep_counting(node, number, done, over):
    """Each transaction and script raises a counter in database 0, and adds to a structure in another database."""
    with contextlib.suppress(EOFError, ConnectionError), Resp(node.port) as c:
        for turn in itertools.takewhile(lambda _: not over.is_set(), itertools.count()):
            c.pipeline([("MULTI",), ("INCR", "by-multi"), ("SELECT", 5), ("RPUSH", "by-multi:%d" % number, turn), ("SELECT", 0), ("EXEC",),
                        ("SELECT", 0), ("EVAL", COUNT, 0, number)])
            done.append(turn)


def counts(node, name):
    with contextlib.suppress(EOFError, ConnectionError), Resp(node.port) as c:
        reply = c.pipeline([("MULTI",), ("GET", name), ("SELECT", 5), *(("LLEN", "%s:%d" % (name, n)) for n in range(CLIENTS)), ("EXEC",)])[-1]
        return None if isinstance(reply, Error) else (int(reply[0]), sum(reply[2:]))


def transactions_stay_whole():
    with restartable.Nodes(3, [SINGLE, "--scripts"]) as cluster:
        primary, _, other = cluster.nodes
        for _ in range(sized(1, 20)):
            done, over = [], threading.Event()
            with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
                clients = [pool.submit(keep_counting, cluster.nodes[n % 3], n, done, over) for n in range(CLIENTS)]
                try:
                    testlib.wait_for(lambda: len(done) >= 200, "some transactions")
                    primary.kill()
                    restartable.wait_failover(cluster.nodes[1:], primary)
                    voting.start(primary)
                    cluster.settle()
                finally:
                    over.set()
            for client in clients:
                client.result()
            for name in "by-multi", "by-script":
                counter, elements = testlib.wait_for(lambda: counts(other, name), "an answer")
                assert counter == elements > 0, (name, counter, elements)
        assert cluster.holders(b"any")[0] == primary.name and cluster.stats()["txn_ungrouped"] == 0


def refusal(node):
    node.launch()
    assert node.wait() != 0
    return node.output()


def other_placement_is_refused():
    for ours, theirs in [("single", "sharded"), ("sharded", "single")][:sized(1, 2)]:
        with restartable.Nodes(3, ["--placement=" + ours, DATA_DIR, "--durable"]) as cluster:
            a, _, c = cluster.nodes
            voting.stop(c)
            voting.set_option(c, "--placement", theirs)
            assert "restore --ring, --hash-tags, --placement and --profile" in refusal(c)
            c.options = [option for option in c.options if not option.startswith(("--data-dir", "--durable"))]
            for c.options in c.options, cluster.joining(c.options, c.name, a):
                assert "the cluster was bootstrapped with --placement=" + ours in refusal(c)


voting.run([first_node_has_all_keys, transactions_stay_whole, other_placement_is_refused], __doc__)
