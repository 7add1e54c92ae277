"""What the log and the statistics reveal: never a value or a password, key prefixes only to users who may
list keys, and every access to the keys of --audit-keys. Also the refill lease and the users file's prefixes."""

import base64
import os
import re
import signal
import sys
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
import web  # noqa: E402
from passwords import hashed  # noqa: E402
from resp import Resp  # noqa: E402
from test_users import FAILURE, REFUSED, File, answer_to, log_in, logged_in, packet, sasl, status_of  # noqa: E402

HIDDEN = "hunter2"
TOKEN = "a-token-for-the-scraper-of-this-test"
STORED = b"STORED\r\n"


def users(*more):
    return File("ops %s all" % hashed("secret"), "reader %s read" % hashed("secret"),
                "own %s read,write own:" % hashed("secret"), *more)


def basic(login):
    return {"Authorization": "Basic " + base64.b64encode(login.encode()).decode()}


def ask(port, path, method="GET", body=b"", **headers):
    return web.ask(port, path, method, body, Connection="close", **headers)


def http_option():
    port = testlib.free_ports(1)[0]
    return port, "--http=127.0.0.1:%d" % port


def whole_log(server):
    """The log is complete only after the server has exited."""
    assert server.stop() == 0
    return server.output()


class Flushes(unittest.TestCase):
    def test_every_protocol_logs_the_client(self):
        port, option = http_option()
        with testlib.Server(option, verbose=0) as server, Resp(server.port, tls=testlib.tls_context(server.port)) as redis:
            text, binary = server.connect(), server.connect()
            address = "tcp:%s:%d" % text.socket.getsockname()
            self.assertEqual(text.ask(b"flush_all noreply\r\nflush_prefix a:\r\n"), b"OK\r\n")
            binary.send(packet(0x18) + packet(0x08))
            binary.exactly(24)
            redis.pipeline([["FLUSHALL"], ["FLUSH_PREFIX", "b:"], ["MULTI"], ["FLUSHDB"], ["EXEC"]])
            ask(port, "/v1/prefixes/c:", "DELETE")
            log = whole_log(server)
        self.assertIn(address + ": flush_all\n", log)
        self.assertEqual(re.findall(r"notice: audit: - at \w+:127.0.0.1:\d+: (.*)", log), [
            "flush_all", "flush_prefix a:", "FLUSH", "FLUSH", "flushall", "flush_prefix b:", "flushdb", "/v1/prefixes/c:"])

    def test_a_flood_is_limited_and_hides_no_flush_all(self):
        with testlib.Server(verbose=0) as server:
            server.connect().ask(b"flush_prefix a: noreply\r\n" * 2000 + b"flush_all noreply\r\n" * 2000 + b"mn\r\n")
            log = whole_log(server)
        for command in "flush_prefix", "flush_all":
            self.assertIn(log.count(command), range(20, 1000))

    def test_a_disabled_flush_is_not_logged(self):
        with testlib.Server("-F", verbose=0) as server:
            self.assertIn(b"not allowed", server.connect().ask(b"flush_all\r\n"))
            self.assertNotIn("flush_all", whole_log(server))


