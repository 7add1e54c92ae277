"""t/resp/acl_matrix.py: a matrix of ACL rules and commands, compared with a real server on every path; rename-command.

The reference is valkey-server if it is on PATH, otherwise redis-server. The commands are the samples of t/paths."""

import base64
import contextlib
import itertools
import os
import shutil
import signal
import sys
import unittest

sys.path[:0] = [os.path.join(os.path.dirname(__file__), "..", name) for name in ("lib", "paths")]
import restartable  # noqa: E402
import samples  # noqa: E402
import web  # noqa: E402
from acl import WithFiles, is_refusal, logged_in  # noqa: E402
from conditions import comparable  # noqa: E402
from forms import FULL, full_test  # noqa: E402
from resp import Error, Resp  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402
from testlib import Cluster, Node, free_ports, wait_for  # noqa: E402

REFERENCE = shutil.which("valkey-server") or "redis-server"
USERS = {
    "modes": "%R~r:* %w~w:* %RW~b:* &[rb]:* +@all",
    "merged": "%R~b:* %W~w:* %W~b:* %R~w* ~r:string ~r:list +@all",
    "globs": r"~[^x]:*s*t ~?:[a-h]??? ~\x:none ~*2 &*:n?ne +@all",
    "selectors": "~b:* +@all -@hash (%R~r:* ~b:* +@read &r:*) ( ~w:* &w:* +@write +publish -@list ) (allkeys +type) ()",
    "cleared": "(~* +@all) clearselectors %R~* resetkeys %W~* +@all (~r:* +get)",
    "arguments": "~* &* +select|0 +GET|R:string +hget|b:hash -hget +type|w:zset -@keyspace +@set +sadd|b:set +publish|w:none (~x:* +del|x:string +mget)",
}
WRAPPERS = "+multi +exec +eval"
ACL = "".join(f"user {name} on >pw {rules} {WRAPPERS}\n" for name, rules in USERS.items())
FURTHER = """SET $string get; SET $string v gEt; BITFIELD $string; BITFIELD $string GET u4 0 OVERFLOW SAT; BITFIELD $string GET u4 0 SET u4 0 1
    ZADD $zset INCR 1 a; GEORADIUS $geo 1 1 5 km STOREDIST $none; SELECT 1; SELECT 00; SELECT 0; GET EMPTY; SET EMPTY v; PING
    HGETEX $hash FIELDS 1 a"""
CALL = "return redis.pcall(unpack(ARGV))"


def commands(known):
    chosen = [sample for sample in samples.read() if sample.protocol == "redis" and sample.keys and not sample.flushes]
    chosen += [samples.Sample(0, "redis", text.strip()) for text in FURTHER.replace("\n", ";").split(";")]
    found = []
    for sample in (sample for sample in chosen if sample.name.encode() in known):
        for first, other in itertools.product("rwbx", repeat=2):
            names = {key: f"{other if i else first}:{key[1:]}" for i, key in enumerate(sample.keys)}
            names["READER"] = names["WRITER"] = "return 1"  # DRYRUN does not look into a script
            if "RESP_BLOCKING" in sample.flags and sample.name[0] == "b":
                sample.words[1 if "mpop" in sample.name else -1] = "0.001"
            found.append(tuple(names.get(word, samples.CONSTANTS.get(word, word)).encode("latin-1") for word in sample.words))
    return list(dict.fromkeys(found))


def model(words):
    """The command whose verdict WORDS must get. Valkey lets a user with only %R~ delete fields with the options of HGETEX."""
    return (b"HINCRBY", words[1], b"a", b"1") if words[0] == b"HGETEX" and words[2] != b"FIELDS" else words


def verdict(text):
    return next((kind for kind in ("to run", "channel", "key") if kind in text), text)


def verdicts(c, way, lines):
    if way == "alone":
        replies = c.pipeline(lines)
    elif way == "script":
        replies = c.pipeline([("EVAL", CALL, 0, *words) for words in lines])
    else:
        replies = c.pipeline([each for words in lines for each in (["MULTI"], words, ["EXEC"])])
        replies = [done[0] if isinstance(done, list) else queued if queued != "QUEUED" else done for queued, done in zip(replies[1::3], replies[2::3])]
    assert not [reply for reply in replies if isinstance(reply, Error) and "node" in reply]
    return [verdict(reply) if is_refusal(reply) else "OK" for reply in replies]


