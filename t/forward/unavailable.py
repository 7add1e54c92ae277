#!/usr/bin/env python3
"""With --durable, a key that cannot be served is an error that names the awaited nodes, and ringctl explains it."""

import os
import shutil
import struct
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import journaled  # noqa: E402
import resp  # noqa: E402
import modes  # noqa: E402
import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
import web  # noqa: E402
from forms import full_story, sized  # noqa: E402
from restartable import ERROR, KEYS  # noqa: E402

OPTIONS = ["-t", "1", "--scripts", "--http=127.0.0.1:0"]
WAITING = "no node can answer for this key at the moment: waiting for "


def expect_ringctl(cluster, status, text, *words):
    done = subprocess.run([testlib.ringctl_path(), "-s", "127.0.0.1:%d" % cluster.running()[0].port, "-S", cluster.secret.name, *words],
                          capture_output=True, text=True, timeout=testlib.PATIENCE, check=False)
    assert done.returncode == status and text in done.stdout + done.stderr, done


def sidecar_of(cluster):
    return testlib.Server("--sidecar", *OPTIONS, "--join=" + cluster.addresses["n0"], "--secret=" + cluster.secret.name)


def expect_errors(server, key, names):
    """Every way to ask SERVER for KEY fails."""
    text = WAITING + names
    with server.connect() as c:
        for request in b"get K", b"gets K K", b"gat 0 K K", b"mg K v", b"mg K v q", b"touch K 0", b"delete K", b"incr K 1", b"add K 0 0 1\r\nx":
            reply = c.ask(request.replace(b"K", key) + b"\r\nmn\r\n", b"MN\r\n")
            assert reply.decode() == "SERVER_ERROR %s\r\nMN\r\n" % text, (request, reply)
    with server.connect() as c:
        c.send(struct.pack(">BBHIIIQ", 0x80, 0x0d, len(key), 0, len(key), 0, 0) + key)  # GETKQ, whose miss is silent
        assert c.exactly(struct.unpack(">8xI12x", c.exactly(24))[0]).decode() == text
    with resp.Resp(server.port) as r:
        for command in ("GET @", "MGET @ @", "EXISTS @ @", "TTL @", "HGETALL @", "LPOP @", "BLPOP @ 0.01", "SUNION @ @", "XREAD STREAMS @ 0", "DEL @ @",
                        "EVAL return(redis.call('get',KEYS[1])) 1 @", "DBSIZE", "KEYS *", "SCAN 0 COUNT 1000000"):
            reply = r.call(*command.replace("@", key.decode()).split())
            assert isinstance(reply, resp.Error) and text in reply, (command, reply)
    status, _, body = web.ask(web.http_port(server), "/v1/cache/" + key.decode())
    assert status == 503 and text in body.decode(), (status, body)


def without_quorum():
    with journaled.Nodes(3, ["--durable", *OPTIONS]) as cluster:
        a, b, c = cluster.nodes
        cluster.change()
        placements = [[a]] if modes.SINGLE else [[a], [b, a], [b, c]]
        keys = [cluster.key_of(*holders) for holders in placements]
        cluster.ringctl("wait")
        expect_ringctl(cluster, 0, "durability: in effect", "status", "--check")
        for text, *words in (("three nodes", "nodes", "remove", "n2"), ("requires a replica", "replicas", "0"), ("--no-durable", "downgrade"),
                             ("ringctl promote", "failover", "--force", "n1")):
            expect_ringctl(cluster, 1, text, *words)
        voting.power_off(b, c)
        voting.wait_stat([a], "health", "no_quorum")
        for key in keys:
            expect_errors(a, key, "n1,n2")
        expect_ringctl(cluster, 4, "no quorum, so 100.0% of the keys are unavailable and wait for n1,n2", "status", "--check")
        voting.wait_stat([a], "unserved_ratio", "1.0000")


def with_awaited_nodes():
    """A request that waited for a failover would outlast the test."""
    with journaled.Nodes(5, ["--durable", *OPTIONS, "--failover-wait=60000", "--read-replicas"]) as cluster, sidecar_of(cluster) as sidecar:
        d, e, a, _, _ = cluster.nodes
        most = 1 if modes.SINGLE else 0.249  # of the keys are on these two nodes alone
        cluster.change()
        web.ready_http_port(sidecar)
        voting.power_off(d, e)
        testlib.wait_for(lambda: all(server.stats("node")["awaited_nodes"] != "0" for server in (*cluster.running(), sidecar)), "the mark")
        found = journaled.values(a, KEYS)
        waiting = [key for key in KEYS if found[key] != cluster.model[key]]
        assert {found[key] for key in waiting} == {ERROR} and len(waiting) <= most * len(KEYS), found
        names = voting.own_stats(a)["awaited_names"]
        for server in a, sidecar:
            expect_errors(server, waiting[0], names)
        durability = cluster.ringctl("status")["durability"]
        assert ",".join(durability["awaited"]) == names and 0 < durability["waiting"] <= most, durability
        assert durability["underreplicated"] > 0 or modes.SINGLE, durability
        grouping = [] if modes.SINGLE else [["databases", "group", "1"]]  # a single primary has all databases grouped
        for words in ["nodes", "remove", d.name, e.name], ["failover", e.name], ["rebalance"], *grouping:
            expect_ringctl(cluster, 1, "ringctl promote " + names, *words)
        voting.wait_stat([a], "health", "waiting_for_peers")
        if not sized(False, True):
            return
        for node in d, e:
            shutil.rmtree(cluster.data_dir(node))
        voting.start(d, e)
        testlib.wait_for(lambda: ",".join(cluster.ringctl("status")["durability"]["incomplete"]) == names, "incomplete nodes")
        for server in a, e, sidecar:
            expect_errors(server, waiting[0], names)
        expect_ringctl(cluster, 3, "the backup failed", "backup", "--wait=1", cluster.folder.name + "/backup")


