#!/usr/bin/python3
"""flush_prefix and FLUSHDB on real servers: all front ends, permissions, and restarts.

    flush.py [--only NAME]
"""

import base64
import os
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import passwords
import restartable
import testlib
import web
from resp import Error, Resp
from ringctl_runner import run_ringctl

FLUSHED = [b"gone:%d" % n for n in range(60)]
KEPT = [b"kept:%d" % n for n in range(60)]


def ringctl(server, *words):
    return run_ringctl("flush-prefix", *words, at=server.port, status=None)


def delete(server, prefix, login=None):
    headers = {"Authorization": "Basic " + base64.b64encode(login).decode()} if login else {}
    return web.ask(web.http_port(server), "/v1/prefixes/" + prefix, "DELETE", **headers)[0]


def rest_and_ringctl(directory, chance):
    with testlib.ringcached(["-v", "--http=127.0.0.1:0"]) as server, Resp(server.port) as c:
        keys = ["a/b c1", "a/b", "r:1", "r*1", "r"]
        assert c.pipeline([["SET", key, "v"] for key in keys]) == ["OK"] * 5
        assert [delete(server, prefix) for prefix in ("a?b", "a" * 201, "", "a/b%20c")] == [400, 400, 404, 204]
        assert [ringctl(server, prefix).returncode for prefix in ("r*", "", "r x", "r" * 201)] == [2] * 4
        assert c.call("MGET", *keys) == [None, b"v", b"v", b"v", b"v"]
        assert ringctl(server, "r:").stdout == ringctl(server, "--force", "r*").stdout == "OK\n"
        assert c.call("MGET", *keys) == [None, b"v", None, None, b"v"]
        testlib.wait_for(lambda: server.stats()["flush_marks"] == "0", "the marks to be dropped")
        assert [server.stats()[name] for name in ("cmd_flush_prefix", "cmd_flush", "curr_items")] == ["3", "0", "2"]
    with testlib.ringcached(["-v", "-F", "--http=127.0.0.1:0"]) as server:
        assert delete(server, "a") == 403 and "not allowed" in ringctl(server, "a").stderr


def users_flush_only_their_prefixes(directory, chance):
    path = os.path.join(directory, "users")
    with open(path, "w", encoding="utf-8") as users:
        users.write("app {0} read,write,flush app:\nwriter {0} read,write\n".format(passwords.hashed("pw")))
    with testlib.ringcached(["-v", "--http=127.0.0.1:0", "--users=" + path]) as server, Resp(server.port) as c, server.connect() as text:
        assert c.call("AUTH", "writer", "pw") == "OK" and c.call("MSET", "app:1", "v", "apple", "v") == "OK"
        assert c.call("FLUSH_PREFIX", "app:").startswith("NOPERM") and c.call("AUTH", "app", "pw") == "OK"
        for command in ["FLUSHDB"], ["FLUSHALL"], ["FLUSH_PREFIX", "app"]:
            reply = c.call(*command)
            assert isinstance(reply, Error) and reply.startswith("NOPERM"), (command, reply)
        assert text.set(b"auth", b"app pw") == b"STORED\r\n"
        assert text.ask(b"flush_all\r\n") == text.ask(b"flush_prefix app\r\n") == b"CLIENT_ERROR not permitted\r\n"
        assert [delete(server, "app", b"app:pw"), delete(server, "app:", b"writer:pw")] == [403, 403]
        assert c.call("GET", "app:1") == b"v" and c.call("FLUSH_PREFIX", "app:1") == "OK" and c.call("GET", "app:1") is None
        assert text.ask(b"flush_prefix app:2\r\n") == b"OK\r\n" and delete(server, "app:3", b"app:pw") == 204
        assert c.call("AUTH", "writer", "pw") == "OK" and c.call("GET", "apple") == b"v"
        for line in ": flush_prefix app refused", ": flush_prefix app:1", ": flush_prefix app:2", ": /v1/prefixes/app:3":
            server.wait_output(line)


def stays_flushed_on_a_node_that_was_down(directory, chance):
    """The nodes that know the flush restart too, so only their memory files have the mark."""
    # Without automatic failover, the stopped node keeps its keys and serves its file when it returns.
    with restartable.Nodes(3, [restartable.MEMORY_FILE, "--failover=off", "--recover-wait=60"]) as cluster:
        first, second, absent = cluster.nodes
        cluster.wait_linked()
        restartable.write(first, FLUSHED + KEPT, b"old")
        restartable.stop(absent)
        with first.connect() as c:
            testlib.wait_for_reply(lambda: c.ask(b"flush_prefix gone:\r\n"), b"OK\r\n", "the flush")
        restartable.stop(first, second)
        for node in cluster.nodes:
            node.launch()
        for node in cluster.nodes:
            node.wait_serving()
        cluster.settle(FLUSHED, {None})
        restartable.expect(cluster.nodes, KEPT, {b"old"})


STORIES = [rest_and_ringctl, users_flush_only_their_prefixes, stays_flushed_on_a_node_that_was_down]

if __name__ == "__main__":
    testlib.tell(STORIES, testlib.arguments_of(__doc__), lambda story: tempfile.TemporaryDirectory(prefix="ringcache-"))
