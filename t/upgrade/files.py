#!/usr/bin/python3
"""What releases 0.2.0 to 0.5.0 have stored loads in this build.

    files.py [--only NAME]
"""

import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[1] / name) for name in ("upgrade", "pools")]

import release
import memory_file
import pooling
import redis_items
import testlib
from etcd import Etcd
from forms import sized

OPTIONS = ["-m", "64", "-t", "2"]
POOLS = ("early,prefix=n1,min=10%,eviction=noeviction", "pages,prefix=page:,max=50%,compress=yes")
PAGES = {b"page:%d" % n: b"<p>This is page %d.</p>" % n * 40 for n in range(1000)}


def memory_file_of_one_server(directory, _, old):
    options = ("-e", os.path.join(directory, "items"), *memory_file.ARGS)
    with testlib.Server(*options, program=old + "/ringcached", user="root").wait_ready() as server:
        memory_file.store(server.connect())
        assert server.stop(signal.SIGUSR1) == 0
    with testlib.Server(*options, user="root").wait_ready() as server:
        memory_file.check(server.connect())


def memory_file_with_pools(directory, _, old):
    path = os.path.join(directory, "items")
    with testlib.Server("-e", path, *memory_file.ARGS, program=old + "/ringcached", user="root").wait_ready() as server:
        memory_file.store(server.connect())
        assert server.stop(signal.SIGUSR1) == 0
    memory_file.check_with_pools(path, user="root")


def memory_file_of_a_node(directory, _, old):
    """The node is upgraded while the cluster runs. Its file loads, and keys that were deleted meanwhile stay deleted."""
    keys = [b"key:%d" % n for n in range(300)]
    with testlib.Cluster(3, [*OPTIONS, "-v"], program=old + "/ringcached") as cluster:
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


def keeps_its_topology(option, old):
    """The replica count is changed at run time, so only the saved state can bring it back after a full restart."""
    with testlib.Cluster(3, [*OPTIONS, option], program=old + "/ringcached") as cluster:
        status, text = testlib.run("-s", "127.0.0.1:%d" % cluster.port, "-S", cluster.secret.name, "replicas", "2", program=old + "/ringctl/ringctl")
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


def state_directory(directory, _, old):
    keeps_its_topology("--state-dir=" + directory, old)


def etcd_keys(_directory, _, old):
    with Etcd() as etcd:
        keeps_its_topology("--authority=" + etcd.authority(), old)


def users_file(directory, _, old):
    path = os.path.join(directory, "users")
    for user in (["alice", "read,write", "user:"], ["bob", "read"]):
        subprocess.run([old + "/ringctl/ringctl", "--users=" + path, "users", "add", *user], input=b"secret of %s\n" % user[0].encode(), check=True)
    with testlib.Server("--users=" + path, user="root") as server:
        alice, bob, stranger = (server.connect() for _ in range(3))
        assert alice.set(b"login", b"alice secret of alice") == bob.set(b"login", b"bob secret of bob") == b"STORED\r\n"
        assert stranger.set(b"login", b"alice secret of bob").startswith(b"CLIENT_ERROR")
        assert alice.set(b"user:1", b"value") == b"STORED\r\n" and bob.get(b"user:1") == b"value"
        assert alice.set(b"other", b"value").startswith(b"CLIENT_ERROR") and bob.set(b"user:1", b"value").startswith(b"CLIENT_ERROR")


# ---------------------------------------------------------------- from release 0.3.0 on

def store_items(server):
    memory_file.store(server.connect())
    redis_items.store(server)
    client = server.connect()
    assert {client.set(key, value) for key, value in PAGES.items()} == {b"STORED\r\n"}


def check_items(server, restored=False):
    memory_file.check(server.connect(), restored)
    redis_items.check(server)
    client = server.connect()
    assert {key: client.get(key) for key in PAGES} == PAGES


def items_by_pool(server):
    return {name: value for name, value in server.stats("pools").items() if name.endswith(":items")}


def store_with_pools(server):
    for pool in POOLS:
        assert pooling.ask(server, "set " + pool) == "OK"
    store_items(server)
    return items_by_pool(server)


def check_with_pools(options, counts):
    with testlib.ringcached(options) as server:
        pooling.converge([server], *POOLS)
        testlib.wait_for(lambda: items_by_pool(server) == counts, lambda: "%s, not %s" % (counts, items_by_pool(server)))
        check_items(server)


