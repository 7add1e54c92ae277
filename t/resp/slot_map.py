#!/usr/bin/python3
"""What Redis Cluster clients learn on the cluster port and the replica port, and that the client port does not change."""

import binascii
import contextlib
import os
import re
import shutil
import ssl
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import passwords  # noqa: E402
import redis_nodes  # noqa: E402
import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from redis_nodes import RedisNodes  # noqa: E402
from resp import Error, Resp  # noqa: E402

SLOTS = 16384
HOST = b"127.0.0.1"
DISABLED = "ERR This instance has cluster support disabled"


def ask(port, *words, **options):
    with Resp(port, **options) as c:
        return c.call(*words)


def fields_of(text):
    return dict(line.split(":", 1) for line in text.decode().splitlines() if ":" in line)


def as_map(reply):
    return reply if isinstance(reply, dict) else dict(zip(reply[::2], reply[1::2]))


def lines_of(port):
    return [line.split() for line in ask(port, "CLUSTER", "NODES").decode().splitlines()]


def slot_ports(port):
    """The port of each slot's primary, or the error."""
    reply = ask(port, "CLUSTER", "SLOTS")
    if isinstance(reply, Error):
        return reply
    assert [entry[0] for entry in reply] + [SLOTS] == [0] + [entry[1] + 1 for entry in reply], "every slot once, in order"
    return [primary[1] for first, last, primary, *_ in reply for _ in range(first, last + 1)]


def wait_primaries(cluster, asked, numbers):
    wanted = {cluster.redis_ports[i].cluster for i in numbers}
    for i in asked:
        testlib.wait_for(lambda: set(slot_ports(cluster.redis_ports[i].cluster)) == wanted, "the primaries %s on node %d" % (numbers, i))


@contextlib.contextmanager
def standalone(*options, **more):
    ports = redis_nodes.new_ports()
    with testlib.ringcached(["-t", "1", *redis_nodes.options_of(ports), *options], **more) as server:
        testlib.wait_for(lambda: testlib.listens(ports.replica), "the replica port")
        yield server, ports


def check_formats(cluster, port, version):
    """SLOTS, SHARDS and NODES say the same."""
    with Resp(port, version=version) as c:
        slots, shards, myself = c.pipeline([["CLUSTER", word] for word in ("SLOTS", "SHARDS", "MYID")])
    lines = {line[0].encode(): line for line in lines_of(port)}
    assert len(shards) == len(cluster.nodes) and len(lines) == 2 * len(shards)
    assert [name for name, line in lines.items() if "myself" in line[2]] == [myself]
    for i, shard in enumerate(map(as_map, shards)):
        primary, replica = map(as_map, shard[b"nodes"])
        ports, listed = cluster.redis_ports[i], []
        for node, number, role, flag, master in ((primary, ports.cluster, b"master", "master", b"-"),
                                                 (replica, ports.replica, b"replica", "slave", primary[b"id"])):
            name = node[b"id"]
            assert re.fullmatch(b"[0-9a-f]{40}", name) and name == ask(number, "CLUSTER", "MYID")
            assert node == {b"id": name, b"port": number, b"ip": HOST, b"endpoint": HOST, b"role": role, b"replication-offset": 1, b"health": b"online"}
            assert lines[name][1:8] == ["127.0.0.1:%d@%d" % (number, cluster.ports[i][1]), "myself," * (number == port) + flag, master.decode(),
                                        "0", "0", str(voting.topology(cluster.nodes[i])[0]), "connected"], lines[name]
            listed.append([HOST, number, name, {} if version == 3 else []])
        own = [entry for entry in slots if entry[2] == listed[0]]
        assert [entry[3:] for entry in own] == [[listed[1]]] + [[]] * (len(own) - 1), "the replica only with the first range"
        assert shard[b"slots"] == [slot for entry in own for slot in entry[:2]]
        assert lines[primary[b"id"]][8:] == ["%d-%d" % (first, last) if first < last else str(first) for first, last, *_ in own]
        assert lines[replica[b"id"]][8:] == []
        assert ask(port, "CLUSTER", "REPLICAS", primary[b"id"]) == ask(port, "CLUSTER", "SLAVES", primary[b"id"]) == [" ".join(lines[replica[b"id"]]).encode()]
        assert ask(port, "CLUSTER", "REPLICAS", replica[b"id"]) == "ERR The specified node is not a master"
        assert ask(port, "CLUSTER", "COUNT-FAILURE-REPORTS", replica[b"id"]) == 0


