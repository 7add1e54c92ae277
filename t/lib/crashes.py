"""t/lib/crashes.py: copies evidence of a server's crash into the test's output.

A test often sees only a closed connection. script/run_tests.py needs the cause, because it never
reruns a test after a crash, a failed assertion or a sanitizer report.
"""

import atexit
import re
import signal

SIGNALS = (signal.SIGABRT, signal.SIGBUS, signal.SIGFPE, signal.SIGILL, signal.SIGSEGV, signal.SIGSYS)
# The last two alternatives are what cmocka and Criterion print after a signal.
EVIDENCE = re.compile(r"^.*(Sanitizer: |runtime error: |panic at |crashed with SIG|Test failed with exception|CRASH!).*", re.M)
REPORT_MAX = 8000  # characters


def watch(process):
    """Returns PROCESS. If it crashes, the test prints that when it exits."""
    def report():
        if -(process.poll() or 0) in SIGNALS:
            print("crashed with %s: %s" % (signal.Signals(-process.returncode).name, process.args), flush=True)
    atexit.register(report)
    return process


def show_report(log_path):
    """Prints the first panic or sanitizer report in a server's log, if the log exists."""
    try:
        with open(log_path, encoding="utf-8", errors="replace") as f:
            log = f.read()
    except FileNotFoundError:
        return
    if found := EVIDENCE.search(log):
        print(log[found.start():][:REPORT_MAX], flush=True)
