"""t/ringctl/test_jobs.py: changes of the nodes as jobs: begun and left alone, followed, made larger, cancelled."""

import json
import os
import sys
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from forms import full_test  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

OPTIONS = ["-m", "64", "-t", "1", "--failover=auto", "--replicas=1"]
SLOWLY = ["--refill-rate=1"]  # megabytes a second: a job lasts for some seconds
ITEMS = 24000  # of a kilobyte


def ringctl(cluster, *arguments):
    done = run_ringctl("-t", "10000", *arguments, at=cluster.nodes[0].port, secret=cluster.secret, status=None, timeout=3 * testlib.PATIENCE)
    return done.returncode, done.stdout, done.stderr


def fill(cluster):
    with cluster.nodes[0].connect() as c:
        for first in range(0, ITEMS, 1000):
            c.send(b"".join(b"set item:%d 0 0 1000 noreply\r\n%s\r\n" % (n, b"v" * 1000) for n in range(first, first + 1000)))
        assert c.ask(b"wait 1 60000\r\n") == b"WAIT 1\r\n"


def missing(cluster):
    with cluster.nodes[0].connect() as c:
        return sum(100 - c.ask(b"get " + b" ".join(b"item:%d" % n for n in range(first, first + 100)) + b"\r\n", b"END\r\n").count(b"VALUE ")
                   for first in range(0, ITEMS, 100))


def votes(cluster):
    return int(cluster.nodes[0].stats("cluster").get("n0:voters", 0)) > 0


def job_of(cluster):
    status, out, err = ringctl(cluster, "--json", "jobs")
    assert status == 0, err
    return json.loads(out)


def new_node(cluster, name):
    """The place of one that runs, and is no member."""
    port, peer = testlib.free_ports(2)
    place = "%s=127.0.0.1:%d/%d" % (name, port, peer)
    peers = next(o for o in cluster.nodes[0].options if o.startswith("--peers="))
    node = testlib.Node(port, ["--node=" + name, peers + "," + place, "--secret=" + cluster.secret.name, *OPTIONS, *SLOWLY])
    cluster.nodes.append(node.wait_serving())
    return place


class Jobs(unittest.TestCase):
    def setUp(self):
        self.cluster = testlib.Cluster(3, OPTIONS + SLOWLY)
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.cluster.__enter__()
        testlib.wait_for(lambda: votes(self.cluster), "the first vote")

    def listed(self):
        """The nodes of the list with their marks."""
        nodes = self.cluster.nodes[0].stats("cluster")["topology"].split(" ")[-1].split(",")
        return sorted(node.split("=")[0] + ("~" if "~" in node else "") for node in nodes)

    def test_cancelled(self):
        self.assertEqual(ringctl(self.cluster, "jobs")[:2], (0, "no membership change is running, and this node has no earlier job on record\n"))
        self.assertEqual(ringctl(self.cluster, "cancel", "two")[0], 2)
        fill(self.cluster)
        places = [new_node(self.cluster, "n3"), new_node(self.cluster, "n4")]
        status, _, err = ringctl(self.cluster, "--no-wait", "nodes", "add", places[0])
        self.assertEqual(status, 0, err)
        self.assertIn("ringctl jobs", err)
        # The job waits for a node that is lost before it has its items.
        self.cluster.nodes.pop(3).kill()
        first = job_of(self.cluster)
        self.assertEqual(first["state"], "runs")
        self.assertIn("n3=", first["goal"])
        self.assertLess(first["percent"], 100)
        # Another change becomes a part of it.
        status, _, err = ringctl(self.cluster, "--no-wait", "nodes", "add", places[1])
        self.assertEqual(status, 0, err)
        self.cluster.nodes.pop(3).kill()
        second = job_of(self.cluster)
        self.assertEqual((second["job"], second["state"]), (first["job"], "runs"))
        self.assertTrue("n3=" in second["goal"] and "n4=" in second["goal"], second)
        self.assertIn("membership change in progress (job %d)" % first["job"], ringctl(self.cluster, "status")[1])
        self.assertEqual(ringctl(self.cluster, "cancel", str(first["job"] + 100))[0], 1)
        status, out, err = ringctl(self.cluster, "cancel")
        self.assertEqual((status, out), (0, "job %d was cancelled\n" % first["job"]), err)
        self.assertEqual(ringctl(self.cluster, "wait")[0], 0)
        self.assertEqual(self.listed(), ["n0", "n1", "n2"])
        self.assertEqual(missing(self.cluster), 0)
        self.assertEqual(ringctl(self.cluster, "jobs")[:2], (0, "job %d was cancelled\n" % first["job"]))
        self.assertEqual(ringctl(self.cluster, "cancel")[0], 1)

    @full_test
    def test_marks_of_a_list(self):
        """`nodes set` takes a list with a node that is to own nothing, and one by which it owns keys again."""
        peers = ringctl(self.cluster, "nodes", "list")[1].strip()
        status, _, err = ringctl(self.cluster, "nodes", "set", peers + "~")
        self.assertEqual(status, 0, err)
        testlib.wait_for(lambda: self.listed() == ["n0", "n1", "n2~"], "the mark")
        status, _, err = ringctl(self.cluster, "nodes", "set", peers)
        self.assertEqual(status, 0, err)
        testlib.wait_for(lambda: self.listed() == ["n0", "n1", "n2"], "a list without it")

    def test_rebalanced(self):
        """What failover has taken from a node stays away until somebody says so."""
        for command in ["wait"], ["failover", "n1"]:
            status, _, err = ringctl(self.cluster, *command)
            self.assertEqual(status, 0, err)
        testlib.wait_for(lambda: self.listed() == ["n0", "n1~", "n2"], "the mark")
        status, out, err = ringctl(self.cluster, "rebalance", "--dry-run")
        self.assertEqual((status, err), (0, "ringctl: n1 would fail back\n"))
        self.assertIn("nothing was changed", out)
        self.assertEqual(self.listed(), ["n0", "n1~", "n2"])
        status, out, err = ringctl(self.cluster, "rebalance")
        self.assertEqual(status, 0, err)
        self.assertIn("n1", out)
        self.assertEqual(self.listed(), ["n0", "n1", "n2"])


if __name__ == "__main__":
    unittest.main()
