#!/usr/bin/python3
"""A server with --durable refuses every start and every write that would lose an item.

    durable.py [--only NAME]
"""

import contextlib
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time
from unittest import mock

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import durable_nodes
import preload
import testlib
import voting
from forms import sized
from resp import Error, Resp

EX_CONFIG = 78
KEYS = ["item:%d" % n for n in range(600)]
VALUE = b"v" * 20000


@contextlib.contextmanager
def data_dir():
    with tempfile.TemporaryDirectory(prefix="ringcache-", dir="/dev/shm") as path:
        yield pathlib.Path(path)


def standalone(data, *options):
    return testlib.ringcached(["-t", "1", "--data-dir=%s" % data, *options])


def run(*options):
    return subprocess.run([testlib.ringcached_path(), "-u", "root", *options], capture_output=True, text=True, timeout=testlib.PATIENCE, check=False)


def files(data):
    return {path: (path.stat().st_mtime_ns, path.stat().st_size) for path in [data, *data.iterdir()]}


def expect_refusal(data, options, *words):
    before = files(data)
    with data_dir() as other:
        done = run("-s", other / "socket", "--data-dir=%s" % data, *options)
    assert done.returncode == EX_CONFIG and all(word in done.stderr for word in words), done
    assert files(data) == before


def fill(c, keys, value=VALUE):
    """Returns the keys that were stored."""
    return [key for key, reply in zip(keys, c.pipeline([("SET", key, value) for key in keys])) if not isinstance(reply, Error)]


def conflicting_options():
    assert "--durable requires --data-dir" in run("--check-config", "--durable").stderr
    assert "yes or no" in run("--check-config", "--durable=maybe").stderr
    for option in "--sync=never", "--journal=keys", "--replicas=0", "--failover=off", "--minority=serve", "--replace-after=0", "--sidecar":
        done = run("--check-config", "--durable", "--data-dir=/tmp", option)
        assert done.returncode != 0 and "--durable and %s cannot" % option in done.stderr, done


def check_config_counts_the_voters():
    def check(data, peers, *options):
        return run("--check-config", "--durable", "--data-dir=%s" % data, "--secret=" + secret.name, "--peers=" + peers, *options)

    secret, two = testlib.Secret(), "a=127.0.0.1:1,b=127.0.0.1:2"
    with data_dir() as data:
        for path in data, data / "new":
            done = check(path, two)
            assert done.returncode == EX_CONFIG and "two nodes cannot decide" in done.stderr, done
        for good in ["a=127.0.0.1:1"], [two + ",c=127.0.0.1:3!"], [two, "--authority=etcd:http://127.0.0.1:4"]:
            assert check(data, *good).returncode == 0, good
        with standalone(data, "--durable") as server:
            fill(Resp(server.port), KEYS[:1])  # the port opens before the journal
            assert check(data, two).returncode == 0, "a log may have a topology with more nodes"


def the_option_is_missing():
    with data_dir() as data, data_dir() as other:
        (other / "conf").write_text("durable no\n")
        for options, variables in (["--durable=no"], {}), ([], {"RINGCACHE_OPT_DURABLE": "no"}), (["--config=%s/conf" % other], {}):
            with standalone(data, "--durable") as server:
                fill(Resp(server.port), KEYS[:1])
            expect_refusal(data, [], "last used with --durable", "--durable=no")
            assert "last used with --durable" in run("--check-config", "--data-dir=%s" % data).stderr
            assert run("--check-config", "--data-dir=%s" % data, "--durable=no").returncode == 0
            with mock.patch.dict(os.environ, variables), standalone(data, "-M", *options) as server:
                assert Resp(server.port).call("DEL", KEYS[0]) == 1 and "--durable" not in server.output()
        for option in "-M", "--sync=always":
            with standalone(data, option) as server:
                server.wait_output("add --durable")


def the_items_do_not_fit():
    with data_dir() as data:
        with standalone(data, "--durable") as server:
            fill(Resp(server.port), KEYS)
            server.kill()
        for options in ["-m6", "--memory-ceiling=6"], ["-I10k"], ["-m4", "--memory-ceiling=7"]:
            expect_refusal(data, ["--durable", *options], "too small", "--durable=no")
        with standalone(data, "--durable", "-m16") as server:
            assert Resp(server.port).call("DBSIZE") == len(KEYS)
        with standalone(data, "--durable=no", "-M", "-m6", "--memory-ceiling=6") as server:
            server.wait_output("set aside")
        with standalone(data, "--durable", "-m6") as server:
            assert 0 < Resp(server.port).call("DBSIZE") < len(KEYS)


def the_journal_is_damaged():
    with data_dir() as data:
        for key in KEYS[:3]:
            with standalone(data, "--durable") as server:
                fill(Resp(server.port), [key])
        for path in sorted(data.glob("journal-*")):
            whole = path.read_bytes()
            for damaged in whole[:1000], whole.replace(b"vvvv", b"vwvv", 1):
                path.write_bytes(damaged)
                expect_refusal(data, ["--durable"], path.name, "damaged")
            path.unlink()
            expect_refusal(data, ["--durable"], path.name, "missing")
            path.write_bytes(whole)
        with standalone(data, "--durable") as server:
            assert Resp(server.port).call("DBSIZE") == 3


