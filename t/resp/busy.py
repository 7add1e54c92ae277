#!/usr/bin/python3
"""A busy worker does not fail over, a spinning one does, and a script does not follow its node's keys.

    busy.py [--only NAME]
"""

import contextlib
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib
from forms import full_story
from resp import Error, Resp


def key_of(cluster, node):
    cluster.wait_recovered()
    return next(key for key in (b"k%d" % n for n in range(99)) if cluster.holders(key)[0] == node)


def spin(c, seconds):
    if c.ask(b"debugtime 0\r\n") == b"ERROR\r\n":
        testlib.skip("it requires --enable-debug-commands")
    c.send(b"debugspin %d\r\n" % seconds)


@full_story
def others_may_wait_for_a_busy_worker(cluster, _):
    """The cluster thread waits for it to hand over its keys, so that the idle worker gets no ticks."""
    cluster.wait_recovered()
    with cluster.nodes[0].connect() as c:
        spin(c, -4)
        cluster.nodes[0].stop()
    assert "was paused" not in cluster.nodes[0].output()


def spinning_worker_fails_over(cluster, _):
    key = key_of(cluster, "n0")
    with Resp(cluster.nodes[1].port) as c, cluster.nodes[0].connect() as victim:
        spin(victim, 4)
        testlib.wait_for(lambda: "n0 has failed over" in cluster.nodes[1].output(), "the failover")
        assert c.call("SET", key, 1) == "OK"


def misses(cluster):
    return [int(node.stats()["get_misses"]) for node in cluster.nodes]


def script_is_not_rerun(cluster, entry):
    """It only reads, so that nothing else keeps it from starting again."""
    key = key_of(cluster, "n0")
    before = misses(cluster)
    with Resp(entry.port) as c:
        c.send("EVAL_RO", "while true do redis.call('GET', KEYS[1]) end", 1, key)
        testlib.wait_for(lambda: misses(cluster)[0] > before[0], "the script")
        with cluster.nodes[0].standing_still():
            testlib.wait_for(lambda: "n0 has failed over" in cluster.nodes[1].output(), "the failover")
        with contextlib.suppress(EOFError):  # a node whose lease has ended closes the connection
            assert isinstance(c.read(), Error)
        assert misses(cluster)[1:] == before[1:], (before, misses(cluster))


def script_of_another_node(cluster, _):
    script_is_not_rerun(cluster, cluster.nodes[1])


def script_of_the_primary(cluster, _):
    script_is_not_rerun(cluster, cluster.nodes[0])


if __name__ == "__main__":
    testlib.tell([others_may_wait_for_a_busy_worker, spinning_worker_fails_over, script_of_another_node, script_of_the_primary],
                 testlib.arguments_of(__doc__), lambda _: testlib.Cluster(3, ["-t", "2", "--scripts"]))
