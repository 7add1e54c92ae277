#!/usr/bin/python3
"""Release 0.4.0 never gets a key of a database above 15, and is kept out only from the first use of one.

    databases.py [--only NAME]
"""

import contextlib
import os
import signal
import sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), name) for name in ("", "../items")]

import release
import paths
import regions
import restartable
import testlib
import voting
from forms import sized
from resp import Resp
from ringctl_runner import run_ringctl

MANY = "--databases=1024"
LOOKALIKES = [b"\xf5\n\xc1%c\x9f\x84k" % form for form in range(256)]


def ask(server, *commands):
    with Resp(server.port) as client:
        return client.pipeline(commands)[-1]


def put(server, db):
    assert ask(server, ("SELECT", db), ("SET", "k", db)) == "OK"


def has(server, db):
    return ask(server, ("SELECT", db), ("GET", "k")) == b"%d" % db


def new_server(*options):
    return paths.standalone(paths.this_build(), MANY, *options)


def journal(old, _):
    def expect_refusal():
        status, errors = testlib.run("-p", "-1", "-l", "127.0.0.1", "-u", "root", "--data-dir=" + path, program=old.server)
        assert status != 0 and "has format 4" in errors, errors

    with paths.directory() as path:
        with new_server("--data-dir=" + path) as server:
            put(server, 15)
        with paths.journaling(old, path) as server:
            assert has(server, 15) and ask(server, *(("SET", key, key) for key in LOOKALIKES)) == "OK"
        with new_server("--data-dir=" + path, "--sync=always") as server:
            assert ask(server, ("MGET", *LOOKALIKES)) == sorted(ask(server, ("KEYS", "*"))) == LOOKALIKES
            put(server, 500)
            assert server.stop(signal.SIGKILL) == -signal.SIGKILL
        expect_refusal()
        with new_server("--data-dir=" + path) as server:
            put(server, 756)
            paths.save_snapshot(server, path)
            assert ask(server, ("SELECT", 756), ("FLUSHDB",)) == "OK"
        expect_refusal()
        with new_server("--data-dir=" + path, "--databases=500") as server:
            server.wait_output("database 500 has keys, which clients cannot reach")
        with new_server("--data-dir=" + path) as server:
            assert has(server, 15) and has(server, 500) and not has(server, 756)


def memory_file(old, _):
    with paths.directory() as path:
        os.chmod(path, 0o777)
        for db in 15, 500:
            with new_server("-e", path + "/memory") as server:
                put(server, db)
            with new_server("-e", path + "/memory") as server:
                assert has(server, 15) and has(server, db) and ask(server, ("SELECT", db), ("DBSIZE",)) == 1
            with paths.standalone(old, "-e", path + "/memory") as server:
                assert server.stats()["curr_items"] == ("1" if db == 15 else "0")


def backup(old, _):
    with paths.directory() as path, new_server() as server, paths.standalone(old) as target:
        for db in 15, 500:
            put(server, db)
            run_ringctl("backup", "%s/%d" % (path, db), at=server.port)
        assert "ITEM" in run_ringctl("backup", path + "/old", at=server.port, program=old.ringctl, status=1).output
        assert "format version 4" in run_ringctl("restore", path + "/500", at=target.port, program=old.ringctl, status=1).output
        assert "0 to 15. Nothing was restored" in run_ringctl("restore", path + "/500", at=target.port, status=1).output
        run_ringctl("restore", path + "/15", at=target.port, program=old.ringctl)
        assert has(target, 15)
        assert ask(server, ("SELECT", 500), ("MOVE", "k", 14)) == 1
        run_ringctl("backup", path + "/14", at=server.port)
        run_ringctl("restore", "--force", path + "/14", at=target.port)
        assert ask(target, ("SELECT", 14), ("GET", "k")) == b"500"


