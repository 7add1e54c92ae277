"""t/resp/sentinel_replies.py: the sentinel port of one server, compared with a real sentinel; its users, TLS and options."""

import contextlib
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
from certificates import Certificates  # noqa: E402
from passwords import hashed  # noqa: E402
from resp import Error, Push, Resp  # noqa: E402
from testlib import die_with_parent, free_ports, listens, ringcached, run, wait_for  # noqa: E402

ADDRESS = ("SENTINEL", "get-master-addr-by-name", "mymaster")
SAME_REPLIES = """PING|PING hello|ROLE|GET k|SET k v|MGET a b|SELECT 0|ECHO x|MULTI|EXEC|DBSIZE|FLUSHALL|CONFIG GET port|EVAL x 0|CLUSTER SLOTS
MONITOR|SSUBSCRIBE c|PUBSUB CHANNELS|GET|nonsense a|PUBLISH +switch-master x|PUBLISH|SUBSCRIBE|CLIENT|CLIENT nonsense|CLIENT SETNAME app|CLIENT GETNAME
SENTINEL|SENTINEL nonsense|SENTINEL MASTER|SENTINEL MASTERS x|SENTINEL FAILOVER|SENTINEL get-master-addr-by-name mymaster
SENTINEL GET-MASTER-ADDR-BY-NAME MYMASTER|SENTINEL MASTER other|SENTINEL REPLICAS other|SENTINEL SENTINELS other|SENTINEL CKQUORUM other
SENTINEL REPLICAS mymaster|SENTINEL SLAVES mymaster|SENTINEL SENTINELS mymaster|SENTINEL CKQUORUM mymaster|COMMAND INFO get|INFO keyspace
CLIENT TRACKINGINFO|CLIENT CACHING YES|CLIENT TRACKING ON OPTIN|CLIENT CACHING YES|CLIENT TRACKINGINFO|CLIENT CACHING NO|CLIENT GETREDIR
CLIENT TRACKING ON BCAST|CLIENT TRACKING OFF|CLIENT GETREDIR|CLIENT TRACKING ON REDIRECT 99999|CLIENT TRACKING maybe|CLIENT TRACKING
CLIENT TRACKING ON BCAST PREFIX a NOLOOP|CLIENT TRACKINGINFO|CLIENT REPLY ON|CLIENT UNPAUSE|CLIENT UNBLOCK 99999|CLIENT KILL ID 99999|ACL USERS
UNSUBSCRIBE|PUNSUBSCRIBE x|SUBSCRIBE +sdown|SUBSCRIBE +sdown|PSUBSCRIBE *|SUBSCRIBE b|PING|ROLE|SENTINEL REPLICAS mymaster|GET k|UNSUBSCRIBE none
UNSUBSCRIBE +sdown|PUNSUBSCRIBE|PUNSUBSCRIBE|UNSUBSCRIBE|PING""".replace("\n", "|").split("|")
# They would stop the node's other clients, or manage a process that does not exist here.
LEFT_OUT = {b"shutdown", b"client|pause", *(b"sentinel|" + name for name in b"""config debug flushconfig info-cache is-master-down-by-addr
            is-primary-down-by-addr pending-scripts simulate-failure""".split())}


def as_map(entry):
    return entry if isinstance(entry, dict) else dict(zip(entry[::2], entry[1::2]))


