#!/usr/bin/python3
"""Several flash files: all are used, each is checked, and one that fails costs only its own items.

    files.py [--only NAME] [--seed N]
"""

import os
import pathlib
import sys

sys.path[:0] = [str(pathlib.Path(__file__).resolve().parent.parent / name) for name in ("lib", "upgrade")]
import preload
import release
import testlib
from flash_checks import VALUE_SIZE, Model, directory, evictions, figures, keys, memory_file, serve, wait_figure, wait_on_disk
from flash_disks import FAIL, HANG, FlashDisk
from forms import full_story
from resp import Resp

MIB = 1 << 20
NAMES = keys(2400)
COLD = NAMES[:400]  # on the disks, and no longer in the write buffers


def serve_files(path, files, *options):
    return serve(path, "--flash=" + ",".join("%s/%s" % (path, file) for file in files), *options, size=None)


def items_in(server, number):
    return figures(server)["%d:file_live_bytes" % number] // VALUE_SIZE


def refused(reason, *options):
    status, output = testlib.run("-u", "root", "-l", "127.0.0.1", "-p", "-1", "-U", "0", *options)
    assert status > 0 and reason in output, (options, status, output)


# ---------------------------------------------------------------- options

def the_files_fill_together(path, chance):
    with serve(path, "-o", "ext_path=%s/a:16m:compact" % path, "-o", "ext_path=%s/b:32m" % path, size=None) as server:
        model = Model(chance)
        model.write(server, keys(2900))
        now = figures(server)
        assert now["files"] == 2 and now["size_bytes"] == 48 * MIB and now["2:file_path"] == "%s/b" % path, now
        assert now["1:file_live_bytes"] + now["2:file_live_bytes"] == now["live_bytes"] > 34 * MIB and not evictions(server), now
        model.expect(server, keys(2900)[::20])


def lists_as_people_write_them(path, _chance):
    def paths(*options):
        with serve(path, *options, size=None) as server:
            return [value for name, value in figures(server).items() if name.endswith(":file_path")]

    both = ["%s/a" % path, "%s/b" % path]
    assert paths("--flash= %s/a:16M , %s/b : 16 MiB," % (path, path)) == both
    assert paths("--flash=%s/a,1:16m,%s/b:16m" % (path, path)) == ["%s/a,1" % path, both[1]]
    (path / "conf").write_text("flash a:16m, b:16m\r\n")
    assert paths("--config=%s/conf" % path) == both
    assert paths("--config=%s/conf" % path, "--flash=%s/c:16m" % path, "--flash=%s/d:16m" % path) == []
    assert (path / "d").exists() and not (path / "c").exists()


def each_file_is_checked(path, _chance):
    (path / "foreign").write_bytes(b"somebody's data")
    os.symlink("a", path / "link")
    good, before = "%s/a:16m" % path, set(path.iterdir())
    cases = {"b": "a size with a unit", "b:1m": "file 2: the size must be between", "missing/b:16m": "does not exist", "b:1000t": "has room for",
             "a:32m": "is listed twice", "link:16m": "is listed twice", "foreign:16m": "is not a flash file"}
    for bad, reason in cases.items():
        refused(reason, "--flash=%s,%s/%s" % (good, path, bad))
    for first in ("b", "b:64"):
        refused("a size with a unit for each file", "--flash=%s/%s,%s" % (path, first, good))
    refused("at most 32 files", "--flash=" + ",".join("%s/%d:16m" % (path, n) for n in range(33)))
    assert set(path.iterdir()) == before and (path / "foreign").read_bytes() == b"somebody's data"


def ext_path_leaves_out_a_refused_file(path, _chance):
    entries = ["bad", "a:16m", "missing/b:16m", "a:32m", "huge:1000t", "c:16m"]
    with serve(path, "-o", ",".join("ext_path=%s/%s" % (path, entry) for entry in entries), size=None) as server:
        assert figures(server)["size_bytes"] == 32 * MIB
        server.wait_output("has room for")
        assert server.output().count("one ext_path is ignored") == 4, server.output()
        refused("is in use by another process", "--flash=%s/a:16m" % path)
    assert sorted(file.name for file in path.iterdir()) == ["a", "c"]


# ---------------------------------------------------------------- one disk fails

def a_hung_disk_costs_only_its_items(path, chance):
    disk = FlashDisk(path / "a")
    with serve_files(path, ["a:48m", "b:64m"]) as server, Resp(server.port) as r:
        model = Model(chance)
        model.write(server, NAMES)
        wait_on_disk(server)
        with disk.reads(HANG), disk.writes(HANG):
            lost = model.misses(server, COLD[:200], paced=[])
            now = figures(server)
            assert 40 < len(lost) < 130 and (now["state"], now["1:file_healthy"], now["2:file_healthy"]) == ("failed", 0, 1), (len(lost), now)
            replies = r.call("MGET", *COLD[200:230])
            assert 5 < sum(model.is_hit(key, value) for key, value in zip(COLD[200:230], replies)) < 30
            before = items_in(server, 1)
            for at in range(0, 800, 50):
                model.write(server, keys(800, b"later")[at:at + 50], paced=[])
                testlib.wait_for(lambda: figures(server)["buffer_used_bytes"] <= now["buffer_used_bytes"] + 2 * MIB, "the healthy disk")
            assert items_in(server, 1) <= before
        wait_figure(server, "state", "ok")
        model.expect(server, NAMES[::10] + lost)
        assert not evictions(server)


