"""t/house/linters.py: the versions of the linters whose findings are failures. They are those of Debian 12.

Each release of a linter finds other things, so another version only gives advice. With LINTERS=pinned, as in CI,
another version is a failure."""

import os
import re
import shutil
import subprocess

import house

PINNED = {"clang-format": "14", "eslint": "6.4", "flake8": "5.0", "mypy": "1.0", "shellcheck": "0.9"}
# Only Debian's own build of Node.js looks for modules in /usr/share/nodejs.
ENVIRONMENT = {"MYPYPATH": "t/lib:bench", "NODE_PATH": "/usr/share/nodejs"}


class Linter:
    """Prefers a program with the pinned version in its name, such as clang-format-14."""

    def __init__(self, name):
        self.name = name
        self.program = shutil.which(f"{name}-{PINNED[name]}") or shutil.which(name) or house.skip(f"there is no {name}")
        done = self.run("--version")
        version = re.search(r"\d+(\.\d+)+", done.stdout)
        if done.returncode != 0 or not version:
            raise SystemExit(f"{self.program} --version failed with status {done.returncode}:\n{done.stdout}{done.stderr}")
        self.version = version[0]
        self.is_pinned = f"{self.version}.".startswith(f"{PINNED[name]}.")
        if not self.is_pinned and os.environ.get("LINTERS") == "pinned":
            house.findings += 1
            print(f"{name} is version {self.version}, but LINTERS=pinned requires version {PINNED[name]}")

    def run(self, *arguments, text=""):
        return subprocess.run([self.program, *map(str, arguments)], input=text, cwd=house.root, env=os.environ | ENVIRONMENT,
                              capture_output=True, encoding="utf-8", errors="replace", check=False)

    def complaints(self, done):
        """The output of a run that has failed, as lines."""
        if done.returncode == 0:
            return []
        return (done.stdout + done.stderr).splitlines() or [f"{self.name} exited with status {done.returncode}"]

    def report(self, findings):
        """script/run_tests.py shows the line "advice from ..." beside the test's result."""
        for line in findings:
            print(line if self.is_pinned else f"advice: {line}")
        if self.is_pinned:
            house.findings += len(findings)
        elif findings:
            print(f"advice from {self.name} {self.version} (only version {PINNED[self.name]} can fail this test)")
