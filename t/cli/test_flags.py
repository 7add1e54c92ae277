"""t/cli/test_flags.py: command lines that are refused, or that only print: status and text beside memcached's."""

import fnmatch
import os
import re
import sys
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
from testlib import IS_ROOT, Server, memcached_path, ringcached_path, run  # noqa: E402

MEMCACHED = memcached_path()
USER = ["-u", "nobody"] if IS_ROOT else []

# Refused by both with the same status and the same words.
SAME = [
    ["-Q"],
    ["-p"],
    ["-t"],
    ["--nosuch"],
    ["-o", "foo"],
    ["-o", "foo=3"],
    ["-o", "maxconns_fast,foo"],
    ["-t", "0"],
    ["-t", "-1"],
    ["-t", "x"],
    ["-c", "0"],
    ["-c", "-5"],
    ["-R", "0"],
    ["-n", "0"],
    ["-N", "0"],
    ["-f", "1"],
    ["-f", "0.5"],
    ["-f", "x"],
    ["-D", ""],
    ["-I", "1"],
    ["-I", "1023"],
    ["-I", "40m"],
    ["-m", "4096", "-I", "1025m"],
    ["-m", "1"],
    ["-p", "70000"],
    ["-p", "65536"],
    ["-o", "slab_automove=3"],
    ["-o", "slab_automove_window=2"],
    ["-o", "slab_automove_ratio=0"],
    ["-o", "tail_repair_time=9"],
    ["-o", "hot_lru_pct=0"],
    ["-o", "hot_lru_pct=80"],
    ["-o", "warm_lru_pct=80"],
    ["-o", "hot_lru_pct=50,warm_lru_pct=50"],
    ["-o", "hot_max_factor=0"],
    ["-o", "warm_max_factor=0"],
    ["-o", "lru_crawler_sleep=1000001"],
    ["-o", "lru_crawler_tocrawl=x"],
    ["-o", "temporary_ttl=5,no_lru_maintainer"],
    ["-o", "ssl_verify_mode=4"],
    ["-o", "hot_lru_pct"],
    ["-o", "slab_automove_ratio"],
]

# Refused by both with the same status; the words are others.
SAME_STATUS = [
    ["-o", "hashpower=1"],
    ["-o", "hashpower=33"],
    ["-o", "hashpower"],
    ["-o", "idle_timeout"],
    ["-o", "hash_algorithm=x"],
    ["-o", "read_buf_mem_limit=x"],
    ["-l", "999.1.1.1"],
    ["-l", "[::1:22"],
    ["-l", "127.0.0.1:abc"],
    ["-s", "/nonexistent/socket"],
]

# Taken by memcached, which reads a number as far as it is one, and refused here.
STRICTER = [
    (["-t", "4x"], 1),
    (["-p", "x"], 64),
    (["-m", "64x"], 1),
    (["-b", "x"], 1),
    (["-a", "999"], 1),
    (["-o", "maxconns_fast=0"], 1),
    (["-o", "idle_timeout=x"], 1),
    (["-Z"], 64),
    (["-S", "-Y", "/dev/null"], 64),
    (["-Y", "/nonexistent/users"], 1),
    (["-e", "/nonexistent/file"], 1),
]

# Taken by both with the same result, which `stats settings` shows.
ALIKE = [
    ["-m 100", "-t 4", "-c 100"],
    ["-m 64MB", "-t", "3 "],
    ["-m", "1024,", "-R", " 7"],
    ["-I 2m", "-o", "idle_timeout= 30,tail_repair_time=20 "],
    ["-o", "modern,slab_reassign=1,"],
]

# Taken here by what it says; memcached reads less of it, or refuses it.
MEANT = [
    (["-m", "'64'"], "maxbytes", 64 << 20),
    (["-m", "1g"], "maxbytes", 1 << 30),
    (["-I", "2MB"], "item_size_max", 2 << 20),
    (["--memory-limit 100"], "maxbytes", 100 << 20),
    (["--threads= 3\n"], "num_threads", 3),
    (["-o", "'idle_timeout = 5 min'"], "idle_timeout", 300),
]


