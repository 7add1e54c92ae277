"""t/keeper/etcd_client.py: what the keeper asks an etcd is answered by a real one: with TLS and users, while members die, stand still and come
back. What is wrong stands in the log, once. t/keeper/etcd_mocks.py has answers that no etcd gives."""

import json
import os
import queue
import subprocess
import sys
import tempfile
import threading
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from certificates import Certificates  # noqa: E402
import etcd  # noqa: E402
from etcd import Etcd, Refused, text64  # noqa: E402
from forms import full_test  # noqa: E402

ASK = os.path.join(os.environ.get("RC_BUILDDIR", "."), "t/keeper/ask_etcd")


class Asker:
    """The client of the keeper, in a process of its own."""

    def __init__(self, authority, ca="", cert="", key="", login=""):
        self.log = tempfile.NamedTemporaryFile(prefix="ringcache-ask-")
        self.process = subprocess.Popen([ASK, authority, ca, cert, key, login], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        stderr=self.log, preexec_fn=testlib.die_with_parent, text=True)
        self.answers = queue.Queue()
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self):
        for line in self.process.stdout:
            self.answers.put(json.loads(line))

    def ask(self, request, timeout=testlib.PATIENCE * 0.8):
        """The answer to words of ask_etcd.c; None where there is none within TIMEOUT seconds."""
        self.process.stdin.write("timeout %d %s\n" % (timeout * 1000, request))
        self.process.stdin.flush()
        return self.answers.get(timeout=testlib.PATIENCE)

    def ask_until_answered(self, request):
        return testlib.wait_for(lambda: self.ask(request, 1), lambda: "an answer: %s" % self.output())

    def output(self):
        with open(self.log.name, encoding="utf-8", errors="replace") as f:
            return f.read()

    def __enter__(self):
        return self

    def __exit__(self, kind, value, trace):
        if kind is not None:
            print(self.output())
        self.process.stdin.close()
        try:
            status = self.process.wait(testlib.PATIENCE)
        finally:
            self.process.kill()
            self.process.stdout.close()
        assert status == 0 or kind is not None, "it ended with %d: %s" % (status, self.output())


def keys(answer):
    return {entry["key"]: entry["value"] for entry in answer["entries"]}


class Requests(unittest.TestCase):
    """One member, in clear text."""

    @classmethod
    def setUpClass(cls):
        cls.etcd = Etcd()

    @classmethod
    def tearDownClass(cls):
        cls.etcd.end()

    def setUp(self):
        self.asker = self.enterContext(Asker(self.etcd.authority("/" + self.id())))

    def test_writes_are_done_whole_or_not_at_all(self):
        ask = self.asker.ask
        first = ask("check map 0 put map one put nodes/1 a put nodes/2 b read nodes/")
        self.assertTrue(first["done"])
        self.assertEqual(keys(first), {"nodes/1": "a", "nodes/2": "b"})
        self.assertEqual({entry["revision"] for entry in first["entries"]}, {first["revision"]})

        late = ask("check nodes/1 %d check map 0 put map two delete nodes/1 fetch map read nodes/" % first["revision"])
        self.assertFalse(late["done"])
        self.assertEqual(late["fetched"], {"key": "map", "revision": first["revision"], "value": "one"})
        self.assertEqual(keys(late), {"nodes/1": "a", "nodes/2": "b"})

        second = ask("check map %d put map two delete nodes/1 read nodes/" % first["revision"])
        self.assertTrue(second["done"])
        self.assertGreater(second["revision"], first["revision"])
        self.assertEqual(keys(second), {"nodes/2": "b"})

    def test_a_value_is_compared_at_any_revision(self):
        ask = self.asker.ask
        self.assertFalse(ask("equals beat one")["done"])
        for value, done in (("one", True), ("one", True), ("two", False)):
            ask("put beat " + value)
            self.assertEqual(ask("equals beat one put map next")["done"], done)

    def test_key_that_is_not_there(self):
        self.assertTrue(self.asker.ask("check none 0")["done"])
        answer = self.asker.ask("check none 1 fetch none")
        self.assertEqual((answer["done"], answer["fetched"]["revision"]), (False, 0))

    def test_keys_of_others_are_left_out(self):
        self.asker.ask("put nodes/1 mine")
        for key in ("/%s/nodes/%s" % (self.id(), "x" * 100), "/%s2/nodes/1" % self.id(), "/other"):
            self.etcd.members[0].ask("/v3/kv/put", {"key": text64(key), "value": text64("theirs")})
        self.assertEqual(keys(self.asker.ask("read nodes/")), {"nodes/1": "mine"})

    def test_long_value(self):
        value = "v" * 150000
        self.assertTrue(self.asker.ask("put map " + value)["done"])
        self.assertEqual(self.asker.ask("check map 0 fetch map")["fetched"]["value"], value)


class Members(unittest.TestCase):
    """Three members, of which some fail."""

    def setUp(self):
        self.etcd = self.enterContext(Etcd(3))
        self.asker = self.enterContext(Asker(self.etcd.authority()))

    def test_member_that_dies_is_replaced(self):
        self.assertTrue(self.asker.ask("put a 1")["done"])
        self.etcd.members[0].kill()
        self.asker.ask_until_answered("put a 2")
        self.assertIn("etcd: %s " % self.etcd.members[0].url, self.asker.output())
        self.etcd.members[0].start()
        self.etcd.wait()
        self.etcd.members[1].kill()
        self.asker.ask_until_answered("put a 3")

    @full_test
    def test_member_that_stands_still_is_replaced(self):
        self.assertTrue(self.asker.ask("put a 1")["done"])
        self.etcd.members[0].stop()
        self.assertIsNone(self.asker.ask("put a 2", 0.3))
        self.assertIn("timed out", self.asker.output())
        self.asker.ask_until_answered("put a 3")
        self.etcd.members[0].go_on()

    @full_test
    def test_one_of_three_has_no_leader(self):
        for member in self.etcd.members[1:]:
            member.kill()
        self.assertIsNone(self.asker.ask("put a 1", 1))
        testlib.wait_for(lambda: self.asker.ask("put a 1", 1) is None and "has no leader" in self.asker.output(), "the reason")
        for member in self.etcd.members[1:]:
            member.start()
        self.asker.ask_until_answered("put a 2")
        self.assertIn("is responding again", self.asker.output())


