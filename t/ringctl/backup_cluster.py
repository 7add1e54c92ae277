#!/usr/bin/python3
"""A backup has each key once and a restore loses none, also if nodes fail or keys move meanwhile."""

import json
import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from backups import Item, assert_same, command, fill, items_of, numbered, ringctl  # noqa: E402
from forms import full_story  # noqa: E402

OPTIONS = ["-m", "128", "-t", "1", "-I", "2m"]
FEW = sorted([*numbered(2000, 50), Item(b"large", b"0123456789" * 150000)])
# Each node's share is more than its socket buffers hold, so a backup that is not read stays unfinished.
MANY = numbered(3000, 16000)


def load(cluster, items):
    cluster.wait_linked()
    cluster.wait_recovered()

    def confirmed():
        with cluster.nodes[0].connect() as c:
            fill(c, items)
            return c.ask(b"wait 1 10000\r\n") == b"WAIT 1\r\n"
    testlib.wait_for(confirmed, "items on their replicas")
    cluster.wait_recovered()


def backup_during(cluster, change):
    """Returns the items and the interruptions of a backup that is in the middle of all nodes when CHANGE runs."""
    with subprocess.Popen(command(cluster.nodes[0].port, "--json", "backup", "-"), stdout=subprocess.PIPE, stderr=subprocess.PIPE) as backup:
        data = backup.stdout.read(3 << 20)
        change()
        data += backup.stdout.read()
        report = backup.stderr.read().decode()
    assert backup.returncode == 0, report
    return items_of(data), json.loads(report[report.index("{"):])["interruptions"]


def assert_complete(found, interruptions):
    assert_same(found, MANY)
    assert interruptions > 0


def between_sizes(cluster, _):
    load(cluster, FEW)
    backup = ringctl(cluster.nodes[1].port, "backup", "-")[0]
    assert_same(items_of(backup), FEW)
    assert int(cluster.stats()["last_backup_timestamp"]) > 0
    # Without replicas or failover, a pause of a node cannot lose items.
    with testlib.ringcached(OPTIONS) as single, testlib.Cluster(2, [*OPTIONS, "--replicas=0", "--ring=libmemcached"]) as pair:
        for port in single.port, pair.nodes[0].port:
            ringctl(port, "restore", "-", input=backup)
            backup = ringctl(port, "backup", "-")[0]
            assert_same(items_of(backup), FEW)
        pair.nodes[1].stop()
        assert "n1: " in ringctl(pair.nodes[0].port, "--wait=1", "backup", "/dev/null", status=3)[1]
        assert "gave up after 1 s" in ringctl(pair.nodes[0].port, "--wait=1", "restore", "--force", "-", input=backup, status=3)[1]


def keys_move_during_a_backup(cluster, _):
    load(cluster, MANY)
    assert_complete(*backup_during(cluster, lambda: cluster.ringctl("failover", "n1")))


def a_node_dies_during_a_backup(cluster, _):
    def epoch():
        return max(int(node.stats("cluster")["epoch"]) for node in cluster.nodes)

    cluster.wait_recovered()
    before = epoch()
    load(cluster, MANY)
    found, interruptions = backup_during(cluster, lambda: cluster.nodes.pop(0).kill())
    assert set(found) <= set(MANY) and len(set(found)) == len(found)
    # A pause of a node can cause a second failover, which may cost the cluster items.
    if epoch() == before + 1:
        assert_complete(found, interruptions)


@full_story
def keys_move_and_a_node_dies_during_a_restore(cluster, _):
    items = numbered(9000, 500)
    with testlib.ringcached() as source, source.connect() as c:
        fill(c, items)
        backup = ringctl(source.port, "backup", "-")[0]
    cluster.wait_linked()
    cluster.wait_recovered()
    with subprocess.Popen(command(cluster.nodes[0].port, "--json", "restore", "-"), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE) as restore:
        third = len(backup) // 3
        restore.stdin.write(backup[:third])
        cluster.ringctl("failover", "n1")
        restore.stdin.write(backup[third:2 * third])
        cluster.ringctl("failover", "--back", "n1")
        cluster.wait_recovered()
        cluster.nodes.pop(0).kill()
        cluster.ringctl("failover", "--force", "n0")
        out, err = restore.communicate(backup[2 * third:])
    assert restore.returncode == 0 and b"retrying" in err, err
    result = json.loads(out)
    assert result["stored"] + result["existing"] == len(items), result
    found = items_of(ringctl(cluster.nodes[0].port, "backup", "-")[0])
    assert set(found) <= set(items) and len(set(found)) == len(found) >= len(items) - result["unconfirmed"], (len(found), result)


def cluster_for(story):
    """After a pause, an automatic failover would add a second failure to the one that a story is about."""
    return testlib.Cluster(3, OPTIONS if story is a_node_dies_during_a_backup else [*OPTIONS, "--failover=off"])


if __name__ == "__main__":
    testlib.tell([between_sizes, keys_move_during_a_backup, a_node_dies_during_a_backup,
                  keys_move_and_a_node_dies_during_a_restore], testlib.arguments_of(__doc__), cluster_for)
