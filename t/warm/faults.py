#!/usr/bin/python3
"""--warm-from with paused, killed and restarted old servers, flushes, failovers and restarts: misses, but no error and no stale value."""

import contextlib
import itertools
import os
import signal
import socket
import sys
import tempfile
import threading

from oldpool import PATIENT, PATIENT_NODES, OldServer, expect, names, testlib, wait_stat, wait_state, warm_from

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "upgrade"))
import release  # noqa: E402
from forms import full_story  # noqa: E402

KEYS = names(b"k", 30)


def reply_of(c):
    """A node whose lease ends on a busy machine closes the connections that it owes a reply."""
    try:
        return c.line()
    except (EOFError, ConnectionError):
        return b"SERVER_ERROR closed\r\n"


def ask(node, line):
    with testlib.Connection(node.port) as c:
        c.send(line + b"\r\n")
        return reply_of(c)


def resume(nodes, old):
    """What an operator does once the old server is back."""
    wait_state(nodes, old, "warming", "stopped")
    wait_stat(nodes, old.address + ":up", "1")
    testlib.wait_for_reply(lambda: ask(nodes[0], b"warm resume " + old.address.encode()), b"OK\r\n", "a resume")
    wait_state(nodes, old, "warming")


def come_back_stale(old, nodes):
    """As after a partition, the old server still has the values that could not be deleted."""
    old.start()
    old.put(KEYS)
    wait_stat(nodes, old.address + ":up", "1")


def expect_misses(nodes):
    for c in [node.connect() for node in nodes]:
        expect([key for key in KEYS if c.get(key) is not None], [])


# ---------------------------------------------------------------- a single node

def a_paused_server_costs_misses(stack, _):
    old = stack.enter_context(OldServer())
    cache = stack.enter_context(testlib.ringcached([warm_from(old), "--warm-timeout=300"]))
    resume([cache], old)
    old.put(KEYS)
    c = cache.connect()
    with old.standing_still():
        expect([c.get(key) for key in KEYS], [None] * len(KEYS))
    testlib.wait_for(lambda: c.get(b"k0") == b"old", "a hit: failed reads do not stop warming")
    with old.standing_still():
        expect([c.set(b"k1", b"new"), c.ask(b"delete k2\r\n")], [b"STORED\r\n", b"NOT_FOUND\r\n"])
        assert c.ask(b"warm resume all\r\n").startswith(b"SERVER_ERROR an old server is down")
    wait_stat([cache], "servers_down", "0")
    expect([c.get(b"k1"), c.get(b"k2"), old.get(b"k2")], [b"new", None, b"old"])
    expect(cache.stats("warm")[old.address + ":reason"], "an invalidation has failed")


def a_killed_server_stops_only_its_own_keys(stack, _):
    old, other = stack.enter_context(OldServer()), stack.enter_context(OldServer())
    cache = stack.enter_context(testlib.ringcached([warm_from(old, other), "--warm-hash=modula", *PATIENT]))
    wait_stat([cache], "servers_warming", "2")
    old.kill()
    c = cache.connect()
    expect({c.ask(b"delete %s\r\n" % key) for key in KEYS}, {b"NOT_FOUND\r\n"})
    come_back_stale(old, [cache])
    expect_misses([cache])
    fresh = names(b"fresh", 30)
    old.put(fresh, b"first")
    other.put(fresh, b"second")
    expect({c.get(key) for key in fresh}, {None, b"second"})
    expect({c.ask(b"delete %s\r\n" % key) for key in KEYS}, {b"NOT_FOUND\r\n"})
    assert any(old.get(key) is None for key in KEYS), "invalidations go on after a stop"
    assert c.ask(b"warm resume 127.0.0.1:1\r\n").startswith(b"CLIENT_ERROR no such old server")
    resume([cache], old)
    expect({c.get(key) for key in fresh}, {b"first", b"second"})


def only_a_clean_stop_lets_the_next_process_warm(stack, _):
    old = stack.enter_context(OldServer())
    old.put(KEYS)
    cache = stack.enter_context(testlib.ringcached([warm_from(old), *PATIENT]))
    expect(cache.connect().get(b"k0"), b"old")
    expect(cache.stop(), 0)
    cache.start()
    expect(cache.connect().get(b"k0"), b"old")
    expect(cache.connect().ask(b"flush_all\r\n"), b"OK\r\n")
    expect(cache.stop(), 0)
    cache.start()
    expect_misses([cache])
    resume([cache], old)
    cache.restart()
    expect_misses([cache])


def the_state_directory_outlives_the_marker(stack, _):
    old = stack.enter_context(OldServer())
    old.kill()
    cache = stack.enter_context(testlib.ringcached([warm_from(old), *PATIENT, "--state-dir=" + stack.enter_context(tempfile.TemporaryDirectory())]))
    expect(cache.connect().ask(b"delete k0\r\n"), b"NOT_FOUND\r\n")
    cache.kill()
    come_back_stale(old, [])
    cache.start()
    expect_misses([cache])
    resume([cache], old)
    expect(cache.stop(), 0)
    cache.start()
    expect(cache.connect().get(b"k1"), b"old")


