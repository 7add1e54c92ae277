#!/usr/bin/python3
"""--flash on one server with a healthy disk: capacity, reads of many keys, the ring's wrap, and races.

    strings.py [--only NAME] [--seed N] [--rounds N]
"""

import concurrent.futures
import pathlib
import random
import sys
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "lib"))
import testlib
from flash_checks import TEN_TIMES, VALUE_SIZE, Model, describe, directory, evictions, figures, keys, serve, wait_figure, wait_on_disk, wait_room, wrap_ring
from forms import full_story, sized
from resp import Resp
from web import ask, http_port

MIB = 1 << 20


def multi_get(c, names):
    """The value of each of NAMES or None, by memcached's get."""
    c.send(b"get %s\r\n" % b" ".join(names))
    found = []
    while (line := c.line()) != b"END\r\n":
        assert line.startswith(b"VALUE "), line
        found.append((line.split()[1], c.exactly(int(line.split()[3]) + 2)[:-2]))
    values = [found.pop(0)[1] if found and found[0][0] == key else None for key in names]
    assert not found, "a value is out of order: %s" % found[0][0]
    return values


def meta_pipeline(c, names):
    c.send(b"".join(b"mg %s v\r\n" % key for key in names))
    return [None if (line := c.line()) == b"EN\r\n" else c.exactly(int(line[3:]) + 2)[:-2] for _ in names]


# ---------------------------------------------------------------- capacity

def ten_times_the_memory(path, chance):
    with serve(path, "-v", "--http=127.0.0.1:0", size="256m") as server, Resp(server.port) as r:
        c, model, names = server.connect(), Model(chance), keys(TEN_TIMES)
        model.write(server, names)
        now = figures(server)
        assert now["items"] >= 0.9 * len(names) and now["live_bytes"] == now["items"] * VALUE_SIZE and now["hits"] == 0, now
        assert r.call("DBSIZE") == len(names)
        model.values[b"absent"] = None
        readers = [lambda batch: multi_get(c, batch), lambda batch: meta_pipeline(c, batch), lambda batch: r.call("MGET", *batch),
                   lambda batch: r.pipeline([("GET", key) for key in batch]), lambda batch: [c.get(key) for key in batch]]
        chance.shuffle(names)
        for number, at in enumerate(range(0, len(names), 150)):
            batch = [*names[at:at + 150], b"absent", names[at]]
            wait_room([server])
            values = readers[number % len(readers)](batch)
            assert [key for key, value in zip(batch, values, strict=True) if not model.is_hit(key, value)] == [b"absent"], figures(server)
        assert not evictions(server), evictions(server)
        wait_on_disk(server)
        now, metrics = figures(server), ask(http_port(server), "/metrics")[2].decode().splitlines()
        assert now["hits"] >= 0.9 * len(names) and now["reads"] > 0 and now["checksum_errors"] == now["read_errors"] == 0, now
        for name, metric in {"items": "items", "live_bytes": "live_bytes", "healthy": "healthy", "hits": "hits_total"}.items():
            assert "ringcache_flash_%s %d" % (metric, now[name]) in metrics, [line for line in metrics if line.startswith("ringcache_flash")]


@full_story
def many_sizes(path, chance):
    """Each size class needs pages, also for a value that comes back."""
    with serve(path, "-m", "32") as server:
        model = Model(chance)
        model.store(server, {key: model.new_value(key, int(1024 * 64 ** chance.random())) for key in keys(4000)})
        model.expect(server)
        assert figures(server)["hits"] > 0 and not evictions(server), evictions(server)


def a_get_of_more_than_the_memory(path, chance):
    """MGET holds all its values at once, so it misses those that do not fit. They stay on flash."""
    with serve(path) as server, Resp(server.port) as r:
        model, names = Model(chance), keys(1000)
        model.write(server, names)
        wait_on_disk(server)
        assert all(model.is_hit(key, value) for key, value in zip(names, multi_get(server.connect(), names), strict=True)), figures(server)
        wait_on_disk(server)
        assert sum(model.is_hit(key, value) for key, value in zip(names, r.call("MGET", *names), strict=True)) > 100
        model.expect(server)


