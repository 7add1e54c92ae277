#!/usr/bin/python3
"""--sync=always: no write is acknowledged while its sync is withheld, or after the sync has failed.

    sync_always.py [--only NAME]
"""

import contextlib
import os
import select
import signal
import socket
import struct
import sys
import tempfile

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "lib"))
import preload
import testlib
import voting
from certificates import has_uring
from disks import Disk
from resp import Resp
from web import ask, http_port

ALWAYS = ["-m", "64", "-t", "1", "--sync=always"]
STORED = b"STORED\r\n"
NOT_SYNCED = b"SERVER_ERROR changed in memory, but not synced to disk in time\r\n"
NOT_REPLICATED = b"SERVER_ERROR stored here, but not copied in time\r\n"
LARGE = b"7" * 900000
BINARY_SET = struct.pack("!BBHBBHIIQ", 0x80, 1, 4, 8, 0, 0, 13, 0, 0) + bytes(8) + b"KEY!2"

# A request for the key KEY!, whose value is 1, and how its reply begins.
WRITES = [
    (b"set KEY! 0 0 1\r\n2\r\n", STORED),
    (b"set KEY! 0 0 1 noreply\r\n2\r\nversion\r\n", b"VERSION"),
    (b"set KEY! 0 0 %d\r\n%s\r\n" % (len(LARGE), LARGE), STORED),
    (b"set KEY! 0 0 1\r\n2\r\nquit\r\n", STORED),
    (b"append KEY! 0 0 1\r\n2\r\n", STORED),
    (b"incr KEY! 1\r\n", b"2\r\n"),
    (b"touch KEY! 1000\r\n", b"TOUCHED\r\n"),
    (b"gat 1000 KEY! KEY!\r\n", b"VALUE"),
    (b"delete KEY!\r\n", b"DELETED\r\n"),
    (b"mg KEY! T1000 v\r\n", b"VA 1\r\n"),
    (b"ms KEY! 1 q\r\n2\r\nmn\r\n", b"MN\r\n"),
    (b"md KEY!\r\n", b"HD\r\n"),
    (b"*5\r\n$4\r\nMSET\r\n$4\r\nKEY!\r\n$1\r\n2\r\n$4\r\nKEY!\r\n$1\r\n3\r\n", b"+OK\r\n"),
    (BINARY_SET, b"\x81\x01\0\0\0\0\0\0"),
]


def is_silent(c):
    return not c.buffer and not select.select([c.socket], [], [], 0)[0]


def unread(connection):
    return connection.recv(100, socket.MSG_PEEK) if select.select([connection], [], [], 0)[0] else b""


def is_unchanged(c, key):
    reply = c.ask(b"mg %s s t\r\n" % key)
    return reply == b"HD s1 t-1\r\n" and c.get(key) == b"1"


def begin_writes(node, keys, writes):
    """Sends each write on a connection of its own. Returns the connections once all writes are executed."""
    clients = [node.connect() for _ in writes]
    for c, key, (request, _) in zip(clients, keys, writes):
        c.send(request.replace(b"KEY!", key))
    with node.connect() as reader:
        testlib.wait_for(lambda: not any(is_unchanged(reader, key) for key in keys[:len(writes)]), "executed writes")
        reader.ask(b"version\r\n")  # the worker has ended the turn of the last write
    return clients


def expect_replies(clients, writes):
    for c, (request, reply) in zip(clients, writes):
        assert c.exactly(len(reply)) == reply, request[:40]


def fill(node, keys):
    with node.connect() as c:
        for key in keys:
            assert c.set(key, b"1") == STORED


def wait_counted(node, name, count):
    testlib.wait_for(lambda: int(node.stats()[name]) >= count, "%d of %s" % (count, name))


def stop_clock(server):
    """Then a slow test does not run into the limit for a held reply. Release builds answer ERROR."""
    server.connect().ask(b"debugtime p\r\n")


# ---------------------------------------------------------------- a standalone server

def every_write_waits(setup, chance):
    server, disk = setup
    keys = [b"k%03d" % n for n in range(len(WRITES))]
    fill(server, keys)
    stop_clock(server)
    with disk.hanging():
        clients = begin_writes(server, keys, WRITES)
        clients[0].no_more()
        leaver = server.connect()
        leaver.send(b"delete absent\r\n")
        wait_counted(server, "delete_misses", 1)
        leaver.reset()
        assert [request[:40] for c, (request, _) in zip(clients, WRITES) if not is_silent(c)] == []
    expect_replies(clients, WRITES)


def every_write_waits_with_io_uring(setup, chance):
    every_write_waits(setup, chance)


