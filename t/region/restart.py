"""t/region/restart.py: a clean restart of a region flushes nothing, and a saved position is used only once."""

import contextlib
import shutil
import sys
import time
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parent.parent / name) for name in ("lib", "upgrade")]
import region_load
import release
import restartable
import voting
from forms import full_story
from region_judge import Judge
from regions import Region, World
from testlib import wait_for

JOURNAL, MEMORY_FILE = ["--data-dir={dir}/data"], ["-e", "{dir}/memory"]
PAGES, SESSIONS = ([b"%s:kept:%d" % (name, n) for n in range(60)] for name in (b"page", b"sess"))


def store(region, keys, value=b"old"):
    with region.connect() as c:
        assert {c.set(key, value) for key in keys} == {b"STORED\r\n"}


def delete(region, keys):
    with region.connect() as c:
        assert {c.ask(b"delete %s\r\n" % key) for key in keys} <= {b"DELETED\r\n", b"NOT_FOUND\r\n"}


def expect(region, keys, value):
    with region.connect() as c:
        wrong = {key: found for key in keys if (found := c.get(key)) != value}
    assert not wrong, "%s should have %s: %s" % (region.name, value, wrong)


@contextlib.contextmanager
def filled(options, counts=(1, 1), max_stale="300s", **more):
    """Two regions that follow each other, with PAGES and SESSIONS. A durable east is only a source."""
    east = Region("east", counts[0], region_load.pools("--durable" not in options and "west", max_stale), options, **more)
    west = Region("west", counts[1], region_load.pools("east", max_stale), JOURNAL)
    with World(east, west, delay=0) as world:
        world.wait_settled()
        for flush in b"flush_all\r\n", b"flush_prefix page:kept:\r\n":  # which no restart may repeat
            assert east.connect().ask(flush) == b"OK\r\n"
        world.wait_settled()
        store(east, PAGES + SESSIONS)
        store(west, PAGES)
        assert not world.wait_settled()
        yield world, east, west


def signal_all(region):
    assert region.stop() == 0


def stop_in_turn(region):
    for node in region.nodes:
        region.stop_node(node)


def shut_down(region):
    region.ringctl("shutdown")
    for node in region.nodes:
        node.wait()


def start(region):
    region.start_node(*region.nodes)


def directory_of(region):
    return Path(region.directory_of(0))


# ---------------------------------------------------------------- nothing is flushed

def restart_with_unsent_changes(options, counts=(1, 1), stop=signal_all, restarts=1):
    with filled(options, counts) as (world, east, west):
        world.cut()
        delete(east, PAGES[:10] + SESSIONS[:10])
        store(east, SESSIONS[10:20], b"new")
        for _ in range(restarts - 1):
            stop(east)
            start(east)
        stop(east)
        delete(west, PAGES[10:20] + SESSIONS[20:30])
        store(west, SESSIONS[30:40], b"new")
        start(east)
        world.heal()
        assert not world.wait_settled(), world.losses()
        for region in world.regions:
            expect(region, PAGES[:20] + SESSIONS[:10] + SESSIONS[20:30], None)
            expect(region, SESSIONS[10:20] + SESSIONS[30:40], b"new")
            expect(region, PAGES[20:] + SESSIONS[40:], b"old")
            # A node that skips an epoch forgets its recent changes, and a copy repairs its conflicts.
            assert region.total("conflicts") == 0 or east.count > 1


def a_server_with_a_journal():
    restart_with_unsent_changes(JOURNAL, restarts=2)


def a_server_with_a_memory_file():
    restart_with_unsent_changes(MEMORY_FILE)


def a_cluster_with_journals():
    restart_with_unsent_changes(JOURNAL, (3, 1), shut_down)


@full_story
def a_cluster_with_memory_files():
    restart_with_unsent_changes(MEMORY_FILE, (3, 3), shut_down, restarts=2)


