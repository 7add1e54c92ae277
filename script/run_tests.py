"""script/run_tests.py: runs the tests of one build for script/test, and shows each result as it arrives.

    make run-tests [TESTS=...]

Writes each test's output to a .log file in the build directory, as make check does. The totals go to
test-totals, the durations to test-times, and a summary of each failed or flaky test to test-summary.
Unlike make check, it fails a test for an unexpected skip (t/lib/expected_skips.py), and leaves out
the tests and cases of t/unstable.txt. TESTS=--unstable runs the entries of that list instead,
and TESTS=--part=NAME a section of t/long/larger_runs.txt.

Environment:
    RERUNS       Run up to this many failed tests once more, alone (default: none). A test that
                 passes then is flaky. A crash, a failed assertion in the product or a sanitizer
                 report prevents the rerun.
    TEST_JOBS    Tests at once (default: one more than the number of CPUs).
    TEST_LIMIT   Seconds after which a test is killed and fails (default: 600).
    TEST_ONLY    Run only these tests, separated by spaces.
    TEST_REPEAT  The command that repeats a test whose path is appended to it.
    TEST_SHARD   I/N: run every Nth test in alphabetical order, starting with the Ith. TEST_ONLY overrides it.
"""

import collections
import contextlib
import dataclasses
import os
import re
import signal
import subprocess
import sys
import threading
import time
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait
from pathlib import Path

SOURCE = Path(os.environ.get("srcdir", ".")).resolve()
sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "t" / "lib"))

import crashes  # noqa: E402
import expected_skips  # noqa: E402
import skips  # noqa: E402

# Scripts mostly wait, but a node that gets no CPU for 0.8 s fails over. So only a few tests run at
# once. A lower priority for CPU-bound tests would starve them on a busy machine.
JOBS = int(os.environ.pop("TEST_JOBS", min(len(os.sched_getaffinity(0)) + 1, 12)))
TIME_LIMIT = int(os.environ.pop("TEST_LIMIT", 600))
ONLY = os.environ.pop("TEST_ONLY", "").split()
REPEAT = os.environ.pop("TEST_REPEAT", f"make -C {Path.cwd()} run-tests TESTS=")
SHARD, SHARDS = map(int, (os.environ.pop("TEST_SHARD", "") or "1/1").split("/"))
PROGRESS_SECONDS = 60
LOG_LINES = 40
SUMMARY_LINES = 7

running: dict[int, tuple[str, float]] = {}  # the test and its start time, by process group


@dataclasses.dataclass
class Result:
    test: str  # a path below t/, optionally with variables before it and arguments after it
    outcome: str  # passed, skipped, failed or flaky
    seconds: float
    cpu_seconds: float  # of the test, and of the processes that it has waited for
    notes: list[str]
    output: str  # of a flaky test's first run
    crashed: bool


def unstable_tests() -> list[str]:
    lines = (SOURCE / "t" / "unstable.txt").read_text(encoding="utf-8").splitlines()
    return [line.split("|")[0].strip() for line in lines if line.strip() and not line.startswith("#")]


def tests_of_part(name: str) -> list[str]:
    text = (SOURCE / "t" / "long" / "larger_runs.txt").read_text(encoding="utf-8")
    section = text.partition(f"[{name}]\n")[2].partition("\n[")[0]
    seed = int(os.environ.get("SEED", 1))
    tests = []
    for line in section.splitlines():
        if repeated := re.fullmatch(r"(\d+)x (.*)", line):
            tests += [f"SEED={seed + n} {repeated[2]}" for n in range(int(repeated[1]))]
        elif line and not line.startswith("#"):
            tests.append(line)
    return tests


def requested(arguments: list[str]) -> list[str]:
    unstable = unstable_tests()
    if arguments == ["--unstable"]:
        return unstable
    if arguments and arguments[0].startswith("--part="):
        arguments = tests_of_part(arguments[0].removeprefix("--part="))
    return [test for test in arguments if test not in unstable]


def split(test: str) -> tuple[list[str], str, list[str]]:
    """Returns the variables, the path and the arguments."""
    words = test.split()
    at = next(number for number, word in enumerate(words) if "=" not in word)
    return words[:at], words[at], words[at + 1:]


def log_of(test: str) -> Path:
    variables, path, arguments = split(test)
    return Path(path).with_suffix(".".join(["", *variables, *arguments, "log"]))


