"""script/run_tests.py: runs the tests of one build for script/test, and shows each result as it arrives.

    make run-tests [TESTS=...]

Writes each test's output to a .log file in the build directory, as make check does, the totals to
test-totals, and a summary of each failure to test-failures. Unlike make check, it fails a test for an unexpected skip (t/lib/expected_skips.py),
and it repeats a test of t/timing_dependent.txt that missed nothing but a time bound.
"""

import collections
import contextlib
import dataclasses
import os
import re
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor, as_completed
from pathlib import Path

SOURCE = Path(os.environ.get("srcdir", ".")).resolve()
sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "t" / "lib"))

import expected_skips  # noqa: E402
import skips  # noqa: E402
import timing  # noqa: E402

CORES = len(os.sched_getaffinity(0))
# Scripts mostly wait, but a node that gets no CPU for 0.8 s fails over. So only a few scripts run
# at once, and the CPU-bound test programs use the remaining time at a lower priority.
# Sanitized servers need several times as much CPU time.
SCRIPT_JOBS = min(CORES + 2, 12)
SANITIZED_SCRIPT_JOBS = min(CORES + 1, 12)
PROGRAM_NICENESS = 15
TIME_LIMIT = 1200  # seconds for one test; only a hung test gets there
MOST_REPEATS = 2
LOG_LINES = 40
SUMMARY_LINES = 7
SANITIZER_OR_PANIC = re.compile(r"Sanitizer: |runtime error: |panic at ")

running: set[int] = set()  # process groups


@dataclasses.dataclass
class Result:
    test: str
    outcome: str  # passed, skipped, failed or slow
    seconds: float
    notes: list[str]
    repeats: int  # of the test, and of measurements inside it


def timing_dependent() -> set[str]:
    lines = (SOURCE / "t" / "timing_dependent.txt").read_text(encoding="utf-8").splitlines()
    return {line.split()[0] for line in lines if line.strip() and not line.startswith("#")}


def is_script(test: str) -> bool:
    return test.endswith((".py", ".sh"))


def log_of(test: str) -> Path:
    return Path(test).with_suffix(".log")


def command_of(test: str) -> list[str]:
    if is_script(test):
        return [sys.executable if test.endswith(".py") else "bash", str(SOURCE / test)]
    return ["nice", "-n", str(PROGRAM_NICENESS), "./" + test]


def kill_group(group: int) -> None:
    with contextlib.suppress(ProcessLookupError, PermissionError):
        os.killpg(group, signal.SIGKILL)


def execute(test: str) -> int | None:
    """Returns the test's exit status, or None if it ran into the time limit."""
    log_of(test).parent.mkdir(parents=True, exist_ok=True)
    with log_of(test).open("wb") as log:
        process = subprocess.Popen(command_of(test), stdin=subprocess.DEVNULL, stdout=log, stderr=log, process_group=0)
    running.add(process.pid)
    try:
        return process.wait(TIME_LIMIT)
    except subprocess.TimeoutExpired:
        kill_group(process.pid)
        process.wait()
        return None
    finally:
        running.discard(process.pid)


def skip_reasons(output: str) -> list[str]:
    reasons = re.findall(r"^skipped: (.*)", output, re.M)
    reasons += ["cmocka: " + name for name in re.findall(r"^\[  SKIPPED \] (\w+)$", output, re.M)]
    return sorted(set(reasons))


def judge(test: str, status: int | None, output: str) -> tuple[str, list[str]]:
    """Returns the outcome, and notes that explain it."""
    reasons = skip_reasons(output)
    unexpected = [reason for reason in reasons if not expected_skips.is_expected(reason)]
    if unexpected or (status == skips.SKIPPED and not reasons):
        return "failed", ["unexpected skip: " + reason for reason in unexpected or ["no reason given"]]
    if (status == timing.TOO_SLOW or timing.REPEAT_MARK in output) and test not in timing_dependent():
        return "failed", ["depends on timing, but is not in t/timing_dependent.txt"]
    if status == timing.TOO_SLOW and not SANITIZER_OR_PANIC.search(output):
        return "slow", re.findall(r"^too slow: .*", output, re.M)
    if status == skips.SKIPPED:
        return "skipped", reasons
    if status == 0:
        return "passed", ["partly skipped: " + reason for reason in reasons]
    return "failed", [f"not done after {TIME_LIMIT} s" if status is None else f"exit status {status}"]


