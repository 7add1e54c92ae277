#!/usr/bin/python3
"""Each test in server/core/tbl/durable_rules.h passes, and fails without its rule.

    durable_rules.py [RULE...]
"""

import concurrent.futures
import os
import re
import subprocess
import sys
from pathlib import Path

TESTS = Path(__file__).resolve().parent.parent
sys.path.insert(0, str(TESTS / "lib"))

import testlib  # noqa: E402

BUILD = Path(os.environ.get("RC_BUILDDIR", ".")).resolve()
TABLE = TESTS.parent / "server/core/tbl/durable_rules.h"
ROW = re.compile(r'^DURABLE_RULE\((\w+), \w+,\s+"[^"]+",\s+(?:"([^"]+)"|SPEED)\)', re.M)
SWITCH = "RINGCACHED_WITHOUT_RULE"


def plan(test):
    """Returns the command for TEST, and a pattern for the output of its failure."""
    path, *words = test.split()
    if path.endswith(".py"):
        return (sys.executable, TESTS / path, "--only", *words), "AssertionError"
    if path == "membership/test_whole":
        return (BUILD / "t" / path, *words), "^violation at"
    # Only Criterion runs single cases. The programs that use cmocka ignore their arguments.
    return (BUILD / "t" / path, "--filter", "*/" + words[0]), rf"FAIL.*\b{words[0]}\b"


def run(command, **more):
    environment = dict(os.environ, SEED="1", TEST_FORM="short", TIME_BOUNDS="off", **more)
    return subprocess.run(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace", check=False)


def check(test, rules):
    """Returns those of RULES that TEST does not show to be necessary."""
    command, failure = plan(test)
    if (result := run(command)).returncode != 0:
        print(f"{test} does not pass with all rules:\n{result.stdout[-3000:]}", flush=True)
        return rules
    unproven = []
    for rule in rules:
        result = run(command, **{SWITCH: rule})
        if result.returncode != 0 and re.search(failure, result.stdout, re.M):
            print(f"without {rule}, {test} fails", flush=True)
        else:
            print(f"without {rule}, {test} does not fail as expected:\n{result.stdout[-3000:]}", flush=True)
            unproven.append(rule)
    return unproven


def main():
    if run([BUILD / "ringcached", "--version"], **{SWITCH: "?"}).returncode == 0:
        testlib.skip("the server was built without --enable-debug-commands")
    table = TABLE.read_text()
    rows = dict(ROW.findall(table))
    assert len(rows) == table.count("\nDURABLE_RULE("), "a row has no test"
    rules_of = {}
    for rule in sys.argv[1:] or rows:
        if rows[rule]:
            rules_of.setdefault(rows[rule], []).append(rule)
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        unproven = sum(pool.map(check, rules_of, rules_of.values()), [])
    assert not unproven, unproven
    print(f"{sum(map(len, rules_of.values()))} rules are necessary")


if __name__ == "__main__":
    main()
