#!/usr/bin/python3
"""Three nodes become six and then four under load at a fixed rate, a third of what they can do: no second is slow, nothing is missed or lost.

    steady.py [--items N] [--increments N] [--share N] [--strict N] [--seed N]

Latency counts from when a request was due. How even the rate and the latency are is a claim of an idle machine and an optimized build
(RINGCACHED=build/release/ringcached): with --strict=1 they must hold, else they are printed.
"""

import concurrent.futures
import json
import os
import subprocess
import sys
import threading
import time

sys.path[:0] = [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", name) for name in ("lib", "membership")]
import testlib  # noqa: E402

testlib.PATIENCE = 600.0  # run_ringctl() reads its default timeout when growing imports it
import growing  # noqa: E402

LOAD = ["--connections=16", "--value-size=100", "--ratio=10:1"]
SECONDS = 10  # of each load
COUNTERS = 100


def ringbench(node, keys, *options):
    program = os.path.join(os.path.dirname(testlib.ringcached_path()), "ringbench")
    command = [program, "--server=127.0.0.1:%d" % node.port, "--json", "--keys=%d" % keys, *LOAD, *options]
    return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, preexec_fn=testlib.die_with_parent)


class Load:
    """What came of some seconds with RATE requests a second in all, of one ringbench at each of NODES."""

    def __init__(self, nodes, keys, seconds, rate=0):
        wanted = rate / len(nodes)
        runs = [ringbench(node, keys, "--time=%d" % seconds, "--rate=%d" % wanted) for node in nodes]
        both = [run.communicate() for run in runs]
        assert not any(run.returncode for run in runs), both
        results = [json.loads(result) for result, _ in both]
        self.rate = sum(one["requests_per_second"] for one in results)
        self.p99 = max(one["latency_us"]["get"]["p99"] for one in results)
        self.misses = sum(one["counters"]["misses"] for one in results)
        self.errors = sum(one["counters"]["errors"] for one in results)
        # Of lines such as "     3 s        5000 /s  p50 ...".
        self.slowest = min(int(line.split()[2]) for _, told in both for line in told.splitlines() if " /s " in line) / (wanted or 1)

    def __str__(self):
        return "%.0f requests/s, the slowest second had %.0f %% of the rate, 99th percentile %.0f us, %d misses, %d errors" % (
            self.rate, 100 * self.slowest, self.p99, self.misses, self.errors)


class Counter(threading.Thread):
    """Counts at the node with PORT, many keys at a time."""

    def __init__(self, port, number):
        super().__init__(daemon=True)
        self.keys = [b"steady:%d:%d" % (number, n) for n in range(COUNTERS)]
        self.port, self.rounds, self.wrong, self.ending = port, 0, [], False

    def run(self):
        with testlib.Connection(self.port) as c:
            for key in self.keys:
                assert c.set(key, b"0") == b"STORED\r\n"
            while not self.ending and not self.wrong:
                c.send(b"".join(b"incr %s 1\r\n" % key for key in self.keys))
                self.rounds += 1
                answers = [c.line() for _ in self.keys]
                self.wrong = [(key, answer, self.rounds) for key, answer in zip(self.keys, answers) if answer != b"%d\r\n" % self.rounds]
                time.sleep(0.02)

    def end(self):
        self.ending = True
        self.join(testlib.PATIENCE)
        assert not self.is_alive() and not self.wrong, "counts are wrong: %s" % self.wrong[:5]
        return self.rounds * COUNTERS


def change(cluster):
    """Three nodes come, and two go."""
    new = [growing.new_node(cluster) for _ in range(3)]
    growing.ringctl(cluster, "nodes", "add", *[place for place, _ in new])
    cluster.nodes += [node for _, node in new]
    growing.ringctl(cluster, "wait")
    gone = [cluster.nodes.pop(2) for _ in range(2)]
    growing.ringctl(cluster, "nodes", "remove", *[cluster.list.pop(2).split("=")[0] for _ in gone])
    assert [node.stop() for node in gone] == [0, 0]
    growing.ringctl(cluster, "wait")


def loads_until(changed, nodes, keys, rate):
    """One load after the other until CHANGED, an event."""
    loads = []
    while not changed.is_set():
        loads.append(Load(nodes, keys, SECONDS, rate))
        print("changes: %s" % loads[-1], flush=True)
    return loads


def story(cluster, arguments):
    asked, items = cluster.nodes[:2], arguments.items
    assert ringbench(asked[0], items, "--prefill-only").wait() == 0
    rate = Load(asked, items, 3).rate / arguments.share
    quiet = Load(asked, items, SECONDS, rate)
    print("quiet:   %s" % quiet, flush=True)
    counters = [Counter(node.port, number) for number, node in enumerate(asked)]
    for counter in counters:
        counter.start()
    begun = time.monotonic()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        changed = threading.Event()
        loads = pool.submit(loads_until, changed, asked, items, rate)
        # Here, since nodes end with the thread that has started them.
        try:
            change(cluster)
        finally:
            changed.set()
    print("%.0f s, %d increments meanwhile" % (time.monotonic() - begun, COUNTERS * sum(counter.rounds for counter in counters)), flush=True)
    testlib.wait_for(lambda: COUNTERS * sum(counter.rounds for counter in counters) >= arguments.increments, "increments")
    print("%d increments, none lost" % sum(counter.end() for counter in counters))
    for load in loads.result():
        assert load.errors == load.misses == 0, str(load)
        assert not arguments.strict or (load.slowest >= 0.9 and load.p99 <= 2 * quiet.p99), "beside %s: %s" % (quiet, load)


def main():
    arguments = testlib.arguments_of(__doc__, items=100000, increments=100000, share=3, strict=0)
    with testlib.Cluster(3, growing.OPTIONS, arguments.seed) as cluster:
        story(cluster, arguments)


if __name__ == "__main__":
    main()
