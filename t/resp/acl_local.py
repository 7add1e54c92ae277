"""t/resp/acl_local.py: the users of a standalone redis-server change at run time. The full form runs class Common against Redis too."""

import base64
import concurrent.futures
import contextlib
import hashlib
import os
import re
import shlex
import signal
import struct
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import netlab  # noqa: E402
import redis_servers  # noqa: E402
import web  # noqa: E402
from certificates import Certificates  # noqa: E402
from forms import full_test, sized  # noqa: E402
from resp import Error, Resp, encode  # noqa: E402
from testlib import Connection, Server, environment_with, free_ports, ringcached_path, run, wait_for  # noqa: E402

NO_AUTH = "NOAUTH Authentication required."
ALL = "~* &* +@all"


def ask(c, line):
    return c.call(*shlex.split(line))


def binary(opcode, key=b"", value=b""):
    return struct.pack("!BBHBBHIIQ", 0x80, opcode, len(key), 0, 0, 0, len(key) + len(value), 0, 0) + key + value


def binary_status(c, request):
    c.send(request)
    status, size = struct.unpack("!6xHI12x", c.exactly(24))
    c.exactly(size)
    return status


def basic(login):
    return {"Authorization": "Basic " + base64.b64encode(login.encode()).decode()}


class Case(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.program = self.directory / "redis-server"
        self.program.symlink_to(os.path.abspath(ringcached_path()))
        self.conf, self.acl = self.directory / "redis.conf", self.directory / "users.acl"
        self.port, = free_ports(1)

    @contextlib.contextmanager
    def serve(self, line="", bind="127.0.0.1", **variables):
        words = shlex.split(f"{line} --bind {bind} --port {self.port} --maxmemory 64mb --save ''")
        with environment_with(RINGCACHE_OPT_THREADS="3", **variables):
            self.server = Server(*words, program=str(self.program), listen=False, user=None, verbose=0, cwd=self.directory)
        with self.server:
            self.server.wait_output("Ready to accept connections")
            yield self.server

    def client(self, *login):
        c = self.enterContext(Resp(self.port))
        self.assertEqual(c.call("AUTH", *login) if login else "OK", "OK")
        return c

    def accepts(self, *login):
        with Resp(self.port) as c:
            return c.call("AUTH", *login) == "OK"

    def is_open(self):
        with Resp(self.port) as c:
            return c.call("PING") != NO_AUTH

    def do(self, c, *lines):
        self.assertEqual([ask(c, line) for line in lines], ["OK"] * len(lines))

    def assert_error(self, reply, text):
        self.assertIsInstance(reply, Error)
        self.assertIn(text, reply)

    def assert_closed(self, c):
        self.assertRaises((EOFError, ConnectionError), c.read)

    def reload(self):
        reloads = self.server.output().count(" waiting for a restart")
        self.server.process.send_signal(signal.SIGHUP)
        wait_for(lambda: self.server.output().count(" waiting for a restart") > reloads, "the reload")


class Common(Case):
    """What Redis does too."""

    def vault(self, admin):
        name = "V_TOKEN_MY-ROLE_ABC_1700000000"
        self.do(admin, f"ACL SETUSER {name} ON >first ~* +@READ", "SET k v")
        app = self.client(name, "first")
        self.assertEqual(ask(app, "GET k"), b"v")
        for line in "SET k w", "ACL SETUSER x on", f"ACL DELUSER {name}", "ACL LOAD", "ACL SAVE", "CONFIG SET requirepass x":
            self.assert_error(ask(app, line), "NOPERM")
        self.assertEqual(ask(admin, f"ACL GETUSER {name}")[3], [hashlib.sha256(b"first").hexdigest().encode()])
        self.do(admin, f"ACL SETUSER {name} RESETPASS >second")
        self.assertEqual([self.accepts(name, "first"), self.accepts(name, "second"), ask(app, "GET k")], [False, True, b"v"])
        self.assertEqual([ask(admin, f"ACL DELUSER {name} other"), ask(admin, f"ACL GETUSER {name}")], [1, None])
        self.assert_closed(app)
        self.assertFalse(self.accepts(name, "second"))

    def test_vault_with_each_kind_of_login(self):
        self.acl.write_text(f"user default off\nuser root on >pw {ALL}\n")
        self.conf.write_text(self.acl.read_text())
        for line, login in ("", ()), ("--requirepass pw", ("pw",)), ("./redis.conf", ("root", "pw")), ("--aclfile users.acl", ("root", "pw")):
            with self.subTest(line), self.serve(line):
                self.vault(self.client(*login))
                self.assertEqual(self.is_open(), not login)

    def test_requirepass(self):
        with self.serve():
            admin, silent, subscriber = self.client(), self.client(), self.client()
            ask(subscriber, "SUBSCRIBE news")
            wait_for(lambda: b"connected_clients:3" in ask(admin, "INFO clients"), "all clients")
            self.do(admin, "CONFIG SET requirepass one timeout 900")
            self.assertEqual([ask(admin, "CONFIG GET requirepass")[1], ask(admin, "CONFIG GET timeout")[1]], [b"one", b"900"])
            self.assertEqual([ask(silent, "ACL WHOAMI"), ask(admin, "PUBLISH news x"), subscriber.read()[2]], [b"default", 1, b"x"])
            self.assertEqual(silent.pipeline([["RESET"], ["GET", "k"]]), ["RESET", NO_AUTH])
            self.assert_error(ask(admin, "CONFIG SET requirepass two timeout x"), "timeout")
            self.assertEqual([self.is_open(), self.accepts("one")], [False, True])
            self.do(admin, "CONFIG SET requirepass ''")
            self.assertEqual([self.is_open(), ask(silent, "GET k")], [True, None])
            self.do(admin, "CONFIG SET requirepass two")
            self.assertEqual([ask(silent, "GET k"), self.accepts("one"), self.accepts("two")], [NO_AUTH, False, True])

    def test_open_connections(self):
        with self.serve():
            admin = self.client()
            self.do(admin, f"ACL SETUSER w on >p {ALL}")
            kept, lost, blocked, queued, plain = (self.client("w", "p") for _ in range(5))
            ask(kept, "SUBSCRIBE a")
            ask(lost, "SUBSCRIBE b")
            blocked.send("BLPOP", "jobs", 0)
            queued.pipeline([["MULTI"], ["SET", "k", "v"]])
            wait_for(lambda: b"blocked_clients:1" in ask(admin, "INFO clients"), "the blocked client")
            self.do(admin, "ACL SETUSER w resetchannels &a -set")
            self.assert_closed(lost)
            self.assertEqual([ask(admin, "PUBLISH a x"), kept.read()[2]], [1, b"x"])
            self.assertIn("NOPERM", str(ask(queued, "EXEC")))
            self.assertRegex(plain.call("EVAL", "return redis.call('set', 'k', 1)", 0), "ACL|permissions|can't run")
            self.do(admin, "ACL SETUSER w -@pubsub -@admin off")
            self.assertEqual([ask(plain, "GET k"), self.accepts("w", "p")], [None, False])
            self.assertEqual(ask(admin, "ACL DELUSER w"), 1)
            for c in kept, blocked, plain:
                self.assert_closed(c)
            self.assertEqual(ask(admin, "RPUSH jobs 1"), 1)
            self.assertEqual(ask(admin, "LLEN jobs"), 1)

    def test_an_administrator_changes_itself(self):
        with self.serve():
            first = self.client()
            replies = first.pipeline([line.split() for line in (
                "MULTI", "SET k 1", f"ACL SETUSER root on >pw {ALL}", "ACL USERS", "CONFIG SET requirepass pw", "INCR k", "EXEC")])
            self.assertEqual(replies[-1], ["OK", "OK", [b"default", b"root"], "OK", 2])
            self.assert_error(first.call("EVAL", "return redis.call('acl', 'setuser', 'x')", 0), "not allowed from script")
            self.do(first, "ACL SETUSER default off", "SET k 3")
            self.assertFalse(self.accepts("pw"))
            for line, error in ("DELUSER default", "cannot be removed"), ("SETUSER root <x", "'<x'"), ("SETUSER root off x", "Syntax error"), \
                    ("LOAD", "not configured to use an ACL file"), ("SAVE", "not configured to use an ACL file"):
                self.assert_error(ask(first, "ACL " + line), error)
            root = self.client("root", "pw")
            self.assertEqual(ask(root, "ACL DELUSER root"), 1)
            self.assert_closed(root)

    def test_the_aclfile(self):
        self.acl.write_text(f"user default on >pw {ALL}\nuser old on >p {ALL}\n")
        with self.serve("--aclfile users.acl --acl-pubsub-default allchannels"):
            admin, old = self.client("pw"), self.client("old", "p")
            self.do(admin, "ACL SETUSER app on >p ~app:* %R~all +get '(~q +lpop)'", "ACL SAVE", "ACL SETUSER unsaved")
            saved, text = ask(admin, "ACL GETUSER app"), self.acl.read_text()
            self.assertEqual(saved[saved.index(b"channels") + 1], b"&*")
            self.acl.write_text(text + "user bad on nonsense\n")
            self.assert_error(ask(admin, "ACL LOAD"), "users.acl:4")
            self.assertEqual(ask(admin, "ACL USERS"), [b"app", b"default", b"old", b"unsaved"])
            self.acl.write_text(text.replace("user old", "user new"))
            self.do(admin, "ACL LOAD")
            self.assert_closed(old)
            admin = self.client("pw")
            self.assertEqual([ask(admin, "ACL USERS"), ask(admin, "ACL GETUSER app")], [[b"app", b"default", b"new"], saved])
            self.do(admin, "ACL SETUSER unsaved")
        with self.serve("--aclfile users.acl"):
            self.assertEqual(ask(self.client("pw"), "ACL USERS"), [b"app", b"default", b"new"])

    def test_config_rewrite(self):
        self.conf.write_text(f"# kept\r\nrequirepass old\r\nUSER gone on >p {ALL}\r\ntimeout 77")
        password = "new \"pass\\word' é"
        with self.serve("./redis.conf"):
            admin = self.client("old")
            self.assertEqual([admin.call("CONFIG", "SET", "requirepass", password), ask(admin, "ACL DELUSER gone")], ["OK", 1])
            self.do(admin, "ACL SETUSER app on >p ~é* +get '(~q +lpop)'", "CONFIG SET maxclients 99", "CONFIG REWRITE", "ACL SETUSER unsaved")
            saved = ask(admin, "ACL GETUSER app")
        self.assertIn("# kept", self.conf.read_text())
        with self.serve("./redis.conf"):
            admin = self.client(password)
            self.assertEqual([ask(admin, "ACL USERS"), ask(admin, "ACL GETUSER app")], [[b"app", b"default"], saved])
            self.assertEqual([ask(admin, f"CONFIG GET {name}")[1] for name in ("timeout", "maxclients")], [b"77", b"99"])


@full_test
class Peer(Common):
    def setUp(self):
        super().setUp()
        self.program = redis_servers.program()


class Own(Case):
    def test_a_first_password_protects_the_other_protocols(self):
        with self.serve(RINGCACHE_OPT_HTTP="127.0.0.1:0", RINGCACHE_OPT_VERBOSE="2") as server:
            http, admin = web.ready_http_port(server), self.client()
            for number, password in enumerate(("hunter2", "hunter3")):
                text, meta, packets, silent, watcher, guest = (self.enterContext(Connection(self.port)) for _ in range(6))
                text.set(b"k", b"secret")
                self.assertEqual([meta.ask(b"mg k\r\n"), binary_status(packets, binary(0, b"k")), watcher.ask(b"watch\r\n")], [b"HD\r\n", 0, b"OK\r\n"])
                self.assertEqual([guest.ask(b"set auth 0 0 9\r\ndefault x\r\n"), web.ask(http, "/v1/cache/k")[0]], [b"STORED\r\n", 200])
                self.do(admin, f"CONFIG SET requirepass {password}" if number == 0 else f"ACL SETUSER default >{password}")
                for c in text, meta, packets, watcher, guest:
                    self.assertNotIn(b"hunter", c.rest())
                self.assertIn(b"unauthenticated", silent.ask(b"get k\r\n"))
                self.assertEqual([web.ask(http, "/v1/cache/k", **headers)[0] for headers in ({}, basic("default:x"), basic("default:" + password))],
                                 [401, 401, 200])
                with Connection(self.port) as text, Connection(self.port) as packets, Connection(self.port) as stranger:
                    self.assertEqual(binary_status(stranger, binary(0, b"k")), 0x20)
                    self.assertEqual(text.ask(b"set auth 0 0 15\r\ndefault %s\r\n" % password.encode()), b"STORED\r\n")
                    self.assertEqual(binary_status(packets, binary(0x21, b"PLAIN", b"\0default\0" + password.encode())), 0)
                    self.assertEqual([text.get(b"k"), binary_status(packets, binary(0, b"k"))], [b"secret", 0])
                self.do(admin, "CONFIG SET requirepass ''")
            self.assertNotIn("hunter", server.output())
            server.wait_output("clients no longer need a password")

    def test_a_change_copies_the_other_users(self):
        """Parsing all users for each command would take minutes."""
        names = [f"u{n * 7 % 4000}" for n in range(4000)]
        with self.serve():
            admin = self.client()
            for at in range(0, len(names), 500):
                lines = [f"ACL SETUSER {name} on >{name} ~{name}:* ~all:* +get".split() for name in names[at:at + 500]]
                self.assertEqual(admin.pipeline(lines), ["OK"] * 500)
            before = ask(admin, "ACL LIST")
            self.do(admin, "ACL SETUSER u7 off", "ACL SETUSER u70 +set", "ACL SETUSER u70 -@all +get", "ACL SETUSER u7 on")
            self.assertEqual(ask(admin, "ACL DELUSER u0 u999 u999 nobody"), 2)
            self.assertEqual(ask(admin, "ACL LIST"), [line for line in before if line.split()[1] not in (b"u0", b"u999")])
            self.assertTrue(self.is_open() and not self.accepts("u0", "u0"))
            for name in "u1", "u7", "u998":
                c = self.client(name, name)
                self.assertEqual([c.call("GET", name + ":k"), c.call("GET", "all:k")], [None, None])
                self.assert_error(c.call("GET", "u2:k"), "NOPERM")
            replies = [ask(admin, f"ACL SETUSER long{n} " + " ".join(f"~{i:0200}" for i in range(35))) for n in range(90)]
            self.assert_error(replies[-1], "more than 1 MB")
            self.do(admin, "ACL SETUSER u1 off")
            self.assertEqual(ask(admin, "ACL DELUSER long0"), 1)
            self.do(admin, "CONFIG SET requirepass pw")

    def test_no_worker_lags_behind_the_reply(self):
        def change(name):
            with Resp(self.port) as admin, Resp(self.port) as a, Resp(self.port) as b:
                for n in range(sized(15, 500)):
                    self.do(admin, f"ACL SETUSER {name} reset on >{n} ~* +get")
                    for c in a, b:
                        self.assertEqual(c.pipeline([["AUTH", name, n], ["GET", "k"]]), ["OK", None])
                    self.do(admin, f"ACL SETUSER {name} -get")
                    for c in a, b:
                        self.assert_error(ask(c, "GET k"), "NOPERM")

        with self.serve(), concurrent.futures.ThreadPoolExecutor() as threads:
            list(threads.map(change, "abc"))

    def test_a_change_leaves_the_other_users_as_they_are(self):
        self.acl.write_text("".join(f"user u{n} {rules}\n" for n, rules in enumerate((
            "", "on nopass allkeys allchannels allcommands", "off >a >b ~* &* +@all", r"on ~a\\** ~ ~b) ~it's &[x] +select|0 -@read +get",
            "on %R~a* %W~b? ~é* +@all -config +config|get", "on db=1,2 ~* +@all (~x +get) (resetdbs &y +publish) ()", "on ~a* ~b* +keys"))))
        with self.serve("--aclfile users.acl --rename-command KEYS '' --rename-command FLUSHDB wipe"):
            admin = self.client()
            before = ask(admin, "ACL LIST")
            for line in "SETUSER default on", "SETUSER u4 on", "SAVE", "LOAD":
                self.do(admin, "ACL " + line)
                self.assertEqual(ask(admin, "ACL LIST"), before, line)
            self.assertEqual([ask(admin, "wipe"), ask(admin, "FLUSHDB")[:19]], ["OK", "ERR unknown command"])

    def test_clients_leave_and_the_server_stops_during_changes(self):
        for driver in "auto", "event":
            with self.subTest(driver), environment_with(RINGCACHE_OPT_IO=driver):
                self.leave_and_stop()

    def leave_and_stop(self):
        block = b"".join(encode(*line.split()) for line in (
            "MULTI", "INCR a", f"ACL SETUSER u on >p {ALL}", "ACL DELUSER u", "CONFIG SET requirepass p", "ACL SETUSER default nopass", "INCR b", "EXEC"))
        with self.serve("--appendonly yes") as server:
            admin = self.client()
            for n in range(sized(20, 1000)):
                with Connection(self.port) as c:
                    c.send((encode("AUTH", "u", "p") if n % 3 else b"") + block * 2)
                    c.reset() if n % 2 else c.finish()
            wait_for(lambda: b"connected_clients:1\r" in ask(admin, "INFO clients") and ask(admin, "GET a") == ask(admin, "GET b"), "whole blocks")
            for c in [admin] + [self.client() for _ in range(8)]:
                c.socket.sendall(block * 200)
            admin.read()
            self.assertEqual(server.stop(), 0)
        with self.serve("--appendonly yes"):
            self.assertEqual(len(set(ask(self.client(), "MGET a b"))), 1)

    def test_passwords_stay_secret(self):
        with self.serve("--slowlog-log-slower-than 0", RINGCACHE_OPT_SLOW_ARGUMENTS="yes") as server:
            admin, monitor = self.client(), self.client()
            self.do(monitor, "MONITOR")
            self.do(admin, "ACL SETUSER metrics on >hunter2 +config|get", "CONFIG SET requirepass hunter2")
            for line in "ACL SETUSER metrics hunter2", "ACL SETUSER metrics <hunter22", "MULTI", "CONFIG SET requirepass hunter23", "EXEC", "ECHO end":
                ask(admin, line)
            shown = [ask(admin, "SLOWLOG GET 99"), ask(admin, "ACL LOG"), ask(self.client("metrics", "hunter2"), "CONFIG GET *"), server.output()]
            while '"end"' not in shown[-1]:
                shown.append(monitor.read())
            self.assertNotIn("hunter", str(shown))
            self.assertIn("SETUSER", str(shown[0]).upper())
            self.assertIn("user metrics was added", server.output())

    def test_a_token_stays_required(self):
        (self.directory / "token").write_text("a-token-that-is-long-enough\n")
        with self.serve("--loglevel verbose", RINGCACHE_OPT_HTTP="127.0.0.1:0", RINGCACHE_OPT_HTTP_TOKEN="token") as server:
            http = web.ready_http_port(server)
            self.do(self.client(), f"ACL SETUSER app on >p {ALL}", "SET k v")
            self.assertEqual([web.ask(http, "/v1/cache/k", **headers)[0] for headers in (
                {}, basic("default:x"), basic("app:p"), {"Authorization": "Bearer a-token-that-is-long-enough"})], [401, 401, 200, 200])

    def test_a_certificate_is_no_login(self):
        own = Certificates(self.directory / "tls")
        own.make("client:app")
        port, = free_ports(1)
        with self.serve(f"--tls-port {port} --tls-cert-file tls/n1.pem --tls-key-file tls/n1.key --tls-ca-cert-file tls/ca.pem"):
            self.do(self.client(), f"ACL SETUSER app on {ALL}", "CONFIG SET requirepass pw")
            with Resp(port, tls=own.context("app")) as c:
                self.assertEqual(c.pipeline([["GET", "k"], ["AUTH", "pw"]]), [NO_AUTH, "OK"])

    def test_a_reload_replaces_only_the_users_whose_lines_have_changed(self):
        self.conf.write_text("requirepass file\naclfile users.acl\nrename-command KEYS ''\n")
        self.acl.write_text("".join(f"user {name} on >p {ALL}\n" for name in ("edited", "deleted", "dropped")))
        with self.serve("redis.conf"):
            admin = self.client("file")
            self.do(admin, "CONFIG SET requirepass run", "ACL LOAD", f"ACL SETUSER added on >p {ALL}", "ACL SETUSER edited >run")
            self.assertEqual(ask(admin, "ACL DELUSER deleted"), 1)
            self.acl.write_text(f"user edited on >new {ALL}\nuser deleted on >p {ALL}\n")
            self.reload()
            wait_for(lambda: self.accepts("edited", "new"), "the new password")
            self.assertEqual([ask(admin, "ACL USERS"), self.accepts("edited", "run"), self.accepts("run")], [[b"added", b"default", b"edited"], False, True])
            self.assert_error(ask(self.client("added", "p"), "KEYS *"), "unknown command")
            self.do(admin, "CONFIG REWRITE", "CONFIG SET requirepass later")
            self.reload()
            self.reload()
            self.do(admin, "ACL SAVE", "ACL SETUSER added resetpass >later")
            self.reload()
            self.reload()
            self.assertEqual([self.accepts("later"), self.accepts("added", "later")], [True, True])

    def test_a_reload_that_races_with_a_save_brings_no_user_back(self):
        self.conf.write_text("aclfile users.acl\n")
        self.acl.write_text(f"user default on nopass {ALL}\n")
        with self.serve("redis.conf") as server, Connection(self.port) as text:
            admin = self.client()
            for round_ in range(sized(40, 400)):
                self.do(admin, "ACL SETUSER gone on nopass", "ACL SAVE")
                reloads = text.stats()["config_reloads"]
                server.process.send_signal(signal.SIGHUP)
                self.assertEqual(admin.pipeline([["ACL", "DELUSER", "gone"], ["ACL", "SAVE"]]), [1, "OK"])
                wait_for(lambda reloads=reloads: text.stats()["config_reloads"] != reloads, "the reload")
                self.assertEqual(ask(admin, "ACL USERS"), [b"default"], round_)

    def test_a_reload_of_a_server_without_a_login(self):
        self.conf.write_text("")
        with self.serve("redis.conf") as server:
            self.do(self.client(), "ACL SETUSER app on >p")
            self.reload()
            self.conf.write_text("requirepass pw\n")
            self.reload()
            wait_for(lambda: not self.is_open(), "the password")
            self.assertEqual([self.accepts("app", "p"), self.accepts("pw")], [True, True])
            self.assertNotIn("needs a restart", server.output())

    def test_the_variables_of_the_image(self):
        self.acl.write_text(f"user default on nopass {ALL}\n")
        with self.serve(RINGCACHE_IMAGE_DATA=str(self.directory), REDIS_PASSWORD="pw", REDIS_ACLFILE="users.acl"):
            admin = self.client("pw")
            self.do(admin, "ACL SETUSER app", "ACL LOAD")
            self.assertEqual([ask(admin, "ACL USERS"), self.is_open()], [[b"default"], False])
            self.do(admin, "CONFIG SET requirepass new")
            self.assertEqual([self.accepts("pw"), self.accepts("new")], [False, True])

    def test_a_save_that_fails_says_so(self):
        with self.serve(RINGCACHE_OPT_STATE_DIR=str(self.directory)):
            admin = self.client()
            self.do(admin, "CONFIG REWRITE", "ACL SETUSER app")
            self.assert_error(ask(admin, "CONFIG REWRITE"), "without a config file")
        self.conf.write_text("include users.acl\n")
        self.acl.write_text("user included on >p\n")
        with self.serve("redis.conf"):
            self.do(admin := self.client(), "ACL SETUSER app")
            self.assert_error(ask(admin, "CONFIG REWRITE"), "an included file")
        self.acl.chmod(0o640)
        (self.directory / "link").symlink_to(self.acl)
        with self.serve("--aclfile link"):
            self.do(admin := self.client(), "ACL SETUSER app", "ACL SAVE", "ACL SETUSER unsaved")
            (self.directory / "users.acl.new").mkdir()
            self.assert_error(ask(admin, "ACL SAVE"), "cannot write")
            self.assertEqual([self.acl.read_text().count("\n"), self.acl.stat().st_mode & 0o777], [3, 0o640])

    @full_test
    def test_protected_mode_follows_the_password(self):
        if reason := netlab.skip_reason():
            self.skipTest(reason)

        def remote_reply():
            with Connection(lab.connect(2, lab.address(1), self.port)) as c:
                return c.ask(b"*1\r\n$4\r\nPING\r\n").split()[0]

        with netlab.Lab(2) as lab, lab.inside(1), self.serve(bind=f"127.0.0.1 {lab.address(1)}"):
            admin = self.client()
            for line, expected in (("ACL SETUSER app on >p", b"-DENIED"), ("CONFIG SET requirepass pw", b"-NOAUTH"),
                                   ("ACL SETUSER default nopass", b"-DENIED")):
                self.do(admin, line)
                self.assertEqual(remote_reply(), expected)

    def test_rules_may_name_what_only_redis_8_has(self):
        def wait_notice(user, rules):
            self.server.wait_output(f"ACL rules of user {user} have no effect, because Ringcache lacks their commands: {rules}\n")

        rules = "-xdelex -@bloom +@search +json.get -ft.config|set -hotkeys|get"
        self.acl.write_text(f"user default on nopass {ALL}\nuser app on >pw {ALL} {rules.upper()} -del (~x +vadd)\nuser none on >pw ~* +@json +delex\n")
        for _ in "start", "restart":
            with self.serve("--aclfile users.acl"):
                wait_notice("app", rules + " +vadd")
                admin, app = self.client(), self.client("app", "pw")
                self.do(app, "SET k v")
                self.assert_error(ask(app, "XDELEX k IDS 1 1"), "unknown command")
                for c in app, self.client("none", "pw"):
                    self.assert_error(ask(c, "DEL k"), "NOPERM")
                for rule in "-xdelexx", "-@blom", "+json.gett", "+json", "-hotkeys|gett", "+hotkeys|gett", "+@bloom|x", "-xdelex|k", "+ft.config|", "-":
                    self.assert_error(ask(admin, f"ACL SETUSER app '{rule}'"), "Error in ACL SETUSER modifier")
                self.do(admin, "ACL SETUSER new +@all -ts.add +xackdel|k", "ACL SAVE", "ACL LOAD")
                wait_notice("new", "-ts.add +xackdel|k")
                self.assertIn(f"+@all {rules} -del (~x ", self.acl.read_text())
                self.assertIn(f"+@all {rules} -del".encode(), ask(admin, "ACL GETUSER app"))
                self.assertEqual(self.server.output().count("ACL rules of user app "), 1)
        self.conf.write_text(f"user default on nopass {ALL} -@timeseries\nrename-command FT.DROPINDEX \"\"\n")
        with self.serve("redis.conf"):
            wait_notice("default", "-@timeseries")
            absent = re.findall(r"[^ ]+", "".join(re.findall(r'^\t"(.*)"', Path(__file__).resolve().parents[2].joinpath("auth/absent.c").read_text(), re.M)))
            self.assertIn("xdelex", absent)
            self.assertEqual(set(absent) & {name.decode() for name in ask(self.client(), "COMMAND LIST")}, set())
        self.conf.write_text("user app on -xdelexx\n")
        status, errors = run(str(self.conf), "--bind", "127.0.0.1", "--port", str(self.port), program=str(self.program))
        self.assertTrue(status != 0 and '"-xdelexx" names no command' in errors, errors)

    def test_other_servers_refuse(self):
        with Server("--profile=redis") as server, Resp(server.port) as c:
            for line in "ACL SETUSER app", "ACL LOAD", "CONFIG SET requirepass pw":
                self.assertIsInstance(ask(c, line), Error)


if __name__ == "__main__":
    unittest.main()
