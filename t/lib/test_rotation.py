"""t/lib/test_rotation.py: `script/test long rotate` runs the parts that have waited longest, and records each run.

script/test runs in a tree whose builds are empty, and whose make only reports a result."""

import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPTS = Path(__file__).resolve().parent.parent.parent / "script"
FILES = {
    "script/bootstrap": "#!/bin/sh\n",
    "script/lib.sh": "build_tree() { :; }\n",
    "t/unstable.txt": "",
    "t/long/larger_runs.txt": "# [comment]\n[more]\nt/x.py\n",
    "t/long/tests.inc": "".join(f"\tt/long/{name}.py\n" for name in ("a", "b", "c", "broken")),
    "build/plain/Makefile": "check-long:\n\t@test $$TEST_FORM = full && echo $(if $(findstring broken,$(LONG_ONLY)),0 1,1 0) 0 0 >test-totals\n"
                            "check-larger:\n\t@echo part=$(PART) && echo 1 0 0 0 >test-totals\n"
                            "check-plain-full:\n\t@echo shard=$$TEST_SHARD && echo 1 0 0 0 >test-totals\n",
}
HOURS = 9000


class Rotation(unittest.TestCase):
    def setUp(self):
        self.tree = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(SCRIPTS, self.tree / "script")
        subprocess.run(["chmod", "-R", "u+w", self.tree], check=True)
        for name, text in FILES.items():
            (self.tree / name).parent.mkdir(parents=True, exist_ok=True)
            (self.tree / name).write_text(text)
        self.file = self.tree / "t/long/last_runs.txt"

    def long(self, *arguments):
        return subprocess.run([self.tree / "script/test", "long", *arguments], env={"PATH": os.environ["PATH"]},
                              capture_output=True, text=True, timeout=60, check=False)

    def given(self, **runs):
        """Each of RUNS is a year and a duration, or None for a part that has never run. Other parts are newer, and slow."""
        runs = dict.fromkeys(self.long("?").stderr.partition("Choose from:")[2].split(), (2020, HOURS)) | runs
        self.file.write_text("".join(f"{part} {run[0]}-01-01T00:00:00Z {run[1]} passed\n" for part, run in runs.items() if run))

    def rotate(self, minutes, status=0):
        done = self.long("rotate", minutes)
        self.assertEqual(done.returncode, status, done)
        return re.findall(r"^rotate: ([\w.]+)", done.stdout, re.M)

    def test_the_oldest_parts_that_fit_run_once_each(self):
        self.given(a=(2003, 60), b=(2001, 60), broken=(2002, HOURS), c=None)
        self.assertEqual(self.rotate("10"), ["c", "b", "a"])

    def test_parts_that_never_ran_come_first_in_a_short_rotation_too(self):
        self.given(a=(2001, 1), b=None, c=None)
        self.assertEqual(self.rotate("1"), ["b", "c", "a"])

    def test_the_latest_of_two_records_counts(self):
        self.given(a=(2001, HOURS), b=(2002, HOURS))
        self.file.write_text(self.file.read_text() + f"a 2003-01-01T00:00:00Z {HOURS} passed\nc 2000-01-01T00:00:00Z {HOURS} passed\n")
        self.assertEqual(self.rotate("1"), ["b"])

    def test_a_slow_part_gets_its_turn(self):
        self.given(a=(2002, HOURS), b=(2001, HOURS))
        self.assertEqual(self.rotate("1"), ["b"])
        self.assertEqual(self.rotate("1")[0], "a")

    def test_a_failure_is_recorded_and_stops_nothing(self):
        self.given(broken=(2001, 500), a=(2002, 1))
        self.assertEqual(self.rotate("10", status=1), ["broken", "a"])
        self.assertEqual(re.findall("failed in its last run: (.*)", self.long("b").stdout), ["broken"])
        self.assertIn(" 500 failed", self.file.read_text())

    def test_a_failed_build_ends_the_rotation_without_a_record(self):
        self.given(a=(2001, 1), b=(2002, 1))
        before = self.file.read_text()
        (self.tree / "script/lib.sh").write_text("build_tree() { false; }\n")
        self.assertEqual(self.rotate("10", status=1), ["a"])
        self.assertEqual(self.file.read_text(), before)

    def test_only_a_whole_part_counts(self):
        self.given(a=(2001, HOURS), b=(2002, HOURS))
        self.long("a")
        self.long("b", "t/long/b.py")
        self.assertEqual(self.rotate("1")[0], "b")

    def test_a_divided_part_runs_whole_or_by_shard(self):
        for arguments, shards in ((["full_plain"], ["1/2", "2/2"]), (["full_plain.2"], ["2/2"]),
                                  (["full_plain", "t/x.py"], [""])):
            self.assertEqual(re.findall("shard=(.*)", self.long(*arguments).stdout), shards)
        self.assertEqual(re.findall(r"^full_plain\S*", self.file.read_text(), re.M), ["full_plain.1", "full_plain.2"])
        self.assertEqual(self.long("full_plain.3").returncode, 2)
        self.given(**{"full_plain": None, "full_plain.2": (2001, HOURS)})
        self.assertEqual(self.rotate("1"), ["full_plain.2"])

    def test_a_section_of_the_larger_runs_is_a_part(self):
        self.assertIn("part=more", self.long("more").stdout)
        self.assertRegex(self.file.read_text(), r"\nmore .* passed")
        self.assertEqual(self.long("comment").returncode, 2)

    def test_the_record_names_the_commit(self):
        def git(*arguments):
            return subprocess.check_output(["git", "-c", "user.name=t", "-c", "user.email=t", *arguments], cwd=self.tree, text=True)

        def recorded():
            self.long("a")
            return re.search(r"(?m)^a .* (\S+)$", self.file.read_text())[1]

        self.assertEqual(recorded(), "-")
        (self.tree / ".gitignore").write_text("build\n")
        git("init", "-q"), git("add", "."), git("commit", "-qm", "first")
        commit = git("rev-parse", "HEAD")[:8]
        self.assertEqual([recorded(), recorded()], [commit, commit])
        (self.tree / "t/unstable.txt").write_text("# changed\n")
        self.assertEqual(recorded(), commit + "+")

    def test_bad_input_is_refused(self):
        for arguments in ([], ["0"], ["1.5"], ["soon"], ["5", "a"], ["5", "t/long/a.py"]):
            done = self.long("rotate", *arguments)
            self.assertEqual((done.returncode, done.stdout), (2, ""), arguments)
        self.file.write_text("# a comment\n<<<<<<< HEAD\n")
        done = self.long("rotate", "5")
        self.assertEqual((done.returncode, done.stdout), (1, ""))
        self.assertIn("last_runs.txt:2: expected", done.stderr)


if __name__ == "__main__":
    unittest.main()
