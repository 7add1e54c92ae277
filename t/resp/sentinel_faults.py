"""t/resp/sentinel_faults.py: what the sentinels of a cluster answer and publish through crashes, hangs, drains and joins."""

import os
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import testlib  # noqa: E402
import voting  # noqa: E402
from redis_nodes import RedisNodes  # noqa: E402
from resp import Resp  # noqa: E402

SINGLE = ["--placement=single"]


def ask(cluster, i, *words):
    with Resp(cluster.redis_ports[i].sentinel, version=3) as c:
        return c.call("SENTINEL", *words)


def master_of(cluster, i, name="mymaster"):
    """The index of the node that sentinel I names."""
    return [node.port for node in cluster.nodes].index(int(ask(cluster, i, "GET-MASTER-ADDR-BY-NAME", name)[1]))


def ports(cluster, i, what):
    return {int(entry[b"port"]) for entry in ask(cluster, i, what, "mymaster")}


def address(cluster, i):
    return "127.0.0.1 %d" % cluster.nodes[i].port


def roles(cluster):
    """The master, and then the other nodes."""
    master = master_of(cluster, 0)
    return [master] + [i for i in range(len(cluster.nodes)) if i != master]


class Events:
    """A subscriber to all events of one sentinel."""

    def __init__(self, cluster, i, version=2):
        self.c = Resp(cluster.redis_ports[i].sentinel, version=version, timeout=testlib.PATIENCE)
        assert self.c.call("PSUBSCRIBE", "*") == [b"psubscribe", b"*", 1]
        self.seen = []

    def wait(self, start):
        """Returns the first event that begins with START, and has not been returned yet."""
        while not (found := [event for event in self.seen if event.startswith(start)]):
            try:
                self.seen.append(b" ".join(self.c.read()[2:]).decode())
            except TimeoutError:
                raise AssertionError("no %r in %s" % (start, self.seen)) from None
        self.seen.remove(found[0])
        return found[0]

    def switch(self, cluster, old, new):
        event = self.wait("+switch-master ")
        assert event == "+switch-master mymaster %s %s" % (address(cluster, old), address(cluster, new)), event


def names_are_hashed_as_keys():
    names = ["app%d" % i for i in range(12)]
    with RedisNodes(3, ["--sentinel-names=mymaster," + ",".join(names), "--replicas=0"], votes=False) as cluster:
        masters = [master_of(cluster, 0, name) for name in names]
        assert masters == [int(cluster.holders(name.encode())[0][1:]) for name in names] and len(set(masters)) == 3, masters
        master, *others = roles(cluster)
        for i in range(3):
            assert [master_of(cluster, i, name) for name in names] == masters
            assert ports(cluster, i, "REPLICAS") == {cluster.nodes[j].port for j in others}
            ids = {int(entry[b"port"]): entry[b"runid"] for entry in ask(cluster, i, "SENTINELS", "mymaster")}
            assert ids == {cluster.redis_ports[j].sentinel: ask(cluster, j, "MYID") for j in range(3) if j != i}, ids
        state = ask(cluster, 0, "MASTER", "mymaster")
        assert [state[field] for field in (b"flags", b"num-slaves", b"num-other-sentinels", b"quorum")] == [b"master", b"2", b"2", b"1"], state
        with Resp(cluster.redis_ports[0].sentinel) as c:
            replica = c.call("SENTINEL", "SLAVES", "mymaster")[0]
            assert replica[8:10] == [b"flags", b"slave"], replica
            assert replica[30:36] == [b"master-link-status", b"ok", b"master-host", b"127.0.0.1", b"master-port", state[b"port"]], replica
            assert c.pipeline([["CLIENT", "SETINFO", "LIB-NAME", "predis"], ["SENTINEL", "SLAVES", "mymaster"]]) == ["OK", []]
        events = Events(cluster, others[0])
        cluster.nodes[master].kill()
        cluster.ringctl("--force", "failover", "n%d" % master)
        events.wait("+switch-master mymaster ")
        assert {master_of(cluster, others[0], name) for name in names} == set(others), "without replicas, other nodes stand in"


def crash_and_failback():
    with RedisNodes(3, [*SINGLE, "-t", "2"]) as cluster:
        old, *others = roles(cluster)
        assert "n%d" % old == cluster.holders(b"any key")[0]
        listeners = [Events(cluster, i, version) for i in others for version in (2, 3)]
        with Resp(cluster.nodes[others[0]].port) as app:
            app.call("PSUBSCRIBE", "*")
            cluster.nodes[old].kill()
            new = [node.port for node in cluster.nodes].index(int(listeners[0].wait("+switch-master").split()[-1]))
            assert master_of(cluster, others[0]) == new and "n%d" % new == cluster.holders(b"any key")[0]
            for events in listeners[1:]:
                events.switch(cluster, old, new)
            assert app.call("PING") == [b"pong", b""], "applications get no events"
        replica = "slave 127.0.0.1:%d %s @ mymaster " % (cluster.nodes[old].port, address(cluster, old))
        for events in listeners:
            events.wait("+sdown " + replica + address(cluster, new))
            events.wait("+sdown sentinel ")
        assert len(ports(cluster, new, "REPLICAS")) == len(ports(cluster, new, "SENTINELS")) == 1
        assert ask(cluster, new, "MASTER", "mymaster")[b"num-other-sentinels"] == b"2"

        voting.set_option(cluster.nodes[old], "--announce", "localhost")
        voting.start(cluster.nodes[old])
        for events in listeners:
            assert events.wait("+switch-master") == "+switch-master mymaster %s localhost %d" % (address(cluster, new), cluster.nodes[old].port)
            events.wait("+slave slave 127.0.0.1:%d %s @ mymaster localhost" % (cluster.nodes[new].port, address(cluster, new)))
            events.c.close()


