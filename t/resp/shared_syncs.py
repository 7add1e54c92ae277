#!/usr/bin/python3
"""Pipelined writes share their syncs, whatever the command. The replies are those of a server without a disk."""

import concurrent.futures
import contextlib
import pathlib
import random
import re
import select
import sys
import tempfile
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "lib"))
import preload
import redis_nodes
import restartable
import testlib
import voting
from disks import Disk
from forms import full_story, sized
from journaled import DATA_DIR
from resp import Error, Resp, encode

MEMORY = ["-m", "64"]
DURABLE = [*MEMORY, "--sync=always"]
REPEATS = 40


def table(text):
    return [line.strip() for line in text.replace("\n", "|").split("|") if line.strip()]


# @ stands for a hash tag, and a semicolon ends a command. A command may fail when it is repeated.
WRITES = table("""
    SET @a 1 | SETEX @a 999 1 | PSETEX @a 999999 1 | SETNX @a 1 | GETSET @a 1 | GETEX @a EX 999 | GETDEL @b | DELIFEQ @a 2 | APPEND @text x
    SETRANGE @text 1 y | INCR @a | DECR @a | INCRBY @a 2 | DECRBY @a 2 | INCRBYFLOAT @a 1 | MSET @a 1 @b 2 | MSETNX @c 1 @d 2
    MSETEX 2 @a 1 @b 2 EX 999
    SETBIT @bits 1 1 | BITFIELD @bits INCRBY u8 0 1 | BITOP OR @d @a @b | PFADD @g 1 | PFMERGE @h @g
    DEL @c @d | UNLINK @c @d | RENAME @a @c | RENAMENX @c @a | COPY @b @a REPLACE | RESTORE @c 0 bad | SORT @s STORE @sorted
    EXPIRE @a 999 | PEXPIRE @a 999999 | EXPIREAT @a 9999999999 | PEXPIREAT @a 9999999999000 | PERSIST @a
    HSET @o f 1 | HMSET @o f 1 | HSETNX @o g 1 | HINCRBY @o f 1 | HINCRBYFLOAT @o f 1 | HDEL @o g | HGETDEL @o FIELDS 1 g
    HSETEX @o EX 999 FIELDS 1 f 1 | HGETEX @o EX 999 FIELDS 1 f | HEXPIRE @o 999 FIELDS 1 f | HPEXPIRE @o 999999 FIELDS 1 f
    HEXPIREAT @o 9999999999 FIELDS 1 f | HPEXPIREAT @o 9999999999000 FIELDS 1 f | HPERSIST @o FIELDS 1 f
    LMOVE @l @m LEFT RIGHT | RPOPLPUSH @m @l | LPOP @l | RPOP @l | LMPOP 2 @none @l LEFT | RPUSH @l x y | LPUSH @l x | LPUSHX @l x | RPUSHX @l x
    LINSERT @l BEFORE x y | LREM @l 1 y | LSET @l 0 z | LTRIM @l 0 -2 | LMOVE @s @l LEFT LEFT
    BLMOVE @l @m LEFT RIGHT 0 | BRPOPLPUSH @l @m 0 | BLPOP @l 0 | BRPOP @none @l 0 | BLMPOP 0 1 @l LEFT COUNT 2 | BLPOP @o 0 | BLPOP @l bad
    SADD @s 1 2 | SMOVE @s @t 1 | SREM @t 2 | SPOP @none | SINTERSTORE @u @s @t | SUNIONSTORE @u @s @t | SDIFFSTORE @u @s @t
    ZADD @z 1 b | ZINCRBY @z 1 a | ZPOPMIN @z | ZPOPMAX @z | ZMPOP 1 @z MIN | ZREM @z b | ZREMRANGEBYLEX @y - + | ZREMRANGEBYRANK @z 0 0
    ZREMRANGEBYSCORE @z 1 1 | ZUNIONSTORE @y 2 @z @s | ZINTERSTORE @y 2 @z @s | ZDIFFSTORE @y 2 @z @s | ZRANGESTORE @y @z 0 1
    BZPOPMIN @due 0 | BZPOPMAX @due 0 | BZMPOP 0 2 @none @due MIN
    GEOADD @geo 1 1 p | GEOSEARCHSTORE @y @geo FROMMEMBER p BYRADIUS 1 km | GEORADIUS @geo 1 1 1 km STORE @y | GEORADIUSBYMEMBER @geo p 1 km STORE @y
    XADD @x 1-* f v | XREADGROUP GROUP g c COUNT 1 STREAMS @x > | XADD @x 1-* f v; XREADGROUP GROUP g c BLOCK 0 STREAMS @x >
    XACK @x g 1-1 | XCLAIM @x g d 0 1-2 | XAUTOCLAIM @x g d 0 0 COUNT 1 | XDEL @x 1-3 | XTRIM @x MAXLEN 50 | XSETID @x 0-1
    XGROUP CREATE @x h 0; XGROUP SETID @x h 0; XGROUP CREATECONSUMER @x h c; XGROUP DELCONSUMER @x h c; XGROUP DESTROY @x h
    MULTI; SADD @queues q; LPUSH @q job; EXEC | MULTI; SETEX @result 999 1; PUBLISH done 1; EXEC | MULTI; GET @n; DEL @c; EXEC
    MULTI; LMOVE @l @m LEFT RIGHT; BLPOP @none 0; SUNION @s @t; INCR @o; PING; EXEC | MULTI; INCR @n; EXEC; MULTI; GET @n; EXEC""")