def output_of(test: str) -> str:
    return log_of(test).read_text(encoding="utf-8", errors="replace")


def command_of(test: str) -> list[str]:
    variables, path, arguments = split(test)
    in_this_mode = "RINGCACHED_MODE=%s " % os.environ.get("RINGCACHED_MODE")
    entries = [entry.removeprefix(in_this_mode).split() for entry in unstable_tests()]
    if cases := [words[-1] for words in entries if words[:-1] == [test, "--only"]]:
        variables.append("UNSTABLE_CASES=" + " ".join(cases))
    if path.endswith((".py", ".sh")):
        program = [sys.executable if path.endswith(".py") else "bash", str(SOURCE / path)]
    else:
        program = ["./" + path]
        # Simulators allocate many large buffers. Remapping their shadow memory each time causes page faults.
        variables.insert(0, "ASAN_OPTIONS=clear_shadow_mmap_threshold=4194304:" + os.environ.get("ASAN_OPTIONS", ""))
    return ["env", *variables, *program, *arguments]


def kill_group(group: int) -> None:
    with contextlib.suppress(ProcessLookupError, PermissionError):
        os.killpg(group, signal.SIGKILL)


def execute(test: str) -> tuple[int | None, float]:
    """Returns the test's exit status, or None if it ran into the time limit, and its CPU time."""
    log_of(test).parent.mkdir(parents=True, exist_ok=True)
    with log_of(test).open("wb") as log:
        process = subprocess.Popen(command_of(test), stdin=subprocess.DEVNULL, stdout=log, stderr=log, process_group=0)
    begin = time.monotonic()
    running[process.pid] = test, begin
    limit = threading.Timer(TIME_LIMIT, kill_group, [process.pid])
    limit.start()
    _, status, usage = os.wait4(process.pid, 0)
    limit.cancel()
    del running[process.pid]
    process.returncode = os.waitstatus_to_exitcode(status)
    return process.returncode if time.monotonic() - begin < TIME_LIMIT else None, usage.ru_utime + usage.ru_stime


def skip_reasons(output: str) -> list[str]:
    reasons = re.findall(r"^skipped: (.*)", output, re.M)
    reasons += ["cmocka: " + name for name in re.findall(r"^\[  SKIPPED \] (\w+)$", output, re.M)]
    return sorted(set(reasons))


def judge(status: int | None, output: str) -> tuple[str, list[str]]:
    """Returns the outcome, and notes that explain it."""
    reasons = skip_reasons(output)
    unexpected = [reason for reason in reasons if not expected_skips.is_expected(reason)]
    if unexpected or (status == skips.SKIPPED and not reasons):
        return "failed", ["unexpected skip: " + reason for reason in unexpected or ["no reason given"]]
    if status == skips.SKIPPED:
        return "skipped", reasons
    if status == 0:
        return "passed", ["partly skipped: " + reason for reason in reasons] + re.findall(r"^advice from .*", output, re.M)
    return "failed", [f"not done after {TIME_LIMIT} s" if status is None else f"exit status {status}"]


def has_case(script: Path, name: str) -> bool:
    """t/kubernetes keeps its cases in files beside the script."""
    files = [script, *script.parent.glob("cases_*.py")]
    return any(re.search(rf"\b{re.escape(name)}\b", file.read_text(encoding="utf-8")) for file in files)


def run(test: str) -> Result:
    _, path, arguments = split(test)
    if arguments[:1] == ["--only"] and not has_case(SOURCE / path, arguments[1]):
        return Result(test, "failed", 0, 0, ["the script has no such case"], "", False)
    begin = time.monotonic()
    status, cpu_seconds = execute(test)
    seconds = time.monotonic() - begin
    output = output_of(test)
    outcome, notes = judge(status, output)
    crashed = -(status or 0) in crashes.SIGNALS or bool(crashes.EVIDENCE.search(output))
    # Failover can hide a node's crash from a script. Test programs provoke panics on purpose.
    if crashed and outcome != "failed" and path.endswith((".py", ".sh")):
        outcome, notes = "failed", ["a process crashed, or a sanitizer reported an error"]
    return Result(test, outcome, seconds, cpu_seconds, notes, output, crashed)


def show(position: str, result: Result) -> None:
    word = "FAILED" if result.outcome == "failed" else result.outcome
    times = f"{result.seconds:.0f} s ({result.cpu_seconds:.1f} s CPU)"
    print(f"  [{position}] {word:7} {result.test}, {times}" + "".join("; " + note for note in result.notes), flush=True)


