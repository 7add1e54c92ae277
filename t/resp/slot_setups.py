#!/usr/bin/python3
"""In less common setups too, the nodes of the slot map serve each key once, and list it once."""

import os
import signal
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import certificates  # noqa: E402
import testlib  # noqa: E402
import voting  # noqa: E402
from fan_out import KEYS, scan  # noqa: E402
from redis_nodes import RedisNodes, new_ports, options_of  # noqa: E402
from resp import Error, Resp  # noqa: E402


def wait_map(seed, ports, **more):
    def listed():
        with Resp(seed, **more) as c:
            reply = c.call("CLUSTER", "SLOTS")
        return reply if isinstance(reply, Error) else {primary[1] for _, _, primary, *_ in reply}
    testlib.wait_for_value(listed, set(ports), "a map of these nodes")


def check_each_key_once(ports, db=0, **more):
    """A node forwards a foreign key until it knows that its peer has the same map."""
    def ask_all(question):
        replies = []
        for port in ports:
            with Resp(port, **more) as c:
                assert c.call("SELECT", db) == "OK"
                replies += question(c)
        return replies

    def stored(c):
        replies = c.pipeline([("SET", key, 1) for key in KEYS])
        assert all(reply == "OK" or reply.startswith(("MOVED", "TRYAGAIN")) for reply in replies), set(replies)
        return [key for key, reply in zip(KEYS, replies) if reply == "OK"]
    wait_map(ports[0], ports, **more)
    testlib.wait_for(lambda: sorted(ask_all(stored)) == sorted(KEYS), "one node for each key")
    assert sorted(ask_all(scan)) == sorted(ask_all(lambda c: c.call("KEYS", "item:*"))) == sorted(KEYS)
    assert sum(ask_all(lambda c: [c.call("DBSIZE")])) == len(ask_all(lambda c: c.call("KEYS", "*")))


def a_witness_is_only_a_seed():
    with RedisNodes(3, ["--ring=slots"], {2: ["--witness"]}, zones="abc") as cluster:
        *ports, seed = [own.cluster for own in cluster.redis_ports]
        wait_map(seed, ports)
        check_each_key_once(ports)
        with Resp(seed) as c:
            testlib.wait_for_value(lambda: c.call("DBSIZE"), 0, "an empty witness")
            testlib.wait_for(lambda: str(c.call("GET", KEYS[0])).startswith("MOVED"), "a redirect")
        voting.stop(cluster.nodes[0], how=signal.SIGKILL)
        wait_map(seed, ports[1:])
        voting.wait_writable(cluster.nodes[1:])
        check_each_key_once(ports[1:])


def a_durable_cluster_has_a_grouped_database():
    with tempfile.TemporaryDirectory() as folder:
        own = {i: ["--data-dir=%s/%d" % (folder, i)] for i in range(3)}
        with RedisNodes(3, ["--ring=slots", "--durable", "--sync=second", "-m", "64"], own) as cluster:
            cluster.ringctl("databases", "group", "1")
            voting.wait_healthy(cluster.nodes)
            for db in (0, 1):
                check_each_key_once([ports.cluster for ports in cluster.redis_ports], db)


def a_standalone_server_has_tls():
    with tempfile.TemporaryDirectory() as folder:
        files, ports = certificates.Certificates(folder), new_ports()
        with certificates.SecureServer(["127.0.0.1"], *files.options(), *options_of(ports), "-t", "1"):
            check_each_key_once([ports.cluster], tls=files.context())


def the_extra_ports_speak_only_resp():
    ports = new_ports()
    with testlib.ringcached(["-t", "1", *options_of(ports)]):
        for port in ports:
            with testlib.Connection(port) as c:
                assert (reply := c.ask(b"get key\r\n")).startswith(b"-ERR " if port == ports.sentinel else b"$-1"), reply


if __name__ == "__main__":
    voting.run([a_witness_is_only_a_seed, a_durable_cluster_has_a_grouped_database, a_standalone_server_has_tls,
                the_extra_ports_speak_only_resp], __doc__)
