"""t/tls/credentials.py: takes every credential to every port and protocol, and compares the outcome
with the table in README.md."""

import base64
import dataclasses
import os
import socket
import ssl
import struct
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from forms import sized  # noqa: E402
from certificates import BOTH_USES, LOOPBACK, PEER_GREETING, Certificates  # noqa: E402
from passwords import hashed  # noqa: E402
from resp import encode  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

TABLE = Path(__file__).resolve().parent / "README.md"
PASSWORD, TOKEN = "correct-horse-battery", "0123456789abcdef0123456789abcdef"
VERSIONS = (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3)


def read_table():
    """Maps each credential to its outcome in each column."""
    section = TABLE.read_text(encoding="utf-8").split("## Which credential works where\n")[1].split("\n## ")[0]
    head, _, *rows = ([cell.strip() for cell in line.strip("|").split("|")] for line in section.splitlines() if line.startswith("|"))
    return {row[0]: dict(zip(head[1:], row[1:], strict=True)) for row in rows}


@dataclasses.dataclass
class Credential:
    certificate: str = None  # The path without .pem or .key.
    password: str = None
    header: str = None  # Authorization, instead of the password.
    secret: bool = False
    contexts: dict = dataclasses.field(default_factory=dict)  # By TLS version.
    sessions: dict = dataclasses.field(default_factory=dict)  # By TLS version and port.
    resumes: bool = False


