#!/usr/bin/python3
"""The directories of a durable cluster, which an earlier release wrote, load whole, and so do its exports. This needs no git history.

    stored_cluster.py [--only NAME]
    stored_cluster.py --make VERSION    writes cluster-VERSION.tar.xz with that release; run it in the source root

The three nodes have items of every type and form, a cluster-wide setting, a pool and a library of functions.
One has saved a snapshot, and all end with kill -9. The archive has the reads with their replies, in reads.txt.
"""

import ast
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE), str(HERE.parent / "items"), str(HERE.parent / "pools")]

import release
import dense
import paths
import pooling
import redis_items
import stored_samples
import testcluster
import testlib
import voting
from forms import sized
from resp import Resp

VERSIONS = ["0.4.0", "0.5.0"]
OPTIONS = ["--profile=redis", "-B", "auto", "-m", "32", "-t", "1"]
POOL = "hashes,prefix=hash:,min=10%"
LIBRARY = "#!lua name=stored\nredis.register_function('length', function(keys) return redis.call('LLEN', keys[1]) end)"
EXPORTS = {"items.jsonl": [], "items.rdb": ["--release=redis-7.4"]}


class Nodes(testcluster.Nodes):
    """Each start gives the nodes new ports."""

    def __init__(self, path, program=None):
        super().__init__(3, [*OPTIONS, "--durable"], {i: ["--data-dir=%s/n%d" % (path, i)] for i in range(3)}, program=program)
        self.launch_all()
        self.wait()
        voting.wait_writable(self.nodes)
        self.wait_recovered()


def read(server, reads):
    """Hashes and sets have no order."""
    def ordered(command, reply):
        if command == "HGETALL":
            return sorted(zip(reply[::2], reply[1::2]))
        return sorted(reply) if command == "SMEMBERS" else reply
    with Resp(server.port) as client:
        return [(words, ordered(words[0], reply)) for words, reply in zip(reads, client.pipeline(reads))]


def store(node, between):
    """Returns the reads of all items."""
    with Resp(node.port) as client:
        dense.fill(client)
        dense.write(client, [write for write, _, _ in redis_items.cases()])
        dense.write(client, [("SET", "edited", "x" * 5000), ("HSET", "expiring", "a", 1, "b", 2), ("FUNCTION", "LOAD", LIBRARY)])
        between()
        dense.edit(client, 1)
        dense.write(client, [("SETRANGE", "edited", 100, "edit"), ("HPEXPIREAT", "expiring", redis_items.EXPIRES_MS, "FIELDS", 1, "a")])
    return [*((command, letter + key, *rest) for key, _ in dense.KEYS for command, letter, *rest in dense.READS),
            *(words for _, words, _ in redis_items.cases()), ("GET", "edited"), ("HGETALL", "expiring")]


def save_snapshot(node):
    assert node.connect().ask(b"snapshot\r\n") == b"OK\r\n"
    testlib.wait_for(lambda: node.stats("journal")["snapshots"] != "0", "a snapshot")


def make(version):
    build = paths.Build(release.server(version), release.programs(version) + "/ringctl/ringctl")
    with paths.directory() as path:
        cluster = Nodes(path, build.server)
        try:
            first = cluster.nodes[0]
            assert pooling.ask(first, "set " + POOL).startswith("OK")
            paths.ringctl(build, first, "-S", cluster.secret.name, "config", "set", "conn-limit", "777")
            reads = store(first, lambda: save_snapshot(first))
            for name, options in EXPORTS.items():
                paths.ringctl(build, first, "export", "--strict", *options, "%s/%s" % (path, name))
            Path(path, "reads.txt").write_text(repr(read(first, reads)))
        finally:
            voting.power_off(*cluster.nodes)
        stored_samples.pack(path, "cluster", version)


def check(path, server):
    expected = ast.literal_eval(Path(path, "reads.txt").read_text())
    for found, wanted in zip(read(server, [words for words, _ in expected]), expected):
        assert found == wanted, "%.300r instead of %.300r" % (found, wanted)
    with Resp(server.port) as client:
        expires, stays = client.call("HPEXPIRETIME", "expiring", "FIELDS", 2, "a", "b")
        assert abs(expires - redis_items.EXPIRES_MS) < 2000 and stays == -1, (expires, stays)


def directories(path, _):
    for directory in Path(path).glob("n?"):
        (directory / "moved").touch()
    with Nodes(path) as cluster:
        check(path, cluster)
        pooling.converge(cluster.nodes, POOL)
        for node in cluster.nodes:
            assert node.stats("config")["conn-limit"] == "777"
            with Resp(node.port) as client:
                assert client.call("FCALL", "length", 1, "list:600") == 600
        assert not list(Path(path).glob("*/set-aside-*"))


def exports(path, _):
    for name in EXPORTS:
        with testlib.ringcached(OPTIONS) as server:
            paths.ringctl(paths.this_build(), server, "import", "--strict", "%s/%s" % (path, name))
            check(path, server)


def main():
    if len(sys.argv) == 3 and sys.argv[1] == "--make":
        make(sys.argv[2])
        return
    arguments = testlib.arguments_of(__doc__)
    for version in sized(VERSIONS[-1:], VERSIONS):
        testlib.tell([directories, exports], arguments, lambda _: stored_samples.unpack("cluster", version))


if __name__ == "__main__":
    main()
