#!/usr/bin/python3
"""Nodes that are listed by names, on machines as people have them: each with addresses and an /etc/hosts of its own.

    names.py [--only NAME] [--seed N]
"""

import contextlib
import os
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import netlab
import testlib
from forms import full_story

PORT = 11211
PEER_PORT = 21211


class Machine:
    """Machine NUMBER of LAB, with the lines HOSTS in its /etc/hosts and at most one node."""

    def __init__(self, lab, number, hosts=""):
        self.lab = lab
        self.number = number
        self.address = lab.address(number)
        self.directory = tempfile.TemporaryDirectory(prefix="ringcache-machine-")
        self.hosts = self.path("hosts")
        self.log = self.path("log")
        self.process = None
        self.name(hosts)

    def path(self, name):
        return os.path.join(self.directory.name, name)

    def name(self, hosts):
        """Changes /etc/hosts, also that of a node which runs."""
        with open(self.hosts, "w", encoding="utf-8") as f:
            f.write("127.0.0.1 localhost\n%s\n" % hosts)

    def do(self, *command):
        subprocess.run(["ip", "netns", "exec", self.lab.name(self.number), *command], check=True, stdout=subprocess.DEVNULL)

    def start(self, *options, hostname="elsewhere"):
        """There is no name server: what /etc/hosts does not have cannot be resolved."""
        script = "mount --bind %s /etc/hosts && mount --bind /dev/null /etc/resolv.conf && hostname %s && exec \"$0\" \"$@\"" % (
            self.hosts, hostname)
        command = [*testlib.node_command(PORT), "-u", "root", "-U", "0", "-m", "64", "-t", "2", "-v", *options]
        with open(self.log, "wb") as log:
            self.process = self.lab.popen(self.number, ["unshare", "-u", "sh", "-c", script, *command], stdout=log, stderr=log,
                                          preexec_fn=testlib.die_with_parent)
        return self

    def output(self):
        with open(self.log, encoding="utf-8", errors="replace") as f:
            return f.read()

    def wait_output(self, text):
        def said():
            assert text in self.output() or self.process.poll() is None, "it ended: " + self.output()
            return text in self.output()
        testlib.wait_for(said, lambda: "%r in the log of machine %d: %s" % (text, self.number, self.output()[-4000:]))
        return self

    def connect(self, port=PORT, address=None):
        """A client beside the node."""
        s = self.lab.connect(self.number, address or self.address, port)
        return testlib.Connection(testlib.secured(s, port))

    def stop(self):
        if self.process is not None:
            self.process.terminate()
            status = self.process.wait(testlib.PATIENCE)
            self.process = None
            assert status == 0, "it ended with %d: %s" % (status, self.output()[-4000:])


def refused(*options):
    """What the program says of options that it refuses, and its status."""
    with testlib.Secret().file as secret:
        return testlib.run("-l", "127.0.0.1", "-p", "-1", "-u", "root", "--secret=" + secret.name, *options)


# ---------------------------------------------------------------- the list

def lists_as_templates_write_them(nothing, chance, secret):
    """Nodes whose lists differ in blanks and line ends alone are one cluster."""
    ports = testlib.free_ports(4)
    forms = ["a=127.0.0.1:%d/%d, b=LocalHost.:%d/%d,\n", "\r\n  a=127.0.0.1:%d/%d\r\n  b=LocalHost.:%d/%d\r\n"]
    nodes = [testlib.Node(port, ["--node=" + name, "--peers=" + form % tuple(ports), "--secret=" + secret, "-v"])
             for port, name, form in zip(ports[::2], ("a", "localhost:%d" % ports[2]), forms)]
    nodes[0].wait_output("peer b is up")
    nodes[1].wait_output("peer a is up")
    for node in nodes:
        assert node.stop() == 0
    status, said = refused("--peers=a=127.0.0.1:1, b=127.0.0.1, c=127.0.0.1:3")
    assert status == 78 and "--peers: in \"b=127.0.0.1\": expected [name=]host:port" in said, (status, said)


# ---------------------------------------------------------------- the secret

