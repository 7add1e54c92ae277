#!/usr/bin/python3
"""An operator changes the secret of a cluster that serves: SIGHUP makes each node read its file again.

    secret.py [--only NAME] [--seed N]
"""

import os
import signal
import subprocess
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib

ITEMS = 300
NAMES = "abc"
ONCE_MORE = "reload each node again to drop it"
DROPPED = "dropped the previous secret"
REFUSED = "cannot reload the cluster secret, keeping the current one: "
OLD, NEW = b"the old secret of the nodes\n", b"and the new one, for all\n"


class Node(testlib.Node):
    """With a file of its own for the secret."""

    def __init__(self, name, ports, peers, user):
        self.file = testlib.Secret()
        self.write(OLD)
        if testlib.IS_ROOT and user != "root":
            subprocess.run(["chown", user, self.file.name], check=True)
        self.name = name
        self.peer_port = ports[1]
        self.peers = peers
        super().__init__(ports[0], ["--node=" + name, "--peers=" + peers, "--secret=" + self.file.name, "-v", "-t", "2", "-m", "64",
                                    "--peer-timeout=60000", *(["-u", user] if testlib.IS_ROOT else [])])

    def write(self, secret):
        # With Debian's fs.protected_regular, even root must not use O_CREAT on another user's file in /tmp.
        with open(os.open(self.file.name, os.O_WRONLY | os.O_TRUNC), "wb") as f:
            f.write(secret)

    def reload(self, said):
        """Has the file read again, and waits until the log has SAID once more."""
        before = self.output().count(said)
        self.process.send_signal(signal.SIGHUP)
        testlib.wait_for(lambda: self.output().count(said) > before, lambda: "%r again in the log: %s" % (said, self.output()[-4000:]))

    def start_anew(self):
        self.kill()
        self.start()

    def wait_linked(self, other):
        """Until this node, which has just been started, has met OTHER."""
        self.wait_output("peer %s is up" % other.name)


def cluster(story):
    ports = testlib.free_ports(2 * len(NAMES))
    peers = ",".join("%s=127.0.0.1:%d/%d" % (name, ports[2 * i], ports[2 * i + 1]) for i, name in enumerate(NAMES))
    user = "nobody" if story is files_that_cannot_be_used else "root"
    made = testlib.Cluster.of([Node(name, ports[2 * i:], peers, user) for i, name in enumerate(NAMES)])
    made.wait()
    return made


def links(nodes):
    """The connections to the peer ports of NODES, each as its two ends."""
    ports = {"%04X" % node.peer_port for node in nodes}
    with open("/proc/net/tcp", encoding="ascii") as f:
        rows = [line.split() for line in f][1:]
    return {(row[1], row[2]) for row in rows if row[3] == "01" and row[1].split(":")[1] in ports}


class Load:
    """Clients that read and write at all nodes, and note each answer that is not the right one."""

    def __init__(self, nodes):
        self.over = threading.Event()
        self.wrong = []
        self.rounds = [0] * len(nodes)
        self.threads = [threading.Thread(target=self.run, args=(i, node), daemon=True) for i, node in enumerate(nodes)]
        for thread in self.threads:
            thread.start()

    def run(self, i, node):
        with testlib.Connection(node.port) as c:
            while not self.over.wait(0.002):
                key = b"load:%d:%d" % (i, self.rounds[i] % 50)
                value = b"%d" % self.rounds[i]
                try:
                    said = c.set(key, value), c.get(key)
                except (AssertionError, OSError, EOFError) as error:
                    self.wrong.append(error)
                    return
                if said != (b"STORED\r\n", value):
                    self.wrong.append(said)
                self.rounds[i] += 1

    def end(self):
        """All has gone well, and something has gone on."""
        self.over.set()
        for thread in self.threads:
            thread.join()
        assert not self.wrong, self.wrong[:5]
        assert min(self.rounds) > 0, self.rounds


def fill(node):
    with testlib.Connection(node.port) as c:
        for n in range(ITEMS):
            assert c.set(b"item:%d" % n, b"value %d" % n) == b"STORED\r\n"


def check_items(nodes):
    for node in nodes:
        with testlib.Connection(node.port) as c:
            lost = [n for n in range(ITEMS) if c.get(b"item:%d" % n) != b"value %d" % n]
            assert not lost, "%s lacks %r" % (node.name, lost)


