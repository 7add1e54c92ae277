#!/usr/bin/python3
"""A read waits for a flash disk that is slow but advances, also if it is forwarded, and within a bound.

    slow_disk.py [--only NAME] [--seed N]
"""

import concurrent.futures
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "lib"))
import preload
import restartable
import testlib
from flash_checks import Model, directory, evictions, figures, keys, serve, wait_on_disk
from flash_disks import SLOW, FlashDisk
from forms import full_story
from resp import Resp

SIZE = 500_000  # the disk reads 50 of these in a second
READERS = 120
QUEUED_BYTES = READERS * SIZE * 9 // 10  # the eviction policy may keep a few old values in memory


def get(server, key):
    with server.connect() as c:
        return c.get(key)


def gat(server, key):
    with server.connect() as c:
        c.send(b"gat 5000 %s\r\n" % key)
        return c.read_value()


def mget(server, key):
    with Resp(server.port) as r:
        return r.call("MGET", key, "other")[0]


def transaction(server, key):
    with Resp(server.port) as r:
        return r.pipeline([("MULTI",), ("GETEX", key, "EX", 5000), ("INCR", key + b":reads"), ("EXEC",)])[-1][0]


def read_at_once(server, model, names, ways):
    """Returns the keys that have missed."""
    with concurrent.futures.ThreadPoolExecutor(len(names)) as pool:
        values = pool.map(lambda n: ways[n % len(ways)](server, names[n]), range(len(names)))
        return [key for key, value in zip(names, values) if not model.is_hit(key, value)]


def fill(server, chance, count=READERS, size=SIZE, paced=None):
    """Nearly all values of the keys that it returns are only on the disk."""
    model = Model(chance)
    model.write(server, keys(count) + keys(60_000_000 // size, b"newer"), size=size, paced=paced)
    for node in paced or [server]:
        wait_on_disk(node)
    return model, keys(count)


def a_queue_of_reads_is_no_hung_disk(path, chance):
    disk = FlashDisk(path / "flash")
    with serve(path, "-m", "32", size="256m") as server:
        model, names = fill(server, chance)
        with disk.reads(SLOW):
            assert read_at_once(server, model, names, [get, gat, mget, transaction]) == []
        now = figures(server)
        assert now["read_bytes"] >= QUEUED_BYTES and now["timeouts"] == now["evictions_timeout"] == 0 and now["healthy"], now


def forwarded_reads_wait_too(path, chance):
    """The queue lasts longer than --peer-timeout, and than a transaction usually waits for a lock."""
    disk = FlashDisk(path / "flash")
    with restartable.Nodes(3, ["-m", "32", "--placement=single", "--replicas=0"], {0: ["--flash=%s:256m" % disk.path]}) as cluster:
        primary, other, _ = cluster.nodes
        model, names = fill(primary, chance)
        with disk.reads(SLOW):
            assert read_at_once(other, model, names + names[-3:], [get, gat, mget, transaction, gat]) == []
        now = figures(primary)
        assert now["read_bytes"] >= QUEUED_BYTES and now["timeouts"] == 0, now


@full_story
def one_large_value_is_no_hung_disk(path, chance):
    disk = FlashDisk(path / "flash")
    with serve(path, "-m", "48", "-I", "24m", size="256m") as server:
        model, names = fill(server, chance, 3, 20_000_000)
        with disk.reads(SLOW):
            assert read_at_once(server, model, names[:2], [get, gat]) == []
        assert figures(server)["timeouts"] == 0 and not evictions(server), figures(server)


@full_story
def the_wait_is_bounded(path, chance):
    """The bound is ten times --peer-timeout, and the queue lasts longer."""
    disk = FlashDisk(path / "flash")
    with serve(path, "-m", "32", "--peer-timeout=300", size="256m") as server:
        model, names = fill(server, chance, 250)
        with disk.reads(SLOW):
            missed = read_at_once(server, model, names, [get, gat])
        assert 0 < len(missed) == figures(server)["timeouts"] < len(names) and figures(server)["evictions_timeout"] == 0, figures(server)
        model.expect(server, missed)


STORIES = [a_queue_of_reads_is_no_hung_disk, forwarded_reads_wait_too, one_large_value_is_no_hung_disk, the_wait_is_bounded]

if __name__ == "__main__":
    with preload.library("failing_flash"):
        testlib.tell(STORIES, testlib.arguments_of(__doc__), directory)
