#!/usr/bin/python3
"""Runs the whole-node simulator with both forms of --durable, from $SEED or a fresh seed."""

import argparse
import os
import sys
import time

import simulations

SEEDS = 1000
FORMS = ["durable"], ["durable-second"], ["queues"], ["queues", "durable-second"], ["queues", "single"], ["queues", "slots"]

first = int(os.environ.get("SEED") or time.time())
failed = sum(simulations.run_whole(argparse.Namespace(first=first, seeds=SEEDS, jobs=1, names=names)) for names in FORMS)
sys.exit(1 if failed else 0)