def secrets_as_they_are_saved(nothing, chance, secret):
    """A secret that Notepad has saved, in a volume as Kubernetes makes it, is that of the other nodes."""
    with open(secret, encoding="ascii") as f:
        text = f.read()
    ports = testlib.free_ports(6)
    peers = "--peers=a=127.0.0.1:%d/%d,b=127.0.0.1:%d/%d,c=127.0.0.1:%d/%d" % tuple(ports)
    nodes = []
    with tempfile.TemporaryDirectory(prefix="ringcache-volume-") as volume:
        os.makedirs(os.path.join(volume, "..2026"))
        os.symlink("..2026", os.path.join(volume, "..data"))
        for name, port, saved in (("a", ports[0], text.encode("utf-16")), ("b", ports[2], b"\xef\xbb\xbf%s\r\n\r\n" % text.encode()),
                                  ("c", ports[4], text.encode() + b" \n")):
            file = os.path.join(volume, "..2026", name)
            with open(file, "wb") as f:
                f.write(saved)
            os.chmod(file, 0o440 if name == "a" else 0o444)
            os.symlink(os.path.join("..data", name), os.path.join(volume, name))
            nodes.append(testlib.Node(port, ["--node=" + name, peers, "--secret=" + os.path.join(volume, name), "-v"]))
        for node in nodes:
            node.wait_serving()
    for node, others in zip(nodes, ("bc", "ac", "ab")):
        for other in others:
            node.wait_output("peer %s is up" % other)
    assert ["is world-readable" in node.output() for node in nodes] == [False, True, True]
    for node in nodes:
        assert node.stop() == 0
    with tempfile.NamedTemporaryFile() as f:
        f.write(text.encode())
        f.flush()
        os.chmod(f.name, 0o620)
        status, said = testlib.run("-l", "127.0.0.1", "-p", "-1", "-u", "root", "--peers=127.0.0.1:1", "--secret=" + f.name)
    assert status == 78 and "(mode 0620" in said and "chmod 600" in said, (status, said)


# ---------------------------------------------------------------- addresses

def serve_as_one(machines):
    """Every worker of each node stores and finds keys of all nodes."""
    def well(machine):
        clients = [machine.connect() for _ in range(8)]
        for c in clients:
            c.send(b"".join(b"set key:%d 0 0 1\r\nx\r\nget key:%d\r\n" % (n, n) for n in range(30)) + b"mn\r\n")
        answers = [c.until(b"MN\r\n") for c in clients]
        for c in clients:
            c.close()
        return all(answer.count(b"STORED\r\n") == answer.count(b"VALUE") == 30 for answer in answers)
    for machine in machines:
        machine.wait_output("listening on")
        testlib.wait_for(lambda: well(machine), lambda: "all keys at machine %d: %s" % (machine.number, machine.output()[-4000:]))


def discover(client):
    """What clients learn of the nodes: the version of the list, and "host|address|port" of each."""
    with client as c:
        _, version, nodes = c.ask(b"config get cluster\r\n", b"\n\r\nEND\r\n").decode().splitlines()[:3]
    return int(version), nodes


def told_alike(machines, nodes):
    """Waits until all tell NODES to clients, and returns the lowest and the highest version that they tell. Not all have seen the same losses: so
    these differ, by less than a new list adds (server/membership/status/discovery.c)."""
    def alike():
        told[:] = [discover(machine.connect()) for machine in machines]
        return all(one[1] == nodes for one in told) and max(told)[0] - min(told)[0] < 4
    told = []
    testlib.wait_for(alike, lambda: "%s: %s" % (nodes, told))
    return min(told)[0], max(told)[0]


def any_address_can_be_bound(machines, chance, secret):
    """A node finds itself where keepalived has set ip_nonlocal_bind, also by the second address of its interface."""
    peers = "--peers=a=10.77.0.1:11211,b=10.77.0.2:11211"
    machines[0].do("ip", "addr", "del", "10.77.0.1/24", "dev", "net")
    machines[0].do("ip", "addr", "add", "10.77.0.101/24", "dev", "net")
    machines[0].do("ip", "addr", "add", "10.77.0.1/24", "dev", "net")
    machines[0].do("ip", "route", "change", "10.77.0.0/24", "dev", "net", "src", "10.77.0.1")
    for machine in machines[:2]:
        machine.do("sysctl", "-w", "net.ipv4.ip_nonlocal_bind=1")
        machine.start(peers, "--secret=" + secret)
    machines[0].wait_output("listening for peers on 10.77.0.1:21211")
    serve_as_one(machines[:2])


