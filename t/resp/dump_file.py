#!/usr/bin/python3
"""As redis-server, the server writes a dump.rdb that Redis loads, and redis-cli --rdb downloads one.

Set REDIS_SERVER to a Valkey 9 or a Redis 7.4 to have it load the TTLs of fields too."""

import contextlib
import os
import re
import resource
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import redis_servers  # noqa: E402
import skips  # noqa: E402
import testlib  # noqa: E402
from certificates import Certificates  # noqa: E402
from forms import full_story, sized  # noqa: E402
from redis_model import contents, differences  # noqa: E402
from redis_servers import checked  # noqa: E402
from resp import Error, Resp  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

LIBRARY = "#!lua name=lib\nredis.register_function('seven', function() return 7 end)"
ORIGINAL = b"REDIS0009\0\1k\1v\xff" + bytes(8)
LATER = 4102444800000
PEER = subprocess.run([redis_servers.program(), "--version"], capture_output=True, text=True, check=True).stdout
PEER_IS_VALKEY = "valkey" in PEER.lower()
PEER_IS_NEW = tuple(map(int, re.search(r"v=(\d+)\.(\d+)", PEER).groups())) >= ((9, 0) if PEER_IS_VALKEY else (7, 4))


class Ours:
    """A server under one of Redis' names, with a directory that outlives its restarts."""

    def __init__(self, *arguments, name="valkey-server" if PEER_IS_VALKEY else "redis-server", original=None, parent=None, **options):
        self.temporary = tempfile.TemporaryDirectory(prefix="ringcache-")
        self.directory = Path(parent or self.temporary.name, "data")
        self.directory.mkdir()
        self.dump, self.port = self.directory / "dump.rdb", testlib.free_ports(1)[0]
        if original:
            self.dump.write_bytes(original)
        program = Path(self.temporary.name, name)
        program.symlink_to(testlib.ringcached_path())
        self.variables = {"RINGCACHE_OPT_" + option.upper(): value for option, value in options.items()}
        with testlib.environment_with(**self.variables):
            self.server = testlib.Server("--bind", "127.0.0.1", "--port", str(self.port), "--dir", str(self.directory), "--maxmemory", "256mb",
                                         *map(str, arguments), program=str(program), listen=False, user=None, verbose=0)
        self.server.wait_output("Ready to accept")

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        if kind is not None:
            print(self.server.output()[-3000:])
        assert not self.server.has_crashed()
        self.server.kill()
        self.temporary.cleanup()

    def start(self):
        with testlib.environment_with(**self.variables):
            self.server.start()
        self.server.wait_output("Ready to accept")

    def ask(self, *words):
        with Resp(self.port) as client:
            return client.call(*words)

    def run(self, *commands):
        with Resp(self.port) as client:
            return checked([reply for at in range(0, len(commands), 500) for reply in client.pipeline(commands[at:at + 500])])

    def info(self, name):
        return re.search(rf"\brdb_{name}:(\S+)", self.ask("INFO", "persistence").decode())[1]

    def wait_saved(self, status="ok"):
        testlib.wait_for_value(lambda: self.info("bgsave_in_progress"), "0", "the end of the save")
        assert self.info("last_bgsave_status") == status

    def shut_down(self, *options):
        with Resp(self.port) as client:
            client.send("SHUTDOWN", *options)
            assert self.server.wait() == 0

    def files(self):
        return sorted(path.name for path in self.directory.iterdir() if path.is_file())

    def verify(self, path=None):
        run_ringctl("verify", str(path or self.dump), at=self.port)


def peer_with(path):
    return redis_servers.Redis("--dbfilename", path.name, "--sanitize-dump-payload", "yes", directory=path.parent)


def loaded(path):
    with peer_with(path) as peer:
        return contents(peer.port)


