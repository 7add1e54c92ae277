#!/usr/bin/python3
"""A corrupt, failing or hung flash disk costs misses, but no wrong value, no crash and no failover.

    faults.py [--only NAME] [--seed N]
"""

import contextlib
import os
import pathlib
import signal
import struct
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "lib"))
import preload
import restartable
import testlib
import voting
from flash_checks import VALUE_SIZE, Model, directory, evictions, figures, keys, serve, wait_figure, wait_on_disk, wrap_ring
from flash_disks import BTRFS, FAIL, HANG, LOSE, NO_AIO, FlashDisk
from forms import full_story
from resp import Resp
from ringctl_runner import run_ringctl

HEADER = 4096
NAMES = keys(1800)
COLD = NAMES[:500]  # on the disk, and no longer in the write buffer


@contextlib.contextmanager
def filled(disk, chance, *options, size="48m"):
    with serve(disk.path.parent, *options, size=size) as server:
        model = Model(chance)
        model.write(server, NAMES)
        wait_on_disk(server)
        yield server, model
        if server.alive():
            figures(server)


def is_healthy(server):
    return run_ringctl("status", "--check", at=server.port, status=None).returncode == 0


def write_until(server, model, condition, what):
    """Without regard to the disk."""
    def wrote():
        model.write(server, keys(100, b"more%d" % model.writes), paced=[])
        return condition()
    assert any(wrote() for _ in range(30)), "no %s: %s" % (what, figures(server))


# ---------------------------------------------------------------- wrong bytes

def random_bytes_are_misses(disk, chance):
    with filled(disk, chance) as (server, model):
        with open(disk.path, "r+b") as f:
            for _ in range(60):
                f.seek(HEADER + chance.randrange(len(COLD) * VALUE_SIZE))
                f.write(chance.randbytes(chance.choice([1, 8, 512, 20000])))
            f.flush()
            os.fsync(f.fileno())
        lost, now = model.misses(server), figures(server)
        assert 0 < len(lost) <= 180 and now["checksum_errors"] == now["evictions_error"] == len(lost), (len(lost), now)
        model.write(server, lost)
        model.expect(server, lost)


@full_story
def a_file_of_noise_is_reused(disk, chance):
    """The cleaner meets the noise too."""
    with filled(disk, chance) as (server, model):
        with open(disk.path, "r+b") as f:
            f.write(chance.randbytes(1 << 20) * 48)
            f.flush()
            os.fsync(f.fileno())
        assert model.misses(server, COLD[:100]) == COLD[:100]
        with Resp(server.port) as r:
            assert r.call("APPEND", COLD[100], "new") == 3 and r.call("GET", COLD[100]) == b"new"
        model.values[COLD[100]] = b"new"
        for _ in range(3):
            model.write(server, NAMES[1000:] + keys(200, b"new"))
        model.misses(server)
        model.expect(server, NAMES[1000:])


def a_truncated_file_is_misses(disk, chance):
    with filled(disk, chance) as (server, model):
        os.truncate(disk.path, 0)
        assert model.misses(server, COLD, paced=[]) == COLD
        assert figures(server)["evictions_error"] == len(COLD)


@full_story
def lost_writes_are_misses(disk, chance):
    """After the wrap, the places of the lost values hold older values of the same keys."""
    with filled(disk, chance, size="32m") as (server, model):
        model.write(server, NAMES[:1200])
        with disk.writes(LOSE):
            model.write(server, NAMES[:1200])
            model.write(server, NAMES[1200:])
            wait_on_disk(server)
        assert model.misses(server) and figures(server)["checksum_errors"] > 0


# ---------------------------------------------------------------- reads

@full_story
def reads_work_without_aio(disk, chance):
    with filled(disk, chance) as (server, model), disk.reads(NO_AIO):
        model.expect(server, COLD)
        assert figures(server)["reads"] >= len(COLD)


def reads_bypass_the_cache_of_btrfs(disk, chance):
    """The start cannot learn the alignment from a trial, because btrfs accepts any read."""
    with disk.reads(BTRFS), filled(disk, chance) as (server, model):
        model.expect(server, COLD[:100])
        assert figures(server)["reads"] >= 90 and disk.hangs() == 0


def a_failed_read_evicts(disk, chance):
    with filled(disk, chance) as (server, model):
        assert is_healthy(server)
        with disk.reads(FAIL):
            assert model.misses(server, COLD[:50]) == COLD[:50]
        now = figures(server)
        assert now["read_errors"] == now["evictions_error"] == 50 and now["state"] == "failed" and now["last_error"] == "Input/output error", now
        server.wait_output("has failed, so items on it may be misses: Input/output error")
        assert not is_healthy(server)
        assert model.misses(server, COLD) == COLD[:50]


