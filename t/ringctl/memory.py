#!/usr/bin/python3
"""`ringctl memory`, `ringctl commands` and their routes: exact and sampled stores, permissions, hostile keys, a cluster.
Also what the commands that ask all nodes do if every node refuses."""

import base64
import json
import os
import random
import sys
import tempfile
import unittest
import urllib.parse

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import passwords  # noqa: E402
import resp  # noqa: E402
import testlib  # noqa: E402
import web  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

OPTIONS = ["--http=127.0.0.1:0", "-m", "128", "-t", "2"]
LISTS = {"prefixes": "prefix_text", "types": "type", "databases": "database", "ttls": "ttl"}


def ringctl(server, *words):
    done = run_ringctl("-t", "60s", *words, at=str(server.port), status=None)
    return done.returncode, done.stdout, done.stderr


def ask(server, *words):
    status, output, errors = ringctl(server, "--json", *words)
    assert status == 0, (words, output, errors)
    return json.loads(output)


def get(server, path, user=None):
    headers = {"Authorization": "Basic " + base64.b64encode(user.encode() + b":secret").decode()} if user else {}
    status, _, body = web.ask(web.http_port(server), path, **headers)
    return json.loads(body) if status == 200 else status


def rows(result, name, figure="items"):
    return {row[LISTS[name]]: row[figure] for row in result[name]}


def fill(server, keys, size=10, ttl=0):
    with server.connect() as c:
        c.send(b"".join(b"set %s 0 %d %d noreply\r\n%s\r\n" % (key.encode(), ttl, size, b"v" * size) for key in keys))
        assert c.ask(b"mn\r\n") == b"MN\r\n"


def numbered(pattern, count):
    return [pattern % n for n in range(count)]


def unsampled(result):
    return {name: result[name] for name in ("items", "bytes", "types", "databases", "ttls")}


