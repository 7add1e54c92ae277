"""t/ringctl/test_completion.py: tab completion: what the engine offers, and the Tab key in bash, zsh and fish."""

import json
import os
import pty
import re
import select
import shutil
import socket
import subprocess
import sys
import tempfile
import termios
import unittest
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

SCRIPTS = Path(__file__).resolve().parents[2] / "contrib" / "completions"
RINGCTL = os.path.abspath(testlib.ringctl_path())
os.environ["RINGCTL_SERVER"] = "127.0.0.1:%d" % testlib.free_ports(1)[0]  # never the default server
ODD_NAME = "b$(id)`id`;&"


def tables(*command):
    return json.loads(run_ringctl("--json", "help", *command).stdout)


def spelling(option):
    return "--" + option["name"] + ("=" if option["argument"] else "")


def offers(*words, **options):
    """The cursor is at the end of the last word."""
    done = run_ringctl("completion", "bash", "--", *words, status=None, **options)
    assert done.stderr == "", done
    return {line.split("\t")[0] for line in done.stdout.splitlines()}


class Tables(unittest.TestCase):
    def test_commands_and_their_options(self):
        names = {row["name"] for row in tables()["commands"]}
        self.assertEqual(offers(""), names)
        self.assertEqual(offers("help", ""), names)
        self.assertEqual(offers("--"), set(map(spelling, tables()["options"])))
        for name in ("status", "nodes", "config", "init", "pools", "users"):
            table = tables(name)
            subcommands = {match[0] for row in table["commands"] if (match := re.match(r"[a-z][a-z-]*", row["arguments"]))}
            self.assertEqual(offers(name, ""), subcommands, name)
            self.assertEqual(offers(name, "-"), set(map(spelling, table["options"])), name)

    def test_positions(self):
        for words, expected in ((["-s", "a:1", "nodes", "-j", "re"], {"remove", "replace"}), (["-jS", "nodes", "statu"], {"status"}),
                                (["--sec", ""], {":files"}), (["-jS", ""], {":files"}), (["--secret=x"], {":files"}), (["-s", ""], set()),
                                (["init", "--dir", ""], {":directories"}), (["export", "--format=r"], {"--format=rdb"}),
                                (["export", "--format", ""], {"rdb", "jsonl"}), (["pools", "--follow", "east", "s"], {"set"}),
                                (["import", "--follow", ""], {":files"}), (["certs", ""], {":directories"}), (["nodes", "add", ""], set()),
                                (["get", "--", "--"], set()), (["--fly", "--timeout=x", "-h", "pin"], {"ping"}), (["fly", ""], set()),
                                (["config", "set", "memory-l"], {"memory-limit"}), (["config", "set", "memory-limit", ""], set()),
                                (["config", "get", "port", "data-"], {"data-dir"}), (["config", "set", "data-"], set()),
                                (["config", "unset", "threads", "conn-"], {"conn-limit"}), (["config", "conn-"], {"conn-limit"})):
            self.assertEqual(offers(*words), expected, words)

    def test_is_installed(self):
        environment = {name: value for name, value in os.environ.items() if not name.startswith(("MAKE", "MFLAGS"))}
        with tempfile.TemporaryDirectory() as root:
            subprocess.run(["make", "-s", "-C", os.path.dirname(testlib.ringcached_path()), "-o", "Makefile", "install-bashcompletionDATA",
                            "install-dist_zshcompletionDATA", "install-dist_fishcompletionDATA", "prefix=/usr", "DESTDIR=" + root],
                           env=environment, timeout=testlib.PATIENCE, check=True)
            for shell, path in (("bash", "bash-completion/completions/ringctl"), ("zsh", "zsh/site-functions/_ringctl"),
                                ("fish", "fish/vendor_completions.d/ringctl.fish")):
                self.assertEqual(Path(root, "usr/share", path).read_text(encoding="utf-8"), run_ringctl("completion", shell).stdout)


