#!/usr/bin/python3
"""Pools on a standalone server: ringctl, the configuration file, refusals and restarts."""

import contextlib
import json
import tempfile
from pathlib import Path

from pooling import ask, converge, reload, ringctl, table, testlib
import preload
from disks import Disk
from forms import full_story

SESSIONS = "sessions,prefix=sess:,min=20%,max=40%,eviction=noeviction,ttl=1h,jitter=10%"


def start(*options):
    return testlib.Server("-t", "2", *options, user="root")


def ringctl_changes_and_lists(directory, _):
    with start() as server:
        printed = ringctl(server, "pools", "set", *SESSIONS.replace(",", " --").split())
        assert printed.startswith("pool %s\nnot saved: " % SESSIONS), printed
        ringctl(server, "pools", "set", "sessions", "--max", "32 MB", "--jitter=default")
        line = ringctl(server, "pools", "set", "odd", "--prefix=a b,%;#'").splitlines()[0]
        odd = "odd,prefix=a%20b%2C%25%3B%23%27"
        assert table(server) == [odd, "sessions,prefix=sess:,min=20%,max=32m,eviction=noeviction,ttl=1h"]
        client = server.connect()
        client.set(b"sess:1", b"x")
        assert (client.get(b"sess:1"), client.get(b"sess:2")) == (b"x", None)
        pool = json.loads(ringctl(server, "--j", "pools", "list"))["pools"][2]
        assert (pool["settings"]["ttl"], pool["settings"]["jitter"], pool["use"]["items"], pool["use"]["hit_ratio"]) == ("1h", None, 1, 0.5), pool
        assert client.ask(b"pools remove sessions\r\npools set\r\nmg sess:1\r\nmn\r\n", b"MN\r\n") == b"OK\r\nERROR\r\nHD\r\nMN\r\n"
    (directory / "conf").write_text(line)
    with start("--config=%s/conf" % directory) as server:
        assert table(server) == [odd]


def bad_input_is_refused(directory, _):
    first = "a,prefix=a,min=60%"
    with start("--pool=" + first) as server:
        for pool, reason in (("b --prefix=a", "same prefix"), ("b --prefix=b --min=41%", "101%"), ("b --prefix=b --min=30m", "more than 100%"),
                             ("b --prefix=b --max=1%", "max is too small")):
            assert reason in ringctl(server, "pools", "set", *pool.split(), status=1)
            (directory / "conf").write_text("pool %s\npool %s\n" % (first, pool))
            status, text = testlib.run("--config=%s/conf" % directory, "--check-config")
            assert status != 0 and reason in text and "conf:" in text, text
        assert "no pool" in ringctl(server, "pools", "remove", "b", status=1)
        assert "ttl must be" in ringctl(server, "pools", "set", "a", "--ttl=1h,min=0", status=1)
        assert "nothing was changed" in ringctl(server, "pools", "remove", "a", "--dry-run")
        assert table(server) == [first]
        assert {ask(server, "set p%d prefix=p%d" % (n, n)) for n in range(15)} == {"OK"}
        assert "the limit is 16 pools" in ask(server, "set more prefix=more")
    assert "max is too small" in testlib.run("-m", "1024", "--pool=a,prefix=a,max=5m", "--check-config")[1]
    assert testlib.run("--po=1", "--check-config")[0] == 0


def pools_survive_a_crash(directory, _):
    for place in ("state-dir", "data-dir", "memory-file"):
        (directory / "state-dir").mkdir(exist_ok=True)
        with start("--%s=%s" % (place, directory / place)) as server:
            assert ringctl(server, "pools", "set", "a", "--prefix=a") == "pool a,prefix=a\n"
            server.kill()
            server.start()
            assert table(server) == ["a,prefix=a"], place


@full_story
def the_journal_loads_into_the_pools(directory, _):
    """The later items no longer fit, and would evict the session."""
    with start("--data-dir=%s" % directory, "--eviction=lru") as server:
        assert ask(server, "set sessions prefix=sess: min=25% eviction=noeviction") == "OK"
        client, value = server.connect(), b"x" * 10000
        for key in (b"sess:1", *(b"%d" % n for n in range(2000))):
            client.set(key, value)
        assert server.stop() == 0
        server.options += ["-m", "16"]
        server.start()
        assert server.connect().get(b"sess:1") == value and int(server.stats()["curr_items"]) < 2000


def disk_faults_are_reported(directory, _):
    with start("--state-dir=%s/late" % directory) as server:
        assert "cannot write its file" in ringctl(server, "pools", "set", "a", "--prefix=a")
        (directory / "late").mkdir()
        assert server.stop() == 0
        saved, = (directory / "late").iterdir()
        saved.write_bytes(saved.read_bytes().replace(b"=a", b"=b"))
        server.start()
        assert table(server) == []
        server.wait_output("the file is damaged")


def the_latest_change_wins(directory, _):
    conf = directory / "conf"
    conf.write_text("pool a prefix=a\npool b prefix=b\n")
    with start("--config=%s" % conf, "--state-dir=%s" % directory) as server:
        assert {ask(server, words) for words in ("set a ttl=5", "set b ttl=5", "set c prefix=c")} == {"OK"}
        conf.write_text("pool a prefix=a\npool b prefix=c\n")
        assert not reload(server)
        conf.write_text("pool a prefix=a\npool b prefix=bb\n")
        assert reload(server)
        converge([server], "a,prefix=a,ttl=5s", "b,prefix=bb", "c,prefix=c")
        assert server.stats("config")["pool"] == "a,prefix=a;b,prefix=bb"
        assert server.stop() == 0
        conf.write_text("pool a prefix=a\n")
        server.start()
        assert table(server) == ["a,prefix=a,ttl=5s", "c,prefix=c"]


def options_apply_after_an_interrupted_change(directory, _):
    """The server dies when it has saved the pools of its new options, but has not yet noted the options as applied."""
    (directory / "state").mkdir()
    saved, state_dir = directory / "state/pools-0000000000000000", "--state-dir=%s/state" % directory
    with start(state_dir, "--pool=a,prefix=a") as server:
        assert ask(server, "set c prefix=c") == "OK"
    disk = Disk(str(directory / "state"))
    for options in "a,prefix=a", "b,prefix=b":
        syncs = disk.syncs()
        with preload.library("failing_disk"), disk.hanging():
            server = start(state_dir, "--pool=b,prefix=b")
            testlib.wait_for(lambda: disk.syncs() > syncs, "a sync")
            server.kill()
        saved.with_suffix(".new").rename(saved)
        with start(state_dir, "--pool=" + options) as server:
            assert sorted(table(server)) == [options, "c,prefix=c"]
            assert ask(server, "set c prefix=c") == "OK"


@contextlib.contextmanager
def scratch(_):
    with tempfile.TemporaryDirectory(prefix="ringcache-") as name:
        yield Path(name)


testlib.tell([ringctl_changes_and_lists, bad_input_is_refused, pools_survive_a_crash, the_journal_loads_into_the_pools,
              disk_faults_are_reported, the_latest_change_wins, options_apply_after_an_interrupted_change],
             testlib.arguments_of(__doc__), scratch)
