"""t/lib/test_run_tests.py: script/run_tests.py reruns a failed test but no crash, and fails unexpected skips."""

import os
import re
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
import forms, skips, testlib, timing
FIRST = not os.path.exists("ran")
open("ran", "w").close()
"""
BYTECODE = {"PYTHONPYCACHEPREFIX": sys.pycache_prefix} if sys.pycache_prefix else {"PYTHONDONTWRITEBYTECODE": "1"}
PASSED, FAILED, SKIPPED = "1 0 0 0", "0 1 0 0", "0 0 1 0"


def run(body, arguments=("t/case.py",), unstable="# t/case.py", larger_runs="", **environment):
    """Runs a test whose main function is BODY. Returns the totals and the summary."""
    with tempfile.TemporaryDirectory() as directory:
        tree = Path(directory)
        (tree / "t/long").mkdir(parents=True)
        (tree / "t/long/larger_runs.txt").write_text(larger_runs)
        (tree / "t/unstable.txt").write_text(unstable + " | test | a symptom\n")
        (tree / "t/case.py").write_text(f"{PROLOGUE}\ndef main():\n    {body}\ntiming.run(main)\n")
        done = subprocess.run([sys.executable, RUNNER, *arguments], cwd=tree, capture_output=True, check=False,
                              env={"PATH": os.environ["PATH"], **BYTECODE, "srcdir": directory, **environment})
        numbers = (tree / "test-totals").read_text().strip()
        assert done.returncode == (numbers.split()[1] != "0"), done
        return numbers, (tree / "test-summary").read_text()


def totals(body, **more):
    """The numbers of tests that passed, failed, were skipped and were rerun."""
    return run(body, **more)[0]


class LargerRuns(unittest.TestCase):
    def test_a_part_runs_its_section_and_repeats_with_other_seeds(self):
        table = "[a]\nt/case.py a\n[b]\n# t/case.py\n2x t/case.py b\n\n[c]\nt/case.py c\n"
        numbers, summary = run("assert os.environ['SEED'] == '7'", ["--part=b"], larger_runs=table, SEED="7")
        self.assertEqual(numbers, "1 1 0 0")
        self.assertIn("SEED=8 t/case.py b", summary)


class Reruns(unittest.TestCase):
    def test_a_flaky_test_passes_and_is_reported_with_its_first_error(self):
        numbers, summary = run("assert not FIRST, 'reply %d' % 7", RERUNS="5")
        self.assertEqual(numbers, "1 0 0 1")
        self.assertRegex(summary, r"(?s)^flaky .*t/case.py.*AssertionError: reply 7")

    def test_a_test_is_rerun_only_once(self):
        self.assertEqual(totals("assert False", RERUNS="5"), "0 1 0 1")

    def test_reruns_are_limited(self):
        self.assertEqual(totals("assert not FIRST"), FAILED)
        self.assertEqual(totals("assert False", arguments=["t/case.py a", "t/case.py b"], RERUNS="1"), "0 2 0 1")

    def test_a_skip_does_not_undo_a_failure(self):
        self.assertEqual(totals(f"assert not FIRST; skips.skip({Skips.TRUE!r})", RERUNS="5"), "0 1 0 1")

    def test_a_crash_fails_a_script_that_did_not_notice_it(self):
        body = "testlib.Server('-c', 'kill -SEGV $$', program='sh', listen=False, user=None, verbose=0).wait()"
        self.assertEqual(totals(body, RERUNS="5"), FAILED)

    def test_a_crashed_test_is_not_rerun(self):
        self.assertEqual(totals("FIRST and os.abort()", RERUNS="5"), FAILED)

    def test_a_crashed_server_prevents_a_rerun_even_after_its_restart(self):
        for script, expected in (("kill -SEGV $$", FAILED), ("echo panic at x.c", FAILED), ("echo AddressSanitizer: x", FAILED),
                                 ("kill -KILL $$", "1 0 0 1")):
            start = f"s = testlib.Server('-c', {script!r}, program='sh', listen=False, user=None, verbose=0); s.wait()"
            for then in ("pass", "s.options = ['-c', ':']; s.restart()"):
                self.assertEqual(totals(f"{start}; {then}\n    assert not FIRST", RERUNS="5"), expected, (script, then))


class Reports(unittest.TestCase):
    def test_a_failure_ends_with_its_error_and_the_command_that_repeats_it(self):
        summary = run("assert False, 'reply %d' % 7", TEST_REPEAT="script/test plain ")[1]
        self.assertRegex(summary, r"(?s)^FAILED: .*t/case.py.*AssertionError: reply 7\n +repeat with: script/test plain t/case.py\n$")

    def test_a_hung_test_fails_at_its_time_limit(self):
        numbers, summary = run("import time; time.sleep(60)", TEST_LIMIT="1")
        self.assertEqual(numbers, FAILED)
        self.assertIn("not done after 1 s", summary)

    def test_one_test_of_a_step_can_be_selected(self):
        self.assertEqual(totals("pass", arguments=["t/case.py", "t/missing.py"], TEST_ONLY="t/case.py"), PASSED)

    def test_each_test_runs_once_in_one_shard(self):
        tests = ["t/case.py " + name for name in "cabc"]
        summaries = [run("assert False", arguments=tests, TEST_SHARD=shard)[1] for shard in ("1/2", "2/2")]
        self.assertEqual([sorted(re.findall(r"t/case.py (\w):", summary)) for summary in summaries], [["a", "c"], ["b"]])


class TimeBounds(unittest.TestCase):
    def test_a_missed_bound_fails_unless_bounds_are_off(self):
        self.assertEqual(totals("timing.check(False, 'late')"), FAILED)
        self.assertEqual(totals("timing.check(False, 'late')", TIME_BOUNDS="off"), PASSED)

    def test_a_missed_bound_does_not_hide_a_wrong_reply(self):
        self.assertEqual(totals("timing.check(False, 'late'); assert False", TIME_BOUNDS="off"), FAILED)
        self.assertEqual(totals("timing.check(False, 'late'); sys.exit(1)", TIME_BOUNDS="off"), FAILED)


class Unstable(unittest.TestCase):
    def test_a_listed_test_runs_only_on_request(self):
        self.assertEqual(totals("assert False", unstable="t/case.py"), "0 0 0 0")
        self.assertEqual(totals("assert False", unstable="t/case.py", arguments=["--unstable"]), FAILED)

    def test_a_listed_case_is_left_out_and_the_others_run(self):
        body = "a = testlib.arguments_of(''); assert [case for case in (min, max) if testlib.is_selected(case, a)] == [%s]"
        self.assertEqual(totals(body % "max", unstable="t/case.py --only min"), PASSED)
        self.assertEqual(totals(body % "min", unstable="t/case.py --only min", arguments=["--unstable"]), PASSED)

    def test_a_misspelt_case_fails(self):
        self.assertEqual(totals("pass", unstable="t/case.py --only typo", arguments=["--unstable"]), FAILED)

    def test_a_listed_seed_does_not_exclude_the_test(self):
        body = "assert (os.environ.get('SEED'), sys.argv[1:]) != ('7', ['x'])"
        self.assertEqual(totals(body, unstable="SEED=7 t/case.py x"), PASSED)
        self.assertEqual(totals(body, unstable="SEED=7 t/case.py x", arguments=["--unstable"]), FAILED)


class Forms(unittest.TestCase):
    def test_a_full_story_runs_in_the_full_form_or_by_name(self):
        body = "assert testlib.is_selected(forms.full_story(main), testlib.arguments_of(''))"
        self.assertEqual(totals(body), FAILED)
        self.assertEqual(totals(body, TEST_FORM="full"), PASSED)
        self.assertEqual(totals(body, arguments=["t/case.py --only main"]), PASSED)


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
