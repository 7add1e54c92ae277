#!/usr/bin/python3
"""Replication, failover, joins, backups, exports and regions include the items on flash.

    cluster.py [--only NAME] [--seed N]
"""

import base64
import contextlib
import json
import pathlib
import sys

sys.path[:0] = [str(pathlib.Path(__file__).resolve().parent.parent / name) for name in ("lib", "upgrade")]
import preload
import regions
import release
import restartable
import testcluster
import testlib
import voting
from flash_checks import MEMORY_MB, TEN_TIMES, Model, directory, evictions, figures, keys, serve, stubs_among, wait_figure, wait_on_disk
from flash_disks import HANG, FlashDisk
from forms import full_story, sized
from resp import Resp
from ringctl_runner import run_ringctl

MEMORY = ["-m", str(MEMORY_MB)]


def flash_of(path, number, size="128m"):
    return "--flash=%s/flash%d:%s" % (path, number, size)


def nodes(path, count, *options):
    return restartable.Nodes(count, [*MEMORY, *options], {number: [flash_of(path, number)] for number in range(count)})


def write(cluster, model, names):
    """Returns when the replicas have the values. Short waits keep the replication from skipping any."""
    for at in range(0, len(names), 250):
        model.write(cluster.nodes[0], names[at:at + 250], paced=cluster.running())
        wait_replicated(cluster)


def wait_replicated(cluster):
    """A replica acknowledges a write only after the earlier ones."""
    for node in cluster.running():
        restartable.write(node, keys(30, b"mark"), b"mark")


def fail_over(cluster, node):
    """Returns a survivor."""
    figures(node)
    node.kill()
    restartable.wait_failover(cluster.running(), node)
    voting.wait_writable(cluster.running())
    return cluster.running()[0]


# ---------------------------------------------------------------- replication

def replicas_take_over(path, chance):
    """The failed node then returns empty, and gets its keys back."""
    with nodes(path, 3) as cluster:
        model, (a, b, _) = Model(chance), cluster.nodes
        write(cluster, model, keys(sized(1800, TEN_TIMES)))
        assert all(figures(node)["items"] > 400 and not evictions(node) for node in cluster.nodes), list(map(figures, cluster.nodes))
        model.expect(fail_over(cluster, a), paced=cluster.running())
        model.delete(b, keys(100))
        voting.start(a)
        cluster.settle()
        model.expect(a, percent=99, paced=cluster.nodes)
        assert figures(a)["items"] > 400


def edits_reach_a_replica_with_a_stub(path, chance):
    with nodes(path, 3) as cluster:
        model, names, a = Model(chance), keys(1500), cluster.nodes[0]
        write(cluster, model, names)
        model.append(a, names[:100] + names[:20])
        model.patch(a, names[100:200])
        with a.connect() as c:
            for key in names[200:250]:
                assert c.ask(b"prepend %s 0 0 1\r\n<\r\nwait 1 30000\r\n" % key) == b"STORED\r\n" and c.line() == b"WAIT 1\r\n"
                model.values[key] = b"<" + model.values[key]
            for key in names[250:300]:
                assert c.ask(b"touch %s 5000\r\n" % key) == b"TOUCHED\r\n"
        wait_replicated(cluster)
        survivor = fail_over(cluster, a)
        model.expect(survivor, names[:400], paced=cluster.running())
        with Resp(survivor.port) as r:
            assert all(4000 < r.call("TTL", key) <= 5000 for key in names[250:300])


