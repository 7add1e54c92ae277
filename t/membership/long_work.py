"""t/membership/long_work.py: helpers for the tests of time limits that count from the last progress."""

import json
import subprocess

import preload
import testlib
from ringctl_runner import ringctl_command, run_ringctl

KEYS, VALUE = [b"key:%d" % n for n in range(2000)], b"v" * 10000


def fill(node, keys=KEYS):
    with node.connect() as c:
        assert all(c.set(key, VALUE) == b"STORED\r\n" for key in keys)
        assert c.ask(b"wait 1 10000\r\n") == b"WAIT 1\r\n"


def begin_hasty_wait(cluster, node, *options, seconds=4, at=None):
    """A `ringctl wait` whose default limit is SECONDS. If NODE may not answer, AT has its peer port too."""
    with preload.library("fast_clock", f"-DFACTOR={600 // seconds}"):
        process = subprocess.Popen(ringctl_command("wait", *options, at=at or node.port, secret=cluster.secret),
                                   stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
        assert b"waiting" in process.stderr.readline()
    return process


def status_of(process):
    process.communicate(timeout=testlib.PATIENCE)
    return process.returncode


def await_progress(cluster, node, *kinds):
    """Until `ringctl status` has a share and a time for work of one of the KINDS."""
    def status(*options):
        return run_ringctl("status", *options, at=node.port, secret=cluster.secret, status=None).stdout

    def shows():
        found = [trouble.get("progress", {}) for trouble in json.loads(status("-j"))["troubles"]]
        return any(one.get("work") in kinds and 0 <= one["percent"] < 100 and one.get("seconds_left", 0) > 0 for one in found)

    testlib.wait_for(shows, "progress in JSON")
    testlib.wait_for(lambda: "% done, about " in status(), "progress for people")
