#!/usr/bin/python3
"""t/consistency/test_freshness.py: the check of histories reports each kind of stale read, and allows only what it is told to."""

import dataclasses
import itertools
import unittest

from freshness import Failure, History, Read

FAILOVER = Failure([b"k"], writers=[1], begin=11, end=12)


class Checks(unittest.TestCase):
    def setUp(self):
        self.history = History()
        self.old = self.write(0)

    def write(self, at, acknowledged=True, stores=True):
        write = self.history.write(b"k", "set", 1, at, stores)
        if acknowledged:
            write.known = at + 1
        return write

    def may_read(self, write, at, node=1, key=b"k", insists=True):
        self.history.reads.append(Read(key, write.number, "text", insists, node, at, at + 0.1))
        return not self.history.check()

    def test_an_overwritten_value_is_stale(self):
        new = self.write(10)
        self.assertTrue(self.may_read(self.old, 10.95))
        self.assertTrue(self.may_read(new, 12))
        self.assertFalse(self.may_read(self.old, 11.001))

    def test_a_deleted_value_is_stale(self):
        self.write(10, stores=False)
        self.assertFalse(self.may_read(self.old, 12))

    def test_new_then_old_is_stale_before_the_write_is_acknowledged(self):
        self.assertTrue(self.may_read(self.write(10), 10.2, node=2))
        self.assertFalse(self.may_read(self.old, 10.4))

    def test_a_write_without_a_reply_takes_effect_at_most_once(self):
        late = self.write(10, acknowledged=False)
        self.assertTrue(self.may_read(self.old, 15))
        self.write(20)
        self.assertTrue(self.may_read(late, 25))
        self.write(30)
        self.assertFalse(self.may_read(late, 35))

    def test_a_value_must_have_been_written_to_its_key(self):
        self.assertFalse(self.may_read(self.old, 5, key=b"other"))
        self.assertFalse(self.may_read(self.write(10), 5))

    def test_a_failure_loses_no_confirmed_write(self):
        self.history.failures = [FAILOVER]
        self.write(10).confirmed = 14
        self.assertTrue(self.may_read(self.old, 13))
        self.assertFalse(self.may_read(self.old, 15))

    def test_a_replica_answers_only_during_a_fallback(self):
        self.history.fallbacks[1] = [(13, 14)]
        self.write(10)
        self.assertEqual([self.may_read(self.old, at, insists=False) for at in (12, 13, 15)], [False, True, False])
        self.assertFalse(self.may_read(self.old, 13, node=2, insists=False))
        self.assertFalse(self.may_read(self.old, 13))

    def test_a_replica_lacks_no_confirmed_write(self):
        self.history.fallbacks[1] = [(12, 16)]
        self.write(10).confirmed = 14
        self.assertTrue(self.may_read(self.old, 13, insists=False))
        self.assertFalse(self.may_read(self.old, 15, insists=False))

    def test_a_failure_covers_only_what_it_names(self):
        self.write(10)
        for other in ({"keys": [b"other"]}, {"writers": [2]}, {"begin": 14}, {"end": 9}):
            self.history.failures = [dataclasses.replace(FAILOVER, **other)]
            self.assertFalse(self.may_read(self.old, 13), other)

    def test_a_lost_write_does_not_hide_one_at_the_next_primary(self):
        self.history.failures = [FAILOVER]
        self.write(10)
        self.write(13)
        self.assertFalse(self.may_read(self.old, 15))

    def test_a_fresh_read_is_strict_only_if_a_stale_one_would_be_reported(self):
        self.history.failures = [FAILOVER]
        self.history.fallbacks[1] = [(22, 26)]
        lost, kept = self.write(9), self.write(20)
        kept.confirmed = 24
        for (new, at), insists in itertools.product(((lost, 10.5), (lost, 13), (kept, 21.5), (kept, 23), (kept, 25)), (True, False)):
            self.history.strict = 0
            self.assertTrue(self.may_read(new, at, insists=insists))
            self.assertEqual(self.history.strict, not self.may_read(self.old, at, insists=insists), (at, insists))


if __name__ == "__main__":
    unittest.main()
