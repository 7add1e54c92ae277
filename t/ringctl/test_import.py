"""t/ringctl/test_import.py: `ringctl import` from real memcached and Redis servers, and from files.

A relay in front of a real server plays older releases, faults, and changes at the worst moment.
"""

import base64
import contextlib
import itertools
import json
import os
import random
import select
import shutil
import signal
import socket
import socketserver
import subprocess
import sys
import tempfile
import threading
import time
import unittest
import zlib
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from certificates import Certificates  # noqa: E402
from forms import full_test  # noqa: E402
from resp import Resp  # noqa: E402

DAY = 86400
PASSWORD = "S3c:r@t/%"
ESCAPED_PASSWORD = "S3c:r@t/%25"
ODD_KEYS = [b"100%", "grüße".encode(), b"\x01\xff*", b"a b", b"\0\r\n", b"k" * 250]


def b64(data):
    return base64.b64encode(data)


def meta_key(key):
    return key if len(key) > 186 else b64(key) + b" b"


def put(client, key, value, flags=0, exptime=0):
    name, *binary = meta_key(key).split()
    words = [name, b"%d F%d T%d" % (len(value), flags, exptime), *binary]
    assert client.ask(b"ms %s\r\n%s\r\n" % (b" ".join(words), value)) == b"HD\r\n"


def read(client, key):
    """The value, flags and TTL of KEY, or None."""
    words = client.ask(b"mg %s v f t\r\n" % meta_key(key)).split()
    if words[0] == b"EN":
        return None
    assert words[0] == b"VA", words
    return client.exactly(int(words[1]) + 2)[:-2], int(words[2][1:]), int(words[3][1:])


def fill(client, count, pattern=b"key:%d"):
    client.send(b"".join(b"set %s 0 0 3 noreply\r\nold\r\n" % (pattern % n) for n in range(count)))
    assert client.ask(b"mn\r\n") == b"MN\r\n"


def skipped(result):
    return {reason: count for reason, count in result["skipped"].items() if count}


class Redis(testlib.Server):
    def __init__(self, *args, port_option="--port"):
        port = testlib.free_ports(1)[0]
        super().__init__("--bind", "127.0.0.1", "--save", "", "--port", "0", port_option, str(port),
                         *args, program=shutil.which("redis-server"), listen=False, user=None,
                         verbose=0)
        self.port = port
        self.wait_output("Ready to accept")

    def command(self):
        return [*super().command(), "--dir", self.directory.name]

    def call(self, *commands):
        """Sends COMMANDS, each a tuple of words, and returns the replies as bytes."""
        with testlib.Connection(self.port) as client:
            for words in (*commands, ("QUIT",)):
                parts = [w if isinstance(w, bytes) else str(w).encode() for w in words]
                client.send(b"*%d\r\n" % len(parts)
                            + b"".join(b"$%d\r\n%s\r\n" % (len(p), p) for p in parts))
            return client.rest()


class Relay(socketserver.ThreadingTCPServer):
    """Passes bytes to PORT. EDIT(request, client) returns what to pass on, or None to hang up."""

    daemon_threads = True
    request_queue_size = 64

    def __init__(self, port, edit, on_reply=lambda data: None):
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.backend, self.edit, self.on_reply = port, edit, on_reply
        self.port = self.server_address[1]
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def __exit__(self, *exception):
        self.shutdown()
        self.server_close()

    def finish_request(self, request, client_address):
        with socket.create_connection(("127.0.0.1", self.backend)) as server, \
                contextlib.suppress(ConnectionError):
            for s in request, server:
                s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while True:
                ready = select.select([request, server], [], [])[0][0]
                data = ready.recv(1 << 20)
                if not data:
                    return
                if ready is server:
                    request.sendall(data)
                    self.on_reply(data)
                elif (data := self.edit(data, request)) is None:
                    return
                else:
                    server.sendall(data)


def answering(trigger, *replies):
    """An edit that answers requests with TRIGGER by REPLIES, one each. None hangs up."""
    left = list(replies)

    def edit(data, client):
        if trigger not in data or not left:
            return data
        if (reply := left.pop(0)) is None:
            return None
        client.sendall(reply)
        return b""
    return edit


