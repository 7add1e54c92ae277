"""t/package/compose.py ONE-SERVER THREE-NODES: Docker Compose runs the two files as they are, and the items survive `down` and a kill."""

import contextlib
import os
import subprocess
import sys
import urllib.request

import pymemcache

import debian
import real_clients
from podman import ask, podman

ITEMS = {"item:%d" % n: b"value %d" % n for n in range(300)}


class Project:
    def __init__(self, file, name):
        self.command = ["docker-compose", "--file", file, "--project-name", name]

    def __call__(self, *arguments):
        return subprocess.run([*self.command, *arguments], stdout=subprocess.PIPE, text=True, check=True, timeout=2 * debian.PATIENCE).stdout.strip()

    def up(self):
        """Without systemd, Podman runs a health check only on request."""
        self("up", "--detach")
        for container in self("ps", "--quiet").split():
            debian.wait_for(lambda: subprocess.run(["podman", "healthcheck", "run", container], check=False).returncode == 0, "a healthy container")


@contextlib.contextmanager
def project(file, name):
    compose = Project(file, name)
    try:
        yield compose
    except BaseException:
        print(compose("logs"))
        raise
    finally:
        compose("down", "--volumes")


def client(port):
    return contextlib.closing(pymemcache.Client(("127.0.0.1", port), timeout=real_clients.SECONDS, default_noreply=False))


def write_items(port):
    with client(port) as cache:
        assert cache.set_many(ITEMS) == []


def assert_items(port):
    with client(port) as cache:
        assert cache.get_many(ITEMS) == ITEMS


def assert_dashboard():
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open("http://127.0.0.1:9150/", timeout=real_clients.SECONDS) as page:
        assert b"Ringcache" in page.read()


def one_server(compose):
    compose.up()
    real_clients.share_items(11211)
    assert_dashboard()
    write_items(11211)
    compose("down")
    compose.up()
    assert_items(11211)


def three_nodes(compose):
    def wait():
        assert "all 3 nodes are up" in compose("exec", "-T", "a", "ringctl", "wait")

    compose.up()
    wait()
    real_clients.share_items(11212, 11213)
    assert_dashboard()
    write_items(11211)
    wait()

    podman("kill", compose("ps", "--quiet", "c"))
    assert_items(11212)
    debian.wait_for(lambda: all(ask(11212, b"touch %s 0\r\n" % key.encode()) == b"TOUCHED\r\n" for key in ITEMS), "the failover")
    compose.up()
    wait()
    assert_items(11213)

    # New containers get other addresses.
    compose("down")
    compose.up()
    wait()
    assert_items(11211)


def main(one, three):
    with debian.folder() as at:
        os.environ["DOCKER_HOST"] = f"unix://{at}/socket"
        with subprocess.Popen(["podman", "system", "service", "--time=0", os.environ["DOCKER_HOST"]]) as service:
            try:
                debian.wait_for(lambda: os.path.exists(at + "/socket"), "Podman's socket")
                for story, file in (one_server, one), (three_nodes, three):
                    with project(file, story.__name__) as compose:
                        story(compose)
            finally:
                service.terminate()


main(*sys.argv[1:])
