#!/usr/bin/python3
"""Which values move to flash: from extstore's smallest up to -I. `stats flash` counts why others do not.

    sizes.py [--only NAME] [--seed N]
"""

import pathlib
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "lib"))
import preload
import restartable
import testlib
from flash_checks import Model, directory, evictions, figures, keys, serve, wait_on_disk
from flash_disks import HANG, SLOW, FlashDisk
from forms import full_story
from resp import Resp
from ringctl_runner import run_ringctl

MIB = 1 << 20
LARGE = ["-m", "48", "-I", "24m"]


def reasons(server):
    """They add up to `evictions`."""
    counts = evictions(server)
    assert counts.pop("evictions", 0) == sum(counts.values()), evictions(server)
    return {name.removeprefix("evictions_") for name in counts}


# ---------------------------------------------------------------- small values

def ext_path_moves_what_extstore_moves(path, chance):
    """extstore moves the whole slab class of ext_item_size, and counts the key and 59 bytes."""
    cases = [("", 10, 700), ("", 20, 402), ("", 200, 222), (",ext_item_size=8000", 10, 7000), (",ext_item_size=0", 10, 250)]
    for more, key_size, size in cases:
        with serve(path, "-o", "ext_path=%s/flash:64m%s" % (path, more), size=None) as server:
            model, names = Model(chance), [b"%0*d" % (key_size, n) for n in range(9 * MIB // (key_size + size))]
            model.write(server, names, size=size)
            model.expect(server, names[::20])
            assert not evictions(server) and figures(server)["items"] > 0, (more, key_size, size, figures(server))


def small_values_are_counted_and_logged(path, chance):
    for option, size, name in (["--flash=%s/flash:16m" % path], 700, "--flash-min"), (["-o", "ext_path=%s/flash:16m" % path], 250, "ext_item_size"):
        with serve(path, *option, "-m", "4", size=None) as server:
            Model(chance).write(server, keys(28000), size=size)
            assert reasons(server) == {"small"}
            server.wait_output("because they are smaller than " + name)


def each_obstacle_is_counted(path, chance):
    def hashes(r):
        r.pipeline([("HSET", key, "field", b"x" * 3000) for key in keys(4000)])

    cases = {
        "type": ([], hashes),
        "long_key": ([], lambda r: r.pipeline([("SET", key, b"x" * 3000) for key in keys(4000, b"k" * 500)])),
        "pool": (["--pool=own,prefix=item:,flash=no"], lambda r: r.pipeline([("SET", key, b"x" * 3000) for key in keys(4000)])),
        "large": (LARGE, lambda r: [r.call("SET", key, b"x" * (4 * MIB + 1)) for key in keys(14)]),
    }
    for reason, (options, fill) in cases.items():
        with serve(path, *options, size="16m") as server, Resp(server.port) as r:
            fill(r)
            assert reasons(server) == {reason}, (reason, figures(server))


# ---------------------------------------------------------------- large values

def write_unpaced(server, model, sizes):
    """With both protocols in turn."""
    with server.connect() as c, Resp(server.port) as r:
        for number, size in enumerate(sizes):
            key = b"large:%d" % number
            model.values[key] = value = (model.new_value(key, 100003) * (size // 100003 + 1))[:size]
            assert r.call("SET", key, value) == "OK" if number % 2 else c.set(key, value) == b"STORED\r\n"


def any_value_up_to_the_limit_moves(path, chance):
    with serve(path, *LARGE, size="256m") as server:
        model = Model(chance)
        write_unpaced(server, model, [10_000_000, 24 * MIB - 1000, 8 * MIB + 1, 5000, 17 * MIB, 10_000_000, 10_000_000, 10_000_000])
        model.expect(server, paced=[])
        assert not evictions(server) and figures(server)["hits"] >= 4, figures(server)


@full_story
def large_values_wait_for_a_slow_disk(path, chance):
    disk = FlashDisk(path / "flash")
    with serve(path, *LARGE, size="256m") as server, disk.writes(SLOW):
        model = Model(chance)
        write_unpaced(server, model, [5 * MIB] * 20)
        model.expect(server, paced=[])
        assert not evictions(server), figures(server)


@full_story
def forwarded_large_values_wait_too(path, chance):
    disk = FlashDisk(path / "flash")
    with restartable.Nodes(3, [*LARGE, "--placement=single", "--replicas=0"], {0: ["--flash=%s:256m" % disk.path]}) as cluster:
        (primary, other, _), model = cluster.nodes, Model(chance)
        with disk.writes(SLOW), other.connect() as c:
            for key in keys(14):
                model.values[key] = model.new_value(key, 10_000_000)
                assert c.set(key, model.values[key]) == b"STORED\r\n"
        assert not evictions(primary), figures(primary)
        model.expect(other, paced=[primary])


def a_large_load_displaces_small_values_to_flash(path, chance):
    disk = FlashDisk(path / "flash")
    with serve(path, *LARGE, size="256m") as server:
        model = Model(chance)
        write_unpaced(server, model, [23 * MIB])
        while figures(server)["live_bytes"] < 50 * MIB and model.writes < 10000:
            model.write(server, keys(500, b"small%d" % model.writes))
        wait_on_disk(server)
        with disk.writes(HANG):
            model.expect(server, [b"large:0"], paced=[])
        assert figures(server)["hits"] == 1 and not evictions(server), figures(server)


def readers_wait_for_the_memory_of_other_replies(path, chance):
    """The first two replies hold the memory until their clients read them."""
    with serve(path, *LARGE, size="512m") as server:
        model = Model(chance)
        write_unpaced(server, model, [20 * MIB] * 6)
        wait_on_disk(server)
        readers = [server.connect() for _ in range(3)]
        for number, c in enumerate(readers):
            before = figures(server)["hits"]
            c.send(b"get large:%d\r\n" % number)
            if number < 2:
                testlib.wait_for(lambda: figures(server)["hits"] > before, "a load")
        time.sleep(1)  # longer than the timeout for a hung disk
        assert all(c.read_value() == model.values[b"large:%d" % number] for number, c in enumerate(readers))


def large_values_do_not_wait_for_a_hung_disk(path, chance):
    disk = FlashDisk(path / "flash")
    with serve(path, *LARGE, size="256m") as server, disk.writes(HANG):
        model = Model(chance)
        write_unpaced(server, model, [5 * MIB] * 18)
        assert "behind" in reasons(server) and figures(server)["state"] == "behind" and model.misses(server, paced=[])


@full_story
def large_values_go_round_the_ring(path, chance):
    """The cleaner keeps the cold ones, and then rests."""
    with serve(path, *LARGE, size="256m") as server:
        model = Model(chance)
        model.write(server, keys(3, b"cold"), size=9 * MIB)
        model.write(server, keys(500, b"small"))
        for _ in range(10):
            write_unpaced(server, model, [chance.randrange(5 * MIB, 12 * MIB) for _ in range(9)])
        assert figures(server)["written_bytes"] > 256 * MIB
        model.expect(server)


@full_story
def large_values_survive_a_crash_and_a_backup(path, chance):
    options, model = [*LARGE, "--data-dir=%s/data" % path], Model(chance)
    with serve(path, *options, size="256m") as server:
        write_unpaced(server, model, [10_000_000, 20 * MIB] * 4)
        wait_on_disk(server)
        run_ringctl("backup", path / "backup", at=server.port)
        with Resp(server.port) as r:
            assert r.call("WAITAOF", 1, 0, 0)[0] == 1
        server.kill()
    with serve(path, *options, size="256m") as server:
        model.expect(server)
    with serve(path, *LARGE, size="255m") as server:
        run_ringctl("restore", path / "backup", at=server.port)
        model.expect(server)


@full_story
def large_values_reach_a_returning_node(path, chance):
    own = {number: ["--flash=%s/flash%d:256m" % (path, number)] for number in range(2)}
    with restartable.Nodes(2, [*LARGE, "--failover=off"], own) as cluster:  # two nodes cannot vote
        (a, b), model = cluster.nodes, Model(chance)
        model.write(a, keys(10), size=10_000_000, paced=cluster.nodes)
        testlib.wait_for(lambda: [node.stats()["curr_items"] for node in (a, b)] == ["10"] * 2, "the replicas")
        b.kill()
        b.start()
        testlib.wait_for_value(lambda: b.stats()["curr_items"], "10", "the resync")
        model.expect(b, paced=cluster.nodes)


STORIES = [ext_path_moves_what_extstore_moves, small_values_are_counted_and_logged, each_obstacle_is_counted, any_value_up_to_the_limit_moves,
           large_values_wait_for_a_slow_disk, large_values_do_not_wait_for_a_hung_disk, large_values_go_round_the_ring,
           large_values_survive_a_crash_and_a_backup, large_values_reach_a_returning_node, forwarded_large_values_wait_too,
           a_large_load_displaces_small_values_to_flash, readers_wait_for_the_memory_of_other_replies]

if __name__ == "__main__":
    with preload.library("failing_flash"):
        testlib.tell(STORIES, testlib.arguments_of(__doc__), directory)
