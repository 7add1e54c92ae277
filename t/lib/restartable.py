"""t/lib/restartable.py: a cluster whose nodes restart with their files, and checks of many keys at once.

    with restartable.Nodes(3, [MEMORY_FILE, STATE_DIR]) as cluster:
        a, b, c = cluster.nodes
        write(a, KEYS, b"old")
        stop(c)
        delete(a, KEYS)
        voting.start(c)
        cluster.settle(KEYS, {None})

Everything here also works with nodes of release 0.2.0.
"""

import collections
import contextlib
import json
import multiprocessing
import os
import socket

import forms
import modes
import testcluster
import testlib
import timing
import voting

MEMORY_FILE = "--memory-file={directory}/items"
STATE_DIR = "--state-dir={directory}"
KEYS = [b"key:%d" % n for n in range(300)]
ERROR = "error"


def pipeline(client, requests):
    """Returns the first line of each reply."""
    replies = []
    for at in range(0, len(requests), 200):
        batch = requests[at:at + 200]
        client.send(b"".join(batch))
        replies += [client.line() for _ in batch]
    return replies


def sets(keys, value, exptime=0):
    return [b"set %s 0 %d %d\r\n%s\r\n" % (key, exptime, len(value), value) for key in keys]


def change(node, requests, expected, replicas):
    with node.connect() as c:
        replies = set(pipeline(c, requests))
        assert replies <= expected, replies
        if replicas:
            reply = c.ask(b"wait %d 30000\r\n" % replicas)
            assert reply.startswith(b"WAIT ") and int(reply[5:]) >= replicas, reply


def write(node, keys, value, exptime=0, replicas=1):
    """Stores KEYS through NODE, and waits until so many REPLICAS have them."""
    change(node, sets(keys, value, exptime), {b"STORED\r\n"}, replicas)


def delete(node, keys, replicas=1):
    change(node, [b"delete %s\r\n" % key for key in keys], {b"DELETED\r\n", b"NOT_FOUND\r\n"}, replicas)


def flush(node, delay=0):
    change(node, [b"flush_all %d\r\n" % delay], {b"OK\r\n"}, 0)


def read(node, keys):
    """Counts the values of KEYS through NODE. A miss counts as None. A SERVER_ERROR counts as ERROR, and so does a
    reply that a node drops with the connection because its lease has ended."""
    found = collections.Counter()
    with node.connect() as c, contextlib.suppress(EOFError, ConnectionResetError):
        c.send(b"".join(b"mg %s v\r\n" % key for key in keys))
        for _ in keys:
            line = c.line()
            if line.startswith(b"VA "):
                found[c.exactly(int(line[3:]) + 2)[:-2]] += 1
            else:
                assert line == b"EN\r\n" or line.startswith(b"SERVER_ERROR") or modes.is_locked_out(line), line
                found[None if line == b"EN\r\n" else ERROR] += 1
    return found + collections.Counter({ERROR: len(keys) - found.total()})


def expect(nodes, keys, allowed):
    """Every read of KEYS through NODES returns one of the ALLOWED results."""
    for node in nodes:
        found = read(node, keys)
        assert set(found) <= allowed, "%s returns %s" % (node.name, {str(value)[:20]: count for value, count in found.items()})


def peer_stat(node, peer, name):
    return int(node.stats("replication")["%s:%s" % (peer.name, name)])


def drained(node):
    """The names of the nodes that have no keys in NODE's topology."""
    return {entry.split("=")[0] for entry in voting.topology(node)[1] if "~" in entry}


def wait_failover(survivors, *failed):
    names = {node.name for node in failed}
    testlib.wait_for(lambda: all(drained(node) == names for node in survivors), "the failover of %s" % sorted(names))


def start_and_wait_ready(node):
    """Starts NODE as `systemctl start` does, which returns at READY=1."""
    path = os.path.join(node.directory.name, "notify")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager, testlib.environment_with(NOTIFY_SOCKET=path):
        manager.bind(path)
        manager.settimeout(testlib.PATIENCE)
        node.launch()
        testlib.wait_for(lambda: b"READY=1" in manager.recv(4096), "READY=1 from %s" % node.name)
    os.unlink(path)