def flush_and_rest_wait(setup, chance):
    server, disk = setup
    fill(server, [b"a"])
    stop_clock(server)
    flusher, reader, web = server.connect(), server.connect(), server.connect(port=http_port(server))
    with disk.hanging():
        flusher.send(b"flush_all\r\n")
        testlib.wait_for(lambda: reader.get(b"a") is None, "the flush")
        web.send(b"PUT /v1/cache/b HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n2")
        testlib.wait_for(lambda: ask(http_port(server), "/v1/cache/b")[0] == 200, "the write over HTTP")
        assert is_silent(flusher) and is_silent(web)
    assert flusher.line() == b"OK\r\n" and web.line().startswith(b"HTTP/1.1 204")


def redis_flushes_wait(setup, chance):
    """Also as a part of EXEC. If the sync is late, each gets one error in place of its reply."""
    server, disk = setup
    stop_clock(server)
    for flush, late in (["FLUSHDB"], False), (["FLUSH_PREFIX", "a"], False), (["FLUSHALL"], True):
        with Resp(server.port) as alone, Resp(server.port) as multi, server.connect() as reader:
            for db, c in enumerate((alone, multi)):
                assert c.pipeline([("SELECT", db), ("SET", "a", "1")]) == ["OK", "OK"]
            assert multi.pipeline([["MULTI"], flush]) == ["OK", "QUEUED"]
            done = sum(int(server.stats()[name]) for name in ("cmd_flush", "cmd_flush_prefix"))
            with disk.hanging():
                multi.send("EXEC")
                alone.send(*flush)
                testlib.wait_for(lambda: sum(int(server.stats()[name]) for name in ("cmd_flush", "cmd_flush_prefix")) == done + 2, "the flushes")
                testlib.wait_for(lambda: server.stats()["curr_items"] == "0", "the sweep")
                reader.ask(b"version\r\n")
                assert not any(b"OK" in unread(c.socket) for c in (alone, multi)), flush
                if late:
                    testlib.wait_for(lambda: reader.ask(b"debugtime 10\r\n") and server.stats("journal")["sync_timeouts"] == "2", "the errors")
            wanted = "ERR changed in memory, but not synced to disk in time" if late else "OK"
            assert [alone.read(), multi.read(), alone.call("PING"), multi.call("PING")] == [wanted, [wanted], "PONG", "PONG"]


def a_miss_waits_for_the_delete_before_it(setup, chance):
    """Its client relies on the key being gone. A read on the same connection is not held up by a later write."""
    server, disk = setup
    fill(server, [b"gone"])
    stop_clock(server)
    with disk.hanging():
        first, = begin_writes(server, [b"gone"], [(b"delete KEY!\r\n", b"")])
        second = server.connect()
        assert second.ask(b"get gone\r\ndelete gone\r\n") == b"END\r\n"
        wait_counted(server, "delete_misses", 1)
        assert is_silent(first) and is_silent(second)
    assert (first.line(), second.line()) == (b"DELETED\r\n", b"NOT_FOUND\r\n")


def a_pipeline_shares_its_sync(setup, chance):
    """While one sync hangs, all 300 writes are executed. The next sync covers them."""
    server, disk = setup
    c = server.connect()
    assert c.set(b"first", b"1") == STORED
    stop_clock(server)
    with disk.hanging():
        c.send(b"".join(b"set k%d 0 0 1\r\n1\r\nms m%d 1\r\n1\r\n" % (n, n) for n in range(150)))
        wait_counted(server, "cmd_set", 301)
        before = disk.syncs()
    assert c.exactly(150 * 12) == (STORED + b"HD\r\n") * 150
    assert disk.syncs() - before < 10  # the journal also syncs once a second


def a_late_sync_gives_errors(setup, chance):
    """Each write gets one, reads between them are answered, and the connection stays usable."""
    server, disk = setup
    c = server.connect()
    assert c.set(b"a", b"1") == STORED
    with disk.hanging():
        c.send(b"set b 0 0 1\r\n1\r\n" * 3 + b"get a\r\ngat 100 a b a\r\nset b 0 0 1 noreply\r\n2\r\nms b 1 q\r\n3\r\nmn\r\n")
        wait_counted(server, "cmd_set", 6)
        server.connect().ask(b"debugtime 10\r\n")
        assert c.until(b"MN\r\n") == NOT_SYNCED * 3 + b"VALUE a 0 1\r\n1\r\nEND\r\n" + NOT_SYNCED * 2 + b"MN\r\n"
    assert int(server.stats("journal")["sync_timeouts"]) >= 6
    testlib.wait_for_reply(lambda: c.set(b"c", b"1"), STORED, "a write after the disk is back")


