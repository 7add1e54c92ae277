#!/usr/bin/env python3
"""The memory limit refuses only clients' writes: a journal loads beyond it, and one key may fill it."""

import os
import re
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib  # noqa: E402
import voting  # noqa: E402
from backlog import JOB, MIB, expect_only_removals, is_oom, push, push_until_refused, resident, set_strings, stat  # noqa: E402
from resp import Resp  # noqa: E402

PROFILE = ["--profile=redis", "-t", "2"]


def with_journal(directory, *options):
    return testlib.ringcached([*PROFILE, "--data-dir=" + directory, *options])


def one_key_fills_the_limit():
    with testlib.ringcached([*PROFILE, "-m32"]) as server, Resp(server.port) as c:
        assert 28000 < push_until_refused(c, "queue") < 34000
        assert c.call("LPOP", "queue", 1000) == [JOB] * 1000 and push_until_refused(c, "queue") > 500
    with tempfile.TemporaryDirectory() as data:
        with with_journal(data, "-m16") as server, Resp(server.port) as c:
            assert (count := push_until_refused(c, "queue")) > 14000
        with with_journal(data, "-m16", "--memory-ceiling=16") as server, Resp(server.port) as c:
            assert c.call("LLEN", "queue") == count


def any_pool_that_keeps_items_has_the_ceiling():
    for options in ["-M"], ["--pool=kept,prefix=queue,eviction=noeviction"]:
        with tempfile.TemporaryDirectory() as data:
            with testlib.ringcached(["--data-dir=" + data, "-m32", *options]) as server, Resp(server.port) as c:
                push(c, "queue", 12000)
            with testlib.ringcached(["--data-dir=" + data, "-m4", *options]) as server, Resp(server.port) as c:
                assert c.call("LLEN", "queue") == 12000 and stat(server, "memory_above_limit_bytes") > 0
    with tempfile.TemporaryDirectory() as data, with_journal(data, "-m16", "--eviction=lru") as server, Resp(server.port) as c:
        assert stat(server, "memory_ceiling_bytes") == 0
        assert c.call("CONFIG", "SET", "maxmemory-policy", "noeviction") == "OK" and stat(server, "memory_ceiling_bytes") > 16 * MIB


def a_restart_forgets_a_raised_limit():
    with tempfile.TemporaryDirectory() as data:
        with with_journal(data, "-m8") as server, Resp(server.port) as c:
            assert c.call("CONFIG", "SET", "maxmemory", "64mb") == "OK"
            keys = set_strings(c, 16000)
            push(c, "queue", 12000)
        with with_journal(data, "-m8") as server, Resp(server.port) as c:
            assert (c.call("DBSIZE"), c.call("LLEN", "queue")) == (16001, 12000)
            assert stat(server, "memory_above_limit_bytes") > 18 * MIB
            assert c.call("DEL", *keys[::100]) == 160
            expect_only_removals(c, "queue")
            # That is more than the reserve.
            for _ in range(80):
                assert c.pipeline([("LMOVE", "queue", "done", "LEFT", "RIGHT")] * 100) == [JOB] * 100
            before = resident(server, "VmRSS")
            assert c.call("DEL", "queue", "done", *keys[2000:]) > 13000
            assert c.call("SET", "new", "n" * 5000) == "OK"
            testlib.wait_for(lambda: stat(server, "memory_above_limit_bytes") == 0, "the return of the pages")
            testlib.wait_for(lambda: testlib.is_sanitized() or resident(server, "VmRSS") < before - 10 * MIB, "the return of the memory")


