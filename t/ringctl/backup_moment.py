#!/usr/bin/python3
"""With a data directory, a backup has each primary's items as of one moment, whatever clients do meanwhile."""

import contextlib
import json
import os
import random
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "upgrade"))
import release  # noqa: E402
import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from backups import END, command, records_of, ringctl  # noqa: E402
from forms import full_story, sized  # noqa: E402
from resp import Error, Resp  # noqa: E402

LONG_KEY = "long" * 100
ACCOUNTS, LISTS, JOBS, TAGS = 20, 4, 400, "abc"
# The loop lets other clients run between the two writes.
TRANSFER = "redis.call('DECRBY', KEYS[1], ARGV[1]) for i = 1, ARGV[2] do end return redis.call('INCRBY', KEYS[2], ARGV[1])"


@contextlib.contextmanager
def standalone(*options):
    with tempfile.TemporaryDirectory() as directory:
        with testlib.ringcached(["-m", "64", "-t", "2", "--scripts", "--data-dir=" + directory, "--sync=never", *options]) as server:
            yield server


def run(port, commands):
    with Resp(port) as c:
        errors = [reply for reply in c.pipeline(commands) if isinstance(reply, Error)]
    assert not errors, errors[:3]


def ballast(count, byte=b"b", prefix="ballast"):
    """800 of these are more than the buffers of a socket hold, so a backup that is not read stays unfinished."""
    return [("SET", "%s:%d" % (prefix, n), byte * 20000) for n in range(count)]


def contents(backup):
    return sorted(record for record in records_of(backup) if record[0] != END)


@contextlib.contextmanager
def unread_backup(port, *options, is_cluster=False):
    """Yields a function that reads the backup, and returns its exit status, its bytes and its messages."""
    no_room = dict(os.environ, TMPDIR="/dev/null")  # else a cluster's backup would wait there
    with subprocess.Popen(command(port, "backup", *options, "-"), stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          env=no_room if is_cluster else None) as backup:
        first = backup.stdout.read(100)

        def finish():
            rest, report = backup.stdout.read(), backup.stderr.read()
            return backup.wait(), first + rest, report.decode()
        yield finish


@contextlib.contextmanager
def unseen_by_a_backup(port, is_cluster=False):
    """The changes in this block do not reach a backup that has begun before."""
    expected = contents(ringctl(port, "backup", "-")[0])
    with unread_backup(port, is_cluster=is_cluster) as finish:
        yield
        status, backup, report = finish()
    assert status == 0, report
    assert contents(backup) == expected, [item.key[:20] for _, item in set(contents(backup)) ^ set(expected)][:10]


def open_files(pid):
    """Maps the paths of a process's files to their names in /proc, and their sizes."""
    files = {}
    for path in Path("/proc/%d/fd" % pid).iterdir():
        with contextlib.suppress(FileNotFoundError):
            files[os.readlink(path)] = path, path.stat().st_size
    return files


def spills(server):
    return [file for name, file in open_files(server.pid).items() if os.path.basename(name).startswith(("#", "backup-"))]


def spilled_bytes(server):
    return sum(size for _, size in spills(server))


# ---------------------------------------------------------------- a slow reader


def member(n):
    return b"%0400d" % n


def structures(size):
    members = [member(n) for n in range(size)]
    for name in "list", "idle", "renamed", "deleted", LONG_KEY:
        yield "RPUSH", f"{name}{size}", *members
    for name in "hash", "expiring":
        yield "HSET", f"{name}{size}", *(word for pair in enumerate(members) for word in pair)
    yield "HEXPIRE", f"expiring{size}", 9000, "FIELDS", 1, 1
    yield "SADD", f"set{size}", *members
    yield "ZADD", f"zset{size}", *(word for pair in enumerate(members) for word in pair)
    yield from (("XADD", f"stream{size}", n + 1, "field", value) for n, value in enumerate(members))
    yield "XGROUP", "CREATE", f"stream{size}", "group", 0
    yield "XREADGROUP", "GROUP", "group", "worker", "COUNT", 2, "STREAMS", f"stream{size}", ">"
    yield "PEXPIRE", f"list{size}", 9000123


