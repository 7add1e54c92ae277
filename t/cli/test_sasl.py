#!/usr/bin/python3
"""-S with the users of saslpasswd2, with memcached.conf, and with NAME@HOST in a password file."""

import contextlib
import hmac
import os
import socket
import subprocess
import sys
import tempfile
import unittest
import unittest.mock
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import testlib  # noqa: E402
from test_auth import AUTH, LIST, STEP, USER, has_libsasl, reply, request, sasl, sasl_works  # noqa: E402
from testlib import IS_ROOT, Server  # noqa: E402

HOST = socket.gethostname()
IN, REFUSED, CONTINUE = 0, 0x20, 0x21
CLIENTS = {
    "pylibmc": ["/usr/bin/python3", "-c", """import pylibmc, sys
pylibmc.Client(["127.0.0.1:" + sys.argv[1]], binary=True, username=sys.argv[2], password=sys.argv[3]).set("k", "v")"""],
    "php": ["php", "-r", """$m = new Memcached(); $m->setOption(Memcached::OPT_BINARY_PROTOCOL, true);
$m->setSaslAuthData($argv[2], $argv[3]); $m->addServer("127.0.0.1", (int)$argv[1]); exit($m->set("k", "v") ? 0 : 1);"""],
    "dalli": ["ruby", "-rdalli", "-e", 'Dalli::Client.new("127.0.0.1:" + ARGV[0], username: ARGV[1], password: ARGV[2], socket_timeout: 60).set("k", "v")'],
}


def client_works(name, server, user="alice", password="secret"):
    return subprocess.run([*CLIENTS[name], str(server.port), user, password], capture_output=True, check=False).returncode == 0


def ask(client, *packet):
    client.send(request(*packet))
    return reply(client)


def begin_cram(client):
    status, challenge = ask(client, AUTH, b"CRAM-MD5")
    assert status == CONTINUE, status
    return challenge


def end_cram(client, challenge, user=b"alice", password=b"secret"):
    return ask(client, STEP, b"CRAM-MD5", user + b" " + hmac.new(password, challenge, "md5").hexdigest().encode())[0]


def cram_works(server, user=b"alice", password=b"secret"):
    with server.connect() as client:
        return end_cram(client, begin_cram(client), user, password) == IN


class WithDirectory(unittest.TestCase):
    """SASL_CONF_PATH is a directory of the test's own."""

    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="ringcache-")))
        self.directory.chmod(0o755)
        self.enterContext(unittest.mock.patch.dict(os.environ, SASL_CONF_PATH=str(self.directory)))
        self.config, self.database = self.directory / "memcached.conf", self.directory / "db"
        self.configure()

    def configure(self, lines=""):
        self.config.write_text(f"sasldb_path: {self.database}\n{lines}\n")

    def use_password_file(self, text):
        path = self.directory / "passwords"
        path.write_text(text)
        path.chmod(0o644)
        os.environ["MEMCACHED_SASL_PWDB"] = str(path)
        return path

    def assert_logins(self, server, right, wrong=()):
        for user in *right, *wrong:
            self.assertEqual(sasl_works(server, user.encode(), b"secret"), user in right, user)
            self.assertFalse(sasl_works(server, user.encode(), b"secre"), user)


class PasswordFile(WithDirectory):
    def test_name_at_host(self):
        self.use_password_file(f"alice@{HOST}:secret\r\n bob@{HOST.upper()} : secret\ncarol:secret\ndave@x{HOST}:secret\n")
        with Server("-S") as server:
            self.assert_logins(server, ["alice", f"alice@{HOST}", "bob", "carol", f"carol@{HOST}", f"dave@x{HOST}"],
                               ["dave", f"dave@{HOST}", "alice@", "alice@elsewhere", "Alice", f"@{HOST}"])
            self.assertEqual(server.connect().ask(b"AUTH alice secret\r\n"), b"+OK\r\n")
            self.assertTrue(client_works("pylibmc", server))

    def test_file_of_another_host(self):
        path = self.use_password_file("alice@elsewhere:secret\n")
        self.config.write_text(f"mech_list: plain cram-md5\nsasldb_path: {path}\n")
        with Server("-S") as server:
            self.assert_logins(server, ["alice@elsewhere"], ["alice"])
            self.assertEqual(ask(server.connect(), LIST), (0, b"PLAIN"))
            server.wait_output(f"this host's realm, @{HOST}")

    def test_auth_file_has_no_realms(self):
        with Server("-Y", self.use_password_file(f"alice@{HOST}:secret\n")) as server:
            self.assertIn(b"WRONGPASS", server.connect().ask(b"AUTH alice secret\r\n"))


