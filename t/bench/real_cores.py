#!/usr/bin/python3
"""bench/cores/real: workloads on several threads, and figures that can be true."""

import json
import os
import subprocess
import unittest

PROGRAM = os.path.join(os.environ.get("RC_BUILDDIR", "."), "bench", "cores", "real")


class RealCores(unittest.TestCase):
    def test_each_round_has_a_rate_and_a_transfer_time(self):
        for workload, threads in ("hot-key", 1), ("hset", 2), ("scripts", 3):
            text = subprocess.check_output([PROGRAM, "2", workload, "-t", str(threads)], text=True)
            results = [json.loads(line) for line in text.splitlines()]
            self.assertEqual(len(results), 2)
            for result in results:
                self.assertTrue(0 < result["rate"] < threads * 1e9, result)
                self.assertEqual(min(result["transfer_ns"]) > 0, threads > 1 and len(os.sched_getaffinity(0)) > 1)

    def test_an_unknown_workload_is_refused_with_the_list(self):
        run = subprocess.run([PROGRAM, "1", "word"], check=False, stdout=subprocess.PIPE, text=True)
        self.assertEqual(run.returncode, 2)
        self.assertIn("gets", run.stdout.split())

    def test_an_unknown_option_is_refused(self):
        run = subprocess.run([PROGRAM, "1", "gets", "--no-such-option"], check=False, stderr=subprocess.PIPE, text=True)
        self.assertNotEqual(run.returncode, 0)
        self.assertIn("no-such-option", run.stderr)


if __name__ == "__main__":
    unittest.main()
