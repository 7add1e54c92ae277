"""t/upgrade/zones.py: release 0.1.0 knows no zones, and no node that others stand in for. A cluster that has
them refuses such a node, says why, and misses no item; with another list it takes part."""

import os
import subprocess
import sys

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))

import release  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402
from testlib import Cluster, ringcached_path, wait_for  # noqa: E402

KEYS = [b"key:%d" % n for n in range(2000)]


def missed(node):
    with node.connect() as c:
        return sum(c.get(key) != b"v" for key in KEYS)


def ringctl(cluster, *words):
    done = run_ringctl("-t", "60000", *words, at=cluster.nodes[0].port, secret=cluster.secret, status=None, timeout=None)
    return done.returncode, done.output


def change(cluster, *words):
    """Another list, and the copies that it asks for."""
    for one in (("nodes", *words), ("wait",)):
        status, text = ringctl(cluster, *one)
        assert status == 0, "%s: %s" % (one, text)


def main():
    old = release.programs("0.1.0")
    with Cluster(4, ["-t", "2", "-m", "64", "--replicas=1", "--peer-timeout=1000"], zones="aabb") as cluster:
        *others, last = cluster.nodes
        plain = [one[:-2] for one in cluster.list]
        with last.connect() as c:
            for key in KEYS:
                assert c.set(key, b"v") == b"STORED\r\n"
            assert c.ask(b"wait 1 60000\r\n") == b"WAIT 1\r\n"
        for words in (["status"], ["nodes"], ["ring", "k"]):
            done = subprocess.run([old + "/ringctl/ringctl", "-s", "127.0.0.1:%d" % others[0].port, "-t", "60000", *words],
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
            assert done.returncode == 0 and (words[0] == "ring" or "n3" in done.stdout), (words, done.stdout)
        last.kill()
        last.program = old + "/ringcached"
        last.options = [one.replace("@a", "").replace("@b", "") for one in last.options if not one.startswith("--failover")]
        last.launch()
        wait_for(lambda: "n3 runs version 0.1.0 and cannot read the topology" in cluster.output(), "a node that is refused")
        assert not any(missed(node) for node in others)
        last.kill()
        change(cluster, "remove", "n3")
        change(cluster, "set", ",".join(plain[:3]))
        last.launch()
        last.wait_serving()
        change(cluster, "add", plain[3])
        cluster.wait()
        assert not any(missed(node) for node in cluster.nodes)
        status, text = ringctl(cluster, "nodes", "set", ",".join(cluster.list))
        assert status != 0 and "n3 runs version 0.1.0" in text, (status, text)
        assert "a node runs version 0.1.0" in ringctl(cluster, "status")[1]
        last.kill()
        last.program = ringcached_path()
        last.launch()
        cluster.wait()
        change(cluster, "set", ",".join(cluster.list))
        assert not any(missed(node) for node in cluster.nodes)
        wait_for(lambda: all("@b" in node.stats("cluster").get("full_topology", "") for node in cluster.nodes), "zones at all nodes")


main()
