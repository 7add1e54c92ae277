#!/usr/bin/python3
"""What users do with a small Redis container works with Redis and with the server, under a memory limit that the kernel enforces.

    containers.py [--only ROW] [--megabytes 128] [--shape 1k|all] [--servers both|ours|peer]

$REDIS_SERVER selects Valkey as the peer. Without --shape, the rows take turns with the shapes in the larger containers.
"""

import contextlib
import itertools
import os
import re
import shutil
import socket
import subprocess
import sys
import time
import traceback

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import redis_servers  # noqa: E402
import testlib  # noqa: E402
from redis_box import MIB, Box, Shape  # noqa: E402
from resp import Error, Resp, encode  # noqa: E402

SIZES = 64, 128, 256, 1024
SHAPES = [Shape("50", "SET", 50), Shape("1k", "SET", 1024), Shape("20k", "SET", 20000), Shape("400k", "SET", 400000),
          Shape("hashes", "HSET", 40, 20), Shape("lists", "RPUSH", 100, 200), Shape("tiny", "SET", 4)]
PROBE_SECONDS = 3


def cache_options(box, share=100 / 128):
    return "--maxmemory", "%dmb" % (box.megabytes * share), "--maxmemory-policy", "allkeys-lru"


def least_share(shape):
    """Of the keys that the peer holds in the same memory (doc/memory.md)."""
    return 0.7 if shape.name == "tiny" else 0.8


