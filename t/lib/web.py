"""What the tests over HTTP share: a client that sees each byte."""

import re

import testlib


def ask(port, path, method="GET", body=b"", **headers):
    """Status, headers and body of the answer. HEADERS have underscores for dashes."""
    headers = {"Host": "localhost", "Connection": "close", "Content-Length": len(body)} | headers
    if testlib.SPEAKS_TLS:
        testlib.tls_ports.add(port)
    with testlib.Connection(port) as c:
        lines = ["%s %s HTTP/1.1" % (method, path)]
        lines += ["%s: %s" % (name.replace("_", "-"), value) for name, value in headers.items()]
        c.send("\r\n".join(lines).encode() + b"\r\n\r\n" + body)
        head, _, body = c.rest().partition(b"\r\n\r\n")
    status, *lines = head.decode().split("\r\n")
    told = {name.lower(): value for name, value in (line.split(": ", 1) for line in lines)}
    assert status.startswith("HTTP/1.1 "), status
    assert len(body) == (0 if method == "HEAD" else int(told.get("content-length", len(body))))
    return int(status.split()[1]), told, body


def ready_http_port(server):
    """The same as http_port, when /readyz answers 200."""
    port = http_port(server)
    testlib.wait_for(lambda: ask(port, "/readyz")[0] == 200, "a server that is ready")
    return port


def http_port(server):
    """The port that --http=127.0.0.1:0 has become."""
    server.wait_output("metrics and health at ")
    return int(re.search(r"health at https?://127\.0\.0\.1:(\d+)", server.output()).group(1))
