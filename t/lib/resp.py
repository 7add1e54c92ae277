"""t/lib/resp.py: a small Redis client for tests, which speaks RESP2 and RESP3.

Simple strings are returned as str, bulk strings as bytes, and errors as Error. Nothing is raised for an error reply."""

import importlib
import os
import socket
import ssl
from typing import Any


class Error(str):
    """An error reply, without its dash."""


class Push(list[Any]):
    """A message that RESP3 sends between replies."""


SCALARS: dict[str, Any] = {"+": str, "-": Error, ":": int, ",": float, "#": "t".__eq__}


def encode(*words: Any) -> bytes:
    """A command as an array of bulk strings."""
    parts = [b"*%d\r\n" % len(words)]
    for word in words:
        data = word if isinstance(word, bytes) else str(word).encode()
        parts.append(b"$%d\r\n%s\r\n" % (len(data), data))
    return b"".join(parts)


class Resp:
    """One connection. With version 3 it begins with HELLO 3."""

    def __init__(self, port: int, host: str = "127.0.0.1", version: int = 2, timeout: float = 60, tls: ssl.SSLContext | None = None):
        self.socket = socket.create_connection((host, port), timeout)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls is None and os.environ.get("RINGCACHED_TLS"):
            # Benchmarks use this client without testlib.
            tls = importlib.import_module("testlib").tls_context(port)
        if tls is not None:
            self.socket = tls.wrap_socket(self.socket, server_hostname=host)
        self.file = self.socket.makefile("rb")
        if version != 2:
            assert self.call("HELLO", version)[b"proto"] == version

    def __enter__(self) -> "Resp":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.file.close()
        self.socket.close()

    def send(self, *words: Any) -> None:
        self.socket.sendall(encode(*words))

    def call(self, *words: Any) -> Any:
        self.send(*words)
        return self.read()

    def pipeline(self, commands: list[Any]) -> list[Any]:
        """Writes all commands, and then reads their replies."""
        self.socket.sendall(b"".join(encode(*words) for words in commands))
        return [self.read() for _ in commands]

    def read(self) -> Any:
        """The next reply or message. Raises EOFError if the server has closed the connection."""
        line = self.file.readline()
        if not line.endswith(b"\r\n"):
            raise EOFError(line)
        kind, text = chr(line[0]), line[1:-2].decode("latin-1")
        if kind in SCALARS:
            return SCALARS[kind](text)
        if kind == "_" or (kind in "$*" and text == "-1"):
            return None
        if kind in "$=":
            size = int(text) + 2
            data = self.file.read(size)
            if len(data) < size:
                raise EOFError(data[:100])
            return data[4 if kind == "=" else 0:-2]
        if kind in "*~>":
            items = [self.read() for _ in range(int(text))]
            return Push(items) if kind == ">" else items
        if kind == "%":
            return dict((self.read(), self.read()) for _ in range(int(text)))
        raise KeyError(kind)
