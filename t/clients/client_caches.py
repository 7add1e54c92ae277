#!/usr/bin/python3
"""The client-side caches of node-redis and redis-py see writes through another node.

Installs node-redis from npm, and redis-py from conda-forge if micromamba is on PATH, or else from PyPI."""

import sys
import tempfile

import client  # noqa: F401
import testlib
from redis_setup import CLUSTER, install_redis_py, run

with tempfile.TemporaryDirectory(prefix="ringcache-") as directory, testlib.Cluster(3, CLUSTER + ["--redis-version=7.4.0"]) as cluster:
    ports = [node.port for node in cluster.nodes[:2]]
    cluster.wait_linked()
    run("npm", "npm", "install", "--silent", "--ignore-scripts", "--prefix", directory, "redis@6.4.0")
    run("node", "node", "node_redis_cache.js", directory, *ports)
    run("redis-py", sys.executable, "-B", "redis_py_cache.py", install_redis_py(directory + "/python", "6.4.0"), *ports)