def a_failing_or_full_disk_refuses_writes(setup, chance):
    """The write that meets the fault waits until the disk works again. Later ones are refused."""
    server, disk = setup
    c = server.connect()
    stop_clock(server)
    for order, key, state, why in ((b"e", b"eio", "failed", b"failing"), (b"f", b"enospc", "full", b"full")):
        testlib.wait_for_reply(lambda: c.set(b"kept", b"1"), STORED, "a write while the disk works")
        held, sets = server.connect(), int(server.stats()["cmd_set"])
        with disk.ordered(b"w"):  # or the block that the journal writes each second could meet the fault first
            held.send(b"set %s 0 0 1\r\n1\r\n" % key)
            wait_counted(server, "cmd_set", sets + 1)
            disk.order(order)
            testlib.wait_for(lambda: server.stats("journal")["state"] == state, "a journal that has noticed")
            for request in (b"set kept 0 0 1\r\n2\r\n", b"delete kept\r\n"):
                assert c.ask(request) == b"SERVER_ERROR the disk is %s: nothing was changed\r\n" % why
            assert c.get(b"kept") == b"1"
            reply = None if is_silent(held) else held.line()
            assert reply in (None, NOT_SYNCED)
        assert (reply or held.line()) in (STORED, NOT_SYNCED)
    testlib.wait_for_reply(lambda: c.set(b"last", b"1"), STORED, "a write after the disk is back")
    assert server.stats("journal")["refused_writes"] != "0"
    server.restart()
    c = server.connect()
    assert [c.get(key) for key in (b"kept", b"eio", b"enospc", b"last")] == [b"1"] * 4


def a_graceful_stop_sends_held_replies(setup, chance):
    server, disk = setup
    fill(server, [b"k000"])
    stop_clock(server)
    with disk.hanging():
        clients = begin_writes(server, [b"k000"], WRITES[:1])
        server.process.send_signal(signal.SIGUSR1)
        server.wait_output("Gracefully stopping")
    expect_replies(clients, WRITES[:1])
    assert server.wait() == 0


# ---------------------------------------------------------------- a cluster

def keys_on(cluster, holders, count):
    """Keys of four bytes with the value 1, which all HOLDERS have."""
    candidates = [b"k%03d" % n for n in range(400)]
    c = cluster.nodes[0].connect()

    def are_stored():
        c.send(b"".join(b"set %s 0 0 1\r\n1\r\n" % key for key in candidates))
        return {c.line() for _ in candidates} == {STORED}
    testlib.wait_for(are_stored, "writes that succeed")
    dumps = [cluster.nodes[n].connect().metadump() for n in holders]
    return [key for key in candidates if all(key in dump for dump in dumps)][:count]


def both_holders_must_sync(setup, chance):
    """Through n0, whose disk works. The keys are on n1 and n2, in either order."""
    cluster, disks = setup
    writes = [*WRITES, (b"ms KEY! 1 Psync\r\n2\r\n", b"HD\r\n")] * 2
    keys = keys_on(cluster, (1, 2), 2 * len(writes))
    assert all(any(cluster.holders(key)[0] == name for key in keys[:len(writes)]) for name in ("n1", "n2"))
    for through, own in ((0, keys[:len(writes)]), (1, keys[len(writes):])):
        with disks[1].hanging():
            clients = begin_writes(cluster.nodes[through], own, writes)
            testlib.wait_for(lambda: cluster.nodes[1].stats("cluster")["n1:lag_operations"] == "0", "acknowledgements by n2")
            assert [request[:40] for c, (request, _) in zip(clients, writes) if not is_silent(c)] == []
        expect_replies(clients, writes)


def a_flush_waits_for_every_node(setup, chance):
    """The same for a delayed flush, which changes no item yet."""
    cluster, disks = setup
    for slow, delay in ((0, 1000), (0, 0), (1, 1000), (1, 0)):
        key, = keys_on(cluster, (1, 2), 1)
        c, reader = cluster.nodes[0].connect(), cluster.nodes[0].connect()
        before = [int(node.stats()["cmd_flush"]) for node in cluster.nodes]
        with disks[slow].hanging():
            c.send(b"flush_all %d\r\n" % delay)
            for node, count in zip(cluster.nodes, before):
                wait_counted(node, "cmd_flush", count + 1)
            assert reader.get(key) == (b"1" if delay else None) and is_silent(c)
        assert c.line() == b"OK\r\n"


def a_delayed_flush_survives_a_crash(setup, chance):
    """The last one replaces those before it."""
    cluster, _ = setup
    key, = keys_on(cluster, (1, 2), 1)
    c = cluster.nodes[0].connect()
    assert [c.ask(b"flush_all %d\r\n" % delay) for delay in (1000, 1000, 1)] == [b"OK\r\n"] * 3
    for node in cluster.nodes:
        node.process.send_signal(signal.SIGSTOP)  # before the next tick
    voting.stop(*cluster.nodes, how=signal.SIGKILL)
    voting.start(*cluster.nodes)
    cluster.wait_linked()
    cluster.wait_recovered()
    c = cluster.nodes[0].connect()
    testlib.wait_for(lambda: c.ask(b"mg %s\r\n" % key) == b"EN\r\n", "the flush")


