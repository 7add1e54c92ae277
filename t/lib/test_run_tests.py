"""t/lib/test_run_tests.py: script/run_tests.py repeats only missed time bounds, and fails unexpected skips."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

LIB = Path(__file__).resolve().parent
RUNNER = LIB.parent.parent / "script" / "run_tests.py"
# FIRST is true in a test's first run.
PROLOGUE = f"""
import os, sys, unittest
sys.path.insert(0, {str(LIB)!r})
import skips, timing
FIRST = not os.path.exists("ran")
open("ran", "w").close()
"""
PASSED, FAILED, SKIPPED = "1 0 0 0", "0 1 0 0", "0 0 1 0"


def totals(body, listed=False):
    """Runs a test whose main function is BODY. Returns the numbers passed, failed, skipped and repeated."""
    with tempfile.TemporaryDirectory() as directory:
        tree = Path(directory)
        (tree / "t").mkdir()
        (tree / "t/timing_dependent.txt").write_text("t/case.py a reason\n" if listed else "# t/case.py\n")
        (tree / "t/case.py").write_text(f"{PROLOGUE}\ndef main():\n    {body}\ntiming.run(main)\n")
        done = subprocess.run([sys.executable, RUNNER, "t/case.py"], cwd=tree, env=dict(os.environ, srcdir=directory), capture_output=True, check=False)
        numbers = (tree / "test-totals").read_text().split()[:4]
    assert done.returncode == int(numbers[1]), done
    return " ".join(numbers)


class Repeats(unittest.TestCase):
    def test_a_listed_test_is_repeated_after_a_missed_bound(self):
        self.assertEqual(totals("timing.check(not FIRST, 'late')", listed=True), "1 0 0 1")

    def test_repeats_are_limited(self):
        self.assertEqual(totals("timing.check(False, 'late')", listed=True), "0 1 0 2")

    def test_other_tests_are_not_repeated(self):
        self.assertEqual(totals("timing.check(not FIRST, 'late')"), FAILED)

    def test_a_wrong_reply_is_not_repeated(self):
        self.assertEqual(totals("assert not FIRST", listed=True), FAILED)

    def test_a_missed_bound_does_not_hide_a_wrong_reply(self):
        self.assertEqual(totals("timing.check(not FIRST, 'late'); assert not FIRST", listed=True), FAILED)
        self.assertEqual(totals("timing.check(not FIRST, 'late'); sys.exit(FIRST)", listed=True), FAILED)

    def test_a_sanitizer_report_is_not_repeated(self):
        self.assertEqual(totals("print('AddressSanitizer: x'); timing.check(not FIRST, 'late')", listed=True), FAILED)

    def test_repeated_measurements_are_counted(self):
        self.assertEqual(totals("list(timing.attempts(3, 'x'))", listed=True), "1 0 0 2")
        self.assertEqual(totals("list(timing.attempts(3, 'x'))"), "0 1 0 2")


class Skips(unittest.TestCase):
    TRUE, FALSE = ("root may raise any limit", "not root")[::1 if os.geteuid() == 0 else -1]

    def test_a_skip_is_expected_only_while_its_condition_holds(self):
        self.assertEqual(totals(f"skips.skip({self.TRUE!r})"), SKIPPED)
        self.assertEqual(totals(f"skips.skip({self.FALSE!r})"), FAILED)

    def test_an_unknown_or_missing_reason_fails(self):
        self.assertEqual(totals("skips.skip('the machine is too busy')"), FAILED)
        self.assertEqual(totals("sys.exit(skips.SKIPPED)"), FAILED)

    def test_skipped_parts_are_checked_too(self):
        case = "unittest.TextTestRunner().run(unittest.FunctionTestCase(lambda: unittest.TestCase().skipTest(%r)))"
        self.assertEqual(totals(case % self.TRUE), PASSED)
        self.assertEqual(totals(case % self.FALSE), FAILED)
        self.assertEqual(totals("print('[  SKIPPED ] some_case')"), FAILED)


if __name__ == "__main__":
    unittest.main()
