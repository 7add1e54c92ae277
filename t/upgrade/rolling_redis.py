#!/usr/bin/python3
"""A cluster of release 0.5.0 is upgraded node by node under load, and rolled back, with Redis data and a pool.

    rolling_redis.py [--only NAME] [--seed N]

The stories and the memcached clients are those of rolling_failover.py. A Redis client edits structures meanwhile.
The full form repeats them with releases 0.3.0 and 0.4.0.
"""

import contextlib
import os
import sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), name) for name in ("", "../lib", "../pools")]

import pooling
import redis_items
import rolling_failover
import testlib
from forms import sized
from rolling_failover import STORIES, without_files

POOL = "cold,prefix=cold:,min=10%"


class Upgrade(rolling_failover.Upgrade):
    def fill(self):
        super().fill()
        self.confirmed = []
        first = self.cluster.nodes[0]
        assert pooling.ask(first, "set " + POOL).startswith("OK")
        self.cluster.ringctl("databases", "group", str(redis_items.DATABASES[-1]))
        testlib.wait_for(self.is_settled, "the cluster to settle")
        redis_items.store(first, self.replicas)

    @contextlib.contextmanager
    def load(self, restarted):
        with super().load(restarted) as stack:
            stack.callback(redis_items.Edits(self.cluster.nodes[restarted - 1], self.chance.getrandbits(32), self.confirmed).finish)
            yield stack
            count = len(self.confirmed)
            testlib.wait_for(lambda: len(self.confirmed) > count, "a confirmed edit")

    def check(self):
        super().check()
        pooling.converge(self.cluster.nodes, POOL)
        for node in self.cluster.nodes:
            redis_items.check(node)
            redis_items.Edits.check(node, self.confirmed)


if __name__ == "__main__":
    for Upgrade.version in sized(["0.5.0"], ["0.3.0", "0.4.0", "0.5.0"]):
        rolling_failover.main(Upgrade, sized([without_files], STORIES), __doc__)