class Memory(unittest.TestCase):
    def check_sums(self, result):
        for name in LISTS:
            for figure in ("items", "bytes"):
                self.assertAlmostEqual(sum(rows(result, name, figure).values()), result[figure], delta=len(result[name]), msg=name)

    def test_a_small_store_is_exact(self):
        with testlib.Server(*OPTIONS, "--pool=users prefix=user:") as server, resp.Resp(server.port) as r:
            self.assertEqual(ask(server, "memory")["prefixes"], [])
            fill(server, numbered("user:%d:cart", 300) + numbered("user:%d:name", 200))
            fill(server, numbered("session_%x9", 100), size=100, ttl=3000)
            r.pipeline([("RPUSH", "queue:mail", "x" * 1000)] * 200 + [("SELECT", 15), ("HSET", "user:1:" + "k" * 1000, "f", "v"),
                                                                      ("SET", "user:2:name", "v", "EX", 30), ("ZADD", "rank", 1, "a")])
            found = ask(server, "memory")
            self.assertEqual((found["exact"], found["sampled"], found["items"], found["bytes_error"]), (True, 604, 604, 0))
            self.assertEqual(found["bytes"], int(server.stats()["bytes"]))
            self.assertEqual(rows(found, "prefixes"), {"user:": 502, "session_*": 100, "queue:": 1, "rank": 1})
            self.assertEqual(rows(found, "types"), {"string": 601, "list": 1, "hash": 1, "zset": 1})
            self.assertEqual(rows(found, "databases"), {0: 601, 15: 3})
            self.assertEqual(rows(found, "ttls"), {"none": 503, "1m": 1, "1h": 100})
            self.assertEqual([(key["key_text"], key["type"], key["database"]) for key in found["keys"][:2]],
                             [("queue:mail", "list", 0), ("user:1:" + "k" * 193 + "...", "hash", 15)])
            self.check_sums(found)
            self.assertEqual(get(server, "/v1/memory"), found)
            pools = server.stats("pools")
            self.assertEqual(found["memory_used"], sum(int(pools["pools:%s:memory" % name]) for name in ("users", "default")))

            self.assertEqual(rows(ask(server, "memory", "user:"), "prefixes"), {"user:*:": 502})
            self.assertEqual(ask(server, "memory", "user:*")["bytes"], rows(found, "prefixes", "bytes")["user:"])
            deeper = ask(server, "memory", "user:*:")
            self.assertEqual(rows(deeper, "prefixes"), {"user:*:cart": 300, "user:*:name": 201, "user:*:" + "k" * 94 + "*": 1})
            self.assertEqual(get(server, "/v1/memory?prefix=user%3A*%3A"), deeper)
            self.assertEqual(ask(server, "memory", "none")["items"], 0)
            self.assertRegex(ringctl(server, "memory")[1], r"(?s)604 items.*\nqueue: +1 +\d{3}\.\d KiB.*no TTL +503 ")
            self.assertEqual(ringctl(server, "memory", "p" * 201)[0], 2)
            for query in ("?prefix=" + "p" * 201, "?perfix=a", "?prefix=a&b"):
                self.assertEqual(get(server, "/v1/memory" + query), 400)

    def test_a_large_store_is_sampled(self):
        chance = random.Random(1)
        with testlib.Server(*OPTIONS) as server, resp.Resp(server.port) as r:
            truth = {}

            def note(prefix, items):
                truth[prefix] = (items, int(server.stats()["bytes"]) - sum(size for _, size in truth.values()))
            for prefix, keys, size in (("user:", numbered("user:%d", 90000), 1), ("page:", numbered("page:%d", 3000), 3000),
                                       ("*:", ["%032x:x" % chance.getrandbits(128) for _ in range(60000)], 20),
                                       ("blob:", numbered("blob:%d", 5), 500000)):
                fill(server, keys, size)
                note(prefix, len(keys))
            r.pipeline([("RPUSH", "queue:mail", *["x" * 900] * 100)] * 200)
            note("queue:", 1)
            with server.connect() as c:
                c.ask(b"slow_threshold 100000\r\n")
                c.ask(b"stats reset\r\n")
            found = ask(server, "memory")
            self.assertFalse(found["exact"])
            self.assertLess(int(server.stats("slow").get("slow:1:node_us", 0)), 100000)
            self.assertLess(found["sampled"], 120000)
            self.assertAlmostEqual(found["items"], 153006, delta=1)
            self.assertAlmostEqual(found["bytes"], int(server.stats()["bytes"]), delta=1)
            self.check_sums(found)
            self.assertEqual(set(rows(found, "prefixes")), set(truth))
            for row in found["prefixes"]:
                for figure, true in zip(("items", "bytes"), truth[row["prefix_text"]]):
                    self.assertAlmostEqual(row[figure], true, delta=3 * row[figure + "_error"] + 1, msg=row)
                    self.assertLess(row[figure + "_error"], true / 20, row)
            self.assertEqual((rows(found, "types", "bytes")["list"], found["keys"][0]["key_text"]), (truth["queue:"][1], "queue:mail"))
            self.assertIn("+/-", ringctl(server, "memory", "page:")[1])

    def test_requests_share_samples_and_may_leave(self):
        with testlib.Server(*OPTIONS) as server:
            fill(server, numbered("p%d:k", 20))
            clients = [server.connect() for _ in range(60)]
            for n, c in enumerate(clients):
                c.send(b"stats memory p%d%%3A\r\n" % (n % 20))
            for c in clients[40:]:
                c.reset()
            for c in clients[:40]:
                with c:
                    self.assertIn(b"STAT total 1 ", c.until(b"END\r\n"))
            with server.connect() as c:
                for line in (b"%zz", b"a b", b"p" * 201):
                    self.assertIn(b"CLIENT_ERROR usage", c.ask(b"stats memory %s\r\n" % line))

    def test_compressed_items_and_another_delimiter(self):
        with testlib.Server(*OPTIONS, "-D", "/", "--pool=docs prefix=doc/ compress=yes") as server:
            fill(server, numbered("doc/%d/a:b", 100), size=5000)
            testlib.wait_for(lambda: server.stats()["compressed_items"] == "100", "compressed items")
            found = ask(server, "memory", "doc/")
            self.assertEqual((rows(found, "prefixes"), rows(found, "types")), ({"doc/*/": 100}, {"string": 100}))
            self.assertEqual(found["bytes"], int(server.stats()["bytes"]))
            self.assertLess(found["bytes"], 100 * 500)

    def test_keys_stay_text(self):
        prefixes = [b"\x1b[J", b"a\r\nEND\r\n", b"\x00\xff", b"<b>", b'"\\', b"%s%n%41", "\u00fc".encode(), b""]
        with testlib.Server(*OPTIONS) as server, resp.Resp(server.port) as r:
            r.pipeline([("SET", prefix + b":k", "v") for prefix in prefixes] + [("SET", "", "v")])
            found = ask(server, "memory")
            self.assertEqual({urllib.parse.unquote_to_bytes(row["prefix"]) for row in found["prefixes"]}, {b"", *(p + b":" for p in prefixes)})
            self.assertIn(r"$'\x1b[J:'", rows(found, "prefixes"))
            self.assertNotRegex(ringctl(server, "memory")[1], r"[\x00-\x09\x0b-\x1f]|\nEND")
            for row in found["prefixes"]:
                self.assertEqual(get(server, "/v1/memory?prefix=" + row["prefix"])["items"], 1 if row["prefix"] else 9)

    def users(self):
        """The option for the server, and that of ringctl for each user."""
        directory = self.enterContext(tempfile.TemporaryDirectory())
        os.chmod(directory, 0o755)
        files = {"users": "ops {0} all\napp {0} read,write\nown {0} read,write private:\n".format(passwords.hashed("secret"))}
        files |= {name: name + ":secret\n" for name in ("ops", "app", "own")}
        for name, text in files.items():
            with open(os.path.join(directory, name), "w") as f:
                f.write(text)
            os.chmod(f.name, 0o644 if name == "users" else 0o600)
        return {name: "--user%s=%s/%s" % ("s" * (name == "users"), directory, name) for name in files}

    def test_names_need_dump(self):
        user = self.users()
        with testlib.Server(*OPTIONS, user["users"]) as server:
            self.assertEqual(ringctl(server, user["ops"], "set", "private:1", "v")[0], 0)
            whole = ask(server, user["ops"], "memory")
            self.assertEqual((whole["names"], rows(whole, "prefixes")), (True, {"private:": 1}))
            self.assertEqual(get(server, "/v1/memory", "ops"), whole)
            self.assertEqual((get(server, "/v1/memory"), get(server, "/v1/commands"), ringctl(server, "memory")[0]), (401, 401, 1))
            for name in ("app", "own"):
                for found in (ask(server, user[name], "memory"), get(server, "/v1/memory", name)):
                    self.assertNotIn("private", str(found))
                    self.assertEqual((found["names"], unsampled(found)), (False, unsampled(whole)))
                self.assertEqual(get(server, "/v1/memory?prefix=private", name), 403)
                status, _, errors = ringctl(server, user[name], "memory", "private:")
                self.assertEqual((status, "permission denied" in errors), (1, True), errors)

    def test_dumping_disabled(self):
        with testlib.Server(*OPTIONS, "-X") as server:
            fill(server, ["private:1"])
            for found in (ask(server, "memory"), get(server, "/v1/memory")):
                self.assertEqual((found["names"], rows(found, "types"), "private" in str(found)), (False, {"string": 1}, False))
            self.assertEqual(get(server, "/v1/memory?prefix=p"), 403)
            for words in (["memory", "p"], ["bigkeys"], ["hotkeys"]):
                status, _, errors = ringctl(server, *words)
                self.assertEqual((status, "-X" in errors), (1, True), (words, errors))

    def test_a_cluster(self):
        with testlib.Cluster(3, [*OPTIONS, "-v"]) as cluster, resp.Resp(cluster.nodes[1].port) as r:
            first = cluster.nodes[0]
            fill(first, numbered("user:%d", 600) + numbered("page:%d", 300))
            r.pipeline([("HSET", "hash:%d" % n, "f", "v") for n in range(90)])
            found = testlib.wait_for(lambda: (found := ask(first, "memory"))["replica_items"] == 990 and found, "the replicas")
            self.assertEqual(rows(found, "prefixes"), {"user:": 600, "page:": 300, "hash:": 90})
            self.assertEqual((found["replica_bytes"], found["stored_bytes"]), (found["bytes"], cluster.stats()["bytes"]))
            self.assertEqual(get(cluster.nodes[2], "/v1/memory"), found)
            self.assertEqual(get(first, "/v1/memory?prefix=page:")["items"], 300)

            def calls(result):
                return {(row["protocol"], row["command"]): row["calls"] for row in result["commands"] if row["usec"] > 0}
            testlib.wait_for(lambda: calls(get(first, "/v1/commands")).get(("memcached", "set")) == 900, "each set once")
            busiest = calls(ask(first, "commands"))
            self.assertEqual((busiest["memcached", "set"], busiest["redis", "hset"]), (900, 90))

            cluster.nodes[2].stop()
            testlib.wait_for(lambda: get(first, "/v1/memory")["items"] == 990, "each key once after the failover")
            status, output, errors = ringctl(first, "memory")
            self.assertEqual((status, "user:" in output, "no statistics from n2" in errors), (3, True, True), errors)
            for path in ("/v1/memory", "/v1/commands"):
                self.assertEqual([node["name"] for node in get(first, path)["not_asked"]], ["n2"])

    def test_a_cluster_with_users(self):
        user = self.users()
        secret, ports = testlib.Secret(), testlib.free_ports(4)
        common = ["--peers=n0=127.0.0.1:%d/%d,n1=127.0.0.1:%d/%d" % tuple(ports), "--secret=" + secret.name, user["users"], "-v", *OPTIONS]
        with testlib.Node(ports[0], [*common, "--node=n0"]) as a, testlib.Node(ports[2], [*common, "--node=n1"]) as b:
            self.assertEqual(ringctl(a, user["ops"], "wait")[0], 0)
            for n in range(6):
                self.assertEqual(ringctl(a, user["ops"], "set", "private:%d" % n, "v")[0], 0)
            operator = ["--server=127.0.0.1:%d/%d" % tuple(ports[:2]), "--secret=" + secret.name]
            self.assertEqual(rows(ask(a, *operator, "memory", "private:"), "prefixes"), {"private:*": 6})
            found = get(b, "/v1/memory", "app")
            self.assertEqual((found["items"], "private" in str(found)), (6, False))
            with testlib.Connection(a.port) as c:
                self.assertEqual(c.set(b"auth", b"app secret"), b"STORED\r\n")
                self.assertRegex(c.ask(b"stats nodes memory\r\n", b"END\r\n"), rb"(?s)\A(?!.*private).*node n1.*names 0")
                self.assertEqual(c.ask(b"stats nodes memory p\r\n"), b"CLIENT_ERROR not permitted\r\n")
            for command in ("bigkeys", "hotkeys", "slow"):
                status, _, errors = ringctl(a, user["app"], command)
                self.assertEqual((status, "permission denied" in errors), (1, True), (command, errors))
            self.assertEqual(ask(a, user["app"], "misses")["prefixes"], [])


if __name__ == "__main__":
    unittest.main()