class Secrets(unittest.TestCase):
    def send_text_secrets(self, server):
        for data in ("%s is the value" % HIDDEN, "%s ops" % HIDDEN, "ops " + HIDDEN):
            self.assertEqual(server.connect().set(b"auth", data.encode()), FAILURE)
        for request in ("set k 0 0 9\r\n%s x", "add k 0 0 7\r\n%s", "ms k 7\r\n%s", "AUTH ops %s", "set auth ops %s"):
            client = server.connect()
            client.send((request % HIDDEN).encode() + b"\r\n")
            self.assertIn(b"-WRONGPASS" if request.startswith("AUTH") else b"ERROR", client.finish())

    def send_binary_secrets(self, server):
        for name, password in (HIDDEN, "ops"), ("ops", HIDDEN):
            self.assertEqual(sasl(server, name, password)[1], 0x20)

    def check_log(self, server):
        log = whole_log(server)
        self.assertNotIn(HIDDEN, log)
        self.assertIn("login of 'ops' refused", log)
        self.assertIn("login of an unknown user refused", log)

    def test_users_file(self):
        for verbose, more in (0, []), (2, []), (2, ["* read"]):
            with self.subTest(verbose=verbose, more=more), testlib.Server(users(*more).option(), verbose=verbose) as server:
                self.send_binary_secrets(server)
                self.send_text_secrets(server)
                self.check_log(server)

    def test_password_file(self):
        with testlib.Server("-Y", File("ops:secret").path, verbose=2) as server:
            self.send_text_secrets(server)
            self.check_log(server)

    def test_sasl(self):
        os.environ["MEMCACHED_SASL_PWDB"] = File("ops:secret").path
        self.addCleanup(os.environ.pop, "MEMCACHED_SASL_PWDB")
        with testlib.Server("-S", verbose=2) as server:
            self.send_binary_secrets(server)
            self.check_log(server)

    def test_http(self):
        port, option = http_option()
        with testlib.Server(users().option(), option, verbose=2) as server:
            for headers in basic(HIDDEN + ":"), basic("ops:" + HIDDEN), {"Authorization": "Bearer " + HIDDEN}:
                self.assertEqual(ask(port, "/v1/stats?password=" + HIDDEN, **headers)[0], 401)
            self.assertEqual(ask(port, "/v1/cache/k?token=" + HIDDEN, "PUT", HIDDEN.encode(), **basic("own:secret"))[0], 403)
            ask(port, "/v1/admin/jobs/1?token=" + HIDDEN, **basic("ops:secret"))
            self.check_log(server)

    def test_a_wrong_token(self):
        port, option = http_option()
        with testlib.Server(option, "--http-token=" + File(TOKEN).path, verbose=0).wait_output("started") as server:
            for headers in {}, {"Authorization": "Bearer " + HIDDEN}:
                self.assertEqual(ask(port, "/v1/stats", **headers)[0], 401)
            self.assertEqual(accesses(whole_log(server)), [("-", "token refused")])

    def test_very_verbose_log(self):
        with testlib.Server(verbose=2) as server:
            client = server.connect()
            answer_to(client, "set k 0 0 x\r\n" + HIDDEN)
            self.assertEqual(answer_to(client, "set n 0 0 9\r\n987654320\r\nincr n 1"), STORED + b"987654321\r\n")
            log = whole_log(server)
            self.assertIn("set k 0 0 x", log)
            self.assertNotRegex(log, HIDDEN + "|98765432")


class Prefixes(unittest.TestCase):
    def test_only_with_the_dump_permission(self):
        port, option = http_option()
        with testlib.Server(users().option(), option, "--http-token=" + File(TOKEN).path, "--audit-keys=private:audited") as server:
            ops, own = logged_in(server, "ops"), logged_in(server, "own")

            def prefix_is_counted():
                ops.ask(b"get %s\r\n" % b" ".join(b"private:%d" % n for n in range(2000)))
                return "private" in str(ops.stats("misses"))

            testlib.wait_for(prefix_is_counted, "the prefix in stats misses")
            self.assertGreaterEqual(int(own.stats("misses")["all"]), 2000)
            for group in ("", "settings", "config", "items", "slabs", "sizes", "conns", "threads", "latency", "evictions", "hotkeys", "misses"):
                self.assertNotIn(b"private", answer_to(own, "stats " + group), group)
            binary, _ = sasl(server, "own")
            binary.send(packet(0x10, key=b"misses"))
            self.assertRegex(binary.until(b"\x81\x10" + bytes(22)), rb"(?s)\A(?!.*private).*never_there")
            status, _, body = ask(port, "/v1/stats/misses", **basic("own:secret"))
            self.assertEqual((status, b"never_there" in body, b"private" in body), (200, True, False))
            for headers, shown in (({}, False), (basic("ops:secret"), True), (basic("reader:secret"), False), (basic("ops:wrong"), False),
                                   ({"Authorization": "Bearer " + TOKEN}, True), ({"Authorization": "Bearer wrong"}, False)):
                status, _, body = ask(port, "/metrics", **headers)
                self.assertEqual((status, b"ringcache_misses_all_total" in body, b"private" in body), (200, True, shown), headers)


class Refill(unittest.TestCase):
    def check(self, server, http_port=None):
        ops, reader = logged_in(server, "ops"), logged_in(server, "reader")
        for key in (b"k%d" % n for n in range(30)):
            self.assertEqual(ops.set(key, b"1") + ops.ask(b"md %s I\r\n" % key), STORED + b"HD\r\n")
            self.assertEqual(reader.ask(b"mg %s\r\n" % key), b"HD X\r\n")
            self.assertEqual(reader.ask(b"mg %s v C1\r\n" % key, b"\r\n1\r\n"), b"VA 1 X\r\n1\r\n")
            if http_port:
                self.assertEqual(ask(http_port, "/v1/cache/" + key.decode(), **basic("reader:secret"))[0], 200)
            self.assertEqual(ops.ask(b"mg %s\r\n" % key), b"HD X W\r\n")
            self.assertEqual(reader.ask(b"mg %s\r\n" % key), b"HD Z X\r\n")

    def test_one_node(self):
        port, option = http_option()
        with testlib.Server(users().option(), option) as server:
            self.check(server, port)

    def test_forwarded(self):
        # Without replicas, only the primary answers a read.
        with testlib.Cluster(2, [users("* read probe:").option(), "--replicas=0", "-t", "1"]) as cluster:
            self.check(cluster.nodes[0])
            self.assertGreater(int(cluster.nodes[0].stats()["forwarded_out"]), 0)


