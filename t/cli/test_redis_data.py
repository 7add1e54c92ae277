"""t/cli/test_redis_data.py: the first start of a standalone server loads Redis' RDB file or AOF, once and completely."""

import json
import os
import resource
import shutil
import signal
import socket
import sys
import tempfile
import unittest
import unittest.mock
import urllib.error
import urllib.request
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import redis_servers  # noqa: E402
import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from certificates import Certificates  # noqa: E402
from forms import full_test  # noqa: E402
from redis_model import contents, differences  # noqa: E402
from resp import Error, Resp, encode  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

LIBRARY = "#!lua name=lib\nredis.register_function('seven', function() return 7 end)"
MODULE_KEY = b"\7\6module\1\0"
COUNT = encode("INCR", "n")


def string(key, value=b"v"):
    return b"\0" + b"".join(b"\x80" + len(text).to_bytes(4, "big") + text for text in (key, value))


def rdb(*records):
    return b"REDIS0009" + b"".join(records) + b"\xff" + bytes(8)


def megabytes(count):
    return rdb(*(string(b"%d" % n, bytes(1 << 16)) for n in range(16 * count)))


class RedisData(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.directory.chmod(0o777)
        self.own = self.directory / "ringcache"
        self.port, self.other_port = testlib.free_ports(2)

    def write(self, name, content):
        path = self.directory / name
        path.parent.mkdir(exist_ok=True)
        path.parent.chmod(0o777)
        path.write_bytes(content)
        path.chmod(0o755)
        return path

    def options(self, text):
        """The lines of TEXT are separated by semicolons."""
        lines = f"bind 127.0.0.1;port {self.port};dir {self.directory};maxmemory 64mb;{text};"
        return [f"--redis-conf={self.write('redis.conf', lines.replace(';', chr(10)).encode())}", "-t", "1"]

    def serve(self, text="", *options, until="started release", **more):
        return testlib.Server(*self.options(text), *options, listen=False, verbose=0, **more).wait_output(until)

    def refused(self, pattern, text="", *options, **more):
        status, said = testlib.run(*self.options(text), "-u", "nobody", *options, **more)
        self.assertEqual(status, 78, said)
        self.assertRegex(said, f"(?s){pattern}")

    def call(self, *words):
        with Resp(self.port) as client:
            return client.call(*words)

    def install(self):
        """Returns a symbolic link to a copy of the server in another directory. Its ringctl hangs after the import."""
        self.write("bin/ringctl", f'#!/bin/sh\n"{testlib.ringctl_path()}" "$@"\nread -r line\n'.encode())
        (self.directory / "link").symlink_to(shutil.copy(testlib.ringcached_path(), self.directory / "bin"))
        return str(self.directory / "link")

    def test_a_high_database(self):
        self.write("dump.rdb", rdb(b"\xfe\x41\xf4", string(b"k")))
        self.refused("--databases")
        with self.serve("databases 501"):
            self.assertIn(b"db500:keys=1,", self.call("INFO", "keyspace"))

    def test_the_files_of_a_real_server(self):
        with redis_servers.Redis("--appendonly", "yes", "--appendfsync", "no") as redis:
            redis.pipeline([*redis_servers.every_type(), ("FUNCTION", "LOAD", LIBRARY), ("SELECT", 2), ("SET", "two", 2), ("SAVE",)])
            saved = contents(redis.port)
            redis.pipeline([("INCR", "later")])
            logged = contents(redis.port)
            source = Path(redis.directory.name)
            files = {self.write(path.relative_to(source), path.read_bytes()): path.read_bytes()
                     for path in (source / "dump.rdb", *source.glob("appendonlydir/*"))}
        for text, expected in ("", saved), ("appendonly yes", logged):
            with self.serve(text) as server:
                server.kill()
            with self.serve(text):
                self.assertEqual(differences(expected, contents(self.port)), {})
                self.assertEqual(self.call("FCALL", "seven", 0), 7)
            shutil.rmtree(self.own)
        self.assertTrue(all(path.read_bytes() == content for path, content in files.items()))

    def test_deleted_keys_never_return(self):
        self.write("dump.rdb", rdb(string(b"k")))
        for text in "", 'save ""':
            for deleted in 1, 0:
                with self.serve(text):
                    self.assertEqual(self.call("DEL", "k"), deleted)
            shutil.rmtree(self.own)
        for options in ["--ignore-redis-data"], []:
            with self.serve("", *options) as server:
                self.assertEqual(self.call("DBSIZE"), 0)
                self.assertIn("not loading Redis' data", server.output())

    def assert_warned_of(self, path, server, port, status_port):
        """Deletes PATH."""
        def warnings(after):
            with Resp(port) as client:
                client.pipeline([("BGSAVE",), ("BGSAVE", "SCHEDULE"), ("SAVE",)])
            testlib.wait_for_value(lambda: server.output().count(f"SAVE does not update {path},"), after, "the warnings")
            return [file["path"] for file in json.loads(run_ringctl("--json", "status", at=status_port).stdout)["stale_rdb"]]

        self.assertEqual(warnings(4), [str(path)])
        self.assertRegex(run_ringctl("status", at=status_port).stdout, f"stale RDB file.*{path}")
        path.unlink()
        self.assertEqual(warnings(4), [])

    def test_a_stale_file_is_reported_while_it_exists(self):
        for text, name in ("", "dump.rdb"), ('dbfilename "my file"', "my file"), ("appendonly yes", "dump.rdb"), ('save ""', "dump.rdb"):
            path = self.write(name, rdb(string(b"k")))
            with self.serve(text) as server:
                self.assert_warned_of(path, server, self.port, self.port)

    @full_test
    def test_a_stale_file_with_arguments_and_in_a_cluster(self):
        path = self.write("dump.rdb", rdb(string(b"k")))
        with testlib.Server("--profile=redis", "--bind", "127.0.0.1", "--port", str(self.port), "--dir", ".", "--maxmemory", "64mb", "--save", "60", "1",
                            listen=False, cwd=self.directory).wait_output("started release") as server:
            self.assert_warned_of(path, server, self.port, self.port)
        with restartable.Nodes(3, ["--profile=redis", "-m", "64", "--data-dir={directory}"]) as cluster:
            node = cluster.nodes[1]
            path = Path(node.stats("config")["data-dir"], "dump.rdb")
            voting.stop(node)
            path.write_bytes(rdb())
            voting.start(node)
            cluster.wait_recovered()
            self.assert_warned_of(path, node, node.port, cluster.nodes[0].port)

    def test_a_load_without_persistence_does_not_count_for_the_first_journal(self):
        self.write("dump.rdb", rdb(string(b"k")))
        for text, deleted in ('save ""', 1), ("", 1), ('save ""', 0):
            with self.serve(text):
                self.assertEqual(self.call("DEL", "k"), deleted)

    def test_a_journal_from_other_options_is_newer_than_the_file(self):
        self.write("dump.rdb", rdb(string(b"k")))
        beside = [f"--data-dir={self.directory}"]
        for first, second in ([], beside), (beside, []):
            with self.serve("", "--ignore-redis-data", *first):
                self.assertEqual(self.call("SET", "k", "new"), "OK")
            self.refused("may be newer.*--data-dir", "", *second)
            shutil.rmtree(self.own, ignore_errors=True)

    def test_a_read_only_directory(self):
        seed = self.write("seed/dump.rdb", rdb(string(b"k"))).parent
        seed.chmod(0o555)
        for _ in range(2):
            with self.serve(f'dir {seed};save ""', user="nobody") as server:
                self.assertEqual(self.call("DEL", "k"), 1)
                self.assertIn("each start loads the file", server.output())

    def test_the_choice(self):
        for name in "dump.rdb x old appendonly.aof appendonlydir/appendonly.aof.manifest logs/my.manifest data/dump.rdb data/appendonly.aof".split():
            self.write(name, b"")
        empty, data = f"dir {self.directory}/logs", f"--data-dir={self.directory}/data"
        for text, options, name in (
                ("", [], "dump.rdb"), ("dbfilename x", [], "x"), ("appendonly yes", [], "appendonlydir/appendonly.aof.manifest"),
                ("appendonly yes;appendfilename old", [], "old"), ("appendonly yes;appenddirname logs;appendfilename my", [], "logs/my.manifest"),
                (empty, [data], "data/appendonly.aof"), (empty + ";appendonly no", [data], "data/dump.rdb"),
                (None, ["--profile=redis", data], "data/appendonly.aof"), ("dbfilename none", [], None), ("appendonly yes;appendfilename none", [], None)):
            status, said = testlib.run(*(self.options(text) if text is not None else []), *options, "--check-config")
            self.assertEqual((status, "will load" in said), (0, bool(name)), said)
            self.assertIn(f"will load Redis' data from {self.directory}/{name}\n" if name else "as Redis would not", said)
        self.assertNotIn("Redis' data", testlib.run(data, "--check-config")[1])
        self.assertFalse(self.own.exists())

    def test_a_loss_refuses_the_start(self):
        for content, text, pattern in ((rdb(string(b"partial"), MODULE_KEY), "daemonize yes", "skipped 1.*module"), (b"", "", "at byte 0"),
                                       (megabytes(12), "maxmemory 8mb", "skipped .* is full")):
            self.write("data", content)
            self.refused(pattern + ".*refusing to start.*--ignore-redis-data", "dbfilename data;" + text)
            self.assertEqual(os.listdir(self.own), [])
        with self.serve("dbfilename data"):
            self.assertEqual(self.call("DBSIZE"), 12 * 16)

    def test_a_cluster_names_the_command(self):
        path, secret = self.write("dump.rdb", rdb()), testlib.Secret()
        self.refused(f"--ignore-redis-data.*ringctl import {path} --strict", "", f"--peers=a=127.0.0.1:{self.port}/{self.other_port}", "--secret", secret.name)

    def test_a_truncated_log_and_a_distant_expiry_are_only_reported(self):
        self.write("log", rdb(string(b"n", b"5")) + COUNT + encode("EXPIRE", "n", 100 * 365 * 86400) + COUNT[:-3])
        self.refused("ends inside the command", "appendonly yes;appendfilename log;aof-load-truncated no")
        with self.serve("appendonly yes;appendfilename log") as server:
            self.assertEqual(self.call("GET", "n"), b"6")
            self.assertRegex(server.output(), "(?s)left out, as Redis would.*shortened 1")

    def test_a_guarded_daemon(self):
        self.write("appendonly.aof", COUNT + encode("FLUSHALL") + encode("SET", "k", "v", "EX", 1000))
        certificates = Certificates(self.directory / "certs")
        options = self.options(f"appendonly yes;daemonize yes;pidfile pid;logfile log;port 0;tls-port {self.other_port};unixsocket socket;timeout 500;"
                               f"tls-cert-file {certificates.file('n1.pem')};tls-key-file {certificates.file('n1.key')};"
                               f"tls-ca-cert-file {certificates.file('ca.pem')};user default off;user app on >pw ~* +@all -@write;"
                               'rename-command SELECT "";rename-command PEXPIREAT "";maxclients 2')
        status, said = testlib.run(*options, "-u", "nobody", "-X", "-F", env={**os.environ, "RINGCTL_CONFIG": "/missing", "TMPDIR": "/missing"})
        self.assertEqual(status, 0, said + (self.directory / "log").read_text())
        self.addCleanup(testlib.wait_for, lambda: not (self.directory / "socket").exists(), "the end of the daemon")
        self.addCleanup(os.kill, int((self.directory / "pid").read_text()), signal.SIGTERM)
        with socket.socket(socket.AF_UNIX) as client:
            client.settimeout(testlib.PATIENCE)
            client.connect(str(self.directory / "socket"))
            client.sendall(b"".join(encode(*line.split()) for line in ("GET k", "AUTH app pw", "GET n", "TTL k", "SCAN 0", "CONFIG GET timeout", "QUIT")))
            self.assertRegex(b"".join(iter(lambda: client.recv(4096), b"")), rb"^-NOAUTH.*\n\+OK\r\n\$-1\r\n:(1000|9\d\d)\r\n-(?s:.*)\n500\r")

    def test_as_redis_server_with_renamed_commands(self):
        self.write("appendonly.aof", COUNT + encode("WIPE") + encode("put", "k", "v", "EX", 1000))
        (link := self.directory / "redis-server").symlink_to(testlib.ringcached_path())
        words = (f"--bind 127.0.0.1 --port {self.port} --maxmemory 64mb --appendonly yes --requirepass pw "
                 "--rename-command FLUSHALL wipe --rename-command SET put --rename-command HELLO hi --rename-command SCAN list").split()
        with testlib.Server(*words, program=str(link), listen=False, user=None, verbose=0, cwd=self.directory).wait_output("started release"), \
                Resp(self.port) as client:
            self.assertEqual(client.pipeline([("AUTH", "pw"), ("MGET", "n", "k")]), ["OK", [None, b"v"]])

    def test_an_interrupted_load_starts_over(self):
        self.write("appendonly.aof", COUNT + encode("FUNCTION", "LOAD", LIBRARY))
        text, hanging = "appendonly yes;appendfsync always", {"program": self.install(), "user": "root", "until": "imported 1 item"}
        with self.serve(text, **hanging) as server:
            self.assertEqual(server.stop(), 0)
        self.assertEqual(os.listdir(self.own), [])
        for options, value in ([], b"1"), (["--ignore-redis-data"], None):
            with self.serve(text, **hanging) as server:
                self.refused("another process is using", f"{text};port {self.other_port}", "-u", "root")
                server.kill()
            with self.serve(text, *options, user="root"):
                self.assertEqual((self.call("GET", "n"), isinstance(self.call("FCALL", "seven", 0), Error)), (value, value is None))
            shutil.rmtree(self.own)
        (self.directory / "bin/ringctl").unlink()
        self.refused("cannot run ringctl", text, program=hanging["program"], env={**os.environ, "PATH": "/missing"})

    def test_nobody_is_served_before_the_end(self):
        self.write("dump.rdb", rdb(string(b"k")))
        program, go = self.install(), self.directory / "go"
        os.mkfifo(go)
        self.write("bin/ringctl", f'#!/bin/sh\necho waiting\nread -r line < {go}\nexec "{testlib.ringctl_path()}" "$@"\n'.encode())
        manager = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        manager.bind(str(self.directory / "notify"))
        self.enterContext(unittest.mock.patch.dict(os.environ, NOTIFY_SOCKET=manager.getsockname(), no_proxy="*"))
        with self.serve("", f"--http=127.0.0.1:{self.other_port}", program=program, user="root", until="waiting"), \
                socket.create_connection(("127.0.0.1", self.port), testlib.PATIENCE) as client:
            try:
                client.sendall(encode("GET", "k"))
                with self.assertRaisesRegex(urllib.error.HTTPError, "503"):
                    urllib.request.urlopen(f"http://127.0.0.1:{self.other_port}/readyz")
                with self.assertRaises(BlockingIOError):
                    for _ in range(100):
                        self.assertNotIn(b"READY", manager.recv(4096, socket.MSG_DONTWAIT))
            finally:
                go.write_text("\n")
            manager.settimeout(testlib.PATIENCE)
            self.assertIn(b"READY=1", (manager.recv(4096) for _ in range(100)))
            self.assertEqual(client.recv(100), b"$1\r\nv\r\n")

    @full_test
    def test_each_kind_of_journal_has_the_keys_before_the_first_client(self):
        self.write("dump.rdb", rdb(string(b"huge", bytes(20 << 20)), megabytes(100)[9:-9]))
        for options in [], ["--sync=always"], ["--durable=no"], ["--sync=never"], ["--journal=keys"]:
            with self.serve("maxmemory 256mb", *options) as server:
                server.kill()
            with self.serve("maxmemory 256mb", *options):
                self.assertEqual(self.call("DBSIZE"), 1601, options)
            shutil.rmtree(self.own)
        self.refused("journal cannot be written", "maxmemory 256mb", preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (1 << 20, 1 << 20)))

    @full_test
    def test_a_memory_file_keeps_no_part_of_a_load(self):
        arguments = 'save ""', "-e", str(self.directory / "memory")
        self.write("dump.rdb", rdb(string(b"partial"), MODULE_KEY))
        self.refused("skipped 1", *arguments)
        for key in b"first", b"second":
            self.write("dump.rdb", rdb(string(key)))
            with self.serve(*arguments):
                self.assertEqual(self.call("KEYS", "*"), [b"first"])
            shutil.rmtree(self.own)


if __name__ == "__main__":
    if not redis_servers.program():
        testlib.skip("there is no redis-server")
    unittest.main()