def check_roles(cluster):
    ports = cluster.redis_ports[0]
    for port, role in (ports.cluster, b"master"), (ports.replica, b"replica"):
        hello, info = ask(port, "HELLO", 3), fields_of(ask(port, "INFO"))
        assert (hello[b"mode"], hello[b"role"]) == (b"cluster", role)
        assert [info[name] for name in ("redis_mode", "cluster_enabled", "tcp_port", "master_repl_offset")] == ["cluster", "1", str(port), "1"]
    assert fields_of(ask(ports.cluster, "INFO", "replication")).items() >= {
        "role": "master", "connected_slaves": "1", "slave0": "ip=127.0.0.1,port=%d,state=online,offset=1,lag=0" % ports.replica}.items()
    assert fields_of(ask(ports.replica, "INFO", "replication")).items() >= {
        "role": "slave", "master_host": "127.0.0.1", "master_port": str(ports.cluster), "master_link_status": "up", "connected_slaves": "0"}.items()
    assert ask(ports.cluster, "ROLE") == [b"master", 1, [[HOST, b"%d" % ports.replica, b"1"]]]
    assert ask(ports.replica, "ROLE") == [b"slave", HOST, ports.cluster, b"connected", 1]
    assert len({ask(port, "CLUSTER", "MYSHARDID") for own in cluster.redis_ports for port in own[:2]}) == len(cluster.nodes)


def check_redis_cli(cluster):
    def run(*words):
        return subprocess.run(["redis-cli", "--cluster", words[0], "127.0.0.1:%d" % cluster.redis_ports[0].cluster, *words[1:]],
                              capture_output=True, text=True, check=True, timeout=testlib.PATIENCE).stdout
    assert "All nodes agree about slots configuration" in (said := run("check")) and "All 16384 slots covered" in said, said
    assert run("info").count("slots | 1 slaves") == 3
    assert run("call", "PING").count("PONG") == 6


def members_of(port):
    return sorted(line[:2] for line in lines_of(port))


def check_failed(port, failed, members):
    """The node with the ports FAILED stays listed, without slots."""
    testlib.wait_for_value(lambda: [[line[2], *line[7:]] for line in lines_of(port)[-2:]],
                           [["master,fail", "disconnected"], ["slave,fail", "disconnected"]], "a failed node")
    assert members_of(port) == members and fields_of(ask(port, "CLUSTER", "INFO"))["cluster_known_nodes"] == "6"
    assert [line.decode().split()[0] for line in ask(port, "CLUSTER", "REPLICAS", lines_of(port)[-2][0])] == [lines_of(port)[-1][0]]
    for version in 2, 3:
        shard = as_map(ask(port, "CLUSTER", "SHARDS", version=version)[-1])
        assert shard[b"slots"] == []
        assert [(node[b"port"], node[b"health"]) for node in map(as_map, shard[b"nodes"])] == [(number, b"fail") for number in failed[:2]]
    assert not {node[1] for entry in ask(port, "CLUSTER", "SLOTS") for node in entry[2:]} & set(failed)


