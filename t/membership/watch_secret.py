#!/usr/bin/python3
"""--watch-secret: the secret changes under a running cluster, every node restarts, and no item is lost."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib

KEYS = [b"key:%d" % n for n in range(300)]


def replace_secret(cluster, text, expected):
    """Replaces the file in one step, as Kubernetes does. Every node then logs EXPECTED."""
    before = [node.output().count(expected) for node in cluster.nodes]
    with open(cluster.secret.name + ".new", "w", encoding="ascii") as f:
        f.write(text)
    os.chmod(f.name, 0o600)
    os.replace(f.name, cluster.secret.name)
    testlib.wait_for(lambda: all(node.output().count(expected) > n for node, n in zip(cluster.nodes, before)), expected)


def main():
    with testlib.Cluster(3, ["--watch-secret", "-t", "1"]) as cluster:
        cluster.wait_recovered()
        with cluster.connect() as c:
            for key in KEYS:
                testlib.wait_for_reply(lambda: c.set(key, key), b"STORED\r\n", "a set")
        replace_secret(cluster, "too short", "keeping the current one")
        for number, node in enumerate(cluster.nodes):
            replace_secret(cluster, "the secret of deployment %d" % number, "loaded a new secret")
            assert node.stop() == 0
            node.start()
            cluster.wait_recovered()
        with cluster.connect() as c:
            assert [c.get(key) for key in KEYS] == KEYS


if __name__ == "__main__":
    main()
