"""t/cli/test_redis_conf.py: --redis-conf: syntax, precedence, sockets, TLS, persistence and reloads."""

import os
import signal
import socket
import ssl
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
from certificates import Certificates  # noqa: E402
from resp import Resp  # noqa: E402
from testlib import Server, free_ports, run, skip_part, wait_for  # noqa: E402

DEBIAN = Path("/etc/redis/redis.conf")
NO_AUTH = "NOAUTH Authentication required."
CLEAN = "maxmemory 100mb\nmaxmemory-policy allkeys-lru\nmaxclients 50\ntimeout 30\nslowlog-max-len 7\n"
EXPECTED = {"maxmemory": str(100 << 20), "maxmemory-policy": "allkeys-lru", "maxclients": "50", "timeout": "30", "slowlog-max-len": "7"}


class RedisConf(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.directory.chmod(0o777)
        self.path = self.directory / "redis.conf"
        self.option = f"--redis-conf={self.path}"
        self.port, self.other_port = free_ports(2)
        self.base = f'bind 127.0.0.1\nport {self.port}\ndir {self.directory}\nmaxmemory 64mb\nsave ""\n'

    def write(self, text, name="redis.conf"):
        (self.directory / name).write_bytes(text if isinstance(text, bytes) else text.encode())
        (self.directory / name).chmod(0o644)

    def start(self, *options):
        server = Server(self.option, "-t", "2", *options, listen=False, verbose=0)
        server.wait_output("started release")
        return server

    def serve(self, text, *options):
        self.write(self.base + text)
        return self.start(*options)

    def check(self, text, *options):
        self.write(text)
        return run(self.option, "--check-config", "-u", "nobody", *options, cwd=self.directory)

    def call(self, *words):
        with Resp(self.port) as c:
            return c.call(*words)

    def assert_config(self, expected):
        self.assertEqual({name: self.call("CONFIG", "GET", name)[1].decode() for name in expected}, expected)

    def reload(self, server, text, message):
        before = server.output().count(message)
        self.write(self.base + text)
        server.process.send_signal(signal.SIGHUP)
        wait_for(lambda: server.output().count(message) > before, message)

    def test_files_as_people_save_them(self):
        text = self.base + CLEAN
        for variant in (text, text.replace("\n", "\r\n").encode("utf-8-sig"), text.encode("utf-16"), self.base + CLEAN.upper().replace(" ", " \t"),
                        self.base + "  # it's a comment\nmaxmemory '102400kb'\n\"maxmemory-policy\" \"allkeys\\x2dlru\"\nmaxclients 5\"0\"\n"
                        "timeout 1\ntimeout 30\nslowlog-max-len 7"):
            self.write(variant)
            with self.subTest(variant=variant), self.start():
                self.assert_config(EXPECTED)

    def test_debian(self):
        if not os.access(DEBIAN, os.R_OK):
            skip_part("Debian's redis.conf", "not root")
            return
        self.write(f"include {DEBIAN}\nport {self.port}\ndir {self.directory}\npidfile pid\nlogfile log\n")
        status, said = run(self.option, "-u", "redis", "-t", "2")
        self.assertEqual(status, 0, said)
        pid = int((self.directory / "pid").read_text())
        try:
            self.assertEqual(self.call("INCR", "n"), 1)
            self.assert_config({"logfile": str(self.directory / "log")})
            self.assertRegex((self.directory / "log").read_text(), r"(?m)^\d{4}-.*Z ringcached: notice: started release")
            (self.directory / "log").rename(self.directory / "log.1")
            os.kill(pid, signal.SIGHUP)
            wait_for(lambda: (self.directory / "log").exists() and "0 changed, 0 waiting" in (self.directory / "log").read_text(), "a new log")
        finally:
            os.kill(pid, signal.SIGTERM)
            wait_for(lambda: not (self.directory / "pid").exists(), "the end of the server")
            wait_for(lambda: not Path(f"/proc/{pid}/exe").exists(), "the end of the process")
        self.assertTrue(list((self.directory / "ringcache").glob("journal-*")))
        self.assertEqual(said.count("have no effect"), 1, said)
        self.assertRegex(said, r"(?m)have no effect: tcp-keepalive, .*lazyfree-\*, .*jemalloc-bg-thread$")

    def test_other_sources_override_the_file(self):
        self.write(f"redis-conf redis.conf\nconn-limit 60\nport {self.port}\n", "own.conf")
        self.write(self.base + CLEAN + f"port {self.other_port}\nproto-max-bulk-len 512mb\n")
        self.option = f"--config={self.directory}/own.conf"
        with self.start("-m", "80", "-M") as server:
            self.assert_config({**EXPECTED, "maxclients": "60", "maxmemory": str(80 << 20), "maxmemory-policy": "noeviction"})
            self.assertRegex(server.output(), r"conn-limit 60 from .*own.conf:2 overrides 50 from .*redis.conf:8")

    def test_other_ways_to_give_the_file_get_advice(self):
        for line in ("tcp-backlog 511", "daemonize yes", "save 60 1", "tls-port 1"):
            self.write(line)
            self.assertRegex(run(f"--config={self.path}", "--check-config")[1], "redis.conf:1: .*--redis-conf")
        status, said = run(str(self.path), "--check-config")
        self.assertEqual((status, self.option in said), (0, True), said)

    def test_includes(self):
        self.write("maxclients 40\ntimeout 5\n", "a.part")
        self.write("maxclients 41\n", "b.part")
        with self.serve("timeout 4\ninclude *.part\ninclude *.none\n"):
            self.assert_config({"maxclients": "41", "timeout": "5"})
        self.write("\ninclude redis.conf\n", "b.part")
        self.assertIn("b.part:2: include loop", self.check("include *.part\n")[1])

    def test_errors_name_the_line(self):
        for line, message in (("replicaof 127.0.0.1 1", "--peers"), ("loadmodule x.so", "remove the line"), ("cluster-enabled on", "no yes"),
                              ("sentinel monitor a 127.0.0.1 6379 2", "--sentinel-port=26379 and --sentinel-names"),
                              ("requirpass hunter2", 'did you mean "requirepass"'), ("hunter2", "does not start with a directive"),
                              ("requirepass a hunter2", "quotes"), ('requirepass "hunter2', "closing quote"), ("port 1 # x", "own line"),
                              ("port 65536", "0 to 65535"), ("maxmemory 1tb", "a size"), ("appendonly on", "no yes"), ("save 60", "pairs"),
                              ("rename-command config get", "new name"), ('rename-command confg ""', "no command"),
                              ("rename-command config " + "hunter2" * 40, "255 bytes"),
                              ("user a on hunter2", "rule 2"), ("user a %X~a", "%R~"), ('user a "~a b"', "spaces"), ("user a (>hunter2)", "inside a selector"),
                              ("user a (+get ~*", "parenthesis"), ("user a -flushal", "no command"), ("user a -select|0", "first argument"),
                              ("user a +@all &*\u00a0-keys", "no-break"), ("user a \"(~'k')\"", "quotes inside"),
                              ("user a #abc", "64"), ("user a <hunter2", "does not have"), ("user *", "user name"), ("aclfile none", "cannot read"),
                              ("tls-port 1", "tls-cert-file"), ("tls-ca-cert-dir /", "one file"), ("unixsocketgroup no-such\nunixsocket s", "no such group"),
                              ("user a db=1,", "db=0,3"), ("user a db=x", "db=0,3"), ("databases many", "databases"), ("bind [x", "address"),
                              ("notify-keyspace-events Q", "letters"), ("dir /none/such", "does not exist"), ("include none", "cannot read")):
            with self.subTest(line=line):
                status, said = self.check(f"# first\n\n{line}\nhz 10\n")
                self.assertNotEqual(status, 0)
                self.assertRegex(said, "^" + f"{self.path}:3: ")
                self.assertIn(message, said)
                self.assertNotIn("hunter2", said)
        self.write("user a\nuser a\n", "users.acl")
        self.assertIn("users.acl:2: the user \"a\" is already defined", self.check("aclfile users.acl\n")[1])
        self.assertIn("redis.conf:2: user: it cannot be combined", self.check("aclfile users.acl\nuser b\n")[1])
        self.assertEqual(self.check("cluster-enabled no\nreplicaof no one\nmin-replicas-to-write 0\n")[0], 0)

    def test_requirepass_without_effect_is_listed(self):
        for rules, is_listed in (("on nopass ~* +@all", True), ("on >other", True), ("on >pw", False)):
            said = self.check(f"requirepass pw\nuser default {rules}\n")[1]
            self.assertEqual("no effect: requirepass" in said, is_listed, said)

    def test_protected_mode_is_on_even_with_bind(self):
        for text, value in (("bind *\n", "yes"), ("protected-mode no\n", "no")):
            self.assertRegex(self.check(text)[1], f"protected-mode +{value} ")

    def test_socket_beside_port(self):
        with self.serve("bind 127.0.0.1 -192.0.2.1\nunixsocket s\nunixsocketperm 770\n"), socket.socket(socket.AF_UNIX) as local:
            self.assertEqual(self.call("SET", "k", "v"), "OK")
            local.connect(str(self.directory / "s"))
            local.sendall(b"*2\r\n$3\r\nGET\r\n$1\r\nk\r\n")
            self.assertEqual(local.recv(100), b"$1\r\nv\r\n")
            self.assertEqual((self.directory / "s").stat().st_mode & 0o777, 0o770)
        self.assertFalse((self.directory / "s").exists())
        for text, options in (("unixsocket s\nport 0\n", ()), ("", ("-s", str(self.directory / "s")))):
            with self.serve(text, *options), self.assertRaises(ConnectionRefusedError):
                self.call("PING")

    def test_tls(self):
        own = Certificates(self.directory / "tls")
        own.make("client:default")
        tls = f"tls-port {self.other_port}\ntls-cert-file tls/n1.pem\ntls-key-file tls/n1.key\ntls-ca-cert-file tls/ca.pem\n"

        def ping(*arguments):
            with Resp(self.other_port, tls=own.context(*arguments)) as c:
                return c.call("PING"), c.socket.cipher()[0]

        with self.serve(tls + "requirepass secret\ntls-protocols TLSv1.3\ntls-ciphersuites TLS_AES_128_GCM_SHA256\n"):
            self.assertEqual(self.call("AUTH", "secret"), "OK")
            self.assertEqual(ping("default"), (NO_AUTH, "TLS_AES_128_GCM_SHA256"))  # a certificate is no login
            self.assertRaises((OSError, EOFError), ping)
            self.assertRaises((OSError, EOFError), ping, "default", ssl.TLSVersion.TLSv1_2)
        with self.serve(tls + "port 0\ntls-auth-clients no\n"):
            self.assertEqual(ping()[0], "PONG")
            self.assertRaises(ConnectionRefusedError, self.call, "PING")
        self.assertIn("redis.conf:5: tls-protocols", self.check(tls + "tls-protocols TLSv1.2\n")[1])

    def test_persistence(self):
        for text, kept in (("", None), ("save 60 1\n", b"v"), ("appendonly yes\nappendfsync always\n", b"v")):
            for words, reply in ((("SET", text + "k", "v"), "OK"), (("GET", text + "k"), kept)):
                with self.serve(text):
                    self.assertEqual(self.call(*words), reply)
        self.assertRegex(self.check("appendonly yes\nappendfsync always\n")[1], "sync +always ")
        self.assertRegex(self.check("appendfsync always\n")[1], f"data-dir +{self.directory}/ringcache .*\nsync +second ")

    def test_reload(self):
        with self.serve("requirepass old\n") as server, Resp(self.port) as c:
            self.assertEqual([c.call("PING"), c.call("AUTH", "old")], [NO_AUTH, "OK"])
            self.reload(server, "requirepass new\nmaxclients 70\n", "reloaded the users")
            wait_for(lambda: self.call("AUTH", "new") == "OK", "the new password")
            self.assertEqual(c.call("CONFIG", "GET", "maxclients")[1], b"70")
            self.reload(server, "requirepass third\nuser a -nonsense\n", "redis.conf:7:")
            self.reload(server, "", "users needs a restart")
            self.assertEqual([self.call("PING"), self.call("AUTH", "new")], [NO_AUTH, "OK"])


if __name__ == "__main__":
    unittest.main()
