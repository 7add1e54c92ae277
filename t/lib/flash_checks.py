"""t/lib/flash_checks.py: what the tests of --flash share: a model of the values, and waits for the file.

    with directory() as path, serve(path) as server:
        model = Model(chance)
        model.write(server, keys(2000))
        assert model.misses(server) == []
"""

import contextlib
import itertools
import pathlib
import tempfile

import testlib
from resp import Resp

MEMORY_MB = 8
VALUE_SIZE = 16000
TEN_TIMES = 10 * (MEMORY_MB << 20) // VALUE_SIZE  # so many values
BATCH_BYTES = 1 << 20


@contextlib.contextmanager
def directory(_story=None):
    """On a disk, because /dev/shm may lack O_DIRECT."""
    with tempfile.TemporaryDirectory(prefix="ringcache-flash-") as name:
        yield pathlib.Path(name)


@contextlib.contextmanager
def memory_file():
    with tempfile.TemporaryDirectory(prefix="ringcache-", dir="/dev/shm") as name:
        yield "--memory-file=%s/items" % name


def serve(path, *options, size="128m", **more):
    """A server with the file PATH/flash, or without flash if SIZE is None. It has finished loading."""
    flash = ["--flash=%s/flash:%s" % (path, size)] if size else []
    server = testlib.ringcached(["-m", str(MEMORY_MB), "-t", "2", *flash, *options], **more)
    assert server.connect().ask(b"mn\r\n") == b"MN\r\n"
    return server


def keys(count, prefix=b"item"):
    return [b"%s:%d" % (prefix, n) for n in range(count)]


def figures(server):
    """`stats flash`, with numbers as such. Empty without flash."""
    with server.connect() as c:
        c.send(b"stats flash\r\n")
        found = {}
        while (line := c.line().decode().strip()).startswith("STAT "):
            _, name, value = line.split(" ", 2)
            found[name] = int(value) if value.isdigit() else value
    assert found.get("unexpected", 0) == 0, found
    return found


def evictions(server):
    """The counters of evictions that are not 0."""
    counters = {name: value for name, value in figures(server).items() if name.startswith("evictions_")}
    return {name: value for name, value in (counters | {"evictions": int(server.stats()["evictions"])}).items() if value}


def stubs_among(server, names):
    """Those of NAMES whose values are on flash. Each value must fit one chunk.

    Age does not decide it: a victim gets another round in memory if its page is being moved."""
    with server.connect() as c:
        items, slabs = c.metadump(), c.stats("slabs")
    return [key for key in names if int(slabs["%d:chunk_size" % int(items[key][b"cls"])]) < int(items[key][b"size"])]


def wait_figure(server, name, expected):
    testlib.wait_for_value(lambda: figures(server)[name], expected, name)


def wait_room(servers):
    """Until the write buffers are at most half full, so that a slow disk evicts nothing."""
    def has_room(server):
        now = figures(server)
        return not now or now["buffer_used_bytes"] <= now["buffer_size_bytes"] // 2
    testlib.wait_for(lambda: all(map(has_room, servers)), "room in the write buffer")


def wait_on_disk(server):
    wait_figure(server, "buffer_used_bytes", 0)


def describe(value):
    return "%d bytes that begin with %r" % (len(value), value[:40]) if isinstance(value, bytes) else repr(value)


class Model:
    """The value that each key must have, or None. No two writes have the same value.

    PACED, in the methods, has the servers whose disks set the pace. By default that is the one that is asked."""

    def __init__(self, chance):
        self.chance, self.values, self.writes = chance, {}, 0
        self.noise = chance.randbytes(1 << 18)

    def new_value(self, key, size=VALUE_SIZE):
        self.writes += 1
        head = b"%s#%d#" % (key, self.writes)
        if size > len(self.noise) // 2:
            return head + self.chance.randbytes(size - len(head))
        at = self.chance.randrange(len(self.noise) // 2)
        return head + self.noise[at:at + size - len(head)]

    def live(self):
        return [key for key, value in self.values.items() if value is not None]

    def _batches(self, server, names, paced):
        batch, size = [], 0
        for number, key in enumerate(names, 1):
            batch.append(key)
            size += max(len(self.values[key] or b""), 1000)
            if size >= BATCH_BYTES or number == len(names):
                wait_room([server] if paced is None else paced)
                yield batch
                batch, size = [], 0

    def store(self, server, values, *options, paced=None):
        """OPTIONS are those of SET."""
        self.values.update(values)
        with Resp(server.port) as r:
            for batch in self._batches(server, list(values), paced):
                replies = r.pipeline([("SET", key, values[key], *options) for key in batch])
                assert set(replies) == {"OK"}, set(replies)

    def write(self, server, names, *options, size=VALUE_SIZE, paced=None):
        self.store(server, {key: self.new_value(key, size) for key in names}, *options, paced=paced)

    def append(self, server, names):
        with Resp(server.port) as r:
            for key in names:
                self.values[key] += (tail := self.new_value(b"+", 20))
                assert (size := r.call("APPEND", key, tail)) == len(self.values[key]), (key, size)

    def patch(self, server, names):
        with Resp(server.port) as r:
            for key in names:
                old, part = self.values[key], self.new_value(b"=", 20)
                self.values[key] = old[:100] + part + old[120:]
                assert (size := r.call("SETRANGE", key, 100, part)) == len(old), (key, size)

    def delete(self, server, names):
        with Resp(server.port) as r:
            assert set(r.pipeline([("DEL", key) for key in names])) <= {0, 1}
        self.forget(names)

    def forget(self, names):
        self.values.update(dict.fromkeys(names))

    def is_hit(self, key, value):
        """A reply must be the key's value or a miss."""
        assert value is None or value == self.values[key], "%s has %s instead of %s" % (key, describe(value), describe(self.values[key]))
        return value is not None

    def misses(self, server, names=None, paced=None):
        """Reads NAMES or all keys, and returns those whose values are lost."""
        lost = []
        with Resp(server.port) as r:
            for batch in self._batches(server, list(self.values if names is None else names), paced):
                replies = r.pipeline([("GET", key) for key in batch])
                lost += [key for key, value in zip(batch, replies) if not self.is_hit(key, value) and self.values[key] is not None]
        figures(server)
        return lost

    def expect(self, server, names=None, percent=100, paced=None):
        """At least PERCENT of the values are there, and no key has another value."""
        names = list(self.values if names is None else names)
        lost, count = self.misses(server, names, paced), sum(self.values[key] is not None for key in names)
        assert 100 * len(lost) <= (100 - percent) * count, "%d of %d values are lost, such as %s: %s" % (len(lost), count, lost[:5], figures(server))


def wrap_ring(server, model, cold_count):
    """Overwrites hot keys until the ring has come round. Before it does, the cleaner must rewrite the first COLD_COUNT values of the file.

    The cleaner begins when 2/32 of the file are left, and the writer does not wait for it."""
    size, hot = figures(server)["size_bytes"], itertools.cycle(keys(1000, b"hot"))

    def write_up_to(position):
        for _ in range(size // VALUE_SIZE):
            now = figures(server)
            if now["written_bytes"] + now["buffer_used_bytes"] > position:
                return
            model.write(server, itertools.islice(hot, 40))
        raise AssertionError("the ring does not advance: %s" % now)
    write_up_to(size * 121 // 128)
    testlib.wait_for(lambda: figures(server)["rewritten_bytes"] >= cold_count * VALUE_SIZE, lambda: "rewritten values: %s" % figures(server))
    write_up_to(size * 9 // 8)