class Database(WithDirectory):
    def setUp(self):
        if not has_libsasl():
            self.skipTest("built without libsasl2")
        super().setUp()
        self.saslpasswd("alice")

    def saslpasswd(self, *arguments, password=b"secret", prefix=()):
        """The file is for its owner alone. If that is root, the server loses the right to open it."""
        subprocess.run([*prefix, "saslpasswd2", "-a", "memcached", "-p", "-f", self.database, *arguments], input=password, check=True)
        self.database.chmod(0o600)

    def assert_refuses_to_start(self, text, prefix=()):
        status, said = testlib.run(*prefix, testlib.ringcached_path(), *USER, "-S", "-l", "127.0.0.1", "-p", "-1", program="env")
        self.assertEqual(status, 1, said)
        self.assertIn(text, said)

    def test_users_change_while_it_runs(self):
        self.saslpasswd("-u", "elsewhere", "bob")
        with Server("-S") as server:
            self.assert_logins(server, ["alice", f"alice@{HOST.lower()}", "bob@elsewhere"], ["bob", "carol", "", "alice\0", "a" * 300])
            server.wait_output(f"login of 'alice@{HOST.lower()}' refused")
            self.assertNotIn("carol", server.output())
            self.saslpasswd("carol")
            self.saslpasswd("-d", "alice")
            self.assert_logins(server, ["carol"], ["alice"])
            self.database.unlink()
            self.assert_logins(server, [], ["carol"])
            self.saslpasswd("dave")
            self.database.chmod(0o644)
            self.assert_logins(server, ["dave"], ["carol"])

    def test_pipelines_and_redis_clients(self):
        with Server("-S") as server:
            client = server.connect()
            client.send((request(AUTH, b"PLAIN", b"\0alice\0secret") + request(0x01, b"k", b"v", bytes(8))) * 2)
            self.assertEqual([reply(client)[0] for _ in range(4)], [0] * 4)
            client = server.connect()
            client.send(b"AUTH alice wrong\r\nGET k\r\nAUTH alice secret\r\nAUTH alice wrong\r\nGET k\r\n")
            self.assertRegex(client.finish(), rb"^-WRONGPASS.*\n-NOAUTH.*\n\+OK\r\n-WRONGPASS.*\n\$1\r\nv\r\n$")

    def test_mechanisms_of_real_clients(self):
        for mechanisms, name in ("plain", "dalli"), ("scram-sha-256 plain", "php"), ("digest-md5", "pylibmc"), ("login", "pylibmc"):
            self.configure("mech_list: " + mechanisms)
            with self.subTest(mechanisms), Server("-S") as server:
                self.assertEqual(ask(server.connect(), LIST), (0, mechanisms.upper().encode()))
                self.assertTrue(client_works(name, server))
                self.assertFalse(client_works(name, server, password="wrong"))
                self.assertEqual(sasl_works(server, b"alice", b"secret"), "plain" in mechanisms)
                self.assertEqual(ask(server.connect(), AUTH, b"CRAM-MD5")[0], REFUSED)

    def test_steps(self):
        """spymemcached can choose CRAM-MD5 without asking for the list."""
        with Server("-S") as server:
            one, other = server.connect(), server.connect()
            self.assertEqual(ask(one, LIST), (0, b"PLAIN"))
            challenge, others = begin_cram(one), begin_cram(other)
            self.assertEqual(end_cram(other, challenge), REFUSED)
            self.assertEqual(end_cram(other, others), REFUSED, "a challenge has one try")
            self.assertEqual(end_cram(one, challenge), IN)
            self.assertEqual(ask(one, 0x00, b"k")[0], 1)
            one.send(request(0x10))
            stats = b"".join(iter(lambda: reply(one)[1], b""))
            self.assertIn(b"auth_cmds3auth_errors2", stats)
            begin_cram(one)
            self.assertEqual(ask(one, 0x00, b"k")[0], REFUSED, "a new login ends the earlier one")
            for mechanism in b"ANONYMOUS", b"anon", b"EXTERNAL", b"NONE":
                self.assertEqual(ask(other, AUTH, mechanism, b"alice")[0], REFUSED, mechanism)
            for mechanism, status in (b"NTLM", REFUSED), (b"NT", REFUSED), (b"SCRAM-SHA-1", CONTINUE), (b"SCRAM-SHA-512", CONTINUE), (b"LOGIN", CONTINUE):
                self.assertEqual(ask(other, AUTH, mechanism)[0], status, mechanism)
            for _ in range(20):  # These clients leave at any stage.
                with server.connect() as client:
                    client.send(request(AUTH, b"CRAM-MD5") * 2)
            begin_cram(other)
            self.assertEqual(server.stop(), 0)

    def test_configuration_as_people_write_it(self):
        self.config.write_bytes(f'# SASL: users\r\n\r\n MECH_LIST : Cram-MD5, anonymous,plain # two\r\nsasldb_path: "{self.database}" '.encode("utf-8-sig"))
        for path in f"/nonexistent:{self.directory}/", str(self.config):
            with self.subTest(path), unittest.mock.patch.dict(os.environ, SASL_CONF_PATH=path), Server("-S") as server:
                self.assertEqual(ask(server.connect(), LIST), (0, b"CRAM-MD5 PLAIN"))
                self.assertTrue(cram_works(server))
                server.wait_output("ignoring ANONYMOUS")

    def test_mistakes(self):
        self.configure("\nmech_list plain")
        self.assert_refuses_to_start(f"line 3 of the SASL configuration {self.config}")
        self.configure("mech_list: plian")
        self.assert_refuses_to_start("no usable mechanism")
        self.configure()
        if IS_ROOT:
            os.chown(self.database, 1, 1)
            without_rights = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"]
        else:
            self.database.chmod(0)
            without_rights = []
        self.assert_refuses_to_start(f"cannot read the SASL database {self.database} as uid", without_rights)
        self.database.unlink()
        self.database.write_text("alice:secret\n")
        self.assert_refuses_to_start("was not written by saslpasswd2")
        self.database.unlink()
        with Server("-S") as server:
            server.wait_output(f"{self.database} does not exist")
            self.assert_logins(server, [], ["alice"])

    def test_beside_a_password_file(self):
        self.use_password_file("bob:secret\n")
        for mechanisms in "plain", "cram-md5":
            self.configure("mech_list: " + mechanisms)
            with Server("-S") as server:
                self.assert_logins(server, ["alice", "bob"], ["carol"])
                self.assertEqual(ask(server.connect(), LIST), (0, b"PLAIN"))
                self.assertEqual(ask(server.connect(), AUTH, b"CRAM-MD5")[0], CONTINUE if mechanisms == "cram-md5" else REFUSED)
        os.environ["MEMCACHED_SASL_PWDB"] = str(self.database)
        self.config.unlink()
        with Server("-S") as server:
            self.assert_logins(server, ["alice"], ["bob"])

    def test_a_slow_check_delays_only_logins(self):
        with socket.socket(socket.AF_UNIX) as saslauthd:
            saslauthd.bind(str(self.directory / "mux"))
            (self.directory / "mux").chmod(0o777)
            saslauthd.listen()
            saslauthd.settimeout(testlib.PATIENCE)
            self.configure(f"pwcheck_method: auxprop saslauthd\nsaslauthd_path: {self.directory}/mux")
            with Server("-S", "-t", "1") as server:
                client = server.connect()
                client.send(request(AUTH, b"PLAIN", b"\0erin\0secret"))
                with saslauthd.accept()[0] as question:
                    self.assertIn(b"\0\4erin\0\6secret\0\x09memcached", question.recv(1000))
                    self.assertEqual(ask(server.connect(), 0x0b)[0], 0)
                    question.sendall(b"\0\2OK")
                self.assertEqual(reply(client), (IN, b"Authenticated"))

    def test_cluster(self):
        secret, ports = testlib.Secret(), testlib.free_ports(4)
        peers = "a=127.0.0.1:%d/%d,b=127.0.0.1:%d/%d" % tuple(ports)
        with contextlib.ExitStack() as stack:
            nodes = [stack.enter_context(testlib.Node(port, ["-S", "-t", "1", "--node=" + name, "--peers=" + peers, "--secret=" + secret.name]))
                     for name, port in zip("ab", ports[::2])]
            for node in nodes:
                testlib.wait_for(lambda: testlib.listens(node.port), "the client port")
            first, second = (node.connect() for node in nodes)
            self.assertEqual((sasl(first, b"alice", b"secret")[0], end_cram(second, begin_cram(second))), (IN, IN))
            for key in (b"key%d" % n for n in range(20)):
                testlib.wait_for_value(lambda: ask(first, 0x01, key, key, bytes(8))[0], 0, "a write")
                testlib.wait_for_value(lambda: ask(second, 0x00, key), (0, bytes(4) + key), "its value on the other node")

    def test_spellings_of_the_host(self):
        """saslpasswd2 uses the short name in lower case, and people also give -u $(hostname) or the full name."""
        hosts = self.directory / "hosts"
        hosts.write_text("127.0.0.1 localhost\n127.0.1.1 cache1.example.com Cache1\n")
        there = ["unshare", "-um", "sh", "-c", f'mount --bind {hosts} /etc/hosts && hostname Cache1 && exec "$0" "$@"']
        if not IS_ROOT or subprocess.run([*there, "true"], capture_output=True, check=False).returncode != 0:
            self.skipTest("no host with another name can be made")
        self.saslpasswd("bob", prefix=there)
        self.saslpasswd("-u", "Cache1", "carol")
        self.saslpasswd("-u", "cache1.example.com", "dave")

        class There(Server):
            def command(self):
                return [*there, *super().command()]

        with There("-S") as server:
            self.assert_logins(server, ["bob", "bob@cache1", "carol", "dave"], ["alice"])
            self.assertEqual([cram_works(server, user) for user in (b"bob", b"carol", b"dave", b"alice")], [True, True, True, False])


if __name__ == "__main__":
    unittest.main()