ONE_PRIMARY = table("""
    MOVE @a 1 | EVAL return(redis.call('INCR',KEYS[1])) 1 @e | EVAL return(redis.call('INCR',KEYS[1]..'2')) 1 @e
    MULTI; INCR one; SELECT 1; INCR one; RENAME one other; EXEC; SELECT 0
    MULTI; EVAL return(redis.call('INCR',KEYS[1])) 1 @e; INCR @e; EVAL return(redis.call('INCR',KEYS[1]..'2')) 1 @e; EXEC
    EVAL return(redis.call('INCR',ARGV[1])) 0 @e | MULTI; EVAL return(redis.call('INCR',ARGV[1])) 0 @n; EXEC
    MULTI; INCR @e; EVAL_RO return(redis.call('GET',ARGV[1])) 0 @n; EXEC""")
OTHERS = table("""
    MGET @a @b @c | LLEN @m | EXISTS @a @d | SUNION @s @t | PING | MSET @a 1 @b | INCR other | RENAME other @a | BLPOP @none 0.001
    BLMOVE @none @l LEFT LEFT 0.001 | XREADGROUP GROUP g c BLOCK 1 STREAMS @x > | WATCH @a | UNWATCH | EXEC | MULTI; EXEC | MULTI; PING; EXEC
    EVAL return(1) 0 | EVAL return(redis.call('GET',ARGV[1])) -1 | EVAL return(redis.call('GET',ARGV[1])) 2 @a
    MULTI; INCR @n; DISCARD | MULTI; INCR @n; INCR; EXEC | MULTI; INCR @n; MULTI; EXEC | MULTI; INCR @n; MSET @a 1 @b; EXEC
    MULTI; INCR @n; WATCH @a; EXEC | MULTI; INCR @n; INCR other; EXEC | WATCH @n; INCR @n; MULTI; INCR @n; EXEC""") + ["EVALSHA %s 1 @a" % ("0" * 40)]

# These change a whole database or the functions, or run like EVAL.
UNLISTED = {"FLUSHDB", "FLUSHALL", "FLUSH_PREFIX", "SWAPDB", "FUNCTION", "EVALSHA", "FCALL"}


def parsed(lines, tag="{tag}"):
    return [command.replace("@", tag).split() for line in lines for command in line.split(";")]


def compare(c, plain, commands):
    for command, got, expected in zip(commands, c.pipeline(commands), plain.pipeline(commands), strict=True):
        assert got == expected, (command, got, expected)


@contextlib.contextmanager
def syncing_less(disks, limit, what):
    before = [disk.syncs() for disk in disks]
    yield
    syncs = max(disk.syncs() - count for disk, count in zip(disks, before))
    assert 0 < syncs < limit, (what, syncs)


def expect_shared_syncs(c, plain, disks, write):
    """On a busy machine a pipeline can take more syncs, so the count may be repeated. Without convoys, each has REPEATS syncs or more."""
    counts = []
    while not counts or counts[-1] >= REPEATS // 2:
        assert len(counts) < 6, (write, counts)
        before = [disk.syncs() for disk in disks]
        compare(c, plain, parsed([write, "INCR @n"] * REPEATS))
        counts.append(max(disk.syncs() - count for disk, count in zip(disks, before)))
    assert counts[-1] > 0, write


