#!/usr/bin/python3
"""doc/guarantees.md: replicated writes survive a partition, the minority refuses writes, and a
cluster with -e keeps its items across a full restart."""

import json
from concurrent.futures import ThreadPoolExecutor

import runner
from runner import testlib

ITEMS = 1000

with runner.page("doc/guarantees.md") as page:
    machines = page.machines
    runner.start_cluster(page)
    with machines.connect(1) as client:
        page.converse("Replication", client)
    primary = page.shell("ringctl -s 10.0.0.1 --json ring order:7")
    minority = 1 + "abc".index(json.loads(primary)["owner"])
    majority = [number for number in (1, 2, 3) if number != minority]
    machines.lab.partition([minority], majority)

    def append(number):
        with machines.connect(number) as client:
            return client.ask(b"append order:7 0 0 1\r\n!\r\n")
    testlib.wait_for(lambda: append(majority[0]) == b"STORED\r\n", "a write on the side with quorum")
    assert b"no node can answer" in append(minority)
    machines.lab.heal()
    page.shell("ringctl -s 10.0.0.1 wait")
    for host in ("10.0.0.1", "10.0.0.2", "10.0.0.3"):
        assert page.shell(f"ringctl -s {host} get order:7").strip() == "paid!"
        assert page.shell(f"ringctl -s {host} get order:8").strip() == "paid"

    each = 'for host in 10.0.0.1 10.0.0.2 10.0.0.3; do ssh $host "%s"; done'
    page.shell(each % "sed -i 's|^memory-limit.*|memory-limit 64|; 1i memory-file /dev/shm/items' /etc/ringcached.conf")
    page.shell(each % "systemctl restart ringcached && ringctl -s $host wait")
    machines.fill(ITEMS)
    page.shell(each % "systemctl stop ringcached")
    with ThreadPoolExecutor(3) as pool:
        list(pool.map(machines.start, (1, 2, 3)))
    page.shell("ringctl -s 10.0.0.1 wait")
    machines.assert_filled(ITEMS)