class Sentinel(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.port,) = free_ports(1)

    def serve(self, *options):
        return self.enterContext(ringcached(["-t", "2", "-m", "16", f"--sentinel-port={self.port}", *options]))

    def connect(self, port=None, **more):
        return self.enterContext(Resp(port or self.port, **more))

    @contextlib.contextmanager
    def real_sentinel(self, master):
        (port,) = free_ports(1)
        config = self.directory / "sentinel.conf"
        config.write_text(f"port {port}\nbind 127.0.0.1\nsentinel monitor mymaster 127.0.0.1 {master.port} 1\n")
        with subprocess.Popen(["redis-server", config, "--sentinel"], stdout=subprocess.DEVNULL, preexec_fn=die_with_parent) as process:
            try:
                wait_for(lambda: listens(port), "the real sentinel")
                with Resp(port) as c:
                    wait_for(lambda: as_map(c.call("SENTINEL", "MASTER", "mymaster"))[b"flags"] == b"master", "its link")
                yield port
            finally:
                process.kill()

    def test_replies_are_those_of_a_real_sentinel(self):
        server = self.serve()
        with self.real_sentinel(server) as port:
            offered, real, known = (set(self.connect(number).call("COMMAND", "LIST")) for number in (self.port, port, server.port))
            self.assertEqual({name for name in real - offered - LEFT_OUT if name in known or not name.startswith(b"acl|")}, set())
            for version in 2, 3:
                ours, theirs = self.connect(version=version), self.connect(port, version=version)
                for command in SAME_REPLIES:
                    with self.subTest(command=command, version=version):
                        got, wanted = ours.call(*command.split()), theirs.call(*command.split())
                        self.assertEqual((type(got), got), (type(wanted), wanted))
                got, wanted = (as_map(c.call("SENTINEL", "MASTERS")[0]) for c in (ours, theirs))
                self.assertEqual(list(got), list(wanted))
                self.assertTrue(all(isinstance(value, bytes) for value in got.values()))
                for field in b"name ip port flags role-reported num-slaves num-other-sentinels quorum".split():
                    self.assertEqual(got[field], wanted[field])
                got, wanted = (as_map(c.call("HELLO")) for c in (ours, theirs))
                self.assertEqual((list(got), got[b"mode"]), (list(wanted), b"sentinel"))
                got, wanted = (c.call("INFO", "sentinel").splitlines() for c in (ours, theirs))
                self.assertEqual([line for line in wanted if line in got], got)
                self.assertEqual(got[-1], wanted[-1])

    def test_other_commands(self):
        server = self.serve("--sentinel-names= jobs, ,cache,jobs,", "--announce=[2001:db8::1]:-1")
        c = self.connect(version=3)
        self.assertEqual(c.call("ROLE"), [b"sentinel", [b"jobs", b"cache"]])
        self.assertEqual(c.call("SENTINEL", "GET-PRIMARY-ADDR-BY-NAME", "cache"), [b"2001:db8::1", b"%d" % (server.port - 1)])
        self.assertEqual(c.call("SENTINEL", "PRIMARIES"), [c.call("SENTINEL", "PRIMARY", name) for name in ("jobs", "cache")])
        self.assertRegex(c.call("SENTINEL", "MYID"), b"^[0-9a-f]{40}$")
        self.assertIn("CKQUORUM name", c.call("SENTINEL", "HELP"))
        for command in "FAILOVER jobs", "MONITOR a 127.0.0.1 1 1", "SET jobs quorum 1", "REMOVE jobs", "RESET *":
            self.assertRegex(c.call("SENTINEL", *command.split()), "^ERR .*ringctl")
        info = c.call("INFO", "all").decode().splitlines()
        self.assertEqual([line for line in info if line.startswith("#")], ["# Server", "# Clients", "# Stats", "# CPU", "# Sentinel"])
        self.assertIn("redis_mode:sentinel", info)
        names = {row[0] for row in c.call("COMMAND")}
        self.assertEqual(names & {b"sentinel", b"subscribe", b"get", b"cluster"}, {b"sentinel", b"subscribe"})
        self.assertEqual(c.call("COMMAND", "DOCS", "sentinel")[b"sentinel"][b"group"], b"sentinel")
        self.assertEqual(c.call("CLIENT", "SETINFO", "LIB-NAME", "tool"), "OK")
        self.assertEqual(c.call("CLIENT", "PAUSE", 1), "ERR unknown subcommand 'PAUSE'. Try CLIENT HELP.")
        self.assertEqual(c.pipeline([ADDRESS] * 2), [None, None])
        server.wait_output('unknown master "mymaster": add the name to --sentinel-names')
        self.assertEqual(server.output().count("unknown master"), 1)
        self.assertIsInstance(c.call("SUBSCRIBE", "+sdown"), Push)
        self.assertEqual(c.pipeline([["RESET"], ["PING"], ["QUIT"]]), ["RESET", "PONG", "OK"])
        self.assertRaises(EOFError, c.read)

    def test_no_key_is_read_or_written(self):
        app, c = self.connect(self.serve().port), self.connect()
        app.call("SET", "key", "value")
        for command in ["GET", "key"], ["SET", "key", "other"], ["MGET", "key", "key"], ["SET", "key", "x" * 500000]:
            for reply in c.pipeline([command] * 3):
                self.assertRegex(reply, "^ERR unknown command")
        self.assertEqual(app.call("GET", "key"), b"value")

    def test_the_client_port_does_not_change(self):
        app = self.connect(self.serve("--scripts").port)
        for words in ADDRESS, ["SENTINEL"], ["SENTINEL", "nonsense"], ["SENTINEL", "MASTER"], ["SENTINEL", "HELP"]:
            self.assertRegex(app.call(*words), "^ERR unknown command 'SENTINEL'")
        self.assertIsInstance(app.call("EVAL", "return redis.call('sentinel', 'masters')", 0), Error)
        self.assertEqual(app.call("COMMAND", "INFO", "sentinel", "sentinel|masters"), [None, None])
        self.assertEqual(app.call("COMMAND", "LIST", "FILTERBY", "PATTERN", "sentinel*"), [])
        self.assertEqual(app.call("INFO", "sentinel"), b"")

    def test_applications_do_not_reach_subscribers(self):
        app, c = self.connect(self.serve().port), self.connect()
        c.pipeline([["SUBSCRIBE", "+switch-master"], ["PSUBSCRIBE", "*"]])
        self.assertEqual(app.pipeline([["PUBLISH", "+switch-master", "x"], ["PUBSUB", "CHANNELS"], ["PUBSUB", "NUMPAT"]]), [0, [], 0])
        self.assertEqual(app.call("CLIENT", "PAUSE", 600000), "OK")
        self.assertEqual(c.call("PING"), [b"pong", b""])

    def test_a_sentinel_does_not_reach_applications(self):
        app, c, other = self.connect(self.serve().port), self.connect(version=3), self.connect()
        app_id, other_id = app.call("CLIENT", "ID"), other.call("CLIENT", "ID")
        self.assertRegex(c.call("CLIENT", "TRACKING", "ON", "REDIRECT", app_id), "does not exist")
        self.assertEqual(c.pipeline([["CLIENT", "TRACKING", "ON", "REDIRECT", other_id], ["CLIENT", "GETREDIR"]]), ["OK", other_id])
        self.assertEqual(len(c.call("CLIENT", "LIST").splitlines()), 2)
        self.assertEqual(c.call("CLIENT", "KILL", "TYPE", "normal"), 1)
        self.assertRaises(EOFError, other.read)
        c.send("CLIENT", "REPLY", "SKIP")
        c.send("ROLE")
        self.assertEqual([c.call("PING"), app.call("PING")], ["PONG"] * 2)

    def test_anonymous_clients_only_discover(self):
        config = self.directory / "redis.conf"
        config.write_text('save ""\nrequirepass secret\n')
        server = self.serve(f"--redis-conf={config}", "--sentinel-anonymous")
        app, c = self.connect(server.port), self.connect(version=3)
        for command in ["HELLO", 3], ["PING"], ["GET", "k"], ["SUBSCRIBE", "+sdown"], ["CLIENT", "TRACKING", "ON"]:
            self.assertRegex(app.call(*command), "^NOAUTH")
        for command in ("ROLE|SENTINEL MASTERS|SENTINEL REPLICAS mymaster|SENTINEL SENTINELS mymaster|CLIENT SETNAME a|CLIENT SETINFO LIB-NAME a|"
                        "CLIENT TRACKING ON BCAST|SUBSCRIBE +switch-master|PSUBSCRIBE *").split("|"):
            self.assertNotIsInstance(c.call(*command.split()), Error, command)
        self.assertEqual(app.pipeline([["AUTH", "secret"], ["SET", "k", "v"], ["FLUSHALL"], ["PUBLISH", "news", "x"]]), ["OK"] * 3 + [0])
        self.assertRegex(app.call("CLIENT", "TRACKING", "ON", "BCAST", "REDIRECT", c.call("CLIENT", "ID")), "does not exist")
        self.assertIn(b"tracking_clients:0", app.call("INFO", "clients"))
        self.assertEqual(c.call(*ADDRESS), [b"127.0.0.1", b"%d" % server.port])
        for command in "INFO|CLIENT LIST|CLIENT KILL TYPE normal|ACL LIST|ACL WHOAMI|COMMAND|PUBLISH a b|SENTINEL FAILOVER mymaster".split("|"):
            self.assertRegex(c.call(*command.split()), "^NOAUTH", command)
        self.assertRegex(c.call("HELLO", 3, "AUTH", "default", "wrong"), "^WRONGPASS")
        self.assertEqual(c.pipeline([["AUTH", "secret"], ["ACL", "WHOAMI"], ["RESET"], ["CLIENT", "GETREDIR"]]), ["OK", b"default", "RESET", -1])
        self.assertRegex(c.call("INFO"), "^NOAUTH")
        self.assertIn("requires --sentinel-port", run("--check-config", "--sentinel-anonymous")[1])

    def test_a_sentinel_does_not_show_which_prefixes_are_tracked(self):
        port, bcast = self.serve().port, ["CLIENT", "TRACKING", "ON", "BCAST", "PREFIX"]
        for client in range(16):
            self.assertEqual(self.connect(port).pipeline([[*bcast, f"{client}:{i}:"] for i in range(256)]), ["OK"] * 256)
        self.assertRegex(self.connect(port).call(*bcast, "other"), "too many different prefixes")
        self.assertEqual(self.connect().pipeline([[*bcast, "0:0:"], [*bcast, "other"]]), ["OK"] * 2)

    def test_limits_of_subscriptions(self):
        self.serve()
        c = self.connect()
        for channels in range(257), ["x" * 257]:
            self.assertRegex(c.call("SUBSCRIBE", *channels), "^ERR .* at most 256 ")
        self.assertEqual(c.pipeline([["SUBSCRIBE", i] for i in [*range(256), 0]])[-1], [b"subscribe", b"0", 256])
        self.assertRegex(c.call("PSUBSCRIBE", "*"), "^ERR .* at most 256 ")

    def test_any_user_may_ask(self):
        users, config = self.directory / "users", self.directory / "redis.conf"
        users.write_text(f"app {hashed('secret')} write app:\n")
        config.write_text('save ""\nuser default off\nuser app on >secret ~app:* resetchannels -@all +set\n')
        for option in f"--users={users}", f"--redis-conf={config}":
            with ringcached([option, "-m", "16", f"--sentinel-port={self.port}"]), Resp(self.port) as c:
                for command in ADDRESS, ["SUBSCRIBE", "+sdown"], ["PING"], ["ROLE"], ["INFO"]:
                    self.assertRegex(c.call(*command), r"^NOAUTH Authentication required\. .*sentinel password")
                self.assertRegex(c.call("AUTH", "app", "wrong"), "^WRONGPASS")
                self.assertEqual(c.call("AUTH", "app", "secret"), "OK")
                self.assertEqual(c.call(*ADDRESS)[0], b"127.0.0.1")
                self.assertEqual(c.pipeline([["CLIENT", "SETNAME", "a"], ["PSUBSCRIBE", "*"], ["RESET"]]), ["OK", [b"psubscribe", b"*", 1], "RESET"])
                self.assertRegex(c.call(*ADDRESS), "^NOAUTH")
                self.assertEqual(c.call("HELLO", 3, "AUTH", "app", "secret")[b"mode"], b"sentinel")
                self.assertEqual(c.call("CLIENT", "TRACKING", "ON", "OPTIN"), "OK")
                for command in ["ACL", "LIST"], ["CLIENT", "KILL", "TYPE", "normal"]:
                    self.assertRegex(c.call(*command), "^NOPERM")
                if "redis-conf" in option:
                    self.assertRegex(c.call("INFO"), "^NOPERM")

    def test_tls(self):
        certificates = Certificates(self.directory / "certs")
        server = self.serve(*certificates.options(), "--announce=localhost")
        host, port = self.connect(tls=certificates.context()).call(*ADDRESS)
        self.assertEqual((host, int(port)), (b"localhost", server.port))
        self.assertEqual(self.connect(int(port), host=host.decode(), tls=certificates.context()).call("ROLE")[0], b"master")
        self.assertRaises((EOFError, OSError), self.connect().call, *ADDRESS)

    def test_bad_names_are_refused(self):
        port = f"--sentinel-port={self.port}"
        for names, cause in ((" , ", "at least one name"), ("a b", "without spaces"), ("a=b", "equals signs"), ("x" * 129, "128 bytes"),
                             (",".join(map(str, range(65))), "at most 64 names")):
            status, said = run("--check-config", port, "--sentinel-names=" + names)
            self.assertNotEqual(status, 0)
            self.assertIn(cause, said)
        self.assertIn("requires --sentinel-port", run("--check-config", "--sentinel-names=a")[1])
        self.assertEqual(run("--check-config", "-u", "root", port, "--sentinel-names=" + ",".join("%0128d" % i for i in range(64)))[0], 0)


if __name__ == "__main__":
    unittest.main()
