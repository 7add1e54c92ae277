#!/usr/bin/python3
"""A rolling upgrade can add --cluster-users. A sidecar of 0.4.0 serves until its password is retired."""

import os
import sys

import release
import testlib
from passwords import hashed

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "users"))

from logging_in import Nodes, client, edit, stats, wait_agreed, wait_login  # noqa: E402

for version in "0.2.0", "0.3.0", "0.4.0":
    with Nodes(2, start=False, program=release.server(version)) as cluster:
        for node in cluster.launch_all():
            testlib.wait_for(lambda: testlib.listens(node.port), "the port")
        for node in cluster.nodes:
            node.kill()
            node.program = testlib.ringcached_path()
            wait_login(cluster.launch(node.number, "--cluster-users"))
            if node.number == 0 and version == "0.3.0":  # the refusal takes 1.5 s
                edit(node, "remove gone", "node n1 runs a release before 0.5.0")
        wait_agreed(*cluster.nodes)
        cluster.program = release.server("0.4.0")
        sidecar = cluster.sidecar(f"--users={cluster.file}")
        wait_login(sidecar)
        with client(sidecar, "app") as c:
            edit(node, "add-password app " + hashed("new"))
            testlib.wait_for_reply(lambda: c.ask(b"ms k 1\r\n1\r\n"), b"HD\r\n", "a write through the sidecar")
            edit(node, "retire-passwords app")
            assert c.ask(b"ms k 1\r\n2\r\n") == b"CLIENT_ERROR not permitted\r\n"
        testlib.wait_for(lambda: stats(node)["users_sidecars_behind"] == "1", "the report of the sidecar")
