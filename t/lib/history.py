"""t/lib/history.py: clients that write down what a cluster answers, and whether all that can be true.

    history = History()
    history.begin(connection)                                   # makes new keys
    clients = [Client(history, node, connect, seed) ...]        # connect(patience) makes a testlib.Connection
    ...                                                         # nodes are lost, and come back
    lost = history.check()

Keys are counters, which are incremented, and registers, where each value is written once. Each answer has its version (the CAS token), and
that of a write is above all that were acknowledged before. So:

- an acknowledged write has a higher version than any that was acknowledged before it began: no key has two owners;
- a read has no lower version than a write that a replica had acknowledged before it began: no answer is old;
- a counter that falls has lost increments: none of them had been waited for.

Other keys are written once and deleted: where that was waited for, they stay away.
"""

import collections
import random
import threading
import time

import testlib

KEYS = 12  # of each kind
PAUSE = 0.004  # seconds between two requests of a client: the nodes are not to be busy
WAIT_MS = 50

# One answer. VALUE is what the key had then; WAITED: the replicas had it before END.
Answer = collections.namedtuple("Answer", "begin end written waited version value node")


class History:
    """What all clients saw of the present keys, each of which has COPIES beside the owner's. With MISSES a node that is cut off answers
    reads by what it holds."""

    def __init__(self, copies=1, misses=False):
        self.copies = copies
        self.misses = misses
        self.without_quorum = None  # a node that may serve stale reads in this round (--minority=readonly)
        self.missed = None  # a set, if the caller accounts for lost keys itself
        self.round = 0
        self.answers = {}
        self.deleted = []
        self.wrong = []
        self.errors = collections.Counter()
        self.heard = {}  # node to the time of its last answer

    def begin(self, c):
        """Makes new keys over the connection C; clients use them from then on."""
        self.round += 1
        keys = [b"%s:%d:%d" % (kind, self.round, n) for kind in (b"counter", b"register") for n in range(KEYS)]

        def made():
            c.send(b"".join(b"set %s 0 0 1\r\n0\r\n" % key for key in keys) + b"wait %d 1000\r\n" % self.copies)
            return [c.line() for _ in keys] == [b"STORED\r\n"] * len(keys) and c.line() == b"WAIT %d\r\n" % self.copies
        testlib.wait_for(made, "keys that are copied")
        self.answers = {key: [] for key in keys}
        self.without_quorum = None

    def summary(self):
        answers = [a for some in self.answers.values() for a in some]
        return "%d answers, %d waited for, %d errors" % (len(answers), sum(a.waited for a in answers), sum(self.errors.values()))

    def save(self, path):
        """For people: what each client was answered, key by key."""
        with open(path, "w", encoding="utf-8") as f:
            for key, answers in self.answers.items():
                for a in sorted(answers):
                    f.write("%s %.3f to %.3f at node %s: %s %s, version %d.%d%s\n" % (
                        key.decode(), a.begin, a.end, a.node, "wrote" if a.written else "read", a.value.decode(), a.version >> 40,
                        a.version & ((1 << 40) - 1), ", waited for" if a.waited else ""))

    def check(self):
        """Returns the increments that were lost, and had not been waited for."""
        assert not self.wrong, "\n".join(self.wrong[:5])
        lost = []
        for key, answers in self.answers.items():
            answers = [a for a in answers if a.written or a.node != self.without_quorum]
            check_order(key, answers)
            check_values(key, answers)
            if key.startswith(b"counter"):
                lost += lost_increments(key, answers)
        return lost


def check_order(key, answers):
    """Versions against the time at which the clients asked and were answered."""
    by_end = sorted(answers, key=lambda a: a.end)
    done, acknowledged, waited = 0, None, None
    for a in sorted(answers):
        while by_end[done].end < a.begin:
            before = by_end[done]
            done += 1
            if before.written and (acknowledged is None or before.version > acknowledged.version):
                acknowledged = before
            if before.waited and (waited is None or before.version > waited.version):
                waited = before
        if a.written and acknowledged:
            assert a.version > acknowledged.version, "%r had two owners:\n%s\n%s" % (key, acknowledged, a)
        if waited:
            assert a.version >= waited.version, "%r was old:\n%s\n%s" % (key, waited, a)