def a_failed_read_costs_no_other_item(disk, chance):
    """The cleaner still rewrites the cold values while the state shows the failure."""
    with serve(disk.path.parent, size="64m") as server:
        model, cold = Model(chance), keys(50, b"cold")
        model.write(server, cold + keys(1000, b"hot") + keys(700, b"warm"))
        with disk.reads(FAIL):
            assert model.misses(server, cold[:1]) == cold[:1]
        model.delete(server, keys(700, b"warm"))
        wrap_ring(server, model, len(cold) - 1)
        model.expect(server, cold[1:])


def others_go_on_while_a_read_hangs(disk, chance):
    """Only a cluster has --peer-timeout. With this one, a read waits until the test lets the disk answer."""
    with testlib.Cluster(1, ["-m", "8", "-t", "1", "--flash=%s:48m" % disk.path, "--peer-timeout=60000"]) as cluster:
        server, model = cluster.nodes[0], Model(chance)
        model.write(server, NAMES)
        wait_on_disk(server)
        readers, leaver, other = [server.connect() for _ in range(3)], server.connect(), server.connect()
        model.write(server, hot := keys(20, b"hot"), size=100)
        with disk.reads(HANG):
            for c in (leaver, *readers):
                c.send(b"get %s\r\nget %s\r\n" % (COLD[0], hot[0]))
            testlib.wait_for(disk.hangs, "a read that hangs")
            leaver.reset()
            readers[0].send(b"mn\r\n" * 1000)
            model.expect(server, hot)
            assert other.set(b"written", b"1") == b"STORED\r\n" and other.ask(b"delete %s\r\n" % COLD[1]) == b"DELETED\r\n"
        for c in readers:
            assert [c.read_value(), c.read_value()] == [model.values[COLD[0]], model.values[hot[0]]]
        assert readers[0].exactly(4000) == b"MN\r\n" * 1000
        now = figures(server)
        assert now["reads"] == 1 and now["timeouts"] == 0, now


def a_slow_read_misses(disk, chance):
    with filled(disk, chance) as (server, model), Resp(server.port) as r:
        c = server.connect()
        model.write(server, [b"hot"], size=100)
        with disk.reads(HANG):
            assert c.get(COLD[0]) is None and c.ask(b"mg %s v\r\n" % COLD[1]) == b"EN\r\n"
            assert r.call("MGET", COLD[2], b"hot", COLD[3]) == [None, model.values[b"hot"], None] and r.call("GET", COLD[4]) is None
            assert r.call("GETRANGE", COLD[7], 0, 9) == b"" and r.call("DUMP", COLD[8]) is None
            wait_figure(server, "state", "failed")
            assert figures(server)["timeouts"] >= 4 and not evictions(server), figures(server)
            assert c.ask(b"append %s 0 0 1\r\n+\r\n" % COLD[5]) == b"NOT_STORED\r\n" and r.call("APPEND", COLD[6], "new") == 3
            assert figures(server)["evictions_timeout"] == 2
            assert r.pipeline([("GET", COLD[9]), ("INCR", COLD[9]), ("DEL", COLD[9])]) == [None, 1, 1]
            assert r.call("WATCH", COLD[10]) == "OK" and r.call("GET", COLD[10]) is None
            model.forget(COLD[9:11])
            # The reads of these values are still on their way.
            assert c.set(COLD[0], b"newer") == b"STORED\r\n" and r.call("DEL", COLD[1]) == 1
            model.values.update({COLD[0]: b"newer", COLD[1]: None, COLD[5]: None, COLD[6]: b"new"})
        wait_figure(server, "state", "ok")
        model.expect(server, COLD[:50])


def a_hung_disk_keeps_touched_items(disk, chance):
    """The reply is a miss, but the new expiry time counts."""
    with filled(disk, chance) as (server, model), Resp(server.port) as r:
        c, binary = server.connect(), server.connect()
        with disk.reads(HANG):
            assert c.ask(b"gat 5000 %s\r\n" % COLD[0]) == c.ask(b"gats 5000 %s\r\n" % COLD[1]) == b"END\r\n"
            assert c.ask(b"mg %s v T5000\r\n" % COLD[2]) == c.ask(b"mg %s v R30\r\n" % COLD[4]) == b"EN\r\n"
            binary.send(struct.pack(">BBHB3xI12xI", 0x80, 0x1d, len(COLD[3]), 4, 4 + len(COLD[3]), 5000) + COLD[3])
            assert binary.exactly(24)[6:8] == b"\0\1"
            assert c.ask(b"gat -1 %s\r\n" % COLD[5]) == b"END\r\n"
            model.forget(COLD[5:6])
        wait_figure(server, "state", "ok")
        assert [4000 < r.call("TTL", key) <= 5000 for key in COLD[:5]] == [True] * 4 + [False]
        model.expect(server, COLD[:10])
        assert not evictions(server)


def a_pause_is_no_timeout(disk, chance):
    with filled(disk, chance, "--peer-timeout=4000") as (server, model):
        c = server.connect()
        with disk.reads(HANG):
            c.send(b"append %s 0 0 1\r\n+\r\n" % COLD[0])
            testlib.wait_for(disk.hangs, "a read that hangs")
            server.process.send_signal(signal.SIGSTOP)
            time.sleep(2.2)
            server.process.send_signal(signal.SIGCONT)
            assert figures(server)["state"] == "ok"
        assert c.line() == b"STORED\r\n" and c.get(COLD[0]) == model.values[COLD[0]] + b"+"


