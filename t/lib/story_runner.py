"""t/lib/story_runner.py: a test's command line, and which of its stories run. Tests use these through testlib."""

import argparse
import os
import random
import subprocess
import sys
import time
import traceback

import modes
from skips import SKIPPED


def seed_from(arguments):
    """The seed given as an argument or as $SEED, or a new one."""
    given = arguments.seed if arguments.seed is not None else os.environ.get("SEED")
    return int(given) if given else random.SystemRandom().randrange(1 << 32)


def arguments_of(description, **numbers):
    """The command line of a test: --seed, --only for those that tell() runs, and NUMBERS with their defaults, which
    $<name of the file>_<name> changes. Prints the seed; .chance comes from it."""
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed")
    parser.add_argument("--only", help="the story of this name")
    file = os.path.splitext(os.path.basename(sys.argv[0]))[0].upper()
    for name, default in numbers.items():
        given = os.environ.get("%s_%s" % (file, name.upper()))
        parser.add_argument("--" + name, type=type(default), default=type(default)(given) if given else default)
    arguments = parser.parse_args()
    arguments.seed = seed_from(arguments)
    print("seed %d (repeat with --seed %d)" % (arguments.seed, arguments.seed), flush=True)
    arguments.chance = random.Random(arguments.seed)
    return arguments


def is_selected(story, arguments):
    """Whether STORY is to run. script/run_tests.py sets $UNSTABLE_CASES from t/unstable.txt."""
    if story.__name__ in os.environ.get("UNSTABLE_CASES", "").split() or modes.leaves_out(story.__name__):
        return False
    return arguments.only == story.__name__ if arguments.only else not getattr(story, "is_left_out", False)


def cpu_seconds():
    """Of this process, and of the processes that it has waited for."""
    return sum(os.times()[:4])


def run_each(stories, arguments, run_one):
    """Calls run_one(story) for each selected story. With $RINGCACHED_MODE, the stories after a failed one still run."""
    failed = []
    for story in stories:
        if is_selected(story, arguments):
            begun, spent = time.monotonic(), cpu_seconds()
            try:
                run_one(story)
            except Exception:
                if not modes.MODE:
                    raise
                failed.append(story.__name__)
                print("%sFAILED: " % traceback.format_exc(), end="")
            print("%-32s %.1f s (%.1f s CPU)" % (story.__name__, time.monotonic() - begun, cpu_seconds() - spent), flush=True)
    assert not failed, "failed in mode %s: %s" % (modes.MODE, ", ".join(failed))


def run_again(tests, **environment):
    """Runs the TESTS, each a file below t/ with its options, with more in the ENVIRONMENT. Ends the test where one fails."""
    folder = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..")
    failed = {}
    for name, *options in tests:
        begun = time.monotonic()
        status = subprocess.run([sys.executable, os.path.join(folder, name), *options], env=dict(os.environ, **environment), check=False).returncode
        print("%s: %s, %.1f s" % (name, "skipped" if status == SKIPPED else status, time.monotonic() - begun), flush=True)
        if status not in (0, SKIPPED):
            failed[name] = status
    if failed:
        print("failed with %s: %s" % (environment, ", ".join(failed)))
        sys.exit(1)