def a_failing_disk_costs_only_its_items(path, chance):
    disk = FlashDisk(path / "b")
    with serve_files(path, ["a:64m", "b:64m"]) as server:
        model = Model(chance)
        model.write(server, NAMES)
        wait_on_disk(server)
        at_risk = items_in(server, 2)
        with disk.reads(FAIL), disk.writes(FAIL):
            lost = model.misses(server, NAMES[:1200])
            assert 0 < len(lost) <= at_risk and evictions(server).keys() == {"evictions", "evictions_error"}, figures(server)
            server.wait_output("the disk of %s/b has failed" % path)
            model.write(server, lost + keys(600, b"later"))
            model.expect(server, lost)


# ---------------------------------------------------------------- restarts

def files_keep_their_items_in_any_order(path, chance, option):
    model = Model(chance)
    with serve_files(path, ["a:32m", "b:32m"], option) as server:
        model.write(server, NAMES)
        counts = [items_in(server, 1), items_in(server, 2)]
    with serve_files(path, ["new:16m", "b:32m", "a:32m"], option) as server:
        assert items_in(server, 3) >= counts[0] and items_in(server, 2) >= counts[1] > 500, (counts, figures(server))
        model.expect(server, NAMES[::40])
        gone, items = items_in(server, 3), int(server.stats()["curr_items"])
    (path / "a").unlink()
    with serve_files(path, ["b:32m", "a:32m", "new:16m"], option) as server:
        assert items - gone - 60 <= int(server.stats()["curr_items"]) and items_in(server, 1) >= counts[1] - 60, (counts, gone, figures(server))
        assert len(model.misses(server, NAMES[::5])) < 300 and not evictions(server).keys() - {"evictions", "evictions_error"}
        assert figures(server)["checksum_errors"] == 0


def a_memory_file_knows_the_files(path, chance):
    with memory_file() as option:
        files_keep_their_items_in_any_order(path, chance, option)


def a_journal_knows_the_files(path, chance):
    files_keep_their_items_in_any_order(path, chance, "--data-dir=%s/data" % path)


def a_former_file_does_not_displace_its_successor(path, chance):
    with memory_file() as option:
        for file in ("a:32m", "b:32m"):
            with serve_files(path, [file], option) as server:
                model = Model(chance)
                model.write(server, NAMES[:900])
        with serve_files(path, ["a:32m", "b:32m"], option) as server:
            server.wait_output("%s/a starts empty" % path)
            model.expect(server)


def a_file_that_returns_revives_nothing(path, chance, program=None):
    options, model = ["--data-dir=%s/data" % path, "--journal=keys"], Model(chance)
    with serve_files(path, ["a:32m", "b:32m"], *options) as server:
        model.write(server, NAMES[:1200])
    with serve(path, "--flash=%s/a:32m" % path, *options, size=None, program=program) as server:
        assert 100 < len(model.misses(server, COLD)) < 300
        model.delete(server, COLD[:200])
        model.write(server, COLD[200:], size=100)
        testlib.wait_for(lambda: server.stats("journal")["buffer_used_bytes"] == "0", "an empty journal buffer")
        server.kill()
    with serve_files(path, ["a:32m", "b:32m"], *options) as server:
        model.misses(server, COLD)


@full_story
def the_last_release_uses_the_first_file(path, chance):
    a_file_that_returns_revives_nothing(path, chance, release.server("0.5.0"))


@full_story
def the_rings_come_round(path, chance):
    """Overwrites take the space of no cold value, and all files are reused."""
    with serve_files(path, ["a:32m", "b:64m", "c:32m"]) as server:
        model = Model(chance)
        model.write(server, keys(1500, b"cold"))
        for at in range(0, 14 * 1500, 100):
            model.write(server, keys(1500, b"hot")[at % 1500:][:100])
            testlib.wait_for(lambda: figures(server)["buffer_used_bytes"] < 3 * MIB, "the disks")
        now = figures(server)
        assert now["written_bytes"] > 2 * now["size_bytes"] and now["rewritten_bytes"] > 0, now
        model.expect(server)


STORIES = [the_files_fill_together, lists_as_people_write_them, each_file_is_checked, ext_path_leaves_out_a_refused_file,
           a_hung_disk_costs_only_its_items, a_failing_disk_costs_only_its_items, a_memory_file_knows_the_files, a_journal_knows_the_files,
           a_file_that_returns_revives_nothing, the_last_release_uses_the_first_file, the_rings_come_round,
           a_former_file_does_not_displace_its_successor]

if __name__ == "__main__":
    with preload.library("failing_flash"):
        testlib.tell(STORIES, testlib.arguments_of(__doc__), directory)
