"""t/cli/test_asked_logins.py: input that asks for a password takes effect, stops the start, or gets a warning."""

import os
import shlex
import signal
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
from resp import Resp  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402
from testlib import Connection, Server, free_ports, ringcached_path, run  # noqa: E402

ENTRY_POINT = Path(__file__).resolve().parents[2] / "contrib/container/docker-entrypoint.sh"
IMAGE = f"sh {ENTRY_POINT}"
NOAUTH = "NOAUTH Authentication required."


class Directory(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.directory.chmod(0o777)
        for name in ("redis-server", "valkey-server", "ringcached"):
            (self.directory / name).symlink_to(os.path.abspath(ringcached_path()))
        self.enterContext(mock.patch.dict(os.environ, PATH=f"{self.directory}:{os.environ['PATH']}", RINGCACHE_OPT_THREADS="1",
                                          RINGCACHE_OPT_USER="nobody", RINGCACHE_OPT_MEMORY_LIMIT="64", SKIP_DROP_PRIVS="1"))
        for name in [name for name in os.environ if name.startswith(("REDIS_", "VALKEY_", "MEMCACHED_", "ALLOW_EMPTY"))]:
            del os.environ[name]

    def write(self, name, text, encoding="utf-8"):
        (self.directory / name).parent.mkdir(exist_ok=True)
        (self.directory / name).write_bytes(text.encode(encoding))

    def check(self, words, program="ringcached", **variables):
        """The status and the output of --check-config."""
        program, *words = shlex.split(f"{program} --check-config {words}")
        return run(*words, program=program, cwd=self.directory, env={**os.environ, **variables})

    def assert_says(self, outcome, status, *parts):
        self.assertEqual(outcome[0], status, outcome[1])
        for part in parts:
            self.assertIn(part, outcome[1])
        self.assertNotIn("hunter2", outcome[1])


class StrayArguments(Directory):
    def test_a_file_that_asks_for_a_login(self):
        self.write("etc/secret.conf", "requirepass hunter2\n")
        for name, text, option in (("redis.conf", "unknown 1\nrequirepass hunter2\n", "redis-conf"),
                                   ("no_extension", "port 1\raclfile users.acl", "redis-conf"),
                                   ("users.acl", "user app on >hunter2 ~* +@all\n", "redis-conf"),
                                   ("etc/from_here.conf", "include etc/sec*.conf\n", "redis-conf"),
                                   ("etc/from_file.conf", "include sec*.conf\n", "redis-conf"),
                                   ("from_dir.conf", "dir etc\ninclude sec*.conf\n", "redis-conf"),
                                   ("memcached.conf", "-d\nlogfile /var/log/m.log\n-m 64\n-S\n", "config"),
                                   ("own.conf", "users = users\n", "config"),
                                   ("both.conf", "redis-conf etc/secret.conf\n", "config"),
                                   ("users", f"app sha256:{'0' * 64} all\n", "users"),
                                   ("passwords", "app:hunter2\n", "auth-file"),
                                   ("digits", "app:20481632\n", "auth-file")):
            self.write(name, text)
            self.assert_says(self.check(name), 64, "asks for a login", f"write --{option}={name}\n")
        self.write("redis.conf", "# é\r\nREQUIREPASS hunter2\r\n", "utf-16")
        self.write("plain.conf", "maxmemory 1gb\n")
        for words in "-m 8 plain.conf redis.conf", "-- redis.conf", "redis.conf --protected-mode yes":
            self.assert_says(self.check(words), 64, "redis.conf:2: ")
        self.assert_says(self.check("plain.conf redis.conf", RINGCACHE_OPT_PROFILE="redis"), 64, "redis.conf:2: ")

    def test_a_file_that_cannot_be_read(self):
        (self.directory / "mounted.conf").mkdir()
        (self.directory / "dangling").symlink_to("nowhere")
        os.mkfifo(self.directory / "pipe.conf")
        self.write("includes.conf", "include missing.conf\n")
        self.write("wide.conf", "requirepass hunter2\n", "utf-16-le")
        for name in "missing.conf", "etc/redis", "mounted.conf", "dangling", "pipe.conf", "includes.conf", "no/memcached.conf", "wide.conf":
            self.assert_says(self.check(name), 64, f"write --redis-conf={name}")

    def test_a_dash_names_standard_input(self):
        self.write("redis.conf", "requirepass hunter2\n")
        for before, after, status, text in (("", "<redis.conf", 64, "write --redis-conf=/dev/stdin\n"),
                                            ("cat redis.conf |", "", 64, "write --redis-conf=/dev/stdin "),
                                            ("", "</dev/null", 0, 'ignoring the argument "-"')):
            self.assert_says(self.check("", f"sh -c '{before} ringcached - $0 {after}'"), status, text)

    def test_words_that_ask_for_a_login(self):
        for words in "requirepass hunter2", "'requirepass hunter2'", "-- --requirepass=hunter2", "-- -S", "users=file":
            self.assert_says(self.check(words), 64, "asks for a login")
        for words in "--user default on '>hunter2' '~*' +@all", "'--user app on >hunter2'":
            self.assert_says(self.check(words), 1, "add --profile=redis")

    def test_other_arguments_are_ignored(self):
        self.write("memcached.conf", "-d\nlogfile /var/log/m.log\n-u memcache\n# -S\n")
        self.write("redis.conf", 'requirepass ""\nuser default on nopass ~* &* +@all\ninclude memcached.conf\n')
        self.write("dump.rdb", "REDIS0009\xff" + 8 * "\0")
        (self.directory / "data").mkdir()
        words = "memcached.conf redis.conf dump.rdb data 11211 10.0.0.0/8 /run.sh /usr/bin/memcached /dev/null >> /var/log/none 2>&1"
        self.assert_says(self.check(words), 0, *[f'ignoring the argument "{word}"' for word in words.split()])

    def test_the_image_accepts_a_missing_memcached_conf(self):
        for command in "etc/memcached.conf", "memcached etc/memcached.conf":
            self.assert_says(self.check("", f"{IMAGE} {command}"), 0, "ignoring the argument")
        self.write("etc/memcached.conf", "-Y /etc/passwords\n")
        self.assert_says(self.check("", f"{IMAGE} etc/memcached.conf"), 64, "--config=etc/memcached.conf")


class Warnings(Directory):
    def test_a_login_without_effect(self):
        self.write("empty.acl", "\ufeff# no users\r\n\r\n")
        self.write("redis.conf", "requirepass hunter2\n")
        self.write("plain.conf", "")
        for words, warning in (("--aclfile empty.acl", "warning: command line:3: the aclfile"),
                               ("--requirepass ''", "requirepass is empty"),
                               ("redis.conf --user default on nopass +@all", "which overrides requirepass"),
                               ("--redis-conf=redis.conf --redis-conf=plain.conf", "a later option replaces the file"),
                               ("-o ssl_verify_mode=2", "clients need no certificate")):
            self.assert_says(self.check("--profile=redis " + words), 0, warning)
        self.assert_says(self.check("", MEMCACHED_SASL_PWDB="passwords"), 0, "without -S")

    def test_a_password_that_ends_in_a_space(self):
        for end in " ", "":
            self.write("password", f"hunter2{end}\r\n")
            self.write("redis.conf", f'requirepass "hunter2{end}" \n')
            outcomes = [self.check("--profile=redis " + words) for words in (
                "--password-file=password", "redis.conf", f"--requirepass 'hunter2{end}'", f"--user app on '>hunter2{end}'")]
            outcomes.append(self.check("", IMAGE, REDIS_PASSWORD_FILE="password"))
            for outcome in outcomes:
                self.assert_says(outcome, 0)
                self.assertEqual("ends in a space" in outcome[1], end == " ", outcome[1])
            done = run_ringctl("--users", str(self.directory / f"users{len(end)}"), "users", "add", "app", "all", input=f"hunter2{end}\n".encode())
            self.assertEqual("ends in a space" in done.stderr, end == " ", done.stderr)


class BitnamiVariables(Directory):
    def serve(self, command, **variables):
        self.port, = free_ports(1)
        program, *words = shlex.split(command)
        with mock.patch.dict(os.environ, RINGCACHE_OPT_LISTEN="127.0.0.1", RINGCACHE_OPT_PORT=str(self.port), **variables):
            server = Server(*words, program=program, listen=False, user=None, verbose=0, cwd=self.directory)
        return server.wait_output("started release")

    def assert_password(self, *login):
        with Resp(self.port) as c:
            replies = c.pipeline([["GET", "k"], ["AUTH", "wrong"], ["AUTH", *login], ["GET", "k"]])
        self.assertEqual([replies[0], replies[1][:9], *replies[2:]], [NOAUTH, "WRONGPASS", "OK", None])

    def test_they_set_the_password(self):
        self.write("password", "\ufeffhunter2\r\n  \r\n")
        self.write("users.acl", "user default on >hunter2 ~* +@all\n")
        self.write("open.conf", "user default on nopass ~* +@all\nrename-command flushall ''\n")
        for command, variables in (("redis-server", {"REDIS_PASSWORD": "hunter2", "ALLOW_EMPTY_PASSWORD": "yes"}),
                                   ("valkey-server", {"VALKEY_PASSWORD": "hunter2\n", "REDIS_PASSWORD": "other"}),
                                   ("sh -c 'exec redis-server open.conf'", {"REDIS_PASSWORD_FILE": "password", "REDIS_PASSWORD": "other"}),
                                   ("--profile=redis", {"VALKEY_ACLFILE": "users.acl", "MEMCACHED_PASSWORD": "other"}),
                                   ("redis-server --requirepass hunter2", {"REDIS_PASSWORD_FILE": "missing"}),
                                   ("", {"REDIS_PASSWORD": "hunter2"})):
            with self.subTest(command=command), self.serve(f"{IMAGE} {command}", **variables) as server:
                self.assert_password("hunter2")
                self.assertNotIn("hunter2", server.output() + Path(f"/proc/{server.pid}/cmdline").read_text())

    def test_a_reload_reads_the_file_again(self):
        self.write("password", "first")
        with self.serve(f"{IMAGE} redis-server", REDIS_PASSWORD_FILE="password") as server:
            self.write("password", "second")
            server.process.send_signal(signal.SIGHUP)
            server.wait_output("reloaded")
            self.assert_password("second")

    def test_memcached_keeps_its_defaults_and_its_probe(self):
        for name, variables in ("root", {}), ("app", {"MEMCACHED_USERNAME": "app"}):
            with self.serve(f"{IMAGE} memcached", MEMCACHED_PASSWORD="hunter2", **variables), Connection(self.port) as text:
                self.assert_password(name, "hunter2")
                login = f"{name} hunter2".encode()
                self.assertEqual(text.ask(b"set login 0 0 %d\r\n%s\r\n" % (len(login), login)), b"STORED\r\n")
                self.assertEqual(text.stats("settings")["profile"], "cache")
                for password, status in ("hunter2", 0), ("", 1):
                    run_ringctl("ready", at=self.port, status=status, env={**os.environ, "RINGCACHE_IMAGE_DATA": ".", "MEMCACHED_PASSWORD": password})

    def test_where_they_do_not_apply(self):
        for command, variables in (("redis-server", {"REDIS_PASSWORD": "hunter2"}),
                                   (f"{IMAGE} memcached", {"REDIS_PASSWORD": "hunter2"}),
                                   (f"{IMAGE} redis-server", {"MEMCACHED_PASSWORD": "hunter2", "REDIS_PASSWORD": ""})):
            with self.serve(command, **variables) as server, Resp(self.port) as c:
                self.assertIsNone(c.call("GET", "k"))
                self.assertEqual("_PASSWORD is not used" in server.output(), command != "redis-server")

    def test_requests_that_cannot_be_met(self):
        self.write("empty", "\n")
        self.write("password", "hunter2")
        for name, value in (("REDIS_PASSWORD_FILE", "missing"), ("REDIS_PASSWORD_FILE", "empty"), ("REDIS_ACLFILE", "missing"),
                            ("ALLOW_EMPTY_PASSWORD", "no"), ("REDIS_EXTRA_FLAGS", "--hz 5 --requirepass hunter2"),
                            ("REDIS_ARGS", "--requirepass hunter2"), ("MEMCACHED_EXTRA_FLAGS", "-S")):
            self.assert_says(self.check("", IMAGE, **{name: value}), 78, name)
            self.assert_says(self.check("--password-file=password", IMAGE, **{name: value}), 0)


if __name__ == "__main__":
    unittest.main()