class Flags(unittest.TestCase):
    @unittest.skipUnless(MEMCACHED, "no memcached to compare with")
    def test_same_refusals(self):
        for args in SAME:
            with self.subTest(args=args):
                status, text = run(*USER, *args)
                other_status, other_text = run(*USER, *args, program=MEMCACHED)
                self.assertEqual(text.replace(ringcached_path(), "X"), other_text.replace(MEMCACHED, "X"))
                self.assertEqual(status, other_status)

    @unittest.skipUnless(MEMCACHED, "no memcached to compare with")
    def test_more_protocols_follow_those_of_memcached(self):
        for name in ("x", "", "redis"):
            status, text = run(*USER, "-B", name, program=MEMCACHED)
            self.assertEqual(run(*USER, "-B", name), (status, text + " -- or resp (only Redis clients), or memcached (no Redis clients)\n"))

    @unittest.skipUnless(MEMCACHED, "no memcached to compare with")
    def test_same_status(self):
        for args in SAME_STATUS:
            with self.subTest(args=args):
                status, text = run(*USER, *args)
                other_status, _ = run(*USER, *args, program=MEMCACHED)
                self.assertEqual(status, other_status)
                self.assertTrue(text.strip())

    def test_stricter(self):
        for args, expected in STRICTER:
            with self.subTest(args=args):
                status, text = run(*USER, "-p", "-1", *args)
                self.assertEqual(status, expected)
                self.assertTrue(text.strip())

    @unittest.skipUnless(MEMCACHED, "no memcached to compare with")
    def test_same_settings(self):
        for args in ALIKE:
            with self.subTest(args=args), Server(*args) as ours, Server(*args, program=MEMCACHED) as theirs:
                settings, expected = ours.stats("settings"), theirs.stats("settings")
                for name in ("maxbytes", "num_threads", "maxconns", "reqs_per_event", "item_size_max", "idle_timeout",
                             "tail_repair_time", "slab_reassign"):
                    self.assertEqual(settings[name], expected[name], name)

    def test_values_mean_what_they_say(self):
        for args, name, value in MEANT:
            with self.subTest(args=args), Server(*args) as server:
                self.assertEqual(server.stats("settings")[name], str(value))

    @unittest.skipUnless(IS_ROOT, "not root")
    def test_root_needs_a_user(self):
        self.assertEqual(
            run("-p", "0"), (64, "ringcached: error: can't run as root without the -u switch\n")
        )
        self.assertEqual(
            run("-p", "0", "-u", "nosuchuser"),
            (67, "ringcached: error: can't find the user nosuchuser to switch to\n"),
        )

    def test_what_only_prints(self):
        status, text = run("-V")
        self.assertEqual(status, 0)
        self.assertRegex(text, r"^ringcached \d+\.\d+\.\d+\n$")
        self.assertEqual(run("--version"), (0, text))
        for args in (["-h"], ["--help"]):
            status, text = run(*args)
            self.assertEqual(status, 0)
            self.assertIn("-p, --port=<port>", text)
        status, text = run("-i")
        self.assertEqual(status, 0)
        self.assertIn("Redistribution", text)

    def test_help_begins_with_a_screen_and_has_each_option_once(self):
        screen, groups = run("--help")[1].split("All options follow, grouped by task.\n")
        self.assertRegex(screen, r"^ringcached \S+\nusage: ringcached ")
        self.assertLessEqual(screen.count("\n"), 23)
        self.assertEqual(screen.count("\n  ringcached "), 3)
        self.assertNotIn("UDP", screen)
        names = re.findall(r"(?m)^(?:-\w, --|--|-o )([\w-]+)", groups)
        self.assertEqual(len(names), len(set(names)))
        self.assertRegex(groups, r"\nEncrypt connections:\n-Z, --enable-ssl (.+\n)+-o ssl_key=")
        with open(os.path.join(os.path.dirname(__file__), "../../server/main/tbl/help_groups.h"), encoding="utf-8") as table:
            for row in table.read().split("\nGROUP(")[1:]:
                for pattern in " ".join(re.findall(r'"(.*?)"', row)[1:]).split():
                    self.assertTrue(fnmatch.filter(names, pattern), pattern)

    def test_default_sizes_are_in_the_unit_of_their_option(self):
        entries = [" ".join(entry.split()) for entry in re.split(r"\n(?=\S)", run("--help")[1])]
        defaults = dict(match.groups() for entry in entries if (match := re.search(r"(--[a-z-]+)=<megabytes> .*\(default: (\d+)\)", entry)))
        self.assertEqual((defaults["--memory-limit"], defaults["--subscriber-buffer"]), ("64", "32"))
        self.assertLessEqual(max(map(int, defaults.values())), 65536, defaults)

    @unittest.skipUnless(MEMCACHED, "no memcached to compare with")
    def test_every_option_of_memcached_is_known(self):
        """All long options and suboptions that its help names are in ours."""
        _, theirs = run("-h", program=MEMCACHED)
        _, ours = run("-h")
        names = re.findall(r"--([a-z][a-z_-]+)", theirs.split("-o, --extended")[0])
        names += [n for n in re.findall(r"^   - (?:no_)?([a-z_]+):", theirs, re.M)]
        self.assertGreater(len(names), 80)
        for name in names:
            with self.subTest(name=name):
                if not name.startswith(("ext_", "proxy_")):  # doc/migration.md: there is no proxy
                    self.assertTrue(re.search(rf"(?<![a-z_]){name}(?![a-z])", ours))

    @unittest.skipUnless(MEMCACHED, "no memcached to compare with")
    def test_external_storage_is_taken(self):
        """The help names only the options that set up flash; command lines with the others start."""
        _, theirs = run("-h", program=MEMCACHED)
        _, ours = run("-h")
        self.assertEqual(set(re.findall(r"\bext_[a-z_]+", ours)), {"ext_path", "ext_item_size"})
        for name in set(re.findall(r"^   - (?:no_)?(ext_[a-z_]+):", theirs, re.M)):
            with self.subTest(name=name):
                self.assertNotIn("Illegal suboption", run("-o", f"{name}=1", "-V")[1])


if __name__ == "__main__":
    unittest.main()