def await_blocked(c):
    testlib.wait_for(lambda: b"blocked_clients:1" in c.call("INFO", "clients"), "a blocked client")


def send(c, lines):
    c.socket.sendall(b"".join(encode(*words) for words in parsed(lines)))


def serves_blocked_clients_first(c, port):
    for lines, replies in ((["LMOVE @new @queue LEFT LEFT", "DEL @none @queue"], [b"job", 0]),
                           (["LMOVE @new @queue LEFT LEFT", "BLPOP @queue 0.001", "DEL @new"], [b"job", None, 0]),
                           (["EVAL return(redis.call('RPOPLPUSH',ARGV[1],ARGV[2])) 0 @new @queue", "DEL @none @queue"], [b"job", 0]),
                           (["MULTI; LMOVE @new @queue LEFT LEFT; EXEC", "MULTI; DEL @new; DEL @queue; EXEC"],
                            ["OK", "QUEUED", [b"job"], "OK", "QUEUED", "QUEUED", [0, 0]])):
        with Resp(port) as consumer:
            consumer.send("BLPOP", "{tag}queue", 0)
            await_blocked(c)
            assert c.call("RPUSH", "{tag}new", "job") == 1
            assert (got := c.pipeline(parsed(lines))) == replies, got
            assert consumer.read() == [b"{tag}queue", b"job"]


def followers_wait_behind_a_blocked_command(c, port):
    for before in [], ["RPOP @none"]:
        with Resp(port) as consumer:
            send(consumer, [*before, "BRPOP @queue 0", "MSET @after 1 @later 1"])
            await_blocked(c)
            assert c.call("EXISTS", "{tag}after") == 0 and c.call("RPUSH", "{tag}queue", "job") == 1
            assert [consumer.read() for _ in range(len(before) + 2)][-2:] == [[b"{tag}queue", b"job"], "OK"]
            assert c.call("DEL", "{tag}after") == 1


def check(nodes, disks, writes):
    """The short form sends the single commands through one node only: the last, which is not the single primary."""
    chance = random.Random(1)
    with testlib.ringcached(["--profile=redis", *MEMORY]) as reference, Resp(reference.port) as plain:
        for node in nodes:
            with Resp(node.port) as c:
                compare(c, plain, parsed(["RPUSH @l " + " ".join(map(str, range(4000))), "XGROUP CREATE @x g 0 MKSTREAM",
                                          "ZADD @due " + " ".join(map(str, range(4000))), "HSET @o f 1"]))
                for write in writes:
                    if sized(node is nodes[-1] or write.startswith(("MULTI", "BL", "LMOVE")), True):
                        expect_shared_syncs(c, plain, disks, write)
                compare(c, plain, parsed(chance.choices([*(w for w in writes if "BLOCK 0" not in w), *OTHERS], k=sized(500, 5000))))
                compare(c, plain, parsed(["UNWATCH"]))
                serves_blocked_clients_first(c, node.port)
                followers_wait_behind_a_blocked_command(c, node.port)


@contextlib.contextmanager
def standalone(*options):
    with tempfile.TemporaryDirectory() as directory:
        disk = Disk(directory + "/data")
        with testlib.ringcached([*options, *DURABLE, disk.option]) as server:
            yield server, disk


@contextlib.contextmanager
def three_nodes(*options, own_options=None):
    with restartable.Nodes(3, [*options, *DURABLE, DATA_DIR], own_options) as cluster:
        yield cluster, [Disk("%s/%s/data" % (cluster.folder.name, node.name)) for node in cluster.nodes]


def every_write_is_listed():
    listed = {words[0] for words in parsed(WRITES + ONE_PRIMARY)}
    with testlib.ringcached(["--profile=redis", *MEMORY]) as server, Resp(server.port) as c:
        writes = {name.decode().upper() for name, _, flags, *_ in c.call("COMMAND") if "write" in flags}
    assert len(writes) > 100 and writes <= listed | UNLISTED, writes - listed - UNLISTED


def one_server():
    with standalone("--profile=redis") as (server, disk):
        check([server], [disk], WRITES + ONE_PRIMARY)


