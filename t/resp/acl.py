"""t/resp/acl.py: Redis' ACL rules, compared with redis-server and in a cluster; ACL LIST, USERS and GETUSER."""

import base64
import contextlib
import hashlib
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import web  # noqa: E402
from resp import Error, Resp  # noqa: E402
from testlib import Cluster, Node, Server, die_with_parent, free_ports, listens, ringctl_path, run, wait_for  # noqa: E402

DIGEST = hashlib.sha256(b"pw").hexdigest()
USERS = {
    "all": "allkeys allchannels allcommands",
    "app": "~app:* ~job:* &app:* +@all -@dangerous",
    "ops": "~* &* +@all -@admin -FLUSHALL +config|get",
    "sorter": "~app:* +sort",
    "lookup": "~app:* +@pubsub &news (%R~* +sort +subscribe &app:c) (%W~x %R~app:m +sort)",
    "apart": "%R~* +get (~app:? +sort)",
    "reader": "~* +@read +ping",
    "writer": "~* +@write -@list +lmove",
    "list": "~app:* +get +mset +publish +multi +exec &news &a?p:*",
    "nokeys": "&* +@all -client +client|id",
    "script": "~* &app:* +@scripting +get +publish",
    "again": "~* +@all reset on >pw ~app:* +@string -@fast +incr",
}
ACL = "".join(f"user {name} on >pw {rules}\n" for name, rules in USERS.items())
COMMANDS = [line.split() for line in """PING, GET app:s, GET x, SET app:s 1, SET x 1 GET, INCR app:n, MGET app:s x, MSET app:1 1 app:2 2 app:3 3,
    DEL app:1 job:2 app:3, LPUSH app:l 1, LMOVE app:l app:m LEFT LEFT, RENAME app:none x, HGETALL app:h, ZADD app:z INCR 1 a, TTL x, DBSIZE, INFO, SCAN 0,
    KEYS app:*, FLUSHDB, FLUSHALL, CONFIG GET timeout, CONFIG SET timeout 0, CLIENT LIST, CLIENT ID, CLIENT SETNAME a, SLOWLOG GET, ACL LIST,
    ACL WHOAMI, SELECT 0, PUBLISH app:c m, PUBLISH news m, PUBLISH x m, PUBSUB CHANNELS, WATCH app:s, UNWATCH, ROLE, TIME,
    SORT app:m, SORT app:m BY x* GET x*, SORT app:m BY app:*, SORT app:m GET app:*, SORT app:m BY nosort, SORT app:m GET #,
    SORT app:m GET x* STORE x, SORT app:m STORE x, GEORADIUS app:g 0 0 1 m STORE x, FUNCTION LIST, FUNCTION FLUSH""".split(",")]
COMMANDS += [["EVAL", "return redis.call(unpack(ARGV))", 1, "app:s", *words.split()]
             for words in ("GET app:s", "SET app:s 1", "PUBLISH x m", "PUBLISH app:c m")]
SUBSCRIPTIONS = [line.split() for line in "SUBSCRIBE news,SUBSCRIBE app:c,PSUBSCRIBE app:*,PSUBSCRIBE app:c*,SUBSCRIBE __keyevent@0__:del".split(",")]


def is_refusal(reply):
    return isinstance(reply, Error) and any(words in reply for words in ("NOPERM", "ACL failure", "executing the script can", "denied due"))


def is_unknown(reply):
    return isinstance(reply, Error) and "unknown command" in reply


def logged_in(port, name, password="pw"):
    c = Resp(port)
    assert c.call("AUTH", name, password) == "OK", name
    return c


def refusals(port):
    """The commands that each user may not run."""
    found = set()
    for name in USERS:
        with logged_in(port, name) as c:
            for words in COMMANDS:
                reply = c.call(*words)
                assert is_refusal(reply) or not isinstance(reply, Error) or "no such key" in reply, (name, words, reply)
                found |= {(name, *words)} if is_refusal(reply) else set()
        for words in SUBSCRIPTIONS:
            with logged_in(port, name) as c:
                found |= {(name, *words)} if is_refusal(c.call(*words)) else set()
    return found