def forwarded_reads_come_back_to_stubs(path, chance):
    """The primary falls silent, so the asking node serves its replicas."""
    with nodes(path, 2) as cluster, contextlib.ExitStack() as stack:
        model, (a, b) = Model(chance), cluster.nodes
        write(cluster, model, names := keys(750))
        first, second, *others = cold = cluster.keys_of(a, among=stubs_among(b, names[:16]))
        assert len(others) > 1, cold
        values = model.values
        replies = {b"mg %s v\r\n" % first: b"VA %d\r\n%s\r\n" % (len(values[first]), values[first]),
                   b"*2\r\n$3\r\nGET\r\n$%d\r\n%s\r\n" % (len(second), second): b"$%d\r\n%s\r\n" % (len(values[second]), values[second]),
                   b"get %s\r\n" % b" ".join(others):
                   b"".join(b"VALUE %s 0 %d\r\n%s\r\n" % (key, len(values[key]), values[key]) for key in others) + b"END\r\n"}
        clients = {request: stack.enter_context(b.connect()) for request in replies}
        stack.enter_context(a.standing_still())
        for request, c in clients.items():
            c.send(request)
        for request, c in clients.items():
            assert replies[request].startswith(line := c.line()), (request, line)
            assert line + c.exactly(len(replies[request]) - len(line)) == replies[request], request
        assert figures(b)["hits"] == len(cold), (cold, figures(b))


def joins_with_ten_times_the_memory(path, chance, replicas):
    """With a replica, the new node gets all items, and otherwise half of them."""
    with nodes(path, 1, "--replicas=%d" % replicas) as cluster:
        model, a = Model(chance), cluster.nodes[0]
        model.write(a, keys(TEN_TIMES))
        model.write(a, hot := keys(50, b"hot"))
        b = cluster.join(a, flash_of(path, 1))
        cluster.wait_member(b)
        share = int(b.stats()["curr_items"]) / len(model.values)
        assert share >= (0.99 if replicas else 0.4), (share, figures(a), figures(b))
        assert figures(a)["hits"] < len(hot), "the join has displaced hot items"
        model.expect(b, percent=99, paced=cluster.nodes)


def a_replica_joins(path, chance):
    joins_with_ten_times_the_memory(path, chance, 1)


def a_slow_disk_joins(path, chance):
    """The old node has every key in its backlog, and sends from memory."""
    with restartable.Nodes(1, ["--replicas=1"], {0: ["-m", "128"]}) as cluster:
        model, a = Model(chance), cluster.nodes[0]
        model.write(a, names := keys(800), size=60000)
        b = cluster.join(a, *MEMORY, flash_of(path, 1, "64m"), "--flash-write-rate=15m")
        cluster.wait_member(b)
        assert not evictions(b) and int(b.stats()["curr_items"]) == len(names), figures(b)
        assert restartable.peer_stat(a, b, "compared_sent") < 1.2 * len(names), a.stats("replication")


@full_story
def a_slow_disk_joins_three_nodes(path, chance):
    """Each pair of nodes has two rounds at once. Clients wait for their writes meanwhile."""
    with nodes(path, 3) as cluster:
        model, old = Model(chance), list(cluster.nodes)
        write(cluster, model, keys(TEN_TIMES))
        for _ in range(4):
            wait_replicated(cluster)  # on every link, or a later wait would send its writes again
        new = cluster.join(old[0], flash_of(path, 3), "--flash-write-rate=8m")
        restartable.delete(old[0], keys(100))
        model.forget(keys(100))
        cluster.wait_member(new)
        assert not evictions(new), figures(new)
        sent, items = sum(restartable.peer_stat(node, new, "compared_sent") for node in old), int(new.stats()["curr_items"])
        assert sent < 1.6 * items, (sent, items)
        model.expect(new, paced=cluster.nodes)


@full_story
def a_slow_disk_returns(path, chance):
    """All items in its journal are stale. Writes go on during the resync."""
    own = {0: ["-m", "128"], 1: ["-m", "128"], 2: [*MEMORY, flash_of(path, 2), "--flash-write-rate=15m"]}
    with restartable.Nodes(3, ["--replicas=2", "--data-dir={directory}/data", "--journal=keys"], own) as cluster:
        model, names, (a, _, c) = Model(chance), keys(1000), cluster.nodes
        write(cluster, model, names)
        fail_over(cluster, c)
        model.write(a, names, size=60000)
        voting.start(c)
        testlib.wait_for(lambda: figures(c)["written_bytes"] > 1 << 20, "the resync")
        model.delete(a, names[:50])
        model.write(a, names[50:100], size=100)
        cluster.settle()
        assert not evictions(c) and int(c.stats()["curr_items"]) >= len(model.live()), figures(c)
        model.expect(c)