def check_values(key, answers):
    """One version is one value."""
    values = {}
    for a in answers:
        known = values.setdefault(a.version, a)
        assert known.value == a.value, "one version of %r is two values:\n%s\n%s" % (key, known, a)


def lost_increments(key, answers):
    """Those that a later version does not know of."""
    lost, lowest = [], None
    for a in sorted(answers, key=lambda a: (-a.version, a.written)):
        value = int(a.value)
        if a.written and lowest and value >= lowest[0]:
            assert not a.waited, "%r lost what had been waited for:\n%s\n%s" % (key, a, lowest[1])
            lost.append(a)
        bound = value if a.written else value + 1
        if lowest is None or bound < lowest[0]:
            lowest = (bound, a)
    return lost


class Client(threading.Thread):
    """Writes and reads keys of HISTORY at one node, until it is told to end. Some of its connections are patient, others give up and ask again."""

    def __init__(self, history, node, connect, seed):
        super().__init__(daemon=True)
        self.history = history
        self.node = node
        self.connect = connect
        self.chance = random.Random(seed)
        self.ending = False
        self.number = 0
        self.start()

    def run(self):
        while not self.ending:
            patience = self.chance.choice((0.3, testlib.PATIENCE))
            try:
                with self.connect(patience) as c:
                    while not self.ending:
                        (self.delete if self.chance.random() < 0.1 else self.ask)(c)
                        time.sleep(PAUSE)
            except TimeoutError:
                if patience == testlib.PATIENCE:
                    self.history.wrong.append("no answer at node %s" % self.node)
            except (OSError, EOFError):
                time.sleep(PAUSE)
            except Exception as error:  # told by check()
                self.history.wrong.append("node %s: %r" % (self.node, error))
                return

    def delete(self, c):
        """Makes a key and deletes it, or reads one that is deleted."""
        if self.history.deleted and self.chance.random() < 0.7:
            key = self.chance.choice(self.history.deleted)
            answer = c.ask(b"mg %s c\r\n" % key)
            if answer.startswith(b"HD") and self.node != self.history.without_quorum:
                self.history.wrong.append("%r is back at node %s: %r" % (key, self.node, answer))
            return
        self.number += 1
        key = b"deleted:%d:%d.%d" % (self.history.round, self.ident, self.number)
        wait = b"wait %d %d\r\n" % (self.history.copies, WAIT_MS)
        c.send(b"set %s 0 0 1\r\n0\r\n%sdelete %s\r\n%s" % (key, wait, key, wait))
        stored, _, deleted, copied = [c.line() for _ in range(4)]
        if (stored, deleted, copied) == (b"STORED\r\n", b"DELETED\r\n", b"WAIT %d\r\n" % self.history.copies):
            self.history.deleted.append(key)

    def ask(self, c):
        """One request; writes down its answer."""
        answers = self.history.answers
        key = self.chance.choice(list(answers))
        written, wait = self.chance.random() < 0.5, self.chance.random() < 0.5
        self.number += 1
        value = b"%d.%d" % (self.ident, self.number)
        if not written:
            request = b"mg %s v c\r\n" % key
        elif key.startswith(b"counter"):
            request = b"ma %s v c\r\n" % key
        else:
            request = b"ms %s %d c\r\n%s\r\n" % (key, len(value), value)
        begin = time.monotonic()
        c.send(request + (b"wait %d %d\r\n" % (self.history.copies, WAIT_MS) if written and wait else b""))
        head = c.line().split()
        if head[0] == b"VA":
            value = c.exactly(int(head[1]) + 2)[:-2]
        copied = written and wait and c.line() == b"WAIT %d\r\n" % self.history.copies
        end = self.history.heard[self.node] = time.monotonic()
        if head[0] in (b"VA", b"HD"):
            answers[key].append(Answer(begin, end, written, copied, int(head[-1][1:]), value, self.node))
        elif head[0] == b"SERVER_ERROR" or (head[0] == b"EN" and self.history.misses):
            self.history.errors[b" ".join(head)] += 1
        elif head[0] in (b"EN", b"NF") and self.history.missed is not None:
            self.history.missed.add(key)
            # A lost counter continues above all of its values.
            c.ask(b"add %s 0 0 19\r\n%d\r\n" % (key, 10 ** 18 + time.monotonic_ns()))
        else:
            raise AssertionError("%r: %r" % (request, head))
