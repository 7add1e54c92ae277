"""t/bench/large.py: a small form of bench/large, which itself fails if a restart, a join or a failover loses an item."""

import json
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(SOURCE / "t" / "lib"))
import testlib
from forms import sized

BUILD = Path(testlib.ringcached_path()).parent

JOURNAL = ["fill, with a journal", "restart from the log", "snapshot", "restart from a snapshot"]
CLUSTER = ["fill, with a memory file", "restart from the memory file", "join", "restart of a member", "failover"]


def large(*options):
    return subprocess.run([sys.executable, SOURCE / "bench/large", "--build", BUILD, *options], capture_output=True, text=True, check=False)


class Large(unittest.TestCase):
    def setUp(self):
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.places = ["--directory", self.directory, "--tmpfs", self.directory]

    def test_every_event_keeps_all_items(self):
        sizes = sized([0.002], [0.01, 0.1])
        done = large("--sizes", ",".join(map(str, sizes)), "--json", self.directory / "json", *self.places)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual([path.name for path in self.directory.iterdir()], ["json"])
        for size, trial in zip(sizes, json.loads((self.directory / "json").read_text()), strict=True):
            self.assertAlmostEqual(trial["bytes"] / 1e9 / size, 1, delta=0.15)
            self.assertEqual(list(trial["events"]), JOURNAL + CLUSTER)

    def test_starts_compare_two_builds(self):
        done = large("--sizes", "0.002", "--parts", "starts", "--loads", "file,lists", "--before", BUILD, "--rounds", "1", *self.places)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("| file, 0.00 GB in 20,800 items", done.stdout)
        self.assertIn("| lists, ", done.stdout)

    def test_a_loss_fails_the_run(self):
        done = large("--sizes", "0.002", "--parts", "journal", "--more=--pool=default,journal=no", *self.places)
        self.assertEqual(done.returncode, 1)
        self.assertIn("after 'restart from the log', it has", done.stderr)


if __name__ == "__main__":
    unittest.main()