def names_that_mean_the_machine_itself(machines, chance, secret):
    """Debian's installer gives the machine's own name the address 127.0.1.1."""
    machines[0].name("127.0.1.1 cache1\n10.77.0.2 cache2")
    machines[1].name("127.0.1.1 cache2.example cache2\n10.77.0.1 cache1")
    for machine in machines[:2]:
        machine.start("--peers=a=cache1:11211,b=cache2:11211", "--secret=" + secret)
    serve_as_one(machines[:2])
    assert "listening for peers on [::]:21211" in machines[0].output(), machines[0].output()
    told_alike(machines[:2], "cache1|10.77.0.1|11211 cache2|10.77.0.2|11211")


@full_story
def names_with_two_addresses(machines, chance, secret):
    """The peer port is open at all addresses of a name, and other nodes try them all: nothing comes through by IPv6 here."""
    for machine in machines[:2]:
        machine.do("ip", "addr", "add", "fd77::%d/64" % machine.number, "dev", "net", "nodad")
        machine.name("fd77::1 cache1\n10.77.0.1 cache1\nfd77::2 cache2\n10.77.0.2 cache2")
        machine.start("--peers=a=cache1:11211,b=cache2:11211", "--secret=" + secret)
    serve_as_one(machines[:2])
    for address in ("10.77.0.1", "fd77::1"):
        machines[0].connect(PEER_PORT, address).close()


def names_that_come_later(machines, chance, secret):
    """Kubernetes publishes a pod's name when the node in it is ready, and the pod may move. A node knows itself by its host name, and
    finds another one where it was while names cannot be looked up."""
    options = ["--peers=n0=cache-0.svc:11211,n1=cache-1.svc:11211", "--secret=" + secret]
    machines[0].start(*options, hostname="cache-0")
    machines[1].start(*options, "--node=n1")
    for machine, other in zip(machines, (1, 0)):
        machine.wait_output("peer n%d is down: cannot resolve its host name cache-%d.svc" % (other, other))
        machine.wait_output("listening on")
        with machine.connect() as c:
            assert c.ask(b"version\r\n").startswith(b"VERSION")
    for machine in machines:
        machine.name("10.77.0.1 cache-0.svc\n10.77.0.2 cache-1.svc")
    serve_as_one(machines[:2])
    machines[0].wait_output("peer n1 is up after ")
    version = told_alike(machines[:2], "cache-0.svc|10.77.0.1|11211 cache-1.svc|10.77.0.2|11211")
    machines[1].stop()
    machines[0].wait_output("peer n1 is down: cannot connect\n")
    machines[0].name("")
    machines[1].start(*options, "--node=n1")
    machines[0].wait_output("peer n1 is up again after ")
    serve_as_one(machines[:2])
    # Without automatic failover, a node that is stopped while it catches up stays drained.
    told_alike(machines[:2], "cache-0.svc|10.77.0.1|11211 cache-1.svc|10.77.0.2|11211")
    machines[1].stop()
    for machine in machines:
        machine.name("10.77.0.1 cache-0.svc\n10.77.0.3 cache-1.svc")
    machines[2].start(*options, hostname="cache-1")
    serve_as_one(machines[::2])
    assert told_alike(machines[::2], "cache-0.svc|10.77.0.1|11211 cache-1.svc|10.77.0.3|11211")[0] > version[1]


# ---------------------------------------------------------------- the log

def knock(port, *data):
    """As a port check does, or a load balancer: says DATA and closes."""
    with contextlib.suppress(ConnectionError), socket.create_connection(("127.0.0.1", port), testlib.PATIENCE) as s:
        for some in data:
            s.sendall(some)
            while s.recv(4096):
                pass