def edits(size):
    for n in range(0, size, 97):
        yield "LMOVE", f"list{size}", f"{LONG_KEY}{size}", "LEFT", "RIGHT"
        yield "HSET", f"hash{size}", n, "changed"
        yield "SREM", f"set{size}", member(n)
        yield "ZINCRBY", f"zset{size}", 300, member(n)
        yield "XDEL", f"stream{size}", n + 1
    yield "HEXPIRE", f"hash{size}", 9000, "FIELDS", 1, 1
    yield "HPERSIST", f"expiring{size}", "FIELDS", 1, 1
    yield "XACK", f"stream{size}", "group", 2
    yield "PERSIST", f"list{size}"
    yield "RENAME", f"renamed{size}", f"new{size}"
    yield "DEL", f"deleted{size}"


def writes_of_all_types(_):
    sizes = sized([3, 800], [3, 100, 800, 6000])
    with standalone("-m", "128") as server:
        run(server.port, [*ballast(800), *(words for size in sizes for words in structures(size))])
        with unseen_by_a_backup(server.port):
            run(server.port, [words for size in sizes for words in edits(size)])
            for n in range(0, 200, 4):
                run(server.port, [("APPEND", f"ballast:{n}", "x"), ("PEXPIRE", f"ballast:{n + 1}", 1),
                                  ("RENAME", f"ballast:{n + 2}", n), ("MOVE", f"ballast:{n + 3}", 1)])
        with unseen_by_a_backup(server.port):
            run(server.port, [("BGSAVE",), ("FLUSHALL", "SYNC"), *ballast(10, b"new")])
            testlib.wait_for(lambda: spilled_bytes(server) > 0, "items on the disk")
        testlib.wait_for(lambda: spilled_bytes(server) == 0, "the removal of those items")
        assert len(contents(ringctl(server.port, "backup", "-")[0])) == 10


@full_story
def evictions_cost_no_more_disk_than_the_items(_):
    with standalone() as server:
        run(server.port, ballast(2000))
        with unseen_by_a_backup(server.port):
            run(server.port, ballast(10000, b"n", "new"))
            assert int(server.stats()["evictions"]) > 2000
            assert 0 < spilled_bytes(server) < 2000 * 20000


@full_story
def a_ninth_backup_waits(_):
    with standalone() as server, contextlib.ExitStack() as stack:
        run(server.port, ballast(800))
        finishers = [stack.enter_context(unread_backup(server.port)) for _ in range(8)]
        assert "eight other backups" in ringctl(server.port, "--wait=1", "backup", "-", status=3)[1]
        assert [finish()[0] for finish in finishers] == [0] * 8


@full_story
def an_unjournaled_pool_is_unreadable_on_the_disk(_):
    with standalone("--pool=secret,prefix=ballast:,journal=no") as server:
        run(server.port, ballast(1600))
        with unseen_by_a_backup(server.port):
            run(server.port, [("FLUSHALL", "SYNC")])
            testlib.wait_for(lambda: spilled_bytes(server) > 100000, "items on the disk")
            assert not any(b"b" * 32 in path.read_bytes() for path, _ in spills(server))


@full_story
def large_strings_come_in_parts(chance):
    keys = [f"{name}{n}" for name in ("short", LONG_KEY) for n in range(6)]
    with standalone("-m", "512", "-I", "32m") as server:
        run(server.port, [("SET", key, chance.randbytes((12 << 20) + n % 3 - 1), "PX", 9000123) for n, key in enumerate(keys)])
        with unseen_by_a_backup(server.port), socket.create_connection(("127.0.0.1", server.port), testlib.PATIENCE) as c:
            c.sendall(b"backup moment\r\n")
            reply = c.makefile("rb")
            assert reply.readline().startswith(b"OK")
            run(server.port, [*(("SETRANGE", key, 5, "new") for key in keys[::2]), ("FLUSHALL", "SYNC")])
            assert any(line.startswith(b"PART ") for line in iter(reply.readline, b"END\r\n"))


# ---------------------------------------------------------------- transfers and moves


def accounts(tag):
    return ["{%s}account:%d" % (tag, n) for n in range(ACCOUNTS)]


def lists(tag):
    return ["{%s}list:%d" % (tag, n) for n in range(LISTS)]


def jobs(tag):
    """Those of the first tag make a large tree."""
    return [b"%0*d" % (1000 if tag == TAGS[0] else 8, n) for n in range(JOBS)]