def format_of(path):
    """All heads have the number behind eight bytes of magic."""
    return Path(path).read_bytes()[8]


def memory_file_5(directory, _, old):
    options = [*OPTIONS, "-e", directory + "/items"]
    with testlib.ringcached(options, program=old + "/ringcached") as server:
        counts = store_with_pools(server)
        testlib.wait_for(lambda: server.connect().ask(b"debugcompress\r\n") and int(server.stats()["compressed_items"]), "compressed items")
    assert format_of(directory + "/items.meta") == 5
    check_with_pools(options, counts)


def journal_3(directory, _, old):
    for how in (signal.SIGTERM, signal.SIGKILL):
        data = Path(directory, how.name)
        options = [*OPTIONS, "--data-dir=%s" % data, "--sync=always"]
        with testlib.ringcached(options, program=old + "/ringcached") as server:
            counts = store_with_pools(server)
            assert server.stop(how) in (0, -signal.SIGKILL)
        assert {format_of(path) for path in data.glob("journal-*.log") if path.stat().st_size} == {3}
        check_with_pools(options, counts)


def journal_with_history(directory, _, old):
    """A rollback: the release ignores the subdirectory of --journal-retain."""
    options = [*OPTIONS, "--data-dir=" + directory, "--durable"]
    with testlib.ringcached(options, program=old + "/ringcached") as server:
        assert server.connect().ask(b"set key 0 0 3\r\nold\r\n") == b"STORED\r\n"
    with testlib.ringcached([*options, "--journal-retain=1h"]) as server:
        assert server.connect().ask(b"set key 0 0 3\r\nnew\r\n") == b"STORED\r\n"
        assert server.connect().ask(b"snapshot\r\n") == b"OK\r\n"
        testlib.wait_for(lambda: server.stats("journal")["retained_segments"] == "1", "a retained segment")
    with testlib.ringcached(options, program=old + "/ringcached") as server:
        assert server.connect().get(b"key") == b"new"
    with testlib.ringcached([*options, "--journal-retain=1h"]) as server:
        assert server.stats("journal")["retained_segments"] == "1"


def backup_3(directory, _, old):
    path = directory + "/cache.rcb"
    with testlib.ringcached(OPTIONS, program=old + "/ringcached") as server:
        store_items(server)
        status, text = testlib.run("-t", "60000", "-s", "127.0.0.1:%d" % server.port, "backup", path, program=old + "/ringctl/ringctl")
        assert status == 0, text
    assert format_of(path) == 3
    with testlib.ringcached(OPTIONS) as server:
        pooling.ringctl(server, "restore", path)
        check_items(server, restored=True)


def configuration_file(directory, _, old):
    """The release's sample file, with a pool. The state directory has a later change of that pool, which still wins."""
    sample = Path(old, "contrib/ringcached.conf.sample").read_text()
    sample = sample.replace("/dev/shm", directory).replace("/var/lib/ringcached", directory)
    Path(directory, "main.conf").write_text(sample + "include more.conf\n")
    Path(directory, "more.conf").write_text("threads 2\nconn-limit 500\ncompress\nidle_timeout 600\npool early prefix=n1 min=5%\n")
    options = ["--config=%s/main.conf" % directory]
    with testlib.ringcached(options, program=old + "/ringcached") as server:
        counts, before = store_with_pools(server), server.stats("config")
        assert before["conn-limit"] == "500", before
    with testlib.ringcached(options) as server:
        changed = before.items() - server.stats("config").items()
        assert not changed, changed
    check_with_pools(options, counts)


def temporary_directory(_):
    return tempfile.TemporaryDirectory(prefix="ringcache-", dir="/dev/shm", ignore_cleanup_errors=True)


def main():
    arguments = testlib.arguments_of(__doc__)
    common = [memory_file_of_one_server, memory_file_with_pools, memory_file_of_a_node, state_directory, etcd_keys, users_file]
    newer = [memory_file_5, journal_3, backup_3, configuration_file]
    short = [*common, memory_file_5, configuration_file]
    stories = sized({"0.5.0": short}, {"0.2.0": common, "0.3.0": common + newer, "0.4.0": [*common, *newer, journal_with_history],
                                       "0.5.0": common + newer})
    for version in stories:
        print("release", version)
        testlib.tell(stories[version], arguments, temporary_directory, release.programs(version))


if __name__ == "__main__":
    main()
