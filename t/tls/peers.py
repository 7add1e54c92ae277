"""t/tls/peers.py: a peer must prove that it is a node, and a node must have a certificate that peers accept."""

import os
import socket
import ssl
import sys
import tempfile
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from certificates import BOTH_USES, IS_CA, LOOPBACK, PEER_GREETING, Certificates  # noqa: E402

WARNING = "nodes and clients share the CA"


class Peers(unittest.TestCase):
    """The nodes have no secret, so only certificates tell nodes from users."""

    def setUp(self):
        self.certs = Certificates(self.enterContext(tempfile.TemporaryDirectory()))
        self.port, self.peer_port, *self.other = testlib.free_ports(4)
        self.peers = "--peers=a=127.0.0.1:%d/%d" % (self.port, self.peer_port)

    def options(self, cert="n1", ca="ca"):
        file = self.certs.file
        return ["--peer-tls=require", "-t", "1", "-o", "ssl_chain_cert=%s,ssl_key=%s,ssl_ca_cert=%s" % (
            file(cert + ".pem"), file(cert + ".key"), file(ca + ".pem"))]

    def start(self, *more, **files):
        return self.enterContext(testlib.Node(self.port, [self.peers, *self.options(**files), *more])).wait_serving()

    def admitted(self, *names, host="127.0.0.1"):
        """Returns the certificates for which the peer port goes on to its own handshake."""
        def is_answered(name):
            with socket.create_connection((host, self.peer_port), testlib.PATIENCE) as raw, \
                    testlib.Connection(self.certs.context(name).wrap_socket(raw, server_hostname="127.0.0.1")) as c:
                try:
                    c.send(PEER_GREETING)
                    return c.exactly(8) == PEER_GREETING[:8]
                except (ssl.SSLError, ConnectionError, EOFError):
                    return False
        return [name for name in names if is_answered(name)]

    def start_two(self, *more, **files):
        self.certs.make("n2")
        self.peers += ",b=127.0.0.1:%d/%d" % tuple(self.other)
        other = self.enterContext(testlib.Node(self.other[0], [self.peers, *self.options("n2")]))
        node = self.start(*more, **files)
        testlib.Cluster.of([node, other]).wait()
        return node

    def test_a_user_cannot_run_ringctl_failover(self):
        def failover(name):
            return testlib.run("-s", "127.0.0.1:%d" % self.port, "-t", "60000", "--no-tls", "--ca=" + self.certs.file("ca.pem"),
                               "--cert=" + self.certs.file(name + ".pem"), "--key=" + self.certs.file(name + ".key"),
                               "failover", "b", program=testlib.ringctl_path())
        self.certs.issue("reader")
        node = self.start_two()
        status, said = failover("reader")
        self.assertEqual(status, 1, said)
        self.assertIn("requires a node certificate", said)
        self.assertNotIn("~", node.stats("cluster")["topology"])
        status, said = failover("n1")
        self.assertEqual(status, 0, said)

    def test_by_default_a_certificate_must_name_a_node(self):
        self.certs.issue("plain")
        self.certs.issue("both", BOTH_USES)
        self.certs.issue("web", BOTH_USES, "subjectAltName=DNS:web.example.org")
        self.certs.issue("member", BOTH_USES, "subjectAltName=IP:127.0.0.1")
        node = self.start()
        self.assertEqual(self.admitted("plain", "both", "web", "client", "member", "n1"), ["member", "n1"])
        node.wait_output(WARNING).wait_output("not a node certificate")

    def test_a_new_node_from_ringctl_certs_is_admitted(self):
        self.certs.issue("elsewhere", BOTH_USES, LOOPBACK + ",IP:127.0.0.2")
        self.peers = "--peers=a=127.0.0.2:%d/%d" % (self.port, self.peer_port)
        self.certs.issue("loopback", BOTH_USES, LOOPBACK)
        self.start("--node=a", "-l", "127.0.0.2", cert="elsewhere")
        self.assertEqual(self.admitted("loopback", "n1", host="127.0.0.2"), ["n1"])

    def test_peer_names(self):
        for name, names in (("own", "IP:127.0.0.1,DNS:a.cache.test"), ("future", "DNS:z.cache.test"), ("deep", "DNS:x.y.cache.test"),
                            ("wild", "DNS:*.test"), ("address", "IP:10.0.0.9"), ("admin", "DNS:ADMIN.test")):
            self.certs.issue(name, BOTH_USES, "subjectAltName=" + names)
        self.certs.issue("subject", user="admin.test")
        node = self.start("--peer-names=*.cache.test, 10.0.0.9,admin.test", cert="own")
        self.assertEqual(self.admitted("own", "future", "deep", "wild", "address", "admin", "subject", "n1"),
                         ["own", "future", "address", "admin"])
        self.assertNotIn(WARNING, node.output())

    def issue_from_intermediate(self):
        self.certs.make_alone("root")
        self.certs.issue("nodes", IS_CA, ca="root")
        self.certs.issue("own", BOTH_USES, LOOPBACK, ca="nodes")

    def test_an_intermediate_as_peer_ca_excludes_its_root(self):
        self.issue_from_intermediate()
        self.certs.issue("operator", ca="nodes")
        self.certs.issue("outsider", BOTH_USES, LOOPBACK, ca="root")
        self.certs.write("ca.pem", "".join(self.certs.read(name + ".pem") for name in ("ca", "root", "nodes")))
        node = self.start("--peer-ca=" + self.certs.file("nodes.pem"), cert="own")
        self.assertEqual(self.admitted("own", "operator", "outsider", "n1", "client"), ["own", "operator"])
        self.assertNotIn(WARNING, node.output())

    def test_the_ca_of_the_clients_is_no_ca_for_nodes(self):
        self.certs.issue("plain")
        self.start("--peer-ca=" + self.certs.file("ca.pem")).wait_output(WARNING)
        self.assertEqual(self.admitted("plain", "n1"), ["n1"])

    def test_the_root_of_a_client_ca_is_no_ca_for_nodes(self):
        self.certs.make_alone("root")
        self.certs.issue("own", BOTH_USES, LOOPBACK, ca="root")
        self.certs.issue("users", IS_CA, ca="root")
        self.certs.issue("reader", ca="users")
        self.certs.write("reader.pem", self.certs.read("reader.pem") + self.certs.read("users.pem"))
        self.certs.write("ca.pem", self.certs.read("users.pem") + self.certs.read("root.pem"))
        node = self.start("--peer-ca=" + self.certs.file("root.pem"), cert="own")
        self.assertEqual(self.admitted("reader", "own"), ["own"])
        node.wait_output(WARNING)

    def test_a_revoked_node_loses_its_links(self):
        self.certs.write("live.pem", self.certs.read("ca.pem"))
        node = self.start_two("-v", ca="live")
        self.certs.write("live.pem", self.certs.read("ca.pem") + self.certs.revoke("n2"))
        node.wait_output("the peer's certificate is revoked").wait_output("failed: certificate revoked")
        self.assertEqual(self.admitted("n1", "n2"), ["n1"])

    def test_a_revoked_node_loses_its_vote(self):
        """The keepers' links end too. With a new certificate, the node comes back."""
        self.certs.make("n2", "n3")
        self.certs.write("live.pem", self.certs.read("ca.pem"))
        ports = testlib.free_ports(6)
        peers = "--peers=" + ",".join("n%d=127.0.0.1:%d/%d" % (i + 1, ports[i], ports[3 + i]) for i in range(3))
        nodes = [testlib.Node(ports[i], [peers, *self.options("n%d" % (i + 1), "live")]) for i in range(3)]
        with testlib.Cluster.of(nodes) as cluster:
            def wait_heard(*counts):
                def heard():
                    return tuple(int(node.stats("cluster").get("n%d:voters_heard" % (i + 1), -1)) for i, node in enumerate(nodes))
                testlib.wait_for(lambda: heard() == counts, lambda: "%s voters, not %s" % (counts, heard()))
            cluster.wait()
            wait_heard(3, 3, 3)
            cluster.wait_recovered()
            self.certs.write("live.pem", self.certs.read("ca.pem") + self.certs.revoke("n3"))
            wait_heard(2, 2, 1)
            nodes[0].wait_output("node n3 has failed over")
            self.certs.issue("renewed", BOTH_USES, LOOPBACK)
            for end in ".key", ".pem":
                self.certs.write("n3" + end, self.certs.read("renewed" + end))
            wait_heard(3, 3, 3)
            cluster.wait_recovered()

    def test_unusable_certificates_are_refused_at_startup(self):
        self.issue_from_intermediate()
        self.certs.issue("public", "extendedKeyUsage=serverAuth", LOOPBACK)
        self.certs.issue("old", BOTH_USES, LOOPBACK, end=-60)
        self.certs.make_alone("alone")
        for options, parts in ((self.options("public"), ("public.pem", "does not allow client authentication")),
                               (self.options("own", "nodes"), ("nodes.pem has an intermediate CA without its root",)),
                               (self.options("old"), ("old.pem", "has expired")),
                               (self.options("alone"), ("alone.pem", "ca.pem", "self-signed")),
                               ([*self.options(), "--peer-names=b.test"], ("n1.pem", "--peer-names"))):
            with testlib.Node(self.port, [self.peers, *options]) as node:
                self.assertEqual(node.wait(), os.EX_USAGE)
                for part in parts:
                    self.assertIn(part, node.output())

    def test_an_unusable_renewal_is_refused(self):
        self.certs.issue("public", "extendedKeyUsage=serverAuth", LOOPBACK)
        node = self.start()
        for end in ".key", ".pem":
            self.certs.write("good" + end, self.certs.read("n1" + end))
            self.certs.write("n1" + end, self.certs.read("public" + end))
        node.wait_output("does not allow client authentication")
        self.assertEqual(self.admitted("good"), ["good"])

    def test_a_certificate_for_another_host_is_reported(self):
        self.certs.issue("far", BOTH_USES, "subjectAltName=IP:10.0.0.1")
        self.start(cert="far").wait_output("far.pem is not valid for this node's host 127.0.0.1")


if __name__ == "__main__":
    unittest.main()
