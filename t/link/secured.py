#!/usr/bin/python3
"""t/link/secured.py: what ringctl and the logs tell the operator of a cluster with TLS and users."""

import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor, wait

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from certificates import Certificates  # noqa: E402
from forms import full_test  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402


class Secured(unittest.TestCase):
    """The client ports require a login, so ringctl uses the peer ports, which require TLS."""

    def setUp(self):
        self.certs = Certificates(self.enterContext(tempfile.TemporaryDirectory()))
        self.secret = testlib.Secret()
        self.addCleanup(self.secret.file.close)
        self.users = self.certs.file("users")
        subprocess.run([testlib.ringctl_path(), "--users=" + self.users, "users", "add", "app", "all"],
                       input=b"a long password\n", capture_output=True, check=True)
        ports = testlib.free_ports(8)
        self.ports = ports[::2]
        self.places = ["127.0.0.1:%d/%d" % pair for pair in zip(ports[::2], ports[1::2])]
        self.peers = "--peers=" + ",".join("n%d=%s" % pair for pair in enumerate(self.places[:3]))

    def start(self, i, *options, secret=None):
        node = testlib.Node(self.ports[i], [
            "-m", "64", "-t", "1", "--secret=" + (secret or self.secret).name, "--users=" + self.users,
            "--peer-tls=require", *self.certs.options()[1:], *options])
        self.addCleanup(node.kill)
        return node

    def member(self, i, *options):
        return self.start(i, "--node=n%d" % i, self.peers, *options)

    def joiner(self, secret=None):
        return self.start(3, "--node=n3=" + self.places[3], "--join=" + self.places[0], secret=secret)

    def cluster(self, *options):
        nodes = [self.member(i, *options) for i in range(3)]
        self.wait_for_status("3 of 3 voters")
        self.assertEqual(self.ctl("wait").returncode, 0)
        return nodes

    def ctl(self, *words, cert="n1", secret=True):
        return run_ringctl("--no-tls", "--ca", self.certs.file("ca.pem"), "--cert", self.certs.file(cert + ".pem"),
                           "--key", self.certs.file(cert + ".key"), *words,
                           at=",".join(self.places[:3]), secret=self.secret if secret else None, status=None, timeout=3 * testlib.PATIENCE)

    def wait_for_status(self, text):
        testlib.wait_for(lambda: text in self.ctl("status", "--verbose").stdout, lambda: "%r in %s" % (text, self.ctl("status")))

    @full_test
    def test_the_secret_shows_latency_and_voters(self):
        self.cluster()
        with testlib.Connection(self.ports[0]) as c:
            self.assertEqual(c.set(b"auth", b"app a long password"), b"STORED\r\n")

            def rate():
                """The rate is that of the last second, so the requests go on while ringctl runs."""
                with ThreadPoolExecutor(1) as pool:
                    top = pool.submit(self.ctl, "--json", "top")
                    while wait([top], 0.02).not_done:
                        for n in range(10):
                            c.get(b"key:%d" % n)
                return sum(node["rate"] for node in json.loads(top.result().stdout)["answers"])
            testlib.wait_for(rate, "requests in ringctl top")
        self.assertIn("text:get_miss", self.ctl("latency").stdout)
        self.assertIn("voters: n0, n1, n2\n", self.ctl("status", "--verbose").stdout)

    def test_missing_credentials_are_named(self):
        self.cluster()
        idle = json.loads(self.ctl("--json", "latency").stdout)
        self.assertEqual([node["requests"] for node in idle["nodes"]], [{}] * 3)
        done = self.ctl("status", cert="client", secret=False)
        self.assertIn("the --cert certificate does not log in a permitted user", done.stderr)
        self.assertIn("requires a node certificate", self.ctl("status", cert="client").stderr)
        self.assertIn("requires the cluster secret", self.ctl("status", secret=False).stderr)

    @full_test
    def test_a_dead_node_causes_no_tls_warnings(self):
        nodes = self.cluster()
        nodes[2].kill()
        self.wait_for_status("2 of 3 voters")
        # The survivors try to reach the dead node through each other several times a second.
        testlib.wait_for(lambda: any(trouble.get("seconds", 0) >= 2 for trouble in
                                     json.loads(self.ctl("--json", "status").stdout)["troubles"]), "an outage of 2 s")
        for node, other in (0, 1), (1, 0):
            self.assertNotIn("TLS handshake with peer 127.0.0.1:" + self.places[other].split("/")[1], nodes[node].output())
        nodes[0].wait_output("node n2 has failed over")
        nodes[2].launch()
        nodes[0].wait_output("node n2 is now the primary of its keys")

    @full_test
    def test_status_without_quorum(self):
        advice = "no quorum, so all writes fail\n  Start these nodes, or restore the network to them: n1, n2\n"
        self.member(0)
        self.wait_for_status(advice)
        others = [self.member(1), self.member(2)]
        self.wait_for_status("3 of 3 voters")
        for node in others:
            node.kill()
        self.wait_for_status(advice)
        self.assertNotIn("ringctl failover", self.ctl("status").stdout)

    @full_test
    def test_removal_warns_and_stays_on_record(self):
        self.cluster()
        one, two = (self.ctl("--dry-run", "nodes", "remove", *names).stderr for names in (["n2"], ["n1", "n2"]))
        self.assertIn("automatic failover will end", one)
        self.assertNotIn("replication will end", one)
        self.assertIn("replication will end", two)
        self.assertEqual(self.ctl("nodes", "remove", "n2").returncode, 0)
        self.joiner()
        self.wait_for_status("voters: n0, n1, n3")
        self.assertRegex(self.ctl("jobs").stdout, r"^job \d+ is done")

    @full_test
    def test_the_secret_shows_stopped_warming(self):
        with testlib.ringcached(["-t", "1"]) as old:
            self.member(0, "--warm-from=127.0.0.1:%d" % old.port)
            self.member(1)
            self.member(2)
            self.wait_for_status("warming from 127.0.0.1:%d is stopped" % old.port)

    def test_a_signal_stops_a_waiting_joiner(self):
        for sig in signal.SIGTERM, signal.SIGINT, signal.SIGUSR1:
            node = self.joiner().wait_output("waiting for a node to respond")
            self.assertEqual(node.stop(sig), 0)
            self.assertIn("stopped by a signal", node.output())

    def test_a_joiner_names_a_tls_mismatch(self):
        def expect(member, text, *options):
            node = self.start(3, "--node=n3=" + self.places[3], "--join=" + self.places[member], *options)
            node.wait_output("127.0.0.1:%s %s" % (self.places[member].split("/")[1], text))
            node.kill()

        other = Certificates(self.enterContext(tempfile.TemporaryDirectory()))
        self.member(0)
        self.member(1, "--peer-tls=off")
        expect(0, "ended the handshake. If the cluster has --peer-tls=require", "--peer-tls=off")
        with testlib.Server("--sidecar", "-t", "1", "--join=" + self.places[0], "--secret=" + self.secret.name) as sidecar:
            sidecar.wait_output("ended the handshake. If the cluster has --peer-tls=require")
        expect(1, "did not answer with TLS")
        expect(2, "accepts no connection")
        expect(0, "has a certificate that this node does not accept", *other.options()[1:])
        both = other.write("both.pem", other.read("ca.pem") + self.certs.read("ca.pem"))
        expect(0, "rejected this node's certificate", *other.options("ssl_ca_cert=" + both)[1:])

    @full_test
    def test_a_sidecar_names_a_silent_seed(self):
        with socket.create_server(("127.0.0.1", 0)) as silent:
            seed = "--join=127.0.0.1:%d/%d" % (self.ports[0], silent.getsockname()[1])
            with testlib.Server("--sidecar", "-t", "1", seed, "--secret=" + self.secret.name) as sidecar:
                sidecar.wait_output("did not answer in time")

    def test_a_joiner_with_a_wrong_secret(self):
        self.member(0)
        wrong = testlib.Secret()
        self.addCleanup(wrong.file.close)
        self.joiner(wrong).wait_output("rejected this node: it has a different secret (--secret)")


if __name__ == "__main__":
    unittest.main()
