#!/usr/bin/python3
"""Release 0.3.0 never gets a hash whose fields expire: not from a peer, a journal, a memory file or a backup.

    field_expiry.py [--only NAME]
"""

import contextlib
import os
import signal
import sys

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), name) for name in ("", "../items")]

import release
import paths
import restartable
import table
import testlib
import voting
from forms import sized
from resp import Error, Resp

SIZES = {"packed": table.PACKED, "tree": table.SLICES}
HASHES = restartable.KEYS[:20]
FIELD = ("FIELDS", 1, table.members(1)[0])


def write(server, between=lambda: None):
    """The hashes of SIZES get a TTL after BETWEEN. The hash "plain" has had one before."""
    with Resp(server.port) as client:
        for key, count in [*SIZES.items(), ("plain", 2)]:
            assert client.call("HSET", key, *table.flat((member, 1) for member in table.members(count))) == count
        assert client.pipeline([("HEXPIRE", "plain", 1000, *FIELD), ("HPERSIST", "plain", *FIELD)]) == [[1], [1]]
        between()
        for key in SIZES:
            assert client.pipeline([("HEXPIRE", key, 1000, *FIELD), ("HSET", key, "later", 1)]) == [[1], 1]


def lengths(server):
    with Resp(server.port) as client:
        return client.pipeline([("HLEN", key) for key in [*SIZES, "plain"]])


def save_snapshot(server):
    assert server.connect().ask(b"snapshot\r\n") == b"OK\r\n"
    testlib.wait_for(lambda: server.stats("journal")["snapshots"] != "0", "the snapshot")


def journal(old, _):
    with paths.directory() as path:
        with paths.journaling(paths.this_build(), path) as server:
            write(server, lambda: save_snapshot(server))
            paths.crash(paths.this_build(), server)
        with paths.journaling(old, path) as server:
            assert lengths(server) == [0, 0, 2]


def memory_file(old, _):
    for persists in (False, True):
        with paths.directory() as path:
            os.chmod(path, 0o777)
            with paths.standalone(paths.this_build(), "-e", path + "/memory") as server, Resp(server.port) as client:
                write(server)
                for key in SIZES if persists else ():
                    assert client.call("HPERSIST", key, *FIELD) == [1]
                assert client.call("DEL", "tree") == 1  # 0.3.0 refuses its nodes
                assert server.stop(signal.SIGUSR1) == 0
            with paths.standalone(old, "-e", path + "/memory") as server:
                assert lengths(server) == ([table.PACKED + 1, 0, 2] if persists else [0, 0, 0])


def backup(old, _):
    with paths.directory() as path:
        with paths.standalone(paths.this_build()) as server:
            write(server)
            paths.ringctl(paths.this_build(), server, "backup", path + "/cache.rcb")
        for build in (old, paths.this_build()):
            with paths.standalone(old) as server:
                testlib.run("-s", "127.0.0.1:%d" % server.port, "restore", path + "/cache.rcb", program=build.ringctl)
                assert lengths(server)[:2] == [0, 0]


def mixed_cluster(old, _):
    with paths.standalone(paths.this_build()) as server, Resp(server.port) as client:
        write(server)
        dump = client.call("DUMP", "packed")
    with paths.Pair(paths.this_build(), old) as pair, Resp(pair.primary.port) as client:
        assert client.call("HSET", "h", FIELD[2], 1) == 1
        for command in (("HEXPIRE", "h", 1000, *FIELD), ("HGETEX", "h", "EX", 1000, *FIELD), ("HSETEX", "h", "EX", 1000, *FIELD, 2),
                        ("RESTORE", "h", 0, dump, "REPLACE")):
            reply = client.call(*command)
            assert isinstance(reply, Error) and paths.NAMES[1] in reply, reply
        assert client.pipeline([("HTTL", "h", *FIELD), ("HGETDEL", "h", *FIELD)]) == [[-1], [b"1"]]


def refusal(node):
    with Resp(node.port) as client:
        replies = [client.pipeline([("HSET", key, "field", 1), ("HEXPIRE", key, 1000, "FIELDS", 1, "field")])[1] for key in HASHES]
    return next((reply for reply in replies if isinstance(reply, Error) and "0.4.0" in reply), None)


def restart_without_last(cluster):
    a, b, c = cluster.nodes
    voting.stop(c)
    for node in a, b:
        voting.stop(node)
        voting.start(node)
    voting.wait_writable([a, b])


def member_that_is_down(_, __):
    """Only the first TTL needs every member."""
    with restartable.Nodes(3, [restartable.STATE_DIR, restartable.MEMORY_FILE, "--recover-wait=0"]) as cluster:
        a, _, c = cluster.nodes
        with Resp(a.port) as client:
            assert client.call("SET", "marks", "the cluster") == "OK"
        restart_without_last(cluster)
        assert "node n2 has not been reached" in refusal(a)
        voting.start(c)
        cluster.settle()
        assert refusal(a) is None
        restart_without_last(cluster)
        assert refusal(a) is None


def unprepared_rollback(old, _):
    with restartable.Nodes(3, [restartable.STATE_DIR]) as cluster:
        a, b, c = cluster.nodes
        assert refusal(a) is None
        voting.stop(c)
        c.program = old.server
        voting.start(c)
        for node in a, b:
            node.wait_output("runs release 0.3.0, and the cluster may hold hash fields with a TTL")
        assert restartable.drained(a) == {c.name}
        with Resp(a.port) as client:
            assert client.pipeline([("HPERSIST", key, "FIELDS", 1, "field") for key in HASHES]) == [[1]] * len(HASHES)


def main():
    directory = release.programs("0.3.0")
    old = paths.Build(directory + "/ringcached", directory + "/ringctl/ringctl", is_0_3_0=True)
    testlib.tell([journal, memory_file, backup, mixed_cluster, unprepared_rollback, *sized([], [member_that_is_down])],
                 testlib.arguments_of(__doc__), lambda _: contextlib.nullcontext(old))


if __name__ == "__main__":
    main()