class Cluster:
    """Three nodes that start from one configuration file, as in the manual."""

    def __init__(self, directory):
        self.nodes_ca, self.clients_ca, self.other_ca = (Certificates(Path(directory, name)) for name in ("nodes", "clients", "other"))
        self.secret = testlib.Secret()
        ports = testlib.free_ports(7)
        self.port, self.peer_port, self.http_port = ports[0], ports[3], ports[6]
        self.trust()
        files = self.nodes_ca
        files.write("users", "app {0} read,write\nops {0} all\n".format(hashed(PASSWORD)))
        files.write("tokens", TOKEN + "\n")
        config = files.write("ringcached.conf", "\n".join([
            "peers " + ",".join("n%d=127.0.0.1:%d/%d" % (i, ports[i], ports[3 + i]) for i in range(3)),
            "threads 1", "secret " + self.secret.name, "users users", "peer-tls require", "peer-ca nodes-ca.pem", "enable-ssl",
            "ssl_chain_cert n1.pem", "ssl_key n1.key", "ssl_ca_cert clients-ca.pem", "ssl_verify_mode 1"]))
        http = ["--http=127.0.0.1:%d" % self.http_port, "--http-token=" + files.file("tokens")]
        self.nodes = [testlib.Node(ports[i], ["--config=" + config, *(http if i == 0 else [])]) for i in range(3)]

    def trust(self, client_extra="", node_extra=""):
        """Writes the CA files with further CAs or CRLs."""
        self.nodes_ca.write("clients-ca.pem", self.clients_ca.read("ca.pem") + client_extra)
        self.nodes_ca.write("nodes-ca.pem", self.nodes_ca.read("ca.pem") + node_extra)

    def reload(self, **extra):
        self.trust(**extra)
        with self.connect(Credential(), None, self.port) as c:
            assert c.set(b"auth", b"ops " + PASSWORD.encode()) == b"STORED\r\n"
            assert c.ask(b"refresh_certs\r\n") == b"OK\r\n"

    def wait_ready(self):
        operator = Credential(self.nodes_ca.file("n1"), secret=True)
        testlib.wait_for(lambda: "3 of 3 voters" in self.ringctl(operator, "status", "--verbose")[1], "three voters")
        status, said = self.ringctl(operator, "wait")
        assert status == 0, said

    def ringctl(self, who, *words):
        done = run_ringctl("-t", "60000", "--ca=" + self.nodes_ca.file("ca.pem"), "--cert=%s.pem" % who.certificate, "--key=%s.key" % who.certificate, *words,
                           at="127.0.0.1:%d/%d" % (self.port, self.peer_port), secret=self.secret if who.secret else None, status=None)
        return done.returncode, done.output

    def connect(self, who, version, port):
        if version not in who.contexts:
            who.contexts[version] = self.nodes_ca.context(version=version)
            if who.certificate:
                who.contexts[version].load_cert_chain(who.certificate + ".pem", who.certificate + ".key")
        session = who.sessions.get((version, self.port if port == self.peer_port else port))
        with socket.create_connection(("127.0.0.1", port), testlib.PATIENCE) as raw:
            secure = who.contexts[version].wrap_socket(raw, server_hostname="localhost", session=session)
        assert not who.resumes or port == self.peer_port or secure.session_reused, "the session was not resumed"
        return testlib.Connection(secure)

    # ------------------------------------------------------------ the columns

    def ask_text(self, who, version, request):
        with self.connect(who, version, self.port) as c:
            if who.password:
                c.set(b"auth", b"app " + who.password.encode())
            return c.ask(request)

    def text(self, who, version):
        return {b"END\r\n": True, b"CLIENT_ERROR unauthenticated\r\n": False}[self.ask_text(who, version, b"get key\r\n")]

    def meta(self, who, version):
        return {b"EN\r\n": True, b"CLIENT_ERROR unauthenticated\r\n": False}[self.ask_text(who, version, b"mg key v\r\n")]

    def binary(self, who, version):
        def status(opcode, key, value=b""):
            c.send(struct.pack(">BBHBBHIIQ", 0x80, opcode, len(key), 0, 0, 0, len(key + value), 0, 0) + key + value)
            result, length = struct.unpack(">HI", c.exactly(24)[6:12])
            c.exactly(length)
            return result
        with self.connect(who, version, self.port) as c:
            if who.password:
                status(0x21, b"PLAIN", b"\0app\0" + who.password.encode())
            return {0x01: True, 0x20: False}[status(0x00, b"key")]

    def redis(self, who, version):
        with self.connect(who, version, self.port) as c:
            if who.password:
                c.ask(encode("AUTH", "app", who.password))
            return {b"$-1\r\n": True, b"-NOAUTH Authentication required.\r\n": False}[c.ask(encode("GET", "key"))]

    def http_status(self, who, version, path):
        header = who.header or who.password and "Basic " + base64.b64encode(b"app:" + who.password.encode()).decode()
        lines = ["GET %s HTTP/1.1" % path, "Host: localhost", *(["Authorization: " + header] if header else [])]
        with self.connect(who, version, self.http_port) as c:
            return int(c.ask("\r\n".join(lines).encode() + b"\r\n\r\n").split()[1])

    def api(self, who, version):
        return {404: True, 401: False}[self.http_status(who, version, "/v1/cache/key")]

    def metrics(self, who, version):
        return {200: True, 401: False}[self.http_status(who, version, "/metrics")]

    def peer(self, who, version):
        with self.connect(who, version, self.peer_port) as c:
            c.send(PEER_GREETING)
            assert c.exactly(8) == PEER_GREETING[:8]
        return self.ringctl(who, "rebalance")[0] == 0

    def outcomes(self, who, version):
        def outcome(probe):
            try:
                return "Yes" if probe(who, version) else "No"
            except (ssl.SSLError, ConnectionError, EOFError):
                return "TLS"
        return {"Text": outcome(self.text), "Meta": outcome(self.meta), "Binary": outcome(self.binary), "Redis": outcome(self.redis),
                "HTTP `/v1`": outcome(self.api), "HTTP `/metrics`": outcome(self.metrics), "Peer port": outcome(self.peer)}

    # ------------------------------------------------------------ the rows

    def client(self, name, *extensions, ca=None, user="app", **validity):
        ca = ca or self.clients_ca
        ca.issue(name, *extensions, user=user, **validity)
        return Credential(ca.file(name))

    def node(self, name, **validity):
        self.nodes_ca.issue(name, BOTH_USES, LOOPBACK, **validity)
        return Credential(self.nodes_ca.file(name), secret=True)

    def with_sessions(self, who):
        """Gives WHO a session for the client port and the HTTP port."""
        for version in VERSIONS:
            for port, request in (self.port, b"version\r\n"), (self.http_port, b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n"):
                with self.connect(who, version, port) as c:
                    c.ask(request)
                    who.sessions[version, port] = c.socket.session
        return who

    def revoked_client(self, who):
        self.reload(client_extra=self.clients_ca.revoke(os.path.basename(who.certificate)))
        return who

    def revoked_node(self):
        who = self.node("stolen")
        self.reload(node_extra=self.nodes_ca.revoke("stolen"))
        return who

    def expired_session(self):
        """On a slow machine, a certificate can expire before it has its sessions. The next one lasts longer."""
        for seconds in 2, 8, 32:
            end = self.clients_ca.issue("brief", user="app", end=seconds)
            try:
                who = self.with_sessions(Credential(self.clients_ca.file("brief")))
            except (OSError, EOFError):
                assert time.time() >= end
                continue
            testlib.wait_for(lambda: time.time() > end + 0.1, "the expiry")
            return who
        raise AssertionError("no session within the life of a certificate")

    def check_last_second(self):
        """A certificate works until it expires."""
        end = self.clients_ca.issue("ending", user="app", end=3)
        who = Credential(self.clients_ca.file("ending"))
        while time.time() < end:
            for version in VERSIONS:
                try:
                    self.ask_text(who, version, b"version\r\n")
                except (OSError, EOFError):
                    assert time.time() >= end
            time.sleep(0.2)

    def untrusted_session(self):
        self.reload(client_extra=self.other_ca.read("ca.pem"))
        who = self.with_sessions(self.client("guest", ca=self.other_ca))
        self.reload()
        return who

    def credentials(self):
        """Maps each row of the table to a function that makes its credential."""
        secret = Path(self.secret.name).read_text(encoding="ascii")
        return {
            "None": Credential,
            "Password": lambda: Credential(password=PASSWORD),
            "Wrong password": lambda: Credential(password=PASSWORD + "x"),
            "Token": lambda: Credential(password=TOKEN, header="Bearer " + TOKEN),
            "Cluster secret": lambda: Credential(password=secret, header="Bearer " + secret, secret=True),
            "Client certificate": lambda: self.client("app", "extendedKeyUsage=clientAuth"),
            "Client certificate that also allows server use": lambda: self.client("both", BOTH_USES, LOOPBACK),
            "Client certificate of an unknown user": lambda: self.client("unknown", user="unknown"),
            "Node certificate": lambda: Credential(self.nodes_ca.file("n1")),
            "Node certificate and cluster secret": lambda: Credential(self.nodes_ca.file("n1"), secret=True),
            "Certificate from another CA": lambda: self.client("foreign", BOTH_USES, LOOPBACK, ca=self.other_ca),
            "Expired client certificate": lambda: self.client("old", end=-60),
            "Expired node certificate": lambda: self.node("old", end=-60),
            "Revoked client certificate": lambda: self.revoked_client(self.client("lost")),
            "Revoked node certificate": self.revoked_node,
            "Resumed session of a client certificate": lambda: dataclasses.replace(self.with_sessions(self.client("again")), resumes=True),
            "Resumed session after the certificate expired": self.expired_session,
            "Resumed session after the certificate was revoked": lambda: self.revoked_client(self.with_sessions(self.client("later"))),
            "Resumed session after the CA was removed": self.untrusted_session,
        }


def compare(cluster):
    table, credentials = read_table(), cluster.credentials()
    assert list(table) == list(credentials), set(table) ^ set(credentials)
    for name, make in credentials.items():
        who = make()
        for version in sized(VERSIONS[1:], VERSIONS):
            found = cluster.outcomes(who, version)
            assert found == table[name], "%s, %s: %s" % (name, version.name, found)
        print(name, *found.values(), sep=" | ", flush=True)


def main():
    with tempfile.TemporaryDirectory() as directory:
        cluster = Cluster(directory)
        with testlib.Cluster.of(cluster.nodes):
            cluster.wait_ready()
            cluster.check_last_second()
            compare(cluster)


if __name__ == "__main__":
    main()
