#!/usr/bin/env python3
"""t/cli/test_loading.py: a server that was started as redis-server answers while it loads its journal or Redis' files."""

import contextlib
import os
import select
import shutil
import socket
import ssl
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import preload  # noqa: E402
import testlib  # noqa: E402
from certificates import Certificates  # noqa: E402
from forms import full_test  # noqa: E402
from resp import Resp, encode  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

LOADING = "LOADING Redis is loading the dataset in memory"
KEYS = 64
VALUE = bytes(1 << 16)
LOGIN = ["--requirepass", "pw", "--user", "reader", "on", ">r", "~*", "+get", "+ping", "--rename-command", "INFO", "facts"]


def info(client, *sections, command="INFO"):
    return dict(line.split(":", 1) for line in client.call(command, *sections).decode().split("\r\n") if ":" in line)


def arrived(client):
    """The bytes that wait in the socket."""
    return client.socket.recv(100, socket.MSG_PEEK) if select.select([client.socket], [], [], 0)[0] else None


class Base(unittest.TestCase):
    """A subclass has loading(), which starts a server whose load hangs until finish() is called."""

    appendonly = "yes"

    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.port, self.other_port = testlib.free_ports(2)
        (self.directory / "bin").mkdir()
        self.program = self.directory / "redis-server"
        self.program.symlink_to(shutil.copy(testlib.ringcached_path(), self.directory / "bin"))

    def start(self, *words):
        return testlib.Server("--bind", "127.0.0.1", "--port", str(self.port), "--maxmemory", "64mb", "--appendonly", self.appendonly, *words,
                              program=str(self.program), listen=False, user=None, verbose=0, cwd=self.directory)

    def connect(self, **options):
        def attempt():
            with contextlib.suppress(ConnectionRefusedError):
                return Resp(self.port, **options)
            return None
        return self.enterContext(testlib.wait_for(attempt, "the open port"))

    def logged_in(self):
        client = self.connect()
        self.assertEqual(client.call("AUTH", "pw"), "OK")
        return client

    def finish(self, server):
        self.release()
        server.wait_output("Ready to accept connections")