def a_graceful_stop_answers_waiting_commands(stack, _):
    old = stack.enter_context(OldServer())
    for driver in ("--io=auto", "--io=event"):
        cache = stack.enter_context(testlib.ringcached([warm_from(old), *PATIENT, "-t", "3", driver], verbose=1))
        wait_state([cache], old, "warming")
        old.put(KEYS)
        c = cache.connect()
        with old.standing_still():
            expect(c.ask(b"version\r\n" + b"".join(b"delete %s\r\n" % key for key in KEYS))[:7], b"VERSION")
            cache.process.send_signal(signal.SIGUSR1)
            cache.wait_output("Gracefully stopping")
        expect([c.rest(), cache.wait()], [b"DELETED\r\n" * len(KEYS), 0])


def a_server_without_meta_commands_is_reported(stack, _):
    listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))

    def serve():
        with contextlib.suppress(OSError):
            for _ in range(1000):
                with listener.accept()[0] as s:
                    while s.recv(4096):
                        s.sendall(b"ERROR\r\n")
    threading.Thread(target=serve, daemon=True).start()
    cache = stack.enter_context(testlib.ringcached(["--warm-from=localhost:%d" % listener.getsockname()[1], *PATIENT]))
    c = cache.connect()
    expect([c.get(b"k"), c.set(b"k", b"new"), c.get(b"k")], [None, b"STORED\r\n", b"new"])
    cache.wait_output("requires memcached 1.6 or later")


def bad_options_are_refused(*_):
    for options, text in (
            (["--warm-from=a:1,b:1"], "several servers require the clients' hashing, one of modula"),
            (["--warm-from=a:1", "--warm-hash=md5"], 'unknown hashing "md5"'),
            (["--warm-from=a:1,b:0", "--warm-hash=perl"], 'server 2, "b:0", is not'),
            (["--warm-from=a:1:2"], 'server 1, "a:1:2", is not'),
            (["--warm-from=a,A:11211", "--warm-hash=perl"], "is listed twice"),
            (["--warm-hash=perl"], "--warm-hash requires --warm-from"),
            (["--warm-from=a:1 , n=[::1]:2", "--warm-hash=Dalli"], "the configuration is valid")):
        status, output = testlib.run("--check-config", *options)
        assert text in output and (status == 0) == text.endswith("valid"), (options, status, output)


# ---------------------------------------------------------------- a cluster

def a_stop_survives_a_failover_and_restarts(stack, _):
    old = stack.enter_context(OldServer())
    cluster = stack.enter_context(testlib.Cluster(3, [warm_from(old), *PATIENT_NODES, "-t", "2"]))
    first, *others = cluster.nodes
    cluster.wait_linked()
    cluster.wait_recovered()
    resume(cluster.nodes, old)

    # Writes that wait for a dead primary are executed by its successor, which must invalidate them.
    moved = names(b"moved", 30)
    old.put(KEYS + moved)
    clients = [others[n % 2].connect() for n in range(len(moved))]
    first.kill()
    for c, key in zip(clients, moved):
        c.send(b"delete %s\r\n" % key)
    deleted = [key for c, key in zip(clients, moved) if not reply_of(c).startswith(b"SERVER_ERROR")]
    expect([key for key in deleted if old.get(key) is not None], [])
    for key in KEYS:
        testlib.wait_for(lambda: ask(others[0], b"mg " + key) == b"HD\r\n", "a hit: a failover does not stop warming")
    first.start()
    cluster.wait_linked()
    cluster.wait_recovered()
    wait_state(cluster.nodes, old, "warming")

    # Only the key's primary sees the failure. It dies as soon as it has replied.
    key = testlib.wait_for(lambda: next((key for key in names(b"gone", 30) if cluster.holders(key)[0] == "n0"), None), "a key of n0")
    old.kill()
    testlib.wait_for_reply(lambda: ask(first, b"delete " + key), b"NOT_FOUND\r\n", "a delete")
    first.kill()
    old.start()
    old.put([key])
    wait_stat(others, old.address + ":up", "1")
    for step in (lambda: None, first.start, cluster.restart):
        step()
        alive = [node for node in cluster.nodes if node.alive()]
        wait_state(alive, old, "stopped")
        for node in alive:
            testlib.wait_for_reply(lambda: ask(node, b"mg %s v" % key), b"EN\r\n", "the deleted key")
        testlib.wait_for(lambda: old.get(b"ringcache:warm"), "the marker")