def restart(cluster, node, program):
    voting.stop(node)
    cluster.program = node.program = program or testlib.ringcached_path()
    cluster.launch(node.number, *([] if program else [MANY, "--scripts"]))


def wait_permitted(server):
    testlib.wait_for_value(lambda: ask(server, ("SELECT", 500)), "OK", "database 500")


def old_member(old, _):
    with restartable.Nodes(2, [restartable.STATE_DIR], {0: [MANY]}) as cluster:
        a, b = cluster.nodes
        restart(cluster, b, old.server)
        b.wait_serving()
        cluster.settle()
        assert "node n1 runs a release before 0.5.0" in ask(a, ("SELECT", 16))
        restart(cluster, b, None)
        b.wait_serving()
        wait_permitted(a)
        restart(cluster, b, old.server)
        a.wait_output("runs a release before 0.5.0, and the cluster uses databases above 15")


def members_and_sidecars(old, _):
    with restartable.Nodes(2, [restartable.STATE_DIR], program=old.server) as cluster:
        a, b = cluster.nodes
        sidecar = ["--sidecar", "--join=" + cluster.address_of(0), "--secret=" + cluster.secret.name, "-t", "1"]
        restart(cluster, a, None)
        a.wait_serving()
        cluster.settle()
        for command in ("SELECT", 16), ("MOVE", "k", 500), ("COPY", "k", "k", "DB", 500), ("EVAL", "return redis.call('select', 500)", 0):
            assert "node n1 runs a release before 0.5.0" in ask(a, command)
        assert ask(a, ("MULTI",), ("SELECT", 500), ("SET", "k", 1), ("EXEC",)).startswith("EXECABORT")
        with testlib.Server(*sidecar, MANY) as new:
            assert "permits no database above 15" in ask(new, ("SELECT", 500))
        restart(cluster, b, None)
        b.wait_serving()
        cluster.settle()
        with testlib.Server(*sidecar, program=old.server) as attached:
            testlib.wait_for(lambda: attached.stats("sidecar")["reachable_nodes"] == "2", "the sidecar")
            assert "a sidecar or a following region" in ask(a, ("SELECT", 500))
        wait_permitted(a)
        assert "cannot be rolled back" in cluster.run_ringctl("downgrade", status=1).output
        with testlib.Server(*sidecar) as new:
            wait_permitted(new)
        with testlib.Server(*sidecar, program=old.server) as refused:
            refused.wait_output("rejected this sidecar")


def following_region(old, _):
    east = regions.Region("east", 3, [regions.pool("p", "deletes")], [MANY, "--placement=single"])
    west = regions.Region("west", 1, [regions.pool("p", "deletes", follow="east")])
    west.program = old.server
    with regions.World(east, west) as world:
        world.wait_settled()
        for node in east.nodes:
            assert "a sidecar or a following region" in ask(node, ("SELECT", 500))
        voting.stop(*west.nodes)
        wait_permitted(east)
        voting.start(*west.nodes)
        west.nodes[0].wait_output("databases above 15 need a follower of 0.5.0")


def old_source(old, _):
    east = regions.Region("east", 1, [regions.pool("p", "deletes")])
    west = regions.Region("west", 1, [regions.pool("p", "deletes", follow="east")], [MANY])
    east.program = old.server
    with regions.World(east, west) as world:
        world.wait_settled()
        assert ask(west, ("SELECT", 500), ("SET", "p:1", 1)) == ask(east, ("FLUSHALL",)) == "OK"
        testlib.wait_for(lambda: ask(west, ("SELECT", 500), ("GET", "p:1")) is None, "the flush")


def main():
    directory = release.programs("0.4.0")
    old = paths.Build(directory + "/ringcached", directory + "/ringctl/ringctl")
    testlib.tell([journal, memory_file, backup, old_member, *sized([], [members_and_sidecars, following_region, old_source])],
                 testlib.arguments_of(__doc__), lambda _: contextlib.nullcontext(old))


if __name__ == "__main__":
    main()