def all_nodes_have_one_map():
    with RedisNodes(3, ["--ring=slots", "-t", "2"]) as cluster:
        wait_primaries(cluster, range(3), range(3))
        ports = cluster.redis_ports
        for word in "SLOTS", "SHARDS":
            assert len({repr(ask(port, "CLUSTER", word)) for own in ports for port in own[:2]}) == 1
        check_formats(cluster, ports[0].cluster, 2)
        check_formats(cluster, ports[1].replica, 3)
        check_roles(cluster)
        by_slot = slot_ports(ports[0].cluster)
        for key in voting.KEYS[:10]:
            assert by_slot[binascii.crc_hqx(key, 0) % SLOTS] == ports[int(cluster.holders(key)[0][1:])].cluster
        epoch = str(voting.topology(cluster.nodes[0])[0])
        assert fields_of(ask(ports[2].cluster, "CLUSTER", "INFO")) == {"cluster_" + name: value for name, value in dict(
            state="ok", slots_assigned="16384", slots_ok="16384", slots_pfail="0", slots_fail="0", known_nodes="6", size="3",
            current_epoch=epoch, my_epoch=epoch).items()}
        with Resp(ports[0].cluster) as c:
            slots = c.call("CLUSTER", "SLOTS")
            assert c.pipeline([["CLUSTER", "SLOTS"], ["PING"]] * 20) == [slots, "PONG"] * 20
            assert c.pipeline([["MULTI"], ["CLUSTER", "SLOTS"], ["PING"], ["EXEC"]])[-1] == [slots, "PONG"]
            c.send("CLIENT", "REPLY", "SKIP")
            c.send("CLUSTER", "SLOTS")
            assert c.call("PING") == "PONG"
        check_redis_cli(cluster)


def the_map_follows_a_failover_and_needs_quorum():
    with RedisNodes(3) as cluster:
        wait_primaries(cluster, range(3), range(3))
        port = cluster.redis_ports[0].cluster
        before, members = ask(port, "CLUSTER", "SLOTS"), members_of(port)
        voting.stop(cluster.nodes[2])
        wait_primaries(cluster, [0, 1], [0, 1])
        check_failed(port, cluster.redis_ports[2], members)
        voting.start(cluster.nodes[2])
        wait_primaries(cluster, range(3), range(3))
        assert ask(port, "CLUSTER", "SLOTS") == before, "ids survive a restart"
        voting.power_off(*cluster.nodes[1:])
        testlib.wait_for(lambda: fields_of(ask(port, "CLUSTER", "INFO"))["cluster_state"] == "fail", "no quorum")
        for word in "SLOTS", "SHARDS", "NODES":
            assert ask(port, "CLUSTER", word) == "CLUSTERDOWN The cluster is down for this node: after CLUSTERDOWN, ask another"
        assert ask(port, "CLUSTER", "KEYSLOT", "foo") == 12182


def standbys_are_replicas_of_a_single_primary():
    with RedisNodes(3, ["--placement=single"]) as cluster:
        primary = int(cluster.holders(b"k")[0][1:])
        wait_primaries(cluster, range(3), [primary])
        port, other = cluster.redis_ports[primary].cluster, cluster.redis_ports[primary - 1]
        replicas, name = {own.replica for own in cluster.redis_ports}, ask(port, "CLUSTER", "MYID").decode()
        for own in cluster.redis_ports:
            testlib.wait_for(lambda: {node[1] for node in ask(own.cluster, "CLUSTER", "SLOTS")[0][3:]} == replicas, "all replica ports")
        assert len({repr(ask(own.cluster, "CLUSTER", "SHARDS")) for own in cluster.redis_ports}) == 1
        assert {as_map(node)[b"port"] for node in as_map(ask(port, "CLUSTER", "SHARDS")[0])[b"nodes"]} == {port, *replicas}
        assert [line[2:4] + line[8:] for line in lines_of(port)] == [["myself,master", "-", "0-16383"]] + [["slave", name]] * 3 + [["master", "-"]] * 2
        assert [line.decode().split() for line in ask(port, "CLUSTER", "REPLICAS", name)] == lines_of(port)[1:4]
        assert sorted(line[2] for line in lines_of(other.replica)) == ["master", "master", "master", "myself,slave", "slave", "slave"]
        assert ask(other.cluster, "CLUSTER", "REPLICAS", ask(other.cluster, "CLUSTER", "MYID")) == []
        assert fields_of(ask(other.replica, "CLUSTER", "INFO")).items() >= {"cluster_known_nodes": "6", "cluster_size": "1"}.items()
        assert ask(other.replica, "ROLE")[2] == int(fields_of(ask(other.replica, "INFO"))["master_port"]) == port

        assert ask(port, "SET", "foo", "v") == "OK"
        testlib.wait_for(lambda: ask(other.replica, "SET", "foo", "v") == "MOVED 12182 127.0.0.1:%d" % port, "a redirect")
        assert [ask(other.replica, *words) for words in (["GET", "foo"], ["KEYS", "f*"], ["DBSIZE"])] == [b"v", [b"foo"], ask(port, "DBSIZE")]
        assert ask(other.cluster, "DBSIZE") == 0

        members = members_of(port)
        voting.stop(cluster.nodes[primary - 1])
        check_failed(port, other, members)


