"""t/upgrade/cluster.py: a cluster of release 0.1.0 becomes one of today's, node by node, and back, while it serves: no item is lost, and nodes of
both releases forward, copy, delete and flush for each other."""

import os
import random
import signal
import subprocess
import sys

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))

import release  # noqa: E402
from testlib import Cluster, Connection, ringcached_path, ringctl_path, run, wait_for  # noqa: E402

KEYS = 2000
COPIES = 2
TOGETHER = 50  # requests in one pipeline


def value(n, round_):
    return b"%d of round %d " % (n, round_) * (1 + n % 97 * (40 if n % 50 == 0 else 1))


def fill(cluster, round_):
    """Writes every key through a node of chance."""
    clients = [Connection(node.port) for node in cluster.nodes]
    for first in range(0, KEYS, TOGETHER):
        ways = [(random.choice(clients), n) for n in range(first, first + TOGETHER)]
        for client in clients:
            client.send(b"".join(b"set k%d %d 0 %d\r\n%s\r\n" % (n, n, len(value(n, round_)), value(n, round_)) for way, n in ways if way is client))
        for client, n in ways:
            answer = client.line()
            assert answer == b"STORED\r\n", (n, answer)
    for client in clients:
        client.close()


def check(cluster, round_):
    """Every node answers for every key."""
    for node in cluster.nodes:
        with Connection(node.port) as client:
            for first in range(0, KEYS, TOGETHER):
                keys = range(first, first + TOGETHER)
                client.send(b"".join(b"get k%d\r\n" % n for n in keys))
                for n in keys:
                    found = client.read_value()
                    assert found == value(n, round_), "%s: k%d is %r" % (node.program, n, found and found[:60])


def is_whole(cluster):
    """Whether all items have their copies."""
    held = {}
    for node in cluster.nodes:
        with Connection(node.port) as client:
            for key in client.metadump():
                held[key] = held.get(key, 0) + 1
    return len(held) == KEYS and set(held.values()) == {COPIES}


def talk(cluster):
    """What nodes ask each other beside gets and sets, from each to each."""
    for i, node in enumerate(cluster.nodes):
        with Connection(node.port) as client:
            for j in range(40):
                key = b"t%d.%d" % (i, j)
                assert client.set(key, b"7") == b"STORED\r\n"
                assert client.ask(b"incr %s 3\r\n" % key) == b"10\r\n"
                assert client.ask(b"append %s 0 0 1\r\n5\r\n" % key) == b"STORED\r\n"
                assert client.ask(b"touch %s 100\r\n" % key) == b"TOUCHED\r\n"
                token = client.ask(b"gets %s\r\n" % key, b"END\r\n").split()[4]
                assert client.ask(b"cas %s 0 0 1 %s\r\nx\r\n" % (key, token)) == b"STORED\r\n"
                assert client.ask(b"cas %s 0 0 1 %s\r\ny\r\n" % (key, token)) == b"EXISTS\r\n"
            assert client.ask(b"wait %d 60000\r\n" % (COPIES - 1)) == b"WAIT %d\r\n" % (COPIES - 1)
            other = cluster.nodes[i - 1]
            with Connection(other.port) as reader:
                for j in range(40):
                    assert reader.get(b"t%d.%d" % (i, j)) == b"x"
                    assert reader.ask(b"delete t%d.%d\r\n" % (i, j)) == b"DELETED\r\n"
                    assert client.get(b"t%d.%d" % (i, j)) is None


def ringctls(old, cluster):
    """The tools of both releases show all nodes of both."""
    for program in (old + "/ringctl/ringctl", ringctl_path()):
        if program is None or not os.access(program, os.X_OK):
            continue
        for node in cluster.nodes:
            done = subprocess.run([program, "-s", "127.0.0.1:%d" % node.port, "-t", "60000", "status"], stdout=subprocess.PIPE,
                                  stderr=subprocess.STDOUT, text=True, check=False)
            assert done.returncode == 0, "%s at %s: %s" % (program, node.program, done.stdout)
            assert all("n%d" % i in done.stdout for i in range(len(cluster.nodes))), done.stdout


def fail_over(cluster, round_):
    """Others own the keys of each node for a while, whichever release they are of."""
    for i in range(len(cluster.nodes)):
        for back in ([], ["--back"]):
            words = ["failover", *back, "n%d" % i]
            status, output = run("-t", "60000", "-s", "127.0.0.1:%d" % cluster.nodes[0].port, "-S", cluster.secret.name, *words, program=ringctl_path())
            assert status == 0, "ringctl %s: %d: %s" % (" ".join(words), status, output)
            check(cluster, round_)
            fill(cluster, round_)


def replace(cluster, node, program):
    """Ends NODE gracefully and starts PROGRAM in its place."""
    assert node.stop(signal.SIGUSR1) == 0, node.output()
    node.program = program
    node.start()
    cluster.wait()
    wait_for(lambda: is_whole(cluster), "all copies, after %s was started" % program)


def main():
    seed = int(os.environ.get("SEED", random.randrange(1 << 30)))
    print("SEED=%d" % seed)
    random.seed(seed)
    old = release.programs("0.1.0")
    # A node of 0.1.0 that ends gracefully may wait for others in vain, for twice this time.
    patient = "--peer-timeout=10000"
    with Cluster(3, ["-t", "2", "-m", "64", patient, "--replicas=%d" % (COPIES - 1)], program=old + "/ringcached") as cluster:
        fill(cluster, 0)
        for step, node in enumerate(cluster.nodes):
            replace(cluster, node, ringcached_path())
            check(cluster, step)
            talk(cluster)
            ringctls(old, cluster)
            fail_over(cluster, step)
            fill(cluster, step + 1)
            print("%d of 3 nodes are of today" % (step + 1), flush=True)
        # Whoever finds fault with the new release goes back.
        replace(cluster, cluster.nodes[0], old + "/ringcached")
        check(cluster, 3)
        with cluster.connect() as client:
            assert client.ask(b"flush_all\r\n") == b"OK\r\n"
        assert [node.connect().get(b"k1") for node in cluster.nodes] == [None] * 3


main()
