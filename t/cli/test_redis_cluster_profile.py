"""t/cli/test_redis_cluster_profile.py: --profile=redis-cluster, a cluster's redis.conf, and where the ports for Redis clients listen."""

import os
import re
import signal
import socket
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import testlib  # noqa: E402
from resp import Resp  # noqa: E402
from testlib import Connection, Secret, Server, free_ports, run, wait_for  # noqa: E402

PROFILE = "--profile=redis-cluster"
SMALL = ["-m", "64", "-t", "1"]


def start(*options):
    server = Server(*SMALL, *options, listen=False, user="root")
    server.wait_output("started release")
    return server


def sockets_of(server):
    return sorted(re.findall(r"listening on tcp:(\S+)", server.output()))


def mode_of(port):
    with Resp(port, version=3) as client:
        return re.search(rb"redis_mode:(\w+)", client.call("INFO", "server"))[1].decode()


class Checked(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.secret = Secret()
        self.cluster = [f"--secret={self.secret.name}", "--node=a"]

    def settings(self, *options):
        status, said = run(*options, "--check-config")
        self.assertEqual(status, 0, said)
        return dict(re.findall(r"(?m)^(\S+) +(\S+) +# from", said))

    def assert_settings(self, options, expected):
        """None stands for a setting that is not shown."""
        settings = self.settings(*options)
        self.assertEqual({name: settings.get(name) for name in expected}, expected, options)

    def assert_refused(self, options, message):
        status, said = run(*options, "--check-config")
        self.assertNotEqual(status, 0, options)
        self.assertRegex(said, message)


class Profile(Checked):
    def test_defaults(self):
        redis, cluster = self.settings("--profile=redis", *SMALL), self.settings(PROFILE, *SMALL)
        self.assertEqual(dict(cluster.items() - redis.items()),
                         {"placement": "sharded", "ring": "slots", "redis-cluster-port": "6379", "redis-replica-port": "6380"})
        self.assertEqual(redis.keys() - cluster.keys(), {"port"})
        self.assert_settings([PROFILE, "-p", "7000"], {"port": "7000", "redis-cluster-port": "6379"})
        self.assert_settings([PROFILE, "--redis-cluster-port=0"], {"port": "6379", "redis-replica-port": "0"})
        self.assert_settings([PROFILE, "--sidecar", "--join=127.0.0.1", self.cluster[0]], {"port": "6379", "redis-cluster-port": "0"})

    def test_conflicts(self):
        for options, message in ((["-p", "6379"], "both 6379.*Without -p"), (["-p", "6380"], r"both 6380.*cluster port \+ 1"),
                                 (["--sentinel-port=26379"], "add -p"), (["--redis-replica-port=6379"], "both 6379"),
                                 (["-B", "ascii"], "add -p"), (["-l", "proto[ascii]:127.0.0.1"], "another port"),
                                 (["-l", "127.0.0.1,127.0.0.1:6380"], "-l and --redis-replica-port"),
                                 (["-p", "7000", "-l", "127.0.0.1:6379"], "-l and --redis-cluster-port"),
                                 (["--http=127.0.0.1:6379"], "--http and --redis-cluster-port"),
                                 (["--http=127.0.0.1:6380"], "--http and --redis-replica-port"),
                                 ([*self.cluster, "--peers=a=127.0.0.1", "--redis-replica-port=16379"], "peer port of node a"),
                                 ([*self.cluster, "--peers=a=127.0.0.1,b=127.0.0.1:6380"], r"node b and --redis-replica-port.*\+ 1")):
            self.assert_refused([PROFILE, *options], message)
        self.settings(PROFILE, *self.cluster, "--peers=a=127.0.0.1,b=127.0.0.2:6380")

    def test_a_port_is_not_taken_for_an_offset(self):
        for announce in "cache.example:6379", " [2001:db8::1]:6379", ":6380":
            self.assert_refused([PROFILE, "--announce=" + announce], "an offset, not a port")
        self.assert_refused(["-p", "7000", "--sentinel-port=26379", "--announce=cache.example:7000"], r"an offset, not a port.*:\+7000")
        for announce in "cache.example:+6379", "cache.example:10000", "2001:db8::6379":
            self.settings(PROFILE, "--announce=" + announce)

    def test_sentinels_need_a_port_for_redis_clients(self):
        for options in ["-p", "0"], ["-B", "ascii"], ["-B", "binary", "-l", "127.0.0.1"]:
            self.assert_refused(["--sentinel-port=26379", *options], "--sentinel-port sends clients to the client port")
        for options in ["-B", "auto"], ["-B", "ascii", "-l", "proto[resp]:127.0.0.1"]:
            self.settings("--sentinel-port=26379", *options)

    def test_the_cluster_port_is_the_port_of_the_node(self):
        ports, replicas = free_ports(3), free_ports(3)
        peers = ",".join(f"127.0.0.1:{port}/{peer}" for port, peer in zip(ports, free_ports(3)))
        nodes = [self.enterContext(Server(PROFILE, *SMALL, "-l", "127.0.0.1", f"--redis-cluster-port={port}", f"--redis-replica-port={replica}",
                                          f"--peers={peers}", self.cluster[0], listen=False, user="root"))
                 for port, replica in zip(ports, replicas)]
        for node, port, replica in zip(nodes, ports, replicas):
            node.wait_output("started release")
            self.assertEqual(sockets_of(node), sorted([f"127.0.0.1:{port}", f"127.0.0.1:{replica}"]))
        status, said = run("-s", f"127.0.0.1:{ports[0]}", "wait", program=testlib.ringctl_path())
        self.assertEqual(status, 0, said)
        self.assertNotIn("Settings differ", run("-s", f"127.0.0.1:{ports[0]}", "status", program=testlib.ringctl_path())[1])
        with Connection(ports[0]) as writer, Connection(ports[1]) as reader:
            for i in range(20):
                self.assertEqual(writer.ask(b"set k%d 0 0 1\r\nv\r\n" % i), b"STORED\r\n")
                self.assertEqual(reader.ask(b"mg k%d s\r\n" % i), b"HD s1\r\n")
        with Resp(ports[0]) as client:
            wait_for(lambda: isinstance(client.call("CLUSTER", "SLOTS"), list), "the map")
            self.assertEqual({entry[2][1] for entry in client.call("CLUSTER", "SLOTS")}, set(ports))
            self.assertEqual({str(client.call("GET", f"k{i}"))[:5] for i in range(20)}, {"b'v'", "MOVED"})

    def test_other_ports_of_l_are_client_ports(self):
        cluster, replica, other = free_ports(3)
        with start(PROFILE, f"--redis-cluster-port={cluster}", f"--redis-replica-port={replica}", "-l", f"127.0.0.1:{other},127.0.0.1"):
            self.assertEqual([mode_of(port) for port in (cluster, replica, other)], ["cluster", "cluster", "standalone"])

    def test_extra_ports_follow_the_address_of_the_client_port(self):
        client, cluster, replica, other = free_ports(4)
        with start(*testlib.tls_options(), "-p", str(client), f"--redis-cluster-port={cluster}", f"--redis-replica-port={replica}",
                   "-l", f"127.0.0.1:{other},127.0.0.2:{other},notls:127.0.0.1") as server:
            self.assertEqual([one for one in sockets_of(server) if one.startswith("127.0.0.2")], [f"127.0.0.2:{other}"])
            self.assertEqual(mode_of(cluster), "cluster")

    def test_a_replica_port_in_use_gets_advice(self):
        cluster, replica = free_ports(2)
        with socket.create_server(("127.0.0.1", replica)):
            status, said = run(PROFILE, *SMALL, "-u", "root", "-l", "127.0.0.1", f"--redis-cluster-port={cluster}", f"--redis-replica-port={replica}")
        self.assertEqual(status, 71, said)
        self.assertRegex(said, rf"port {replica} is that of --redis-replica-port.*cluster port \+ 1")


class RedisConf(Checked):
    def file(self, text):
        (self.directory / "redis.conf").write_text(f'dir {self.directory}\nsave ""\ncluster-enabled yes\n{text}\n')
        return f"--redis-conf={self.directory}/redis.conf"

    def test_translations(self):
        tls = "".join(f"{name} {self.secret.name}\n" for name in ("tls-cert-file", "tls-key-file", "tls-ca-cert-file"))
        names = "cluster-announce-ip 192.0.2.1\ncluster-announce-hostname a.example\n"
        peers = [*self.cluster, "--peers=a=127.0.0.1:6379/7379"]
        for text, options, expected in (
                ("", [], {"profile": "redis-cluster", "redis-cluster-port": "6379", "port": None, "announce": None}),
                ("port 7000", [], {"redis-cluster-port": "7000", "port": None}),
                ("port 7000", ["-p", "7100"], {"redis-cluster-port": "7000", "port": "7100"}),
                ("port 7000", ["--profile=redis"], {"redis-cluster-port": None, "port": "7000"}),
                ("port 7000", ["--sidecar", "--join=127.0.0.1", self.cluster[0]], {"redis-cluster-port": "0", "port": "7000"}),
                ("port 7000\ncluster-enabled no", [PROFILE], {"redis-cluster-port": "7000", "port": None}),
                ("port 0", [], {"redis-cluster-port": "0", "port": "0"}),
                (names, [], {"announce": "192.0.2.1"}),
                (names + "cluster-preferred-endpoint-type hostname", [], {"announce": "a.example"}),
                (names + "cluster-announce-client-ipv4 192.0.2.2\ncluster-announce-port 6379", [], {"announce": "192.0.2.2"}),
                ("cluster-announce-ip 2001:db8::1\ncluster-announce-port 6000", [], {"announce": "[2001:db8::1]:-379"}),
                ("cluster-announce-port 7379\ncluster-announce-tls-port 1", [], {"announce": ":+1000"}),
                ("port 7000\ncluster-announce-port 14000", [], {"announce": ":+7000"}),
                (names + "cluster-enabled no\nreplica-announce-ip 192.0.2.3", [], {"announce": None}),
                ("cluster-enabled no\nslave-announce-ip 192.0.2.3\nreplica-announce-port 6479", ["--sentinel-port=26379"],
                 {"announce": "192.0.2.3:+100"}),
                ("cluster-port 7379\ncluster-allow-reads-when-down no", peers, {"minority": "refuse"}),
                ("cluster-port 7379\ncluster-allow-reads-when-down no", [], {"minority": None})):
            self.assert_settings([self.file(text), *options], expected)
        self.assert_refused([self.file(tls + "tls-port 7000")], "redis.conf:7: tls-port: .*only one port")

    def test_tls(self):
        chain = testlib.certificate()
        text = f"tls-cert-file {chain}\ntls-key-file {chain}\ntls-ca-cert-file {chain}\nport 0\ntls-port 7000\n"
        self.assert_settings([self.file(text + "tls-cluster yes\ncluster-announce-port 1\ncluster-announce-tls-port 7002")],
                             {"redis-cluster-port": "7000", "peer-tls": "require", "announce": ":+2"})

    def test_errors_name_the_line(self):
        for line, message in (("cluster-port 7379", "a=10.0.0.1:6379/7379"), ("cluster-announce-ip 0.0.0.0", "clients can reach"),
                              ("cluster-preferred-endpoint-type unknown-endpoint", "cluster-announce-hostname"),
                              ("cluster-announce-port 65535", "65536")):
            self.assert_refused([self.file(line), *self.cluster, "--peers=a=127.0.0.1"], "redis.conf:4: .*" + message)

    def test_a_cluster_of_one_and_its_reload(self):
        port, replica, other = free_ports(3)
        text = "bind 127.0.0.1\ncluster-config-file nodes.conf\ncluster-node-timeout 5000\ncluster-announce-ip 192.0.2.1\nport "
        with start(self.file(f"{text}{port}"), f"--redis-replica-port={replica}") as server, Resp(port) as client:
            self.assertIn("have no effect: cluster-config-file, cluster-node-timeout\n", server.output())
            (first, last, primary, _), = client.call("CLUSTER", "SLOTS")
            self.assertEqual([first, last, *primary[:2]], [0, 16383, b"192.0.2.1", port])
            self.assertEqual(client.call("INCR", "n"), 1)
            self.file(f"{text}{other}")
            server.process.send_signal(signal.SIGHUP)
            server.wait_output("0 changed, 1 waiting")
            self.assertIn(f"redis-cluster-port needs a restart to change from {port} to {other}", server.output())


if __name__ == "__main__":
    unittest.main()
