"""t/lib/flash_disks.py: gives orders to failing_flash.c, which the servers must load:

    with preload.library("failing_flash"):
        disk = FlashDisk(directory + "/flash")
        with testlib.ringcached(["--flash=%s:64m" % disk.path]) as server, disk.reads(HANG):
            ...

The server reads the newest values from its write buffer, which holds a quarter of the file and at most 16 MiB."""

import contextlib
import pathlib

HANG, FAIL, LOSE, NO_AIO, SLOW, BTRFS, WORK = b"h", b"e", b"l", b"p", b"s", b"a", b"-"


class FlashDisk:
    """The disk of one flash file. Other files of its directory are not affected."""

    def __init__(self, path):
        self.path = pathlib.Path(path)
        self.orders, self.counter = pathlib.Path("%s.orders" % path), pathlib.Path("%s.hangs" % path)
        self.orders.write_bytes(WORK * 2)
        self.counter.touch()

    def hangs(self):
        """The number of calls that have begun to hang."""
        return self.counter.stat().st_size

    def reads(self, order):
        """In the body of the with statement, reads obey ORDER."""
        return self._ordered(0, order)

    def writes(self, order):
        """In the body of the with statement, writes and syncs obey ORDER."""
        return self._ordered(1, order)

    def _order(self, offset, order):
        with open(self.orders, "r+b") as f:
            f.seek(offset)
            f.write(order)

    @contextlib.contextmanager
    def _ordered(self, offset, order):
        self._order(offset, order)
        try:
            yield
        finally:
            self._order(offset, WORK)
