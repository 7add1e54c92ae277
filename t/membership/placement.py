#!/usr/bin/python3
"""`ringctl placement sharded` spreads the keys of a running cluster, and survives kills and the old configuration."""

import os
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import durable_nodes  # noqa: E402
import grouping  # noqa: E402
import journaled  # noqa: E402
import redis_nodes  # noqa: E402
import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from checked_load import Load  # noqa: E402
from durable_nodes import DURABLE  # noqa: E402
from forms import FULL, full_story, sized  # noqa: E402
from grouping import expect  # noqa: E402
from resp import Error, Resp  # noqa: E402
from restartable import KEYS  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

SINGLE = "--placement=single"
SHARD = "placement", "sharded", "--yes"
REFUSED, USAGE = 1, 2


def ring(node):
    return node.stats("node")["topology"].split(" ")[4].split("/")[-1]


def is_sharded(node):
    return not ring(node).startswith("single")


def expect_spread(cluster):
    testlib.wait_for(lambda: all(map(is_sharded, cluster.nodes)), "all nodes to be sharded")
    testlib.wait_for(lambda: min(node["share"] for node in cluster.ringctl("ring")["nodes"]) > 0.1, "a share for each node")


def a_cache_is_sharded_under_load():
    with restartable.Nodes(3, [SINGLE, "--scripts"]) as cluster:
        c = cluster.nodes[2]
        restartable.write(c, KEYS, b"value")
        expect(cluster, "placement", 0, "placement: single")
        expect(cluster, "placement sharded --dry-run", 0, "This cannot be undone")
        assert grouping.ringctl(cluster, "placement", "sharded")[0] != 0 and not is_sharded(c), "it did not ask"
        with Load(c.port, queue_db=3):
            result = cluster.ringctl(*SHARD, "--group=3")
        assert (result["placement"], result["ring"]) == ("sharded", "native+hash-tags"), result
        expect_spread(cluster)
        cluster.settle(KEYS, {b"value"})
        assert grouping.settings(cluster) == {"3"} and len({cluster.holders(b"{tag}%d" % n)[0] for n in range(6)}) == 1
        expect(cluster, "placement sharded --group=3", 0, "placement: sharded")
        expect(cluster, "placement sharded --ring=slots", REFUSED, "already sharded on the ring")
        expect(cluster, "placement sharded --group=0", REFUSED, "can no longer be grouped")
        expect(cluster, "placement single", REFUSED, "cannot return")


