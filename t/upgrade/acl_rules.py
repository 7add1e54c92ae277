#!/usr/bin/python3
"""Release 0.3.0 cannot apply Redis' ACL rules, so it never runs the script of a user that has some.
Release 0.4.0 refuses the commands of a script if it cannot express their rules. Its sidecars get no more than the nodes grant."""

import contextlib
import os
import tempfile

import release
import testlib
from forms import FULL
from resp import Error, Resp

KEYS = [f"k{n}" for n in range(20)]
SCRIPTS = [("EVAL", "return redis.call('DEL', KEYS[1])", 1, key) for key in KEYS]


@contextlib.contextmanager
def upgraded(version, lines):
    """Yields a client of a node that has LINES in its redis.conf. The other node runs VERSION."""
    with tempfile.NamedTemporaryFile("w") as conf, \
            testlib.Cluster(2, ["-m", "64", "-t", "1", "--scripts"], program=release.server(version)) as cluster:
        print('dir /none\nsave ""\n' + lines, file=conf, flush=True)
        os.chmod(conf.name, 0o644)
        first = cluster.nodes[0]
        first.stop()
        first.program = testlib.ringcached_path()
        first.options += ["--redis-conf=" + conf.name, "--profile=cache"]
        first.start()
        cluster.wait_linked()
        with Resp(first.port) as client:
            yield client


if FULL:
    with upgraded("0.3.0", "user app on >pw ~* +@all -del") as c:
        assert c.call("AUTH", "app", "pw") == "OK"
        assert c.pipeline([("SET", key, 1) for key in KEYS]) == ["OK"] * len(KEYS)
        for reply in c.pipeline(SCRIPTS):
            assert "node n1 runs a release before 0.4.0" in reply, reply
        assert c.pipeline([("MULTI",), *(("INCR", key) for key in KEYS), ("EXEC",)])[-1] == [2] * len(KEYS)
        assert c.call("AUTH", "default", "any") == "OK" and c.pipeline(SCRIPTS) == [1] * len(KEYS)

with upgraded("0.4.0", "rename-command incr plus\nuser app on >pw %R~k* +@all (~other +@all)") as c:
    assert c.pipeline([("SET", key, 1) for key in KEYS]) == ["OK"] * len(KEYS)
    replies = c.pipeline([("EVAL", "return redis.call('INCR', KEYS[1])", 1, key) for key in KEYS])
    assert all(isinstance(reply, Error) for reply in replies) and any("ACL failure" in reply for reply in replies), replies
    assert c.call("AUTH", "app", "pw") == "OK"
    for reply in c.pipeline([("EVAL_RO", "return redis.call('GET', 'secret')", 1, key) for key in KEYS]):
        assert "ACL failure" in reply, reply
    assert c.pipeline([("GET", key) for key in KEYS]) == [b"1"] * len(KEYS)
    assert c.call("MGET", *KEYS) == [b"1"] * len(KEYS)

SAME = 'dir /none\nsave ""\n'
with tempfile.NamedTemporaryFile("w") as new, tempfile.NamedTemporaryFile("w") as old:
    for file, text in (new, "user app on >pw %R~k* %W~w +@all\nrename-command keys names\nrename-command flushall wipe"), (old, "user app on >pw ~* +@all"):
        print(SAME + text, file=file, flush=True)
        os.chmod(file.name, 0o644)
    with testlib.Cluster(2, ["-m", "64", "-t", "1", "--redis-conf=" + new.name]) as nodes, \
            testlib.Server("--sidecar", "-t", "1", "--join=" + nodes.list[0].split("=")[1], "--secret=" + nodes.secret.name, "--redis-conf=" + old.name,
                           program=release.server("0.4.0")) as sidecar, Resp(sidecar.port) as c:
        testlib.wait_for(lambda: c.pipeline([("SET", key, 1) for key in KEYS]) == ["OK"] * len(KEYS), "the links of the sidecar")
        assert c.pipeline([("RPUSH", key + "q", "job") for key in KEYS]) == [1] * len(KEYS)
        assert c.call("AUTH", "app", "pw") == "OK" and c.call("SET", "w", 1) == "OK"
        for line in "FLUSHALL", "KEYS *", "GET w", "SET w 2 GET", "SET k1 2", "DEL k1 k2", "RENAME k1 w", "EVAL_RO return(redis.call('GET','w')) 1 k1":
            assert isinstance(c.call(*line.split()), Error), line
        assert c.call("MGET", *KEYS) == [b"1"] * len(KEYS)
        assert isinstance(c.call("BRPOP", *(key + "q" for key in KEYS), 1), Error)
        assert c.call("EXISTS", *(key + "q" for key in KEYS)) == len(KEYS)