@full_story
def a_join_outlasts_hung_writes(path, chance):
    disk = FlashDisk(path / "flash1")
    with preload.library("failing_flash"), restartable.Nodes(1, ["--replicas=1"], {0: ["-m", "128"]}) as cluster:
        model, a = Model(chance), cluster.nodes[0]
        model.write(a, names := keys(TEN_TIMES))
        b = cluster.join(a, *MEMORY, flash_of(path, 1), "--flash-write-rate=15m")
        with disk.writes(HANG):
            testlib.wait_for(disk.hangs, "a write that hangs")
            model.delete(a, names[:100])
            cluster.wait_member(b)
            wait_replicated(cluster)
            model.expect(b, percent=40, paced=[])


@full_story
def a_primary_joins(path, chance):
    joins_with_ten_times_the_memory(path, chance, 0)


@full_story
def a_join_outlasts_a_stall(path, chance):
    """Reads of the old node hang for a moment."""
    disk = FlashDisk(path / "flash0")
    with preload.library("failing_flash"), nodes(path, 1, "--replicas=0") as cluster:
        model, a = Model(chance), cluster.nodes[0]
        model.write(a, keys(3000))
        with disk.reads(HANG):
            b = cluster.join(a, flash_of(path, 1))
            wait_figure(a, "state", "failed")
        cluster.wait_member(b)
        model.expect(b, percent=99, paced=cluster.nodes)


@full_story
def a_node_leaves(path, chance):
    with nodes(path, 2, "--replicas=0") as cluster:
        model, (a, b) = Model(chance), cluster.nodes
        model.write(a, keys(TEN_TIMES), paced=cluster.nodes)
        cluster.ringctl("nodes", "remove", b.name)
        restartable.stop(b)
        model.expect(a, percent=99)


@full_story
def a_node_restarts_with_its_journal(path, chance):
    """Its stubs of keys that have changed meanwhile must not count."""
    with nodes(path, 3, "--data-dir={directory}/data", "--journal=keys") as cluster:
        model, names, (a, b, _) = Model(chance), keys(1500), cluster.nodes
        write(cluster, model, names)
        fail_over(cluster, a)
        model.delete(b, names[:100])
        model.write(b, names[100:200], paced=cluster.running())
        model.append(b, names[200:300])
        voting.start(a)
        cluster.settle()
        model.expect(a, paced=cluster.nodes)
        model.expect(fail_over(cluster, b), paced=cluster.running())


def serves_a_peer_without_flash(path, chance, program):
    """The peer has the memory for all items."""
    with testcluster.Nodes(2, ["-t", "2"], {0: [*MEMORY, flash_of(path, 0)], 1: ["-m", "64"]}) as cluster:
        a = cluster.launch(0)
        cluster.program = program
        b = cluster.launch(1)
        cluster.wait()
        model, names = Model(chance), keys(1500)
        write(cluster, model, names)
        model.append(b, names[:100])
        model.expect(b, names[:300], paced=[a])
        restartable.stop(b)
        voting.start(b)
        cluster.wait_recovered()
        testlib.wait_for(lambda: int(b.stats()["curr_items"]) >= len(names), "the resync")
        model.expect(b, paced=[a])
        assert figures(a)["items"] > 500 and not figures(b)


@full_story
def a_peer_has_no_flash(path, chance):
    serves_a_peer_without_flash(path, chance, None)


def a_peer_runs_the_last_release(path, chance):
    serves_a_peer_without_flash(path, chance, release.server(release.LATEST))


@full_story
def a_peer_runs_release_0_4(path, chance):
    serves_a_peer_without_flash(path, chance, release.server("0.4.0"))


# ---------------------------------------------------------------- copies of all items

