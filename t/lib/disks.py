"""t/lib/disks.py: gives orders to failing_disk.c, which the servers must load (preload.py)."""

import contextlib
import pathlib


class Disk:
    """A data directory whose syncs obey the test: see t/lib/failing_disk.c."""

    def __init__(self, directory):
        self.option = "--data-dir=" + directory
        self.orders, self.counter = pathlib.Path(directory + ".orders"), pathlib.Path(directory + ".syncs")
        self.orders.write_bytes(b"-")
        self.counter.touch()

    def syncs(self):
        return self.counter.stat().st_size

    def order(self, order):
        with open(self.orders, "r+b") as f:
            f.write(order)

    @contextlib.contextmanager
    def ordered(self, order):
        self.order(order)
        try:
            yield
        finally:
            self.order(b"-")

    def hanging(self):
        return self.ordered(b"h")
