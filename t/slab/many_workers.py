#!/usr/bin/python3
"""32 workers write at once, and no write, CAS token or count goes astray.

    many_workers.py [--only NAME]
"""

import os
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib
from resp import Resp

WORKERS, DEPTH, SIZE = 32, 50, 1500
WRITES = 2000  # by each client; together they write 1.5 times the memory
ROUNDS = 12
COUNT = "return redis.call('INCRBY', KEYS[1], %d)"


def value_of(key):
    return key.ljust(SIZE, b".")


def in_parallel(work):
    with ThreadPoolExecutor(WORKERS) as pool:
        return list(pool.map(work, range(WORKERS)))


def evicting_writers(server, _):
    clients = [server.connect() for _ in range(WORKERS)]

    def batches(n):
        return ([b"%02d:%04d" % (n, i) for i in range(first, first + DEPTH)] for first in range(0, WRITES, DEPTH))

    def write(n):
        tokens = {}
        for keys in batches(n):
            clients[n].send(b"".join(b"ms %s %d c\r\n%s\r\n" % (key, SIZE, value_of(key)) for key in keys))
            tokens.update((key, int(clients[n].line().removeprefix(b"HD c"))) for key in keys)
        assert list(tokens.values()) == sorted(tokens.values())
        return tokens

    def count_present(n):
        present = 0
        for keys in batches(n):
            clients[n].send(b"".join(b"mg %s c v\r\n" % key for key in keys))
            for key in keys:
                if (line := clients[n].line()) != b"EN\r\n":
                    assert line + clients[n].line() == b"VA %d c%d\r\n%s\r\n" % (SIZE, tokens[n][key], value_of(key)), line
                    present += 1
        return present

    tokens = in_parallel(write)
    assert len({token for own in tokens for token in own.values()}) == WORKERS * WRITES
    assert clients[0].ask(b"slabs automove 0\r\n") == b"OK\r\n"
    testlib.wait_for(lambda: server.stats()["slab_reassign_running"] == "0", "the last page move")
    present, stats = sum(in_parallel(count_present)), server.stats()
    assert stats["slab_classes_split"] == "1" and present * SIZE > 55 << 20, (stats["slab_classes_split"], present)
    assert [int(stats[name]) for name in ("total_items", "curr_items", "evictions")] == [WORKERS * WRITES, present, WORKERS * WRITES - present]
    assert [int(n) for name, n in server.stats("items").items() if name.endswith(":number")] == [present]
    assert [int(n) for name, n in server.stats("slabs").items() if name.endswith(":used_chunks")] == [present]


def growing_keys_and_scripts_with_a_journal(server, _):
    def write(n):
        with Resp(server.port) as c:
            scripts = [c.call("SCRIPT", "LOAD", COUNT % step) for step in (1, 2, 3, 4)]
            for turn in range(ROUNDS):
                assert c.pipeline([("HSET", "hash:%d:%d" % (n, i), turn, "v" * 20) for i in range(DEPTH)]) == [1] * DEPTH
                assert all(isinstance(reply, int) for reply in c.pipeline([("EVALSHA", sha, 1, "sum") for sha in scripts]))

    def check():
        with Resp(server.port) as c:
            assert c.call("GET", "sum") == b"%d" % (WORKERS * ROUNDS * 10) and c.call("DBSIZE") == WORKERS * DEPTH + 1
            assert c.pipeline([("HLEN", "hash:%d:%d" % (n, i)) for n in range(WORKERS) for i in range(DEPTH)]) == [ROUNDS] * (WORKERS * DEPTH)
        assert server.stats()["curr_items"] == str(WORKERS * DEPTH + 1)

    in_parallel(write)
    check()
    testlib.wait_for(lambda: server.stats("journal")["buffer_used_bytes"] == "0", "an empty journal buffer")
    server.restart()
    check()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as directory:
        OPTIONS = {evicting_writers: [], growing_keys_and_scripts_with_a_journal: ["--scripts", "--data-dir=" + directory]}
        testlib.tell(list(OPTIONS), testlib.arguments_of(__doc__), lambda story: testlib.ringcached(["-m", "64", "-t", str(WORKERS), *OPTIONS[story]]))
