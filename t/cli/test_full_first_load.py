"""t/cli/test_full_first_load.py: Redis' files hold more than maxmemory, or nearly fill the container."""

import os
import random
import re
import shutil
import sys
import unittest
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import cgroups  # noqa: E402
import redis_model  # noqa: E402
import redis_servers  # noqa: E402
from forms import full_test  # noqa: E402
from resp import Resp, encode  # noqa: E402
from test_replaced_dump import Volume  # noqa: E402

DISTANT_MS = 2_000_000_000_000
AOF = "--appendonly", "yes"


def counted(text):
    return b"\x80" + len(text).to_bytes(4, "big") + text


def string(key, size, expires=False):
    return (b"\xfc" + DISTANT_MS.to_bytes(8, "little")) * expires + b"\0" + counted(key) + counted(bytes(size))


def strings(prefix, count, size, expires=False):
    return b"".join(string(b"%s%d" % (prefix, n), size, expires) for n in range(count))


def rdb(*records):
    return b"REDIS0009" + b"".join(records) + b"\xff" + bytes(8)


def policy(name):
    return "--maxmemory", "8mb", "--maxmemory-policy", name


class Full(Volume):
    def evicted(self):
        return int(re.search(r"evicted ([\d,]+): the data exceeds maxmemory", self.server.output())[1].replace(",", ""))

    def start_over(self):
        self.kill()
        shutil.rmtree(self.own)

    def log(self, *commands, preamble=b""):
        (self.volume / "appendonly.aof").write_bytes(preamble + b"".join(encode(*command) for command in commands))

    def test_any_key_may_go(self):
        self.dump.write_bytes(rdb(strings(b"k", 10000, 1000)))
        self.refused("skipped .* is full", *policy("noeviction"))
        self.refused("skipped .* is full", *policy("volatile-lru"))
        self.start(*policy("allkeys-lru"))
        self.assertEqual(self.call("DBSIZE") + self.evicted(), 10000)
        self.assertGreater(self.call("DBSIZE"), 5000)

    def test_only_keys_with_a_ttl_may_go(self):
        lasting, expiring = strings(b"keep", 6000, 1000), strings(b"small", 30000, 100, True) + strings(b"large", 40, 100000, True)
        for order in (lasting, expiring), (expiring, lasting):
            self.dump.write_bytes(rdb(*order))
            self.start(*policy("volatile-lru"))
            self.assertEqual((len(self.call("KEYS", "keep*")), self.call("DBSIZE") + self.evicted()), (6000, 36040))
            self.start_over()

    def test_a_full_server_loads_its_own_dump(self):
        options = "--save", "", *policy("noeviction")
        self.start(*options)
        with Resp(self.port) as client:
            for _ in range(100):
                replies = client.pipeline([("RPUSH", n, os.urandom(300)) for n in range(500)])
        self.assertRegex(replies[-1], "^OOM")
        before = redis_model.contents(self.port)
        self.assertEqual(self.call("SAVE"), "OK")
        self.stop()
        self.start(*options)
        self.assertEqual(self.call("CONFIG", "GET", "maxmemory"), [b"maxmemory", b"%d" % (8 << 20)])
        self.assertRegex(self.call("SET", "more", bytes(500000)), "^OOM")
        self.assertTrue(redis_model.contents(self.port) == before)

    def lists(self, count, *expiry):
        """Each list is complete only long after its first element, and fills another at the end."""
        for n in range(count):
            yield "RPUSH", n, bytes(1000)
            yield from ((word, n, DISTANT_MS) for word in expiry)
        for n in range(count):
            yield "RPUSH", n, "second"

    def test_no_command_rebuilds_a_part(self):
        moves = [("RPOPLPUSH", n, f"to{n % 500}") for n in range(1000)]
        self.log(*self.lists(10000), *moves, ("DEL", 2000), ("RPUSH", "new", 1))
        self.start(*AOF, *policy("allkeys-random"))
        self.assertGreater(self.evicted(), 2000)
        with Resp(self.port) as client:
            lengths = client.pipeline([("LLEN", n) for n in range(10000)])
            targets = client.pipeline([("LLEN", f"to{n}") for n in range(500)])
        self.assertEqual([set(lengths[:1000]), set(lengths[1000:]), set(targets)], [{0, 1}, {0, 2}, {0, 2}])

    def test_a_log_keeps_all_keys_without_a_ttl(self):
        counters = [("INCR", f"keep{n}") for n in range(1000)]
        commands = [*counters, *self.lists(10000, "PEXPIREAT"), *counters]
        self.log(*commands, *(("PERSIST", n) for n in range(10000)))
        self.refused("skipped .* is full", *AOF, *policy("volatile-lru"))
        self.log(*commands, *(("SET", n, 2) for n in range(1000)), *(("DECR", n) for n in range(1000)))
        self.start(*AOF, *policy("volatile-lru"))
        self.assertEqual(self.call("MGET", *(f"keep{n}" for n in range(1000)), *range(1000)), [b"2"] * 1000 + [b"1"] * 1000)
        with Resp(self.port) as client:
            self.assertEqual(set(client.pipeline([("LLEN", n) for n in range(1000, 10000)])), {0, 2})

    def test_a_key_may_lose_its_ttl_later(self):
        """The first keys are the first to go, and so are the trimmed ones, which get their TTL again."""
        def each(count, *commands):
            return [[str(word).format(n) for word in command] for n in range(count) for command in commands]

        kept = "refilled{}", "persisted{}", "long{}" + "." * 300
        fillers = each(10000, ("RPUSH", "trimmed{}", "." * 1000), ("PEXPIREAT", "trimmed{}", DISTANT_MS + 1))
        self.log(*(command for key in kept for command in each(200, ("RPUSH", key, "." * 1000), ("PEXPIREAT", key, DISTANT_MS))), *fillers,
                 *each(200, ("LPOP", kept[0]), ("RPUSH", kept[0], 1), ("PERSIST", kept[1]), ("RPOPLPUSH", kept[2], "to"), ("RPOPLPUSH", "to", kept[2])),
                 *each(10000, ("LTRIM", "trimmed{}", 0, 9), ("RPUSH", "trimmed{}", 1), ("PEXPIREAT", "trimmed{}", DISTANT_MS + 1)), ("SWAPDB", 0, 3))
        self.start(*AOF, *policy("volatile-ttl"))
        self.assertGreater(self.evicted(), 2000)
        with Resp(self.port) as client:
            client.call("SELECT", 3)
            self.assertEqual({key: set(client.pipeline(each(200, ("TTL", key)))) for key in kept}, dict.fromkeys(kept, {-1}))
            client.pipeline(each(200, *(("EXPIRE", key, 1000) for key in kept)) + each(5000, ("SET", "new{}", "." * 1000, "EX", 2000)))
            self.assertLess(client.call("EXISTS", *(kept[1].format(n) for n in range(200))), 100, "the load's protection ends")

    def test_a_destination_that_is_also_an_evicted_source(self):
        def expiring(*words):
            return [command for n in range(200) for command in ([word or f"set{n}" for word in words], ("PEXPIREAT", f"set{n}", DISTANT_MS))]

        fillers = [("SET", n, bytes(1000), "PXAT", DISTANT_MS + 1) for n in range(10000)]
        self.log(*expiring("SADD", None, bytes(1000)), *fillers, ("SADD", "more", 1), *expiring("SUNIONSTORE", None, None, "more"))
        self.start(*AOF, *policy("volatile-ttl"))
        self.assertEqual({self.call("SCARD", f"set{n}") for n in range(200)} - {2}, {0})

    def test_a_command_builds_on_a_large_string(self):
        self.log(("APPEND", "string", 1), preamble=rdb(string(b"string", 2 << 20, True)))
        self.start(*AOF)
        self.assertEqual([self.call("STRLEN", "string"), self.call("PEXPIRETIME", "string")], [(2 << 20) + 1, DISTANT_MS])

    @full_test
    def test_a_flush_ends_the_losses(self):
        self.log(*self.lists(10000), ("FLUSHALL",), *self.lists(1000))
        self.start(*AOF, *policy("allkeys-lru"))
        self.assertEqual(self.call("DBSIZE"), 1000)

    @full_test
    def test_a_script_may_need_any_key(self):
        self.log(*self.lists(10000), ("EVAL", "return redis.call('incr', 'n')", 0))
        self.refused("a script or SORT", *AOF, *policy("allkeys-lru"))

    @full_test
    def test_random_commands_of_a_real_server(self):
        for seed, name in enumerate(["allkeys-random", "volatile-random"] * 2):
            chance = random.Random(seed)
            with redis_servers.Redis(*AOF, "--appendfsync", "no", "--auto-aof-rewrite-percentage", 0) as redis, Resp(redis.port) as client:
                writer = redis_model.Writer(client, chance, keys=300)
                writer.writes = [write for write in writer.writes if not write.startswith("SORT")]
                for step in range(30):
                    writer.write(1500)
                    client.pipeline([("SET", f"filler{step}-{n}", bytes(chance.randrange(200)), "PXAT", DISTANT_MS) for n in range(3000)])
                writer.settle()
                source = redis_model.contents(redis.port)
                shutil.copytree(Path(redis.directory.name, "appendonlydir"), self.volume / "appendonlydir", dirs_exist_ok=True)
            self.start(*AOF, *policy(name))
            loaded = redis_model.contents(self.port)
            lasting = {key for key, (_, deadline) in source.items() if deadline == -1 and name == "volatile-random"}
            self.assertEqual({key: pair for key, pair in redis_model.differences(source, loaded).items() if key in loaded or key in lasting}, {}, seed)
            kept, wanted = (sum(not key.startswith(b"filler") for _, key in side) for side in (loaded, source))
            self.assertTrue(wanted / 10 < kept < wanted, (kept, wanted))
            self.start_over()

    @full_test
    def test_the_importer_shares_a_small_container(self):
        """The huge keys come when the server is full."""
        if not cgroups.are_available():
            return
        filler = strings(b"k", 60000, 1000)
        huge = b"\1" + counted(b"list") + b"\x80" + (12000).to_bytes(4, "big") + counted(bytes(1000)) * 12000
        self.dump.write_bytes(rdb(filler, string(b"string", 16 << 20), huge))
        expiries = (("PEXPIREAT", f"k{n}", DISTANT_MS) for n in range(60000))
        self.log(("RPUSH", "list", 1), *expiries, preamble=rdb(filler, huge))
        for options in (), AOF:
            with cgroups.Cgroup(64 << 20) as group:
                self.start(*options, "--maxmemory", "48mb", "--maxmemory-policy", "allkeys-lru", preexec_fn=group.enter)
                self.assertGreater(self.evicted(), 10000)
                self.start_over()


if __name__ == "__main__":
    unittest.main()
