#!/usr/bin/python3
"""Nodes of release 0.5.0 and new ones are paused in one cluster. No read may be stale, and no waited write may be lost.

    pauses.py [--seed N]

Two new nodes resync only the changed keys. With the old node, they compare all items.
"""

import os
import sys
import time

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))

import rolling_failover
import testlib


class Upgrade(rolling_failover.Upgrade):
    version = "0.5.0"

    def pause(self, number):
        """The keys change after the node has failed over."""
        other = (number + 1) % 3
        self.ledger.failures.append(time.monotonic())
        with self.cluster.nodes[number].standing_still():
            testlib.wait_for(lambda: "~" in self.cluster.nodes[other].stats("cluster")["topology"], "the failover")
            self.change_keys(other)
        testlib.wait_for(self.is_settled, "the cluster to recover")
        self.check()

    def there_and_back(self, with_crashes=False):
        testlib.wait_for(self.is_settled, "the cluster to settle")
        self.fill()
        for number in range(2):
            self.restart(number, testlib.ringcached_path())
        for number in range(3):
            self.pause(number)
        figures = self.cluster.nodes[0].stats("replication")
        assert figures["n2:partial_resyncs"] == "0" and int(figures["n2:comparisons"]) > 0, figures
        print("partial resyncs between the new nodes:", figures["n1:partial_resyncs"])


if __name__ == "__main__":
    rolling_failover.main(Upgrade, [rolling_failover.without_files], __doc__)
