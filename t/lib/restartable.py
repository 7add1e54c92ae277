"""t/lib/restartable.py: a cluster whose nodes restart with their files, and checks of many keys at once.

    with restartable.Nodes(3, [MEMORY_FILE, STATE_DIR]) as cluster:
        a, b, c = cluster.nodes
        write(a, KEYS, b"old")
        stop(c)
        delete(a, KEYS)
        voting.start(c)
        cluster.settle(KEYS, {None})

Everything here also works with nodes of release 0.2.0.
"""

import collections
import contextlib
import json
import multiprocessing
import os
import socket
import subprocess
import tempfile
import unittest.mock

import netlab
import testlib
import voting

MEMORY_FILE = "--memory-file={directory}/items"
STATE_DIR = "--state-dir={directory}"
KEYS = [b"key:%d" % n for n in range(300)]
ERROR = "error"


def pipeline(client, requests):
    """Returns the first line of each reply."""
    replies = []
    for at in range(0, len(requests), 200):
        batch = requests[at:at + 200]
        client.send(b"".join(batch))
        replies += [client.line() for _ in batch]
    return replies


def sets(keys, value, exptime=0):
    return [b"set %s 0 %d %d\r\n%s\r\n" % (key, exptime, len(value), value) for key in keys]


def change(node, requests, expected, replicas):
    with node.connect() as c:
        replies = set(pipeline(c, requests))
        assert replies <= expected, replies
        if replicas:
            reply = c.ask(b"wait %d 30000\r\n" % replicas)
            assert reply.startswith(b"WAIT ") and int(reply[5:]) >= replicas, reply


def write(node, keys, value, exptime=0, replicas=1):
    """Stores KEYS through NODE, and waits until so many REPLICAS have them."""
    change(node, sets(keys, value, exptime), {b"STORED\r\n"}, replicas)


def delete(node, keys, replicas=1):
    change(node, [b"delete %s\r\n" % key for key in keys], {b"DELETED\r\n", b"NOT_FOUND\r\n"}, replicas)


def flush(node, delay=0):
    change(node, [b"flush_all %d\r\n" % delay], {b"OK\r\n"}, 0)


def read(node, keys):
    """Counts the values of KEYS through NODE. A miss counts as None. A SERVER_ERROR counts as ERROR, and so does a
    reply that a node drops with the connection because its lease has ended."""
    found = collections.Counter()
    with node.connect() as c, contextlib.suppress(EOFError, ConnectionResetError):
        c.send(b"".join(b"mg %s v\r\n" % key for key in keys))
        for _ in keys:
            line = c.line()
            if line.startswith(b"VA "):
                found[c.exactly(int(line[3:]) + 2)[:-2]] += 1
            else:
                assert line == b"EN\r\n" or line.startswith(b"SERVER_ERROR"), line
                found[None if line == b"EN\r\n" else ERROR] += 1
    return found + collections.Counter({ERROR: len(keys) - found.total()})


def expect(nodes, keys, allowed):
    """Every read of KEYS through NODES returns one of the ALLOWED results."""
    for node in nodes:
        found = read(node, keys)
        assert set(found) <= allowed, "%s returns %s" % (node.name, {str(value)[:20]: count for value, count in found.items()})


def peer_stat(node, peer, name):
    return int(node.stats("replication")["%s:%s" % (peer.name, name)])


def drained(node):
    """The names of the nodes that have no keys in NODE's topology."""
    return {entry.split("=")[0] for entry in voting.topology(node)[1] if "~" in entry}


def wait_failover(survivors, *failed):
    names = {node.name for node in failed}
    testlib.wait_for(lambda: all(drained(node) == names for node in survivors), "the failover of %s" % sorted(names))


def start_and_wait_ready(node):
    """Starts NODE as `systemctl start` does, which returns at READY=1."""
    path = os.path.join(node.directory.name, "notify")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager, unittest.mock.patch.dict(os.environ, NOTIFY_SOCKET=path):
        manager.bind(path)
        manager.settimeout(testlib.PATIENCE)
        node.launch()
        testlib.wait_for(lambda: b"READY=1" in manager.recv(4096), "READY=1 from %s" % node.name)
    os.unlink(path)


class Node(testlib.Node):
    """A node on the loopback interface, or on the machine NUMBER of LAB."""

    def __init__(self, name, port, options, program, lab, number):
        self.name, self.lab, self.number = name, lab, number
        self.host = lab.address(number) if lab else "127.0.0.1"
        self.prefix = ["ip", "netns", "exec", lab.name(number)] if lab else []
        super().__init__(port, options, program=program)

    def listen_options(self):
        return ["-l", self.host, "-p", str(self.fixed), "-U", "0"]

    def command(self):
        return [*self.prefix, *super().command()]

    def connect(self):
        if self.lab is None:
            return testlib.Connection(self.port)
        return testlib.Connection(testlib.secured(self.lab.connect(self.number, self.host, self.port), self.port))

    def stats(self, what=""):
        with self.connect() as c:
            return c.stats(what)

    def wait_serving(self):
        def serves():
            self.assert_alive()
            with contextlib.suppress(OSError, EOFError), self.connect() as c:
                return c.ask(b"version\r\n").startswith(b"VERSION")
        testlib.wait_for(serves, "%s to serve" % self.name)
        return self


