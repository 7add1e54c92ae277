"""t/lib/testcluster.py: starts, reaches and stops the nodes of a test cluster, on loopback or in network namespaces.

    with testcluster.new_lab(3) as lab, testcluster.Nodes(3, ["--state-dir={directory}"], lab=lab) as cluster:
        cluster.start_all()
        cluster.wait_votes()
        lab.partition([1], [2, 3])
        with cluster[1].connect() as client:
            ...

Start nodes only from the main thread: a node dies with the thread that started it.
doc/dev/writing-tests.md lists the ready-made setups that build on this class.
"""

import contextlib
import fcntl
import json
import os
import signal
import subprocess
import tempfile
import time

import etcd
import modes
import netlab
import testlib
from ringctl_runner import run_ringctl

OUTPUT_MAX = 6000  # characters of each log that a failed test prints
LOCKED_OUT_AFTER = 4  # seconds; a node that reaches a majority has its users sooner


def new_lab(machines, seed=1):
    """Returns a netlab.Lab, or skips the test if this machine cannot have one."""
    if reason := netlab.skip_reason():
        testlib.skip(reason)
    return netlab.Lab(machines, seed)


def children_of(node):
    """The pid of the node's keeper in a list, which is empty with --failover=off."""
    with open("/proc/%d/task/%d/children" % (node.pid, node.pid)) as f:
        return [int(pid) for pid in f.read().split()]


def has_exited(pid):
    try:
        with open("/proc/%d/stat" % pid) as f:
            return f.read().rsplit(") ", 1)[1][0] == "Z"
    except (FileNotFoundError, ProcessLookupError):
        return True


def stop(*nodes, how=signal.SIGTERM):
    """Signals NODES together, and waits for their servers and keepers to exit."""
    keepers = [pid for node in nodes for pid in children_of(node)]
    for node in nodes:
        node.process.send_signal(how)
    for node in nodes:
        node.process.wait(testlib.PATIENCE)
    testlib.wait_for(lambda: all(map(has_exited, keepers)), "keepers that exit")


class Node(testlib.Node):
    """A node that Nodes has started. Its launch() and start() run it again with the same options."""

    def __init__(self, cluster, number, options, host=None, environment=None, piped_log=False):
        """ENVIRONMENT has further variables. PIPED_LOG allows blocked_log()."""
        # A node lives until the test exits. A reference to CLUSTER would keep its files for as long.
        self.name, self.number, self.lab = cluster.name_of(number), number, cluster.lab
        self.host = host or cluster.host_of(number)
        self.prefix = ["ip", "netns", "exec", self.lab.name(number)] if self.lab else []
        self.environment, self.piped_log, self.log_reader = environment or {}, piped_log, None
        self.keeps_log = cluster.logs is not None
        log_path = os.path.join(cluster.logs, self.name + ".log") if self.keeps_log else None
        super().__init__(cluster.ports[number][0], options, program=cluster.program_of(number), log_path=log_path)
        self.basic_count = len(self.options) - len(options)  # of the options that every test server begins with

    def relaunch(self, options, host=None, environment=None, piped_log=False):
        """Runs the node again, with new arguments of the constructor."""
        assert not self.alive() and host in (None, self.host)
        self.options[self.basic_count:] = options
        self.environment, self.piped_log = environment or {}, piped_log
        self.launch()

    def listen_options(self):
        return ["-l", self.host, "-p", str(self.fixed), "-U", "0"]

    def command(self):
        return [*self.prefix, *super().command()]

    def launch(self):
        with testlib.environment_with(**self.environment):
            super().launch()

    def connect(self, timeout=testlib.PATIENCE, port=None, host=None):
        """In a lab, the client is on the node's own machine, so no network fault touches it."""
        host, port = host or self.host, port or self.port
        if self.lab is None:
            return testlib.Connection(port, timeout, host)
        return testlib.Connection(testlib.secured(self.lab.connect(self.number, host, port, timeout), port), timeout)

    def stats(self, what=""):
        with self.connect() as c:
            return c.stats(what)

    def ask_version(self, timeout=testlib.PATIENCE):
        with contextlib.suppress(OSError, EOFError), self.connect(timeout) as c:
            return c.ask(b"version\r\n")
        return b""

    def serves(self, timeout=testlib.PATIENCE):
        return self.ask_version(timeout).startswith(b"VERSION ")

    def wait_serving(self):
        """With cluster users, a node that starts without a majority can only refuse its clients."""
        def serves():
            self.assert_alive()
            reply = self.ask_version()
            if not modes.is_locked_out(reply):
                return reply.startswith(b"VERSION ")
            refusals.append(time.monotonic())
            return refusals[-1] - refusals[0] > LOCKED_OUT_AFTER
        refusals = []
        testlib.wait_for(serves, lambda: "%s to serve: %s" % (self.name, self.output()[-OUTPUT_MAX:]))
        return self

    def signal(self, number, server=True, keeper=False):
        """Signals the server, its keeper or both, if they run."""
        keepers = children_of(self) if keeper and self.alive() else []
        if server:
            self.process.send_signal(number)
        for pid in keepers:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)

    @contextlib.contextmanager
    def open_log(self):
        self.end_log_reader()
        with open(self.log_path, "ab" if self.keeps_log else "wb") as log:
            if self.piped_log:
                self.log_reader = subprocess.Popen(["cat"], stdin=subprocess.PIPE, stdout=log, preexec_fn=testlib.die_with_parent)
                yield self.log_reader.stdin
            else:
                yield log

    def end_log_reader(self):
        if self.log_reader:
            with self.log_reader:
                self.log_reader.kill()
            self.log_reader = None

    @contextlib.contextmanager
    def blocked_log(self):
        """Meanwhile the node's stderr is a full pipe that nobody reads."""
        reader = self.log_reader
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


