#!/usr/bin/python3
"""A node with a cluster port serves beside release 0.3.0, and has a slot map once all primaries have that port."""

import release
import testlib
from redis_nodes import new_ports, options_of
from resp import Resp

OLD = release.server("0.3.0")
ERROR = "CLUSTERDOWN node n1 has announced no cluster port: start it with --redis-cluster-port"


def restart(node, program, options):
    node.stop()
    node.program, node.options = program, options
    node.start()


with testlib.Cluster(2, ["-m", "64", "-t", "1"], program=OLD) as cluster:
    first, second = cluster.nodes
    ports, old_options = [new_ports() for _ in cluster.nodes], second.options
    restart(first, testlib.ringcached_path(), first.options + options_of(ports[0]))
    cluster.wait_linked()
    with Resp(ports[0].cluster) as c:
        testlib.wait_for_value(lambda: c.call("CLUSTER", "SLOTS"), ERROR, "an error that names the old node")
        assert c.pipeline([("SET", key, 1) for key in range(20)]) == ["OK"] * 20
        restart(second, first.program, old_options + options_of(ports[1]))
        testlib.wait_for(lambda: ":%d@" % ports[1].cluster in str(c.call("CLUSTER", "NODES")), "a map with both nodes")
        restart(second, OLD, old_options)
        testlib.wait_for_value(lambda: c.call("CLUSTER", "SLOTS"), ERROR, "an error after the rollback")
