"""t/resp/acl_commands.py: ACL SETUSER, DELUSER, SAVE, LOG and DRYRUN. The full form compares with valkey-server, or else redis-server."""

import contextlib
import hashlib
import os
import shlex
import shutil
import socket
import sys
import unittest

import redis

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
from acl import ACL, COMMANDS, SUBSCRIPTIONS, WithFiles, is_refusal, logged_in  # noqa: E402
from forms import full_test, sized  # noqa: E402
from resp import Resp  # noqa: E402
from testlib import Cluster, Node, Server, free_ports, ringctl_path, run, wait_for  # noqa: E402


def scrypt(password):
    salt = hashlib.md5(password.encode()).digest()
    return f"scrypt:4:8:1:{salt.hex()}:{hashlib.scrypt(password.encode(), salt=salt, n=16, r=8, p=1, dklen=32).hex()}"


GRANTS = {"app": "read,write,flush,script app:", "blind": "write", "quiet": "read,no-bcast app:", "viewer": "read,dump,watch", "odd": "read a[ app:"}
USERS = f"ops {scrypt('pw')} all\n* read public:\n" + "".join(f"{name} {scrypt('pw')} {grant}\n" for name, grant in GRANTS.items())
ALONE = SUBSCRIPTIONS + [line.split() for line in (
    "CLIENT TRACKING ON BCAST PREFIX app:,FLUSH_PREFIX app:,FLUSH_PREFIX x,PUBSUB NUMSUB x,CONFIG SET notify-keyspace-events K").split(",")]
TEXT = [b"mg app:s", b"mg x", b"delete app:s", b"flush_prefix app:", b"flush_all", b"stats", b"stats slow", b"verbosity 0"]
COMPARED = f"""SETUSER a; GETUSER a;
    SETUSER a on >p >q >p <q #{'a' * 64} ~k* %R~r &c &c +get; GETUSER a; SETUSER a off >r <x; SETUSER a #x; SETUSER a !{'b' * 64};
    SETUSER a foo; SETUSER a +foo; SETUSER a +@foo; SETUSER a +config|foo; SETUSER a -select|0; SETUSER a +get|; SETUSER a ~* ~a; SETUSER a &* &a;
    SETUSER a "~a +@all"; SETUSER a %X~a; SETUSER a (+get ~a; SETUSER a (+get >x); SETUSER "a b"; GETUSER a; SETUSER a %W~r (~s +set) "(&d +publish)" "";
    GETUSER a; DRYRUN a get k; DRYRUN a set s 1; DRYRUN z get k; DRYRUN a foo; DRYRUN a get; DRYRUN a config foo; DRYRUN a config get; DRYRUN a get x;
    DRYRUN a publish c m; DRYRUN a config get x; SETUSER a clearselectors nopass; GETUSER a; SETUSER a reset; GETUSER a; LOG x; LOG -1; LOG 1 2; LOG RESET; LOG;
    DELUSER a default; DELUSER "a b"; DELUSER a a b; GETUSER a"""


def accepts(port, name, password):
    with Resp(port) as c:
        return c.call("AUTH", name, password) == "OK"


def refusals(port, name):
    """What the user may not do, in both protocols."""
    with logged_in(port, name) as c:
        found = {tuple(words) for words in COMMANDS if is_refusal(c.call(*words))}
        assert b"user=ops" not in c.call("CLIENT", "LIST")
    for words in ALONE:
        with logged_in(port, name) as c:
            found |= {tuple(words)} if is_refusal(c.call(*words)) else set()
    for line in TEXT:
        with socket.create_connection(("127.0.0.1", port), 60) as s, s.makefile("rb") as replies:
            s.sendall(b"set auth 0 0 %d\r\n%s pw\r\n%s\r\n" % (len(name) + 3, name.encode(), line))
            assert replies.readline() == b"STORED\r\n"
            found |= {line} if b"not permitted" in replies.readline() else set()
    return found


