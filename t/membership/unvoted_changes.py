#!/usr/bin/python3
"""Clusters without voters gain and lose nodes while clients see no error, miss, stale value or lost write.

    unvoted_changes.py [--only NAME] [--seed N]
"""

import contextlib
import json
import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "upgrade"))
import growing  # noqa: E402
import release  # noqa: E402
import testlib  # noqa: E402
from forms import full_story, sized  # noqa: E402

growing.ITEMS = 3000
growing.PAUSE = sized(0.01, growing.PAUSE)
SMALL = ["-m", "64", "-t", "2"]
NO_REPLICAS = [*SMALL, "--replicas=0"]
MANUAL = [*SMALL, "--failover=off"]  # the third way to have no voters
SLOW = [*NO_REPLICAS, "--refill-rate=1"]  # a step lasts long enough to be interrupted


def command(cluster, *words):
    return ["-s", "127.0.0.1:%d" % cluster.nodes[0].port, "-S", cluster.secret.name, *words]


def topology(cluster):
    stats = cluster.nodes[0].stats("cluster")
    return stats.get("full_topology", stats["topology"]).split()[-1]


def start(cluster, name, join=False, program=None):
    """Starts a node that is no member yet. Returns its entry for --peers."""
    port, peer_port = testlib.free_ports(2)
    entry = "%s=127.0.0.1:%d/%d" % (name, port, peer_port)
    if join:
        options = ["--node=" + entry, "--join=" + cluster.list[0].split("=")[1]]
    else:
        options = ["--node=" + name, "--peers=" + ",".join([*cluster.list, entry])]
    cluster.nodes.append(testlib.Node(port, [*options, "--secret=" + cluster.secret.name, *cluster.options], program=program))
    cluster.list.append(entry)
    if not join:
        cluster.nodes[-1].wait_serving()
    return entry


def stop(cluster, *names):
    for name in names:
        index = [entry.split("=")[0] for entry in cluster.list].index(name)
        cluster.list.pop(index)
        assert cluster.nodes.pop(index).stop() == 0


def check(cluster):
    """The change is over, and every node finds every item."""
    testlib.wait_for(lambda: growing.are_members(cluster), lambda: "a topology without marks: " + topology(cluster))
    assert [growing.missing(node) for node in cluster.nodes] == [0] * len(cluster.nodes)


def change(cluster, *words, gone=()):
    result = cluster.ringctl(*words)
    assert (result["lost"], result["not_told"], result["without_it"]) == (0, [], []), result
    assert not set("+~") & set(topology(cluster)), topology(cluster)
    stop(cluster, *gone)
    check(cluster)


@contextlib.contextmanager
def load(cluster, chance, nodes=1):
    """Two clients work at each of the first NODES."""
    growing.fill(cluster, copies=min(1, len(cluster.nodes) - 1))
    clients = [growing.Client(node.port, number, chance) for number, node in enumerate(2 * cluster.nodes[:nodes])]
    for client in clients:
        client.start()
    yield
    for client in clients:
        client.end()
        assert client.counted > 0


@full_story
def no_replicas(cluster, chance):
    with load(cluster, chance):
        change(cluster, "nodes", "add", start(cluster, "a"))
        change(cluster, "nodes", "add", start(cluster, "b"), start(cluster, "c"))
        change(cluster, "nodes", "weight", "n0=2")
        change(cluster, "nodes", "replace", "a", start(cluster, "d"), gone=["a"])
        change(cluster, "nodes", "remove", "b", "c", gone=["b", "c"])
        change(cluster, "nodes", "set", cluster.list[0] + "," + start(cluster, "e"), gone=["d"])
        change(cluster, "nodes", "remove", "e", gone=["e"])


def one_to_three_and_back(cluster, chance):
    """The third node makes the cluster vote, until it leaves."""
    with load(cluster, chance):
        change(cluster, "nodes", "add", start(cluster, "a"))
        change(cluster, "nodes", "weight", "n0=2", "a=1")
        change(cluster, "nodes", "replace", "a", start(cluster, "b"), gone=["a"])
        change(cluster, "nodes", "remove", "b", gone=["b"])


@full_story
def failover_off(cluster, chance):
    with load(cluster, chance, 2):
        change(cluster, "nodes", "add", start(cluster, "a"), start(cluster, "b"))
        change(cluster, "nodes", "remove", "a", gone=["a"])
        change(cluster, "replicas", "0")
        change(cluster, "replicas", "1")
        change(cluster, "nodes", "remove", "n2", "b", gone=["n2", "b"])


def interrupt(cluster, marks, *words):
    """Kills ringctl as soon as the last node has MARKS."""
    with subprocess.Popen([testlib.ringctl_path(), *command(cluster, *words)]) as process:
        testlib.wait_for(lambda: topology(cluster).endswith(marks) or process.poll() is not None, "the first step")
        process.kill()
    assert topology(cluster).endswith(marks), topology(cluster)
    cluster.ringctl("wait")
    assert growing.missing(cluster.nodes[0]) == 0


@full_story
def interrupted(cluster, chance):
    with cluster.connect() as c:
        for n in range(300):
            assert c.set(b"large:%d" % n, b"v" * 10000) == b"STORED\r\n"
    with load(cluster, chance):
        entry = start(cluster, "a")
        interrupt(cluster, "+~", "nodes", "add", entry)
        change(cluster, "nodes", "add", entry)
        before = topology(cluster)
        plan = cluster.ringctl("--dry-run", "nodes", "remove", "a")
        assert plan["lost"] == 0 < plan["moved"] and topology(cluster) == before, plan
        interrupt(cluster, "+", "nodes", "remove", "a")
        change(cluster, "nodes", "remove", "a", gone=["a"])


@full_story
def old_member(cluster, chance):
    """A node of 0.2.0 cannot take part: a lossy change is refused unless it is forced."""
    entry = start(cluster, "old", program=os.path.join(release.programs("0.2.0"), "ringcached"))
    growing.fill(cluster, copies=0)
    status, output = testlib.run(*command(cluster, "nodes", "add", entry), program=testlib.ringctl_path())
    assert status == 1 and "old runs a version before 0.3.0" in output and "nothing was changed" in output, output
    assert growing.missing(cluster.nodes[0]) == 0
    result = cluster.ringctl("--force", "nodes", "add", entry)
    assert result["epoch"] == 2 and result["lost"] > 0, json.dumps(result)


STORIES = {no_replicas: (1, NO_REPLICAS), one_to_three_and_back: (1, SMALL), failover_off: (3, MANUAL),
           interrupted: (1, SLOW), old_member: (1, NO_REPLICAS)}


def main(stories, usage):
    """STORIES has the number of nodes and the options that each story begins with."""
    arguments = testlib.arguments_of(usage)

    def cluster_of(story):
        count, options = stories[story]
        cluster = testlib.Cluster(count, options, arguments.seed)
        cluster.options = options
        return cluster
    testlib.tell(stories, arguments, cluster_of)


if __name__ == "__main__":
    main(STORIES, __doc__)