def work(port, chance, done):
    """Returns the number of moves. A node may be down."""
    moves = 0
    while not done.wait(0.01):
        with contextlib.suppress(OSError, EOFError), Resp(port, timeout=5) as c:
            while not done.is_set():
                tag, amount = chance.choice(TAGS), chance.randrange(1, 100)
                a, b = chance.sample(accounts(tag), 2)
                replies = c.pipeline([("MULTI",), ("DECRBY", a, amount), ("INCRBY", b, amount), ("EXEC",),
                                      ("EVAL", TRANSFER, 2, *chance.sample(accounts(tag), 2), amount, chance.choice([0, 0, 0, 300000])),
                                      ("LMOVE", *chance.sample(lists(tag), 2), "LEFT", "RIGHT")])
                moves += isinstance(replies[-1], bytes)
    return moves


@contextlib.contextmanager
def workload(ports, chance):
    for tag in TAGS:
        run(ports[0], [("RPUSH", lists(tag)[0], *jobs(tag)), *(("SET", key, 1000) for key in accounts(tag))])
    done = threading.Event()
    with ThreadPoolExecutor() as pool:
        workers = [pool.submit(work, port, random.Random(chance.random()), done) for port in ports]
        try:
            yield
        finally:
            done.set()
    assert sum(worker.result() for worker in workers) > 0


def check_restored(target, backup, other_keys=0):
    run(target.port, [("FLUSHALL", "SYNC")])
    assert json.loads(ringctl(target.port, "--json", "restore", "-", input=backup)[0])["existing"] == 0
    with Resp(target.port) as c:
        assert len(c.call("KEYS", "ballast:*")) == other_keys
        for tag in TAGS:
            assert sum(map(int, c.call("MGET", *accounts(tag)))) == 1000 * ACCOUNTS
            assert sorted(job for key in lists(tag) for job in c.call("LRANGE", key, 0, -1)) == jobs(tag)


def on_one_node(chance):
    with standalone() as server, testlib.ringcached() as target, workload([server.port] * 3, chance):
        for _ in range(sized(5, 100)):
            check_restored(target, ringctl(server.port, "backup", "-")[0])


@full_story
def overlapping_scripts_do_not_starve_it(_):
    def transfer(n):
        with Resp(server.port) as c:
            while not done.is_set():
                assert c.call("EVAL", TRANSFER, 2, f"from{n}", f"to{n}", 1, loops + n * loops // 7) > 0

    done = threading.Event()
    with standalone("-t", "1", "--finish-scripts") as server, ThreadPoolExecutor(8) as pool, Resp(server.port) as own:
        began = time.monotonic()
        own.call("EVAL", TRANSFER, 2, "from", "to", 1, 10 ** 7)
        loops = int(0.25 * 10 ** 7 / (time.monotonic() - began))
        clients = [pool.submit(transfer, n) for n in range(8)]
        try:
            testlib.wait_for(lambda: own.call("DBSIZE") == 18, "a transfer of each client")
            for _ in range(2):
                assert sum(int(item.value) for _, item in contents(ringctl(server.port, "--wait=20", "backup", "-")[0])) == 0
        finally:
            done.set()
        assert [client.result() for client in clients] == [None] * 8


def backup_with_a_kill(port, victim, directory, options=None):
    """Returns the backup, and how often it was interrupted. VICTIM dies once the file has its first bytes.
    With OPTIONS, the backup goes to standard output."""
    path = Path(directory, "backup.rcb")

    def has_begun():
        with contextlib.suppress(OSError):
            return any(size > 0 for name, (_, size) in open_files(backup.pid).items() if name.startswith(os.path.realpath(directory)))
        return True

    def advance():
        backup.send_signal(signal.SIGCONT)
        with contextlib.suppress(subprocess.TimeoutExpired):
            backup.wait(0.002)
        backup.send_signal(signal.SIGSTOP)
        return backup.returncode is not None or has_begun()

    words = command(port, "--json", "backup", *([str(path)] if options is None else [*options, "-"]))
    with subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=dict(os.environ, TMPDIR=directory)) as backup:
        try:
            testlib.wait_for(advance, "the first bytes of the backup")
            victim.kill()
        finally:
            backup.send_signal(signal.SIGCONT)
        output, messages = backup.communicate()
    assert backup.returncode == 0, messages
    data, report = (path.read_bytes(), output) if options is None else (output, messages[messages.index(b"{"):])
    return data, json.loads(report)["interruptions"]


@contextlib.contextmanager
def three_nodes(option, other_keys):
    with restartable.Nodes(3, ["-m", "128", "--scripts", "--data-dir={directory}/data", "--durable", option]) as cluster:
        run(cluster.nodes[0].port, ballast(other_keys))
        yield cluster


