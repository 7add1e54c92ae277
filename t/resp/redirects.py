#!/usr/bin/python3
"""MOVED and CLUSTERDOWN with real processes. With --ring=slots, a client with the current map causes no request between nodes."""

import binascii
import contextlib
import itertools
import os
import signal
import sys
import tempfile
import threading
import time

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", name) for name in ("lib", "command")]
import every_row  # noqa: E402
import modes  # noqa: E402
import passwords  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from redis_nodes import RedisNodes  # noqa: E402
from resp import Error, Resp  # noqa: E402

LIBRARY = "#!lua name=l\nredis.register_function{function_name='f', callback=function(k) return redis.call('EXISTS', k[1]) end, flags={'no-writes'}}"
SETS = ["set:%d" % n for n in range(10)]
BETWEEN_NODES = ("forwarded_out", "forwarded_in", "shared_reads")


def slot_of(tag):
    return binascii.crc_hqx(tag.encode(), 0) % 16384


def tag_of(cluster, node):
    """A hash tag whose slot the map gives to NODE."""
    port = cluster.redis_ports[node].cluster
    with Resp(port) as c:
        ranges = [(first, last) for first, last, primary, *_ in c.call("CLUSTER", "SLOTS") if primary[1] == port]
    return next(tag for tag in map("t%d".__mod__, range(1000)) if any(first <= slot_of(tag) <= last for first, last in ranges))


def moved(cluster, tag, node):
    return "MOVED %d 127.0.0.1:%d" % (slot_of(tag), cluster.redis_ports[node].cluster)


def ask(port, *words):
    with Resp(port) as c:
        return c.call(*words)


def wait_moved(cluster, asked, tag, node):
    testlib.wait_for_value(lambda: ask(cluster.redis_ports[asked].cluster, "TYPE", tag), moved(cluster, tag, node), "a redirect")


def count(cluster, *names):
    return [{name: int(stats[name]) for name in names} for stats in (node.stats() for node in cluster.nodes)]


def waits_for_peers(node):
    """How many Redis commands and transactions of NODE have needed another node. These statistics are up to a second old."""
    def counts():
        return {name: int(n) for name, n in node.stats("latency").items() if name.endswith(":count")}
    before = counts().get("meta:other:count", 0)
    with node.connect() as c:
        assert c.ask(b"mn\r\n") == b"MN\r\n"
    testlib.wait_for(lambda: counts().get("meta:other:count", 0) > before, "current statistics")
    return sum(n for name, n in counts().items() if name.startswith("resp:forwarded"))


def keyed_requests(tag):
    """The shortest request of each row that has keys."""
    for row in every_row.redis_rows():
        if "CMD_KEY" in row.flags or row.name == "watch":
            keys = ("{%s}%s:%d" % (tag, row.name, n) for n in itertools.count())
            yield [next(keys) if word == "<key>" else word for word in row.arguments]


def use_one_slot(c, other, tag):
    """C and OTHER are connected to the primary of TAG."""
    a, b = "{%s}a" % tag, "{%s}b" % tag
    for words in keyed_requests(tag):
        replies = c.pipeline([words, ["UNWATCH"], ["MULTI"], words, ["EXEC"]])
        assert not any(isinstance(r, Error) and r.startswith(("MOVED", "TRYAGAIN", "CLUSTERDOWN", "CROSSSLOT")) for r in replies), (words, replies)
    assert c.pipeline([["SET", a, n] for n in range(100)] + [["GET", a], ["GET", b]] * 50) == ["OK"] * 100 + [b"99", None] * 50
    assert c.pipeline([["WATCH", a], ["GET", a], ["MULTI"], ["RENAME", a, b], ["EXEC"]]) == ["OK", b"99", "OK", "QUEUED", ["OK"]]
    assert c.pipeline([["EVAL", "return redis.call('INCR', KEYS[1])", 1, b]] * 3 + [["FCALL", "f", 1, b]]) == [100, 101, 102, 1]
    assert c.call("EVAL", "return redis.call('INCR', KEYS[1] .. ':undeclared')", 1, a) > 0
    assert c.call("EVAL", "local keys = {KEYS[1]} return redis.call('SET', keys[1], 'v')", 1, tag) == "OK"
    c.send("BLMOVE", a, a + "2", "LEFT", "LEFT", 0)
    testlib.wait_for(lambda: b"blocked_clients:1" in other.call("INFO", "clients"), "a blocked client")
    assert other.call("LPUSH", a, "job") == 1 and c.read() == b"job"
    assert c.pipeline([["SET", a, "x" * 300000], ["STRLEN", a], ["DEL", a, a + "2", b]]) == ["OK", 300000, 3]


