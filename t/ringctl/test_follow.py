"""t/ringctl/test_follow.py: `ringctl import --follow` keeps an exact copy of real Redis servers through faults, or says that it does not.
REDIS_SERVER selects another release. t/clients/moving_queues.py has the whole move of an application."""

import contextlib
import itertools
import os
import random
import subprocess
import signal
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import redis_servers  # noqa: E402
import testlib  # noqa: E402
from following import Follower  # noqa: E402
from forms import full_story, sized  # noqa: E402
from redis_servers import Redis, RedisCluster, every_type  # noqa: E402
from resp import Resp  # noqa: E402

TARGET = ["-m", "64", "-t", "1"]
READS = {"string": ("GET",), "list": ("LRANGE", 0, -1), "set": ("SMEMBERS",), "hash": ("HGETALL",),
         "zset": ("ZRANGE", 0, -1), "stream": ("XRANGE", "-", "+")}


def contents(*servers, databases=(0,)):
    """Each key's value, and whether it expires."""
    found = {}
    for server, db in itertools.product(servers, databases):
        with Resp(server.port) as client:
            client.call("SELECT", db)
            keys = client.call("KEYS", "*")
            kinds, ttls = (client.pipeline([(command, key) for key in keys]) for command in ("TYPE", "PTTL"))
            values = client.pipeline([(READS[kind][0], key, *READS[kind][1:]) for key, kind in zip(keys, kinds)])
            for key, kind, ttl, value in zip(keys, kinds, ttls, values):
                found[db, key] = (sorted(value) if kind in ("set", "hash") else value, ttl > 0)
    return found


def assert_copy(target, *sources, databases=(0,)):
    ours, theirs = contents(target, databases=databases), contents(*sources, databases=databases)
    different = [(key, ours.get(key), theirs.get(key)) for key in ours.keys() | theirs.keys() if ours.get(key) != theirs.get(key)]
    assert theirs and not different, "%d keys differ: %s" % (len(different), str(different)[:2000])


def ask(server, *words):
    with Resp(server.port) as client:
        return client.call(*words)


def wait_copied(target, source):
    """Waits for the writes so far, faster than for the next line of ringctl."""
    mark = str(time.monotonic()).encode()
    source.pipeline([("SET", "mark", mark)])
    testlib.wait_for_value(lambda: ask(target, "GET", "mark"), mark, "the last write")


def repeat_until_noticed(follower, target, *words):
    """ringctl can miss a command that directly follows its own writes."""
    testlib.wait_for(lambda: "another client" in follower.output() or ask(target, *words) != "OK", "ringctl to notice the client")


@contextlib.contextmanager
def busy(source, chance):
    """Meanwhile, the source gets writes that would leave other values if they were lost or applied twice."""
    chance, done, errors = random.Random(chance.random()), threading.Event(), []

    def write():
        try:
            while not done.wait(0.002):
                a, b = chance.sample(range(20), 2)
                source.pipeline([("INCR", f"counter:{a}"), ("RPUSH", f"queue:{a}", b), ("RPOPLPUSH", f"queue:{b}", f"queue:{a}"), ("MULTI",),
                                 ("HINCRBY", "hash:busy", a, b), ("DEL", f"counter:{a + b + 15}"), ("EXEC",), ("SPOP", "set:large")])
        except Exception as error:
            errors.append(error)
    thread = threading.Thread(target=write)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
    assert not errors, errors


def many(prefix, count):
    return [("MSET", *[word for n in range(first, first + 100) for word in (f"{prefix}:{n}", n)]) for first in range(0, count, 100)]


# ---------------------------------------------------------------- one server

def snapshot_stream_and_broken_links(target, chance):
    with Redis("--repl-diskless-sync", "yes") as source:
        source.pipeline([*every_type(), *many("key", sized(1000, 20000)), ("SELECT", 5), ("SET", "five", 5), ("SELECT", 6), ("SET", "six", 6)])
        with Follower(target.port, source.url) as follower:
            with busy(source, chance):
                for _ in range(sized(2, 30)):
                    wait_copied(target, source)
                    assert source.ask("CLIENT", "KILL", "TYPE", "replica") == 1
                source.pipeline([*every_type("later:"), ("SELECT", 6), ("FLUSHDB",), ("SET", "moved", 1), ("MOVE", "moved", 5),
                                 ("EVAL", "redis.call('INCR', KEYS[1])", 1, "scripted")])
            assert source.pipeline([("SET", "waited", 1), ("WAIT", 1, 400)])[1] == 0
            summary = follower.finish(says="warning: clients send WAIT")
        assert (summary["snapshots"], summary["resumed"], summary["doubtful"]) == (1, sized(2, 30), 0), summary
        assert_copy(target, source, databases=(0, 5, 6))
        testlib.wait_for_value(lambda: source.info("connected_slaves"), "0", "replicas")


