"""t/ringctl/test_ringctl.py: ringctl and three real nodes: each command, what goes wrong, and another list of nodes while they serve."""

import json
import os
import re
import socket
import subprocess
import sys
import tempfile
import time
import unittest
import unittest.mock

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from forms import FULL, full_test  # noqa: E402

PROGRAM = testlib.ringctl_path()
OPTIONS = ["-m", "64", "-t", "2"]
# Plan and Change test the steps that ringctl takes itself if there are no voters to run a job.
MANUAL = [*OPTIONS, "--failover=off", "--peer-timeout=30000"]
FIRST_EPOCH = 2  # the bootstrap of the voters ends epoch 1
ADD_STEPS = 3  # a new node is listed, becomes a primary, and loses its stand-ins: an epoch each


def run(*arguments, data=None):
    done = subprocess.run([PROGRAM, *arguments], capture_output=True, input=data or b"", timeout=testlib.PATIENCE, check=False)
    return done.returncode, done.stdout.decode("latin-1"), done.stderr.decode("latin-1")


def ringctl(port, *arguments, data=None):
    """Patient, unless the arguments say otherwise: the machine may be busy."""
    patience = [] if "wait" in arguments else ["-t", "10000"]
    return run(*patience, *([] if port is None else ["-s", "127.0.0.1:%s" % port]), *arguments, data=data)


def list_of(cluster):
    """The nodes as --peers has them."""
    return next(o for o in cluster.nodes[0].options if o.startswith("--peers=")).split("=", 1)[1].split(",")


def epochs(cluster):
    return [int(node.stats("cluster")["epoch"]) for node in cluster.nodes]


