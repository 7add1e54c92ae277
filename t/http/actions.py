#!/usr/bin/python3
"""/v1/history shows what users have done: once, on every node, and with key prefixes only for those who may list keys."""

import base64
import json
import os
import struct
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "users"))
import testlib  # noqa: E402
import web  # noqa: E402
from forms import full_test  # noqa: E402
from logging_in import Nodes, edit  # noqa: E402
from passwords import hashed  # noqa: E402
from resp import Resp  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

USERS = "".join(f"{name} {hashed('pw')} all\n" for name in ("ops", "text", "binary", "rest", "near")) + f"viewer {hashed('pw')} read\n* read\n"
OF_USERS = {"flush", "flush_prefix", "pause", "unpause", "backup", "restore_begin", "restore", "user", "setting"}


def ask(server, path, user="ops", method="GET"):
    status, _, body = web.ask(web.http_port(server), path, method, Authorization="Basic " + base64.b64encode(user.encode() + b":pw").decode())
    assert status in (200, 204), (status, body)
    return body


def events(server, user="ops"):
    return [event for event in json.loads(ask(server, "/v1/history", user))["events"] if event["kind"] in OF_USERS]


def summary(server):
    return sorted((event["kind"], event.get("user", "?"), event["detail"], event.get("prefix", ""), event.get("count")) for event in events(server))


def packet(opcode, key=b"", value=b""):
    return struct.pack(">BBHBBHIIQ", 0x80, opcode, len(key), 0, 0, 0, len(key + value), 0, 0) + key + value


