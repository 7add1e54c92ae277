"""Helpers for tests of voters, keepers and state directories."""

import contextlib
import os
import signal
import tempfile
import time

import testlib

OPTIONS = ["-m", "16", "-t", "1", "-v"]
KEYS = [b"key:%d" % n for n in range(60)]


def children_of(node):
    """The pid of the node's keeper in a list, which is empty with --failover=off."""
    with open("/proc/%d/task/%d/children" % (node.pid, node.pid)) as f:
        return [int(pid) for pid in f.read().split()]


def keeper_of(node):
    """The pid of the node's keeper."""
    (keeper,) = children_of(node)
    return keeper


def has_exited(pid):
    try:
        with open("/proc/%d/stat" % pid) as f:
            return f.read().rsplit(") ", 1)[1][0] == "Z"
    except (FileNotFoundError, ProcessLookupError):
        return True


@contextlib.contextmanager
def paused(*pids):
    handles = [os.pidfd_open(pid) for pid in pids]
    try:
        for handle in handles:
            signal.pidfd_send_signal(handle, signal.SIGSTOP)
        yield
    finally:
        for handle in handles:
            with contextlib.suppress(ProcessLookupError):
                signal.pidfd_send_signal(handle, signal.SIGCONT)
            os.close(handle)


def stop(*nodes, how=signal.SIGTERM):
    """Signals NODES together, and waits for their servers and keepers to exit."""
    keepers = [pid for node in nodes for pid in children_of(node)]
    for node in nodes:
        node.process.send_signal(how)
    for node in nodes:
        node.process.wait(testlib.PATIENCE)
    testlib.wait_for(lambda: all(map(has_exited, keepers)), "keepers that exit")


def power_off(*nodes):
    """Kills NODES so that their keepers cannot tell anyone."""
    keepers = [pid for node in nodes for pid in children_of(node)]
    for node in nodes:
        node.process.send_signal(signal.SIGSTOP)
    for keeper in keepers:
        os.kill(keeper, signal.SIGKILL)
    for node in nodes:
        node.kill()


def start(*nodes):
    for node in nodes:
        node.launch()
        node.wait_started()
    for node in nodes:
        node.wait_serving()


def set_option(node, name, value):
    """Takes effect at the next start."""
    node.options = [option for option in node.options if not option.startswith(name + "=")] + ["%s=%s" % (name, value)]


def own_stats(node):
    """The node's statistics about itself, without the name prefix, and those about the cluster."""
    stats = node.stats("node")
    return {name.removeprefix(stats["self"] + ":"): value for name, value in stats.items()}


def wait_stat(nodes, name, value):
    def found():
        return [own_stats(node).get(name) for node in nodes]
    testlib.wait_for(lambda: set(found()) == {str(value)}, lambda: "%s = %s, not %s" % (name, value, found()))


def topology(node):
    """The epoch and the entries of the node's topology."""
    stats = node.stats("node")
    words = (stats.get("full_topology") or stats["topology"]).split(" ")
    return int(words[2]), words[-1].split(",")


def wait_healthy(nodes):
    """Waits until NODES have the same topology, in which no node has failed over, and accept writes."""
    def healthy():
        first, *others = [topology(node) for node in nodes]
        return all(other == first for other in others) and not any("~" in entry for entry in first[1])
    testlib.wait_for(healthy, lambda: "a healthy cluster: %s" % [topology(node) for node in nodes])
    wait_writable(nodes)
    testlib.wait_for(healthy, "a cluster that stays healthy")


def accepts_writes(node, value):
    try:
        with node.connect() as c:
            return all(c.set(key, value) == b"STORED\r\n" for key in KEYS)
    except (OSError, EOFError):
        return False


def wait_writable(nodes):
    """Waits until every key can be written through each of NODES."""
    for node in nodes:
        value = b"%d" % node.port
        testlib.wait_for(lambda: accepts_writes(node, value), lambda: "writes through port %d: %s" % (node.port, topology(node)))


class Nodes(testlib.Cluster):
    """A cluster in which each node has its own state directory and can have its own options."""

    def __init__(self, count, options=(), zones=None, own_options=None, state=True, votes=True):
        self.secret = testlib.Secret()
        self.folder = tempfile.TemporaryDirectory(prefix="ringcache-state-")
        self.directories = [os.path.join(self.folder.name, "n%d" % i) for i in range(count)]
        self.zones = zones
        self.ports = [testlib.free_ports(2) for _ in range(count)]
        nodes = []
        for i, directory in enumerate(self.directories):
            os.mkdir(directory)
            own = [*(["--state-dir=" + directory] if state else []), *(own_options or {}).get(i, [])]
            nodes.append(testlib.Node(self.ports[i][0], [
                *OPTIONS, "--node=n%d" % i, "--peers=" + self.peers(), "--secret=" + self.secret.name, *options, *own]))
        self._hold(nodes, 0)
        for node in nodes:
            node.wait_serving()
        if votes:
            testlib.wait_for(lambda: all(own_stats(node)["voters"] != "0" for node in nodes), "the first vote")
        wait_healthy(nodes)

    def entry(self, i):
        return "n%d=127.0.0.1:%d/%d%s" % (i, *self.ports[i], "@" + self.zones[i] if self.zones else "")

    def peers(self, numbers=None):
        return ",".join(map(self.entry, numbers or range(len(self.ports))))

    def move(self, i, ports):
        """Gives a stopped node new ports. Its --peers is not changed."""
        node = self.nodes[i]
        self.ports[i] = ports
        node.fixed = self.ports[i][0]
        node.options[node.options.index("-p") + 1] = str(node.fixed)

    def stop(self):
        running = [node for node in self.nodes if node.alive()]
        stop(*running)
        return max([node.process.returncode for node in running], key=abs)


def run(stories, description):
    """Runs STORIES, which make their own clusters, or the one that --only names."""
    arguments = testlib.arguments_of(description)
    for story in stories:
        if testlib.is_selected(story, arguments):
            begun = time.monotonic()
            story()
            print("%-48s %.1f s" % (story.__name__, time.monotonic() - begun), flush=True)
