#!/usr/bin/python3
"""Pops above the limit of a reply change nothing, and concurrent ones below it deliver everything."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import testlib
from resp import Error, Resp

TYPES = [("RPUSH k", "LLEN", ["LPOP k %d", "LMPOP 1 k LEFT COUNT %d", "BLMPOP 0 1 k RIGHT COUNT %d"]),
         ("ZADD k 0", "ZCARD", ["ZPOPMAX k %d", "ZMPOP 1 k MIN COUNT %d"]), ("SADD k", "SCARD", ["SPOP k %d"])]


def elements_in(reply):
    return sum(map(elements_in, reply)) if isinstance(reply, list) else len(reply) == 1000000


def large_pops(cluster, _):
    cluster.wait_linked()
    clients = [Resp(node.port) for node in cluster.nodes * 2]
    for add, length, pops in TYPES:
        for pop in pops:
            for n in range(160):
                clients[0].call(*add.split(), b"%1000000d" % n)
            for c in clients[:2]:
                assert isinstance(c.call(*(pop % 150).split()), Error), pop
                assert isinstance(c.pipeline([("MULTI",), (pop % 150).split(), ("EXEC",)])[2][0], Error), pop
                assert c.call(length, "k") == 160, pop
            for c in clients:
                c.send(*(pop % 40).split())
            assert [elements_in(c.read()) for c in clients] == [40] * 4, pop


if __name__ == "__main__":
    testlib.tell([large_pops], testlib.arguments_of(__doc__), lambda _: testlib.Cluster(2, ["-m", "1024", "-t", "4", "--replicas=0"]))
