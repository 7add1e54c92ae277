"""t/cli/test_tmpfs.py: a memory file (-e) on a tmpfs that is small, or that others fill."""

import os
import signal
import subprocess
import sys
import tempfile
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
from testlib import Server, wait_for  # noqa: E402

MEGABYTE = 1 << 20


class Tmpfs(unittest.TestCase):
    def setUp(self):
        self.directory = tempfile.mkdtemp(prefix="ringcache-")
        self.file = os.path.join(self.directory, "items")

    def tearDown(self):
        subprocess.run(["umount", "--lazy", self.directory], check=False, stderr=subprocess.DEVNULL)
        os.rmdir(self.directory)

    def mount(self, kilobytes):
        """This process has a mount namespace of its own, see below."""
        options = f"size={kilobytes}k,mode=0777"
        subprocess.run(["mount", "-t", "tmpfs", "-o", options, "ringcache-test", self.directory], check=True)

    def start(self):
        return Server("-e", self.file, "-m", "16").wait_ready()

    def size_of_file(self):
        """Kilobytes that a server takes of the tmpfs at its start, without what stands beside the pages."""
        self.mount(64 * 1024)
        with self.start() as server:
            server.stop(signal.SIGKILL)
        blocks = os.stat(self.file).st_blocks // 2
        subprocess.run(["umount", self.directory], check=True)
        return blocks

    def test_room_for_the_file_beside_is_kept(self):
        size = self.size_of_file()
        self.mount(size + 64)
        with self.start() as server:
            client = server.connect()
            self.assertEqual(client.ask(b"set a 0 0 1\r\n1\r\n"), b"STORED\r\n")
            with open(os.path.join(self.directory, "others"), "wb", buffering=0) as others:
                with self.assertRaises(OSError):
                    while True:
                        others.write(bytes(4096))
            self.assertEqual(server.stop(signal.SIGUSR1), 0)
        with self.start() as server:
            self.assertEqual(server.connect().ask(b"get a\r\n", b"END\r\n"), b"VALUE a 0 1\r\n1\r\nEND\r\n")

    def test_no_room_for_it_is_told(self):
        size = self.size_of_file()
        self.mount(size)
        with self.start() as server:
            self.assertIn("not enough space for", server.output())

    def test_a_limit_that_others_took_is_refused(self):
        """Pages that a lower limit gives back are holes in the file: a touch of one on a full tmpfs would end the process."""
        self.mount(32 * 1024)
        value = b"v" * 1000
        with self.start() as server:
            client = server.connect()

            def fill(name):
                for n in range(16 * 1024):
                    answer = client.ask(b"set %s%d 0 0 1000\r\n%s\r\n" % (name, n, value))
                    self.assertEqual(answer, b"STORED\r\n")

            fill(b"first")
            self.assertEqual(client.ask(b"cache_memlimit 8\r\n"), b"OK\r\n")
            wait_for(lambda: os.stat(self.file).st_blocks * 512 < 12 * MEGABYTE, "pages go back")
            with open(os.path.join(self.directory, "others"), "wb") as others:
                others.write(bytes(20 * MEGABYTE))
            self.assertNotEqual(client.ask(b"cache_memlimit 16\r\n"), b"OK\r\n")
            fill(b"second")
            os.unlink(os.path.join(self.directory, "others"))
            self.assertEqual(client.ask(b"cache_memlimit 16\r\n"), b"OK\r\n")
            fill(b"third")


if __name__ == "__main__":
    if "RC_OWN_MOUNTS" not in os.environ:
        command = ["unshare", "--mount", "--propagation", "private"]
        if os.geteuid() != 0 or subprocess.run([*command, "true"], check=False, stderr=subprocess.DEVNULL).returncode:
            print("skipped: a mount namespace of its own needs root")
            sys.exit(77)
        os.execvpe("unshare", [*command, sys.executable, *sys.argv], {**os.environ, "RC_OWN_MOUNTS": "1"})
    unittest.main()
