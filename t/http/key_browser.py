#!/usr/bin/python3
"""/v1/keys and /v1/key: every type in pages, the limits of one request, and permissions."""

import base64
import concurrent.futures
import hashlib
import json
import os
import signal
import sys
import tempfile
import unittest
import urllib.parse

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "users"))
import testlib  # noqa: E402
import web  # noqa: E402
from forms import full_test  # noqa: E402
from logging_in import Nodes, auth, edit  # noqa: E402
from passwords import hashed  # noqa: E402
from resp import Resp  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

OPTIONS = ["--http=127.0.0.1:0", "-m", "256", "-t", "1", "-v"]
PIECE = 64 << 10


def raw(string):
    return string["text"].encode() if "text" in string else base64.b64decode(string["base64"])


class KeyBrowser(unittest.TestCase):
    def file(self, text):
        f = self.enterContext(tempfile.NamedTemporaryFile("w"))
        f.write(text)
        f.flush()
        os.chmod(f.name, 0o644)
        return f.name

    def use(self, server):
        self.server, self.port, self.headers = server, web.ready_http_port(server), {}
        self.redis = self.enterContext(Resp(server.port))

    def serve(self, *options):
        self.use(self.enterContext(testlib.Server(*OPTIONS, "--http-browser", *options)))

    def log_in(self, user):
        self.headers = {"Authorization": "Basic " + base64.b64encode(user.encode() + b":pw").decode()}

    def ask(self, route, status=200, **parameters):
        query = urllib.parse.urlencode(parameters)
        request = (f"/v1/{route}", "POST", query.encode()) if len(query) > 4000 else (f"/v1/{route}?{query}",)
        got, _, body = web.ask(self.port, *request, **self.headers)
        self.assertEqual(got, status, body[:300])
        self.assertLess(len(body), 1 << 20)
        return json.loads(body) if status == 200 else json.loads(body)["error"]

    def pages(self, route, **parameters):
        pages = [self.ask(route, **parameters)]
        while pages[-1]["cursor"] is not None:
            self.assertLess(len(pages), 100)
            pages.append(self.ask(route, cursor=pages[-1]["cursor"], **parameters))
        return pages

    def keys(self, **parameters):
        return {urllib.parse.unquote_to_bytes(key["key"]): key for page in self.pages("keys", **parameters) for key in page["keys"]}

    def elements(self, key, **parameters):
        return [element for page in self.pages("key", key=key, **parameters) for element in page["elements"]]

    def value(self, key, **parameters):
        return b"".join(raw(element["value"]) for element in self.elements(key, **parameters))

    def check_types(self, padding):
        members = [b"%03d\xff\r\n" % i + b"." * padding for i in range(230)]
        self.redis.call("SELECT", 3)
        for i, m in enumerate(members):
            self.redis.pipeline([("HSET", "hash", m, i), ("SADD", "set", m), ("RPUSH", "list", m), ("ZADD", "zset", i, m),
                                 ("XADD", "stream", f"{i // 2}-{2 ** 64 - 2 + i % 2}", "f", m)])
        for name in ("hash", "set", "list", "zset", "stream"):
            page = self.ask("key", db=3, key=name)
            self.assertEqual([page[fact] for fact in ("type", "length", "ttl_ms", "bytes")], [name, 230, -1, self.redis.call("MEMORY", "USAGE", name)])
            self.assertEqual((len(page["elements"]), list(self.keys(db=3, type=name.upper()))), (100, [name.encode()]))
        numbered = list(enumerate(members))
        self.assertEqual(sorted((int(e["value"]["text"]), raw(e["field"])) for e in self.elements("hash", db=3)), numbered)
        self.assertEqual(sorted(raw(e["value"]) for e in self.elements("set", db=3)), members)
        self.assertEqual([(e["index"], raw(e["value"])) for e in self.elements("list", db=3)], numbered)
        self.assertEqual([(int(e["score"]), raw(e["value"])) for e in self.elements("zset", db=3)], numbered)
        self.assertEqual([raw(e["fields"][0]["value"]) for e in self.elements("stream", db=3)], members)
        self.redis.call("SELECT", 0)

    def check_strings(self):
        values = {b"": b"", b"a\0b &=+%\xff": bytes(range(256)) * 600, b"k" * PIECE: b"x" * PIECE, b"euro": "\u20ac".encode() * 50000}
        many = [b"user:%d" % i for i in range(250)]
        self.redis.pipeline([("SET", key, values.get(key, b"v"), "EX", 1000) for key in [*values, *many]])
        self.assertEqual(set(self.keys()), {*values, *many})
        self.assertLess(len(self.ask("keys")["keys"]), 200)
        (odd,) = self.keys(match=b"a\0b*").values()
        self.assertEqual((odd["key_text"], odd["type"], 0 < odd["ttl_ms"] <= 1000000), (r"$'a\x00b &=+%\xff'", "string", True))
        for key, value in values.items():
            self.assertEqual(self.value(key), value)
        self.assertEqual(["text" in e["value"] for e in self.elements("euro")], [True] * 3)
        self.assertEqual(len(self.elements(b"k" * PIECE)), 1)

    def test_values_and_mistakes(self):
        self.serve()
        self.check_types(30)
        self.check_strings()
        self.ask("key", 404, key="hash")
        for route, parameters, text in (("keys", {"db": 16}, "0 to 15"), ("keys", {"cursor": "x"}, "cursor"), ("keys", {"type": "json"}, "zset"),
                                        ("keys", {"pattern": "*"}, "'pattern'"), ("keys", {"match": "x" * 4097}, "4096"), ("key", {}, "?key="),
                                        ("key", {"key": "euro", "cursor": -1}, "cursor"), ("key", {"key": "k" * (PIECE + 1)}, "65536")):
            self.assertIn(text, self.ask(route, 400, **parameters))
        with self.server.connect() as c:
            self.assertEqual(c.ask(b"debugtime 100\r\n"), b"OK\r\n")
        for db, key in ((0, "euro"), (3, "list")):
            self.ask("key", db=db, key=key)
            self.assertGreater(self.redis.pipeline([("SELECT", db), ("OBJECT", "IDLETIME", key)])[1], 50)

    def test_off_until_allowed(self):
        config = self.file("disable-dumping\n")
        self.use(self.enterContext(testlib.Server(*OPTIONS, "--config=" + config)))
        self.redis.call("SET", "a", "1")
        self.assertIn("--http-browser", self.ask("keys", 403))
        self.assertIn("--http-browser", self.ask("key", 403, key="a"))
        with open(config, "a", encoding="ascii") as f:
            f.write("http-browser\n")
        os.kill(self.server.pid, signal.SIGHUP)
        testlib.wait_for(lambda: "-X" in self.ask("keys", 403), "the reload")
        self.assertEqual(self.value("a"), b"1")

    def users(self):
        rights = {"ops": "all", "app": "read app:", "reader": "read", "lister": "dump", "quiet": "read,no-bcast app:"}
        password = hashed("pw")
        return "--users=" + self.file("".join(f"{name} {password} {text}\n" for name, text in rights.items()))

    def check_users(self):
        self.assertEqual(self.redis.pipeline([("AUTH", "ops", "pw"), ("SET", "app:1", "mine"), ("SET", "card:1", "4711")]), ["OK"] * 3)
        self.ask("keys", 401)
        self.log_in("app")
        self.assertEqual((list(self.keys()), self.value("app:1")), ([b"app:1"], b"mine"))
        self.assertEqual(self.ask("key", 403, key="card:1"), self.ask("key", 403, key="card:missing"))
        self.log_in("lister")
        self.assertEqual([key["type"] for key in self.keys().values()], [None, None])
        self.ask("key", 403, key="app:1")
        for user, key, value in (("quiet", "app:1", b"mine"), ("reader", "card:1", b"4711")):
            self.log_in(user)
            self.assertIn("'scan'", self.ask("keys", 403))
            self.assertEqual(self.value(key), value)

    def test_users_and_audit(self):
        self.serve(self.users(), "--audit-keys=card:", "--http-token=" + self.file("token"))
        self.check_users()
        self.headers = {"Authorization": "Bearer token"}
        self.assertEqual(self.value("card:1"), b"4711")
        self.server.stop()
        for user, line in (("app", "type card:1 refused"), ("reader", "getrange card:1"), (r"\(token\)", "getrange card:1")):
            self.assertRegex(self.server.output(), rf"audit: {user} at tcp:127.0.0.1:\d+: {line}\n")
        self.assertNotRegex(self.server.output(), "lister .*card:1")

    def test_redis_rules(self):
        rules = ("user default on nopass ~pub:* +@read\nuser ops on >pw ~* +@all\nuser least on >pw %R~job:[0-9] +type +lrange\n"
                 "user one on >pw ~* +@all db=1\nrename-command SSCAN secret\nrename-command MEMORY ''\n")
        self.serve("--redis-conf=" + self.file(rules + "save ''\n"), "--http-token=" + self.file("token"))
        self.redis.pipeline([("AUTH", "ops", "pw"), ("RPUSH", "job:1", "a"), ("SET", "job:2", "b"), ("SADD", "pub:1", "c")])
        self.assertEqual(list(self.keys()), [b"pub:1"])
        self.ask("key", 403, key="job:1")
        self.log_in("least")
        self.assertEqual((self.value("job:1"), self.ask("key", key="job:1")["ttl_ms"]), (b"a", None))
        self.assertIn("'getrange'", self.ask("key", 403, key="job:2"))
        self.assertIn("'select'", self.ask("key", 403, key="job:1", db=1))
        self.log_in("one")
        self.assertEqual(self.keys(db=1), {})
        self.assertIn("database", self.ask("keys", 403))
        self.log_in("ops")
        for self.headers in (self.headers, {"Authorization": "Bearer token"}):
            self.assertIn("rename-command", self.ask("key", 403, key="pub:1"))
            self.assertIsNone(self.ask("key", key="job:2")["bytes"])

    def test_large_elements(self):
        self.serve("-I", "16m")
        large = hashlib.shake_128().digest(300000)
        self.redis.pipeline([("RPUSH", "list", *[large] * 3), ("HSET", "hash", "f", large * 30), ("XADD", "stream", "1-1", *range(6000)),
                             ("XADD", "stream", "2-1", "f", "v")])
        self.assertEqual([[(raw(e["value"]), e["value"]["length"], e["value"]["cut"]) for e in page["elements"]] for page in self.pages("key", key="list")],
                         [[(large[:PIECE], len(large), True)]] * 3)
        self.assertEqual((self.ask("key", key="hash")["withheld"], self.elements("hash")), (True, []))
        self.assertEqual(self.value("hash", large=1), large[:PIECE])
        wide, narrow = self.elements("stream")
        self.assertEqual((wide["length"], 100 < len(wide["fields"]) < 3000, len(narrow["fields"])), (3000, True, 1))

    def check_huge_among_small(self, name, *command):
        small = [[str(i) if word is None else word for word in command] for i in range(50)]
        self.redis.pipeline([("SELECT", 3), *small, *[[bytes([i]) * (9 << 20) if word is None else word for word in command] for i in (1, 2)]])
        self.assertEqual((self.ask("key", db=3, key=name)["withheld"], self.elements(name, db=3)), (True, []))
        pages = self.pages("key", db=3, key=name, large=1)
        self.assertEqual((sum(len(page["elements"]) for page in pages), max(json.dumps(page).count('"cut"') for page in pages)), (52, 1))
        self.assertEqual(self.redis.pipeline([("MULTI",), ("DEL", "other"), ("TYPE", name), ("EXEC",)])[-1], [0, name])

    @full_test
    def test_huge_elements_among_small_ones(self):
        rules = "user default on nopass ~* +@all -memory -llen\nsave ''\n"
        cluster = self.enterContext(testlib.Cluster(2, [*OPTIONS, "--http-browser", "-I", "16m", "--redis-conf=" + self.file(rules)]))
        self.use(cluster.nodes[0])
        commands = [("RPUSH", "list", None), ("HSET", "hash", None, "v"), ("SADD", "set", None), ("ZADD", "zset", 1, None), ("XADD", "stream", "*", "f", None)]
        for command in commands:
            self.check_huge_among_small(command[1], *command)
        self.use(cluster.nodes[1])
        self.assertEqual([self.ask("key", db=3, key=command[1])["withheld"] for command in commands], [True] * 5)

    @full_test
    def test_user_removed_during_a_request(self):
        users = self.users()
        self.serve(users)
        self.check_users()
        self.assertEqual(self.redis.call("CLIENT", "PAUSE", 60000), "OK")
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            answer = pool.submit(self.ask, "key", 503, key="card:1")
            self.assertRaises(TimeoutError, answer.result, 1)
            run_ringctl(users, "users", "remove", "reader")
            self.assertIn("may have been removed", answer.result())
        self.ask("key", 401, key="card:1")

    @full_test
    def test_cluster_users(self):
        cluster = self.enterContext(Nodes(3, "--http=127.0.0.1:0", "-v", "--http-browser", "--http-token=" + self.file("token")))
        self.use(cluster.nodes[0])
        self.redis.call("AUTH", "ops", "ops")
        testlib.wait_for(lambda: self.redis.call("SET", "a", "1") == "OK", "a write")
        edit(cluster.nodes[1], f"add new {hashed('pw')} read")
        self.log_in("new")
        for rules, status in (("resetkeys ~a -@all +@read", 200), ("-getrange", 403), ("+getrange resetkeys ~b", 403), ("~a", 200), ("off", 401), ("on", 200)):
            edit(cluster.nodes[1], "setuser new " + rules)
            self.ask("key", status, key="a")
        with cluster.nodes[1].standing_still(), cluster.nodes[2].standing_still():
            testlib.wait_for(lambda: auth(self.server, "ops", "ops") == "LOADING", "the end of the lease")
            for self.headers in (self.headers, {"Authorization": "Bearer token"}):
                self.assertIn("not current", self.ask("key", 503, key="a"))

    @full_test
    def test_many_keys_and_members(self):
        self.serve()
        for first in range(0, 1000000, 10000):
            self.redis.call("SADD", "set", *range(first, first + 10000))
            self.redis.call("MSET", *range(first, first + 4000))
        self.assertLess(len(self.ask("key", key="set")["elements"]), 110)
        pages = self.pages("keys", match="nothing*")
        self.assertEqual((len(pages) > 2, any(page["keys"] for page in pages)), (True, False))
        for _ in range(200):
            with testlib.Connection(self.port) as c:
                c.send(b"GET /v1/key?key=set HTTP/1.1\r\nHost: localhost\r\n\r\n")
        testlib.wait_for(lambda: int(self.server.stats()["curr_connections"]) <= 3, "the end of abandoned requests")

    @full_test
    def test_cluster(self):
        cluster = self.enterContext(testlib.Cluster(3, [*OPTIONS, "--http-browser"]))
        self.use(cluster.nodes[0])
        self.check_types(1500)
        self.check_strings()
        self.assertEqual({(node["role"], node["replica_share"] > 0) for node in self.ask("cluster")["nodes"]}, {("primary", True)})

    @full_test
    def test_sidecar(self):
        users, secret, (port, peer_port) = self.users(), testlib.Secret(), testlib.free_ports(2)
        address = f"127.0.0.1:{port}/{peer_port}"
        node = testlib.Node(port, ["--node=a", "--peers=a=" + address, "--secret=" + secret.name, users])
        self.enterContext(testlib.Cluster.of([node]))
        self.serve("--sidecar", "--join=" + address, "--secret=" + secret.name, users)
        self.check_users()


if __name__ == "__main__":
    unittest.main()
