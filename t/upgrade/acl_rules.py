#!/usr/bin/python3
"""Release 0.3.0 cannot apply Redis' ACL rules, so it never runs the script of a user that has some."""

import os
import tempfile

import release
import testlib
from resp import Resp

KEYS = [f"k{n}" for n in range(20)]
SCRIPTS = [("EVAL", "return redis.call('DEL', KEYS[1])", 1, key) for key in KEYS]

with tempfile.NamedTemporaryFile("w") as conf, \
        testlib.Cluster(2, ["-m", "64", "-t", "1", "--scripts"], program=release.server("0.3.0")) as cluster:
    print('dir /none\nsave ""\nuser app on >pw ~* +@all -del', file=conf, flush=True)
    os.chmod(conf.name, 0o644)
    first = cluster.nodes[0]
    first.stop()
    first.program = testlib.ringcached_path()
    first.options += ["--redis-conf=" + conf.name, "--profile=cache"]
    first.start()
    cluster.wait_linked()
    with Resp(first.port) as c:
        assert c.call("AUTH", "app", "pw") == "OK"
        assert c.pipeline([("SET", key, 1) for key in KEYS]) == ["OK"] * len(KEYS)
        for reply in c.pipeline(SCRIPTS):
            assert "node n1 runs a release before 0.4.0" in reply, reply
        assert c.pipeline([("MULTI",), *(("INCR", key) for key in KEYS), ("EXEC",)])[-1] == [2] * len(KEYS)
        assert c.call("AUTH", "default", "any") == "OK" and c.pipeline(SCRIPTS) == [1] * len(KEYS)
