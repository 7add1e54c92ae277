#!/usr/bin/python3
"""WAITAOF and --durable: what is confirmed while disks hang, and when writes wait, fail and resume.

    confirm.py [--only NAME]
"""

import contextlib
import itertools
import os
import select
import signal
import sys
import tempfile
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..", "lib"), os.path.join(HERE, "..", "upgrade")]
import durable_nodes
import journaled
import preload
import release
import restartable
import testlib
import timing
import voting
from disks import Disk
from forms import full_story, sized
from resp import Error, Resp, encode

STRONG, WEAK = ["--durable"], ["--durable", "--sync=second"]
KEYS = ["k%d" % n for n in range(40)]
LARGE = b"7" * 300000
DISABLED = "ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled."


@contextlib.contextmanager
def standalone(*options):
    with tempfile.TemporaryDirectory(prefix="ringcache-confirm-") as directory:
        disk = Disk(directory + "/data")
        with testlib.Server("-m", "128", "-t", "1", disk.option, *options, user="root") as server, Resp(server.port) as c:
            assert c.call("PING") == "PONG"
            yield server, disk, c


def disks_of(cluster):
    return [Disk(cluster.data_dir(node)) for node in cluster.nodes]


def keys_on(cluster, *holders):
    """Yields keys that are on HOLDERS, of which the first is the primary."""
    return (key for key in ("on%d" % n for n in range(500)) if cluster.holders(key.encode()) == list(holders))


def is_silent(*clients):
    return not select.select([c.socket for c in clients], [], [], 0.05)[0]


def accepts_all(c, value=1):
    return set(c.pipeline([("SET", key, value) for key in KEYS])) == {"OK"}


@contextlib.contextmanager
def sidecar_of(cluster):
    with testlib.Server("--sidecar", "-t", "1", "--join=" + cluster.addresses["n0"], "--secret=" + cluster.secret.name, user="root") as sidecar:
        testlib.wait_for(lambda: sidecar.stats("sidecar")["reachable_nodes"] == "3", "the sidecar")
        yield sidecar


def waitaof_checks_its_arguments():
    with testlib.Server() as server, Resp(server.port) as c:
        assert c.call("WAITAOF", 0, 0, 0) == c.call("WAITAOF", 0, 1, 0) == [0, 0]
        assert c.call("WAITAOF", 1, 0, 0) == DISABLED
        assert c.call("WAITAOF", 2, 0, 0) == "ERR value is out of range, value must between 0 and 1"
        assert c.call("WAITAOF", 0, -1, 0) == "ERR value is out of range, must be positive"
        assert c.call("WAITAOF", 0, 0, -1) == "ERR timeout is negative"
    with standalone("--journal=keys") as (_, _, c):
        assert c.call("WAITAOF", 1, 0, 0) == DISABLED


def waitaof_waits_for_the_disk():
    for options in (["--sync=never"], WEAK):
        with standalone("--scripts", *options) as (_, disk, c):
            with disk.hanging():
                assert c.pipeline([("SET", "a", 1), ("WAITAOF", 1, 0, 30)]) == ["OK", [0, 0]]
                assert c.pipeline([("MULTI",), ("INCR", "a"), ("WAITAOF", 1, 0, 0), ("EXEC",)])[-1] == [2, [0, 0]]
                assert c.call("EVAL", "return redis.call('waitaof', 1, 0, 0)", 0) == [0, 0]
                c.send("WAITAOF", 1, 0, 0)
                assert is_silent(c)
            assert c.read() == c.call("WAITAOF", 0, 0, 0) == [1, 0]


def waitaof_covers_skipped_and_large_values():
    with standalone("-I", "32m") as (server, disk, c):
        with disk.ordered(b"w"):
            assert set(c.pipeline([("SET", n, LARGE[:50000]) for n in range(400)])) == {"OK"}
        assert server.stats("journal")["skipped_values"] != "0"
        assert c.pipeline([("SET", "large", LARGE * 40), ("WAITAOF", 1, 0, 0)]) == ["OK", [1, 0]]
        server.kill()
        with testlib.Server("-m", "128", "-I", "32m", disk.option, user="root") as again, Resp(again.port) as reader:
            assert reader.call("DBSIZE") == 401