def run(test: str) -> Result:
    begin = time.monotonic()
    status = execute(test)
    seconds = time.monotonic() - begin
    output = log_of(test).read_text(encoding="utf-8", errors="replace")
    outcome, notes = judge(test, status, output)
    return Result(test, outcome, seconds, notes, output.count(timing.REPEAT_MARK))


def show(position: str, result: Result) -> None:
    word = "FAILED" if result.outcome == "failed" else result.outcome
    notes = result.notes + ([f"repeats: {result.repeats}"] if result.repeats else [])
    print(f"  [{position}] {word:7} {result.test}, {result.seconds:.0f} s" + "".join("; " + note for note in notes), flush=True)


def run_all(tests: list[str]) -> list[Result]:
    results: list[Result] = []
    sanitized = Path("config.status").exists() and expected_skips.is_sanitized()
    with ThreadPoolExecutor(SANITIZED_SCRIPT_JOBS if sanitized else SCRIPT_JOBS) as scripts, ThreadPoolExecutor(CORES) as programs:
        for future in as_completed([(scripts if is_script(test) else programs).submit(run, test) for test in tests]):
            results.append(future.result())
            show(f"{len(results):3}/{len(tests)}", results[-1])
    return results


def repeat_alone(result: Result) -> Result:
    """Runs a slow test again, with the same seed, while no other test runs."""
    for attempt in range(1, MOST_REPEATS + 1):
        log = log_of(result.test).rename(Path(result.test).with_suffix(f".slow{attempt}.log"))
        seed = re.search(r"^seed (\d+) ", log.read_text(encoding="utf-8", errors="replace"), re.M)
        if seed:
            os.environ["SEED"] = seed.group(1)
        earlier = result.repeats
        result = run(result.test)
        os.environ.pop("SEED", None)
        result.repeats += earlier + 1
        if result.outcome == "slow" and attempt == MOST_REPEATS:
            result.outcome = "failed"
        show(" repeat", result)
        if result.outcome != "slow":
            break
    return result


def show_failure(result: Result) -> None:
    log = log_of(result.test)
    print(f"FAILED: {result.test}: {'; '.join(result.notes)}. The end of {log.resolve()}:")
    for line in log.read_text(encoding="utf-8", errors="replace").splitlines()[-LOG_LINES:]:
        print("    | " + line)


def summary_of(result: Result) -> str:
    """The failure in a few lines: the end of the last Python traceback, or else of the log."""
    lines = log_of(result.test).read_text(encoding="utf-8", errors="replace").splitlines()
    errors = [number for number, line in enumerate(lines) if re.match(r"\w*(Error|Exception|Expired)\b", line)]
    end = errors[-1] + 1 if errors else len(lines)
    return "".join([f"FAILED: {Path.cwd().name}: {result.test}\n", *(f"    | {line[:300]}\n" for line in lines[max(end - SUMMARY_LINES, 0):end])])


def abort(number: int, _frame: object) -> None:
    """The tests have process groups of their own, so a signal from the terminal does not reach them."""
    for group in list(running):
        kill_group(group)
    os._exit(128 + number)


def main() -> int:
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, abort)
    # Some tests run make themselves.
    for name in ("MAKEFLAGS", "MFLAGS", "MAKELEVEL"):
        os.environ.pop(name, None)
    results = [repeat_alone(result) if result.outcome == "slow" else result for result in run_all(sys.argv[1:])]
    for result in results:
        if result.outcome == "failed":
            show_failure(result)
    Path("test-failures").write_text("".join(summary_of(result) for result in results if result.outcome == "failed"), encoding="utf-8")
    count = collections.Counter(result.outcome for result in results)
    repeated = [f"{result.test} ({result.repeats})" for result in results if result.repeats]
    totals = [count["passed"], count["failed"], count["skipped"], sum(result.repeats for result in results), *repeated]
    Path("test-totals").write_text(" ".join(map(str, totals)) + "\n", encoding="utf-8")
    return 1 if count["failed"] else 0


if __name__ == "__main__":
    sys.exit(main())
