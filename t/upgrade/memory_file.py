"""t/upgrade/memory_file.py: a memory file (-e) that release 0.1.0 has saved opens whole.

The file is that of format 4, made by a build of 0.1.0 with this script (--make PROGRAM FILE). It holds items of every kind; each later
release must answer all of them as that one did."""

import lzma
import os
import shutil
import signal
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))

from testlib import Server, wait_for  # noqa: E402

HERE = os.path.dirname(os.path.abspath(__file__))
ARGS = ("-m", "2", "-I", "1m", "-t", "2")
EXPIRES = 2145916800  # the first day of 2038: an expiry has 31 bits


def value(size, seed):
    """Bytes that no compression shortens much would make the fixture large: a pattern that differs at each place."""
    return b"".join(b"%08d" % (n * 7919 + seed) for n in range(size // 8 + 1))[:size]


# key: (client flags, value, flags of ms)
ITEMS = {
    b"flags": (4294967295, b"x", b""),
    b"empty": (5, b"", b""),
    b"k" * 250: (1, b"long key", b""),
    b"number": (0, b"18446744073709551615", b""),
    b"chosen": (2, b"version", b" E123456789012"),
    b"small": (0, value(100, 1), b""),
    b"kilobytes": (3, value(9000, 2), b""),
    b"pieces": (7, value(300000, 3), b""),
    b"\xc3\xa4\xff\x01": (9, b"bytes", b""),
}
ITEMS.update({b"n%d" % n: (n, value(n, n), b"") for n in range(300)})


def store(client):
    for key, (flags, data, more) in ITEMS.items():
        answer = client.ask(b"ms %s %d F%d%s\r\n%s\r\n" % (key, len(data), flags, more, data))
        assert answer == b"HD\r\n", (key, answer)
    assert client.ask(b"ms c3RhbGU= 3 b\r\nold\r\n") == b"HD\r\n"
    assert client.ask(b"md stale I\r\n") == b"HD\r\n"
    assert client.ask(b"set expires 0 %d 1\r\n1\r\n" % EXPIRES) == b"STORED\r\n"


def make(program, target):
    """Writes the fixture: the pages and what stands beside them, in one stream."""
    os.environ["RINGCACHED"] = program
    directory = tempfile.mkdtemp(prefix="ringcache-")
    path = os.path.join(directory, "items")
    os.chmod(directory, 0o777)
    try:
        with Server("-e", path, *ARGS).wait_ready() as server:
            store(server.connect())
            assert server.stop(signal.SIGUSR1) == 0
        with open(path, "rb") as pages, open(path + ".meta", "rb") as meta, lzma.open(target, "wb", preset=9) as out:
            beside = meta.read()
            out.write(len(beside).to_bytes(8, "little") + beside + pages.read())
    finally:
        shutil.rmtree(directory)


def unpack(directory):
    path = os.path.join(directory, "items")
    with lzma.open(os.path.join(HERE, "memory_file_4.xz")) as packed:
        size = int.from_bytes(packed.read(8), "little")
        with open(path + ".meta", "wb") as meta:
            meta.write(packed.read(size))
        with open(path, "wb") as pages:
            pages.write(packed.read())
    for name in (path, path + ".meta"):
        os.chmod(name, 0o666)
    return path


def check(client, restored=False):
    """A backup has neither CAS tokens nor stale items."""
    for key, (flags, data, more) in ITEMS.items():
        expected = b"VALUE %s %d %d\r\n%s\r\nEND\r\n" % (key, flags, len(data), data)
        assert client.ask(b"get %s\r\n" % key, b"END\r\n") == expected, key
        if more and not restored:
            assert client.ask(b"mg %s c\r\n" % key) == b"HD c%s\r\n" % more[2:]
    if restored:
        assert client.ask(b"mg stale\r\n") == b"EN\r\n"
    else:
        assert client.ask(b"mg stale v\r\n", b"\r\nold\r\n") == b"VA 3 X W\r\nold\r\n"
    if time.time() < EXPIRES:
        left = int(client.ask(b"mg expires t\r\n").split(b" t")[1])
        assert abs(time.time() + left - EXPIRES) < 60, left


def check_with_pools(path, **how):
    """Items that match no prefix stay in the default pool. The others move, and none is lost."""
    with Server("-e", path, *ARGS, "--compress", "--pool=early,prefix=n1,eviction=noeviction", "--pool=empty,prefix=z", **how).wait_ready() as server:
        moved = sum(key.startswith(b"n1") for key in ITEMS)

        def counts():
            stats = server.stats("pools")
            return [int(stats[f"pools:{name}:items"]) for name in ("default", "early", "empty")]
        wait_for(lambda: counts() == [len(ITEMS) + 2 - moved, moved, 0], lambda: f"items in their pools: {counts()}")
        check(server.connect())
        assert server.stop() == 0


def main():
    if len(sys.argv) == 4 and sys.argv[1] == "--make":
        make(sys.argv[2], sys.argv[3])
        return
    directory = tempfile.mkdtemp(prefix="ringcache-")
    os.chmod(directory, 0o777)
    try:
        with Server("-e", unpack(directory), *ARGS).wait_ready() as server:
            assert f"restarted with {len(ITEMS) + 2} items" in server.output(), server.output()
            check(server.connect())
            assert server.stop() == 0
        check_with_pools(unpack(directory))
    finally:
        shutil.rmtree(directory)
    print("all items are there")


if __name__ == "__main__":
    main()