def backups_of_a_cluster(option, chance, rounds, other_keys):
    """Every 17th backup loses a node."""
    interruptions = 0
    with three_nodes(option, other_keys) as cluster, testlib.ringcached() as target, tempfile.TemporaryDirectory() as directory:
        with workload([node.port for node in cluster.nodes], chance):
            for left in reversed(range(rounds)):
                if left % 17 > 0:
                    check_restored(target, ringctl(chance.choice(cluster.nodes).port, "backup", "-")[0], other_keys)
                    continue
                victim, survivor = cluster.nodes[left % 3], cluster.nodes[left % 3 - 1]
                backup, count = backup_with_a_kill(survivor.port, victim, directory)
                check_restored(target, backup, other_keys)
                interruptions += count
                if left > 0:
                    voting.start(victim)
                    cluster.settle()
    print("%d backups, %d interruptions" % (rounds, interruptions))
    return interruptions


def on_three_primaries(chance):
    assert backups_of_a_cluster("--hash-tags", chance, sized(1, 100), sized(300, 900)) >= sized(0, 1)


@full_story
def on_one_primary_of_three(chance):
    assert backups_of_a_cluster("--profile=redis", chance, 100, 600) > 0


@full_story
def a_pipe_without_tmpdir_gives_up_its_moment(_):
    with three_nodes("--hash-tags", 2400) as cluster:
        a, b, _ = cluster.nodes
        with unseen_by_a_backup(a.port, is_cluster=True):
            cluster.ringctl("failover", b.name)
            run(a.port, ballast(100, b"new"))
        cluster.ringctl("failover", "--back", b.name)
        cluster.settle()
        expected = contents(ringctl(a.port, "backup", "-")[0])
        with unread_backup(b.port, is_cluster=True) as finish, unread_backup(b.port, "--consistent", is_cluster=True) as finish_consistent:
            a.kill()
            status, backup, report = finish()
            assert status == 0 and "\nnot a point in time" in report and "set TMPDIR" in report, report
            assert contents(backup) == expected
            assert b"\nnot a point in time" in ringctl(b.port, "restore", "--dry-run", "-", input=backup)[0]
            status, backup, report = finish_consistent()
        assert status == 3 and "another point in time" in report and "set TMPDIR" in report, report
        assert "truncated" in ringctl(b.port, "restore", "--dry-run", "-", input=backup, status=1)[1]


@full_story
def a_pipe_outlasts_a_kill(chance):
    with three_nodes("--hash-tags", 2400) as cluster, testlib.ringcached(["-m", "128"]) as target, tempfile.TemporaryDirectory() as directory:
        a, b, _ = cluster.nodes
        small_files = subprocess.run(["prlimit", "--fsize=1000000", *command(a.port, "backup", "-")], capture_output=True, check=True)
        assert contents(small_files.stdout) == contents(ringctl(a.port, "backup", "-")[0])
        interruptions = 0
        with workload([a.port], chance):
            for options in [], ["--consistent", "--zstd"]:
                backup, count = backup_with_a_kill(a.port, b, directory, options)
                check_restored(target, backup, 2400)
                interruptions += count
                voting.start(b)
                cluster.settle()
        assert interruptions > 0


@full_story
def a_huge_key_expires_without_a_failover(_):
    """The maintenance thread copies the key for eight backups, while a flush waits for its stripe."""
    with restartable.Nodes(3, ["-m", "256", "--data-dir={directory}/data", "--profile=redis"]) as cluster:
        port = cluster.nodes[0].port
        run(port, ballast(800))
        for _ in range(100):
            run(port, [("RPUSH", "huge", *[b"x"] * 20000)])
        cluster.settle()
        before = voting.topology(cluster.nodes[0])
        with contextlib.ExitStack() as stack:
            for _ in range(8):
                stack.enter_context(unread_backup(port, is_cluster=True))
            run(port, [("PEXPIRE", "huge", 500)])

            def has_expired():
                with Resp(port) as c:
                    return c.pipeline([("DBSIZE",), ("SELECT", 1), ("FLUSHDB", "ASYNC")])[0] == 800
            testlib.wait_for(has_expired, "the removal of the key")
        assert voting.topology(cluster.nodes[0]) == before


# ---------------------------------------------------------------- writes in several parts

ROWS = 30
RELOAD = "redis.call('FLUSHDB') for i = 1, 300000 do end for i = 1, ARGV[1] do redis.call('SET', 'row' .. i, ARGV[2]) end"