def large_keys(n):
    """Each takes several parts of a moment."""
    numbers = range(n)
    stream = [("XADD", "big:stream", f"5-{i + 1}", "text", f"{i:0100}") for i in numbers]
    groups = [words for g in "gh" for words in [("XGROUP", "CREATE", "big:stream", g, 0)] +
              [("XREADGROUP", "GROUP", g, f"c{c}", "COUNT", n // 8, "STREAMS", "big:stream", ">") for c in range(4)]]
    ttls = [("HSET", "big:ttls", *[w for i in numbers for w in (f"f{i}", f"{i:0100}")]),
            *[("HPEXPIREAT", "big:ttls", LATER + i, "FIELDS", n // 4, *[f"f{j}" for j in numbers[i::4]]) for i in range(3)],
            ("HSET", "ttls", "a", 1, "b", 2), ("HPEXPIREAT", "ttls", LATER, "FIELDS", 1, "a")]
    return [("RPUSH", "big:list", *[f"{i:0100}" for i in numbers]), ("PEXPIREAT", "big:list", LATER),
            ("SADD", "big:set" * 50, *[f"{i:0100}" for i in numbers]), ("ZADD", "big:zset", *[w for i in numbers for w in (i % 7, f"{i:0100}")]),
            ("HSET", "big:hash", *[w for i in numbers for w in (f"f{i}", f"{i:0100}")]),
            ("HSET", "big:ordered", *[w for i in range(100) for w in (f"f{i}", os.urandom(5000))]),
            ("RPUSH", "big:elements", *[os.urandom(200000) for _ in range(4)]),
            ("SET", "big:string" * 50, os.urandom(1500000)), ("SET", "big:medium", os.urandom(100000)),
            *stream, *groups, *(ttls if PEER_IS_NEW else [])]


def fill(ours):
    """Redis 7.0 cannot load a consumer that was never active."""
    small = [words for words in redis_servers.every_type(large=200) if PEER_IS_NEW or "CREATECONSUMER" not in words]
    ours.run(*small, *large_keys(sized(3000, 60000)), ("FUNCTION", "LOAD", LIBRARY), ("SET", "", "no name"), ("SELECT", 2), ("SET", "two", 2))
    return contents(ours.port)


def every_type_as_of_one_moment():
    edits = [("LSET", "big:list", 1000, "new"), ("SADD", "big:set" * 50, "new"), ("ZADD", "big:zset", 3, "new"), ("HDEL", "big:hash", "f7"),
             ("HSET", "big:ordered", "f3", "new"), ("LPOP", "big:elements"), ("XACK", "big:stream", "g", "5-2"), ("HSET", "big:ttls", "f1", "new"),
             ("SETRANGE", "big:string" * 50, 5, "new"), ("APPEND", "big:medium", "new"), ("DEL", "hash", "stream", "ttls"), ("SET", "new", 1),
             ("FUNCTION", "FLUSH"), ("FLUSHDB",)]
    with Ours("--save", "") as ours:
        expected = fill(ours)
        ours.run(("SAVE",))
        ours.verify()
        assert differences(expected, loaded(ours.dump)) == {}
        ours.run(("BGSAVE",), *edits)
        ours.wait_saved()
        assert ours.info("saves") == "2"
        with peer_with(ours.dump) as peer:
            assert differences(expected, contents(peer.port)) == {}
            assert peer.ask("FCALL", "seven", 0) == 7


@full_story
def transfers_stay_whole_under_load():
    def move():
        with Resp(ours.port) as client:
            for n in range(10 ** 6):
                if ends.is_set():
                    break
                checked(client.pipeline([("MULTI",), ("DECR", f"n{n * 7 % 5000}"), ("INCR", f"n{n * 13 % 5000}"), ("LMOVE", "a", "b", "LEFT", "RIGHT"),
                                         ("LMOVE", "b", "a", "LEFT", "RIGHT"), ("EXEC",)]))

    ends = threading.Event()
    with Ours() as ours:
        ours.run(*[("SET", f"n{n}", 0) for n in range(5000)], *[("RPUSH", key, *[f"{key}{n:050}" for n in range(50000)]) for key in "ab"])
        movers = [threading.Thread(target=move) for _ in range(3)]
        for mover in movers:
            mover.start()
        try:
            for _ in range(5):
                ours.run(("SAVE",))
                with peer_with(ours.dump) as peer:
                    assert sum(map(int, peer.ask("MGET", *[f"n{n}" for n in range(5000)]))) == 0
                    a, b = peer.ask("LRANGE", "a", 0, -1), peer.ask("LRANGE", "b", 0, -1)
                    assert (len(a), len(b), len({*a, *b})) == (50000, 50000, 100000)
        finally:
            ends.set()
            for mover in movers:
                mover.join()


def the_oldest_format():
    ttl = [("HSET", "h", "a", 1, "b", 2), ("HPEXPIREAT", "h", LATER, "FIELDS", 1, "a")]
    with Ours("--save", "", name="redis-server") as ours:
        for commands, magic in (([("XADD", "s", "1-1", "a", 1)], b"REDIS0009"), ([("FUNCTION", "LOAD", LIBRARY)], b"REDIS0010"),
                                ([("FUNCTION", "FLUSH"), ("XGROUP", "CREATE", "s", "g", 0)], b"REDIS0010"),
                                ([("XGROUP", "CREATECONSUMER", "s", "g", "c")], b"REDIS0011"), (ttl, b"REDIS0012")):
            ours.run(*commands, ("SAVE",))
            assert ours.dump.read_bytes()[:9] == magic
        ours.verify()
    for name, original in ("valkey-server", None), ("redis-server", b"REDIS0011\xfa\x0avalkey-ver\x058.0.0\xff" + bytes(8)):
        with Ours("--save", "", name=name, original=original) as ours:
            ours.run(*ttl, ("SAVE",))
            assert ours.dump.read_bytes()[:9] == b"VALKEY080"
            ours.verify()


def saves_when_redis_would():
    def has(key):
        return key.encode() in ours.dump.read_bytes()

    with Ours(original=ORIGINAL) as ours:
        assert ours.run(*[("CONFIG", "GET", name) for name in ("save", "dir", "dbfilename")]) == [
            [b"save", b"3600 1 300 100 60 10000"], [b"dir", bytes(ours.directory)], [b"dbfilename", b"dump.rdb"]]
        started = ours.ask("LASTSAVE")
        ours.run(("SET", "point", 1), ("FUNCTION", "LOAD", LIBRARY), ("CONFIG", "SET", "save", "1 2"))
        testlib.wait_for(lambda: ours.ask("LASTSAVE") > started, "the save point")
        assert has("point") and ours.info("changes_since_last_save") == "0"
        ours.run(("CONFIG", "SET", "save", "3600 1"), ("FLUSHALL",))
        assert not has("point") and ours.info("saves") == "2"
        assert ours.run(("MULTI",), ("FLUSHALL",), ("BGSAVE",), ("SET", "queued", 1), ("EXEC",))[-1] == ["OK", "Background saving scheduled", "OK"]
        testlib.wait_for(lambda: has("queued"), "the scheduled save")
        ours.run(("SET", "signal", 1))
        assert ours.server.stop() == 0 and has("signal")
        for key, points, options, saves in ("nosave", "3600 1", ["NOSAVE"], False), ("no points", "", [], False), ("asked", "", ["SAVE"], True):
            ours.start()
            ours.run(("SET", key, 1), ("CONFIG", "SET", "save", points))
            ours.shut_down(*options)
            assert has(key) == saves, key
        assert ours.files() == ["dump.rdb", "dump.rdb.before-ringcache"]
        assert (ours.directory / "dump.rdb.before-ringcache").read_bytes() == ORIGINAL
        assert "does not update" not in ours.server.output()


def a_stop_saves_every_confirmed_write():
    def count():
        with Resp(ours.port) as client, contextlib.suppress(ConnectionError, EOFError):
            for _ in range(10 ** 6):
                confirmed.append(client.call("INCR", "n"))

    confirmed = []
    with Ours() as ours:
        counter = threading.Thread(target=count)
        counter.start()
        testlib.wait_for(lambda: len(confirmed) > 100, "the writes")
        ours.shut_down()
        counter.join()
        with peer_with(ours.dump) as peer:
            assert int(peer.ask("GET", "n")) == confirmed[-1]


def a_damaged_journal_does_not_replace_the_dump():
    with Ours(durable="no") as ours:
        ours.run(*[("SET", n, bytes(100)) for n in range(2000)])
        assert ours.server.stop() == 0
        whole = ours.dump.read_bytes()
        with open(min(ours.directory.glob("ringcache/journal-*.log")), "r+b") as log:
            log.seek(50000)
            log.write(b"damaged!")
        ours.start()
        assert ours.run(("DBSIZE",), ("SAVE",), ("SAVE",))[0] < 2000
        assert (ours.directory / "dump.rdb.before-ringcache").read_bytes() == whole


@full_story
def a_large_key_changes_while_it_is_written():
    with Ours("--save", "") as ours:
        for fill_key, edit in (([("RPUSH", "k", *[os.urandom(100) for _ in range(1000)]) for _ in range(500)], ("LSET", "k", 7, "new")),
                               ([("APPEND", "k", os.urandom(100000)) for _ in range(500)], ("SETRANGE", "k", 7, "new"))):
            ours.run(("FLUSHALL",), *fill_key, ("SAVE",))
            expected = ours.dump.read_bytes()
            with Resp(ours.port) as client:
                client.call("BGSAVE")
                with contextlib.suppress(FileNotFoundError, StopIteration):
                    path = next(ours.directory.glob("temp-*"))
                    next(True for _ in range(10 ** 6) if path.stat().st_size > 1 << 20)
                client.call(*edit)
            ours.wait_saved()
            assert ours.dump.read_bytes()[64:-8] == expected[64:-8]
            with peer_with(ours.dump) as peer:
                assert peer.ask("DBSIZE") == 1


def the_option_turns_dumps_off():
    with Ours(rdb_file="no", original=ORIGINAL) as ours:
        ours.run(("SAVE",), ("FLUSHALL",))
        ours.server.wait_output("SAVE does not update")
        assert ours.server.stop() == 0 and ours.files() == ["dump.rdb"] and ours.dump.read_bytes() == ORIGINAL


def a_failure_leaves_the_previous_file():
    with Ours("--save", "") as ours:
        ours.run(("SET", "small", 1), ("SAVE",), *[("SETRANGE", n, 1 << 20, "x") for n in range(40)])
        previous, saved_at = ours.dump.read_bytes(), ours.ask("LASTSAVE")
        resource.prlimit(ours.server.pid, resource.RLIMIT_FSIZE, (1 << 20, resource.RLIM_INFINITY))
        assert "cannot save dump.rdb" in ours.ask("SAVE")
        ours.run(("BGSAVE",))
        ours.wait_saved("err")
        assert "Errors trying to SHUTDOWN" in ours.ask("SHUTDOWN", "SAVE")
        ours.run(("CONFIG", "SET", "save", "3600 1"))
        ours.server.process.send_signal(signal.SIGTERM)
        testlib.wait_for_value(lambda: ours.server.output().count("not stopping"), 2, "the refusals")
        assert ours.run(("SET", "goes on", 1), ("LASTSAVE",)) == ["OK", saved_at] and ours.files() == ["dump.rdb"]
        with testlib.Connection(ours.port) as client:
            assert [client.stats("losses")[name] for name in ("rdb_saves", "rdb_failures", "rdb_failing")] == ["1", "4", "1"]
        resource.prlimit(ours.server.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY,) * 2)
        with Resp(ours.port) as client:
            assert client.pipeline([("BGSAVE",), ("BGSAVE",)]) == ["Background saving started", "ERR Background save already in progress"]
            ours.server.kill()
        assert ours.dump.read_bytes() == previous and len(ours.files()) == 2
        ours.start()
        assert ours.files() == ["dump.rdb"]


@full_story
def a_small_disk():
    """The tmpfs lies in a mount namespace that only this story's process has."""
    if "RC_OWN_MOUNTS" not in os.environ:
        command = ["unshare", "--mount", "--propagation", "private"]
        if subprocess.run([*command, "true"], check=False, stderr=subprocess.DEVNULL).returncode:
            skips.skip_part("a mount namespace of its own needs root")
        else:
            subprocess.run([*command, sys.executable, __file__, "--only", "a_small_disk"], env={**os.environ, "RC_OWN_MOUNTS": "1"}, check=True)
        return
    with tempfile.TemporaryDirectory() as disk:
        for points, megabytes, cause in ("", 80, "No space left"), ("3600 1", 16, "the journal needs"):
            subprocess.run(["mount", "-t", "tmpfs", "-o", "size=72m", "ringcache-test", disk], check=True)
            try:
                with Ours("--save", points, "--maxmemory", "64mb" if points else "128mb", parent=disk) as ours:
                    ours.run(("SET", "small", 1), ("SAVE",), *[("SET", n, bytes(1 << 14)) for n in range(64 * megabytes)])
                    previous = ours.dump.read_bytes()
                    assert cause in ours.ask("SAVE")
                    assert ours.dump.read_bytes() == previous and ours.files() == ["dump.rdb"] and ours.info("last_bgsave_status") == "err"
                    if points:
                        ours.server.wait_output("Enlarge the volume")
                        with contextlib.suppress(OSError):
                            Path(disk, "filler").write_bytes(bytes(72 << 20))
                        assert cause in ours.ask("SAVE")
                        ours.server.wait_output(f"bytes: 0 of {72 << 20} bytes are free")
                        Path(disk, "filler").unlink()
                        assert ours.server.stop() == 0
                        ours.start()
                        assert ours.ask("DBSIZE") == 64 * megabytes + 1
                    ours.run(("FLUSHDB",), ("SAVE",))
                    assert ours.info("last_bgsave_status") == "ok"
            finally:
                subprocess.run(["umount", "--lazy", disk], check=True)


def download(ours, *options, status=0):
    cli = shutil.which("valkey-cli", path=os.path.dirname(redis_servers.program())) or shutil.which("redis-cli")
    done = subprocess.run([cli, "-p", str(ours.port), *map(str, options)], capture_output=True, timeout=testlib.PATIENCE)
    assert done.returncode == status, done.stderr
    return done


def redis_cli_downloads():
    users = "--user backup on >pw +sync --user app on >pw ~* +@all -@dangerous".split()
    with Ours("--save", "", *users) as ours, Resp(ours.port) as stuck:
        path = Path(ours.temporary.name, "copy.rdb")
        ours.run(("SET", "k", "v"), ("SETRANGE", "large", 10 << 20, "x"), ("FUNCTION", "LOAD", LIBRARY))
        stuck.send("SYNC")
        download(ours, "--rdb", path)
        ours.verify(path)
        with Resp(ours.port) as client:
            client.call("AUTH", "backup", "pw")
            client.send("SYNC")
            assert re.fullmatch(rb"\n*\$%d\r\nREDIS0010.*" % path.stat().st_size, client.file.read(), re.S)
        ours.run(("DEL", "large"))
        download(ours, "--rdb", path)
        assert path.stat().st_size < 1000, "the tail of the larger file is left"
        ours.verify(path)
        path.write_bytes(download(ours, "--rdb", "-").stdout)
        ours.verify(path)
        download(ours, "--functions-rdb", path)
        with peer_with(path) as peer:
            assert peer.pipeline([("DBSIZE",), ("FCALL", "seven", 0)]) == [0, 7]
            peer.ask("REPLICAOF", "127.0.0.1", ours.port)
            peer.wait_output("cannot be the primary of a Redis or Valkey replica")
        assert b"NOPERM" in download(ours, "--user", "app", "--pass", "pw", "--rdb", path, status=1).stderr
        assert ours.files() == [] and ours.info("saves") == "0"
    with Ours("--save", "", disable_dumping="yes") as ours:
        assert b"(-X)" in download(ours, "--rdb", "-", status=1).stderr
    with testlib.Server("--profile=redis", "-m", "64") as server, Resp(server.port) as client:
        assert all(isinstance(reply, Error) and "unknown command" in reply for reply in client.pipeline([("REPLCONF", "rdb-only", 1), ("SYNC",)]))


@full_story
def redis_cli_downloads_over_tls():
    with tempfile.TemporaryDirectory() as directory:
        files, port = Certificates(directory), testlib.free_ports(1)[0]
        with Ours("--tls-port", port, "--tls-cert-file", files.file("n1.pem"), "--tls-key-file", files.file("n1.key"), "--tls-auth-clients", "no") as ours:
            fill(ours)
            download(ours, "-p", port, "--tls", "--cacert", files.file("ca.pem"), "--rdb", Path(directory, "copy.rdb"))
            ours.verify(Path(directory, "copy.rdb"))


@full_story
def values_on_flash():
    values = {f"key {n} " * (1 + n % 40): os.urandom(4000 if n % 500 else 200000) for n in range(20000)}
    with tempfile.TemporaryDirectory() as directory:
        with Ours("--maxmemory", "32mb", "--maxmemory-policy", "allkeys-lru", durable="no", flash=f"{directory}/flash:256m") as ours:
            ours.run(*[("SET", *pair) for pair in values.items()])
            with testlib.Connection(ours.port) as client:
                assert int(client.stats("flash")["items"]) > 5000
            keys = ours.ask("KEYS", "*")
            ours.run(("BGSAVE",), *[("DEL", key) for key in keys[::3]])
            ours.wait_saved()
            with peer_with(ours.dump) as peer:
                assert peer.ask("MGET", *keys) == [values[key.decode()] for key in keys]


def main():
    arguments = testlib.arguments_of(__doc__)
    for story in (every_type_as_of_one_moment, transfers_stay_whole_under_load, the_oldest_format, saves_when_redis_would,
                  a_stop_saves_every_confirmed_write, the_option_turns_dumps_off, a_failure_leaves_the_previous_file, a_small_disk,
                  a_damaged_journal_does_not_replace_the_dump, a_large_key_changes_while_it_is_written,
                  redis_cli_downloads, redis_cli_downloads_over_tls, values_on_flash):
        if testlib.is_selected(story, arguments):
            story()
            print(story.__name__, flush=True)


if __name__ == "__main__":
    main()
