#!/usr/bin/python3
"""Release 0.4.0 takes no writes into the journal of an interrupted load, which the next start deletes."""

import os
import sys
import unittest

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), name) for name in ("../cli", "../lib")]

import release
import test_redis_data as data
import testlib


class Rollback(data.RedisData):
    def during_a_load(self):
        old = release.server("0.4.0")
        self.write("dump.rdb", data.rdb(data.string(b"k")))
        with self.serve(program=self.install(), user="root", until="imported 1 item") as server:
            server.kill()
        for options in [], ["--durable=no"]:
            status, said = testlib.run(*self.options(""), "-u", "root", "--ignore-redis-data", *options, program=old)
            self.assertNotEqual(status, 0)
            self.assertIn("Use the release that wrote it", said)
        for length, program in enumerate((testlib.ringcached_path(), old, testlib.ringcached_path()), 2):
            with self.serve(program=program, user="root"):
                self.assertEqual(self.call("APPEND", "k", "x"), length)


if __name__ == "__main__":
    unittest.main(defaultTest="Rollback.during_a_load")
