#!/usr/bin/python3
"""--journal-retain on real servers: the files, the settings and what `ringctl status` shows.

    retain.py [--only NAME]
"""

import json
import os
import pathlib
import signal
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "lib"))
import restartable
import testlib
import voting
from forms import full_story
from restart import directory, expect_refusal, figure, put, serve, snapshot
from ringctl_runner import run_ringctl


def history(data):
    return sorted(data.glob("retained/*"))


def has(paths, value):
    return any(value in path.read_bytes() for path in paths)


def flush_into_history(data):
    """A start begins a segment, so the next snapshot replaces the first one."""
    with serve(data) as server:
        put(server.connect(), b"key", b"precious")
    for path in data.glob("journal-*"):
        os.utime(path, (1, 1))
    with serve(data, "--journal-retain=1h") as server:
        assert server.connect().ask(b"flush_all\r\n") == b"OK\r\n"
        snapshot(server)
    assert has(history(data), b"precious") and not has(data.glob("journal-*"), b"precious")


def the_history_outlives_a_flush_and_a_restart(data, _chance):
    flush_into_history(data)
    assert (data / "retained").stat().st_mode & 0o777 == 0o700
    with serve(data, "--journal-retain=1h30m", "--jou=all") as server:
        snapshot(server)
        assert server.connect().get(b"key") is None and has(history(data), b"precious")
        shown = json.loads(run_ringctl("--json", "status", "--check", at=server.port).stdout)["nodes"][0]["history"]
        assert shown["retain_seconds"] == 5400 and shown["early_deletions"] == 0, shown
        assert shown["bytes"] == sum(path.stat().st_size for path in history(data)), shown
        assert "of 1 h 30 min, with" in run_ringctl("status", at=server.port).stdout
    oldest, newer = history(data)
    os.utime(oldest, (1, 1))
    with serve(data, "--journal-retain=1h") as server:
        testlib.wait_for(lambda: history(data) == [newer], "the expiry")
        notes = data / "retained/notes.txt"
        notes.touch()
        run_ringctl("config", "set", "journal-retain", "0", at=server.port)
        testlib.wait_for(lambda: history(data) == [notes], "an empty history")
        server.wait_output("--journal-retain is 0")


def a_flush_is_undone_after_a_start_without_the_option(data, _chance):
    flush_into_history(data)
    conf = data / "ringcached.conf"
    conf.touch()
    with serve(data, "--config=%s" % conf) as server:
        server.wait_output("--journal-retain is not set")
        snapshot(server)
        assert "does not expire" in run_ringctl("status", "--check", at=server.port).stdout
        run_ringctl("restore", "--until=flush", "--replace", "--yes", str(data), at=server.port)
        assert server.connect().get(b"key") == b"precious"
        conf.write_text("journal-retain 0\n")
        os.kill(int(server.stats()["pid"]), signal.SIGHUP)
        testlib.wait_for(lambda: not history(data), "an empty history")


@full_story
def only_an_explicit_zero_deletes_the_history(data, _chance):
    flush_into_history(data)
    with serve(data) as server:
        for words, seconds in (["set", "journal-retain", "1w"], 604800), (["unset", "journal-retain"], 0):
            run_ringctl("config", *words, at=server.port)
            testlib.wait_for(lambda: figure(server, "retain_seconds") == seconds, "the setting")
        snapshot(server)
    assert has(history(data), b"precious")
    with serve(data, "--journal-retain=0"):
        testlib.wait_for(lambda: not history(data), "an empty history")


def a_file_in_the_way_costs_only_history(data, _chance):
    with serve(data, "--durable") as server:
        put(server.connect(), b"key", b"1")
    (data / "retained").touch()
    with serve(data, "--durable", "--journal-retain=1h") as server:
        snapshot(server)
        server.wait_output("has a gap")
        assert figure(server, "errors") == 0 and server.connect().get(b"key") == b"1"
        assert "1 file was deleted early" in run_ringctl("status", "--check", at=server.port).stdout


def bad_options_are_refused(data, _chance):
    expect_refusal("--journal-retain requires --data-dir", "--journal-retain=1h")
    expect_refusal("cannot be used together", "--data-dir=%s" % data, "--journal-retain=1h", "--journ=keys")
    expect_refusal("a duration such as", "--data-dir=%s" % data, "--journal-retain=forever")


@full_story
def an_idle_server_deletes_expired_history(data, _chance):
    flush_into_history(data)
    with serve(data, "--journal-retain=2s") as server:
        testlib.wait_for(lambda: not history(data), "the expiry")
        assert figure(server, "retained_seconds") == 2 and figure(server, "early_deletions") == 0


@full_story
def a_node_that_rejoins_keeps_its_history(_data, _chance):
    with restartable.Nodes(3, ["--data-dir={directory}", "--durable"]) as cluster:
        a, b, c = cluster.nodes
        data = pathlib.Path(c.stats("settings")["data_dir"])
        run_ringctl("config", "set", "journal-retain", "1h", at=a.port, secret=cluster.secret)
        testlib.wait_for(lambda: figure(c, "retain_seconds") == 3600, "the setting")
        restartable.write(a, restartable.KEYS, b"precious")
        voting.power_off(c)
        restartable.wait_failover([a, b], c)
        voting.start(c)
        cluster.settle(restartable.KEYS, {b"precious"})
        restartable.write(a, restartable.KEYS, b"later")
        snapshot(c)
        assert history(data)[0].name == "journal-0000000001.log" and has(history(data), b"precious")
        shown = run_ringctl("status", "--verbose", at=a.port).stdout
        assert shown.count("of 1 h 0 min, with") == 3 and "before a node's removal" in shown, shown


STORIES = [the_history_outlives_a_flush_and_a_restart, a_file_in_the_way_costs_only_history, bad_options_are_refused,
           a_flush_is_undone_after_a_start_without_the_option, only_an_explicit_zero_deletes_the_history,
           an_idle_server_deletes_expired_history, a_node_that_rejoins_keeps_its_history]

if __name__ == "__main__":
    testlib.tell(STORIES, testlib.arguments_of(__doc__), directory)