@full_story
def one_primary():
    with three_nodes("--profile=redis") as (cluster, disks):
        check(cluster.nodes, disks, WRITES + ONE_PRIMARY)
        with Resp(cluster.nodes[-1].port) as c:
            info = "EVAL", "return string.match(redis.call('INFO', 'server'), 'tcp_port:(%d+)')", 0
            replies = c.pipeline([("RPOP", "none"), info, ("INCR", "n")])
            assert replies[1] == c.call(*info), "a script without keys has left its node"


def several_primaries():
    ports = [redis_nodes.new_ports() for _ in range(3)]
    with three_nodes("--profile=redis-cluster", own_options=dict(enumerate(map(redis_nodes.options_of, ports)))) as (cluster, disks):
        check(cluster.nodes, disks, WRITES)
        tags = tags_of(cluster, cluster.nodes[0])
        lines = ["MULTI; RPUSH @a 1; RPUSH @a 2; EXEC", "LMOVE @a @b LEFT LEFT", "BLPOP @a 0", "DEL @a @b"]
        for port in cluster.nodes[0].port, cluster.nodes[1].port, ports[0].cluster:
            with Resp(port) as c, syncing_less(disks, REPEATS, "several hash tags"):
                replies = c.pipeline([words for tag in tags * REPEATS for words in parsed(lines, tag)])
                assert replies == [reply for tag in tags * REPEATS
                                   for reply in ("OK", "QUEUED", "QUEUED", [1, 2], b"1", [tag.encode() + b"a", b"2"], 1)]
        with Resp(ports[1].cluster) as c:
            replies = c.pipeline(parsed(lines[:1] * 2, tags[0]))
            assert [reply.split()[0] for reply in replies] == ["OK", "MOVED", "MOVED", "EXECABORT"] * 2, replies
        blocks_for_several_primaries(cluster, disks)


def blocks_for_several_primaries(cluster, disks):
    tags = [tag + "lane" for node in cluster.nodes for tag in tags_of(cluster, node)]
    count = "MULTI; INCR @a; EXPIRE @a 999; EXEC"
    # A long reply makes a primary skip the rest of its blocks.
    lines = [count] * 30 + ["MULTI; GET @a; EXEC", "MULTI; HSET @a f 1; DECR @a; EXEC", "MULTI; INCR @a; GET @large; EXEC"] * 2
    ordered = ["INCR @a", "PING", "MULTI; RPUSH @l 1; INCR @a; EXEC", "MULTI; DEL @a @l; EXEC", "MULTI; INCR @a; INCR apart; EXEC"]
    chance = random.Random(1)
    with testlib.ringcached(["--profile=redis", *MEMORY]) as reference, Resp(reference.port) as plain, Resp(cluster.nodes[0].port) as c:
        compare(c, plain, [("SET", tag + "large", "x" * 300000) for tag in tags])
        with syncing_less(disks, REPEATS * 2, "several primaries"):
            compare(c, plain, [words for tag in tags * REPEATS for words in parsed([count], tag)])
        for choices in lines, lines + ordered:
            compare(c, plain, [words for line in chance.choices(choices, k=sized(150, 1500)) for words in parsed([line], chance.choice(tags))])
        first, second = tags[0] + "new", tags[2] + "new"
        with Resp(cluster.nodes[1].port) as reader, disks[0].hanging():
            commands = parsed([count], first) + parsed([count, "MULTI; RPUSH @l 1; EXEC"], second)
            c.socket.sendall(b"".join(encode(*words) for words in commands))
            testlib.wait_for(lambda: reader.call("EXISTS", second + "a") == 1, "the second block")
            assert reader.call("EXISTS", second + "l") == 0, "a push has passed an unconfirmed write"
        assert [c.read() for _ in commands][3:] == [[1, 1], "OK", "QUEUED", "QUEUED", [1, 1], "OK", "QUEUED", [1]]
        hung, healthy = tags[0], tags[3]
        assert c.pipeline([("RPUSH", tag + "jobs", "job") for tag in (healthy, hung)]) == [1, 1]
        with disks[0].hanging():
            c.socket.sendall(b"".join(encode(*words) for tag in (healthy, hung) for words in parsed(["MULTI; LPOP @jobs; EXEC"], tag)))
            assert [c.read(), c.read(), c.file.peek().count(b"job")] == ["OK", "QUEUED", 1], "a pop's reply has waited for another primary"
            assert c.read() == [b"job"]
        assert [c.read() for _ in range(3)] == ["OK", "QUEUED", [b"job"]]


