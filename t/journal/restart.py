#!/usr/bin/python3
"""--data-dir on one server: what survives kill -9, what is refused, and how the journal reports.

    restart.py [--only NAME] [--rounds N]
"""

import contextlib
import fcntl
import os
import pathlib
import resource
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest.mock

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "lib"))
import testlib
from resp import Resp
from web import ask, http_port

STORED = b"STORED\r\n"
SIZES = [0, 1, 100, 100, 100, 5000, 70000]


@contextlib.contextmanager
def directory(_story):
    with tempfile.TemporaryDirectory(prefix="ringcache-journal-") as parent:
        yield pathlib.Path(parent) / "data"


def serve(data, *options, **more):
    return testlib.ringcached(["-t", "2", "--data-dir=%s" % data, *options], **more)


def put(c, key, value, flags=0, ttl=0):
    assert c.ask(b"set %s %d %d %d\r\n%s\r\n" % (key, flags, ttl, len(value), value)) == STORED


def figure(server, name):
    return int(server.stats("journal")[name])


def snapshot(server):
    """Returns when all earlier writes are on the disk, large values included."""
    for _ in range(2):  # the first to end may have begun earlier
        before = figure(server, "snapshots")
        assert server.connect().ask(b"snapshot\r\n") == b"OK\r\n"
        testlib.wait_for(lambda: figure(server, "snapshots") > before, "a snapshot")


def wait_written(server):
    testlib.wait_for(lambda: figure(server, "buffer_used_bytes") == 0, "an empty buffer")


def files(data):
    return {path.name: path.read_bytes() for path in data.iterdir()}


def status(server):
    return testlib.run("--server=127.0.0.1:%d" % server.port, "status", "--check", "--verbose", program=testlib.ringctl_path())


# ---------------------------------------------------------------- restarts

def every_command_survives(data, chance):
    large = chance.randbytes(5 << 20)
    keys = [b"set", b"large", b"append", b"incr", b"touch", b"delete", b"stale", b"chosen", b"flushed", b"refused"]
    with serve(data, "-I", "8m") as server:
        c = server.connect()
        put(c, b"flushed", b"1")
        assert c.ask(b"flush_all\r\n") == b"OK\r\n"
        put(c, b"large", large, 7)
        snapshot(server)
        for key in keys[2:7] + [b"set", b"refused"]:
            put(c, key, b"1", 42, 5000)
        for request in [b"append append 0 0 1\r\n2", b"incr incr 9", b"touch touch 0", b"delete delete", b"md stale I", b"ms chosen 1 E99\r\n1"]:
            assert b"ERROR" not in c.ask(request + b"\r\n")
        assert b"too large" in c.ask(b"set refused 0 0 %d\r\n%s\r\n" % (9 << 20, bytes(9 << 20)))
        before = [c.ask(b"gets %s\r\n" % key, b"END\r\n") for key in keys if key != b"large"]
        wait_written(server)
        put(c, b"lost", b"1")
        token = int(c.ask(b"mg lost c\r\n").split(b"c")[1])
        server.restart()
        c = server.connect()
        assert [c.ask(b"gets %s\r\n" % key, b"END\r\n") for key in keys if key != b"large"] == before
        assert c.get(b"large") == large and c.get(b"append") == b"12" and c.get(b"refused") is None
        assert c.ask(b"mg touch t\r\n") == b"HD t-1\r\n" and b" X" in c.ask(b"mg stale\r\n")
        assert 4000 < int(c.ask(b"mg set t\r\n").split(b"t")[1]) <= 5000
        assert int(c.ask(b"ms new 1 c\r\n1\r\n").split(b"c")[1]) > token
        assert "did not stop cleanly" in server.output()
    assert data.stat().st_mode & 0o777 == 0o700 and {path.stat().st_mode & 0o777 for path in data.iterdir()} == {0o600}


def write_randomly(c, chance, history, count):
    """Sends COUNT changes at once, and adds each to its key's HISTORY."""
    requests = []
    for _ in range(count):
        key = b"key%d" % chance.randrange(300)
        value = chance.randbytes(chance.choice(SIZES)) if chance.random() < 0.8 else None
        history.setdefault(key, [None]).append(value)
        requests.append(b"delete %s noreply\r\n" % key if value is None else b"set %s 0 0 %d noreply\r\n%s\r\n" % (key, len(value), value))
    c.send(b"".join(requests))


def kills_undo_only_the_last_writes(data, chance):
    history = {}
    with serve(data, "-m", "32") as server:
        for _ in range(ARGUMENTS.rounds):
            c = server.connect()
            write_randomly(c, chance, history, 1000)
            assert c.ask(b"mn\r\n") == b"MN\r\n"
            snapshot(server)
            history = {key: values[-1:] for key, values in history.items()}
            c.send(b"snapshot\r\n")
            write_randomly(c, chance, history, 200)
            server.restart()
            c = server.connect()
            for key, values in history.items():
                found = c.get(key)
                may_miss = any(value is not None and len(value) > 8000 for value in values[1:])
                assert found in values or (found is None and may_miss), key
                history[key] = [found]


