#!/usr/bin/python3
"""doc/redis-cluster.md: `ringctl init redis-cluster` starts a cluster, which gets another cluster's keys; --announce."""

import runner

NEW = "Start a new cluster"
OLD = "ringctl -F old/ringcache-cluster/ringctl.conf"


def new_cluster(page):
    """To save time, the nodes are small."""
    init, rest = page.text(NEW).split("\n", 1)
    page.shell(init + "\nsed -i 's/^threads .*/threads 1/; s/^memory-limit .*/memory-limit 64/' ringcache-cluster/*/ringcached.conf")
    runner.quick_logins(page.machines.home / "ringcache-cluster")
    page.shell(rest)
    page.run(NEW, 1)
    page.run("Place keys by slot")


def move_to_slots(page):
    page.shell("cli -c DEL greeting; cli -c DEL visits")
    page.shell("mkdir old; ringctl init queue d=10.0.0.4 --memory=64m --dir=old/ringcache-cluster")
    page.shell(f"ssh 10.0.0.4 old/ringcache-cluster/d/start; {OLD} wait; {OLD} set color blue")
    page.substitute("../old", "old")
    page.run("Move a cluster to slots")
    assert page.shell("cli -c -h 10.0.0.2 GET color") == "blue\n"


def behind_nat(page):
    def other_node_lists_both_ports():
        nodes = page.shell("cli -h 10.0.0.2 CLUSTER NODES")
        return " cache-1.example.com:7379@" in nodes and " cache-1.example.com:7380@" in nodes
    page.run("Run behind NAT")
    runner.testlib.wait_for(other_node_lists_both_ports, "the announced addresses")


runner.require("/usr/bin/python3 -c 'import redis.cluster'", "python3-redis")
with runner.page("doc/redis-cluster.md") as opened:
    with runner.one_server(opened) as server:
        server.run("Start one server")
    new_cluster(opened)
    move_to_slots(opened)
    behind_nat(opened)
