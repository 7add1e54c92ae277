"""t/ringctl/test_ringctl_config.py: ringctl's remembered connection, and `ringctl config`."""

import json
import os
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402


class Remembered(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.home = Path(directory.name)
        self.file = self.home / ".config" / "ringcache" / "ringctl.conf"
        self.file.parent.mkdir(parents=True)

    def ringctl(self, *arguments, **variables):
        environment = {name: value for name, value in os.environ.items() if name not in ("RINGCTL_CONFIG", "XDG_CONFIG_HOME")}
        done = run_ringctl(*arguments, status=None, env={**environment, "HOME": str(self.home), **variables})
        return done.returncode, done.output

    def test_precedence(self):
        """No server runs at these paths, so the error names the one that was chosen."""
        def chosen(*options, **variables):
            status, text = self.ringctl(*options, "status", **variables)
            self.assertEqual(status, 3, text)
            return Path(text.split(": ")[1]).name
        self.file.write_text(f"server {self.home}/file\n")
        other = self.home / "ringcache" / "ringctl.conf"
        other.parent.mkdir()
        other.write_text(f"server {self.home}/other\n")
        self.assertEqual(chosen(RINGCTL_SERVER="", RINGCTL_WRAPPER="x", XDG_CONFIG_HOME="relative"), "file")
        self.assertEqual(chosen(XDG_CONFIG_HOME=str(self.home)), "other")
        self.assertEqual(chosen(RINGCTL_CONFIG=str(other)), "other")
        self.assertEqual(chosen("--config", other, RINGCTL_CONFIG=str(self.file)), "other")
        self.assertEqual(chosen(RINGCTL_SERVER=f"{self.home}/variable"), "variable")
        self.assertEqual(chosen("-s", f"{self.home}/option", RINGCTL_SERVER=f"{self.home}/variable"), "option")

    def test_files_as_people_save_them(self):
        for path in (self.home / "passwords", self.file.with_name("my login")):
            path.write_text("app:sesame\n")
        with testlib.ringcached(["-t", "1", "-Y", str(self.home / "passwords")]) as server:
            for text, encoding in (("server {}\nuser ~/passwords\ntimeout 60s\n", "utf-8"),
                                   ('# mine\r\nSERVER\t= "{}"  # here\r\nUser = "my login"\r\nNO_TLS\r\ntimeout 60s', "utf-16"),
                                   ("-s {} --user=../../passwords\n-t60000\n", "utf-8-sig")):
                self.file.write_bytes(text.format(server.port).encode(encoding))
                self.assertEqual(self.ringctl("set", "k", "v"), (0, "STORED\n"), text)
            self.assertEqual(self.ringctl("-t", "500", "get", "k", RINGCTL_TLS="yes")[0], 3)
            self.assertEqual(self.ringctl("--no-tls", "get", "k", RINGCTL_TLS="yes"), (0, "v\n"))

    def test_bad_input(self):
        for line, words in (("sever x", "closest valid name is server"), ("server a:b:c", "invalid --server"), ("timeout soon", "invalid --timeout"),
                            ("no-tls =", "requires a value"),
                            ("tls maybe", "yes or no"), ("secret", "requires a value"), ("secret nowhere", "nowhere"),
                            ("force", "only on the command line"), ("include ringctl.conf", "include")):
            self.file.write_text(f"# mine\n{line}\n")
            status, text = self.ringctl("status", **({} if "server" in line else {"RINGCTL_SERVER": f"{self.home}/none"}))
            self.assertEqual(status, 2, text)
            self.assertIn(f"{self.file}:2: ", text)
            self.assertIn(words, text)
        self.assertEqual(self.ringctl("help")[0], 0)
        self.file.write_text(f"server {self.home}/none\n")
        for name in ("RINGCTL_SEVER", "RINGCTL_TIMEOUT", "RINGCTL_DRY_RUN"):
            status, text = self.ringctl("status", **{name: "x"})
            self.assertEqual((status, text.split(": ")[1]), (2, name))


class Config(unittest.TestCase):
    def test_differences(self):
        with tempfile.NamedTemporaryFile("w") as passwords:
            print("app:sesame", file=passwords, flush=True)
            secret, ports = testlib.Secret(), testlib.free_ports(4)
            common = ["--peers=a=127.0.0.1:%d/%d,b=127.0.0.1:%d/%d" % tuple(ports), "--secret=" + secret.name, "-t", "1", "-Y", passwords.name]
            with testlib.Node(ports[0], [*common, "--node=a", "-c", "500"]), testlib.Node(ports[2], [*common, "--node=b", "-c", "600"]):
                def config(*words):
                    return testlib.run("-t", "60s", "-s", "127.0.0.1:%d/%d" % tuple(ports[:2]), "config", *words, program=testlib.ringctl_path())
                # With the secret, ringctl asks the peer ports.
                for login in ("--user=" + passwords.name, "--secret=" + secret.name):
                    text = testlib.wait_for(lambda: "2 of 2 nodes" in (text := config(login)[1]) and text, "both nodes")
                    self.assertEqual([line.split() for line in text.splitlines() if line.startswith("*")],
                                     [["*", "conn-limit", "500", "on", "a"], ["*", "conn-limit", "600", "on", "b"]])
                    found = json.loads(config(login, "--json")[1])
                    self.assertEqual(found["differences"], {"conn-limit": {"500": ["a"], "600": ["b"]}})
                    self.assertEqual((found["per_node"]["node"], found["common"]["threads"]), ({"a": ["a"], "b": ["b"]}, "1"))
                    for hidden in ("sesame", Path(secret.name).read_text()):
                        self.assertNotIn(hidden, text + json.dumps(found))
                self.assertEqual(json.loads(config(login, "--json", "THREADS")[1])["common"], {"threads": "1"})
                self.assertEqual(config(login, "fly")[0], 2)


if __name__ == "__main__":
    unittest.main()