def waitaof_in_a_cache():
    with journaled.Nodes(3, ["--sync=never"]) as cluster, sidecar_of(cluster) as sidecar:
        disks, key = disks_of(cluster), next(keys_on(cluster, "n1", "n2"))
        for node in sized([cluster.nodes[0], sidecar], [*cluster.nodes[:2], sidecar]):
            with Resp(node.port) as c:
                with disks[2].hanging():
                    assert c.pipeline([("SET", key, 1), ("WAITAOF", 1, 0, 0)]) == ["OK", [1, 0]]
                    assert c.call("WAITAOF", 1, 1, 50)[1] == 0
                assert c.call("WAITAOF", 1, 1, 0) == [1, 1]
                for commands in ([("SET", key, 2), ("WAIT", 1, 0)], [("FLUSHALL",)]):
                    with disks[1].hanging():
                        assert c.pipeline([*commands, ("WAITAOF", 1, 0, 50)])[-1] == [0, 0]
                    assert c.call("WAITAOF", 1, 5, 0) == [1, 1]


@full_story
def waitaof_beside_an_old_node():
    with journaled.Nodes(3, program=release.server("0.3.0")) as cluster:
        voting.stop(cluster.nodes[0])
        cluster.nodes[0].program = os.environ["RINGCACHED"]
        voting.start(cluster.nodes[0])
        cluster.expect_settled_and_warm()
        for holders, counts in ((("n0", "n1"), [1, 0]), (("n1", "n0"), [0, 0])):
            with Resp(cluster.nodes[0].port) as c:
                assert c.pipeline([("SET", next(keys_on(cluster, *holders)), 1), ("WAITAOF", 1, 1, 0)]) == ["OK", counts]


def a_muted_refusal_fails_the_wait():
    with journaled.Nodes(2, ["--sync=always"]) as cluster:
        key = next(keys_on(cluster, "n1", "n0"))
        clients = [Resp(node.port) for node in cluster.nodes]
        with disks_of(cluster)[1].ordered(b"f"), Resp(cluster.nodes[1].port) as other:
            testlib.wait_for(lambda: "disk is full" in other.call("SET", key, 1), "a full disk")
            for c in clients:
                c.socket.sendall(encode("CLIENT", "REPLY", "SKIP") + encode("SET", key, 2))
                assert c.call("GET", key) != b"2"
        assert [c.call("WAIT", 1, 0) for c in clients] == [0, 0]


def expect_dependent_writes(cluster, disks):
    """They change nothing, and the primary has synced what they depend on."""
    key = next(keys_on(cluster, "n0", "n1"))
    with Resp(cluster.nodes[0].port) as first, contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Resp(cluster.nodes[0].port)) for _ in range(3)]
        with disks[1].hanging(), disks[2].hanging():
            assert first.call("SADD", key, "member") == 1
            assert clients[0].call("SADD", key, "member") == 0
            assert clients[1].pipeline([("MULTI",), ("SADD", key, "member"), ("EXEC",)])[-1] == [0]
            assert clients[2].call("EVAL", "return redis.call('sadd', KEYS[1], 'member')", 1, key) == 0
            for c in clients:
                c.send("WAITAOF", 1, 0, 0)
            assert is_silent(*clients)
        assert [c.read() for c in clients] == [[1, 1]] * 3
        with disks[2].hanging():
            first.send("FLUSHALL")
            assert is_silent(first)
        assert first.read() == "OK"