class WithFiles(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.directory.chmod(0o755)

    def write(self, name, text):
        (self.directory / name).write_text(text)
        (self.directory / name).chmod(0o644)
        return str(self.directory / name)

    def conf(self, text):
        return self.write("redis.conf", f'dir {self.directory}\nsave ""\nmaxmemory 64mb\n{text}')

    def serve(self, text, *options):
        return Server("--redis-conf=" + self.conf(text), "-t", "2", *options)

    @contextlib.contextmanager
    def redis(self, text, program="redis-server"):
        port = free_ports(1)[0]
        with subprocess.Popen([program, self.conf(text), "--port", str(port), "--bind", "127.0.0.1"], stdout=subprocess.DEVNULL,
                              preexec_fn=die_with_parent) as process:
            try:
                wait_for(lambda: listens(port), "redis-server")
                yield port
            finally:
                process.kill()


class Acl(WithFiles):
    def test_categories_are_those_of_redis(self):
        with self.redis("") as port, self.serve("") as server, Resp(port) as theirs, Resp(server.port) as ours:
            common = set(theirs.call("COMMAND", "LIST")) & set(ours.call("COMMAND", "LIST"))
            self.assertGreater(len(common), 250)
            is_8 = b"redis_version:8." in theirs.call("INFO", "server")
            for category in ours.call("ACL", "CAT"):
                with self.subTest(category=category):
                    added = {b"wait", b"waitaof"} if is_8 and category == b"blocking" else set()
                    self.assertEqual(set(ours.call("ACL", "CAT", category)) & common | added, set(theirs.call("ACL", "CAT", category)) & common)
            rules = " ".join("-" + name.decode() for name in theirs.call("COMMAND", "LIST"))
        status, said = run("--redis-conf=" + self.conf(f"user a {rules}\n"), "--check-config")
        self.assertEqual(status, 0, said)

    def test_rules_refuse_what_redis_refuses(self):
        text = "aclfile " + self.write("users.acl", ACL) + "\n"
        with self.redis(text) as port:
            expected = refusals(port)
        self.assertGreater(len(expected), 150)
        option = "--redis-conf=" + self.conf(text)
        with self.serve(text) as server:
            self.assertEqual(refusals(server.port), expected)
        with Cluster(2, [option, "-t", "1", "--placement=sharded"]) as cluster:
            for node in cluster.nodes:
                self.assertEqual(refusals(node.port), expected)
            status, secret = run("--secret=" + cluster.secret.name, "sidecar-secret", program=ringctl_path())
            self.assertEqual(status, 0, secret)
            wider = "--redis-conf=" + self.write("sidecar.conf", Path(option.partition("=")[2]).read_text().replace(text, ACL.replace("-FLUSHALL", "")))
            options = [wider, "--sidecar", "--join=" + cluster.list[0].split("=")[1], "--secret=" + self.write("secret", secret)]
            with Node(free_ports(1)[0], options).wait_serving() as sidecar, logged_in(sidecar.port, "script") as c:
                wait_for(lambda: c.call("GET", "none") is None, "the sidecar's links")
                replies = [c.call("EVAL", "return redis.call(ARGV[1], KEYS[1])", 1, "none", command) for command in ("GET", "DEL")]
                self.assertEqual([is_refusal(reply) for reply in replies], [False, True], replies)
                with logged_in(sidecar.port, "ops") as ops:
                    self.assertTrue(is_refusal(ops.call("FLUSHALL")))
                    self.assertEqual(ops.call("FLUSHDB"), "OK")

    def test_rules_hold_in_a_transaction_that_is_sent_in_one_piece(self):
        text = 'rename-command LPOP ""\n' + "".join(f"user {name} on >pw ~* +@all {rules}\n" for name, rules in (
            ("app", "-@stream -hset"), ("nomulti", "-multi"), ("noexec", "-exec"), ("strings", "-@all +@string +@keyspace +@transaction")))

        def is_stopped(words, reply):
            return is_unknown(reply) if words[0] == "lpop" else is_refusal(reply)

        def check(port):
            with Resp(port) as c:
                wait_for(lambda: c.call("HSET", "first", "f", 1) in (0, 1), "the first Redis data")
                table = [(name.decode(), *["k"] * (abs(arity) - 1)) for name, arity, flags, first, *_ in c.call("COMMAND")
                         if first == 1 and "pubsub" not in flags and "blocking" not in flags and name != b"watch"]
            for name, least in (("app", 10), ("strings", 60), ("default", 1)):
                with Resp(port) if name == "default" else logged_in(port, name) as c:
                    forbidden = [words for words in table if is_stopped(words, c.call(*words))]
                    self.assertGreaterEqual(len(forbidden), least)
                    for words in forbidden:
                        c.call("DEL", "k")
                        replies = c.pipeline([["MULTI"], ["SET", "k", 1], words, ["EXEC"], ["EXISTS", "k"]])
                        self.assertTrue(is_stopped(words, replies[2]) and "EXECABORT" in replies[3] and replies[4] == 0, (name, words, replies))
                        c.call("MULTI")
                        self.assertIn("EXECABORT", c.pipeline([words, ["EXEC"]])[1], (name, words))
                    self.assertEqual(c.pipeline([["MULTI"], ["INCR", "k"], ["EXEC"]])[2], [1])
            for name, refused in (("nomulti", 0), ("noexec", 2)):
                with logged_in(port, name) as c:
                    replies = c.pipeline([["MULTI"], ["GET", "k"], ["EXEC"]])
                    self.assertTrue(is_refusal(replies[refused]), (name, replies))

        with self.serve(text) as server:
            check(server.port)
        with Cluster(2, ["--redis-conf=" + self.conf(text), "-t", "1", "--placement=sharded"]) as cluster:
            for node in cluster.nodes:
                check(node.port)

    def test_sort_and_listings_need_no_node_that_is_down(self):
        option = "--redis-conf=" + self.conf("user own on >pw ~app:* +@all\n")
        with Cluster(3, [option, "-t", "1", "--placement=sharded", "--failover=off", "--failover-wait=0"]) as cluster:  # no voter is needed
            first, second, third = cluster.nodes
            with logged_in(second.port, "own") as c:
                wait_for(lambda: c.call("SADD", "app:s", 1) in (0, 1), "the first Redis data")
            third.stop()
            first.stop()
            first.start()
            with logged_in(first.port, "own") as c:
                wait_for(lambda: any(reply == 0 for reply in c.pipeline([["SCARD", f"app:{n}"] for n in range(20)])), "a read")
                self.assertIn([], c.pipeline([["SORT_RO", f"app:{n}"] for n in range(20)]))
                self.assertNotIn("0.4.0", c.call("KEYS", "*"))

    def test_passwords(self):
        text = (f'requirepass "{"long" * 100} \\"x\\n"\nuser two on >a >b >c <b #{DIGEST} +@all\nuser off off >pw +@all\nuser none on +@all\n'
                "user any on >pw nopass +@all\n")
        with self.serve(text) as server, Resp(server.port) as c:
            for words, is_right in ((["long" * 100 + ' "x\n'], True), (["long"], False), (["two", "a"], True), (["two", "b"], False),
                                    (["two", "c"], True), (["two", "pw"], True), (["two", DIGEST], False), (["off", "pw"], False),
                                    (["none", ""], False), (["any", "x"], True), (["unknown", "pw"], False), (["*", ""], False)):
                self.assertEqual(c.call("AUTH", *words) == "OK", is_right, words)
        with self.serve("requirepass pw\nuser default off\n") as server, Resp(server.port) as c:
            self.assertEqual([c.call("PING")[:6], c.call("AUTH", "pw")[:9]], ["NOAUTH", "WRONGPASS"])

    def test_disabled_commands_and_the_fast_path(self):
        for name in '""', "many":
            with self.serve(f'rename-command FLUSHDB ""\nrename-command mget {name}\n') as server, Resp(server.port) as c:
                replies = c.pipeline([["SET", "k", "v"], ["GET", "k"], ["MGET", "k"], ["FLUSHDB"], ["FLUSH_PREFIX", "k"], ["GET", "k"]] * 2)
                self.assertEqual([is_unknown(reply) or is_refusal(reply) or reply for reply in replies], ["OK", b"v", True, True, True, b"v"] * 2)

    def test_other_protocols_get_no_more(self):
        with self.serve(ACL + "user default off\n", "--http=127.0.0.1:0") as server:
            http = web.ready_http_port(server)
            for name, allowed in (("all", "get set flush_all stats"), ("app", "get set"), ("ops", "get set stats"), ("reader", "get"),
                                  ("list", ""), ("nokeys", "stats")):
                for line in ("get app:k", "set app:k 0 0 1\r\nv", "flush_all", "stats"):
                    with self.subTest(name=name, line=line), server.connect() as c:
                        c.set(b"auth", name.encode() + b" pw")
                        self.assertEqual(b"not permitted" not in c.ask(line.encode() + b"\r\n"), line.split()[0] in allowed.split())
                login = "Basic " + base64.b64encode(name.encode() + b":pw").decode()
                for path, command in (("/v1/cache/app:k", "get"), ("/v1/stats", "stats")):
                    self.assertEqual(web.ask(http, path, Authorization=login)[0] != 403, command in allowed.split(), (name, path))

    def test_listing_of_rules(self):
        text = "user app on >pw ~app:* ~b* &news +@all -@DANGEROUS\nuser old off nopass +get\nuser default on nopass sanitize-payload ~* &* +@all\n"
        with self.serve(text) as server, Resp(server.port, version=3) as c:
            lines = [f"user app on sanitize-payload #{DIGEST} ~app:* ~b* resetchannels &news +@all -@dangerous".encode(),
                     b"user default on nopass sanitize-payload ~* &* +@all", b"user old off nopass sanitize-payload resetchannels -@all +get"]
            self.assertEqual([c.call("ACL", "LIST"), c.call("ACL", "USERS")], [lines, [b"app", b"default", b"old"]])
            self.assertEqual(c.call("ACL", "GETUSER", "app"), {b"flags": [b"on", b"sanitize-payload"], b"passwords": [DIGEST.encode()], b"keys": b"~app:* ~b*",
                                                               b"commands": b"+@all -@dangerous", b"channels": b"&news", b"selectors": []})
            self.assertIsNone(c.call("ACL", "GETUSER", "*"))
            self.assertIn("--redis-conf", c.call("ACL", "SETUSER", "x", "on"))
        with self.serve(b"\n".join(lines).decode()) as server, Resp(server.port) as c:
            self.assertEqual(c.call("ACL", "LIST"), lines)

    def test_listing_of_other_sources(self):
        with Server() as server, Resp(server.port) as c:
            self.assertEqual(c.call("ACL", "LIST"), [b"user default on nopass sanitize-payload ~* &* +@all"])
            self.assertIn("--users or --redis-conf", c.call("ACL", "DELUSER", "x"))
        with Server("-Y", self.write("passwords", "a:first\nb:other\na:pw\n")) as server, logged_in(server.port, "a") as c:
            self.assertEqual(c.call("ACL", "LIST"), [b"user a on sanitize-payload ~* &* +@all", b"user b on sanitize-payload ~* &* +@all"])
        with Server("--users=" + self.write("users", "* administer\nweb read web:\n")) as server, Resp(server.port, version=3) as c:
            self.assertEqual(c.call("ACL", "USERS"), [b"default", b"web"])
            user = c.call("ACL", "GETUSER", "web")
            self.assertEqual([user[b"keys"], user[b"channels"], user[b"passwords"]], [b"~web:*", b"&web:*", []])
            self.assertLessEqual({b"+@all", b"-@write", b"-@admin", b"-publish"}, set(user[b"commands"].split()))
            self.assertIn("ringctl users", c.call("ACL", "LOAD"))
        with Server("--users=" + self.write("users", "* read,write,dump\n")) as server, Resp(server.port) as c:
            self.assertTrue(all(is_refusal(c.call("ACL", *words)) for words in (["LIST"], ["USERS"], ["GETUSER", "default"])))


if __name__ == "__main__":
    unittest.main()
