#!/usr/bin/python3
"""The log is a record of events. Without -v, it has a line for each start, stop, failover and membership
change, and a healthy cluster logs no warnings."""

import os
import re
import signal
import sys
import tempfile
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
import web  # noqa: E402
from forms import full_test  # noqa: E402

SMALL = ["-t", "1", "-m", "64"]
CLIENT = r"requested by tcp:127\.0\.0\.1:\d+"


def details(who):
    return r" \((job \d+, )?epoch \d+, %s, took \d+ ms\)$" % who


def wait_logged(nodes, pattern, skip=0):
    """Waits until one of NODES has logged a line that matches, after its first SKIP characters. No node may have logged it twice."""
    def counts():
        return [len(re.findall("(?m)^ringcached: " + pattern, node.output()[skip:])) for node in nodes]
    testlib.wait_for(lambda: any(counts()), lambda: "%s in:\n%s" % (pattern, "\n".join(node.output() for node in nodes)))
    assert max(counts()) == 1, pattern


def warnings(log):
    return re.findall(r"(?m)^ringcached: (?:warning|error): .*", log)


class Standalone(unittest.TestCase):
    def test_start_and_stop(self):
        for sig in signal.SIGTERM, signal.SIGINT, signal.SIGUSR1:
            with self.subTest(signal=sig.name), testlib.Server(*SMALL, verbose=0) as server:
                release = server.stats()["release"]
                self.assertEqual(server.stop(sig), 0)
                self.assertRegex(server.output(), r"\Aringcached: notice: started release %s .*\n" % re.escape(release) +
                                 r"ringcached: notice: shutting down \(%s\), requested by pid %d, uid %d\n\Z" % (sig.name, os.getpid(), os.getuid()))

    def test_release(self):
        port = testlib.free_ports(1)[0]
        release = testlib.run("-V")[1].split()[1]
        with testlib.Server(*SMALL, "--http=127.0.0.1:%d" % port) as server:
            self.assertEqual(server.stats()["release"], release)
            self.assertIn('\nringcache_build_info{release="%s"} 1\n' % release, web.ask(port, "/metrics", Connection="close")[2].decode())
        with testlib.Cluster(2, SMALL) as cluster:
            stats = cluster.nodes[0].stats("cluster")
            self.assertEqual([stats["n0:release"], stats["n1:release"]], [release] * 2)


class Healthy(unittest.TestCase):
    def start_in_order(self, count, options):
        """As a service manager does: each node starts when the previous one is ready."""
        secret, ports, nodes = testlib.Secret(), testlib.free_ports(2 * count), []
        peers = ",".join("n%d=127.0.0.1:%d/%d" % (i, ports[2 * i], ports[2 * i + 1]) for i in range(count))
        for i in range(count):
            own = [option.replace("{node}", "n%d" % i) for option in options]
            nodes.append(testlib.Node(ports[2 * i], [*SMALL, "--node=n%d" % i, "--peers=" + peers, "--secret=" + secret.name, *own]))
            self.wait_ready(nodes[-1])
        cluster = testlib.Cluster.of(nodes)
        cluster.secret = secret
        return cluster

    @staticmethod
    def wait_ready(node):
        node.wait_serving()
        testlib.wait_for(lambda: node.stats()["ready"] == "1", "a ready node")

    def check(self, count, *options):
        with self.start_in_order(count, options) as cluster:
            cluster.wait()
            if count > 2:
                testlib.wait_for(lambda: all(node.votes() for node in cluster.nodes), "nodes that vote")
            cluster.wait_recovered()
            client = cluster.nodes[0].connect()
            for n in range(100):
                testlib.wait_for_reply(lambda: client.set(b"k%d" % n, b"1"), b"STORED\r\n", "a write")
            logs = []
            for node in cluster.nodes:
                self.assertEqual(node.stop(), 0)
                logs.append(node.output())
                self.assertIn("notice: shutting down (SIGTERM)", logs[-1])
                node.start()
                self.wait_ready(node)
                cluster.wait_recovered()
            log = "".join(logs) + cluster.output()
            self.assertEqual(warnings(log), [], log)
            return log

    def test_three_nodes(self):
        log = self.check(3)
        for name in "n0", "n1", "n2":
            self.assertRegex(log, "(?m)notice: node %s has failed over: it is shutting down" % name + details("requested by that node"))
            self.assertRegex(log, "(?m)notice: node %s is now the primary of its keys" % name + details("decided by the cluster"))

    @full_test
    def test_with_memory_files(self):
        directory = self.enterContext(tempfile.TemporaryDirectory())
        for count in 3, 2:
            self.check(count, "-e", "%s/{node}-of-%d" % (directory, count))

    @full_test
    def test_with_peer_tls(self):
        self.check(3, "--peer-tls=require", "-o", "ssl_chain_cert={0},ssl_ca_cert={0}".format(testlib.certificate()))

    @full_test
    def test_a_node_that_does_not_vote(self):
        self.check(4)

    @full_test
    def test_without_automatic_failover(self):
        self.check(2)


class Changes(unittest.TestCase):
    def test_a_killed_node(self):
        with testlib.Cluster(3, SMALL) as cluster:
            cluster.wait_recovered()
            cluster.nodes[2].kill()
            for node in cluster.nodes[:2]:
                wait_logged([node], r"\w+: node n2 has failed over: ")
            wait_logged(cluster.nodes[:2],
                        "warning: node n2 has failed over: (its process exited or hung|it stopped responding)" + details("decided by the voters"))
            cluster.nodes[2].start()
            wait_logged(cluster.nodes[:1], "notice: node n2 is now the primary of its keys" + details("decided by the cluster"))

    def check_requests(self, count, *options):
        with testlib.Cluster(count, [*SMALL, *options]) as cluster:
            for command, line in ((["failover", "n1"], "node n1 has failed over: an operator drained it"),
                                  (["failover", "--back", "n1"], "node n1 is now the primary of its keys"),
                                  (["replicas", "2"], "membership change( done)?: change replicas from 1 to 2"),
                                  (["nodes", "remove", "n2"], "membership change( done)?: remove node n2")):
                if "--back" not in command:
                    cluster.wait_recovered()
                cluster.ringctl(*command)
                wait_logged(cluster.nodes, "notice: " + line + details(CLIENT))
                wait_logged(cluster.nodes[:1], "notice: " + line.split(": an operator")[0])
            self.assertEqual(warnings(cluster.output()), [])

    def test_requests(self):
        self.check_requests(4)

    @full_test
    def test_requests_without_voters(self):
        self.check_requests(4, "--failover=off")

    @full_test
    def test_a_primary_that_stays_down_gets_a_warning(self):
        with testlib.Cluster(2, SMALL) as cluster:
            cluster.wait_linked()
            # The peer was down before if it started later than n0.
            before = cluster.nodes[0].output()
            cluster.nodes[1].kill()
            wait_logged(cluster.nodes[:1], "notice: peer n1 is down: ", skip=len(before))
            wait_logged(cluster.nodes[:1], r"warning: peer n1 is still down after \d+ s: ")
            cluster.nodes[1].start()


if __name__ == "__main__":
    unittest.main()
