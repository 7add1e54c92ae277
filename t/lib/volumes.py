"""t/lib/volumes.py: a durable cluster whose data directories can be unmounted, for tests of the cluster's identity."""

import os
import re

import durable_nodes
import testlib
import voting


def identity_of(node):
    return node.stats("node")["cluster_identity"]


class Nodes(durable_nodes.Nodes):
    def identity(self):
        """Waits until all running nodes have one identity, and returns it."""
        def agreed():
            found = {identity_of(node) for node in self.running()}
            return len(found) == 1 and re.fullmatch("[0-9a-f]{16}", found.pop())
        return testlib.wait_for(agreed, "one identity")[0]

    def unmount(self, *nodes):
        for node in nodes:
            os.rename(self.data_dir(node), self.data_dir(node) + ".volume")

    def interim_dir(self, node):
        return self.data_dir(node) + ".interim"

    def mount(self, *nodes):
        for node in nodes:
            os.rename(self.data_dir(node), self.interim_dir(node))
            os.rename(self.data_dir(node) + ".volume", self.data_dir(node))

    def start_unmounted(self):
        """Bootstraps a second cluster at the same addresses, and returns its identity."""
        self.unmount(*self.nodes)
        voting.start(*self.nodes)
        self.wait_durable()
        return self.identity()

    def expect_recovery(self, identity, outdated=()):
        """Only the OUTDATED nodes may have set their journals aside."""
        self.expect_warm()
        assert self.identity() == identity
        assert not [name for node in self.running() if node not in outdated for name in os.listdir(self.data_dir(node)) if name.startswith("set-aside")]
