#!/usr/bin/python3
"""Restarts each cluster of t/replicate/full_restart.py in every way. No item is lost."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "replicate"))

import full_restart  # noqa: E402

if __name__ == "__main__":
    full_restart.every_item_is_kept(stride=1)