class Stories:
    def test_clients_are_answered_and_go_on_afterwards(self):
        with self.loading(*LOGIN, "--notify-keyspace-events", "KA", "--timeout", "100", "--unixsocket", "socket") as server:
            client, reader, subscriber, memcached, config = (self.connect() for _ in range(5))
            memcached.socket.sendall(b"version\r\n")
            self.assertRegex(client.call("PING"), "^NOAUTH")
            self.assertRegex(client.call("AUTH", "wrong"), "^WRONGPASS")
            self.assertEqual(client.call("HELLO", 3, "AUTH", "default", "pw", "SETNAME", "early")[b"proto"], 3)
            self.assertEqual(client.pipeline([("PING",), ("SELECT", 1), ("SET", "refused", 1), ("GET", "k0"), ("DBSIZE",), ("FLUSHALL",),
                                              ("EVAL", "return 1", 0), ("CLIENT", "SETINFO", "lib-name", "t"), ("ECHO", "e"), ("ROLE",)]),
                             [LOADING, "OK", *[LOADING] * 5, "OK", b"e", [b"master", 0, []]])
            self.assertEqual(client.pipeline([("MULTI",), ("SET", "refused", 1), ("CONFIG", "SET", "timeout", 1), ("EXEC",)]),
                             ["OK", LOADING, LOADING, "EXECABORT Transaction discarded because of previous errors."])
            self.assertEqual(client.pipeline([("MULTI",), ("ECHO", "e"), ("EXEC",)])[2], [b"e"])
            self.assertRegex(client.call("INFO"), "^ERR unknown command")
            self.assertRegex(client.call("GET"), "^ERR wrong number")
            self.assertEqual(client.call("CONFIG", "GET", "timeout", "appendonly", "maxmemory"),
                             {b"timeout": b"100", b"appendonly": b"yes", b"maxmemory": b"%d" % (64 << 20)})
            self.assertEqual(client.call("CLIENT", "TRACKING", "ON", "BCAST"), "OK")
            self.assertEqual(reader.pipeline([("AUTH", "reader", "r"), ("GET", "k0")]), ["OK", LOADING])
            self.assertRegex(reader.call("DEL", "k0"), "^NOPERM")
            subscriber.pipeline([("AUTH", "pw"), ("PSUBSCRIBE", "*")])
            self.assertEqual(client.call("PUBLISH", "news", "early"), 1)
            self.assertEqual(subscriber.read()[3], b"early")
            config.call("AUTH", "pw")
            config.send("CONFIG", "SET", "maxmemory", "60mb")
            with socket.socket(socket.AF_UNIX) as local:
                local.connect(str(self.directory / "socket"))
                local.sendall(b"auth pw\r\nping\r\nquit\r\n")
                self.assertEqual(local.makefile("rb").read(), f"+OK\r\n-{LOADING}\r\n+OK\r\n".encode())
            self.advance()
            testlib.wait_for(lambda: int(info(client, "persistence", command="FACTS")["loading_loaded_bytes"]) > 0, "progress")
            facts = info(client, command="FACTS")
            self.assertEqual((facts["loading"], facts["connected_clients"]), ("1", "5"))
            self.assertGreater(int(facts["loading_total_bytes"]), KEYS * len(VALUE))
            self.assertTrue(0 < float(facts["loading_loaded_perc"]) <= 100 and int(facts["loading_eta_seconds"]) > 0)
            self.assertEqual((arrived(memcached), arrived(config)), (None, None))
            half = encode("GET", "k0")
            reader.socket.sendall(half[:9])

            self.finish(server)
            reader.socket.sendall(half[9:])
            self.assertEqual(reader.read(), VALUE)
            self.assertEqual(config.read(), "OK")
            self.assertRegex(memcached.file.readline(), b"^VERSION|unauthenticated")
            self.assertEqual(client.pipeline([("GET", "refused"), ("DBSIZE",), ("CLIENT", "GETNAME")]), [None, 0, b"early"])
            self.assertRegex(client.call("CLIENT", "INFO"), rb" age=\d\d? .* db=1 .* resp=3")
            facts = info(client, command="FACTS")
            self.assertEqual((facts["loading"], facts["maxmemory"], "loading_total_bytes" in facts), ("0", str(60 << 20), False))
            self.assertEqual(config.pipeline([("DBSIZE",), ("SET", "late", 1)]), [KEYS, "OK"])
            self.assertEqual(subscriber.read()[2:], [b"__keyspace@0__:late", b"set"])
            self.assertEqual(client.read(), [b"invalidate", [b"late"]])
            self.assertEqual(config.call("WAITAOF", 1, 0, 0), [1, 0])
            server.kill()
        with self.start().wait_output("Ready to accept connections"):
            self.assertEqual(self.connect().call("GET", "late"), b"1")

    def test_a_load_delays_no_password_and_feigns_no_flush_or_save(self):
        with self.loading() as server:
            client = self.connect()
            saved_at = client.call("LASTSAVE")
            self.assertEqual(client.pipeline([("CONFIG", "SET", "requirepass", "pw"), ("FLUSHALL",), ("BGSAVE",)]), ["OK", LOADING, LOADING])
            self.assertRegex(self.connect().call("PING"), "^NOAUTH")
            testlib.wait_for(lambda: time.time() > saved_at + 1, "the next second")
            self.finish(server)
            self.assertEqual(self.logged_in().pipeline([("LASTSAVE",), ("DBSIZE",), ("CONFIG", "RESETSTAT")]), [saved_at, KEYS, "OK"])
            server.wait_output("resetstat")
            self.assertNotRegex(server.output(), "flushall|bgsave")

    def test_a_first_password_stops_a_waiting_write(self):
        with self.loading() as server:
            memcached, client = self.connect(), self.connect()
            memcached.socket.sendall(b"delete k0\r\n")
            testlib.wait_for_value(lambda: info(client)["blocked_clients"], "1", "the held client")
            self.assertEqual(client.call("ACL", "SETUSER", "default", ">pw"), "OK")
            self.assertEqual(memcached.file.read(), b"")
            self.assertRegex(self.connect().call("PING"), "^NOAUTH")
            self.finish(server)
            self.assertEqual(client.call("DBSIZE"), KEYS)

    def test_shutdown_runs_no_waiting_write_and_loses_nothing(self):
        with self.loading() as server:
            memcached, client = self.connect(), self.connect()
            memcached.socket.sendall(b"delete k0\r\n")
            testlib.wait_for_value(lambda: info(client)["blocked_clients"], "1", "the held client")
            client.send("SHUTDOWN", "SAVE")
            self.assertEqual(self.stopped(server), 0)
            self.assertEqual(memcached.file.read(), b"")
        with self.loading() as server:
            self.finish(server)
            self.assertEqual(self.connect().call("DBSIZE"), KEYS)

    @full_test
    def test_tls_and_real_clients(self):
        certificates = Certificates(self.directory / "certs")
        context = ssl.create_default_context(cafile=certificates.file("ca.pem"))
        with self.loading("--tls-port", str(self.other_port), "--tls-cert-file", certificates.file("n1.pem"), "--tls-auth-clients", "no",
                          "--tls-key-file", certificates.file("n1.key"), "--requirepass", "pw") as server:
            self.logged_in()
            said = subprocess.run(["redis-cli", "-p", str(self.port), "-a", "pw", "--no-auth-warning", "ping"], capture_output=True, text=True, check=False)
            self.assertEqual(said.stdout.strip(), LOADING)
            with Resp(self.other_port, tls=context) as client:
                self.assertEqual(client.pipeline([("AUTH", "pw"), ("PING",)]), ["OK", LOADING])
                self.finish(server)
                self.assertEqual(client.call("GET", "k0"), VALUE)

    @full_test
    def test_the_limits_of_clients_hold_and_do_not_disturb_the_load(self):
        with self.loading("--maxclients", "2", "--timeout", "1", "--min-replicas-to-write", "1") as server:
            monitor, idle = self.connect(), self.connect()
            self.assertEqual(monitor.pipeline([("CLIENT", "PAUSE", 100000, "WRITE"), ("MONITOR",)]), ["OK", "OK"])
            self.assertEqual(idle.call("CONFIG", "GET", "min-replicas-to-write")[1], b"1")
            self.assertRegex(self.connect().read(), "max number of clients")
            self.assertEqual(idle.file.read(), b"")
            self.finish(server)
            self.assertEqual(self.connect().call("GET", "k0"), VALUE)
            self.assertEqual(monitor.read().split(" ", 3)[3], '"GET" "k0"')


