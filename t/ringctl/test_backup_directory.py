#!/usr/bin/python3
"""t/ringctl/test_backup_directory.py: dated backups and their pruning, sharp drops, and zstd."""

import contextlib
import json
import os
import resource
import shutil
import socket
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from backups import Item, assert_same, command, fill, items_of, numbered, ringctl  # noqa: E402
from forms import full_test, sized  # noqa: E402

ITEMS = numbered(100, 100)
DAY = 86400


def flip(path, at=-200):
    data = bytearray(path.read_bytes())
    data[at] ^= 1
    path.write_bytes(data)


def zstd(data, *options):
    return subprocess.run(["zstd", *options], input=data, stdout=subprocess.PIPE, check=True).stdout


class Backups(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(testlib.ringcached(["-t", "1"]))

    def setUp(self):
        self.top = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="ringcache-backup-")))
        self.directory = self.top / "backups"
        self.catalog = self.directory / ".ringctl-catalog"
        self.store(ITEMS)

    def store(self, items):
        with self.server.connect() as c:
            self.assertEqual(c.ask(b"flush_all\r\n"), b"OK\r\n")
            fill(c, items)

    def ringctl(self, *arguments, **options):
        return ringctl(self.server.port, *arguments, **options)

    def backup(self, *options):
        """Returns the new file. Sets self.result and self.warnings."""
        out, self.warnings = self.ringctl("--json", "backup", "%s/" % self.directory, *options)
        self.result = json.loads(out)
        return Path(self.result["file"])

    def assert_files(self, *paths):
        self.assertEqual(sorted(self.directory.glob("[!.]*")), sorted(paths))

    def backdate(self, *days):
        catalog = json.loads(self.catalog.read_text())
        for entry, age in zip(catalog["backups"].values(), days, strict=True):
            entry["created"] -= age * DAY
        self.catalog.write_text(json.dumps(catalog))

    @contextlib.contextmanager
    def stalled_backup(self):
        """A run that has opened its file. It continues when the connection that is yielded closes."""
        with socket.create_server(("127.0.0.1", 0)) as silent:
            servers = "127.0.0.1:%d,127.0.0.1:%d" % (silent.getsockname()[1], self.server.port)
            silent.settimeout(testlib.PATIENCE)
            run = subprocess.Popen(command(servers, "backup", self.directory, "--keep=1"), stderr=subprocess.PIPE, text=True)
            connection = silent.accept()[0]
        with run, connection:
            yield run, connection

    def test_the_newest_are_kept(self):
        files = [self.backup(), self.backup("--zstd"), self.backup()]
        self.assert_files(*files)
        files.append(self.backup("--keep=2"))
        self.assert_files(*files[2:])
        self.assertEqual(files, sorted(files))
        self.assertEqual((self.result["pruned"], self.result["kept"], self.warnings), ([str(f) for f in files[:2]], 2, ""))
        self.assertRegex(files[1].name, r"^ringcache-\d{4}-\d\d-\d\dT.*Z\.rcb\.zst$")
        assert_same(items_of(files[3].read_bytes()), ITEMS)
        self.assertIn("The newest is " + files[3].name, self.ringctl("restore", self.directory, status=1)[1])
        self.assertIn("The newest is " + files[3].name, self.ringctl("verify", self.directory, status=2)[1])

    def test_either_rule_keeps_a_backup(self):
        files = [self.backup() for _ in range(3)]
        self.backdate(40, 15, 13)
        files.append(self.backup("--keep=3", "--keep=1h30m", "--keep=90m"))
        self.assert_files(*files[1:])
        self.assert_files(*files[2:], self.backup("--keep", " 1, 2 Weeks"))

    def test_a_wrong_clock_costs_no_recent_backup(self):
        future, _, young, set_back = [self.backup() for _ in range(4)]
        self.backdate(-400, 40, 2, 400)
        new = self.backup("--keep=30d")
        self.assert_files(future, young, set_back, new)
        self.assertIn("check the clock", self.warnings)
        self.assert_files(new, self.backup("--keep=2"))

    def test_the_backup_before_a_drop_stays(self):
        self.backup()
        self.store(ITEMS[:51])
        good = self.backup("--keep=1")
        self.assert_files(good)
        self.store([])
        self.assert_files(good, self.backup("--keep=1"))
        self.assertRegex(self.warnings, "sharp drop from 51 items .* to 0 .*" + good.name)
        self.store(ITEMS)
        self.backdate(50, 40)
        self.assert_files(good, self.backup("--keep=30d", "--force"))
        self.assertRegex(self.ringctl("backup", self.directory, "--keep=1")[0].decode(), "kept %s, .* delete or move" % good)
        good.unlink()
        self.assert_files(self.backup("--keep=1"))
        self.assertEqual(self.result["kept_before_drop"], [])

    def test_a_drop_in_bytes_keeps_the_last_intact_backup(self):
        self.store([Item(b"queue", b"j" * 100000)])
        good, rotten = self.backup(), self.backup()
        before = rotten.stat()
        flip(rotten)
        os.utime(rotten, ns=(before.st_atime_ns, before.st_mtime_ns))
        self.store([Item(b"queue", b"j")])
        for _ in range(2):
            self.assert_files(good, rotten, self.backup("--keep=1"))
            self.assertEqual((self.result["kept_before_drop"], self.result["damaged"]), ([str(good)], [str(rotten)]))

    def test_a_file_is_not_lost_to_a_drop(self):
        for file in self.top / "a.rcb", self.top / "b.rcb.zst":
            self.store(ITEMS)
            for _ in range(2):
                self.assertEqual(self.ringctl("backup", file)[1], "")
            good = file.read_bytes()
            self.store([])
            warning = self.ringctl("backup", file)[1]
            self.ringctl("backup", file)
            kept, = self.top.glob(file.name + ".*")
            self.assertRegex(warning, "sharp drop from 100 items .*" + kept.name)
            self.assertEqual(kept.read_bytes(), good)
            self.assertNotEqual(file.read_bytes(), good)

    def test_a_queue_that_drains_daily_does_not_fill_the_disk(self):
        file, in_directory, beside_file = self.top / "a[1].rcb", [], []
        for count in 100, 10, 12, 9, 11:
            self.store(ITEMS[:count])
            in_directory.append(self.backup("--keep=1"))
            self.ringctl("backup", file)
            self.store([])
            newest = self.backup("--keep=1")
            result = json.loads(self.ringctl("--json", "backup", file)[0])
            beside_file += result["kept_before_drop"]
            if count == 10:
                renamed = shutil.copy(beside_file[-1], beside_file[-1] + ".mine")
        self.assertEqual((self.result["pruned"], result["pruned"]), ([str(in_directory.pop(1))], [beside_file.pop(1)]))
        self.assert_files(*in_directory, newest)
        self.assertCountEqual(map(str, self.top.glob("*.before-*")), [*beside_file, renamed])

    def test_damaged_files_do_not_count(self):
        good, damaged = self.backup(), self.backup()
        flip(damaged)
        for file in good, damaged:
            os.utime(file, (1, 1))
        self.assert_files(good, damaged, self.backup("--keep=2"))
        self.assertRegex(self.warnings, damaged.name + " .* is corrupt")

    def test_files_of_others_stay(self):
        returned, replaced, link = [self.backup() for _ in range(3)]
        names = "mine.rcb", "mine.rcb.partial-abcdef", returned.name + ".copy", "ringcache-2001-01-01T00-00-00.000Z.rcb"
        others = [shutil.copy2(returned, self.directory / name) for name in names]
        self.ringctl("backup", replaced)
        link.unlink()
        link.symlink_to(others[0])
        self.assert_files(*others, replaced, link, self.backup("--keep=1"))
        shutil.copy2(others[0], returned)
        self.assert_files(*others, replaced, link, returned, self.backup("--keep=1"))
        self.assertEqual(self.result["unlisted"], 3)

    def test_a_damaged_catalog_deletes_nothing(self):
        files = [self.backup()]
        for damage in lambda text: text[:-9], lambda text: text.replace("ringcache-", "./ringcache-"):
            self.catalog.write_text(damage(self.catalog.read_text()))
            files.append(self.backup("--keep=1"))
            self.assert_files(*files)
            self.assertIn("catalog is ignored", self.warnings)

    def test_a_full_disk_deletes_nothing(self):
        files = self.backup(), self.backup()
        # An empty backup fits, but the catalog does not.
        for items, name in (ITEMS, r"\.rcb"), ([], "catalog"):
            self.store(items)
            err = self.ringctl("backup", self.directory, "--keep=1", status=1, preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (400, 400)))[1]
            self.assertRegex(err, "cannot write .*%s.*File too large" % name)
            self.assert_files(*files)
        self.assert_files(files[1], self.backup("--keep=1"))

    def test_a_failed_verification_deletes_nothing(self):
        old = self.backup()
        with self.stalled_backup() as (run, connection):
            os.truncate(next(self.directory.glob("*.partial-*")), 100000)
            connection.close()
            self.assertIn("failed its verification", run.stderr.read())
        self.assertEqual(run.returncode, 1)
        self.assert_files(old)

    def test_a_run_waits_for_another_and_cleans_up_after_its_kill(self):
        with self.stalled_backup() as (first, _):
            second = subprocess.Popen(command(self.server.port, "--json", "backup", self.directory), stdout=subprocess.PIPE, stderr=subprocess.PIPE)
            self.assertIn(b"waiting for another backup", second.stderr.readline())
            partial, = self.directory.glob("*.partial-*")
            first.kill()
            out, err = second.communicate()
        self.assertIn("removed " + partial.name, err.decode())
        self.assert_files(Path(json.loads(out)["file"]))

    @full_test
    def test_the_wait_has_a_limit(self):
        with self.stalled_backup():
            self.assertIn("still running", self.ringctl("backup", self.directory, "--wait=1", status=1)[1])

    def test_simultaneous_runs(self):
        words = command(self.server.port, "--json", "backup", self.directory, "--keep=2")
        runs = [subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.PIPE) for _ in range(sized(4, 40))]
        files = sorted({Path(json.loads(run.communicate()[0])["file"]) for run in runs})
        self.assertEqual([run.returncode for run in runs], [0] * len(files))
        self.assert_files(*files[-2:])

    def test_bad_options_create_nothing(self):
        for keep in "0", "6m", "7.0", *sized([], ["", "-1", "0d", "7,", "seven", "1y", "9" * 30]):
            self.assertIn("invalid --keep", self.ringctl("backup", self.directory, "--keep=" + keep, status=2)[1])
        for path in "-", self.top / "cache.rcb":
            self.assertIn("requires a directory", self.ringctl("backup", path, "--keep=7", status=2)[1])
        self.assertIn("--zstd", self.ringctl("backup", self.directory, "--compress=yes", status=2)[1])
        self.assertEqual(list(self.top.iterdir()), [])
        self.ringctl("backup", "-", "--ke", os.devnull)  # still --key

    def test_zstd_is_the_standard_format(self):
        items, file = [*ITEMS, Item(b"large", os.urandom(600000))], self.top / "cache.rcb.zst"
        self.store(items)
        self.assertEqual(json.loads(self.ringctl("--json", "backup", file)[0])["file_bytes"], file.stat().st_size)
        plain = zstd(self.ringctl("backup", "-", "--zstd")[0], "-d")
        assert_same(items_of(plain), items)
        frames = b"\x50\x2a\x4d\x18\1\0\0\0x" + zstd(plain[:50]) + zstd(plain[50:])
        for path, data in (file, b""), ("-", frames):
            self.store([])
            self.ringctl("restore", "--force", path, input=data)
            assert_same(items_of(self.ringctl("backup", "-")[0]), items)
        self.ringctl("verify", file)

    def test_damaged_zstd_restores_nothing(self):
        file = self.backup("--zstd")
        good = file.read_bytes()
        self.store([])
        for data, fault in ((good[:-1], "is truncated"), (good[:-1] + bytes([good[-1] ^ 1]), "is corrupt"),
                            (good + b"other data", "is corrupt"), (good + good, "has other data")):
            file.write_bytes(data)
            self.assertRegex(self.ringctl("restore", "--force", file, status=1)[1], "%s .*%s" % (file.name, fault))
        self.assertEqual(items_of(self.ringctl("backup", "-")[0]), [])


if __name__ == "__main__":
    unittest.main()
