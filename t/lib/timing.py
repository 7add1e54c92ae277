"""t/lib/timing.py: time bounds, which a busy machine can break although the server is correct.

    def main():
        timing.check(took < 0.1, "the get took %.2f s" % took)

    timing.run(main)

A missed bound does not end the test, so all of its other checks still run. If they all pass, the
test exits with TOO_SLOW. That is the only failure that script/test repeats, and only for the tests
in t/timing_dependent.txt. Never use this module to check the content of a reply.
"""

import sys

TOO_SLOW = 75
REPEAT_MARK = "repeating a measurement: "  # script/test counts these lines

_missed = None  # a list while run() is active


def check(in_time, what):
    """Records a missed time bound unless IN_TIME. Outside run(), the test fails at once."""
    if in_time:
        return
    if _missed is None:
        raise AssertionError("too slow: " + what)
    print("too slow: " + what, flush=True)
    _missed.append(what)


def attempts(count, what):
    """Yields up to COUNT times, for a measurement of which the best result counts.

    Leave the loop as soon as the time is good, and check the replies of every attempt."""
    for attempt in range(count):
        if attempt > 0:
            print(REPEAT_MARK + what, flush=True)
        yield attempt


def run(main):
    """Runs a test's main function, and exits with TOO_SLOW if missed bounds are its only failure."""
    global _missed
    _missed = []
    try:
        main()
    except SystemExit as end:
        if end.code:
            raise
    if _missed:
        print("missed time bounds: " + "; ".join(_missed))
        sys.exit(TOO_SLOW)
