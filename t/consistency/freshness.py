"""t/consistency/freshness.py: finds stale reads in the history of clients that read cached copies.

As in t/lib/ledger.py, each write stores a unique number, so a read identifies its write. A read is stale if a later write was
*known* before the read began: acknowledged to its writer, or read by any client. The second case finds "new, then old".

The ledger excuses all reads for 1.6 s after a fault, which would hide a read lease that lasts too long. Here no read may overlook a
write that a replica has confirmed. For other writes, two exceptions of "When a read can be stale" (doc/guarantees.md) apply:

- A Failure can lose a write that may have reached the failed primary, but not one that its successor has executed. The loss shows only
  after the failover.
- A replica answers if the primary is silent for 100 ms, which happens at any time on a busy machine. This applies only while the
  statistic fallback_reads of the reader's node rises, and not to readers that insist on the primary, as most do.

A client cannot tell who answered, so either exception could hide a stale cached copy. Only *strict* reads are evidence: those to which
no exception applies, whatever value they return.
"""

import bisect
import collections
import dataclasses
import itertools
import math


@dataclasses.dataclass
class Write:
    """NUMBER is None if the write removes the key. A time is infinite until that event has happened."""

    key: bytes
    number: int
    command: str
    node: int
    begin: float
    known: float = math.inf
    confirmed: float = math.inf


@dataclasses.dataclass(slots=True)
class Read:
    """COUNT equal replies to one pipeline. The first arrived at END."""

    key: bytes
    number: int
    protocol: str
    insists: bool
    node: int
    begin: float
    end: float
    count: int = 1


@dataclasses.dataclass
class Failure:
    """KEYS failed over after BEGIN. Their old primary may have executed writes that were sent through the nodes WRITERS before END."""

    keys: list
    writers: list
    begin: float
    end: float

    def may_hide(self, write, read):
        return write.key in self.keys and write.node in self.writers and write.begin <= self.end and self.begin <= read.end


class History:
    """Clients may call write() and append to reads from any thread. check() runs while they pause."""

    def __init__(self):
        self.numbers = itertools.count(1)
        self.writes = collections.defaultdict(list)
        self.by_number = {}
        self.reads = []
        self.failures = []
        self.fallbacks = collections.defaultdict(list)  # of each node: the periods in which it may have asked a replica
        self.strict = 0  # reads
        self.allowed = collections.Counter()  # stale reads, by exception

    def write(self, key, command, node, now, stores=True):
        """Records a write that is about to be sent. The caller fills in its outcome."""
        write = Write(key, next(self.numbers) if stores else None, command, node, now)
        self.writes[key].append(write)
        if stores:
            self.by_number[key, write.number] = write
        return write

    def _excuse(self, read, newer):
        if newer.confirmed < read.begin:
            return None
        if any(failure.may_hide(newer, read) for failure in self.failures):
            return "unconfirmed write at a failed primary"
        if not read.insists and any(begin <= read.end and read.begin <= end for begin, end in self.fallbacks[read.node]):
            return "read while its node fell back to a replica"
        return None

    def _is_strict(self, read):
        """Every stale value is older than the latest known write, so only that write matters."""
        writes = self.writes[read.key]
        earlier = (writes[i] for i in reversed(range(bisect.bisect(writes, read.begin, key=lambda write: write.begin))))
        latest = next((write for write in earlier if write.known < read.begin), None)
        return latest is not None and self._excuse(read, latest) is None

    def _violation(self, read):
        source = self.by_number.get((read.key, read.number))
        if source is None or read.end < source.begin:
            return "never written: %s" % (read,)
        writes = self.writes[read.key]
        first, last = (bisect.bisect(writes, at, key=lambda write: write.begin) for at in (source.known, read.begin))
        reason = None
        for newer in writes[first:last]:
            if newer.known < read.begin:
                reason = self._excuse(read, newer)
                if reason is None:
                    return "stale by %.1f ms: %s\n  from    %s\n  despite %s" % (1000 * (read.begin - newer.known), read, source, newer)
        if reason:
            self.allowed[reason] += read.count
        return None

    def check(self):
        """Returns a description of each wrong read since the last call."""
        reads, self.reads = self.reads, []
        for writes in self.writes.values():
            writes.sort(key=lambda write: write.begin)
        for read in reads:
            if source := self.by_number.get((read.key, read.number)):
                source.known = min(source.known, read.end)
        self.strict += sum(read.count for read in reads if self._is_strict(read))
        return list(filter(None, map(self._violation, reads)))