def a_write_is_refused_while_a_peer_may_still_fetch(stack, _):
    old = stack.enter_context(OldServer())
    cluster = stack.enter_context(testlib.Cluster(2, [warm_from(old), "-t", "1", "--failover-wait=0"]))
    first, second = cluster.nodes
    cluster.wait_linked()
    resume(cluster.nodes, old)
    key = next(key for key in KEYS if cluster.holders(key)[0] == "n0")
    c = first.connect()
    refusal = b"SERVER_ERROR cannot invalidate the old pool: nothing was changed\r\n"
    with second.standing_still():
        old.kill()
        expect(c.ask(b"get K\r\nset K 0 0 1\r\nx\r\nset K 0 0 20000\r\n%s\r\ngat 1 K K\r\nget K\r\nmn\r\n".replace(b"K", key) % (b"x" * 20000),
                     b"MN\r\n"), b"END\r\n" + refusal * 3 + b"END\r\nMN\r\n")
    testlib.wait_for_reply(lambda: c.set(key, b"new"), b"STORED\r\n", "a write after the peer has heard of the stop")
    wait_state([second], old, "stopped")


def clients_and_peers_may_leave_while_they_wait(stack, _):
    old = stack.enter_context(OldServer())
    cluster = stack.enter_context(testlib.Cluster(2, [warm_from(old), *PATIENT_NODES, "-t", "2", "--replicas=0"]))
    first, second = cluster.nodes
    cluster.wait_linked()
    wait_state(cluster.nodes, old, "warming")
    old.put(KEYS)
    kept, doomed = itertools.islice((key for key in KEYS if cluster.holders(key)[0] == "n0"), 2)
    with old.standing_still():
        for node in cluster.nodes:
            for request in (b"get " + b" ".join(KEYS), *(b"append %s 0 0 20000\r\n%s" % (key, b"x" * 20000) for key in names(b"gone", 4))):
                c = node.connect()
                expect(c.ask(b"version\r\n" + request + b"\r\n")[:7], b"VERSION")
                c.reset()
        expect(second.connect().ask(b"version\r\ndelete %s\r\n" % doomed)[:7], b"VERSION")
        second.kill()
    expect(first.connect().get(kept), b"old")
    second.start()


def a_node_without_the_option_stops_warming(stack, _):
    old = stack.enter_context(OldServer())
    cluster = stack.enter_context(testlib.Cluster(2, [warm_from(old), *PATIENT_NODES, "-t", "1"]))
    first, second = cluster.nodes
    wait_state(cluster.nodes, old, "warming")
    second.options = [option for option in second.options if not option.startswith("--warm-")]
    second.restart()
    wait_stat([first], old.address + ":reason", "a node runs without the same --warm-from and --warm-hash")
    expect([second.connect().ask(line) for line in (b"stats warm\r\n", b"warm resume all\r\n")], [b"ERROR\r\n"] * 2)
    first.wait_output("until you run ringctl warm resume")

    def status():
        return testlib.run("-s", "127.0.0.1:%d" % second.port, "status", "--check", program=testlib.ringctl_path())

    second.options += [warm_from(old)]
    second.restart()
    line = "warming from %s is stopped; the reason at that time, on n0: a node runs without" % old.address
    testlib.wait_for(lambda: (found := status())[0] == 0 and line in found[1] and "ringctl warm resume" in found[1], status)
    resume(cluster.nodes, old)
    assert "warming" not in status()[1]


@full_story
def a_node_of_the_last_release_stops_warming_and_serves(stack, _):
    program = os.path.join(release.programs("0.2.0"), "ringcached")
    old = stack.enter_context(OldServer())
    old.put(KEYS)
    cluster = stack.enter_context(testlib.Cluster(2, ["--peer-timeout=20000", "-t", "1", "--replicas=0"], program=program))
    first, second = cluster.nodes
    first.program = testlib.ringcached_path()
    first.options += [warm_from(old), *PATIENT]
    first.restart()
    wait_stat([first], old.address + ":reason", "a node runs without the same --warm-from and --warm-hash")
    for key in KEYS:
        testlib.wait_for_reply(lambda: ask(first, b"mg " + key), b"EN\r\n", "a key that only the old pool has")
    old.kill()
    for key in KEYS:
        testlib.wait_for_reply(lambda: ask(second, b"ms %s 1\r\nx" % key), b"HD\r\n", "a write")
        testlib.wait_for_reply(lambda: ask(first, b"mg " + key), b"HD\r\n", "a written key")


STORIES = (
    a_paused_server_costs_misses,
    a_killed_server_stops_only_its_own_keys,
    only_a_clean_stop_lets_the_next_process_warm,
    the_state_directory_outlives_the_marker,
    a_graceful_stop_answers_waiting_commands,
    a_server_without_meta_commands_is_reported,
    bad_options_are_refused,
    a_stop_survives_a_failover_and_restarts,
    a_write_is_refused_while_a_peer_may_still_fetch,
    clients_and_peers_may_leave_while_they_wait,
    a_node_without_the_option_stops_warming,
    a_node_of_the_last_release_stops_warming_and_serves,
)
testlib.tell(STORIES, testlib.arguments_of(__doc__), lambda story: contextlib.ExitStack())
