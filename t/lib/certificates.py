"""Certificates for tests of TLS: those that ringctl makes, and bad ones, which openssl makes."""

import functools
import os
import socket
import ssl
import subprocess
import sys
import tempfile
import time
import unittest

from testlib import PATIENCE, Connection, Server, ringctl_path, run

KEY = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
BOTH_USES = "extendedKeyUsage=serverAuth,clientAuth"
LOOPBACK = "subjectAltName=IP:127.0.0.1,DNS:localhost"
# Since 3.13, Python rejects a CA without this extension.
CA_USES = "keyUsage=critical,digitalSignature,keyCertSign,cRLSign"
IS_CA = "basicConstraints=critical,CA:TRUE\n" + CA_USES
DAY = 86400
# The first message on the peer port: see cluster/handshake.h.
PEER_GREETING = b"ringpeer".ljust(48, b"\0")
CA_CONFIG = """[ca]
default_ca = own
[own]
database = {0}.index
new_certs_dir = {1}
certificate = {0}.pem
private_key = {0}.key
default_md = sha256
rand_serial = yes
unique_subject = no
policy = any
[any]
commonName = supplied
"""


def openssl_time(seconds):
    return time.strftime("%y%m%d%H%M%SZ", time.gmtime(seconds))


class Certificates:
    """The folder PATH with an authority, and certificates for clients and for the node n1 at this machine."""

    def __init__(self, path):
        self.path = str(path)
        self.make("n1")

    def make(self, *names):
        """Has ringctl certify NAMES."""
        status, said = run("certs", self.path, *names, program=ringctl_path())
        assert status == 0, said
        # Tests run the server as another user.
        for name in os.listdir(self.path):
            os.chmod(self.file(name), 0o644)
        os.chmod(self.path, 0o755)
        return said

    def make_alone(self, name, hosts="IP:127.0.0.1,DNS:localhost"):
        """A certificate for HOSTS that no authority has signed."""
        self.openssl("req", "-x509", *KEY, "-keyout", self.file(name + ".key"), "-out", self.file(name + ".pem"), "-subj", "/CN=" + name,
                     "-addext", "subjectAltName=" + hosts, "-addext", CA_USES)
        os.chmod(self.file(name + ".key"), 0o644)

    def make_nameless(self, name):
        """A certificate of the authority for a client, whose subject has no common name."""
        request = self.file(name + ".request")
        self.openssl("req", "-new", *KEY, "-keyout", self.file(name + ".key"), "-out", request, "-subj", "/O=" + name)
        self.openssl("x509", "-req", "-in", request, "-CA", self.file("ca.pem"), "-CAkey", self.file("ca.key"), "-days", "2", "-out", self.file(name + ".pem"))
        os.chmod(self.file(name + ".key"), 0o644)

    def make_expired(self, name):
        """A certificate of the authority that has ended a day ago."""
        self.issue(name, start=-2 * DAY, end=-DAY)

    def issue(self, name, *extensions, user=None, ca="ca", start=-DAY, end=DAY):
        """Signs a certificate for USER with CA, valid from START to END seconds from now. Returns its expiry time."""
        request, config = self.file(name + ".request"), self.write(name + ".extensions", "\n".join(["subjectKeyIdentifier=hash", *extensions]))
        self.openssl("req", "-new", *KEY, "-keyout", self.file(name + ".key"), "-out", request, "-subj", "/CN=" + (user or name))
        now = int(time.time())
        self.openssl_ca(ca, "-batch", "-notext", "-in", request, "-extfile", config, "-out", self.file(name + ".pem"),
                        "-startdate", openssl_time(now + start), "-enddate", openssl_time(now + end))
        os.chmod(self.file(name + ".key"), 0o644)
        return now + end

    def revoke(self, *names, ca="ca", next_update=DAY):
        """Revokes NAMES, and returns the CRL of CA."""
        for name in names:
            self.openssl_ca(ca, "-revoke", self.file(name + ".pem"))
        self.openssl_ca(ca, "-gencrl", "-out", self.file(ca + ".crl"), "-crl_lastupdate", openssl_time(time.time() - 2 * DAY),
                        "-crl_nextupdate", openssl_time(time.time() + next_update))
        return self.read(ca + ".crl")

    def openssl_ca(self, ca, *arguments):
        open(self.file(ca + ".index"), "ab").close()
        self.openssl("ca", "-config", self.write(ca + ".config", CA_CONFIG.format(self.file(ca), self.path)), *arguments)

    def read(self, name):
        with open(self.file(name), encoding="ascii") as f:
            return f.read()

    def write(self, name, content):
        """Replaces the file NAME atomically, and returns its path."""
        with open(self.file("next"), "wb") as f:
            f.write(content.encode() if isinstance(content, str) else content)
        os.chmod(self.file("next"), 0o644)
        os.rename(self.file("next"), self.file(name))
        return self.file(name)

    @staticmethod
    def openssl(*arguments):
        subprocess.run(["openssl", *arguments], check=True, capture_output=True)

    def file(self, name):
        return os.path.join(self.path, name)

    def options(self, *more, name="n1"):
        """Those with which a server takes the certificate NAME, and believes clients of the authority; MORE are of -o."""
        words = ["ssl_chain_cert=%s" % self.file(name + ".pem"), "ssl_key=%s" % self.file(name + ".key"), "ssl_ca_cert=%s" % self.file("ca.pem"), *more]
        return ["-Z", "-o", ",".join(words)]

    def context(self, client=None, version=None):
        """What a client needs that trusts the authority, has the certificate CLIENT, and speaks VERSION alone."""
        context = ssl.create_default_context(cafile=self.file("ca.pem"))
        if client:
            context.load_cert_chain(self.file(client + ".pem"), self.file(client + ".key"))
        if version:
            context.minimum_version = context.maximum_version = version
        return context


