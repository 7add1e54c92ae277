"""Generates traces in which items are written first and read later, as sessions and tokens are.

A trace consists of rounds. Each round reads 300 pages, which are stored after a miss. It also writes
new sessions and reads those of an earlier round. A session that is lost is not stored again.
"""

import collections
import dataclasses
import itertools
import random
from collections.abc import Iterator

MEMORY = 64  # the -m, in MiB, that the delays refer to
ROUNDS = 4000
PAGES = 300
PAGE_SIZE = 1000
PAGE_MISSES = 110  # in a round, roughly
OVERHEAD = 80  # bytes of key and item header, roughly


@dataclasses.dataclass(frozen=True)
class Workload:
    delay: int  # the percentage of memory that is written before a session's first read
    size: int = PAGE_SIZE  # of a session; 0 = sessions and pages have many sizes
    sessions: int = 100  # in a round
    scan: int = 0  # keys in a round that are read only once
    unread: int = 0  # keys in a round that are never read
    looked_up: bool = False  # a session is read before it is created, and stored after a miss, as in PHP
    largest: int = 0  # sessions have sizes from SIZE to this
    after_read: str = ""  # "set" or "delete"
    phases: int = 1  # sessions are written in the last phase, and in every other phase before


WORKLOADS = {
    f"{name}-{delay}": dataclasses.replace(workload, delay=delay)
    for name, workload in {
        "equal": Workload(0),
        "smaller": Workload(0, size=200),
        "larger": Workload(0, size=4000),
        "varied": Workload(0, size=0),
        "scan": Workload(0, scan=150),
        "unread": Workload(0, unread=150),
        "few": Workload(0, sessions=5),
        "php": Workload(0, looked_up=True),
        "rewritten": Workload(0, size=100, largest=3000, sessions=30, looked_up=True, after_read="set"),
        "results": Workload(0, size=20000, largest=50000, sessions=4, after_read="delete"),
        "changing": Workload(0, phases=4),
    }.items()
    for delay in (2, 10, 25, 50)
}


def lines(w: Workload) -> Iterator[str]:
    def line(op: str, key: int, size: int) -> str:
        return f"0 {op} {key} 20 {size if w.size else 100 + key * 7919 % 1800} 0\n"

    def sessions(op: str, keys: list[int]) -> Iterator[str]:
        return (line(op, key, w.size + key * 7919 % spread) for key in keys)

    spread = max(w.largest - w.size, 1)
    chance = random.Random(1)
    new_keys = itertools.count(10**6)
    written = (PAGE_MISSES + w.scan + w.unread) * (PAGE_SIZE + OVERHEAD) + w.sessions * ((w.size or PAGE_SIZE) + spread // 2 + OVERHEAD)
    pending: collections.deque[list[int]] = collections.deque([[]] * round(MEMORY * 2**20 * w.delay / 100 / written))
    for n in range(ROUNDS):
        yield from (line("get", int(10 ** (6 * chance.random())), PAGE_SIZE) for _ in range(PAGES))
        yield from (line("get", next(new_keys), PAGE_SIZE) for _ in range(w.scan))
        yield from (line("set", next(new_keys), PAGE_SIZE) for _ in range(w.unread))
        is_active = (w.phases - n * w.phases // ROUNDS) % 2
        pending.append([next(new_keys) for _ in range(w.sessions * is_active)])
        yield from sessions("get" if w.looked_up else "set", pending[-1])
        due = pending.popleft()
        yield from sessions("get" if w.looked_up else "read", due)
        if w.after_read:
            yield from sessions(w.after_read, due)