def check_nothing_is_forwarded(cluster, node):
    tag, ports = tag_of(cluster, node), cluster.redis_ports[node]
    before = count(cluster, *BETWEEN_NODES, "redirects")
    waits = waits_for_peers(cluster.nodes[node])
    for port, version in ((ports.cluster, 2), (ports.replica, 3)):
        with Resp(port, version=version) as c, Resp(ports.cluster) as other:
            use_one_slot(c, other, tag)
    assert count(cluster, *BETWEEN_NODES, "redirects") == before
    assert ask(ports.cluster, "MSET", "{%s}m" % tag, 1, "{%s}m" % tag_of(cluster, (node + 1) % 3), 1) == "OK"
    assert waits_for_peers(cluster.nodes[node]) == waits + 1, "only the transaction across nodes"


def check_every_row_is_redirected(cluster, asked, node):
    tag = tag_of(cluster, node)
    wait_moved(cluster, asked, tag, node)
    requests = [*keyed_requests(tag), ["SET", tag, "x" * 300000]]
    before = count(cluster, *BETWEEN_NODES), count(cluster, "redirects")[asked]["redirects"]
    for port in cluster.redis_ports[asked][:2]:
        with Resp(port) as c:
            assert c.call("READONLY") == "OK"
            for words, reply in zip(requests, c.pipeline(requests)):
                assert reply == moved(cluster, tag, node), (words[:5], reply)
    assert (count(cluster, *BETWEEN_NODES), count(cluster, "redirects")[asked]["redirects"] - 2 * len(requests)) == before
    own = tag_of(cluster, asked)
    with Resp(cluster.redis_ports[asked].cluster) as c:
        scripts = [["EVAL", "return redis.call('EXISTS', KEYS[#KEYS])", len(keys), *keys] for keys in ([own], [own], [tag], [own, tag])]
        assert (replies := c.pipeline(scripts)) == [0, 0, moved(cluster, tag, node), 0], ("a script in a convoy, and one across slots", replies)
    for key, replicas in (("{%s}muted" % own, 1), (tag, 0)):
        with Resp(cluster.redis_ports[asked].cluster) as c:
            c.send("CLIENT", "REPLY", "SKIP")
            c.send("SET", key, 1)
            assert c.call("WAIT", 1, 0) == replicas, "WAIT reports a muted redirect"
    with Resp(cluster.nodes[asked].port) as monitor, Resp(cluster.redis_ports[asked].cluster) as c:
        assert monitor.call("MONITOR") == "OK" and c.pipeline([["GET", tag], ["GET", own]]) == [moved(cluster, tag, node), None]
        assert monitor.read().endswith('"GET" "%s"' % own)
    assert ask(cluster.nodes[asked].port, "TYPE", tag) == "none", "the client port forwards"


class Follower(threading.Thread):
    """Adds the number of its round to sets. It sends each command to the node PORT first, and follows the redirects."""

    def __init__(self, port):
        super().__init__(daemon=True)
        self.entry, self.stops, self.longest, self.rounds, self.errors = Resp(port), False, 0, 0, []

    def add(self, key):
        """A node can exit between a redirect and the client's arrival. That counts as a hop."""
        words, reply = ["SADD", key, self.rounds], None
        for hops in range(20):
            self.longest = max(self.longest, hops)
            try:
                reply = ask(int(reply.rsplit(":", 1)[1]), *words) if reply else self.entry.call(*words)
            except (OSError, EOFError):
                reply = None
                continue
            if not (isinstance(reply, Error) and reply.startswith("MOVED")):
                break
        return reply

    def run(self):
        while not self.stops:
            self.errors += [reply for reply in map(self.add, SETS) if reply not in (0, 1)]
            self.rounds += 1
            time.sleep(0.005)
        self.entry.close()

    def wait_round(self):
        begun = self.rounds
        testlib.wait_for(lambda: self.rounds > begun + 1, "a round of writes")


@contextlib.contextmanager
def following(cluster, asked):
    """go-redis gives up after three redirects."""
    follower = Follower(cluster.redis_ports[asked].cluster)
    follower.start()
    try:
        follower.wait_round()
        yield follower
    finally:
        follower.stops = True
        follower.join()
    assert not follower.errors and 1 <= follower.longest <= 3, (follower.errors[:5], follower.longest)
    assert {ask(cluster.nodes[asked].port, "SCARD", key) for key in SETS} == {follower.rounds}


