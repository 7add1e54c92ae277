#!/usr/bin/python3
"""A server fits its memory limit to its cgroup, or warns. t/long/containers.py has more sizes and data, beside a real Redis."""

import contextlib
import itertools
import os
import re
import signal
import socket
import sys
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib  # noqa: E402
from forms import full_story, sized  # noqa: E402
from redis_box import BATCH, MIB, Box, Shape  # noqa: E402
from resp import Error, Resp, encode  # noqa: E402

KILOBYTE = Shape("1k", "SET", 1024)
LRU = "--maxmemory-policy", "allkeys-lru"
WARNING = "the kernel may kill it"
VALKEY_HOLDS = 47580  # such values in 64 MiB


def a_full_cache_is_not_killed(box):
    box.start("--maxmemory", "64mb", *LRU)
    assert "lowered maxmemory from 64 to %d MiB" % box.maxmemory() in box.server.output() and WARNING not in box.server.output()
    assert box.info("ringcache_maxmemory_configured") == box.info("ringcache_container_memory") == str(64 * MIB)
    assert 62 * MIB < int(box.info("ringcache_container_memory_needed")) <= 64 * MIB
    assert KILOBYTE.write(box.port, range(KILOBYTE.batches_in(100 * MIB)))[1] is None

    assert box.ask("SET", "big", bytes(20000)) == "OK"
    with socket.create_connection(("127.0.0.1", box.port)) as greedy:
        greedy.sendall(encode("MULTI") + encode("GET", "big") * 2000 + encode("EXEC"))
        assert KILOBYTE.write(box.port, range(20))[1] is None


def without_maxmemory_it_holds_nearly_as_much_as_valkey(box):
    keys, error = KILOBYTE.write(box.start().port, range(KILOBYTE.batches_in(100 * MIB)))
    assert error.startswith("OOM") and keys >= 0.8 * VALKEY_HOLDS, (keys, error)
    box.stop()
    assert box.start().ask("DBSIZE") == keys
    with Box(64) as other:
        assert box.ask("SAVE") == "OK"
        other.dump.write_bytes(box.dump.read_bytes())
        assert other.start().ask("DBSIZE") == keys
    default = box.maxmemory()
    assert box.ask("CONFIG", "SET", "maxmemory-policy", "allkeys-lru") == "OK" and box.maxmemory() == default
    assert int(box.info("ringcache_container_memory_needed")) <= 64 * MIB and WARNING not in box.server.output()