def a_journal_of_keys_saves_at_the_stop(data, _chance):
    with serve(data, "--journal=keys") as server:
        c = server.connect()
        put(c, b"kept", b"1")
        put(c, b"changed", b"1")
        assert server.stop() == 0
        server.start()
        put(server.connect(), b"changed", b"2")
        wait_written(server)
        server.restart()
        c = server.connect()
        assert (c.get(b"kept"), c.get(b"changed")) == (b"1", None)


def copy_log(name, data):
    data.mkdir()
    for path in (HERE / name).glob("*.segment"):
        shutil.copyfile(path, data / (path.stem + ".log"))


def format_1_still_loads(data, _chance):
    """The files are from the first release with a journal. Never regenerate them."""
    copy_log("format1", data)
    with serve(data) as server:
        c = server.connect()
        assert c.ask(b"gets plain\r\n", b"END\r\n") == b"VALUE plain 42 3 3\r\nnew\r\nEND\r\n"
        assert c.ask(b"mg chosen c v\r\n", b"x\r\n") == b"VA 1 c12345\r\nx\r\n"
        assert c.ask(b"mg touched t\r\n") == b"HD t-1\r\n" and b" X" in c.ask(b"mg stale\r\n")
        assert c.get(b"large") == b"0123456789" * 1000 and c.get(b"second") == b"run"
        assert [c.get(key) for key in (b"flushed", b"deleted", b"expired", b"torn")] == [None] * 4
        assert "only later writes" not in server.output(), server.output()


def expect_items_of_format_2(server):
    tree = [b"%0100d" % n for n in range(50)]
    with Resp(server.port) as c:
        assert sorted(c.call("KEYS", "*")) == [b"hash", b"plain", b"renamed", b"set", b"stream", b"zset"]
        assert c.call("GET", "plain") == b"new" and c.call("HGETALL", "hash") == [b"kept", b"2"]
        assert c.call("SMEMBERS", "set") == [b"member"] and c.call("LRANGE", "renamed", 0, -1) == tree[1:]
        assert c.call("ZRANGE", "zset", 0, -1, "WITHSCORES") == [b"low", b"-1", b"high", b"2.5"]
        assert c.call("XREADGROUP", "GROUP", "group", "reader", "STREAMS", "stream", 0) == [[b"stream", [[b"1-1", [b"field", b"value"]]]]]
        assert c.pipeline([("SELECT", 1), ("KEYS", "*"), ("LRANGE", "k" * 300, 0, -1)]) == ["OK", [b"k" * 300], [b"long"]]


def format_2_still_loads(data, _chance):
    """A journal and a backup of the same items, from the last build that wrote format 2. Never regenerate them."""
    copy_log("format2", data)
    with serve(data) as server:
        expect_items_of_format_2(server)
    with testlib.ringcached(["-t", "2"]) as server:
        subprocess.run([testlib.ringctl_path(), "-s", "127.0.0.1:%d" % server.port, "restore", HERE / "format2" / "backup.rcb"], check=True)
        expect_items_of_format_2(server)


def a_daemon_keeps_a_relative_directory(data, _chance):
    """-d changes the working directory to /, where this path does not exist."""
    pid_file = data.parent / "pid"
    code, output = testlib.run("-d", "-P", str(pid_file), "-u", "root", "-l", "127.0.0.1", "-p", "-1",
                               "--data-dir=%s/data" % data.parent.name, cwd=data.parent.parent)
    assert code == 0, output
    os.kill(int(pid_file.read_text()), signal.SIGTERM)
    lock = os.open(data, os.O_RDONLY)
    fcntl.flock(lock, fcntl.LOCK_EX)  # waits for the daemon's end
    os.close(lock)
    assert list(data.glob("journal-*.log"))


# ---------------------------------------------------------------- refusals

def expect_refusal(message, *options):
    code, output = testlib.run("-u", "root", "-l", "127.0.0.1", "-p", "-1", *options)
    assert code != 0 and message in output, (code, output)


def bad_options_are_refused(data, _chance):
    option = "--data-dir=%s" % data
    expect_refusal("--sync requires --data-dir", "--sync=always")
    expect_refusal("--data-dir is empty", "--data-dir=")
    expect_refusal("--journal requires --data-dir", "--journal=keys")
    expect_refusal("cannot be used together", option, "--sync=always", "--journal=keys")
    expect_refusal("cannot be used together", option, "-e", str(data) + ".memory")
    expect_refusal("%s/deep" % data, option + "/deep")
    assert testlib.run(option, "--check-config")[0] == 0 and not data.exists()
    data.write_text("a file")
    expect_refusal("ot a directory", option)
    expect_refusal("ot a directory", option, "--check-config")
    with testlib.ringcached() as server:
        assert server.connect().ask(b"snapshot\r\n") == b"ERROR\r\n" and "journal_state" not in server.stats()


