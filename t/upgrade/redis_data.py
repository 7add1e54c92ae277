#!/usr/bin/python3
"""Nodes of release 0.2.0 and Redis data never meet: in a rolling upgrade, after a full restart, and in a rollback.

    redis_data.py [--only NAME] [--all 1]

By default only the story with memory files runs, and one node is rolled back. --all 1 rolls back all nodes, and adds etcd,
journals, a cluster without automatic failover, and members that are down.
"""

import contextlib
import os
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))

import release
import testlib
from etcd import Etcd
from resp import Error, Resp

OLD = release.programs("0.2.0") + "/ringcached"
NEW = testlib.ringcached_path()
KEYS = [b"key:%d" % n for n in range(24)]


def redis(node, *words):
    with contextlib.closing(Resp(node.port)) as client:
        return client.call(*words)


def is_refusal(reply, text):
    return isinstance(reply, Error) and text in str(reply)


def replace(cluster, number, program, recovers=True):
    node = cluster.nodes[number]
    assert node.stop() == 0, node.output()
    node.program = program
    node.launch()
    if recovers:
        cluster.wait()
        cluster.wait_recovered()


def store(node, prefix, value):
    """Each write is repeated until a replica has it, so that a failover on a busy machine undoes none."""
    with testlib.Connection(node.port) as client:
        for key in KEYS:
            testlib.wait_for(lambda: client.set(prefix + key, value) == b"STORED\r\n" and client.ask(b"wait 1 1000\r\n") == b"WAIT 1\r\n", "a set")


def values(node, prefix):
    """The values under all KEYS with PREFIX, as a set; None stands for a miss."""
    def read():
        with testlib.Connection(node.port) as client, contextlib.suppress(AssertionError):
            return {client.get(prefix + key) for key in KEYS}
    return testlib.wait_for(read, "reads without errors")


def write(node, db, *words):
    """A Redis command, repeated like the writes of store(). It must never be refused because of a release."""
    def done():
        with contextlib.closing(Resp(node.port)) as client:
            client.call("SELECT", db)
            reply = client.call(*words)
            assert not is_refusal(reply, "release"), reply
            return reply == "OK" and (words[0] != "SET" or client.call("WAIT", 1, 1000) == 1)
    testlib.wait_for(done, "a reply to " + words[0])


def keeps_plain_items(node):
    """Some may be lost if a busy machine adds a failover to a restart."""
    return values(node, b"plain:") - {None} == {b"kept"}


def ringctl_refuses(cluster, command, text, *words):
    done = subprocess.run([testlib.ringctl_path(), "-t", "60000", "-s", "127.0.0.1:%d" % cluster.nodes[0].port, "-S", cluster.secret.name,
                           command, *words], capture_output=True, text=True, check=False)
    assert done.returncode == 1 and text in done.stderr, done


# ---------------------------------------------------------------- steps

def an_old_member_blocks_redis(cluster):
    first, _, old = cluster.nodes
    refusal = "node n2 runs a release before 0.3.0"
    store(old, b"plain:", b"kept")
    with Resp(first.port) as client:  # only a connection's later commands can take the fast path
        assert client.call("PING") == "PONG"
        for words in (["SET", "k", "v", "PX", "600000"], ["GET", "key"], ["PUBLISH", "news", "hello"], ["FLUSHDB"]):
            assert is_refusal(client.call(*words), refusal), words
    with testlib.Connection(first.port) as text:
        assert text.ask(b"flush_prefix plain:\r\n").startswith(b"SERVER_ERROR " + refusal.encode())
    ringctl_refuses(cluster, "upgrade", refusal)
    ringctl_refuses(cluster, "databases", refusal, "group", "2")
    assert old.stop() == 0
    assert is_refusal(redis(first, "SET", "k", "v"), refusal)
    assert keeps_plain_items(first)


def the_first_write_succeeds(cluster):
    first = cluster.nodes[0]
    for prefix in (b"timed:", b"flushed:"):
        store(first, prefix, b"stale")
    assert first.stats("cluster")["upgrade_phase"] == "unmarked"
    for key in KEYS:
        write(first, 0, "SET", b"timed:" + key, "redis", "PX", "600000")
        write(first, 1, "SET", key, "redis")
    write(first, 0, "FLUSH_PREFIX", "flushed:")
    testlib.wait_for(lambda: all(node.stats("cluster")["upgrade_phase"] == "marked" for node in cluster.nodes), "the mark")


def an_old_node_is_kept_out(cluster, full_restart):
    if full_restart:
        assert cluster.stop() == 0
        for node in cluster.nodes[:2]:
            node.launch()
    replace(cluster, 2, OLD, recovers=False)
    for node in cluster.nodes[:2]:
        node.wait_output("it runs a release before 0.3.0, and the cluster may hold Redis data")
    assert cluster.nodes[2].stop() == 0
    ringctl_refuses(cluster, "downgrade", "cannot reach node n2")
    replace(cluster, 2, NEW)
    assert values(cluster.nodes[2], b"timed:") <= {b"redis", None}


def redis_backup():
    """A backup with one item in database 1. It comes from a standalone server, where no failover can disturb it."""
    with testlib.ringcached(["-t", "1"]) as server, Resp(server.port) as client:
        assert client.pipeline([("SELECT", 1), ("SET", "k", "v")]) == ["OK", "OK"]
        return subprocess.run([testlib.ringctl_path(), "-t", "60000", "-s", "127.0.0.1:%d" % server.port, "backup", "-"],
                              capture_output=True, check=True).stdout