def rows(version):
    return [("SET", f"row{n}", version) for n in range(ROWS)]


def flush_in_multi(version):
    """The PINGs take several turns."""
    return [("MULTI",), ("FLUSHDB",), *[("PING",)] * 1100, *rows(version), ("EXEC",)]


def reads_in_multi(version):
    return [("MULTI",), *(words for row in rows(version) for words in (row, ("KEYS", "none*"))), ("EXEC",)]


def flush_in_script(version):
    return [("EVAL", RELOAD, 0, ROWS, version)]


def flush_at_the_end(version):
    """The last flush removes a key that no backup may have."""
    return [("MULTI",), *rows(version), ("SELECT", 9), ("SET", "scratch", "scratch"), ("FLUSHDB",), ("EXEC",)]


def check_reloads(port, reload, *options, source=None, clients=3, backups=15):
    """Each client keeps replacing all keys of its own database."""
    def repeat(database):
        version = 0
        while not done.is_set():
            version += 1
            run(port, [("SELECT", database), *reload(f"{database}:{version}")])

    done = threading.Event()
    run(port, [("FLUSHALL", "SYNC"), *(words for n in range(clients) for words in [("SELECT", n), *reload(n)])])
    with ThreadPoolExecutor(clients) as pool:
        writers = [pool.submit(repeat, n) for n in range(clients)]
        try:
            for _ in range(backups):
                versions = Counter(item.value for _, item in contents(ringctl(source or port, "--wait=20", "backup", *options, "-")[0]))
                assert list(versions.values()) == [ROWS] * clients, (reload.__name__, options, versions)
        finally:
            done.set()
    assert [writer.result() for writer in writers] == [None] * clients


@full_story
def split_transactions_are_whole(_):
    with standalone() as server:
        for reload in flush_in_multi, reads_in_multi, flush_in_script:
            check_reloads(server.port, reload)


@full_story
def a_huge_mset_is_whole(_):
    size = 3 * 65536
    with standalone() as server, ThreadPoolExecutor() as pool, Resp(server.port) as c:
        writer = pool.submit(run, server.port, [("MSET", *(word for n in range(size) for word in (n, "v")))])
        testlib.wait_for(lambda: c.call("DBSIZE") > 0, "the first keys")
        assert len(contents(ringctl(server.port, "backup", "-")[0])) == size
        writer.result()


@contextlib.contextmanager
def sidecar_of(cluster):
    with testlib.Server("--sidecar", "--scripts", "--join=" + cluster.addresses["n0"], "--secret=" + cluster.secret.name) as sidecar:
        testlib.wait_for(lambda: sidecar.stats("sidecar")["reachable_nodes"] == "3", "the links of the sidecar")
        yield sidecar


def split_transactions_are_whole_in_a_cluster(_):
    with three_nodes("--profile=redis", 1) as cluster, sidecar_of(cluster) as sidecar:
        primary, other = cluster.by_role(b"x")[:2]
        for entry in sized([other, sidecar], [other, sidecar, primary]):
            for reload in sized([flush_in_multi], [flush_in_multi, reads_in_multi, flush_in_script, flush_at_the_end]):
                check_reloads(entry.port, reload, source=primary.port, clients=sized(2, 3), backups=sized(2, 8))
        result = json.loads(ringctl(other.port, "--json", "backup", "--consistent", "/dev/null")[0])
        assert (result["consistency"], result["paused_ms"]) == ("point-in-time", 0)


@full_story
def split_transactions_are_whole_across_primaries(_):
    with restartable.Nodes(3, ["--scripts", "--data-dir={directory}/data"]) as cluster, sidecar_of(cluster) as sidecar:
        for reload in flush_in_multi, flush_in_script:
            check_reloads(sidecar.port, reload, "--consistent", source=cluster.nodes[0].port, backups=5)


@full_story
def a_split_write_needs_neither_a_hung_replica_nor_more_input(_):
    request = b"MULTI\r\nSET a 1\r\nLASTSAVE\r\nSET b 1\r\nEXEC\r\nGET b\r\n"
    with three_nodes("--profile=redis", 1) as cluster:
        primary, replica = cluster.by_role(b"x")[:2]
        for fault in contextlib.nullcontext(), voting.paused(replica.pid, voting.keeper_of(replica)):
            run(primary.port, [("DEL", "b")])
            with fault, primary.connect() as c:
                c.send(request)
                assert c.finish().endswith(b"+OK\r\n$1\r\n1\r\n")


