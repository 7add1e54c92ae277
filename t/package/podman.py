"""t/package/podman.py: runs containers with the Podman of script/release.d/with_podman, in the network namespace of the test."""

import contextlib
import os
import socket
import subprocess

import debian

assert "CONTAINERS_STORAGE_CONF" in os.environ, "script/release runs this test, with a Podman of its own"


def podman(*arguments):
    return subprocess.run(["podman", *arguments], stdout=subprocess.PIPE, text=True, check=True, timeout=debian.PATIENCE).stdout.strip()


def ask(port, line):
    """Returns the first line of the reply, or nothing if there is no server."""
    try:
        with socket.create_connection(("127.0.0.1", port), timeout=10) as connection:
            connection.sendall(line)
            return connection.makefile("rb").readline()
    except OSError:
        return b""


@contextlib.contextmanager
def serving(port, *arguments):
    """Runs a container that publishes PORT, and yields its ID. Afterwards, the server must stop cleanly."""
    container = podman("run", "--detach", "--pull=never", f"--publish=127.0.0.1:{port}:{port}", *arguments)
    try:
        debian.wait_for(lambda: ask(port, b"PING\r\n").startswith((b"+PONG", b"-NOAUTH")), "the server")
        yield container
        podman("stop", f"--time={debian.PATIENCE // 2}", container)
        assert podman("wait", container) == "0"
    except BaseException:
        subprocess.run(["podman", "logs", container], check=False)
        raise
    finally:
        podman("rm", "--force", "--volumes", container)