def addresses_are_announced():
    # Without failover, a primary that is down stays in the map.
    with RedisNodes(3, ["--failover=off"], votes=False) as cluster:
        first, _, last = cluster.nodes
        port, ports = cluster.redis_ports[0].cluster, cluster.redis_ports[2]

        def wait_last(address, flags):
            wanted = ["%s@%d" % (address, cluster.ports[2][1]), flags]
            testlib.wait_for(lambda: not isinstance(slot_ports(port), Error) and wanted in [line[1:3] for line in lines_of(port)[4:5]],
                             lambda: "%s %s in %s" % (address, flags, ask(port, "CLUSTER", "NODES")))

        voting.stop(last)
        options, last.options = last.options, [option for option in last.options if not option.startswith("--redis-")]
        voting.start(last)
        testlib.wait_for_value(lambda: ask(port, "CLUSTER", "SLOTS"),
                               "CLUSTERDOWN node n2 has announced no cluster port: start it with --redis-cluster-port", "an error")
        assert fields_of(ask(port, "CLUSTER", "INFO"))["cluster_state"] == "fail"

        voting.stop(last)
        last.options = [*options, "--announce=cache-2.example.com:-7"]
        voting.start(last)
        address = "cache-2.example.com:%d" % (ports.cluster - 7)
        wait_last(address, "master")
        testlib.wait_for(lambda: len({repr(ask(own.cluster, "CLUSTER", "SLOTS")) for own in cluster.redis_ports}) == 1, "one map")

        # After a slow start, a node drains itself until it has its items.
        testlib.wait_for(lambda: not any(map(restartable.drained, cluster.nodes)), "the failback")
        voting.stop(last, first)
        voting.start(first)
        wait_last(address, "master,fail?")
        info = fields_of(ask(port, "CLUSTER", "INFO"))
        assert info["cluster_state"] == "ok" and int(info["cluster_slots_pfail"]) == slot_ports(port).count(ports.cluster - 7)


def a_standalone_server_has_all_slots():
    with standalone() as (_, ports), Resp(ports.cluster) as c:
        assert c.call("CLUSTER", "SLOTS") == [[0, SLOTS - 1, *([HOST, port, ask(port, "CLUSTER", "MYID"), []] for port in ports[:2])]]
        assert c.pipeline([["ASKING"], ["READONLY"], ["READWRITE"], ["SELECT", 1], ["CLUSTER", "LINKS"]]) == ["OK"] * 4 + [[]]
        assert c.pipeline([["CLUSTER", "KEYSLOT", key] for key in ("foo", "{foo}bar", "")]) == [12182, 12182, 0]
        assert c.call("CLUSTER", "SLOTS", "x") == "ERR wrong number of arguments for 'cluster|slots' command"
        assert c.call("CLUSTER", "REPLICAS", "x") == "ERR Unknown node x"
        assert all("ringctl" in c.call("CLUSTER", word, 1) for word in ("FAILOVER", "ADDSLOTS", "COUNTKEYSINSLOT"))
        assert "SLOTS" in c.call("CLUSTER", "HELP")
        assert fields_of(c.call("INFO"))["connected_slaves"] == "0", "WAIT could not reach a replica"
        assert as_map(c.call("CONFIG", "GET", "cluster-*")).items() >= {b"cluster-enabled": b"yes", b"cluster-require-full-coverage": b"no"}.items()
        dbsize, cluster, sunsubscribe = c.call("COMMAND", "INFO", "dbsize", "cluster", "sunsubscribe")
        assert sunsubscribe[3:6] == [1, -1, 1]
        assert dbsize[7] == ["request_policy:all_shards", "response_policy:agg_sum"] and b"cluster|slots" in [entry[0] for entry in cluster[9]]


