#!/usr/bin/python3
"""The comparison of diff.py, with elements that reach each form in slab/tree: dense, coded leaves, blobs and shared members.

    diff_forms.py --rounds 500 [--only standalone|cluster] [--replicas 1]
"""

import os
import shutil
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import diff
import testlib
from diff_commands import INTEGERS, NOT_INTEGERS, Round, encoded
from forms import sized

TYPES = ["hashes", "sets", "lists", "zsets", "streams"]
CONTENTS = [
    lambda n: n % 100,
    lambda n: 10**12 + n * 7919,
    lambda n: (-3)**(n % 39) + n // 39,
    lambda n: b"name:%d" % n,
    lambda n: b"%040d" % n,
    lambda n: b"%d" % n + b"." * (140 + n % 130),
]
ODD = [*INTEGERS, *(word for word in NOT_INTEGERS if word != b"1\0"), b"\3", b"x" * 300]
NAMES = [(b"id",), (b"id", b"kind"), (b"", b"id", b"id"), (b"n" * 200, b"m" * 40)]


class FormRound(Round):
    """One type, whose keys begin near the limit of a form."""

    def choose_types(self, families):
        super().choose_types(families)
        self.types = [self.one(TYPES)]
        self.homes = {self.types[0]: self.chance.sample(self.keys, 2)}
        self.families = ["keys"] + ["sort"] * self.maybe(0.3)
        self.content, self.oddness = self.one(CONTENTS + CONTENTS[:3]), self.one([0, 0, 0.002, 0.05])
        self.bulk = self.one([20, 60, 125, 250, 510, 1100] + [4090] * (self.types == ["lists"]))
        self.names = self.one(NAMES)

    def commands(self, count):
        start = [(0, tuple(map(encoded, command))) for key in self.homes[self.types[0]] for command in self.filling(key)]
        return start + super().commands(count)

    def filling(self, key):
        members = [self.content(n) for n in range(self.bulk)]
        if self.types == ["streams"]:
            self.stream_time = self.bulk
            return [("XADD", key, b"%d-0" % (n + 1), *self.message()) for n in range(self.bulk)]
        return [{"hashes": ("HSET", key, *(word for member in members for word in (member, self.member()))),
                 "zsets": ("ZADD", key, *(word for member in members for word in (self.one([0, 1, 2**40, 1001, -77777, b"0.5"]), member))),
                 "sets": ("SADD", key, *members), "lists": ("RPUSH", key, *members)}[self.types[0]]]

    def member(self):
        return self.one(ODD) if self.maybe(self.oddness) else self.content(self.chance.randrange(self.bulk + 10))

    def many(self):
        return self.few(self.member) if self.maybe(0.9) else [self.member() for _ in range(self.bulk // 4)]

    def message(self):
        return [word for name in (self.names if self.maybe(0.9) else self.one(NAMES)) for word in (name, self.member())]

    def xadd(self, key):
        self.stream_time += 1
        return ("XADD", key, *self.one([()] * 9 + [self.trimming()]), b"%d-*" % self.stream_time, *self.message())


def main():
    arguments = testlib.arguments_of(__doc__, rounds=sized(8, 100), replicas=0)
    arguments.families = "strings,keys"
    program = shutil.which("valkey-server") or shutil.which("redis-server")
    if program is None:
        testlib.skip("redis-server is not installed")
    testlib.tell([diff.standalone, diff.cluster], arguments, lambda story: diff.setting(story, arguments), diff.Reference(program), arguments, FormRound)


if __name__ == "__main__":
    main()
