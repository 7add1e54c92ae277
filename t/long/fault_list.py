"""t/long/fault_list.py: the large list of random_faults.py, with its producer and its consumers.

A confirmed element stays in the list until a pop delivers it, and never returns after a confirmed pop.
A pop without a result has taken nothing, unless its connection closed or a node failed while it ran.
"""

import collections
import contextlib
import itertools
import json
import time

import resp
from fault_queues import Connection
from ledger import Violation
from ledger_client import Load

KEYS = ["{large}%d" % n for n in range(4)]
CONSUMERS = 8
ELEMENT_SIZE, FILLER_SIZE = 1000, 8000
BATCH = 100  # elements; after a push of a quarter of the backlog, the replicas would copy the whole list
PATIENCE = 60  # seconds; a pop that has run waits for its confirmation


def is_refusal(reply):
    """Whether REPLY promises that the command has not run."""
    return isinstance(reply, resp.Error) and any(words in reply for words in ("nothing was changed", "no node can answer", "OOM "))


class Repeater(Load):
    pause = 0.15

    def __init__(self, step):
        self.step = step
        super().__init__(None, 0)


class LargeList:
    """The list moves between KEYS, by renames and copies that overwrite no element. The cluster is durable."""

    def __init__(self, cluster, chance):
        self.cluster, self.chance = cluster, chance
        self.ids = itertools.count()
        self.pushed, self.popped = set(), set()  # confirmed pushes; all pops
        self.delivered = []  # confirmed pops
        self.pop_times = []
        self.failed_pops = []  # (begin, end, error or None)
        self.failures = []  # (begin, end)
        self.fillers = []

    def call(self, *commands):
        """Returns the last reply, or None if the connection ends first, and whether it is confirmed."""
        try:
            c = Connection(self.cluster, self.chance.choice(list(self.cluster.processes) or self.cluster.nodes), PATIENCE)
        except OSError:
            return resp.Error("no connection: nothing was changed"), False
        with c, contextlib.suppress(OSError, EOFError):
            *_, reply, replicas = c.pipeline([*commands, ["WAIT", 1, 100]])
            return [] if reply is None else reply, self.cluster.confirms(replicas)
        return None, False

    def push(self, count=CONSUMERS):
        ids = [next(self.ids) for _ in range(count)]
        reply, is_confirmed = self.call(["RPUSH", KEYS[0], *((b"%d" % n).ljust(ELEMENT_SIZE) for n in ids)])
        if isinstance(reply, int) and is_confirmed:
            self.pushed.update(ids)
        return isinstance(reply, int)

    def pop(self):
        begin = time.monotonic()
        reply, is_confirmed = self.call([self.chance.choice(("BLPOP", "BRPOP")), *self.chance.sample(KEYS, len(KEYS)), 0.2])
        if not isinstance(reply, list):
            if not is_refusal(reply):
                self.failed_pops.append((begin, time.monotonic(), reply))
            return
        self.pop_times.append(time.monotonic())
        if reply:
            self.popped.add(int(reply[1]))
            if is_confirmed:
                self.delivered.append(int(reply[1]))

    def move(self):
        """Renames the longest key, sometimes by way of a copy. Returns the reply."""
        lengths, _ = self.call(["MULTI"], *(["LLEN", key] for key in KEYS), ["EXEC"])
        if not isinstance(lengths, list):
            return lengths
        source = KEYS[lengths.index(max(lengths))]
        rename = ["RENAMENX", source, KEYS[lengths.index(min(lengths[1:]), 1)]]
        if self.chance.random() < 0.7:
            return self.call(rename)[0]
        return self.call(["MULTI"], ["COPY", source, "{large}new"], ["RENAME", "{large}new", source], rename, ["EXEC"])[0]

    def fill(self, list_bytes, all_bytes):
        """Adds the list and then strings, all to the same nodes. Each part ends early if a write fails."""
        size = 0
        while size < list_bytes and self.push(BATCH):
            size += BATCH * ELEMENT_SIZE
        while size < all_bytes:
            keys = ["{large}filler%d" % (len(self.fillers) + n) for n in range(50)]
            self.fillers += keys
            size += len(keys) * FILLER_SIZE
            if self.call(*(["SET", key, self.chance.randbytes(FILLER_SIZE)] for key in keys))[0] != "OK":
                return

    def delete(self):
        """Returns None, or the problem."""
        reply, _ = self.call(["DEL", *KEYS, *self.fillers])
        return None if isinstance(reply, int) else "DEL: %r" % reply

    def holders(self):
        """The nodes that have the list, its primary first."""
        status, output = self.cluster.ringctl(self.cluster.nodes[0], "--json", "ring", KEYS[0])
        assert status == 0, output
        found = json.loads(output)
        return [int(name[1:]) for name in (found["owner"], *found["copies"])]

    @contextlib.contextmanager
    def load(self):
        with contextlib.ExitStack() as stack:
            for step in [self.push] + [self.pop] * CONSUMERS:
                stack.callback(Repeater(step).finish)
            yield

    def longest_pause(self, since):
        """The most seconds without a successful pop, from SINCE until now."""
        times = [since, *sorted(at for at in self.pop_times if at > since), time.monotonic()]
        return max(later - earlier for earlier, later in itertools.pairwise(times))

    def check(self):
        """Yields the violations, once the load has ended and the cluster has recovered."""
        present = []
        for key in KEYS:
            for first in itertools.count(0, BATCH):
                elements, _ = self.call(["LRANGE", key, first, first + BATCH - 1])
                if not isinstance(elements, list):
                    yield Violation("failed read", "%s: %r" % (key, elements))
                    return
                if not elements:
                    break
                present += map(int, elements)
        if repeated := [n for n, count in collections.Counter(present + self.delivered).items() if count > 1]:
            yield Violation("repeated element", "%d, such as %s" % (len(repeated), repeated[:10]))
        lost = self.pushed - self.popped - set(present)
        excused = sum(error is None or any(begin < until and since < end for since, until in self.failures) for begin, end, error in self.failed_pops)
        if len(lost) > excused:
            errors = collections.Counter(error for _, _, error in self.failed_pops)
            yield Violation("lost element", "%d of %d are gone, and failures excuse %d; failed pops: %s" % (len(lost), len(self.pushed), excused, dict(errors)))