class Usage(unittest.TestCase):
    """What needs no server."""

    def refused(self, words, *arguments):
        status, out, err = ringctl(None, *arguments)
        self.assertEqual((status, out), (2, ""))
        self.assertIn(words, err)
        self.assertTrue(err.endswith("\n"))

    def test_help_names_every_command_and_option(self):
        status, out, err = ringctl(None, "--help")
        self.assertEqual((status, err), (0, ""))
        for word in ("status", "wait", "nodes", "ring", "get", "set", "del", "--server", "--secret", "--json", "--timeout", "--wait",
                     "--force", "--check", "--user", "--dry-run", "nodes add", "nodes remove"):
            self.assertRegex(out, r"(?m)^  .*%s" % word)
        self.assertTrue(all(len(line) <= 120 for line in out.split("\n")))

    def test_version(self):
        status, out, _ = ringctl(None, "-V")
        self.assertEqual(status, 0)
        self.assertRegex(out, r"^ringctl \S+\n$")

    def test_abbreviated_options(self):
        """Scripts have them as they were unique in version 0.1.0: a new option must leave them so."""
        for shortest, name, value in (("ser", "server", "=127.0.0.1"), ("sec", "secret", "=/nowhere"), ("j", "json", ""), ("t", "timeout", "=5000"),
                                      ("w", "wait", "=5"), ("f", "force", ""), ("v", "version", ""), ("h", "help", "")):
            for length in range(len(shortest), len(name) + 1):
                status, out, err = run("--" + name[:length] + value, "--version")
                self.assertEqual((status, err), (0, ""), name[:length])
                self.assertRegex(out, "^ringctl |^usage: ringctl ")

    def test_wrong_usage(self):
        self.assertEqual(ringctl(None)[0], 2)
        self.refused("unknown command fly", "fly")
        self.refused("usage: ringctl get KEY", "get")
        self.refused("usage: ringctl get KEY", "get", "a", "b")
        self.refused("usage: ringctl status\n", "status", "a")
        self.refused("usage: ringctl nodes", "nodes", "unset", "a")
        self.refused("usage: ringctl nodes", "nodes", "set")
        self.refused("EXPTIME", "set", "k", "v", "soon")
        self.refused("EXPTIME", "set", "k", "v", "9999999999999")
        self.refused("EXPTIME", "set", "k", "v", "1" * 5000)
        self.refused("spaces", "get", "two words")
        self.refused("250", "get", "k" * 251)
        self.refused("--timeout", "--timeout", "never", "status")
        self.refused("--wait", "--wait=0", "status")
        self.refused("--help", "--fly")
        self.refused("requires --secret", "nodes", "set", "a=127.0.0.1:1")
        self.refused("cannot read the secret file /nowhere", "--secret=/nowhere", "nodes", "set", "a=127.0.0.1:1")

    def test_the_default_port_is_named(self):
        host = "127.66.%d.%d" % divmod(os.getpid() % 65536, 256)
        with socket.socket() as closed:
            try:
                closed.bind((host, 11211))  # so that no other program can answer there
            except OSError:
                self.skipTest("another program has port 11211 on all addresses")
            for command in (["status"], ["get", "k"], ["latency"], ["backup", "-"], ["wait", "--timeout=1"]):
                status, _, err = run("-s", host, *command)
                self.assertEqual(status, 3, err)
                self.assertIn("Connection refused on the default port, 11211", err)
            self.assertEqual(run("-s", host + ":11211", "status")[2], "ringctl: %s:11211: Connection refused\n" % host)

    def test_a_port_for_redis_only(self):
        with testlib.ringcached(["-t", "1", "-B", "resp"]) as server:
            for words in ["status"], ["get", "k"], ["set", "k", "v"]:
                status, _, err = ringctl(server.port, *words)
                self.assertEqual(status, 3, err)
                self.assertIn("speaks only the Redis protocol", err)

    def test_nobody_answers(self):
        status, out, err = ringctl(testlib.free_ports(1)[0], "status")
        self.assertEqual((status, out), (3, ""))
        self.assertIn("Connection refused", err)
        took = []
        for _ in range(20):
            with socket.create_server(("127.0.0.1", 0)) as silent:
                begin = time.monotonic()
                status, out, err = ringctl(silent.getsockname()[1], "-t", "200", "get", "k")
                took.append(time.monotonic() - begin)
            self.assertEqual((status, out), (3, ""), err)
            if took[-1] < 2:
                return
        self.fail("it never gave up in time: %s" % took)

    def test_garbage(self):
        """A server that is none ends it with a message, not with a crash."""
        for answer in (b"\0" * 100, b"VALUE\r\n", b"VALUE k 0 99999999999999999999\r\n", b"STAT topology nonsense\r\nEND\r\n"):
            for command in (("status",), ("get", "k"), ("ring", "k"), ("del", "k")):
                with socket.create_server(("127.0.0.1", 0)) as server:
                    port = server.getsockname()[1]
                    with subprocess.Popen([PROGRAM, "-t", "500", "-s", "127.0.0.1:%d" % port, *command],
                                          stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
                        c, _ = server.accept()
                        c.recv(1000)
                        c.sendall(answer)
                        c.close()
                        _, err = process.communicate(timeout=testlib.PATIENCE)
                        self.assertIn(process.returncode, (1, 3), (answer, command, err))

    def test_an_incomplete_value_is_read_from_the_next_server(self):
        with testlib.ringcached(["-m", "64"]) as node:
            self.assertEqual(ringctl(node.port, "set", "k", "whole")[0], 0)
            for answer in (b"VALUE k 0 5\r\nha", b"VALUE k 0 4\r\nhalf\r\n", b"ERROR Too many open connections\r\n"):
                with socket.create_server(("127.0.0.1", 0)) as server:
                    server.settimeout(testlib.PATIENCE)
                    servers = "127.0.0.1:%d,127.0.0.1:%d" % (server.getsockname()[1], node.port)
                    with subprocess.Popen([PROGRAM, "-t", "10000", "-s", servers, "get", "k"], stdout=subprocess.PIPE) as process:
                        with server.accept()[0] as c:
                            c.recv(1000)
                            c.sendall(answer)
                        out, _ = process.communicate(timeout=testlib.PATIENCE)
                        self.assertEqual((process.returncode, out), (0, b"whole\n"), answer)

    def test_what_server_may_say(self):
        """As people write it for other tools: a port, a host, brackets, several, a socket."""
        with tempfile.TemporaryDirectory() as directory, \
                testlib.ringcached(["-m", "64"]) as node, \
                testlib.Server("-s", os.path.join(directory, "socket"), "-m", "64", listen=False, user="root") as local:
            with node.connect() as c:
                self.assertEqual(c.set(b"k", b"here"), b"STORED\r\n")
            port, dead = node.port, testlib.free_ports(1)[0]
            for server in ("%d", ":%d", "127.0.0.1:%d", "localhost:%d", "[::ffff:127.0.0.1]:%d", "2130706433:%d", "127.0.0.1:%d/21211",
                           "127.0.0.1:" + str(dead) + ",127.0.0.1:%d"):
                status, out, err = ringctl(None, "-s", server % port, "get", "k")
                self.assertEqual((status, out), (0, "here\n"), (server, err))
            local.wait_ready()
            status, out, err = ringctl(None, "-s", os.path.join(directory, "socket"), "get", "k")
            self.assertEqual((status, out), (1, ""), err)
            self.assertIn("key not found", err)
            self.assertTrue(local.alive())

    def test_what_server_may_not_say(self):
        for server in ("", "0", "70000", "127.0.0.1:", "127.0.0.1:0", "127.0.0.1:65536", "host:port", "[::1", "[::1]x", "[host]:1", ":", ",",
                       "a:1,", "a:b:c"):
            self.refused("--server %s" % server.split(",")[-1], "-s", server, "get", "k")

    def test_single_node(self):
        """Of a node by itself: keys work, and what is about a cluster is refused."""
        with testlib.ringcached(["-m", "64"]) as node:
            self.assertEqual(ringctl(node.port, "set", "k", "v")[:2], (0, "STORED\n"))
            self.assertEqual(ringctl(node.port, "get", "k")[:2], (0, "v\n"))
            for command in (["nodes"], ["ring"], ["ring", "k"], ["wait"]):
                status, out, err = ringctl(node.port, *command)
                self.assertEqual((status, out), (1, ""), command)
                self.assertIn("cluster", err)


class Commands(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = testlib.Cluster(3, OPTIONS)
        cls.ports = [node.port for node in cls.cluster.nodes]

    @classmethod
    def tearDownClass(cls):
        cls.cluster.stop()

    def json(self, *arguments, status=0):
        got, out, err = ringctl(self.cluster.port, "--json", *arguments)
        self.assertEqual(got, status, err)
        return json.loads(out)

    def test_status(self):
        testlib.wait_for(lambda: all(node["lag_us"] < 1000000 for node in self.json("status")["nodes"]), "no lag")
        found = self.json("status")
        self.assertEqual((found["cluster_id"], found["ring"], found["replicas"]), ("ringcache", "native", 1))
        self.assertEqual([n["name"] for n in found["nodes"]], ["n0", "n1", "n2"])
        self.assertEqual([n["port"] for n in found["nodes"]], self.ports)
        self.assertEqual(sorted(n["state"] for n in found["nodes"]), ["linked", "linked", "self"])
        for node in found["nodes"]:
            self.assertEqual((node["epoch"], node["threads"], node["limit_maxbytes"]), (FIRST_EPOCH, 2, 64 << 20))
            self.assertEqual(node["forward_errors"], 0)
        status, out, _ = ringctl(self.cluster.port, "status")
        self.assertEqual(status, 0)
        for name in ("n0", "n1", "n2"):
            self.assertRegex(out, r"(?m)^%s +up " % name)

    def test_every_figure_is_documented(self):
        text = ""
        for page in ("protocol.md", "dev/memcached.md", "dev/statistics-and-json.md"):
            path = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "doc", page)
            with open(path, encoding="utf-8") as f:
                text += f.read()
        for name in self.cluster.nodes[0].stats("cluster"):
            self.assertIn("`%s`" % name.split(":")[-1], text.replace("`<node>:", "`"))

    def test_what_is_forwarded_is_counted(self):
        before = [{n["name"]: n for n in self.json("status")["nodes"]}[name] for name in ("n0", "n1", "n2")]
        for i in range(10):
            self.assertEqual(ringctl(self.ports[0], "set", "counted:%d" % i, "x")[0], 0)
        after = [{n["name"]: n for n in self.json("status")["nodes"]}[name] for name in ("n0", "n1", "n2")]
        out, into = (sum(a[name] - b[name] for a, b in zip(after, before)) for name in ("forwarded_out", "forwarded_in"))
        self.assertEqual(out, into)
        self.assertEqual(out, after[0]["forwarded_out"] - before[0]["forwarded_out"])
        self.assertGreater(out, 0)
        stats = self.cluster.nodes[0].stats()
        self.assertEqual(int(stats["forwarded_out"]), after[0]["forwarded_out"])

    def test_nodes(self):
        found = self.json("nodes")
        self.assertEqual(found["epoch"], FIRST_EPOCH)
        self.assertEqual(["%s=%s:%d/%d" % (n["name"], n["host"], n["port"], n["peer_port"]) for n in found["nodes"]],
                         list_of(self.cluster))
        self.assertEqual(ringctl(self.cluster.port, "nodes")[1].count("127.0.0.1"), 3)
        self.assertEqual(ringctl(self.cluster.port, "nodes", "list")[:2], (0, ",".join(list_of(self.cluster)) + "\n"))
        self.assertEqual(self.json("nodes", "list"), {"peers": ",".join(list_of(self.cluster))})
        self.assertEqual(ringctl(self.cluster.port, "nodes", "list", "n0")[0], 2)

    def test_ring(self):
        found = self.json("ring")
        self.assertAlmostEqual(sum(n["share"] for n in found["nodes"]), 1, places=6)
        self.assertEqual(ringctl(self.cluster.port, "ring")[1].count("%"), 3)

    def test_ring_of_a_key(self):
        """The owner is where the item is, and the copy is the other node that ring names."""
        for i in range(20):
            key = "ring:%d" % i
            before = [node.stats()["cmd_set"] for node in self.cluster.nodes]
            self.assertEqual(ringctl(self.cluster.port, "set", key, "x")[0], 0)
            after = [node.stats()["cmd_set"] for node in self.cluster.nodes]
            stored = ["n%d" % n for n in range(3) if before[n] != after[n]]
            found = self.json("ring", key)
            self.assertEqual(found["owner"], stored[0])
            self.assertEqual(len(found["copies"]), 1)
            self.assertNotEqual(found["copies"], stored)
            self.assertIn(stored[0], ringctl(self.cluster.port, "ring", key)[1])

    def test_keys(self):
        self.assertEqual(ringctl(self.ports[0], "set", "k", "a value")[:2], (0, "STORED\n"))
        self.assertEqual(ringctl(self.ports[1], "get", "k")[:2], (0, "a value\n"))
        self.assertEqual(self.json("get", "k"), {"key": "k", "found": True, "bytes": 7, "value": "a value"})
        self.assertEqual(ringctl(self.ports[2], "del", "k")[:2], (0, "DELETED\n"))
        self.assertEqual(ringctl(self.ports[0], "del", "k")[:2], (1, "NOT_FOUND\n"))
        self.assertEqual(ringctl(self.ports[0], "get", "k")[:2], (1, ""))
        self.assertEqual(self.json("get", "k", status=1), {"key": "k", "found": False})
        self.assertEqual(self.json("set", "k", "v"), {"key": "k", "answer": "STORED"})
        self.assertEqual(self.json("del", "k"), {"key": "k", "answer": "DELETED"})

    def test_values_from_standard_input(self):
        value = bytes(range(256)) * 1000
        self.assertEqual(ringctl(self.ports[0], "set", "bytes", "-", data=value)[:2], (0, "STORED\n"))
        status, out, _ = ringctl(self.ports[1], "get", "bytes")
        self.assertEqual((status, out.encode("latin-1")), (0, value + b"\n"))
        status, out, err = ringctl(self.ports[1], "--json", "get", "bytes")
        self.assertEqual((status, json.loads(out)["status"]), (1, 1))
        self.assertIn("JSON", err)
        status, out, err = ringctl(self.ports[0], "set", "large", "-", data=b"x" * (2 << 20))
        self.assertEqual((status, out), (1, ""))
        self.assertIn("object too large for cache", err)

    def test_keys_that_are_no_text(self):
        key = b"k\xff\xfe"
        self.assertEqual(ringctl(self.ports[0], "set", key, "v")[:2], (0, "STORED\n"))
        self.assertEqual(ringctl(self.ports[1], "get", key)[:2], (0, "v\n"))
        self.assertEqual(self.json("get", key)["key"], "k\\xff\\xfe")
        self.assertEqual(self.json("ring", key)["key"], "k\\xff\\xfe")
        self.assertEqual(ringctl(self.ports[2], "del", key)[:2], (0, "DELETED\n"))

    def test_expiry(self):
        self.assertEqual(ringctl(self.ports[0], "set", "gone", "v", "--", "-1")[:2], (0, "STORED\n"))
        self.assertEqual(ringctl(self.ports[1], "get", "gone")[0], 1)

    def test_lists_that_are_none(self):
        for given, words in (("a", "expected [name=]host:port"), ("a=127.0.0.1:1,a=127.0.0.1:2", "the same name"), ("", "no node"),
                             ("a=127.0.0.1:70000", "port")):
            status, out, err = ringctl(self.ports[0], "-S", self.cluster.secret.name, "nodes", "set", given)
            self.assertEqual((status, out), (2, ""))
            self.assertIn(words, err)
        self.assertEqual(epochs(self.cluster), [FIRST_EPOCH] * 3)

    def test_another_name(self):
        """A node knows itself by its name."""
        renamed = [list_of(self.cluster)[0].replace("n0=", "first=")] + list_of(self.cluster)[1:]
        status, out, err = ringctl(self.ports[1], "-S", self.cluster.secret.name, "nodes", "set", ",".join(renamed))
        self.assertEqual((status, out), (2, ""), err)
        self.assertIn("is named n0 and cannot be renamed to first while it is running", err)
        self.assertEqual(epochs(self.cluster), [FIRST_EPOCH] * 3)

    def test_another_secret(self):
        with tempfile.NamedTemporaryFile() as secret:
            secret.write(b"no secret of this cluster")
            secret.flush()
            status, out, err = ringctl(
                self.ports[0], "-S", secret.name, "nodes", "set", ",".join(list_of(self.cluster)))
            self.assertEqual(status, 1)
            self.assertIn("epoch %d\n" % FIRST_EPOCH, out)  # the list that there is
            self.assertEqual(err.count("has a different secret"), 3, err)
            secret.truncate(5)
            status, _, err = ringctl(self.ports[0], "-S", secret.name, "nodes", "set", "a=127.0.0.1:1")
            self.assertEqual(status, 2)
            self.assertIn("too short", err)
        self.assertEqual(epochs(self.cluster), [FIRST_EPOCH] * 3)


class Health(unittest.TestCase):
    """Who is down, who catches up, and statuses that scripts can use."""

    @full_test
    def test_all_is_well(self):
        with testlib.Cluster(3, OPTIONS) as cluster:
            status, out, err = ringctl(cluster.port, "wait")
            self.assertEqual((status, out), (0, "all 3 nodes are up and have caught up\n"), err)
            testlib.wait_for(lambda: ringctl(cluster.port, "status", "--check")[0] == 0, "all to be well")

    def test_a_node_is_down(self):
        with testlib.Cluster(3, OPTIONS) as cluster:
            self.assertEqual(ringctl(cluster.port, "wait")[0], 0)
            before = int(time.time())
            cluster.nodes[1].kill()
            testlib.wait_for(lambda: re.search(r"(?m)^n1 +down", ringctl(cluster.nodes[0].port, "status")[1]), "its loss")
            status, out, err = ringctl(cluster.nodes[0].port, "status", "--check")
            self.assertEqual(status, 4, err)
            self.assertRegex(out, r"(?m)^\w+_down \(\w+\): n1 is down.*\n  n1: Connection refused since \d{4}-\d\d-\d\d \d\d:\d\d:\d\d \(\d+ s\)$")
            troubles = []

            def has_settled():
                """During the failover, the other nodes can have transient troubles too."""
                status, out, err = ringctl(cluster.nodes[0].port, "--json", "status")
                self.assertEqual(status, 0, err)
                troubles[:] = json.loads(out)["troubles"]
                return len(troubles) <= 1
            testlib.wait_for(has_settled, lambda: "one trouble instead of %r" % troubles)
            trouble, = troubles
            self.assertEqual((trouble["node"], trouble["status"]), ("n1", 4))
            self.assertTrue(before - 2 <= trouble["since"] <= time.time() + 2, trouble)
            status, out, err = run("-s", str(cluster.nodes[0].port), "wait", "--timeout=1")
            self.assertEqual((status, out), (4, ""))
            self.assertIn("timed out after 1 s: n1 is down", err)
            self.assertEqual(run("-s", str(cluster.nodes[1].port), "wait", "--timeout=1s")[0], 3)
            cluster.nodes[1].start()
            self.assertEqual(ringctl(cluster.port, "wait")[0], 0)

    @full_test
    def test_lists_differ(self):
        """Two nodes with another list of the same epoch refuse each other."""
        with testlib.Cluster(2, OPTIONS) as cluster:
            last = cluster.nodes[1]
            last.kill()
            last.options = [o + ",n2=127.0.0.1:1" if o.startswith("--peers=") else o for o in last.options]
            last.start()
            status, out, err = ringctl(cluster.nodes[0].port, "status", "--check")
            self.assertEqual(status, 5, (out, err))
            self.assertIn("n1 has a different topology with the same epoch 1", out)

    @full_test
    def test_one_node_after_the_other(self):
        """No item is lost when each node is started anew with an empty store, and the next one only after ringctl wait."""
        count = 50000
        with testlib.Cluster(3, OPTIONS) as cluster:
            with cluster.nodes[0].connect() as c:
                for first in range(0, count, 1000):
                    c.send(b"".join(b"set item:%d 0 0 5 noreply\r\nvalue\r\n" % i for i in range(first, first + 1000)))
                self.assertEqual(c.ask(b"wait 1 60000\r\n"), b"WAIT 1\r\n")
            for node in cluster.nodes:
                node.stop()
                node.start()
                status, _, err = ringctl(node.port, "wait")
                self.assertEqual(status, 0, err)
            found = 0
            with cluster.nodes[0].connect() as c:
                for first in range(0, count, 100):
                    answer = c.ask(b"get " + b" ".join(b"item:%d" % i for i in range(first, first + 100)) + b"\r\n", b"END\r\n")
                    found += answer.count(b"VALUE ")
            self.assertEqual(found, count)


class Plan(unittest.TestCase):
    """A change of the list says what it does, and does not lose items unasked."""

    ITEMS = 3000

    def fill(self, cluster, copies=1):
        with cluster.nodes[0].connect() as c:
            c.send(b"".join(b"set item:%d 0 0 5 noreply\r\nvalue\r\n" % i for i in range(self.ITEMS)))
            self.assertEqual(c.ask(b"wait %d 60000\r\n" % copies), b"WAIT %d\r\n" % copies)

    def found(self, node):
        with node.connect() as c:
            answers = [c.ask(b"get " + b" ".join(b"item:%d" % i for i in range(first, first + 100)) + b"\r\n", b"END\r\n")
                       for first in range(0, self.ITEMS, 100)]
        return sum(answer.count(b"VALUE ") for answer in answers)

    def nodes(self, cluster, *words, node=0):
        return ringctl(cluster.nodes[node].port, "-S", cluster.secret.name, "nodes", *words)

    def refused(self, cluster, status, text, *words):
        before = epochs(cluster)
        got, out, err = self.nodes(cluster, *words)
        self.assertEqual((got, out), (status, ""), err)
        self.assertIn(text, err)
        self.assertEqual(epochs(cluster), before)
        return err

    @full_test
    def test_nodes_go_and_come(self):
        with testlib.Cluster(4, MANUAL) as cluster:
            self.fill(cluster)
            last = list_of(cluster)[3]
            status, _, err = self.nodes(cluster, "remove", "n3")
            self.assertEqual(status, 0, err)
            self.assertRegex(err, r"[1-9]\d*\.\d% of the keys will be copied to a node that does not have them; no items will be lost\n")
            self.assertIn("ringctl wait", err)
            self.assertEqual(ringctl(cluster.nodes[0].port, "wait")[:2], (0, "all 3 nodes are up and have caught up\n"))
            self.assertEqual(self.found(cluster.nodes[1]), self.ITEMS)
            status, _, err = self.nodes(cluster, "add", last)
            self.assertEqual(status, 0, err)
            self.assertEqual(ringctl(cluster.nodes[0].port, "wait")[:2], (0, "all 4 nodes are up and have caught up\n"))
            self.assertEqual(self.found(cluster.nodes[3]), self.ITEMS)
            status, _, err = self.nodes(cluster, "add", last)
            self.assertEqual(status, 0, err)
            self.assertEqual(epochs(cluster), [2 + ADD_STEPS] * 4)

    def test_what_would_lose_items(self):
        with testlib.Cluster(4, MANUAL) as cluster:
            self.fill(cluster)
            self.assertEqual(ringctl(cluster.port, "wait")[0], 0)
            status, out, err = self.nodes(cluster, "remove", "n2,n3", "--dry-run")
            self.assertEqual(status, 0, err)
            self.assertIn("nothing was changed", out)
            status, out, err = self.nodes(cluster, "remove", "n3", "--dry-run", "--json")
            self.assertEqual((status, json.loads(out)["lost"], len(json.loads(out)["nodes"])), (0, 0, 3), err)
            self.assertEqual(epochs(cluster), [1] * 4)
            self.assertEqual(self.found(cluster.nodes[0]), self.ITEMS)
            cluster.nodes[3].kill()
            testlib.wait_for(lambda: ringctl(cluster.nodes[0].port, "status", "--check")[0] == 4, "its loss")
            for words in (["remove", "n2", "n3"], ["set", ",".join(list_of(cluster)[:2])]):
                status, out, err = self.nodes(cluster, *words)
                self.assertEqual((status, out), (1, ""), err)
                self.assertRegex(err, r"(?s)n3 is not responding.*would be lost \(about .*nothing was changed")
            status, out, err = self.nodes(cluster, "remove", "n2,n3", "--dry-run")
            self.assertEqual(status, 1, err)
            self.assertIn("nothing was changed", out)
            status, out, err = self.nodes(cluster, "remove", "n2")
            self.assertEqual((status, out), (1, ""), err)
            self.assertIn("would be lost", err)
            status, _, err = self.nodes(cluster, "remove", "n3")
            self.assertEqual(status, 0, err)
            self.assertEqual(ringctl(cluster.nodes[0].port, "wait")[0], 0)
            self.assertEqual(self.found(cluster.nodes[0]), self.ITEMS)
            status, _, err = self.nodes(cluster, "remove", "n1", "n2", "--force")
            self.assertEqual(status, 0, err)
            cluster.nodes[3].start()

    @full_test
    def test_two_nodes_at_a_time(self):
        """Some keys get both of the new nodes as their holders. Each change waits for the one before."""
        with testlib.Cluster(4, MANUAL) as cluster:
            self.fill(cluster)
            every = list_of(cluster)
            for name in ("n3", "n2"):
                status, _, err = self.nodes(cluster, "remove", name)
                self.assertEqual(status, 0, err)
            status, _, err = self.nodes(cluster, "add", *every[2:])
            self.assertEqual(status, 0, err)
            self.assertEqual(self.found(cluster.nodes[3]), self.ITEMS)

    @full_test
    def test_a_node_comes_back_at_another_address(self):
        """It has its name, and by that its keys; the items come from the copies."""
        with testlib.Cluster(3, MANUAL) as cluster:
            self.fill(cluster)
            self.assertEqual(ringctl(cluster.port, "wait")[0], 0)
            last = cluster.nodes[2]
            last.kill()
            port, peer = testlib.free_ports(2)
            every = ",".join(list_of(cluster)[:2] + ["n2=127.0.0.1:%d/%d" % (port, peer)])
            last.fixed = port
            last.options = ["--peers=" + every if o.startswith("--peers=") else str(port) if o == str(last.port) else o for o in last.options]
            last.start()
            status, _, err = self.nodes(cluster, "set", every)
            self.assertEqual(status, 0, err)
            self.assertRegex(err, r"[1-9]\d*\.\d% of the keys will be copied to a node that does not have them; no items will be lost")
            self.assertEqual(ringctl(port, "wait")[0], 0)
            self.assertEqual(self.found(last), self.ITEMS)

    @full_test
    def test_without_copies_no_change_loses(self):
        with testlib.Cluster(3, MANUAL + ["--replicas=0"]) as cluster:
            self.assertEqual(self.nodes(cluster, "remove", "n2")[0], 0)  # there is nothing to lose
            self.fill(cluster, copies=0)
            status, _, err = self.nodes(cluster, "add", list_of(cluster)[2])
            self.assertEqual(status, 0, err)
            self.assertIn("no items will be lost", err)
            self.assertEqual(self.found(cluster.nodes[2]), self.ITEMS)

    @full_test
    def test_new_nodes_that_cannot_take_part(self):
        with testlib.Cluster(2, MANUAL) as cluster, testlib.Cluster(2, MANUAL) as others, testlib.ringcached(["-m", "64"]) as alone:
            dead, peer = testlib.free_ports(2)
            second = list_of(cluster)[1].split(":")[1].split("/")
            for given, text in (("n2=127.0.0.1:%d/%d" % (dead, peer), "port %d (peer port): Connection refused" % peer),
                                ("n2=127.0.0.1:%d/%d" % (alone.port, peer), "port %d (peer port): Connection refused" % peer),
                                ("n2=127.0.0.1:%d/%d" % (alone.port, alone.port), "does not speak the Ringcache peer protocol"),
                                ("n2=" + list_of(others)[1].split("=")[1], "has a different secret")):
                err = self.refused(cluster, 1, "nothing was changed: cannot add node n2", "add", given)
                self.assertIn(text, err)
            self.refused(cluster, 2, "is named n1 and cannot be renamed to n2", "add", "n2=127.0.0.1:%s/%s" % tuple(second))
            self.refused(cluster, 2, "node n1 already exists", "add", "n1=127.0.0.1:%d/%d" % (dead, peer))
            self.refused(cluster, 2, "unknown node n7", "remove", "n7")
            self.refused(cluster, 2, "cannot remove the last node", "remove", "n0", "127.0.0.1:%s" % second[0])


class Passwords(unittest.TestCase):
    """Nodes that ask their clients for a password are asked with the secret, or with a user."""

    def setUp(self):
        self.users = tempfile.NamedTemporaryFile(mode="w", suffix=".users")
        self.addCleanup(self.users.close)
        self.users.write("joe:pass word\n")
        self.users.flush()
        os.chmod(self.users.name, 0o644)

    def all_commands(self, cluster, *proof):
        """Each command, as without passwords."""
        port, second = cluster.places[:2]
        # Nodes compare once more when the last one has come.
        _, out, _ = testlib.wait_for(lambda: (lambda done: done if done[0] == 0 else None)(ringctl(port, "status", "--check", *proof)),
                                     "a cluster without troubles")
        self.assertRegex(out, r"(?m)^n0 +up +primary +\d+ +\d+(.*\n)+n1 +up +primary +\d+ +\d+(.*\n)+n2 +up +primary +\d+ +\d+")
        self.assertEqual(ringctl(port, "nodes", *proof)[1].count("127.0.0.1"), 3)
        self.assertEqual(ringctl(port, "ring", *proof)[1].count("%"), 3)
        for i in range(10):
            self.assertEqual(ringctl(port, "set", "k%d" % i, "a value", *proof)[:2], (0, "STORED\n"))
            self.assertEqual(ringctl(second, "get", "k%d" % i, *proof)[:2], (0, "a value\n"))
        self.assertEqual(ringctl(port, "set", "long", "-", *proof, data=b"x" * 900000)[:2], (0, "STORED\n"))
        self.assertEqual(ringctl(port, "get", "long", *proof)[:2], (0, "x" * 900000 + "\n"))
        self.assertEqual(ringctl(port, "del", "k0", *proof)[:2], (0, "DELETED\n"))
        self.assertEqual(ringctl(port, "get", "k0", *proof)[0], 1)
        slow = json.loads(ringctl(port, "--json", "slow", "1000", *proof)[1])
        self.assertEqual(({e["node"] for e in slow["requests"]}, slow["not_asked"]), ({"n0", "n1", "n2"}, []))

    def change(self, cluster):
        every = list_of(cluster)
        secret = ("-S", cluster.secret.name)
        status, out, err = ringctl(cluster.places[0], *secret, "nodes", "remove", "n2")
        self.assertEqual(status, 0, (out, err))
        status, out, err = ringctl(cluster.places[0], *secret, "nodes", "add", every[2])
        self.assertEqual(status, 0, (out, err))
        self.assertEqual(ringctl(cluster.places[0], *secret, "wait")[0], 0)

    def start(self, *options):
        """Like testlib.Cluster, which speaks to the nodes without a password."""
        secret, ports = testlib.Secret(), testlib.free_ports(6)
        peers = ",".join("n%d=127.0.0.1:%d/%d" % (i, ports[2 * i], ports[2 * i + 1]) for i in range(3))
        nodes = [testlib.Node(ports[2 * i], ["--node=n%d" % i, "--peers=" + peers, "--secret=" + secret.name, "--slow-threshold=1", *OPTIONS, *options])
                 for i in range(3)]
        cluster = testlib.Cluster.of(nodes)
        cluster.secret = secret
        cluster.places = ["%d/%d" % (ports[2 * i], ports[2 * i + 1]) for i in range(3)]
        self.addCleanup(cluster.kill)
        status, _, err = ringctl(cluster.places[0], "-S", secret.name, "wait")
        self.assertEqual(status, 0, err)
        return cluster

    def test_of_the_text_protocol(self):
        cluster = self.start("-Y", self.users.name)
        for command in (["status"], ["nodes"], ["wait"], ["get", "k"], ["set", "k", "v"], ["set", "k", "joe pass word"]):
            status, out, err = ringctl(cluster.places[0], *command)
            self.assertEqual((status, out), (1, ""), err)
            self.assertIn("authentication required; use --user=FILE", err)
            self.assertIn("--secret=FILE", err)
        status, _, err = ringctl(cluster.nodes[0].port, "-S", cluster.secret.name, "status")
        self.assertEqual(status, 3)
        self.assertIn("HOST:PORT/PEER-PORT", err)
        self.all_commands(cluster, "--secret=" + cluster.secret.name)
        self.all_commands(cluster, "--user=" + self.users.name)
        if FULL:
            self.change(cluster)
        with tempfile.NamedTemporaryFile(mode="w") as wrong:
            wrong.write("joe:another\n")
            wrong.flush()
            status, out, err = ringctl(cluster.places[0], "--user", wrong.name, "status")
            self.assertEqual((status, out), (1, ""), err)
            self.assertIn("authentication failed; check the user and password in the --user file", err)
            wrong.truncate(2)
            status, _, err = ringctl(cluster.places[0], "--user", wrong.name, "status")
            self.assertEqual(status, 2)
            self.assertIn("NAME:PASSWORD", err)

    @full_test
    def test_of_the_binary_protocol(self):
        with unittest.mock.patch.dict(os.environ, {"MEMCACHED_SASL_PWDB": self.users.name}):
            cluster = self.start("-S", "--cluster-id=another")
            status, out, err = ringctl(cluster.places[0], "status")
            self.assertEqual((status, out), (3, ""), err)
            self.assertIn("--secret=FILE", err)
            self.all_commands(cluster, "--secret=" + cluster.secret.name)
            self.change(cluster)

    def test_a_user_where_none_is_asked_for(self):
        """The password is told to no server that has not asked for one."""
        with testlib.ringcached(["-m", "64"]) as node:
            self.assertEqual(ringctl(node.port, "--user", self.users.name, "set", "k", "v")[:2], (0, "STORED\n"))
            self.assertEqual(node.stats()["total_items"], "1")


class Change(unittest.TestCase):
    """Nodes go and come while clients are served; all that matters is told to all."""

    def set_nodes(self, cluster, nodes, epoch, *options):
        status, out, err = ringctl(
            cluster.nodes[0].port, "--json", "-S", cluster.secret.name, *options, "nodes", "set", ",".join(nodes))
        self.assertEqual(status, 0, err)
        self.assertEqual(json.loads(out)["epoch"], epoch)

    def answers_everywhere(self, cluster, nodes, name):
        """Every key that is set at any node is read at each."""
        for i in range(60):
            key, value = b"%s:%d" % (name, i), b"<%s %d>" % (name, i)
            with nodes[i % len(nodes)].connect() as c:
                self.assertEqual(c.set(key, value), b"STORED\r\n")
            for node in nodes:
                with node.connect() as c:
                    self.assertEqual(c.get(key), value, (key, node.port))
        self.assertTrue(cluster.alive())

    @full_test
    def test_a_node_goes_and_comes(self):
        with testlib.Cluster(3, MANUAL) as cluster:
            every = list_of(cluster)
            self.answers_everywhere(cluster, cluster.nodes, b"three")
            self.set_nodes(cluster, every[:2], 2)
            self.answers_everywhere(cluster, cluster.nodes[:2], b"two")
            self.assertEqual(epochs(cluster)[:2], [2, 2])
            self.assertNotIn("n2:state", cluster.nodes[0].stats("cluster"))
            self.set_nodes(cluster, every, 2 + ADD_STEPS)
            self.answers_everywhere(cluster, cluster.nodes, b"again")
            self.assertEqual(epochs(cluster), [2 + ADD_STEPS] * 3)

    @full_test
    def test_a_fourth_node(self):
        with testlib.Cluster(4, MANUAL) as cluster:
            every = list_of(cluster)
            self.set_nodes(cluster, every[:3], 2)
            self.set_nodes(cluster, [every[3]] + every[:3], 2 + ADD_STEPS)
            testlib.wait_for(lambda: epochs(cluster) == [2 + ADD_STEPS] * 4, "one epoch on all nodes")
            self.answers_everywhere(cluster, cluster.nodes, b"four")

    @full_test
    def test_a_node_that_was_away_learns_it(self):
        """It starts again with the old list, as its command line has it, and takes the newer one from whom it meets."""
        with testlib.Cluster(3, MANUAL) as cluster:
            every = list_of(cluster)
            cluster.nodes[2].kill()
            status, out, err = ringctl(
                cluster.nodes[1].port, "-S", cluster.secret.name, "-t", "5000", "nodes", "set", ",".join(every[::-1]))
            self.assertEqual(status, 1, err)
            self.assertIn("could not send the topology to n2: Connection refused", err)
            self.assertIn("n2 has not applied this topology yet", err)
            self.assertEqual([n.stats("cluster")["epoch"] for n in cluster.nodes[:2]], ["2", "2"])
            cluster.nodes[2].start()
            testlib.wait_for(lambda: epochs(cluster) == [2, 2, 2], "the epoch of the node that was away")
            self.answers_everywhere(cluster, cluster.nodes, b"back")

    @full_test
    def test_comparisons_are_waited_for(self):
        """A node that answers clients and that no other node can reach: what it may have nobody has compared."""
        with testlib.Cluster(3, MANUAL) as cluster:
            every, last = list_of(cluster), cluster.nodes[2]
            with cluster.nodes[0].connect() as c:
                self.assertEqual(c.set(b"k", b"v"), b"STORED\r\n")
            testlib.wait_for(lambda: [node.stats("replication")["n2:compared"] for node in cluster.nodes[:2]] == ["1", "1"], "comparisons")
            last.kill()
            good, ports = last.options, testlib.free_ports(3)
            lost = ",".join("%s/%d" % (node.split("/")[0], port) for node, port in zip(every, ports))
            last.options = ["--peers=" + lost if o.startswith("--peers=") else o for o in good]
            last.start()
            last.wait_serving()
            arguments = ("-S", cluster.secret.name, "nodes", "set", ",".join(every[:2]))
            status, out, err = ringctl(cluster.nodes[0].port, "--wait=1", *arguments)
            self.assertEqual((status, out), (1, ""), err)
            self.assertIn("waiting for n2 to resync with n0 (up to 1 s)", err)
            self.assertIn("nothing was changed", err)
            self.assertEqual(epochs(cluster), [1, 1, 1])
            status, _, err = ringctl(cluster.nodes[0].port, "--force", *arguments)
            self.assertNotIn("waiting", err)
            self.assertEqual(epochs(cluster), [2, 2, 1])

    @full_test
    def test_through_a_node_with_an_old_list(self):
        """It does not know how far the others are; they are asked."""
        with testlib.Cluster(3, MANUAL) as cluster:
            every, last = list_of(cluster), cluster.nodes[2]
            last.kill()
            for epoch in (2, 3):
                self.set_nodes(cluster, every[:2], epoch)
            ports = testlib.free_ports(3)
            lost = ",".join("%s/%d" % (node.split("/")[0], port) for node, port in zip(every, ports))
            last.options = ["--peers=" + lost if o.startswith("--peers=") else o for o in last.options]
            last.start()
            last.wait_serving()
            status, out, err = ringctl(last.port, "--json", "-S", cluster.secret.name, "nodes", "set", ",".join(every[:2][::-1]))
            self.assertEqual((status, json.loads(out)["epoch"]), (0, 4), err)
            self.assertIn("ringctl: continuing with the latest topology, epoch 3; n2 was still at epoch 1", err)
            self.assertEqual(epochs(cluster)[:2], [4, 4])

    def test_a_lost_node_is_taken_out(self):
        """Whoever owns its keys then had their copies; when it comes back unasked it holds nothing, and has the others answer."""
        with testlib.Cluster(3, MANUAL) as cluster:
            every = list_of(cluster)
            with cluster.nodes[0].connect() as c:
                for i in range(200):
                    self.assertEqual(c.set(b"kept:%d" % i, b"%d" % i), b"STORED\r\n")
                self.assertEqual(c.ask(b"wait 1 60000\r\n"), b"WAIT 1\r\n")
            cluster.nodes[2].kill()
            status, _, err = ringctl(
                cluster.nodes[0].port, "-S", cluster.secret.name, "nodes", "set", ",".join(every[:2]))
            self.assertEqual(status, 0, err)
            for node in cluster.nodes[:2]:
                with node.connect() as c:
                    for i in range(200):
                        self.assertEqual(c.get(b"kept:%d" % i), b"%d" % i)
            cluster.nodes[2].start()
            cluster.nodes[2].wait_output("this node is not in topology epoch 2")
            cluster.wait()
            with cluster.nodes[2].connect() as c:
                for i in range(200):
                    self.assertEqual(c.get(b"kept:%d" % i), b"%d" % i)
            self.answers_everywhere(cluster, cluster.nodes, b"out")
            self.assertEqual(cluster.nodes[2].stats()["curr_items"], "0")
            self.set_nodes(cluster, every, 2 + ADD_STEPS)
            cluster.wait()
            self.answers_everywhere(cluster, cluster.nodes, b"back")

    @full_test
    def test_many_changes_under_load(self):
        """Each change of the list comes while a client works: it gets right answers or errors, never another value."""
        with testlib.Cluster(3, MANUAL) as cluster:
            every = list_of(cluster)
            for epoch in range(2, 10):
                self.set_nodes(cluster, every if epoch % 2 else every[:2], epoch, "--force")  # no steps: links to n2 are still being made
                for i in range(40):
                    key, value = b"load:%d:%d" % (epoch, i), b"%d" % i
                    with cluster.nodes[i % 2].connect() as c:
                        self.assertEqual(c.set(key, value), b"STORED\r\n")
                    with cluster.nodes[(i + 1) % 2].connect() as c:
                        self.assertEqual(c.get(key), value)


if __name__ == "__main__":
    unittest.main()
