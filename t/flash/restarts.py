#!/usr/bin/python3
"""The items on flash survive a crash with a journal, and a clean stop with a memory file. None comes back stale.

    restarts.py [--only NAME] [--seed N] [--rounds N]
"""

import contextlib
import pathlib
import re
import shutil
import sys
import threading

sys.path[:0] = [str(pathlib.Path(__file__).resolve().parent.parent / name) for name in ("lib", "upgrade")]
import preload
import release
import testlib
from flash_checks import TEN_TIMES, VALUE_SIZE, Model, describe, directory, figures, keys, memory_file, serve, stubs_among, wait_on_disk, wrap_ring
from flash_disks import LOSE, FlashDisk
from forms import full_story, sized
from resp import Resp

NAMES = keys(1500)
COLD, SMALL = NAMES[:500], keys(100, b"small")  # on flash, and in memory


def journal(path):
    return "--data-dir=%s/data" % path


def journal_figure(server, name):
    return int(server.stats("journal")[name])


def wait_written(server):
    """From then on, kill -9 costs nothing."""
    wait_on_disk(server)
    testlib.wait_for(lambda: journal_figure(server, "buffer_used_bytes") == 0, "an empty journal buffer")


def snapshot(server):
    with Resp(server.port) as r:
        assert r.call("SAVE") == "OK"


def crash(server):
    figures(server)
    server.restart()
    assert server.connect().ask(b"mn\r\n") == b"MN\r\n"


def fill(path, chance, *options, saves=False):
    """Stops cleanly. Returns the model, and the number of items on flash."""
    with serve(path, *options) as server:
        model = Model(chance)
        model.write(server, NAMES)
        model.write(server, SMALL, size=100)
        if saves:
            snapshot(server)
        return model, figures(server)["items"]


def change_cold_values(server, model, names):
    model.append(server, names[0::10])
    model.patch(server, names[1::10])
    model.delete(server, names[2::10])
    model.write(server, names[3::10])
    model.expect(server, names[4::10])


# ---------------------------------------------------------------- crashes

def survives_a_crash(path, chance, count, *options):
    with serve(path, journal(path), *options, size="256m") as server:
        model, names = Model(chance), keys(count)
        model.write(server, names, "EX", 5000)
        token = server.connect().ask(b"mg item:0 c s\r\n")
        wait_written(server)
        before = figures(server)["items"]
        crash(server)
        assert figures(server)["items"] >= 0.99 * before > 0, (before, figures(server))
        c = server.connect()
        assert c.ask(b"mg item:0 c s\r\n") == token and 4000 < int(c.ask(b"mg item:0 t\r\n")[4:]) <= 5000
        assert count - len(model.misses(server)) >= 0.99 * before and figures(server)["checksum_errors"] == 0


@full_story
def a_crash_with_a_journal(path, chance):
    survives_a_crash(path, chance, TEN_TIMES)


def a_crash_with_a_journal_of_keys(path, chance):
    survives_a_crash(path, chance, sized(2000, TEN_TIMES), "--journal=keys")


def changes_survive(path, chance, *options):
    """Each round's values move out again before the crash. The second round has a snapshot."""
    with serve(path, journal(path), *options) as server:
        model = Model(chance)
        model.write(server, NAMES)
        for number in range(2):
            change_cold_values(server, model, COLD[250 * number:][:250])
            if number == 1:
                snapshot(server)
                model.delete(server, COLD[5::10])
                model.append(server, COLD[6::10])
            model.write(server, filler := keys(700, b"filler%d" % number))
            wait_written(server)
            before = figures(server)["items"]
            crash(server)
            assert figures(server)["items"] >= 0.99 * before, (before, figures(server))
            lost = model.misses(server, NAMES + filler)
            # The journal of keys lacks the values that were in memory.
            assert len(lost) <= (len(model.live()) - before if options else 0) + before // 100, (len(lost), before, figures(server))
            model.write(server, lost)


def changes_survive_a_crash(path, chance):
    changes_survive(path, chance)


@full_story
def changes_survive_with_a_journal_of_keys(path, chance):
    changes_survive(path, chance, "--journal=keys")


def edits_of_loaded_values_survive(path, chance):
    """The log has only a stub and an edit, so the loader reads the base from flash."""
    with serve(path, journal(path)) as server:
        model = Model(chance)
        model.write(server, NAMES)
        snapshot(server)
        change_cold_values(server, model, COLD[:200])
        wait_written(server)
        crash(server)
        model.expect(server, COLD)


def rewritten_values_survive(path, chance):
    """The journal must have their new places."""
    with serve(path, journal(path), "--journal=keys", size="64m") as server:
        model = Model(chance)
        model.write(server, cold := keys(50, b"cold"))
        wrap_ring(server, model, len(cold))
        wait_written(server)
        crash(server)
        model.expect(server, cold)
        model.misses(server)


