#!/usr/bin/python3
"""Random stream commands get the same replies as from Redis 7.0, 8.0 or 8.12, or Valkey 7.2, on one node and through a cluster.

    stream_diff.py --rounds 500 [--only standalone|cluster] [--reference PROGRAM]
"""

import os
import re
import shutil
import sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", name) for name in ("lib", "resp")]
import testlib
from diff import Client, Reference, short
from diff_replies import PROGRESS_FIELDS, changes_counts
from forms import sized

ROUND_COMMANDS = 600
TOP = 2 ** 64 - 1
OPTIONS = ["-t", "2", "-m", "64"]

# A word in lower case is replaced by one of its WORDS. Brackets mark what may be left out.
COMMANDS = 8 * ["XADD key [NOMKSTREAM] new field value [field value]"] + 3 * [
    "XREADGROUP GROUP group consumer [COUNT count] [NOACK] STREAMS key start",
    "XREADGROUP GROUP group consumer COUNT 3 STREAMS key >",
] + [
    "XADD key MAXLEN [=] length new field value", "XTRIM key MAXLEN length [LIMIT count]", "XTRIM key MINID [=] id",
    "XDEL key id [id id]", "XLEN key", "XSETID key new [ENTRIESADDED length] [MAXDELETEDID id]",
    "XRANGE key bound bound [COUNT count]", "XREVRANGE key bound bound [COUNT count]",
    "XREAD [COUNT count] STREAMS key id", "XREAD [COUNT count] STREAMS key key key id $ id",
    "XREADGROUP GROUP group consumer [COUNT count] [NOACK] STREAMS key key start start",
    "XGROUP CREATE key group id [MKSTREAM] [ENTRIESREAD count]", "XGROUP CREATE key group $", "XGROUP CREATE key group 0",
    "XGROUP SETID key group bound [ENTRIESREAD count]", "XGROUP DESTROY key [group]",
    "XGROUP CREATECONSUMER key group consumer", "XGROUP DELCONSUMER key group consumer",
    "XACK key group id [id id]", "XPENDING key group", "XPENDING key group [IDLE idle] bound bound count [consumer]",
    "XCLAIM key group consumer idle id [id id] [IDLE 9000000] [RETRYCOUNT count] [FORCE] [JUSTID] [LASTID id]",
    "XAUTOCLAIM key group consumer idle bound [COUNT count] [JUSTID]",
    "XINFO STREAM key", "XINFO STREAM key FULL [COUNT count]", "XINFO GROUPS key", "XINFO CONSUMERS key group",
]
WORDS = {
    "key": 8 * ["a", "b", "c"] + ["string", "k" * 100], "group": ["g", "g", "g", "g2", ""], "consumer": ["ann", "bob", "", "c" * 1200],
    "field": ["f", "", "7"], "value": ["v", "", "x" * 239, "y" * 240, "z" * 1500], "count": ["-1", "0", "1", "2", "5", "1000"],
    "length": ["0", "9", "30", "50", "300"], "idle": ["0", "-1", "5000000"],
}
NONSENSE = ["", "x", "-", "+", "(", "(-", "(0-0", "(%d-%d" % (TOP, TOP), "1-", "-1", "1-2-3", "1-2-*", str(TOP + 1), "$", ">", "COUNT", "MINID"]
UNCOMPARED = {b"radix-tree-keys", b"radix-tree-nodes", b"seen-time", b"idle",
              b"idmp-duration", b"idmp-maxsize", b"pids-tracked", b"iids-tracked", b"iids-added", b"iids-duplicates", b"nacked-count"}
NEW_IN_7_2 = {b"active-time", b"inactive"}
INTACT = b"c"  # Up to Redis 8.0, the progress of groups is compared for this key only, which gets no command that changes_counts.


class Commands:
    def __init__(self, chance):
        self.chance = chance
        self.first = self.last = chance.choice([1, 230, 65520, 2 ** 40 - 9, TOP - 60])

    def word(self, word):
        choice = self.chance.choice
        if word == "new":
            self.last += choice([0, 0, 1])
            return "%d%s" % (self.last, choice(5 * ["-*"] + ["", "-255", "-%d" % TOP]))
        if word == "id":
            return "%d%s" % (self.chance.randint(choice([self.first, max(self.last - 9, 0)]), self.last), choice(["", "-0", "-1"]))
        if word == "bound":
            return choice(["-", "+", self.word("id"), "(" + self.word("id")])
        if word == "start":
            return choice([">", "0", self.word("id")])
        return choice(WORDS.get(word, [word]))

    def next(self):
        chance = self.chance
        words = [self.word(word) for word in re.sub(r"\[(.*?)]", lambda m: chance.choice([m[1], ""]), chance.choice(COMMANDS)).split()]
        if chance.random() < 0.1:
            at = chance.randrange(2, len(words) + 1)
            words[at:chance.choice([at + 1, None])] = [chance.choice(NONSENSE)]
        return [word.encode() for word in words]