class Nodes(testlib.Cluster):
    """COUNT nodes that have settled. In OPTIONS, {directory} stands for a directory of the node's own."""

    def __init__(self, count, options=(), own_options=None, program=None, lab=None):
        self.secret = testlib.Secret()
        self.folder = tempfile.TemporaryDirectory(prefix="ringcache-", dir="/dev/shm", ignore_cleanup_errors=True)
        self.lab = lab
        ports = [testlib.free_ports(2) for _ in range(count)]
        peers = ",".join("n%d=%s:%d/%d" % (i, lab.address(i + 1) if lab else "127.0.0.1", *ports[i]) for i in range(count))
        common = ["-m", "16", "-t", "2", "-v", "--peers=" + peers, "--secret=" + self.secret.name, *options]
        self.common, self.addresses = common, dict(entry.split("=") for entry in peers.split(","))
        nodes = []
        for i in range(count):
            directory = os.path.join(self.folder.name, "n%d" % i)
            os.mkdir(directory)
            own = [option.format(directory=directory) for option in ["--node=n%d" % i, *common, *(own_options or {}).get(i, [])]]
            nodes.append(Node("n%d" % i, ports[i][0], own, program, lab, i + 1))
        self._hold(nodes, 0)
        for node in nodes:
            node.wait_serving()
        if count > 2 and self._can_fail_over():
            testlib.wait_for(lambda: all(node.votes() for node in nodes), "the first vote")
        self.settle()

    def joining(self, options, name, target):
        """OPTIONS of the node NAME, with --join=TARGET in place of --peers."""
        return [*(option for option in options if not option.startswith(("--peers=", "--node="))),
                "--node=%s=%s" % (name, self.addresses[name]), "--join=" + self.addresses[target.name]]

    def join(self, target, *options):
        """Starts one more node on the loopback interface, with further OPTIONS."""
        name, ports = "n%d" % len(self.addresses), testlib.free_ports(2)
        self.addresses[name] = "127.0.0.1:%d/%d" % tuple(ports)
        directory = os.path.join(self.folder.name, name)
        os.mkdir(directory)
        own = [option.format(directory=directory) for option in self.joining([*self.common, *options], name, target)]
        self.nodes.append(Node(name, ports[0], own, None, None, 0))
        return self.nodes[-1].wait_serving()

    def wait_member(self, node):
        testlib.wait_for(lambda: node.name + "=" in self.nodes[0].stats("cluster")["topology"], "%s to join" % node.name)
        self.settle()

    def is_settled(self):
        epoch, entries = voting.topology(self.nodes[0])
        if any("~" in entry for entry in entries) or any(voting.topology(node) != (epoch, entries) for node in self.nodes):
            return False
        if any(voting.own_stats(node).get("relayed_peers", "0") != "0" for node in self.nodes):
            return False  # a drain may follow
        if self.nodes[0].stats("settings")["replicas"] != "0":
            # "marked" is 0 while a restarted node waits for its keys, which the topology may not show.
            compared = {value for node in self.nodes for name, value in node.stats("replication").items()
                        if name.endswith(":compared") or name == "marked"}
            if compared != {str(epoch)}:
                return False
        return not any(ERROR in read(node, KEYS[:30]) for node in self.nodes)

    def settle(self, keys=(), allowed=frozenset()):
        """Waits until every node has its keys and has resynced. Meanwhile a read of KEYS may fail or
        return one of the ALLOWED results; afterwards it may not fail."""
        def settled():
            expect(self.nodes, keys, allowed | {ERROR})
            return self.is_settled()
        testlib.wait_for(settled, lambda: "the cluster to settle: %s" % [voting.topology(node) for node in self.nodes])
        expect(self.nodes, keys, allowed)

    def restart_in_turn(self, nodes):
        """Restarts each of NODES when the one before it has its keys back."""
        for node in nodes:
            stop(node)
            start_and_wait_ready(node)
            testlib.wait_for(lambda: not any(node.name in drained(other) for other in nodes), "the failback of %s" % node.name)

    def ringctl(self, *arguments, node=None):
        """Returns ringctl's JSON output. It must exit with status 0."""
        node = node or next(node for node in self.nodes if node.alive())
        command = [*node.prefix, testlib.ringctl_path(), "-j", "-s", "%s:%d" % (node.host, node.port), "-S", self.secret.name, *arguments]
        done = subprocess.run(command, capture_output=True, timeout=testlib.PATIENCE, check=False)
        assert done.returncode == 0, done
        return json.loads(done.stdout)

    def keys_of(self, *holders, among=KEYS[:120]):
        """The keys whose primary and first replicas are HOLDERS."""
        names = [node.name for node in holders]
        return [key for key in among if self.holders(key)[:len(names)] == names]

    def output(self):
        return "\n".join("%s:\n%s" % (node.name, node.output()[-7900 // len(self.nodes):]) for node in self.nodes)

    def stop(self):
        running = [node for node in self.nodes if node.alive()]
        stop(*running)
        return max([node.process.returncode for node in running], key=abs, default=0)


def stop(*nodes):
    """Stops NODES at the same time. They need not have keepers."""
    for node in nodes:
        node.process.terminate()
    for node in nodes:
        assert node.wait() == 0, node.output()


@contextlib.contextmanager
def in_lab(count, options=()):
    """Nodes on the machines of a netlab.Lab."""
    reason = netlab.skip_reason()
    if reason:
        testlib.skip(reason)
    with netlab.Lab(count) as lab, Nodes(count, options, lab=lab) as cluster:
        yield cluster


def side_by_side(story, cases):
    """Runs story(*case) for all CASES at once, each in a process. For stories that mostly wait for nodes that are down."""
    children = [multiprocessing.Process(target=story, args=case, name=str(case)) for case in cases]
    for child in children:
        child.start()
    for child in children:
        child.join()
    failed = [child.name for child in children if child.exitcode != 0]
    assert not failed, "failed cases: %s" % ", ".join(failed)