def offer(node, secret):
    """Gives the nodes the list that they have, as an operator with SECRET who asks NODE. Returns ringctl's exit status and words."""
    file = testlib.Secret()
    with open(file.name, "wb") as f:
        f.write(secret)
    done = subprocess.run([testlib.ringctl_path(), "-t", "60000", "-s", "127.0.0.1:%d" % node.port, "-S", file.name,
                           "nodes", "set", node.peers],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    return done.returncode, done.stdout.decode()


# ---------------------------------------------------------------- the stories

def a_change_under_load(made, chance):
    """Two reloads of each node change the secret: no request fails, no item is lost, no link ends. The old secret is worth nothing then."""
    nodes = made.nodes
    # Keepers that connect to each other at the same time replace a connection 0.4 s later, which
    # is before the first vote.
    testlib.wait_for(lambda: all(node.votes() for node in nodes), "the first vote")
    fill(nodes[0])
    before = links(nodes)
    assert len(before) >= len(nodes) * (len(nodes) - 1), before
    load = Load(nodes)
    for node in nodes:
        node.write(NEW)
    for said in (ONCE_MORE, DROPPED):
        for node in chance.sample(nodes, len(nodes)):
            node.reload(said)
    load.end()
    assert before <= links(nodes), "links have ended: %r" % (before - links(nodes))
    check_items(nodes)
    late = nodes[2]
    late.write(OLD)
    late.start_anew()
    late.wait_output("reporting that this node has a different secret")
    assert " is up" not in late.output()
    late.write(NEW)
    late.start_anew()
    for other in nodes[:2]:
        late.wait_linked(other)


def a_start_in_the_middle(made, chance):
    """A node that is started between the reloads, and knows the new secret alone, meets those that have been reloaded; so do nodes that
    know the old one alone."""
    a, b, c = made.nodes
    for node in made.nodes:
        node.write(NEW)
    a.reload(ONCE_MORE)
    b.start_anew()
    b.wait_linked(a)
    c.write(OLD)
    c.start_anew()
    c.wait_linked(a)
    assert "peer c is up" not in b.output()
    c.write(NEW)
    c.reload(ONCE_MORE)
    b.wait_linked(c)
    made.wait()


def operators(made, chance):
    """While nodes take both secrets an operator may have either, and is told then that the old one is refused."""
    for node in made.nodes:
        node.write(NEW)
        node.reload(ONCE_MORE)
    for secret in (OLD, NEW):
        status, said = offer(made.nodes[0], secret)
        assert status == 0, said
    for node in made.nodes:
        node.reload(DROPPED)
    status, said = offer(made.nodes[0], OLD)
    assert status != 0 and "a different secret (--secret)" in said, said
    status, said = offer(made.nodes[0], NEW)
    assert status == 0, said


def files_that_cannot_be_used(made, chance):
    """The node says what is wrong, and goes on with the secret that it has."""
    a, b, _ = made.nodes
    path = a.file.name

    def refuse(why):
        a.reload(REFUSED + why)
    a.write(b"short\n")
    refuse("the secret in %s is too short: 5 bytes, minimum 16" % path)
    a.write(NEW)
    os.chmod(path, 0o666)
    refuse("the secret file %s (mode 0666" % path)
    os.chmod(path, 0o600)
    if testlib.IS_ROOT:
        os.chown(path, 0, 0)
        refuse("user %d (-u) cannot read the secret file %s" % (os.stat(b.file.name).st_uid, path))
    os.rename(path, path + ".away")
    try:
        refuse("cannot read the secret file %s: No such file or directory" % path)
        os.mkfifo(path)
        refuse("%s is not a regular file and cannot be reloaded" % path)
        os.unlink(path)
    finally:
        os.rename(path + ".away", path)
    assert ONCE_MORE not in a.output()
    b.start_anew()
    b.wait_linked(a)
    made.wait()


def main():
    arguments = testlib.arguments_of(__doc__)
    testlib.tell([a_change_under_load, a_start_in_the_middle, operators, files_that_cannot_be_used], arguments, cluster)


if __name__ == "__main__":
    main()
