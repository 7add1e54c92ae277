"""Helpers for tests of voters, keepers and state directories."""

import contextlib
import ctypes
import os
import signal
import time

import testcluster
import testlib
from testcluster import children_of, has_exited, stop  # noqa: F401

OPTIONS = ["-m", "16", "-t", "1", "-v"]
KEYS = [b"key:%d" % n for n in range(60)]
PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT = 17, 0x4206, 0x4207


def keeper_of(node):
    """The pid of the node's keeper."""
    (keeper,) = children_of(node)
    return keeper


def has_running_thread(pid):
    """Whether a thread may not have acted on SIGSTOP yet."""
    with contextlib.suppress(OSError):
        for task in os.listdir("/proc/%d/task" % pid):
            with open("/proc/%d/task/%s/stat" % (pid, task)) as f:
                if f.read().rsplit(") ", 1)[1][0] in "RS":
                    return True
    return False


@contextlib.contextmanager
def paused(*pids):
    """On a busy machine, a worker could answer requests until the signal has reached its process."""
    handles = [os.pidfd_open(pid) for pid in pids]
    try:
        for handle in handles:
            signal.pidfd_send_signal(handle, signal.SIGSTOP)
        end = time.monotonic() + 1
        while any(map(has_running_thread, pids)) and time.monotonic() < end:
            time.sleep(0.001)
        yield
    finally:
        for handle in handles:
            with contextlib.suppress(ProcessLookupError):
                signal.pidfd_send_signal(handle, signal.SIGCONT)
            os.close(handle)


@contextlib.contextmanager
def hung(pid, name):
    """Stops the one thread with this name."""
    libc, tasks = ctypes.CDLL(None, use_errno=True), "/proc/%d/task" % pid
    (tid,) = testlib.wait_for(lambda: [int(t) for t in os.listdir(tasks) if open("%s/%s/comm" % (tasks, t)).read().strip() == name],
                              "a thread named " + name)
    assert libc.ptrace(PTRACE_SEIZE, tid, None, None) == 0, os.strerror(ctypes.get_errno())
    libc.ptrace(PTRACE_INTERRUPT, tid, None, None)
    os.waitpid(tid, 0x40000000)  # __WALL
    try:
        yield
    finally:
        libc.ptrace(PTRACE_DETACH, tid, None, None)


def power_off(*nodes):
    """Kills NODES so that their keepers cannot tell anyone."""
    keepers = [pid for node in nodes for pid in children_of(node)]
    for node in nodes:
        node.process.send_signal(signal.SIGSTOP)
    for keeper in keepers:
        os.kill(keeper, signal.SIGKILL)
    for node in nodes:
        node.kill()


def start(*nodes):
    for node in nodes:
        node.launch()
        node.wait_started()
    for node in nodes:
        node.wait_serving()


def set_option(node, name, value):
    """Takes effect at the next start."""
    node.options = [option for option in node.options if not option.startswith(name + "=")] + ["%s=%s" % (name, value)]


def own_stats(node):
    """The node's statistics about itself, without the name prefix, and those about the cluster."""
    stats = node.stats("node")
    return {name.removeprefix(stats["self"] + ":"): value for name, value in stats.items()}


def wait_stat(nodes, name, value):
    def found():
        return [own_stats(node).get(name) for node in nodes]
    testlib.wait_for(lambda: set(found()) == {str(value)}, lambda: "%s = %s, not %s" % (name, value, found()))


def topology(node):
    """The epoch and the entries of the node's topology."""
    stats = node.stats("node")
    words = (stats.get("full_topology") or stats["topology"]).split(" ")
    return int(words[2]), words[-1].split(",")


def wait_healthy(nodes):
    """Waits until NODES have the same topology, in which no node has failed over, and accept writes."""
    def healthy():
        first, *others = [topology(node) for node in nodes]
        return all(other == first for other in others) and not any("~" in entry for entry in first[1])
    testlib.wait_for(healthy, lambda: "a healthy cluster: %s" % [topology(node) for node in nodes])
    wait_writable(nodes)
    testlib.wait_for(healthy, "a cluster that stays healthy")


def accepts_writes(node, value):
    try:
        with node.connect() as c:
            return all(c.set(key, value) == b"STORED\r\n" for key in KEYS)
    except (OSError, EOFError):
        return False


def wait_writable(nodes):
    """Waits until every key can be written through each of NODES."""
    for node in nodes:
        value = b"%d" % node.port
        testlib.wait_for(lambda: accepts_writes(node, value), lambda: "writes through port %d: %s" % (node.port, topology(node)))


class Nodes(testcluster.Nodes):
    """A healthy cluster. With STATE, each node has a state directory. With VOTES, the nodes have voted."""

    def __init__(self, count, options=(), zones=None, own_options=None, state=True, votes=True):
        super().__init__(count, [*OPTIONS, *options, *(["--state-dir={directory}"] if state else [])], own_options, zones=zones)
        self.start_all()
        if votes:
            testlib.wait_for(lambda: all(own_stats(node)["voters"] != "0" for node in self.nodes), "the first vote")
        wait_healthy(self.nodes)


def run(stories, description):
    """Runs STORIES, which make their own clusters, or the one that --only names."""
    testlib.run_each(stories, testlib.arguments_of(description), lambda story: story())
