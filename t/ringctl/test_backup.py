#!/usr/bin/python3
"""t/ringctl/test_backup.py: ringctl backup and restore with standalone servers, bad files and missing permissions."""

import base64
import contextlib
import json
import os
import pty
import resource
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
import certificates  # noqa: E402
import passwords  # noqa: E402
import testlib  # noqa: E402
import web  # noqa: E402
from backups import Item, assert_same, command, fill, items_of, numbered, ringctl  # noqa: E402
from forms import full_test, sized  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

# A backup in format 1, with one expired item. Every later release must restore it, so never regenerate it.
VERSION_1 = Path(__file__).with_name("version-1.rcb")
VERSION_1_ITEMS = [Item(b"\0 binary\r\n%\xff", b"\0\r\nEND\r\n", 7, 0, True), Item(b"empty", b""), Item(b"parts", b"in three parts", 3),
                   Item(b"plain", b"hello", 2**32 - 1)]


def binary_set(port, item):
    with testlib.Connection(port) as c:
        body = struct.pack(">II", item.flags, item.expiry) + item.key + item.value
        c.send(struct.pack(">BBHB3xI12x", 0x80, 1, len(item.key), 8, len(body)) + body)
        assert c.exactly(24)[6:8] == b"\0\0"


class OldServer(socketserver.StreamRequestHandler):
    """Knows no command at all."""

    lines: list[bytes] = []

    def handle(self):
        with contextlib.suppress(OSError):
            for line in self.rfile:
                self.lines.append(line)
                self.wfile.write(b"ERROR\r\n")


