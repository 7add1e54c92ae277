#!/usr/bin/python3
"""URLs in ringctl's --server, and --default-user for a URL that has only a password."""

import os
import sys
import tempfile
import unittest
from pathlib import Path
from urllib.parse import quote

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from certificates import Certificates  # noqa: E402
from forms import full_test  # noqa: E402
from passwords import hashed  # noqa: E402
from resp import Resp  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

PASSWORD = "hunter2 @/?#,:+é"
ESCAPED = quote(PASSWORD, safe="")


class ServerUrl(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.directory = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.options = ["-t", "1", "--default-user=app", "--users=" + cls.file("users", f"app {hashed(PASSWORD)} all\nreader {hashed('r@r')} read\n")]
        cls.server = cls.enterClassContext(testlib.Server(*cls.options, user="root"))
        cls.host = f"127.0.0.1:{cls.server.port}"
        cls.url = f"redis://app:{ESCAPED}@{cls.host}"

    @classmethod
    def file(cls, name, text):
        (cls.directory / name).write_text(text)
        return str(cls.directory / name)

    def ringctl(self, *words, **more):
        output = run_ringctl(*words, **more).output
        self.assertNotIn("hunter2", output)
        return output

    def test_spellings(self):
        self.ringctl("set", "k", "v", at=self.url)
        for url in (f" 'REDIS://app:{PASSWORD}@{self.host}/0/' ", f"redis://:{ESCAPED}@{self.host}/", f"redis://{ESCAPED}@{self.host}",
                    self.url + "/0?socket_timeout=5&protocol=3#cache", f"valkey://{self.host}?username=reader&password=r@r"):
            self.assertEqual(self.ringctl("get", "k", at=url), "v\n", url)

    def test_no_error_shows_the_password(self):
        for url, status, cause in ((f"redis://app:hunter2@{self.host}", 1, "authentication failed"), ("redis://app:hunter2", 2, "a port must be"),
                                   (f"app:hunter2@{self.host}", 2, "redis://"), (f"redis://:hunter2%@{self.host}", 2, "%25"),
                                   (self.url + "/1024", 2, "0 to 1023"), (self.url + "?db=x", 2, "must be a number")):
            self.assertIn(cause, self.ringctl("--json", "get", "k", at=url, status=status))
        self.assertIn("--server", self.ringctl("-u", self.url, "status", at=self.host, status=2))
        self.assertIn("--server", self.ringctl(self.url, "status", status=2))
        self.assertIn("bare:1", self.ringctl("--config", self.file("bare", self.url), "status", at=self.host, status=2))

    def test_database(self):
        with Resp(self.server.port) as c:
            self.assertEqual((c.call("AUTH", PASSWORD), c.call("ACL", "WHOAMI")), ("OK", b"app"))
            c.pipeline([("MSET", "a:1", 0, "b", 0), ("SELECT", 3), ("MSET", "a:1", 3, "b", 3)])
            self.ringctl("set", "c", "-", 100, at=self.url + "/3", input=b"x\0y")
            self.ringctl("del", "b", at=self.url + "?db=3")
            self.assertEqual(self.ringctl("del", "b", at=self.url + "/3", status=1), "NOT_FOUND\n")
            self.ringctl("flush-prefix", "a:", at=self.url + "/3")
            self.assertEqual(c.call("MGET", "a:1", "b", "c"), [None, None, b"x\0y"])
            self.assertIn(c.call("TTL", "c"), range(1, 101))
            self.assertEqual(c.pipeline([("SELECT", 0), ("MGET", "a:1", "b", "c")])[1], [b"0", b"0", None])
            self.ringctl("flush-all", "-y", at=self.url + "/0")
            self.assertEqual((c.call("GET", "b"), self.ringctl("get", "c", at=self.url + "/3")), (None, "x\0y\n"))

    def test_precedence(self):
        reader = self.file("login", "reader:r@r\n")
        config = self.file("conf", f"user {reader}\ntls\n")
        self.ringctl("--config", config, "set", "k", "v", env=os.environ | {"RINGCTL_SERVER": self.url})
        self.assertIn("permission denied", self.ringctl("--user", reader, "set", "k", "v", at=self.url, status=1))
        self.ringctl("--config", self.file("conf", f"server {self.url}/0?a=b\n"), "status")

    @full_test
    def test_tls(self):
        certificates = Certificates(self.directory)
        certificates.issue("node", "subjectAltName=IP:127.0.0.1")
        with testlib.Server(*self.options, *certificates.options(name="node"), user="root") as server:
            url = f"rediss://:{ESCAPED}@127.0.0.1:{server.port}"
            self.ringctl("status", at=f"{url}?ssl_ca_certs={certificates.file('ca.pem')}")
            self.ringctl("status", "--ca", certificates.file("ca.pem"), at=url)
            self.assertIn("trusted CA", self.ringctl("status", at=url + "?ssl_cert_reqs=none&ssl=false", status=3))
            self.assertIn("requires TLS", self.ringctl("status", "--no-tls", at=url, status=2))
            self.assertIn("rediss://", self.ringctl("status", at=url.replace("rediss", "redis"), status=3))

    @full_test
    def test_a_user_named_default_has_priority(self):
        users = self.file("both", f"app {hashed('a')} all\ndefault {hashed('d')} all\n")
        with testlib.Server("-t", "1", "--default-user=app", "--users=" + users, user="root") as server, Resp(server.port) as c:
            self.assertIn("WRONGPASS", c.call("AUTH", "a"))
            self.assertEqual((c.call("AUTH", "d"), c.call("ACL", "WHOAMI")), ("OK", b"default"))


if __name__ == "__main__":
    unittest.main()
