"""t/kubernetes/runner.py JOBS CASES: runs cases side by side on the node. kubernetes.py starts it there."""

import os
import sys
import threading
import time
import traceback
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import crashes
import harness
import machine
import testlib
from spaces import Space

SHOWN_LINES = 20


def say(text):
    """One write, so that threads do not mix their lines."""
    sys.stdout.write(text + "\n")


def serve_node():
    try:
        while True:
            machine.keep_logs()
            machine.provide_volumes()
            time.sleep(1)
    except Exception:
        say("the cluster has failed; see %s\n%s" % (os.environ["LOGS"], traceback.format_exc()))
        os._exit(1)


def last_lines(text):
    return "\n".join(text.splitlines()[-SHOWN_LINES:])


def play(case, space):
    """Returns the outcome. The case's log gets the whole evidence, and the output its end."""
    try:
        case.function(space, *case.arguments)
        crash = crashes.EVIDENCE.search(space.logs())
        assert not crash, crash[0]
        return "passed"
    except harness.Skipped as reason:
        testlib.skip_part(reason)
        return "skipped"
    except Exception:
        error = traceback.format_exc()
        space.log(error)
        state = space.state()
        space.log(state)
        say("\n".join(["---- " + case.name, last_lines(space.events()), last_lines(space.logs()), state, error + "see " + space.log_file.name]))
        return "FAILED"
    finally:
        space.log("events:\n%s\npod logs:\n%s" % (space.events(), space.logs()))


def run(number, case):
    begin = time.monotonic()
    with Path(os.environ["LOGS"], case.name + ".txt").open("w") as log:
        space = Space("t%d-%s" % (number, case.name), log)
        try:
            outcome = play(case, space)
        finally:
            space.remove()
    crashes.show_report(log.name)
    say("%-7s %s, %.0f s" % (outcome, case.name, time.monotonic() - begin))
    return outcome


def main(jobs, names):
    cases = harness.select(names)
    machine.install_down_policy()
    machine.install_late_class()
    threading.Thread(target=serve_node, daemon=True).start()
    runs = {}
    for alone in (False, True):
        with ThreadPoolExecutor(1 if alone else int(jobs)) as pool:
            runs |= {case.name: pool.submit(run, number, case) for number, case in enumerate(cases) if case.alone == alone}
    failed = [name for name, outcome in runs.items() if outcome.result() == "FAILED"]
    say("%d cases, %d failed; the logs are in %s" % (len(cases), len(failed), os.environ["LOGS"]))
    if failed:
        sys.exit("Error: repeat the failed cases with CASES=" + ",".join(failed))


if __name__ == "__main__":
    main(*sys.argv[1:])
