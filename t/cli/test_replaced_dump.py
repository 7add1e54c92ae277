"""t/cli/test_replaced_dump.py: as Redis, which start loads dump.rdb, and which keeps the journal.

Each story is a row of the table in server/main/redis_data/README.md. The key "k" shows the source: a dump has its own name
there, and the journal has "journal"."""

import contextlib
import os
import random
import resource
import shutil
import subprocess
import sys
import tempfile
import time
import unittest
import unittest.mock
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import expected_skips  # noqa: E402
import testlib  # noqa: E402
from forms import full_test, sized  # noqa: E402
from resp import Error, Resp  # noqa: E402

LIBRARY = "#!lua name=lib\nredis.register_function('seven', function() return 7 end)"
FENCE = "journal-0999999999.log"
DOUBT = "keeping the journal, and not loading"


def rdb(value, *more):
    pairs = (b"k", value.encode()), *more
    return b"REDIS0009" + b"".join(b"\0" + b"".join(b"\x80" + len(text).to_bytes(4, "big") + text for text in pair) for pair in pairs) + b"\xff" + bytes(8)


class Volume(unittest.TestCase):
    def setUp(self):
        self.top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.program = self.top / "redis-server"
        self.program.symlink_to(testlib.ringcached_path())
        self.port, = testlib.free_ports(1)
        self.server, self.conf = None, []
        self.addCleanup(lambda: self.server and self.kill())
        self.use("volume").mkdir()

    def use(self, name):
        self.volume = self.top / name
        self.dump, self.own = self.volume / "dump.rdb", self.volume / "ringcache"
        return self.volume

    def launch(self, how, options, **more):
        """OPTIONS are Redis' words, and dictionaries with the options of Ringcache."""
        own = {f"RINGCACHE_OPT_{name.upper()}": str(value) for option in options if isinstance(option, dict) for name, value in option.items()}
        words = [*self.conf, "--bind", "127.0.0.1", "--port", self.port, "--dir", self.volume, "--maxmemory", "16mb", *options]
        with unittest.mock.patch.dict(os.environ, own):
            return how(*(str(word) for word in words if not isinstance(word, dict)), program=str(self.program), **more)

    def start(self, *options, until="started release", **more):
        self.server = self.launch(testlib.Server, options, listen=False, user=None, verbose=0, **more).wait_output(until)

    def call(self, *words):
        with Resp(self.port) as client:
            return client.call(*words)

    def write(self, value="journal"):
        self.assertEqual(self.call("SET", "k", value), "OK")
        with Resp(self.port) as client:
            self.assertEqual(client.pipeline([("INCR", "writes"), ("WAITAOF", 1, 0, 0)])[1], [1, 0])

    def stop(self):
        self.assertEqual(self.server.stop(), 0)
        self.server = None

    def kill(self):
        self.server.kill()
        self.server = None

    def next_tick(self):
        """A file from the same tick of the file system's clock as a crash is in doubt."""
        def now():
            (self.top / "clock").touch()
            return (self.top / "clock").stat().st_mtime_ns
        time.sleep(0.011)
        testlib.wait_for(lambda began=now(): now() > began, "the clock")

    def run_once(self, end, *options):
        self.start(*options)
        self.write()
        end()
        self.next_tick()

    def expect(self, value, message, *options, asides=None):
        """Starts the server. MESSAGE is in its log; None means that no warning names the dump."""
        self.start(*options)
        said = self.server.output()
        self.assertEqual(self.call("GET", "k"), value and value.encode(), said)
        if message is None:
            self.assertNotRegex(said, "loading.*rdb")
        else:
            self.assertRegex(said, message)
        if asides is not None:
            self.assertEqual(len(self.asides()), asides)

    def refused(self, pattern, *options, **more):
        status, said = self.launch(testlib.run, options, **more)
        self.assertEqual(status, 78, said)
        self.assertRegex(said, f"(?s){pattern}")

    def asides(self):
        return sorted(self.own.glob("set-aside-restore-*"))

    def files(self):
        return {path.relative_to(self.own): path.read_bytes() for path in self.own.rglob("*") if path.is_file()}


