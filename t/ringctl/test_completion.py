"""t/ringctl/test_completion.py: the bash completion offers what ringctl's tables of commands and options have."""

import json
import os
import pty
import re
import select
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from forms import sized  # noqa: E402

SCRIPT = Path(__file__).resolve().parents[2] / "contrib" / "completions" / "ringctl"
os.environ["PATH"] = os.path.dirname(os.path.abspath(testlib.ringctl_path())) + os.pathsep + os.environ["PATH"]
DRIVER = 'set -eu; . "$0"; COMP_WORDS=(ringctl "$@"); COMP_CWORD=$#; _ringctl; printf "%s\\n" "${COMPREPLY[@]}"'


def tables(*command):
    return json.loads(testlib.run("--json", "help", *command, program=testlib.ringctl_path())[1])


def spelling(option):
    return "--" + option["name"] + ("=" if option["argument"] else "")


class Completion(unittest.TestCase):
    def setUp(self):
        self.directory = tempfile.TemporaryDirectory()
        self.addCleanup(self.directory.cleanup)
        Path(self.directory.name, "my secret").touch()
        Path(self.directory.name, "issued").mkdir()

    def offers(self, *words):
        """WORDS are split as bash splits them. The cursor is at the end of the last one."""
        done = subprocess.run(["bash", "-c", DRIVER, SCRIPT, *words], cwd=self.directory.name, capture_output=True, text=True,
                              timeout=testlib.PATIENCE, check=False)
        self.assertEqual((done.returncode, done.stderr), (0, ""), words)
        return {line for line in done.stdout.splitlines() if line}

    def test_commands_and_their_options(self):
        names = {row["name"] for row in tables()["commands"]}
        self.assertEqual(self.offers(""), names)
        self.assertEqual(self.offers("help", ""), names)
        self.assertEqual(self.offers("--"), set(map(spelling, tables()["options"])))
        for name in names - {"help", "backup", "certs", "import", "export", "verify", "restore"}:
            table = tables(name)
            subcommands = {match[0] for row in table["commands"] if (match := re.match(r"[a-z][a-z-]*", row["arguments"]))}
            files = {"my secret", "issued"} if name in ("backup", "restore") else set()
            self.assertEqual(self.offers(name, ""), subcommands | files, name)
        for name in names:
            self.assertEqual(self.offers(name, "-"), set(map(spelling, tables(name)["options"])), name)

    def test_arguments_of_options(self):
        commands = self.offers("")
        self.assertEqual((self.offers("pools", "--follow", ""), self.offers("pools", "--follow", "east", "s")), (set(), {"set"}))
        options = tables()["options"]
        one_of_each_kind = {(option["argument"], bool(option["letter"])): option for option in options}.values()
        for option in sized(one_of_each_kind, options):
            if option["argument"] == "REGIONS":  # without the command pools, --follow is the flag of import
                continue
            expected = {None: commands, "FILE": {"my secret", "issued"}}.get(option["argument"], set())
            for word in ["--" + option["name"], *(dash + option["letter"] for dash in ("-", "-j") if option["letter"])]:
                self.assertEqual(self.offers(word, ""), expected, word)
            if option["argument"]:
                self.assertEqual(self.offers("--" + option["name"], "="), expected, option)
                self.assertEqual(self.offers("--" + option["name"], "=", "x", "statu"), {"status"}, option)

    def test_positions(self):
        self.assertEqual(self.offers("-s", "10.0.0.1", ":", "11211", "nodes", "-j", "re"), {"remove", "replace"})
        self.assertEqual(self.offers("-s", "[", "::", "1]", ":", "11211", "-S", "nodes", "statu"), {"status"})
        self.assertEqual(self.offers("nodes", "add", ""), set())
        self.assertEqual(self.offers("get", "--", "--"), set())
        self.assertEqual(self.offers("certs", ""), {"issued"})
        self.assertEqual(self.offers("import", ""), {"my secret", "issued"})

    def test_tab_key(self):
        """A real shell completes the line. A function in place of ringctl prints the arguments."""
        master, slave = pty.openpty()
        self.addCleanup(os.close, master)
        shell = subprocess.Popen(["bash", "--norc", "-i"], stdin=slave, stdout=slave, stderr=slave, cwd=self.directory.name, start_new_session=True,
                                 env={"PATH": os.environ["PATH"], "TERM": "dumb", "INPUTRC": os.devnull, "HISTFILE": "", "PS1": "ready> ", "SCRIPT": SCRIPT})
        self.addCleanup(shell.wait)
        self.addCleanup(shell.kill)
        os.close(slave)

        def until_prompt():
            seen = b""
            while not seen.endswith(b"\nready> ") and seen != b"ready> ":
                self.assertTrue(select.select([master], [], [], testlib.PATIENCE)[0], seen)
                seen += os.read(master, 4096)
            return seen
        until_prompt()
        os.write(master, b'. "$SCRIPT"; ringctl() { printf "<%s>" "$@"; echo; }\n')
        until_prompt()
        os.write(master, b"ringctl -s a:1 --sec\tmy\tnod\twei\t\n")
        self.assertIn(b"<-s><a:1><--secret=my secret><nodes><weight>", until_prompt())

    def test_is_installed(self):
        environment = {name: value for name, value in os.environ.items() if not name.startswith(("MAKE", "MFLAGS"))}
        subprocess.run(["make", "-s", "-C", os.path.dirname(testlib.ringcached_path()), "-o", "Makefile", "install-bashcompletionDATA",
                        "prefix=/usr", "DESTDIR=" + self.directory.name], env=environment, timeout=testlib.PATIENCE, check=True)
        self.assertEqual(Path(self.directory.name, "usr/share/bash-completion/completions/ringctl").read_bytes(), SCRIPT.read_bytes())


if __name__ == "__main__":
    unittest.main()
