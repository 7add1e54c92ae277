#!/usr/bin/python3
"""Release 0.5.0 keeps the cluster's ACL rules that name Redis 8's commands, and counts keys together with this release."""

import os
import sys

import release
import testlib
from passwords import hashed
from resp import Resp
from ringctl_runner import run_ringctl

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "users"))

from logging_in import FIRST, Nodes, wait_agreed  # noqa: E402

KEYS = [f"k{n}" for n in range(20)]

with Nodes(2, "--scripts", users=FIRST + f"filed {hashed('pw')} rules ~* +@all -@json -del\n", start=False) as cluster:
    wait_agreed(cluster.launch(0, "--cluster-users"), cluster.launch(1, "--cluster-users"))
    new, old = cluster.nodes
    new.wait_output("ACL rules of user filed have no effect")
    assert "filed" in run_ringctl("users", "--users", str(cluster.file), "list").stdout
    old.kill()
    old.program = release.server("0.5.0")
    cluster.file.write_text(FIRST)
    wait_agreed(old := cluster.launch(1, "--cluster-users"))
    with Resp(new.port) as a, Resp(old.port) as b:
        assert a.call("AUTH", "ops", "ops") == b.call("AUTH", "ops", "ops") == "OK"
        assert a.call("ACL", "SETUSER", "eight", "on", ">pw", "~*", "+@all", "-xdelex", "-@bloom", "-del") == "OK"
        assert b.call("ACL", "SETUSER", "eight", "-incr") == "OK"
        new.wait_output("lacks their commands: -xdelex -@bloom")
        for c in a, b:
            testlib.wait_for(lambda: b"+@all -xdelex -@bloom -del -incr" in c.call("ACL", "GETUSER", "eight"), "the rules")
            assert c.call("AUTH", "eight", "pw") == "OK"
            testlib.wait_for(lambda: c.pipeline([("HSETEX", key, "EX", 900, "FIELDS", 1, "f", 1) for key in KEYS]) == [1] * len(KEYS), "the links")
            assert all("ACL failure" in reply for reply in c.pipeline([("EVAL", "return redis.call('DEL', KEYS[1])", 1, key) for key in KEYS]))
            testlib.wait_for(lambda: b"db0:keys=20," in c.call("INFO", "keyspace"), "the count of both nodes")
