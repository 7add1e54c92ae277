"""t/bench/slot_availability.py: bench/failover --availability counts failed requests, the outage and lost writes."""

import json
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(SOURCE / "t" / "lib"), str(SOURCE / "bench")]
import netlab
import testlib
from availability import Request, events_per_year, outage_seconds
from forms import full_test


def rounds_of(event):
    """Returns the round of Ringcache and that of the peer."""
    with tempfile.NamedTemporaryFile() as file:
        subprocess.run([sys.executable, SOURCE / "bench/failover", "--build", Path(testlib.ringcached_path()).parent, "--availability",
                        "--only", event, "--rounds", "1", "--rate", "100", "--timeout", "0.5", "--node-timeouts", "1000", "--json", file.name],
                       check=True)
        return json.load(file)


class Definitions(unittest.TestCase):
    def test_an_outage_counts_each_moment_once(self):
        quick, slow = Request(0, 0.05), Request(1, 1.5)
        overlapping = [Request(3, 3.25, failed=True), Request(2, 4, failed=True), Request(4 - 1 / 32, 4 + 1 / 32, retried=True)]
        self.assertEqual(outage_seconds([quick]), 0)
        self.assertEqual(outage_seconds([quick, slow, *overlapping]), 0.5 + 2 + 1 / 32)

    def test_events_in_a_year(self):
        self.assertEqual((events_per_year(2, 0.1), events_per_year(0, 1)), ("1,576", "over 3,153"))


class Events(unittest.TestCase):
    def check_failure(self, event):
        ours, peer = rounds_of(event)
        self.assertEqual((ours["server"], ours["lost_confirmed"], peer["lost_confirmed"]), ("Ringcache", 0, 0))
        # The peer cannot fail over before its node timeout, which is twice the client's timeout.
        self.assertTrue(0 < peer["failed"] < peer["requests"] and 0.5 < peer["outage"] < peer["seconds"], peer)

    def test_crash(self):
        self.check_failure("crash")

    @full_test
    def test_dead_machine(self):
        if reason := netlab.skip_reason():
            self.skipTest(reason)
        self.check_failure("dead")

    @full_test
    def test_upgrade(self):
        ours, _ = rounds_of("upgrade")
        self.assertEqual((ours["lost_writes"], ours["lost_confirmed"]), (0, 0))
        self.assertGreater(ours["writes"], 0)


if __name__ == "__main__":
    unittest.main()
