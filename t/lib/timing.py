"""t/lib/timing.py: time bounds, which a busy machine can break although the server is correct.

    def main():
        timing.check(took < 0.1, "the get took %.2f s" % took)

    timing.run(main)

A missed bound is printed, and the test continues. It fails the test at its end, unless
TIME_BOUNDS=off is set, as script/test does. `script/test long timing` enforces the bounds of the
tests in t/timing_dependent.txt. Never use this module to check the content of a reply.
"""

import os
import sys

ENFORCED = os.environ.get("TIME_BOUNDS") != "off"

_missed = None  # a list while run() is active


def check(in_time, what):
    """Records a missed time bound unless IN_TIME. Outside run(), the test fails at once."""
    if in_time:
        return
    print("too slow: " + what, flush=True)
    if not ENFORCED:
        return
    if _missed is None:
        raise AssertionError("too slow: " + what)
    _missed.append(what)


def attempts(count, what):
    """Yields up to COUNT times, for a measurement of which the best result counts.

    Leave the loop as soon as the time is good, and check the replies of every attempt."""
    for attempt in range(count):
        if attempt > 0:
            print("repeating a measurement: " + what, flush=True)
        yield attempt


def run(main):
    """Runs a test's main function, and then fails if it has missed a bound."""
    global _missed
    _missed = []
    try:
        main()
    except SystemExit as end:
        if end.code:
            raise
    if _missed:
        sys.exit("missed time bounds: " + "; ".join(_missed))