def accesses(log):
    return re.findall(r"audit: (\S+) at (?:tcp|http):127\.0\.0\.1:\d+: (.*)", log)


class AuditedKeys(unittest.TestCase):
    LONG = (HIDDEN * 8000)
    TEXT = [("set a:1 0 0 7\r\n" + HIDDEN, ["set a:1"]), ("get a:1", ["get a:1"]), ("get other", []), ("set other 0 0 1\r\n1", []),
            ("get a:1 other b:2", ["get a:1", "get b:2"]), ("gat 0 other a:1", ["gat a:1"]), ("mg a:1 v", ["mg a:1"]),
            ("ms a:2 %d\r\n%s" % (len(LONG), LONG), ["ms a:2"]), ("incr a:3 1", ["incr a:3"]), ("delete a:2 noreply", ["delete a:2"]),
            ("set a:4 0 0 2000000\r\n" + "v" * 2000000, ["set a:4"]),
            ("mg %s b" % base64.b64encode(b"a: %\n\xff\xc3\xa4").decode(), ["mg a:%20%25%0A%FF\u00e4"]),
            ("get " + " ".join("a:%d" % n for n in range(300)), ["get a:%d" % n for n in range(300)])]

    def send_all(self, server):
        client, binary = server.connect(), server.connect()
        for request, _ in self.TEXT:
            answer_to(client, request)
        for request in packet(0x01, bytes(8), b"b:1", HIDDEN.encode()), packet(0x00, key=b"b:1"), packet(0x00, key=b"other"):
            binary.send(request)
            status_of(binary)
        return [("-", line) for _, lines in self.TEXT for line in lines] + [("-", "SET b:1"), ("-", "GET b:1")]

    def test_every_protocol(self):
        port, option = http_option()
        with testlib.Server("--audit-keys=a:", '--audit-keys="b:*", c:', option, verbose=0) as server:
            watcher = server.connect()
            self.assertEqual(watcher.ask(b"watch evictions\r\n"), b"OK\r\n")
            expected = [("-", "watch")] + self.send_all(server)
            for method in "PUT", "GET", "DELETE":
                for key in "c%3A1", "other":
                    self.assertLess(ask(port, "/v1/cache/" + key, method, HIDDEN.encode() if method == "PUT" else b"")[0], 300)
                expected.append(("-", method + " c:1"))
            self.assertEqual(int(server.stats()["audited_keys"]), len(expected) - 1)
            log = whole_log(server)
            self.assertEqual(accesses(log), expected)
            self.assertNotRegex(log, HIDDEN + "|warning: audit")

    def test_only_the_node_of_the_client_logs(self):
        with testlib.Cluster(2, ["--audit-keys=a:,b:", "-t", "1"]) as cluster:
            expected = self.send_all(cluster.nodes[0])
            self.assertEqual([accesses(whole_log(node)) for node in cluster.nodes], [expected, []])

    def test_ringctl_on_the_peer_port(self):
        """With the cluster secret, ringctl needs no login."""
        file = users("* read probe:")
        with testlib.Cluster(2, [file.option(), "--audit-keys=a:", "-t", "1"]) as cluster:
            cluster.wait_recovered()
            file.write("ops all")
            client = cluster.nodes[0].connect()
            testlib.wait_for(lambda: b"unauthenticated" in client.ask(b"get probe:1\r\n"), "a required login")
            for words in ("set", "a:1", HIDDEN), ("get", "a:1"), ("del", "a:1"):
                status, said = testlib.run("-s", cluster.list[0].split("=")[1], "-t", "60000", "-S", cluster.secret.name, *words,
                                           program=testlib.ringctl_path())
                self.assertEqual(status, 0, said)
            log = "".join(whole_log(node) for node in cluster.nodes)
            self.assertEqual([line for user, line in accesses(log) if user == "(operator)"], ["set a:1", "mg a:1", "delete a:1"])
            self.assertNotIn(HIDDEN, log)

    def test_users_and_refusals(self):
        port, option = http_option()
        with testlib.Server(users().option(), "--audit-keys=*", option, "--http-token=" + File(TOKEN).path, verbose=0) as server:
            own = logged_in(server, "own")
            answer_to(own, "get own:1 own:2")
            for _ in range(50):
                self.assertEqual(own.ask(b"get a:1\r\n"), REFUSED)
            for headers in basic("ops:secret"), basic("own:secret"), {"Authorization": "Bearer " + TOKEN}:
                ask(port, "/v1/cache/a:1", **headers)
            self.assertEqual(accesses(whole_log(server)), [("own", "get own:1"), ("own", "get own:2"), *[("own", "get a:1 refused")] * 50,
                                                           ("ops", "GET a:1"), ("own", "GET a:1 refused"), ("(token)", "GET a:1")])

    def test_off_by_default(self):
        with testlib.Server() as server:
            self.send_all(server)
            self.assertEqual(accesses(whole_log(server)), [])


