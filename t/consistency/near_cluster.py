"""t/consistency/near_cluster.py: nodes with --hot-keys and their sidecars, each in its own network namespace.

With RINGCACHED_ETCD=1, an etcd on one more machine is the coordinator."""

import contextlib
import glob
import json
import os
import tempfile
from pathlib import Path

import crashes
import ledger
import netlab
import testlib
from faultcluster import PORT, FaultCluster, Setup

HTTP_PORT = 9150
THREADS = 2
WITH_ETCD = bool(os.environ.get("RINGCACHED_ETCD"))
LEASE = 1.5 if WITH_ETCD else ledger.LEASE  # seconds


class NearCluster(FaultCluster):
    """The machines are numbered: first the nodes, then one for a node that joins later, then the sidecars, then etcd."""

    def __init__(self, nodes, sidecars, options, directory, seed):
        # By default, a node without quorum may serve stale reads.
        setup = Setup(nodes, replicas=1, threads=THREADS, memory_file=False, state_dir=True, minority="refuse", zones=False, etcd=WITH_ETCD)
        super().__init__(setup, directory, seed, more_machines=1 + sidecars)
        self.servers.common += ["--hot-keys", "--http=127.0.0.1:%d" % HTTP_PORT, *options]
        self.newcomer = self.servers.add_address()
        self.sidecars = [self.servers.add_address() for _ in range(sidecars)]
        self.machines = [*self.nodes, self.newcomer, *self.sidecars, *self.etcd_machines]

    def holders(self):
        return self.nodes + self.sidecars

    def start(self, node):
        if node < self.newcomer:
            super().start(node)
        elif node == self.newcomer:
            self.processes[node] = self.servers.launch(node, join=self.servers.numbers).process
        else:
            options = ["--sidecar", "--join=" + ",".join(map(self.lab.address, self.servers.numbers)), "-t", str(THREADS), "-v", "-m", "16",
                       "--secret=" + self.sidecar_secret(), "--http=127.0.0.1:%d" % HTTP_PORT]
            self.processes[node] = self.servers.launch_with(node, options, host=self.address(node)).process

    def sidecar_secret(self):
        path = Path(self.directory, "sidecar.secret")
        if not path.exists():
            path.touch(0o600)
            path.write_text(self.administer("sidecar-secret"), encoding="ascii")
        return str(path)

    def address(self, node):
        return "127.0.0.1" if node in self.sidecars else self.lab.address(node)

    def connect(self, node, timeout, http=False):
        address, port = ("127.0.0.1", HTTP_PORT) if http else (self.address(node), PORT)
        return testlib.Connection(testlib.secured(self.lab.connect(node, address, port, timeout), PORT), timeout)

    def administer(self, *arguments):
        """Runs ringctl, which must succeed, and returns its output."""
        status, output = self.ringctl(1, *arguments)
        assert status == 0, "ringctl %s: %s" % (arguments, output)
        return output

    def placement(self, key):
        """The primary and the replica of KEY."""
        found = json.loads(self.administer("-j", "ring", key.decode()))
        return int(found["owner"][1:]), int(found["copies"][0][1:])

    def local_hits(self, node):
        return int(self.stats(node, "near").get("hits", 0))

    def is_attached(self, sidecar):
        return self.stats(sidecar, "sidecar").get("reachable_nodes") == str(len(self.nodes))

    def settle(self):
        def settled():
            assert not self.exited(), "exit statuses: %s" % self.exited()
            return not self.unsettled() and all(map(self.is_attached, self.sidecars))
        testlib.wait_for(settled, lambda: self.unsettled() or "sidecars that reach all nodes")

    def check_logs(self):
        """A process continues after some sanitizer reports, and is killed before its exit status could show them."""
        for path in Path(self.directory).glob("n*.log"):
            assert not crashes.EVIDENCE.search(path.read_text(encoding="utf-8", errors="replace")), "a report in " + path.name

    def show_logs(self):
        for path in sorted(glob.glob(os.path.join(self.directory, "*.log"))):
            crashes.show_report(path)
            with open(path, encoding="utf-8", errors="replace") as f:
                print("%s:\n%s" % (os.path.basename(path), "".join(f.readlines()[-15:])))


@contextlib.contextmanager
def running(nodes, sidecars, seed, options=()):
    """A NearCluster that has settled. OPTIONS are for its nodes."""
    if reason := netlab.skip_reason():
        testlib.skip(reason)
    with tempfile.TemporaryDirectory(prefix="ringcache-") as directory, NearCluster(nodes, sidecars, options, directory, seed) as cluster:
        try:
            for node in cluster.holders():
                cluster.start(node)
            cluster.settle()
            yield cluster
            cluster.check_logs()
        except BaseException:
            cluster.show_logs()
            raise
