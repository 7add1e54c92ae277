#!/usr/bin/python3
"""With --profile=redis and --sync=always, clients of the surviving nodes get each write, script and transaction executed once, without an error."""

import collections
import concurrent.futures
import contextlib
import os
import resource
import socket
import sys
import tempfile
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import preload  # noqa: E402
import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from disks import Disk  # noqa: E402
from forms import full_story, sized  # noqa: E402
from journaled import DATA_DIR  # noqa: E402
from resp import Error, Resp, encode  # noqa: E402

# A busy test machine can take longer for a failover than writes wait by default.
OPTIONS = ["--profile=redis", "-m", "64", DATA_DIR, "--sync=always", "--failover-wait=20000"]
JOBS = 200000


def blocking_pop(c):
    return [c.call("BRPOP", "none", "jobs", 0)[1]]


def plain_pop(c):
    return c.call("RPOP", "jobs", 2)


def transaction(c):
    return c.pipeline([("MULTI",), ("RPOP", "jobs"), ("RENAME", "x", "y"), ("RENAME", "y", "x"), ("EXEC",)])[-1][:1]


def pipelined_pops(c):
    job, _, _, moved, _ = c.pipeline([("RPOP", "jobs"), ("EVAL", "return 1", 1, "x"), ("SMOVE", "none", "nor", 1),
                                      ("RPOPLPUSH", "jobs", id(c)), ("DEL", id(c), "none")])
    return [job, moved]


def pipelined_blocks(c):
    replies = c.pipeline([("BRPOP", "jobs", 0), ("MULTI",), ("RPOP", "jobs"), ("RPOP", "jobs"), ("EXEC",), ("BRPOP", "none", "jobs", 0)])
    return [replies[0][1], *replies[4], replies[5][1]]


def consume(node, take, taken, over):
    with Resp(node.port) as c:
        while not over.is_set():
            jobs = take(c)
            assert not isinstance(jobs, Error), jobs
            taken += map(int, jobs)