def restart_under_load(options, counts, stop, both=False):
    judge = Judge(300)
    with filled(options, counts) as (world, east, west):
        with region_load.Load(world, judge, 1, keys=150, pause=0.02) as load:
            assert east.connect().ask(b"flush_prefix page:0:\r\n") == b"OK\r\n"
            load.wait_reads(2)
            for step in stop, start:
                for region in world.regions[:1 + both]:
                    step(region)
            load.only_reads = True
            begun = time.monotonic()
            assert not world.wait_settled(), world.losses()
            judge.settled.append((begun, time.monotonic()))
            load.wait_reads(2)
        assert not (violations := judge.verdict()), violations[0][1]
        for region in world.regions:
            expect(region, PAGES + SESSIONS, b"old")


@full_story
def both_servers_under_load():
    restart_under_load(MEMORY_FILE, (1, 1), signal_all, both=True)


@full_story
def both_clusters_under_load():
    restart_under_load(JOURNAL, (3, 3), shut_down, both=True)


@full_story
def all_nodes_get_a_signal():
    restart_under_load(JOURNAL, (3, 1), signal_all)


@full_story
def all_nodes_with_memory_files_get_a_signal():
    restart_under_load(MEMORY_FILE, (3, 1), signal_all)


@full_story
def the_nodes_stop_in_turn():
    restart_under_load(JOURNAL, (3, 1), stop_in_turn)


@full_story
def a_durable_source():
    with filled(["--durable", *JOURNAL], (3, 1)) as (world, east, west):
        for stop in shut_down, signal_all, stop_in_turn:
            stop(east)
            start(east)
            assert not world.wait_settled(), (stop.__name__, world.losses())
            expect(west, PAGES + SESSIONS, b"old")


@full_story
def a_node_returns_late():
    """With a short --recover-wait, so that the journals of its replicas soon stand in for it."""
    with filled([*JOURNAL, "--recover-wait=1"], (3, 1)) as (world, east, west):
        world.cut()
        delete(east, PAGES[:20])
        shut_down(east)
        delete(west, PAGES[20:40])
        east.start_node(*east.nodes[1:])
        voting.wait_writable(east.running())
        world.heal()
        world.wait_settled()
        east.start_node(east.nodes[0])
        assert not world.wait_settled(), world.losses()
        for region in world.regions:
            expect(region, PAGES[:40], None)
            expect(region, PAGES[40:] + SESSIONS, b"old")


@full_story
def a_repeated_report_of_a_flush_removes_nothing():
    with filled(JOURNAL) as (world, east, west):
        for prefix in b"page:kept:", b"page:":
            assert west.connect().ask(b"flush_prefix %s\r\n" % prefix) == b"OK\r\n"
            with east.connect() as c:
                wait_for(lambda: c.get(PAGES[0]) is None, "the flush")
            world.cut()
            store(east, PAGES)
            signal_all(east)
            start(east)
            world.heal()
            assert not world.wait_settled()
            expect(east, PAGES, b"old")


# ---------------------------------------------------------------- the bound holds

@full_story
def downtime_counts():
    with filled(JOURNAL, max_stale="5s") as (world, east, west):
        for downtime in 3, 5:
            world.cut()
            signal_all(east)
            delete(west, PAGES)
            due = time.monotonic() + 5
            time.sleep(downtime)
            start(east)
            time.sleep(max(0, due - time.monotonic()))
            expect(east, PAGES, None)
            world.heal()
            world.wait_settled()
            store(east, PAGES)


@full_story
def a_flush_falls_due_during_the_downtime():
    for options in JOURNAL, MEMORY_FILE:
        with filled(options) as (world, east, west):
            assert east.connect().ask(b"flush_all 2\r\n") == b"OK\r\n"
            signal_all(east)
            time.sleep(3)
            start(east)
            world.wait_settled()
            expect(west, PAGES + SESSIONS, None)


@full_story
def a_file_without_room_keeps_the_latest_changes():
    with filled([*MEMORY_FILE, "--region-backlog=48"]) as (world, east, west):
        for is_cut in False, True:
            if is_cut:
                world.cut()
            restartable.delete(east, [PAGES[is_cut], *(b"page:%0230d" % n for n in range(80000))], replicas=0)
            time.sleep(3)
            signal_all(east)
            start(east)
            world.heal()
            assert bool(world.wait_settled()) == is_cut, world.losses()
            expect(west, [PAGES[is_cut]], None)


