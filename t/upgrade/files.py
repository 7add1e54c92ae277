#!/usr/bin/python3
"""Memory files, state directories, etcd keys and users files that release 0.2.0 has written load in this build.

    files.py [--only NAME]
"""

import os
import signal
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))

import release
import memory_file
import testlib
from etcd import Etcd

OPTIONS = ["-m", "64", "-t", "2"]


def old(program):
    return os.path.join(release.programs("0.2.0"), program)


def memory_file_of_one_server(directory, _):
    options = ("-e", os.path.join(directory, "items"), *memory_file.ARGS)
    with testlib.Server(*options, program=old("ringcached"), user="root").wait_ready() as server:
        memory_file.store(server.connect())
        assert server.stop(signal.SIGUSR1) == 0
    with testlib.Server(*options, user="root").wait_ready() as server:
        memory_file.check(server.connect())


def memory_file_with_pools(directory, _):
    path = os.path.join(directory, "items")
    with testlib.Server("-e", path, *memory_file.ARGS, program=old("ringcached"), user="root").wait_ready() as server:
        memory_file.store(server.connect())
        assert server.stop(signal.SIGUSR1) == 0
    memory_file.check_with_pools(path, user="root")


def memory_file_of_a_node(directory, _):
    """The node is upgraded while the cluster runs. Its file loads, and keys that were deleted meanwhile stay deleted."""
    keys = [b"key:%d" % n for n in range(300)]
    with testlib.Cluster(3, [*OPTIONS, "-v"], program=old("ringcached")) as cluster:
        node, client = cluster.nodes[2], cluster.nodes[0].connect()
        assert node.stop() == 0
        node.options += ["-e", os.path.join(directory, "items")]
        node.start()
        wait_until_all_own_keys(cluster)
        assert {client.set(key, key) for key in keys} == {b"STORED\r\n"}
        assert client.ask(b"wait 1 60000\r\n") == b"WAIT 1\r\n"
        held = int(node.stats()["curr_items"])
        assert held > 0 and node.stop() == 0
        assert {client.ask(b"delete %s\r\n" % key) for key in keys[::2]} == {b"DELETED\r\n"}
        node.program = testlib.ringcached_path()
        node.start()
        node.wait_output("restarted with %d items" % held)
        wait_until_all_own_keys(cluster)
        for one in cluster.nodes:
            client = one.connect()
            assert [client.get(key) for key in keys] == [key if n % 2 else None for n, key in enumerate(keys)]


def wait_until_all_own_keys(cluster):
    def done():
        topologies = {node.stats("cluster")["topology"] for node in cluster.nodes}
        return len(topologies) == 1 and "~" not in min(topologies)
    testlib.wait_for(done, "a topology in which every node owns keys")


def keeps_its_topology(option):
    """The replica count is changed at run time, so only the saved state can bring it back after a full restart."""
    with testlib.Cluster(3, [*OPTIONS, option], program=old("ringcached")) as cluster:
        status, text = testlib.run("-s", "127.0.0.1:%d" % cluster.port, "-S", cluster.secret.name, "replicas", "2", program=old("ringctl/ringctl"))
        assert status == 0, text
        wait_until_all_own_keys(cluster)
        epoch = int(cluster.nodes[0].stats("cluster")["epoch"])
        for node in cluster.nodes:
            node.program = testlib.ringcached_path()
        cluster.restart()
        for node in cluster.nodes:
            testlib.wait_for(lambda: int(node.stats("cluster")["epoch"]) >= epoch, "the saved epoch")
            assert node.stats("cluster")["replicas"] == "2"
        wait_until_all_own_keys(cluster)
        cluster.wait()
        for node in cluster.nodes:
            client = node.connect()
            assert client.set(b"key", b"%d" % node.port) == b"STORED\r\n" and client.get(b"key") == b"%d" % node.port


def state_directory(directory, _):
    keeps_its_topology("--state-dir=" + directory)


def etcd_keys(*_):
    with Etcd() as etcd:
        keeps_its_topology("--authority=" + etcd.authority())


def users_file(directory, _):
    path = os.path.join(directory, "users")
    for user in (["alice", "read,write", "user:"], ["bob", "read"]):
        subprocess.run([old("ringctl/ringctl"), "--users=" + path, "users", "add", *user], input=b"secret of %s\n" % user[0].encode(), check=True)
    with testlib.Server("--users=" + path, user="root") as server:
        alice, bob, stranger = (server.connect() for _ in range(3))
        assert alice.set(b"login", b"alice secret of alice") == bob.set(b"login", b"bob secret of bob") == b"STORED\r\n"
        assert stranger.set(b"login", b"alice secret of bob").startswith(b"CLIENT_ERROR")
        assert alice.set(b"user:1", b"value") == b"STORED\r\n" and bob.get(b"user:1") == b"value"
        assert alice.set(b"other", b"value").startswith(b"CLIENT_ERROR") and bob.set(b"user:1", b"value").startswith(b"CLIENT_ERROR")


def temporary_directory(_):
    return tempfile.TemporaryDirectory(prefix="ringcache-", dir="/dev/shm", ignore_cleanup_errors=True)


if __name__ == "__main__":
    testlib.tell([memory_file_of_one_server, memory_file_with_pools, memory_file_of_a_node, state_directory, etcd_keys, users_file],
                 testlib.arguments_of(__doc__), temporary_directory)
