"""t/lib/skips.py: how a test reports that it, or a part of it, is skipped.

Every skip prints a line "skipped: REASON". script/test fails a test that prints a reason which
expected_skips.py does not expect on this machine.
"""

import sys
import unittest

SKIPPED = 77


def skip_part(why):
    """Reports that the test goes on without one of its checks."""
    print("\nskipped: %s" % why, flush=True)


def skip(why):
    """Ends the test as skipped."""
    skip_part(why)
    sys.exit(SKIPPED)


class _ReportingResult(unittest.TextTestResult):
    """unittest prints the reason for a skip only in verbose mode."""

    def addSkip(self, test, reason):
        super().addSkip(test, reason)
        skip_part(reason)


unittest.TextTestRunner.resultclass = _ReportingResult
