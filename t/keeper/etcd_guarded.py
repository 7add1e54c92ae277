"""t/keeper/etcd_guarded.py: two nodes leave it to an etcd who owns keys, which wants certificates and passwords of them. One takes over the keys of
the other. What is wrong with the options ends the start."""

import os
import sys
import tempfile
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import etcd  # noqa: E402
import testlib  # noqa: E402
from certificates import Certificates  # noqa: E402

KEYS = [b"k%d" % i for i in range(50)]


class Guarded(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory(prefix="ringcache-guarded-"))
        self.secret = testlib.Secret()
        self.ports = testlib.free_ports(4)
        self.peers = ["--secret=" + self.secret.name,
                      "--peers=" + ",".join("%s=127.0.0.1:%d/%d" % (name, self.ports[2 * i], self.ports[2 * i + 1]) for i, name in enumerate("ab"))]

    def file(self, name, text):
        path = os.path.join(self.folder, name)
        with open(path, "w") as f:
            f.write(text)
        return path

    def start(self, number, *options):
        node = testlib.Node(self.ports[2 * number], ["--node=" + "ab"[number], *self.peers, *options])
        self.addCleanup(node.kill)
        return node

    def test_node_takes_over_keys(self):
        certificates = Certificates(os.path.join(self.folder, "certificates"))
        certificates.make_nameless("cache")
        with etcd.Etcd(3, certificates, mutual=True) as store:
            store.add_user("cache", "pass:word")
            options = ["--authority=" + store.authority(), "--authority-ca=" + certificates.file("ca.pem"),
                       "--authority-cert=" + certificates.file("cache.pem"), "--authority-key=" + certificates.file("cache.key"),
                       "--authority-login=" + self.file("login", "cache:pass:word\n")]
            a, b = (self.start(i, *options) for i in range(2))
            for node in (a, b):
                node.wait_serving()
            testlib.wait_for(lambda: a.stats("cluster").get("a:authority") == "1" and int(a.stats("cluster")["epoch"]) > 1, a.output)
            with a.connect() as client:
                for key in KEYS:
                    self.assertEqual(client.set(key, b"v" + key), b"STORED\r\n")
                self.assertEqual(client.ask(b"wait 1 10000\r\n"), b"WAIT 1\r\n")
                # The token of each member is its own, and ends with it.
                for member in store.members:
                    member.kill()
                    member.start()
                    store.wait()
                b.kill()
                testlib.wait_for(lambda: "~" in a.stats("cluster")["topology"], a.output)
                for key in KEYS:
                    self.assertEqual(client.get(key), b"v" + key)
                    self.assertEqual(client.set(key, b"new"), b"STORED\r\n")
            self.assertNotIn("pass:word", a.output())

    def test_options_that_are_wrong(self):
        url = "--authority=etcd:http://127.0.0.1:%d" % testlib.free_ports(1)[0]
        for options, why in (
                (["--authority=etcd:ftp://a"], "must start with https:// or http://"),
                (["--authority=etcd:http://cache:word@a"], "use --authority-login=FILE"),
                ([url, "--authority-ca=" + self.file("empty", "")], "cannot load the etcd CA certificates"),
                ([url, "--authority-cert=" + os.path.join(self.folder, "none")], "No such file"),
                ([url, "--authority-login=" + self.file("user", "cache\n")], "expected user:password")):
            node = testlib.Server("--node=a", *self.peers, *options, listen=False, user="root")
            self.assertEqual(node.wait(), os.EX_CONFIG, node.output())
            self.assertIn(why, node.output())
            self.assertNotIn("cache:word", node.output())


if __name__ == "__main__":
    etcd.path()
    unittest.main()
