"""t/lib/faultcluster.py: a cluster in network namespaces whose nodes a test can kill, pause, restart and wipe."""

import collections
import contextlib
import os
import shutil
import signal
import subprocess

import init_queue
import netlab
import testcluster
import testlib

PORT = 11211
MEMORY_MB = 16
BACKLOG_MB = 1
ZONES = 3
# Apart from these small sizes, which let a light load fill them, the nodes run with the defaults.
OPTIONS = ["-v", "-m", str(MEMORY_MB), "--replication-backlog=%d" % BACKLOG_MB]

# For Setup.features. At this rate, even a light load makes keys hot.
FEATURES = ["--hot-keys", "--hot-keys-rate=1", "--compress"]

# SYNC is that of the journal, or None without --data-dir. REFILL_RATE is in MB/s; 0 = no limit.
# INIT is the placement of a cluster with the configuration of `ringctl init queue`, or None. JOBS enables what job queues need.
Setup = collections.namedtuple("Setup", "nodes replicas threads memory_file state_dir minority zones features sync durable etcd structures single slots "
                               "refill_rate memory_mb init jobs",
                               defaults=[False, None, False, False, False, False, False, 0, MEMORY_MB, None, False])


def options_of(setup):
    if setup.init:
        sharded = ["--placement=sharded", "--hash-tags"] if setup.init == "sharded" else []
        return ["-v", init_queue.option(), "--data-dir={directory}", *sharded]
    options = [*OPTIONS, "-t", str(setup.threads), "--replicas=%d" % setup.replicas, "--minority=" + setup.minority]
    options += ["-m", str(setup.memory_mb)] if setup.memory_mb != MEMORY_MB else []
    options += ["-e", "{directory}/items"] if setup.memory_file else []
    options += ["--data-dir={directory}", "--sync=" + setup.sync] if setup.sync else []
    options += ["--durable"] if setup.durable else []
    options += ["--hash-tags"] if setup.structures else []  # Only keys of one primary fail together.
    options += ["--placement=single"] if setup.single else ["--ring=slots"] if setup.slots else []
    options += ["--refill-rate=%d" % setup.refill_rate] if setup.refill_rate else []
    options += FEATURES if setup.features else []
    options += ["--scripts"] if setup.jobs else []
    return options


class FaultCluster:
    """Nodes are numbered from 1. Logs and state directories are in DIRECTORY."""

    def __init__(self, setup, directory, seed, more_machines=0):
        self.setup, self.directory, self.replicas = setup, directory, setup.replicas
        self.nodes = list(range(1, setup.nodes + 1))
        self.processes = {}  # of the nodes that should be running
        self.wrong_secret = testlib.Secret()
        self.lab = netlab.Lab(setup.nodes + more_machines + setup.etcd, seed)
        self.etcd_machines = [self.lab.count] * setup.etcd
        zones = ["z%d" % self.zone(node) for node in self.nodes] if setup.zones else None
        self.servers = testcluster.Nodes(setup.nodes, options_of(setup), lab=self.lab, ports=(PORT,), zones=zones, with_etcd=setup.etcd,
                                         logs=directory, in_memory=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for node in list(self.processes):
            self.kill(node, with_keeper=True)
        self.servers.close()
        self.servers.folder.cleanup()
        self.lab.close()

    def others(self, *nodes):
        return [node for node in self.nodes if node not in nodes]

    def confirms(self, replicas):
        """Whether an acknowledged write must last if a wait has then reported so many REPLICAS."""
        if self.setup.durable:
            return self.setup.sync == "always" or replicas in range(1, len(self.nodes))
        return replicas == self.replicas

    def _state_dir(self, node):
        return os.path.join(self.directory, "state%d" % node)

    def zone(self, node):
        """Nodes are listed zone by zone, so the first five would be a bad choice of voters."""
        return (node - 1) * ZONES // len(self.nodes)

    def entry(self, node):
        return self.servers.entry(node)

    def start(self, node, wrong_secret=False, piped_log=False, options=()):
        os.makedirs(self._state_dir(node), exist_ok=True)
        options = list(options)
        options += ["--state-dir=" + self._state_dir(node)] if self.setup.state_dir else []
        options += ["--secret=" + self.wrong_secret.name] if wrong_secret else []
        self.processes[node] = self.servers.launch(node, *options, piped_log=piped_log).process
        if self.setup.init:
            testlib.tls_ports.add(PORT)

    def blocked_log(self, node):
        return self.servers[node].blocked_log()

    @contextlib.contextmanager
    def failed_state_dir(self, node, how):
        """HOW is "full" or "read-only". The mount is in the node's own mount namespace, so it cannot leak."""
        process, state = self.processes[node], self._state_dir(node)
        inside = ["nsenter", "--mount", "--target", str(process.pid)]
        source = {"full": ["-t", "tmpfs", "-o", "nr_inodes=1", "full"], "read-only": ["-o", "bind,ro", state]}[how]
        subprocess.run([*inside, "mount", *source, state], check=True)
        try:
            yield
        finally:
            if process.poll() is None:
                subprocess.run([*inside, "umount", "--lazy", state], check=True)

    def wipe(self, node):
        """Removes the memory file, the journal and the state directory of a stopped node."""
        for directory in self.servers.directory_of(node), self._state_dir(node):
            shutil.rmtree(directory, ignore_errors=True)

    def signal(self, node, number, **whom):
        self.servers[node].signal(number, **whom)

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
        return self.servers[node].connect(timeout)

    def stats(self, node, what):
        """The reply to `stats WHAT`, or an empty dictionary if NODE does not answer."""
        try:
            with self.connect(node, 5) as c:
                return c.stats(what)
        except (OSError, EOFError):
            return {}

    def answers_version(self, node):
        return self.servers[node].serves(5)

    def pools(self, node):
        """The POOL lines of NODE, or None if it does not answer."""
        with contextlib.suppress(OSError, EOFError), self.connect(node, 5) as c:
            c.send(b"pools list\r\n")
            return tuple(line for line in iter(c.line, b"END\r\n") if line.startswith(b"POOL "))
        return None

    def ringctl(self, node, *arguments):
        """Runs ringctl on NODE's machine. Returns its exit status and its output."""
        tls = ["--ca=" + testlib.certificate(), "--cert=" + testlib.certificate()] if self.setup.init else []
        done = self.servers.run_ringctl(*tls, *arguments, node=self.servers[node], status=None, timeout=None, preexec_fn=testlib.die_with_parent)
        return done.returncode, done.output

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
        if self.setup.features and len(tables := set(map(self.pools, self.nodes))) > 1:
            return "pools: %s" % tables
        return None if len(topologies) == 1 and not set("~?") & set(min(topologies)) else "topologies: %s" % sorted(topologies)
