#!/usr/bin/python3
"""The capacity of `ringctl status` is what can really be written, or unknown. The dashboard's data agrees."""

import json
import os
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
import web  # noqa: E402
from resp import Error, Resp  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

MB = 1 << 20
VALUE = b"x" * 20000
OPTIONS = ["-t", "1", "--http=127.0.0.1:0"]


def capacity(node, secret=None):
    """Waits until the text, the JSON and the HTTP route agree."""
    def agreed():
        found = json.loads(run_ringctl("-j", "status", at=node.port, secret=secret, status=None).stdout)["capacity"]
        text = run_ringctl("status", at=node.port, secret=secret, status=None).stdout
        over_http = json.loads(web.ask(web.http_port(node), "/v1/cluster")[2])["capacity"]
        return found == over_http and "\ncapacity: %s\n" % found["text"] in text and found
    return testlib.wait_for(agreed, "one capacity")


def write(node, size, prefix):
    """Returns the bytes that were accepted before the first refusal."""
    with Resp(node.port, timeout=testlib.PATIENCE) as r:
        for first in range(0, int(size) // len(VALUE), 10):
            replies = r.pipeline([("SET", "%s:%d" % (prefix, first + n), VALUE) for n in range(10)])
            errors = [reply for reply in replies if isinstance(reply, Error)]
            assert all(error.startswith("OOM") for error in errors), errors
            if errors:
                return first * len(VALUE)
    return size


def a_limit_above_the_machine():
    machine = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    with testlib.Server(*OPTIONS, "-m", str(machine // MB + 1024)) as server:
        found = capacity(server)
        assert found["known"] and 0 < found["writable_bytes"] < machine and "-m exceeds" in found["text"], found


def a_server_that_refuses():
    with testlib.Server(*OPTIONS, "-m", "16", "-M") as server:
        found = capacity(server)
        assert "(" not in found["text"] and 0.8 < write(server, 32 * MB, "key") / found["writable_bytes"] <= 1, found
        assert capacity(server)["writable_bytes"] == 0


def full_memory_beside_free_flash():
    with tempfile.TemporaryDirectory(prefix="ringcache-capacity-") as directory, \
            testlib.Server(*OPTIONS, "-m", "16", "--flash=%s/flash:32m" % directory, user="root") as server:
        empty = capacity(server)
        assert 36 * MB < empty["writable_bytes"] < 48 * MB and "on flash" in empty["text"] and "then items are evicted" in empty["text"], empty
        written = 0
        while int(server.stats("flash")["live_bytes"]) < 4 * MB:
            assert written < 1000 * MB
            written += write(server, MB, written)
        found = capacity(server)
        assert int(server.stats()["writable_bytes"]) < 4 * MB and found["used_bytes"] > 16 * MB, found
        assert 0.85 < (found["used_bytes"] + found["writable_bytes"]) / empty["writable_bytes"] < 1.05, (empty, found)


def three_durable_shards():
    options = [*OPTIONS, "-m", "16", "--profile=redis", "--data-dir={directory}", "--ring=slots", "--placement=sharded"]
    with restartable.Nodes(3, options, kill_at_end=True) as cluster:
        a, b, c = cluster.nodes
        voting.wait_healthy(cluster.nodes)
        found = testlib.wait_for(lambda: "failover" in (found := capacity(a, cluster.secret))["text"] and found, "room for a failover")
        assert found["known"] and 14 * MB < found["writable_bytes"] <= 16 * MB, found
        written = write(a, 8 * MB, "before")
        left = capacity(a, cluster.secret)["writable_bytes"]

        # The two survivors get all keys, and take about what was promised.
        voting.power_off(c)
        restartable.wait_failover([a, b], c)
        testlib.wait_for(lambda: all(int(node.stats()["bytes"]) >= written for node in (a, b)), "a replica of every key")
        voting.wait_writable([a, b])
        accepted = write(a, 32 * MB, "after")
        assert abs(accepted - left) < 2 * MB, (accepted, left)

        voting.power_off(b)
        found = testlib.wait_for(lambda: "quorum" in (found := capacity(a, cluster.secret))["text"] and found, "the loss of quorum")
        assert found["known"] is False and found["text"] == "unknown (there is no quorum)", found
        assert isinstance(found["used_bytes"], int) and isinstance(found["writable_bytes"], int), found


if __name__ == "__main__":
    restartable.run_overlapping([a_limit_above_the_machine, a_server_that_refuses, full_memory_beside_free_flash, three_durable_shards], __doc__)