def a_current_map_saves_every_hop():
    with RedisNodes(3, ["--ring=slots", "--scripts", "--read-replicas", "--hot-keys", "--hot-keys-rate=1", "-t", "2"]) as cluster:
        assert ask(cluster.nodes[0].port, "FUNCTION", "LOAD", LIBRARY) == b"l"
        tag = tag_of(cluster, 1)
        check_every_row_is_redirected(cluster, 0, 1)
        check_nothing_is_forwarded(cluster, 0)

        voting.stop(cluster.nodes[1], how=signal.SIGKILL)
        for asked in (0, 2):
            reply = ask(cluster.redis_ports[asked].cluster, "SET", tag, "v")
            assert reply in ("OK", moved(cluster, tag, 2 - asked)), reply
        voting.start(cluster.nodes[1])
        voting.wait_healthy(cluster.nodes)
        # While the voters dismiss a durable cluster's stand-in, a node may forward a request.
        testlib.wait_for(lambda: not any("+" in entry for node in cluster.nodes for entry in voting.topology(node)[1]), "no stand-in")
        assert ask(cluster.nodes[1].port, "DEL", tag) in (0, 1)
        check_every_row_is_redirected(cluster, 2, 1)
        check_nothing_is_forwarded(cluster, 1)


def scripts_on_one_slot_need_no_other_node():
    """On the client port they would wait for their database's lock, which one of the paused nodes has."""
    with RedisNodes(3, ["--ring=slots", "--scripts", "--failover=off", "--peer-timeout=60000"], votes=False) as cluster:
        for node, ports in enumerate(cluster.redis_ports):
            tag, far = tag_of(cluster, node), tag_of(cluster, (node + 1) % 3)
            assert ask(ports.cluster, "SET", tag, 0) == "OK"
            with voting.paused(*(other.pid for other in cluster.nodes if other is not cluster.nodes[node])):
                assert ask(ports.cluster, "EVAL", "return redis.call('INCR', KEYS[1] .. ':undeclared')", 1, "{%s}a" % tag) == 1
                assert ask(ports.cluster, "EVAL", "local keys = {KEYS[1]} return redis.call('INCR', keys[1])", 1, tag) == 1
            for key in tag, "{%s}a" % tag:
                leaves = "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1]) -- " + key
                assert [ask(ports.cluster, "EVAL", leaves, 1, key, "{%s}%s" % (far, key)) for _ in range(2)] == [1, 2]


def clients_are_not_bounced_while_slots_move():
    # A durable cluster cannot shrink to two nodes.
    with RedisNodes(4 if modes.DURABLE else 3, ["--ring=slots", "-t", "2"]) as cluster:
        wait_moved(cluster, 0, tag_of(cluster, 1), 1)
        with following(cluster, 0) as follower:
            for change in (["failover", "n0"], ["failover", "--back", "n0"], ["nodes", "remove", "n2"], ["nodes", "add", cluster.entry(2)]):
                cluster.ringctl(*change)
                follower.wait_round()
            voting.stop(cluster.nodes[1])
            follower.wait_round()
            voting.start(cluster.nodes[1])
            voting.wait_healthy(cluster.nodes)
            follower.wait_round()


def permissions_come_before_redirects():
    with tempfile.NamedTemporaryFile("w", prefix="ringcache-users-") as users:
        users.write("* read,write key:\nreader %s read a\n" % passwords.hashed("pw"))
        users.flush()
        with RedisNodes(3, ["--placement=single", "--users=" + users.name]) as cluster, Resp(cluster.redis_ports[1].cluster) as c:
            assert c.call("GET", "a").startswith(("NOAUTH ", "NOPERM ")) and c.call("AUTH", "reader", "pw") == "OK"
            testlib.wait_for_value(lambda: c.call("GET", "a"), moved(cluster, "a", 0), "a redirect")
            assert [reply.split()[0] for reply in c.pipeline([["GET", "b"], ["SET", "a", 1], ["GET", "a"]])] == ["NOPERM", "NOPERM", "MOVED"]


def is_down(port, key):
    """If the lease ends between a command and its reply, the node closes the connection."""
    try:
        return ask(port, "SET", key, "v").startswith("CLUSTERDOWN ")
    except EOFError:
        return False


def a_node_without_quorum_sends_clients_away():
    """Short timeouts, because the commands first wait for a failover."""
    with RedisNodes(3, ["--ring=slots", "--minority=refuse", "--failover-wait=300", "--peer-timeout=500"]) as cluster:
        own, foreign = tag_of(cluster, 0), tag_of(cluster, 1)
        voting.power_off(*cluster.nodes[1:])
        testlib.wait_for(lambda: is_down(cluster.redis_ports[0].cluster, own), "the end of the lease")
        with Resp(cluster.redis_ports[0].cluster) as c:
            for words in (["SET", own, "v"], ["INCR", own], ["SET", foreign, "v"], ["MSET", own, 1, foreign, 1], ["FLUSHALL"]):
                reply = c.call(*words)
                assert reply.startswith("CLUSTERDOWN "), (words, reply)
        assert ask(cluster.nodes[0].port, "SET", own, "v").startswith("ERR ")


if __name__ == "__main__":
    voting.run([a_current_map_saves_every_hop, scripts_on_one_slot_need_no_other_node,
                clients_are_not_bounced_while_slots_move, permissions_come_before_redirects,
                a_node_without_quorum_sends_clients_away], __doc__)
