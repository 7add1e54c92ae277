"""t/long/database_groups.py: grouped databases with kills, restarts, old files, racing writes, new nodes and backups."""

import concurrent.futures
import os
import shutil
import subprocess
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import etcd  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from grouping import DB, KEYS, call, change, command, connect, expect, fill, kill_under_transactions, primary, ringctl, settings, values  # noqa: E402
from journaled import DATA_DIR  # noqa: E402
from restartable import MEMORY_FILE, Nodes, stop  # noqa: E402

MANUAL = "--failover=off"


def start(cluster, *nodes):
    voting.start(*nodes)
    cluster.settle()


def kills(options=(), count=10):
    with Nodes(3, ["--scripts", *options]) as cluster:
        change(cluster, "group")
        cluster.settle()
        for _ in range(count):
            victim = primary(cluster)
            kill_under_transactions(cluster, victim)
            before = values(cluster)
            start(cluster, victim)
            assert settings(cluster) == {str(DB)} and values(cluster) == before


def with_etcd():
    with etcd.Etcd() as coordinator:
        kills(["--authority=" + coordinator.authority()], 2)


def restarts():
    """The setting and the keys survive. A node that returns from the files of an earlier grouping brings no key back."""
    for options in [MEMORY_FILE], [DATA_DIR], [MEMORY_FILE, MANUAL], [DATA_DIR, MANUAL]:
        with Nodes(3, options) as cluster:
            change(cluster, "group")
            node = primary(cluster)
            files = os.path.join(cluster.folder.name, node.name)
            fill(node, "first")
            cluster.settle()
            stop(*cluster.nodes)
            shutil.copytree(files, files + ".old")
            start(cluster, *cluster.nodes)
            assert settings(cluster) == {str(DB)} and values(cluster) == {b"first"}, options
            call(node, "DEL", *KEYS)
            for verb in "ungroup", "group":
                change(cluster, verb)
                stop(node)
                shutil.rmtree(files)
                shutil.copytree(files + ".old", files)
                voting.start(node)
                assert values(cluster) == {None}, options
                cluster.settle()
                assert values(cluster) == {None} and call(node, "DBSIZE") == 0, options


def new_peers_on_all_nodes():
    """The cluster forgets its topology, and so must not use items that it stored at other points."""
    for options in [MEMORY_FILE], [DATA_DIR, MANUAL]:
        with Nodes(3, options) as cluster:
            change(cluster, "group")
            fill(cluster.nodes[0], "first")
            stop(*cluster.nodes)
            for node in cluster.nodes:
                node.options = [word + "*2" if word.startswith("--peers=") else word for word in node.options]
            start(cluster, *cluster.nodes)
            assert settings(cluster) == {"none"} and values(cluster) == {None}, options


def write_and_delete(cluster, done):
    clients = [connect(node) for node in cluster.nodes]
    for n in range(1000000):
        key = KEYS[n % len(KEYS)]
        assert clients[n % 3].call("SET", key, n) == "OK"
        found = [client.call("GET", key) for client in clients]
        assert found == [b"%d" % n] * 3, found
        assert clients[(n + 1) % 3].call("DEL", key) == 1
        found = [client.call("GET", key) for client in clients]
        assert found == [None] * 3, found
        if done.wait(0.001):
            break


def racing_writes():
    """A write either stops the change or waits for it. None is lost, and none comes back."""
    for options in [], [MANUAL]:
        done, changes = threading.Event(), 0
        with Nodes(3, ["--peer-timeout=10000", *options]) as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
            writer = pool.submit(write_and_delete, cluster, done)
            try:
                for tries in range(400):
                    if tries >= 40 and changes > 2:
                        break
                    status, text = ringctl(cluster, "databases", "ungroup" if changes % 2 else "group", DB)
                    assert status == 0 or "nothing was changed: database %d is not empty" % DB in text, text
                    changes += status == 0
            finally:
                done.set()
            writer.result()
            assert changes > 2


def killed_ringctl():
    with Nodes(3) as cluster:
        def is_left_paused():
            change(cluster, "ungroup")
            with subprocess.Popen(command(cluster, "databases", "group", DB)) as process:
                while process.poll() is None and "native:" not in cluster.nodes[0].stats("cluster")["topology"]:
                    time.sleep(0.001)
                process.kill()
            cluster.settle()
            return "paused" in ringctl(cluster, "databases")[1]
        testlib.wait_for(is_left_paused, "an interrupted change")
        expect(cluster, "status", 0, f"Database {DB} is paused")
        with connect(cluster.nodes[0]) as client:
            reply = client.call("SET", "k", "v")
            assert reply.startswith("ERR no node can answer"), reply
        change(cluster, "group")
        fill(cluster.nodes[0], "resumed")


def a_node_joins():
    for options in [], [MANUAL]:
        with Nodes(3, options) as cluster:
            change(cluster, "group")
            old = primary(cluster)
            fill(old, "kept")
            cluster.join(cluster.nodes[0])
            testlib.wait_for(lambda: len(voting.topology(old)[1]) == 4, "the new node")
            cluster.wait_recovered()
            expect(cluster, "nodes remove " + old.name, 0, "")
            assert settings(cluster) == {str(DB)} and values(cluster) == {b"kept"}


def backup_and_downgrade():
    with Nodes(3) as cluster:
        first = cluster.nodes[0]
        fill(first, "saved")
        for verb in "group", "ungroup", "group":
            expect(cluster, f"backup --force {cluster.folder.name}/backup", 0, "")
            call(first, "FLUSHDB")
            change(cluster, verb)
            expect(cluster, f"restore --force {cluster.folder.name}/backup", 0, "")
            assert values(cluster) == {b"saved"} and sorted(call(first, "KEYS", "*")) == sorted(KEYS)
        expect(cluster, "downgrade", 0, f"deleted {len(KEYS)} items")
        assert settings(cluster) == {"none"}
        expect(cluster, f"databases group {DB}", 1, "being rolled back")
        expect(cluster, "upgrade", 0, "")
        assert values(cluster) == {None}


voting.run([kills, restarts, new_peers_on_all_nodes, racing_writes, killed_ringctl, a_node_joins, backup_and_downgrade, with_etcd], __doc__)
