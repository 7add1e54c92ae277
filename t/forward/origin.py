#!/usr/bin/python3
"""A key's primary knows the user and the protocol of a forwarded command: only a client that can write wins the right to refill a
stale item."""

import os
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import passwords  # noqa: E402
import testlib  # noqa: E402
import web  # noqa: E402


def main():
    with tempfile.NamedTemporaryFile("w", prefix="ringcache-users-") as users:
        users.write("* read\nwriter %s read,write\n" % passwords.hashed("pw"))
        users.flush()
        options = ["-t", "1", "-v", "--users=" + users.name, "--http=127.0.0.1:0", "--replicas=0", "--peer-timeout=30000"]
        with testlib.Cluster(2, options) as cluster:
            for node in cluster.nodes:
                with node.connect() as reader, node.connect() as writer:
                    assert writer.set(b"auth", b"writer pw") == b"STORED\r\n"
                    assert writer.set(b"key", b"x" * 20000) == b"STORED\r\n"
                    assert writer.ask(b"md key I\r\n") == b"HD\r\n"
                    assert web.ask(web.http_port(node), "/v1/cache/key")[0] == 200
                    assert reader.ask(b"mg key\r\n") == b"HD X\r\n"
                    assert writer.ask(b"mg key\r\n") == b"HD X W\r\n"


if __name__ == "__main__":
    main()
