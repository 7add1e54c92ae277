"""t/lib/test_region_judge.py: the judge of regions on both sides of each of its limits."""

import math
import unittest

from region_judge import Change, Excuse, Judge, Read


class History(unittest.TestCase):
    """West has set the key at 0, and max-stale is 5 s."""

    def setUp(self):
        self.judge = Judge(5)
        self.first = self.change("west", "set", 0)

    def change(self, region, kind, when, key=b"sess:1", **more):
        fields = {"travels": True, "start": when, "end": when + 0.01, "confirmed": when + 0.02, **more}
        self.judge.changes.append(Change(len(self.judge.changes) + 1, region, kind, key, **fields))
        return len(self.judge.changes)

    def is_stale(self, when, *writes, node="west0", insists=False):
        read = Read(when, when + 0.01, "west", node, b"sess:1", insists, writes)
        self.judge.reads.append(read)
        return read in dict(self.judge.verdict())

    def test_a_change_is_due_after_max_stale(self):
        self.change("east", "delete", 1)
        self.assertEqual([self.is_stale(6, self.first), self.is_stale(6.02, self.first), self.is_stale(7)], [False, True, False])

    def test_a_reported_checkpoint_makes_earlier_changes_due(self):
        self.change("east", "delete", 1)
        self.judge.settled = [(0.9, 1.5), (2, 3)]
        self.assertEqual([self.is_stale(2.9, self.first), self.is_stale(3.1, self.first)], [False, True])

    def test_in_its_own_region_a_change_is_due_at_once(self):
        self.change("west", "set", 0.1, travels=False)
        self.assertEqual([self.is_stale(0.11, self.first), self.is_stale(0.13, self.first)], [False, True])

    def test_close_changes_take_either_order(self):
        self.change("east", "set", 0.25)
        self.assertFalse(self.is_stale(9, self.first))
        self.change("east", "set", 0.27)
        self.assertTrue(self.is_stale(9, self.first))

    def test_an_edit_does_not_renew_a_deleted_value(self):
        self.change("east", "delete", 1)
        self.assertTrue(self.is_stale(9, self.first, self.change("west", "append", 2)))

    def test_a_value_needs_every_edit(self):
        edit = self.change("east", "append", 1)
        self.assertEqual([self.is_stale(9, self.first, edit), self.is_stale(9, self.first)], [False, True])

    def test_a_flush_covers_its_prefix(self):
        self.change("east", "flush", 1, key=b"sess:2")
        self.assertFalse(self.is_stale(9, self.first))
        self.change("east", "flush", 1, key=b"sess:")
        self.assertTrue(self.is_stale(9, self.first))

    def test_unconfirmed_changes_and_refills_promise_nothing(self):
        self.change("east", "delete", 1, confirmed=math.inf)
        self.change("east", "set", 2, travels=False)
        self.assertFalse(self.is_stale(9, self.first))

    def test_a_write_without_a_reply_has_ended_when_it_is_read(self):
        write = self.change("west", "set", 1, end=math.inf, confirmed=math.inf)
        self.change("east", "delete", 3)
        self.assertEqual([self.is_stale(9, write), self.is_stale(2, write), self.is_stale(9, write)], [False, False, True])

    def test_a_value_from_nowhere(self):
        for write in 99, self.change("west", "set", 1, key=b"sess:2"), self.change("east", "set", 1, travels=False):
            self.assertTrue(self.is_stale(2, write))

    def test_an_excuse_covers_only_its_nodes_its_time_and_reads_that_do_not_insist(self):
        self.change("east", "delete", 1)
        self.judge.excuses = [Excuse("west", {"west0"}, 5, 8), Excuse("west", None, 20, 30), Excuse("east", None, 0, 99)]
        self.assertFalse(self.is_stale(7, self.first))
        self.assertTrue(self.is_stale(7, self.first, node="west1"))
        self.assertTrue(self.is_stale(7, self.first, insists=True))
        self.assertTrue(self.is_stale(9, self.first))
        self.assertTrue(self.is_stale(25, self.first))

    def test_a_replica_has_the_confirmed_changes_of_its_region(self):
        self.judge.excuses = [Excuse("west", None, 6, 8)]
        self.change("east", "delete", 1)
        self.assertFalse(self.is_stale(7, self.first))
        self.change("west", "delete", 6.5)
        self.assertTrue(self.is_stale(7, self.first))

    def test_a_read_is_at_risk_until_a_local_change(self):
        self.change("east", "delete", 1)
        self.change("west", "delete", 8)
        for when, writes in (0.5, [self.first]), (5, []), (7, []), (9, []):
            self.is_stale(when, *writes)
        self.assertEqual(self.judge.counts["reads that could have been stale"], 1)


if __name__ == "__main__":
    unittest.main()
