#!/usr/bin/python3
"""A node that cannot store its items takes no keys, and the log and ringctl say why."""

import os
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from forms import sized  # noqa: E402
from resp import Resp  # noqa: E402
from ringctl_runner import run_ringctl  # noqa: E402

KEYS = restartable.KEYS[:40]
LARGE = b"v" * 100000
MANY = [b"key:%d" % n for n in range(3000)]
VALUE = b"v" * 10000
MANUAL = "--failover=off"  # ringctl and the node take the steps, not the voters
SMALL_ITEMS = ["-I", "64k"]


def ringctl(cluster, *arguments, status, says):
    done = run_ringctl(*arguments, at=cluster.nodes[0].port, secret=cluster.secret, status=status)
    assert says in done.output and (arguments[0] != "status" or done.output.count(says) == 1), done


def wait_refusal(cluster, node, why):
    node.wait_output(why)
    testlib.wait_for(lambda: node.stats("cluster").get(node.name + ":awaits_room") == "1", "a node that waits for room")
    assert restartable.drained(cluster.nodes[0]) == {node.name}
    ringctl(cluster, "status", "--check", status=6, says=why)


def raise_memory(node):
    assert node.connect().ask(b"cache_memlimit 128\r\n") == b"OK\r\n"


def joins_with_smaller_items(*options):
    with restartable.Nodes(3, ["-m", "64", *options]) as cluster:
        restartable.write(cluster.nodes[0], KEYS, LARGE)
        new = cluster.join(cluster.nodes[0], *SMALL_ITEMS)
        wait_refusal(cluster, new, "larger than its -I")
        ringctl(cluster, "failover", "--back", new.name, status=1, says="larger than its -I")
        restartable.expect(cluster.nodes[:3], KEYS, {LARGE})
        assert sum(int(node.stats()["curr_items"]) for node in cluster.nodes[:3]) == 2 * len(KEYS)
        if MANUAL in options:
            restartable.stop(new)  # in its first seconds it would ask to join again
        cluster.ringctl("nodes", "remove", new.name)
        restartable.stop(cluster.nodes.pop())
        cluster.settle(KEYS, {LARGE})


def joins_with_smaller_elements(*options):
    with restartable.Nodes(3, ["-m", "64", *options]) as cluster, Resp(cluster.nodes[0].port) as client:
        assert client.pipeline([*[("RPUSH", key, "a", LARGE) for key in KEYS], ("WAIT", 1, 0)])[-1] == 1
        new = cluster.join(cluster.nodes[0], *SMALL_ITEMS)
        wait_refusal(cluster, new, "larger than its -I")
        assert client.pipeline([*[("LSET", key, 1, LARGE) for key in KEYS], ("WAIT", 1, 30000)])[-1] == 1
        restartable.stop(new)
        del new.options[new.options.index("-I"):new.options.index("-I") + 2]
        new.start()
        cluster.settle()
        assert not restartable.drained(cluster.nodes[0])
        assert client.pipeline([("LLEN", key) for key in KEYS]) == [2] * len(KEYS)


def joins_with_less_memory(*options):
    with restartable.Nodes(3, ["-m", "64", "-M", *options]) as cluster:
        restartable.write(cluster.nodes[0], MANY, VALUE)
        new = cluster.join(cluster.nodes[0], "-m", "8", "--memory-ceiling=8")
        wait_refusal(cluster, new, "Raise its -m")
        restartable.write(cluster.nodes[0], MANY[:300], VALUE)
        assert "copy_refused" not in new.output()
        raise_memory(new)
        cluster.settle()
        restartable.expect([new], MANY, {VALUE})


