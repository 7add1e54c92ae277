#!/usr/bin/python3
"""CLIENT TRACKING on real servers: permissions, scripts, eviction, and caches that stay right through failovers.

    tracking.py [--only NAME] [--seed N] [--failovers N]

test_tracking.c has the cases that need no sockets and no users."""

import contextlib
import itertools
import os
import random
import sys
import tempfile
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import passwords  # noqa: E402
import resp  # noqa: E402
import testlib  # noqa: E402

KEYS = [b"key:%d" % i for i in range(60)]
VALUES = itertools.count()
ARGUMENTS = testlib.arguments_of(__doc__, failovers=1)
READ_BY_NAME = "return redis.call('get', ARGV[1])"


def tracking(port, *options):
    client = resp.Resp(port, version=3)
    assert client.call("CLIENT", "TRACKING", "ON", *options) == "OK"
    return client


def bcast_obeys_permissions(server, _):
    with resp.Resp(server.port, version=3) as app, resp.Resp(server.port) as admin:
        assert app.call("HELLO", 3, "AUTH", "app", "pw")[b"version"] == b"7.4.1"
        for options in ([], ["PREFIX", "app"], ["PREFIX", "app:", "PREFIX", "other:"]):
            assert app.call("CLIENT", "TRACKING", "ON", "BCAST", *options).startswith("NOPERM")
        assert app.call("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "app:") == "OK"
        assert b"flags=tB" in admin.call("CLIENT", "LIST")
        assert admin.call("SET", "app:k", 1) == "OK"
        assert app.read() == [b"invalidate", [b"app:k"]]
        assert app.call("AUTH", "other", "pw") == "OK"
        assert admin.call("SET", "app:k", 2) == "OK"
        assert app.file.read() == b""


def bcast_can_be_denied(server, _):
    with resp.Resp(server.port, version=3) as c:
        assert c.call("AUTH", "blind", "pw") == "OK"
        assert c.call("CLIENT", "TRACKING", "ON", "BCAST").startswith("NOPERM")
        assert c.call("CLIENT", "TRACKING", "ON") == "OK"
    for options, accepts in (["-X", "-W"], True), (["-X", "-W", "--no-bcast"], False):
        with testlib.ringcached(options) as other, resp.Resp(other.port, version=3) as c:
            assert (c.call("CLIENT", "TRACKING", "ON", "BCAST") == "OK") == accepts == ("Add --no-bcast" in other.output())


def eviction_and_expiry_reach_another_worker(server, _):
    with resp.Resp(server.port, version=3) as recipient, tracking(server.port, "REDIRECT", recipient.call("CLIENT", "ID")) as client:
        value = b"v" * 100000
        assert client.pipeline([["MULTI"], ["SET", "brief", 1, "PX", 500], ["SET", "old", value], ["EXEC"]])[-1] == ["OK", "OK"]
        if client.call("EXISTS", "brief"):
            assert recipient.read() == [b"invalidate", [b"brief"]]
        assert client.call("EXISTS", "old") == 1
        client.pipeline([["SET", "new%d" % i, value] for i in range(400)])
        assert recipient.read() == [b"invalidate", [b"old"]]


def a_primary_checks_a_sidecars_user(_, __):
    """The sidecar has no users, so it permits any prefix."""
    with tempfile.NamedTemporaryFile("w", prefix="ringcache-users-") as users:
        users.write("* read open:\nadmin %s all\n" % passwords.hashed("pw"))
        users.flush()
        with testlib.Cluster(1, ["--users=" + users.name]) as cluster, testlib.sidecar_of(cluster) as sidecar, resp.Resp(cluster.port) as admin, \
                tracking(sidecar.port, "BCAST", "PREFIX", "open:", "PREFIX", "secret:") as client:
            assert admin.call("AUTH", "admin", "pw") == "OK"
            for _ in range(2):
                assert admin.pipeline([["SET", "secret:k", 1], ["SET", "open:k", 1]]) == ["OK", "OK"]
                assert testlib.wait_for(lambda: client.read()[1], "a key") == [b"open:k"]


def all_observers_of_the_store_fit(_, __):
    with tempfile.TemporaryDirectory(prefix="ringcache-") as directory:
        os.chmod(directory, 0o777)
        with testlib.Cluster(1, ["--data-dir=%s/data" % directory, "--notify-keyspace-events=KA"]) as cluster, cluster.connect() as watcher:
            assert watcher.ask(b"watch evictions\r\n") == b"OK\r\n"
            tracking(cluster.port).close()


def an_own_write_is_invalidated_with_its_reply(_, __):
    """A library answers its next read from the cache as soon as it has the reply."""
    with testlib.Cluster(2, ["-t", "1", "--replicas=0", "--peer-timeout=60000"]) as cluster:
        for options in [], ["BCAST"]:
            with tracking(cluster.nodes[0].port, *options) as client:
                for key in KEYS:
                    client.socket.sendall(resp.encode("EXISTS", key) + resp.encode("SET", key, 1))
                    received = b""
                    while b"+OK" not in received:
                        assert (part := client.socket.recv(4096))
                        received += part
                    assert b"invalidate" in received, received


class Cache:
    """Keeps what it reads until that is invalidated, or the connection ends."""

    def __init__(self, node, options):
        self.node, self.options, self.client, self.values = node, options, None, {}

    def call(self, *words):
        try:
            self.client = self.client or tracking(self.node.port, *self.options)
            reply = self.client.call(*words)
            while isinstance(reply, resp.Push):
                for key in KEYS if reply[1] is None else reply[1]:
                    self.values.pop(key, None)
                reply = self.client.read()
            return reply
        except (EOFError, ConnectionError):
            self.client, self.values = None, {}
            return resp.Error("disconnected")

    def fill(self, chance):
        key, other = chance.sample(KEYS, 2)
        words = chance.choice([["GET", key], ["GET", key], ["MGET", key, other], ["EVAL_RO", READ_BY_NAME, 1, key, key],
                               ["EVAL_RO", READ_BY_NAME, 1, other, key]])
        reply = self.call("PING") if key in self.values else self.call(*words)
        reply = reply[0] if isinstance(reply, list) else reply
        if not isinstance(reply, str):
            self.values[key] = reply

    def stale_keys(self, truth):
        self.call("PING")
        return [(self.node.port, self.options, key, value, truth[key]) for key, value in self.values.items() if value != truth[key]]


@contextlib.contextmanager
def traffic(caches, node, chance):
    """Readers and a writer run meanwhile. Yields a function that waits until the writer has made progress."""
    stops, writer, written = threading.Event(), Cache(node, []), []

    def repeat(step, own):
        while not stops.wait(0.001):
            step(own)

    def write(own):
        written.append(writer.call("SET", own.choice(KEYS), next(VALUES)))

    def progress():
        written.clear()
        testlib.wait_for(lambda: written.count("OK") >= 50, "writes")
    threads = [threading.Thread(target=repeat, args=(step, random.Random(chance.random())), daemon=True)
               for step in [write] + [cache.fill for cache in caches]]
    for thread in threads:
        thread.start()
    yield progress
    assert all(thread.is_alive() for thread in threads)
    stops.set()
    for thread in threads:
        thread.join()


def check(caches, node):
    """A missed invalidation leaves a stale value for good. An error is no value to compare with, and its time is not the caches'."""
    judge, truth, stale = Cache(node, ["OPTIN"]), {}, []

    def has_value(key):
        truth[key] = judge.call("GET", key)
        return not isinstance(truth[key], resp.Error)

    def read_truth(keys):
        for key in keys:
            testlib.wait_for(lambda: has_value(key), lambda: "a value of %r, not %r; %s" % (key, truth[key], node.stats("cluster")))

    def are_right():
        read_truth({key for _, _, key, _, _ in stale})
        stale[:] = [entry for cache in caches for entry in cache.stale_keys(truth)]
        return not stale
    read_truth(KEYS)
    testlib.wait_for(are_right, lambda: "invalidations of %s" % stale)
    return sum(len(cache.values) for cache in caches)


@contextlib.contextmanager
def killed(node):
    node.kill()
    yield
    node.start()


def no_invalidation_is_missed(cluster, chance):
    cluster.wait_recovered()
    with testlib.sidecar_of(cluster, "--scripts") as sidecar:
        fail_over(cluster, chance, [Cache(node, options) for node in [*cluster.nodes, sidecar] for options in ([], ["BCAST"])])


def fail_over(cluster, chance, caches):
    with traffic(caches, cluster.nodes[0], chance) as progress:
        progress()
    checked = check(caches, cluster.nodes[0])
    for _ in range(ARGUMENTS.failovers):
        victim, survivor = chance.sample(cluster.nodes, 2)
        others = [cache for cache in caches if cache.node is not victim]
        with contextlib.ExitStack() as fault:
            with traffic(others, survivor, chance) as progress:
                progress()
                fault.enter_context(killed(victim) if chance.random() < 0.5 else victim.standing_still())
                progress()
            checked += check(others, survivor)
        with traffic(caches, survivor, chance) as progress:
            cluster.wait_recovered()
            progress()
        checked += check(caches, survivor)
    print("%d cached values were right" % checked)


@contextlib.contextmanager
def setting(story):
    if story is no_invalidation_is_missed:
        with testlib.Cluster(3, ["-t", "2", "--scripts", "--hot-keys", "--hot-keys-rate=1"]
                             + ["--read-replicas"] * (ARGUMENTS.seed % 2)) as cluster:
            yield cluster
        return
    with tempfile.NamedTemporaryFile("w", prefix="ringcache-users-") as users:
        users.write("* all\napp {0} read app:\nother {0} read other:\nblind {0} read,no-bcast\n".format(passwords.hashed("pw")))
        users.flush()
        with testlib.ringcached(["-t", "2", "-m", "8", "--eviction=lru", "--redis-version=7.4.1", "--users=" + users.name]) as server:
            yield server


if __name__ == "__main__":
    testlib.tell([bcast_obeys_permissions, bcast_can_be_denied, eviction_and_expiry_reach_another_worker, all_observers_of_the_store_fit,
                  a_primary_checks_a_sidecars_user, an_own_write_is_invalidated_with_its_reply, no_invalidation_is_missed], ARGUMENTS, setting)
