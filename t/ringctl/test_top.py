"""t/ringctl/test_top.py: `ringctl top` of a cluster and of a server by itself: in a terminal, through a pipe, and as JSON."""

import fcntl
import json
import os
import pty
import re
import struct
import subprocess
import sys
import termios
import threading
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402

VIEW = "\033[H\033[J"


def top(port, *options, **more):
    return [testlib.ringctl_path(), "-s", "127.0.0.1:%d" % port, "-t", "10000", *options, "top"], {"text": True, **more}


def once(port, *options):
    command, more = top(port, *options, capture_output=True, timeout=3 * testlib.PATIENCE, check=False)
    return subprocess.run(command, **more)


def view_with_load(port):
    view = json.loads(once(port, "--json").stdout)
    return view["answers"][2]["rate"] > 0 and "favourite" in [key["key"] for key in view["hotkeys"]["keys"]] and view


def text_with_load(port):
    text = once(port).stdout
    return "\nfavourite " in text and "hit ratio -" not in text and text


class Load:
    """Reads one key, which is there, and for each tenth read one that is not."""

    def __init__(self, server, key=b"favourite"):
        self.key = key
        self.ended = threading.Event()
        self.connection = server.connect()
        assert self.connection.ask(b"set %s 0 0 2\r\nhi\r\n" % key) == b"STORED\r\n"
        self.thread = threading.Thread(target=self.run)

    def run(self):
        while not self.ended.wait(0.001):
            self.connection.ask(b"get %s\r\n" % self.key * 10 + b"get nothing\r\nmn\r\n", b"MN\r\n")

    def __enter__(self):
        self.thread.start()

    def __exit__(self, *_):
        self.ended.set()
        self.thread.join()


class Terminal:
    """`ringctl top` in a terminal of its own, of ROWS lines."""

    def __init__(self, port, rows=50, columns=200):
        self.master, slave = pty.openpty()
        fcntl.ioctl(slave, termios.TIOCSWINSZ, struct.pack("4H", rows, columns, 0, 0))
        command, more = top(port, stdin=slave, stdout=slave, stderr=slave)
        self.process = subprocess.Popen(command, preexec_fn=testlib.die_with_parent, **more)
        os.close(slave)
        self.seen = ""

    def view(self):
        """The next whole view; what comes behind it is the beginning of another one."""
        while self.seen.count(VIEW) < 2:
            self.seen += os.read(self.master, 65536).decode().replace("\r\n", "\n")
        _, whole, rest = self.seen.split(VIEW, 2)
        self.seen = VIEW + rest
        return whole

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        os.close(self.master)


class Top(unittest.TestCase):
    def test_cluster(self):
        with testlib.Cluster(3, ["-m", "64", "-t", "1", "--replicas=1"]) as cluster:
            asked, dies = cluster.nodes[:2]
            with Load(cluster.nodes[2]):
                # Rates cover the last second, in which a busy machine may not have run the load.
                view = testlib.wait_for(lambda: view_with_load(asked.port), "a second with requests")
                self.assertEqual([node["name"] for node in view["answers"]], ["n0", "n1", "n2"])
                told = testlib.wait_for(lambda: text_with_load(asked.port), "a second with requests")
                self.assertTrue(told.startswith("healthy: all 3 nodes are up\n"), told)
                self.assertRegex(told, r"(?m)^\d+ req/s, hit ratio \d+\.\d\d%; cluster ringcache, ")
                # A node without reads has "-" for its hit ratio.
                shares = re.findall(r"(?m)^n\d +up +\d+ +[\d.]+ +(?:-|[\d.]+%) +(\d+\.\d)% ", told)
                self.assertEqual(len(shares), 3, told)
                self.assertAlmostEqual(sum(map(float, shares)), 100, delta=0.2)
                # The node that was named first may go: the others are known by then.
                with Terminal(dies.port) as terminal:
                    self.assertRegex(terminal.view(), r"(?m)^n1 +up +\d+ ")
                    cluster.nodes.pop(1).kill()
                    testlib.wait_for(lambda: re.search(r"(?m): n1 is down", terminal.view()), "the view without n1")
                    self.assertRegex(terminal.view(), r"(?m)^n1 +\w+$")
                    self.assertIsNone(terminal.process.poll())
                # What is wrong stays in sight.
                with Terminal(asked.port, 5) as terminal:
                    self.assertRegex(terminal.view(), r"\A(warning|failing): .* 2 of 3 nodes are up\n.*: n1 is down.*(\n.*){2}\n\Z")

    def test_fits_80_columns(self):
        """With long node names, a long key, and the sentences about a node that is down."""
        # Without failover, the advice about the stopped node stays on the screen.
        with testlib.Cluster(3, ["-m", "64", "-t", "1", "--failover=off"], named=False) as cluster:
            asked = cluster.nodes[0]
            with Load(asked, b"first:" + "\u00e9".encode() * 115 + b":last"):
                text = testlib.wait_for(lambda: "\nfirst:" in (text := once(asked.port).stdout) and text, "the hot key")
            self.assertRegex(text, r"(?m)^first:\u00e9+\.\.\.\u00e9+:last +\d+ ")
            for node in cluster.nodes:
                self.assertRegex(text, r"(?m)^127\.0\.0\.1:%d +up " % node.port)
            cluster.nodes.pop().kill()
            with Terminal(asked.port, columns=80) as terminal:
                view = testlib.wait_for(lambda: "is down" in (view := terminal.view()) and view, "the node that is down")
            self.assertLessEqual(max(map(len, (text + view).splitlines())), 80, text + view)
            with Terminal(asked.port, columns=200) as terminal:
                self.assertRegex(terminal.view(), r"share +primary +replica +used MB +max MB +lag ms")

    def test_alone(self):
        with testlib.ringcached(["-t", "1"]) as server:
            with Load(server):
                testlib.wait_for(lambda: "favourite" in once(server.port).stdout, "the hot key")
                testlib.wait_for(lambda: re.search(r"(?m)^127\.0\.0\.1:\d+ .* 9\d\.\d\d%$", once(server.port).stdout), "the hit ratio")
            port = server.port
        done = once(port)
        self.assertEqual((done.returncode, done.stdout), (3, ""))
        self.assertIn("127.0.0.1:%d" % port, done.stderr)


if __name__ == "__main__":
    unittest.main()
