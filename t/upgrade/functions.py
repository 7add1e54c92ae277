#!/usr/bin/python3
"""Libraries of functions are refused while a member runs release 0.3.0, and work once it is upgraded."""

import release
import testlib
from resp import Resp

CODE = "#!lua name=lib\nredis.register_function('f', function() return 1 end)"

with testlib.Cluster(2, ["-m", "64", "-t", "1", "--scripts"], program=release.server("0.3.0")) as cluster:
    first, second = cluster.nodes
    first.stop()
    first.program = testlib.ringcached_path()
    first.start()
    cluster.wait_linked()
    with Resp(first.port) as c:
        for command in ("FUNCTION", "LOAD", CODE), ("FUNCTION", "DUMP"), ("FCALL", "f", 1, "k"):
            assert "node n1 runs a release before 0.4.0" in (reply := c.call(*command)), reply
        harmless = [("FUNCTION", "LIST"), ("FUNCTION", "FLUSH")]
        assert c.pipeline(harmless) == c.pipeline([("MULTI",), *harmless, ("EXEC",)])[-1] == [[], "OK"]
        second.stop()
        second.program = first.program
        second.start()
        testlib.wait_for(lambda: c.call("FUNCTION", "LOAD", "REPLACE", CODE) == b"lib", "a loaded library")
    with Resp(second.port) as c:
        assert c.call("FCALL", "f", 0) == 1
