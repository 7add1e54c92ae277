"""t/lib/region_judge.py: finds the reads that break the guarantee of doc/regions.md. All times are those of the test's own clock.

A value names the writes that made it: a set, and each edit since. A read is stale if a confirmed change of its key

- is not among those writes, and began after one of them had ended (by more than S, if clocks decide their order), and
- was due before the read began.

In its own region a change is due when it is confirmed. In a follower it is due after max-stale, or earlier if the
follower has reported a checkpoint beyond it. Of the exceptions of doc/guarantees.md, the fourth is allowed for by
counting only confirmed changes. The first and third need an Excuse, and never cover a read that insists on the primary."""

import bisect
import collections
import dataclasses
import math

SKEW = 0.25
LEASE = 0.8


@dataclasses.dataclass(slots=True)
class Change:
    number: int
    region: str
    kind: str
    key: bytes  # or the prefix of a flush
    travels: bool
    start: float
    end: float = math.inf  # of a change without a reply: when a read first returned it
    confirmed: float = math.inf


# WRITES has the numbers of the changes in the value, and is empty for a miss.
Read = collections.namedtuple("Read", "start end region node key insists writes")
# From START to END, NODES of REGION have no quorum (exception 1). If NODES is None, a primary is silent (exception 3).
Excuse = collections.namedtuple("Excuse", "region nodes start end")


def start_of(event):
    return event.start


def last_before(events, when):
    at = bisect.bisect_left(events, when, key=start_of)
    return events[at - 1] if at else None


class Judge:
    def __init__(self, max_stale):
        self.max_stale = max_stale
        self.changes, self.reads, self.excuses = [], [], []
        self.faults = []  # (start, end)
        self.settled = []  # (start, end): at END, all followers had reported checkpoints beyond START
        self.counts = collections.Counter()

    def due(self, change, region):
        if change.confirmed == math.inf or not (change.travels or change.region == region):
            return math.inf
        if change.region == region:
            return change.confirmed
        at = bisect.bisect_right(self.settled, (change.confirmed, math.inf))
        return min(change.end + self.max_stale, self.settled[at][1] if at < len(self.settled) else math.inf)

    def is_excused(self, read, change):
        def applies(excuse):
            if excuse.region != read.region or read.end < excuse.start or read.start > excuse.end:
                return False
            # A replica has every confirmed change of its own region, and lacks at most two leases of the others.
            is_recent = self.due(change, read.region) > excuse.start - 2 * LEASE
            return is_recent and (change.region != read.region if excuse.nodes is None else read.node in excuse.nodes)
        return not read.insists and any(map(applies, self.excuses))

    @staticmethod
    def replaces(change, write):
        is_ordered = change.region == write.region and write.confirmed < change.start
        return write.end + (0 if is_ordered else SKEW) < change.start

    def missed(self, read, writes, changes):
        """The CHANGES that READ, which has returned WRITES, should have reflected."""
        first = bisect.bisect_left(changes, min(write.end for write in writes), key=start_of)
        return [change for change in changes[first:bisect.bisect_left(changes, read.start, key=start_of)]
                if change.number not in read.writes and self.due(change, read.region) < read.start
                and any(self.replaces(change, write) for write in writes)]

    def at_risk(self, read, changes, reads):
        """The change of another region without which READ would have hit: the key had a value here, and no client has changed it here since."""
        for at in reversed(range(bisect.bisect_left(changes, read.start, key=start_of))):
            change = changes[at]
            if change.region == read.region:
                return None
            if self.due(change, read.region) < read.start:
                earlier = last_before(reads, change.start)
                return change if earlier and earlier.writes else None
        return None

    def _by_key(self):
        """The changes of each key that was read, with the flushes that cover it, and its reads in each region. All are sorted."""
        changes, reads = collections.defaultdict(list), collections.defaultdict(list)
        for change in self.changes:
            changes[change.key].append(change)
        for read in sorted(self.reads, key=start_of):
            reads[read.key, read.region].append(read)
        flushes = [change for change in self.changes if change.kind == "flush"]
        for (key, _), its_reads in reads.items():
            yield sorted(changes[key] + [flush for flush in flushes if key.startswith(flush.key)], key=start_of), its_reads

    def _judge(self, read, numbered, changes):
        writes = [numbered.get(number) for number in read.writes]
        if not all(write and write.key == read.key and (write.travels or write.region == read.region) for write in writes):
            return "%s returned a value that nobody wrote there: %s" % (read, writes)
        self.counts["hits"] += 1
        self.counts["hits on a value from another region"] += any(write.region != read.region for write in writes)
        missed = self.missed(read, writes, changes)
        for change in missed:
            if not self.is_excused(read, change):
                return "%s is stale by %.3f s\n    it has %s\n    it misses %s" % (read, read.start - self.due(change, read.region), writes, change)
        self.counts["stale reads that exception 1 or 3 allows"] += bool(missed)
        return None

    def verdict(self):
        """Returns the violations as (read, text), earliest first, and sets .counts."""
        numbered = {change.number: change for change in self.changes}
        for read in self.reads:
            for write in filter(None, map(numbered.get, read.writes)):
                write.end = min(write.end, read.end)
        self.counts = collections.Counter({
            "changes": len(self.changes), "confirmed changes": sum(change.confirmed < math.inf for change in self.changes), "reads": len(self.reads)})
        violations = []
        for changes, reads in self._by_key():
            for read in reads:
                if change := self.at_risk(read, changes, reads):
                    self.counts["reads that could have been stale"] += 1
                    self.counts["those whose change was made during a fault"] += any(start < change.start < end for start, end in self.faults)
                if read.writes and (text := self._judge(read, numbered, changes)):
                    violations.append((read, text))
        self.counts["violations"] = len(violations)
        return sorted(violations)