@full_story
def it_stops_while_the_disk_hangs(disk, chance):
    """It waits 5 s for the disk."""
    with filled(disk, chance) as (server, model), disk.reads(HANG), disk.writes(HANG):
        assert model.misses(server, COLD[:1]) == COLD[:1]
        write_until(server, model, lambda: disk.hangs() >= 2, "write that hangs")
        assert server.stop() == 0 and "because its disk does not answer" in server.output(), server.output()


def a_hung_disk_causes_no_failover(disk, chance):
    own = {number: ["--flash=%s%s:48m" % (disk.path, number or "")] for number in range(3)}
    with restartable.Nodes(3, ["-m", "8"], own) as cluster:
        a, b, _ = cluster.nodes
        model, before = Model(chance), voting.topology(a)
        model.write(b, keys(2600), paced=cluster.nodes)
        model.write(b, hot := keys(100, b"hot"), size=100)
        wait_on_disk(a)
        with disk.reads(HANG), disk.writes(HANG):
            for node in cluster.nodes:
                assert model.misses(node, COLD[:200], paced=[]) or node is not a
                model.expect(node, hot, paced=[])
            write_until(b, model, lambda: figures(a)["evictions_behind"] > 0, "eviction")
            assert figures(a)["timeouts"] > 0 and figures(a)["state"] == "failed"
            model.write(b, hot, size=100, paced=[])
            model.expect(b, hot, paced=[])
        testlib.wait_for(lambda: figures(a)["healthy"], "a disk that works again")
        model.expect(b, COLD[:200])
        assert [voting.topology(node) for node in cluster.nodes] == [before] * 3


# ---------------------------------------------------------------- writes

def evicts_while_writes(order, reason, disk, chance, recovers):
    with filled(disk, chance, size="64m") as (server, model):
        with disk.writes(order):
            write_until(server, model, lambda: figures(server)["evictions_behind"] > 0, "eviction")
            wait_figure(server, "state", "failed")
            server.wait_output("may be misses: " + reason)
            assert not is_healthy(server)
            model.expect(server, COLD[:100], paced=[])
            model.misses(server, list(model.values)[-600:], paced=[])
        if recovers:
            testlib.wait_for(lambda: figures(server)["healthy"], "a disk that works again")
            wait_on_disk(server)
            model.write(server, later := keys(800, b"later"))
            model.expect(server, later + COLD[100:])
            model.misses(server)
            assert is_healthy(server) and figures(server)["checksum_errors"] == 0


def failed_writes_evict(disk, chance):
    evicts_while_writes(FAIL, "Input/output error", disk, chance, recovers=False)


@full_story
def failed_writes_are_retried(disk, chance):
    """The retry comes after 10 s."""
    evicts_while_writes(FAIL, "Input/output error", disk, chance, recovers=True)


@full_story
def the_cleaner_outlasts_a_failed_write(disk, chance):
    """Its reads end while the disk refuses writes."""
    with serve(disk.path.parent, size="64m") as server:
        model, cold, hot = Model(chance), keys(100, b"cold"), keys(1000, b"hot")
        model.write(server, cold)
        with contextlib.ExitStack() as failure:
            with disk.reads(HANG):
                assert any(model.write(server, hot[at % 1000:][:20]) or disk.hangs() for at in range(0, 4400, 20))
                failure.enter_context(disk.writes(FAIL))
                model.write(server, keys(20, b"more"))
                wait_figure(server, "state", "failed")
        testlib.wait_for(lambda: figures(server)["healthy"], "a disk that works again")
        model.expect(server, cold)


@full_story
def hung_writes_evict(disk, chance):
    """A write counts as hung after 5 s."""
    evicts_while_writes(HANG, "it does not answer", disk, chance, recovers=True)


STORIES = [random_bytes_are_misses, a_file_of_noise_is_reused, a_truncated_file_is_misses, lost_writes_are_misses, reads_work_without_aio,
           a_failed_read_evicts, a_failed_read_costs_no_other_item, others_go_on_while_a_read_hangs, a_slow_read_misses, a_pause_is_no_timeout,
           it_stops_while_the_disk_hangs, a_hung_disk_causes_no_failover, failed_writes_evict, failed_writes_are_retried, hung_writes_evict,
           the_cleaner_outlasts_a_failed_write, reads_bypass_the_cache_of_btrfs, a_hung_disk_keeps_touched_items]


@contextlib.contextmanager
def new_disk(_story):
    with directory() as path:
        yield FlashDisk(path / "flash")


if __name__ == "__main__":
    with preload.library("failing_flash"):
        testlib.tell(STORIES, testlib.arguments_of(__doc__), new_disk)