@full_story
def an_old_sidecar_is_noted_in_the_file(_):
    old = release.server("0.4.0")
    with three_nodes("--profile=redis", 1) as cluster:
        port = cluster.nodes[0].port
        with testlib.Server("--sidecar", "--join=" + cluster.addresses["n0"], "--secret=" + cluster.secret.name, program=old) as sidecar:
            testlib.wait_for(lambda: sidecar.stats("sidecar")["reachable_nodes"] == "3", "the links of the sidecar")
            testlib.wait_for(lambda: "possibly not a point in time" in ringctl(port, "backup", "-")[1], "the weaker kind")
            data = ringctl(port, "backup", "-")[0]
        assert json.loads(ringctl(port, "--json", "restore", "--dry-run", "-", input=data)[0])["consistency"] == "mixed-releases"
        testlib.wait_for(lambda: "\na point in time" in ringctl(port, "backup", "-")[1], "the usual kind")


@contextlib.contextmanager
def stalled(port, commands, megabytes=400):
    """Sends a transaction, and hardly reads the long replies that take the place of %s. By default, they
    exceed the memory in which a block finishes without its client. A client that read nothing would be closed."""
    def trickle():
        with contextlib.suppress(ConnectionResetError):
            while not done.wait(0.2) and c.recv(65536):
                pass

    done = threading.Event()
    with socket.create_connection(("127.0.0.1", port), testlib.PATIENCE) as c, ThreadPoolExecutor() as pool:
        c.sendall(b"MULTI\r\n" + commands % ((b"MGET" + b" ballast:0" * 1000 + b"\r\nDBSIZE\r\n") * (megabytes // 20)) + b"EXEC\r\n")
        assert any(line.startswith(b"*") for line in c.makefile("rb"))
        pool.submit(trickle)
        try:
            yield
        finally:
            done.set()


@full_story
def a_split_write_outlasts_the_primary_but_not_its_sender(_):
    block = b"SET a 1\r\nDBSIZE\r\n%sSET b 1\r\n"
    with contextlib.ExitStack() as clients, three_nodes("--profile=redis", 1) as cluster, sidecar_of(cluster) as sidecar:
        primary, other = cluster.by_role(b"x")[:2]
        clients.enter_context(stalled(sidecar.port, block))
        cluster.ringctl("failover", primary.name)
        assert "a long transaction" in ringctl(other.port, "--wait=1", "backup", "-", status=3)[1]
        with voting.paused(sidecar.pid):
            ringctl(other.port, "backup", "-")
        clients.enter_context(stalled(other.port, block))  # both must stop cleanly all the same


@full_story
def an_unread_reply_delays_a_backup_only_between_writes(_):
    def copies_in_a_backup(value):
        return [item.value for _, item in contents(ringctl(server.port, "backup", "-")[0])].count(value)

    with standalone("-m", "256") as server:
        run(server.port, ballast(1))
        with stalled(server.port, b"SET a 1\r\n%sSET b 1\r\n"):
            ringctl(server.port, "--wait=1", "backup", "-", status=3)
        assert copies_in_a_backup(b"1") == 2
        with stalled(server.port, b"SET a 2\r\nDBSIZE\r\nSET b 2\r\n%s"):
            assert copies_in_a_backup(b"2") == 2
        with stalled(server.port, b"SET a 3\r\n%sSET b 3\r\n", megabytes=20):
            assert copies_in_a_backup(b"3") == 2


if __name__ == "__main__":
    arguments = testlib.arguments_of(__doc__)
    testlib.run_each([writes_of_all_types, evictions_cost_no_more_disk_than_the_items, a_ninth_backup_waits, on_one_node,
                      on_three_primaries, on_one_primary_of_three, a_pipe_without_tmpdir_gives_up_its_moment, a_pipe_outlasts_a_kill,
                      an_unjournaled_pool_is_unreadable_on_the_disk, large_strings_come_in_parts, overlapping_scripts_do_not_starve_it,
                      a_huge_key_expires_without_a_failover, split_transactions_are_whole, a_huge_mset_is_whole,
                      split_transactions_are_whole_across_primaries, a_split_write_outlasts_the_primary_but_not_its_sender,
                      a_split_write_needs_neither_a_hung_replica_nor_more_input, an_old_sidecar_is_noted_in_the_file,
                      split_transactions_are_whole_in_a_cluster, an_unread_reply_delays_a_backup_only_between_writes],
                     arguments, lambda story: story(arguments.chance))
