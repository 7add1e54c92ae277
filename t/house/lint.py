"""t/house/lint.py: new scripts pass flake8 or shellcheck. New Python scripts outside t/ also pass mypy. The dashboard passes eslint.

A script is new unless older_scripts.txt lists it. That list has the scripts of release 0.1.0 and never grows.
linters.py has the versions."""

import json
import os
import re
from pathlib import Path

import house
from linters import Linter

HERE = Path(__file__).resolve().parent
FLAKE8 = ["flake8", "--config", str(HERE.parent.parent / ".flake8")]
SHELLCHECK = ["shellcheck", "--format=gcc", "--external-sources"]
ESLINT = ["eslint", "--no-eslintrc", "--config", str(HERE.parent.parent / ".eslintrc.json"), "--format=json", "--stdin"]
MYPY = ["mypy", "--scripts-are-modules", "--disallow-untyped-defs", "--follow-imports=silent", "--no-error-summary", "--cache-dir", os.devnull]


def language(path):
    """Returns "python", "shell" or None."""
    with open(house.root / path, "rb") as f:
        first = f.readline(100)
    if path.suffix == ".py" or re.match(rb"#!.*python", first):
        return "python"
    return "shell" if path.suffix == ".sh" or re.match(rb"#!.*\b(ba|da)?sh\b|# shellcheck shell=", first) else None


def check(command, paths):
    if not paths:
        return
    linter = Linter(command[0])
    print(f"{command[0]}: {len(paths)} scripts")
    linter.report(linter.complaints(linter.run(*command[1:], *paths)))


def check_dashboard():
    """Its scripts share one scope, so eslint reads them as one text."""
    paths = house.files(["server/http/dashboard"], {".js"})
    lines = [(path, number, line) for path in paths for number, line in house.lines(path)]
    if not lines:
        return
    linter = Linter(ESLINT[0])
    print(f"eslint: {len(paths)} scripts")
    done = linter.run(*ESLINT[1:], text="\n".join(line for _, _, line in lines))
    if done.returncode != 0 and not done.stdout.startswith("["):
        linter.report(linter.complaints(done))
        return
    findings = []
    for finding in json.loads(done.stdout)[0]["messages"]:
        path, number, _ = lines[finding["line"] - 1]
        findings.append(f"{path}:{number}: {finding['message']} [{finding['ruleId'] or 'syntax'}]")
    linter.report(findings)


older = set((HERE / "older_scripts.txt").read_text(encoding="utf-8").split())
scripts = {path: language(path) for path in house.files(house.ALL) if str(path) not in older}
python = [path for path in scripts if scripts[path] == "python"]
check(FLAKE8, python)
check(SHELLCHECK, [path for path in scripts if scripts[path] == "shell"])
check(MYPY, [path for path in python if path.parts[0] != "t"])
check_dashboard()
house.finish()