def comparable(reply):
    """Without the differences between Redis 7.0 and Valkey 9."""
    if isinstance(reply, list) and reply[:1] in ([b"flags"], [b"commands"]):
        reply = dict(zip(reply[::2], reply[1::2]))
    if isinstance(reply, dict):
        return {key: comparable(value) for key, value in reply.items() if key != b"databases"}
    if isinstance(reply, (list, set)):
        return sorted((comparable(item) for item in reply if item != b"sanitize-payload"), key=str)
    return reply.replace(b"This user", b"User a") if isinstance(reply, bytes) else reply


class Commands(WithFiles):
    def options(self):
        (self.directory / "state").mkdir()
        (self.directory / "state").chmod(0o777)
        return [f"--state-dir={self.directory}/state", "--cluster-users", "--users=" + self.write("users", USERS), "--scripts", "-t", "2"]

    @contextlib.contextmanager
    def sidecar(self, cluster, *options):
        secret = self.write("secret", run("--secret=" + cluster.secret.name, "sidecar-secret", program=ringctl_path())[1])
        with Node(free_ports(1)[0], ["--sidecar", "--join=" + cluster.list[0].split("=")[1], "--secret=" + secret, *options]).wait_serving() as sidecar:
            yield sidecar

    @contextlib.contextmanager
    def single(self, *options):
        with Server(*self.options(), *options) as server:
            wait_for(lambda: accepts(server.port, "ops", "pw"), "current users")
            yield server

    def test_rules_leave_other_rights_alone(self):
        with self.single() as server, logged_in(server.port, "ops") as ops:
            for name in sized(["app", "blind"], GRANTS):
                before = refusals(server.port, name)
                plain = [words for words in COMMANDS if words[0] not in ("EVAL", "SORT")]
                for rules in (["off"], ["on"], ["+slowlog|reset", "-lolwut"]):
                    self.assertEqual(ops.call("ACL", "SETUSER", name, *rules), "OK")
                    self.assertEqual(accepts(server.port, name, "pw"), rules != ["off"])
                    self.assertEqual([words for words in plain if (ops.call("ACL", "DRYRUN", name, *words) != "OK") != (tuple(words) in before)], [])
                self.assertEqual(refusals(server.port, name), before, name)
            before = refusals(server.port, "app")
            self.assertEqual(ops.call("ACL", "SETUSER", "app", "+flushdb", "~more:*", "-incr"), "OK")
            changed = {words for words in refusals(server.port, "app") ^ before if words[0] != "SORT"}  # FLUSHDB leaves nothing to sort
            self.assertEqual(changed, {("FLUSHDB",), ("INCR", "app:n")})
            with logged_in(server.port, "app") as c:
                self.assertEqual(c.call("SET", "more:1", 1), "OK")
                self.assertTrue(is_refusal(c.call("PUBLISH", "more:1", 1)))

    def test_rotation_and_secrecy(self):
        with self.single("-vvv", "--slow-arguments") as server, logged_in(server.port, "ops") as ops, logged_in(server.port, "ops") as monitor:
            self.assertEqual([ops.call("CONFIG", "SET", "slowlog-log-slower-than", 1), monitor.call("MONITOR")], ["OK", "OK"])
            change = ["ACL", "SETUSER", "app", ">hunter2"]
            self.assertEqual(ops.pipeline([["MULTI"], change, change, ["ACL", "SAVE"], ["EXEC"]])[-1], ["OK"] * 3)
            self.assertTrue(accepts(server.port, "app", "pw") and accepts(server.port, "app", "hunter2"))
            self.assertEqual(ops.call("ACL", "SETUSER", "app", "<pw"), "OK")
            self.assertEqual([accepts(server.port, "app", "pw"), accepts(server.port, "app", "hunter2")], [False, True])
            self.assertIn("'<pw': The password you are trying to remove", ops.call(*change, "<pw"))
            self.assertIn("Syntax error", ops.call("ACL", "SETUSER", "app", "hunter2"))
            self.assertEqual(ops.call("ACL", "DRYRUN", "app", "AUTH", "hunter2"), "OK")
            self.assertFalse(accepts(server.port, "hunter2", "app"))
            seen = [ops.call("SLOWLOG", "GET", 100), ops.call("ACL", "LOG"), ops.call("ECHO", "end")]
            while "ECHO" not in str(seen[-1]):
                seen.append(monitor.read())
            server.wait_output("acl|setuser app")
            seen += [server.output(), *(path.read_bytes() for path in self.directory.rglob("*") if path.is_file())]
            for secret in ("hunter2", hashlib.sha256(b"hunter2").hexdigest()):
                self.assertNotIn(secret, str(seen))

    def test_redis_py(self):
        with self.single() as server, redis.Redis(port=server.port, username="ops", password="pw") as r:
            self.assertTrue(r.acl_setuser("web:1", enabled=True, passwords=["+pw"], commands=["+get", "+eval", "+multi", "+publish"], keys=["k*"]))
            self.assertEqual(r.acl_getuser("web:1")["passwords"], [hashlib.sha256(b"pw").hexdigest()])
            self.assertTrue(r.acl_save() and r.acl_log_reset())
            self.assertRaisesRegex(redis.ResponseError, "cluster state", r.acl_load)
            with logged_in(server.port, "web:1") as c:
                c.pipeline([["GET", "x"], ["AUTH", "app", "no"], ["GET", "x"], ["PUBLISH", "c", 1], ["EVAL", "redis.call('incr', 'k')", 0]])
                c.pipeline([["MULTI"], ["DEL", "k"]])
                self.assertEqual([" ".join(str(entry[key]) for key in ("count", "reason", "context", "object", "username")) for entry in r.acl_log()], [
                    "1 command multi del web:1", "1 command lua incr web:1", "1 channel toplevel c web:1", "2 key toplevel x web:1",
                    "1 auth toplevel auth app"])
                self.assertEqual([entry["client-info"]["cmd"] for entry in r.acl_log(1)], ["del"])
                self.assertTrue(r.config_set("acllog-max-len", 2))
                self.assertEqual([len(r.acl_log()), r.info()["acl_access_denied_key"], r.acl_deluser("web:1", "none")], [2, 2, 1])
                self.assertRaises((EOFError, ConnectionError), c.read)
            self.assertRaisesRegex(redis.ResponseError, "last administrator", r.acl_deluser, "ops")
            with logged_in(server.port, "ops") as c:
                self.assertEqual(c.pipeline([["ACL", "SETUSER", "default", "on", "nopass", "+@all"], ["ACL", "DELUSER", "ops"]]), ["OK", 1])
                self.assertRaises((EOFError, ConnectionError), c.read)
            with Resp(server.port) as c:
                self.assertEqual(c.call("ACL", "WHOAMI"), b"default")

    @full_test
    def test_setuser_does_not_hide_the_default_user(self):
        with self.single("--default-user=app") as server, logged_in(server.port, "ops") as ops:
            self.assertIn("stands for the user 'app'", ops.call("ACL", "SETUSER", "default", ">new"))
            self.assertTrue(accepts(server.port, "default", "pw"))

    @full_test
    def test_the_log_hides_keys_like_other_listings(self):
        users = self.write("users", USERS + f"admin {scrypt('pw')} administer\n")
        for options, name, shown in (([], "ops", b"k"), ([], "admin", b"(redacted)"), (["-X"], "ops", b"(redacted)")):
            with Server("--users=" + users, *options) as server, logged_in(server.port, "app") as app, logged_in(server.port, name) as c:
                self.assertTrue(is_refusal(app.call("GET", "k")))
                self.assertEqual(c.call("ACL", "LOG")[0][6:8], [b"object", shown])

    def test_without_cluster_users(self):
        users = self.write("users", f"default {scrypt('old')},{scrypt('pw')} all\n")
        for options in ([], ["--users=" + users], ["-Y", self.write("passwords", "default:pw\n")]):
            with Server(*options) as server, logged_in(server.port, "default") as c:
                for words in (["SETUSER", "a"], ["DELUSER", "a"], ["SAVE"]):
                    self.assertIn("--cluster-users", c.call("ACL", *words))
                self.assertEqual(c.call("ACL", "DRYRUN", "default", "GET", "k"), "OK")
                self.assertFalse(accepts(server.port, "nobody", "pw"))
                self.assertEqual(c.call("ACL", "LOG")[0][:4], [b"count", 1, b"reason", b"auth"])
                self.assertEqual(accepts(server.port, "default", "old"), "-Y" not in options)

    @full_test
    def test_every_node_and_sidecar_changes_users(self):
        with Cluster(3, [*self.options(), "--sidecar-users=*,ops"]) as cluster, self.sidecar(cluster, "--cluster-users", "--scripts") as sidecar:
            ports = [server.port for server in (*cluster.nodes, sidecar)]
            wait_for(lambda: all(accepts(port, "ops", "pw") for port in ports), "current users")
            old = "pw"
            with logged_in(sidecar.port, "app") as app:
                wait_for(lambda: app.call("SET", "app:k", 0) == "OK", "the sidecar's links")
                for port in ports:
                    with logged_in(port, "ops") as ops:
                        for rule in (f">{port}", "<" + old, f"~{port}:*"):
                            self.assertEqual(ops.call("ACL", "SETUSER", "app", rule), "OK")
                            self.assertEqual(app.call("SET", "app:k", 1), "OK")
                        self.assertEqual({(accepts(other, "app", old), accepts(other, "app", port)) for other in ports}, {(False, True)})
                        self.assertEqual(app.call("EVAL", "return redis.call('incr', KEYS[1])", 1, f"{port}:k"), 1)
                        self.assertIn("does not exist", ops.call("ACL", "SETUSER", "app", "<" + old))
                        commands = [["ACL", "SETUSER", "x", ">x"], ["ACL", "DELUSER", "x", "y"], ["ACL", "SAVE"]]
                        self.assertEqual(ops.pipeline(commands), ["OK", 1, "OK"])
                        self.assertEqual(ops.pipeline([["MULTI"], *commands, ["EXEC"]])[-1], ["OK", 1, "OK"])
                        ops.send("ACL", "SETUSER", "blind", ">abandoned")
                    old = str(port)
                self.assertTrue(is_refusal(app.call("ACL", "SETUSER", "app", "+@all")))

    @full_test
    def test_files_of_node_and_sidecar_need_one_common_hash(self):
        ours = self.write("users", f"app {scrypt('old')},{scrypt('pw')} all\nweb {scrypt('old')} all\n* read\n")
        theirs = self.write("other", f"app {scrypt('new')},{scrypt('pw')} all\nweb {scrypt('new')},{scrypt('pw')} all\n* read\n")
        with Cluster(2, ["--users=" + ours]) as cluster, self.sidecar(cluster, "--users=" + theirs) as sidecar:
            with logged_in(sidecar.port, "app") as app, logged_in(sidecar.port, "web") as web:
                wait_for(lambda: app.call("SET", "k", 1) == "OK", "the sidecar's links")
                self.assertTrue(is_refusal(web.call("SET", "k", 1)))

    @full_test
    def test_users_of_redis_conf_keep_their_rights(self):
        text = ACL + 'rename-command DBSIZE ""\n'
        with self.serve(text) as server, Resp(server.port) as c:
            lines = c.call("ACL", "LIST")
        with self.serve(text, *self.options()[:2]) as server, Resp(server.port) as c:
            self.assertEqual(c.call("ACL", "SETUSER", "app", "+dbsize", "+@all", "-@dangerous"), "OK")
            self.assertEqual(c.call("ACL", "LIST"), lines)
            self.assertIn("unknown command", c.call("DBSIZE"))

    @full_test
    def test_replies_are_valkeys(self):
        with self.redis("", shutil.which("valkey-server") or "redis-server") as port, self.single() as server:
            for version in (2, 3):
                with logged_in(server.port, "ops") as ours, Resp(port, version=version) as theirs:
                    ours.call("HELLO", version)
                    for words in map(shlex.split, COMPARED.split(";")):
                        with self.subTest(words=words, version=version):
                            self.assertEqual(comparable(ours.call("ACL", *words)), comparable(theirs.call("ACL", *words)))


if __name__ == "__main__":
    unittest.main()
