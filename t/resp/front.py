#!/usr/bin/python3
"""Redis clients of real servers: passwords, permissions, audit, -B, statistics, long pipelines, and the options that delay replies."""

import contextlib
import functools
import os
import socket
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

sys.path[:0] = [str(Path(__file__).resolve().parents[1] / name) for name in ("lib", "warm")]
import certificates  # noqa: E402
import oldpool  # noqa: E402
import passwords  # noqa: E402
import testlib  # noqa: E402
from resp import Resp, encode  # noqa: E402

NOAUTH = "NOAUTH Authentication required."
WRONGPASS = "WRONGPASS invalid username-password pair or user is disabled."
NO_KEY = "NOPERM No permissions to access a key"


def expect(got: Any, wanted: Any) -> None:
    assert got == wanted, "got %.300r, wanted %.300r" % (got, wanted)


def client(server: Any, version: int = 2) -> Resp:
    return Resp(server.port, version=version, tls=testlib.tls_context(server.port))


@contextlib.contextmanager
def file_with(text: str) -> Iterator[str]:
    with tempfile.NamedTemporaryFile("w", prefix="ringcache-resp-") as file:
        file.write(text)
        file.flush()
        yield file.name


def first_line(server: Any, request: bytes) -> bytes:
    with server.connect() as c:
        c.send(request)
        return bytes(c.line())


def needs_its_password(server: Any) -> None:
    with client(server) as c:
        expect(c.pipeline([("SET", "k", "v"), ("GET", "k"), ("PING",), ("AUTH", "no"), ("GET", "k")]), [NOAUTH] * 3 + [WRONGPASS, NOAUTH])
        assert c.call("HELLO", 3).startswith("NOAUTH HELLO must be called")
        expect(c.pipeline([("AUTH", "pw"), ("GET", "k"), ("RESET",), ("GET", "k")]), ["OK", None, "RESET", NOAUTH])
        hello, stored = c.pipeline([("HELLO", 3, "AUTH", "default", "pw"), ("SET", "k", b"v" * 20000)])
        expect((hello[b"proto"], stored), (3, "OK"))
        expect(c.pipeline([("AUTH", "default", "wrong"), ("STRLEN", "k"), ("RESET",)]), [WRONGPASS, 20000, "RESET"])
        expect(c.call("SET", "k", b"v" * 16385), "ERR Protocol error: unauthenticated bulk length")


def every_way_to_require_a_password() -> None:
    with file_with("default:pw\n") as path, file_with("default %s all\n" % passwords.hashed("pw")) as users:
        os.environ["MEMCACHED_SASL_PWDB"] = path
        for options in ["-Y", path], ["-S"], ["-S", "-B", "resp"], ["--users", users]:
            with testlib.ringcached([*options, "-t", "1", "-vv"]) as server:
                needs_its_password(server)
                assert " pw" not in server.output()
        with testlib.ringcached(["-Y", path, "-B", "ascii", "-t", "1"]) as server:
            assert not first_line(server, b"AUTH pw\r\n").startswith(b"+")


def permissions_cover_every_key() -> None:
    long_prefix = "p" * 230
    lines = ["* read public:", "app %s read,write app: %s" % (passwords.hashed("pw"), long_prefix), "blind %s write" % passwords.hashed("pw")]
    with file_with("\n".join(lines)) as users, testlib.ringcached(["--users", users, "--audit-keys=app:", "-t", "1"]) as server:
        with client(server) as c:
            expect([c.call("GET", "public:1"), c.call("GET", "app:1")], [None, NO_KEY])
            expect(c.call("SET", "public:1", "v"), "NOPERM User default has no permissions to run the 'set' command")
            expect([c.call("AUTH", "app", "pw"), c.call("SELECT", 3), c.call("SET", "app:\x1b\n", "v")], ["OK"] * 3)
            expect([c.call("SET", long_prefix + "k" * 999, "v"), c.call("SET", long_prefix[1:] + "k" * 999, "v")], ["OK", NO_KEY])
            expect([c.call("MSET", "app:1", "v", "other", "v"), c.call("GET", "app:1")], [NO_KEY, None])
            expect(c.call("MSET", "app:2", "other", "app:3", "v"), "OK")
            expect([c.call("AUTH", "blind", "no"), c.call("ACL", "WHOAMI"), c.call("SET", "k", "v")], [WRONGPASS, b"app", NO_KEY])
            expect([c.call("AUTH", "blind", "pw"), c.call("SET", "k", "get")], ["OK", "OK"])
            expect(c.call("SET", "k", "v", "get"), "NOPERM User blind has no permissions to run the 'set' command")
            expect(c.call("ZADD", "z", 1, "incr", 2, "m"), 2)
            expect(c.call("ZADD", "z", "XX", "INCR", 0, "m"), "NOPERM User blind has no permissions to run the 'zadd' command")
            expect(c.call("HSET", "h", "f", "secret"), 1)
            for name in "hgetex", "hgetdel":
                expect(c.call(name, "h", "FIELDS", 1, "f"), "NOPERM User blind has no permissions to run the '%s' command" % name)
        for text in "mset other refused", "app:3":
            server.wait_output(text)
        assert "\x1b" not in server.output()