def tags_of(cluster, primary):
    """Two hash tags of PRIMARY, with each other node as the first replica."""
    tags = [b"{%d}" % n for n in range(100)]
    return [next(tag.decode() for tag in tags if cluster.keys_of(primary, node, among=[tag])) for node in cluster.nodes if node is not primary]


def a_lost_replica_fails_only_its_own_tags():
    for more in [], ["--min-replicas=1"]:
        with restartable.Nodes(3, ["--hash-tags", "--sync-replicas=1", "--failover=off", "--failover-wait=0", *more]) as cluster:
            primary, _, lost = cluster.nodes
            good, bad = tags_of(cluster, primary)
            lost.kill()
            with Resp(primary.port) as c:
                assert isinstance(c.call("MSET", bad + "a", 1, bad + "b", 1), Error)
                replies = c.pipeline([words for tag in (good, bad, good) for words in parsed(["MSET @a 1 @b 1"], tag)])
                assert [isinstance(reply, Error) for reply in replies] == [False, True, False], replies


def count_in_blocks(port, tags, block, counts, over):
    """Each block is whole, keeps its place, and is executed once if it has a reply. COUNTS has the last reply for each tag."""
    unsure = dict.fromkeys(tags, 0)
    with Resp(port) as c:
        while not over.is_set():
            blocks = [parsed([block], tag) for tag in tags * 20]
            for tag, reply in zip(tags * 20, c.pipeline([words for commands in blocks for words in commands])[3::4]):
                if isinstance(reply, Error):
                    unsure[tag] += 1
                    continue
                assert reply[0] == reply[1] and 1 <= reply[0] - counts[tag] <= 1 + unsure[tag], (reply, counts[tag], unsure[tag])
                counts[tag], unsure[tag] = reply[0], 0


@full_story
def mixed_convoys_survive_kills():
    with three_nodes("--durable", "--hash-tags") as (cluster, _), concurrent.futures.ThreadPoolExecutor(3) as pool:
        primary, *others = cluster.nodes
        tags = [[tag + node.name for tag in tags_of(cluster, primary)] for node in others]
        spread = [tag + "spread" for node in cluster.nodes for tag in tags_of(cluster, node)]
        counts, over = dict.fromkeys(tags[0] + tags[1] + spread, 0), threading.Event()
        clients = [pool.submit(count_in_blocks, node.port, own, "MULTI; INCR @a; RPUSH @b x; EXEC", counts, over) for node, own in zip(others, tags)]
        clients.append(pool.submit(count_in_blocks, others[0].port, spread, "MULTI; INCR @a; INCR @b; EXEC", counts, over))

        def await_progress():
            before = dict(counts)
            testlib.wait_for(lambda: any(c.done() and c.result() for c in clients) or all(counts[tag] > before[tag] + 100 for tag in counts), "counting")

        try:
            for _ in range(5):
                await_progress()
                primary.kill()
                await_progress()
                voting.start(primary)
                cluster.settle()
            await_progress()
        finally:
            over.set()
        for client in clients:
            client.result()


@full_story
def hoarders_with_several_primaries_are_closed():
    """The short reply of another primary is the last to be confirmed."""
    with restartable.Nodes(3, ["--durable", "--hash-tags", "-m", "256", DATA_DIR]) as cluster, contextlib.ExitStack() as stack:
        near, _, far = cluster.nodes
        long, short = tags_of(cluster, near)[0], tags_of(cluster, far)[0]
        disk = Disk("%s/%s/data" % (cluster.folder.name, far.name))
        read = "MULTI; INCR %sn; LRANGE %sl 0 -1; EXEC" % (long, long)
        c = stack.enter_context(Resp(near.port))
        for _ in range(10):
            c.call("RPUSH", long + "l", *["x" * 1000] * 3000)
        for n in range(1, 21):
            with disk.hanging():
                send(stack.enter_context(Resp(near.port)), [read, "MULTI; INCR %sn; EXEC" % short])
                testlib.wait_for(lambda n=n: c.call("GET", long + "n") == b"%d" % n, "the first block")
                assert c.call("SET", long + "confirmed", n) == "OK"
        testlib.wait_for(lambda: len(c.pipeline(parsed([read]))[-1][1]) == 30000, "room for a long reply")