class Nodes(testcluster.Nodes):
    """COUNT nodes that have settled, with their directories in memory. MORE is for testcluster.Nodes."""

    def __init__(self, count, options=(), own_options=None, program=None, **more):
        super().__init__(count, ["-m", "16", "-t", "2", "-v", *options], own_options, program=program, in_memory=True, **more)
        self.start_all()
        self.program = None  # a node that joins runs the server under test
        if count > 2 and self._can_fail_over():
            self.wait_votes()
        self.settle()

    def name_of(self, number):
        """Names decide the placement of keys, so they are the same in a lab."""
        return "n%d" % (number - self.first_number)

    def joining(self, options, name, target):
        """OPTIONS of the node NAME, with --join=TARGET in place of --peers."""
        return [*(option for option in options if not option.startswith(("--peers=", "--node="))),
                "--node=%s=%s" % (name, self.addresses[name]), "--join=" + self.addresses[target.name]]

    def join(self, target, *options):
        """Starts one more node, with further OPTIONS."""
        return self.launch(self.add_address(), *options, join=[target.number]).wait_serving()

    def wait_member(self, node):
        testlib.wait_for(lambda: node.name + "=" in self.nodes[0].stats("cluster")["topology"], "%s to join" % node.name)
        self.settle()

    def is_settled(self):
        epoch, entries = voting.topology(self.nodes[0])
        if any("~" in entry for entry in entries) or any(voting.topology(node) != (epoch, entries) for node in self.nodes):
            return False
        if any(voting.own_stats(node).get("relayed_peers", "0") != "0" for node in self.nodes):
            return False  # a drain may follow
        if self.nodes[0].stats("settings")["replicas"] != "0":
            # "marked" is 0 while a restarted node waits for its keys, which the topology may not show.
            compared = {value for node in self.nodes for name, value in node.stats("replication").items()
                        if name.endswith(":compared") or name == "marked"}
            if compared != {str(epoch)}:
                return False
        return not any(ERROR in read(node, KEYS[:30]) for node in self.nodes)

    def settle(self, keys=(), allowed=frozenset()):
        """Waits until every node has its keys and has resynced. Meanwhile a read of KEYS may fail or
        return one of the ALLOWED results; afterwards it may not fail."""
        def settled():
            expect(self.nodes, keys, allowed | {ERROR})
            return self.is_settled()
        testlib.wait_for(settled, lambda: "the cluster to settle: %s" % [voting.topology(node) for node in self.nodes])
        expect(self.nodes, keys, allowed)

    def restart_in_turn(self, nodes):
        """Restarts each of NODES when the one before it has its keys back."""
        for node in nodes:
            stop(node)
            start_and_wait_ready(node)
            testlib.wait_for(lambda: not any(node.name in drained(other) for other in nodes), "the failback of %s" % node.name)

    def ringctl(self, *arguments, node=None):
        """With ringctl's default timeout, because other nodes may be hung."""
        return json.loads(self.run_ringctl("-j", *arguments, node=node).stdout)

    def keys_of(self, *holders, among=KEYS[:120]):
        """The keys whose primary and first replicas are HOLDERS."""
        names = [node.name for node in holders]
        return [key for key in among if self.holders(key)[:len(names)] == names]

    def key_of(self, *holders):
        """The first of these keys. Each key that is tried costs a run of ringctl."""
        return next(key for key in KEYS if self.keys_of(*holders, among=[key]))


def stop(*nodes):
    """Stops NODES at the same time. They need not have keepers."""
    for node in nodes:
        node.process.terminate()
    for node in nodes:
        assert node.wait() == 0, node.output()


@contextlib.contextmanager
def in_lab(count, options=()):
    """Nodes on the machines of a netlab.Lab."""
    with testcluster.new_lab(count) as lab, Nodes(count, options, lab=lab) as cluster:
        yield cluster


def side_by_side(story, cases):
    """Runs story(*case) for all CASES at once, each in a process. For stories that mostly wait for nodes that are down.
    A mode can leave out a case that begins with a function."""
    cases = [case for case in cases if not (case and callable(case[0]) and modes.leaves_out(case[0].__name__))]
    children = [multiprocessing.Process(target=story, args=case, name=str(case)) for case in cases]
    for child in children:
        child.start()
    for child in children:
        child.join()
    failed = [child.name for child in children if child.exitcode != 0]
    assert not failed, "failed cases: %s" % ", ".join(failed)


def run_overlapping(stories, description):
    """As voting.run, for stories that mostly wait. The gate runs them all at once; a full form, a mode
    and a run with time bounds take one at a time."""
    arguments = testlib.arguments_of(description)

    def run(*some):
        testlib.run_each(some, arguments, lambda story: story())
    if forms.FULL or modes.MODE or timing.ENFORCED:
        run(*stories)
    else:
        side_by_side(run, [(story,) for story in stories if testlib.is_selected(story, arguments)])