class Replaced(Volume):
    def test_bytes_after_the_end_are_ignored(self):
        self.dump.write_bytes(rdb("new") + rdb("the tail of a larger file"))
        self.expect("new", "dump.rdb: ignoring the bytes after the RDB data")

    def test_each_way_to_replace_the_file(self):
        for name in "old", "copied", "preserved", "renamed":
            (self.top / name).write_bytes(rdb(name))
        shutil.copy(self.top / "old", self.dump)
        self.expect("old", "loaded Redis' data")
        for count, (name, put, end) in enumerate((("copied", shutil.copy, self.stop), ("preserved", shutil.copy2, self.kill),
                                                  ("renamed", os.rename, self.kill), ("old", shutil.copy2, self.stop))):
            self.write()
            end()
            if end == self.kill:
                self.next_tick()
            put(self.top / name, self.dump)
            self.expect(name, "(?s)was replaced while.*set aside in", asides=count + 1)
            self.assertEqual(self.call("DBSIZE"), 1)
        self.write("later")
        self.kill()
        self.expect("later", None, asides=4)
        self.kill()
        shutil.copytree(self.asides()[0], self.use("aside") / "ringcache")
        self.expect("journal", None)

    def test_functions_go_with_the_journal_and_settings_stay(self):
        self.conf = [self.top / "redis.conf"]
        self.conf[0].touch()
        self.start()
        self.assertEqual([self.call("FUNCTION", "LOAD", LIBRARY), self.call("CONFIG", "SET", "timeout", 777), self.call("CONFIG", "REWRITE")],
                         [b"lib", "OK", "OK"])
        self.stop()
        self.dump.write_bytes(rdb("old"))
        self.expect("old", "was replaced while")
        self.assertIsInstance(self.call("FCALL", "seven", 0), Error)
        self.assertEqual(self.call("CONFIG", "GET", "timeout"), [b"timeout", b"777"])
        self.assertIn(b"seven", (self.asides()[0] / "functions").read_bytes())

    def test_a_file_that_cannot_be_loaded_costs_nothing(self):
        self.run_once(self.stop)
        before = self.files()
        for content in rdb("cut")[:-12], rdb("large", *((b"%d" % n, bytes(1 << 16)) for n in range(400))):
            self.dump.write_bytes(content)
            self.refused("refusing to start.*move the file away", {"journal_retain": "1h"})
            self.assertEqual(self.files(), before)
        self.refused("journal cannot be written.*move the file away", "--maxmemory", "64mb",
                     preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (1 << 20, 1 << 20)))
        self.assertEqual(self.files(), before)
        self.dump.unlink()
        self.expect("journal", None, asides=0)

    def hang_in_the_load(self):
        """The copy of the server runs a ringctl that hangs after the import."""
        (programs := self.top / "bin").mkdir(exist_ok=True)
        (programs / "ringctl").write_text(f'#!/bin/sh\n"{testlib.ringctl_path()}" "$@"\nread -r line\n')
        (programs / "ringctl").chmod(0o755)
        if not (programs / "redis-server").exists():
            shutil.copy(testlib.ringcached_path(), programs / "redis-server")
        usual, self.program = self.program, programs / "redis-server"
        self.start(until="imported 1 item")
        self.program = usual

    def test_an_interrupted_load(self):
        self.run_once(self.kill)
        before = self.files()
        self.dump.write_bytes(rdb("old"))
        self.hang_in_the_load()
        self.stop()
        self.assertEqual((self.files(), self.dump.read_bytes()), (before, rdb("old")))
        self.hang_in_the_load()
        self.kill()
        self.expect("old", "(?s)putting the journal back.*was replaced while", asides=1)
        self.write()
        self.stop()
        self.dump.write_bytes(rdb("other"))
        self.hang_in_the_load()
        self.kill()
        self.expect("journal", "because of --ignore-redis-data", {"ignore_redis_data": "yes"}, asides=1)

    def test_a_journal_that_the_operator_moves_back_after_a_crash(self):
        self.run_once(self.stop)
        self.dump.write_bytes(rdb("old"))
        self.hang_in_the_load()
        self.kill()
        self.next_tick()
        for path in self.asides()[0].iterdir():
            path.rename(self.own / path.name)
        self.refused(f"were put there since.*delete {FENCE}")
        (self.own / FENCE).unlink()
        self.expect("journal", "the journal was restored too")

    def test_a_file_that_changed_while_the_server_ran(self):
        self.start()
        for end in self.kill, self.stop:
            self.write()
            self.dump.write_bytes(rdb(end.__name__))
            testlib.wait_for(lambda: (self.own / "dump-record").stat().st_mtime_ns >= self.dump.stat().st_ctime_ns, "the record")
            end()
            self.next_tick()
            for path in *self.own.iterdir(), self.dump:
                os.chown(path, os.getuid(), os.getgid())
                time.sleep(0.005)
            self.expect("journal", DOUBT if end == self.kill else None, asides=0)
        self.assertEqual(self.call("CONFIG", "SET", "save", ""), "OK")
        self.dump.write_bytes(rdb("unsaved"))
        self.stop()
        self.expect("journal", f"{DOUBT}.*changed while the server ran")
        self.kill()
        self.expect("journal", None)

    def test_a_link_and_an_unreadable_file(self):
        (self.top / "old").write_bytes(rdb("old"))
        self.next_tick()
        self.run_once(self.stop)
        self.dump.unlink()
        self.dump.symlink_to(self.top)
        self.refused("was replaced, but cannot be read")
        self.dump.unlink()
        self.dump.symlink_to(self.top / "old")
        self.expect("old", "was replaced while", asides=1)

    def test_a_file_without_a_record_needs_the_operator(self):
        self.run_once(self.stop)
        (self.own / "dump-record").unlink()
        self.dump.write_bytes(rdb("old"))
        self.expect("journal", f"{DOUBT}.*touch {self.own}/use-rdb")
        self.kill()
        self.next_tick()
        self.dump.write_bytes(rdb("old"))
        self.expect("journal", f"{DOUBT}.*same content")
        self.kill()
        (self.own / "use-rdb").touch()
        self.expect("old", "because of the file use-rdb", asides=1)
        self.assertFalse((self.own / "use-rdb").exists())

    def test_the_choice_counts_until_a_start_succeeds(self):
        self.own.mkdir()
        self.dump.write_bytes(rdb("large", *((b"%d" % n, bytes(1 << 16)) for n in range(100))))
        for _ in range(2):
            (self.own / "use-rdb").touch()
            self.refused("skipped", "--maxmemory", "4mb")
            self.expect("large", "loaded Redis' data")
            self.write()
            self.kill()
            self.assertFalse((self.own / "use-rdb").exists())

    def test_a_journal_that_is_renamed_into_place(self):
        self.run_once(self.stop)
        shutil.copytree(self.own, self.top / "backup")
        self.start()
        self.write("later")
        self.stop()
        shutil.rmtree(self.own)
        self.next_tick()
        (self.top / "backup").rename(self.own)
        self.expect("journal", DOUBT)

    def test_a_change_of_mode_after_a_restore(self):
        (self.top / "old").write_bytes(rdb("old"))
        self.run_once(self.stop)
        (self.top / "old").rename(self.dump)
        self.next_tick()
        subprocess.run(["chmod", "-R", "g+r", self.own], check=True)
        self.expect("old", "was replaced while")

    def test_a_damaged_journal_beside_a_whole_dump(self):
        self.run_once(self.stop)
        for path in self.own.glob("journal-*"):
            os.truncate(path, 100)
        self.refused("refusing to start from the journal.*touch .*use-rdb")
        (self.own / "use-rdb").touch()
        self.expect("journal", "because of the file use-rdb", asides=1)

    def test_with_dumps_turned_off(self):
        self.run_once(self.stop, {"rdb_file": "no"})
        self.dump.write_bytes(rdb("old"))
        self.expect("old", "was replaced while", {"rdb_file": "no"})

    def test_other_settings(self):
        self.run_once(self.stop)
        (self.volume / "early.rdb").write_bytes(rdb("early"))
        self.dump.write_bytes(rdb("old"))
        self.expect("journal", 'not loading .*dump.rdb, because Redis would not with "appendonly yes"', "--appendonly", "yes")
        self.kill()
        self.expect("journal", DOUBT, "--dbfilename", "early.rdb")
        self.stop()
        (self.volume / "late.rdb").write_bytes(rdb("late"))
        self.expect("late", "was replaced while", "--dbfilename", "late.rdb")
        self.write()
        self.kill()
        (self.volume / "late.rdb").unlink()
        self.expect("journal", "late.rdb is gone", "--dbfilename", "late.rdb")

    def test_a_restore_with_appendonly_yes(self):
        aof = "--save", "", "--appendonly", "yes"
        (self.volume / "appendonly.aof").touch()
        self.run_once(self.stop, *aof)
        self.start(*aof[:2])
        self.assertEqual([self.call("DBSIZE"), self.call("SAVE")], [0, "OK"])
        self.stop()
        self.expect("journal", "because Redis would not", *aof, asides=0)
        self.stop()
        self.dump.write_bytes(rdb("old"))
        self.expect("old", "each start loads", *aof[:3], "no")
        self.assertEqual(self.call("SAVE"), "OK")
        self.stop()
        self.expect("old", "the last run had no journal", *aof, asides=1)
        self.stop()
        self.dump.write_bytes(rdb("older"))
        (self.own / "use-rdb").touch()
        self.expect("older", "because of the file use-rdb", *aof, asides=2)
        self.write()
        self.kill()
        self.expect("journal", "loaded", *aof, asides=2)

    @full_test
    def test_flash_keeps_the_journal(self):
        options = {"durable": "no", "flash": f"{self.top}/flash:256m"}, "--maxmemory", "64mb", "--maxmemory-policy", "allkeys-lru"
        self.run_once(self.stop, *options)
        self.dump.write_bytes(rdb("old"))
        self.expect("journal", f"{DOUBT}.*flash", *options)

    def test_a_copy_of_the_volume(self):
        self.dump.write_bytes(rdb("original"))
        self.start()
        self.write()
        shutil.copytree(self.own, self.top / "torn/ringcache")
        self.stop()
        subprocess.run(["cp", "-a", self.volume, self.top / "whole"], check=True)
        self.next_tick()
        (self.top / "torn/dump.rdb").write_bytes(rdb("of a later save"))
        self.use("torn")
        self.expect("journal", f"{DOUBT}.*is a copy")
        self.kill()
        shutil.copytree(self.top / "whole", self.top / "changed")
        self.use("whole")
        self.expect("journal", None)
        self.kill()
        self.use("changed")
        self.dump.write_bytes(rdb("old"))
        self.expect("old", "was replaced while")

    def tar(self, *words):
        subprocess.run(["tar", "-C", self.volume, "-f", self.top / "archive", *words], check=False, stderr=subprocess.DEVNULL)

    def test_a_restored_journal_wins_over_the_dump(self):
        self.start()
        self.write("saved")
        self.assertEqual(self.call("SAVE"), "OK")
        self.write()
        self.tar("-c", "ringcache", "dump.rdb")
        for emptied, names in ([], []), ([self.volume], []), ([self.own], ["ringcache"]), ([], ["ringcache"]):
            self.write("later")
            self.stop()
            for directory in emptied:
                shutil.rmtree(directory)
                directory.mkdir()
            self.next_tick()
            self.tar("-x", *names)
            self.expect("journal", DOUBT if names else None)

    def test_without_a_journal(self):
        off = "--save", ""
        self.dump.write_bytes(rdb("original"))
        for value, message in ("original", "next start is empty"), (None, "deleted keys would return"):
            self.expect(value, message, *off)
            self.stop()
        self.next_tick()
        self.dump.write_bytes(rdb("original"))
        self.expect("original", "each start loads", *off)
        self.assertEqual([self.call("SET", "k", "saved"), self.call("SAVE")], ["OK", "OK"])
        for end in self.kill, self.stop:
            self.assertEqual(self.call("DEL", "k"), 1)
            end()
            self.expect("saved", "keys that were deleted since then return", *off)
        self.stop()
        self.expect("saved", "loaded Redis' data")
        self.write()
        self.stop()
        self.expect("journal", "(?s)each start loads.*the journal in .* may be newer", *off)
        self.assertEqual([self.call("SET", "k", "newest"), self.call("SAVE")], ["OK", "OK"])
        self.stop()
        self.expect("newest", "the last run had no journal", asides=1)

    def test_random_events(self):
        """Only a file with other content that comes during a stop counts."""
        chance = random.Random(int(os.environ.get("SEED", 1)))
        backups, loads, story = {rdb("original"): "original"}, 0, []
        self.dump.write_bytes(rdb("original"))
        self.start()
        for step in range(sized(8, 150)):
            events = {name for name in ("save", "tamper", "kill", "copy", "delete", "replace", "fail") if chance.randrange(3) == 0}
            story.append(events)
            if "save" in events:
                self.write(f"saved{step}")
                self.assertEqual(self.call("SAVE"), "OK")
                backups[self.dump.read_bytes()] = f"saved{step}"
            if "tamper" in events:
                self.dump.write_bytes(rdb(f"tampered{step}"))
                self.next_tick()
            self.write(value := f"written{step}")
            (self.kill if "kill" in events else self.stop)()
            self.next_tick()
            if "copy" in events:
                source = self.volume
                shutil.copytree(source, self.use(f"volume{step}"), copy_function=chance.choice([shutil.copy, shutil.copy2]))
                shutil.rmtree(source)
            present = self.dump.read_bytes() if self.dump.exists() else None
            is_torn = {"kill", "copy"} <= events
            if "fail" in events and not is_torn:
                self.dump.write_bytes(b"REDIS0009")
                self.refused("move the file away")
                events.add("delete")
            if "delete" in events:
                self.dump.unlink(missing_ok=True)
            if "replace" in events and (others := [content for content in backups if content != present]) and not {"kill", "tamper"} <= events:
                self.dump.write_bytes(content := chance.choice(others))
                value, loads = (value, loads) if is_torn else (backups[content], loads + 1)
            with self.subTest(story=story[-3:]):
                self.expect(value, "loaded", asides=loads)

    @full_test
    def test_a_crash_at_each_change_of_a_file(self):
        """The server loads a replaced file, saves, and stops, until gdb kills it at its Nth rename, deletion or sync."""
        if testlib.is_sanitized() or expected_skips.lacks_ptrace():
            return
        self.start()
        self.write()
        self.assertEqual(self.call("FUNCTION", "LOAD", LIBRARY), b"lib")
        self.stop()
        template = self.volume
        for count in range(0, 1000, 2):
            shutil.copytree(template, self.use(f"volume{count}"))
            self.dump.write_bytes(rdb("old"))
            said, values = self.crash(count)
            was_loading = (self.own / FENCE).exists()
            if was_loading and count % 4 == 0:
                self.dump.unlink()
                self.expect("journal", "putting the journal back", asides=0)
                self.assertEqual(self.call("FCALL", "seven", 0), 7)
            else:
                self.start()
                self.assertIn(self.call("GET", "k"), values, self.server.output())
                self.assertEqual(len(self.asides()), 1, self.server.output())
            self.kill()
            shutil.rmtree(self.volume)
            if "exited normally" in said:
                return self.assertGreater(count, 40)
        self.fail("the server never got to its end")

    def crash(self, count):
        """Returns the output, and the values that the key may have."""
        commands = "handle SIGINT SIGPIPE nostop noprint pass", "catch syscall renameat unlinkat fsync", f"ignore 1 {count}", "run", "kill"
        values, log = [b"old"], self.top / "log"

        def debug(*words, program):
            return subprocess.Popen(["gdb", "-nx", "-batch", "--readnever", *(word for command in commands for word in ("-ex", command)),
                                     "-ex", "quit", "--args", program, *words], stdin=subprocess.DEVNULL, stdout=output, stderr=output)

        with open(log, "w") as output, self.launch(debug, []) as gdb:
            testlib.wait_for(lambda: gdb.poll() is not None or "started release" in log.read_text(), "the start")
            with contextlib.suppress(OSError, EOFError):
                for value in "saved", "later":
                    values.append(value.encode())
                    self.write(value)
                    del values[:-1]
                    self.call("SAVE" if value == "saved" else "SHUTDOWN")
        return log.read_text(), values


if __name__ == "__main__":
    unittest.main()