def config_set_is_audited_by_outcome() -> None:
    with file_with("* read\nops %s all" % passwords.hashed("pw")) as users, testlib.ringcached(["--users", users, "-t", "1"]) as server:
        with client(server) as c:
            assert c.call("CONFIG", "SET", "maxmemory", "100mb").startswith("NOPERM")
            expect([c.call("AUTH", "ops", "pw"), c.call("CONFIG", "SET", "maxmemory", "100mb"), c.call("FLUSHALL")], ["OK"] * 3)
        server.wait_output("flushall")
        expect([line.split(": ")[-1] for line in server.output().splitlines() if "config|set" in line],
               ["config|set refused", "config|set maxmemory"])


def a_port_can_be_restricted() -> None:
    for name, ping, noop in ("resp", b"+PONG", b"-ERR unknown command 'mn'"), ("memcached", b"ERROR", b"MN"), ("ascii", b"ERROR", b"MN"):
        with testlib.ringcached(["-B", name, "-t", "1"]) as server:
            assert first_line(server, b"PING\r\n").startswith(ping) and first_line(server, b"mn\r\n").startswith(noop), name


def operators_see_redis_commands() -> None:
    with testlib.ringcached(["-t", "1", "--slow-threshold=1"]) as server, client(server) as c:
        expect(c.call("SET", "large", b"v" * 500000), "OK")
        testlib.wait_for(lambda: "set" in server.stats("slow").values(), "the slow log")
        expect(c.pipeline([("SET", "k", "v"), ("GET", "k"), ("GET", "none")]), ["OK", b"v", None])
        kinds = ("resp:set:count", "resp:get_hit:count", "resp:get_miss:count")
        testlib.wait_for(lambda: [str(server.stats("latency").get(kind)) for kind in kinds] == ["2", "1", "1"], "stats latency")
        with server.connect() as watcher:
            expect(watcher.ask(b"watch mutations\r\n"), b"OK\r\n")
            expect(c.call("SET", "seen", "v"), "OK")
            assert b"key=seen status=stored cmd=set" in watcher.until(b"\n")


def redis_commands_make_hot_keys() -> None:
    with testlib.ringcached(["-t", "1"]) as server, client(server) as c:
        def is_hot(*words: str) -> bool:
            c.pipeline([words] * 500)
            return words[1] in server.stats("hotkeys").values()

        for words in ("GET", "read"), ("SET", "written", "v"), ("INCR", "counted"):
            testlib.wait_for(functools.partial(is_hot, *words), "the hot key of " + words[0])


def write_before_reading(c: Resp, megabytes: int, shut_down: bool) -> None:
    value = b"v" * 50000
    count = megabytes * 20
    c.socket.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 65536)
    c.socket.sendall(b"".join(encode("SET", i % 9, value) + encode("GET", i % 9) for i in range(count)))
    if shut_down:
        c.socket.shutdown(socket.SHUT_WR)
    for _ in range(count):
        expect((c.read(), c.read()), ("OK", value))


def a_pipeline_is_written_before_it_is_read() -> None:
    for driver in "--io=auto", "--io=event":
        with testlib.ringcached(["-t", "1", driver]) as server, client(server) as c:
            write_before_reading(c, 20, shut_down=testlib.tls_context(server.port) is None)
    with tempfile.TemporaryDirectory() as directory:
        files = certificates.Certificates(directory)
        with certificates.SecureServer(("127.0.0.1",), "-t", "1", *files.options()) as server:
            with Resp(server.port, tls=files.context()) as c:
                write_before_reading(c, 20, shut_down=False)


def replies_wait_for_the_disk() -> None:
    with tempfile.TemporaryDirectory() as directory:
        with testlib.ringcached(["-t", "1", "--data-dir", directory, "--sync=always"]) as server:
            with client(server) as c:
                expect(c.pipeline([("SELECT", 2), ("SET", "k", "v", "EX", 9999), ("GET", "k")]), ["OK", "OK", b"v"])
            server.kill()
        with testlib.ringcached(["-t", "1", "--data-dir", directory]) as server, client(server) as c:
            expect(c.pipeline([("SELECT", 2), ("GET", "k")]), ["OK", b"v"])


def the_old_pool_is_asked_through_any_node() -> None:
    options = [*oldpool.PATIENT_NODES, "-t", "1", "--replicas=0"]
    with oldpool.OldServer() as old, testlib.Cluster(2, [oldpool.warm_from(old), *options]) as cluster:
        cluster.wait_linked()
        oldpool.wait_state(cluster.nodes, old, "warming")
        for number, node in enumerate(cluster.nodes):
            read, small, large = keys = [b"%s%d" % (name, number) for name in (b"read", b"small", b"large")]
            old.put(keys)
            with client(node) as c:
                expect(c.pipeline([("SELECT", 1), ("GET", read), ("SET", read, "v"), ("SELECT", 0)]), ["OK", None, "OK", "OK"])
                expect(c.pipeline([("GET", read), ("SET", small, "v")]), [b"old", "OK"])
                for key in oldpool.names(large, 6):
                    old.put([key])
                    expect((c.call("APPEND", key, b"v" * 200000), old.get(key)), (200003, None))
            expect([old.get(read), old.get(small)], [b"old", None])


def main() -> None:
    for story in (every_way_to_require_a_password, permissions_cover_every_key, a_port_can_be_restricted, operators_see_redis_commands,
                  config_set_is_audited_by_outcome, redis_commands_make_hot_keys, a_pipeline_is_written_before_it_is_read,
                  replies_wait_for_the_disk, the_old_pool_is_asked_through_any_node):
        if len(sys.argv) == 1 or story.__name__ in sys.argv:
            print(story.__name__, flush=True)
            story()


if __name__ == "__main__":
    main()
