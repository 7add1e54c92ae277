"""t/house/lint.py: new scripts pass flake8 or shellcheck. New Python scripts outside t/ also pass mypy. The dashboard passes eslint.

A script is new unless older_scripts.txt lists it. That list has the scripts of release 0.1.0 and never grows."""

import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import house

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
    if not shutil.which(command[0]):
        house.skip(f"there is no {command[0]}")
    done = subprocess.run([*command, *map(str, paths)], cwd=house.root, env=dict(os.environ, MYPYPATH="t/lib:bench"),
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    print(f"{command[0]}: {len(paths)} scripts")
    if done.returncode != 0:
        for line in done.stdout.splitlines() or [f"{command[0]} exited with status {done.returncode}"]:
            house.findings += 1
            print(line)


def check_dashboard():
    """Its scripts share one scope, so eslint reads them as one text."""
    paths = house.files(["server/http/dashboard"], {".js"})
    lines = [(path, number, line) for path in paths for number, line in house.lines(path)]
    if not lines:
        return
    if not shutil.which("eslint"):
        house.skip("there is no eslint")
    # Only Debian's own build of Node.js looks for modules in this directory.
    done = subprocess.run(ESLINT, input="\n".join(line for _, _, line in lines), env=dict(os.environ, NODE_PATH="/usr/share/nodejs"),
                          stdout=subprocess.PIPE, encoding="utf-8", check=False)
    print(f"eslint: {len(paths)} scripts")
    for finding in json.loads(done.stdout)[0]["messages"]:
        path, number, _ = lines[finding["line"] - 1]
        house.find(path, number, f"{finding['message']} [{finding['ruleId'] or 'syntax'}]")


older = set((HERE / "older_scripts.txt").read_text(encoding="utf-8").split())
scripts = {path: language(path) for path in house.files(house.ALL) if str(path) not in older}
python = [path for path in scripts if scripts[path] == "python"]
check(FLAKE8, python)
check(SHELLCHECK, [path for path in scripts if scripts[path] == "shell"])
check(MYPY, [path for path in python if path.parts[0] != "t"])
check_dashboard()
house.finish()