def loaded_values_survive_the_wrap(path, chance):
    """They are hot and in memory, while the journal has only their old places."""
    with serve(path, journal(path), "--journal=keys", size="64m") as server:
        model, others = Model(chance), keys(1000, b"other")
        model.write(server, (hot := keys(20, b"hot")) + others)
        # A journal of keys loses a value that has never left memory.
        if stubs_among(server, hot) != hot:
            model.write(server, others[:600])
        assert stubs_among(server, hot) == hot
        for at in range(0, 5000, 25):
            model.expect(server, hot)
            model.write(server, others[at % 1000:][:25])
        wait_written(server)
        assert figures(server)["written_bytes"] > 70 << 20, figures(server)
        crash(server)
        model.expect(server, hot)


@full_story
def a_flush_survives_a_crash(path, chance):
    with serve(path, journal(path)) as server:
        model = Model(chance)
        model.write(server, NAMES)
        assert server.connect().ask(b"flush_all\r\n") == b"OK\r\n"
        model.forget(NAMES)
        model.write(server, NAMES[::2])
        wait_written(server)
        crash(server)
        model.expect(server, percent=99)


@full_story
def unsynced_values_are_misses(path, chance):
    """As after a power cut, the journal has stubs whose values never reached the disk."""
    disk = FlashDisk(path / "flash")
    with preload.library("failing_flash"), serve(path, journal(path), "--journal=keys", size="32m") as server:
        model = Model(chance)
        model.write(server, NAMES)
        with disk.writes(LOSE):
            model.write(server, NAMES)
            wait_written(server)
            server.kill()
        server.start()
        assert len(model.misses(server)) > len(NAMES) // 2


def kills_under_load(path, chance):
    """The ring wraps meanwhile. A key may lose its writes since the last wait for the journal, but no earlier ones."""
    names, model = keys(1000), Model(chance)
    with serve(path, journal(path), size="32m") as server:
        model.write(server, names)
        for _ in range(ARGUMENTS.rounds):
            wait_written(server)
            allowed = {key: [value] for key, value in model.values.items()}
            killer, at = threading.Thread(target=server.process.kill), chance.randrange(500, 2000)
            with Resp(server.port) as r, contextlib.suppress(EOFError, ConnectionError):
                for number in range(10 ** 6):
                    if number == at:
                        killer.start()
                    key, kind = chance.choice(names), chance.random()
                    if kind < 0.3:
                        tail = model.new_value(b"+", 20)
                        allowed[key] += [(allowed[key][-1] or b"") + tail]
                        if r.call("APPEND", key, tail) == len(tail):
                            allowed[key] += [tail]
                    else:
                        allowed[key].append(model.new_value(key) if kind < 0.9 else None)
                        assert r.call(*(("SET", key, allowed[key][-1]) if kind < 0.9 else ("DEL", key))) in ("OK", 0, 1)
            killer.join()
            server.restart()
            with Resp(server.port) as r:
                for key in names:
                    model.values[key] = value = r.call("GET", key)
                    assert value is None or value in allowed[key], "%s has %s" % (key, describe(value))
            assert sum(len(value) >= VALUE_SIZE for value in model.values.values() if value) > len(names) // 2, figures(server)
            model.write(server, [key for key in names if len(model.values[key] or b"") < VALUE_SIZE])


# ---------------------------------------------------------------- clean stops

def a_clean_stop_keeps_all(path, chance):
    with memory_file() as memory:
        for option in sized([memory], [memory, journal(path)]):
            model, before = fill(path, chance, option)
            with serve(path, option) as server:
                assert figures(server)["items"] >= before > 0
                change_cold_values(server, model, COLD)
                model.write(server, keys(600, b"later"))
            with serve(path, option) as server:
                model.expect(server)


@full_story
def without_a_journal_it_starts_empty(path, chance):
    model, _ = fill(path, chance)
    with serve(path) as server:
        assert model.misses(server) == list(model.values) and figures(server)["items"] == 0


def replace_file(path, chance):
    (path / "other").mkdir(exist_ok=True)
    fill(path / "other", chance)
    (path / "other" / "flash").rename(path / "flash")


def damage_header(path, _chance):
    with open(path / "flash", "r+b") as f:
        f.seek(20)
        f.write(b"damage")