def refill(c, pushed):
    """Brings the queue back to about JOBS jobs. Returns how many have been pushed in all."""
    for _ in range((JOBS - c.call("LLEN", "jobs")) // 1000):
        assert c.call("LPUSH", "jobs", *range(pushed, pushed + 1000)) >= 1000
        pushed += 1000
    return pushed


def tools_skip_receipts(cluster, keys):
    primary = cluster.nodes[0]
    status, table = testlib.run("-t", "60000", "-s", "127.0.0.1:%d" % primary.port, "status", program=testlib.ringctl_path())
    assert status == 0 and sum(int(row.split()[3]) for row in table.splitlines() if row.split()[1:2] == ["up"]) == keys, table
    with tempfile.TemporaryDirectory() as folder:
        assert cluster.ringctl("backup", folder + "/backup.rcb")["keys"] == keys
    primary.kill()
    journal = os.path.join(cluster.folder.name, primary.name, "data")
    with testlib.ringcached(["-t", "1"]) as target:
        status, said = testlib.run("-t", "60000", "-s", "127.0.0.1:%d" % target.port, "restore", journal, program=testlib.ringctl_path())
        with target.connect() as c:
            assert status == 0 and int(c.stats()["curr_items"]) == keys, said


def pops_survive_kills():
    with restartable.Nodes(3, OPTIONS) as cluster, Resp(cluster.nodes[2].port) as c, Resp(cluster.nodes[2].port) as events:
        primary, *others = cluster.nodes
        assert c.call("SET", "x", 1) == "OK"
        pushed = refill(c, 0)
        assert c.call("LLEN", "jobs") == JOBS
        assert c.call("CONFIG", "SET", "notify-keyspace-events", "E$") == "OK"
        events.call("SUBSCRIBE", "__keyevent@0__:set")
        taken, over, kills = [], threading.Event(), 0

        def await_progress():
            goal = len(taken) + 200
            testlib.wait_for(lambda: len(taken) >= goal or any(client.done() and client.result() for client in clients), "further pops")

        with concurrent.futures.ThreadPoolExecutor(20) as pool:
            takes = (blocking_pop, plain_pop, transaction, pipelined_pops, pipelined_blocks) * 2
            clients = [pool.submit(consume, node, take, taken, over) for node in others for take in takes]
            try:
                replays = 0
                while kills < sized(1, 20) or replays == 0:
                    assert kills < 40, "no kill has come between a write and its answer"
                    await_progress()
                    primary.kill()
                    kills += 1
                    await_progress()
                    replays = int(others[0].stats()["txn_replays"])
                    voting.start(primary)
                    cluster.settle()
                    pushed = refill(c, pushed)
            finally:
                over.set()
        for client in clients:
            client.result()
        counts, popped = collections.Counter(taken), collections.Counter(range(pushed - c.call("LLEN", "jobs")))
        assert counts == popped, "lost: %s; repeated or still queued: %s" % (list(popped - counts), list(counts - popped))

        assert int(primary.stats()["curr_items"]) > 2, "there are no receipts"
        assert sorted(c.call("KEYS", "*")) == [b"jobs", b"x"] and c.call("DBSIZE") == 2
        assert c.call("SET", "last", 1) == "OK" and events.read()[2] == b"last"
        assert c.call("DEL", "jobs") == 1
        tools_skip_receipts(cluster, keys=2)


COUNT = "return redis.call('INCR', KEYS[1])"
LIBRARY = "#!lua name=counting\nredis.register_function('count', function(keys) return redis.call('INCR', keys[1]) end)"
LONG = b"x" * 1100000


class LongOrLost:
    """The read is executed again only if the replica has not got its transaction."""

    def __eq__(self, reply):
        return reply in ([LONG], "ERR this reply was too long to survive a failover")


# A pipeline and its replies; then a read, and its reply if the pipeline has run once.
WRITES = [
    ([("INCR", "a")], [1], ("GET", "a"), b"1"),
    ([("SET", "b", 1, "EX", 999, "nx")], ["OK"], ("GET", "b"), b"1"),
    ([("SET", "c", 1, "GET")], [None], ("GET", "c"), b"1"),
    ([("SADD", "d", 1)], [1], ("SCARD", "d"), 1),
    ([("XADD", "e", "1-*", "f", 1)], [b"1-0"], ("XLEN", "e"), 1),
    ([("APPEND", "f", "x" * 200000)], [200000], ("STRLEN", "f"), 200000),
    ([("RPUSH", "g", *range(17000))], [17000], ("LLEN", "g"), 17000),
    ([("SET", "h", 5), ("INCR", "h"), ("GET", "h"), ("DEL", "h"), ("INCR", "h")], ["OK", 6, b"6", 1, 1], ("GET", "h"), b"1"),
    ([("INCR", "u"), ("PING",), ("SELECT", 2), ("INCR", "u")], [1, "PONG", "OK", 1], ("GET", "u"), b"1"),
    ([("WATCH", "w"), ("MULTI",), ("INCR", "w"), ("EXEC",)], ["OK", "OK", "QUEUED", [1]], ("GET", "w"), b"1"),
    ([("MULTI",), ("INCR", "v"), ("INCR", "v"), ("EXEC",)] * 2, ["OK", "QUEUED", "QUEUED", [1, 2], "OK", "QUEUED", "QUEUED", [3, 4]], ("GET", "v"), b"4"),
    # Long reads must not cost the writes before them their receipt.
    ([("INCR", "x"), ("SUNION", "long"), ("INCR", "x")], [1, [LONG], 2], ("GET", "x"), b"2"),
    ([("MULTI",), ("INCR", "y"), ("SMEMBERS", "long"), ("EXEC",), ("INCR", "y")],
     ["OK", "QUEUED", "QUEUED", [1, LongOrLost()], 2], ("GET", "y"), b"2"),
    ([("EVAL", COUNT, 1, "i")], [1], ("GET", "i"), b"1"),
    ([("EVAL", COUNT, 1, "j")] * 3, [1, 2, 3], ("GET", "j"), b"3"),
    ([("EVAL", "redis.call('INCR', 'k')", 0)], [None], ("GET", "k"), b"1"),
    ([("EVAL", "return redis.call('INCR', 'z')", 0)] * 3, [1, 2, 3], ("GET", "z"), b"3"),
    ([("FCALL", "count", 1, "l")], [1], ("GET", "l"), b"1"),
    ([("MULTI",), ("EVAL", COUNT, 1, "m"), ("EXEC",)], ["OK", "QUEUED", [1]], ("GET", "m"), b"1"),
]


def send(c, commands):
    c.socket.sendall(b"".join(encode(*words) for words in commands))


def disk_of(cluster, node):
    return Disk(os.path.join(cluster.folder.name, node.name, "data"))


def pipelines_share_syncs(cluster, c):
    disk = disk_of(cluster, cluster.nodes[0])
    before = disk.syncs()
    replies = c.pipeline([("INCR", "n"), ("GET", "n"), ("SET", "other", 1), ("RPUSH", "list", 1)] * 300)
    assert replies == [reply for n in range(1, 301) for reply in (n, b"%d" % n, "OK", n)]
    assert 0 < disk.syncs() - before < 200
    before = disk.syncs()
    replies = c.pipeline([("SELECT", 2), ("INCR", "n"), ("PING",), ("SELECT", 0), ("SELECT", -1), ("INCR", "n"), ("ECHO", "e")] * 200)
    assert replies == [reply for n in range(1, 201) for reply in ("OK", n, "PONG", "OK", "ERR DB index is out of range", 300 + n, b"e")]
    assert disk.syncs() - before < 200


def followers_stay_independent(port, c):
    large = b"x" * 600000
    assert c.call("SET", "large", large) == "OK"
    assert c.pipeline([("INCR", "p"), ("GET", "large")] * 3) == [1, large, 2, large, 3, large]
    skipping = [("INCR", "t"), ("GET", "large"), ("INCR", "t"), ("SELECT", 2), ("INCR", "t"), ("SELECT", 0)]
    assert c.pipeline(skipping) == [1, large, 2, "OK", 1, "OK"]
    for wrong in ("PING", 1, 2), ("LPUSH", "p", 1), ("INCR",), ("INCR", "k" * 70000), ("RECEIPT_PUT", "p", 1, 1), ("MSET", "p", 1, 2):
        up, error, down = c.pipeline([("INCR", "p"), wrong, ("DECR", "p")])
        assert (up, down) == (4, 3) and isinstance(error, Error), error
    with Resp(port) as consumer:
        consumer.send("BLPOP", "queue", 0)
        testlib.wait_for(lambda: b"blocked_clients:1" in c.call("INFO", "clients"), "a blocked client")
        assert c.call("INCR", "{queue}:round trip") == 1
        assert c.pipeline([("RPUSH", "queue", "job"), ("DEL", "queue")]) == [1, 0] and consumer.read() == [b"queue", b"job"]


def half_closed_clients_get_replies(port):
    with Resp(port) as c:
        c.socket.sendall(b"INCR p\r\n" * 600 + b"SELECT 1\r\nINCR p\r\n")
        c.socket.shutdown(socket.SHUT_WR)
        assert [c.read() for _ in range(602)] == [*range(4, 604), "OK", 1]
        assert c.file.read() == b""
    with Resp(port) as last:
        last.send("INCR", "p")
        last.socket.shutdown(socket.SHUT_WR)
        assert last.file.read() == b":604\r\n"


def followers_obey_guards(port, c):
    with Resp(port) as monitor, Resp(port, version=3) as tracker:
        assert monitor.call("MONITOR") == "OK"
        assert c.pipeline([("INCR", "q"), ("INCR", "r"), ("INCR", "s")]) == [1, 1, 1]
        assert [monitor.read()[-2] for _ in range(3)] == ["q", "r", "s"]
        assert c.pipeline([("MULTI",), ("INCR", "s"), ("EXEC",)] * 2)[-1] == [3]
        assert [monitor.read().split('"')[1] for _ in range(6)] == ["MULTI", "INCR", "EXEC"] * 2
        send(monitor, [("MULTI",), ("INCR", "s"), ("EXEC",), ("INCR", "s")])
        assert any("can't interact" in str(monitor.read()) for _ in range(7)), "a monitor has used a key"
        assert c.call("GET", "s") == b"4"
        assert tracker.call("CLIENT", "TRACKING", "ON") == "OK"
        assert tracker.pipeline([("INCR", "q"), ("GET", "r"), ("INCR", "q"), ("INCR", "q")]) == [2, b"1", 3, 4]
        assert c.call("INCR", "r") == 2 and list(tracker.read()) == [b"invalidate", [b"r"]]


def writes_run_once():
    with restartable.Nodes(3, OPTIONS) as cluster, contextlib.ExitStack() as stack:
        primary, replica, third = cluster.nodes
        c, *clients = [stack.enter_context(Resp(third.port)) for _ in range(1 + len(WRITES))]
        assert c.call("FUNCTION", "LOAD", LIBRARY) == b"counting" and c.call("SADD", "long", LONG) == 1
        pipelines_share_syncs(cluster, c)
        followers_stay_independent(third.port, c)
        followers_obey_guards(third.port, c)
        if not testlib.tls_context(third.port):
            half_closed_clients_get_replies(third.port)
        with disk_of(cluster, primary).hanging():
            # Scripts go first, because they do not begin once the hang has been noticed.
            for client, (commands, *_) in reversed(list(zip(clients, WRITES))):
                send(client, commands)
            testlib.wait_for(lambda: c.call("EXISTS", *"abcdefghvwxy") == 12, "the writes")
            primary.kill()
        for client, (commands, replies, read, value) in zip(clients, WRITES):
            assert (got := [client.read() for _ in commands]) == replies, (read, str(got)[:500])
            assert (got := client.call(*read)) == value, (read, got)
        assert int(replica.stats()["txn_replays"]) > 0


@full_story
def watches_hold():
    count = [("MULTI",), ("INCR", "n"), ("EXEC",)]
    with restartable.Nodes(3, OPTIONS) as cluster, Resp(cluster.nodes[1].port) as a, Resp(cluster.nodes[2].port) as b:
        primary = cluster.nodes[0]
        assert a.call("WATCH", "other", "n") == b.call("WATCH", "n") == "OK"
        assert a.pipeline(count)[-1] == [1] and b.pipeline(count)[-1] is None
        assert a.call("WATCH", "n") == b.call("WATCH", "n") == "OK"
        with Resp(primary.port) as c:
            assert c.call("INCR", "n") == 2
        with voting.paused(primary.pid):
            send(a, count)
            send(b, count)
            for c in a, b:
                assert (got := [c.read() for _ in count]) == ["OK", "QUEUED", None], got
                assert c.call("GET", "n") == b"2"


@full_story
def a_large_write_runs_once():
    value = b"x" * (10 << 20)
    with restartable.Nodes(3, [*OPTIONS, "-m", "256"]) as cluster, Resp(cluster.nodes[2].port) as c, Resp(cluster.nodes[2].port) as reader:
        with disk_of(cluster, cluster.nodes[0]).hanging():
            c.send("APPEND", "k", value)
            testlib.wait_for(lambda: reader.call("EXISTS", "k") == 1, "the write")
            cluster.nodes[0].kill()
        assert (reply := c.read()) == c.call("STRLEN", "k") == len(value), reply


@full_story
def followers_obey_rules():
    with tempfile.NamedTemporaryFile("w") as conf:
        conf.write('rename-command DECR down\nrename-command ECHO ""\n'
                   "user app on >pw ~n %R~read %W~write +@all -append -select +select|0 (~other +incr)\n")
        conf.flush()
        os.chmod(conf.name, 0o644)
        with restartable.Nodes(3, [*OPTIONS, "--redis-conf=" + conf.name]) as cluster, Resp(cluster.nodes[2].port) as c:
            def expect(code, *commands):
                for command in commands:
                    up, reply, down = c.pipeline([("INCR", "n"), command.split(), ("down", "n")])
                    assert (up, down) == (1, 0) and str(reply).startswith(code), (command, up, reply, down)

            expect("ERR unknown command", "DECR n", "ECHO e")
            assert c.call("AUTH", "app", "pw") == "OK"
            expect("ERR unknown command", "DECR n", "ECHO e")
            expect("NOPERM", "INCR foreign", "INCR read", "GET write", "SET write 1 GET", "APPEND n 1", "GET other", "SELECT 1",
                   "MSET write 1 foreign 1", "RENAME read write")
            block = [("MULTI",), ("INCR", "n"), ("EXEC",)]
            for command in "INCR foreign", "APPEND n 1", "PUBLISH foreign 1", "DECR n":
                replies = c.pipeline([*block, *block[:2], command.split(), ("EXEC",), ("down", "n")])
                assert replies[2] == [1] and replies[6].startswith("EXECABORT") and replies[7] == 0, replies
            expect("OK", "SET write 1", "SELECT 0")
            expect("1", "INCR other")


@full_story
def a_full_node_admits_each_write():
    with restartable.Nodes(3, OPTIONS) as cluster, Resp(cluster.nodes[2].port) as c:
        assert c.pipeline([("INCR", "a"), ("INCR", "b"), ("HSET", "job", "state", 1)]) == [1, 1, 1]
        replies = c.pipeline([("SETNX", i, os.urandom(20000)) for i in range(4000)])
        assert {reply if reply == 1 else reply.split()[0] for reply in replies} == {1, "OOM"}
        assert c.call("DBSIZE") == 3 + replies.count(1)
        adding = "APPEND", "new", "x" * 20000
        testlib.wait_for(lambda: all(isinstance(c.call(*adding), Error) for _ in range(20)), "a full node")
        update = [("MULTI",), ("HINCRBY", "job", "state", 1), ("EXEC",)]
        # With a quarter of the reserve in use, the node stays full.
        assert c.pipeline([*update[:2], *(("SET", "more%d" % n, adding[2]) for n in range(250)), ("EXEC",)])[-1][0] == 2
        replies = c.pipeline([adding, ("DEL", "a"), adding, ("HSET", "job", "state", 3), ("GET", "b"), ("DEL", "b")])
        assert [reply.split()[0] if isinstance(reply, Error) else reply for reply in replies] == ["OOM", 1, "OOM", 0, b"1", 1], replies
        disk = disk_of(cluster, cluster.nodes[0])
        before = disk.syncs()
        replies = c.pipeline([*update, ("MULTI",), adding[:2] + ("x",), ("DEL", "job"), ("EXEC",)] * 100)
        assert replies[2::7] == [[n] for n in range(4, 104)] and all(reply.startswith("OOM") for reply in replies[6::7]), replies
        assert disk.syncs() - before < 50
        replies = c.pipeline([*update, ("MULTI",), adding, ("SELECT", 1), ("EXEC",), update[1]])
        assert replies[-2].startswith("OOM") and replies[-1] == 105, replies


@full_story
def writes_wait_for_slots():
    slots, waiting = 4096, 200
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    # The writes must not time out while the disk hangs.
    with restartable.Nodes(3, [*OPTIONS, "-t", "1", "-c", "5000", "--peer-timeout=20000"]) as cluster, contextlib.ExitStack() as stack:
        primary, _, third = cluster.nodes
        c, *clients = [stack.enter_context(Resp(third.port)) for _ in range(1 + slots + waiting)]
        assert all(client.call("PING") == "PONG" for client in clients) and c.call("SET", "n", 0) == "OK"
        with disk_of(cluster, primary).hanging():
            for client in clients:
                client.send("INCR", "n")
            testlib.wait_for(lambda: int(c.call("GET", "n")) >= slots, "the writes")
            assert int(c.call("GET", "n")) == slots
            primary.kill()
        assert {client.read() for client in clients} == set(range(1, 1 + len(clients)))
        assert int(c.call("GET", "n")) == len(clients)


@full_story
def a_write_outwaits_an_outage():
    with restartable.Nodes(3, OPTIONS[:-1]) as cluster, Resp(cluster.nodes[2].port) as c, Resp(cluster.nodes[2].port) as reader:
        primary, replica, _ = cluster.nodes
        assert c.call("INCR", "n") == 1
        with disk_of(cluster, replica).hanging():
            c.send("INCR", "n")
            testlib.wait_for(lambda: reader.call("GET", "n") == b"2", "the write")
            voting.power_off(primary, replica)
        time.sleep(5)  # longer than a new write waits
        voting.start(primary, replica)
        assert c.read() == 2 and c.call("GET", "n") == b"2"


def errors_of_a_failover():
    for options, code in (["--profile=redis"], "LOADING"), (["--profile=redis", "--no-retryable-errors"], "ERR"):
        # Without a failover, the errors last.
        with restartable.Nodes(2, [*options, "--failover=off", "--failover-wait=0"]) as cluster, Resp(cluster.nodes[1].port) as c:
            assert c.call("SET", "key", 1) == "OK"
            cluster.nodes[0].kill()
            for command in ("INCR", "key"), ("BRPOP", "jobs", 1), ("EVAL", "return redis.call('INCR', KEYS[1])", 1, "key"):
                reply = c.call(*command)
                assert isinstance(reply, Error) and reply.split()[0] == code, reply


with preload.library("failing_disk"):
    voting.run([pops_survive_kills, writes_run_once, followers_obey_rules, a_full_node_admits_each_write, writes_wait_for_slots,
                watches_hold, a_large_write_runs_once, a_write_outwaits_an_outage, errors_of_a_failover], __doc__)