def wait_counts_what_the_target_has_confirmed(target, _):
    with Redis() as source, Follower(target.port, source.url, "--acknowledge") as follower, Resp(source.port) as client:
        def waited(milliseconds, *words):
            return client.pipeline([words, ("WAIT", 1, milliseconds)])[1]
        follower.wait_state("synced")
        for n in range(1, 20):
            assert waited(0, "INCR", "n") == 1 and ask(target, "GET", "n") == b"%d" % n
        with target.standing_still():
            assert waited(100, "INCR", "n") == 0
        assert waited(100, "SET", "refused", bytes(2 << 20)) == 0
        assert waited(0, "DEL", "refused") == 1
        assert client.call("FAILOVER", "TIMEOUT", 100) == "OK"
        source.wait_output("Replica never caught up")
        follower.finish()
        assert "WAIT" not in follower.output()


@full_story
def a_shutdown_acknowledges_nothing_unconfirmed(target, _):
    with Redis("--shutdown-timeout", 600) as source, Follower(target.port, source.url, "--acknowledge") as follower, Resp(source.port) as client:
        follower.wait_state("synced")
        assert client.call("SET", "refused", bytes(2 << 20)) == "OK"
        os.kill(int(source.info("process_id")), signal.SIGTERM)
        assert client.call("WAIT", 1, 1500) == 0
        source.pipeline([("SHUTDOWN", "ABORT"), ("DEL", "refused")])
        assert source.stop() == 0


@full_story
def wait_after_a_migration_that_was_taken_back(target, _):
    with RedisCluster(2) as cluster, Follower(target.port, cluster.url, "--acknowledge") as follower:
        giver, taker = cluster.primaries
        follower.wait_state("synced")
        assert giver.pipeline([("SET", "b", 1), ("WAIT", 1, 0)])[1] == 1 and ask(target, "GET", "b") == b"1"
        slot = giver.ask("CLUSTER", "KEYSLOT", "b")
        cluster.move_slot(slot, giver, taker, finish=False)
        assert taker.pipeline([("ASKING",), ("INCR", "b"), ("WAIT", 1, 500)])[2] == 0
        giver.pipeline([("CLUSTER", "SETSLOT", slot, "STABLE")])
        taker.pipeline([("MIGRATE", "127.0.0.1", giver.port, "b", 0, 60000), ("CLUSTER", "SETSLOT", slot, "STABLE")])
        testlib.wait_for_value(lambda: taker.pipeline([("SET", "a", 1), ("WAIT", 1, 500)])[1], 1, "an acknowledgement")
        assert ask(target, "MGET", "a", "b") == [b"1", b"2"]
        follower.finish()