class Files(unittest.TestCase):
    def test_a_trailing_star_is_a_wildcard(self):
        with testlib.Server(users("app %s write user:*" % hashed("secret"), "any %s write,flush *" % hashed("secret")).option()) as server:
            app = logged_in(server, "app")
            self.assertEqual([app.set(b"user:1", b"1"), app.set(b"users", b"1")], [STORED, REFUSED])
            self.assertEqual(logged_in(server, "any").set(b"users", b"1"), STORED)
            self.assertNotIn("users file", whole_log(server))

    def test_other_patterns_get_a_warning(self):
        for prefix in "user:*:name", "~user:*", "^user:", "user:.*":
            with self.subTest(prefix=prefix), testlib.Server(users("app read " + prefix).option()) as server:
                server.wait_output("warning: line 4 of the users file")

    def test_a_password_file_without_users(self):
        for lines in [], ["", "# nobody"]:
            status, said = testlib.run(*(["-u", "nobody"] if testlib.IS_ROOT else []), "-Y", File(*lines).path, "-l", "127.0.0.1", "-p", "0")
            self.assertNotEqual(status, 0)
            self.assertIn("contains no users", said)
        file = File('ops:"secret"')
        with testlib.Server("-Y", file.path).wait_ready() as server:
            server.wait_output("line 1 of the password file %s: quotes" % file.path)
            file.write()
            os.kill(server.pid, signal.SIGHUP)
            server.wait_output("contains no users")
            self.assertEqual(log_in(server.connect(), "ops", '"secret"'), STORED)

    def test_files_that_become_readable_later(self):
        """Root writes the file and fixes its mode afterwards, which keeps the modification time."""
        port, option = http_option()
        logins, tokens = users(), File(TOKEN)
        with testlib.Server(logins.option(), option, "--http-token=" + tokens.path, verbose=0) as server:
            def statuses():
                return [ask(port, "/v1/stats", Authorization="Bearer " + token)[0] for token in (TOKEN, "renewed")]
            logged_in(server, "own")
            for file, line in (logins, "ops %s all" % hashed("secret")), (tokens, "renewed"):
                fresh = File(line)
                os.chmod(fresh.path, 0)
                os.rename(fresh.path, file.path)
            self.assertEqual(statuses(), [200, 401])
            server.wait_output("cannot read the tokens").wait_output("cannot reload the users")
            for file in logins, tokens:
                os.chmod(file.path, 0o644)
            self.assertEqual(statuses(), [401, 200])
            server.wait_output("notice: read 1 tokens").wait_output("user own was removed")

    def test_each_change_of_a_user_is_logged(self):
        same, new = "same %s read" % hashed("secret"), hashed("other")
        file = File(same, "gone read", "wider read a:", "keyed %s read" % hashed("secret"))
        with testlib.Server(file.option(), verbose=0) as server:
            logged_in(server, "same")
            file.write(same, "fresh write", "wider read,write a: b:", "keyed %s read" % new)
            server.wait_output("notice: reloaded the users")
            self.assertEqual(re.findall(r"notice: user (.*) \(users file %s, owned by uid %d\)" % (file.path, os.getuid()), server.output()), [
                "gone was removed", "fresh was added with write on all keys", "keyed has a new password",
                "wider has new permissions: read,write on a: b:, instead of read on a:"])
            self.assertNotIn("scrypt", server.output())


if __name__ == "__main__":
    unittest.main()