@full_story
def a_backup_is_restored(path, chance):
    with serve(path) as server:
        model = Model(chance)
        model.write(server, keys(TEN_TIMES))
        before = figures(server)
        run_ringctl("backup", path / "backup", at=server.port)
        assert all(figures(server)[name] == before[name] for name in ("items", "hits", "moved_items")), (before, figures(server))
    with serve(path) as server:
        run_ringctl("restore", path / "backup", at=server.port)
        assert not evictions(server), evictions(server)
        model.expect(server)


def a_restore_waits_for_the_disk(path, chance):
    with serve(path, "-m", "64", size=None) as source, serve(path, "--flash-write-rate=20m", size="32m") as target:
        model = Model(chance)
        model.write(source, keys(1600))
        run_ringctl("backup", path / "backup", at=source.port)
        run_ringctl("restore", path / "backup", at=target.port)
        assert not evictions(target), evictions(target)
        model.expect(target)


@full_story
def a_backup_fails_while_reads_hang(path, chance):
    """It waits 10 s for the disk."""
    disk = FlashDisk(path / "flash")
    with preload.library("failing_flash"), serve(path, size="32m") as server:
        model = Model(chance)
        model.write(server, keys(1500))
        wait_on_disk(server)
        with disk.reads(HANG):
            run_ringctl("backup", path / "backup", at=server.port, status=1)
        assert not (path / "backup").exists()
        testlib.wait_for(lambda: figures(server)["healthy"], "a disk that works again")
        model.expect(server)


@full_story
def a_cluster_is_saved(path, chance):
    with nodes(path, 2) as cluster:
        model, names = Model(chance), keys(1200)
        write(cluster, model, names)
        cluster.run_ringctl("backup", "--consistent", path / "backup")
        cluster.run_ringctl("export", path / "all.jsonl")
        with open(path / "all.jsonl", encoding="utf-8") as lines:
            exported = {item["key"].encode(): base64.b64decode(item["value_base64"]) for item in map(json.loads, lines) if "value_base64" in item}
        assert [key for key in names if not model.is_hit(key, exported.get(key))] == []
        model.write(cluster.nodes[0], names[:50])
        cluster.run_ringctl("verify", path / "backup", status=1)
        model.values.update(exported)
        cluster.run_ringctl("restore", "--replace", "--yes", path / "backup")
        model.expect(cluster.nodes[1], paced=cluster.nodes)


@full_story
def a_region_copies_values(path, chance):
    """The follower first gets the writes as they happen, and after a restart a copy of all items. The source's disk stalls meanwhile."""
    east = regions.Region("east", 1, [regions.pool("page", "values")], [*MEMORY, flash_of(path, 0)])
    west = regions.Region("west", 1, [regions.pool("page", "values", follow="east", max_stale="60s")], [*MEMORY, flash_of(path, 1)])
    disk = FlashDisk(path / "flash0")
    with preload.library("failing_flash"), regions.World(east, west) as world:
        model, names, source, follower = Model(chance), keys(2000, b"page"), east.nodes[0], west.nodes[0]
        world.wait_settled()
        model.write(source, names, paced=[source, follower])
        model.append(source, names[:50])
        model.delete(source, names[50:100])
        world.wait_settled()
        model.expect(follower)
        west.stop_node(follower)
        with disk.reads(HANG):
            west.start_node(follower)
            wait_figure(source, "state", "failed")
        world.wait_settled()
        model.expect(follower)
        assert figures(source)["items"] > 500 and figures(follower)["items"] > 500


STORIES = [replicas_take_over, edits_reach_a_replica_with_a_stub, forwarded_reads_come_back_to_stubs, a_replica_joins, a_slow_disk_joins,
           a_slow_disk_joins_three_nodes, a_slow_disk_returns, a_join_outlasts_hung_writes, a_primary_joins, a_join_outlasts_a_stall, a_node_leaves,
           a_node_restarts_with_its_journal, a_peer_has_no_flash, a_peer_runs_release_0_4,
           a_peer_runs_the_last_release, a_backup_is_restored, a_restore_waits_for_the_disk,
           a_backup_fails_while_reads_hang, a_cluster_is_saved, a_region_copies_values]

if __name__ == "__main__":
    testlib.tell(STORIES, testlib.arguments_of(__doc__), directory)
