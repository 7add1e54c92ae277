"""t/lib/job_judge.py: counts the jobs and messages of random_faults.py, and finds those that broke a promise.

The functions return violations. Their callers decide which exceptions of doc/queues.md and doc/guarantees.md apply.
"""

import collections
from typing import NamedTuple

from ledger import Violation

SHOWN = 8  # examples in one violation


class Pipeline(NamedTuple):
    """Blocks that each write one key and publish its name. Their client has left without reading a reply."""

    keys: list[bytes]
    node: int
    sent: float
    form: str

    def __str__(self):
        return "%d blocks (%s) through node %d at %.3f" % (len(self.keys), self.form, self.node, self.sent)


def _report(kind, items, subject):
    return [Violation(kind, "%s: %d, such as %s" % (subject, len(items), sorted(items)[:SHOWN]))] if items else []


def check_jobs(subject, accepted, uncertain, found, may_lose=0):
    """FOUND lists the jobs that were delivered or are still queued. It must have each ACCEPTED job once, apart from MAY_LOSE
    jobs, and may have each UNCERTAIN job once."""
    counts = collections.Counter(found)
    lost = accepted - counts.keys()
    return [*_report("lost job", lost if len(lost) > may_lose else (), subject),
            *_report("repeated job", [job for job, count in counts.items() if count > 1], subject),
            *_report("refused job ran", counts.keys() - accepted - uncertain, subject)]


def check_blocks(pipeline, runs, in_order):
    """RUNS has how often each key was written. If IN_ORDER, the blocks that ran must be the first ones."""
    ran = [number for number, key in enumerate(pipeline.keys) if runs[key]]
    skipped = set(range(max(ran, default=0))) - set(ran) if in_order else ()
    return [*_report("repeated block", [key for key in pipeline.keys if runs[key] > 1], pipeline),
            *_report("skipped block", skipped, pipeline)]


def check_messages(pipeline, runs, heard, complete, may_repeat):
    """HEARD counts the messages that one subscriber has received. If COMPLETE, it cannot have missed one."""
    return [*_report("lost message", [key for key in pipeline.keys if complete and runs[key] and not heard[key]], pipeline),
            *_report("repeated message", [key for key in pipeline.keys if heard[key] > 1 and not may_repeat], pipeline),
            *_report("message without write", [key for key in pipeline.keys if heard[key] and not runs[key] and not may_repeat], pipeline)]
