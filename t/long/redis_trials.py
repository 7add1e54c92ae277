#!/usr/bin/python3
"""The tests of Redis clients at full size: random streams against the reference, a million transfers, and ten kills each under
pub/sub and under transactions. The reference is valkey-server if it is on PATH."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from testlib import run_again  # noqa: E402

STREAMS = [("resp/diff.py", "--rounds", "500"), ("resp/diff.py", "--rounds", "200", "--only", "cluster", "--replicas", "1")]
TRANSFERS = [("resp/transfers.py", "--only", "transfers_keep_their_sum", "--transfers", "1000000"),
             ("resp/scripts.py", "--rounds", "2000")]
KILLS = [("resp/pubsub.py",), ("resp/transfers.py", "--only", "a_node_is_killed"),
         ("resp/scripts.py", "--only", "a_group_stays_whole_if_a_node_is_killed")]

if __name__ == "__main__":
    run_again(STREAMS + TRANSFERS + KILLS * 10)