class Matrix(WithFiles):
    @contextlib.contextmanager
    def places(self, text, *sidecar_texts, delete="DEL"):
        """Yields the ports of a node and of a sidecar for each further file."""
        with contextlib.ExitStack() as stack:
            cluster = stack.enter_context(Cluster(2, ["--redis-conf=" + self.conf(text), "-t", "1", "--placement=sharded"]))
            secret = self.write("secret", run_ringctl("--secret=" + cluster.secret.name, "sidecar-secret", text=True)[1])
            options = ["--sidecar", "-t", "1", "--join=" + cluster.list[0].split("=")[1], "--secret=" + secret]
            ports = [cluster.nodes[0].port]
            for own in sidecar_texts:
                ports.append(stack.enter_context(Node(free_ports(1)[0], ["--redis-conf=" + self.conf(own), *options]).wait_serving()).port)
            for port in ports:
                with Resp(port) as c:
                    wait_for(lambda: c.pipeline([[delete, n] for n in range(20)]) == [0] * 20, "the links")
            yield ports

    def test_matrix(self):
        with self.redis(ACL, REFERENCE) as port, Resp(port) as c:
            lines = commands(set(c.call("COMMAND", "LIST")))
            if "valkey" not in REFERENCE:  # Redis 8 requires %W~ for HGETEX without options too
                lines = [words for words in lines if (words[0], *words[2:3]) != (b"HGETEX", b"FIELDS")]
            expected = {name: dict(zip(lines, (verdict(str(reply)) for reply in c.pipeline([("ACL", "DRYRUN", name, *model(words)) for words in lines]))))
                        for name in USERS}
        self.assertGreater(len(lines), 1000)
        self.assertEqual(set(expected["selectors"].values()), {"OK", "key", "channel"})
        wrong = []
        with self.serve(ACL) as server, self.places(ACL, ACL) as ports:
            cells = itertools.product(zip(("standalone", "node", "sidecar"), (server.port, *ports)), ("multi", "alone", "script"), USERS)
            for turn, ((place, port), way, name) in enumerate(cells):
                chosen = lines if FULL or turn < len(USERS) else lines[turn % 13::13]
                chosen = [words for words in chosen if way != "script" or not any(part in words[0] for part in (b"EVAL", b"FCALL", b"SUBSCRIBE"))]
                with logged_in(port, name) as c:
                    wrong += [(place, way, name, words, seen, expected[name][words])
                              for words, seen in zip(chosen, verdicts(c, way, chosen)) if seen != expected[name][words]]
        self.assertFalse(wrong, "\n".join(map(str, wrong[::len(wrong) // 30 + 1])))

    def test_listing(self):
        text = 'user a on nopass %R~x ~y? %W~x %w~z* +select|0 (~k &c +get) "(%R~* +@all)" ()\nrename-command keys secret\n'
        with self.redis(text, REFERENCE) as port, self.serve(text) as server, Resp(port, version=3) as theirs, Resp(server.port, version=3) as ours:
            users = [c.call("ACL", "GETUSER", "a") for c in (ours, theirs)]
            self.assertEqual(*([[each[field] for field in (b"keys", b"channels", b"commands")] for each in (user, *user[b"selectors"])] for user in users))
            lines = ours.call("ACL", "LIST")
        self.assertEqual(lines, [b"user a on nopass sanitize-payload ~x ~y? %W~z* resetchannels -@all +select|0 (~k resetchannels &c -@all +get) "
                                 b"(%R~* resetchannels +@all) (resetchannels -@all)", b"user default on nopass sanitize-payload ~* &* +@all"])
        with self.serve("aclfile " + self.write("users.acl", b"\n".join(lines).decode())) as server, Resp(server.port) as c:
            self.assertEqual(c.call("ACL", "LIST"), lines)

    def test_prefixes_and_other_protocols(self):
        text = r"user a on >pw ~celery %R~r:* %W~w:* ~b:* ~*.tmp ~star\* ~" + "*a" * 40 + "*b +@all (~s:* +@all)\nuser default off\n"
        with self.serve(text, "--http=127.0.0.1:0") as server, logged_in(server.port, "a") as c, server.connect() as m:
            http, login = web.ready_http_port(server), "Basic " + base64.b64encode(b"a:pw").decode()
            m.set(b"auth", b"a pw")
            for key, allowed in (("celery", "get set"), ("celery2", ""), ("r:1", "get"), ("w:1", ""), ("b:1", "get set flush"), ("x.tmp", "get set"),
                                 ("star*", "get set"), ("s:1", "")):
                for kind, line in (("get", "mg %s"), ("get", "get b:none %s"), ("set", "gat 0 b:none %s"), ("set", "mg %s T1"), ("set", "incr %s 0"),
                                   ("set", "set %s 0 0 1\r\nv"), ("set", "delete %s"), ("flush", "flush_prefix %s")):
                    is_allowed = kind in allowed or (kind, key) == ("flush", "w:1")
                    self.assertEqual(b"not permitted" not in m.ask((line % key).encode() + b"\r\n"), is_allowed, line % key)
                self.assertEqual(web.ask(http, "/v1/cache/" + key, Authorization=login)[0] != 403, "get" in allowed, key)
                self.assertEqual(is_refusal(c.call("FLUSH_PREFIX", key)), key not in ("w:1", "b:1", "s:1"), key)
                self.assertEqual(is_refusal(c.call("CLIENT", "TRACKING", "on", "BCAST", "PREFIX", key)), key not in ("r:1", "b:1", "s:1"), key)
            for line in (b"flush_all", b"backup", b"lru_crawler metadump all", b"mg %s b" % base64.b64encode(b"\xf5\n\xc1\x81x.tmp")):
                self.assertIn(b"not permitted", m.ask(line + b"\r\n"))
            self.assertTrue(is_refusal(c.call("GET", "a" * 60000)))

    def test_a_reader_changes_no_expiry(self):
        with self.serve("user a on >pw %R~h +@all") as server, Resp(server.port) as c, logged_in(server.port, "a") as a:
            c.call("HSET", "h", "f", "v")
            for words in "EXAT 1 FIELDS 1 f", "PERSIST FIELDS 1 f", "FIELDS 1 f EXAT 1":
                self.assertIsInstance(a.call("HGETEX", "h", *words.split()), Error)
            self.assertEqual(a.call("HGETEX", "h", "FIELDS", 1, "f"), [b"v"])

    def test_a_reload_ends_a_watch_of_all_keys(self):
        with self.serve("user a on >pw %R~* +@all", "-t", "1") as server, logged_in(server.port, "a") as a, server.connect() as m:
            m.set(b"auth", b"a pw")
            self.assertEqual(m.ask(b"watch mutations\r\n"), b"OK\r\n")
            self.conf("user a on >pw %R~mine +@all")
            os.kill(server.pid, signal.SIGHUP)
            wait_for(lambda: is_refusal(a.call("GET", "secret")), "the reload")
            with Resp(server.port) as c:
                c.call("SET", "secret", 1)
            self.assertRaises(EOFError, m.line)

    def test_sidecars_and_new_names(self):
        secret = "b840fc02d524045429941cc15f59e41cb7be6c52"
        text = "user a on >pw ~celery ~queue ~q? %R~r:* &a +@all -exists (~* &b +strlen +publish)\n" + "".join(f"rename-command {pair}\n" for pair in (
            "CONFIG " + secret, "incr first", "FIRST Plus", "exec x", "mset many", "flushall wipe", "lmove shift", "llen size", "debug d", 'hello ""',
            "keys names", "script s"))
        with self.places(text, text, "user a on >pw ~* &* +@all\nrename-command script guess\n") as (node, sidecar, wider):
            for port in node, sidecar:
                with Resp(port) as c, logged_in(port, "a") as a:
                    self.check_new_names(c, secret)
                    self.assertEqual(c.call("MANY", "celery", 1, "r:1", 2, "other", 3), "OK")
                    self.assertEqual([is_refusal(reply) or reply for reply in a.pipeline(
                        [["PLUS", "celery"], ["PLUS", "r:1"], ["GET", "r:1"], ["GET", "other"], ["STRLEN", "other"]])], [2, True, b"2", True, 1])
                    self.assertIn("unknown command", a.call("INCR", "celery"))
                    a.send("BRPOP", "queue", *(f"q{n}" for n in range(8)), 0)
                    wait_for(lambda: b"blocked_clients:1" in c.call("INFO", "clients"), "the consumer")
                    self.assertEqual([c.call("LPUSH", "queue", "job"), a.read()], [1, [b"queue", b"job"]])
            with Resp(node) as c, Resp(wider) as other:
                sha = c.call("s", "LOAD", "return 1")
                other.call("GUESS", "FLUSH")
                self.assertEqual(c.call("EVALSHA", sha, 0), 1)
            for line in ("GET other", "MGET celery other", "SET r:1 x", "DEL celery r:1", "RENAME r:1 celery", "INCR celery", "SUBSCRIBE b",
                         "FLUSHALL", "KEYS *", "FLUSH_PREFIX celery", "EVAL return(redis.call('GET','other')) 1 celery"):
                with logged_in(wider, "a") as a, self.subTest(line):
                    self.assertEqual(a.call("GET", "celery"), b"2")
                    with contextlib.suppress(EOFError):  # after a refused subscription
                        reply = a.call(*line.split())
                        self.assertIsInstance(reply[-1] if line.startswith("MGET") and isinstance(reply, list) else reply, Error)

    def test_a_sidecar_with_wider_rules(self):
        text = 'rename-command keys ""\nrename-command dbsize size\nuser one on >pw ~* +get +scan\nuser many on >pw ~* +mget +randomkey\n'
        wide = "user one on >pw ~* +@all\nuser many on >pw ~* +@all\n"
        with self.places(text, text, wide) as (node, same, wider), Resp(node) as c:
            c.call("MSET", *"aabbccdd")
            for port, (name, allowed) in itertools.product((same, wider), (("one", ("GET", "SCAN")), ("many", ("MGET", "RANDOMKEY")))):
                with logged_in(port, name) as user:
                    for line in ["GET a", "MGET a", "MGET a b c d"] * 20 + ["SCAN 0", "RANDOMKEY", "KEYS *", "DBSIZE"]:
                        reply = user.call(*line.split())
                        self.assertEqual(isinstance(reply[0] if isinstance(reply, list) else reply, Error), not line.startswith(allowed), (name, line, reply))
            with Resp(wider) as other:
                self.assertEqual([isinstance(reply, Error) for reply in other.pipeline([["KEYS", "*"], ["DBSIZE"], ["SCAN", 0]])], [True, True, False])
                self.assertIn(b"db0:keys=4", other.call("INFO", "keyspace"))

    def test_databases(self):
        text = "user a on >pw ~* &* +@all db=0 DB=1,2 (db=3 ~* +select +get) (resetdbs ~* +@all)\n"
        steps = """-GET k; -MGET k l m; -SET k 1; -DBSIZE; -SCAN 0; -FLUSHDB; -FLUSH_PREFIX k; -MOVE k 1; -COPY k l DB 1; +PING; +PUBLISH c m; -SELECT 0;
            +SELECT 1; +SET k 1; +COPY k l DB 2; -COPY k l DB 0; -MOVE k 3; +MOVE k 2; +SORT s BY w*; +KEYS *; +FLUSHDB; -FLUSHALL; +SELECT 3; +GET k; -DEL k"""
        steps = [(step.strip()[0] == "-", step.strip()[1:].split()) for step in steps.split(";")]
        with self.serve(text) as server, self.places(text, text, "user a on >pw ~* &* +@all\n") as (*ports, wider), server.connect() as m:
            for port in server.port, *ports:
                for way in "alone", "multi":
                    with logged_in(port, "a") as a:
                        seen = verdicts(a, way, [words for _, words in steps])
                        self.assertEqual([(each != "OK", words) for each, (_, words) in zip(seen, steps)], steps)
                with logged_in(port, "a") as a:
                    self.assertEqual(a.call("GET", "k"), "NOPERM No permissions to access database")
                    self.assertEqual(a.pipeline([["MULTI"], ["SELECT", 1], ["INCR", "n"], ["EXEC"]])[-1], ["OK", 1])
                    self.assertIn("EXECABORT", a.pipeline([["MULTI"], ["SELECT", 3], ["INCR", "n"], ["EXEC"]])[-1])
                    for key, db in itertools.product("abcd", range(4)):
                        reply = a.call("EVAL", "redis.call('select', ARGV[1]) return redis.call('del', KEYS[1])", 1, key, db)
                        self.assertEqual(is_refusal(reply), db in (0, 3), reply)
                    self.assertIn(b"~* &* db=1,2 +@all (~* resetchannels db=3 -@all", a.call("ACL", "LIST")[0])
                    self.assertIn(b"db=1,2", a.call("ACL", "GETUSER", "a"))
            with logged_in(wider, "a") as a:
                for _, words in steps[:9]:
                    reply = a.call(*words)
                    self.assertIsInstance(reply[0] if isinstance(reply, list) else reply, Error, words)
            m.set(b"auth", b"a pw")
            for line in b"get k", b"delete k", b"flush_all", b"backup":
                self.assertIn(b"not permitted", m.ask(line + b"\r\n"))

    @full_test
    def test_databases_of_writes_that_share_a_receipt(self):
        conf = self.conf("user a on >pw ~* +@all db=0 (db=3 ~* +select +get)\n")
        with restartable.Nodes(3, ["--redis-conf=" + conf, "--data-dir={directory}", "--sync=always", "-m", "64"]) as cluster:
            for count, node in enumerate(cluster.nodes, 1):
                with logged_in(node.port, "a") as a:
                    replies = a.pipeline([["INCR", "n"], ["SELECT", 3], ["INCR", "n"], ["GET", "n"]])
                    self.assertEqual([is_refusal(reply) or reply for reply in replies], [count, "OK", True, None])

    def test_every_command_works_under_a_new_name(self):
        chosen = [sample for sample in samples.read() if sample.protocol == "redis" and sample.keys and not sample.flushes and "eval" not in sample.name]
        cases = [samples.Case(sample, [""] * 9, "abc") for sample in (chosen if FULL else chosen[::5])]
        text = "".join(f"rename-command {name} my-{name}\n" for name in {name.split("|")[0] for name in samples.ROWS})

        def replies(port, prefix):
            with Resp(port) as c:
                self.assertEqual(c.call(prefix + "FLUSHALL"), "OK")
                c.pipeline([[prefix + name, *rest] for case in cases for name, *rest in case.setup])
                return {str(case.sample): comparable(case.sample, [c.call(prefix.encode() + case.words[0], *case.words[1:])]) for case in cases}
        with self.serve("") as server, self.places(text, text, delete="my-del") as ports:
            for port in ports:
                self.assertEqual(replies(port, "my-"), replies(server.port, ""))

    def check_new_names(self, c, secret):
        self.assertEqual([c.call("wipe"), c.call(secret.upper(), "GET", "timeout")], ["OK", [b"timeout", b"0"]])
        self.assertEqual([c.call("names", "*"), c.call("s", "FLUSH")], [[], "OK"])
        for line in "CONFIG GET timeout", "config", "config none", "INCR k", "INCR", "FIRST k", "FLUSHALL", "HELLO 3", "D":
            self.assertIn("ERR unknown command", c.call(*line.split()), line)
        for key in "abcdef":
            self.assertEqual(c.pipeline([["plus", key], ["MULTI"], ["plus", key], ["X"], ["EVAL", CALL, 1, key, "plus", key]]), [1, "OK", "QUEUED", [2], 3])
            self.assertIn("EXECABORT", c.pipeline([["MULTI"], ["INCR", key], ["X"]])[2])
            self.assertIn("Unknown Redis command", c.call("EVAL", CALL, 1, key, "incr", key))
            self.assertEqual(c.pipeline([["RPUSH", "l", key], ["shift", "l", key * 2, "LEFT", "LEFT"], ["size", key * 2]]), [1, key.encode(), 1])

    def test_disabled_commands_leave_backups_alone(self):
        text = "user a on >pw ~celery %W~*.tmp +@all\n" + "".join(f'rename-command {name} ""\n' for name in "KEYS CONFIG DEBUG BGSAVE MONITOR".split())
        text += "rename-command FLUSHALL wipe\n"
        with self.serve(text, "-t", "1") as server, Resp(server.port) as c, logged_in(server.port, "a") as a, server.connect() as m:
            c.call("MSET", "celery", 1, "celery2", 1, "x.tmp", 1, "other", 1)
            self.assertEqual(sorted(a.call("SCAN", 0, "COUNT", 1000)[1]), [b"celery", b"x.tmp"])
            for command, name in (("backup", "backup"), ("export", "keys.rdb"), ("verify", "keys.rdb")):
                run_ringctl("-s", str(server.port), command, str(self.directory / name))
                self.assertIn(b"celery2", (self.directory / name).read_bytes())
            self.assertIn(b"not permitted", m.ask(b"flush_all\r\n"))
            self.conf(text.replace("wipe", "other"))
            os.kill(server.pid, signal.SIGHUP)
            server.wait_output("changing the name of flushall needs a restart")
            self.conf(text.replace("%W~", "%R~") + 'rename-command SCAN ""\n')
            os.kill(server.pid, signal.SIGHUP)
            wait_for(lambda: a.call("GET", "x.tmp") == b"1" and isinstance(c.call("SCAN", 0), Error), "the reload")
            self.assertIn(b"not permitted", m.ask(b"lru_crawler metadump all\r\n"))
            self.assertEqual(c.call("WIPE"), "OK")


if __name__ == "__main__":
    unittest.main()
