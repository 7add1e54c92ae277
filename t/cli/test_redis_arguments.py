"""t/cli/test_redis_arguments.py: directives as arguments, the name redis-server, the image's entry point, CONFIG REWRITE and SHUTDOWN."""

import grp
import os
import shlex
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import restartable  # noqa: E402
from forms import full_test  # noqa: E402
from resp import Resp  # noqa: E402
from testlib import PATIENCE, Connection, Server, free_ports, ringcached_path, run, wait_for  # noqa: E402

ENTRY_POINT = str(Path(__file__).resolve().parents[2] / "contrib/container/docker-entrypoint.sh")
SECRET = "--hunter2 \"'\\#\n"


class Arguments(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.directory.chmod(0o777)
        for name in ("redis-server", "valkey-server", "ringcached"):
            (self.directory / name).symlink_to(os.path.abspath(ringcached_path()))
        self.enterContext(mock.patch.dict(os.environ, PATH=f"{self.directory}:{os.environ['PATH']}", RINGCACHE_OPT_THREADS="2"))
        self.port, = free_ports(1)
        (self.directory / "redis.conf").write_text('maxclients 50\ntimeout 30\nsave ""\n')

    def serve(self, line):
        program, *words = shlex.split(f"{line} --bind 127.0.0.1 --port {self.port} --maxmemory 64mb")
        server = Server(*words, program=program, listen=False, user=None, verbose=0, cwd=self.directory)
        server.wait_output("started release" if program == "ringcached" else "Ready to accept connections")
        return server

    def run_line(self, line):
        program, *words = shlex.split(line)
        return run(*words, program=program, cwd=self.directory)

    def options(self, line):
        status, said = self.run_line("ringcached --check-config -u nobody " + line)
        self.assertEqual(status, 0, said)
        return dict(row.split()[:2] for row in said.splitlines() if "# from" in row)

    def assert_config(self, c, expected):
        self.assertEqual({name: c.call("CONFIG", "GET", name)[1].decode() for name in expected}, expected)

    def shut_down(self, server, *words):
        with Resp(self.port) as c, c.socket.makefile("rb") as replies:
            c.socket.sendall(f"PING\r\nSHUTDOWN {' '.join(words)}\r\n".encode())
            self.assertEqual(replies.read(), b"+PONG\r\n")
        self.assertEqual(server.process.wait(PATIENCE), 0)

    def test_the_syntax_of_redis(self):
        line = f"valkey-server redis.conf '--MAXCLIENTS 60' --save --hz 20 --save '60 1' --save 9 2 --lookahead 4 --requirepass {shlex.quote(SECRET)}"
        with self.serve(line) as server, Resp(self.port) as c:
            server.process.send_signal(signal.SIGHUP)
            server.wait_output("reloaded")
            self.assertEqual(c.pipeline([["PING"], ["AUTH", SECRET]]), ["NOAUTH Authentication required.", "OK"])
            self.assert_config(c, {"maxclients": "60", "timeout": "30", "hz": "20", "save": "60 1 9 2", "lookahead": "4"})
            shown = [server.output(), Path(f"/proc/{server.pid}/cmdline").read_text(), c.call("INFO", "everything")]
            self.assertNotIn("hunter2", str(shown))
        self.assertRegex(self.run_line("redis-server -v")[1], r"^Redis server v=7\.")

    def test_config_set_promises_only_what_is_in_effect(self):
        line = "redis-server --requirepass pw --maxmemory-policy volatile-lrm --commandlog-execution-slower-than 77"
        with self.serve(line), Resp(self.port) as c:
            c.call("AUTH", "pw")
            self.assert_config(c, {"maxmemory-policy": "volatile-lru", "slowlog-log-slower-than": "77"})
            for name, accepted, refused in (("appendonly", ["yes", "NO"], ["x"]), ("appendfsync", ["everysec", "no"], ["always", "x"]),
                                            ("requirepass", ["", "pw"], ["p\0w"]), ("proto-max-bulk-len", ["32mb", "512mb"], ["1mb", "x"]),
                                            ("maxmemory-policy", ["allkeys-lrm"], ["lrm"]), ("commandlog-slow-execution-max-len", ["9"], ["x"])):
                self.assertEqual([value for value in accepted + refused if c.call("CONFIG", "SET", name, value) == "OK"], accepted)
            self.assert_config(c, {"appendonly": "yes", "appendfsync": "everysec", "maxmemory-policy": "allkeys-lru", "slowlog-max-len": "9"})
            self.assertEqual(c.call("CONFIG", "GET", "requirepass"), [b"requirepass", b"pw"])

    def test_a_standalone_server_lacks_replicas(self):
        (self.directory / "dump.rdb").write_bytes(b"REDIS0009\0\1k\1v\xff" + bytes(8))
        for save in "''", "60 1":
            with self.serve("redis-server --min-replicas-to-write 1 --save " + save) as server, Resp(self.port) as c, Connection(self.port) as m:
                self.assertIn("refuses all writes", server.output())
                for line in "SET k 1", "DEL k", "MSET k 1 l 2", "RENAME k l", "FLUSHALL", "EVAL return(redis.call('del','k')) 1 k":
                    self.assertIn("NOREPLICAS", c.call(*line.split()), line)
                self.assertIn(b"too few replicas", m.ask(b"set k 0 0 1\r\nx\r\n"))
                self.assertEqual(c.call("GET", "k"), b"v")

    def test_errors_have_their_place(self):
        for line, why in (("redis-server --save '' --maxmemory lots", "command line:3: maxmemory requires a size"),
                          ("redis-server --hz --requirepass hunter2", "command line:1: hz requires one value"),
                          ("redis-server --requirepass=hunter2", "write a space"),
                          ("redis-server --requirepass", "requires one value"),
                          ("redis-server --enable-shutdown yes", "not a directive"),
                          ("redis-server -m 64", "command line:1: "),
                          ("ringcached --requirepass=hunter2", "add --profile=redis"),
                          ("ringcached --profile=redis --cluster-idd a", "cluster-id")):
            status, said = self.run_line(line)
            self.assertTrue(status == 1 and why in said and "hunter2" not in said, (line, status, said))
        done = subprocess.run(["redis-server", "redis.conf", "-"], input=b"\xef\xbb\xbfhz 1\r\nport x\r\n", capture_output=True, cwd=self.directory,
                              timeout=PATIENCE, check=False)
        self.assertIn(b"standard input:2: port requires", done.stderr)

    def test_directives_among_options(self):
        (self.directory / "own.conf").write_text("profile redis\nconn-limit 70\n")
        for line, expected in (("--maxmemory=256mb -c 9 --prof redis --max-i 2m -l 127.0.0.1",
                                {"memory-limit": "256", "conn-limit": "9", "data-dir": None, "protected-mode": "no", "enable-shutdown": None}),
                               ("--profile=redis redis.conf --timeout 5 --protected-mode no",
                                {"conn-limit": "50", "idle_timeout": "5", "protected-mode": "no"}),
                               ("--config own.conf --maxclients 80 --save 60 1 -t 1", {"conn-limit": "80", "data-dir": f"{self.directory}/ringcache"})):
            found = self.options(line)
            self.assertEqual({name: found.get(name) for name in expected}, expected, line)
        self.assertIn('ignoring the argument "no"', self.run_line("ringcached --check-config --protected-mode no")[1])
        with self.serve("ringcached --profile=redis --user nobody --user default on nopass ~* +@all -keys -t 1"), Resp(self.port) as c:
            self.assertIn("NOPERM", c.call("KEYS", "*"))
            self.assertIn("-A", c.call("SHUTDOWN"))
            self.assertIn("without a config file", c.call("CONFIG", "REWRITE"))

    def test_rewrite_and_shutdown(self):
        changes = {"maxmemory": "104857600", "maxmemory-policy": "allkeys-lru", "timeout": "0", "notify-keyspace-events": "", "hz": "50", "save": "",
                   "lua-time-limit": "7", "stream-node-max-entries": "9", "client-output-buffer-limit": "normal 0 0 0 slave 3 2 1 pubsub 1000000 0 0"}
        for more, value in (("", None), ("--save 60 1", b"v")):
            line = "redis-server redis.conf --notify-keyspace-events Ex " + more
            with self.serve(line) as server, Resp(self.port) as c:
                commands = [["CONFIG", "SET", *sum(changes.items(), ())], ["CONFIG", "REWRITE"], ["CONFIG", "REWRITE"],
                            ["CONFIG", "SET", "maxclients", 9], ["SET", "k", "v"]]
                self.assertEqual(c.pipeline(commands), ["OK"] * len(commands))
                self.shut_down(server)
            with self.serve(line) as server, Resp(self.port) as c:
                self.assert_config(c, {**changes, "maxclients": "50"})
                self.assertEqual(c.call("GET", "k"), value)
                self.shut_down(server, "nosave", "NOW")

    @full_test
    def test_rewrite_and_shutdown_in_a_cluster(self):
        with restartable.Nodes(3, ["--state-dir={directory}", "-A"]) as cluster:
            first, _, third = cluster.nodes
            with Resp(first.port) as c:
                self.assertEqual(c.call("CONFIG", "SET", "hz", 50, "maxclients", 99), "OK")
                wait_for(lambda: c.call("CONFIG", "REWRITE") == "OK", "a majority")
            wait_for(lambda: third.stats("config")["conn-limit"] == "99", "the value")
            self.port = third.port
            self.shut_down(third, "FAILOVER")
            third.start()
            with Resp(third.port) as c:
                self.assert_config(c, {"hz": "50", "maxclients": "99"})
            self.assertEqual(int(third.stats()["config_ignored"]), 0)

    def test_a_rule_against_shutdown_covers_memcached_clients(self):
        with self.serve("redis-server --save '' --user default on nopass ~* +@all -shutdown"), Resp(self.port) as c, Connection(self.port) as text:
            self.assertIn("NOPERM", c.call("SHUTDOWN"))
            text.ask(b"version\r\n")
            self.assertIn(b"not permitted", text.ask(b"shutdown\r\n"))

    def test_a_socket_group_an_empty_include_and_a_quoted_user(self):
        group = grp.getgrgid(1 if os.geteuid() == 0 else os.getegid())
        line = f"ringcached --profile=redis -u root --unixsocket s --unixsocketgroup {group.gr_name} --include /dev/null '--user a on >pw +@all'"
        with self.serve(line + " --lua-enable-insecure-api no"), Resp(self.port) as c:
            self.assertEqual((self.directory / "s").stat().st_gid, group.gr_gid)
            self.assertEqual(c.pipeline([["AUTH", "a", "pw"], ["CONFIG", "SET", "min-io-threads-avoid-copy-reply", 2]]), ["OK", "OK"])

    def test_arguments_specify_the_file_to_load(self):
        for name in ("dump.rdb", "my.rdb"):
            (self.directory / name).touch()
        for line, name in (("--dir . --save ''", "dump.rdb"), ("--data-dir=. --dbfilename my.rdb", "my.rdb")):
            self.assertRegex(self.run_line("ringcached --profile=redis --check-config -u nobody " + line)[1], "will load .*/" + name)

    @full_test
    def test_nosave_ends_an_endless_script(self):
        with self.serve("redis-server --save ''") as server, Resp(self.port) as c, Resp(self.port) as other:
            self.assertEqual(c.call("CONFIG", "SET", "lua-time-limit", 300), "OK")
            c.socket.sendall(b"""EVAL "redis.call('mset', 'a', 1, 'b', 1) while true do end" 0\r\n""")
            wait_for(lambda: "UNKILLABLE" in other.call("SCRIPT", "KILL"), "a busy script")
            self.shut_down(server, "NOSAVE")

    def test_the_entry_point(self):
        os.environ.update(RINGCACHE_IMAGE_DATA=str(self.directory), SKIP_DROP_PRIVS="1")
        for command in ("--save ''", "redis.conf", """sh -c 'exec redis-server redis.conf "$@"' sh"""):
            with self.serve(f"sh {ENTRY_POINT} {command}"), Resp(self.port) as c:
                self.assert_config(c, {"protected-mode": "no"})
        self.assertRegex(self.run_line(f"sh {ENTRY_POINT} --profile=redis --hz 5 --check-config")[1], r"protected-mode +yes")
        self.assertRegex(self.run_line(f"sh {ENTRY_POINT} --port 1 --version")[1], "^ringcached ")
        for word in "/usr/bin/memcached", "/etc/memcached.conf", "11211":
            self.assertIn("ringcached ", self.run_line(f"sh {ENTRY_POINT} {word} -V")[1])


if __name__ == "__main__":
    unittest.main()
