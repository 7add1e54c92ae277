"""t/cli/test_config_cluster.py: three nodes with TLS, peer TLS, users and HTTP start from one file.

The nodes share this machine, so the environment gives each its address. No node has --node, and
--peers has no ports."""

import contextlib
import os
import socket
import sys
import tempfile
import urllib.request
from pathlib import Path
from unittest import mock

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
from certificates import Certificates  # noqa: E402
from passwords import hashed  # noqa: E402
from testlib import PATIENCE, Connection, Server, free_ports, wait_for  # noqa: E402

HOSTS = {"a": "127.0.0.1", "b": "127.0.0.2", "c": "127.0.0.3"}
PORT, PEER_PORT, HTTP_PORT = free_ports(3)
CONFIG = f"""
port {PORT}
threads 1
peers {", ".join(f"{name}={host}/{PEER_PORT}" for name, host in HOSTS.items())}
secret secret
users users
enable-ssl
peer-tls require
ssl_ca_cert certs/ca.pem
"""


def start(directory, name):
    variables = {"RINGCACHE_OPT_LISTEN": HOSTS[name], "RINGCACHE_OPT_HTTP": f"{HOSTS[name]}:{HTTP_PORT}",
                 "RINGCACHE_OPT_SSL_CHAIN_CERT": f"{directory}/certs/{name}.pem", "RINGCACHE_OPT_SSL_KEY": f"{directory}/certs/{name}.key"}
    with mock.patch.dict(os.environ, variables):
        return Server(f"--config={directory}/ringcached.conf", listen=False, user="root")


def log_in(context, host):
    client = Connection(context.wrap_socket(socket.create_connection((host, PORT), PATIENCE), server_hostname=host))
    assert client.ask(b"set auth 0 0 6\r\nops pw\r\n") == b"STORED\r\n"
    return client


def is_ready(context, host):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    with contextlib.suppress(OSError), opener.open(f"https://{host}:{HTTP_PORT}/readyz", timeout=PATIENCE):
        return True
    return False


def main(directory, stack):
    certificates = Certificates(directory / "certs")
    certificates.make(*(f"{name}={host}" for name, host in HOSTS.items()))
    (directory / "ringcached.conf").write_text(CONFIG)
    (directory / "users").write_text(f"ops {hashed('pw')} all\n")
    (directory / "secret").write_text("a secret of more than sixteen bytes\n")
    for name in ("users", "secret"):
        (directory / name).chmod(0o600)
    for node in [stack.enter_context(start(directory, name)) for name in HOSTS]:
        node.wait_ready()
    context = certificates.context()
    for host in HOSTS.values():
        wait_for(lambda: is_ready(context, host), f"/readyz of {host}")
    clients = {name: stack.enter_context(log_in(context, host)) for name, host in HOSTS.items()}
    for name, client in clients.items():
        assert client.stats("cluster")["self"] == name
        assert client.stats("config")["peers"].count(f":{PORT}/") == 3
    for i in range(30):
        assert clients["a"].ask(b"set k%d 0 0 1\r\nv\r\n" % i) == b"STORED\r\n"
        assert clients["c"].ask(b"get k%d\r\n" % i, b"END\r\n").startswith(b"VALUE")


with tempfile.TemporaryDirectory() as place, contextlib.ExitStack() as cleanup:
    main(Path(place), cleanup)
