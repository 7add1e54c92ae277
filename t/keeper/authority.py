#!/usr/bin/python3
"""An etcd keeps who owns which keys (--authority), while clients write and read: nodes are lost, and so is the etcd.

    authority.py [--only NAME] [--seed N] [--away SECONDS]

The etcd is --away for so long each time.
"""

import base64
import json
import os
import sys
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402
from etcd import Etcd, text64  # noqa: E402
from forms import full_story, sized  # noqa: E402

OPTIONS = ["-m", "64", "-t", "2", "--failover=auto", "--peer-timeout=10000", "-v"]
KEYS = 20  # of each client


class Load(threading.Thread):
    """A client of one node that writes keys of its own, and reads them."""

    def __init__(self, node):
        super().__init__(daemon=True)
        self.node = node
        self.ending = False
        self.requests, self.wrong, self.slowest = 0, [], 0.0
        self.start()

    def run(self):
        try:
            with self.node.connect() as c:
                while not self.ending:
                    for n in range(KEYS):
                        self.ask(c, b"%x:%d" % (id(self), n), b"%d" % self.requests)
                    time.sleep(0.05)
        except (OSError, EOFError) as error:
            self.wrong.append(repr(error))

    def ask(self, c, key, value):
        begun = time.monotonic()
        # Only a read in the write's pipeline waits for a primary that pauses: see doc/guarantees.md.
        c.send(b"set %s 0 0 %d\r\n%s\r\nget %s\r\n" % (key, len(value), value, key))
        stored = c.line()
        found = c.read_value()
        if stored != b"STORED\r\n" or found != value:
            self.wrong.append("%s: %r, then %r, not %r" % (key.decode(), stored, found, value))
        self.slowest = max(self.slowest, time.monotonic() - begun)
        self.requests += 2

    def finish(self):
        """What went wrong."""
        self.ending = True
        self.join(testlib.PATIENCE)
        assert self.requests > 0
        return self.wrong


def quiet(loads):
    """Nothing went wrong for any client."""
    wrong = [what for load in loads for what in load.finish()]
    print("%d requests, the slowest two took %.0f ms" % (sum(load.requests for load in loads), 1000 * max(load.slowest for load in loads)))
    assert not wrong, wrong[:5]


def cluster_of(count, etcd, *options):
    """Nodes whose map the etcd has."""
    cluster = testlib.Cluster(count, [*OPTIONS, "--authority=" + etcd.authority(), *options])
    wait_decided(cluster)
    return cluster


def figures(node):
    """What the node tells of itself."""
    with node.connect() as c:
        stats = c.stats("cluster")
    name = stats["self"]
    return {key[len(name) + 1:]: value for key, value in stats.items() if key.startswith(name + ":")}


def decides(node):
    found = figures(node)
    return found["authority"] == "1" and found["voters_heard"] == "1"


def wait_decided(cluster):
    testlib.wait_for(lambda: all(decides(node) for node in cluster.nodes), "an etcd that decides")


def list_at(node):
    """The epoch, and the list."""
    with node.connect() as c:
        words = c.stats("cluster")["topology"].split(" ")
    return int(words[2]), words[-1]


def wait_whole(cluster):
    """Until no node has lost its keys, and all go by one list."""
    def whole():
        lists = {list_at(node) for node in cluster.nodes}
        return len(lists) == 1 and "~" not in next(iter(lists))[1]
    testlib.wait_for(whole, "nodes that all own keys")


def value_of(etcd, key):
    """What the etcd has, as text; None where there is no such key."""
    found = etcd.members[0].ask("/v3/kv/range", {"key": text64("/ringcache/" + key)})
    return base64.b64decode(found["kvs"][0]["value"]) if "kvs" in found else None


def write(etcd, key, text):
    etcd.members[0].ask("/v3/kv/put", {"key": text64("/ringcache/" + key), "value": text64(text)})


def state_of(etcd, name):
    nodes = json.loads(value_of(etcd, "nodes"))["nodes"]
    return next(node["state"] for node in nodes if node["name"] == name)


@full_story
def two_nodes_take_over(_chance, _away):
    """Each for the other, without a third; what others read in the etcd tells of it."""
    with Etcd() as etcd, cluster_of(2, etcd) as cluster:
        for lost, other in ((0, 1), (1, 0)):
            load = Load(cluster.nodes[other])
            assert state_of(etcd, "n%d" % lost) == "owns"
            cluster.nodes[lost].process.kill()
            cluster.nodes[lost].process.wait()
            testlib.wait_for(lambda: "~" in list_at(cluster.nodes[other])[1], "a node that takes over")
            assert state_of(etcd, "n%d" % lost) == "lost"
            cluster.nodes[lost].start()
            wait_whole(cluster)
            wrong = load.finish()
            print("%d requests, %d of them under way when the node was lost" % (load.requests, len(wrong)))
            assert len(wrong) <= 1, wrong


def the_etcd_is_away(_chance, away):
    """It stands still, and then its process is gone: for clients nothing changes."""
    with Etcd() as etcd, cluster_of(3, etcd) as cluster:
        before = list_at(cluster.nodes[0])
        loads = [Load(node) for node in cluster.nodes]
        etcd.members[0].stop()
        testlib.wait_for(lambda: not any(decides(node) for node in cluster.nodes), "nodes that notice")
        time.sleep(away)
        etcd.members[0].go_on()
        wait_decided(cluster)
        etcd.members[0].kill()
        time.sleep(away)
        etcd.members[0].start()
        wait_decided(cluster)
        quiet(loads)
        assert {list_at(node) for node in cluster.nodes} == {before}
        cluster.nodes[0].wait_output("is responding again")


