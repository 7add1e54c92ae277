#!/usr/bin/python3
"""A large cluster with default options starts on one machine, settles, and then stays idle.

Prints the time until all nodes are settled, and the CPU time of the nodes and their keepers while
they start and while they are idle. A node is settled when every worker is connected to every peer,
the node has a lease and owns its keys, and no resync is due. Run it on a quiet machine."""

import os
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib  # noqa: E402

SETTLE_LIMIT = 20  # seconds
IDLE_AFTER = 1  # seconds without work, as in server/membership/idle.c
IDLE_LIMIT = 0.5  # cores: a quarter of a machine with two


def cpu_seconds(nodes):
    """The CPU time of all threads of the nodes and their child processes."""
    pids, total = [node.pid for node in nodes], 0
    for pid in pids:
        for task in os.listdir(f"/proc/{pid}/task"):
            with open(f"/proc/{pid}/task/{task}/schedstat") as f:
                total += int(f.read().split()[0])
            with open(f"/proc/{pid}/task/{task}/children") as f:
                pids += [int(child) for child in f.read().split()]
    return total / 1e9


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
    secret, ports = testlib.Secret(), testlib.free_ports(2 * a.nodes)
    peers = ",".join(f"n{i}=127.0.0.1:{ports[2 * i]}/{ports[2 * i + 1]}" for i in range(a.nodes))
    options = ["--peers=" + peers, "--secret=" + secret.name, "-t", str(a.workers)]
    begun = time.monotonic()
    nodes = [testlib.Node(ports[2 * i], [f"--node=n{i}", *options]) for i in range(a.nodes)]
    while not is_settled(nodes, a.workers):
        assert time.monotonic() - begun < SETTLE_LIMIT, \
            f"not settled after {cpu_seconds(nodes):.1f} s of CPU time:\n{nodes[0].output()[-3000:]}"
        time.sleep(0.25)
    settled, before = time.monotonic(), cpu_seconds(nodes)
    epoch = nodes[0].stats("node")["epoch"]
    print(f"{a.nodes} nodes with {a.workers} workers: settled in epoch {epoch} after "
          f"{settled - begun:.1f} s and {before:.1f} s of CPU time", flush=True)
    time.sleep(IDLE_AFTER)
    idle, before = time.monotonic(), cpu_seconds(nodes)
    time.sleep(a.idle)
    cores = (cpu_seconds(nodes) - before) / (time.monotonic() - idle)
    print(f"idle: {cores:.3f} cores; per node {nodes[0].rss() / 2**20:.0f} MiB resident and "
          f"{len(os.listdir(f'/proc/{nodes[0].pid}/fd'))} descriptors", flush=True)
    blamed = [line for node in nodes for line in node.output().splitlines() if "secret" in line]
    assert not blamed, blamed[:5]
    assert nodes[0].stats("node")["epoch"] == epoch, "a node of the idle cluster failed over"
    assert cores < IDLE_LIMIT, f"the idle cluster uses {cores:.2f} cores"


if __name__ == "__main__":
    main()
