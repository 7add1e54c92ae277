"""t/lib/faultcluster.py: a cluster in network namespaces whose nodes a test can kill, pause, restart and wipe."""

import collections
import contextlib
import fcntl
import glob
import os
import shutil
import signal
import subprocess
import tempfile

import etcd
import netlab
import testlib

PORT = 11211
MEMORY_MB = 16
BACKLOG_MB = 1
ZONES = 3
# Apart from these small sizes, which let a light load fill them, the nodes run with the defaults.
OPTIONS = ["-p", str(PORT), "-u", "root", "-v", "-m", str(MEMORY_MB), "--replication-backlog=%d" % BACKLOG_MB]

# For Setup.features. At this rate, even a light load makes keys hot.
FEATURES = ["--hot-keys", "--hot-keys-rate=1", "--compress"]

# SYNC is that of the journal, or None without --data-dir. REFILL_RATE is in MB/s; 0 = no limit.
Setup = collections.namedtuple("Setup", "nodes replicas threads memory_file state_dir minority zones features sync durable etcd structures single slots "
                               "refill_rate memory_mb",
                               defaults=[False, None, False, False, False, False, False, 0, MEMORY_MB])


class FaultCluster:
    """Nodes are numbered from 1. Logs and state directories are in DIRECTORY."""

    def __init__(self, setup, directory, seed, more_machines=0):
        self.setup, self.directory, self.replicas = setup, directory, setup.replicas
        self.nodes = list(range(1, setup.nodes + 1))
        self.processes = {}
        self.log_readers = {}
        self.secret, self.wrong_secret = testlib.Secret(), testlib.Secret()
        self.memory = tempfile.TemporaryDirectory(prefix="ringcache-", dir="/dev/shm")
        self.lab = netlab.Lab(setup.nodes + more_machines + setup.etcd, seed)
        self.etcd_machines = [setup.nodes + more_machines + 1] * setup.etcd
        if setup.etcd:
            self.etcd_process, self.etcd_option = etcd.start_in_lab(self.lab, *self.etcd_machines, self.memory.name)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for node in list(self.processes):
            self.kill(node, with_keeper=True)
        for node in list(self.log_readers):
            self._end_log_reader(node)
        if self.setup.etcd:
            self.etcd_process.kill()
            self.etcd_process.wait()
        self.lab.close()
        self.memory.cleanup()

    def others(self, *nodes):
        return [node for node in self.nodes if node not in nodes]

    def confirms(self, replicas):
        """Whether an acknowledged write must last if a wait has then reported so many REPLICAS."""
        if self.setup.durable:
            return self.setup.sync == "always" or replicas in range(1, len(self.nodes))
        return replicas == self.replicas

    def _directories(self, node):
        return os.path.join(self.memory.name, str(node)), os.path.join(self.directory, "state%d" % node)

    def zone(self, node):
        """Nodes are listed zone by zone, so the first five would be a bad choice of voters."""
        return (node - 1) * ZONES // len(self.nodes)

    def entry(self, node):
        """NODE as --peers lists it."""
        return "n%d=%s:%d%s" % (node, self.lab.address(node), PORT, "@z%d" % self.zone(node) if self.setup.zones else "")

    def start(self, node, wrong_secret=False, piped_log=False, options=()):
        setup, (memory, state) = self.setup, self._directories(node)
        for directory in (memory, state):
            os.makedirs(directory, exist_ok=True)
        memory_limit = ["-m", str(setup.memory_mb)] if setup.memory_mb != MEMORY_MB else []
        command = [*testlib.node_command(PORT), *OPTIONS, "-l", self.lab.address(node), "--node=n%d" % node, "-t", str(setup.threads),
                   "--peers=" + ",".join(map(self.entry, self.nodes)), "--secret=" + (self.wrong_secret if wrong_secret else self.secret).name,
                   "--replicas=%d" % setup.replicas, "--minority=" + setup.minority, *memory_limit, *options]
        command += ["-e", os.path.join(memory, "items")] if setup.memory_file else []
        command += ["--state-dir=" + state] if setup.state_dir else []
        command += ["--data-dir=" + memory, "--sync=" + setup.sync] if setup.sync else []
        command += ["--durable"] if setup.durable else []
        command += [self.etcd_option] if setup.etcd else []
        command += ["--hash-tags"] if setup.structures else []  # Only keys of one primary fail together.
        command += ["--placement=single"] if setup.single else ["--ring=slots"] if setup.slots else []
        command += ["--refill-rate=%d" % setup.refill_rate] if setup.refill_rate else []
        command += FEATURES if setup.features else []
        with open(os.path.join(self.directory, "n%d.log" % node), "ab") as log:
            self._end_log_reader(node)
            if piped_log:
                self.log_readers[node] = subprocess.Popen(["cat"], stdin=subprocess.PIPE, stdout=log, preexec_fn=testlib.die_with_parent)
            stderr = self.log_readers[node].stdin if piped_log else log
            self.processes[node] = self.lab.popen(node, command, stdout=log, stderr=stderr, preexec_fn=testlib.die_with_parent)

    def _end_log_reader(self, node):
        if node in self.log_readers:
            with self.log_readers.pop(node) as reader:
                reader.kill()

    @contextlib.contextmanager
    def blocked_log(self, node):
        """The stderr of NODE, which was started with piped_log, is a full pipe that nobody reads."""
        reader = self.log_readers[node]
        reader.send_signal(signal.SIGSTOP)
        os.waitpid(reader.pid, os.WUNTRACED)
        # The pipe is opened again, or O_NONBLOCK would apply to the node too.
        with open("/proc/self/fd/%d" % reader.stdin.fileno(), "wb", buffering=0) as pipe:
            os.set_blocking(pipe.fileno(), False)
            for _ in range(fcntl.fcntl(pipe, fcntl.F_GETPIPE_SZ)):
                pipe.write(b"\n")
        try:
            yield
        finally:
            reader.send_signal(signal.SIGCONT)

    @contextlib.contextmanager
    def failed_state_dir(self, node, how):
        """HOW is "full" or "read-only". The mount is in the node's own mount namespace, so it cannot leak."""
        process, (_, state) = self.processes[node], self._directories(node)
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

    def answers_version(self, node):
        with contextlib.suppress(OSError, EOFError), self.connect(node, 5) as c:
            return c.ask(b"version\r\n").startswith(b"VERSION ")
        return False

    def pools(self, node):
        """The POOL lines of NODE, or None if it does not answer."""
        with contextlib.suppress(OSError, EOFError), self.connect(node, 5) as c:
            c.send(b"pools list\r\n")
            return tuple(line for line in iter(c.line, b"END\r\n") if line.startswith(b"POOL "))
        return None

    def ringctl(self, node, *arguments):
        """Runs ringctl on NODE's machine. Returns its exit status and its output."""
        command = [testlib.ringctl_path(), "-s", "%s:%d" % (self.lab.address(node), PORT), "-S", self.secret.name, *arguments]
        process = self.lab.popen(node, command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, preexec_fn=testlib.die_with_parent)
        output, _ = process.communicate()
        return process.returncode, output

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
