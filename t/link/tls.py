"""t/link/tls.py: nodes speak TLS to each other: with a secret, or with certificates alone; while they change one by one; and to nobody who
has no certificate of a node."""

import contextlib
import os
import socket
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testcluster  # noqa: E402
import testlib  # noqa: E402
from certificates import Certificates  # noqa: E402
from forms import sized  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

VALUE = os.urandom(200000)


class Nodes(testcluster.Nodes):
    """Three nodes, which speak to each other as MODES say: see --peer-tls; "" = it is not given."""

    def __init__(self, certificates, modes, with_secret=True, cert="n1"):
        super().__init__(3, ["--failover=auto", "-m", "64", "-t", "2"], kill_at_end=True)
        if not with_secret:
            self.common.remove("--secret=" + self.secret.name)
        for i, mode in enumerate(modes):
            # Clients of these nodes speak no TLS.
            own = ["--peer-tls=" + mode, *certificates.options(name=cert if i == 0 else "n1")[1:]] if mode else []
            self.launch(i, *own)

    def figures(self):
        return self.nodes[0].stats("cluster")

    def wait_votes(self):
        self.nodes[0].wait_serving()
        testlib.wait_for(lambda: self.figures().get("n0:voters") == "3", "the first vote")


def check_service(cluster):
    """Items reach all nodes, and the others own the keys of one that is lost."""
    cluster.wait_votes()
    with cluster.nodes[0].connect() as first, cluster.nodes[1].connect() as second:
        for i in range(20):
            reply = first.set(b"k%d" % i, VALUE)
            assert reply == b"STORED\r\n", (i, reply)
        assert first.ask(b"wait 1 10000\r\n") == b"WAIT 1\r\n"
        assert all(second.get(b"k%d" % i) == VALUE for i in range(20))
        cluster.nodes[2].kill()
        testlib.wait_for(lambda: "~" in cluster.figures()["topology"], "another owner")
        assert all(first.get(b"k%d" % i) == VALUE for i in range(20))


def check_refused(certificates):
    """A node without TLS is no part of the cluster, and a node with a client certificate does not start."""
    with Nodes(certificates, ("", "require", "require")) as cluster:
        for node in cluster.nodes[1:]:
            node.wait_output("does not use TLS").wait_serving()
            figures = node.stats("cluster")
            assert figures["n0:state"] == "unreachable", figures
    with Nodes(certificates, ("require",), cert="client") as cluster:
        node = cluster.nodes[0]
        assert node.wait() == os.EX_USAGE and "client.pem: it or its CA does not allow server" in node.output()


def check_closing_peer(certificates):
    """A peer closes the connection in the middle of the TLS handshake. The node dials again."""
    with Nodes(certificates, ("require",)) as cluster, socket.create_server(("127.0.0.1", cluster.ports[1][1])) as peer:
        peer.settimeout(testlib.PATIENCE)
        for _ in range(10):
            with peer.accept()[0] as dialed:
                dialed.settimeout(testlib.PATIENCE)
                dialed.shutdown(socket.SHUT_WR)
                with contextlib.suppress(ConnectionResetError):
                    while dialed.recv(1 << 16):
                        pass


def check_operator(certificates, cluster):
    """Who has the certificate of a node may change the list; others may not."""
    certificates.make_expired("expired")
    for cert, why in (("client", "not a client certificate"), ("expired", "rejected the --cert certificate"), ("n1", None)):
        for command in (["rebalance"], ["failover", "n1"], ["failover", "--back", "n1"]):
            done = run_ringctl("--no-tls", "--ca", certificates.file("ca.pem"), "--cert", certificates.file(cert + ".pem"),
                               "--key", certificates.file(cert + ".key"), *command, at=cluster.nodes[0].port, status=None)
            assert done.returncode == 1 and why in done.stderr if why else done.returncode == 0, done


def main():
    begun = time.monotonic()
    with tempfile.TemporaryDirectory() as folder:
        certificates = Certificates(folder)
        mixed = sized([], [(("allow", "", "allow"), True), (("require", "allow", "allow"), True)])
        for modes, with_secret in ((("require",) * 3, False), *mixed):
            with Nodes(certificates, modes, with_secret) as cluster:
                if not with_secret:
                    cluster.wait_votes()
                    check_operator(certificates, cluster)
                check_service(cluster)
            print("%s: %.1f s" % (modes, time.monotonic() - begun), flush=True)
        check_refused(certificates)
        check_closing_peer(certificates)
    print("%.1f s" % (time.monotonic() - begun))


if __name__ == "__main__":
    main()