def loses_only_stubs(path, chance, option, change, size, reason):
    """Until its next snapshot, a journal has the values too."""
    model, before = fill(path, chance, option, saves=option == journal(path))
    if change:
        change(path, chance)
    with serve(path, option, size=size) as server:
        server.wait_output("(flash_file)")
        assert reason in server.output(), server.output()
        model.expect(server, SMALL, paced=[])
        logged, lost = int(re.search(r"lost (\d+) items \(flash_file\)", server.output())[1]), model.misses(server)
        # More values can move between the count and the stop, and a journal may still have some values.
        assert 0 < logged <= len(lost) <= before + 100, (before, len(lost), logged)
        model.write(server, COLD[:100], size=100)
        model.expect(server, COLD[:100])


LOSSES = [(lambda path, _: (path / "flash").unlink(), "128m", "because it is new"), (None, "64m", "because its size has changed"),
          (replace_file, "128m", ""), (damage_header, "128m", "because its header is damaged"), (None, None, "")]


def a_journal_without_its_flash_file(path, chance):
    for case in sized(LOSSES[1:3], LOSSES):
        loses_only_stubs(path, chance, journal(path), *case)
        shutil.rmtree(path / "data")


def a_memory_file_without_its_flash_file(path, chance):
    for case in sized(LOSSES[::4], LOSSES):
        with memory_file() as memory:
            loses_only_stubs(path, chance, memory, *case)


@full_story
def changes_without_flash_count(path, chance):
    """The file comes back after a run without it."""
    model, _ = fill(path, chance, journal(path), "--journal=keys")
    with serve(path, journal(path), size=None) as server:
        model.delete(server, COLD[:100])
        model.write(server, COLD[100:200], size=100)
        testlib.wait_for(lambda: journal_figure(server, "buffer_used_bytes") == 0, "an empty journal buffer")
        server.kill()
    with serve(path, journal(path)) as server:
        model.expect(server, COLD[:200])
        model.misses(server)


@full_story
def an_older_copy_of_the_file(path, chance):
    """It has the same id, and old values of the same keys."""
    with memory_file() as memory:
        for option in (memory, journal(path)):
            model, _ = fill(path, chance, option)
            with open(path / "flash", "rb") as f:
                old = f.read(32 << 20)
            with serve(path, option) as server:
                model.write(server, NAMES)
                if option != memory:
                    snapshot(server)
            with open(path / "flash", "r+b") as f:
                f.write(old + bytes(32 << 20))
            with serve(path, option) as server:
                model.write(server, later := keys(1000, b"later"))
                assert model.misses(server, NAMES)
                model.expect(server, later)


# ---------------------------------------------------------------- earlier releases

def the_last_release_keeps_the_file(path, chance):
    model, _ = fill(path, chance, journal(path))
    for program, names in (release.server(release.LATEST), COLD[:250]), (None, COLD[250:]):
        with serve(path, journal(path), program=program) as server:
            assert figures(server)["items"] > 0
            model.expect(server, names + SMALL)
            change_cold_values(server, model, names)


@full_story
def a_downgrade_with_a_journal(path, chance):
    model, _ = fill(path, chance, journal(path))
    with serve(path, journal(path), "-m", "64", size=None, program=release.server("0.4.0")) as old:
        model.expect(old, SMALL)
        assert model.misses(old, COLD) == COLD
        model.delete(old, COLD[:100] + SMALL[:10])
        model.write(old, COLD[100:200] + SMALL[10:20], size=2000)
        testlib.wait_for(lambda: journal_figure(old, "buffer_used_bytes") == 0, "an empty journal buffer")
        old.kill()
    for _ in range(2):
        with serve(path, journal(path)) as server:
            model.expect(server, COLD[:200] + SMALL)
            model.misses(server)


@full_story
def a_downgrade_with_a_memory_file(path, chance):
    with memory_file() as memory:
        model, _ = fill(path, chance, memory)
        with serve(path, memory, size=None, program=release.server("0.4.0")) as old:
            assert model.misses(old) == list(model.values)
            model.delete(old, COLD[:100])
            model.write(old, COLD[100:200])
        with serve(path, memory) as server:
            model.expect(server, COLD[:200])
            model.misses(server)


STORIES = [a_crash_with_a_journal, a_crash_with_a_journal_of_keys, changes_survive_a_crash, changes_survive_with_a_journal_of_keys,
           edits_of_loaded_values_survive, rewritten_values_survive, loaded_values_survive_the_wrap, a_flush_survives_a_crash,
           unsynced_values_are_misses, kills_under_load,
           a_clean_stop_keeps_all, without_a_journal_it_starts_empty, a_journal_without_its_flash_file, a_memory_file_without_its_flash_file,
           changes_without_flash_count, an_older_copy_of_the_file, the_last_release_keeps_the_file,
           a_downgrade_with_a_journal, a_downgrade_with_a_memory_file]

if __name__ == "__main__":
    ARGUMENTS = testlib.arguments_of(__doc__, rounds=sized(1, 20))
    testlib.tell(STORIES, ARGUMENTS, directory)
