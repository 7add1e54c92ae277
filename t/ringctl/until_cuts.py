#!/usr/bin/env python3
"""Where ringctl restore --until stops if flushes are slow, and if transactions lie across the end of a second.
Each story appends blocks to the journals of a stopped cluster, so no timing matters. doc/dev/formats.md has the bytes."""

import ctypes
import os
import struct
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import restartable
import testlib
from until import Scene, start_cluster

PUT, FLUSH, NOTE, FLUSH_MARK, COMMIT = 1, 6, 7, 9, 14
BY_PEER, HAS_GROUP, HAS_VERSION, IS_GROUPED = 0x10, 0x40, 0x10, 8
ANNOUNCES_SPLIT, ANNOUNCES_SPLIT_END, ANNOUNCES_BRANCH = 4, 5, 6
BLOCK = struct.Struct("<4sIQQQQIIIIBBH")
xxh3 = ctypes.CDLL("libxxhash.so.0").XXH3_64bits_withSeed
xxh3.restype, xxh3.argtypes = ctypes.c_uint64, [ctypes.c_char_p, ctypes.c_size_t, ctypes.c_uint64]


def record(kind, key=b"", value=b"", seqno=0, expiry=0, flags=0, version=0, group=0):
    body = (struct.pack("<Q", version) if version else b"") + (struct.pack("<I", group) if group else b"") + key + value
    head = struct.pack("<IBBBBQII", 24 + len(body), kind | HAS_GROUP * bool(group), 0, len(key), HAS_VERSION * bool(version), seqno, expiry, flags)
    return head + body + bytes(-len(body) % 4)


class Log:
    """The first segment of a node, which is the primary of KEYS."""

    def __init__(self, directory, keys):
        self.directory, self.keys, self.path = directory, keys, directory / "journal-0000000001.log"
        data, self.end = self.path.read_bytes(), 80
        self.id, = struct.unpack_from("<Q", data, 16)
        while data.startswith(b"RCbk", self.end):
            _, size, _, _, self.seqno, _, self.time, self.wall, *_ = BLOCK.unpack_from(data, self.end)
            at, self.end = self.end + 72, self.end + 72 + size
            while at < self.end:
                length, kind = struct.unpack_from("<IB", data, at)
                length += -length % 4
                if kind & 15 == NOTE:
                    self.note = data[at:at + length]
                at += length
        self.seqno = (self.seqno >> 40 << 40) + 10**6

    def append(self, second, *records, flushed=0):
        payload = b"".join(records)
        head = BLOCK.pack(b"RCbk", len(payload), 1 << 32 | self.end, 0, self.seqno + 1000, flushed and self.seqno + flushed,
                          self.time + second - self.wall, second, 0, 1, IS_GROUPED, 0, 0)
        check = xxh3(head, len(head), self.id)
        with self.path.open("r+b") as file:
            file.seek(self.end)
            self.end += file.write(head + struct.pack("<IQ", check % 2**32, xxh3(payload, len(payload), check)) + payload)

    def put(self, key, value, seqno, group=0):
        return record(PUT, self.keys[key], value, self.seqno + seqno, group=group)

    def marks(self, *seqnos):
        return b"".join(record(FLUSH_MARK, seqno=self.seqno + seqno) for seqno in seqnos)

    def branch(self, number, key, since=b""):
        """Writes KEY for the transaction NUMBER, which has locked it before the records SINCE."""
        return (since + record(FLUSH, seqno=2**61 - 1, expiry=len(since), flags=ANNOUNCES_BRANCH, version=number, group=number) +
                self.put(key, b"t%d" % number, 100 + number, number) + record(COMMIT, flags=1, group=number))


def values(s, logs, until):
    s.output = s.restore(until, *(log.directory for log in logs))
    return [b" ".join(value or b"-" for value in s.target.call("MGET", *log.keys)).decode() for log in logs]


def idle(logs, *seconds):
    for log in logs:
        for second in seconds:
            log.append(second)


def a_slow_last_round_of_0_4(s, logs, now):
    a, b, c = logs
    a.append(now, a.put(0, b"old", 1), a.marks(1, 20), a.put(0, b"new", 21), a.note * 3, a.marks(30))
    for log in b, c:
        log.append(now, log.marks(20, 30))
    idle(logs, now + 3)
    assert values(s, logs, "flush")[0] == "old - -", s.output