def commands_are_counted_once():
    lines = ["MULTI; RPUSH @l 1 2; INCR @l; EXEC", "BLPOP @l 0", "BLPOP @l 0", "BLPOP @l 0.001", "BLPOP @l bad", "INCR @n"] * 5
    counts = []
    with standalone("--profile=redis") as (server, _), testlib.ringcached(["--profile=redis", *MEMORY]) as reference:
        for port in server.port, reference.port:
            with Resp(port) as c:
                c.pipeline(parsed(lines))
                counts.append(re.sub(rb"usec\w*=[\d.]+", b"", c.call("INFO", "commandstats", "errorstats")))
    assert counts[0] == counts[1], counts


def skipped_followers_shorten_the_next_convoy():
    with standalone("--profile=redis") as (server, disk), Resp(server.port) as c, Resp(server.port) as reader:
        assert c.call("SET", "large", "x" * 300000) == "OK"
        c.pipeline(parsed(["DEL @a @b", "GET large"] * 12 + ["MSET @a 1 @b 1"] * 4))
        with disk.hanging():
            send(c, ["DEL @a @b"] + ["INCR @n"] * 400)
            testlib.wait_for(lambda: reader.call("EXISTS", "{tag}n") == 1, "the first convoy")
            assert int(reader.call("GET", "{tag}n")) < 70
            assert not select.select([c.socket], [], [], 0)[0], "a reply has come before its sync"
        assert [c.read() for _ in range(401)] == [2, *range(1, 401)]


def skipped_followers_are_audited_once():
    """The large replies make the primary skip the rest of each convoy."""
    kinds = ["INCR @n%d", "MULTI; SET @n%d 1; EXEC", "MSET @n%d 1 @a 1", "GET @n%d", "EVAL return 1 @n%d", "BLPOP @n%d list 0.001"]
    with standalone("--profile=redis", "--audit-keys=*") as (server, _), Resp(server.port) as c:
        assert c.call("SET", "large", "x" * 300000) == "OK"
        c.pipeline(parsed([line for n in range(60) for line in ("DEL @a @b", "GET large", kinds[n % len(kinds)] % n)]))
        assert c.call("TYPE", "last") == "none"
        testlib.wait_for(lambda: "type last" in server.output(), "the audit log")
        assert re.findall(r"audit: .* \{tag\}n(\d+)$", server.output(), re.M) == [str(n) for n in range(60)]
        assert server.output().count("get large") == 60


@full_story
def blocks_before_a_pop_fail_in_time():
    with standalone("--profile=redis") as (server, disk), Resp(server.port) as c:
        assert c.call("RPUSH", "{tag}l", "job") == 1
        with disk.hanging():
            send(c, ["MULTI; INCR @n; SELECT 1; EXEC", "MULTI; INCR @n; EXEC", "MULTI; LPOP @l; EXEC"])
            replies = [c.read() for _ in range(7)]
            assert all("not synced to disk in time" in replies[i] for i in (3, 6)), replies
        assert [c.read() for _ in range(3)] == ["OK", "QUEUED", [b"job"]]


def a_block_follows_a_reply_that_waits():
    with standalone("--profile=redis") as (server, disk), Resp(server.port) as c, Resp(server.port) as reader:
        assert c.call("PING") == "PONG"
        with disk.hanging():
            send(c, ["RPUSH @l 1", "MULTI; LLEN @l; EXEC", "MULTI; INCR @n; EXEC"])
            testlib.wait_for(lambda: reader.call("EXISTS", "{tag}n") == 1, "the writes")
        assert [c.read() for _ in range(7)] == [1, "OK", "QUEUED", [1], "OK", "QUEUED", [1]]


def a_script_is_finished_only_after_a_write_of_its_block():
    slow = "EVAL", "local function now() local t = redis.call('TIME') return t[1] + t[2] / 1e6 end " \
        "local last = now() + 0.3 repeat until now() > last return 1", 1, "k"
    with standalone("--profile=redis", "--script-timeout=50", "--max-script-time=50") as (server, _), Resp(server.port) as c:
        assert c.call("SCRIPT", "LOAD", slow[1])
        replies = c.pipeline([("RPOPLPUSH", "a", "b"), ("MULTI",), ("INCR", "n"), slow, ("EXEC",)])
        assert replies[-1] == [1, 1], replies
        replies = c.pipeline([("RPOPLPUSH", "a", "b"), ("INCR", "n"), ("MULTI",), slow, ("INCR", "n"), ("EXEC",)])
        assert "Script stopped" in replies[-1][0] and replies[-1][1] == 3, replies


