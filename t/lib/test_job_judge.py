"""t/lib/test_job_judge.py: the judge reports each lost or repeated job, block and message."""

import unittest
from collections import Counter

from job_judge import Pipeline, check_blocks, check_jobs, check_messages

PIPELINE = Pipeline(list("abc"), node=1, sent=0, form="set")


def kinds(violations):
    return [violation.kind for violation in violations]


def jobs(found, may_lose=0):
    return kinds(check_jobs("queue", accepted=set("ab"), uncertain=set("abc"), found=found, may_lose=may_lose))


def blocks(ran, in_order=True):
    return kinds(check_blocks(PIPELINE, Counter(ran), in_order))


def messages(ran, heard, complete=True, may_repeat=False):
    return kinds(check_messages(PIPELINE, Counter(ran), Counter(heard), complete, may_repeat))


class Checks(unittest.TestCase):
    def test_jobs(self):
        self.assertEqual(jobs("ba") + jobs("abc"), [])
        self.assertEqual(jobs("ac"), ["lost job"])
        self.assertEqual(jobs("abcc"), ["repeated job"])
        self.assertEqual(jobs("abd"), ["refused job ran"])

    def test_a_broken_pop_excuses_one_lost_job(self):
        self.assertEqual(jobs("a", may_lose=1), [])
        self.assertEqual(jobs("", may_lose=1), ["lost job"])
        self.assertEqual(jobs("aa", may_lose=1), ["repeated job"])

    def test_blocks(self):
        self.assertEqual(blocks("") + blocks("ab") + blocks("ac", in_order=False), [])
        self.assertEqual(blocks("ac") + blocks("b"), ["skipped block"] * 2)
        self.assertEqual(blocks("aab", in_order=False), ["repeated block"])

    def test_messages(self):
        self.assertEqual(messages("ab", "ab") + messages("ab", "a", complete=False) + messages("a", "aab", may_repeat=True), [])
        self.assertEqual(messages("ab", "a", may_repeat=True), ["lost message"])
        self.assertEqual(messages("a", "aa", complete=False), ["repeated message"])
        self.assertEqual(messages("a", "ab", complete=False), ["message without write"])


if __name__ == "__main__":
    unittest.main()