def a_stalled_sender_of_0_4(s, logs, now):
    for log in logs:
        log.append(now, log.put(0, b"old", 1), log.marks(1, 20))
        log.append(now + 3, log.note * 3, log.marks(30))
    assert values(s, logs, "flush") == ["old - -"] * 3, s.output


def journals_of_0_4_that_disagree(s, logs, now):
    for log, notes in zip(logs, (3, 3, 0)):
        log.append(now, log.put(0, b"old", 1), log.marks(1, 20), log.note * notes, log.marks(25, 30))
    s.refuses("nearest certain state is --until flush:1", "flush", *(log.directory for log in logs))
    assert values(s, logs, "flush:1") == ["old - -"] * 3, s.output


def a_write_of_0_4_between_a_flush_and_its_record(s, logs, now):
    for log in logs:
        log.append(now, log.put(0, b"41", 1))
        log.append(now, log.put(1, b"last", 2), log.put(0, b"1", 3), record(FLUSH), record(FLUSH | BY_PEER), flushed=30)
    assert values(s, logs, "flush") == ["41 last -"] * 3 and "left out" in s.output, s.output


def a_branch_in_the_next_second(s, logs, now):
    a, b, c = logs
    a.append(now, a.branch(1, 0))
    b.append(now + 1, b.branch(1, 0, since=b.put(1, b"later", 1)))
    c.append(now + 1, c.put(1, b"earlier", 1), c.branch(1, 0, since=c.put(2, b"later", 2)))
    idle(logs, now + 2)
    assert values(s, logs, now) == ["t1 - -", "t1 - -", "t1 earlier -"], s.output


def a_branch_that_a_journal_lacks(s, logs, now):
    for log in logs:
        log.append(now, log.branch(1, 0), log.branch(2, 0) * (log is not logs[2]))
    assert values(s, logs, "latest") == ["t1 - -"] * 3 and "was unfinished" in s.output, s.output


def a_branch_after_the_flush(s, logs, now):
    for log in logs[:2]:
        log.append(now, log.branch(1, 0), log.branch(2, 1), log.marks(200, 300))
    logs[2].append(now, logs[2].branch(1, 0), logs[2].branch(2, 1, since=logs[2].marks(101, 300)))
    assert values(s, logs, "flush") == ["t1 - -"] * 3, s.output


def a_split_write_across_seconds(s, logs, now):
    for log in logs:
        log.append(now, log.put(0, b"old", 1), record(FLUSH, flags=ANNOUNCES_SPLIT, version=7), log.put(1, b"first", 2), log.marks(2, 10))
        log.append(now + 1, log.put(2, b"last", 11), record(FLUSH, flags=ANNOUNCES_SPLIT_END, version=7))
        log.append(now + 2, record(FLUSH, flags=ANNOUNCES_SPLIT_END, version=9))  # a backup has held this one back
    assert values(s, logs, now) == ["old - -"] * 3, s.output
    assert values(s, logs, now + 1) == ["- - last"] * 3, s.output


def main():
    def run_one(story):
        logs = [Log(s.copy(directory), own[:3]) for directory, own in zip(directories, keys)]
        now = max(log.wall for log in logs) + 3
        idle(logs, now)
        story(s, logs, now)
    stories = [a_slow_last_round_of_0_4, a_stalled_sender_of_0_4, journals_of_0_4_that_disagree, a_write_of_0_4_between_a_flush_and_its_record,
               a_branch_in_the_next_second, a_branch_that_a_journal_lacks, a_branch_after_the_flush, a_split_write_across_seconds]
    with testlib.ringcached(["-t", "1"]) as target, Scene(target) as s:
        cluster, directories = start_cluster(s, "--failover=off")
        keys, candidates = [[], [], []], iter(restartable.KEYS)
        while min(map(len, keys)) < 3:
            key = next(candidates)
            keys[cluster.by_role(key)[0].number].append(key)
        restartable.stop(*cluster.nodes)
        testlib.run_each(stories, testlib.arguments_of(__doc__), run_one)


if __name__ == "__main__":
    main()
