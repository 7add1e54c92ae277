"""What the tests of the table of pools share."""

import signal
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import testlib
from ringctl_runner import run_ringctl


def ask(server, words):
    with testlib.Connection(server.port) as client:
        return client.ask(b"pools %s\r\n" % words.encode()).decode().strip()


def table(server):
    """The pools in effect, without a default pool that has no settings."""
    with testlib.Connection(server.port) as client:
        lines = client.ask(b"pools list\r\n", b"END\r\n").decode().splitlines()
    return [line[5:] for line in lines if line.startswith("POOL ") and line != "POOL default"]


def ringctl(server, *words, status=0):
    return run_ringctl("-t", "60000", *words, at=server.port, status=status).output


def converge(servers, *pools):
    testlib.wait_for(lambda: all(table(server) == list(pools) for server in servers), lambda: "%s: %s" % (pools, list(map(table, servers))))


def reload(server):
    """Returns whether the server has accepted its file."""
    before = server.stats()["config_reloads"]
    server.process.send_signal(signal.SIGHUP)
    testlib.wait_for(lambda: server.stats()["config_reloads"] != before, "a reload")
    return server.stats()["config_reload_failed"] == "0"
