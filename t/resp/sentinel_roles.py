#!/usr/bin/env python3
"""t/resp/sentinel_roles.py: the sentinel replica port, and the replies that StackExchange.Redis needs to fail over and back."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import restartable  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from forms import full_story  # noqa: E402
from redis_nodes import RedisNodes  # noqa: E402
from resp import Resp  # noqa: E402

CHANNEL = b"__Booksleeve_MasterChanged"


class Nodes(RedisNodes):
    """Three nodes. Node I has the sentinel replica port role_ports[I], unless it is among LACKING."""

    def __init__(self, options, lacking=()):
        self.role_ports = testlib.free_ports(3)
        own = {i: ["--sentinel-replica-port=%d" % port] for i, port in enumerate(self.role_ports) if i not in lacking}
        super().__init__(3, options, own_options=own)

    def discover(self, i, name="mymaster", by_role=False):
        """Returns the master's port, and the replicas' flags by their ports. BY_ROLE: after the handshake of StackExchange.Redis."""
        with Resp(self.redis_ports[i].sentinel, version=3) as c:
            if by_role:
                c.call("INFO", "replication")
            return (int(c.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", name)[1]),
                    {int(entry[b"port"]): entry[b"flags"] for entry in c.call("SENTINEL", "REPLICAS", name)})

    def master(self, i, name="mymaster"):
        return [node.port for node in self.nodes].index(self.discover(i, name)[0])

    def others(self, master):
        return [i for i in range(3) if i != master]

    def connect(self, i):
        return Resp(self.role_ports[i], timeout=testlib.PATIENCE)


def replication(c):
    return dict(line.split(":", 1) for line in c.call("INFO", "replication").decode().splitlines() if ":" in line)


def role_at(port):
    """The role, on which INFO, ROLE and HELLO agree."""
    with Resp(port) as c:
        role = replication(c)["role"]
        assert c.call("ROLE")[0].decode() == role and (b"replica" if role == "slave" else b"master") in c.call("HELLO")
        return role


def wait_role(cluster, i, role):
    with cluster.connect(i) as c:
        testlib.wait_for(lambda: c.call("ROLE")[0] == role, "the role %s" % role)


def is_closed(c):
    try:
        c.call("PING")
    except (EOFError, ConnectionError):
        return True
    return False


def crash_and_failback(awaits_library=False):
    with Nodes(["--placement=single", "-t", "2", "--failback-delay=0"]) as cluster:  # A delay would only add time.
        ports, old = cluster.role_ports, cluster.master(0)
        others = cluster.others(old)
        replicas = {ports[i]: b"slave" for i in others}
        for i in range(3):
            testlib.wait_for(lambda: cluster.discover(i, by_role=True) == (ports[old], replicas), "the announcements")
            assert cluster.discover(i) == (cluster.nodes[old].port, replicas), "other clients keep the master's client port"
            assert role_at(ports[i]) == ("master" if i == old else "slave") and role_at(cluster.nodes[i].port) == "master"
        with Resp(cluster.redis_ports[old].sentinel, version=3) as c:
            c.call("CLIENT", "SETINFO", "LIB-NAME", "Lettuce")
            assert {int(entry[b"port"]) for entry in c.call("SENTINEL", "REPLICAS", "mymaster")} == {cluster.nodes[i].port for i in others}
        with cluster.connect(others[0]) as c:
            assert c.call("ROLE") == [b"slave", b"127.0.0.1", cluster.nodes[old].port, b"connected", 0]
            assert replication(c)["master_link_status"] == "up" and b"redis_mode:standalone" in c.call("INFO", "server")
            assert c.pipeline([["SET", "k", "v"], ["GET", "k"]]) == ["OK", b"v"], "a replica forwards writes"

        readers, deaf, listeners, resp3 = ({i: cluster.connect(i) for i in others} for _ in range(4))
        for c in listeners.values():
            c.call("SUBSCRIBE", CHANNEL)
        assert [replication(c)["role"] for c in deaf.values()] == ["slave", "slave"]
        for c in resp3.values():
            c.pipeline([["HELLO", "3"], ["CLIENT", "SETINFO", "LIB-NAME", "SE.Redis"], ["INFO", "replication"]])
        cluster.nodes[old].kill()
        testlib.wait_for(lambda: all(cluster.master(i) != old for i in others), "the failover")
        new = cluster.master(others[0])
        third = 3 - old - new
        assert listeners[new].read() == resp3[new].read() == [b"message", CHANNEL, b"*"]
        wait_role(cluster, new, b"master")
        assert cluster.discover(third, by_role=True) == (ports[new], {ports[old]: b"s_down,slave", ports[third]: b"slave"})
        assert cluster.discover(third) == (cluster.nodes[new].port, {ports[third]: b"slave"})
        testlib.wait_for(lambda: is_closed(deaf[new]), "the end of a connection that has missed the new role")
        assert not any(map(is_closed, (deaf[third], readers[new], readers[third])))

        def library_roles(*nodes):
            found = []
            for i in nodes:
                with cluster.connect(i) as c:
                    c.call("CLIENT", "SETINFO", "LIB-NAME", "SE.Redis")
                    found.append((replication(c)["role"], c.call("ROLE")[0]))
            return found

        assert library_roles(new, third) == [("master", b"master"), ("slave", b"slave")]
        voting.start(cluster.nodes[old])
        wait_role(cluster, old, b"master")
        wait_role(cluster, new, b"slave")
        assert [role_at(ports[i]) for i in (old, new)] == ["master", "slave"]
        assert library_roles(old, new) == [("slave", b"master"), ("master", b"slave")], "it may not have reconnected to the returned node"
        testlib.wait_for(lambda: cluster.discover(third, by_role=True) == (ports[old], replicas), "the failback")
        if not awaits_library:
            cluster.ringctl("failover", "n%d" % new)  # a drained node is about to stop, so the delay ends
        testlib.wait_for(lambda: library_roles(old, new) == [("master", b"master"), ("slave", b"slave")], "the library's failback")


@full_story
def library_is_told_in_the_end():
    crash_and_failback(awaits_library=True)


def several_names_and_a_node_without_the_port():
    names = ["app%d" % i for i in range(12)]
    with Nodes(["--sentinel-names=" + ",".join(names), "--announce=localhost"], lacking=[2]) as cluster:
        clients = [node.port for node in cluster.nodes]
        told = cluster.role_ports[:2] + clients[2:]
        testlib.wait_for(lambda: {cluster.discover(0, names[0], True)[0], *cluster.discover(0, names[0], True)[1]} >= set(told[:2]), "the announcements")
        first = cluster.master(0, names[0])
        assert len({cluster.master(0, name) for name in names}) == 3
        for name in names:
            master = cluster.master(0, name)
            assert cluster.discover(0, name, by_role=True) == (told[first], {told[i]: b"slave" for i in (0, 1) if i != first})
            assert set(cluster.discover(0, name)[1]) == {told[i] for i in cluster.others(master) if i != first or i == 2}
            assert cluster.discover(2, name, by_role=True) == (clients[master], {clients[i]: b"slave" for i in cluster.others(master)})
        assert [role_at(told[i]) for i in (0, 1)] == ["master" if i == first else "slave" for i in (0, 1)]


def standalone_server_and_options():
    sentinel, port = testlib.free_ports(2)
    options = ["--sentinel-port=%d" % sentinel, "--sentinel-replica-port=%d" % port]
    with testlib.ringcached(["-m", "16", *options]):
        assert role_at(port) == "master"
    for words, error in ((options[1:], "requires --sentinel-port"), ([options[0], "--sentinel-replica-port=%d" % sentinel], "different ports")):
        assert error in testlib.run("--check-config", *words)[1]


if __name__ == "__main__":
    restartable.run_overlapping([crash_and_failback, library_is_told_in_the_end, several_names_and_a_node_without_the_port,
                                 standalone_server_and_options], __doc__)