def comparable(reply, is_old, ignored):
    """REPLY without times, the fields IGNORED, and what Redis 7.0 (IS_OLD) does differently."""
    kind, content = reply
    if kind == b"-" and not is_old:
        return kind, content.replace(b"an ID, '+', or", b"an ID or")  # Redis 8
    if kind == b"-":
        return kind, re.sub(rb"(Unbalanced).*|Elements are too large.*|The ID specified in XADD is equal.*", rb"\1", content)
    if not isinstance(content, tuple):
        return reply
    parts = [comparable(part, is_old, ignored) for part in content]
    if len(parts) > 2 and parts[-1][0] == parts[-2][0] == b":":  # a pending entry
        parts[-2] = (b":", b"old" if int(parts[-2][1]) >= 9000000 else b"new")
    if parts and parts[0][1] in (b"name", b"length"):
        pairs = [(name, b"%d" % (value[1] == b"-1") if name in NEW_IN_7_2 else value) for (_, name), value in zip(parts[::2], parts[1::2])]
        parts = [(name, value) for name, value in pairs if name not in UNCOMPARED | ignored | (NEW_IN_7_2 if is_old else set())]
    return kind, tuple(parts)


def difference(a, b):
    """The smallest parts of two replies that show how they differ."""
    if len(short(a)) > 500 and isinstance(a, tuple) and isinstance(b, tuple) and len(a) == len(b):
        return next(difference(x, y) for x, y in zip(a, b) if x != y)
    return "  reference: %s\n  ringcache: %s" % (short(a), short(b))


def create_consumer(theirs, words):
    """Redis 7.0 creates a consumer only when it gets an entry."""
    if words[0] in (b"XCLAIM", b"XAUTOCLAIM"):
        theirs.call(b"XGROUP", b"CREATECONSUMER", *words[1:4])
    elif words[0] == b"XREADGROUP":
        streams = words[words.index(b"STREAMS") + 1:]
        for key in streams[:len(streams) // 2]:
            theirs.call(b"XGROUP", b"CREATECONSUMER", key, *words[2:4])


def check_dumps(theirs, ours, key, ignored):
    """Each server restores the other's stream. Our payloads have the format of Redis 7.0."""
    for source, target in ((theirs, ours), (ours, theirs)):
        assert target.call(b"RESTORE", b"copy", b"0", source.call(b"DUMP", key)[1], b"REPLACE") == (b"+", b"OK")
        a, b = (comparable(client.call(b"XINFO", b"STREAM", name, b"FULL", b"COUNT", b"0"), True, ignored)
                for client, name in ((source, key), (target, b"copy")))
        assert a == b, difference(a, b)


def play(ports, reference, arguments):
    theirs, ours = Client(reference.port), [Client(port) for port in ports]
    is_old = b"redis_version:7.0." in theirs.call(b"INFO", b"server")[1]
    progress = set() if reference.has_our_progress else PROGRESS_FIELDS
    for number in range(arguments.rounds):
        for client in (theirs, *ours):
            for words in ((b"HELLO", b"%d" % (2 + number % 2)), (b"FLUSHALL",), (b"SET", b"string", b"v")):
                assert client.call(*words)[0] != b"-"
        commands = Commands(arguments.chance)
        for _ in range(ROUND_COMMANDS):
            words = commands.next()
            if is_old and words[0] in (b"XREAD", b"XREADGROUP") and b"+" in words:  # an ID since Redis 7.4
                continue
            if progress and INTACT in words and changes_counts(words):
                continue
            ignored = set() if INTACT in words else progress
            expected, got = (comparable(client.call(*words), is_old, ignored) for client in (theirs, arguments.chance.choice(ours)))
            assert expected == got, "round %d: %s\n%s" % (number, short(words), difference(expected, got))
            if is_old and got[0] != b"-":
                create_consumer(theirs, words)
        for key in (b"a", b"b", b"c"):
            check_dumps(theirs, ours[0], key, set() if key == INTACT else progress & {b"lag"})


def standalone(server, _, reference, arguments):
    play([server.port], reference, arguments)


def cluster(nodes, _, reference, arguments):
    nodes.wait_linked()
    play([node.port for node in nodes.nodes], reference, arguments)


def setting(story):
    return testlib.ringcached(OPTIONS) if story is standalone else testlib.Cluster(3, [*OPTIONS, "--failover=off", "--peer-timeout=60000"])


def main():
    arguments = testlib.arguments_of(__doc__, rounds=sized(2, 6), reference="redis-server")
    program = shutil.which(arguments.reference)
    if program is None:
        testlib.skip("redis-server is not installed")
    testlib.tell([standalone, cluster], arguments, setting, Reference(program), arguments)


main()