def status_names_a_weaker_node():
    with journaled.Nodes(3, ["--durable"], own_options={1: ["--sync=second"]}) as cluster:
        assert cluster.ringctl("status")["durability"]["sync_second"] == ["n1"]


def status_reports_keys_that_can_be_lost():
    def expect(evicting, unjournaled):
        def seen():
            found = cluster.ringctl("status")["durability"]
            return found["in_effect"], found["limited"], found["evicting"], found["unjournaled"]

        limited = bool(evicting or unjournaled)
        testlib.wait_for_value(seen, (True, limited, evicting, unjournaled), "the durability in status")
        expect_ringctl(cluster, 0, "durability: LIMITED" if limited else "durability: in effect", "status")

    with journaled.Nodes(3, ["--durable"], own_options={1: ["--eviction=lru"]}) as cluster, resp.Resp(cluster.nodes[0].port) as c:
        everyone = ["n0", "n1", "n2"]
        cluster.nodes[1].wait_output("is lru: despite --durable")
        expect(["n1"], [])
        assert c.call("CONFIG", "SET", "maxmemory-policy", "volatile-ttl") == "OK"
        cluster.nodes[0].wait_output("volatile-ttl: despite --durable")
        expect(["n0", "n1"], [])
        cluster.ringctl("config", "set", "eviction", "lfu")
        cluster.nodes[2].wait_output("lfu: despite --durable")
        expect(everyone, [])
        cluster.ringctl("config", "set", "eviction", "noeviction")
        expect([], [])
        for setting, lists in ("eviction=lru", (everyone, [])), ("journal=no", ([], everyone)):
            with cluster.nodes[0].connect() as text:
                assert text.ask(b"pools set cache,prefix=c:,%s\r\n" % setting.encode()) == b"OK\r\n"
                cluster.nodes[2].wait_output("pool cache has %s: despite --durable" % setting)
                expect(*lists)
                assert text.ask(b"pools remove cache\r\n") == b"OK\r\n"
        expect([], [])


def during_a_failover(*options):
    """The first reports fall into the 0.8 s in which the voters still count the dead node."""
    def has_failed_over():
        said = testlib.run("-s", "127.0.0.1:%d" % cluster.nodes[1].port, "status", program=testlib.ringctl_path())[1]
        if "no quorum" in said:
            return False
        assert "promote" not in said.lower() and "awaited" not in said and "3 of 3" not in said, said
        assert "has failed over" in said or "automatic failover" in said and "in progress" in said, said
        return "has failed over" in said
    with journaled.Nodes(3, ["-t", "1", *options]) as cluster:
        cluster.change()
        cluster.ringctl("wait")
        voting.power_off(cluster.nodes[0])
        testlib.wait_for(has_failed_over, "the failover")


def keys_wait():
    failovers = [(during_a_failover, *options) for options in [("--durable", "--placement=single"), *sized([], [("--durable",), ()])]]
    restartable.side_by_side(lambda story, *options: story(*options), [(without_quorum,), (with_awaited_nodes,), (status_names_a_weaker_node,), *failovers])


@full_story
def the_first_start_waits_for_all_nodes():
    with journaled.Nodes(3, ["--durable", *OPTIONS]) as cluster:
        cluster.crash()
        for node in cluster.nodes:
            shutil.rmtree(cluster.data_dir(node))
        voting.start(*cluster.nodes[:2])
        with cluster.nodes[0].connect() as c:
            assert {c.ask(b"get %s\r\n" % key).decode() for key in KEYS} == {"SERVER_ERROR %sn2\r\n" % WAITING}
        expect_ringctl(cluster, 4, "until all nodes are up. Start n2", "status", "--check")


@full_story
def a_drained_node_reduces_redundancy():
    with journaled.Nodes(3, ["--durable"]) as cluster:
        cluster.ringctl("failover", "n2")
        expect_ringctl(cluster, 1, "no replica would be left", "failover", "n1")
        status = cluster.ringctl("status")
        assert status["troubles"] or status["durability"]["underreplicated"] == 0, status
        cluster.ringctl("failover", "--back", "n2")
        cluster.ringctl("wait")
        voting.wait_stat(cluster.nodes, "underreplicated_ratio", "0.0000")


if __name__ == "__main__":
    voting.run([keys_wait, status_reports_keys_that_can_be_lost, the_first_start_waits_for_all_nodes, a_drained_node_reduces_redundancy], __doc__)
