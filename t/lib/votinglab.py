"""t/lib/votinglab.py: a cluster with the product's defaults in a network that can be partitioned (netlab.py).

    with votinglab.cluster() as nodes:
        nodes.lab.partition([1], [2])
        with nodes.connect(1) as client:      # beside node 1: no fault comes between them
            ...
"""

import contextlib

import testcluster
import testlib

PORT = 11211
PEER_PORT = 11212
OPTIONS = ["-m", "64", "-t", "2", "-v"]


class Nodes:
    """Requests to the SERVERS of a testcluster.Nodes, by their numbers."""

    def __init__(self, servers):
        self.servers, self.lab, self.numbers = servers, servers.lab, servers.numbers

    def connect(self, number):
        return self.servers[number].connect()

    def stats(self, number, what=""):
        return self.servers[number].stats(what)

    def topology(self, number):
        """The epoch at the node NUMBER, and the numbers of the nodes that have no keys."""
        words = self.stats(number, "cluster")["topology"].split(" ")
        return int(words[2]), [n for n, node in zip(self.numbers, words[-1].split(",")) if "~" in node]

    def is_settled(self):
        """Whether all nodes have keys, agree on the epoch and have resynced, and no node relays."""
        epoch, drained = self.topology(1)
        for n in self.numbers:
            if self.stats(n, "node")["n%d:relayed_peers" % n] != "0":
                return False
            stats = self.stats(n, "replication")
            if any(stats["n%d:compared" % other] != str(epoch) for other in self.numbers if other != n):
                return False
        votes = self.stats(1, "settings")["failover"] != "off" and len(self.numbers) > 2
        return not drained and (epoch > 1 or not votes)

    def replies(self, number, keys, value):
        """Sets KEYS through the node NUMBER, and returns the reply for each key."""
        with self.connect(number) as c:
            replies = {}
            for batch in (keys[at:at + 1000] for at in range(0, len(keys), 1000)):
                c.send(b"".join(b"set %s 0 0 %d\r\n%s\r\n" % (key, len(value), value) for key in batch))
                replies.update((key, c.line()) for key in batch)
            return replies

    def write(self, number, keys, value):
        """Sets KEYS through the node NUMBER, and returns those that were stored."""
        return [key for key, reply in self.replies(number, keys, value).items() if reply == b"STORED\r\n"]

    def read(self, number, keys):
        """Key to its value through the node NUMBER: None for a miss, the line for an error."""
        found = {}
        with self.connect(number) as c:
            c.send(b"".join(b"mg %s v\r\n" % key for key in keys))
            for key in keys:
                line = c.line()
                found[key] = c.line()[:-2] if line.startswith(b"VA ") else None if line == b"EN\r\n" else line
        return found

    def fill(self, keys, value):
        """Stores KEYS and waits until their replicas have them."""
        testlib.wait_for(lambda: self.write(1, keys, value) == keys, "writes to succeed")
        testlib.wait_for(lambda: all(lag == "0" for n in self.numbers for name, lag in self.stats(n, "replication").items()
                                     if name.endswith(":lag_operations")), "replication")

    def kill(self, number):
        """The node does not return."""
        self.servers[number].kill()
        self.servers.nodes.remove(self.servers[number])


@contextlib.contextmanager
def cluster(options=(), count=3, with_etcd=False):
    """Nodes that have settled. None may have exited at the end."""
    with testcluster.new_lab(count + with_etcd) as lab, \
            testcluster.Nodes(count, [*OPTIONS, *options], lab=lab, ports=(PORT, PEER_PORT), with_etcd=with_etcd, kill_at_end=True) as servers:
        servers.start_all()
        nodes = Nodes(servers)
        testlib.wait_for(nodes.is_settled, "the cluster to settle")
        yield nodes
        assert servers.alive(), "a node has exited"
