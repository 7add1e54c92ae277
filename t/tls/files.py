"""t/tls/files.py: certificate files as people save them, and reloads that fail."""

import fcntl
import os
import re
import ssl
import subprocess
import sys
import tempfile
import termios
import textwrap
import unittest
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from certificates import DAY, LOOPBACK, Certificates, SecureServer  # noqa: E402

FORMS = {
    "indented": lambda text: textwrap.indent(text, "  \t").encode(),
    "CR": lambda text: text.replace("\n", "\r").encode(),
    "CRLF and empty lines": lambda text: text.replace("\n", " \r\n\r\n").encode(),
    "UTF-8 with a BOM": lambda text: text.encode("utf-8-sig"),
    "UTF-16": lambda text: text.replace("\n", "\r\n").encode("utf-16"),
    "UTF-16 without a BOM": lambda text: text.encode("utf-16-be"),
    "joined without newlines": lambda text: text.replace("-\n-", "--").strip().encode(),
}


class OnTerminal(SecureServer):
    """A server whose controlling terminal has TYPED waiting."""

    def __init__(self, typed, *options):
        self.terminal, self.device = os.openpty()
        os.write(self.terminal, typed)
        super().__init__(["127.0.0.1"], *options)

    def launch(self):
        def take_terminal():
            testlib.die_with_parent()
            fcntl.ioctl(0, termios.TIOCSCTTY, 0)
        with open(self.log_path, "wb") as log:
            self.process = subprocess.Popen(self.command(), stdin=self.device, stdout=log, stderr=log, start_new_session=True,
                                            preexec_fn=take_terminal, env=dict(os.environ, MEMCACHED_PORT_FILENAME=self.port_file))


class Files(unittest.TestCase):
    def setUp(self):
        self.own = Certificates(self.enterContext(tempfile.TemporaryDirectory()))
        self.trusting = self.own.context()

    def start(self, *options):
        return self.enterContext(SecureServer(["127.0.0.1"], *self.own.options(), *options)).wait_ready()

    def refusal(self, *options):
        status, said = testlib.run("-l", "127.0.0.1", "-p", "-1", "-u", "nobody", *self.own.options(*options))
        self.assertEqual(status, os.EX_USAGE, said)
        return said

    def shown(self, server):
        return dict(part[0] for part in server.join(self.trusting).socket.getpeercert()["subject"])["commonName"]

    def install(self, name):
        for end in ".key", ".pem":
            self.own.write("n1" + end, self.own.read(name + end))

    def test_forms(self):
        """The server and ringctl read every form, including the CRL at the end of the CA file."""
        self.own.issue("lost")
        self.own.write("ca.pem", self.own.read("ca.pem") + self.own.revoke("lost"))
        clean = {name: self.own.read(name) for name in ("ca.pem", "n1.pem", "n1.key", "client.pem", "client.key")}
        for form, convert in FORMS.items():
            for name, text in clean.items():
                self.own.write(name, convert(text))
            with self.subTest(form), SecureServer(["127.0.0.1"], *self.own.options("ssl_verify_mode=1")) as server:
                self.assertEqual(server.join(self.trusting).stats()["ssl_revoked_certs"], "1")
                status, said = testlib.run("-s", "127.0.0.1:%d" % server.port, "-t", "60000", "--ca=" + self.own.file("ca.pem"),
                                           "--cert=" + self.own.file("client.pem"), "--key=" + self.own.file("client.key"),
                                           "set", "key", "value", program=testlib.ringctl_path())
                self.assertEqual(status, 0, said)

    def test_bad_files_name_the_cause(self):
        ca, crl = self.own.read("ca.pem"), self.own.revoke()
        for content, cause in (("", "the file is empty"), (ca.replace("\n", "\\n"), "no certificate found"),
                               (ssl.PEM_cert_to_DER_cert(ca), "line 1 has binary data"), (ca + crl[:100], "PEM block 2 is damaged")):
            self.own.write("ca.pem", content)
            self.assertIn("ca.pem: " + cause, self.refusal())

    def test_a_der_key(self):
        self.own.openssl("pkey", "-in", self.own.file("n1.key"), "-outform", "DER", "-out", self.own.file("der"))
        os.rename(self.own.file("der"), self.own.file("n1.key"))
        self.assertEqual(self.shown(self.start("-o", "ssl_keyformat=DER")), "n1")

    def encrypt_key(self, *options):
        self.own.openssl("pkey", "-in", self.own.file("client.key" if options else "n1.key"), "-aes128", "-passout", "pass:sesame",
                         *options, "-out", self.own.file("locked"))
        self.own.write("n1.key", self.own.read("locked"))

    def test_a_passphrase_without_a_terminal(self):
        for options in (), ("-traditional",):
            self.encrypt_key(*options)
            self.assertIn("n1.key: the key has a passphrase", self.refusal())

    def test_a_passphrase_is_asked_for_only_at_startup(self):
        self.encrypt_key()
        with OnTerminal(b"sesame\n", *self.own.options()) as server:
            self.assertIn(b"the key has a passphrase", server.join(self.trusting).ask(b"refresh_certs\r\n"))
            os.utime(self.own.file("n1.key"))
            server.wait_output("n1.key: the key has a passphrase")
            self.assertEqual(self.shown(server), "n1")

    def test_a_failed_reload_is_retried(self):
        """The renewed certificate becomes readable later, and its modification time stays the same."""
        self.own.issue("renewed", LOOPBACK)
        server = self.start()
        client = server.join(self.trusting)
        os.chmod(self.own.file("renewed.pem"), 0)
        for end in ".pem", ".key":
            os.rename(self.own.file("renewed" + end), self.own.file("n1" + end))
        self.assertIn(b"Permission denied", client.ask(b"refresh_certs\r\n"))
        server.wait_output("n1.pem: Permission denied")
        self.assertEqual(client.stats()["ssl_reload_failed"], "1")
        os.chmod(self.own.file("n1.pem"), 0o644)
        testlib.wait_for(lambda: client.stats()["ssl_reload_failed"] == "0", "the retry")
        self.assertEqual(self.shown(server), "renewed")

    def test_an_invalid_renewal_keeps_the_certificate(self):
        server = self.start()
        for validity, cause in ({"end": -60}, "it expired on 2"), ({"start": DAY, "end": 2 * DAY}, "it is not valid before 2"):
            self.own.issue("renewed", LOOPBACK, **validity)
            self.install("renewed")
            server.wait_output("keeping the current one: cannot load the certificate %s: %s" % (self.own.file("n1.pem"), cause))
            self.assertEqual(self.shown(server), "n1")

    def test_an_expired_certificate_at_startup_is_reported(self):
        self.own.issue("old", LOOPBACK, end=-60)
        self.install("old")
        self.start().wait_output("n1.pem: it expired on")

    def test_the_expiry_is_a_metric(self):
        end = self.own.issue("renewed", LOOPBACK)
        self.install("renewed")
        port = testlib.free_ports(1)[0]
        self.start("--http=127.0.0.1:%d" % port)
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=self.trusting))
        with opener.open("https://127.0.0.1:%d/metrics" % port, timeout=testlib.PATIENCE) as reply:
            metrics = dict(re.findall(r"(?m)^(ringcache_ssl_\w+) (\S+)$", reply.read().decode()))
        self.assertEqual(float(metrics["ringcache_ssl_cert_ends_seconds"]), end)
        self.assertEqual(metrics["ringcache_ssl_reload_failed"], "0")


if __name__ == "__main__":
    unittest.main()