class Guarded(unittest.TestCase):
    """TLS, certificates and users."""

    @classmethod
    def setUpClass(cls):
        cls.folder = tempfile.TemporaryDirectory(prefix="ringcache-tls-")
        cls.own = Certificates(os.path.join(cls.folder.name, "own"))
        cls.other = Certificates(os.path.join(cls.folder.name, "other"))
        cls.ca = cls.own.file("ca.pem")

    @classmethod
    def tearDownClass(cls):
        cls.folder.cleanup()

    def login(self, text):
        """A file of --authority-login."""
        with tempfile.NamedTemporaryFile("w", dir=self.folder.name, delete=False) as f:
            f.write(text)
        return f.name

    def check_refused(self, why, *options):
        with Asker(*options) as asker:
            self.assertIsNone(asker.ask("put a 1", 1))
            testlib.wait_for(lambda: asker.ask("put a 1", 1) is None and why in asker.output(), lambda: "%r: %s" % (why, asker.output()))
            self.assertEqual(asker.output().count(why), 1, asker.output())

    def test_tls(self):
        with Etcd(certificates=self.own) as etcd:
            authority = etcd.authority()
            for host in ("127.0.0.1", "localhost"):
                with Asker(authority.replace("127.0.0.1", host), self.ca) as asker:
                    self.assertTrue(asker.ask("put a 1")["done"], host)
                    self.assertEqual(asker.output(), "")
            self.check_refused("untrusted certificate", authority, self.other.file("ca.pem"))
            self.check_refused("untrusted certificate", authority)
            self.check_refused("for a different host name", authority.replace("127.0.0.1", "127.0.0.2"), self.ca)
            self.check_refused("if it uses TLS, use an https:// URL", authority.replace("https", "http"))

    @full_test
    def test_clear_text_where_tls_is_wanted(self):
        with Etcd() as etcd:
            self.check_refused("if it does not use TLS, use an http:// URL", etcd.authority().replace("http", "https"), self.ca)

    @full_test
    def test_certificates_of_clients(self):
        with Etcd(certificates=self.own, mutual=True) as etcd:
            own = [self.own.file("client.pem"), self.own.file("client.key")]
            with Asker(etcd.authority(), self.ca, *own) as asker:
                self.assertTrue(asker.ask("put a 1")["done"])
            self.check_refused("--authority-cert", etcd.authority(), self.ca)
            etcd.add_user("cache", "secret")
            self.check_refused("without a common name", etcd.authority(), self.ca, *own, self.login("cache:secret"))

    @full_test
    def test_users(self):
        with Etcd() as etcd:
            login = self.login("\ufeffcache:se:cret \r\n")
            with Asker(etcd.authority(), login=login) as asker:
                self.assertTrue(asker.ask("put a 1")["done"])  # there are no users yet
                etcd.add_user("cache", "se:cret")
                self.assertTrue(asker.ask("put a 2")["done"])
                # It forgets its tokens.
                etcd.members[0].kill()
                etcd.members[0].start()
                etcd.wait()
                asker.ask_until_answered("put a 3")
                self.assertNotIn("token", asker.output())
            self.check_refused("rejected the user or password", etcd.authority(), "", "", "", self.login("cache:wrong"))
            self.check_refused("requires a user and password", etcd.authority())
            self.check_refused("denied permission", etcd.authority("/elsewhere"), "", "", "", login)

    @full_test
    def test_files_are_read_again(self):
        with Etcd(certificates=self.own) as etcd:
            etcd.add_user("cache", "secret")
            ca, login = (os.path.join(self.folder.name, name) for name in ("changing.pem", "changing"))

            def write(path, text):
                with open(path + ".new", "w") as f:
                    f.write(text)
                os.rename(path + ".new", path)

            with open(self.ca) as own, open(self.other.file("ca.pem")) as other:
                own, other = own.read(), other.read()
            write(ca, other)
            write(login, "cache:former")
            with Asker(etcd.authority(), ca, login=login) as asker:
                self.assertIsNone(asker.ask("put a 1", 1))
                self.assertIn("untrusted certificate", asker.output())
                write(ca, own)
                testlib.wait_for(lambda: asker.ask("put a 1", 1) is None and "rejected the user or password" in asker.output(), asker.output)
                write(login, "cache:secret")
                asker.ask_until_answered("put a 2")
                # With a file that is no certificate it goes on as before.
                write(ca, "nothing")
                etcd.members[0].kill()
                etcd.members[0].start()
                etcd.wait()
                asker.ask_until_answered("put a 3")
                self.assertIn("keeping the previous files", asker.output())

    @full_test
    def test_full(self):
        with Etcd(options=["--quota-backend-bytes", "1000000"]) as etcd:
            with self.assertRaises(Refused):
                for i in range(100):
                    etcd.members[0].ask("/v3/kv/put", {"key": text64("%d" % i), "value": text64("v" * 100000)})
            self.check_refused("is full", etcd.authority())


if __name__ == "__main__":
    etcd.path()
    unittest.main()
