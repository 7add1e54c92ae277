#!/usr/bin/python3
"""Lists of nodes that follow each other cost only what they change, also at a node that was away meanwhile.

    epochs.py [--keys N] [--only NAME] [--seed N]
"""

import os
import signal
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib
from forms import full_story

LISTS = 5


def fill(cluster, keys):
    with cluster.nodes[0].connect() as c:
        c.send(b"".join(b"set %s 0 0 1\r\nv\r\n" % key for key in keys))
        assert all(c.line() == b"STORED\r\n" for _ in keys)


def found(node, keys):
    count = 0
    with node.connect() as c:
        for at in range(0, len(keys), 500):
            c.send(b"get %s\r\nmn\r\n" % b" ".join(keys[at:at + 500]))
            count += c.until(b"MN\r\n").count(b"VALUE ")
    return count


def epoch_of(node):
    return int(node.stats("cluster")["epoch"])


def set_nodes(cluster, nodes, told):
    """Another list for the nodes TOLD; one that stands still does not hear of it."""
    epoch = epoch_of(told[0]) + 1

    def is_set():
        # It gives up soon, and may do so too early on a busy machine.
        if max(epoch_of(node) for node in told) < epoch:
            subprocess.run([testlib.ringctl_path(), "-t", "500", "-s", "127.0.0.1:%d" % told[0].port, "-S", cluster.secret.name, "--force",
                            "nodes", "set", ",".join(nodes)], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=False)
        # A request that was still being voted on may have been repeated.
        epochs = {epoch_of(node) for node in told}
        return len(epochs) == 1 and epochs.pop() >= epoch
    testlib.wait_for(is_set, "epoch %d" % epoch)


@full_story
def missed_lists_cost_no_item(keys):
    """A node stands still while five lists come. No other node has a copy of its items, and all lists leave them to it."""
    with testlib.Cluster(3, ["-m", "64", "-t", "2", "--replicas=0", "--peer-timeout=500"]) as cluster:
        fill(cluster, keys)
        *others, away = cluster.nodes
        before = int(away.stats()["curr_items"])
        assert before > 0
        os.kill(away.pid, signal.SIGSTOP)
        try:
            for number in range(LISTS):
                set_nodes(cluster, [cluster.list[0], cluster.list[1] + ("" if number % 2 else "~"), cluster.list[2]], others)
        finally:
            os.kill(away.pid, signal.SIGCONT)
        testlib.wait_for(lambda: epoch_of(away) == epoch_of(others[0]), "it hears of the lists")
        set_nodes(cluster, cluster.list, cluster.nodes)
        cluster.wait()
        assert found(away, keys) == len(keys), "%d of %d keys are left" % (found(away, keys), len(keys))
        assert int(away.stats()["curr_items"]) == before


def comparisons(cluster):
    return sum(int(value) for node in cluster.nodes for name, value in node.stats("replication").items() if name.endswith(":comparisons"))


def have_compared(cluster):
    """Whether all nodes have compared what they hold by the present list."""
    return all(int(value) == epoch_of(node) for node in cluster.nodes for name, value in node.stats("replication").items()
               if name.endswith(":compared"))


def lists_that_change_nothing_compare_nothing(keys):
    """Another order of the nodes moves no key, while clients write."""
    with testlib.Cluster(3, ["-m", "64", "-t", "2", "--replicas=1"]) as cluster:
        fill(cluster, keys)
        testlib.wait_for(lambda: have_compared(cluster), "nodes that have compared")
        before = comparisons(cluster)
        for number in range(LISTS):
            set_nodes(cluster, cluster.list[number % 3:] + cluster.list[:number % 3], cluster.nodes)
            fill(cluster, keys)
        testlib.wait_for(lambda: have_compared(cluster), "nodes that need not compare")
        assert comparisons(cluster) == before, "%d comparisons more" % (comparisons(cluster) - before)
        assert all(found(node, keys) == len(keys) for node in cluster.nodes)


def answers_wrongly(client, key):
    """What a node that lacks KEY, which is there with the value 7, would answer."""
    if client.ask(b"add %s 0 0 1\r\nx\r\n" % key) != b"NOT_STORED\r\n":
        return "add"
    if client.ask(b"incr %s 0\r\n" % key) != b"7\r\n":
        return "incr"
    token = client.ask(b"gets %s\r\n" % key, b"END\r\n").split()
    if len(token) < 5 or client.ask(b"cas %s 0 0 1 %s\r\n7\r\n" % (key, token[4])) != b"STORED\r\n":
        return "cas"
    return None


def a_node_that_starts_anew_owns_nothing(keys):
    """A node is killed and comes back empty. From its first moment on, each key that had a copy is there, at all nodes."""
    many = [b"more:%d" % n for n in range(30 * len(keys))]
    with testlib.Cluster(3, ["-m", "256", "-t", "2", "--replicas=1"]) as cluster:
        with cluster.nodes[0].connect() as c:
            for at in range(0, len(many), 10000):
                c.send(b"".join(b"set %s 0 0 1 noreply\r\n7\r\n" % key for key in many[at:at + 10000]) + b"mn\r\n")
                c.until(b"MN\r\n")
            c.send(b"".join(b"set %s 0 0 1\r\n7\r\n" % key for key in keys))
            assert all(c.line() == b"STORED\r\n" for _ in keys)
            assert c.ask(b"wait 1 60000\r\n") == b"WAIT 1\r\n"
        killed, other = cluster.nodes[1:]
        killed.kill()
        killed.launch()
        killed.wait_serving()
        wrong = []
        with killed.connect() as one, other.connect() as two:
            for n, key in enumerate(keys[:1000]):
                wrong.append(answers_wrongly((one, two)[n % 2], key))
        wrong = [what for what in wrong if what]
        assert not wrong, "%d of 1000 keys were not there, first for %s" % (len(wrong), wrong[0])
        testlib.wait_for(lambda: "~" not in killed.stats("cluster")["topology"] and have_compared(cluster), "a node that owns its keys again")
        assert found(killed, keys) == len(keys)


def start_together(cluster):
    for node in cluster.nodes:
        node.launch()
    cluster.wait()


@full_story
def all_start_anew_with_their_items(keys):
    """All nodes end and start again at the same time, and each has what it had. They agree soon on who owns what, and lose nothing."""
    many = [b"more:%d" % n for n in range(30 * len(keys))]
    with testlib.Cluster(3, ["-m", "256", "-t", "2", "--replicas=1"]) as cluster, tempfile.TemporaryDirectory(dir="/dev/shm") as files:
        cluster.kill()
        for n, node in enumerate(cluster.nodes):
            node.options += ["-e", "%s/%d" % (files, n)]
        start_together(cluster)
        fill(cluster, many)
        testlib.wait_for(lambda: have_compared(cluster), "nodes that have compared")
        assert cluster.stop() == 0
        start_together(cluster)
        testlib.wait_for(lambda: len({node.stats("cluster")["topology"] for node in cluster.nodes}) == 1
                         and "~" not in cluster.nodes[0].stats("cluster")["topology"] and have_compared(cluster), "one list without a mark")
        assert all(found(node, many) == len(many) for node in cluster.nodes)


STORIES = [all_start_anew_with_their_items, a_node_that_starts_anew_owns_nothing, missed_lists_cost_no_item, lists_that_change_nothing_compare_nothing]


def main():
    arguments = testlib.arguments_of(__doc__, keys=5000)
    keys = [b"key:%d" % n for n in range(arguments.keys)]
    for story in STORIES:
        if testlib.is_selected(story, arguments):
            story(keys)
            print(story.__name__)


if __name__ == "__main__":
    main()