def distant_expiries_are_named(target, _):
    century = 100 * 365 * 86400
    with Redis() as source:
        source.pipeline([("SETEX", "early", century, 1), ("SETEX", "near", century // 10, 1)])
        with Follower(target.port, source.url, "--strict") as follower:
            follower.wait_output("shortened early: TTL")
            source.pipeline([("SET", "late", 1), ("EXPIRE", "late", century), ("EXPIRE", "early", century)])
            follower.wait_output("shortened late: TTL")
            assert follower.finish(1, "--strict: the target has shortened TTLs")["ttls_shortened"] == 2


def new_snapshot_drops_deleted_keys(target, _):
    """The target's other databases stay as they are."""
    assert ask(target, "SET", "own", 1) == "OK"
    with Redis("--repl-diskless-sync", "no", "--repl-backlog-size", 16384) as source:
        source.pipeline([("SET", "other", 0), ("SELECT", 2), ("SET", "deleted", 1), ("SET", "kept", 1)])
        Follower(target.port, source.url).ended(1, "database 0 of the target has keys")
        with Follower(target.port, source.url + "/2", "--redis-db=7") as follower:
            follower.wait_synced()
            with follower.standing_still():
                source.pipeline([("CLIENT", "KILL", "TYPE", "replica"), ("SELECT", 2), ("DEL", "deleted"), ("SELECT", 0), *many("filler", 20000)])
            assert follower.finish(says="cannot continue its stream")["snapshots"] == 2
        assert contents(target, databases=range(16)) == {(0, b"own"): (b"1", False), (7, b"kept"): (b"1", False)}

        source.pipeline([("SELECT", 2), ("RENAME", "kept", "renamed")])
        Follower(target.port, source.url + "/2", "--redis-db=7").ended(1, "add --flush")
        with Follower(target.port, source.url + "/2", "--redis-db=7", "--flush") as follower:
            follower.finish()
        assert contents(target, databases=range(16)).keys() == {(0, b"own"), (7, b"renamed")}


def failover_of_the_source(target, chance):
    """The URL has only the first primary. At the second failover, ringctl has applied a write that the new primary lacks."""
    with Redis("--repl-ping-replica-period", 3600) as first, first.replica() as second, first.replica() as third, \
            Follower(target.port, first.url) as follower:
        with busy(first, chance):
            follower.wait_state("synced")
            wait_copied(target, first)
        assert first.pipeline([("SET", "last", 1), ("WAIT", 2, 0)])[1] == 2
        testlib.wait_for_value(lambda: second.info("master_repl_offset") == first.info("master_repl_offset"), True, "the offset")
        first.kill()
        second.pipeline([("REPLICAOF", "NO", "ONE")])
        third.pipeline([("REPLICAOF", "127.0.0.1", second.port)])
        with busy(second, chance):
            wait_copied(target, second)
        assert "resumed at offset" in follower.output() and "new snapshot" not in follower.output()
        assert second.pipeline([("SET", "last", 2), ("WAIT", 1, 0)])[1] == 1
        third.pipeline([("REPLICAOF", "NO", "ONE")])
        second.pipeline([("SET", "lost", 1)])
        wait_copied(target, second)
        second.pipeline([("REPLICAOF", "127.0.0.1", third.port)])
        assert follower.finish()["snapshots"] == 2 and ask(target, "GET", "lost") is None
        assert_copy(target, third)


def ttls_that_are_refreshed_while_the_stream_lags(target, _):
    with Redis() as source, Follower(target.port, source.url) as follower:
        keys = [f"session:{n}" for n in range(sized(50, 2000))]
        follower.wait_state("synced")
        # A busy machine may need a longer TTL to refresh the keys in time.
        for ttl in 0.5, 2, 8, 30:
            deadline = time.time() + ttl
            source.pipeline([*[("HSET", key, "user", key) for key in keys], ("SET", "hits", 10),
                             *[("PEXPIREAT", key, int(deadline * 1000)) for key in [*keys, "hits"]]])
            wait_copied(target, source)
            with follower.standing_still():
                source.pipeline([("INCR", "hits"), *[("HSET", key, "seen", 1) for key in keys[::2]], *[("EXPIRE", key, 3600) for key in [*keys, "hits"]]])
                if time.time() < deadline - 0.01:
                    testlib.wait_for_value(lambda: ask(target, "EXISTS", *keys), 0, "sessions in the target")
                    break
        summary = follower.finish()
        assert summary["repaired"] > len(keys) and summary["snapshots"] == 1, summary
        assert_copy(target, source)


def refused_values_are_named(target, _):
    large = random.Random(1).randbytes(2 << 20)
    with Redis() as source:
        source.pipeline([("SET", "large:1", large), ("SET", "small", 1)])
        with Follower(target.port, source.url) as follower:
            follower.wait_output("cannot copy key large:1")
            assert follower.wait_state("incomplete")["lag_bytes"] is None
            assert "synced" not in follower.output()
            source.pipeline([("SET", "large:1", "now small")])
            follower.wait_synced()
            source.pipeline([("SET", "large\x1b2", large)])
            summary = follower.finish(1, "cannot copy key $'large\\x1b2'")
        assert [key["key"] for key in summary["doubtful_keys"]] == ["large\x1b2"] and "\x1b" not in follower.output()


@full_story
def a_value_above_64_mib(*_):
    size = 70 << 20
    with testlib.ringcached(["--profile=redis", "-m", "512"]) as target, Redis() as source:
        with Follower(target.port, source.url) as follower:
            follower.wait_synced()
            source.pipeline([("SET", "huge", bytes(size))])
            follower.finish()
        assert ask(target, "STRLEN", "huge") == size


def a_target_that_forbids_flushes(*_):
    with testlib.ringcached(["-F", "-t", "1"]) as target, Redis() as source:
        Follower(target.port, source.url, "--flush").ended(1, "config set disable-flush-all no")
        with Follower(target.port, source.url) as follower:
            follower.wait_synced()
            source.pipeline([("SET", "flushed", 1), ("FLUSHALL",), ("SET", "kept", 1)])
            follower.finish()
        assert_copy(target, source)


def evictions_end_the_run(*_):
    with testlib.ringcached(["-m", "8", "-t", "1"]) as target, Redis() as source:
        source.pipeline([("SET", n, random.Random(n).randbytes(50000)) for n in range(300)])
        with Follower(target.port, source.url) as follower:
            follower.ended(1, "evicts keys (")
            assert "the target, which has room for 8.0 MiB" in follower.output() and "synced" not in follower.output()


@full_story
def a_full_target_that_does_not_evict(*_):
    with testlib.ringcached(["-m", "8", "-t", "1", "-M"]) as target, Redis() as source:
        source.pipeline([("SET", n, random.Random(n).randbytes(50000)) for n in range(400)])
        with Follower(target.port, source.url) as follower:
            assert follower.finish(1, "cannot copy key")["doubtful"] == 400 - ask(target, "DBSIZE")


@full_story
def expiry_and_readers_are_no_writers(*_):
    """Only deletions arrive, while `ringctl verify` reads the target."""
    for options in [], ["--placement=single"]:
        with testlib.Cluster(3, TARGET + options) as target, Redis() as source, Follower(target.port, source.url) as follower:
            source.pipeline([*every_type(), *[("SET", n, n, "PX", 500 + n) for n in range(2000)]])
            while source.ask("DBSIZE") > redis_servers.EVERY_TYPE_KEYS:
                follower.wait_synced()
                source.pipeline([("HDEL", "hash:large", "f1")])
                subprocess.run([testlib.ringctl_path(), "-s", f"127.0.0.1:{target.port}", "verify", source.url], capture_output=True)
            assert not follower.finish()["other_writers"]
            assert_copy(target, source)


def repointing_first_keeps_refreshed_sessions(target, _):
    with Redis("--hz", 100) as source, Follower(target.port, source.url) as follower:
        source.pipeline([("SET", "session", "v", "EX", 55)])
        follower.wait_synced()
        follower.wait_synced()
        with follower.standing_still():
            assert ask(target, "EXPIRE", "session", 7200) == 1
            source.pipeline([("DEL", "session")])
        assert follower.finish(says="another client writes to the target")["other_writers"]
        assert ask(target, "GET", "session") == b"v"


def a_stray_write_is_no_switch(target, _):
    """The source's clients go on, and delete a key that is far from its expiry."""
    with Redis() as source, Follower(target.port, source.url) as follower:
        source.pipeline([("SET", "session", "v", "EX", 3600)])
        follower.wait_synced()
        repeat_until_noticed(follower, target, "SET", "test", 1)
        source.pipeline([("DEL", "session")])
        follower.ended(1, "clients write to both")


@full_story
def the_source_may_go_after_the_switch(target, _):
    with Redis() as source, Follower(target.port, source.url, "--wait=2") as follower:
        follower.wait_synced()
        repeat_until_noticed(follower, target, "SET", "new", 1)
        follower.wait_synced()
        source.kill()
        follower.ended(0, "complete at the switch")


def a_flush_of_the_target_fails_the_copy(target, _):
    with Redis() as source:
        with Follower(target.port, source.url) as follower, target.connect() as client:
            wait_copied(target, source)
            with follower.standing_still():
                assert client.ask(b"flush_all\r\n") == b"OK\r\n"
                follower.process.terminate()
            follower.ended(1, "has flushed")
        with Follower(target.port, source.url) as follower:
            follower.wait_synced()
            repeat_until_noticed(follower, target, "FLUSHDB")
            follower.ended(1, "has flushed")


def a_refused_library_can_be_removed(target, _):
    """The target runs without --scripts."""
    library = "#!lua name=one\nredis.register_function('one', function() return 1 end)"
    with Redis() as source, Follower(target.port, source.url) as follower:
        for removal in ("FUNCTION", "FLUSH"), ("FUNCTION", "DELETE", "one"):
            source.pipeline([("FUNCTION", "LOAD", library)])
            follower.wait_state("incomplete")
            source.pipeline([removal])
            follower.wait_synced()
        follower.finish()


def a_snapshot_from_a_demoted_primary(target, _):
    """ringctl cannot log in to the new primary at first, so it reads the old one, whose stream has no SELECT."""
    with Redis("--masterauth", "secret") as old, Redis("--requirepass", "secret") as new, Resp(new.port) as client, \
            Follower(target.port, old.url) as follower:
        wait_copied(target, old)
        with follower.standing_still():
            old.pipeline([("REPLICAOF", "127.0.0.1", new.port)])
            old.wait_synchronized()
            assert client.pipeline([("AUTH", "secret"), ("SELECT", 5), ("SET", "before", 1), ("WAIT", 1, 0)])[3] == 1
        testlib.wait_for(lambda: (5, b"before") in contents(target, databases=[5]), "the snapshot")
        client.pipeline([("SET", "after", 1), ("CONFIG", "SET", "requirepass", "")])
        follower.finish()
        assert_copy(target, new, databases=(0, 5))


@full_story
def writers_that_go_on_fail_the_switch(target, chance):
    """A writer that a busy machine stalls for 100 ms counts as stopped."""
    with Redis() as source, busy(source, chance), Follower(target.port, source.url) as follower:
        wait_copied(target, source)
        follower.finish(1, "clients still write to the source")


def refusals(target, _):
    with Redis("--rename-command", "PSYNC", "") as managed, Redis() as source:
        Follower(target.port, managed.url).ended(1, "import an RDB file that the provider has exported")
        source.pipeline([("ACL", "SETUSER", "mover", "on", ">hunter2", "~*", "+@all", "-psync"), ("SET", "k", "v")])
        with Follower(target.port, f"redis://mover:hunter2@127.0.0.1:{source.port}") as follower:
            follower.ended(1, "Grant the user +psync")
            assert "hunter2" not in follower.output()
        Follower(target.port, f"{source.url},127.0.0.1:{managed.port}").ended(2, "are both primaries")
        for option in "--dry-run", "--rate=5", "--max-ttl=5", "--parallel=2":
            Follower(target.port, source.url, option).ended(2, "does not work with --follow")
        for other in "dump.rdb", f"memcached://127.0.0.1:{target.port}":
            Follower(target.port, other).ended(2, "applies only to redis://")
        subprocess.run([testlib.ringctl_path(), "-s", f"127.0.0.1:{target.port}", "pools", "set", "p", "--prefix=k", "--ttl=1h"],
                       check=True, stdout=subprocess.DEVNULL)
        Follower(target.port, source.url).ended(1, "pool p of the target has --ttl")
        assert ask(target, "DBSIZE") == 0
        with testlib.ringcached([*TARGET, "--region=west", "--pool=p,prefix=k,share=values"]) as shared:
            assert ask(shared, "SET", "kept", "v") == "OK"
            Follower(shared.port, source.url, "--flush").ended(1, "pool p has share=values")
            assert ask(shared, "KEYS", "*") == [b"kept"]


def tls_and_a_login(target, _):
    pem = testlib.certificate()
    tls_port, = testlib.free_ports(1)
    with Redis("--tls-port", tls_port, "--tls-cert-file", pem, "--tls-key-file", pem, "--tls-auth-clients", "no") as source:
        source.pipeline([*many("key", 5000), ("ACL", "SETUSER", "mover", "on", ">secret", "+psync", "+replconf", "+info")])
        with Follower(target.port, f"rediss://mover:secret@127.0.0.1:{tls_port}", "--source-ca=" + pem) as follower:
            follower.wait_state("synced")
            source.pipeline(many("later", 5000))
            follower.finish()
        assert_copy(target, source)


@full_story
def a_full_spool_spares_the_source(target, _):
    with Redis() as source, Follower(target.port, source.url, "--spool=2m") as follower:
        wait_copied(target, source)
        with target.standing_still():
            source.pipeline([("SET", n % 100, random.Random(n).randbytes(50000)) for n in range(400)])
            follower.wait_output("has filled --spool")
            testlib.wait_for_value(lambda: source.info("connected_slaves"), "0", "replicas")
        follower.wait_synced()
        assert follower.finish()["snapshots"] == 2
        assert_copy(target, source)


@full_story
def a_source_that_shuts_down_does_not_wait(target, _):
    with Redis("--shutdown-timeout", 600) as source, Follower(target.port, source.url, "--timeout=2000") as follower:
        wait_copied(target, source)
        assert source.stop() == 0
        follower.wait_state("disconnected")
        follower.finish(3, "gave up")
        assert "WAIT" not in follower.output()


# ---------------------------------------------------------------- faults of the target

def restart_of_an_idle_target(*_):
    port, = testlib.free_ports(1)
    with testlib.Server(*TARGET, "-l", "127.0.0.1", "-p", str(port), listen=False).wait_ready() as target, Redis() as source:
        target.port = port
        with Follower(port, source.url) as follower:
            source.pipeline(many("key", 100))
            wait_copied(target, source)
            target.kill()
            follower.wait_state("disconnected")
            target.start()
            assert follower.finish(says="has restarted")["snapshots"] >= 2
        assert_copy(target, source)


def kill_in_the_target(_, chance):
    """ringctl sends the stream to one of the nodes, so the full form kills each in turn."""
    for victim in sized([0], [0, 1, 2]):
        cluster = testlib.Cluster(3, TARGET)
        with contextlib.ExitStack() as stack, Redis() as source, Follower(cluster.nodes[0].port, source.url) as follower:
            stack.callback(cluster.kill)
            survivor = cluster.nodes[victim - 1]
            source.pipeline([*every_type(), *many("key", 1000)])
            with busy(source, chance):
                wait_copied(survivor, source)
                cluster.nodes[victim].kill()
                wait_copied(survivor, source)
            follower.wait_synced()
            assert_copy(survivor, source)
            source.pipeline([("SWAPDB", 0, 1)])
            assert follower.finish()["snapshots"] == 2
            assert_copy(survivor, source, databases=(0, 1))


@full_story
def an_unconfirmed_snapshot_is_not_synced(*_):
    """Without failover, the replica stays in the topology while it stands still."""
    with testlib.Cluster(2, [*TARGET, "--failover=off", "--placement=single"]) as cluster, Redis("--repl-diskless-sync-delay", 2) as source:
        source.pipeline(many("key", 100))
        primary, replica = sorted(cluster.nodes, key=lambda node: "role:master" not in ask(node, "INFO", "replication").decode())
        with Follower(primary.port, source.url) as follower:
            follower.wait_state("loading")
            with replica.standing_still():
                testlib.wait_for(lambda: follower.lines()[-1]["doubtful"] == 100 or "synced" in follower.output(), "the snapshot")
                assert "synced" not in follower.output()
            assert follower.finish()["repaired"] >= 100


# ---------------------------------------------------------------- Redis Cluster

def cluster_with_failover_and_migration(target, _):
    def write():
        cluster.pipeline([words for n in range(200) for words in (("INCR", f"counter:{n}"), ("RPUSH", f"{{moving}}{n % 5}", n))])

    with RedisCluster(2, replicas=1) as cluster, Follower(target.port, cluster.url) as follower:
        cluster.pipeline(every_type())
        write()
        follower.wait_state("synced")
        cluster.fail_over()
        write()
        follower.wait_synced()
        assert "has replaced" in follower.output()
        assert_copy(target, *cluster.primaries)

        slot = cluster.nodes[0].ask("CLUSTER", "KEYSLOT", "moving")
        giver, taker = cluster.primaries[::1 if slot < 8192 else -1]
        cluster.move_slot(slot, giver, taker, finish=False)
        follower.wait_state("resharding")
        cluster.move_slot(slot, giver, taker)
        write()
        follower.wait_synced()
        giver.pipeline([("FLUSHALL",)])
        follower.finish()
        assert ask(target, "LLEN", "{moving}0") == 120
        assert_copy(target, *cluster.primaries)


@full_story
def cluster_that_grows_and_shrinks(*_):
    """Each primary has the same library of functions."""
    library = "#!lua name=counting\nredis.register_function('bump', function(keys) return redis.call('INCR', keys[1]) end)"
    member = ["--cluster-enabled", "yes", "--cluster-allow-replica-migration", "no", "--cluster-port", *testlib.free_ports(1)]
    with testlib.ringcached([*TARGET, "--scripts"]) as target, RedisCluster(2) as cluster, Redis(*member) as added:
        slot, (first, second) = cluster.nodes[0].ask("CLUSTER", "KEYSLOT", "b"), cluster.primaries
        for node in first, second, added:
            node.pipeline([("FUNCTION", "LOAD", library)])
        cluster.pipeline([("SET", f"{{{tag}}}{n}", n) for tag in "abc" for n in range(100)])
        with Follower(target.port, cluster.url) as follower:
            follower.wait_synced()
            added.id = added.ask("CLUSTER", "MYID")
            added.pipeline([("CLUSTER", "MEET", "127.0.0.1", first.port, first.ask("CONFIG", "GET", "cluster-port")[1])])
            testlib.wait_for(lambda: added.id in first.ask("CLUSTER", "NODES") and b"state:ok" in added.ask("CLUSTER", "INFO"), "the new node")
            for giver, taker in (first, added), (added, second):
                testlib.wait_for(lambda: added.id in second.ask("CLUSTER", "NODES"), "the new node")
                cluster.move_slot(slot, giver, taker)
                taker.pipeline([("FCALL", "bump", 1, "{b}1"), ("DEL", f"{{b}}{taker.port % 90 + 2}")])
                follower.wait_synced()
                assert_copy(target, first, second, added)
            follower.finish()
        assert ask(target, "FCALL", "bump", 1, "{b}1") == 4


@full_story
def atomic_slot_migration(target, _):
    with RedisCluster(2) as cluster:
        giver, taker = cluster.primaries
        if b"MIGRATESLOTS" not in " ".join(giver.ask("CLUSTER", "HELP")).encode():
            print("this release has no CLUSTER MIGRATESLOTS")
            return
        cluster.pipeline([("RPUSH", f"list:{n}", n) for n in range(2000)])
        with Follower(target.port, cluster.url) as follower:
            follower.wait_synced()
            giver.pipeline([("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 4000, "NODE", taker.id)])
            testlib.wait_for(lambda: giver.ask("CLUSTER", "SLOTS")[0][2][1] == taker.port, "the migration")
            cluster.pipeline([("RPUSH", f"list:{n}", n) for n in range(2000)])
            follower.finish()
        assert_copy(target, giver, taker)


@full_story
def short_ttls_and_faults_under_load(target, chance):
    """Keys expire and return all the time, while ringctl is paused and its link is cut. At the end, none has a TTL."""
    keys = [f"short:{n}" for n in range(300)]
    with Redis() as source, Follower(target.port, source.url) as follower:
        source.pipeline(many("key", 100000))
        for _ in range(60):
            with follower.standing_still() if chance.random() < 0.5 else contextlib.nullcontext():
                for _ in range(10):
                    source.pipeline([words for key in chance.sample(keys, 100) for words in (
                        ("RPUSH", key, chance.random()), ("PEXPIRE", key, chance.randint(1, 150)), ("INCR", "count" + key))])
                    time.sleep(0.01)
            if chance.random() < 0.2 and "loading" not in follower.output()[-200:]:
                source.pipeline([("CLIENT", "KILL", "TYPE", "replica")])
        source.pipeline([("PERSIST", key) for key in keys])
        assert follower.finish()["repaired"] > 0
        assert_copy(target, source)


STORIES = [snapshot_stream_and_broken_links, new_snapshot_drops_deleted_keys, failover_of_the_source,
           wait_counts_what_the_target_has_confirmed, distant_expiries_are_named,
           a_shutdown_acknowledges_nothing_unconfirmed, wait_after_a_migration_that_was_taken_back,
           ttls_that_are_refreshed_while_the_stream_lags, refused_values_are_named, evictions_end_the_run,
           a_target_that_forbids_flushes, a_full_target_that_does_not_evict, expiry_and_readers_are_no_writers,
           repointing_first_keeps_refreshed_sessions, a_stray_write_is_no_switch, the_source_may_go_after_the_switch,
           a_flush_of_the_target_fails_the_copy, a_refused_library_can_be_removed, a_snapshot_from_a_demoted_primary,
           writers_that_go_on_fail_the_switch, refusals, tls_and_a_login,
           a_full_spool_spares_the_source, a_source_that_shuts_down_does_not_wait, restart_of_an_idle_target, kill_in_the_target,
           an_unconfirmed_snapshot_is_not_synced, a_value_above_64_mib,
           cluster_with_failover_and_migration, cluster_that_grows_and_shrinks, atomic_slot_migration, short_ttls_and_faults_under_load]

if __name__ == "__main__":
    if not redis_servers.program():
        testlib.skip("there is no redis-server")
    testlib.tell(STORIES, testlib.arguments_of(__doc__), lambda _: testlib.ringcached(TARGET))