def tls_and_ipv6_addresses():
    with standalone("--announce=[2001:db8::1]:-1", *testlib.tls_options()) as (_, ports):
        with Resp(ports.cluster, version=3, tls=ssl.create_default_context(cafile=testlib.certificate())) as c:
            slots, shards, nodes = c.pipeline([["CLUSTER", word] for word in ("SLOTS", "SHARDS", "NODES")])
        told = ports.cluster - 1
        assert slots[0][2][:2] == [b"2001:db8::1", told] and nodes.split()[1] == b"2001:db8::1:%d@0" % told
        assert shards[0][b"nodes"][0].items() >= {b"ip": b"2001:db8::1", b"port": told, b"tls-port": told}.items()


def the_client_port_does_not_change():
    with standalone("--scripts") as (server, ports), Resp(server.port) as c:
        requests = [["CLUSTER", *words.split()] for words in ("SLOTS", "NODES", "HELP", "KEYSLOT", "SLOTS x", "other")]
        assert c.pipeline(requests) == c.pipeline([["MULTI"], *requests, ["EXEC"]])[-1] == [DISABLED] * len(requests)
        assert c.call("CLUSTER") == "ERR wrong number of arguments for 'cluster' command"
        assert c.call("ASKING") == DISABLED
        assert "not allowed from script" in c.call("EVAL", "return redis.call('cluster', 'slots')", 0)
        assert c.call("COMMAND", "INFO", "asking") == [[b"asking", 1, ["fast"], 0, 0, 0, ["@fast", "@connection"], [], [], []]]
        with Resp(ports.cluster) as other:
            for request in ["LIST"], ["COUNT"], ["DOCS", "asking", "cluster"], ["INFO", "cluster|slots"], ["GETKEYS", "asking"]:
                assert c.call("COMMAND", *request) == other.call("COMMAND", *request)
        assert not any(entry[7] for entry in c.call("COMMAND"))
        assert c.call("CONFIG", "GET", "cluster-*") == [b"cluster-enabled", b"no"]
        assert c.call("ROLE") == [b"master", 0, []] and as_map(c.call("HELLO"))[b"mode"] == b"standalone"
        info = fields_of(c.call("INFO", "all"))
        assert (info["redis_mode"], info["cluster_enabled"]) == ("standalone", "0")
        assert [name for name in info if name.startswith("cmdstat_cluster")] == ["cmdstat_cluster"]


def permitted(port, user):
    requests = {"slots": ["CLUSTER", "SLOTS"], "nodes": ["CLUSTER", "NODES"], "replicas": ["CLUSTER", "REPLICAS", "x"], "asking": ["ASKING"]}
    with Resp(port) as c:
        assert c.call("CLUSTER", "SLOTS").startswith("NOAUTH") and c.call("AUTH", user, "pw") == "OK"
        return " ".join(name for name, words in requests.items() if not str(c.call(*words)).startswith("NOPERM"))


def users_get_the_map():
    rules = {"+cluster|slots": "slots", "+cluster": "slots nodes replicas", "+asking": "asking", "+@connection": "asking",
             "+@all -@dangerous": "slots nodes asking", "+@all -cluster|nodes -cluster|meet": "slots replicas asking"}
    with tempfile.NamedTemporaryFile("w") as conf:
        print("user default off", *("user u%d on >pw %s" % pair for pair in enumerate(rules)), sep="\n", file=conf, flush=True)
        with standalone("--redis-conf=" + conf.name) as (_, ports):
            assert [permitted(ports.cluster, "u%d" % i) for i in range(len(rules))] == list(rules.values())
    with tempfile.NamedTemporaryFile("w") as users:
        print("app", passwords.hashed("pw"), "read app:", file=users, flush=True)
        with standalone("--users=" + users.name) as (_, ports):
            assert permitted(ports.cluster, "app") == "slots nodes replicas asking"


if __name__ == "__main__":
    if not shutil.which("redis-cli"):
        testlib.skip("there is no redis-cli")
    voting.run([a_standalone_server_has_all_slots, the_client_port_does_not_change, tls_and_ipv6_addresses, users_get_the_map, all_nodes_have_one_map,
                standbys_are_replicas_of_a_single_primary, addresses_are_announced, the_map_follows_a_failover_and_needs_quorum], __doc__)
