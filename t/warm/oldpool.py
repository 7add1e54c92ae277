"""What the tests of --warm-from share: Debian's memcached as the old pool, and ways to wait for the states of warming."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402

# A busy machine must not look like a dead old server, unless a story is about timeouts.
PATIENT = ["--warm-timeout=60000"]
PATIENT_NODES = [*PATIENT, "--peer-timeout=20000"]


class OldServer(testlib.Server):
    """A memcached that keeps its port when it is started again."""

    def __init__(self, *options):
        if testlib.memcached_path() is None:
            testlib.skip("there is no memcached to warm from")
        self.fixed = testlib.free_ports(1)[0]
        self.address = "127.0.0.1:%d" % self.fixed
        super().__init__("-t", "1", *options, program=testlib.memcached_path(), user="root", verbose=0)

    def listen_options(self):
        return ["-l", "127.0.0.1", "-p", str(self.fixed), "-U", "0"]

    def wait_started(self):
        self.port = self.fixed
        testlib.wait_for(lambda: testlib.listens(self.port), "memcached on its port")

    def __exit__(self, *_):
        self.kill()  # memcached takes a second to stop

    def put(self, keys, value=b"old"):
        with testlib.Connection(self.port) as c:
            expect(c.ask(b"".join(b"ms %s %d q\r\n%s\r\n" % (key, len(value), value) for key in keys) + b"mn\r\n"), b"MN\r\n")

    def get(self, key):
        with testlib.Connection(self.port) as c:
            return c.get(key)


def expect(got, wanted):
    assert got == wanted, "%.300r instead of %.300r" % (got, wanted)


def names(prefix, count):
    return [b"%s%d" % (prefix, n) for n in range(count)]


def warm_from(*old):
    return "--warm-from=" + ",".join(server.address for server in old)


def wait_stat(nodes, name, *values):
    """Until `stats warm` shows one of VALUES on each of NODES."""
    for node in nodes:
        testlib.wait_for(lambda: node.stats("warm").get(name) in values, lambda: "%s in %s: %s" % (name, values, node.stats("warm")))


def wait_state(nodes, old, *states):
    wait_stat(nodes, old.address + ":state", *states)