def a_node_starts_standalone():
    with durable_nodes.Nodes(sized(1, 3)) as cluster:
        voting.stop(*cluster.nodes)
        expect_refusal(pathlib.Path(cluster.data_dir(cluster.nodes[0])), ["--durable"], "--peers")
        voting.start(*cluster.nodes)
        cluster.expect_warm()


def a_full_disk_gets_no_idle_notes():
    """They would use up the room for a snapshot. Here they would stay in the buffer, two a second."""
    def is_idle():
        before = cluster.journal_stat("buffer_used_bytes")
        time.sleep(1.1)
        return cluster.journal_stat("buffer_used_bytes") == before and set(cluster.journal_stat("state")) == {"full"}

    with preload.library("failing_disk"), durable_nodes.Nodes(1) as cluster:
        orders = pathlib.Path(cluster.data_dir(cluster.nodes[0]) + ".orders")
        orders.write_bytes(b"f")
        testlib.wait_for(is_idle, "an idle journal")
        orders.write_bytes(b"-")
        cluster.change(confirm=False)


def an_overwrite_is_refused():
    with data_dir() as data, standalone(data, "--durable", "-m8") as server, server.connect() as text:
        c = Resp(server.port)
        c.pipeline([("SET", "string", "old"), ("RPUSH", "list", "old"), ("SET", "source", VALUE * 20), ("SADD", "set", *range(30000))])
        dumps = c.pipeline([("DUMP", "source"), ("DUMP", "set")])
        assert len(fill(c, KEYS)) < len(KEYS)
        # A transaction that removes first is admitted. This one takes a third of the reserve.
        assert c.pipeline([("MULTI",), ("DEL", KEYS[0]), *(("COPY", "source", n) for n in range(4)), ("EXEC",)])[-1] == [1] * 5
        for key in "string", "list":
            commands = [("COPY", "source", key, "REPLACE"), ("COPY", "set", key, "REPLACE"), ("SUNIONSTORE", key, "set"),
                        ("BITOP", "NOT", key, "source"), *[("RESTORE", key, 0, dump, "REPLACE") for dump in dumps]]
            for value in VALUE * 20, VALUE * 60:
                commands += [("SET", key, value), ("SET", key, value, "XX", "KEEPTTL"), ("GETSET", key, value), ("MSET", key, value)]
                for head in b"set %s 0 0 %d\r\n", b"ms %s %d\r\n":
                    assert text.ask(head % (key.encode(), len(value)) + value + b"\r\n").startswith(b"SERVER_ERROR")
            for command in commands:
                assert isinstance(c.call(*command), Error), command[0]
        assert c.pipeline([("GET", "string"), ("LPOP", "list"), ("EXISTS", "source", "set")]) == [b"old", b"old", 2]


def status_and_log_of_a_standalone_server():
    def expect(text):
        status, said = testlib.run("-t", "60000", "-s", "127.0.0.1:%d" % server.port, "status", "--check", program=testlib.ringctl_path())
        assert status == 0 and text in said, said
        _, said = testlib.run("-j", "-t", "60000", "-s", "127.0.0.1:%d" % server.port, "status", program=testlib.ringctl_path())
        assert json.loads(said)["durability"]["in_effect"], said

    with data_dir() as data:
        with standalone(data, "--durable") as server, server.connect() as text:
            assert text.set(b"key", b"value") == b"STORED\r\n"
            expect("\ndurability: in effect\n")
            for setting, line in (b"eviction=lru", "are full: cache\n"), (b"journal=no", "journal=no: cache\n"):
                assert text.ask(b"pools set cache,prefix=c:,%s\r\n" % setting) == b"OK\r\n"
                expect("\ndurability: LIMITED")
                expect(line)
                assert text.ask(b"pools remove cache\r\n") == b"OK\r\n"
        with standalone(data, "--durable") as server:
            server.wait_output(" items (keys and internal records) from ")


def limits_change():
    with data_dir() as data, standalone(data, "--durable", "-m32", "--compress") as server, server.connect() as text:
        c, value = Resp(server.port), os.urandom(len(VALUE))
        assert text.ask(b"pools set cache,prefix=i,eviction=lru\r\n") == b"OK\r\n"
        assert fill(c, KEYS, value) == KEYS
        changes = [b"pools set items,prefix=item:,max=4m", b"cache_memlimit 16", b"pools set cache,prefix=ix,eviction=lru", b"pools remove items"]
        for change in sized(changes[:2], changes):
            assert text.ask(change + b"\r\n") == b"OK\r\n", change
            for size in sized([len(value)], [len(value), 9000]):
                fill(c, ["ix%d:%d" % (size, n) for n in range(1200)], value[:size])
            assert c.call("EXISTS", *KEYS) == len(KEYS), change


if __name__ == "__main__":
    voting.run([conflicting_options, check_config_counts_the_voters, the_option_is_missing, the_items_do_not_fit, the_journal_is_damaged,
                a_node_starts_standalone, a_full_disk_gets_no_idle_notes, an_overwrite_is_refused, limits_change,
                status_and_log_of_a_standalone_server], __doc__)