def large_values(path, chance):
    with serve(path, "-m", "16", "-I", "4m") as server:
        model = Model(chance)
        sizes = [2 * MIB, 2 * MIB - 1, MIB + 1, MIB, 600000, 300000]
        model.store(server, {key: model.new_value(key, sizes[n % len(sizes)]) for n, key in enumerate(keys(36))})
        model.append(server, [b"item:2", b"item:4"])
        model.expect(server)
        assert figures(server)["hits"] > 0 and not evictions(server), evictions(server)


def long_keys_and_metadata(path, chance):
    with serve(path) as server:
        c, model = server.connect(), Model(chance)
        long_keys = [b"k" * size for size in (249, 250, 251, 300, 456)]
        assert c.set(b"first", first := model.new_value(b"first"), flags=4294967295, exptime=5000) == b"STORED\r\n"
        before = c.ask(b"mg first c f s u\r\n")
        model.values[b"first"] = first
        model.write(server, long_keys + keys(1500))
        assert c.ask(b"mg first c f s u\r\n") == before and 4000 < int(c.ask(b"mg first t\r\n")[4:]) <= 5000
        assert figures(server)["hits"] == 0
        model.expect(server, [b"first", *long_keys])
        assert figures(server)["hits"] == 6 and c.ask(b"mg first c f s\r\n") == before


def compressed_values(path, chance):
    with serve(path, "--compress") as server:
        model, names = Model(chance), keys(4000)
        model.store(server, {key: model.new_value(key, 4000) + b"<p>the same old text</p>" * 170 for key in names})
        testlib.wait_for(lambda: int(server.stats()["compressed_items"]) > 0, "compressed items")
        model.append(server, names[::100])
        model.expect(server)
        assert figures(server)["hits"] > 0 and not evictions(server), evictions(server)


def the_write_rate_is_limited(path, chance):
    with serve(path, "--flash-write-rate=1m", size="32m") as server:
        model = Model(chance)
        for number in range(20):
            model.write(server, keys(500, b"round%d" % number), paced=[])
            if figures(server)["evictions_behind"] > 0:
                break
        now = figures(server)
        assert now["state"] == "behind" and now["healthy"] == 1 and now["evictions_behind"] > 0, now
        assert now["written_bytes"] <= (int(server.stats()["uptime"]) + 3) * MIB, now
        server.wait_output("--flash-write-rate allows")
        assert model.misses(server, paced=[]) and figures(server)["hits"] > 0


# ---------------------------------------------------------------- removals and the wrap

def removals_need_no_read(path, chance):
    with serve(path) as server, Resp(server.port) as r:
        c, model, names = server.connect(), Model(chance), keys(1500)
        model.write(server, names)
        before = figures(server)["items"]
        model.delete(server, names[:50])
        assert figures(server)["items"] == before - 50
        model.write(server, names[50:100], size=100)
        assert r.pipeline([("MULTI",), ("TTL", names[200]), ("DEL", names[201]), ("EXEC",)])[-1] == [-1, 1]
        assert r.call("DEL", *names[300:400], *keys(5000, b"absent")) == 100
        assert {c.ask(b"touch %s 1\r\n" % key) for key in names[100:150]} == {b"TOUCHED\r\n"}
        testlib.wait_for(lambda: r.call("EXISTS", *names[100:150]) == 0, "the expiry")
        model.forget(names[100:150])
        model.expect(server, names[:150])
        assert c.ask(b"flush_all\r\n") == b"OK\r\n"
        model.forget(names)
        model.expect(server)
        wait_figure(server, "items", 0)
        now = figures(server)
        assert now["live_bytes"] == now["hits"] == now["reads"] == 0, now


@full_story
def a_full_file_evicts_the_oldest(path, chance):
    with serve(path, size="32m") as server:
        model, names = Model(chance), keys(5000)
        model.write(server, names)
        testlib.wait_for(lambda: figures(server)["live_bytes"] <= 32 * MIB, "the cleaner")
        now = figures(server)
        assert now["evictions_full"] > 0 and now["live_bytes"] > 24 * MIB and (path / "flash").stat().st_size == 32 * MIB, now
        model.expect(server, names[-1000:])
        assert len(model.misses(server)) > 2000 and figures(server)["checksum_errors"] == 0