def disabled_scripts_do_not_follow():
    with standalone("--durable") as (server, _), Resp(server.port) as c:
        _, script, deleted = c.pipeline(parsed(["LMOVE a b LEFT LEFT", ONE_PRIMARY[1], "DEL a @e"]))
        assert "scripts are disabled" in script and deleted == 0


def codes(replies):
    return [reply.split()[0] if isinstance(reply, Error) else reply for reply in replies]


def blocks_are_admitted_one_by_one(c, disk):
    """The server is full. An update of the hash `job` lets its block take a quarter of the reserve, so that it stays full."""
    assert c.pipeline([("MULTI",), ("HSET", "job", "n", 0), *(("SET", "more%d" % n, "x" * 20000) for n in range(250)), ("EXEC",)])[-1][-1] == "OK"
    script = "EVAL return(redis.call('INCR',KEYS[1])) 1 scripted"
    blocks = [("HINCRBY job n 1; INCR updated", lambda n: [n, n]), ("INCR refused; PING; DEL job", lambda n: "OOM"),
              ("SREM none 1; INCR removed", lambda n: [0, n]), ("GET job; HSET other n 1", lambda n: "OOM"),
              ("DEL none; " + script, lambda n: [0, n]), (script + "; INCR refused", lambda n: "OOM"),
              ("DEL none; INCR tidied", lambda n: [0, n])]
    commands = parsed(["MULTI; %s; EXEC" % block for block, _ in blocks])
    for kind in "alone", "pipelined":
        rounds = range(1, 2) if kind == "alone" else range(2, REPEATS)
        with syncing_less([disk], REPEATS, kind):
            replies = [c.call(*words) for words in commands] if kind == "alone" else c.pipeline(commands * len(rounds))
        got = [reply for words, reply in zip(commands * len(rounds), codes(replies), strict=True) if words == ["EXEC"]]
        assert got == [reply(n) for n in rounds for _, reply in blocks], got
    replies = c.pipeline(parsed(["MULTI; DEL none; EXEC", "MULTI; INCR refused; SELECT 1; EXEC", "HINCRBY job n 1"]))
    assert codes(replies[-2:]) == ["OOM", REPEATS] and c.call("EXISTS", "refused", "other") == 0, replies


def a_full_server_admits_each_write():
    with standalone("--profile=redis") as (server, disk), Resp(server.port) as c:
        assert c.pipeline([("RPUSH", "jobs", 1, 2), ("SADD", "set", 1), ("HSET", "job", "n", 0)]) == [2, 1, 1]
        replies = c.pipeline([("MSET", n, "x" * 20000, -n, 1) for n in range(1, 4000)])
        assert {reply.split()[0] for reply in replies} == {"OK", "OOM"} and c.call("DBSIZE") == 3 + 2 * replies.count("OK")
        adding = "MSET", "new", "x" * 20000, "other", 1
        testlib.wait_for(lambda: isinstance(c.call("APPEND", c.call("DBSIZE") + 4000, "x" * 20000), Error) and c.call(*adding) != "OK", "a full server")
        blocks_are_admitted_one_by_one(c, disk)
        replies = c.pipeline([("LMPOP", 1, "jobs", "LEFT"), adding, ("SUNIONSTORE", "copy", "set"), ("DEL", "jobs", "set")])
        assert codes(replies) == [[b"jobs", [b"1"]], "OOM", "OOM", 2], replies
        replies = c.pipeline([("MULTI",), ("DEL", "none"), ("EXEC",), ("MULTI",), adding, ("DEL", 2), ("EXEC",)])
        assert replies[2] == [0] and replies[6].startswith("OOM") and c.call("EXISTS", 2) == 1, replies


if __name__ == "__main__":
    with preload.library("failing_disk"):
        voting.run([every_write_is_listed, one_server, one_primary, several_primaries, a_lost_replica_fails_only_its_own_tags,
                    mixed_convoys_survive_kills, hoarders_with_several_primaries_are_closed, commands_are_counted_once,
                    skipped_followers_shorten_the_next_convoy, skipped_followers_are_audited_once,
                    blocks_before_a_pop_fail_in_time, a_block_follows_a_reply_that_waits, a_script_is_finished_only_after_a_write_of_its_block,
                    disabled_scripts_do_not_follow, a_full_server_admits_each_write], __doc__)
