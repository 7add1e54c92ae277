#!/usr/bin/python3
"""t/ringctl/restore_replace.py: restore with --replace and filters, the names of skipped keys, and verify with a backup."""

import contextlib
import ctypes
import json
import os
import pty
import select
import signal
import socket
import socketserver
import struct
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import passwords  # noqa: E402
import restartable  # noqa: E402
import testlib  # noqa: E402
from backups import command, ringctl  # noqa: E402
from forms import full_test  # noqa: E402
from redis_model import contents  # noqa: E402
from redis_servers import checked  # noqa: E402
from resp import Error, Resp  # noqa: E402

LIBRARY = "#!lua name=%s\nredis.register_function('%s', function() return %d end)"
LONG = b"job:" + b"k" * 300
DATABASES = 0, 2, 17
SAVED = [("SET", "user:1", "saved"), ("RPUSH", "job:queue", "a", "b"), ("HSET", LONG + b"a", "f", "v"), ("SET", LONG + b"b", "saved"),
         ("ZADD", b"\0 \xff\n", 1, "m"), ("XADD", "log", "1-1", "f", "v")]
LATER = [("SET", "user:1", "later"), ("SET", "job:queue", "later"), ("DEL", "log"), ("SET", LONG + b"b", "later"), ("SADD", LONG + b"ac", 1),
         ("SET", b"job:\xfe\r\n", "later"), ("SET", "", "later")]


def call(server, *commands, databases=(0,)):
    with Resp(server.port) as c:
        return checked(c.pipeline([words for db in databases for words in [("SELECT", db), *commands]]))[-1]


def state(server):
    return contents(server.port, DATABASES)


def edited(backup, old, new):
    """Changes bytes in the first block, and corrects its checksum."""
    xxh3 = ctypes.CDLL("libxxhash.so.0").XXH3_64bits_withSeed
    xxh3.restype, xxh3.argtypes = ctypes.c_uint64, [ctypes.c_char_p, ctypes.c_size_t, ctypes.c_uint64]
    backup = backup.replace(old, new)
    (file_id,), (size,) = struct.unpack_from("<Q", backup, 16), struct.unpack_from("<I", backup, 84)
    return backup[:144] + struct.pack("<Q", xxh3(backup[152:], size, xxh3(backup[80:], 60, file_id))) + backup[152:]


def as_zstd(data):
    """One frame with one raw block (RFC 8878)."""
    return b"\x28\xb5\x2f\xfd\x00\x58" + struct.pack("<I", len(data) << 3 | 1)[:3] + data