def the_log_exceeds_a_lowered_limit():
    large = b"l" * (7 * MIB)
    with tempfile.TemporaryDirectory() as data:
        with with_journal(data, "-m64") as server, Resp(server.port) as c:
            keys = set_strings(c, 24000)
            assert c.call("SET", "large", large) == "OK" and c.call("RPUSH", "queue", large) == 1  # above the -I that follows from -m12
            assert c.call("DEL", *keys[:22000]) == 22000
        with with_journal(data, "-m12") as server, Resp(server.port) as c:
            assert (c.call("DBSIZE"), c.call("STRLEN", "large")) == (2002, 7 * MIB)
            assert c.call("LMOVE", "queue", "active", "LEFT", "RIGHT") == large
            assert c.pipeline([("DEL", "active"), ("SET", "new", JOB)]) == [1, "OK"]


def a_limit_falls_at_run_time():
    with testlib.ringcached([*PROFILE, "-m32"]) as server, Resp(server.port) as c:
        push(c, "queue", 12000)
        assert c.call("SET", "large", b"l" * (3 * MIB)) == "OK"
        assert c.call("CONFIG", "SET", "maxmemory", "4mb") == "OK"
        expect_only_removals(c, "queue")
        assert c.call("RENAME", "large", "larger than the reserve") == "OK"
        assert c.call("CONFIG", "SET", "maxmemory", "32mb") == "OK" and c.call("SET", "new", JOB) == "OK"


def a_pool_loads_beyond_its_max():
    with tempfile.TemporaryDirectory() as data:
        with with_journal(data, "-m32") as server, Resp(server.port) as c:
            push(c, "job:queue", 24000)
        with with_journal(data, "-m32", "--pool=jobs,prefix=job:,max=4m") as server, Resp(server.port) as c:
            assert c.call("LLEN", "job:queue") == 24000 and is_oom(c.call("SET", "job:new", JOB))
            assert c.call("SET", "other", JOB) == "OK" and c.call("LPOP", "job:queue") == JOB


def a_cache_evicts_only_down_to_a_lowered_limit():
    with testlib.ringcached(["-m64"]) as server, Resp(server.port) as c, server.connect() as text:
        assert set(c.pipeline([["SET", number, os.urandom(100000)] for number in range(600)])) == {"OK"}
        assert text.ask(b"cache_memlimit 24\r\n") == b"OK\r\n"
        testlib.wait_for(lambda: int(server.stats("slabs")["total_malloced"]) <= 24 * MIB, "the lower limit")
        assert (count := c.call("DBSIZE")) > 200, count


def a_refused_start_names_a_size():
    for fill, limits in ((lambda c: set_strings(c, 20000), ["-m4", "--memory-ceiling=8"]),
                         (lambda c: (push(c, "queue", 20000), c.call("SAVE")), ["-m4", "--memory-ceiling=8"]),
                         (lambda c: push(c, "queue", 20000), ["-m4", "--memory-ceiling=8"]),
                         (lambda c: c.call("SET", "large", b"l" * (3 * MIB)), ["-m32", "-I1m"]),
                         (lambda c: c.call("RPUSH", "large", b"l" * (3 * MIB)), ["-m32", "-I1m"])):
        with tempfile.TemporaryDirectory() as data:
            with with_journal(data, "-m32") as server, Resp(server.port) as c:
                fill(c)
                count = c.call("DBSIZE")
            status, said = testlib.run(*PROFILE, "--data-dir=" + data, *limits, "-u", "root", "-l", "127.0.0.1", "-p", "-1")
            advice = re.search(r"Start with (--[a-z-]+=(\d+)m)", said)
            assert status != 0 and advice and int(advice[2]) < 100, said
            with with_journal(data, *limits, advice[1]) as server, Resp(server.port) as c:
                assert c.call("DBSIZE") == count


if __name__ == "__main__":
    voting.run([one_key_fills_the_limit, any_pool_that_keeps_items_has_the_ceiling, a_restart_forgets_a_raised_limit,
                the_log_exceeds_a_lowered_limit, a_limit_falls_at_run_time, a_pool_loads_beyond_its_max,
                a_cache_evicts_only_down_to_a_lowered_limit, a_refused_start_names_a_size], __doc__)