@full_story
def overwrites_spare_cold_values(path, chance):
    with serve(path, size="64m") as server:
        model = Model(chance)
        model.write(server, cold := keys(50, b"cold"))
        wrap_ring(server, model, len(cold))
        model.expect(server)


# ---------------------------------------------------------------- races

class Race:
    """Each writer has its own keys. A key's history lists its values, each before it is sent."""

    WRITERS, KEYS = 2, 1200

    def __init__(self, server):
        self.server, self.names = server, keys(self.KEYS)
        self.history = {key: [None] for key in self.names}
        self.acknowledged = dict.fromkeys(self.names, 0)  # an index into the history
        self.turns = threading.Barrier(self.WRITERS, self.flush, testlib.PATIENCE)
        self.is_over = False

    def flush(self):
        with Resp(self.server.port) as r:
            assert r.call("FLUSHALL") == "OK"
        for key in self.names:
            self.history[key].append(None)
            self.acknowledged[key] = len(self.history[key]) - 1

    def change(self, c, model, key):
        """An append does not create a key, so an eviction adds no other value to the history."""
        history, kind = self.history[key], model.chance.random()
        if kind < 0.25 and history[-1] is not None:
            history.append(history[-1] + (tail := model.new_value(b"+", 20)))
            assert c.ask(b"append %s 0 0 20\r\n%s\r\n" % (key, tail)) in (b"STORED\r\n", b"NOT_STORED\r\n")
        elif kind > 0.92:
            history.append(None)
            assert c.ask(b"delete %s\r\n" % key) in (b"DELETED\r\n", b"NOT_FOUND\r\n")
        else:
            history.append(model.new_value(key, model.chance.choice([VALUE_SIZE, 30000])))
            assert c.set(key, history[-1]) == b"STORED\r\n"
        self.acknowledged[key] = len(history) - 1

    def write(self, number, seed, rounds):
        model, own = Model(random.Random(seed)), self.names[number::self.WRITERS]
        with self.server.connect() as c:
            for round_number in range(rounds):
                if round_number > 0:
                    self.turns.wait()
                for _ in range(1500):
                    self.change(c, model, model.chance.choice(own))

    def read(self, number, seed):
        chance = random.Random(seed)
        with self.server.connect() as c, Resp(self.server.port) as r:
            while not self.is_over:
                batch = chance.choices(self.names, k=chance.choice([1, 4, 20]))
                oldest = [self.acknowledged[key] for key in batch]
                values = r.call("MGET", *batch) if number == 0 else chance.choice([multi_get, meta_pipeline])(c, batch)
                for key, first, value in zip(batch, oldest, values, strict=True):
                    assert value is None or value in self.history[key][first:], "%s has %s" % (key, describe(value))

    def run(self, chance, rounds):
        with concurrent.futures.ThreadPoolExecutor(self.WRITERS + 2) as pool:
            readers = [pool.submit(self.read, number, chance.random()) for number in range(2)]
            writers = [pool.submit(self.write, number, chance.random(), rounds) for number in range(self.WRITERS)]
            concurrent.futures.wait(writers, return_when=concurrent.futures.FIRST_EXCEPTION)
            self.is_over = True
            self.turns.abort()
        for thread in readers + writers:
            thread.result()


def reads_race_with_writes(path, chance):
    with serve(path, size="24m") as server:
        race, model = Race(server), Model(chance)
        race.run(chance, ARGUMENTS.rounds)
        model.values = {key: history[-1] for key, history in race.history.items()}
        lost = model.misses(server)
        now = figures(server)
        assert len(lost) <= sum(evictions(server).values()), (len(lost), now)
        assert now["hits"] > 0 and now["written_bytes"] > now["size_bytes"] and now["checksum_errors"] == now["read_errors"] == 0, now


STORIES = [ten_times_the_memory, many_sizes, a_get_of_more_than_the_memory, large_values, long_keys_and_metadata, compressed_values,
           the_write_rate_is_limited, removals_need_no_read, a_full_file_evicts_the_oldest, overwrites_spare_cold_values, reads_race_with_writes]

if __name__ == "__main__":
    ARGUMENTS = testlib.arguments_of(__doc__, rounds=sized(2, 20))
    testlib.tell(STORIES, ARGUMENTS, directory)
