#!/usr/bin/python3
"""doc/sasl.md: the service accepts the users of /etc/sasldb2 and of a password file, and finds memcached.conf."""

import runner

DATABASE = "Use the users of saslpasswd2"
STRONG = """import socket
with socket.create_connection(("127.0.0.1", 11211)) as s:
    s.sendall(b"\\x80\\x20" + bytes(22) + b"\\x80\\x07" + bytes(22))
    assert b"SCRAM-SHA-256" in s.makefile("rb").read()
"""

runner.require("command -v saslpasswd2 && /usr/bin/python3 -c 'import pylibmc'", "saslpasswd2 or pylibmc")
with runner.page("doc/sasl.md", count=1) as page:
    page.run(DATABASE, on=1)
    client = page.text(DATABASE, 1)
    for directory in "/etc/sasl2", "/etc/sasl/memcached.conf":
        page.shell(f"rm -rf /etc/sasl2; mkdir -p {directory}; echo 'mech_list: scram-sha-256' >{directory}/memcached.conf; systemctl restart ringcached", on=1)
        page.python(STRONG + client, on=1)
    page.run("Use a password file", on=1)
    page.python(client.replace("alice", "bob"), on=1)