class Backups(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="ringcache-backup-")))
        self.file = self.folder / "cache.rcb"

    def server(self, *options, items=()):
        server = self.enterContext(testlib.ringcached(["-t", "2", *options]))
        if items:
            with server.connect() as c:
                fill(c, items)
        return server

    def closed_port(self):
        """A port that refuses connections, and that no other test can take meanwhile."""
        holder = self.enterContext(socket.socket())
        holder.bind(("127.0.0.1", 0))
        return holder.getsockname()[1]

    def old_server(self):
        old = self.enterContext(socketserver.ThreadingTCPServer(("127.0.0.1", 0), OldServer))
        threading.Thread(target=old.serve_forever, args=(0.01,)).start()
        self.addCleanup(old.shutdown)
        return old.server_address[1]

    def saved(self, server):
        return items_of(ringctl(server.port, "backup", "-")[0])

    def test_every_kind_of_item_survives(self):
        later = int(time.time()) + 86400
        text = [*numbered(3000, 100), Item(b"empty", b""), Item(b"100%25", b"percent", 2**32 - 1), Item(b"k" * 250, b"\r\nEND\r\n"),
                *(Item(b"large:%d" % n, os.urandom(n)) for n in (20000, 2**19, 2**19 + 1, 2**20, 3 * 2**20 + 5))]
        binary, tagged = Item(bytes(range(250)), b"binary", 5), Item(b"a b\n", b"tagged", 0, 0, True)
        source, target = self.server("-I", "4m", items=text), self.server("-I", "4m")
        binary_set(source.port, binary)
        with source.connect() as c:
            self.assertEqual(c.ask(b"ms %s 6 b\r\ntagged\r\n" % base64.b64encode(tagged.key)), b"HD\r\n")
            fill(c, [Item(b"invalidated", b"old"), Item(b"deleted", b"old"), Item(b"expired", b"old", 0, -1), Item(b"ttl", b"x", 0, later)])
            c.ask(b"md invalidated I\r\ndelete deleted\r\nmg reserved N60\r\nmn\r\n", b"MN\r\n")
        result = json.loads(ringctl(source.port, "--json", "backup", self.file)[0])
        self.assertEqual((result["items"], result["file_bytes"]), (len(text) + 3, self.file.stat().st_size))
        self.assertEqual(self.file.stat().st_mode & 0o777, 0o600)
        out, err = ringctl(target.port, "restore", self.file)
        self.assertIn(b"restored 3,011 of 3,011 items", out)
        self.assertRegex(err, r"restoring a backup from \d{4}-.* UTC \(.* old\)")
        for found in items_of(self.file.read_bytes()), self.saved(target):
            # Each conversion between the wall clock and a server's clock may round by a second.
            self.assertAlmostEqual(found.pop().expiry, later, delta=2)
            assert_same(found, sorted([*text, binary, tagged]))
        with target.connect() as c:
            self.assertEqual(c.get(b"100%25"), b"percent")

    def test_a_pipe_carries_only_the_backup(self):
        source, target = self.server("-v", "--http=127.0.0.1:0", items=numbered(10, 10)), self.server()
        self.assertEqual(source.stats()["last_backup_timestamp"], "0")
        backup, report = ringctl(source.port, "--json", "backup", "-")
        self.assertEqual(json.loads(report)["items"], 10)
        self.assertEqual(json.loads(ringctl(target.port, "--json", "restore", "-", input=backup)[0])["stored"], 10)
        assert_same(self.saved(target), numbered(10, 10))
        stats = source.stats()
        self.assertLessEqual(int(stats["time"]) - int(stats["uptime"]) - 1, int(stats["last_backup_timestamp"]))
        self.assertIn(b"\nringcache_last_backup_timestamp_seconds ", web.ask(web.http_port(source), "/metrics")[2])

    def test_the_name_of_another_format_gets_a_notice(self):
        source = self.server(items=numbered(3, 10))
        for name, notice in ("dump.rdb", "ringctl export dump.rdb"), ("DUMP.RDB", "ringctl export"), ("all.jsonl", "JSON Lines"), ("rdb.rcb", ""):
            said = run_ringctl("backup", self.folder / name, at=source.port).stderr
            self.assertIn(notice, said)
            self.assertEqual("ringctl export" in said, notice != "")
            self.assertFalse((self.folder / name).read_bytes().startswith(b"REDIS"))

    def test_live_items_win(self):
        live = [Item(b"both", b"live"), Item(b"large", b"live")]
        source = self.server("-I", "2m", items=[Item(b"both", b"old"), Item(b"large", b"v" * 1500000), Item(b"only", b"old")])
        target = self.server(items=live)
        ringctl(source.port, "backup", self.file)
        self.assertRegex(ringctl(target.port, "restore", self.file, status=1)[1], r"already has items.* old\)\. Use --replace .* --add-missing")
        self.assertIn(b"ringctl flush-all, or add only the missing keys with --add-missing",
                      ringctl(target.port, "restore", "--dry-run", "--force", self.file)[0])
        assert_same(self.saved(target), live)
        result = json.loads(ringctl(target.port, "--json", "restore", "--force", self.file, status=1)[0])
        self.assertEqual([result[name] for name in ("items", "stored", "existing", "too_large")], [3, 1, 1, 1])
        assert_same(self.saved(target), [*live, Item(b"only", b"old")])

    @full_test
    def test_a_flushed_target_is_empty(self):
        """The server counts flushed items until it has freed them."""
        target = self.server()
        with target.connect() as c:
            sets = b"".join(b"ms k%d 0 q\r\n\r\n" % n for n in range(100000))
            self.assertEqual(c.ask(sets + b"flush_all\r\n"), b"OK\r\n")
        ringctl(target.port, "restore", VERSION_1)
        assert_same(self.saved(target), VERSION_1_ITEMS)

    @full_test
    def test_the_wrong_kind_of_file_is_named(self):
        port = self.closed_port()
        for verb, data, advice in (("import", VERSION_1.read_bytes(), "with ringctl restore"),
                                   ("import", b"REDIS0011\xfa\n" * 20, "truncated or damaged"),
                                   ("import", b"VALKEY080\xfa\n" * 20, "truncated or damaged"),
                                   ("restore", b'{"key": "a", "value": "b"}\n', "ringctl import")):
            with self.subTest(data=data[:8]):
                self.assertRegex(ringctl(port, verb, "--dry-run", "-", input=data, status=1)[1], "^.*%s.*$" % advice)

    def test_a_target_without_statistics_does_not_pass_for_empty(self):
        port = self.old_server()
        self.assertIn("cannot check that the target is empty", ringctl(port, "restore", VERSION_1, status=3)[1])
        self.assertIn(b"could not be checked", ringctl(port, "restore", "--dry-run", VERSION_1)[0])

    def test_a_warming_target_is_refused(self):
        pool = self.server(items=[Item(b"plain", b"current")])
        target = self.server("--warm-from=127.0.0.1:%d" % pool.port)
        for force in [], ["--force"]:
            self.assertIn("runs with --warm-from", ringctl(target.port, "restore", *force, VERSION_1, status=1)[1])
        with pool.connect() as c:
            self.assertEqual(c.get(b"plain"), b"current")

    def test_messages_never_end_up_in_a_backup(self):
        source = self.server(items=numbered(10, 10))
        mixed = subprocess.run(command(source.port, "backup", "-"), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        self.assertEqual((mixed.returncode, mixed.stdout[:8]), (2, b"ringctl:"))
        self.assertIn(b"remove 2>&1", mixed.stdout)
        assert_same(items_of(ringctl(source.port, "backup", "-", preexec_fn=lambda: os.close(2))[0]), numbered(10, 10))

    @full_test
    def test_a_full_target_is_reported(self):
        ringctl(self.server(items=numbered(100, 100000)).port, "backup", self.file)
        result = json.loads(ringctl(self.server("-M", "-m", "4").port, "--json", "restore", self.file, status=1)[0])
        self.assertEqual(result["stored"] + result["no_memory"], 100)
        self.assertGreater(result["no_memory"], 0)
        self.assertEqual(result["evicted"], 0)
        self.assertRegex(ringctl(self.server("-t", "1", "-m", "4").port, "restore", self.file)[0], rb"100 of 100 items.*\n\d+ evicted by the target")

    def test_version_1_is_restored(self):
        self.assertIn(b"is intact: 5 items", ringctl(self.closed_port(), "restore", "--dry-run", VERSION_1)[0])
        target = self.server()
        result = json.loads(ringctl(target.port, "--json", "restore", VERSION_1)[0])
        self.assertEqual((result["stored"], result["expired"], result["created"]), (4, 1, 1700000000))
        assert_same(self.saved(target), VERSION_1_ITEMS)

    def test_a_bad_file_restores_nothing(self):
        items, target = numbered(3000, 200), self.server()
        good = ringctl(self.server(items=items).port, "backup", "-")[0]
        flipped = good[:-500] + bytes([good[-500] ^ 1]) + good[-499:]
        for content, message in [(b"", "is empty"), (good[:-112], "is truncated: it ends after %d bytes" % (len(good) - 112)),
                                 (flipped, "is corrupt: the block at byte"), (good + good, "has other data after the end"),
                                 (good[:8] + struct.pack("<HH", 999, 0xffff ^ 999) + good[12:], "has format version 999"),
                                 (b"\x28\xb5\x2f\xfd" + good, "is not a Ringcache backup")]:
            self.file.write_bytes(content)
            for dry_run in sized([[]], [[], ["--dry-run"]]):
                self.assertRegex(ringctl(target.port, "restore", *dry_run, self.file, status=1)[1], message + ".*Nothing was restored")
        self.assertIn("cannot open", ringctl(target.port, "restore", self.folder / "absent", status=1)[1])
        self.assertEqual(target.stats()["total_items"], "0")
        err = ringctl(target.port, "restore", "-", input=flipped, status=1)[1]
        found = self.saved(target)
        self.assertIn("%s intact items from before that point were restored" % format(len(found), ","), err)
        self.assertLess(set(found), set(items))

    def test_a_failed_backup_changes_no_file(self):
        source, before = self.server(items=numbered(1000, 1000)), VERSION_1.read_bytes()
        self.file.write_bytes(before)
        ringctl(self.closed_port(), "backup", self.file, status=3)
        self.assertIn("-X", ringctl(self.server("-X").port, "backup", self.file, status=1)[1])
        err = ringctl(source.port, "backup", self.file, status=1, preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (9999, 9999)))[1]
        self.assertIn("File too large; no file was changed", err)
        with socketserver.TCPServer(("127.0.0.1", 0), OldServer) as silent:
            with subprocess.Popen(command(silent.server_address[1], "backup", self.file)) as backup:
                with silent.socket.accept()[0]:
                    backup.terminate()
                    self.assertEqual(backup.wait(), -signal.SIGTERM)
        self.assertEqual((list(self.folder.iterdir()), self.file.read_bytes()), ([self.file], before))
        self.assertEqual(source.stats()["last_backup_timestamp"], "0")

    def test_only_a_backup_is_replaced_without_force(self):
        source, link = self.server(), self.folder / "link"
        link.symlink_to(self.file)
        self.assertIn("broken symbolic link", ringctl(source.port, "backup", link, status=2)[1])
        self.file.write_bytes(b"RINGLOG\n" + struct.pack("<HH", 999, 0xffff ^ 999) + bytes(100))
        self.assertIn("is not a backup that this ringctl can read", ringctl(source.port, "backup", link, status=2)[1])
        self.file.write_text("notes")
        self.assertIn("is not a backup", ringctl(source.port, "backup", link, status=2)[1])
        ringctl(source.port, "backup", "--dry-run", "--force", link, status=2)
        self.assertEqual(self.file.read_text(), "notes")
        ringctl(source.port, "backup", "--force", link)
        ringctl(source.port, "backup", link)
        self.assertEqual((link.is_symlink(), items_of(self.file.read_bytes())), (True, []))

    @full_test
    def test_a_terminal_shows_progress_and_gets_no_backup(self):
        source, (screen, terminal) = self.server(items=numbered(2000, 1000)), pty.openpty()
        self.addCleanup(os.close, screen)
        self.addCleanup(os.close, terminal)
        self.assertEqual(subprocess.run(command(source.port, "backup", "-"), stdout=terminal, stderr=subprocess.DEVNULL, check=False).returncode, 2)
        with subprocess.Popen(command(source.port, "backup", "-"), stdout=subprocess.PIPE, stderr=terminal) as backup:
            data, shown = backup.stdout.read(600000), b""
            while b" left" not in shown and select.select([screen], [], [], testlib.PATIENCE)[0]:
                shown += os.read(screen, 4096)
            data += backup.stdout.read()
        self.assertRegex(shown, rb"backup: [\d,]+ items, [\d.]+ [KM]iB, \d+%, [\d,]+ items/s, .* left")
        self.assertEqual(len(items_of(data)), 2000)

    def test_an_old_server_gets_no_value(self):
        port = self.old_server()
        for arguments in ("backup", self.file), ("restore", "--force", VERSION_1):
            self.assertIn("does not know the %s command: it is too old" % arguments[0], ringctl(port, *arguments, status=1)[1])
        questions = b"stats", b"backup", b"pools list", b"restoring add"
        self.assertEqual([line for line in OldServer.lines if not line.startswith(questions) and b" 0 -1 0" not in line and line != b"\r\n"], [])

    def test_tls_and_permissions(self):
        own, users = certificates.Certificates(str(self.folder / "tls")), self.folder / "users"
        grants = {"saver": "dump,read", "lister": "dump", "reader": "read", "loader": "write", "tenant": "read,write plain"}
        users.write_text("".join("%s %s %s\n" % (name, passwords.hashed("pw"), grant) for name, grant in grants.items()))
        server = self.enterContext(certificates.SecureServer(["127.0.0.1"], *own.options(), "--users=%s" % users, user="root"))

        def run(login, *arguments, status=0):
            (self.folder / "login").write_text(login)
            return ringctl(server.port, "--ca", own.file("ca.pem"), "--user", self.folder / "login", *arguments, status=status)

        self.assertIn("use --user=FILE", ringctl(server.port, "--ca", own.file("ca.pem"), "backup", "-", status=1)[1])
        self.assertIn("authentication failed", run("saver:wrong", "backup", "-", status=1)[1])
        for name in "lister", "reader", "tenant":
            out, err = run(name + ":pw", "backup", "-", status=1)
            self.assertEqual((out, "needs the dump and read permissions" in err), (b"", True))
        for name in "saver", "tenant":
            self.assertIn("needs the write permission", run(name + ":pw", "restore", "--force", VERSION_1, status=1)[1])
        run("loader:pw", "restore", "--force", VERSION_1)
        self.assertIn("already has items", run("loader:pw", "restore", VERSION_1, status=1)[1])
        assert_same(items_of(run("saver:pw", "backup", "-")[0]), VERSION_1_ITEMS)

    def test_a_user_with_prefixes_cannot_have_dump(self):
        self.file.write_text("tenant %s read,dump plain\n" % passwords.hashed("pw"))
        self.assertIn("prefix", ringctl(self.closed_port(), "users", "list", "--users", self.file, status=2)[1])

    def test_a_bad_restore_line_drops_its_value(self):
        with self.server().connect() as c:
            for line in b"k%2 0 0 2", b"k%zz 0 0 2", b"%20" * 251 + b" 0 0 2", b"k" * 251 + b" 0 0 2", b"k x 0 2", b"k 0 x 2", b"k 0 0 2 q":
                self.assertEqual(c.ask(b"restore %s\r\nmn\r\n" % line), b"CLIENT_ERROR bad command line format\r\n")
            self.assertEqual(c.ask(b"restore %6b%6C 0 0 1\r\nv\r\n"), b"HD\r\n")
            self.assertEqual(c.get(b"kl"), b"v")


if __name__ == "__main__":
    unittest.main()