def restarts_with_smaller_items(*options, stop=restartable.stop):
    with restartable.Nodes(3, ["-m", "64", *options]) as cluster:
        a, _, c = cluster.nodes
        restartable.write(a, KEYS, LARGE)
        stop(c)
        c.options += SMALL_ITEMS
        c.start()
        wait_refusal(cluster, c, "larger than its -I")
        restartable.expect([a], KEYS, {LARGE})
        cluster.ringctl("failover", "--back", "--force", c.name)
        cluster.settle(KEYS, {LARGE, None})


def returns_before_its_failover(*options):
    restarts_with_smaller_items(*options, stop=voting.power_off)


def leaves_too_little_memory(*options):
    with restartable.Nodes(3, ["-m", "28", "-M", *options]) as cluster:
        restartable.write(cluster.nodes[0], MANY, VALUE)
        ringctl(cluster, "nodes", "remove", "n2", status=1, says="would need about 29 MB of memory")
        for node in cluster.nodes:
            raise_memory(node)
        cluster.ringctl("nodes", "remove", "n2")
        restartable.expect(cluster.nodes[:1], MANY, {VALUE})


def leaves_to_a_smaller_node(*options):
    with restartable.Nodes(4, ["-m", "64", *options], own_options={1: SMALL_ITEMS}) as cluster:
        a, small, _, d = cluster.nodes
        keys = cluster.keys_of(d)
        restartable.write(a, keys, LARGE, replicas=0)
        if "--replicas=0" not in options:
            small.wait_output("larger than its -I")
            ringctl(cluster, "status", status=0, says="larger than its -I")
            ringctl(cluster, "failover", d.name, status=1, says="larger than its -I")
        ringctl(cluster, "nodes", "remove", d.name, status=1 if options else 6, says="larger than its -I")
        if not options:
            cluster.ringctl("cancel")
            testlib.wait_for(lambda: not a.stats("cluster").get("full_topology"), "the end of the job's marks")
        cluster.settle(keys, {LARGE})
        cluster.ringctl("nodes", "remove", small.name)
        restartable.expect([a], keys, {LARGE})


def grows_when_full(*options):
    with restartable.Nodes(3, ["-M", "--memory-ceiling=1", *options]) as cluster:
        a = cluster.nodes[0]
        restartable.pipeline(a.connect(), restartable.sets(MANY, VALUE))
        testlib.wait_for(lambda: "Raise its -m" in cluster.output(), "a full node")
        before = restartable.read(a, MANY)
        cluster.wait_member(cluster.join(a, "-m", "64"))
        assert restartable.read(a, MANY) == before


def fails_back_when_full():
    """A memory file leaves no room above -m. Only the operator's --memory-ceiling keeps a full cache drained."""
    with tempfile.TemporaryDirectory(dir="/dev/shm") as directory:
        with restartable.Nodes(3, ["-M", "-m", "64"], own_options={1: ["-m", "8", "-e", directory + "/items"]}) as cluster:
            a, small, _ = cluster.nodes
            restartable.stop(small)
            restartable.wait_failover([a], small)
            restartable.write(a, MANY, VALUE, replicas=0)
            small.start()
            small.wait_output("Raise its -m")
            testlib.wait_for(lambda: not restartable.drained(a), "the failback")
            restartable.expect([a], MANY, {VALUE, None})


STORIES = [joins_with_smaller_items, joins_with_smaller_elements, joins_with_less_memory, restarts_with_smaller_items,
           leaves_too_little_memory, leaves_to_a_smaller_node, grows_when_full]
SHORT = [[(joins_with_less_memory,), (restarts_with_smaller_items, MANUAL)]]
FULL = [*([(story,), (story, MANUAL)] for story in STORIES), [(leaves_to_a_smaller_node, "--replicas=0"), (fails_back_when_full,)],
        [(returns_before_its_failover,), (returns_before_its_failover, "--refill-rate=2")]]

if __name__ == "__main__":
    for cases in sized(SHORT, FULL):
        restartable.side_by_side(lambda story, *options: story(*options),
                                 [case for case in cases if case[0].__name__ in sys.argv or not sys.argv[1:]])