class SecureServer(Server):
    """A server at ADDRESSES of -l, whose ports are those of .at in the same order."""

    def __init__(self, addresses, *args, **more):
        self.addresses = addresses
        super().__init__(*args, **more)

    def listen_options(self):
        return ["-l", ",".join(self.addresses), "-p", "-1", "-U", "0"]

    def wait_started(self):
        self.at = self.ports()
        self.port = self.at[0]

    def join(self, context, port=None, **options):
        """A client that speaks TLS; .socket has its session and certificates."""
        raw = socket.create_connection(("127.0.0.1", port or self.port), PATIENCE)
        raw.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        try:
            client = Connection(context.wrap_socket(raw, server_hostname="localhost", **options))
        except OSError:
            raw.close()
            raise
        self.clients.append(client)
        return client


@functools.cache
def has_uring():
    with Server("--io=auto") as server:
        return "served by io_uring" in server.wait_ready().output()


class Story(unittest.TestCase):
    """Has certificates in .own. Each class is run with both drivers, see each_driver."""

    io = None

    @classmethod
    def setUpClass(cls):
        if cls.io == "uring" and not has_uring():
            raise unittest.SkipTest("there is no io_uring here")
        cls.folder = tempfile.TemporaryDirectory(prefix="ringcache-tls-")
        os.chmod(cls.folder.name, 0o755)
        cls.own = Certificates(os.path.join(cls.folder.name, "own"))

    @classmethod
    def tearDownClass(cls):
        cls.folder.cleanup()

    def serve(self, *options, addresses=("127.0.0.1",), **more):
        """A server that ends with the test, well."""
        return self.enterContext(SecureServer(addresses, "--io=" + self.io, *options, **more))


def default_driver(case):
    """Runs CASE only with the driver that the server chooses."""
    case.io = "auto"
    return case


def each_driver(case):
    """Puts a class for each driver into the module of CASE, in its place."""
    for io in ("event", "uring"):
        name = "%s_%s" % (case.__name__, io)
        setattr(sys.modules[case.__module__], name, type(name, (case,), {"io": io, "__module__": case.__module__}))
