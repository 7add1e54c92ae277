#!/usr/bin/python3
"""--zone: nodes that start with the same --peers put themselves into their zones, and no item is lost."""

import os
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import testlib

KEYS = [b"key:%d" % n for n in range(300)]


def wait_for_zones(cluster, zones):
    def view():
        stats = cluster.nodes[0].stats("cluster")
        return stats.get("full_topology", ""), stats["job_state"]

    def is_reached():
        topology, job = view()
        return re.findall(r"@([\w-]+)", topology) == zones and job == "done"
    testlib.wait_for(is_reached, lambda: "the zones %s, not %s" % (zones, view()))
    cluster.wait_recovered()


def nodes_announce_their_zones():
    zones = ["east", "east", "west", "west"]
    secret, ports = testlib.Secret(), testlib.free_ports(8)
    peers = ",".join("n%d=127.0.0.1:%d/%d" % (i, ports[2 * i], ports[2 * i + 1]) for i in range(4))
    nodes = [testlib.Node(ports[2 * i], ["--peers=" + peers, "--secret=" + secret.name, "-t", "1", "--node=n%d" % i, "--zone=" + zone])
             for i, zone in enumerate(zones)]
    with testlib.Cluster.of(nodes) as cluster:
        cluster.secret = secret
        cluster.wait()
        wait_for_zones(cluster, zones)
        for key in KEYS[:10]:
            assert {zones[int(name[1:])] for name in cluster.holders(key)} == {"east", "west"}
        with nodes[0].connect() as c:
            for key in KEYS:
                testlib.wait_for_reply(lambda: c.set(key, key), b"STORED\r\n", "a set")

        # A pod is rescheduled into another zone.
        assert nodes[3].stop() == 0
        nodes[3].options[-1] = "--zone=north"
        nodes[3].start()
        wait_for_zones(cluster, zones[:3] + ["north"])
        with nodes[0].connect() as c:
            assert [c.get(key) for key in KEYS] == KEYS


def an_empty_zone_is_none():
    with testlib.Cluster(1, ["--zone="]) as cluster:
        assert "full_topology" not in cluster.nodes[0].stats("cluster")


def bad_options_are_refused():
    cluster = ["--peers=a=127.0.0.1:1", "--secret=/nonexistent"]
    for options, words in ((["--zone=a"], "only to a cluster"), ([*cluster, "--zone=a", "--failover=off"], "requires automatic failover"),
                           *(([*cluster, "--zone=" + zone], "at most 63") for zone in ("us east", "a,b", "a:b", "a@b", "z" * 64))):
        status, said = testlib.run("-l", "127.0.0.1", "-p", "-1", *options)
        assert status != 0 and words in said, (options, said)


if __name__ == "__main__":
    bad_options_are_refused()
    an_empty_zone_is_none()
    nodes_announce_their_zones()