def fill(box, shape, share, first=0):
    """Sends SHARE of the container's size, all of which must be accepted. Returns a sample of the batches."""
    count = shape.batches_in(int(box.megabytes * MIB * share))
    _, error = shape.write(box.port, range(first, first + count))
    assert error is None, error
    return range(first, first + count, count // 100 + 1)


def save_with_peer(box, shape, share, *options):
    """Puts the dump of a real server into the volume. Returns its number of keys, and a sample of its batches."""
    with Box(4 * box.megabytes, redis_servers.program()) as source:
        source.start(*options)
        sample = fill(source, shape, share / 4)
        assert source.ask("SAVE") == "OK"
        shutil.copy(source.dump, box.dump)
        return source.ask("DBSIZE"), sample


def assert_peer_loads(path, box, shape, keys, sample, marker):
    with Box(4 * box.megabytes, redis_servers.program()) as reader:
        shutil.copy(path, reader.dump)
        reader.start()
        assert (reader.ask("DBSIZE"), reader.ask("GET", "marker")) == (keys, marker)
        assert shape.count_intact(reader.port, sample) == len(sample)


# ---------------------------------------------------------------- the rows


def full_cache(box, shape):
    """Redis' usual maxmemory. Ours also survives one that is as large as the container."""
    box.start(*cache_options(box))
    sample = fill(box, shape, 1.2)
    assert box.is_peer or box.megabytes < 128 or "lowered" not in box.server.output()
    if not box.is_peer:
        assert box.ask("CONFIG", "SET", "maxmemory", box.megabytes * MIB) == "OK"
        box.server.wait_output("lowered maxmemory")
        sample = fill(box, shape, 1.2, sample.stop)
    assert int(box.info("evicted_keys")) > 0 and shape.count_intact(box.port, sample) > 0
    keys = box.ask("DBSIZE")
    box.stop()
    box.start(*cache_options(box, 100 / 128 if box.is_peer else 1))
    assert box.ask("DBSIZE") >= keys * 0.9 and shape.count_intact(box.port, sample) > 0
    return "%d keys in %d MiB" % (keys, box.maxmemory())


def no_maxmemory(box, shape):
    """The kernel tells a real server that it is full."""
    with Box(box.megabytes, redis_servers.program(), may_be_killed=True) as peer:
        held, error = shape.write(peer.start().port, range(shape.batches_in(3 * box.megabytes * MIB)))
        assert error == "gone" and peer.group.oom_kills() > 0, error
    keys, error = shape.write(box.start().port, range(shape.batches_in(3 * box.megabytes * MIB)))
    assert error.startswith("OOM"), error
    for end in box.server.kill, box.stop:
        time.sleep(1.5)  # the journal is synced once a second
        end()
        assert box.start().ask("DBSIZE") == keys
    assert keys >= least_share(shape) * held, "%d keys, and the peer %d" % (keys, held)
    return "%d keys, %.0f %% of the peer's" % (keys, 100 * keys / held)


def dump_without_maxmemory(box, shape):
    """That is 29 MB in the smallest container, or what takes as much memory."""
    keys, sample = save_with_peer(box, shape, 0.25 if shape.name in ("50", "tiny") else 0.45)
    box.start()
    assert box.ask("DBSIZE") == keys and shape.count_intact(box.port, sample) == len(sample)
    return "%.0f MB" % (box.dump.stat().st_size / 1e6)


def dump_of_full_cache(box, shape):
    keys, sample = save_with_peer(box, shape, 1, *cache_options(box))
    loaded = box.start(*cache_options(box)).ask("DBSIZE")
    assert loaded >= least_share(shape) * keys and shape.count_intact(box.port, sample) > 0, (loaded, keys)
    assert box.is_peer or loaded == keys or re.search("evict", box.server.output())
    return "%d of %d keys" % (loaded, keys)


def probe_until_ready(box):
    """Returns how many probes were told to wait. Each probe of an open port must get an answer."""
    waits = 0

    def is_ready():
        nonlocal waits
        box.server.assert_alive()
        with contextlib.suppress(ConnectionRefusedError), Resp(box.port, timeout=PROBE_SECONDS) as probe:
            info, reply = probe.call("INFO", "persistence"), probe.call("PING")
            assert reply == "PONG" or (reply.startswith("LOADING") and b"loading:1" in info and b"loading_loaded_perc" in info), (reply, info)
            waits += reply != "PONG"
            return reply == "PONG"
    begun = time.monotonic()
    testlib.wait_for(is_ready, "the end of the load")
    assert waits > 0 or time.monotonic() - begun < 1
    return waits


def probes_during_load(box, shape):
    keys, _ = save_with_peer(box, shape, 0.25)
    waits = []
    for _ in "the dump", "the journal":
        waits.append(probe_until_ready(box.launch()))
        assert box.ask("DBSIZE") == keys
        box.stop()
    return "%d and %d times LOADING" % tuple(waits)


def backup_job(box, shape):
    keys, sample = save_with_peer(box, shape, 0.25)
    assert box.start().ask("SET", "marker", "new") == "OK"
    before = box.ask("LASTSAVE")
    testlib.wait_for(lambda: time.time() >= before + 1, "the next second")
    assert not isinstance(box.ask("BGSAVE"), Error)
    testlib.wait_for(lambda: box.ask("LASTSAVE") > before, "LASTSAVE to change")
    assert_peer_loads(box.dump, box, shape, keys + 1, sample, b"new")


def backup_of_full_cache(box, shape):
    """The dump, its page cache and the writes of that time all need memory."""
    sample = fill(box.start(*cache_options(box, 1)), shape, 1.2)
    assert not isinstance(box.ask("BGSAVE"), Error)
    fill(box, shape, 0.5, sample.stop)
    testlib.wait_for(lambda: box.info("rdb_bgsave_in_progress") == "0", "the end of the save")
    assert box.info("rdb_last_bgsave_status") == "ok" and box.dump.exists()


def download_and_restore(box, shape):
    sample = fill(box.start(), shape, 0.25)
    assert box.ask("SET", "marker", "old") == "OK"
    keys, copy = box.ask("DBSIZE"), box.volume.parent / "copy.rdb"
    box.ask("CONFIG", "SET", "repl-diskless-sync-delay", 0)
    subprocess.run(["redis-cli", "-p", str(box.port), "--rdb", copy], check=True, capture_output=True, timeout=4 * testlib.PATIENCE)
    assert_peer_loads(copy, box, shape, keys, sample, b"old")
    assert box.ask("MSET", "marker", "new", "later", 1) == "OK"
    box.stop()
    shutil.copy(copy, box.dump)
    assert box.start().ask("MGET", "marker", "later") == [b"old", None]
    assert box.ask("DBSIZE") == keys and shape.count_intact(box.port, sample) == len(sample)


def users_at_run_time(box, _):
    def logs_in(*words):
        return box.ask("AUTH", *words) == "OK"

    users = box.volume / "users.acl"
    users.write_text("user default on nopass ~* &* +@all\n")
    box.start("--aclfile", users)
    assert box.ask("ACL", "SETUSER", "V_TOKEN_ROLE_1", "ON", ">first", "~*", "+@read") == "OK"
    with Resp(box.port) as client:
        assert client.pipeline([("AUTH", "V_TOKEN_ROLE_1", "first"), ("GET", "k")]) == ["OK", None]
        assert client.call("SET", "k", 1).startswith("NOPERM")
    assert box.ask("ACL", "SETUSER", "V_TOKEN_ROLE_1", "RESETPASS", ">second") == "OK"
    assert logs_in("V_TOKEN_ROLE_1", "second") and not logs_in("V_TOKEN_ROLE_1", "first")
    users.write_text(users.read_text() + "user ada on >secret ~* +@all\n")
    assert box.ask("ACL", "LOAD") == "OK"
    assert logs_in("ada", "secret") and not logs_in("V_TOKEN_ROLE_1", "second")
    box.stop()
    assert box.start().ask("CONFIG", "SET", "requirepass", "word") == "OK"
    assert box.ask("GET", "k").startswith("NOAUTH") and logs_in("word")
    box.server.kill()
    assert box.start().ask("GET", "k") is None


def greedy_clients(box, shape):
    """Clients of a full server that send much and read nothing. They may be refused or disconnected."""
    fill(box.start(*cache_options(box, 1)), shape, 1.2)
    value = bytes(20000)
    get, put = encode("GET", "big"), encode("SET", "big", value)
    multi, end = encode("MULTI"), encode("EXEC")
    count = box.megabytes * MIB // len(value)
    for requests, clients in ((multi + get * count + end, 1), (multi + get * 1000 + end, 8), (multi + put * count + end, 1), (get * 2000, 16),
                              (get * 2000 + put * count, 2), (encode("MGET", *["big"] * count), 2)):
        assert box.ask("SET", "big", value) == "OK"
        with contextlib.ExitStack() as stack:
            for _ in range(clients):
                s = stack.enter_context(socket.create_connection(("127.0.0.1", box.port), testlib.PATIENCE))
                s.settimeout(2)
                with contextlib.suppress(TimeoutError, ConnectionError):
                    s.sendall(requests)
            fill(box, shape, 0.1)
    with Resp(box.port) as client:
        assert client.pipeline([("SET", "big", value)] * 500 + [("GET", "big")] * 5000) == ["OK"] * 500 + [value] * 5000


def large_values(box, shape):
    """A full cache loads them from Redis' files, and gets them from a client."""
    values = {b"big:%d" % megabytes: os.urandom(megabytes * 10**6) for megabytes in (1, 4, 16)}
    with Box(4 * box.megabytes, redis_servers.program()) as source:
        fill(source.start("--appendonly", "yes", "--auto-aof-rewrite-percentage", 0), shape, 1 / 4)
        assert all(source.ask("SET", *pair) == "OK" for pair in values.items())
        source.stop()
        shutil.copytree(source.volume, box.volume, dirs_exist_ok=True)
        with Box(box.megabytes) as other:
            shutil.copy(source.dump, other.dump)
            assert other.start(*cache_options(box, 1)).ask("GET", "big:16") in (values[b"big:16"], None)
    assert box.start("--appendonly", "yes", *cache_options(box, 1)).ask("GET", "big:16") == values[b"big:16"]
    for key, value in values.items():
        fill(box, shape, 1.2)
        assert box.ask("SET", key, value) == "OK" and box.ask("GET", key) == value


ROWS = [full_cache, no_maxmemory, dump_without_maxmemory, dump_of_full_cache, probes_during_load, backup_job, backup_of_full_cache,
        download_and_restore, users_at_run_time, greedy_clients, large_values]
ONLY_OURS = no_maxmemory, backup_of_full_cache, greedy_clients, large_values  # the kernel kills the peer


def shapes_for(row, megabytes, name):
    if name:
        return [shape for shape in SHAPES if name in (shape.name, "all")]
    if row in (users_at_run_time, greedy_clients, large_values):
        return SHAPES[1:2]
    step = 1 if row is no_maxmemory and megabytes < 1024 else {128: 3, 256: 3, 1024: 6}.get(megabytes, 1)
    return (SHAPES if megabytes == 64 else SHAPES[:-1])[(ROWS.index(row) + megabytes // 256) % step::step]


def main():
    arguments = testlib.arguments_of(__doc__, megabytes=0, shape="", servers="both")
    if not redis_servers.program():
        testlib.skip("there is no redis-server")
    programs = {"peer": redis_servers.program(), "ours": None}
    failures = []

    def run_row(row):
        for megabytes, who in itertools.product([arguments.megabytes] if arguments.megabytes else SIZES, programs):
            if arguments.servers not in ("both", who) or (who == "peer" and row in ONLY_OURS):
                continue
            for shape in shapes_for(row, megabytes, arguments.shape):
                case, begun = "%s, %d MiB, %s, %s" % (row.__name__, megabytes, shape.name, who), time.monotonic()
                try:
                    with Box(megabytes, programs[who]) as box:
                        result = row(box, shape) or "ok"
                except (AssertionError, OSError, EOFError, subprocess.SubprocessError) as error:
                    failures.append(case)
                    result = "FAILED: %s" % "".join(traceback.format_exception(error))
                print("%s: %s (%.1f s)" % (case, result, time.monotonic() - begun), flush=True)

    testlib.run_each(ROWS, arguments, run_row)
    assert not failures, "\n".join(["failed:", *failures])


if __name__ == "__main__":
    main()
