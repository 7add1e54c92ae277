"""t/cli/test_config.py: --config, RINGCACHE_OPT_*, --check-config, reloads and `stats config`."""

import os
import signal
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
from testlib import IS_ROOT, Secret, Server, run, wait_for  # noqa: E402

CLEAN = "memory-limit 100\nthreads 2\neviction lru\ndisable-cas\nidle_timeout 30\nno-pin\n"
EXPECTED = {"memory-limit": "100", "threads": "2", "eviction": "lru", "disable-cas": "yes", "idle_timeout": "30", "pin": "no"}


class Config(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.directory.chmod(0o755)
        self.path = self.directory / "main.conf"
        self.option = f"--config={self.path}"

    def write(self, text):
        self.path.write_bytes(text if isinstance(text, bytes) else text.encode())
        self.path.chmod(0o644)

    def serve(self, text, *options, **more):
        self.write(text)
        return Server(self.option, *options, verbose=0, **more)

    def check(self, text, *options):
        self.write(text)
        return run(self.option, "--check-config", "-u", "nobody", *options)

    def reload(self, server, text=None):
        before = server.stats()["config_reloads"]
        if text is not None:
            self.write(text)
        server.process.send_signal(signal.SIGHUP)
        wait_for(lambda: server.stats()["config_reloads"] != before, "the reload")
        return server.stats()

    def assert_config(self, server, expected):
        config = server.stats("config")
        self.assertEqual({name: config[name] for name in expected}, expected)

    def test_files_as_people_save_them(self):
        crlf = CLEAN.replace("\n", "\r\n")
        for text in (CLEAN, crlf.encode("utf-8-sig"), crlf.encode("utf-16"), CLEAN.replace("\n", "\r"), CLEAN.strip(),
                     CLEAN.upper().replace("-", "_"), CLEAN.replace(" ", "\t=\t").replace("\n", " # it's so\n"),
                     "memory-limit '100MB'\nthreads: 2#two\neviction=\"lru\"\ndisable-cas On\nidle-timeout 30s\npin false",
                     "-m 100 -t2\n--eviction lru\n-C\n-o idle_timeout=30\n--no-pin\n"):
            with self.subTest(text=text), self.serve(text) as server:
                self.assert_config(server, EXPECTED)

    def test_debian_memcached_conf(self):
        text = "# comment\n-d\nlogfile /var/log/memcached.log\n-m 80\n-p 11211\n-u memcache\n-l 127.0.0.1\n-P /none/memcached.pid\n"
        with self.serve(text) as server:
            self.assert_config(server, {"memory-limit": "80", "daemon": "no", "pidfile": "/none/memcached.pid"})

    def test_audited_prefixes_are_hidden(self):
        with self.serve("audit-keys private:") as server:
            self.assert_config(server, {"audit-keys": "(hidden)"})

    def test_precedence(self):
        variables = {"RINGCACHE_OPT_MEMORY_LIMIT": "200", "RINGCACHE_OPT_THREADS": "2", "RINGCACHE_OPT_DISABLE_CAS": "no",
                     "RINGCACHE_OPT_CONN_LIMIT": "", "RINGCACHE_PORT": "tcp://127.0.0.1:1"}
        text = "memory-limit 100\nthreads 3\nconn-limit 50\ndisable-cas\nlisten 127.0.0.2\nstate-dir state\n"
        with mock.patch.dict(os.environ, variables), self.serve(text, "-t", "1") as server:
            self.assert_config(server, {"memory-limit": "200", "threads": "1", "conn-limit": "50", "disable-cas": "no",
                                        "listen": "127.0.0.1", "state-dir": str(self.directory / "state")})
            server.wait_output(f"memory-limit 200 from RINGCACHE_OPT_MEMORY_LIMIT overrides 100 from {self.path}:1")
            server.wait_output("threads 1 from the command line overrides 2 from RINGCACHE_OPT_THREADS")

    def test_lists_grow_within_the_files(self):
        (self.directory / "more.conf").write_text("listen 127.0.0.2\n")
        self.assertIn("overrides 127.0.0.1,127.0.0.2 from", self.check("listen 127.0.0.1\ninclude more.conf", "-l", "127.0.0.3")[1])

    def test_errors_give_file_line_and_closest_name(self):
        (self.directory / "users").touch()
        for line, message in (("memroy-limit 5", '"memory-limit"'), ("--thraeds=2", '"threads"'), ("-o idle_timout=2", '"idle_timeout"'),
                              ("eviction lur", 'did you mean "lru"'), ("threads many", "threads"), ("threads", "requires a value"),
                              ("-m", "requires a value"), ("-Q", "unknown option -Q"), ("pin maybe", "yes or no"),
                              ("users usres", 'did you mean "users"'), ("include main.conf", "include loop"),
                              ("listen a:b", "Invalid port"), ("peers a=h:x", "a=h:x"), ("max-item-size 10", "1024"),
                              ("help", "command line"), ("replicas 2", "--peers"), ("a\0", "NUL"),
                              ("ssl_min_version 9", "ssl_min_version"), ("-o ssl_keyformat=jks", "PEM or DER"), ("ssl_ciphers none", "cipher"),
                              ("memory-file none/items", "directory"), ("memory-file .", "is a directory"),
                              ("unix-socket none/socket", "directory"), ("log-file none/log", "directory"),
                              ("maxmemory 1gb", '"memory-limit"'), ("BIND 127.0.0.1", '"listen"'),
                              ("warm-from a:x", "a:x"), ("warm-hash dali", 'did you mean "dalli"'), ("cluster-id my shop", "spaces"),
                              ("enable-shutdown =", "requires a value"), ("enable-shutdown: # blank", "requires a value"),
                              ('unix-socket ""', "requires a value"), ("-l ''", "requires a value"), ("--include=x", '"include PATH"')):
            with self.subTest(line=line):
                status, said = self.check(f"# first\nconn-limit 10\n{line}\n")
                self.assertIn(status, (64, 78))
                self.assertIn(f"{self.path}:3: ", said)
                self.assertIn(message, said)
        self.assertIn("1 MiB", self.check("#" * (1 << 21))[1])
        self.assertIn('did you mean "main.conf"', run(f"--config={self.directory}/mian.conf")[1])
        with mock.patch.dict(os.environ, RINGCACHE_OPT_THREDS="2"):
            self.assertRegex(self.check("")[1], 'RINGCACHE_OPT_THREDS: .*"threads"')

    def test_errors_show_no_password(self):
        for line in "warm-from memcached://app:hunter2@127.0.0.1", "requirepass hunter2":
            status, said = self.check(line)
            self.assertEqual(status, 78)
            self.assertNotIn("hunter2", said)

    def test_check_needs_no_user(self):
        self.write("threads 2\n")
        self.assertEqual(run(self.option, "--check-config"),
                         (0, "the configuration is valid\nmemory: 75 MiB when full, and at most 1125 MiB at the peak\n"
                             "provide 100 MiB; the peak assumes that 1024 clients use up every buffer at once, as with huge pipelines or transactions\n"))
        if IS_ROOT:
            self.write("threads 2\nuser nobdy\n")
            self.assertEqual(run(self.option, "--check-config"), (78, f'{self.path}:2: the user "nobdy" does not exist\n'))

    def test_check_prints_pools_and_regions(self):
        status, said = self.check("region west\nremote east servers=127.0.0.1:1 tls=no\nremote south servers=127.0.0.1:2 tls=no\n"
                                  "pool default ttl=1h\npool carts prefix=cart: share=deletes follow=east max-stale=off\n")
        lines = [line.split("#")[0].split() for line in said.splitlines() if "# from" in line]
        self.assertEqual((status, lines), (0, [["pool", "default,ttl=1h"], ["pool", "carts,prefix=cart:,share=deletes,follow=east,max-stale=off"],
                                               ["region", "west"],
                                               ["remote", "east,servers=127.0.0.1:1,tls=no"], ["remote", "south,servers=127.0.0.1:2,tls=no"]]), said)

    def test_check_opens_no_port_and_creates_nothing(self):
        secret = Secret()
        with Server() as server:
            text = f"listen 127.0.0.1\nport {server.port}\nhttp 127.0.0.1:{server.port}\nmemory-file items\npidfile pid\n" \
                f"peers a=127.0.0.1/1\nsecret {secret.name}\n"
            self.assertRegex("%d %s" % self.check(text), r"^0 the configuration is valid\nmemory: .*\nprovide .*\n$")
        self.assertEqual(os.listdir(self.directory), ["main.conf"])
        (self.directory / "junk").write_text("junk\n")
        for line in ("users junk", "secret junk", "enable-ssl\nssl_chain_cert junk", "node b", "memory-file none/items"):
            self.assertNotEqual(self.check(text + line)[0], 0, line)

    def test_reload(self):
        with self.serve("memory-limit 64\nthreads 1\n") as server:
            stats = self.reload(server, "memory-limit 128\nthreads 2\ndisable-flush-all\nconn-limit 99\n")
            self.assertEqual([stats[name] for name in ("limit_maxbytes", "threads", "max_connections", "config_restart_needed")],
                             [str(128 << 20), "1", "99", "1"])
            client = server.connect()
            self.assertIn(b"ERROR", client.ask(b"flush_all\r\n"))
            server.wait_output("threads needs a restart to change from 1 to 2")
            self.assertEqual(client.ask(b"cache_memlimit 100\r\n"), b"OK\r\n")
            stats = self.reload(server, "memory-limit 128\nthreads 1\n")
            self.assertEqual((stats["limit_maxbytes"], stats["config_restart_needed"]), (str(100 << 20), "0"))
            self.assertEqual(client.ask(b"flush_all\r\n"), b"OK\r\n")

    def test_a_failed_reload_changes_nothing(self):
        with self.serve("memory-limit 64\n") as server:
            before = server.stats("config")
            for text in ("memory-limit 128\nconn-limit 9\nnonsense\n", "conn-limit 9\nmemory-limit 8t\n"):
                self.assertEqual(self.reload(server, text)["config_reload_failed"], "1")
                self.assertEqual(server.stats("config"), before)
            server.wait_output(f"keeping the current one: {self.path}:3: unknown option")
            if IS_ROOT:
                self.path.chmod(0o600)
                self.reload(server)
                server.wait_output("let that user read the configuration")
            self.assertEqual(self.reload(server, "")["config_reload_failed"], "0")


if __name__ == "__main__":
    unittest.main()
