#!/usr/bin/python3
"""While values can move to flash instead, no change of the memory's use or size evicts an item.

    memory.py [--only NAME] [--seed N]
"""

import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "lib"))
import testlib
from flash_checks import Model, directory, evictions, figures, keys, memory_file, serve
from forms import full_story
from resp import Resp
from ringctl_runner import run_ringctl

MIB = 1 << 20


def write_mix(server, model, count, *options, prefix=b"mix", least=1024, most=65536):
    """Both the values and their stubs are in many size classes."""
    names = [key + b"x" * model.chance.randrange(150) for key in keys(count, prefix)]
    model.store(server, {key: model.new_value(key, int(least * (most / least) ** model.chance.random())) for key in names}, *options)


def has_all(server, model):
    model.expect(server)
    assert figures(server)["hits"] > 0 and not evictions(server), evictions(server)


def wait_memory(server, mebibytes):
    testlib.wait_for(lambda: int(server.stats()["bytes"]) <= mebibytes * MIB, "a smaller cache")


def a_lower_limit(path, chance):
    """More values leave than the write buffer holds, and much faster than the disk writes."""
    with serve(path, "-m", "48", "--flash-write-rate=40m") as server:
        model = Model(chance)
        model.write(server, keys(2500))
        assert server.connect().ask(b"cache_memlimit 12\r\n") == b"OK\r\n"
        wait_memory(server, 12)
        has_all(server, model)


@full_story
def a_lower_maximum_of_a_pool(path, chance):
    """The pool then has fewer pages than size classes."""
    with serve(path, "-m", "128", "--pool=a,prefix=a,max=100m", size="512m") as server, Resp(server.port) as r:
        model = Model(chance)
        r.pipeline([("HSET", "ahash%d" % (n % 50), n, "v" * 50) for n in range(10000)])
        model.write(server, keys(5000, b"asmall"), size=100)
        write_mix(server, model, 15000, prefix=b"a", most=32768)
        run_ringctl("pools", "set", "a", "--max=16m", at=server.port)
        wait_memory(server, 16)
        has_all(server, model)


def a_restart_with_flash_and_less_memory(path, chance):
    model, journal = Model(chance), "--data-dir=%s/data" % path
    with serve(path, journal, "-m", "64", size=None) as server:
        model.write(server, keys(1000))
        write_mix(server, model, 500)
    with serve(path, journal) as server:
        has_all(server, model)


@full_story
def a_memory_file_cannot_grow(path, chance):
    with memory_file() as option, serve(path, option, "-m", "32", size="512m") as server:
        model = Model(chance)
        write_mix(server, model, 10000, "PX", 10 ** 7, least=200, most=40000)
        has_all(server, model)


def structures_stay(path, chance):
    """They share size classes with the values."""
    with serve(path, "-m", "16", size="256m") as server, Resp(server.port) as r:
        model, hashes = Model(chance), keys(100, b"hash")
        for number in range(10):
            r.pipeline([("HSET", key, *(word for n in range(20) for word in ("f%d.%d" % (number, n), "v" * 50))) for key in hashes])
            write_mix(server, model, 300, prefix=b"round%d" % number)
        has_all(server, model)
        assert set(r.pipeline([("HLEN", key) for key in hashes])) == {200}


@full_story
def old_keys_make_room_for_new_ones(path, chance):
    """The memory is full of stubs, and the new stubs belong to other classes."""
    with serve(path, "-m", "16", size="1g") as server:
        Model(chance).write(server, keys(300000), size=1100)
        assert figures(server)["evictions_memory"] > 0
        model = Model(chance)
        write_mix(server, model, 1000, most=10 ** 6)
        model.expect(server, percent=90)


def a_value_above_the_share_of_values(path, chance):
    """Small items fill the memory. Values then have a tenth of it."""
    with serve(path, "-I", "4m") as server:
        Model(chance).write(server, keys(12000, b"small"), size=800)
        model = Model(chance)
        model.write(server, keys(3), size=2 * MIB)
        model.expect(server)


@full_story
def an_mget_displaces_hot_values(path, chance):
    """Its locked values outnumber the queue of new items."""
    with serve(path) as server, Resp(server.port) as r:
        model, names = Model(chance), keys(6000)
        model.write(server, names, size=4000)
        for _ in range(12):
            model.expect(server, chance.sample(names[-1700:] * 2 + chance.sample(names[1000:], 850), 4250))
        assert all(model.is_hit(key, value) for key, value in zip(names, r.call("MGET", *names[:1000]))), figures(server)


def a_huge_transaction_counts_its_evictions(path, chance):
    with serve(path) as server, Resp(server.port) as r:
        model, names = Model(chance), keys(1500)
        model.write(server, names)
        r.pipeline([("MULTI",), *(("EXPIRE", key, 5000) for key in names[:700]), ("EXEC",)])
        lost, counters = model.misses(server), evictions(server)
        assert len(lost) == counters.pop("evictions", 0) == sum(counters.values()), (len(lost), evictions(server))


STORIES = [a_lower_limit, a_lower_maximum_of_a_pool, a_restart_with_flash_and_less_memory, a_memory_file_cannot_grow, structures_stay,
           old_keys_make_room_for_new_ones, a_value_above_the_share_of_values, an_mget_displaces_hot_values, a_huge_transaction_counts_its_evictions]

if __name__ == "__main__":
    testlib.tell(STORIES, testlib.arguments_of(__doc__), directory)