def writes_wait_at_the_bound():
    """Both replicas hang, so neither is drained."""
    with durable_nodes.Nodes(3, [*WEAK, "--scripts", "--failover-wait=30000"]) as cluster:
        disks, keys = disks_of(cluster), list(itertools.islice(keys_on(cluster, "n0", "n1"), 7))
        expect_dependent_writes(cluster, disks)
        assert b"no delayed flush" in cluster.nodes[0].connect().ask(b"flush_all 100\r\n")
        forms = [lambda key: [("SET", key, 1), ("APPEND", key, 2)], lambda key: [("SET", key, LARGE), ("SET", key, 12)],
                 lambda key: [("MSET", key, 1, key, 12)]]
        requests = [(Resp(cluster.nodes[n % 2].port), [*forms[n // 2](key), ("GET", key)]) for n, key in enumerate(keys[:6])]
        assert all(c.call("PING") == "PONG" for c, _ in requests)  # An unread TLS session ticket would look like a reply.
        with disks[1].hanging(), disks[2].hanging(), Resp(cluster.nodes[0].port) as reader:
            assert reader.call("SET", keys[6], 1) == "OK"
            time.sleep(1.3)
            # After a stall, a worker can get to its clients before the one with the lag has its tick.
            with cluster.nodes[0].standing_still():
                for c, commands in requests:
                    c.socket.sendall(b"".join(encode(*words) for words in commands))
                time.sleep(0.12)
            is_held = is_silent(*(c for c, _ in requests))
            assert (reply := reader.call("GET", keys[6])) == b"1", reply
            assert is_held, "a write has not waited"
            assert not set(cluster.nodes[0].connect().metadump()) & {key.encode() for key in keys[:6]}
        for c, commands in requests:
            replies = [c.read() for _ in commands]
            assert replies[-1] == b"12" and not any(isinstance(reply, Error) for reply in replies), replies


def expect_refusal(c, key, text):
    values = [0]
    testlib.wait_for(lambda: values.append(c.call("INCR", key)) or isinstance(values[-1], Error), "a refusal")
    assert values[-1].endswith(text + ": nothing was changed"), values[-1]
    assert c.call("MSET", key, 0, key, 0) == values[-1] and int(c.call("GET", key)) == values[-2]


@full_story
def writes_fail_after_the_deadline():
    with standalone(*WEAK) as (_, disk, c):
        with disk.hanging():
            expect_refusal(c, "a", "the disk is too slow")
        testlib.wait_for(lambda: accepts_all(c), "writes")
    with durable_nodes.Nodes(3, WEAK) as cluster, Resp(cluster.nodes[2].port) as c:
        disks = disks_of(cluster)
        with disks[1].hanging(), disks[2].hanging():
            expect_refusal(c, next(keys_on(cluster, "n0", "n1")), "too few replicas")
        cluster.expect_all()


def a_node_with_a_bad_disk_is_drained():
    for options, order in sized([(STRONG, b"f")], itertools.product((STRONG, WEAK), (b"h", b"e", b"f"))):
        with durable_nodes.Nodes(3, options) as cluster, Resp(cluster.nodes[0].port) as c:
            with disks_of(cluster)[1].ordered(order):
                begun = time.monotonic()
                testlib.wait_for(lambda c=c: accepts_all(c) and restartable.drained(cluster.nodes[0]) == {"n1"}, "writes without n1")
                print("%s, order %s: drained after %.2f s" % (" ".join(options), order.decode(), time.monotonic() - begun))
                cluster.change()
            cluster.expect_all()


@full_story
def writes_resume_without_a_node():
    for options, kills in itertools.product((STRONG, WEAK), (True, False)):
        with durable_nodes.Nodes(3, options) as cluster, Resp(cluster.nodes[0].port) as c, contextlib.ExitStack() as stack:
            restartable.write(cluster.nodes[0], [b"fill:%d" % n for n in range(20000)], b"x" * 100)
            victim, begun = cluster.nodes[1], time.monotonic()
            if kills:
                os.kill(victim.pid, signal.SIGKILL)
            else:
                stack.enter_context(voting.paused(victim.pid, *voting.children_of(victim)))
            testlib.wait_for(lambda c=c: accepts_all(c) and c.call("WAITAOF", 1, 1, 0) == [1, 1], "confirmed writes")
            seconds = time.monotonic() - begun
            print("%s, %s: writes resume after %.2f s" % (" ".join(options), "SIGKILL" if kills else "SIGSTOP", seconds))
            timing.check(seconds < 2, "writes resumed after %.2f s" % seconds)


if __name__ == "__main__":
    with preload.library("failing_disk"):
        voting.run([waitaof_checks_its_arguments, waitaof_waits_for_the_disk, waitaof_covers_skipped_and_large_values,
                    waitaof_in_a_cache, waitaof_beside_an_old_node, a_muted_refusal_fails_the_wait, writes_wait_at_the_bound,
                    writes_fail_after_the_deadline, a_node_with_a_bad_disk_is_drained, writes_resume_without_a_node], __doc__)
