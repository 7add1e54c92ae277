#!/usr/bin/python3
"""The client settings that doc/migration.md recommends work on a cluster.

The other settings are tried only if their harm does not depend on a race."""

import os
import subprocess

import memcache
from pymemcache.client.hash import HashClient

from client import HERE, testlib


def pymemcache_waits_for_its_flushes(ports):
    for options, arguments in ({}, {"noreply": False}), ({"default_noreply": False}, {}):
        cache = HashClient([("127.0.0.1", port) for port in ports], **options)
        for n in range(50):
            cache.flush_all(**arguments)
            assert cache.set("k%d" % n, b"v", noreply=False) and cache.get("k%d" % n) == b"v"


def items_after_a_reconnect(ports, **options):
    cache = memcache.Client(["127.0.0.1:%d" % port for port in ports], dead_retry=0, socket_timeout=testlib.PATIENCE, **options)
    items = {"k%d" % n: n for n in range(50)}
    assert cache.set_multi(items) == []
    cache.servers[0].mark_dead("as after a restart")
    return len(cache.get_multi(items))


def php_failures(ports, client, copies):
    command = ["php", os.path.join(HERE, "pool_settings.php"), client, str(copies), *map(str, ports)]
    return int(subprocess.check_output(command, timeout=testlib.PATIENCE))


def main():
    with testlib.Cluster(3, ["-t", "1"]) as cluster, testlib.without_tls(*(node.port for node in cluster.nodes)) as ports:
        cluster.wait_recovered()
        assert items_after_a_reconnect(ports) == 50
        assert items_after_a_reconnect(ports, flush_on_reconnect=1) == 0
        cluster.nodes[0].wait_output("notice: audit: - at tcp:127.0.0.1:")
        assert cluster.output().count(": flush_all") == 1
        pymemcache_waits_for_its_flushes(ports)
        for client in "Memcached", "Memcache", "sessions":
            assert php_failures(ports, client, copies=1) == 0, client
        assert php_failures(ports, "Memcache", copies=2) > 0


if __name__ == "__main__":
    main()