def port_checks_are_no_attacks(nothing, chance, secret):
    """Who says nothing, or speaks HTTP, at the peer port is in no warning. Who has a different secret is. (All of them in clear text.)"""
    if testlib.NODES_SPEAK_TLS:
        return
    ports = testlib.free_ports(2)
    node = testlib.Node(ports[0], ["--peers=a=127.0.0.1:%d/%d" % tuple(ports), "--secret=" + secret]).wait_serving()
    for _ in range(3):
        knock(ports[1])
    knock(ports[1], b"GET /health HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n")
    knock(ports[1], b"ringpeer" + struct.pack("<II", 2, 0) + os.urandom(32 + 104))
    node.wait_output("it has a different secret")
    assert node.output().count("warning") == node.output().count("peer port") == 1, node.output()
    assert node.stop() == 0


def a_node_is_lost_and_comes_back(nothing, chance, secret):
    """The log tells both, also without -v."""
    ports = testlib.free_ports(4)
    peers = "--peers=a=127.0.0.1:%d/%d,b=127.0.0.1:%d/%d" % tuple(ports)
    node, other = [testlib.Node(port, ["--node=" + name, peers, "--secret=" + secret]) for port, name in zip(ports[::2], "ab")]
    testlib.Cluster.of([node, other]).wait()
    # The first of the two to start may have told it already.
    lost, before = "peer b is down", node.output().count("peer b is down")
    other.kill()
    testlib.wait_for(lambda: node.output().count(lost) > before, lambda: "a loss in the log: %s" % node.output())
    other.start()
    node.wait_output("peer b is up again after ")
    assert node.stop() == 0 and other.stop() == 0


def names_that_no_client_has(nothing, chance, secret):
    """A start warns where clients that place keys would look for them at other nodes."""
    cases = [("libmemcached", "a=127.0.0.1", "as 127.0.0.1:%d without a name"), ("libmemcached", "127.0.0.1", None),
             ("ketama100", "localhost=127.0.0.1", None), ("ketama100", "127.0.0.1:1=127.0.0.1", "without a name"),
             ("spymemcached", "localhost", "as in localhost=10.0.0.1:%d"), ("spymemcached", "localhost=127.0.0.1", None),
             ("twemproxy", "a=127.0.0.1", None), ("native", "a=127.0.0.1", None)]
    for ring, name, warning in cases:
        port, peer_port = testlib.free_ports(2)
        node = testlib.Node(port, ["--ring=" + ring, "--peers=%s:%d/%d" % (name, port, peer_port), "--secret=" + secret]).wait_serving()
        said = node.output()
        assert node.stop() == 0
        assert (warning % port if "%" in warning else warning) in said if warning else "warning" not in said, (ring, name, said)


# ---------------------------------------------------------------- a node is added

KEYS = [b"added:%d" % n for n in range(200)]


def start_third(cluster, away=False):
    """A node whose list names it beside those of CLUSTER, which do not know it yet. It answers for all keys at once; where the others
    stand still as it starts, once they are back."""
    for node in cluster.nodes if away else []:
        os.kill(node.pid, signal.SIGSTOP)
    ports = testlib.free_ports(2)
    longer = [*cluster.list, "n2=127.0.0.1:%d/%d" % tuple(ports)]
    third = testlib.Node(ports[0], ["--node=n2", "--peers=" + ",".join(longer), "--secret=" + cluster.secret.name, "--peer-timeout=60000"])
    third.wait_serving()
    for node in cluster.nodes if away else []:
        os.kill(node.pid, signal.SIGCONT)
    third.wait_output("is not in the cluster's topology yet")
    testlib.wait_for(lambda: cluster._all_linked(third), "links of the third")
    with third.connect() as c:
        for key in KEYS:
            assert c.get(key) == key, key
            assert c.set(key, key) == b"STORED\r\n"
    assert third.stats()["curr_items"] == "0" and third.stats("cluster")["nodes"] == "2"
    return third, longer


def fill(cluster):
    with cluster.nodes[0].connect() as c:
        for key in KEYS:
            assert c.set(key, key) == b"STORED\r\n"