def show_running() -> None:
    for test, begin in list(running.values()):
        last_line = output_of(test).rstrip().rpartition("\n")[2]
        print(f"  running: {test}, {time.monotonic() - begin:.0f} s: {last_line[:120]}", flush=True)


def run_all(tests: list[str]) -> list[Result]:
    results: list[Result] = []
    with ThreadPoolExecutor(JOBS) as pool:
        pending = {pool.submit(run, test) for test in tests}
        while pending:
            done, pending = wait(pending, PROGRESS_SECONDS, FIRST_COMPLETED)
            if not done:
                show_running()
            for future in done:
                results.append(future.result())
                show(f"{len(results):3}/{len(tests)}", results[-1])
    return results


def rerun_alone(first: Result) -> Result:
    log = log_of(first.test)
    log.rename(log.with_suffix(".first.log"))
    second = run(first.test)
    show("  rerun", second)
    if second.outcome == "passed":
        return dataclasses.replace(first, outcome="flaky")
    return second if second.outcome == "failed" else first


def show_failure(result: Result) -> None:
    print(f"FAILED: {result.test}: {'; '.join(result.notes)}. The end of {log_of(result.test).resolve()}:")
    for line in result.output.splitlines()[-LOG_LINES:]:
        print("    | " + line)


def error_lines(output: str) -> list[str]:
    """The start of a crash report, or the last error of Python, cmocka or Criterion, or the end of OUTPUT."""
    if crash := crashes.EVIDENCE.search(output):
        return output[crash.start():].splitlines()[:LOG_LINES]
    lines = output.splitlines()
    errors = [number for number, line in enumerate(lines) if re.match(r"[\w.]*(Error|Exception|Expired)\b|\[   LINE   \]|\[FAIL\]", line)]
    return lines[:errors[-1] + 1 if errors else None][-SUMMARY_LINES:]


def summary_of(result: Result) -> str:
    word = "FAILED" if result.outcome == "failed" else "flaky (passed when rerun alone)"
    head = f"{word}: {Path.cwd().name}: {result.test}: {'; '.join(result.notes)}\n"
    errors = "".join(f"    | {line[:300]}\n" for line in error_lines(result.output))
    return f"{head}{errors}    repeat with: {REPEAT}{split(result.test)[1]}\n"


def abort(number: int, _frame: object) -> None:
    """The tests have process groups of their own, so a signal from the terminal does not reach them."""
    for group in list(running):
        kill_group(group)
    os._exit(128 + number)


def selected(tests: list[str]) -> list[str]:
    """Keeps the order. A test that is listed twice runs once."""
    tests = list(dict.fromkeys(tests))
    if ONLY:
        return [test for test in tests if split(test)[1] in ONLY]
    shard = sorted(tests)[SHARD - 1::SHARDS]
    return [test for test in tests if test in shard]


def main() -> int:
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, abort)
    # Some tests run make themselves. Only t/unstable.txt may leave out a case.
    for name in ("MAKEFLAGS", "MFLAGS", "MAKELEVEL", "UNSTABLE_CASES"):
        os.environ.pop(name, None)
    tests = requested(sys.argv[1:])
    if unknown := set(ONLY) - {split(test)[1] for test in tests}:
        sys.exit("These tests are not part of this step: " + " ".join(sorted(unknown)))
    results = run_all(selected(tests))
    reruns = [result for result in results if result.outcome == "failed" and not result.crashed][:int(os.environ.get("RERUNS", 0))]
    results = [rerun_alone(result) if result in reruns else result for result in results]
    for result in results:
        if result.outcome == "failed":
            show_failure(result)
    Path("test-summary").write_text("".join(summary_of(result) for result in results if result.outcome in ("failed", "flaky")), encoding="utf-8")
    Path("test-times").write_text("".join(f"{result.seconds:5.0f} s  {Path.cwd().name}: {result.test}\n" for result in results), encoding="utf-8")
    count = collections.Counter(result.outcome for result in results)
    totals = [count["passed"] + count["flaky"], count["failed"], count["skipped"], len(reruns)]
    Path("test-totals").write_text(" ".join(map(str, totals)) + "\n", encoding="utf-8")
    return 1 if count["failed"] else 0


if __name__ == "__main__":
    sys.exit(main())