class Journal(Base, Stories):
    @classmethod
    def setUpClass(cls):
        cls.enterClassContext(preload.library("failing_disk"))

    def loading(self, *words):
        self.orders = self.directory / "ringcache.orders"
        if not self.orders.exists():
            with self.start().wait_output("Ready to accept connections"):
                self.connect().pipeline([("SET", f"k{n}", VALUE) for n in range(KEYS)])
        self.orders.write_text("r")
        return self.start(*words)

    def advance(self):
        pass

    def release(self):
        self.orders.write_text("-")

    def stopped(self, server):
        testlib.wait_for(lambda: "ShdPnd:\t0000000000000000" not in Path(f"/proc/{server.pid}/status").read_text(), "the signal")
        self.release()
        return server.wait()

    def test_ringctl_status_shows_the_progress(self):
        with self.loading() as server:
            testlib.wait_for(lambda: "% done, about " in run_ringctl("status", "--timeout=300", at=self.port, status=3).stderr, "the progress")
            self.finish(server)

    def test_a_start_that_fails_after_the_load_ends_the_process(self):
        with self.loading() as server:
            client = self.connect()
            self.assertEqual(client.call("PING"), LOADING)
            (self.directory / "ringcache" / "functions").write_text("damaged")
            self.release()
            self.assertEqual(server.wait(), 65, server.output())
            self.assertEqual(client.file.read(), b"")

    def test_a_second_server_is_refused_before_it_loads(self):
        with self.loading("--unixsocket", "socket") as server:
            self.assertEqual(self.connect().call("PING"), LOADING)
            self.assertEqual(self.start("--port", str(self.other_port), "--unixsocket", "other").wait(), 78)
            self.assertEqual(self.start("--port", str(self.other_port), "--unixsocket", "socket").wait(), 71)
            self.assertEqual([(self.directory / name).exists() for name in ("socket", "other")], [True, False])
            self.finish(server)


class Rdb(Base, Stories):
    appendonly = "no"

    def write_file(self):
        def string(text):
            return b"\x80" + len(text).to_bytes(4, "big") + text
        records = b"".join(b"\0" + string(b"k%d" % n) + string(VALUE) for n in range(KEYS))
        (self.directory / "dump.rdb").write_bytes(b"REDIS0009" + records + b"\xff" + bytes(8))

    def loading(self, *words, redirection=""):
        """Its ringctl waits before and after the import."""
        self.write_file()
        ringctl = self.directory / "bin" / "ringctl"
        ringctl.write_text('#!/bin/sh\nawait() { for _ in $(seq 6000); do [ -e "$1" ] && return; sleep 0.01; done; exit 1; }\n'
                           f'await begin\n"{testlib.ringctl_path()}" "$@" {redirection} || exit\nawait end\n')
        ringctl.chmod(0o755)
        return self.start(*words)

    def advance(self):
        (self.directory / "begin").touch()

    def release(self):
        self.advance()
        (self.directory / "end").touch()

    def stopped(self, server):
        return server.wait()

    @full_test
    def test_the_check_of_the_file_counts_as_progress(self):
        with self.loading(redirection="2>reports") as server:
            (size,) = [path.stat().st_size for pattern in ("*.rdb", "*.aof") for path in self.directory.glob(pattern)]
            self.finish(server)
        reports = [line.split()[1:] for line in (self.directory / "reports").read_text().splitlines() if line.startswith("progress ")]
        self.assertEqual({int(total) for _, total in reports}, {size})
        done = [int(report[0]) for report in reports]
        self.assertTrue(done[0] == 0 and done[-1] == size and any(abs(part - size / 5) < 100 for part in done), done)


@full_test
class Aof(Rdb):
    appendonly = "yes"

    def write_file(self):
        (self.directory / "appendonly.aof").write_bytes(b"".join(encode("SET", f"k{n}", VALUE, "EX", 1000) for n in range(KEYS)))


if __name__ == "__main__":
    unittest.main()