def the_way_back(cluster):
    first = cluster.nodes[0]
    store(first, b"plain:", b"kept")
    write(first, 1, "SET", "last", "redis")
    assert cluster.ringctl("downgrade")["deleted"] > 0
    assert all(is_refusal(redis(node, "SET", "k", "v"), "being rolled back") for node in cluster.nodes)
    testlib.wait_for(lambda: "To accept them again, run: ringctl upgrade" in " ".join(cluster.ringctl("status")["advice"]), "the advice")
    with tempfile.NamedTemporaryFile() as backup:
        backup.write(redis_backup())
        backup.flush()
        ringctl_refuses(cluster, "restore", "refuses Redis items since ringctl downgrade", "--force", backup.name)
    cluster.ringctl("upgrade")
    assert "Redis" not in " ".join(cluster.ringctl("status")["advice"])
    write(first, 0, "SET", b"timed:" + KEYS[0], "again", "EX", "600")
    cluster.ringctl("databases", "group", "2")
    write(first, 2, "SET", "grouped", "redis")
    cluster.ringctl("downgrade")
    for number in range(3 if arguments.all else 1):
        replace(cluster, number, OLD)
        for node in cluster.nodes:
            assert values(node, b"timed:") == values(node, b"flushed:") == {None}
            assert keeps_plain_items(node)
    with testlib.Connection(first.port) as client:
        assert all(key.startswith(b"plain:") for key in client.metadump())


def there_and_back(cluster, full_restart=True):
    an_old_member_blocks_redis(cluster)
    replace(cluster, 2, NEW)
    the_first_write_succeeds(cluster)
    an_old_node_is_kept_out(cluster, full_restart)
    the_way_back(cluster)


# ---------------------------------------------------------------- stories

def memory_files(cluster, _):
    there_and_back(cluster)


def with_etcd(cluster, _):
    there_and_back(cluster)


def an_old_node_starts_first(cluster, _):
    """With etcd it needs no peer to take keys. The memory files of the others must not undo its writes."""
    old = cluster.nodes[2]
    replace(cluster, 2, NEW)
    the_first_write_succeeds(cluster)
    assert cluster.stop() == 0
    old.program = OLD
    old.launch()
    with testlib.Connection(old.wait_serving().port) as client:
        written = testlib.wait_for(lambda: [key for key in KEYS if client.set(b"timed:" + key, b"later") == b"STORED\r\n"], "a write")
    for node in cluster.nodes[:2]:
        node.launch()
        node.wait_output("it runs a release before 0.3.0, and the cluster may hold Redis data")
    replace(cluster, 2, NEW)
    assert all(redis(old, "GET", b"timed:" + key) != b"redis" for key in written)


def journals(cluster, _):
    there_and_back(cluster)


def without_failover(cluster, _):
    there_and_back(cluster, full_restart=False)


def restart_without_a_member(cluster):
    """The first node has not met the last one, which is upgraded and down."""
    replace(cluster, 2, NEW)
    assert cluster.nodes[2].stop() == 0
    replace(cluster, 0, NEW, recovers=False)
    return cluster.nodes[0].wait_serving()


def the_voters_remember_releases(cluster, _):
    first = restart_without_a_member(cluster)
    testlib.wait_for(lambda: redis(first, "SET", "k", "v") == "OK", "a first write")


def an_unknown_member_can_be_overruled(cluster, _):
    first = restart_without_a_member(cluster)
    assert is_refusal(redis(first, "GET", "k"), "node n2 has not been reached")
    ringctl_refuses(cluster, "upgrade", "cannot reach node n2")
    cluster.ringctl("upgrade", "--force")
    assert not is_refusal(redis(first, "GET", "k"), "release")


class Node(testlib.Node):
    def command(self):
        """Release 0.2.0 has no journal."""
        return [word for word in super().command() if self.program != OLD or not word.startswith("--data-dir")]


@contextlib.contextmanager
def half_upgraded(story):
    """Two nodes of this build, and one of 0.2.0."""
    with contextlib.ExitStack() as stack:
        directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="ringcache-", ignore_cleanup_errors=True))
        secret, ports = testlib.Secret(), testlib.free_ports(6)
        peers = ",".join("n%d=127.0.0.1:%d/%d" % (i, *ports[2 * i:2 * i + 2]) for i in range(3))
        common = ["-m", "64", "-t", "2", "--peers=" + peers, "--secret=" + secret.name]
        if story in (with_etcd, an_old_node_starts_first):
            common.append("--authority=" + stack.enter_context(Etcd()).authority())
        votes = story not in (without_failover, an_unknown_member_can_be_overruled)
        if not votes:
            common.append("--failover=off")
        storage = "--data-dir=%s/%d" if story is journals else "--memory-file=%s/%d"
        cluster = testlib.Cluster.of([Node(ports[2 * i], [*common, "--node=n%d" % i, storage % (directory, i)], program=program)
                                      for i, program in enumerate((NEW, NEW, OLD))])
        cluster.secret = secret
        with cluster:
            cluster.wait()
            if votes:
                testlib.wait_for(lambda: all(node.votes() for node in cluster.nodes), "nodes that vote")
            cluster.wait_recovered()
            yield cluster


arguments = testlib.arguments_of(__doc__, all=0)
MORE = [with_etcd, an_old_node_starts_first, journals, without_failover, the_voters_remember_releases, an_unknown_member_can_be_overruled]
testlib.tell([memory_files, *(MORE if arguments.all or arguments.only else [])], arguments, half_upgraded)