@full_story
def waiting_clients_follow():
    """Each kind of client state is on keys that get every primary."""
    names = [key.decode() for key in KEYS[:12]]
    ports = [redis_nodes.new_ports() for _ in range(3)]
    with restartable.Nodes(3, [SINGLE], dict(enumerate(map(redis_nodes.options_of, ports)))) as cluster:
        a, b, c = cluster.nodes
        with Resp(a.port) as blocked, Resp(b.port) as tracking, Resp(c.port) as listener, Resp(a.port) as watcher, Resp(c.port) as writer:
            assert tracking.call("HELLO", 3) and tracking.call("CLIENT", "TRACKING", "ON") == "OK"
            assert tracking.call("MGET", *names) == [None] * 12
            assert [listener.call("SUBSCRIBE", name)[0] for name in names] == [b"subscribe"] * 12
            assert watcher.call("WATCH", *names) == "OK"
            blocked.send("BLPOP", *("list:" + name for name in names), 0)
            cluster.ringctl(*SHARD, "--ring=slots")
            assert {cluster.holders(name.encode())[0] for name in names} == {"n0", "n1", "n2"}
            for name in names:
                assert writer.call("SET", name, 1) == "OK" and not isinstance(writer.call("PUBLISH", name, 1), Error)
                assert listener.read() == [b"message", name.encode(), b"1"]
            assert writer.call("RPUSH", "list:" + names[5], "job") == 1 and blocked.read()[1] == b"job"
            assert watcher.pipeline([("MULTI",), ("SET", names[0], 2), ("EXEC",)])[-1] is None
            invalid = set()
            while invalid != set(names):
                keys = tracking.read()[1]
                invalid |= set(names) if keys is None else {key.decode() for key in keys}
        with Resp(ports[1].cluster) as client, Resp(ports[2].sentinel) as sentinel:
            assert {row[2][1] for row in client.call("CLUSTER", "SLOTS")} == {one.cluster for one in ports}
            with Resp(int(sentinel.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")[1])) as master:
                assert master.call("MGET", *names) == [b"1"] * 12 and master.call("ROLE")[0] == b"master"


def refusals():
    with restartable.Nodes(3, [SINGLE]) as cluster:
        a, b, c = cluster.nodes
        for words in "shraded", "sharded --ring=ketama", "sharded --group=16", "sharded --group=,", "--group=1":
            expect(cluster, "placement " + words, USAGE, "ringctl: ")
        expect(cluster, "databases group 0", USAGE, "")
        c.kill()
        restartable.wait_failover([a, b], c)
        expect(cluster, "placement sharded --yes", REFUSED, "n2")
        assert not is_sharded(a)
    with restartable.Nodes(2, [SINGLE]) as cluster:
        expect(cluster, "placement sharded --yes", REFUSED, "requires automatic failover")


def kill_during_the_job(victim, step):
    """The clients' node stays up, so a job of the queue in database 0 can be neither lost nor doubled."""
    with durable_nodes.Nodes(4, [SINGLE, DURABLE, "--sync=always"], seed=int(os.environ.get("SEED", 1))) as cluster:
        near = cluster.nodes[2 if victim == 3 else 3]
        with Load(near.port, queue_db=0, faults=True) as load:
            command = subprocess.Popen(grouping.command(cluster, *SHARD, "--group=0"), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            try:
                if step == "switch":
                    testlib.wait_for(lambda: near.stats("cluster")["job"] != "0", "the job")
                else:
                    testlib.wait_for(lambda: is_sharded(near), "the switch")
                time.sleep(sized(0, cluster.chance.uniform(0, 0.05)))
                if victim != "ringctl":
                    cluster.nodes[victim].kill()
            finally:
                command.kill()
                command.wait()
            if victim != "ringctl":
                load.advance()
                voting.start(cluster.nodes[victim])
            expect_spread(cluster)
            cluster.expect_settled_and_warm()
            primary = grouping.primary(cluster)
            if primary is not near:
                primary.kill()
                load.advance()
        cluster.read_all()


def kills():
    every = [(victim, step) for victim in (0, 1, 2, 3, "ringctl") for step in ("switch", "spread")]
    for case in sized([(0, "switch")], every * 3):
        kill_during_the_job(*case)


@full_story
def history_stays():
    """restore --until reaches a time on each side of the switch."""
    def end_second():
        second = int(time.time())
        time.sleep(second + 1.01 - time.time())
        return second

    with durable_nodes.Nodes(3, [SINGLE, DURABLE, "--sync=always", "--journal-retain=3600"]) as cluster, testlib.ringcached(["-m", "16"]) as target:
        end_second()
        moments = [(end_second(), cluster.model)]
        cluster.ringctl(*SHARD)
        cluster.change()
        moments.append((end_second(), cluster.model))
        cluster.change()
        end_second()
        cluster.change()
        for second, model in moments:
            run_ringctl("restore", "--replace", "--yes", "--until", second, *map(cluster.data_dir, cluster.nodes), at=target.port)
            assert journaled.values(target, KEYS) == model


def restart_with(cluster, sharded):
    """The first SHARDED nodes get the new options, and the others the old ones."""
    for number, node in enumerate(cluster.nodes):
        node.options = durable_nodes.without(node, "--placement", "--hash-tags")
        node.options += ["--placement=sharded", "--hash-tags"] if number < sharded else [SINGLE]
    voting.start(*cluster.shuffled())


def the_old_configuration_still_starts():
    with durable_nodes.Nodes(3, [SINGLE, DURABLE, "--sync=always"]) as cluster:
        cluster.ringctl(*SHARD, "--group=0")
        for sharded in sized([0], [0, 1, 3, 2]):
            cluster.crash()
            restart_with(cluster, sharded)
            cluster.expect_all()
            expect_spread(cluster)
            assert grouping.settings(cluster) == {"0"}
        cluster.nodes[2].wait_output("--placement")
        if FULL:
            cluster.wait_member(cluster.join(cluster.nodes[0]))
            expect_spread(cluster)
            cluster.expect_warm()


@full_story
def all_nodes_crash_during_the_job():
    for turn in range(12):
        with durable_nodes.Nodes(3, [SINGLE, DURABLE, "--sync=always"], seed=turn) as cluster:
            cluster.ringctl(*SHARD, "--no-wait")
            time.sleep(cluster.chance.uniform(0, 0.03 * turn))
            voting.power_off(*cluster.nodes)
            restart_with(cluster, turn % 4)
            cluster.expect_all()
            testlib.wait_for(lambda: grouping.ringctl(cluster, *SHARD)[0] == 0, "the command to succeed")
            expect_spread(cluster)
            cluster.expect_all()


@full_story
def a_cache_restarts_node_by_node():
    with restartable.Nodes(3, [SINGLE]) as cluster:
        restartable.write(cluster.nodes[0], KEYS, b"value")
        cluster.ringctl(*SHARD, "--ring=slots")
        cluster.restart_in_turn(cluster.nodes)
        cluster.settle(KEYS, {b"value"})
        expect_spread(cluster)


voting.run([a_cache_is_sharded_under_load, waiting_clients_follow, refusals, kills, the_old_configuration_still_starts,
            history_stays, all_nodes_crash_during_the_job, a_cache_restarts_node_by_node], __doc__)
