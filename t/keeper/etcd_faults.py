#!/usr/bin/python3
"""What faults.py does to nodes that vote, once more where an etcd decides in their place."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import etcd  # noqa: E402
from forms import sized  # noqa: E402
from testlib import run_again  # noqa: E402

STORIES = sized(["is_cut_off"], ["dies", "is_cut_off", "two_restart_at_once"])

if __name__ == "__main__":
    etcd.path()
    run_again([("keeper/faults.py", "--only", story) for story in STORIES], RINGCACHED_ETCD="1")
