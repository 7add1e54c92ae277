#!/usr/bin/python3
"""A backup restores into a cluster with another ring: all samples of table.py, and the libraries of functions.

Each cluster gets the backup of the one before it."""

import paths
import table
import testlib
from forms import sized
from resp import Resp

RINGS = ["--placement=single", "--ring=slots", "--ring=native", "--ring=slots", *sized([], ["--placement=single", "--ring=twemproxy"])]
LIBRARY = "#!lua name=lib\nredis.register_function('size', function(keys) return redis.call('STRLEN', keys[1]) end)"
SAMPLES = [sample for sample in table.SAMPLES if sample.is_in_backups]

# Long keys whose names do not show their slots, and keys at the limits of each form of name.
EDGES = [(db, b"k" * (size - 5) + end) for db in (0, 7) for size in (200, 201, 246, 247, 250, 251, 65536) for end in (b"plain", b"{tag}")]


def write_first_backup(path):
    """Returns whether the build has functions."""
    with paths.standalone(paths.this_build(), "--scripts") as server, Resp(server.port) as c:
        paths.store(server)
        for db, key in EDGES:
            assert c.pipeline([("SELECT", db), ("SET", key, len(key))]) == ["OK", "OK"]
        reply = c.call("FUNCTION", "LOAD", LIBRARY)
        assert reply == b"lib" or "LuaJIT" in reply, reply
        paths.ringctl(paths.this_build(), server, "backup", path)
        return reply == b"lib"


def check(cluster, has_functions):
    with table.Client(cluster.nodes[-1]) as client:
        for sample in SAMPLES:
            client.select(sample)
            table.expect(sample, "the value", table.content(client, sample), sample.value)
            table.expect(sample, "the TTL's presence", client.redis.call("TTL", sample.key) > 0, bool(sample.ms or sample.seconds))
        for db, key in EDGES:
            assert client.redis.pipeline([("SELECT", db), ("GET", key)]) == ["OK", b"%d" % len(key)], (db, len(key), key[-5:])
    for node in cluster.nodes if has_functions else ():
        with Resp(node.port) as c:
            testlib.wait_for(lambda: c.call("FCALL", "size", 1, "medium") == 9000, "the function")
    nodes = cluster.ringctl("status")["nodes"]
    counts = [sum(node[name] for node in nodes) for name in ("own_items", "copy_items")]
    assert counts[0] == counts[1] == len(SAMPLES) + len(EDGES), counts


def main():
    with paths.directory() as directory:
        path = directory + "/cache.rcb"
        has_functions = write_first_backup(path)
        for ring in RINGS:
            with testlib.Cluster(3, [*table.OPTIONS, "--scripts", ring]) as cluster:
                cluster.wait_recovered()
                result = cluster.ringctl("restore", path)
                assert result["stored"] == len(SAMPLES) + len(EDGES) + has_functions, result
                check(cluster, has_functions)
                cluster.ringctl("backup", path)
            print("restored with", ring, flush=True)


main()