def foreign_logs_are_left_alone(data, _chance):
    with serve(data) as server:
        put(server.connect(), b"key", b"1")
        expect_refusal("another process is using", "--data-dir=%s" % data)
        (data / "journal-1.log").write_text("not a segment")
    with serve(data) as server:
        assert server.connect().get(b"key") == b"1" and (data / "journal-1.log").exists()
    with open(min(data.glob("journal-0*")), "r+b") as f:
        os.pwrite(f.fileno(), b"\x05\x00\xfa\xff", 8)
    before = files(data)
    expect_refusal("has format 5", "--data-dir=%s" % data)
    assert files(data) == before


# ---------------------------------------------------------------- reports

def a_failing_disk_is_reported(data, _chance):
    """A limit on the size of files makes every write of the log fail."""
    with serve(data, "--http=127.0.0.1:0", verbose=1) as server:
        c = server.connect()
        put(c, b"old", b"1")
        assert b"\nringcache_journal_healthy " in ask(http_port(server), "/metrics")[2]
        testlib.wait_for(lambda: status(server)[0] == 0, "a healthy journal")
        limits = resource.prlimit(server.pid, resource.RLIMIT_FSIZE)
        resource.prlimit(server.pid, resource.RLIMIT_FSIZE, (1, limits[1]))
        assert c.ask(b"delete old\r\n") == b"DELETED\r\n"
        testlib.wait_for(lambda: server.stats("journal")["state"] == "failed", "a failure")
        put(c, b"new", b"2")
        code, output = status(server)
        assert code == 8 and "has a journal that has failed" in output, (code, output)
        resource.prlimit(server.pid, resource.RLIMIT_FSIZE, limits)
        testlib.wait_for(lambda: status(server)[0] == 0, "a repaired journal")
        server.restart()
        c = server.connect()
        assert (c.get(b"old"), c.get(b"new")) == (None, b"2")


def a_failing_disk_is_reported_in_a_cluster(data, _chance):
    with testlib.Cluster(1, ["-t", "1", "--data-dir=%s" % data]) as cluster:
        node, = cluster.nodes
        testlib.wait_for(lambda: status(node)[0] == 0, "a healthy node")
        limits = resource.prlimit(node.pid, resource.RLIMIT_FSIZE)
        resource.prlimit(node.pid, resource.RLIMIT_FSIZE, (1, limits[1]))
        testlib.wait_for(lambda: node.stats("cluster")["n0:journal_state"] == "failed", "a failure")
        code, output = status(node)
        assert code != 0 and "n0 has a journal that has failed" in output, (code, output)
        resource.prlimit(node.pid, resource.RLIMIT_FSIZE, limits)


def probes_are_answered_while_loading(data, _chance):
    """The library holds the first block's read back while the file `hold` exists."""
    with serve(data) as server:
        put(server.connect(), b"key", b"1")
    hold, library = data / "hold", data.parent / "slow_read.so"
    hold.touch()
    subprocess.run(["cc", "-D_GNU_SOURCE", "-shared", "-fPIC", '-DHOLD="%s"' % hold, "-o", library, HERE / "slow_read.c"], check=True)
    port, = testlib.free_ports(1)
    with preloaded(library), serve(data, "--http=127.0.0.1:%d" % port) as server:
        assert ask(port, "/healthz")[0] == 200
        for path in ("/readyz", "/metrics", "/v1/cache/key"):
            code, _, body = ask(port, path)
            assert code == 503 and b"loading the journal" in body, (path, code, body)
        hold.unlink()
        assert server.connect().get(b"key") == b"1"
        testlib.wait_for(lambda: ask(port, "/readyz")[0] == 200, "a ready server")


def preloaded(library):
    options = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
    return unittest.mock.patch.dict(os.environ, LD_PRELOAD=str(library), ASAN_OPTIONS=options)


STORIES = [every_command_survives, kills_undo_only_the_last_writes, a_journal_of_keys_saves_at_the_stop, format_1_still_loads,
           format_2_still_loads, a_daemon_keeps_a_relative_directory, bad_options_are_refused, foreign_logs_are_left_alone,
           a_failing_disk_is_reported, a_failing_disk_is_reported_in_a_cluster, probes_are_answered_while_loading]

if __name__ == "__main__":
    ARGUMENTS = testlib.arguments_of(__doc__, rounds=3)
    testlib.tell(STORIES, ARGUMENTS, directory)