class Actions(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.users = self.directory / "users"
        self.users.write_text(USERS)
        self.options = ["-t", "1", "-v", "--http=127.0.0.1:0", f"--users={self.users}"]

    def redis(self, server, user="ops"):
        c = self.enterContext(Resp(server.port))
        self.assertEqual(c.call("AUTH", user, "pw"), "OK")
        return c

    def text(self, server, request):
        with server.connect() as c:
            self.assertEqual(c.ask(b"set auth 0 0 7\r\ntext pw\r\n"), b"STORED\r\n")
            self.assertEqual(c.ask(request + b"\r\n"), b"OK\r\n")

    def expect(self, server, expected):
        testlib.wait_for(lambda: len(events(server)) >= len(expected), lambda: summary(server))
        self.assertEqual(summary(server), sorted(expected))

    def act(self, server):
        """Returns the summary that must follow."""
        self.text(server, b"flush_all")
        self.text(server, b"flush_prefix secret:")
        with server.connect() as c:
            c.send(packet(0x21, b"PLAIN", b"\0binary\0pw") + packet(0x08) + packet(0x07))
            c.rest()
        ask(server, "/v1/prefixes/secret,%25", "rest", "DELETE")
        self.assertIn("NOPERM", self.redis(server, "viewer").call("FLUSHALL"))
        c = self.redis(server)
        for command in "FLUSHALL", "FLUSHALL ASYNC", "SELECT 3", "FLUSHDB", "CLIENT PAUSE 60000 WRITE", "CLIENT UNPAUSE", "CONFIG SET timeout 900", "SET k v":
            self.assertEqual(c.call(*command.split()), "OK", command)
        url, backup = f"redis://ops:pw@127.0.0.1:{server.port}", self.directory / "backup"
        run_ringctl("backup", "--consistent", backup, at=url)
        run_ringctl("restore", "--force", backup, at=url)
        return [("flush", "text", "", "", 1), ("flush", "binary", "", "", 1), ("flush", "ops", "", "", 2), ("flush_prefix", "ops", "database 3", "", 1),
                ("flush_prefix", "text", "prefix in database 0", "secret:", 1), ("flush_prefix", "rest", "prefix in database 0", "secret,%", 1),
                ("pause", "ops", "writes", "", 1), ("unpause", "ops", "", "", 1), ("setting", "ops", "idle_timeout: 0 -> 900", "", 1),
                ("pause", "ops", "writes, for a backup", "", 1), ("backup", "ops", "", "", 1),
                ("restore_begin", "ops", "add", "", 1), ("restore", "ops", "complete", "", 1)]

    def test_standalone(self):
        server = self.enterContext(testlib.Server(*self.options, user="root"))
        self.assertEqual(events(server), [])
        expected = self.act(server)
        self.redis(server, "near").pipeline([("FLUSH_PREFIX", i) for i in range(200)])
        expected += [("flush_prefix", "near", "prefix in database 0", prefix, 1 if prefix else 195) for prefix in ("", *"01234")]
        self.text(server, b"debugtime 5")
        self.expect(server, expected)
        self.assertEqual(len(events(server, "viewer")), len(expected))
        self.assertNotIn(b"secret", ask(server, "/v1/history", "viewer"))

    @full_test
    def test_no_prefix_without_dumps(self):
        server = self.enterContext(testlib.Server(*self.options, "-X", user="root"))
        self.text(server, b"flush_prefix secret:")
        self.expect(server, [("flush_prefix", "text", "prefix in database 0", "", 1)])

    @full_test
    def test_every_node_shows_each_once(self):
        cluster = self.enterContext(testlib.Cluster(3, self.options))
        secret = self.directory / "secret"
        secret.touch(0o600)
        secret.write_text(run_ringctl("sidecar-secret", secret=cluster.secret).stdout)
        sidecar = self.enterContext(testlib.Server("--sidecar", "--join=" + cluster.list[0].split("=")[1], f"--secret={secret}", *self.options, user="root"))
        expected = self.act(cluster.nodes[1])
        near = self.redis(sidecar, "near")
        self.assertEqual((near.call("FLUSHALL"), near.call("CLIENT", "PAUSE", 1)), ("OK", "OK"))
        run_ringctl("config", "set", "slow-length", 99, at=f"redis://ops:pw@127.0.0.1:{cluster.nodes[2].port}")
        run_ringctl("--users", self.users, "users", "remove", "binary")
        expected += [("flush", "near", "", "", 1), ("pause", "near", "all commands", "", 1), ("setting", "", "slow-length: 256 -> 99", "", 1),
                     ("user", "", "binary was removed", "", 1)]
        for node in cluster.nodes:
            self.expect(node, expected)
        self.text(cluster.nodes[0], b"flush_all 600")
        for node in cluster.nodes:
            self.expect(node, expected + [("flush", "text", "", "", 1)])
            self.assertIn(events(node)[-1]["amount"], (599, 600, 601))

    @full_test
    def test_cluster_users(self):
        users = USERS.replace("ops ", f"ops {hashed('ops')},")
        cluster = self.enterContext(Nodes(3, "-v", "--http=127.0.0.1:0", users=users))
        for node in cluster.nodes:
            web.ready_http_port(node)
        expected = self.act(cluster.nodes[1])
        edit(cluster.nodes[2], "setuser new ~secret:*")
        edit(cluster.nodes[2], "deluser new nobody")
        expected += [("user", "ops", "new was added or changed", "", 1), ("user", "ops", "new nobody (1 of these removed)", "", 1)]
        for node in cluster.nodes:
            self.expect(node, expected)

        # The other nodes can save their promise, but not the longer text.
        for node in cluster.nodes[1:]:
            limit, owner = cluster.saved(node).stat().st_size + 300, cluster.saved(node).stat()
            subprocess.run(["prlimit", f"--pid={node.pid}", f"--fsize={limit}"], user=owner.st_uid, group=owner.st_gid, check=True)
        edit(cluster.nodes[0], "setuser open " + " ".join(f"~prefix{i}:*" for i in range(80)), "UNKNOWN")
        self.expect(cluster.nodes[0], expected + [("user", "ops", "open may have changed: the command ended before the nodes had decided", "", 1)])


if __name__ == "__main__":
    unittest.main()