def flood(box, size):
    """50 clients pipeline values of SIZE bytes, twice as much as the container has. Returns the distinct replies."""
    def write(client):
        with Resp(box.port) as c:
            return {str(reply)[:3] for n in range(max(1, 128 * MIB // (800 * size)))
                    for reply in c.pipeline([("SET", "%d:%d:%d" % (client, n, i), bytes(size)) for i in range(16)])}

    with ThreadPoolExecutor(50) as pool:
        return set().union(*pool.map(write, range(50)))


def the_items_make_room_for_the_buffers_of_clients(box):
    default = box.start().maxmemory()
    for size in sized([20000], [20000, 5000, 100000, 400000]):
        assert box.ask("FLUSHALL") == "OK"
        assert flood(box, size) == {"OK", "OOM"}
    batches = itertools.count()

    def is_filled():
        assert KILOBYTE.write(box.port, batches)[1].startswith("OOM")
        return int(box.info("used_memory")) > (default - 4) * MIB
    if sized(False, True):
        assert box.ask("FLUSHALL") == "OK"
        testlib.wait_for(is_filled, "the room to return to the items")
        for size in 20000, 100000, 400000:
            assert "OOM" in flood(box, size)


def a_full_server_refuses_what_it_cannot_buffer(box):
    assert KILOBYTE.write(box.start().port, itertools.count())[1].startswith("OOM")
    with Resp(box.port) as client:
        assert client.call("SET", "big", bytes(16 * MIB)).startswith("OOM the container has too little memory")
        assert client.pipeline([("MULTI",), ("SET", "big", bytes(8 * MIB)), ("EXEC",)])[-1].startswith("EXECABORT")
        assert client.call("DEL", *("%08d:%d" % (batch, n) for batch in range(20) for n in range(200))) == 4000


def a_large_value_waits_for_evictions(box):
    """The importer of an AOF needs memory too."""
    value = os.urandom(16 * 10**6)
    commands = [KILOBYTE.template.replace(BATCH, b"%08d" % batch) for batch in range(KILOBYTE.batches_in(64 * MIB))]
    (box.volume / "appendonly.aof").write_bytes(b"".join(commands) + encode("SET", "big", value))
    assert box.start("--appendonly", "yes", *LRU).ask("GET", "big") == value
    if sized(False, True):
        batches = itertools.count()
        testlib.wait_for(lambda: KILOBYTE.write(box.port, itertools.islice(batches, 50)) and int(box.info("used_memory")) > 43 * MIB, "a full store")
    assert box.ask("SET", "next", value) == "OK" and box.ask("GET", "next") == value
    with Resp(box.port) as client:
        assert client.pipeline([("MULTI",), ("SET", "queued", value[:2 * MIB]), ("EXEC",)])[-1] == ["OK"]
    assert box.ask("XADD", "stream", "1-1", "field", value[:4 * MIB]) == b"1-1"
    for command in ("SET", "huge", 4 * value), ("RPUSH", "list", value):
        assert box.ask(*command).startswith("OOM the container has too little memory")


def a_volatile_policy_evicts_for_buffers(box):
    with Resp(box.start("--maxmemory", "42mb", "--maxmemory-policy", "volatile-lru").port) as client:
        assert client.call("SET", "lasting", 1) == "OK"
        assert set(client.pipeline([("SET", n, bytes(4000), "EX", 999) for n in range(12000)])) == {"OK"}
        assert client.call("HSET", "hash", "field", bytes(4 * MIB)) == 1 and client.call("GET", "lasting") == b"1"


def a_dump_with_a_large_string_loads(box):
    """The journal's buffer could take such a string at once."""
    def string(data):
        return b"\x80" + len(data).to_bytes(4, "big") + data

    value = os.urandom(8 * MIB - 4096)
    small = b"".join(b"\0" + string(b"%d" % n) + string(value[:1024]) for n in range(60000))
    box.dump.write_bytes(b"REDIS0009" + small + b"\0" + string(b"big") + string(value) + b"\xff" + bytes(8))
    assert box.start(*LRU).ask("GET", "big") == value


@full_story
def a_save_evicts_for_a_large_element(box):
    batches = itertools.count()
    assert KILOBYTE.write(box.start("--maxmemory", "64mb", *LRU).port, itertools.islice(batches, 256))[1] is None
    full = int(box.info("used_memory"))
    with Resp(box.port) as client:
        assert client.call("HSET", "hash", "large", os.urandom(2 * MIB), "small", 1) == 2

        def is_full():
            assert client.call("HGET", "hash", "small") == b"1" and KILOBYTE.write(box.port, itertools.islice(batches, 20))[1] is None
            return int(box.info("used_memory")) > full - 2 * MIB
        testlib.wait_for(is_full, "a full store")
        assert client.call("SAVE") == "OK" and b"large" in box.dump.read_bytes()


def clients_without_a_login_evict_nothing(box):
    assert KILOBYTE.write(box.start(*LRU).port, range(KILOBYTE.batches_in(64 * MIB)))[1] is None
    with Resp(box.port) as admin, contextlib.ExitStack() as stack:
        assert admin.call("CONFIG", "SET", "requirepass", "word") == "OK"
        keys = admin.call("DBSIZE")
        for _ in range(500):
            stranger = stack.enter_context(socket.create_connection(("127.0.0.1", box.port)))
            stranger.sendall(encode("AUTH", bytes(16000), bytes(16000))[:-1000])
        testlib.wait_for(lambda: admin.call("CLIENT", "LIST").count(b"\n") < 100, "the server to close most of them")
        assert admin.call("DBSIZE") >= 0.98 * keys


def large_replies_need_free_memory(box):
    """Pages that held items count as free."""
    def push(megabytes):
        assert client.pipeline([("RPUSH", "list", *[bytes(1000)] * 100)] * (10 * megabytes))[-1] == 1000 * megabytes

    read_in_a_script = "EVAL", "return #redis.call('LRANGE', 'list', 0, -1)", 0
    box.start(*LRU)
    with Resp(box.port) as client:
        assert KILOBYTE.write(box.port, range(KILOBYTE.batches_in(64 * MIB)))[1] is None
        push(4)
        assert isinstance(client.call(*read_in_a_script), Error)
        assert client.call("FLUSHALL") == "OK"
        push(4)
        testlib.wait_for(lambda: client.call(*read_in_a_script) == 4000, "room for the script")
        assert len(client.call("LRANGE", "list", 0, -1)) == 4000


@full_story
def the_tables_of_tiny_items_fit_too(box):
    tiny = Shape("tiny", "SET", 1)
    count = tiny.batches_in(80 * MIB)
    assert tiny.write(box.start("--maxmemory", "48mb", *LRU).port, range(count))[1] is None
    assert box.ask("CONFIG", "SET", "maxmemory", "64mb") == "OK" and tiny.write(box.port, range(count, 2 * count))[1] is None


def the_limit_follows_the_settings(box):
    file = box.volume / "redis.conf"
    file.write_text("maxmemory 20mb\nmaxmemory-policy allkeys-lfu\n")
    assert box.start(file).maxmemory() == 20 and "container" not in box.server.output()
    file.write_text("maxmemory 200mb\nmaxmemory-policy allkeys-lfu\n")
    box.server.process.send_signal(signal.SIGHUP)
    box.server.wait_output("lowered maxmemory from 200")
    lowered = box.maxmemory()
    assert 32 < lowered < 64
    with testlib.Connection(box.port) as c:
        assert c.ask(b"cache_memlimit 150\r\n") == b"OK\r\n"
        assert (c.stats()["memory_configured_bytes"], box.maxmemory()) == (str(150 * MIB), lowered)

    assert box.ask("CONFIG", "SET", "maxmemory", "100mb", "maxmemory-policy", "volatile-lru") == "OK"
    assert box.maxmemory() == 100
    box.server.wait_output(WARNING)
    assert box.ask("CONFIG", "SET", "maxmemory-policy", "allkeys-lru") == "OK"
    assert box.maxmemory() == lowered

    assert box.ask("CONFIG", "REWRITE") == "OK"
    box.stop()
    box.group.set_limit(256 * MIB)
    assert box.start(file).maxmemory() == 100, "the configured limit was saved"


def the_limit_follows_the_container(box):
    default = box.start().maxmemory()
    box.group.set_limit(128 * MIB)
    testlib.wait_for(lambda: box.maxmemory() > 64, "a higher limit")
    assert box.ask("CONFIG", "SET", "maxmemory", "70mb") == "OK"
    box.group.set_limit(64 * MIB)
    box.server.wait_output(WARNING)
    assert box.ask("CONFIG", "SET", "maxmemory", 0) == "OK"
    assert box.maxmemory() == default


def other_servers_only_warn(box):
    def check(*words, program=None):
        status, said = testlib.run(*words, "--check-config", program=program, preexec_fn=box.group.enter)
        assert status == 0 and "container: 64 MiB" in said, said
        return said

    advised = re.search(r"lower -m to (\d+)", check("-m", "64"))[1]
    assert WARNING not in check("-m", advised) and WARNING in check("-m", str(int(advised) + 1))
    assert WARNING in check("--profile=redis", "-m", "64", "--eviction=lru")
    assert "lower maxmemory to" in check(*box.arguments("--maxmemory", "64mb"), program=box.program)
    assert "# from the container's limit" in check(*box.arguments("--maxmemory", "64mb", *LRU), program=box.program)
    with testlib.Server("-m", "64", preexec_fn=box.group.enter) as server:
        stats = server.wait_output(WARNING).stats()
        assert stats["limit_maxbytes"] == stats["memory_container_bytes"] == str(64 * MIB) and int(stats["memory_needed_bytes"]) > 64 * MIB


def run_story(story):
    with Box(64) as box:
        story(box)


if __name__ == "__main__":
    if testlib.is_sanitized():
        testlib.skip("the sanitizer's memory is not the server's")
    testlib.run_each([a_full_cache_is_not_killed, without_maxmemory_it_holds_nearly_as_much_as_valkey, the_tables_of_tiny_items_fit_too,
                      the_items_make_room_for_the_buffers_of_clients, the_limit_follows_the_settings, the_limit_follows_the_container,
                      a_full_server_refuses_what_it_cannot_buffer, a_large_value_waits_for_evictions, a_save_evicts_for_a_large_element,
                      a_volatile_policy_evicts_for_buffers,
                      a_dump_with_a_large_string_loads, clients_without_a_login_evict_nothing, large_replies_need_free_memory, other_servers_only_warn],
                     testlib.arguments_of(__doc__), run_story)
