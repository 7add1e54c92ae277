"""t/lib/faultcluster.py: a cluster in network namespaces whose nodes a test can kill, pause, restart and wipe."""

import collections
import contextlib
import glob
import os
import shutil
import signal
import tempfile

import netlab
import testlib

PORT = 11211
MEMORY_MB = 16
BACKLOG_MB = 1
# Apart from these small sizes, which let a light load fill them, the nodes run with the defaults.
OPTIONS = ["-p", str(PORT), "-u", "root", "-v", "-m", str(MEMORY_MB), "--replication-backlog=%d" % BACKLOG_MB]

Setup = collections.namedtuple("Setup", "nodes replicas threads memory_file state_dir minority")


class FaultCluster:
    """Nodes are numbered from 1. Logs and state directories are in DIRECTORY."""

    def __init__(self, setup, directory, seed):
        self.setup, self.directory, self.replicas = setup, directory, setup.replicas
        self.nodes = list(range(1, setup.nodes + 1))
        self.processes = {}
        self.secret = testlib.Secret()
        self.memory = tempfile.TemporaryDirectory(prefix="ringcache-", dir="/dev/shm")
        self.lab = netlab.Lab(setup.nodes, seed)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for node in list(self.processes):
            self.kill(node, with_keeper=True)
        self.lab.close()
        self.memory.cleanup()

    def others(self, *nodes):
        return [node for node in self.nodes if node not in nodes]

    def _directories(self, node):
        return os.path.join(self.memory.name, str(node)), os.path.join(self.directory, "state%d" % node)

    def start(self, node):
        setup, (memory, state) = self.setup, self._directories(node)
        for directory in (memory, state):
            os.makedirs(directory, exist_ok=True)
        command = [*testlib.node_command(PORT), *OPTIONS, "-l", self.lab.address(node), "--node=n%d" % node, "-t", str(setup.threads),
                   "--peers=" + ",".join("n%d=%s:%d" % (n, self.lab.address(n), PORT) for n in self.nodes), "--secret=" + self.secret.name,
                   "--replicas=%d" % setup.replicas, "--minority=" + setup.minority]
        command += ["-e", os.path.join(memory, "items")] if setup.memory_file else []
        command += ["--state-dir=" + state] if setup.state_dir else []
        with open(os.path.join(self.directory, "n%d.log" % node), "ab") as log:
            self.processes[node] = self.lab.popen(node, command, stdout=log, stderr=log, preexec_fn=testlib.die_with_parent)

    def wipe(self, node):
        """Removes the memory file and the state directory of a stopped node."""
        for directory in self._directories(node):
            shutil.rmtree(directory, ignore_errors=True)

    def keepers(self, node):
        found = []
        for path in glob.glob("/proc/%d/task/*/children" % self.processes[node].pid):
            with contextlib.suppress(OSError), open(path, encoding="ascii") as f:
                found += map(int, f.read().split())
        return found

    def signal(self, node, number, server=True, keeper=False):
        keepers = self.keepers(node) if keeper else []
        if server:
            self.processes[node].send_signal(number)
        for pid in keepers:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)

    def kill(self, node, with_keeper=False):
        self.signal(node, signal.SIGKILL, keeper=with_keeper)
        self.processes.pop(node).wait()

    def stop(self, nodes):
        """Stops NODES at the same time, in an orderly way. Returns their exit statuses."""
        for node in nodes:
            self.signal(node, signal.SIGTERM)
        statuses = [self.processes[node].wait(testlib.PATIENCE) for node in nodes]
        for node in nodes:
            del self.processes[node]
        return statuses

    def exited(self):
        """The exit status of each node that has exited without being told to."""
        return {node: process.returncode for node, process in self.processes.items() if process.poll() is not None}

    def connect(self, node, timeout):
        """A connection from NODE's own machine, which no network fault touches."""
        return testlib.Connection(testlib.secured(self.lab.connect(node, self.lab.address(node), PORT, timeout), PORT), timeout)

    def stats(self, node, what):
        """The reply to `stats WHAT`, or an empty dictionary if NODE does not answer."""
        try:
            with self.connect(node, 5) as c:
                return c.stats(what)
        except (OSError, EOFError):
            return {}

    def voters(self, node):
        """How many voters there are, and how many of them NODE hears."""
        stats = self.stats(node, "cluster")
        return tuple(int(stats.get("n%d:%s" % (node, name), 0)) for name in ("voters", "voters_heard"))

    def unsettled(self):
        """Why the cluster is not fully recovered, or None."""
        topologies = set()
        for node in self.nodes:
            stats = self.stats(node, "cluster")
            if not int(stats.get("n%d:voters" % node, 0)) or "unreachable" in stats.values():
                return "node %d has no voters, or does not reach every peer" % node
            if any(int(value) for name, value in stats.items() if name.endswith(":due_us")):
                return "node %d reports a pending resync" % node
            topologies.add(stats["topology"])
        return None if len(topologies) == 1 and "~" not in min(topologies) else "topologies: %s" % sorted(topologies)
