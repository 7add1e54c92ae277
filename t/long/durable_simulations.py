#!/usr/bin/python3
"""Runs the whole-node simulator with both forms of --durable, from $SEED or a fresh seed."""

import argparse
import os
import sys
import time

import simulations

SEEDS = 1000
FORMS = ["durable"], ["durable-second"], ["queues"], ["queues", "durable-second"], ["queues", "single"], ["queues", "slots"]
FULL_SEEDS = 300
FULL_FORMS = ["durable", "no-eviction"], ["durable-second", "no-eviction", "single"]
LIST_SEEDS = 50  # each takes about 2 s
LIST_FORMS = ["large-list"], ["large-list", "single"], ["large-list", "replicas-2"], ["large-list", "durable-second"]

first = int(os.environ.get("SEED") or time.time())
failed = sum(simulations.run_whole(argparse.Namespace(first=first, seeds=seeds, jobs=1, names=names))
             for seeds, forms in ((SEEDS, FORMS), (FULL_SEEDS, FULL_FORMS), (LIST_SEEDS, LIST_FORMS)) for names in forms)
sys.exit(1 if failed else 0)