def takes_part(third):
    """It has the third of the keys that are its own, and copies."""
    testlib.wait_for(lambda: third.stats("cluster")["nodes"] == "3", "the list of three")
    testlib.wait_for(lambda: int(third.stats()["curr_items"]) > len(KEYS) // 3, "items of the third")


def start_again(cluster, longer):
    """One node after the other, with the longer list. What they had is lost, so they get it again."""
    for node in cluster.nodes:
        node.kill()
        node.options = ["--peers=" + ",".join(longer) if o.startswith("--peers=") else o for o in node.options]
        node.start()
        testlib.wait_for(lambda: node.stats("cluster")["nodes"] == "3", "the list of three")
    cluster.wait()
    fill(cluster)


def a_third_node_is_added(nothing, chance, secret):
    """The new node waits for the list that names it, and takes part when the cluster has it."""
    with testlib.Cluster(2) as cluster:
        fill(cluster)
        third, longer = start_third(cluster)
        cluster.ringctl("nodes", "set", ",".join(longer))
        takes_part(third)
        assert third.stop() == 0


@full_story
def a_third_node_is_early(nothing, chance, secret):
    """The same where the others could not be asked when it was started."""
    with testlib.Cluster(2) as cluster:
        fill(cluster)
        third, longer = start_third(cluster, away=True)
        start_again(cluster, longer)
        takes_part(third)
        assert third.stop() == 0


def a_third_node_is_added_by_restarts(nothing, chance, secret):
    """The others are started again one by one with the longer list, and nobody says `nodes set`."""
    with testlib.Cluster(2) as cluster:
        fill(cluster)
        third, longer = start_third(cluster)
        start_again(cluster, longer)
        takes_part(third)
        assert third.stop() == 0


@full_story
def clients_hear_of_longer_lists(nothing, chance, secret):
    """The version of the list grows when all nodes were stopped and are started with another one, and when it is changed as they run."""
    begun = time.monotonic()
    with testlib.Cluster(3) as cluster:
        one, two, three = ["127.0.0.1|127.0.0.1|%d" % node.port for node in cluster.nodes]
        versions = [told_alike(cluster.nodes, " ".join((one, two, three)))]
        cluster.ringctl("nodes", "set", ",".join(cluster.list[:2]))
        versions.append(told_alike(cluster.nodes, " ".join((one, two))))
        # The version counts quarters of a second, and each event a few of them. All nodes are hardly started again within seconds.
        testlib.wait_for(lambda: time.monotonic() > begun + 4 + (versions[1][1] - versions[0][0]) / 4, "time for the version")
        cluster.restart()
        versions.append(told_alike(cluster.nodes, " ".join((one, two, three))))
        assert all(before[1] < after[0] for before, after in zip(versions, versions[1:])), versions


# ---------------------------------------------------------------- all stories

ALONE = [lists_as_templates_write_them, secrets_as_they_are_saved, port_checks_are_no_attacks, a_node_is_lost_and_comes_back,
         a_third_node_is_added, a_third_node_is_early, a_third_node_is_added_by_restarts, clients_hear_of_longer_lists,
         names_that_no_client_has]
IN_LAB = [any_address_can_be_bound, names_that_mean_the_machine_itself, names_with_two_addresses, names_that_come_later]


@contextlib.contextmanager
def machines(count):
    with netlab.Lab(count) as lab:
        made = [Machine(lab, n + 1) for n in range(count)]
        try:
            yield made
            for machine in made:
                machine.stop()
        finally:
            for machine in made:
                if machine.process is not None:
                    machine.process.kill()
                    machine.process.wait()


def main():
    arguments = testlib.arguments_of(__doc__)
    reason = netlab.skip_reason()
    if reason:
        testlib.skip_part(reason)
    secret = testlib.Secret()
    testlib.tell(ALONE, arguments, lambda story: contextlib.nullcontext(), secret.name)
    if not reason:
        testlib.tell(IN_LAB, arguments, lambda story: machines(3), secret.name)


if __name__ == "__main__":
    main()
