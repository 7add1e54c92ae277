#!/usr/bin/python3
"""An archive that is unpacked over a data directory is a restore. test_mixture.c has the random histories.

    unpacked.py [--only NAME]
"""

import contextlib
import json
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "lib"))

import durable_nodes
import testlib
import voting
from forms import full_story, sized
from resp import Resp
from ringctl_runner import run_ringctl

KEYS = ["key:%d" % n for n in range(sized(2000, 20000))]
LIBRARY = "#!lua name=late\nredis.register_function('one', function() return 1 end)"


@contextlib.contextmanager
def volume():
    with tempfile.TemporaryDirectory(prefix="ringcache-", dir="/dev/shm") as path:
        yield pathlib.Path(path, "data")


def pack(data):
    """tar exits with 1 if a running server has changed a file."""
    assert subprocess.run(["tar", "-C", data, "--warning=none", "-cf", "%s.tar" % data, "."], check=False).returncode in (0, 1)


def unpack(data):
    subprocess.run(["tar", "-C", data, "-xf", "%s.tar" % data], check=True)


def asides(data):
    return sorted(pathlib.Path(data).glob("set-aside-restore-*"))


@contextlib.contextmanager
def serving(data, *options):
    with testlib.ringcached(["-t", "1", "--profile=redis", "--data-dir=%s" % data, *options]) as server, Resp(server.port) as c:
        assert c.call("PING") == "PONG"
        yield server, c


def a_standalone_server_loads_the_archive():
    for options in sized([[]], [[], ["--durable=no"], ["--journal-retain=1h"]]):
        with volume() as data:
            with serving(data, *options) as (_, c):
                c.pipeline([("SET", key, key) for key in KEYS])
                assert c.call("SAVE") == "OK"
                pack(data)
                assert c.pipeline([("DEL", *KEYS), ("SET", "late", "1")]) == [len(KEYS), "OK"]
            for _ in range(3):
                with serving(data, *options) as (_, c):
                    assert c.call("SAVE") == "OK"
            for restores in 1, 2:
                unpack(data)
                refused = run_ringctl("restore", "--dry-run", data, status=1)
                assert "mixes files of two times" in refused.stderr, refused
                with serving(data, *options) as (server, c):
                    assert c.call("MGET", "late", *KEYS) == [None, *map(str.encode, KEYS)]
                    assert len(asides(data)) == restores
                    server.wait_output("the newer files are set aside in %s," % asides(data)[-1])
                    status = json.loads(run_ringctl("--json", "status", at=server.port).stdout)
                    assert [(one["count"], one["path"]) for one in status["restore_asides"]] == [(restores, str(asides(data)[-1]))]
            with serving(data, *options) as (server, c):
                assert "two times" not in server.output()
                run_ringctl("restore", "--add-missing", asides(data)[0], at=server.port)
                assert c.call("GET", "late") == b"1"
                assert str(asides(data)[-1]) in run_ringctl("status", at=server.port).stdout
                for path in asides(data):
                    shutil.rmtree(path)
                testlib.wait_for(lambda: server.stats("losses")["restore_asides"] == "0", "the statistic to follow")


def one_restart_is_enough():
    """The archive of a running server has an empty segment, which must not replace a later run's."""
    with volume() as data:
        with serving(data) as (_, c):
            assert c.pipeline([("SET", "key", "old"), ("SAVE",)]) == ["OK", "OK"]
            testlib.wait_for(lambda: any(path.stat().st_size == 0 for path in data.glob("journal-*.log")), "the spare segment")
            pack(data)
        with serving(data) as (_, c):
            assert c.call("SET", "late", "1") == "OK"
        unpack(data)
        with serving(data) as (server, c):
            assert c.call("MGET", "key", "late") == [b"old", None]
            assert len(asides(data)) == 1, server.output()
            run_ringctl("restore", "--salvage", "--add-missing", asides(data)[0], at=server.port)
            assert c.call("GET", "late") == b"1"


def later_functions_and_settings_are_set_aside():
    for restarts in 0, 1:
        with volume() as data:
            with serving(data) as (server, c):
                before = c.call("CONFIG", "GET", "maxmemory")
                assert c.pipeline([("SET", "key", "old"), ("SAVE",)]) == ["OK", "OK"]
                pack(data)
                assert c.pipeline([("SET", "key", "new"), ("FUNCTION", "LOAD", LIBRARY)]) == ["OK", b"late"]
                run_ringctl("config", "set", "memory-limit", "33m", at=server.port)
            for _ in range(restarts):
                with serving(data) as (_, c):
                    assert c.call("CONFIG", "GET", "maxmemory") != before
            unpack(data)
            with serving(data) as (_, c):
                assert c.pipeline([("GET", "key"), ("FUNCTION", "LIST"), ("CONFIG", "GET", "maxmemory")]) == [b"old", [], before]
            assert (asides(data)[0] / "functions").exists()


@full_story
def a_node_refuses_a_mixture():
    def choose(node, name):
        """Runs the command that the refusal prints."""
        before = cluster.files_of_stopped()
        status, output = testlib.run(*node.options)
        assert status == durable_nodes.EX_CONFIG and "use-current" not in output, output
        assert cluster.files_of_stopped() == before
        subprocess.run(re.search("run: (touch .*/%s)$" % name, output, re.M)[1], shell=True, check=True)

    with durable_nodes.Nodes(3) as cluster:
        voting.stop(*cluster.nodes)
        archived = cluster.model
        for node in cluster.nodes:
            pack(cluster.data_dir(node))
        voting.start(*cluster.nodes)
        cluster.change()
        one = cluster.nodes[0]
        for name in sized([], ["use-empty", "use-restored"]):
            voting.stop(one)
            unpack(cluster.data_dir(one))
            choose(one, name)
            voting.start(one)
            cluster.expect_all()
        voting.stop(*cluster.nodes)
        for node in cluster.nodes:
            unpack(cluster.data_dir(node))
            choose(node, "use-restored")
        cluster.model = archived
        voting.start(*cluster.nodes)
        cluster.expect_warm()
        assert all(asides(cluster.data_dir(node)) for node in cluster.nodes)


if __name__ == "__main__":
    voting.run([a_standalone_server_loads_the_archive, one_restart_is_enough, later_functions_and_settings_are_set_aside,
                a_node_refuses_a_mixture], __doc__)