class Replace(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="ringcache-replace-")))
        self.file = self.folder / "cache.rcb"

    def server(self, *options):
        return self.enterContext(testlib.ringcached(["-t", "1", "--databases=32", *options]))

    def diverge(self, server):
        """Takes a backup and writes again. Returns both states."""
        call(server, *SAVED, databases=DATABASES)
        ringctl(server.port, "backup", self.file)
        saved = state(server)
        call(server, *LATER, databases=DATABASES)
        return saved, state(server)

    def back_up(self, *commands, options=()):
        source = self.server(*options)
        call(source, *commands)
        ringctl(source.port, "backup", self.file)
        return source

    def replace(self, server, *words, source=None, **more):
        return json.loads(ringctl(server.port, "--json", "restore", "--replace", "--yes", *words, source or self.file, **more)[0])

    def assert_refused(self, server, text, *words):
        call(server, ("SET", "precious", "kept"))
        self.assertRegex(self.replace(server, *words, status=1)["error"], text)
        dry_run = self.replace(server, "--dry-run", *words, status=1)
        self.assertRegex(dry_run.get("refusal") or dry_run["error"], text)
        self.assertEqual(call(server, ("GET", "precious")), b"kept")

    def relay(self, server, trigger, action):
        """Returns a port that leads to SERVER, and calls ACTION before it passes on the bytes TRIGGER."""
        class Handler(socketserver.BaseRequestHandler):
            def handle(self):
                with socket.create_connection(("127.0.0.1", server.port)) as far, contextlib.suppress(OSError):
                    other = {self.request: far, far: self.request}
                    while data := (ready := select.select(list(other), [], [])[0][0]).recv(1 << 20):
                        if ready is self.request and trigger in data:
                            action()
                        other[ready].sendall(data)
        relay = self.enterContext(socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler))
        threading.Thread(target=relay.serve_forever, args=(0.01,)).start()
        self.addCleanup(relay.shutdown)
        return relay.server_address[1]

    def answer(self, server, answer, meanwhile=lambda: None):
        """Pipes the backup into a restore on a terminal, and returns the exit status."""
        screen, terminal = pty.openpty()
        self.addCleanup(os.close, screen)
        self.addCleanup(os.close, terminal)
        words = ["setsid", "-wc", "sh", "-c", 'cat "$0" | "$@"', self.file, *command(server.port, "restore", "--replace", "-")]
        with subprocess.Popen(words, stdin=terminal, stdout=subprocess.DEVNULL, stderr=terminal) as restore:
            shown = b""
            while b"Type yes" not in shown and select.select([screen], [], [], testlib.PATIENCE)[0]:
                shown += os.read(screen, 4096)
            try:
                self.assertIn(b"will delete all keys", shown)
                meanwhile()
            finally:
                os.write(screen, answer)
        return restore.returncode

    def test_it_goes_back_with_or_without_a_flush(self):
        for method, options in ("flush", []), ("keys", ["-F"]):
            server = self.server("--scripts", *options)
            call(server, ("FUNCTION", "LOAD", LIBRARY % ("one", "f", 1)))
            saved, _ = self.diverge(server)
            call(server, ("FUNCTION", "LOAD", "REPLACE", LIBRARY % ("one", "f", 2)), ("FUNCTION", "LOAD", LIBRARY % ("two", "g", 2)))
            counts = json.loads(ringctl(server.port, "--json", "verify", self.file, status=1)[0])["counts"]
            self.assertEqual([counts[kind] for kind in ("missing", "extra", "type", "value")], [3, 10, 3, 7])
            result = self.replace(server)
            self.assertEqual((result["replace"]["method"], result["deleted"], result["stored_keys"]), (method, 24, 18))
            self.assertEqual((state(server), call(server, ("FCALL", "f", 0))), (saved, 1))
            ringctl(server.port, "verify", "-", input=as_zstd(self.file.read_bytes()))

    def test_it_needs_consent(self):
        server = self.server("-F")
        saved, later = self.diverge(server)
        self.assertRegex(ringctl(server.port, "restore", "--replace", "--force", self.file, status=1)[1], r"(?s)will delete .*: 24 keys.*--yes")
        self.assertRegex(ringctl(server.port, "restore", "--replace", "--dry-run", "--yes", self.file)[0], rb"would delete .*: 24 keys\n  8 in database 0")
        self.assertEqual((self.answer(server, b"no\n"), state(server)), (1, later))
        self.assertEqual((self.answer(server, b"yes\n", lambda: call(server, ("SET", "late", 1))), state(server)), (0, saved))

    def test_a_filter_leaves_the_other_keys(self):
        server = self.server("--scripts")
        saved, model = self.diverge(server)
        call(server, ("FUNCTION", "LOAD", LIBRARY % ("one", "f", 1)))
        for words, selects in [(["--prefix", LONG + b"a"], lambda db, key: key.startswith(LONG + b"a")),
                               (["--prefix=job:", "--prefix=lo", "--redis-db=17"], lambda db, key: db == 17 and key.startswith((b"job:", b"lo"))),
                               (["--redis-db=0"], lambda db, key: db == 0)]:
            ringctl(server.port, "verify", *words, self.file, status=1)
            self.replace(server, *words)
            model = {name: value for name, value in model.items() if not selects(*name)} | {name: saved[name] for name in saved if selects(*name)}
            self.assertEqual(state(server), model)
            ringctl(server.port, "verify", *words, self.file)
        self.assertEqual(call(server, ("FCALL", "f", 0)), 1)
        self.assertIn("--prefix is empty", self.replace(server, "--prefix=", status=2)["error"])
        self.assertIn("not a pattern", ringctl(server.port, "restore", "--prefix=job:*", self.file, status=1)[1])
        self.assertIn("already has items", ringctl(server.port, "restore", "--redis-db=2", self.file, status=1)[1])
        self.assertIn(b"restored 1 of 1 item with the prefix log in database 2", ringctl(server.port, "restore", "-D2", "--prefix=log", self.file)[0])

    @full_test
    def test_it_says_beforehand_what_will_not_come_back(self):
        server = self.back_up(("SET", "session", "saved", "EX", 3))
        end = time.time() + 4  # the plan counts whole seconds
        testlib.wait_for(lambda: time.time() > end, "the expiry")
        call(server, ("SET", "session", "later"))
        self.assertRegex(ringctl(server.port, "restore", "--replace", "-D2", "-D0", self.file, status=1)[1],
                         r"(?s)--redis-db 2 is ignored.*leave out 1 expired key\nwarning: .* restores none")

    def test_the_log_shows_no_flush_that_did_not_run(self):
        server = self.back_up(("SET", "key", "saved"))
        self.replace(server, "--dry-run")
        call(server, ("FLUSHALL", "Async"), ("FLUSHDB",))
        server.wait_output("flushdb")
        self.assertEqual(server.output().count("flushall"), 1)

    def test_skipped_keys_are_named(self):
        server, names = self.server(), self.folder / "skipped"
        self.diverge(server)
        out = ringctl(server.port, "restore", "--add-missing", "--skipped", names, self.file)[0]
        self.assertRegex(out, rb"15 skipped, .*\n(  [ -~]+\n){10}  and 5 more")
        lines = [json.loads(line) for line in names.read_text().splitlines()]
        self.assertEqual((len(lines), {"reason": "exists", "db": 17, "key": "job:queue"} in lines), (15, True))

    def test_a_list_of_keys_overwrites_no_backup(self):
        server, older = self.back_up(*SAVED), self.folder / "older"
        for data in self.file.read_bytes(), as_zstd(self.file.read_bytes()):
            older.write_bytes(data)
            for words in ("restore", "--skipped"), ("verify", "--differences"):
                self.assertIn("would overwrite", ringctl(server.port, *words, older, self.file, status=2)[1])
                self.assertEqual(older.read_bytes(), data)

    def test_a_bad_input_deletes_nothing(self):
        server = self.back_up(("SADD", "set", "first", "other"))
        good = self.file.read_bytes()
        self.file.write_bytes(edited(good, b"other", b"first"))
        self.assert_refused(server, "cache.rcb: key set is a malformed structure", "--force", "--salvage", "--overfill")
        self.assertIn("standard input is truncated", self.replace(server, source="-", input=good[:-1], status=1)["error"])
        self.assertEqual(call(server, ("GET", "precious")), b"kept")
        self.file.write_bytes(b"")
        self.assertIn("cache.rcb is empty", ringctl(server.port, "verify", self.file, status=1)[1])

    def test_what_does_not_fit_deletes_nothing(self):
        self.back_up(*[("SET", "page:%d" % n, "v" * 60000) for n in range(100)], ("SELECT", 17), ("SET", "high", 1),
                     ("FUNCTION", "LOAD", LIBRARY % ("one", "f", 1)), options=["--scripts"])
        small = self.server("-m", "4", "--scripts")
        self.assert_refused(small, r"does not fit: it needs about .* \(-m\)", "--force", "--salvage")
        self.assertGreater(self.replace(small, "--overfill")["evicted"], 0)
        self.assert_refused(self.server("--scripts", "--pool=pages,prefix=page:,max=4m"), "does not fit: .* in pool pages")
        plain = self.server("--databases=16", "-I", "32k")
        self.assert_refused(plain, "has keys in database 17")
        self.assert_refused(plain, r"key page:\d+ is too large", "--redis-db=0")
        self.assert_refused(self.server(), "needs --scripts")

    def test_it_has_only_the_users_permissions(self):
        self.back_up(("SET", "key", "saved"))
        users, login = self.folder / "users", self.folder / "login"
        grants = {"reader": "read,dump,flush", "writer": "read,write", "lister": "read,write,dump", "flusher": "write,flush"}
        users.write_text("".join("%s %s %s\n" % (name, passwords.hashed("pw"), grant) for name, grant in grants.items()))
        server = self.enterContext(testlib.Server("-t", "1", "--users=%s" % users, user="root"))
        c = self.enterContext(Resp(server.port))
        for name, status, text in [("reader", 1, "needs the write permission"), ("writer", 1, "needs the dump and read permissions"),
                                   ("lister", 0, "key by key: 2 keys"), ("flusher", 0, "with a flush: about 2 keys")]:
            checked(c.pipeline([("AUTH", "writer", "pw"), ("MSET", "key", "later", "new", "later")]))
            login.write_text(name + ":pw")
            self.assertIn(text, ringctl(server.port, "--user", login, "restore", "--replace", "--yes", self.file, status=status)[1])
            self.assertEqual(c.call("MGET", "key", "new"), [b"later", b"later"] if status else [b"saved", None])

    def test_a_new_job_does_not_cost_the_queue(self):
        server = self.back_up(("RPUSH", "queue", *range(9999), "last"), ("SET", "count", 7))
        port = self.relay(server, b" 0 -1 0 c", lambda: call(server, ("RPUSH", "queue", "new"), ("SADD", "count", 1)))
        result = json.loads(ringctl(port, "--json", "restore", "--replace", "--yes", self.file)[0])
        self.assertEqual(sorted(result["skipped_keys"]["overwritten"]), ["count", "queue"])
        self.assertEqual((call(server, ("LLEN", "queue")), call(server, ("GET", "count"))), (10000, b"7"))

    @full_test
    def test_an_interrupted_run_says_so(self):
        server = self.server()
        saved, _ = self.diverge(server)
        port = self.relay(server, b" 0 -1 0 c", lambda: restore.terminate())
        with subprocess.Popen(command(port, "restore", "--replace", "--yes", self.file), stderr=subprocess.PIPE) as restore:
            self.assertIn(b"repeat the same command", restore.stderr.read())
        self.assertEqual(restore.returncode, -signal.SIGTERM)
        self.replace(server)
        self.assertEqual(state(server), saved)

    def test_a_journal(self):
        directory, server = self.folder / "data", self.server()
        with testlib.Server("-t", "1", "--databases=32", "--data-dir=%s" % directory, user="root") as source:
            call(source, *SAVED, databases=DATABASES)
        saved, _ = self.diverge(server)
        self.assertEqual(self.replace(server, "--redis-db=2", source=directory)["deleted"], 8)
        ringctl(server.port, "verify", "--redis-db=2", directory)
        ringctl(server.port, "verify", directory, status=1)
        self.replace(server, source=directory)
        self.assertEqual(state(server), saved)

    def test_a_journal_without_values_deletes_nothing(self):
        self.file = self.folder / "data"
        source = self.server("--journal=keys", "--data-dir=%s" % self.file)
        call(source, *SAVED)
        testlib.wait_for(lambda: source.stats("journal")["buffer_used_bytes"] == "0", "the journal")
        self.assert_refused(self.server(), "is not covered")

    @full_test
    def test_one_journal_of_three_deletes_nothing(self):
        with restartable.Nodes(3, ["--durable", "--data-dir={directory}"]) as cluster:
            node, server = cluster.nodes[0], self.server()
            call(node, *[("SET", n, "saved") for n in range(100)])
            self.file, *others = [each.stats("settings")["data_dir"] for each in cluster.nodes]
            for each in cluster.nodes:
                each.kill()
            self.assert_refused(server, "is not covered")
            self.assertEqual(self.replace(server, *others)["stored_keys"], 100)

    @full_test
    def test_the_rules_of_redis_conf(self):
        self.back_up(("SET", "pre", "saved"))
        conf = self.folder / "redis.conf"
        conf.write_text('save ""\nrename-command FLUSHALL ""\nuser default on nopass ~pre* %R~* +@all\n')
        server = self.enterContext(testlib.Server("-t", "1", "-m", "64", "--redis-conf=%s" % conf, user="root"))
        self.assertEqual(self.replace(server)["replace"]["method"], "keys")
        self.back_up(("MSET", "pre", "saved", "other", "saved"))
        self.assert_refused(server, "key other needs the write permission")

    @full_test
    def test_pools_of_other_regions(self):
        self.back_up(("SET", "key", "saved"))
        server = self.server("--region=east", "--pool=sessions,prefix=sess:,share=values")
        plan = self.replace(server)["replace"]
        self.assertEqual((plan["method"], plan["shared_pool"]), ("keys", "sessions"))
        call(server, ("SET", "sess:1", "live"))
        self.assert_refused(server, "pool sessions has share=values", "--force")

    @full_test
    def test_compressed_values_fit(self):
        self.back_up(*[("SET", n, "value %d, " % n * 400) for n in range(5000)])
        server = self.server("-m", "16", "-M", "--compress")
        self.assertEqual(self.replace(server)["stored_keys"], 5000)

    @full_test
    def test_a_full_durable_cluster_and_a_failover(self):
        with restartable.Nodes(3, ["--durable", "--data-dir={directory}", "-F", "-m", "16", "--memory-ceiling=16", "--databases=32"]) as cluster:
            node = cluster.nodes[0]
            cluster.ringctl("databases", "group", "2")
            call(node, *[("SET", "old:%d" % n, "v" * 5000) for n in range(1000)])
            saved, _ = self.diverge(node)
            with Resp(node.port) as c:
                self.assertTrue(any(isinstance(c.call("SET", n, "v" * 12000), Error) for n in range(4000)))
            self.replace(node)
            self.assertEqual(state(node), saved)
            call(node, *LATER, databases=DATABASES)
            self.assertEqual(self.answer(node, b"yes\n", cluster.nodes[2].kill), 0)
            self.assertEqual(state(node), saved)

    @full_test
    def test_no_restore_while_a_flush_may_still_arrive(self):
        server = self.server()
        _, later = self.diverge(server)
        first, ended = threading.Lock(), threading.Event()
        port = self.relay(server, b"flush_all\r\n", lambda: first.acquire(blocking=False) and ended.wait(testlib.PATIENCE))
        self.addCleanup(ended.set)
        error = ringctl(port, "--timeout=2000", "restore", "--replace", "--yes", self.file, status=3)[1]
        self.assertIn("may still execute it", error)
        self.assertEqual(state(server), later)

    @full_test
    def test_a_node_dies_while_keys_are_deleted(self):
        with restartable.Nodes(3, ["--durable", "--data-dir={directory}", "-F", "--databases=32"]) as cluster:
            node = cluster.nodes[0]
            saved, _ = self.diverge(node)
            for first in range(0, 30000, 1000):
                call(node, *[("SET", n, "later") for n in range(first, first + 1000)])
            before = int(node.stats()["curr_items"])
            with subprocess.Popen(command(node.port, "restore", "--replace", "--yes", self.file)) as restore:
                testlib.wait_for(lambda: int(node.stats()["curr_items"]) < before - 100, "the first deletes")
                cluster.nodes[2].kill()
            self.assertEqual((restore.returncode, state(node)), (0, saved))


if __name__ == "__main__":
    unittest.main()
