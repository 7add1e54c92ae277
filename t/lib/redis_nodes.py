"""t/lib/redis_nodes.py: nodes with a cluster port, a replica port and a sentinel port."""

import collections

import testlib
import voting

Ports = collections.namedtuple("Ports", "cluster replica sentinel")


def new_ports():
    return Ports(*testlib.free_ports(3))


def options_of(ports):
    return ["--redis-cluster-port=%d" % ports.cluster, "--redis-replica-port=%d" % ports.replica, "--sentinel-port=%d" % ports.sentinel]


class RedisNodes(voting.Nodes):
    """A cluster whose node I has the ports redis_ports[I]."""

    def __init__(self, count, options=(), own_options=None, **more):
        self.redis_ports = [new_ports() for _ in range(count)]
        own = {i: [*options_of(ports), *(own_options or {}).get(i, [])] for i, ports in enumerate(self.redis_ports)}
        super().__init__(count, options, own_options=own, **more)
