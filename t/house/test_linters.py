"""t/house/test_linters.py: a linter's findings fail a test if it has the pinned version, and are advice if it has another one.

The linters are stand-ins that print a version and a finding."""

import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from linters import PINNED

HERE = Path(__file__).resolve().parent
SOURCE = HERE.parent.parent
FILES = {"base/x.c": "int x;\n", "script/x.py": "x = 1\n", "script/x.sh": "true\n", "server/http/dashboard/x.js": "x();\n"}
VERSION_LINES = {
    "clang-format": "Debian clang-format version %s",
    "eslint": "v%s",
    "flake8": "%s (mccabe: 0.7.0, pycodestyle: 2.10.0, pyflakes: 2.5.0) CPython 3.11.2 on Linux",
    "mypy": "mypy %s (compiled: yes)",
    "shellcheck": "ShellCheck - shell script analysis tool\nversion: %s\nlicense: GNU General Public License, version 3",
}
FINDING = "x.js:1: a mistake [rule]"
ESLINT_FINDING = '[{"messages": [{"line": 1, "message": "a mistake", "ruleId": "rule"}]}]'


class Linters(unittest.TestCase):
    def setUp(self):
        self.tree = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, text in FILES.items():
            self.write(name, text)

    def write(self, name, text):
        path = self.tree / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)

    def install(self, name, version, output=None):
        ending = f"echo '{output}'; exit 1" if output else """echo '[{"messages": []}]'"""
        self.write(f"bin/{name}", f"#!/bin/sh\nif [ $1 = --version ]; then echo '{VERSION_LINES[name] % version}'; exit; fi\n{ending}\n")

    def check(self, name, version, output, **variables):
        """Only the linter NAME has this version and output. Returns the rule's exit status and output."""
        for other, pinned in PINNED.items():
            self.install(other, pinned + ".1")
        self.install(name, version, ESLINT_FINDING if (name, output) == ("eslint", FINDING) else output)
        rule = "format.py" if name == "clang-format" else "lint.py"
        done = subprocess.run([sys.executable, "-B", HERE / rule, self.tree], env={"PATH": str(self.tree / "bin"), **variables},
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        return done.returncode, done.stdout

    def test_a_finding_of_the_pinned_version_fails(self):
        for name, pinned in PINNED.items():
            for text in FINDING, "unknown option":
                status, output = self.check(name, pinned + ".6", text)
                self.assertEqual((status, text in output, "advice" in output), (1, True, False), output)

    def test_a_finding_of_another_version_is_advice(self):
        for name, pinned in PINNED.items():
            for version, text in ("99.1.0", FINDING), (pinned + "1.0", "unknown option"):
                status, output = self.check(name, version, text)
                self.assertEqual((status, "skipped" in output), (0, False), output)
                self.assertRegex(output, rf"(?m)^advice: .*{text[:12]}.*\nadvice from {name} {version} ")

    def test_ci_requires_the_pinned_versions(self):
        self.write("script/test", '#!/bin/sh\nprintf %s "$LINTERS"\n')
        self.write(".ci/run", (SOURCE / ".ci/run").read_text())
        value = subprocess.check_output([shutil.which("bash"), self.tree / ".ci/run"], env={"PATH": os.environ["PATH"]}, text=True)
        for name, pinned in PINNED.items():
            self.assertEqual(self.check(name, pinned + ".6", None, LINTERS=value)[0], 0)
            status, output = self.check(name, "99.1.0", None, LINTERS=value)
            self.assertEqual((status, f"{name} is version 99.1.0" in output), (1, True), output)

    def test_a_linter_without_a_version_fails(self):
        status, output = self.check("mypy", "unknown", None)
        self.assertEqual((status, "--version failed" in output), (1, True), output)


if __name__ == "__main__":
    unittest.main()
