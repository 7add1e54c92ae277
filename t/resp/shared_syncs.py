#!/usr/bin/python3
"""Pipelined writes share their syncs, also with several keys, pops and scripts. The replies are those of a server without a disk."""

import contextlib
import pathlib
import random
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "lib"))
import preload
import restartable
import testlib
import voting
from disks import Disk
from forms import sized
from journaled import DATA_DIR
from resp import Error, Resp

MEMORY = ["-m", "64"]
DURABLE = [*MEMORY, "--sync=always"]
REPEATS = 200

# @ stands for a hash tag.
WRITES = ["LMOVE @l @m LEFT RIGHT", "RPOPLPUSH @m @l", "LPOP @l", "LMPOP 2 @none @l LEFT", "RPUSH @l x y", "SMOVE @s @t 1", "SADD @s 1 2",
          "ZPOPMIN @z", "ZINCRBY @z 1 a", "ZUNIONSTORE @y 2 @z @s", "SINTERSTORE @u @s @t", "MSET @a 1 @b 2", "MSETNX @c 1 @d 2",
          "DEL @c @d", "RENAME @a @c", "COPY @b @a REPLACE", "GETDEL @b", "BITOP OR @d @a @b", "PFMERGE @h @g", "SORT @s STORE @sorted",
          "XADD @x 1-* f v", "XREADGROUP GROUP g c COUNT 1 STREAMS @x >", "LMOVE @s @l LEFT LEFT"]
ONE_PRIMARY = ["MOVE @a 1", "EVAL return(redis.call('INCR',KEYS[1])) 1 @e", "EVAL return(redis.call('INCR',KEYS[1]..'2')) 1 @e"]
OTHERS = ["MGET @a @b @c", "LLEN @m", "EXISTS @a @d", "SUNION @s @t", "PING", "MSET @a 1 @b", "EVALSHA %s 1 @a" % ("0" * 40), "INCR other",
          "RENAME other @a", "BLPOP @l 0", "WATCH @a", "UNWATCH"]


def parsed(lines):
    return [line.replace("@", "{tag}").split() for line in lines]


def compare(c, plain, lines):
    for line, got, expected in zip(lines, c.pipeline(parsed(lines)), plain.pipeline(parsed(lines)), strict=True):
        assert got == expected, (line, got, expected)


def serves_blocked_clients_first(c, port):
    with Resp(port) as consumer:
        consumer.send("BLPOP", "{tag}queue", 0)
        testlib.wait_for(lambda: b"blocked_clients:1" in c.call("INFO", "clients"), "a blocked client")
        assert c.call("RPUSH", "{tag}new", "job") == 1
        assert c.pipeline(parsed(["LMOVE @new @queue LEFT LEFT", "DEL @none @queue"])) == [b"job", 0]
        assert consumer.read() == [b"{tag}queue", b"job"]


def check(nodes, disks, writes):
    chance = random.Random(1)
    with testlib.ringcached(["--profile=redis", *MEMORY]) as reference, Resp(reference.port) as plain:
        for node in nodes:
            with Resp(node.port) as c:
                compare(c, plain, ["RPUSH @l " + " ".join(map(str, range(2000))), "XGROUP CREATE @x g 0 MKSTREAM"])
                for write in writes:
                    before = [disk.syncs() for disk in disks]
                    compare(c, plain, [write, "INCR @n"] * REPEATS)
                    syncs = max(disk.syncs() - count for disk, count in zip(disks, before))
                    assert 0 < syncs < REPEATS // 2, (write, syncs)
                compare(c, plain, chance.choices(writes * 3 + OTHERS, k=sized(500, 5000)))
                serves_blocked_clients_first(c, node.port)


@contextlib.contextmanager
def standalone(*options):
    with tempfile.TemporaryDirectory() as directory:
        disk = Disk(directory + "/data")
        with testlib.ringcached([*options, *DURABLE, disk.option]) as server:
            yield server, disk


def in_cluster(writes, *options):
    with restartable.Nodes(3, [*options, *DURABLE, DATA_DIR]) as cluster:
        check(cluster.nodes, [Disk("%s/%s/data" % (cluster.folder.name, node.name)) for node in cluster.nodes], writes)


def one_server():
    with standalone("--profile=redis") as (server, disk):
        check([server], [disk], WRITES + ONE_PRIMARY)


def one_primary():
    in_cluster(WRITES + ONE_PRIMARY, "--profile=redis")


def several_primaries():
    in_cluster(WRITES, "--durable", "--scripts", "--hash-tags")


def disabled_scripts_do_not_follow():
    with standalone("--durable") as (server, _), Resp(server.port) as c:
        _, script, deleted = c.pipeline(parsed(["LMOVE a b LEFT LEFT", ONE_PRIMARY[1], "DEL a @e"]))
        assert "scripts are disabled" in script and deleted == 0


def a_full_server_admits_each_write():
    with standalone("--profile=redis") as (server, _), Resp(server.port) as c:
        assert c.pipeline([("RPUSH", "jobs", 1, 2), ("SADD", "set", 1)]) == [2, 1]
        replies = c.pipeline([("MSET", n, "x" * 20000, -n, 1) for n in range(1, 4000)])
        assert {reply.split()[0] for reply in replies} == {"OK", "OOM"} and c.call("DBSIZE") == 2 + 2 * replies.count("OK")
        adding = "MSET", "new", "x" * 20000, "other", 1
        testlib.wait_for(lambda: isinstance(c.call("APPEND", c.call("DBSIZE") + 4000, "x" * 20000), Error) and c.call(*adding) != "OK", "a full server")
        replies = c.pipeline([("LMPOP", 1, "jobs", "LEFT"), adding, ("SUNIONSTORE", "copy", "set"), ("DEL", "jobs", "set")])
        assert [reply.split()[0] if isinstance(reply, Error) else reply for reply in replies] == [[b"jobs", [b"1"]], "OOM", "OOM", 2], replies


if __name__ == "__main__":
    with preload.library("failing_disk"):
        voting.run([one_server, one_primary, several_primaries, disabled_scripts_do_not_follow, a_full_server_admits_each_write], __doc__)
