#!/usr/bin/python3
"""Release 0.4.0 takes no writes into the journal of an interrupted load, which the next start deletes.

A rollback to 0.5.0 never makes a dump.rdb count as replaced, and deletes no journal that was to be replaced."""

import os
import sys
import unittest

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), name) for name in ("../cli", "../lib")]

import release
import test_redis_data as data
import test_replaced_dump as replaced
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


class Replaced(replaced.Replaced):
    def beside_0_5(self):
        new, old = self.program, self.top / "old" / "redis-server"
        old.parent.mkdir()
        old.symlink_to(release.server("0.5.0"))
        self.dump.write_bytes(replaced.rdb("original"))
        for message in replaced.DOUBT, "an earlier release has run here last", None:
            self.program = old
            self.run_once(self.stop)
            self.program = new
            if message is not None:
                self.dump.write_bytes(replaced.rdb(message))
            self.expect("journal", message, asides=0)
            self.write("new")
            self.stop()
        self.dump.write_bytes(replaced.rdb("old"))
        self.hang_in_the_load()
        self.kill()
        before, self.program = self.files(), old
        self.refused("Use the release that wrote it")
        self.assertEqual(self.files(), before)
        self.program = new
        self.expect("old", "was replaced while", asides=1)
        self.stop()
        self.program = old
        self.expect("old", "loaded")


if __name__ == "__main__":
    unittest.main(defaultTest=["Rollback.during_a_load", "Replaced.beside_0_5"])