def expect_gaps_after(interlude, options=JOURNAL, message=None):
    """East stops cleanly, and the INTERLUDE voids its position."""
    with filled(options, clock_shift=0 if interlude is set_the_clock_back else None) as (world, east, west):
        world.cut()
        signal_all(east)
        interlude(east)
        start(east)
        expect(east, PAGES + SESSIONS, None)
        if message:
            east.nodes[0].wait_output(message)
        if east.clock_shift is None:
            world.heal()
            world.wait_settled()
            expect(west, PAGES, None)


def run_and_delete(region):
    start(region)
    delete(region, PAGES[:1])
    signal_all(region)


def set_the_clock_back(region):
    time.sleep(1)
    region.nodes[0].shift_clock(-1)


def an_old_copy_is_a_gap():
    def interlude(east):
        copy = shutil.copytree(directory_of(east), east.directory + "/copy")
        run_and_delete(east)
        shutil.rmtree(directory_of(east))
        shutil.copytree(copy, directory_of(east))
    expect_gaps_after(interlude, message="the file is a copy")


@full_story
def a_crash_afterwards_is_a_gap():
    def interlude(east):
        start(east)
        east.kill_node(east.nodes[0])
    expect_gaps_after(interlude)


@full_story
def a_run_of_release_0_4_0_is_a_gap():
    def interlude(east):
        program, east.nodes[0].program = east.nodes[0].program, release.server("0.4.0")
        run_and_delete(east)
        east.nodes[0].program = program
    for options in JOURNAL, MEMORY_FILE:
        expect_gaps_after(interlude, options, "the items are not from the same stop")


@full_story
def a_run_without_a_region_is_a_gap():
    def interlude(east):
        options = east.nodes[0].options
        east.nodes[0].options = [option for option in options if not option.startswith(("--region", "--remote", "--pool"))]
        run_and_delete(east)
        east.nodes[0].options = options
    expect_gaps_after(interlude)


@full_story
def a_damaged_file_is_a_gap():
    def interlude(east):
        with open(directory_of(east) / "data/regions", "r+b") as file:
            file.seek(200)
            file.write(b"damage")
    expect_gaps_after(interlude, message="the file is incomplete or damaged")


@full_story
def a_jump_of_the_clock_is_a_gap():
    expect_gaps_after(set_the_clock_back, message="the clock has jumped")


@full_story
def a_follower_that_has_heard_another_run_has_a_gap():
    with filled(JOURNAL) as (world, east, west):
        signal_all(east)
        data = directory_of(east) / "data"
        unmounted = data.rename(data.with_name("unmounted"))
        start(east)
        world.wait_settled()
        store(west, PAGES)
        world.cut()
        delete(east, PAGES)
        signal_all(east)
        shutil.rmtree(data)
        unmounted.rename(data)
        start(east)
        world.heal()
        world.wait_settled()
        expect(west, PAGES, None)


restartable.run_overlapping([
    a_server_with_a_journal, a_server_with_a_memory_file, a_cluster_with_journals, a_cluster_with_memory_files,
    both_servers_under_load, both_clusters_under_load, all_nodes_get_a_signal, all_nodes_with_memory_files_get_a_signal,
    the_nodes_stop_in_turn, a_durable_source, a_node_returns_late, a_repeated_report_of_a_flush_removes_nothing, downtime_counts,
    a_flush_falls_due_during_the_downtime, a_file_without_room_keeps_the_latest_changes, an_old_copy_is_a_gap,
    a_crash_afterwards_is_a_gap, a_run_of_release_0_4_0_is_a_gap, a_run_without_a_region_is_a_gap, a_damaged_file_is_a_gap,
    a_jump_of_the_clock_is_a_gap, a_follower_that_has_heard_another_run_has_a_gap], __doc__)