def from_second(trigger, action):
    """An edit that calls ACTION before the import's check, and before every attempt to repeat it."""
    seen = itertools.count()
    return lambda data, _client: action(data) if trigger in data and next(seen) > 0 else data


def before_second(trigger, action):
    """An edit that calls ACTION before the second request with TRIGGER: the import's check."""
    seen = []

    def edit(data, _client):
        if trigger in data:
            seen.append(data)
            if len(seen) == 2:
                return action(data)
        return data
    return edit


class Case(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.directory.chmod(0o755)
        self.server = self.enterContext(testlib.Server("-t", "1", "-I", "64k"))
        self.target = self.server.connect()

    def memcached(self, *options):
        server = testlib.Server("-t", "1", "-o", "no_lru_maintainer", *options,
                                program=testlib.memcached_path(), verbose=0)
        self.addCleanup(server.kill)
        return server

    def redis(self, *options, **more):
        server = Redis(*options, **more)
        self.addCleanup(server.kill)
        return server

    def file(self, name, content):
        (self.directory / name).write_bytes(content)
        return str(self.directory / name)

    def command(self, *arguments):
        return [testlib.ringctl_path(), "-j", "-t", "60000", "-s", f"127.0.0.1:{self.server.port}",
                "import", *arguments]

    def run_import(self, *arguments, status=0, says="", stdin=b"", **environment):
        done = subprocess.run(self.command(*arguments), input=stdin, capture_output=True,
                              env={**os.environ, **environment}, timeout=3 * testlib.PATIENCE,
                              check=False)
        self.assertEqual(done.returncode, status, done.stderr)
        self.assertIn(says, done.stderr.decode())
        self.assertNotIn(b"S3c", done.stdout + done.stderr)
        self.assertNotIn(b"\x1b", done.stderr)
        return json.loads(done.stdout) if done.stdout else None

    def through(self, scheme, source, edit, *arguments, **more):
        with Relay(source.port, edit) as relay:
            return self.run_import(f"{scheme}://127.0.0.1:{relay.port}", *arguments, **more)

    def assert_item(self, key, value, flags=0, ttl=-1):
        found = read(self.target, key)
        self.assertEqual(found and found[:2], (value, flags), key)
        self.assertAlmostEqual(found[2], ttl, delta=0 if ttl < 0 else 300)

    def items(self):
        return int(self.server.stats()["curr_items"])


def url(scheme, *servers, login=""):
    return f"{scheme}://{login}" + ",".join(f"127.0.0.1:{server.port}" for server in servers)


class Memcached(Case):
    def test_keeps_keys_flags_and_ttls(self):
        source = self.memcached()
        old = source.connect()
        for key in ODD_KEYS:
            put(old, key, key + b"\r\nEND\r\n")
        put(old, b"empty", b"", flags=2**32 - 1, exptime=3600)
        put(old, b"long", b"v" * 60000, exptime=int(time.time()) + 90 * DAY)
        put(old, b"large", b"v" * 200000)
        put(old, b"live", b"old")
        put(self.target, b"live", b"new")
        result = self.run_import("--dry-run", url("memcached", source))
        self.assertEqual((result["imported"], skipped(result), self.items()), (8, {"exists": 1, "too_large": 1}, 1))

        result = self.run_import(url("memcached", source, source))
        self.assertEqual((result["imported"], skipped(result)), (8, {"exists": 1, "too_large": 1}))
        for key in ODD_KEYS:
            self.assert_item(key, key + b"\r\nEND\r\n")
        self.assert_item(b"empty", b"", 2**32 - 1, 3600)
        self.assert_item(b"long", b"v" * 60000, 0, 90 * DAY)
        self.assert_item(b"live", b"new")
        self.assertEqual(old.ask(b"mg long h\r\n"), b"HD h0\r\n")

    def test_limits_ttls_and_rate(self):
        source = self.memcached()
        for key, ttl in (b"never", 0), (b"later", DAY), (b"sooner", 1000):
            put(source.connect(), key, b"v", exptime=ttl)
        result = self.run_import("--max-ttl=1h", "--rate=10", url("memcached", source))
        self.assertGreaterEqual(result["milliseconds"], 190)
        for key, ttl in (b"never", 3600), (b"later", 3600), (b"sooner", 1000):
            self.assert_item(key, b"v", 0, ttl)

    def test_skips_stale_items_and_leaves_their_refill_to_the_application(self):
        source = self.memcached()
        old = source.connect()
        put(old, b"stale", b"old")
        old.ask(b"md stale I\r\n")
        old.ask(b"mg reserved N300\r\n")
        result = self.run_import(url("memcached", source))
        self.assertEqual((skipped(result), self.items()), ({"stale": 2}, 0))
        self.assertIn(b"W", old.ask(b"mg stale s\r\n").split())

    def test_takes_back_what_changed_during_the_copy(self):
        for options in [], ["-C"]:
            source = self.memcached(*options)
            old = source.connect()
            for key in b"kept", b"deleted", b"a b", b"touched":
                put(old, key, b"old")

            def change(request):
                old.ask(b"delete deleted\r\n")
                old.ask(b"touch touched 600\r\n")
                put(old, b"a b", b"new")
                return request
            result = self.through("memcached", source, before_second(b"mg ", change))
            self.assertEqual((result["taken_back"], self.items()), (3, 1))
            self.assert_item(b"kept", b"old")

    def test_takes_back_what_it_cannot_check(self):
        source = self.memcached()
        fill(source.connect(), 10)
        result = self.through("memcached", source, from_second(b"mg ", lambda request: None), "--wait=1",
                              status=3, says="closed the connection")
        self.assertEqual((result["taken_back"], self.items()), (10, 0))

    def test_release_without_meta_commands_or_hash_walk(self):
        source = self.memcached()
        old = source.connect()
        for key in b"plain", b"a b", b"rewritten":
            put(old, key, b"v", 7, 3600)

        def edit(data, _client):
            if b"gets rewritten" in data:
                put(old, b"rewritten", b"new", 0, 600)
            return data.replace(b"mn\r\n", b"xx\r\n").replace(b"dump hash", b"dump xx")
        result = self.through("memcached", source, edit, says="before 1.6.9")
        self.assertEqual((result["imported"], skipped(result)), (1, {"changed": 1, "unreadable": 1}))
        self.assert_item(b"plain", b"v", 7, 3600)

    @full_test
    def test_waits_for_a_busy_crawler(self):
        source = self.memcached()
        fill(source.connect(), 10)
        busy = b"BUSY currently processing crawler request\r\n"
        edit = answering(b"metadump", busy, b"OK\r\nERROR locked try again later\r\n")
        self.assertEqual(self.through("memcached", source, edit)["imported"], 10)
        self.through("memcached", source, answering(b"metadump", *[busy] * 100), "--wait=1",
                     status=1, says="still busy after 1 s")

    @full_test
    def test_reads_the_whole_dump_while_copying_stands_still(self):
        source, count = self.memcached(), 18000
        fill(source.connect(), count, b"%0250d")
        connection, listed = threading.local(), threading.Event()

        def watch(data):
            tail = connection.tail = (getattr(connection, "tail", b"") + data)[-64:]
            if tail.endswith(b"\nEND\r\n") and b"size=" in tail:
                listed.set()

        def hold(data, _client):
            return data if not data.startswith(b"mg ") or listed.wait(testlib.PATIENCE) else None
        with Relay(source.port, hold, watch) as relay:
            result = self.run_import(url("memcached", relay), TMPDIR=str(self.directory))
        self.assertEqual((result["imported"], self.items()), (count, count))
        self.assertEqual(os.listdir(self.directory), [])
        self.run_import("-r1", "-p1", url("memcached", source), status=1, says="set TMPDIR",
                        TMPDIR=str(self.directory / "missing"))

    def test_interrupt(self):
        source = self.memcached()
        fill(source.connect(), 1000)
        with subprocess.Popen(self.command("--rate=1", url("memcached", source, login="a:S3c@")),
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
            testlib.wait_for(self.items, "the first item")
            shown = Path(f"/proc/{process.pid}/cmdline").read_bytes()
            process.send_signal(signal.SIGTERM)
            out, err = process.communicate(timeout=testlib.PATIENCE)
        self.assertNotIn(b":S3c", shown)
        self.assertEqual((process.returncode, json.loads(out)["imported"]), (1, self.items()))
        self.assertIn(b"interrupted", err)

    @full_test
    def test_interrupt_that_also_ends_the_reader_of_its_messages(self):
        source = self.memcached()
        fill(source.connect(), 1000)
        with subprocess.Popen(self.command("--rate=1", url("memcached", source)),
                              stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as process:
            testlib.wait_for(self.items, "the first item")
            process.stderr.close()
            process.send_signal(signal.SIGTERM)
        self.assertEqual(process.returncode, 1)

    @full_test
    def test_warns_of_unchecked_items_if_it_loses_the_target(self):
        source = self.memcached()
        fill(source.connect(), 100)

        def lose_target(request):
            self.server.kill()
            return request
        self.through("memcached", source, before_second(b"mg ", lose_target), "-p1", "--wait=1",
                     status=3, says="delete the imported keys before you import again")

    def test_login(self):
        login = self.file("login", f"me:{PASSWORD}\n".encode())
        source = self.memcached("-Y", login)
        old = source.connect()
        old.set(b"auth", f"me {PASSWORD}".encode())
        fill(old, 3)
        self.run_import(url("memcached", source), status=1, says="authentication required")
        self.run_import(url("memcached", source, login="me:S3cx@"), status=1, says="failed")
        for result in (
                self.run_import("-n", "--source-user", login, url("memcached", source)),
                self.run_import("-n", url("memcached", source, login=f"me:{ESCAPED_PASSWORD}@")),
                self.run_import(url("memcached", source, login="me@"),
                                RINGCTL_SOURCE_PASSWORD=PASSWORD)):
            self.assertEqual(result["imported"], 3)
        without_login = self.memcached()
        self.run_import("--source-user", login, url("memcached", without_login))
        self.assertEqual(without_login.stats()["cmd_set"], "0")

    @full_test
    def test_servers_that_cannot_list_keys(self):
        for options, says in ((["-X"], "-X"), (["-o", "no_lru_crawler"], "no_lru_crawler"),
                              (["-B", "binary"], "SASL")):
            self.run_import(url("memcached", self.memcached(*options)), status=1, says=says)
        self.run_import(url("memcached", self.redis()), status=1, says="not a memcached server")

    @full_test
    def test_dead_and_hung_servers(self):
        source = self.memcached()
        fill(source.connect(), 10)
        self.run_import(url("memcached", source) + f",127.0.0.1:{testlib.free_ports(1)[0]}",
                        status=3, says="Connection refused. Nothing was imported")
        self.assertEqual(self.items(), 0)
        self.through("memcached", source, answering(b"mg ", b"VA 3 f0 t-1 c1\r\no"), "-n",
                     "--timeout=300", status=3, says="no reply within 300 ms")
        with Relay(source.port, answering(b"metadump", *[None] * 1000)) as relay:
            result = self.run_import("--wait=1", url("memcached", relay, source), status=3)
        self.assertEqual((result["imported"], len(result["errors"])), (10, 1))

    def test_misbehaving_server(self):
        source = self.memcached()
        fill(source.connect(), 1)
        for trigger, reply, says in (
                (b"version", b"VERSION 1.4.25\r\n" * 3, "requires memcached 1.5.4"),
                (b"metadump", b"key=%zz exp=-1\n", "unexpected reply to lru_crawler"),
                (b"metadump", b"x" * 20000, "too long"),
                (b"mg ", b"\x1b[2Jhello\r\n", "unexpected reply to a read"),
                (b"mg ", b"HD f0 t-1 c1\r\n", "unexpected reply to a read"),
                (b"mg ", b"VA 1 f0 t-1 c1\r\nold\r\n", "length that was announced")):
            self.through("memcached", source, answering(trigger, reply), status=1, says=says)
        self.assertEqual(self.items(), 0)

    def test_skips_copies_on_the_wrong_server(self):
        pool = [self.memcached(), self.memcached()]
        clients = [source.connect() for source in pool]
        keys = [b"key:%d" % n for n in range(40)]
        for key in keys:
            for number, client in enumerate(clients):
                put(client, key, b"current" if zlib.crc32(key) % 2 == number else b"orphan")
        result = self.run_import("--source-hash=gomemcache", url("memcached", *pool))
        self.assertEqual((result["imported"], skipped(result)), (40, {"misplaced": 40}))
        self.assertEqual({self.target.get(key) for key in keys}, {b"current"})
        self.run_import("--source-hash=x", url("memcached", *pool), status=2, says="--source-hash")

    def test_refuses_a_target_that_warms_from_the_pool(self):
        source = self.memcached()
        fill(source.connect(), 1)
        with testlib.Server("-t", "1", f"--warm-from=127.0.0.1:{source.port}") as self.server:
            self.run_import(url("memcached", source), status=1, says="runs with --warm-from")
        self.assertEqual(source.connect().get(b"key:0"), b"old")

    def test_no_stale_value_under_a_client_that_changes_both_caches(self):
        source, chance = self.memcached(), random.Random(1)
        old, keys = source.connect(), [b"key:%d" % n for n in range(2000)]
        fill(old, len(keys))
        changed = set()
        with subprocess.Popen(self.command("--rate=4000", url("memcached", source)),
                              stdout=subprocess.DEVNULL) as process:
            while process.poll() is None and len(changed) < len(keys) // 2:
                batch = chance.sample(keys, 2)
                changed.update(batch)
                for cache in old, self.target:
                    cache.ask(b"delete %s\r\n" % batch[0])
                    cache.set(batch[1], b"%d" % len(changed))
                time.sleep(0.001)  # spreads the changes over the import
        self.assertEqual(process.returncode, 0)
        for key in keys:
            self.assertIn(self.target.get(key), [old.get(key), *[None] * (key in changed)], key)

    @full_test
    def test_pool_into_a_cluster(self):
        pool = [self.memcached(), self.memcached()]
        for number, source in enumerate(pool):
            fill(source.connect(), 1000, b"%d:%%d" % number)
        with testlib.Cluster(3, ["-t", "1"]) as cluster:
            cluster.wait_linked()
            self.server = cluster.nodes[0]
            result = self.run_import(url("memcached", *pool))
            # If a node pauses, the writer sends a batch again and finds some of its own items.
            self.assertEqual(result["imported"] + result["skipped"]["exists"], 2000)
            self.assertLessEqual({b"%d:%d" % (s, n) for s in range(2) for n in range(1000)},
                                 {key for node in cluster.nodes for key in node.connect().metadump()})


class RedisSource(Case):
    def test_strings_with_their_ttls(self):
        source = self.redis()
        source.call(("SET", "other", "database"), ("SELECT", 3),
                    *[("SET", key, key + b"\r\n") for key in ODD_KEYS],
                    ("MSET", *[word for n in range(3000) for word in (f"key:{n}", n)]),
                    ("SET", "long", "", "EX", 90 * DAY), ("SET", "large", "v" * 200000),
                    ("SET", "k" * 251, "v"), ("SET", " " * 187, "v"), ("SET", "", "v"),
                    ("SET", "k" * 65537, "v"),
                    ("RPUSH", "list", "a"))
        result = self.run_import("--redis-db=0", url("redis", source) + "/3")
        self.assertEqual((result["imported"], self.items()), (3011, 3011))
        self.assertEqual(skipped(result), {"too_large": 1, "key_length": 1})
        for key in ODD_KEYS:
            self.assert_item(key, key + b"\r\n")
        self.assert_item(b"key:2999", b"2999")
        self.assert_item(b"long", b"", 0, 90 * DAY)
        self.run_import(url("redis", source) + "/99", status=1, says="SELECT failed: ERR DB index")

    def test_all_databases_with_any_keys(self):
        source, at = self.redis("--databases", "20"), int(time.time()) * 1000 + 3600123
        keys = [b"", b"k", b"\xf5\n\xc1\x81k", b"x" * 40000, b"x" * 40001]
        for db in 0, 1, 15:
            source.call(("SELECT", db), *[("SET", key, f"{db}:{len(key)}", "PXAT", at) for key in keys])
        self.assertEqual(self.run_import(url("redis", source))["imported"], 15)
        with Resp(self.server.port) as target:
            for db, key in itertools.product((0, 1, 15), keys):
                _, value, expiry = target.pipeline([("SELECT", db), ("GET", key), ("PEXPIRETIME", key)])
                self.assertEqual(value, b"%d:%d" % (db, len(key)))
                self.assertAlmostEqual(expiry, at, delta=300000)
        self.assertEqual(self.target.ask(b"backup\r\n", b"\r\nEND\r\n").count(b" p%d" % (at // 10**12)), 15)
        source.call(("SELECT", 16), ("SET", "k", "v"))
        self.run_import(url("redis", source), status=1, says="database 16 is above 15")

    def test_takes_back_what_changed_during_the_copy(self):
        source, long = self.redis(), "long key" * 100
        source.call(("MSET", "kept", "old", "deleted", "old", "rewritten", "old", long, "old"))

        def change(request):
            source.call(("DEL", "deleted", long), ("SET", "rewritten", "new"))
            return request
        result = self.through("redis", source, before_second(b"GET", change))
        self.assertEqual((result["taken_back"], self.items()), (3, 1))
        self.assert_item(b"kept", b"old")

    def test_takes_back_a_structure_that_changed(self):
        source = self.redis()
        source.call(("RPUSH", "rotated", "a", "b"))

        def change(request):
            source.call(("RPOPLPUSH", "rotated", "rotated"))
            return request
        result = self.through("redis", source, before_second(b"DUMP\r\n$", change))
        self.assertEqual((result["taken_back"], self.items()), (1, 0))

    def test_never_takes_back_the_keys_of_the_target(self):
        source = self.redis()
        source.call(("MSET", "list", "v", "string", "v", "new", "v", "large", "v" * 70000),
                    ("RPUSH", "queue", "v"), ("RPUSH", "text", "v"))
        target = self.enterContext(Resp(self.server.port))
        target.pipeline([("RPUSH", "list", "own"), ("RPUSH", "queue", "own"),
                         ("MSET", "string", "own", "text", "own", "large", "own")])

        def change(request):
            source.call(("FLUSHALL",))
            return request
        for action, status in (lambda request: None, 3), (change, 0):
            result = self.through("redis", source, from_second(b"GET", action), "--wait=1", status=status)
            self.assertEqual(target.call("MGET", "string", "text", "large", "new"), [b"own"] * 3 + [None])
            self.assertEqual([target.call("LRANGE", key, 0, -1) for key in ("list", "queue")], [[b"own"]] * 2)
            self.assertEqual(result["taken_back"], 1)

    def test_never_takes_back_a_later_write(self):
        self.server = self.enterContext(testlib.Server("-t", "1", "-C"))
        source, target = self.redis(), self.enterContext(Resp(self.server.port))
        source.call(("MSET", "string", "old", "counter", 1, "stale", "old" * 30000), ("RPUSH", "queue", "old"),
                    *[("RPUSH", key, *range(9000)) for key in ("long", "long stale")])

        def change(request):
            source.call(("FLUSHALL",))
            target.pipeline([("SET", "string", "own"), ("INCR", "counter"), ("RPUSH", "queue", "own"), ("RPUSH", "long", "own")])
            return request
        result = self.through("redis", source, before_second(b"GET", change))
        self.assertEqual(sorted(target.call("KEYS", "*")), [b"counter", b"long", b"queue", b"string"])
        self.assertEqual((result["taken_back"], result["rewritten"]), (2, 4))

    def import_a_vanishing_source(self, edit, **more):
        """The target has one of two keys, and is behind a relay with EDIT."""
        source = self.redis()
        source.call(("MSET", "own", "theirs", "new", "theirs"))
        put(self.target, b"own", b"own")

        def change(request):
            source.call(("FLUSHALL",))
            return request
        with Relay(self.server.port, edit) as self.server:
            self.through("redis", source, before_second(b"GET", change), **more)
        self.assert_item(b"own", b"own")
        self.assertIsNone(read(self.target, b"new"))

    def test_names_a_changed_key_whose_reply_was_lost(self):
        self.import_a_vanishing_source(answering(b"theirs", None), status=1, says="key own in database 0 may be stale")

    def test_takes_back_from_a_target_without_receipts(self):
        self.import_a_vanishing_source(lambda data, _client: data.replace(b" c\r", b" ?\r").replace(b" C", b" ?"))

    def test_skips_structures_that_no_command_returns(self):
        source = self.redis("--rename-command", "DUMP", "", "--rename-command", "SMEMBERS", "")
        source.call(("SADD", "set", "a"), ("SET", "string", "v"))
        result = self.run_import(url("redis", source), says="cannot be read with DUMP, nor with other commands")
        self.assertEqual((result["imported"], skipped(result)), (1, {"unreadable": 1}))

    @full_test
    def test_asks_for_few_large_values_at_once(self):
        source, most = self.redis(), [0]
        source.call(*[("SETRANGE", n, 200000, "v") for n in range(60)])

        def count(request, _client):
            most[0] = max(most[0], request.count(b"GET"))
            return request
        self.assertEqual(skipped(self.through("redis", source, count, "-n")), {"too_large": 60})
        self.assertIn(most[0], range(1, 17))

    @full_test
    def test_warns_of_a_replica(self):
        replica = self.redis("--replicaof", "127.0.0.1", str(testlib.free_ports(1)[0]))
        self.run_import(url("redis", replica), says="is a replica")

    def test_login(self):
        source = self.redis("--requirepass", PASSWORD)
        source.call(("AUTH", PASSWORD), ("MSET", "app:1", "v", "private", "v"),
                    ("ACL", "SETUSER", "app", "on", ">S3c", "~app:*", "+scan", "+get", "+pttl"),
                    ("ACL", "SETUSER", "blind", "on", ">S3c", "~*", "+scan"))
        self.run_import(url("redis", source), status=1, says="authentication required")
        self.run_import(url("redis", source, login=":S3cx@"), status=1, says="failed")
        self.run_import(url("redis", source, login="blind:S3c@"), status=1, says="GET failed: NOPERM")
        result = self.run_import("-n", url("redis", source), RINGCTL_SOURCE_PASSWORD=PASSWORD)
        self.assertEqual(result["imported"], 2)
        login = self.file("login", b"\xef\xbb\xbfapp:S3c\r\n")
        result = self.run_import("--source-user", login, url("redis", source))
        self.assertEqual((result["imported"], skipped(result)), (1, {"unreadable": 1}))

    @full_test
    def test_each_primary_of_a_cluster(self):
        buses = testlib.free_ports(2)
        first, second = [self.redis("--cluster-enabled", "yes", "--cluster-port", str(bus))
                         for bus in buses]
        first.call(("CLUSTER", "ADDSLOTSRANGE", 0, 8000))
        second.call(("CLUSTER", "ADDSLOTSRANGE", 8001, 16383),
                    ("CLUSTER", "MEET", "127.0.0.1", first.port, buses[0]))
        for node in first, second:
            testlib.wait_for(lambda: b"state:ok" in node.call(("CLUSTER", "INFO")), "the cluster")
            self.assertIn(b"-MOVED", node.call(*[("SET", f"key:{n}", n) for n in range(200)]))
        result = self.run_import(url("redis", first))
        self.assertEqual((result["imported"], skipped(result)), (200, {}))
        first.call(("ACL", "SETUSER", "app", "on", ">S3c", "~*", "+@read"))
        self.run_import(url("redis", first, login="app:S3c@"), status=1, says="+cluster|slots")

    def test_misbehaving_server(self):
        source = self.redis("--requirepass", "S3c")
        source.call(("AUTH", "S3c"), ("SET", "key", "v"))
        for trigger, replies, says in (
                (b"AUTH", [b"-ERR unknown command, with args: S3c\r\n"], "authentication failed"),
                (b"SLOTS", [b"*1\r\n*3\r\n:0\r\n:1\r\n*2\r\n$1\r\n?\r\n:1\r\n"], "no valid address"),
                (b"SCAN", [b"*2\r\n$1\r\n7\r\n*0\r\n"] * 2, "does not advance"),
                (b"SCAN", [b"*2\r\n$1\r\n0\r\n*1\r\n:1\r\n"], "unexpected reply to SCAN"),
                (b"SCAN", [b"-ERR S3c\r\n"], "not shown"),
                (b"GET", [b"HTTP/1.1 400\r\n"], "not in the Redis protocol"),
                (b"GET", [b"-OOPS \x1b[2J\r\n" * 2], "GET failed"),
                (b"GET", [b"$1\r\nv\r\n+OK\r\n"], "unexpected reply to PTTL")):
            self.through("redis", source, answering(trigger, *replies), status=1, says=says,
                         RINGCTL_SOURCE_PASSWORD="S3c")
        self.assertEqual(self.items(), 0)


class Tls(Case):
    def test_both_kinds_of_source(self):
        certificates = Certificates(self.directory)
        certificates.issue("source", "subjectAltName=IP:127.0.0.1")
        ca, cert, key = map(certificates.file, ("ca.pem", "source.pem", "source.key"))
        memcached = self.memcached(*certificates.options(name="source"))
        with socket.create_connection(("127.0.0.1", memcached.port)) as plain:
            secured = certificates.context().wrap_socket(plain, server_hostname="127.0.0.1")
            with testlib.Connection(secured) as old:
                fill(old, 500)
        self.run_import(url("memcached", memcached), status=3, says="add --source-tls")
        self.run_import(url("memcacheds", memcached), status=1, says="--source-ca")
        result = self.run_import("--source-ca", ca, url("memcached", memcached))
        self.assertEqual(result["imported"], 500)

        redis = self.redis("--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", ca,
                           port_option="--tls-port")
        self.run_import("--source-ca", ca, url("rediss", redis), status=1, says="--source-cert")
        self.run_import("--source-ca", ca, "--source-cert", cert, "--source-key", key,
                        url("rediss", redis))


class File(Case):
    def test_every_way_of_saving_it(self):
        lines = [{"key": "grüße", "value": "\0😀", "ttl": 90 * DAY, "flags": 5},
                 {"key_base64": b64(b"a b").decode(), "value_base64": b64(b"\xff" * 60000).decode()},
                 {"key": 7, "value": 42, "expires": int(time.time()) + 3600},
                 {"key": " " * 187, "value": "unreachable"},
                 {"key": "past", "value": "", "expires": 1500000000}]
        for encoding, end in ("utf-8", "\n"), ("utf-8-sig", "\r\n \r\n"), ("utf-16", "\r"):
            self.target.ask(b"flush_all\r\n")
            text = end.join(json.dumps(line, ensure_ascii=False) for line in lines)
            result = self.run_import(self.file("items.jsonl", text.encode(encoding)))
            self.assertEqual((result["imported"], skipped(result)),
                             (3, {"expired": 1, "key_length": 1}))
            self.assert_item("grüße".encode(), "\0😀".encode(), 5, 90 * DAY)
            self.assert_item(b"a b", b"\xff" * 60000)
            self.assert_item(b"7", b"42", 0, 3600)

    def test_invalid_lines(self):
        text = b'{"key":"a","value":"1"}\r\n\r\n{"\\u001b":1}\r\n{"key":"b","value":"2"}\r\n{"key":'
        result = self.run_import("-", stdin=text, status=1, says="standard input:5: invalid JSON")
        self.assertEqual((result["imported"], skipped(result)), (2, {"invalid": 2}))
        self.assertIn("standard input:3: ", result["errors"][0])
        result = self.run_import("-", stdin=b"a,b\n" * 1000, status=1, says="gave up")
        self.assertEqual(skipped(result), {"invalid": 10})
        self.run_import("-", stdin=b"\x1f\x8b\x08", status=1, says="compressed")

    @full_test
    def test_slow_pipe(self):
        with subprocess.Popen(self.command("-"), stdin=subprocess.PIPE,
                              stdout=subprocess.DEVNULL) as process:
            process.stdin.write(b'{"key": "a", "value": "b"}\n')
            process.stdin.flush()
            testlib.wait_for(self.items, "the item, while the pipe is open")
        self.assertEqual(process.returncode, 0)

    @full_test
    def test_usage_errors(self):
        self.file("items.jsonl", b"")
        for arguments, says in (
                ([str(self.directory / "item.jsonl")], "did you mean items.jsonl"),
                ([str(self.directory)], "is a directory without an AOF"),
                (["me:S3c@127.0.0.1:1"], "write memcached://HOST:PORT"),
                (["reddis://me:S3c@127.0.0.1:1"], "invalid source URL"),
                (["redis://me:S3c"], "invalid source URL"),
                (["--rate=0", "-"], "invalid --rate"),
                (["--max-ttl=soon", "-"], "invalid --max-ttl")):
            self.run_import(*arguments, status=2, says=says)
        status, said = testlib.run("-s", f"127.0.0.1:{self.server.port}", "--parallel=5", "status",
                                   program=testlib.ringctl_path())
        self.assertEqual((status, said), (2, "ringctl: --parallel applies only to ringctl import and verify\n"))


if __name__ == "__main__":
    if not testlib.memcached_path() or not shutil.which("redis-server"):
        testlib.skip("memcached or redis-server is not installed")
    unittest.main()