class WithNodes(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.home = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        (cls.home / "issued").mkdir()
        (cls.home / "my secret").write_text("0123456789abcdef0123456789abcdef", encoding="ascii")
        cls.port, peer_port, *others = testlib.free_ports(6)
        peers = f"alpha=127.0.0.1:{cls.port}/{peer_port},{ODD_NAME}=127.0.0.1:{others[0]}/{others[1]},c:1=127.0.0.1:{others[2]}/{others[3]}"
        server = testlib.Node(cls.port, ["-t", "1", "--peers", peers, "--node=alpha", "--secret", str(cls.home / "my secret")])
        cls.addClassCleanup(server.kill)
        server.wait_serving()
        cls.server = f"127.0.0.1:{cls.port}"

    def test_node_names(self):
        for words in (["failover"], ["nodes", "remove", "x"], ["nodes", "weight"], ["move", "key"], ["promote", "x"]):
            testlib.wait_for(lambda w=words: offers("-s", self.server, *w, "") == {"alpha", ODD_NAME, "c:1"}, f"the names after {words}")
        testlib.wait_for(lambda: offers("failover", "a", env=dict(os.environ, RINGCTL_SERVER=self.server)) == {"alpha"}, "a remembered server")
        self.assertEqual(offers("-s", self.server, "failover", "alpha", ""), set())

    def test_failures_are_silent(self):
        with socket.create_server(("127.0.0.1", 0)) as mute:
            self.assertEqual(offers("-s", "127.0.0.1:%d" % mute.getsockname()[1], "-t", "600000", "failover", ""), set())
        self.assertEqual(offers("-s", "a:b", "failover", ""), set())
        os.mkfifo(self.home / "issued/pipe")
        self.assertEqual(offers("-s", self.server, "-F", self.home / "issued/pipe", "failover", ""), set())

    def test_an_encrypted_key_does_not_prompt(self):
        key = self.home / "issued/key.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-subj", "/CN=a", "-passout", "pass:secret", "-keyout", key, "-out", f"{key}.crt"],
                       capture_output=True, check=True)
        master, slave = pty.openpty()
        self.addCleanup(os.close, master)
        self.addCleanup(os.close, slave)
        self.assertEqual(offers("-s", self.server, "-C", f"{key}.crt", "-K", key, "failover", "", prefix=("setsid", "-cw"), stdin=slave), set())
        self.assertEqual(select.select([master], [], [], 0)[0], [])

    def press_tab(self, shell, setup):
        """A real shell completes lines."""
        if shutil.which(shell[0]) is None:
            self.skipTest(f"there is no {shell[0]}")
        master, slave = pty.openpty()
        self.addCleanup(os.close, master)
        termios.tcsetwinsize(master, (50, 400))
        environment = dict(os.environ, PATH=os.path.dirname(RINGCTL) + os.pathsep + os.environ["PATH"], TERM="vt100", HOME=str(self.home / "issued"),
                           INPUTRC=os.devnull, XDG_CONFIG_HOME=str(self.home / "issued"), XDG_DATA_HOME=str(self.home / "issued"))
        process = subprocess.Popen(["setsid", "-c", *shell], stdin=slave, stdout=slave, stderr=slave, cwd=self.home, env=environment)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        os.close(slave)

        def run(keys, output):
            """Returns the match of OUTPUT, once the next prompt shows that the shell reads keys again."""
            os.write(master, keys.encode())
            seen = b""
            while not (match := re.search(output + "(?s:.*)ready> ", seen.decode(errors="replace"))):
                self.assertTrue(select.select([master], [], [], testlib.PATIENCE)[0], seen)
                seen += os.read(master, 4096).replace(b"\0", b"")
            return match

        def complete(keys):
            """Ctrl-A puts printf in front of the completed line, which then shows its arguments."""
            return run(f"ringctl {keys}\x01printf '<%s>' \n", r"<ringctl><([^\r\n\x1b]*)>")[1].split("><")
        run(setup + "\n", "")
        self.assertEqual(complete(f"-s {self.server} --sec\tmy\tnod\twei\t"), ["-s", self.server, "--secret=my secret", "nodes", "weight"])
        self.assertEqual(complete("config se\tmemory-l\t"), ["config", "set", "memory-limit"])
        self.assertEqual(complete("export --form\tr\tmy\t"), ["export", "--format=rdb", "my secret"])
        self.assertRegex(complete("certs i\t")[1], "^issued/?$")
        testlib.wait_for(lambda: complete(f"--server={self.server} promote a\tb\tc:\t")[2:] == ["alpha", ODD_NAME, "c:1"], "the names of the nodes")

    def test_bash(self):
        self.press_tab(["bash", "--norc", "-i"], "source <(ringctl completion bash); PS1=ready'> '")

    def test_zsh_with_the_installed_file(self):
        self.press_tab(["zsh", "-f", "-i"], f"bindkey -e; fpath+=('{SCRIPTS}'); autoload compinit; compinit -uD; unsetopt prompt_sp; PS1=ready'> '")

    def test_zsh(self):
        self.press_tab(["zsh", "-f", "-i"], "bindkey -e; autoload compinit; compinit -uD; source <(ringctl completion zsh); unsetopt prompt_sp; PS1=ready'> '")

    def test_fish(self):
        (self.home / "issued/fish/generated_completions").mkdir(parents=True)  # or fish starts to read all manual pages
        self.press_tab(["fish", "-i"],
                       "set fish_autosuggestion_enabled 0; ringctl completion fish | source; function fish_prompt; printf '\\nready%s .' '>'; end")


if __name__ == "__main__":
    unittest.main()
