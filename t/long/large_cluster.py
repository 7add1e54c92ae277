#!/usr/bin/python3
"""A large cluster with default options starts on one machine, settles, and then stays idle.

Prints the time until all nodes are settled, and the CPU time of the nodes and their keepers while
they start and while they are idle. A node is settled when every worker is connected to every peer,
the node has a lease and owns its keys, and no resync is due. Run it on a quiet machine.

Most of that CPU time goes to wakeups, whose cost differs between machines by a factor of more than two.
So the bounds on time grow with the idle CPU time of as many standalone servers. The bound on wakeups is fixed."""

import contextlib
import os
import pathlib
import re
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402

SETTLE_LIMIT = 20  # seconds
IDLE_AFTER = 1  # seconds without work, as in server/membership/idle.c
IDLE_LIMIT = 0.5  # cores: a quarter of a machine with two
STANDALONE_CORES = 0.017  # above this, a machine counts as slow
WAKEUPS_LIMIT = 260  # per idle node and second


def usage(nodes):
    """The CPU time and the wakeups of all threads of the nodes and their child processes."""
    pids, nanoseconds, wakeups = [node.pid for node in nodes], 0, 0
    for pid in pids:
        for task in os.listdir(f"/proc/{pid}/task"):
            # Some threads exit once the server has started.
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                path = pathlib.Path(f"/proc/{pid}/task/{task}")
                nanoseconds += int((path / "schedstat").read_text().split()[0])
                wakeups += int(re.search(r"^voluntary_ctxt_switches:\s*(\d+)", (path / "status").read_text(), re.M)[1])
                pids += map(int, (path / "children").read_text().split())
    return nanoseconds / 1e9, wakeups


def idle_usage(nodes, seconds):
    """Returns the cores that all nodes use, and the wakeups of one node per second."""
    time.sleep(IDLE_AFTER)
    begun, before = time.monotonic(), usage(nodes)
    time.sleep(seconds)
    took, after = time.monotonic() - begun, usage(nodes)
    return (after[0] - before[0]) / took, (after[1] - before[1]) / took / len(nodes)


def machine_slowness(a):
    """At least 1."""
    with contextlib.ExitStack() as stack:
        servers = [stack.enter_context(testlib.ringcached(["-t", str(a.workers)])) for _ in range(a.nodes)]
        cores, wakeups = idle_usage(servers, a.idle)
    print(f"{a.nodes} idle standalone servers: {cores:.3f} cores; per server {wakeups:.0f} wakeups a second", flush=True)
    return max(1, cores / STANDALONE_CORES)


def settled_epoch(node, count, workers):
    """The epoch in which the node is settled, or None."""
    node.assert_alive()
    try:
        with testlib.Connection(node.port, timeout=2) as c:
            own, peers = c.stats("node"), c.stats("replication")
    except (OSError, EOFError):
        return None
    name = own["self"]
    links = sum(int(value) for key, value in peers.items() if key.endswith(":links"))
    settled = (links == (count - 1) * workers and "~" not in own["topology"]
               and int(own[name + ":lease_us"]) > 0 and own[name + ":due_us"] == "0")
    return own["epoch"] if settled else None


def is_settled(nodes, workers):
    first = settled_epoch(nodes[0], len(nodes), workers)
    return first and all(settled_epoch(node, len(nodes), workers) == first for node in nodes[1:])


def main():
    a = testlib.arguments_of(__doc__, nodes=32, workers=4, idle=5.0)
    slowness = machine_slowness(a)
    secret, ports = testlib.Secret(), testlib.free_ports(2 * a.nodes)
    peers = ",".join(f"n{i}=127.0.0.1:{ports[2 * i]}/{ports[2 * i + 1]}" for i in range(a.nodes))
    options = ["--peers=" + peers, "--secret=" + secret.name, "-t", str(a.workers)]
    begun = time.monotonic()
    nodes = [testlib.Node(ports[2 * i], [f"--node=n{i}", *options]) for i in range(a.nodes)]
    while not is_settled(nodes, a.workers):
        assert time.monotonic() - begun < SETTLE_LIMIT * slowness, \
            f"not settled after {usage(nodes)[0]:.1f} s of CPU time:\n{nodes[0].output()[-3000:]}"
        time.sleep(0.25)
    settled, before = time.monotonic(), usage(nodes)[0]
    epoch = nodes[0].stats("node")["epoch"]
    print(f"{a.nodes} nodes with {a.workers} workers: settled in epoch {epoch} after "
          f"{settled - begun:.1f} s and {before:.1f} s of CPU time", flush=True)
    cores, wakeups = idle_usage(nodes, a.idle)
    print(f"idle: {cores:.3f} cores; per node {wakeups:.0f} wakeups a second, {nodes[0].rss() / 2**20:.0f} MiB resident and "
          f"{len(os.listdir(f'/proc/{nodes[0].pid}/fd'))} descriptors", flush=True)
    blamed = [line for node in nodes for line in node.output().splitlines() if "secret" in line]
    assert not blamed, blamed[:5]
    assert nodes[0].stats("node")["epoch"] == epoch, "a node of the idle cluster failed over"
    assert wakeups < WAKEUPS_LIMIT, f"an idle node wakes up {wakeups:.0f} times a second"
    assert cores < IDLE_LIMIT * slowness, f"the idle cluster uses {cores:.2f} cores, on a machine that is {slowness:.1f} times as slow"


if __name__ == "__main__":
    main()