def wait_reports_a_refused_noreply(setup, chance):
    cluster, disks = setup
    key, = keys_on(cluster, (1, 2), 1)
    primary = int(cluster.holders(key)[0][1:])
    clients, other = [cluster.nodes[n].connect() for n in (0, primary)], cluster.nodes[primary].connect()
    with disks[primary].ordered(b"f"):
        other.send(b"touch %s 0\r\n" % key)
        testlib.wait_for(lambda: cluster.nodes[primary].stats("journal")["state"] == "full", "a journal that has noticed")
        for c in clients:
            c.send(b"delete %s noreply\r\n" % key)
            assert c.get(key) == b"1"
    other.line()
    testlib.wait_for_reply(lambda: other.set(key, b"1"), STORED, "a write after the disk is back")
    assert [c.ask(b"wait 1 30000\r\n") for c in clients] == [b"WAIT 0\r\n"] * 2


def a_primary_without_replicas_must_sync(setup, chance):
    cluster, disks = setup
    keys = keys_on(cluster, (1,), 2 * len(WRITES))
    for through, own in ((0, keys[:len(WRITES)]), (1, keys[len(WRITES):])):
        with disks[1].hanging():
            clients = begin_writes(cluster.nodes[through], own, WRITES)
            assert [request[:40] for c, (request, _) in zip(clients, WRITES) if not is_silent(c)] == []
        expect_replies(clients, WRITES)


def errors_name_the_late_disk(setup, chance):
    cluster, disks = setup
    key, = keys_on(cluster, (1, 2), 1)
    primary, replica = (int(name[1:]) for name in cluster.holders(key))

    def is_refused(c, error):
        reply = c.set(key, b"2")
        assert reply.startswith(b"SERVER_ERROR"), reply
        return reply == error

    for slow, through, error in ((primary, 0, NOT_SYNCED), (replica, primary, NOT_REPLICATED)):
        c = cluster.nodes[through].connect()
        with disks[slow].hanging():
            testlib.wait_for(lambda: is_refused(c, error), "the error %r" % error)
        testlib.wait_for_reply(lambda: c.set(key, b"3"), STORED, "a write after the disk is back")


OPTIONS = {
    every_write_waits: ["--io=event"],
    every_write_waits_with_io_uring: ["--io=uring"],
    flush_and_rest_wait: ["--http=127.0.0.1:0"],
    redis_flushes_wait: [],
    a_miss_waits_for_the_delete_before_it: [],
    a_pipeline_shares_its_sync: [],
    a_late_sync_gives_errors: [],
    a_failing_or_full_disk_refuses_writes: [],
    a_graceful_stop_sends_held_replies: [],
}

# Without failover the keys stay where they are. The long timeout keeps held replies from failing.
CLUSTER_OPTIONS = {
    both_holders_must_sync: ["--failover=off", "--peer-timeout=60000"],
    a_flush_waits_for_every_node: ["--failover=off", "--peer-timeout=60000"],
    a_delayed_flush_survives_a_crash: ["--failover=off", "--peer-timeout=60000"],
    wait_reports_a_refused_noreply: ["--failover=off", "--peer-timeout=60000"],
    a_primary_without_replicas_must_sync: ["--failover=off", "--peer-timeout=60000", "--replicas=0"],
    errors_name_the_late_disk: ["--failover=off"],
}


@contextlib.contextmanager
def setting(story):
    with tempfile.TemporaryDirectory(prefix="ringcache-always-") as directory:
        disks = [Disk(os.path.join(directory, "disk%d" % n)) for n in range(3)]
        if story in OPTIONS:
            with testlib.Server(*ALWAYS, disks[0].option, *OPTIONS[story], user="root") as server:
                server.connect().ask(b"version\r\n")
                yield server, disks[0]
            return
        own = {n: [disk.option] for n, disk in enumerate(disks)}
        cluster = voting.Nodes(3, [*ALWAYS, *CLUSTER_OPTIONS[story]], own_options=own, votes=False)
        with testlib.Cluster.of(cluster.nodes):  # voting.Nodes would look for keepers to stop
            cluster.wait_linked()
            cluster.wait_recovered()
            yield cluster, disks


def main():
    arguments = testlib.arguments_of(__doc__)
    if not has_uring():
        testlib.skip_part("there is no io_uring here")
        del OPTIONS[every_write_waits_with_io_uring]
    with preload.library("failing_disk"):
        testlib.tell([*OPTIONS, *CLUSTER_OPTIONS], arguments, setting)


if __name__ == "__main__":
    main()