def drain_and_stop():
    with RedisNodes(3, SINGLE) as cluster:
        old, *others = roles(cluster)
        new = int(cluster.holders(b"key")[1][1:])
        events = Events(cluster, old)
        cluster.ringctl("failover", "n%d" % old)
        events.switch(cluster, old, new)
        status = {int(entry[b"port"]): entry[b"master-link-status"] for entry in ask(cluster, old, "REPLICAS", "mymaster")}
        assert status[cluster.nodes[old].port] == b"err", status
        cluster.ringctl("failover", "--back", "n%d" % old)
        events.switch(cluster, new, old)
        voting.wait_healthy(cluster.nodes)
        with Resp(cluster.nodes[old].port) as app:
            begun = time.monotonic()
            cluster.nodes[old].process.terminate()
            events.switch(cluster, old, new)
            assert app.call("SET", "key", "late") == "OK", "the old master outlives the event"
            assert cluster.nodes[old].wait() == 0 and time.monotonic() - begun > 1, "clients that poll have time to move"


def hang_and_lost_quorum():
    with RedisNodes(3, SINGLE) as cluster:
        old, *others = roles(cluster)
        new = int(cluster.holders(b"key")[1][1:])
        events = Events(cluster, new)
        with cluster.nodes[old].standing_still():
            events.switch(cluster, old, new)
        events.switch(cluster, new, old)
        events.c.close()
        voting.wait_healthy(cluster.nodes)

        events = Events(cluster, old)
        with voting.paused(*[pid for i in others for pid in (cluster.nodes[i].pid, voting.keeper_of(cluster.nodes[i]))]):
            assert events.wait("+sdown master") == "+sdown master mymaster " + address(cluster, old)
            testlib.wait_for(lambda: ask(cluster, old, "GET-MASTER-ADDR-BY-NAME", "mymaster") is None, "no address")
            assert ask(cluster, old, "MASTER", "mymaster")[b"flags"] == b"s_down,master"
            assert ask(cluster, old, "CKQUORUM", "mymaster").startswith("NOQUORUM ")
            with Resp(cluster.redis_ports[old].sentinel) as c:
                assert b"status=sdown" in c.call("INFO", "sentinel")
        testlib.wait_for(lambda: ask(cluster, old, "CKQUORUM", "mymaster").startswith("OK 3 usable"), "quorum")
        testlib.wait_for(lambda: ask(cluster, old, "MASTER", "mymaster")[b"flags"] == b"master", "a master that is up")
        events.c.close()


def manual_failover():
    with RedisNodes(2, [*SINGLE, "--failover=off"], votes=False) as cluster:
        old, new = roles(cluster)
        events = Events(cluster, new)
        assert "no automatic failover" in ask(cluster, new, "CKQUORUM", "mymaster")
        with cluster.nodes[old].standing_still():
            events.wait("+sdown master mymaster " + address(cluster, old))
            assert master_of(cluster, new) == old and ask(cluster, new, "MASTER", "mymaster")[b"flags"] == b"s_down,master"
        events.wait("-sdown master mymaster " + address(cluster, old))
        events.wait("-sdown sentinel ")
        cluster.nodes[old].kill()
        cluster.ringctl("--force", "failover", "n%d" % old)
        events.switch(cluster, old, new)


def witness_join_and_removal():
    with RedisNodes(3, SINGLE, own_options={2: ["--witness"]}) as cluster:
        testlib.wait_for(lambda: len(ports(cluster, 2, "REPLICAS")) == 1, "a witness that is no replica")
        assert cluster.redis_ports[2].sentinel in ports(cluster, 0, "SENTINELS")
        events = Events(cluster, 2)
        port, peer = testlib.free_ports(2)
        with testlib.Node(port, [*voting.OPTIONS, *SINGLE, "--join=127.0.0.1:%d/%d" % tuple(cluster.ports[0]), "--secret=" + cluster.secret.name,
                                 "--node=plain=127.0.0.1:%d/%d" % (port, peer)]) as plain:
            plain.wait_serving()
            events.wait("+slave slave 127.0.0.1:%d " % port)
            assert len(ports(cluster, 2, "SENTINELS")) == 2, "the new node has no sentinel port"
            cluster.ringctl("wait")
            cluster.ringctl("nodes", "remove", "plain")
            events.wait("+sdown slave 127.0.0.1:%d " % port)
            assert ports(cluster, 2, "REPLICAS") == {cluster.nodes[1 - master_of(cluster, 2)].port}


voting.run([names_are_hashed_as_keys, crash_and_failback, drain_and_stop, hang_and_lost_quorum, manual_failover, witness_join_and_removal], __doc__)