class Nodes(testlib.Cluster):
    """A cluster of COUNT nodes, none of which runs yet. On loopback they are numbered from 0. In a lab they are numbered
    from 1, like their machines. cluster[NUMBER] is a node that has been started, and cluster.nodes lists those nodes.

    options      for every node; {directory} stands for a directory of the node's own
    own_options  further options, by the node's number
    program      replaces the server under test
    lab          a netlab.Lab
    ports        in a lab, the client port and optionally the peer port of every node; by default each gets free ports
    zones        the zone of each node
    with_etcd    the lab's last machine runs etcd as the coordinator
    logs         a directory for logs that span restarts; by default a log has only the node's latest run
    in_memory    the nodes' directories are in /dev/shm
    kill_at_end  the with statement kills the nodes; by default it stops them, and each must exit with status 0

    The inherited port, connect(), wait() and restart() work only on loopback.
    """

    node_class = Node

    def __init__(self, count, options=(), own_options=None, *, program=None, lab=None, ports=None, zones=None, with_etcd=False,
                 logs=None, in_memory=False, kill_at_end=False):
        self._hold([], 0)
        self.program, self.lab, self.logs, self.kill_at_end = program, lab, logs, kill_at_end
        self.secret = testlib.Secret()
        self.folder = tempfile.TemporaryDirectory(prefix="ringcache-", dir="/dev/shm" if in_memory else None, ignore_cleanup_errors=True)
        self.common, self.own_options = ["--secret=" + self.secret.name, *options], own_options or {}
        self.first_number = 1 if lab else 0
        self.same_ports, self.ports = ports, {}
        self.numbers = [self.add_address() for _ in range(count)]  # the nodes that --peers lists
        self.zones = dict(zip(self.numbers, zones or ()))
        self.list = [self.entry(number) for number in self.numbers]
        self.etcd = None
        if with_etcd:
            self.etcd, authority = etcd.start_in_lab(lab, lab.count, self.folder.name, logs)
            self.common.append(authority)

    # ------------------------------------------------------------ names and addresses

    def add_address(self):
        """Assigns ports to one more node, and returns its number."""
        number = self.first_number + len(self.ports)
        self.ports[number] = self.same_ports or testlib.free_ports(2)
        return number

    def move(self, number, ports):
        """Gives a stopped node new ports. Its --peers is not changed."""
        node, self.ports[number] = self[number], ports
        node.fixed = ports[0]
        node.options[node.options.index("-p") + 1] = str(node.fixed)

    def name_of(self, number):
        return "n%d" % number

    def host_of(self, number):
        return self.lab.address(number) if self.lab else "127.0.0.1"

    def program_of(self, _number):
        return self.program

    def directory_of(self, number):
        return os.path.join(self.folder.name, self.name_of(number))

    def address_of(self, number):
        """As --join takes it."""
        return "%s:%s" % (self.host_of(number), "/".join(map(str, self.ports[number])))

    @property
    def addresses(self):
        return {self.name_of(number): self.address_of(number) for number in self.ports}

    def entry(self, number):
        """As --peers lists it."""
        zone = "@" + self.zones[number] if number in self.zones else ""
        return "%s=%s%s" % (self.name_of(number), self.address_of(number), zone)

    def peers(self, numbers=None):
        return ",".join(map(self.entry, numbers or self.numbers))

    # ------------------------------------------------------------ starting

    def membership(self, number, join=()):
        """The options with which a node finds its cluster."""
        if join:
            return ["--node=" + self.entry(number), "--join=" + ",".join(map(self.address_of, join))]
        return ["--node=" + self.name_of(number), "--peers=" + self.peers()]

    def launch(self, number, *options, join=(), **how):
        """Runs a new or stopped node with further OPTIONS, and returns it without waiting. JOIN has the numbers of the
        nodes to join, in place of --peers. HOW is for Node."""
        return self.launch_with(number, [*self.membership(number, join), *self.common, *self.own_options.get(number, ()), *options], **how)

    def launch_with(self, number, options, **how):
        """The same without the cluster's options, for example for a sidecar."""
        directory = self.directory_of(number)
        os.makedirs(directory, exist_ok=True)
        options = [option.replace("{directory}", directory) for option in options]
        if any(node.number == number for node in self.nodes):
            self[number].relaunch(options, **how)
        else:
            self.nodes.append(self.node_class(self, number, options, **how))
        return self[number]

    def launch_all(self):
        return [self.launch(number) for number in self.numbers]

    def start_all(self):
        """Returns when every node serves."""
        for node in self.launch_all():
            node.wait_serving()

    def wait_votes(self):
        """From then on, the other nodes take over the keys of a node that fails."""
        testlib.wait_for(lambda: all(node.votes() for node in self.nodes), "the first vote")

    # ------------------------------------------------------------ reaching

    def __getitem__(self, number):
        return {node.number: node for node in self.nodes}[number]

    def running(self):
        return [node for node in self.nodes if node.alive()]

    def run_ringctl(self, *arguments, node=None, **more):
        """Runs ringctl with the secret, on the machine of NODE or of the first running node. MORE is for run_ringctl()."""
        node = node or self.running()[0]
        # A node that refuses logins can be reached only through its peer port.
        at = self.address_of(node.number) if modes.INIT else "%s:%d" % (node.host, node.port)
        return run_ringctl(*arguments, at=at, secret=self.secret, prefix=node.prefix, **more)

    def ringctl(self, *arguments, node=None):
        """Returns ringctl's JSON output. It must exit with status 0."""
        return json.loads(self.run_ringctl("-j", "-t", "60000", *arguments, node=node, timeout=None).stdout)

    def trust_users(self, *survivors):
        """In the mode init, a node without a majority refuses logins until the operator accepts its users."""
        for node in survivors if modes.INIT else ():
            if modes.is_locked_out(node.ask_version()):
                self.ringctl("users", "trust", "--yes", node=node)

    def last_output(self):
        """The end of each log."""
        return "\n".join("---- %s\n%s" % (node.name, node.output()[-OUTPUT_MAX:]) for node in self.nodes)

    # ------------------------------------------------------------ stopping

    def stop(self):
        """Stops the running nodes at the same time. Returns the worst exit status, also of nodes that have crashed."""
        running = self.running()
        stop(*running)
        return max([node.process.returncode for node in self.nodes if node in running or node.has_crashed()], key=abs, default=0)

    def close(self):
        """Kills every process of the cluster."""
        self.kill()
        for node in self.nodes:
            node.end_log_reader()
        if self.etcd:
            self.etcd.kill()
            self.etcd.wait()

    def __exit__(self, kind, value, trace):
        with contextlib.closing(self):
            if kind is not None:
                print(self.last_output())
            elif not self.kill_at_end:
                status = self.stop()
                assert status == 0, "a node exited with status %d: %s" % (status, self.last_output())