def outcomes(node, value):
    """What the node answers to writes; nothing where it ends the connection, since its right to answer was over by then."""
    try:
        with node.connect() as c:
            return {c.set(b"kept:%d" % n, value)[:12] for n in range(10)}
    except (OSError, EOFError):
        return None


@full_story
def a_node_is_lost_as_well(_chance, _away):
    """While the etcd is away: the others answer reads, and take no writes until it is back. Then they take over."""
    # Each forwarded write is refused only after --peer-timeout.
    with Etcd() as etcd, cluster_of(3, etcd, "--failover-wait=100", "--peer-timeout=2000") as cluster:
        with cluster.nodes[0].connect() as c:
            for n in range(KEYS):
                assert c.set(b"kept:%d" % n, b"1") == b"STORED\r\n"
            assert c.ask(b"wait 1 60000\r\n") == b"WAIT 1\r\n"
        etcd.members[0].stop()
        testlib.wait_for(lambda: not any(decides(node) for node in cluster.nodes), "nodes that notice")
        cluster.nodes[2].process.kill()
        cluster.nodes[2].process.wait()
        testlib.wait_for(lambda: outcomes(cluster.nodes[0], b"2") == {b"SERVER_ERROR"}, "nodes that take no writes")
        with cluster.nodes[0].connect() as c:
            found = [c.get(b"kept:%d" % n) for n in range(KEYS)]
            assert b"1" in found, found
        etcd.members[0].go_on()
        testlib.wait_for(lambda: outcomes(cluster.nodes[0], b"3") == {b"STORED\r\n"}, "nodes that take over")
        cluster.nodes[2].start()
        wait_whole(cluster)


@full_story
def its_leader_changes(chance, away):
    """Each second another member leads, or has to be found after one was killed."""
    with Etcd(3) as etcd, cluster_of(2, etcd) as cluster:
        before = list_at(cluster.nodes[0])
        loads = [Load(node) for node in cluster.nodes]
        for _ in range(away):
            leader = etcd.leader()
            if chance.random() < 0.5:
                leader.kill()
                time.sleep(1)
                leader.start()
            else:
                leader.stop()
                time.sleep(1)
                leader.go_on()
        quiet(loads)
        wait_decided(cluster)
        assert {list_at(node) for node in cluster.nodes} == {before}


@full_story
def others_write_there(_chance, _away):
    """No owner changes, and the log names it. Nodes write their own map again; that of another cluster they leave alone."""
    with Etcd() as etcd, cluster_of(2, etcd) as cluster:
        before = list_at(cluster.nodes[0])
        own = value_of(etcd, "map")
        loads = [Load(node) for node in cluster.nodes]
        write(etcd, "map", "hello")
        testlib.wait_for(lambda: value_of(etcd, "map") == own, "the map of the cluster")
        cluster.nodes[0].wait_output("/ringcache/map")
        stranger = testlib.Cluster(2, [*OPTIONS, "--authority=" + etcd.authority()])
        for node in stranger.nodes:
            node.wait_output("holds another cluster's topology")
        time.sleep(1)
        assert value_of(etcd, "map") == own
        stranger.stop()
        wait_decided(cluster)
        quiet(loads)
        assert {list_at(node) for node in cluster.nodes} == {before}


@full_story
def the_etcd_is_full(_chance, _away):
    """It takes no writes any more until somebody makes room."""
    with Etcd(options=["--quota-backend-bytes=%d" % (16 << 20)]) as etcd, cluster_of(2, etcd) as cluster:
        before = list_at(cluster.nodes[0])
        loads = [Load(node) for node in cluster.nodes]
        filler = "x" * (1 << 20)

        def is_full():
            try:
                etcd.members[0].ask("/v3/kv/put", {"key": text64("/filler"), "value": text64(filler)})
                return False
            except Exception as error:
                return "space" in str(error)
        testlib.wait_for(is_full, "an etcd that is full")
        testlib.wait_for(lambda: not any(decides(node) for node in cluster.nodes), "nodes that notice")
        cluster.nodes[0].wait_output("space")
        time.sleep(2)
        quiet(loads)
        assert {list_at(node) for node in cluster.nodes} == {before}


def restart_with(cluster, node, authority):
    """The node ends as an operator has it, and starts with or without the option; it has its keys when this returns."""
    assert node.stop() == 0
    node.options = [option for option in node.options if not option.startswith("--authority")] + authority
    node.start()
    wait_whole(cluster)


@full_story
def clusters_move(_chance, _away):
    """From votes to an etcd and back, node by node. Clients of a node that is restarted go to another one."""
    with Etcd() as etcd, testlib.Cluster(3, OPTIONS) as cluster:
        for authority in (["--authority=" + etcd.authority()], []):
            for node in cluster.nodes:
                loads = [Load(other) for other in cluster.nodes if other is not node]
                restart_with(cluster, node, authority)
                quiet(loads)
            testlib.wait_for(lambda: {figures(node)["authority"] for node in cluster.nodes} == {"1" if authority else "0"}, "nodes that have moved")
            wait_whole(cluster)


STORIES = [two_nodes_take_over, the_etcd_is_away, a_node_is_lost_as_well, its_leader_changes, others_write_there, the_etcd_is_full, clusters_move]


def main():
    arguments = testlib.arguments_of(__doc__, away=sized(2, 4))
    for story in STORIES:
        if testlib.is_selected(story, arguments):
            begun = time.monotonic()
            story(arguments.chance, arguments.away)
            print("%-32s %.1f s" % (story.__name__, time.monotonic() - begun), flush=True)


if __name__ == "__main__":
    main()
